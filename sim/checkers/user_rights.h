/* Grants are the record of all changes of users, by which each answer to a user is judged (ACL-2).
 */
#ifndef SIM_CHECKERS_USER_RIGHTS_H
#define SIM_CHECKERS_USER_RIGHTS_H

#include "sim/machine/world.h"

#define GRANTS_USERS_MAX 24u
#define GRANTS_CHANGES_MAX 48u
/* A change holds everywhere so long after it was acknowledged. */
#define GRANTS_GRACE_US (2 * SECOND_US)
#define GRANTS_NEVER (UINT64_MAX / 2)
/* Each user may always use this key. */
#define GRANTS_KEPT_KEY 0u

/* Lives, passwords and keys are named by the number of the change that brought them. */
struct grant {
    unsigned life; /* 0 while the user does not exist */
    unsigned password;
    unsigned key;
    bool may_write;
    uint64_t acknowledged_us; /* GRANTS_NEVER while the outcome is open or unknown */
};

/* Each change waits for the acknowledgement of the one before, so only the last can be in doubt. */
struct grantee {
    struct grant grants[GRANTS_CHANGES_MAX]; /* The first is the time before the user. */
    unsigned count;
};

enum need_kind {
    NEED_PASSWORD,
    NEED_READ,
    NEED_WRITE,
};

struct need {
    enum need_kind kind;
    unsigned life;   /* of the user that the connection has logged in as; not for NEED_PASSWORD */
    unsigned number; /* of the password or the key */
};

static inline const struct grant *grantee_last(const struct grantee *g)
{
    return &g->grants[g->count - 1];
}

/* Returns whether a command that was sent then, and is answered now, may get this answer. */
bool grantee_explains(const struct grantee *g, struct need need, bool is_allowed, uint64_t sent_us);

#endif
