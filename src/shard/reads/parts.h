/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_READS_PARTS_H
#define SHARD_READS_PARTS_H

#include "base/env/shares.h"
#include "shard/shard_internal.h"

/* At most this many reads, and this many rehearsals, run as tasks (reads/readers.c). */
#define SHARD_READERS_MAX 128u
#define SHARD_REHEARSALS_MAX 64u
/* So many more may read the tree. */
#define SHARD_READERS_SPARE 16u
/* The hash table that maps order tokens to read lines has this many buckets. */
#define SHARD_READ_BUCKETS 256u

/* Says whether a read is finished or what it waits for. */
enum read_step {
    READ_WAITS_FOR_WORKER, /* for a fetch, or for the copy of its reply */
    READ_WAITS_FOR_EXPIRY, /* for an entry that expires a key */
    READ_WAITS_COUNT,
    READ_IS_ANSWERED = READ_WAITS_COUNT, /* The reply, possibly an error, is ready. */
    READ_IS_QUEUED,                      /* The lock queue has taken the read over. */
    /* The reply budget is used up. Only the caller knows whether its client can take more. */
    READ_IS_FULL,
    READ_NEEDS_LEADER, /* A key is due or locked. */
};

/* Both totals are 0 while no copy runs (reads/copy.c). */
struct read_copies {
    struct list running;  /* struct read_copy */
    uint64_t bytes;       /* of those up to SHARD_COPY_BYTES each */
    uint64_t large_bytes; /* of the larger ones */
};

/* The queue and the lines are empty unless this node leads. */
struct reads {
    struct list queue; /* struct shard_request short of its read index, in arrival order */
    struct list lines[READ_WAITS_COUNT];     /* struct read_line, longest waiting first */
    struct list buckets[SHARD_READ_BUCKETS]; /* the lines that have an order token */
    uint32_t line_count;                     /* Invariant: the total length of `lines`. */
    uint64_t reply_bytes;                    /* in this turn */
    uint64_t work;                           /* in this turn */
    uint64_t spare_work; /* what reads of locks and znodes have done beyond those two */
    uint64_t seed;
    struct read_copies copies;
    struct command_gaps gaps; /* scratch for the running read */
};

/* Holds the reads that wait at a follower (reads/follow.c). */
struct follow {
    struct list asking;       /* struct shard_request without a read index, in arrival order */
    struct list waiting;      /* reads whose read index is not applied yet */
    struct list blocked;      /* reads that wait for a worker, and later ones with their token */
    struct shard_timer timer; /* Invariant: it runs while reads wait. */
    uint64_t resume_us;       /* After a timeout, all reads go to the leader until this time. */
};

/* A replica keeps at most this many probes (reads/fresh.c). */
#define SHARD_PROBES_MAX 64u

struct probe {
    uint64_t began_us;
    uint64_t round; /* its read round or, at a follower, its request for the index */
    uint64_t index; /* its read index */
    uint64_t vote;  /* once it is proven: the last vote that was applied then */
    bool is_of_leader;
};

struct freshness {
    struct probe probes[SHARD_PROBES_MAX]; /* oldest first */
    uint32_t count;
    uint32_t proven;      /* So many at the front only wait for transactions to end. */
    uint64_t fresh_us;    /* The state has all writes acknowledged before this, or their locks. */
    uint64_t resolved_us; /* It has the writes themselves. Invariant: at most fresh_us. */
    uint64_t clock_offset_ms; /* the leader's clock less the monotonic one, modulo 2^64 */
};

/* Invariant: shard.holding_readers <= read_count, which is within its limits (reads/readers.c). */
struct readers {
    struct list running; /* struct reader, oldest first: reads and rehearsals */
    uint32_t read_count;
    uint32_t rehearsal_count; /* Invariant: the two counts add up to the length of `running`. */
};

/* Unapplied pushes are in a table of this size, where a newer one may replace an older one. */
#define SHARD_EXPECTED_PUSHES 32u

struct expected_push {
    uint64_t hash; /* of database, type and key */
    uint64_t proposal;
};

/* Reads the rows of keys that clients wait for. The maps hold names of waits. */
struct available_fetch {
    struct shard *shard;
    struct store_fetch fetch;
    struct omap fetching; /* empty unless that fetch runs */
    struct omap missed;   /* for the next one. Invariant: empty unless a fetch runs. */
    struct expected_push expected[SHARD_EXPECTED_PUSHES];
    struct shard_timer yield_timer; /* It runs while a deletion lets pops go first. */
};

