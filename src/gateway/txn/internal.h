/*
 * The files of src/gateway/txn share these types and functions. Other rooms must not include this
 * header.
 */
#ifndef GATEWAY_TXN_INTERNAL_H
#define GATEWAY_TXN_INTERNAL_H

#include "base/deadlines.h"
#include "base/level.h"
#include "gateway/call/call.h"
#include "gateway/txn/fetched/run.h"
#include "gateway/txn/order.h"
#include "gateway/txn/txn.h"

/*
 * A transaction times out this much later than its first router requests, so that those end first.
 */
#define TXN_GRACE_MS 50u
/* The random back-off between attempts has an upper bound that doubles within this range. */
#define TXN_PAUSE_MS_MIN 2u
#define TXN_PAUSE_MS_MAX 128u
/* At a distance, that range goes from this fraction of a round trip to so many. */
#define TXN_PAUSE_TRIP_PART 8u
#define TXN_PAUSE_TRIPS_MAX 2u
/* Gateways that want the same keys take turns, and may wait for so many round trips (COORD-12). */
#define TXN_TURN_TRIPS 32u
/* From this round trip on, a turn costs too much to be risked or given up lightly. */
#define TXN_LONG_TURNS_MS 7u
/* The delay before a failed internal command is resent doubles within this range. */
#define TXN_AGAIN_MS_MIN 20u
#define TXN_AGAIN_MS_MAX 1000u
/*
 * A COMMIT waits up to this long for a turn that sends something anyway. Sent alone, it would enter
 * the log just before the client's next transaction, which would have to wait for that sync.
 */
#define TXN_COMMIT_MS 1u
/*
 * TXN_ATTEMPTS_MAX bounds this node's open attempts, including those that no client waits for any
 * more. TXN_WINDOW bounds how far sequences may run ahead of a group's finished watermark, and so
 * how many records the group keeps for this node. A participant without a quorum stalls the
 * watermark of every group that shares a transaction with it.
 */
#define TXN_ATTEMPTS_MAX 32768u
#define TXN_WINDOW (512u * 1024u)
/* After this many failed validations a read-only transaction takes locks instead (TXN-14). */
#define TXN_READS_MAX 3u
/* The groups led here are searched for transactions to recover at this interval. */
#define TXN_RECOVERY_TICK_MS 200u
/*
 * These bound the concurrent recoveries and the recoveries started per tick. A recovery takes less
 * memory than the prepared transaction that it resolves.
 */
#define TXN_RECOVERIES_MAX 65536u
#define TXN_RECOVERIES_AT_ONCE 2048u
/* A group with records to forget is sent MARK after this long without a watermark (TXN-10). */
#define TXN_WATERMARK_MS 1000u
/* Long work goes on after this time. */
#define TXN_STEP_PAUSE_MS 1u
/* A piece has about this many keys and bytes, and so many pieces of one txn are in flight. */
#define TXN_PIECE_KEYS 1024u
#define TXN_PIECE_BYTES (2u * MIB)
#define TXN_PIECES_AT_ONCE 2u
/* Progress moves the deadline of a txn, unless so many of its attempts have failed. */
#define TXN_PATIENT_ATTEMPTS 8u
#define TXN_TOO_MANY_OPEN                                                                          \
    "TRYAGAIN too many transactions of this node wait for groups without a leader; the "           \
    "transaction was not executed"
#define TXN_SCRATCH_BYTES_KEPT (64u * KIB)
/* After so many failed attempts, a carrier waits in every group. */
#define TXN_WAIT_ONCE_ATTEMPTS 2u
/* With long turns it does so after one, and with up to so many groups from the start. */
#define TXN_FEW_GROUPS 4u
/* A larger command or transaction is not combined with others. */
#define TXN_COMBINABLE_BYTES (64u * KIB)

/* ---- time ------------------------------------------------------------------------------------ */

struct txn_due;
typedef void (*txn_due_fn)(struct txn_due *due);

/* These one-shot timers share the manager's env timer. Zero the struct before its first use. */
struct txn_due {
    struct deadline deadline;
    struct deadlines *set; /* NULL selects manager.dues */
    txn_due_fn fn;
};

/* ---- plans ----------------------------------------------------------------------------------- */

enum txn_way {
    TXN_WAY_ONE,     /* all keys in one group */
    TXN_WAY_READ,    /* read-only over several groups: read, then validate (TXN-14) */
    TXN_WAY_VOTE,    /* each of several groups runs its own commands and votes */
    TXN_WAY_GATEWAY, /* a command cannot run in one group, so all run here */
    TXN_WAY_SCRIPT,  /* the leader of the one group runs it; it may turn out to be GATEWAY */
    TXN_WAY_WATCH,   /* not a transaction: only reads the versions of keys */
    TXN_WAY_ERROR,   /* refused; the error is delivered in pipeline order */
};

