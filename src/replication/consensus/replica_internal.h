/* This header holds the replica's state and internal functions. Only this room may include it. */
#ifndef CONSENSUS_REPLICA_INTERNAL_H
#define CONSENSUS_REPLICA_INTERNAL_H

#include "base/level.h"
#include "base/limits.h"
#include "replication/consensus/replica.h"

/* A leader whose majority is near may have so many unapplied entries. Further writes gather. */
#define PENDING_ENTRIES_MIN 64u
/* These limit the unacknowledged bytes per follower, and a payload that travels in its append. */
#define REPLICA_FLIGHT_BYTES_MAX (64u * MIB)
#define REPLICA_CARRIED_BYTES_MAX (16u * MIB)
/* From this round trip on, a node is in another region. */
#define REPLICA_FAR_MS 10u
#define REPLICA_SCRATCH_BYTES_KEPT (2u * MIB)
#define INITIAL_MEMBERS_TERM 1u

/* This is one entry of the group's Raft log, in memory. */
struct kept_entry {
    uint64_t term;
    /*
     * These are the batches that hold the end and the beginning of the entry's newest copy in the
     * write-ahead log. Both are 0 for an entry that was replayed at startup.
     */
    uint64_t batch;
    uint64_t batch_first;
    uint8_t *payload;
    struct shared *memory; /* owner of the payload, or NULL if the entry owns it */
    uint32_t size;
    uint8_t kind; /* enum engine_entry_kind */
};

/* A deferred message waits for the term and vote that it depends on to be durable (LOG-2). */
struct deferred_message {
    struct list link;
    uint64_t batch; /* the batch that must be synced first */
    uint32_t node;
    enum peer_class class;
    struct buf bytes;
};

/* Replay sets a relocated entry aside while a gap separates it from the later entries (LOG-12). */
struct aside_entry {
    uint64_t index;
    struct kept_entry entry;
};

/* A pull is the fetch of one large payload in fragments (replica_pull.c). */
struct pull {
    uint64_t index; /* index of the entry, or 0 if nothing is being fetched */
    uint64_t term;
    uint64_t prev_term;   /* term of the preceding entry */
    uint64_t leader;      /* id of the replica that is asked for the fragments */
    uint64_t leader_term; /* term in which that replica sent the append */
    struct buf bytes;     /* the payload received so far */
    uint32_t size;
    uint32_t asked; /* offset up to which fragments were requested */
    uint64_t heard_ms;
    uint64_t connection; /* on which they were requested */
    struct list waiting; /* struct waiting_append, for entries index … waiting_last */
    uint64_t waiting_last;
    uint64_t waiting_bytes;
};

/* This measures how many bytes of fragments arrive in a round trip. It outlasts a pull. */
struct pull_rate {
    uint64_t since_ms;
    uint64_t bytes;        /* since then */
    uint64_t bytes_before; /* in the round trip before */
};

/* A leader has sent the fragments of this entry up to the offset. */
struct served {
    uint64_t index;
    uint32_t offset;
    uint64_t due_ms; /* They should have arrived by then. */
};

/* This is what a leader has sent to one follower on one connection (replica_send.c). */
struct follower {
    uint64_t id;
    uint64_t since_ms; /* when it was first probed, on any connection */
    uint64_t connection;
    uint64_t sent; /* index of the last entry */
    uint64_t acknowledged;
    uint64_t flight_bytes; /* weight of the entries between these two */
    uint64_t named;        /* last entry that was sent without its payload */
    uint64_t missing;      /* first entry that it lacked at its last rejection, or 0 */
    uint64_t refused;      /* No later entry is sent until this one is acknowledged. */
    uint64_t regained;     /* Unless this is 0, it bounds the flight since a refusal. */
    uint64_t anchor_index; /* an acknowledged entry, which may have left the memory since */
    uint64_t anchor_term;
    uint64_t offered_ms;     /* of the engine's last append */
    uint64_t sent_ms;        /* of the last append that ended at `sent` */
    uint64_t beat_ms;        /* of the last append that no queue has held up */
    uint64_t waits_since_ms; /* for room in the queue; 0 if it does not */
    uint64_t copied;         /* where the last append of replica_send_committed ended */
    uint64_t spool_until_ms; /* Until then, it counts as being fed from a spool. */
    bool lacks_copied;       /* It has rejected an append behind that entry since. */
    struct served served;
};

#define COMMIT_MARKS_MAX 128u

