/* The files of src/model/lock share these definitions. Other rooms must not include this header. */
#ifndef LOCK_TABLE_INTERNAL_H
#define LOCK_TABLE_INTERNAL_H

#include "base/deadlines.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/omap.h"
#include "model/lock/zk_sessions.h"

/* These numbers are stored on disk, so only append to them. */
enum lease_kind {
    LEASE_WAITER = 1,
    LEASE_HOLDER = 2,
    LEASE_DELAY = 3, /* a former holder that keeps everybody out for a while */
    LEASE_SESSION = 4,
    LEASE_ZOOKEEPER = 5,
};

/* A lease is the part of a claim or a session that can run out. */
struct lease {
    enum lease_kind kind;
    uint32_t ttl_ms;  /* what a new leader gives; 0 if and only if it is a claim of a session */
    uint64_t number;  /* the operation counter when it was made */
    uint64_t version; /* that counter when its owner last asked for it through the log */
    /* Only the leader has the rest. */
    uint64_t deadline_us;  /* 0 for a holder that lives by its session alone */
    uint64_t danger_us;    /* when to warn the holders; 0 for never, as for waiters and delays */
    struct deadline filed; /* its place in table.due, which renewals leave behind */
    uint64_t expected;     /* the last proposal that was likely to grant this waiter, or 0 */
    bool is_provisional;   /* Its client has not been told of a grant. */
    bool is_inherited;     /* This leader has promised nothing about it yet. */
    bool is_ending;        /* Its END is under way. It is then not filed. */
};

/* Invariant: between requests a lock has a claim, and its first waiter does not fit. */
struct lock {
    struct list holders; /* struct claim, in the order of their tokens */
    struct list waiters;
    struct list delays;
    /* Invariant: these are the lengths of the lists. Only readers exceed the permits. */
    uint32_t holder_count;
    uint32_t waiter_count;
    uint32_t delay_count;
    uint32_t permits;    /* at least 1, and fixed while the lock exists */
    struct claim *near;  /* local; one waiter or holder that is not in table.owners, or NULL */
    uint64_t serial;     /* local; stands for the lock in table.owners */
    uint64_t version;    /* the highest stamp of its holders */
    struct blob *tokens; /* the result of lock_table_holders, or NULL if that is to be built */
    struct bytes name;   /* points behind the struct */
};

struct lock_session {
    struct lease lease;
    struct list claims;   /* all waiters and holders whose owner is the id */
    uint32_t claim_count; /* the length of that list */
    bool is_root;
    bool is_joined;    /* The root's lists lead to this lease, so it may have claims. */
    struct buf parts;  /* stubs: the leases that have joined a root, and those split off */
    struct bytes id;   /* points behind the struct */
    struct bytes name; /* so does this */
};

struct zk_session {
    struct lease lease;
    uint64_t writes;
    struct zk_standing standing;
    uint8_t secret[ZK_LEASE_SECRET_BYTES];
};

/* A claim is one owner's place in the queue of a lock, and then its hold. */
struct claim {
    struct lease lease;
    struct lock *lock;
    struct list link; /* in the list of its lock that fits its kind */
    /* Invariant: a claim is linked to a session if and only if it has one. A delay has none. */
    struct lock_session *session;
    struct list session_link;
    uint64_t token;    /* 0 if and only if it is a waiter */
    uint64_t stamp;    /* the operation counter when the holders last changed, as far as it knows */
    uint64_t since_ms; /* group time */
    uint32_t delay_ms;
    bool is_shared;
    struct lock_client client;
    struct blob *data;  /* or NULL */
    struct bytes owner; /* points behind the struct */
};

/* The maps hold pointers. */
struct lock_table {
    struct lock_table_options options;
    struct omap leases;   /* by number */
    struct omap locks;    /* by the place of the name, and the name */
    struct omap sessions; /* likewise by id */
    struct omap owners;   /* waiters and holders, by the serial of the lock, and the owner */
    struct deadlines due; /* of struct lease; empty while term is 0 */
    uint64_t bytes;       /* as LIMIT_GROUP_LOCK_BYTES counts them; 0 without leases */
    uint64_t claims[LEASE_SESSION]; /* by kind; the sums of the counts of all locks */
    uint64_t zk_sessions;
    uint64_t serial_last;
    uint64_t term;       /* 0 unless this replica leads */
    uint64_t clock_us;   /* of the running call */
    uint64_t memory_max; /* likewise */
    struct buf key;      /* scratch */
    struct buf row;      /* scratch */
    struct buf stubs;    /* scratch for an answer; empty between requests */
};

static inline struct claim *claim_of(const struct list *link)
{
    return container_of(link, struct claim, link);
}

static inline struct claim *claim_of_lease(const struct lease *l)
{
    return container_of(l, struct claim, lease);
}

static inline struct lock_session *session_of_lease(const struct lease *l)
{
    return container_of(l, struct lock_session, lease);
}

static inline struct zk_session *zk_session_of_lease(const struct lease *l)
{
    return container_of(l, struct zk_session, lease);
}

static inline struct claim *claim_of_session(const struct list *link)
{
    return container_of(link, struct claim, session_link);
}

/* Returns the lease whose end would be that of the claim, once the client knows of its grant. */
static inline struct lease *claim_term_lease(struct claim *c)
{
    return c->session != NULL ? &c->session->lease : &c->lease;
}

static inline uint64_t table_next_number(struct lock_table *t)
{
    return ++*t->options.operations;
}

/* ---- table.c --------------------------------------------------------------------------------- */