/* This is one group's share of a transaction. Only GATEWAY changes it between attempts. */
struct plan_group {
    uint32_t group;
    uint32_t command_count;
    uint32_t key_count;
    uint32_t compare_count;
    struct buf body;           /* the group's commands; for GATEWAY, their effects */
    struct buf keys;           /* of the commands; for GATEWAY once each; none for ONE, SCRIPT */
    struct buf compares;       /* for watched keys; GATEWAY appends those for the keys it read */
    struct buf watched;        /* the watched keys, encoded like `keys` */
    struct buf watch_versions; /* one u64 per watched key */
    uint32_t watch_count;
    size_t watch_bytes; /* size of the part of `compares` that covers watched keys */
};

/* A command that is fanned out has a part in each of several groups. */
struct plan_command {
    const struct command *command;
    uint32_t place;      /* index into plan.groups, unless the command is fanned out */
    uint32_t part_count; /* 0 unless it is */
    /* These are zeros unless it is fanned out by key, and not to all groups of the plan. */
    size_t key_count;
    uint32_t *places;      /* [part_count], in the order of their first keys */
    uint32_t *part_of_key; /* [key_count] */
};

struct txn_plan {
    enum txn_way way;
    /* A watched key was absent, so it has no version that validation could check (TXN-22). */
    bool watches_absent;
    bool is_reading; /* no command writes or needs a log entry */
    bool has_whole;  /* some command works on whole databases */
    bool has_walk;   /* some command is KEYS, SCAN or RANDOMKEY */
    bool has_search; /* some command uses an index, which only a large transaction can */
    bool has_script;
    bool has_function; /* some script is a function that is called by name */
    bool has_bulk;     /* some command is a bulk write */
    bool has_blocking; /* some command is a blocking pop */
    bool is_large;     /* GATEWAY over all groups, with rows that are fetched as they are needed */
    bool is_bulk;      /* It is large only because of a bulk write. */
    uint64_t bytes;    /* of its commands and watched keys */
    uint64_t script_mark; /* a hash of the names of its scripts */
    bool may_combine;     /* It would do the same as a part of another transaction (COMBINE-2). */
    bool may_write;       /* One of its commands is no read. */
    uint8_t resp;
    uint64_t seed; /* random seed for RANDOMKEY and for commands that run here */
    /* The plan goes by the slot table as it was with so many groups, and says so in each call. */
    uint32_t groups_seen;
    uint32_t group_count;
    struct plan_group *groups; /* sorted by group number */
    size_t command_count;
    struct plan_command *commands;
    size_t key_count;    /* keys of the commands plus watched keys */
    uint64_t named_keys; /* what plan_make has counted, if it has made the plan large; else 0 */
    uint64_t key_bytes;  /* encoded size of those keys */
    struct buf flat;     /* for GATEWAY and SCRIPT, or to be combined: all commands */
    struct buf error;    /* for ERROR: the reply */
    uint32_t *place_of;  /* for WATCH: each key's index into `groups` */
};

/* ---- attempts -------------------------------------------------------------------------------- */

/*
 * Each participant of an attempt is in one phase. The table in prepare.c has the transitions.
 */
enum part_phase {
    PART_NEW,
    PART_PREPARE,  /* was asked to vote */
    PART_SEQUENCE, /* The sequencer is sent this in the place of PREPARE. */
    PART_CHECK,    /* was asked how it voted */
    PART_VOTED,    /* its vote is known, or it certainly will never vote yes */
    PART_EXECUTE,  /* was told to run a sequenced transaction */
    PART_EXECUTED, /* has done so; its call keeps the replies until the client is answered */
    PART_COMMIT,   /* was sent the outcome, as in PART_ABORT */
    PART_ABORT,
    PART_RELEASE, /* A cut sends this in the place of both. */
    PART_DONE,    /* has confirmed that the outcome is applied */
};

struct txn_part {
    struct call call;
    struct list open_link; /* in txn_group.open */
    struct txn_due again;
    struct txn_attempt *attempt;
    uint32_t group;
    enum part_phase phase;
    enum txn_state state; /* the group's vote or outcome; NONE if unknown */
    bool is_refused;      /* PREPARE never took effect, and never will */
    bool is_untouched;    /* no log has or will have the PREPARE, so it needs no ABORT */
    bool is_watched;      /* the NO_COMPARE vote was caused by a watched key */
    bool has_pieces;      /* it was sent a piece, or has answered that some are not settled yet */
    bool is_fast;         /* of a cut: it is asked only when the slower groups have voted */
    unsigned failures;
    uint64_t watermark; /* the finished watermark sent with the command in flight */
};

enum txn_decision {
    TXN_OPEN,
    TXN_COMMITS,
    TXN_ABORTS
};