struct commit_mark {
    uint64_t index;
    uint64_t ms; /* when the entry after it became known as committed */
};

struct commit_times {
    unsigned count;
    struct commit_mark marks[COMMIT_MARKS_MAX]; /* oldest first */
};

/* This state is needed only while the log is replayed. */
struct replay {
    bool is_restored; /* events.restore was called, so the generation is known. */
    /* An entry or INSTALL was read, so no later entry may leave a gap. */
    bool is_placed;
    bool is_foreign;           /* The records are those of an earlier replica on this node. */
    uint64_t index_restored;   /* last index of the state found in the store */
    struct aside_entry *aside; /* sorted by index */
    size_t aside_count;
    size_t aside_capacity;
    /* These fields collect the fragments of one entry. fragment_index is 0 between entries. */
    uint64_t fragment_index;
    uint64_t fragment_term;
    struct buf fragments;
};

enum transfer_state {
    TRANSFER_NONE,
    TRANSFER_WAITING, /* The target does not have the whole log yet. */
    TRANSFER_ORDERED, /* The target was told to campaign. */
};

/* This is the state of a leadership transfer (replica_transfer.c). */
struct transfer {
    enum transfer_state state;
    uint64_t target;
    uint64_t since_ms;
    uint64_t patience_ms; /* for the target to get the whole log */
};

/* A follower and its leader are a majority only if at most so many followers vote. */
#define EARLY_FOLLOWERS_MAX 2u

struct early_follower {
    uint64_t id;              /* 0: none */
    uint64_t reported;        /* Invariant: it commits no later entry by itself. */
    uint64_t writes_until_ms; /* It gets sync reports until then. */
};

/* This is the state of early commits (replica_early.c). A change of leadership clears it. */
struct early_commit {
    /* A leader keeps these. */
    struct early_follower followers[EARLY_FOLLOWERS_MAX];
    uint64_t progress_index; /* The commit index has stood here, below a report, since then. */
    uint64_t progress_ms;
    uint64_t recalled; /* Nothing is reported until this entry is committed, nor before then. */
    uint64_t resume_ms;
    /* A follower keeps the last report. */
    uint64_t leader_synced;
    uint64_t leader_term;
};

/* This is the state of replica_ahead.c. An index is 0 again once the log has caught up with it. */
struct apply_ahead {
    bool is_allowed;
    uint64_t index;  /* Invariant: no later entry has touched a row, unless it is durable. */
    uint64_t frozen; /* what `index` was when the current write-back began */
};

/* A follower had no room for an append of this size, and so lacks the entries from `index` on. */
struct refused_append {
    uint64_t leader;
    uint64_t term;
    uint64_t index; /* 0 if there is nothing to ask for */
    uint64_t bytes;
};

struct replica {
    struct env *env;
    struct log *log;
    struct peers *peers;
    struct read_rounds *rounds;
    struct read_index *read_index;
    struct replica_options options;
    const struct replica_events *events;
    void *owner;

    struct engine *engine; /* NULL before replica_start */

    /* This ring holds the entries entry_first … entry_last. If it is empty, last is first - 1. */
    struct kept_entry *entries;
    uint64_t entry_first;
    uint64_t entry_last;
    uint64_t entry_capacity; /* a power of two */
    uint64_t payload_first;  /* Entries below this index have dropped their payloads. */
    uint64_t kept_bytes;
    struct replay replay;
    struct pull pull;
    struct pull_rate pull_rate;
    uint32_t pull_bytes;          /* size above which followers fetch a payload */
    uint32_t pull_fragment_bytes; /* payload bytes per message of such a fetch */
    uint64_t waiting_bytes_max;   /* of the appends that wait for such a fetch */
    struct shared *given;         /* memory that the entries of the current step may share */