shard_fn shard_reads_init;
shard_fn shard_reads_deinit;
bool shard_reads_are_idle(const struct shard *s);
shard_fn shard_copy_deinit;
shard_fn shard_admission_deinit;
shard_fn shard_follow_init;
shard_fn shard_fresh_forget;
shard_fn shard_available_deinit;
bool shard_available_is_idle(const struct shard *s);
void shard_reads_check(const struct shard *s);
void shard_follow_check(const struct shard *s);
void shard_fresh_check(const struct shard *s);
void shard_readers_check(const struct shard *s);
void shard_available_check(const struct shard *s);

/*
 * Runs the read in s->args, at a leader or a follower, and starts the worker or task that it needs.
 * wall_ms is the leader's clock. For a due or locked key it returns READ_NEEDS_LEADER, and
 * s->read_view says which of the two it is.
 */
enum read_step shard_try_read(struct shard *s,
                              struct shard_request *r,
                              const struct shard_command *c,
                              uint64_t wall_ms);
/* Runs the read in s->args on a view, which has the two times (keyspace/view_local.h). */
enum command_result shard_read_on(struct shard *s,
                                  struct view_local *v,
                                  const struct shard_command *c,
                                  uint64_t wall_ms,
                                  uint64_t fields_ms,
                                  struct buf *reply);
/* Queues a read at a follower. Returns false if this node cannot answer it. */
MUST_CHECK bool shard_follow(struct shard *s, struct shard_request *r);
/* Runs a read for which this replica is fresh enough, whether it leads or not. */
void shard_follow_stale(struct shard *s, struct shard_request *r);
/* Gives the probes the leader's answer to a request for the read index. */
void shard_fresh_told(struct shard *s, uint64_t question, uint64_t index, uint64_t clock_ms);
/* Estimates the leader's clock, at a replica that has a proven probe. */
uint64_t shard_leader_time_ms(const struct shard *s);
/* Returns true if the read in s->args may show the values from before all prepared transactions. */
bool shard_passes_locks(const struct shard *s,
                        const struct shard_request *r,
                        const struct shard_command *c);
/*
 * Has a worker copy the large values listed in s->reads->gaps into the reply. Returns false if too
 * much is being copied already.
 */
MUST_CHECK bool shard_copy_read(struct shard *s, struct shard_request *r);
/* Detaches a request that is about to end from its running copy. */
void shard_forget_copy(struct shard_request *r);
/* Reruns as a task the read that has just ended with must_pause. Returns false if too many run. */
MUST_CHECK bool shard_start_reader(struct shard *s, struct shard_request *r);
/* Cancels the task of a request that is about to end. */
void shard_forget_reader(struct shard_request *r);
/* Works like shard_try_read for a SEARCH. */
enum read_step shard_search(struct shard *s,
                            struct shard_request *r,
                            const struct shard_command *c,
                            uint64_t wall_ms);
/* Returns true if an index is going to answer the SCAN in s->args. */
bool shard_scan_by_index(struct shard *s,
                         struct shard_request *r,
                         const struct shard_command *c,
                         uint64_t wall_ms);
/* Cancels the job of a request that is about to end. */
void shard_forget_search(struct shard_request *r);
bool shard_has_free_reader(const struct shard *s, const struct shard_request *r);
/* Queues a read until a reader or a copy has ended, and then calls shard_resume_read. */
void shard_await_admission(struct shard *s, struct shard_request *r, bool needs_reader);
/* Call this when a reader or a copy has ended. */
void shard_admit_soon(struct shard *s);
/* Takes a request that is about to end out of that queue. */
void shard_forget_waiter(struct shard_request *r);

/* Returns true if reads have used up this turn. */
static inline bool shard_is_turn_full(const struct shard *s)
{
    return s->reads->reply_bytes > SHARD_TURN_REPLY_BYTES || s->reads->work > 2 * SHARD_TURN_WORK;
}

/* Returns true while a fetch, a copy, a task or an index works for the read, or it waits to get
 * one. */
static inline bool shard_read_is_busy(const struct shard_request *r)
{
    return r->read.fetch != NULL || r->read.copy != NULL || r->read.reader != NULL ||
           r->read.waiter != NULL || r->read.search != NULL;
}

/* Accounts for the lookups and the reply size of a completed read. */
static inline void shard_count_read(struct shard *s, size_t reply_bytes)
{
    shard_count_lookups(s);
    s->reads->reply_bytes += reply_bytes;
    s->turn->reply_bytes += reply_bytes;
}

/* Returns true if a long reply must wait for those of all groups to leave. */
static inline bool shard_lacks_reply_memory(const struct shard *s)
{
    return s->turn->reply_bytes + s->turn->copied_bytes > memory_share(s->env, SHARE_REPLIES);
}

/* Replaces the reply with an error, and returns true, if a read may not answer so many bytes. */
bool shard_refuse_large_read(const struct execution *e, uint64_t bytes, struct buf *reply);

#endif
