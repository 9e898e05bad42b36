/*
 * A shard is one group's state machine on this node. It gathers the writes of a turn into one log
 * entry, proposes it, applies committed entries, and answers reads.
 *
 * A write is answered after its entry is committed and applied. A read is answered once a quorum,
 * asked after the read arrived, has confirmed the leadership, and everything committed at its
 * arrival is applied (READ-1, READ-2). Reads with the same order token are answered in arrival
 * order. A read of a key that is due by the leader's clock waits until an entry has decided the
 * expiry (ORD-5).
 */
#ifndef SHARD_SHARD_H
#define SHARD_SHARD_H

#include "base/env/env.h"
#include "base/stat.h"
#include "command/command.h"
#include "messaging/notify/changes.h"
#include "model/format/entry.h"
#include "model/format/scrub.h"
#include "model/format/txn_record.h"
#include "model/format/zk_message.h"
#include "model/keyspace/view_local.h"
#include "model/lock/table.h"
#include "replication/consensus/replica.h"
#include "shard/client_sessions.h"

enum shard_verdict {
    SHARD_DONE, /* The reply is complete. */
    /* This submission had no effect and never will, usually because this node is not the leader. */
    SHARD_REFUSED,
    SHARD_LOST, /* This node will not learn the write's fate: retry with the same id. */
    SHARD_FULL, /* The read did not run because the reply budget is used up: retry later. */
    /*
     * Too many replicas lack disk space. This submission of the write was not proposed and never
     * will be.
     */
    SHARD_NO_SPACE,
    SHARD_MOVED, /* It was routed before a split. No copy of it has run, and none will. */
};

/* Says which writes the disks of a group's replicas have space for. */
enum shard_space {
    SHARD_SPACE_ENOUGH,
    SHARD_SPACE_TO_FREE, /* only deletions and expiry */
    SHARD_SPACE_NONE,    /* no writes at all */
};

/* A stale read needs what was acknowledged before these times of env_now_us, which are above 0. */
struct shard_since {
    uint64_t fresh_us;    /* all writes, of which transactions may still be prepared */
    uint64_t resolved_us; /* the outcomes of those, if it is to pass locks */
};

/* Says which of the two a replica has. It must be the same for all reads of an order token. */
struct shard_freshness {
    bool is_fresh;    /* The read needs no read index, and is refused as with may_follow. */
    bool is_resolved; /* It may pass locks (STALE-4). */
};

/* Reads produce at most this many bytes of replies in a turn, plus one more reply. */
#define SHARD_TURN_REPLY_BYTES (4u * MIB)

/* The shard keeps this for a request that does not go into the log. */
struct shard_read {
    uint64_t index;         /* the read index, which done() may look at too */
    uint64_t round;         /* its read round or, at a follower, its request for the index */
    uint64_t clock_ms;      /* the leader's clock just after the read arrived */
    uint64_t ran_ms;        /* that clock if it is answered as it runs; else 0 */
    uint64_t since_us;      /* at a follower or the runahead: start of the wait */
    uint64_t copied_bytes;  /* at a follower: large replies so far for its order token */
    uint64_t proposal;      /* that of the expiry that it waits for */
    uint64_t vote;          /* for a whole database: newest vote whose outcome it awaits */
    struct read_line *line; /* the line it waits in, or NULL */
    /* Invariant: at most one of these five is set. */
    struct read_fetch *fetch;   /* brings its rows, or those of a script */
    struct read_copy *copy;     /* copies large values into its reply */
    struct reader *reader;      /* runs it in steps */
    struct read_waiter *waiter; /* waits for a reader or a copy to end */
    struct index_job *search;   /* reads an index for it */
    unsigned expiries_met;      /* how often it has found a key or fields due */
    uint64_t locking;    /* the last proposal that could change named locks when it arrived */
    bool coordinates;    /* It reads named locks or the tree. */
    bool is_blocked;     /* At a follower, it waits for a worker as the first of its token. */
    bool is_looked_up;   /* Its rows were looked for before it ran. */
    bool has_missed;     /* It has needed a fetch before. */
    bool is_copied;      /* Its copy or reader has completed the reply. */
    bool is_turned_away; /* It must return to its gateway, as after large replies. */
    bool was_outdated;   /* A reader has failed, so apply waits for the next. */
    bool lists;          /* That job answers a SCAN. */
    bool shuns_index;    /* A job has met more keys than it lists, or due ones that must stay. */
};