    uint64_t term; /* newest term appended to the log */
    uint64_t vote;
    uint64_t state_batch;    /* batch of the newest record of term and vote */
    uint64_t state_since_ms; /* when that record was written */
    uint64_t quiet_until_ms; /* earliest time for the next campaign */
    uint64_t batch_durable;
    uint64_t index_durable;       /* last entry that is durable here (LOG-3, LOG-14) */
    uint64_t log_since_ms;        /* when our pending log writes began or last progressed */
    uint64_t log_bytes_max;       /* log backlog above which no entries are added */
    uint64_t append_bytes_max;    /* see replica_limit_appends */
    uint64_t unapplied_bytes_max; /* Above this, no committed entries are taken. */
    uint64_t batch_bytes;         /* approximate size at which a batch is full */
    uint64_t fragment_bytes;      /* bytes that a group may add even to a full batch */
    uint64_t index_logged;        /* last entry completely appended to the node's log */
    uint64_t unlogged_bytes;      /* payload bytes of the entries after index_logged */
    uint32_t logged_bytes;        /* bytes of the next entry already logged as fragments */
    uint64_t batch_fragment;      /* batch of the newest fragment */
    uint64_t batch_crowded;       /* last full batch that this group added to */
    uint64_t index_commit;
    uint64_t leader_commit;      /* the highest that appends have named; only a hint */
    uint64_t leader_commit_term; /* the term of those appends */
    uint64_t index_commit_noted; /* newest commit index recorded in the log */
    uint64_t index_applied;
    uint64_t index_arrived;      /* first entry for replica_tell_arrivals, or 0 */
    uint64_t index_config;       /* The engine knows the applied CHANGEs up to here. */
    uint64_t index_written_back; /* last index written back to the store */
    uint64_t index_compacted;    /* last index passed to engine_compacted */
    uint64_t index_copied;       /* highest entry that the log may have only as a copy */
    uint64_t index_adopted;      /* of replica_adopt in this process, or 0 */
    uint64_t index_pinned;       /* first entry pinned for a snapshot */
    uint64_t index_fetched;      /* entry pinned because a follower is fetching it */
    uint64_t fetched_ms;         /* time of the last request for that entry */
    uint64_t pending_bytes;
    struct refused_append refusal;
    bool is_waiting; /* apply() lacks rows until replica_resume. */
    bool is_full;    /* The disk is full. */
    bool is_held;    /* See replica_hold_proposals. */
    bool is_yielding;
    bool has_given_up_absent; /* What an absent member has missed is beyond missed_bytes. */

    uint32_t generation;
    /*
     * Change points record where the applied term or configuration changed, oldest first. Each is
     * valid from its index on. The first is at or below both the durable state and index_config.
     */
    struct replica_base *change_points;
    size_t change_point_count;
    size_t change_point_capacity;
    struct replica_base synced;

    /* An install is in progress from the time its record is appended until that is durable. */
    bool is_installing;
    uint32_t install_generation;
    uint64_t install_batch;
    struct replica_base install;

    enum engine_role role;
    bool role_changed;
    bool is_told_leader;
    uint64_t noop; /* a new leader's last entry when it was elected (READ-2) */
    uint64_t leader_told;
    struct round_group round;
    struct read_index_group questions;
    /* This is the newest entry that a read index or a sync report has shown to be committed. */
    uint64_t told_index;
    uint64_t told_term;
    struct early_commit early;
    struct apply_ahead ahead;
    struct transfer transfer;
    uint64_t append_connection; /* The last append came over this peer_link.connection. */
    uint64_t elector; /* Its vote or request began the election that is under way; else 0. */

    struct list deferred; /* struct deferred_message, by batch */
    struct env_timer timer;
    uint64_t timer_due_ms; /* 0: not running */
    /* While a leader has this deadline, it has sent nothing since its tick. */
    uint64_t idle_due_ms;
    uint64_t forced_batch; /* Unless it is 0, the replica is stopped until this one is durable. */
    bool goes_on;          /* Nothing but replica_force has stopped it. */
    bool is_stopped;
    bool is_retired;
    bool is_settling;
    struct buf scratch;
    struct engine_entry *loaded; /* scratch: entries of the append being sent */
    size_t loaded_capacity;

    unsigned follower_count;
    struct follower followers[ENGINE_MEMBERS_MAX];
    struct commit_times commit_times;
};

static inline uint64_t replica_now_ms(struct replica *r)
{
    return env_now_us(r->env) / 1000;
}

static inline bool replica_state_is_durable(const struct replica *r)
{
    return r->state_batch <= r->batch_durable;
}

/* ---- replica_entries.c: the group's log in memory -------------------------------------------- */