/*
 * An attempt follows one transaction id from its PREPAREs until every participant has confirmed the
 * outcome (TXN-9). Recovery of another coordinator's id uses the same struct but starts with
 * CHECKs.
 */
struct txn_attempt {
    struct list link;        /* in manager.attempts, by sequence, or in manager.recoveries */
    struct list commit_link; /* in manager.commits while its COMMITs wait to be sent */
    struct txn_manager *m;
    struct txn *txn;           /* the transaction that awaits the outcome, or NULL */
    struct txn_part *withheld; /* for an absence lock: the part that gets no PREPARE */
    struct credit *credit;     /* its part of the window (window.h), or NULL */
    struct txn_id id;
    enum txn_decision decision; /* Invariant: COMMITS only if all parts have voted yes. */
    bool is_pessimistic;
    struct txn_part
        *first; /* If set, only its PREPARE is pessimistic, and the others follow together. */
    bool is_recovery;
    bool is_finished; /* recovery, step 1: a participant has forgotten the id */
    bool is_proving;  /* step 2: the home group was asked again after that */
    bool is_over;     /* step 3: the home group is no longer prepared */
    uint32_t home;    /* recovery: the prepared group that this node leads */
    uint64_t since_us;
    uint64_t time_ms;
    uint16_t hold_ms; /* 0 unless it is a cut that gives way */
    unsigned flags;
    uint32_t part_count;
    struct buf participants; /* one u16 per group */
    struct txn_part parts[];
};

/* ---- transactions ---------------------------------------------------------------------------- */

/* This tracks a transaction's reads from one group. */
struct txn_reading {
    struct call call;              /* Its owner is the txn. */
    struct buf seen;               /* for READ: the reply that awaits validation */
    struct txn_answer seen_answer; /* borrows from `seen` */
    struct buf expected;           /* the versions that validation must find, one u64 each */
    uint64_t round_us;             /* for a cut: the duration of its fastest probe */
};

/* Only txn_enter changes the phase. Its table has the transitions. */
enum txn_phase {
    TXN_PHASE_QUEUED,     /* waiting for earlier commands of its pipeline */
    TXN_PHASE_RESERVING,  /* reserving the keys of GATEWAY, one group after the other */
    TXN_PHASE_READING,    /* reading with EXECREAD, ROWS or, for WATCH, VERSIONS */
    TXN_PHASE_VALIDATING, /* validating with VERSIONS */
    TXN_PHASE_DRAINING,   /* a read has shown that the plan must go, and others are in flight */
    TXN_PHASE_VOTING,     /* an attempt is open */
    TXN_PHASE_APPLYING,   /* committed, and the answer waits until the groups have written it */
    TXN_PHASE_PAUSING,    /* backing off before the next attempt */
    TXN_PHASE_ANSWERED,   /* the client has its answer, but reads are still in the router */
};

/* The combiner follows a transaction through these callbacks. */
struct txn_observer {
    /* A carrier asks this whenever it could still end without an effect. */
    bool (*must_end)(struct txn_observer *observer, const struct txn *t);
    /* This comes just before done() of the request. */
    void (*ends)(struct txn_observer *observer, struct txn *t, enum txn_outcome outcome);
};

/* A backup's cut keeps this (vote/cut.c). */
struct txn_cut {
    unsigned probes;     /* the rounds of probes that this attempt has begun */
    unsigned busy_probe; /* the last of them that has found a large transaction committing, or 0 */
    uint32_t busy_group; /* where that was */
    uint64_t begun_us;
    uint64_t probed_us; /* when the last of them began */
    size_t replies_at;  /* where its answer begins in the request's replies */
};

/* All of this is 0 unless the attempt is the first of a read with bounded staleness. */
struct txn_stale {
    struct router_staleness reads; /* what each of its reads must see */
    uint32_t group_count;          /* of its plan at the start */
    uint32_t read_count;
    bool is_on;
    bool is_of_moment;  /* No key that it has read has changed after reads.moment_us. */
    bool is_taken_back; /* Its script would otherwise have run at a leader. */
};

