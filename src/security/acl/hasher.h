/*
 * The hasher runs scrypt on one worker, for one password at a time. Sources take turns, so a flood
 * of wrong passwords from one host delays those of another by one run only.
 */
#ifndef ACL_HASHER_H
#define ACL_HASHER_H

#include "security/acl/password.h"

/* The caller owns a hashing, and keeps it alive until it is done or cancelled. */
struct hashing {
    /* Set by the caller: */
    struct salt salt;
    struct digest digest;
    uint32_t source;
    void (*done)(struct hashing *h);
    /* Set before done(): */
    struct digest hash;
    /* private */
    struct list link;
};

struct hasher {
    bool is_busy; /* The worker uses this struct. */
    /* private */
    struct env *env;
    struct list waiting;
    struct env_work work;
    struct hashing running; /* a copy, because the original may be cancelled */
};

void hasher_init(struct hasher *h, struct env *env);
/* done() is never called from inside this call. */
void hasher_submit(struct hasher *h, struct hashing *hashing);
static inline void hasher_cancel(struct hashing *hashing)
{
    list_remove(&hashing->link);
}
/* Forgets all that wait, for a clean shutdown. */
void hasher_stop(struct hasher *h);

#endif
