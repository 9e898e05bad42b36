/* Reads --connect, and checks the options that go with it. This header is private to
 * src/base/config. */
#ifndef CONFIG_OPTIONS_ACCESS_H
#define CONFIG_OPTIONS_ACCESS_H

#include "base/config/options.h"

/* Fills in `nodes`, and what the URLs say of TLS, the user and the password. */
MUST_CHECK enum status options_settle_access(struct options_access *access, struct error *error);

#endif
