/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_SCRIPT_PARTS_H
#define SHARD_SCRIPT_PARTS_H

#include "command/script/script.h"
#include "model/format/script_message.h"
#include "shard/txn/internal.h"

/*
 * A run whose keys or write commands are larger than this is left to the gateway, which copies them
 * in steps.
 */
#define SCRIPT_LOGGED_BYTES (16u * MIB)
/* A group keeps no further previews beyond this size, as its log may stand still. */
#define SCRIPT_PREVIEWS_BYTES ((uint64_t)4u * MIB)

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
    uint32_t alone_count;  /* Invariant: the length of `alone`, whose jobs all have a task. */
    uint64_t reply_bytes;  /* Invariant: those of the logged and answered jobs. */
    uint64_t preview_bytes;
    /* Maps a key to the ticket of the oldest job that waits for it; 0 if that runs alone. */
    struct omap held;
    struct flight *flights;     /* keys of unapplied writes; NULL while no scripts come */
    uint64_t followed_until;    /* the last proposal whose keys go there */
    struct script_batch *batch; /* NULL before the first script */
    uint64_t seen_index;        /* applied index when the waiting jobs were last looked at */
    bool has_changed;           /* They must be looked at, even if that is unchanged. */
    struct shard_timer timer;
    /* In this term, a stable refresh from this one on lets the leader trust the node's libraries.
     */
    uint64_t trust_term;
    uint64_t trust_from;
    struct shard_timer patience; /* runs while joined requests wait */
    struct buf name;             /* scratch */
};

/* A job is a SCRIPTRUN at the leader, from its arrival to its answer, over all its runs. */
struct script_job {
    struct list link; /* in one of the lists of script_queue */
    struct list unindexed_link;
    struct shard *shard;
    struct shard_request *request;
    struct request_id id;
    struct script_witness witness;
    uint64_t watermark;
    struct txn_work work; /* borrowed from the request */
    uint64_t ticket;      /* its place in the order of arrival */
    uint64_t deadline_us; /* Its gateway has given up by then. */
    uint64_t index;       /* read index */
    uint64_t refresh;     /* It waits for this refresh of the libraries, unless that is 0. */
    uint64_t committed;   /* the commit index at its arrival */
    uint64_t round;       /* An answer that is not logged waits for this read round. */
    uint64_t proposal;    /* has its outcome, once that is logged */
    struct buf keys;      /* as txn_key_append writes them: declared, then found by earlier runs */
    uint32_t key_count;
    unsigned guessed_runs;  /* runs that have taken a key to be absent without reading it */
    uint64_t awaited_bytes; /* If not 0, a run has stopped because it lacked so much room. */
    struct buf reply;       /* of the last run */
    struct command_lookups lookups;
    struct script_solo *solo;       /* NULL unless it is running alone */
    struct script_preview *preview; /* may be set while it is the first logged job of its batch */
    struct bytes ends;              /* of joined requests; borrowed like `work` */
    uint32_t commands_max;          /* Joined requests are cut here; 0 sends any job back. */
    uint64_t patience_us; /* From then on they go back instead of waiting for their keys. */
    uint16_t pass;
    bool is_repeated;
    bool is_joined;
    bool is_reading;    /* No command of the body can write. */
    bool was_too_early; /* A run has been refused for its TIME. */
    bool needs_task;    /* A run has had to pause. */
};

/* Returns true if the state here may lack a write that was acknowledged before the job arrived. */
static inline bool script_job_may_miss_writes(const struct script_job *job)
{
    const struct replica *replica = job->shard->replica;
    return replica_applied(replica) < job->index &&
           replica_applied(replica) < replica_read_index(replica);
}

/* A batch runs jobs one after the other on one write set, and collects their outcomes. */
struct script_batch {
    struct shard *shard;
    struct view_local view;
    struct write_set write_set;
    struct omap keys; /* name → struct key_use (run.c) */
    uint64_t now_ms;
    uint64_t operations; /* the group's counter at the start */
    uint64_t work;       /* 0 before the first run */
    uint64_t runs;
    bool has_unlogged; /* The write set has changes that no outcome has. */
    struct buf outcomes;
    struct buf written; /* the keys that the outcomes may change, as txn_key_append writes them */
    /* The rest is scratch for a run. */
    struct buf name;
    struct buf compares;
    struct buf commands;
    struct buf replies;
    struct buf untraced; /* the replies without traces, as far as they might be remembered */
    struct buf remembered;
};

