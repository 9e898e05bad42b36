/* The source files of a shard share these definitions. Include this only within src/shard. */
#ifndef SHARD_SHARD_INTERNAL_H
#define SHARD_SHARD_INTERNAL_H

#include "base/assert.h"
#include "command/events.h"
#include "keyspace/write_set.h"
#include "shard/shard.h"
#include "shard/shard_locks.h"
#include "shard/txn/participant.h"
#include "shard/txn/reservations.h"

/* The leader scans for due keys at this interval. */
#define SHARD_EXPIRY_TICK_MS 100u
/* One entry expires at most this many keys of one database, and about this many bytes of keys. */
#define SHARD_EXPIRY_KEYS 1000u
#define SHARD_EXPIRY_BYTES (256u * KIB)
/* At most this many read-ahead fetches are running or queued at a time. */
#define SHARD_AHEAD_MAX 256u
/* The hash table of read-ahead fetches has this many buckets. */
#define SHARD_AHEAD_BUCKETS 64u
/* After a cache miss, rows are prefetched for this many arriving commands. */
#define SHARD_AHEAD_COMMANDS 4096u
/* Apply and reads each start nothing more in a turn after this much work (keyspace/view.h). */
#define SHARD_TURN_WORK (3u * WORK_STEP)
/* Work that was put off goes on after this time. */
#define SHARD_RESUME_MS 1u
/* At most this many reads, and this many rehearsals, run as tasks (shard_readers.c). */
#define SHARD_READERS_MAX 128u
#define SHARD_REHEARSALS_MAX 64u

struct task;

/* A proposal is a log entry that is being filled, is full, or is proposed but not yet applied. */
struct proposal {
    struct list link;    /* in shard.gathered or shard.proposed */
    uint64_t number;     /* increases with each proposal of this shard */
    uint64_t index;      /* log index, once proposed */
    uint32_t count;      /* number of commands */
    uint32_t arg_count;  /* of all commands */
    uint64_t rows_bytes; /* estimate of what the commands write beyond their own size */
    uint64_t since_us;
    struct buf bytes;      /* the entry until it is proposed, unless `memory` is set */
    struct shared *memory; /* holds the entry of a single large write, at entry_at */
    size_t entry_at;
    size_t entry_size;
    struct list writes; /* struct shard_request, in entry order */
    /* These describe the entry's PREPAREs and the keys they may lock, named as in txn/lock_queue.c.
     */
    uint32_t prepare_count;
    struct buf lock_names;
};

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

/*
 * A line holds reads with the same order token that have reached their read index. The first waits
 * for a worker or an expiry, and the others wait for the first.
 */
struct read_line {
    struct list link;   /* in shard.lines, by what the first read waits for */
    struct list bucket; /* in shard.read_buckets, if order_token is not 0 */
    uint64_t order_token;
    uint64_t copied_bytes; /* total size of the large replies given to these reads */
    struct list reads;     /* struct shard_request; never empty between two calls */
};

/* Describes a running fetch of rows that a read needs. */
struct read_fetch {
    struct store_fetch fetch;
    struct list link; /* in shard.fetches */
    struct shard *shard;
    struct shard_request *request; /* NULL if already answered, or if no request waits */
    bool is_of_script;
    bool is_expiry; /* reads the expiry index; ends in shard_expiry_fetched */
};

/* Describes a worker's running copy of large values into a reply. */
struct read_copy {
    struct store_copy copy;
    struct list link; /* in shard.copies */
    struct shard *shard;
    struct shard_request *request; /* NULL if the read has been refused */
    uint64_t bytes;                /* size of the reply */
};

/* Holds the arguments of one command, borrowed from its encoded bytes. */
struct shard_args {
    struct bytes *list; /* [0] is the name */
    size_t capacity;
};

/* Holds the requests that wait for key locks, and the reasons to wait (txn/lock_queue.c). */
struct lock_queue {
    struct list writes;       /* struct shard_request, in the order they will be served */
    struct list reads;        /* struct shard_request, in arrival order */
    struct omap names;        /* keys, databases and order tokens of the queued writes */
    struct omap order_tokens; /* order tokens of the queued reads */
    uint32_t write_count;
    uint32_t read_count;
    uint64_t write_bytes;
    /* Maps each key that an unapplied PREPARE may lock to the number of the last such proposal. */
    struct omap tail;
    uint32_t tail_count; /* number of unapplied PREPAREs */
    bool is_inheriting;  /* Entries of an earlier leader are not applied yet. */
    bool is_needed;      /* Keys must be checked: locks exist or are coming, or writes wait. */
    bool has_changed;    /* A lock may have been released, so the queue must be rechecked. */
    struct reservations reserved;
    struct env_timer lapse_timer;
    bool is_lapse_watched; /* That timer runs. */
    uint64_t ticket;       /* of the write that is being checked */
    struct buf name;       /* scratch */
};

