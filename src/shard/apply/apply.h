/* Committed entries are applied one command after the other. */
#ifndef SHARD_APPLY_APPLY_H
#define SHARD_APPLY_APPLY_H

#include "messaging/notify/znodes.h"
#include "model/format/txn_message.h"
#include "model/keyspace/write_set.h"
#include "shard/client_sessions.h"
#include "shard/shard_keys.h"
#include "storage/store/trail.h"

/* Says how far the next entry has come. Invariant between turns: all zero unless is_inside. */
struct progress {
    /* These two are part of the group's state. */
    bool is_inside;    /* The entry has begun to change the state. */
    uint32_t commands; /* completed commands of the entry */
    size_t offset;     /* of the first command not begun; 0 until this process begins the entry */
    uint64_t index;
    uint64_t seed;
    uint64_t term;
    uint64_t stamp_ms;       /* the leader's clock */
    uint64_t budget;         /* bytes for each command, or 0 (MEM-5) */
    uint64_t lock_bytes_max; /* for the group's lock table, or 0 (MEM-8) */
    /* These describe the running command. */
    struct request_id request;
    uint32_t load; /* the commands of clients that it stands for */
    uint16_t pass;
    bool has_place;
    bool is_blocked;
    bool is_moved;
    bool is_repeat;     /* The runahead has run and answered it. */
    struct task *task;  /* NULL unless it runs in steps, and so between entries */
    enum status status; /* the task's result */
};

/* The command that is being applied may set up the view and the write set. */
struct apply {
    struct view_local view;
    struct write_set write_set; /* It lies over `view`. Invariant: empty between commands. */
    uint64_t steps;             /* commands and steps of tasks that this process has applied */
    uint64_t admitted_index;    /* the last entry that has got a turn */
};

/* Goes on from the place in the next entry that a restored state has reached. */
void shard_apply_restart(struct shard *s, bool is_inside, uint32_t commands);
/* Raises group time to stamp_ms, unless it is there already (ORD-4). */
void shard_advance_time(struct shard *s, uint64_t stamp_ms);
/* Explains a NOT_CACHED of the apply view: damage, or NOT_CACHED if a task must take over. */
MUST_CHECK enum status shard_apply_stopped(const struct shard *s);
/* Cancels a paused command, because the state is replaced or freed. */
void shard_apply_cancel(struct shard *s);
/* Places the reader behind the commands that have run, here or before the state was restored. */
MUST_CHECK enum status shard_open_entry(const struct progress *at,
                                        struct bytes entry,
                                        struct entry_reader *out_reader);
/* Gives the command at this place in the log its ids for new extents, and returns its seed. */
uint64_t shard_place_command(const struct shard *s, const struct progress *at, struct execution *e);
/* Writes the reply to a request that is not new (DUP-2, DUP-3). */
void shard_answer_copy(struct buf *reply,
                       const struct command *command,
                       enum client_sessions_verdict verdict,
                       struct bytes remembered);
/* Implements replica_events.apply. */
MUST_CHECK enum status shard_apply(void *owner, uint64_t index, struct bytes entry);

/* ---- early.c --------------------------------------------------------------------------------- */
/* Notes a request for the log. Returns true if its gateway will probably answer it early. */
bool shard_note_writer(struct shard *s, const struct request_id *id);

/* ---- turn.c ---------------------------------------------------------------------------------- */
/* The shards of a node read no further ahead in a turn after this time. */
#define SHARD_AHEAD_US 3000u
/*
 * An entry collects commands up to this many names and arguments, because the rows of all its keys
 * are looked up in one step.
 */
#define SHARD_ENTRY_WORDS 4096u
/* Apply and reads each start nothing more in a turn after this much work (keyspace/view.h). */
#define SHARD_TURN_WORK (3u * WORK_STEP)
/* Work that was put off goes on after this time. */
#define SHARD_RESUME_MS 1u

/*
 * Returns true if apply may stop inside an entry. Only a group row can say that one is half done.
 * It cannot below LEVEL_PAGES, and none is written for a group's very first entries. Replay has no
 * turns.
 */
bool shard_may_pause(const struct shard *s);
/* Returns true if the store must write back first, or if a reader must end. */
bool shard_apply_is_held(const struct shard *s);
/* Returns true while the next entry waits for the rows of all its commands. */
bool shard_entry_awaits_rows(const struct shard *s);
/* Returns NOT_CACHED if apply must wait for the store or a reader. replica_resume then follows. */
MUST_CHECK enum status shard_await_room(struct shard *s);
/* Works like shard_await_room, and also waits if this turn has nothing left for the shard. */
MUST_CHECK enum status shard_await_turn(struct shard *s);
/* Works likewise for an entry that has not begun, which at a follower may also wait for a sync. */
MUST_CHECK enum status shard_await_start(struct shard *s, size_t entry_bytes);
/* Ends that wait if its reason is gone. Call it at the end of each turn. */
void shard_turn_flush(struct shard *s);