/* It keeps this for a write or a placed read. */
struct shard_write {
    struct request_id id;
    uint64_t proposal; /* that of the deletion that may make room for it */
    uint64_t age_ms;   /* transaction time of a PREPARE in the lock queue, else 0 */
    uint64_t ticket;   /* the last script that arrived before it */
    /* A DEL lets pops pass until this proposal is applied and they are done, or until that time. */
    uint64_t pushes_end;
    uint64_t yields_until_us;
    uint64_t queued_us; /* when it came to the lock queue, or 0 */
    bool is_yielding;
    bool is_urgent; /* It may pass the entries that wait to be proposed (AHEAD-6). */
    bool is_own;    /* The leader has made this write, which is DONE once it is gathered. */
};

struct shard_rider;
/* Takes some riders, and returns false if it wants no more. */
typedef bool shard_riders_fn(void *ctx, const struct shard_rider *riders, uint32_t count);

/* The caller sets the fields above "private", zeroes the rest, and keeps all until done(). */
struct shard_request {
    /*
     * This is the command as entry_append encodes it, with a current acked watermark. It is
     * borrowed until done().
     */
    struct bytes bytes;
    /*
     * If not NULL, the shard may share this memory, which holds `bytes` with ENTRY_HEADER_BYTES of
     * space in front.
     */
    struct shared *memory;
    struct buf *reply; /* receives the reply before done() reports SHARD_DONE */
    /* This callback must not submit, because it may run in the middle of applying an entry. */
    void (*done)(struct shard_request *r, enum shard_verdict verdict);
    /* A read that has riders shows them through this, so that its fetch brings their rows too. */
    void (*show_riders)(const struct shard_request *r, shard_riders_fn *fn, void *ctx);
    /* Requests with the same nonzero token keep their order, whatever one of them waits for. */
    uint64_t order_token;
    bool is_continuation; /* Other requests may have come since the last with its order token. */
    /*
     * Allows a follower to answer this read of keys (READ-7). A follower that cannot do so refuses
     * the read and all later reads with the same order token.
     */
    bool may_follow;
    /* The reply may be discarded, so a read that is large or has to pause ends as SHARD_FULL. */
    bool is_speculative;
    struct shard_freshness freshness;
    uint64_t gateway_bytes; /* the memory of the node that has forwarded it, as in env.memory */
    /*
     * The shard sets this for a read: its keys have not changed since the operation counter had
     * this value (READ-8). It may be VERSION_UNKNOWN.
     */
    uint64_t changed_at;
    /* private */
    struct list link; /* in proposal.writes or one of the shard's queues */
    struct shard_read read;
    struct shard_write write;
};

/* These reads of all groups wait for room (reads/admission.c). */
struct read_admission {
    struct list waiters;      /* oldest first */
    struct env_timer timer;   /* Invariant: it runs exactly while there are waiters. */
    uint64_t delivered_bytes; /* all replies of readers so far */
    bool is_due;              /* There may be room, and the waiters get it before any new read. */
};

/* The shards of a node share this account of the current turn. Its fields are private. */
struct shard_turn {
    uint64_t apply_work;
    uint64_t apply_us;
    uint64_t ahead_us;
    /* The next three bound the reads and tasks of a small node (MEM-3). */
    uint64_t reply_bytes;  /* of this turn */
    uint64_t copied_bytes; /* of the replies that workers are copying */
    struct list tasks;     /* oldest first */
    struct list waiting;   /* Each of these shards has its resume timer running. */
    struct shard *served;  /* It has just left `waiting`, and so goes before those still there. */
    struct read_admission admission;
};

void shard_turn_init(struct shard_turn *turn);
void shard_turn_end(struct shard_turn *turn);

/* key_changed gets this for its database if all waiters of the group must look again. */
#define SHARD_ALL_DATABASES UINT8_MAX

/* This is what the waiters for a list or sorted set need of its leader (WAIT-8, WAIT-9). */
struct shard_waiters {
    bool are_there;  /* Somebody waits for the key. */
    bool are_waking; /* A pop is on its way, or may be soon. */
    bool may_pop;    /* The same, or it is overdue, or a new leader does not know yet. */
};