/* A txn is one client's transaction or WATCH, across all its attempts. */
struct txn {
    struct list link;       /* in manager.txns */
    struct txn_due timeout; /* Invariant: set from the barrier to the answer, except for ONE. */
    struct txn_manager *m;
    struct txn_request *request;     /* NULL for a WATCH, and once answered */
    struct txn_watch_request *watch; /* NULL for a transaction, and once answered */
    struct txn_observer *observer;   /* may be NULL, except for a carrier */
    struct txn_plan plan;
    enum txn_phase phase;
    bool is_barrier_up;
    bool is_strict;
    bool is_carrier;
    bool publishes;    /* as its request says */
    bool is_unordered; /* A full disk has refused a vote that had only its order to settle. */
    bool must_read;    /* For that reason, its next plan only reads. */
    bool is_snapshot;  /* All that this attempt has read was true when its reads were submitted. */
    uint32_t script_time_ms; /* of its last run of scripts, or 0 */
    bool must_grow;          /* Its next plan is large. */
    bool is_resized; /* It has gone from a direct plan to a large one, or back, for its size. */
    uint8_t resp;
    uint32_t writer; /* of the client's pipeline */
    uint16_t pass;   /* likewise */
    struct router_request barrier;
    uint64_t failed_us;         /* when the last attempt has failed */
    struct txn_due renewal_due; /* of its reservations */
    struct buf reservations;    /* for each that no vote has ended: its group, and sized keys */
    uint64_t reserved_us;       /* when its last attempt has got its first reservation */
    struct txn_due pause;
    void (*after_pause)(struct txn *t);
    struct txn_attempt *attempt;  /* Invariant: set while it votes, and before only if large. */
    struct txn_reading *readings; /* [plan.group_count]; or NULL */
    uint32_t reads_busy;          /* calls in flight. Invariant: not 0 once it is ANSWERED. */
    unsigned attempts;            /* failed attempts */
    unsigned conflicts;           /* attempts that failed on a lock conflict */
    uint32_t conflict_group;      /* It has refused the last sequenced attempt; or 0. */
    bool lacks_sequencer;         /* The sequencer has refused an attempt. */
    unsigned failed_validations;  /* failed validations */
    uint64_t charged;
    struct credit *credit;      /* for its next vote, or NULL */
    struct txn_fetched fetched; /* for GATEWAY */
    struct txn_run *run;        /* for GATEWAY with a script, or large: see fetched/waits.h */
    struct txn_large *large;    /* Invariant: NULL unless the plan is large. */
    struct txn_cut cut;
    struct txn_stale stale;
    enum txn_outcome outcome;    /* while APPLYING */
    struct commit_place *places; /* [plan.group_count] once it has committed with messages */
    uint32_t withheld_group;     /* for an absence lock: its target; otherwise 0 */
    struct txn_attempt *held; /* for an absence lock: the attempt, once all others have said yes */
};

/* ---- the manager ----------------------------------------------------------------------------- */

/* The coordinator keeps this state for each group. */
struct txn_group {
    struct call call; /* MARK, CLOSE, END */
    struct txn_manager *m;
    struct list open; /* struct txn_part of this node's attempts, by sequence */
    uint32_t group;
    uint64_t used; /* the last sequence in which the group took part */
    uint64_t told; /* the confirmed finished watermark. Invariant: below all that are `open`. */
    uint64_t sent; /* the finished watermark in flight */
    uint64_t told_us;
    uint64_t late;  /* the sequence of a late vote, if the group has answered no attempt since */
    bool is_closed; /* the group answered CLOSE with nothing prepared */
    bool is_ended;
    unsigned failures;
    struct txn_due again;
};

/* This is how far txn_close_node has got. */
struct txn_closing {
    struct call call;
    struct txn_id id;
    uint32_t next_close; /* the first group that has not confirmed CLOSE */
    uint32_t next_end;   /* likewise for END */
};

/* The gateway remembers so many transactions whose scripts the default limit has stopped. */
#define TXN_SLOW_SCRIPTS 32u

struct txn_slow_script {
    uint64_t mark;
    uint32_t time_ms; /* for its next run; 0 if the place is free */
};

struct txn_manager {
    struct env *env;
    struct router *router;
    struct stats *stats;
    struct txn_options options;
    struct txn_counts counts;
    struct list txns;
    struct list attempts; /* attempts that this node coordinates, by sequence */
    struct list recoveries;
    struct list renewals;   /* of reservations, while they are in the router */
    struct omap recovering; /* the set of ids in `recoveries` */
    struct list commits;    /* struct txn_attempt, see TXN_COMMIT_MS */
    struct txn_due commit_due;
    struct window *window;
    struct list absence_locks;
    struct omap absence_names; /* target and keys → the lock that takes further uses */
    struct deadlines dues;
    struct deadlines timeouts; /* They fire after the dues, which may still extend them. */
    uint64_t due_order;
    size_t attempt_count; /* Invariant: the length of `attempts`. */
    uint64_t sequence_last;
    uint64_t runs; /* runs of commands at this gateway, which number their extents by it */
    uint64_t memory;
    uint64_t fetched_pages; /* Invariant: the sum of fetched.pages over all txns. */
    uint64_t large_bytes;   /* what all txns with a `run` have fetched */
    struct env_timer timer;
    uint64_t timer_us; /* when the timer fires; 0 if it is not running */
    bool is_stopped;
    struct txn_group *groups; /* [0 … slots->group_max] */
    uint32_t closed_count;
    struct txn_closing closing;
    struct txn_due recovery_due;
    struct txn_due watermark_due;
    struct txn_slow_script slow_scripts[TXN_SLOW_SCRIPTS];
    uint64_t slow_script_count; /* ever, so that the oldest is replaced */
    struct buf scratch;
    uint32_t *place_of_group; /* scratch [slots->group_max + 1], zeros between calls */
};