struct kept_entry *replica_entry(const struct replica *r, uint64_t index);
bool replica_has_entry(const struct replica *r, uint64_t index);
void replica_keep(struct replica *r, uint64_t term, uint8_t kind, struct bytes payload);
/* Inserts an entry just before the first one, or as the only one, and takes over its payload. */
void replica_keep_front(struct replica *r, uint64_t index, const struct kept_entry *entry);
void replica_free_payload(struct kept_entry *e);
/* Removes the entries from `index` on. Their writes in flight no longer count (LOG-14). */
void replica_truncate(struct replica *r, uint64_t index);
/* Drops the entries up to `index`, which must be applied, from memory. */
void replica_drop(struct replica *r, uint64_t index);
/* Drops the payloads of the applied entries before `index` but keeps their terms and kinds. */
void replica_drop_payloads(struct replica *r, uint64_t index);
/* Removes all entries. The next entry will have this index. */
void replica_void(struct replica *r, uint64_t index);
/* Fills r->loaded with count entries from index `from` on; payloads are borrowed. */
void replica_load(struct replica *r, uint64_t from, uint32_t count);
/* Applies entries in order up to `index`. Returns NOT_CACHED if it stops early for lack of rows. */
MUST_CHECK enum status replica_apply_up_to(struct replica *r, uint64_t index);

/* ---- replica_log.c: the group's records in the node's log ------------------------------------ */

uint64_t replica_log_record(struct replica *r,
                            enum log_kind kind,
                            uint64_t term,
                            uint64_t index,
                            struct bytes payload);
void replica_log_state(struct replica *r, uint64_t term, uint64_t vote);
/* Logs the commit index if it has risen, so that a restart can apply up to it at once. */
void replica_log_commit(struct replica *r);
/*
 * Appends unlogged entries to the log as far as they fit. Call it again after each durable batch.
 */
void replica_log_entries(struct replica *r);
/* Counts a new entry as waiting to be logged. */
void replica_expect_log(struct replica *r, const struct kept_entry *e);
/* Undoes the log bookkeeping for the newest entry, which is being removed (LOG-14). */
void replica_forget_unlogged(struct replica *r, uint64_t index);
/* Appends a relocated copy of a durable entry (LOG-12). */
void replica_log_copy(struct replica *r, uint64_t index);

/* ---- replica_state.c: applied, written-back and durable state -------------------------------- */

/* Resets the applied state to `base` and forgets all earlier change points. */
void replica_state_begin(struct replica *r, const struct replica_base *base);
/* Records the term and configuration of an entry being applied. A bad CHANGE returns CORRUPT. */
MUST_CHECK enum status replica_state_advance(struct replica *r,
                                             uint64_t index,
                                             const struct kept_entry *e);
/* Gets the base at `index`, which must lie between the durable and the applied index. */
void replica_state_at(const struct replica *r, uint64_t index, struct replica_base *out_base);
/* Appends a GROUP, BEGIN or INSTALL record, and returns its batch. */
uint64_t replica_log_summary(struct replica *r, enum log_kind kind, uint64_t term, uint64_t index);
/* Compaction reports a write-back to the engine and drops the entries that it no longer needs. */
bool replica_can_compact(const struct replica *r);
MUST_CHECK enum status replica_compact(struct replica *r);
/* During replay, drops entries up to `index` from memory, except a tail for lagging followers. */
void replica_drop_trailing(struct replica *r, uint64_t index);

/* ---- replica_ahead.c: applying ahead of the log ---------------------------------------------- */

/* Brings r->ahead up to date with the durable and the commit index. */
void replica_update_ahead(struct replica *r);

/* ---- replica_install.c: snapshot installs ---------------------------------------------------- */

/* This is the engine's install event, so the owner is the replica. */
void replica_install_begin(void *owner,
                           uint64_t index,
                           uint64_t term,
                           const struct engine_config *config);
/* Completes the install once its record is durable. */
MUST_CHECK enum status replica_install_end(struct replica *r, struct error *error);

/* ---- replica_follow.c: reads at followers ---------------------------------------------------- */

/* Returns the highest index known to be committed, from the engine or from a read index. */
uint64_t replica_known_commit(const struct replica *r);

/* ---- replica_early.c: commits that a follower sees first ------------------------------------- */

/* Returns the last entry that a follower of this leader may commit by itself. */
uint64_t replica_reported_index(const struct replica *r);
/* Tells the followers whose nodes write how far this leader has synced. */
void replica_report_sync(struct replica *r);
void replica_recall_if_stuck(struct replica *r);
/* Notes as committed what both this follower and its leader have synced. */
void replica_commit_early(struct replica *r);

/* ---- replica_pull.c: large entries from a leader --------------------------------------------- */