enum script_verdict {
    SCRIPT_IS_READ,   /* The reply stands once the leadership is confirmed. */
    SCRIPT_IS_LOGGED, /* The reply stands if the outcome, which the batch has now, applies. */
    SCRIPT_MUST_WAIT, /* A key is not free, or not cached. The job knows it now. */
    SCRIPT_MUST_PAUSE,
    SCRIPT_HAS_NO_SPACE,
};

/* ---- run.c ----------------------------------------------------------------------------------- */

void script_batch_init(struct script_batch *b, struct shard *s);
void script_batch_deinit(struct script_batch *b);
/* Starts from the applied state, at the current time. */
void script_batch_begin(struct script_batch *b);
/* Forgets the runs and their outcomes. */
void script_batch_clear(struct script_batch *b);
/* Runs the work of a job. Unless the verdict is IS_LOGGED, no later run sees what it has written.
 */
enum script_verdict script_run(struct script_batch *b,
                               struct script_job *job,
                               const struct txn_work *work);
/* Notes the keys that the outcomes write as in flight with this proposal. */
void script_batch_note_writes(const struct script_batch *b, uint64_t proposal);
void script_job_add_key(struct script_job *job, uint8_t database, struct bytes key);

/* ---- preview.c ---------------------------------------------------------------------------------
 */

struct script_preview {
    struct write_set write_set;
    uint64_t bytes;
    /* Besides the versions of their keys, the commands have depended on these. */
    unsigned level;
    uint64_t expired_ms;
    uint64_t rewrites;
};

/* Takes the changes of a batch that has not paused. Returns NULL if they cannot be used again. */
struct script_preview *script_preview_create(struct script_batch *b);
/* Accepts NULL. */
void script_preview_destroy(struct shard *s, struct script_preview *d);
/* Returns true if it may be committed now, given that all its outcomes, of this time, are good. */
bool script_preview_holds(const struct shard *s, const struct script_preview *d, uint64_t time_ms);

/* ---- keys.c ---------------------------------------------------------------------------------- */

/* Returns true if the job may use the key now: nobody has locked it, is writing it or is ahead. */
bool script_key_is_free(struct shard *s,
                        const struct script_job *job,
                        uint8_t database,
                        struct bytes key);
bool script_keys_are_free(struct shard *s, const struct script_job *job);
/* Keeps later jobs and writes away from the job's keys or, while it runs alone, all others. */
void script_keys_hold(struct shard *s, const struct script_job *job);
/* Has the keys of writes noted from now on. That ends by itself when scripts no longer come. */
void script_keys_follow_writes(struct shard *s);

/* ---- functions.c ----------------------------------------------------------------------------- */

/* Looks at a command of a job that has just arrived. Its arguments are in s->body_args. */
void script_functions_declare(struct script_job *job, const struct shard_command *c);
/* Returns true if the job must still wait for the libraries, and then has them refreshed. */
bool script_functions_are_awaited(struct script_job *job);

/* ---- solo.c ---------------------------------------------------------------------------------- */

/* Runs the job as a task. script_queue_ran is called when it ends, possibly from inside this call.
 */
void script_solo_start(struct shard *s, struct script_job *job);
/* Cancels the job's task, if it has one. */
void script_solo_cancel(struct script_job *job);

/* ---- queue.c --------------------------------------------------------------------------------- */

shard_fn script_queue_init;
shard_fn script_queue_deinit;
void script_queue_check(const struct shard *s);
/* Takes back a job that has run alone, in a batch of its own. */
void script_queue_ran(struct script_batch *b, struct script_job *job, enum script_verdict verdict);
/* Hands over the preview, or NULL, of the SCRIPTED being applied, which begins with this request.
 */
struct script_preview *script_queue_take_preview(struct shard *s, const struct request_id *id);
/*
 * These report an applied outcome to its job, if that waits here. `reply` is NULL if the outcome
 * has taken effect; otherwise it is what the client session table says about the request.
 */
void script_queue_answer(struct shard *s, const struct request_id *id, const struct bytes *reply);
void script_queue_renumber(struct shard *s, const struct request_id *id, uint64_t commit_number);
void script_queue_run_again(struct shard *s, const struct request_id *id);

#endif