static inline bool txn_has_level(const struct txn_manager *m, enum level level)
{
    return m->options.level != NULL && *m->options.level >= (uint32_t)level;
}

static inline uint64_t txn_timeout_ms(const struct txn_manager *m)
{
    return router_request_timeout_ms(m->router);
}

/* After a conflict, there is time for two turns, unless the timeout was set below its default. */
static inline uint64_t txn_contended_timeout_ms(const struct txn_manager *m)
{
    uint64_t ms = txn_timeout_ms(m);
    return ms < ROUTER_REQUEST_TIMEOUT_MS_DEFAULT ? ms
                                                  : env_patience_ms(m->env, ms, 2 * TXN_TURN_TRIPS);
}

/* Returns how long to wait for a turn at busy keys. */
static inline uint64_t txn_turn_ms(const struct txn_manager *m, uint64_t floor_ms)
{
    uint64_t most_ms = MAX(floor_ms, txn_contended_timeout_ms(m) / 2);
    return MIN(env_patience_ms(m->env, floor_ms, TXN_TURN_TRIPS), most_ms);
}

static inline uint32_t txn_group_count(const struct txn_manager *m)
{
    return m->options.slots->group_count;
}

static inline bool plan_is_outdated(const struct txn_plan *plan, const struct txn_manager *m)
{
    return plan->groups_seen != txn_group_count(m);
}

/* Returns the group that owned a slot when the plan was made. */
static inline uint32_t plan_owner(const struct txn_plan *plan,
                                  const struct txn_manager *m,
                                  uint16_t slot)
{
    uint32_t group = m->options.slots->owners[slot];
    while (group > plan->groups_seen) {
        group = m->options.slots->parents[group];
    }
    return group;
}

/* Takes the first of some keys that this gateway has encoded. Returns false at their end. */
static inline bool plan_next_key(struct bytes *keys, struct txn_key *out_key)
{
    if (keys->size == 0) {
        return false;
    }
    enum status status = txn_key_take(keys, out_key);
    ensure(status == STATUS_OK);
    return true;
}

static inline bool txn_combines(const struct txn_manager *m)
{
    return txn_group_count(m) > 1 && txn_has_level(m, LEVEL_MANY_GROUPS);
}

static inline bool txn_has_long_turns(const struct txn *t)
{
    return t->plan.way == TXN_WAY_GATEWAY && t->m->env->round_trip_ms >= TXN_LONG_TURNS_MS;
}

/*
 * Returns true if an attempt that waits for keys does so only in its first group. That is enough
 * among carriers, which want nearly the same keys (COMBINE-6). Pops also meet pushes, in any group.
 */
static inline bool txn_waits_once(const struct txn *t)
{
    if (txn_has_long_turns(t) && (t->attempts > 1 || t->plan.group_count <= TXN_FEW_GROUPS)) {
        return false;
    }
    return t->is_carrier && !t->plan.has_blocking && t->attempts <= TXN_WAIT_ONCE_ATTEMPTS;
}

/* Returns the flags that all EXECs, EXECREADs and PREPAREs of a transaction have. */
static inline unsigned txn_flags_of(const struct txn *t)
{
    return (t->is_strict ? TXN_STRICT : 0u) | (t->is_carrier ? TXN_IS_COMBINED : 0u) |
           (txn_publishes(t) ? TXN_PUBLISHES : 0u);
}

static inline uint32_t txn_piece_keys(const struct txn_manager *m)
{
    return m->options.piece_keys > 0 ? m->options.piece_keys : TXN_PIECE_KEYS;
}

/* Returns true if a transaction with this many keys is to be large. `usual_max` may be overridden.
 */
static inline bool txn_is_many(const struct txn_manager *m, uint64_t keys, uint32_t usual_max)
{
    return txn_has_level(m, LEVEL_LARGE) &&
           keys > (m->options.piece_keys > 0 ? m->options.piece_keys : usual_max);
}

static inline bool txn_needs_plan(const struct txn *t)
{
    return t->must_grow || t->must_read || plan_is_outdated(&t->plan, t->m);
}

/* Returns true if a KILL has ended the run. `replies` then has only the error. */
static inline bool txn_is_killed(const struct txn *t)
{
    return t->fetched.runner.end == SCRIPT_KILLED && !t->fetched.runner.is_out_of_time;
}