struct shard_options {
    uint16_t group;
    /* The group was founded with slot_first <= slot < slot_end. Both are 0 if a split made it. */
    uint32_t slot_first;
    uint32_t slot_end;
    /* This callback runs when this node learns of a change of leader. It may be NULL. */
    void (*leader_changed)(void *owner, uint32_t group);
    /* This follower has applied entries before its leader; see shard_early_reply. */
    void (*applied_early)(void *owner, uint32_t group);
    /* Reports disk space, so that writes that do not fit are refused. NULL means always enough. */
    enum shard_space (*space)(void *owner, uint32_t group);
    /*
     * Says that a key has got an object of this type, or is gone if that is 0. A flush has no key.
     * It may be NULL, and must not call back.
     */
    void (*key_changed)(void *owner,
                        uint8_t database,
                        const struct bytes *key,
                        enum object_type type);
    /* It may be NULL, and must not call back. */
    struct shard_waiters (*waiters_of)(void *owner,
                                       uint32_t group,
                                       uint8_t database,
                                       struct bytes key);
    /* These two report about named locks. They may be NULL, and must not call back. */
    void (*lock_notice)(void *owner, uint32_t group, const struct lock_notice *notice);
    /* Says that the leader has gathered a request that is likely to grant a claim. May be NULL. */
    void (*grant_expected)(void *owner, uint32_t group, uint64_t number);
    /* The leader of this term has handed the group over, and its leases have these times left. */
    void (*leases_passed)(void *owner, uint32_t group, uint64_t term, struct bytes stubs);
    /* Tests are shown the notices of every replica, also in a replay. It may be NULL. */
    void (*lock_seen)(struct env *env, uint32_t group, const struct lock_notice *notice);
    /* Likewise, they are shown each object just before it is evicted. */
    void (*eviction_seen)(struct env *env,
                          uint8_t database,
                          struct bytes key,
                          const struct object *object);
    /* They are also shown each logged order for ZooKeeper's tree, once it has run. */
    void (*zk_applied)(struct env *env,
                       uint64_t index,
                       uint64_t time_ms,
                       const struct zk_order *order,
                       const struct zk_answer *answer);
    /* Returns true if the cluster is about to reach LEVEL_LOCKS. It may be NULL. */
    bool (*expects_level)(void *owner);
    /* Returns true if a write must wait for LEVEL_TERM_FLOOR (LOCK-18). It may be NULL. */
    bool (*awaits_floor)(void *owner);
    void *owner;
    uint64_t hash_seed;
    /* Active expiry runs while this flag, read anew each time, is true. NULL disables it. */
    const bool *is_expiring;
    const bool *is_paused; /* It rests while this is true, as under CLIENT PAUSE. May be NULL. */
    /* An expiry scan stops after this time, once it has found a key. 0 means no limit. */
    uint64_t expiry_scan_us;
    struct snapshots *snapshots; /* NULL if snapshots are neither sent nor received */
    struct cuts *cuts;           /* NULL if no backup is ever taken */
    struct loans *loans;         /* NULL if no group of the node ever splits */
    struct ts_outbox *outbox;    /* NULL if no rule of a time series is ever carried out */
    struct indexes *indexes;     /* NULL if nothing is ever searched */
    struct scripts *scripts;     /* NULL if no script is ever submitted */
    struct recency *recency;     /* NULL if only writes count as uses */
    struct census *census;       /* NULL if the data never has a limit */
    struct shard_turn *turn;     /* NULL if the shard has the loop to itself */
    /*
     * This is the highest level (base/level.h) that the node understands: LEVEL_NEWEST, or less to
     * act like an older build. Data of a higher level stops the node with a hint to upgrade.
     */
    unsigned level_newest;
    const bool *may_have_lost; /* Some group may have lost entries (RECOVER-5); may be NULL. */
    const uint32_t *level_confirmed; /* by all nodes; may be NULL */
    uint32_t step_work;              /* A command pauses after this much work. 0 means WORK_STEP. */
};

#define SHARD_ENTRY_BYTES_MAX (MIB + 2u * LIMIT_COMMAND_BYTES)

struct shard;

/* Creates a shard. It copies the options and borrows all pointers. */
struct shard *shard_create(struct env *env,
                           struct store *store,
                           struct stats *stats,
                           const struct shard_options *options);
/*
 * Frees the shard without answering waiting requests. No store job may be running, unless env is
 * dead.
 */
void shard_destroy(struct shard *s);

/*
 * Returns the callbacks for the replica, which take the shard as owner. Call shard_attach with that
 * replica before any other use of the shard.
 */
const struct replica_events *shard_replica_events(void);
void shard_attach(struct shard *s, struct replica *replica);

/*
 * Runs a command whose keys belong to this group. done() is always called, possibly from inside
 * this call, unless the node stops first. The gateway must have validated the arguments
 * (command_resolve).
 */
