/* The directives of Redis and Valkey that have no meaning here. */
#ifndef CONFIG_FOREIGN_H
#define CONFIG_FOREIGN_H

#include <stdbool.h>

struct foreign {
    const char *names; /* patterns, with blanks between them */
    const char *reason;
    /* Without it, the node would be more open than its operator thinks, or lack expected data. */
    bool is_refused;
    const char *harmless; /* patterns of the values with which it is only ignored, or NULL */
};

/* Returns NULL for an unknown name, and for those that the table of CONFIG explains. */
const struct foreign *foreign_find(const char *name);
bool foreign_is_refused(const struct foreign *f, const char *value);
/* Returns true for a directive that takes away a command which `redis-cli --rdb` needs. */
bool foreign_forbids_dumps(const char *name, const char *value);

#endif