/* Returns the outcome of a transaction whose reads have been confirmed and whose writes commit. */
static inline enum txn_outcome txn_outcome_of_run(const struct txn *t)
{
    if (t->fetched.runner.end != SCRIPT_RETURNED) {
        return TXN_NOT_EXECUTED;
    }
    return t->fetched.has_error ? TXN_FAILED : TXN_COMMITTED;
}

/* txn.c */
void txn_enter(struct txn *t, enum txn_phase phase);
void txn_due_set(struct txn_manager *m, struct txn_due *due, txn_due_fn fn, uint64_t delay_ms);
/* Lets the transaction go on with fn after a pause. */
void txn_pause(struct txn *t, void (*fn)(struct txn *t), uint64_t delay_ms);
void txn_due_clear(struct txn_due *due);
/* Returns a random delay of 50 to 100% of a bound that doubles per failure from least to most. */
uint64_t txn_delay_ms(struct txn_manager *m, unsigned failures, uint32_t least, uint32_t most);
/* Decodes a call's answer, valid until its next start. Returns false if there is none. */
bool txn_answer_of(const struct call *c, struct txn_answer *out_answer);
/* Starts a call whose one argument is in a buffer. After txn_leave_room it may be taken over. */
void txn_call(struct txn_manager *m,
              struct call *c,
              struct call_request *request,
              struct buf *argument);
/* Starts a call whose argument is an order, such as CHECK or MARK. */
void txn_send_order(struct txn_manager *m,
                    struct call *c,
                    struct call_request request,
                    struct txn_order order);
/* Clears and returns the manager's scratch buffer. */
struct buf *txn_scratch(struct txn_manager *m);
/* Skips room in an empty buffer for `size` bytes, and for all that precedes them in an entry. */
void txn_leave_room(struct buf *argument, size_t size);
/* Works like txn_work_append on an empty buffer, and leaves that room in front of large work. */
void txn_append_work(struct buf *argument, const struct txn_work *work);
/* Answers the client, whose replies must be complete. May free t. */
void txn_finish(struct txn *t, enum txn_outcome outcome);
/* These two append an error reply and then call txn_finish. */
void txn_finish_error(struct txn *t, enum txn_outcome outcome, struct bytes error);
void txn_finish_text(struct txn *t, enum txn_outcome outcome, const char *text);
/* Counts a call of the txn as ended. Returns false if t has been answered, and may now be freed. */
bool txn_call_ends(struct txn *t);
/* This is done() for a call of a txn whose answer does not matter. */
void txn_ignore_answer(struct call *c);
/* Starts or restarts the transaction as plan.way says. */
void txn_begin(struct txn *t);
/*
 * If the client is gone, or the combiner wants it, ends the transaction as not executed and returns
 * true; t may then be freed. Nothing of the transaction may be in flight.
 */
bool txn_is_dropped(struct txn *t);
/* Gives a transaction that is making progress the whole request timeout anew. */
void txn_extend_deadline(struct txn *t);
/* Makes a carrier leave the lock queues, and ends it unless it may still commit. May free t. */
void txn_stop_waiting(struct txn *t);
/* Returns the txn for which a request stands in a client's pipeline, or NULL. */
struct txn *txn_of_request(const struct router_request *request);
/* Restarts the transaction after a back-off. */
void txn_again(struct txn *t);
/* Restarts a transaction whose last call has met a split. Call it from that call's done(). */
void txn_moved(struct txn *t);

/* vote/absence.c */
void absence_deinit(struct txn_manager *m);
void absence_check(const struct txn_manager *m);

/* replan.c */
/* Makes the plan anew, by the current slot table. Nothing of the transaction may be in flight. */
void txn_replan(struct txn *t);
/*
 * Returns true if a transaction that is too large for the gateway goes on with a direct plan. No
 * group may have been asked about its head.
 */
bool txn_fall_back(struct txn *t);
/* Returns true if a transaction that is too large for its direct plan gets a large one next. */
bool txn_grow(struct txn *t);
/* Does the same if a group has refused this call for its size. */
bool txn_grow_after(struct txn *t, const struct call *c);

/* plan.c */
/* Returns true if the command does the same in a transaction as outside, whatever precedes it. */
bool plan_may_combine(const struct command *command);
enum plan_size {
    PLAN_FITTING, /* It is large if the request needs that, and may otherwise be combined. */
    PLAN_DIRECT,
    PLAN_LARGE,
};
void plan_make(struct txn_plan *plan,
               struct txn_manager *m,
               const struct txn_request *r,
               enum plan_size size);
/* Adds the request's current portion of commands to a large plan. */
void plan_add_portion(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r);
void plan_add_watches(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r);
/* Replaces the commands or effects of each group by compares that require its keys to be absent. */
void plan_compare_instead(struct txn_plan *plan);
void plan_make_watch(struct txn_plan *plan,
                     struct txn_manager *m,
                     const struct txn_watch_request *r);
