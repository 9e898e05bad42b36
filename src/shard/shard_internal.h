/* The source files of a shard share these definitions. Include this only within src/shard. */
#ifndef SHARD_SHARD_INTERNAL_H
#define SHARD_SHARD_INTERNAL_H

#include "base/assert.h"
#include "shard/apply/apply.h"
#include "shard/evict/eviction.h"
#include "shard/history/history.h"
#include "shard/loading/loading.h"
#include "shard/locks/locks.h"
#include "shard/reads/reads.h"
#include "shard/runahead/runahead.h"
#include "shard/script/queue.h"
#include "shard/shard_keys.h"
#include "shard/shard_state.h"
#include "shard/txn/lock_queue.h"
#include "shard/upkeep/split.h"
#include "shard/upkeep/upkeep.h"
#include "shard/writes/proposals.h"
#include "shard/writes/quota.h"
#include "shard/znodes/znodes.h"

/* A leader's timestamp cache knows nothing of the work up to this time (txn/told_time.c). */
struct told_floor {
    uint64_t term;
    uint64_t time_us;
};

/* A shard consists of the parts that parts.c lists. */
struct shard {
    struct env *env;
    struct store *store;
    struct stats *stats;
    struct replica *replica;
    struct shard_options options;
    uint64_t led_since_us; /* when leadership was won */
    bool is_stopped;
    bool has_logged_torn; /* It has warned of a contradiction that a recovery explains. */
    bool is_rescued;      /* It applies entries that may never have been committed. */

    /* The whole room may read these parts. Commands change `state` and `apply` as they run. */
    struct group_state state;
    struct saved_state saved;
    struct proposals proposals;
    struct apply apply;
    struct progress progress;
    struct rewind rewind;
    struct level_raise raise;
    struct {
        uint64_t since_us; /* Each write has found the disks spent from then on. */
        uint64_t until_us; /* That is forgotten at this time. */
    } spent;
    uint64_t scrub_proposal; /* the last SCRUB */
    struct split_attempt split;
    struct told_floor told_floor;

    /* The fields of these are private to a folder, whose parts.h has them. */
    struct turn_share *turn_share;
    struct fetches *fetches;
    struct shard_changes *changes;
    struct reads *reads;
    struct follow *follow;
    struct freshness *freshness;
    struct readers *readers;
    struct available_fetch *available;
    struct proposal_quota *quota;
    struct lock_queue *lock_queue;
    struct cut_hold *cut;
    struct drain *drain;
    struct sequence_queue *sequence_queue;
    struct vote_ages *votes;
    struct script_queue *script_queue;
    struct lease_watch *leases;
    uint64_t lock_bytes_allowed; /* by shard_allow_locks, and plenty before its first call */
    struct znode_sweeper *sweeper;
    struct backlog_watch *backlog;
    struct runahead *runahead; /* NULL unless it runs */
    struct contenders *contenders;
    struct active_expiry *expiry;
    struct chores *chores;
    struct eviction *eviction;
    struct shard_admission *admission;
    struct retention *retention;

    /* With these, one folder tells another what it must allow for. */
    bool checks_locks;        /* Invariant: true whenever the lock queue might hold a write. */
    bool coordinates;         /* Somebody has used named locks or the tree here. */
    bool has_seen_conflict;   /* A script or a gateway has had to start again, so chores yield. */
    uint32_t holding_readers; /* reads in steps that apply waits for */
    uint32_t early_reads;     /* submitted reads still to prefetch for */
    uint32_t timed_databases; /* Writing an expiry sets a bit, and eviction's sweep clears it. */
    uint64_t script_ticket;   /* of the script that has arrived last */
    uint64_t delta_proposal;  /* the last that applies staged changes */

    struct list tasks;          /* struct task */
    struct shard_timer *timers; /* all that have ever been started */

    /* All parts add to these two accounts. */
    struct shard_turn *turn; /* that of the options, or turn_share.own */
    struct shard_load load;

    /* The rest is scratch for whichever command is running. */
    struct view_local read_view; /* Invariant: it has the state's range and deletions. */
    struct shard_args args;
    struct shard_args body_args; /* of a command inside a transaction */
    struct command_lookups lookups;
    struct buf row_key;
    struct buf scratch_reply; /* takes replies that no local request waits for */
};

/* ---- writes/space.c -------------------------------------------------------------------------- */

enum shard_space shard_space(const struct shard *s);
/* Returns true if there is not even space to expire a due key. */
bool shard_is_out_of_space(const struct shard *s);
/* Returns true if the disks have space for this write, which must already be validated. */
bool shard_has_space_for(struct shard *s, const struct shard_request *r);
/* Returns the verdict for a write that the disks have no space for. */
enum shard_verdict shard_no_space_verdict(struct shard *s, const struct shard_request *r);

/* ---- parts.c --------------------------------------------------------------------------------- */
/* Has all parts give up what they were doing for a leader. */
void shard_refuse_all(struct shard *s);
/* Asserts that no request waits for this node as the leader. */
void shard_ensure_unled(const struct shard *s);
/* Starts the timer anew, unless the shard has stopped. Without cb it only causes a turn. */
void shard_timer_start(struct shard *s, struct shard_timer *t, shard_fn *cb, uint64_t delay_ms);
/* A timer no longer runs when its callback begins. */
static inline bool shard_timer_runs(const struct shard_timer *t)
{
    return t->timer.deadline.is_set;
}