void replica_pull_init(struct replica *r);
/* Abandons the current fetch and frees its memory, without calling the env. */
void replica_pull_reset(struct replica *r);
/*
 * Returns the first index to pin for followers that are fetching from here, or REPLICA_PIN_NONE.
 * That is the entry before the lowest fetched one, because an append needs its term.
 */
uint64_t replica_pull_first(struct replica *r);
/* Handles an append addressed to this replica, and fetches any payloads that it leaves out. */
void replica_pull_append(struct replica *r,
                         const struct message_route *route,
                         const struct engine_message *m);

/* Returns false if the disk is full or the log's backlog is too large. */
bool replica_takes_entries(const struct replica *r, uint64_t bytes);
/* Call this when that may have changed. */
void replica_ask_for_refused(struct replica *r);

/* ---- replica_transfer.c: leadership transfer ------------------------------------------------- */

/* Ends a transfer that succeeded or that took too long. */
void replica_transfer_check(struct replica *r);
/* Once the target has the whole log, replica_order_transfer tells it to campaign. */
bool replica_can_order_transfer(struct replica *r);
MUST_CHECK enum status replica_order_transfer(struct replica *r);

/* ---- replica_records.c: bytes of GROUP and INSTALL records ----------------------------------- */

#define GROUP_RECORD_VERSION 1u
#define GROUP_RECORD_BYTES 40u /* size without the optional configuration */

struct group_record {
    uint32_t generation;
    uint64_t replica_id;
    struct replica_base base;
};

void group_record_encode(const struct group_record *g, struct buf *out);
/* Returns MALFORMED for invalid bytes, and UNSUPPORTED for a record of a newer version. */
MUST_CHECK enum status group_record_decode(struct bytes payload, struct group_record *out_record);

/* ---- replica_replay.c ------------------------------------------------------------------------ */

/* Finishes replay. Returns CORRUPT if the entries and the stored state do not fit together. */
MUST_CHECK enum status replica_replay_end(struct replica *r, struct error *error);
/* Frees the temporary state of replay. */
void replica_replay_deinit(struct replica *r);

/* ---- replica_send.c: a leader's appends ------------------------------------------------------ */

/* Sends as much of the engine's append as the follower's link takes, and heartbeats when due. */
void replica_send_append(struct replica *r, const struct engine_message *offer);
/* Returns HOLD_NONE if a new entry of this size would leave for a majority at once (FLOW-3). */
enum hold replica_find_flow_hold(struct replica *r, uint64_t bytes);
/* Returns the position in r->followers, or follower_count. */
unsigned replica_find_follower(const struct replica *r, uint64_t id);

/* ---- replica.c, replica_force.c -------------------------------------------------------------- */

/* Starts the engine with the entries in memory, and the written-back state as its snapshot. */
MUST_CHECK enum status replica_start_engine(struct replica *r, struct error *error);
/* Call this once the entries of replica_force are durable. */
void replica_force_end(struct replica *r);

/* ---- replica_lag.c --------------------------------------------------------------------------- */

/* Call this at the start, and just before the commit index rises. */
void replica_note_commit_time(struct replica *r);

/* ---- replica_timer.c ------------------------------------------------------------------------- */

void replica_arm_timer(struct replica *r);
void replica_timer_fired(struct env_timer *timer);
/* Returns the round trip to that replica, without queues. */
uint32_t replica_distance_ms(const struct replica *r, uint64_t id);
/* Returns an election timeout that leaves time for an answer of that replica. */
uint32_t replica_patience_ms(const struct replica *r, uint64_t id);
/* Call this before the engine gets a request for a vote. */
void replica_consider_candidate(struct replica *r, uint64_t candidate);

/* ---- replica_step.c: effects of the engine's steps ------------------------------------------- */

extern const struct engine_events replica_engine_events;

/*
 * Acts on the engine's decisions until nothing is left to do. Call it after every step with the
 * step's status. A status other than OK halts the node.
 */
void replica_settle(struct replica *r, enum status status);
/* Sends or defers a message. Returns false if it was dropped, in which case Raft retries. */
bool replica_send(struct replica *r, const struct engine_message *m, enum peer_class class);
void replica_send_deferred(struct replica *r);
void replica_deferred_destroy(struct deferred_message *h);
bool replica_halt_if_applied(struct replica *r, uint64_t index, const char *replacer);
bool replica_has_one_voter(const struct replica *r);

static inline bool replica_has_memory(const struct replica *r)
{
    return r->options.has_memory == NULL || r->options.has_memory(r->options.network);
}

#endif