/* Holds the scripts that the leader has been asked to run (script/queue.c). */
struct script_queue {
    /* These are lists of struct script_job. */
    struct list arrived; /* in this turn */
    struct list failed;  /* Their outcomes have had no effect, so they are to run again. */
    struct list waiting; /* by ticket */
    struct list alone;
    struct list logged; /* in log order */
    struct list answered;
    struct omap by_id; /* request id → the newest job for it, unless that is answered */
    uint32_t alone_count;
    uint64_t reply_bytes; /* of the logged and answered jobs */
    uint64_t ticket_last;
    /* Maps a key to the ticket of the oldest job that waits for it; 0 if that runs alone. */
    struct omap held;
    struct flight *flights;     /* keys of unapplied writes; NULL while no scripts come */
    uint64_t followed_until;    /* the last proposal whose keys go there */
    struct script_batch *batch; /* NULL before the first script */
    uint64_t seen_index;        /* applied index when the waiting jobs were last looked at */
    bool has_changed;           /* They must be looked at, even if that is unchanged. */
    bool is_timed;              /* The timer is running. */
    struct env_timer timer;
    struct buf name; /* scratch */
};

/* Holds the reads that wait at a follower (shard_follow.c). */
struct follow {
    struct list asking;  /* struct shard_request without a read index, in arrival order */
    struct list waiting; /* reads whose read index is not applied yet */
    struct list blocked; /* reads that wait for a worker, and later ones with their token */
    struct env_timer timer;
    bool is_timed;      /* The timer is running. */
    uint64_t resume_us; /* After a timeout, all reads go to the leader until this time. */
};

/* Tracks the collection of the keys that the next entry walks over (txn/walk.c). */
struct walk {
    uint64_t index;   /* index of that entry, or 0 */
    uint8_t database; /* current database; lower ones are done */
    struct buf from;  /* row key to continue from */
    uint64_t bytes;   /* bytes of keys collected from the current database */
};

/* Says how far the entry after the applied index has come. */
struct progress {
    bool is_inside;    /* The entry has begun to change the state. This is part of the state. */
    uint32_t commands; /* So many of its commands are complete. This is too. */
    size_t offset;     /* of the first command not begun; 0 until this process begins the entry */
    uint64_t seed;
    uint64_t term;
    /* These describe the running command. */
    struct request_id request;
    uint32_t load; /* the commands of clients that it stands for */
    bool has_place;
    bool is_blocked;
    struct task *task;  /* NULL unless it runs in steps */
    enum status status; /* the task's result */
};

/* The leader paces its CHORE entries with this (shard_chores.c). */
struct chores {
    struct env_timer timer;
    struct store_fetch fetch; /* reads the rows of the next BAND */
    bool is_watched;          /* The timer or that fetch runs. */
    bool has_advanced;        /* The last entry got some work done. */
    uint64_t proposal;        /* the last such entry; only one is in flight */
    uint64_t band_rounds;     /* BANDs that this process has applied */
};

/* Reads the rows of keys that clients wait for (shard_stock.c). Names are database and key. */
struct stock_fetch {
    struct store_fetch fetch;
    struct omap fetching; /* empty unless that fetch runs */
    struct omap missed;   /* for the next one */
};

/* Holds the changes of keys that are still to be reported (shard_changes.c). */
struct shard_changes {
    struct changes *out;         /* NULL while nobody listens */
    struct event_namer direct;   /* observes apply_view, and adds to `out` */
    struct event_namer deferred; /* observes the write set, and adds to `pending` */
    struct changes pending;
    struct omap prepared; /* transaction id → the records of its changes */
};

struct shard {
    struct env *env;
    struct store *store;
    struct stats *stats;
    struct replica *replica;
    struct shard_options options;