/* ---- shard.c --------------------------------------------------------------------------------- */
/* Refuses all that was admitted under an earlier range and is not in an entry. */
void shard_range_narrowed(struct shard *s);
/* Sets up a view for reads. */
void shard_view_init(struct shard *s, struct view_local *v, struct database *databases);
/* Halts the node because a row is unreadable, invalid, or written by a newer build. */
void shard_halt_damaged(struct shard *s, enum status status);
/* Returns the advice to the operator that goes into the message about such a row. */
const char *shard_hint(const struct shard *s, enum status status);

/* Returns the group time that an entry would have if it were proposed now. */
static inline uint64_t shard_now_ms(const struct shard *s)
{
    uint64_t time_ms = env_time_ms(s->env);
    return MAX(time_ms, s->state.time_ms);
}

static inline struct keyspace shard_keyspace(const struct shard *s, uint8_t database)
{
    struct keyspace space = s->saved.home;
    space.database = database;
    space.epoch = s->state.databases[database].epoch;
    return space;
}

static inline struct shard_request *request_of(struct list *link)
{
    return container_of(link, struct shard_request, link);
}

static inline bool is_same_request(const struct request_id *a, const struct request_id *b)
{
    return a->node == b->node && a->start_number == b->start_number && a->sequence == b->sequence;
}

/* Builds the key of an object's row in s->row_key. */
static inline struct bytes shard_row_key(struct shard *s, uint8_t database, struct bytes key)
{
    struct keyspace space = shard_keyspace(s, database);
    buf_clear(&s->row_key, SIZE_MAX);
    row_key_append(&s->row_key, &space, key);
    return buf_bytes(&s->row_key);
}

/* Returns the time by which keys have expired at now_ms. None has while the group loads (LOAD-5).
 */
static inline uint64_t shard_expired_ms(const struct shard *s, uint64_t now_ms)
{
    return loading_keeps_expired(&s->state.load) ? 0 : now_ms;
}

/* Most clusters never load, and their commands need no further look. */
static inline bool shard_has_loaded(const struct shard *s)
{
    return s->state.load.order.number > 0;
}

/* Readies a view for one command at group time. No key is due in it. */
static inline void shard_view_begin(const struct shard *s, struct view_local *v, uint8_t database)
{
    struct keyspace space = shard_keyspace(s, database);
    view_local_begin(v, &space, shard_expired_ms(s, s->state.time_ms), 0);
}

/* Decodes into s->args a command that our router has encoded or validated. */
static inline void shard_decode(struct shard *s, struct bytes encoded, struct shard_command *out)
{
    struct entry_reader reader;
    entry_reader_of(encoded, &reader);
    enum status status = shard_read_command(s, &s->args, &reader, out);
    ensure(status == STATUS_OK);
}

/* Describes the command in s->args to its handler, at group time. */
static inline struct command_call shard_call(struct shard *s,
                                             const struct shard_command *c,
                                             struct view *view,
                                             struct buf *reply)
{
    return (struct command_call){
        .command = c->command,
        .args = s->args.list,
        .arg_count = (size_t)c->head.arg_count + 1,
        .resp = c->head.resp,
        .database = c->head.database,
        .reply = reply,
        .view = view,
        .now_ms = s->state.time_ms,
        .level = s->state.level,
        .lookups = &s->lookups,
        .keeps_expired = loading_keeps_expired(&s->state.load),
    };
}

/* Returns true if the command was routed by the group's present range, or needs none (SPLIT-8). */
static inline bool shard_fits_range(const struct shard *s, const struct shard_command *c)
{
    return c->head.range_version == s->state.range_version ||
           command_has_trait(c->command, TRAIT_ANY_RANGE);
}

/* No renewal runs without the users, so the metadata and the tree do not queue behind cold keys. */
static inline enum store_priority shard_read_priority(const struct shard *s,
                                                      const struct shard_request *r)
{
    return s->options.group == 0 || r->read.coordinates ? STORE_PRIORITY_URGENT
                                                        : STORE_PRIORITY_READ;
}

/* Scales an amount of work to the size of this node's steps, which tests make small. */
static inline uint64_t shard_work(const struct shard *s, uint64_t work)
{
    return s->options.step_work == 0 ? work : work * s->options.step_work / WORK_STEP;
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

/* ---- writes/grow.c --------------------------------------------------------------------------- */
/*
 * Estimates how many bytes of rows a write may produce beyond its own size, which limits what
 * shares an entry. It may overwrite s->args with the write's arguments.
 */
uint64_t shard_rows_bytes(struct shard *s, const struct command *command, struct bytes write);

/* ---- txn/prepared.c -------------------------------------------------------------------------- */
/* Returns the local number of the last yes vote that was applied. */
uint64_t shard_txn_last_vote(const struct shard *s);
/*
 * Returns the number of the oldest yes vote without an outcome: 0 if that vote was restored from
 * rows, UINT64_MAX if there is none.
 */
uint64_t shard_txn_oldest_vote(const struct shard *s);
/* Returns false if the prepared transaction is known to wait in no lock queue of another group. */
bool shard_txn_may_wait(const struct shard *s, const struct txn_id *id);
/* Returns true if a head is committed, and some of its pieces are not yet. */
bool shard_txn_is_between_pieces(const struct shard *s);

/* ---- txn/votes.c ----------------------------------------------------------------------------- */
/* Returns true if a prepared transaction has locked the key. It then does not expire. */
bool shard_has_lock(const void *shard, uint8_t database, struct bytes key);
/* Returns true if an ordinary command or EXEC meets a lock and so must have no effect (TXN-3). */
bool shard_txn_blocks(struct shard *s, const struct shard_command *c);

#endif