void shard_submit(struct shard *s, struct shard_request *r);

/*
 * Returns true if this node is a follower that is up to date or nearly so, which makes it worth
 * submitting a read with may_follow.
 */
bool shard_can_follow(const struct shard *s);
/* Begins to prove that this replica has all writes that have been acknowledged by now. */
void shard_refresh(struct shard *s);
/* Returns the latest time of env_now_us for which that has been proven, or 0. */
uint64_t shard_fresh_us(struct shard *s);
/* Judges the replica, and refreshes it if it is not fresh enough. */
struct shard_freshness shard_freshness(struct shard *s, struct shard_since since);
/* Returns true for the reads by which a coordinator gets values and versions without a lock. */
static inline bool shard_reads_for_txn(const struct command *command)
{
    return (command->flags & COMMAND_READ) != 0 &&
           (command->argument == ARGUMENT_WORK || command->argument == ARGUMENT_KEYS);
}

/* Returns a sequence above which no request of this start of a gateway has been applied here. */
uint64_t shard_newest_executed(const struct shard *s, uint32_t node, uint32_t start_number);
/*
 * Returns true if this replica has applied the request, and its reply can stand for the leader's.
 * The reply is borrowed until the next entry is applied.
 */
bool shard_early_reply(const struct shard *s,
                       const struct command *command,
                       const struct request_id *id,
                       struct bytes *out_reply);

/* A rider is a small, validated read of keys that shares the read index of another (READ-9). */
struct shard_rider {
    const struct command *command;
    const struct bytes *args; /* args[0] is the name */
    size_t arg_count;
    uint8_t resp;
    uint8_t database;
    uint16_t pass;
    struct buf *reply;
};
#define SHARD_RIDERS_MAX STORE_PREFETCH_MAX
/* Returns true if riders would probably be answered here. */
bool shard_takes_riders(const struct shard *s);
/* Brings the rows of riders into the CPU's cache. It needs no read index, and no reply uses it. */
void shard_prefetch_riders(struct shard *s, const struct shard_rider *riders, uint32_t count);
/*
 * Answers riders in order, up to the first that would have to wait, and returns how many. Call it
 * only inside the done() of a read that was submitted after they had arrived, for the same range.
 */
uint32_t shard_run_riders(struct shard *s,
                          const struct shard_request *with,
                          const struct shard_rider *riders,
                          uint32_t count);

/* Returns the group's operation counter as of the last command applied here. */
uint64_t shard_operations(const struct shard *s);

/*
 * Makes the shard add the changes of keys to `out` as it applies them, or stop that for NULL. The
 * buffer must stay valid as long as the shard applies entries.
 */
void shard_watch(struct shard *s, struct changes *out);
/* Does the same for the changes of ZooKeeper's tree. */
void shard_watch_znodes(struct shard *s, struct changes *out);

/* Stops all timers of the shard for good. */
void shard_stop(struct shard *s);
/* Readies a new shard to apply entries to an unused generation; see replica_begin. */
void shard_begin(struct shard *s, uint32_t generation);
/*
 * Stops the shard while the node goes on, refuses the requests that it has, and drops its rows.
 * Nothing may be submitted afterwards. Once shard_is_idle, it may be destroyed.
 */
void shard_retire(struct shard *s);
bool shard_is_idle(const struct shard *s);
/* Asserts the invariants of all parts. Tests call it between turns. */
void shard_check(const struct shard *s);
/* Drops all rows of the groups from `first` to before `end`, like shard_drop_leftovers. */
void shard_drop_groups(struct store *store,
                       const struct loans *loans,
                       uint32_t first,
                       uint32_t end);

/*
 * Returns true if this kind of command may be a placed read: a read that is given a sequence and
 * goes into the log like the writes around it.
 */
bool shard_can_have_place(const struct command *command);
/*
 * Returns true if this read may be placed right now: the group's level allows it, and all the rows
 * it reads are cached here and small.
 */
bool shard_gives_place(struct shard *s, struct bytes command);

/*
 * Returns true if a write submitted now might wait, as in the lock queue, or be refused and sent
 * again. Later writes to other groups could then overtake it.
 */
bool shard_may_delay(const struct shard *s);
/*
 * Calls fn for each prepared transaction in id order, with the time since which this leader has
 * known it. Does nothing unless this node leads. fn must not call the shard.
 */