    struct list gathered; /* struct proposal; the last one is still filling */
    struct list proposed; /* struct proposal, in index order */
    struct list reads;    /* struct shard_request short of its read index, in arrival order */
    struct list lines[READ_WAITS_COUNT]; /* struct read_line, longest waiting first */
    uint32_t line_count;
    struct list read_buckets[SHARD_READ_BUCKETS]; /* struct read_line */
    uint64_t gathered_bytes;
    uint64_t reply_bytes; /* bytes of read replies in this turn */
    uint64_t proposal_last;
    uint64_t proposal_applied; /* All proposals up to this number are applied or lost. */

    /* The group's state follows. It is equal on all replicas at the same index. */
    unsigned level;      /* limits what the log and the rows may contain (base/level.h) */
    uint64_t time_ms;    /* group time (ORD-4) */
    uint64_t stamp_ms;   /* leader's clock in the entry being applied; not state */
    uint64_t operations; /* operation counter (ORD-3) */
    /*
     * This table is replicated from LEVEL_DELETIONS on. Below that level it is local: votes do not
     * depend on it, and a read-only transaction retries if another replica knows less (TXN-14).
     */
    struct deletions *deletions;
    struct client_sessions *client_sessions;
    struct participant *participant;
    struct lock_table *locks;
    uint64_t participant_empty_bytes; /* memory use of an empty participant table */
    struct database databases[DATABASE_COUNT];

    /* These fields track the group's rows in the store. */
    uint32_t generation;
    uint64_t saved_index;      /* index in the group row, or 0 without one */
    uint64_t saved_operations; /* No lease with a higher number has been written back. */
    uint64_t write_back_index; /* applied index when the running write-back began, or 0 */
    uint64_t sync_index;       /* applied index when the running sync began, or 0 */

    /* These fields track work on rows that are not cached, and on large replies. */
    struct store_fetch apply_fetch; /* fetches the rows of the next entry */
    struct walk walk;
    uint64_t missed_index;                  /* index of the last entry that had a cache miss */
    struct list fetches;                    /* struct read_fetch */
    struct list ahead[SHARD_AHEAD_BUCKETS]; /* struct ahead_fetch */
    uint32_t ahead_count;
    uint32_t ahead_awaited;    /* read-ahead fetches that the next entry waits for */
    uint32_t ahead_commands;   /* commands of arriving entries still to prefetch for */
    uint32_t ahead_reads;      /* submitted reads still to prefetch for */
    struct list copies;        /* struct read_copy */
    uint64_t copy_bytes;       /* total of running copies up to SHARD_COPY_BYTES each */
    uint64_t copy_large_bytes; /* total of larger running copies */
    struct command_gaps gaps;  /* scratch for the running read */

    /* These fields serve commands that run in steps. */
    struct progress progress;
    struct list tasks;   /* struct task */
    struct list readers; /* struct reader */
    uint32_t reader_count;
    uint32_t rehearsal_count;
    uint32_t holding_count; /* readers that apply waits for */
    uint64_t apply_steps;   /* commands and steps of tasks that this process has applied */
    uint64_t read_work;
    uint64_t read_seed;

    struct shard_load load;
    struct chores chores;
    struct lease_watch leases;
    struct follow follow;
    struct stock_fetch stock;
    struct shard_changes changes;

    /* These fields drive the resumption of apply, and active expiry. */
    struct shard_turn *turn; /* that of the options, or own_turn */
    struct shard_turn own_turn;
    struct list turn_link;         /* in turn->waiting */
    uint64_t admitted_index;       /* the last entry that has got a turn */
    struct env_timer resume_timer; /* runs while apply waits for room or for a turn */
    struct env_timer expiry_timer;
    uint8_t expiry_database;  /* database where the next expiry scan starts */
    uint64_t expiry_proposal; /* last active expiry proposal; only one is in flight */
    uint64_t expiry_took_us;  /* duration of the last expiry scan */

    uint64_t level_proposal; /* last LEVEL proposal; it is not repeated while in flight */
    unsigned level_proposed;

    /* These fields serve transactions. */
    struct lock_queue lock_queue;
    uint64_t vote_last; /* local number of the last yes vote applied; starts at 1 */
    /* Maps a transaction id to the time and number of its vote. Restored votes are not in it. */
    struct omap prepared_since;
    uint64_t led_since_us;      /* when leadership was won */
    struct write_set write_set; /* layered over apply_view */
    struct shard_args body_args;
    struct script_queue script_queue;

