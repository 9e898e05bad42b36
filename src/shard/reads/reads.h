/* The reads that wait at a leader or a follower, and the workers and tasks that serve them. */
#ifndef SHARD_READS_READS_H
#define SHARD_READS_READS_H

#include "model/index/indexes.h"
#include "shard/shard_keys.h"

/*
 * Workers copy this many bytes of replies at a time, plus one more reply. Replies larger than this
 * are copied one by one.
 */
#define SHARD_COPY_BYTES (16u * MIB)

/* ---- reads.c --------------------------------------------------------------------------------- */
void shard_submit_read(struct shard *s, struct shard_request *r, const struct shard_command *c);
/* Runs the reads that are ready after an entry was applied or a read round was confirmed. */
void shard_run_reads(struct shard *s);
/* Lets no read wait for more than one that arrives now, and runs those that are ready then. */
void shard_lower_read_indexes(struct shard *s);
/* Resets the budgets of a turn. */
void shard_end_turn(struct shard *s);
/* Continues a read whose fetch or copy has finished. */
void shard_resume_read(struct shard *s, struct shard_request *r);
/* Refuses all reads of a list, and detaches them from their workers. */
void shard_refuse_each(struct list *reads);
/* Refuses the reads in the queue and in the lines, because leadership has changed. */
void shard_refuse_reads(struct shard *s);
/* The seed of a read only has to differ from those of other reads. */
uint64_t shard_read_seed(struct shard *s);
/* Runs the LOCKREAD in s->args. Returns false if it must run again after r->read.proposal. */
bool shard_read_locks(struct shard *s,
                      struct shard_request *r,
                      const struct shard_command *c,
                      bool is_behind);
/* These give the runahead its reads when it begins, and take them back when it ends. */
void shard_offer_reads(struct shard *s);
void shard_return_reads(struct shard *s, struct list *reads);
/* Moves reads to the front of the queue, because they arrived before the others. */
void shard_requeue_reads(struct shard *s, struct list *reads);

/* ---- available.c ----------------------------------------------------------------------------- */
struct shard_waiters shard_waiters_of(const struct shard *s, uint8_t database, struct bytes key);
/* Returns true for a DEL or UNLINK of a key that somebody waits for. */
bool shard_deletes_awaited(const struct shard *s,
                           const struct shard_command *c,
                           const struct bytes *args);
/* Returns true if a DEL or UNLINK has to let pops go first (WAIT-9). It decodes it into s->args. */
bool shard_deletion_yields(struct shard *s, struct shard_request *r);
/* Wakes a waiter if a gathered write is likely to give it an element. It may overwrite s->args. */
void shard_expect_push(struct shard *s,
                       const struct command *command,
                       struct bytes write,
                       uint64_t proposal);
/* Does the same for the outcomes whose gateways answer early. */
void shard_expect_scripted_pushes(struct shard *s, struct bytes outcomes, uint64_t proposal);

/* ---- follow.c -------------------------------------------------------------------------------- */
/* Implements replica_events.read_index. */
void shard_follow_told(void *owner, uint64_t question, uint64_t index, uint64_t clock_ms);
/* Runs the follower reads that are ready after an entry was applied or a worker finished. */
void shard_follow_run(struct shard *s);
/* Returns true if reads at this follower wait for their read index, or for its entry. */
bool shard_follow_has_reads(const struct shard *s);
/* Continues a blocked read whose worker has finished, and those behind it. They may block again. */
void shard_follow_resume(struct shard *s, struct shard_request *r);
/* Refuses all waiting follower reads, so that the router sends them to the leader. */
void shard_follow_refuse(struct shard *s);

/* ---- readers.c ------------------------------------------------------------------------------- */
/* Has the pages fetched that a command will probably need when it is applied. */
void shard_rehearse(struct shard *s,
                    struct bytes encoded,
                    const struct shard_command *c,
                    const struct bytes *args);
/* Implements view_local.page_changes. */
void shard_page_changes(void *shard, const struct page_name *name, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_readers_deinit(struct shard *s);

/* ---- place.c --------------------------------------------------------------------------------- */

/* Returns true for a placed read, which has a sequence like a write. */
bool shard_has_place(const struct shard_command *c);
/* Writes the error for a lost reply: UNKNOWNRESULT for a write, a retryable error for a read. */
void shard_write_lost(struct buf *reply, const struct command *command, const char *why);
/*
 * Charges a placed read's reply, which starts at `before`, to the reply budget. Over the budget a
 * large reply becomes an error, so that values that grew after placement cannot exhaust memory.
 */
void shard_bound_placed(struct shard *s, struct buf *reply, size_t before);

/* Describes the group to the node's indexes. */
struct index_group shard_index_group(const struct shard *s);

#endif
