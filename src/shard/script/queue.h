/* The scripts that the leader has been asked to run. */
#ifndef SHARD_SCRIPT_QUEUE_H
#define SHARD_SCRIPT_QUEUE_H

#include "shard/shard_keys.h"

struct script_queue {
    /* These are lists of struct script_job. */
    struct list arrived; /* in this turn */
    struct list failed;  /* Their outcomes have had no effect, so they are to run again. */
    struct list waiting; /* by ticket */
    struct list alone;
    struct list logged; /* in log order */
    struct list answered;
    struct list unindexed; /* by unindexed_link: jobs that are yet to enter by_id */
    struct omap by_id;     /* request id → the newest job for it, unless that is answered */
    uint32_t alone_count;  /* length of `alone` */
    uint64_t reply_bytes;  /* of the logged and answered jobs */
    uint64_t draft_bytes;
    uint64_t ticket_last;
    /* Maps a key to the ticket of the oldest job that waits for it; 0 if that runs alone. */
    struct omap held;
    struct flight *flights;     /* keys of unapplied writes; NULL while no scripts come */
    uint64_t followed_until;    /* the last proposal whose keys go there */
    struct script_batch *batch; /* NULL before the first script */
    uint64_t seen_index;        /* applied index when the waiting jobs were last looked at */
    bool has_changed;           /* They must be looked at, even if that is unchanged. */
    struct shard_timer timer;
    struct buf name; /* scratch */
};

/* Says that something may no longer have to wait. */
void script_queue_wake(struct shard *s);
void script_queue_init(struct shard *s);
/* Frees memory only; no request is answered. */
void script_queue_deinit(struct shard *s);
/* Takes the validated SCRIPTRUN in s->args. This node must lead. */
void script_queue_submit(struct shard *s, struct shard_request *r, const struct entry_command *c);
/* Runs the scripts that are ready, at the end of a turn and before entries are proposed. */
void script_queue_flush(struct shard *s);
/* Answers the scripts whose outcome is applied or whose read round is confirmed. */
void script_queue_deliver(struct shard *s);
/* Ends all scripts, because leadership has changed. Call it before lock_queue_refuse. */
void script_queue_refuse(struct shard *s);
/* Does the same, but lets the jobs that have their reply deliver it. */
void script_queue_refuse_unanswered(struct shard *s);
/* Returns true if a writing script with at most this ticket needs a task and may still succeed. */
bool script_queue_has_long(struct shard *s, uint64_t ticket);
/* Notes the keys of a write that has joined a proposal, while script_queue.flights is set. */
void script_keys_note_write(struct shard *s, struct bytes write, uint64_t proposal);
/* Does the same for one key, at any time. */
void script_keys_note_key(struct shard *s, uint8_t database, struct bytes key, uint64_t proposal);
/* Returns true if a script with this ticket or an earlier one waits for the key, or runs on it. */
bool script_key_is_held(struct shard *s, uint8_t database, struct bytes key, uint64_t ticket);
/* Returns true if such a script waits for some key of the database. */
bool script_database_is_awaited(const struct shard *s, uint8_t database, uint64_t ticket);
/* Hands the old version of a page to the scripts that run alone. */
void script_page_changes(struct shard *s, const struct page_name *name, struct bytes row_key);
MUST_CHECK enum status script_apply(struct shard *s, const struct command_call *call);

#endif