    struct buf row_key;  /* scratch */
    struct buf row_keys; /* scratch for keys that are prefetched together */

    struct view_local apply_view;
    struct view_local read_view;
    struct command_lookups lookups; /* hits and misses of the running command */
    struct buf scratch_reply;       /* takes replies that no local request waits for */
    struct shard_args args;         /* arguments of the running command */

    /* These flags belong to the groups of fields above. */
    bool is_restored; /* shard_restore has set the generation. */
    bool is_apply_fetching;
    bool is_expiry_watched; /* The expiry timer runs: this node leads and some key has an expiry. */
    bool is_expiry_fetching;
    bool is_stopped;
    bool is_expiry_behind; /* The last expiry scan did not reach all due keys. */
};

/* Decodes one command into `args` and *out_command, repeating the gateway's checks. */
MUST_CHECK enum status shard_read_command(const struct shard *s,
                                          struct shard_args *args,
                                          struct entry_reader *reader,
                                          struct entry_command *out_decoded,
                                          const struct command **out_command);
/* Decodes the arguments of the reader's current command, repeating the gateway's checks. */
MUST_CHECK enum status shard_read_args(struct shard_args *args,
                                       struct entry_reader *reader,
                                       const struct command *command,
                                       const struct entry_command *c);
/* Raises group time to stamp_ms. Group time never goes back (ORD-4). */
void shard_advance_time(struct shard *s, uint64_t stamp_ms);
/*
 * Adds a command of the shard's own to the next entry and returns the proposal's number. The
 * command must be harmless if it runs twice.
 */
uint64_t shard_gather_own(struct shard *s,
                          enum command_id id,
                          uint8_t database,
                          const struct bytes *args,
                          size_t count);
/* Does the same for a SCRIPTED, whose commands write about rows_bytes. */
uint64_t shard_gather_outcomes(struct shard *s, struct bytes outcomes, uint64_t rows_bytes);

/* ---- shard_changes.c ------------------------------------------------------------------------- */

void shard_changes_init(struct shard *s);
void shard_changes_deinit(struct shard *s);
/* Says that the state has been replaced. */
void shard_changes_lose(struct shard *s);
/* Tells those who wait for the key that it may have more elements. */
void shard_stock_grows(const struct shard *s,
                       uint8_t database,
                       struct bytes key,
                       enum object_type type);

/* ---- shard_space.c --------------------------------------------------------------------------- */

enum shard_space shard_space(const struct shard *s);
/* Returns true if there is not even space to expire a due key. */
bool shard_is_out_of_space(const struct shard *s);
/* Returns true if the disks have space for this write, which must already be validated. */
bool shard_has_space_for(struct shard *s, const struct shard_request *r);
/* Returns the verdict for a write that the disks have no space for. */
enum shard_verdict shard_no_space_verdict(const struct shard *s);

/* ---- shard_apply.c --------------------------------------------------------------------------- */

/* Explains a NOT_CACHED of the apply view. Returns damage, or NOT_CACHED if a task must take over.
 */
MUST_CHECK enum status shard_apply_stopped(const struct shard *s);
/* Cancels a paused command, because the state is replaced or freed. */
void shard_apply_cancel(struct shard *s);
/* Implements replica_events.apply. */
MUST_CHECK enum status shard_apply(void *owner, uint64_t index, struct bytes entry);

/* ---- shard.c --------------------------------------------------------------------------------- */
/* Adds a write that need not wait to the next entry. A PREPARE must be decoded in s->args. */
void shard_gather_write(struct shard *s,
                        struct shard_request *r,
                        const struct command *command,
                        const struct entry_command *c);
/* Ends all writes of a list without a reply. */
void shard_fail_writes(struct list *writes, enum shard_verdict verdict);
/* Sets up a view for reads. */
void shard_view_init(struct shard *s, struct view_local *v, struct database *databases);
/* Halts the node because a row is unreadable, invalid, or written by a newer build. */
void shard_halt_damaged(struct shard *s, enum status status);
/* Returns the advice to the operator that goes into the message about such a row. */
const char *shard_hint(const struct shard *s, enum status status);

static inline struct keyspace shard_keyspace(const struct shard *s, uint8_t database)
{
    return (struct keyspace){
        .group = s->options.group,
        .generation = s->generation,
        .database = database,
        .epoch = s->databases[database].epoch,
    };
}