/* Returns the key of a name in table.locks or table.sessions, in the scratch buffer. */
struct bytes table_key(struct lock_table *t, struct bytes name);
/* Returns the only name or stub of a request. */
struct bytes request_name(const struct lock_request *r);
struct lock_stub request_stub(const struct lock_request *r);
/* Writes the error and returns false if the group cannot take that many more leases and bytes. */
bool table_has_room(const struct lock_table *t, uint64_t count, uint64_t bytes, struct buf *reply);
/* Answers with table.stubs as one bulk string, and clears them. */
void table_answer_stubs(struct lock_table *t, struct buf *reply);

/* ---- leases.c -------------------------------------------------------------------------------- */

struct lease *lease_find(const struct lock_table *t, uint64_t number);
/* Returns the lease that the stub names, unless its owner has asked for it again since. */
struct lease *lease_of_stub(const struct lock_table *t, const struct lock_stub *stub);
void lease_add(struct lock_table *t, struct lease *l);
void lease_remove(struct lock_table *t, struct lease *l);
/* Makes the lease last at least this long from now. */
void lease_renew(struct lock_table *t, struct lease *l, uint32_t ms);
/* Forgets the deadline, so that the next renewal may set an earlier one. */
void lease_clear(struct lock_table *t, struct lease *l);
/* Returns the time that may be promised (LOCK-5). */
uint32_t lease_left_ms(const struct lock_table *t, const struct lease *l);
void leases_take_times(struct lock_table *t, const struct lock_request *r);

/* ---- claims.c -------------------------------------------------------------------------------- */

struct lock *lock_find(struct lock_table *t, struct bytes name);
struct lock *lock_create(struct lock_table *t, struct bytes name, uint32_t permits);
void lock_free(struct lock *l);
/* Returns true if a newcomer would be granted the lock, which may be NULL, at once. */
bool lock_is_open(const struct lock *l, bool is_shared);
/* Grants the lock to the waiters at the head of its queue that fit. Frees it if it has no claim. */
void lock_settle(struct lock_table *t, struct lock *l, uint64_t time_ms);

/* Finds the waiter or holder with this owner. The lock may be NULL. */
struct claim *claim_find(struct lock_table *t, const struct lock *l, struct bytes owner);
/* Finds the holder that a request names by name, owner and token. */
struct claim *claim_of_request(struct lock_table *t, const struct lock_request *r);
/* Adds a copy of the claim, without data, to its lock and session. */
struct claim *claim_create(struct lock_table *t, const struct claim *from);
void claim_free(struct claim *c);
uint64_t claim_bytes(const struct claim *c);
void claim_set_data(struct lock_table *t, struct claim *c, struct bytes data);
void claim_tell(struct lock_table *t, const struct claim *c, enum lock_event event);
/* Makes a waiter a holder. The caller stores its row and tells of it. */
void claim_grant(struct lock_table *t, struct claim *c, uint64_t time_ms);
/* Ends a claim. A holder that is lost leaves its delay. The caller then calls lock_settle. */
void claim_end(struct lock_table *t, struct claim *c, bool is_lost);
/* Does both. */
void claim_end_and_settle(struct lock_table *t, struct claim *c, bool is_lost, uint64_t time_ms);
/* Frees a claim that lives on in another table. The caller then calls lock_settle. */
void claim_remove(struct lock_table *t, struct claim *c);
/*
 * Renews a claim for its gateway, and appends its stub to table.stubs. If it is a holder and
 * final_ms is not 0, its grant becomes final, and a lease of its own lasts that long.
 */
void claim_keep(struct lock_table *t, struct claim *c, uint32_t final_ms, unsigned flags);

/* ---- acquire.c ------------------------------------------------------------------------------- */

void acquire_apply(struct lock_table *t,
                   const struct lock_request *r,
                   const struct lock_call *call);

/* ---- sessions.c ------------------------------------------------------------------------------ */

struct lock_session *lock_session_find(struct lock_table *t, struct bytes id);
/* Finds the session's lease that a request means: that at the root, or the one with its number. */
struct lock_session *lock_session_of_request(struct lock_table *t, const struct lock_request *r);
/* Adds a copy of the session, without parts. */
struct lock_session *lock_session_create(struct lock_table *t, const struct lock_session *from);
void lock_session_free(struct lock_session *s);
void lock_session_end(struct lock_table *t, struct lock_session *s, bool is_lost, uint64_t time_ms);
/* Returns the session of an ACQUIRE if it may have claims here. Otherwise it answers. */
struct lock_session *lock_session_admit(struct lock_table *t,
                                        const struct lock_request *r,
                                        struct buf *reply);
/* Answers with a stub for the session's lease here, followed by its parts. */
void lock_session_answer(struct lock_table *t, struct lock_session *s, struct buf *reply);
void lock_session_open(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call);
void lock_session_join(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call);

/* ---- zk_sessions.c --------------------------------------------------------------------------- */

/* The caller gives the lease its TTL and its version. */
struct zk_session *zk_session_create(struct lock_table *t, uint64_t id, const uint8_t *secret);
void zk_sessions_renew(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call);

/* ---- invariants.c ---------------------------------------------------------------------------- */

/* These abort if an invariant is broken. The first also checks the lock and session of a claim. */
void lease_check(const struct lease *l);
void lock_check(const struct lock *l);
void table_check(const struct lock_table *t);

/* ---- rows.c ---------------------------------------------------------------------------------- */

void lease_store(struct lock_table *t, const struct lease *l);

/* ---- show.c ---------------------------------------------------------------------------------- */

void lock_show(struct lock_table *t, const struct lock_request *r, const struct lock_call *call);
void lock_show_session(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call);
void lock_show_list(struct lock_table *t,
                    const struct lock_request *r,
                    const struct lock_call *call);

#endif