/*
 * Adds keys, named as by key_name, to what a GATEWAY plan fetches. That may add groups, and so
 * change their places. Returns false if the transaction now exceeds a limit.
 */
MUST_CHECK bool plan_add_keys(struct txn_plan *plan,
                              struct txn_manager *m,
                              const struct omap *names);
/* Turns a SCRIPT plan, which the leader cannot run, into a GATEWAY plan. */
void plan_take_back(struct txn_plan *plan, struct txn_manager *m);
/* Leaves a GATEWAY plan only its watched keys and their groups. */
void plan_drop_keys(struct txn_plan *plan);
/* Turns a GATEWAY plan into a large one. That changes the places of its groups. */
void plan_make_large(struct txn_plan *plan, struct txn_manager *m);
void plan_group_init(struct plan_group *group, uint32_t number);
void plan_group_deinit(struct plan_group *group);
void plan_deinit(struct txn_plan *plan);
uint64_t plan_bytes(const struct txn_plan *plan);
/* Returns the index of a group in plan->groups. The group must be in the plan. */
uint32_t plan_place(const struct txn_plan *plan, uint32_t group);

/* commands.c */
/* Returns whether the command iterates over a database's keys, bounded by LIMIT_MULTI_WALK_…. */
bool whole_walks(const struct command *command);
/* Encodes a command as for an entry. `resp` applies if the command has none of its own. */
void plan_append(struct buf *out, struct txn_command c, uint8_t resp);
/* Encodes the only command into plan->flat where it was read. Returns false if it cannot. */
bool plan_take_flat(struct txn_plan *plan, const struct txn_request *r);
/* These give a command to the groups of its keys, and to all groups of the plan. */
void plan_fan_out(struct txn_plan *plan, struct txn_manager *m, struct txn_command c);
void plan_fan_out_whole(struct txn_plan *plan, struct txn_command c);
/*
 * Decodes the next command, for plan_free_command, and spends the work on `view` unless that is
 * NULL. Returns false, with nothing to free, if there is none or the run must end.
 */
MUST_CHECK bool plan_read_command(struct entry_reader *flat,
                                  struct view *view,
                                  struct txn_command *out);
void plan_free_command(struct txn_command *c);
/* These return an array for plan_free_commands, which borrows from the bytes or the plan. */
struct txn_command *plan_decode(struct bytes flat, size_t count);
struct txn_command *plan_list_commands(const struct txn_plan *plan);
void plan_free_commands(struct txn_command *commands, size_t count);

/* merge.c */
/*
 * Merges the groups' replies, consuming them, into one reply per command, in command order. Returns
 * false and writes nothing if the replies do not match the commands.
 */
MUST_CHECK bool plan_merge(const struct txn_plan *plan,
                           struct txn_answer *answers,
                           struct buf *out);

/* vote/open.c */
/* Gives the transaction an attempt that has sent nothing. Returns false if too many are open. */
MUST_CHECK bool txn_attempt_open(struct txn *t);
/* Asks for the votes, on the attempt that is open or on a new one. */
void txn_vote(struct txn *t);

/* vote/prepare.c */
/* Sends a PREPARE for `share`, whose effects it may take over. `work` has id, time and flags. */
void txn_send_prepare(struct call *c,
                      const struct txn_attempt *attempt,
                      struct plan_group *share,
                      struct txn_work work);
struct txn_attempt *txn_attempt_create(struct txn_manager *m, uint32_t part_count);
void txn_attempt_destroy(struct txn_attempt *attempt);
/* Asks for the votes that are missing. A recovery starts so, once each part has its group. */
void txn_attempt_ask(struct txn_attempt *attempt);
/* Counts the parts in a phase. While one is NEW, leaving the attempt aborts it. */
uint32_t txn_parts_in(const struct txn_attempt *attempt, enum part_phase phase);
/* Marks the groups that owe the attempt a vote, unless they may be waiting for locks. */
void txn_attempt_mark_late(const struct txn_attempt *attempt);
/* Detaches the attempt from its client, and may free it. Returns true if it will have no effect. */
bool txn_attempt_leave(struct txn_attempt *attempt);
/* Makes the withheld participant of a held attempt vote no. The attempt then aborts by itself. */
void txn_attempt_check_withheld(struct txn_attempt *attempt);
/*
 * Returns the group's finished watermark. All attempts of this node up to that sequence in which
 * the group took part are finished everywhere, so the group may forget them.
 */
uint64_t txn_watermark(const struct txn_manager *m, uint32_t group);
/* Sends the COMMITs of all attempts in manager.commits. */
void txn_commit_all(struct txn_manager *m);

/* vote/answer.c */
enum txn_outcome txn_answer_commit(struct txn *t, const struct txn_attempt *attempt);
/* Returns false if the votes call for another attempt instead of an answer. */
bool txn_answer_abort(struct txn *t,
                      const struct txn_attempt *attempt,
                      enum txn_outcome *out_outcome);