void shard_each_prepared(struct shard *s,
                         void (*fn)(void *ctx,
                                    const struct txn_id *id,
                                    const struct txn_record *record,
                                    uint64_t since_us),
                         void *ctx);

/* Counts the prepared transactions and the records in any state on a replica, leader or not. */
struct shard_txn_counts {
    uint64_t prepared;
    uint64_t records;
};
struct shard_txn_counts shard_txn_counts(const struct shard *s);
/* Returns the transaction's state as this replica, leader or not, has recorded it. */
enum txn_state shard_txn_state(const struct shard *s, const struct txn_id *id);
/* Returns true if the EXECUTE of its successor waits here, and its own has not come (SEQ-7). */
bool shard_txn_is_awaited(struct shard *s, const struct txn_id *id);

/* Describes a key in this replica's possibly stale state, for those who wait for its elements. */
struct shard_available {
    uint64_t count; /* These two are the results of awaited_count. */
    bool is_wrong;
    bool is_expired; /* The count is that of an expired key whose row is still there. */
    bool is_locked;  /* A prepared transaction may be about to change it. */
    bool is_unknown; /* key_changed follows once its rows are cached, unless it has split off. */
};
/* The name (command/types/awaited.h) may have come from any peer. */
struct shard_available shard_available(struct shard *s, struct bytes name);
/* Returns true if a claim waits no more, or is about to be granted. This is only a hint. */
bool shard_has_waited(const struct shard *s, uint64_t number);
/* Returns true if this node leads, and has run all coordination commands that it has inherited. */
bool shard_leads_leases(const struct shard *s);
/* Counts the holders, waiters, delays and sessions. */
uint64_t shard_lease_count(const struct shard *s);
/* Estimates their memory. */
uint64_t shard_lock_memory(const struct shard *s);
/* Says how far the entries that this replica proposes let that grow, if a node is small (MEM-8). */
void shard_allow_locks(struct shard *s, uint64_t bytes);
struct lock_counts shard_lock_counts(const struct shard *s);
/* Tells what the last order has seen of ZooKeeper's tree. A leader knows from its first sweep on.
 */
struct znode_summary shard_znode_summary(const struct shard *s);

/*
 * A replica counts the commands of clients that it answers, and the bytes of those and of their
 * replies. Only the leader that has proposed a write answers it, so the sum over a group's replicas
 * has each write once, and nothing of replay or catching up.
 */
struct shard_load {
    uint64_t reads;
    uint64_t writes;
    uint64_t bytes;
};
/* Returns the counts since the last call. */
struct shard_load shard_take_load(struct shard *s);

/* Proposes the gathered writes and resets the reply budget. Call it at the end of a turn. */
void shard_flush(struct shard *s);
/* Replaces shard_flush during a hold: it resets the reply budget but proposes nothing. */
void shard_flush_reads(struct shard *s, enum hold hold);
/* Returns by how much group time has run ahead of this time, or 0 if that is within the usual. */
uint64_t shard_time_ahead_ms(const struct shard *s, uint64_t time_ms);
/* Has a leader set group time back if it is ahead of this cluster time. Call it in each turn. */
void shard_watch_time(struct shard *s, uint64_t time_ms);

/*
 * Proposes this level if this node leads and the group's level is lower. All nodes must understand
 * the level and be unable to downgrade below it. The call is not remembered: repeat it until
 * shard_level reports the level.
 */
void shard_raise_level(struct shard *s, unsigned level);
/* Changes options.expiry_scan_us. */
void shard_limit_expiry_scans(struct shard *s, uint64_t scan_us);
/* Returns the group's level as of the last entry applied here. */
unsigned shard_level(const struct shard *s);
/* These return the group's slots, and how often it has split, as of the last entry applied here. */
struct slot_range shard_range(const struct shard *s);
uint8_t shard_range_version(const struct shard *s);
struct commit_order shard_commit_order(const struct shard *s);
/* Lends the state of the group's history (data/history.h). */
const struct history *shard_history(const struct shard *s);
const struct loading_state *shard_loading_state(const struct shard *s); /* format/loading.h */
/* Returns true if a client or a load may ever have written here (LOAD-12). */
bool shard_is_used(const struct shard *s);

/* ---- state on disk --------------------------------------------------------------------------- */

/*
 * Puts the changed head rows, which hold the applied index and the in-memory state. Call it just
 * before the store closes its write buffer (store_options).
 */