static inline struct shard_request *request_of(struct list *link)
{
    return container_of(link, struct shard_request, link);
}

static inline bool is_same_request(const struct request_id *a, const struct request_id *b)
{
    return a->node == b->node && a->start_number == b->start_number && a->sequence == b->sequence;
}

/* Replaces the contents of out with the name of a key, as the lock queue has it. */
static inline struct bytes shard_key_name(struct buf *out, uint8_t database, struct bytes key)
{
    buf_clear(out, SIZE_MAX);
    buf_append(out, &database, 1);
    buf_append_bytes(out, key);
    return buf_bytes(out);
}

/* Builds the key of an object's row in s->row_key. */
static inline struct bytes shard_row_key(struct shard *s, uint8_t database, struct bytes key)
{
    struct keyspace space = shard_keyspace(s, database);
    buf_clear(&s->row_key, SIZE_MAX);
    row_key_append(&s->row_key, &space, key);
    return buf_bytes(&s->row_key);
}

/* Readies a view for one command at group time. No key is due in it. */
static inline void shard_view_begin(const struct shard *s, struct view_local *v, uint8_t database)
{
    struct keyspace space = shard_keyspace(s, database);
    view_local_begin(v, &space, s->time_ms, 0);
}

/* Decodes into s->args a command that our router has encoded or validated. */
static inline const struct command *shard_decode(struct shard *s,
                                                 struct bytes encoded,
                                                 struct entry_command *out_decoded)
{
    struct entry_reader reader;
    const struct command *command = NULL;
    entry_reader_of(encoded, &reader);
    enum status status = shard_read_command(s, &s->args, &reader, out_decoded, &command);
    ensure(status == STATUS_OK);
    return command;
}

/* Describes the command in s->args to its handler, at group time. */
static inline struct command_call shard_call(struct shard *s,
                                             const struct command *command,
                                             const struct entry_command *c,
                                             struct view *view,
                                             struct buf *reply)
{
    return (struct command_call){
        .command = command,
        .args = s->args.list,
        .arg_count = (size_t)c->arg_count + 1,
        .resp = c->resp,
        .database = c->database,
        .reply = reply,
        .view = view,
        .now_ms = s->time_ms,
        .level = s->level,
        .lookups = &s->lookups,
    };
}

/* Returns true if reads have used up this turn. */
static inline bool shard_is_turn_full(const struct shard *s)
{
    return s->reply_bytes > SHARD_TURN_REPLY_BYTES || s->read_work > 2 * SHARD_TURN_WORK;
}

/* Returns true while a fetch, a copy or a task works for the read. */
static inline bool shard_read_is_busy(const struct shard_request *r)
{
    return r->fetch != NULL || r->copy != NULL || r->reader != NULL;
}

/* Adds the running command's hits and misses to INFO. Call it when its client is answered. */
static inline void shard_count_lookups(struct shard *s)
{
    if (s->options.group == 0) {
        return; /* Only the nodes themselves read the metadata group. */
    }
    s->stats->keyspace_hits += s->lookups.hits;
    s->stats->keyspace_misses += s->lookups.misses;
}

/* Adds a request that is about to end as DONE to the load. */
static inline void shard_count_load(struct shard *s,
                                    const struct shard_request *r,
                                    bool is_write,
                                    uint32_t commands)
{
    *(is_write ? &s->load.writes : &s->load.reads) += commands;
    s->load.bytes += r->bytes.size + r->reply->size;
}

/* Accounts for the lookups and the reply size of a completed read. */
static inline void shard_count_read(struct shard *s, size_t reply_bytes)
{
    shard_count_lookups(s);
    s->reply_bytes += reply_bytes;
}

/* ---- shard_reads.c --------------------------------------------------------------------------- */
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
 * s->read_view says which of the two it is.
 */
enum read_step shard_try_read(struct shard *s,
                              struct shard_request *r,
                              const struct command *command,
                              const struct entry_command *c,
                              uint64_t wall_ms);
/* Refuses all reads of a list, and detaches them from their workers. */
void shard_refuse_each(struct list *reads);
/* Refuses the reads in s->reads and in the lines, because leadership has changed. */
void shard_refuse_reads(struct shard *s);

