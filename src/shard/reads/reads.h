/* The reads that wait at a leader or a follower, and the workers and tasks that serve them. */
#ifndef SHARD_READS_READS_H
#define SHARD_READS_READS_H

#include "shard/shard_keys.h"

/* At most this many reads, and this many rehearsals, run as tasks (reads/readers.c). */
#define SHARD_READERS_MAX 128u
#define SHARD_REHEARSALS_MAX 64u
/*
 * Workers copy this many bytes of replies at a time, plus one more reply. Replies larger than this
 * are copied one by one.
 */
#define SHARD_COPY_BYTES (16u * MIB)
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

/* The queue and the lines are empty unless this node leads. */
struct reads {
    struct list queue; /* struct shard_request short of its read index, in arrival order */
    struct list lines[READ_WAITS_COUNT];     /* struct read_line, longest waiting first */
    struct list buckets[SHARD_READ_BUCKETS]; /* the lines that have an order token */
    uint32_t line_count;                     /* total length of `lines` */
    uint64_t reply_bytes;                    /* in this turn */
    uint64_t work;                           /* in this turn */
    uint64_t seed;
    struct view_local view;   /* for whatever reads without a pause */
    struct command_gaps gaps; /* scratch for the running read */
};

/* Holds the reads that wait at a follower (reads/follow.c). */
struct follow {
    struct list asking;  /* struct shard_request without a read index, in arrival order */
    struct list waiting; /* reads whose read index is not applied yet */
    struct list blocked; /* reads that wait for a worker, and later ones with their token */
    struct shard_timer timer;
    uint64_t resume_us; /* After a timeout, all reads go to the leader until this time. */
};

/* Both totals are 0 while no copy runs (reads/copy.c). */
struct read_copies {
    struct list running;  /* struct read_copy */
    uint64_t bytes;       /* of those up to SHARD_COPY_BYTES each */
    uint64_t large_bytes; /* of the larger ones */
};

/* Invariant: holding_count <= read_count <= SHARD_READERS_MAX (reads/readers.c). */
struct readers {
    struct list running; /* struct reader, oldest first: reads and rehearsals */
    uint32_t read_count;
    uint32_t holding_count; /* reads that apply waits for */
    uint32_t rehearsal_count;
};

/* ---- reads/reads.c --------------------------------------------------------------------------- */
void shard_reads_init(struct shard *s);
/* Frees memory only; no request is answered. */
void shard_reads_deinit(struct shard *s);
void shard_submit_read(struct shard *s, struct shard_request *r);
/* Runs the reads that are ready after an entry was applied or a read round was confirmed. */
void shard_run_reads(struct shard *s);
/* Resets the budgets of a turn. */
void shard_end_turn(struct shard *s);
/* Continues a read whose fetch or copy has finished. */
void shard_resume_read(struct shard *s, struct shard_request *r);
/*
 * Runs the read in s->args, at a leader or a follower, and starts the worker or task that it needs.
 * wall_ms is the leader's clock. For a due or locked key it returns READ_NEEDS_LEADER, and
 * s->reads.view says which of the two it is.
 */
enum read_step shard_try_read(struct shard *s,
                              struct shard_request *r,
                              const struct shard_command *c,
                              uint64_t wall_ms);
/* Refuses all reads of a list, and detaches them from their workers. */
void shard_refuse_each(struct list *reads);
/* Refuses the reads in the queue and in the lines, because leadership has changed. */
void shard_refuse_reads(struct shard *s);
/* Runs the read in s->args on a view, which has the two times (keyspace/view_local.h). */
enum command_result shard_read_on(struct shard *s,
                                  struct view_local *v,
                                  const struct shard_command *c,
                                  uint64_t wall_ms,
                                  uint64_t fields_ms,
                                  struct buf *reply);
/* The seed of a read only has to differ from those of other reads. */
uint64_t shard_read_seed(struct shard *s);
/* Moves reads to the front of the queue, because they arrived before the others. */
void shard_requeue_reads(struct shard *s, struct list *reads);

/* ---- reads/follow.c -------------------------------------------------------------------------- */
void shard_follow_init(struct shard *s);
/* Queues a read at a follower. Returns false if this node cannot answer it. */
MUST_CHECK bool shard_follow(struct shard *s, struct shard_request *r);
/* Implements replica_events.read_index. */
void shard_follow_told(void *owner, uint64_t question, uint64_t index, uint64_t clock_ms);
/* Runs the follower reads that are ready after an entry was applied or a worker finished. */
void shard_follow_run(struct shard *s);
/* Refuses all waiting follower reads, so that the router sends them to the leader. */
void shard_follow_refuse(struct shard *s);

/* ---- reads/copy.c ---------------------------------------------------------------------------- */
/*
 * Has a worker copy the large values listed in s->reads.gaps into the reply. Returns false if too
 * much is being copied already.
 */
MUST_CHECK bool shard_copy_read(struct shard *s, struct shard_request *r);
/* Detaches a request that is about to end from its running copy. */
void shard_forget_copy(struct shard_request *r);
/* Frees memory only; no request is answered. */
void shard_copy_deinit(struct shard *s);

/* ---- reads/readers.c ------------------------------------------------------------------------- */
/* Reruns as a task the read that has just ended with must_pause. Returns false if too many run. */
MUST_CHECK bool shard_start_reader(struct shard *s, struct shard_request *r);
/* Cancels the task of a request that is about to end. */
void shard_forget_reader(struct shard_request *r);
/* Has the pages fetched that a command will probably need when it is applied. */
void shard_rehearse(struct shard *s,
                    struct bytes encoded,
                    const struct shard_command *c,
                    const struct bytes *args);
/* Implements view_local.page_changes. */
void shard_page_changes(void *shard, const struct page_name *name, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_readers_deinit(struct shard *s);

/* ---- reads/place.c --------------------------------------------------------------------------- */

/* Returns true for a placed read, which has a sequence like a write. */
bool shard_has_place(const struct shard_command *c);
/* Writes the error for a lost reply: UNKNOWNRESULT for a write, a retryable error for a read. */
void shard_write_lost(struct buf *reply, const struct command *command, const char *why);
/*
 * Charges a placed read's reply, which starts at `before`, to the reply budget. Over the budget a
 * large reply becomes an error, so that values that grew after placement cannot exhaust memory.
 */
void shard_bound_placed(struct shard *s, struct buf *reply, size_t before);

#endif