void shard_write_back_starts(struct shard *s, bool is_sync);
void shard_written_back(struct shard *s);
void shard_synced(struct shard *s);
/*
 * Drops the rows of all other generations of the group. Call it at startup, after replay and before
 * store_ready. None of those generations may be reused until the next write-back has reached the
 * engine.
 */
void shard_drop_leftovers(struct shard *s);

/* Appends, with store_drops_append, the ranges that flushes have dropped in this generation. */
void shard_flushed_rows(const struct shard *s, struct buf *out_drops);

/*
 * Returns the memory that commands and transactions use in the shard and its replica. The client
 * session table is excluded, because it does not shrink when connections are paused (see
 * README.md).
 */
uint64_t shard_memory(const struct shard *s);

/*
 * Returns a digest of the group's whole state at the applied index, ignoring the generation, or 0
 * if a row is unreadable. It is meant for tests that compare replicas, and blocks to read every
 * row.
 */
uint64_t shard_hash(const struct shard *s);
/* Does the same for the part of the state that is in memory, and reads no row. */
uint64_t shard_hash_head(const struct shard *s);

const struct scrub_state *shard_scrub_state(const struct shard *s);
/* Returns true if this replica leads, and its group's level and disks allow a SCRUB. */
bool shard_may_scrub(const struct shard *s);
/* Logs the state. Unless `cut` is 0, the replicas that expect that cut freeze their rows. */
void shard_propose_scrub(struct shard *s, uint64_t cut, const struct scrub_state *state);
/* Returns true until that has been applied or lost. */
bool shard_scrub_is_proposed(const struct shard *s);

/* Returns true if no chore is left and pages are just those of objects and pieces. It is slow. */
bool shard_audit_pages(const struct shard *s);
/* Returns true if the counters, index rows and fronts of all bands fit the objects. It is slow. */
bool shard_audit_bands(const struct shard *s);
/*
 * Returns true if the bytes of the databases, and those in links, fit the rows and pages. A size in
 * a collection's row that differs from its leaves only counts as an estimate. It is slow.
 */
bool shard_audit_bytes(const struct shard *s, uint64_t *out_estimates);
/* Returns true if the state contains a part of the entry after the applied index (STEP-2). */
bool shard_is_inside_entry(const struct shard *s);
/* Returns the last entry whose changes of locks and znodes are known. Apply may be far behind it.
 */
uint64_t shard_coordinated_index(const struct shard *s);
/* Returns true if some such changes of the next entry may be known too. */
bool shard_is_coordinating_entry(const struct shard *s);
/* Returns true while apply lags so far that the runahead runs. */
bool shard_runs_ahead(const struct shard *s);
/* Returns true if this replica could serve no lease before it has applied a backlog (AHEAD-9). */
bool shard_is_behind_barrier(const struct shard *s);
/* Returns a count that rises whenever applying makes progress, also within a long command. */
uint64_t shard_apply_steps(const struct shard *s);
/* Has an overloaded leader hold writes back, so that its backlog ends. It lasts for a second. */
void shard_limit_backlog(struct shard *s);
/* Counts the pages of objects, the pages that wait for removal, and the chores of a replica. */
struct shard_page_counts {
    uint64_t pages;
    uint64_t garbage;
    uint64_t chores;
};
struct shard_page_counts shard_page_counts(const struct shard *s);
/* Adds up the bytes of all databases by band. Returns false if some keys are not counted yet. */
bool shard_band_bytes(const struct shard *s, uint64_t out_bytes[BAND_COUNT]);
/*
 * Returns the bytes that count towards maxmemory, which are those of the clients' databases.
 * Until shard_is_counted, keys of earlier levels are missing, so they are never too high.
 */
uint64_t shard_bytes(const struct shard *s);
bool shard_is_counted(const struct shard *s);
/* Appends a struct index_group (model/index/indexes.h), unless the group has no keys here. */
void shard_list_for_indexes(const struct shard *s, struct buf *out);
/* Returns a database's key counts for INFO, from this replica's possibly stale state. */
struct view_counts shard_counts(const struct shard *s, uint8_t database);
/* These do the same for the bands whose bits are set. */
struct view_counts shard_band_counts(const struct shard *s, uint8_t database, uint64_t bands);
struct expiry_tally shard_tally(const struct shard *s, uint8_t database, uint64_t bands);
/*
 * Appends the string at `key` from this replica's possibly stale state. Returns NOT_FOUND if the
 * key is absent. After NOT_CACHED a fetch is running, so ask again later.
 */
enum status shard_peek(struct shard *s, uint8_t database, struct bytes key, struct buf *out_value);

#endif
