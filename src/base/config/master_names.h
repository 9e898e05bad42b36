/* The names by which clients in Sentinel mode ask for their master. */
#ifndef CONFIG_MASTER_NAMES_H
#define CONFIG_MASTER_NAMES_H

#include "base/bytes.h"
#include "base/limits.h"
#include "base/status.h"

#define MASTER_NAMES_DEFAULT "mymaster"

struct master_names {
    size_t count;
    char text[LIMIT_MASTER_NAMES][LIMIT_MASTER_NAME_BYTES + 1]; /* all different, oldest first */
};

/* Clients split events at blanks, so a name has neither those nor control characters. */
bool master_name_is_valid(struct bytes name);
bool master_names_have(const struct master_names *names, struct bytes name);
/* Makes a valid name the newest. A full list forgets its oldest. */
void master_names_add(struct master_names *names, struct bytes name);
/* Reads the value of --sentinel-masters, or the default for NULL. */
MUST_CHECK enum status master_names_parse(const char *list,
                                          struct master_names *out_names,
                                          struct error *error);

#endif