/* ---- fetch.c --------------------------------------------------------------------------------- */

/* Forgets what is known about the next entry, because the state has been replaced. */
void shard_fetch_forget_entry(struct shard *s);
/*
 * Returns OK if all rows that the entry reads are cached until the end of this turn. Returns
 * NOT_CACHED if they are being fetched; replica_resume is called afterwards. The store reports IO
 * or CORRUPT only during startup.
 */
MUST_CHECK enum status shard_prefetch_entry(struct shard *s,
                                            uint64_t index,
                                            struct bytes entry,
                                            struct store_trail *trail);
/*
 * Starts a fetch of the rows that the read lacks, if any. `view` is the view that the read ran on
 * and says where a range stopped; NULL means that the read has not run yet.
 */
void shard_fetch_read(struct shard *s, struct shard_request *r, const struct view_local *view);
/* Does the same for a script's keys, as txn_key_append has written them. */
void shard_fetch_script(struct shard *s, struct shard_request *r, struct bytes keys);
/* After recent misses, fetches the rows of a read that has not run yet, and then returns true. */
bool shard_fetch_early(struct shard *s, struct shard_request *r);
/* Detaches a request that is about to end from its running fetch. */
void shard_forget_fetch(struct shard_request *r);
/* Returns true if the key's row is not cached. Leaves the row key in s->row_key. */
bool shard_lacks_row(struct shard *s, uint8_t database, struct bytes key, enum status *out_damage);
/*
 * Warms the CPU cache for the lookups of the first reads in the list that are ready to run, up to
 * this read round. Returns the number of reads covered.
 */
unsigned shard_prefetch_reads(struct shard *s, const struct list *reads, uint64_t round);
/* Resumes applying if all the fetches that the next entry waits for have finished. */
void shard_resume_apply(struct shard *s);
/* Seeks from each listed key (store_keys_append) of the index, then calls shard_expiry_fetched. */
void shard_fetch_expiry(struct shard *s, struct bytes keys);
/*
 * Fetches a row in the background so that it is cached next time, unless such a fetch is running.
 */
void shard_fetch_row(struct shard *s, struct bytes row_key);

/* ---- ahead.c --------------------------------------------------------------------------------- */
/* Turns read-ahead on for the next SHARD_AHEAD_COMMANDS commands, after a cache miss. */
void shard_ahead_begin(struct shard *s);
/* Also has those commands rehearsed, after a write has waited for an object with pages. */
void shard_ahead_begin_rehearsals(struct shard *s);
/* Turns read-ahead on if the loop has read rows since the store had fetched so many. */
void shard_ahead_note_reads(struct shard *s, uint64_t fetched_before);
/* Implements replica_events.arrived. */
void shard_entry_arrived(void *owner, struct bytes entry);
/* Returns true if rows of this entry are still being read ahead. Applying resumes afterwards. */
MUST_CHECK bool shard_ahead_await(struct shard *s, struct bytes entry);

/* ---- walk.c ---------------------------------------------------------------------------------- */
/*
 * Collects the keys of these databases into apply.view, as far as the entry may walk over them;
 * they stay until shard_walk_end. On NOT_CACHED, run the fetch that shard_walk_fetch sets up and
 * call again. Any other error means damage.
 */
MUST_CHECK enum status shard_walk_entry(struct shard *s,
                                        uint64_t index,
                                        struct bytes entry,
                                        uint32_t databases);
/* Sets up a fetch that starts at the row where shard_walk_entry stopped. */
void shard_walk_fetch(const struct shard *s, struct store_fetch *fetch);
/* Frees the collected keys after the entry has been applied. */
void shard_walk_end(struct shard *s);

/* ---- changes.c ------------------------------------------------------------------------------- */
/* Says that the state has been replaced. */
void shard_changes_lose(struct shard *s);
/* Call this before each run of a logged command. */
void shard_changes_begin(struct shard *s, const struct command *command);
/* Says which request makes the following changes, if not that of the command. */
void shard_changes_origin(struct shard *s, const struct request_id *id);
/* Names no more changes of the apply view until the next command. */
void shard_changes_mute(struct shard *s);
/* Reports the changes of the write set, which has been committed. */
void shard_changes_commit(struct shard *s);
/* Reports a change of the tree that has taken effect (ZK-13). */
void shard_changes_znode(struct shard *s, const struct znode_change *change);
/* Does the same for a change that an entry with this index makes, which may be ahead of apply. */
void shard_changes_znode_at(struct shard *s, uint64_t index, const struct znode_change *change);
/* These keep the changes of a yes vote, report them at COMMIT, and free them at either outcome. */
void shard_changes_prepare(struct shard *s, const struct txn_work *work);
void shard_changes_release(struct shard *s, const struct txn_id *id, struct bytes effects);
void shard_changes_forget(struct shard *s, const struct txn_id *id);

#endif
