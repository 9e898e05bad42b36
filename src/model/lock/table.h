/*
 * The lock table has one group's named locks and the leases of their owners. Who holds and who
 * waits is replicated state, changed only by entries (LOCK-1). When a lease runs out is
 * known only to the leader, and nothing that is applied depends on it.
 */
#ifndef LOCK_TABLE_H
#define LOCK_TABLE_H

#include "base/blob.h"
#include "model/lock/notice.h"
#include "model/lock/request.h"

/* A waiter or a provisional grant lasts this long after its gateway has last looked at it. */
#define LOCK_PLACE_MS 4000u

/* The callbacks must not call the table. */
struct lock_table_options {
    uint64_t *operations; /* the group's operation counter, which supplies numbers and tokens */
    uint64_t hash_seed;
    /* Stores the row of a lease, or deletes it if value is NULL. */
    void (*put_row)(void *owner, uint64_t number, const struct bytes *value);
    void (*notice)(void *owner, const struct lock_notice *notice);
    void *owner;
};

/* This says when and for whom a request runs. */
struct lock_call {
    uint64_t time_ms;    /* group time */
    uint64_t clock_us;   /* the leader's clock for leases; never 0 there */
    uint64_t term;       /* of the entry */
    uint64_t memory_max; /* The entry lets lock_table_memory grow to this. 0 sets no limit. */
    uint32_t node;       /* the gateway */
    uint32_t start_number;
    uint32_t slot_end; /* The group's slots end before this one. */
    bool is_behind;    /* The table may lack entries that concern ZooKeeper's sessions. */
    uint8_t resp;
    struct buf *reply;
};

struct lock_table;

struct lock_table *lock_table_create(const struct lock_table_options *options);
/* Replaces the counter and the callbacks. */
void lock_table_connect(struct lock_table *t, const struct lock_table_options *options);
/* Frees memory and calls no callback. Accepts NULL. */
void lock_table_destroy(struct lock_table *t);

/* Adds a stored row. Rows must come in the order of their numbers. */
MUST_CHECK enum status lock_table_load(struct lock_table *t, uint64_t number, struct bytes value);
/* Loads the next row of another table, which has not changed since the first. False means none. */
bool lock_table_copy_next(struct lock_table *t, const struct lock_table *from);
/* Returns the number of leases, each of which has a row. */
uint64_t lock_table_rows(const struct lock_table *t);
/* Estimates the table's memory from its contents alone, so that all replicas agree (MEM-8). */
uint64_t lock_table_memory(const struct lock_table *t);
/* Returns whether so many more leases and bytes keep within lock_call.memory_max. */
bool lock_table_has_memory(const struct lock_table *t,
                           uint64_t count,
                           uint64_t bytes,
                           uint64_t memory_max);

struct lock_counts {
    uint64_t holders;
    uint64_t waiters;
    uint64_t sessions; /* A session counts in each group in which it has a lease. */
    uint64_t zk_sessions;
};
struct lock_counts lock_table_counts(const struct lock_table *t);
/* Returns a digest of the replicated state, for tests that compare replicas. */
uint64_t lock_table_hash(const struct lock_table *t);

/* Applies a request that lock_request_read has accepted, and whose effect is not LOCK_READS. */
void lock_table_apply(struct lock_table *t,
                      const struct lock_request *r,
                      const struct lock_call *call);
/*
 * Visits the names whose holders would lose something by that request, and which no prepared
 * transaction may therefore have fenced (LOCK-9). Returns false if fn has.
 */
bool lock_table_each_name(struct lock_table *t,
                          const struct lock_request *r,
                          bool (*fn)(void *ctx, struct bytes name),
                          void *ctx);

/*
 * Returns an object row whose value has the tokens of the holders, as u64, or NULL if there is no
 * holder. Its version changes when they do. It is borrowed until the table changes.
 */
struct blob *lock_table_holders(struct lock_table *t, struct bytes name);
/* Returns true if the claim with this number has been granted or has ended. */
bool lock_table_has_waited(const struct lock_table *t, uint64_t number);

struct lock_split {
    struct lock_table *child; /* It is empty, and only its put_row is called. */
    uint16_t border;
    uint16_t parent_group;
    uint16_t child_group;
};
/* Gives the locks and the roots of the slots from the border on to the child. Nobody is told. */
void lock_table_split(struct lock_table *t, const struct lock_split *split);

/* ---- at the leader --------------------------------------------------------------------------- */

/*
 * Gives every lease its full time (LOCK-4). Call it once all entries of earlier leaders are
 * applied, and with term 0 when the leadership has ended.
 */
void lock_table_lead(struct lock_table *t, uint64_t term, uint64_t clock_us);
/* Returns the term in which the table keeps deadlines, or 0. */
uint64_t lock_table_term(const struct lock_table *t);

/* Notes a proposal on the waiters that its request is likely to grant, and calls fn for each. */
void lock_table_expect(struct lock_table *t,
                       const struct lock_request *r,
                       uint64_t proposal,
                       void (*fn)(void *ctx, uint64_t number),
                       void *ctx);
/* Returns the last such proposal of a claim that still waits, or 0. */
uint64_t lock_table_expected(const struct lock_table *t, uint64_t number);

enum lock_reading {
    LOCK_IS_ANSWERED,
    LOCK_AWAITS_END,   /* Run it again once the END of a lease has been applied (LOCK-3). */
    LOCK_NEEDS_LENGTH, /* Propose LENGTHEN for the stub, and run it again after that. */
};

/* Runs a request whose effect is LOCK_READS. A read round must have confirmed the leadership. */
enum lock_reading lock_table_read(struct lock_table *t,
                                  const struct lock_request *r,
                                  const struct lock_call *call,
                                  struct lock_stub *out_stub);

/* Returns the time at which lock_table_take_due has work, or UINT64_MAX. */
uint64_t lock_table_next_due(const struct lock_table *t);
/*
 * Looks at the one lease that is due first. Returns true if it has run out. It is then renewed by
 * no read until an END for the stub is applied, or until lock_table_put_off.
 */
bool lock_table_take_due(struct lock_table *t, uint64_t clock_us, struct lock_stub *out_stub);
/* Says that the END of a lease will not be proposed, and when to look at the lease again. */
void lock_table_put_off(struct lock_table *t, uint64_t number, uint64_t again_us);
/* Appends a stub with the remaining time for each lease, for the next leader's TIMES (LOCK-8). */
void lock_table_times(const struct lock_table *t, uint64_t clock_us, struct buf *out_stubs);

#endif
