/* Decides where a node listens for clients, and whether it may. This is private to src/base/config.
 */
#ifndef CONFIG_OPTIONS_PORTS_H
#define CONFIG_OPTIONS_PORTS_H

#include "base/config/options.h"

/* Applies --port to --listen, and derives the addresses with TLS. */
MUST_CHECK enum status options_settle_ports(struct options *o, struct error *error);
bool options_has_password(const struct options *o);
/* Once peer_listen is known, refuses a node that would be open to others (TLS-1). */
MUST_CHECK enum status options_check_exposure(const struct options *o, struct error *error);
/* Checks the options of the HTTP port, once the other addresses are settled. */
MUST_CHECK enum status options_check_http(const struct options *o, struct error *error);

#endif