/* ---- shard_fetch.c --------------------------------------------------------------------------- */
/*
 * Returns OK if all rows that the entry reads are cached until the end of this turn. Returns
 * NOT_CACHED if they are being fetched; replica_resume is called afterwards. The store reports IO
 * or CORRUPT only during startup.
 */
MUST_CHECK enum status shard_prefetch_entry(struct shard *s, uint64_t index, struct bytes entry);
/*
 * Starts a fetch of the rows that the read lacks, if any. `view` is the view that the read ran on
 * and says where a range stopped; it is NULL if the read has not run yet.
 */
void shard_fetch_read(struct shard *s, struct shard_request *r, const struct view_local *view);
/* Does the same for a script's keys, as txn_key_append has written them. */
void shard_fetch_script(struct shard *s, struct shard_request *r, struct bytes keys);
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
 * Fetches a row in the background so that it is cached next time, unless a read fetch is running.
 */
void shard_fetch_row(struct shard *s, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_fetch_deinit(struct shard *s);

/* ---- shard_readers.c ------------------------------------------------------------------------- */
/* Reruns as a task the read that has just ended with must_pause. Returns false if too many run. */
MUST_CHECK bool shard_start_reader(struct shard *s, struct shard_request *r);
/* Cancels the task of a request that is about to end. */
void shard_forget_reader(struct shard_request *r);
/* Has the pages fetched that a command will probably need when it is applied. */
void shard_rehearse(struct shard *s,
                    struct bytes encoded,
                    const struct command *command,
                    const struct entry_command *c,
                    const struct bytes *args);
/* Implements view_local.page_changes. */
void shard_page_changes(void *shard, const struct page_name *name, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_readers_deinit(struct shard *s);

/* ---- shard_chores.c -------------------------------------------------------------------------- */
/* Starts the timer for the next CHORE entry if this node leads and there are chores. */
void shard_watch_chores(struct shard *s);
/* Validates the argument of CHORE. */
MUST_CHECK enum status shard_chore_check(struct bytes argument);
MUST_CHECK enum status shard_chore_apply(struct shard *s, const struct command_call *call);
/* These do the same for BAND. */
MUST_CHECK enum status shard_band_check(const struct shard *s, struct bytes argument);
MUST_CHECK enum status shard_band_apply(struct shard *s, const struct command_call *call);

/* ---- shard_stock.c --------------------------------------------------------------------------- */
void shard_stock_deinit(struct shard *s);

/* ---- shard_follow.c -------------------------------------------------------------------------- */
void shard_follow_init(struct shard *s);
/* Queues a read at a follower. Returns false if this node cannot answer it. */
MUST_CHECK bool shard_follow(struct shard *s, struct shard_request *r);
/* Implements replica_events.read_index. */
void shard_follow_told(void *owner, uint64_t question, uint64_t index, uint64_t clock_ms);
/* Runs the follower reads that are ready after an entry was applied or a worker finished. */
void shard_follow_run(struct shard *s);
/* Refuses all waiting follower reads, so that the router sends them to the leader. */
void shard_follow_refuse(struct shard *s);

/* ---- shard_ahead.c --------------------------------------------------------------------------- */
void shard_ahead_init(struct shard *s);
/* Turns read-ahead on for the next SHARD_AHEAD_COMMANDS commands, after a cache miss. */
void shard_ahead_begin(struct shard *s);
/* Implements replica_events.arrived. */
void shard_entry_arrived(void *owner, struct bytes entry);
/*
 * Makes the next entry wait for a read-ahead fetch of this row, starting one if necessary. Applying
 * resumes once all awaited rows are cached. Returns false if there are too many fetches.
 */
MUST_CHECK bool shard_ahead_await(struct shard *s, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_ahead_deinit(struct shard *s);

/* ---- txn/walk.c ------------------------------------------------------------------------------ */
/*
 * Collects the keys of these databases into apply_view, as far as the entry may walk over them;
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

/* ---- shard_copy.c ---------------------------------------------------------------------------- */
/*
 * Has a worker copy the large values listed in s->gaps into the reply. Returns false if too much is
 * being copied already.
 */
MUST_CHECK bool shard_copy_read(struct shard *s, struct shard_request *r);
/* Detaches a request that is about to end from its running copy. */
void shard_forget_copy(struct shard_request *r);
/* Frees memory only; no request is answered. */
void shard_copy_deinit(struct shard *s);

/* ---- shard_expiry.c -------------------------------------------------------------------------- */
/* Starts the active expiry timer if this node leads and some key has an expiry. */
void shard_watch_expiry(struct shard *s);
void shard_expiry_fetched(struct shard *s);

/* ---- shard_level.c --------------------------------------------------------------------------- */
/*
 * Returns true if the group's level allows the command and every command in its body. Otherwise the
 * request is finished: with an error reply, or as refused if the level is not yet certain.
 */
MUST_CHECK bool shard_level_permits(struct shard *s,
                                    struct shard_request *r,
                                    const struct command *command);
/* Returns true if a write must be tried again, because its version would be too low (LOCK-12). */
bool shard_awaits_level(const struct shard *s);
/* Raises the operation counter to the time of the entry that is being applied (LOCK-18). */
void shard_count_from_stamp(struct shard *s);
/* Validates the argument of LEVEL. Returns CORRUPT if invalid, UNSUPPORTED if too high. */
MUST_CHECK enum status shard_level_check(const struct shard *s, struct bytes argument);
/* Replaces the shard's deletions table and takes ownership of the new one. */
void shard_take_deletions(struct shard *s, struct deletions *deletions);
MUST_CHECK enum status shard_level_apply(struct shard *s, const struct command_call *call);

/* ---- shard_keys.c ---------------------------------------------------------------------------- */
/*
 * Runs a validated internal command on call->view, which is a local view. A write returns the
 * errors of shard_apply_stopped, and a read NOT_CACHED.
 */
typedef enum status shard_run_fn(struct shard *s, const struct command_call *call);

/* Holds the code for a row of command/internal.c, which cannot name the functions of this room. */
struct shard_handler {
    shard_run_fn *run;
    /* This is NULL if the command has no keys. The argument may still be invalid. */
    bool (*each_key)(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx);
};
extern const struct shard_handler shard_handlers[COMMAND_ID_COUNT];

/*
 * Calls fn for each key that the command in s->args names. Returns false if fn stopped the
 * iteration. A key may come several times. The keys of TXNCOMMIT are those of the prepared effects.
 */
bool shard_each_key(struct shard *s,
                    const struct command *command,
                    const struct entry_command *c,
                    command_key_fn fn,
                    void *ctx);

/* These bit masks name the databases that a command uses as a whole. */
struct shard_databases {
    uint32_t read;    /* counted, or walked over */
    uint32_t walked;  /* the subset of `read` whose keys are listed */
    uint32_t written; /* flushed */
};
/* Returns the databases that the command in s->args, including its body, uses as a whole. */
struct shard_databases shard_databases(struct shard *s,
                                       const struct command *command,
                                       const struct entry_command *c);
static inline uint32_t shard_any_database(struct shard_databases databases)
{
    return databases.read | databases.written;
}

/* ---- shard_grow.c ---------------------------------------------------------------------------- */
/*
 * Estimates how many bytes of rows a write may produce beyond its own size, which limits what
 * shares an entry. It may overwrite s->args with the write's arguments.
 */
uint64_t shard_rows_bytes(struct shard *s, struct bytes write);

/* ---- txn/execute.c --------------------------------------------------------------------------- */
/* Runs the read in s->args on a view. wall_ms is the leader's clock. */
enum command_result shard_read_on(struct shard *s,
                                  struct view_local *v,
                                  const struct command *command,
                                  const struct entry_command *c,
                                  uint64_t wall_ms,
                                  struct buf *reply);

/* ---- txn/votes.c ----------------------------------------------------------------------------- */
/* Returns true if a prepared transaction has locked the key. It then does not expire. */
bool shard_has_lock(const void *shard, uint8_t database, struct bytes key);
/* Returns true if an ordinary command or EXEC meets a lock and so must have no effect (TXN-3). */
bool shard_txn_blocks(struct shard *s,
                      const struct command *command,
                      const struct entry_command *c);

/*
 * Returns the number of the oldest yes vote without an outcome: 0 if that vote was restored from
 * rows, UINT64_MAX if there is none.
 */
uint64_t shard_txn_oldest_vote(const struct shard *s);
/* Returns true if a head is committed, and some of its pieces are not yet. */
bool shard_txn_is_between_pieces(const struct shard *s);

/* ---- txn/lock_queue.c ------------------------------------------------------------------------ */
void lock_queue_init(struct shard *s);
/* Frees memory only; no request is answered. */
void lock_queue_deinit(struct shard *s);
/* Returns true if the write, decoded in s->args, was queued or refused; false if it may go on. */
bool lock_queue_write(struct shard *s,
                      struct shard_request *r,
                      const struct command *command,
                      const struct entry_command *c);
/* Returns true if a read with this order token is in the lock queue. */
bool lock_queue_has_order_token(struct shard *s, uint64_t order_token);
/* Returns true if the read was queued or refused. It must be in s->args and in no list. */
bool lock_queue_read(struct shard *s,
                     struct shard_request *r,
                     const struct command *command,
                     const struct entry_command *c,
                     bool is_locked);
/* Returns true if no key of the read in s->args is exclusively locked (READ-4). */
bool lock_queue_permits(struct shard *s,
                        const struct command *command,
                        const struct entry_command *c);
/*
 * Notes the keys that the PREPARE in s->args may lock, as it joins the proposal. Returns false if
 * queued writes wait for one of them; the PREPARE must then vote no (TXN-16).
 */
MUST_CHECK bool lock_queue_expect(struct shard *s,
                                  struct proposal *p,
                                  const struct command *command,
                                  const struct entry_command *c);
/* Reserves the keys of the TXNRESERVE in s->args, as it joins a proposal. */
void lock_queue_reserve(struct shard *s,
                        const struct command *command,
                        const struct entry_command *c);
/* Forgets the expected locks of a proposal that has been applied or lost. */
void lock_queue_settle(struct shard *s, struct proposal *p);
/* Returns true if a transaction has locked the key, may be about to, or has reserved it. */
bool lock_queue_is_taken(struct shard *s, uint8_t database, struct bytes key);
/* Recomputes is_needed after a change of locks or leadership. */
void lock_queue_update(struct shard *s);
/* Releases the queued requests that no longer have to wait. */
void lock_queue_release(struct shard *s);
/*
 * On a change of leadership, lock_queue_refuse refuses all queued requests, and lock_queue_inherit
 * makes a new leader queue writes until its inherited entries are applied.
 */
void lock_queue_refuse(struct shard *s);
void lock_queue_inherit(struct shard *s);

/* Implements replica_events.restore (shard_state.c). */
MUST_CHECK enum status shard_restore(void *owner,
                                     uint32_t generation,
                                     struct replica_base *out_base,
                                     struct error *error);
/*
 * Puts the rows of the deletions table that the entry changed. Leaving this to the next write-back
 * would stall the loop after many deletions.
 */
void shard_save_deletions(struct shard *s);
void shard_drop_state(struct shard *s);

/* ---- script_*.c ------------------------------------------------------------------------------ */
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
/* Notes the keys of a write that has joined a proposal, while script_queue.flights is set. */
void script_keys_note_write(struct shard *s, struct bytes write, uint64_t proposal);
/* Returns true if a script with this ticket or an earlier one waits for the key, or runs on it. */
bool script_key_is_held(struct shard *s, uint8_t database, struct bytes key, uint64_t ticket);
/* Returns true if such a script waits for some key of the database. */
bool script_database_is_awaited(const struct shard *s, uint8_t database, uint64_t ticket);
/* Hands the old version of a page to the scripts that run alone. */
void script_page_changes(struct shard *s, const struct page_name *name, struct bytes row_key);
MUST_CHECK enum status script_apply(struct shard *s, const struct command_call *call);

/* ---- shard_place.c --------------------------------------------------------------------------- */

/* Returns true for a placed read, which has a sequence like a write. */
bool shard_has_place(const struct command *command, const struct entry_command *c);
/* Writes the error for a lost reply: UNKNOWNRESULT for a write, a retryable error for a read. */
void shard_write_lost(struct buf *reply, const struct command *command, const char *why);
/*
 * Charges a placed read's reply, which starts at `before`, to the reply budget. Over the budget a
 * large reply becomes an error, so that values that grew after placement cannot exhaust memory.
 */
void shard_bound_placed(struct shard *s, struct buf *reply, size_t before);

/* Scales an amount of work to the size of this node's steps, which tests make small. */
static inline uint64_t shard_work(const struct shard *s, uint64_t work)
{
    return s->options.step_work == 0 ? work : work * s->options.step_work / WORK_STEP;
}

#endif