/* vote/cut.c */
bool txn_is_cut(const struct txn *t);
/* Probes all groups, and then starts the vote. */
void txn_cut_begin(struct txn *t);
/* Makes the attempt one that gives way, with a bound that follows from the probes. */
void txn_cut_bound(struct txn_attempt *attempt);
/* Returns true if the attempt is a cut, and its fast groups must not be asked yet. */
bool txn_cut_awaits_slow(const struct txn_attempt *attempt);
/* Replaces the answer that waits to be sent by TRYAGAIN, unless it is an error already. */
void txn_cut_give_way(struct txn *t, uint32_t group, const char *reason);
/* Does so, and returns true, if a group has voted no. */
bool txn_cut_has_lost_vote(struct txn *t);
/* Does so at the deadline, whatever the votes were. */
void txn_cut_time_out(struct txn *t);

/* read.c */
/* Starts the read phase with EXECREAD or, for WATCH, with VERSIONS. */
void txn_read(struct txn *t);
/* These are in fetched/renewals.c. A release ends the reservations that no vote has ended. */
void txn_reservation_granted(struct txn *t, const struct plan_group *share);
void txn_release_reservations(struct txn *t);
/* Releases a reservation that was granted after its attempt had ended. */
void txn_release_late_reservation(struct txn *t, const struct plan_group *share);
/* If a script has failed although it had reservations, its next attempt gets one in group 1. */
void txn_used_add_first_group(struct txn *t);
void txn_renewals_deinit(struct txn_manager *m);
/* Starts the read phase of a GATEWAY transaction with ROWS, after TXNRESERVE if its keys are busy.
 */
void txn_read_rows(struct txn *t);
struct script_request;
/* The earlier requests of its pipeline must have ended, because it may read as of now. */
void txn_name_witness(const struct txn_manager *m, uint32_t group, struct script_request *request);
/* Starts validation: reads the versions again, to compare them with each group's `expected`. */
void txn_validate(struct txn *t);
/*
 * Sends EXEC, EXECREAD or VERSIONS to the plan's only group, in the client's pipeline. SCRIPTRUN
 * needs a barrier instead, because it may run again or come back, and so be overtaken.
 */
void txn_read_one(struct txn *t, struct router_pipeline *pipeline);
/* Gives the transaction its readings, unless it has them. */
void txn_create_reads(struct txn *t);
/* Frees the readings, none of which may be busy. */
void txn_forget_reads(struct txn *t);

/* vote/sequence.c */
/* Returns true if the transaction's next attempt may be sequenced. */
bool txn_may_sequence(const struct txn *t);
/* Returns true if the sequencer is likely to answer. Otherwise it looks for its leader. */
bool txn_has_sequencer(struct txn_manager *m);
/* Returns the id of a part's predecessor, or no bytes if the sequencer has named none. */
struct bytes txn_predecessor_of(const struct txn_part *part);

static inline bool txn_is_sequenced(const struct txn_attempt *attempt)
{
    return attempt->part_count > 0 && attempt->parts[0].group == TXN_SEQUENCER;
}

/* vote/recover.c */
void txn_recover_init(struct txn_manager *m);
/* Tells the operator the keys of a transaction that commits although its outcome is lost. */
void txn_log_guess(struct txn_attempt *attempt);
bool txn_may_have_lost(const struct txn_manager *m);

/* vote/watermark.c */
void txn_watermark_init(struct txn_manager *m);
/* Schedules a search for groups that have not confirmed the current finished watermark. */
void txn_watermark_changed(struct txn_manager *m);
/* Sends the group a MARK, unless one is in flight. */
void txn_watermark_tell(struct txn_group *group);
void txn_watermark_told(struct txn_manager *m, uint32_t group, uint64_t watermark);

/* ---- stale.c --------------------------------------------------------------------------------- */

bool txn_may_be_stale(const struct txn *t);
/* Call this before each attempt of such a transaction. It may change the plan. */
void txn_stale_begin(struct txn *t);
/* While stale.is_on, each call passes these two, and the third sets is_snapshot after the last. */
void txn_stale_ask(struct txn *t, struct call_request *request);
void txn_stale_answered(struct txn *t, const struct call *c);
void txn_stale_judge(struct txn *t);

/* script_time.c */
/* Returns the time that the scripts of a transaction may take, unless they have run out before. */
uint32_t txn_script_time_ms(const struct txn_manager *m);
/* Returns the time for the next run of these scripts. */
uint32_t txn_choose_script_time(struct txn *t);
/* Call this with the reply of a transaction that has run scripts, if that is an error. */
void txn_note_script_error(struct txn *t, struct bytes reply);

#endif
