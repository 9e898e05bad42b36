/*
 * The sessions of ZooKeeper's clients are leases in the lock table, so the leader times them like
 * all others (ZK-7). They have no claims. The shard decides what happens to them, because each
 * change goes with one of the tree.
 */
#ifndef LOCK_ZK_SESSIONS_H
#define LOCK_ZK_SESSIONS_H

#include "model/lock/table.h"

#define ZK_LEASE_SECRET_BYTES 16u

/* This says whether a session's client may still use the tree (ZK-28). */
struct zk_standing {
    uint64_t admitted_version; /* of the lease, for the last connection that could */
    uint64_t locked_out_ms;    /* the cluster time since which none could, or 0 */
    uint64_t users_version;    /* This and the mark are those of the last login. */
    uint32_t user_mark;
    bool is_revoked; /* It is neither renewed nor resumed any more. */
};

/* This is the replicated state of a session. */
struct zk_lease {
    uint64_t id;
    uint64_t version; /* It rises with each connection, and is 0 once the session has ended. */
    uint64_t writes;  /* of that connection */
    struct zk_standing standing;
    uint32_t ttl_ms;
    uint8_t secret[ZK_LEASE_SECRET_BYTES];
};

MUST_CHECK bool zk_lease_find(const struct lock_table *t, uint64_t id, struct zk_lease *out);
/* Returns false if the table has no lease, or its first is of another kind. */
MUST_CHECK bool zk_lease_first(const struct lock_table *t, uint64_t *out_id);
/* Visits the sessions that have not ended. */
void zk_lease_each(const struct lock_table *t,
                   void (*fn)(void *ctx, uint64_t id, uint32_t ttl_ms),
                   void *ctx);
bool zk_lease_has_room(const struct lock_table *t);
/*
 * Adds or changes a session. A new id must come from the operation counter. A new version renews
 * the lease, but version 0 makes it due at once.
 */
void zk_lease_put(struct lock_table *t, const struct zk_lease *session, uint64_t clock_us);
void zk_lease_remove(struct lock_table *t, uint64_t id);

#endif
