/* What a shard is made of. Inside the room shard only. */
#ifndef SHARD_SHARD_INTERNAL_H
#define SHARD_SHARD_INTERNAL_H

#include "data/write_set.h"
#include "shard/participant.h"
#include "shard/shard.h"

/* About ten times a second the leader looks for keys that are due: so often in ms, */
#define SHARD_EXPIRY_TICK_MS 100u
/* and ends at most so many keys of one database, about so many bytes of keys, with one entry. */
#define SHARD_EXPIRY_KEYS 1000u
#define SHARD_EXPIRY_BYTES (256u * KIB)
/*
 * While more are due than that, the next look follows as soon as the entry has applied, but not
 * before so many times what the last look took: others want the loop, too.
 */
#define SHARD_EXPIRY_REST 6u
/* Rows that are read ahead of entries, or are in line for it, at a time. */
#define SHARD_AHEAD_MAX 256u
/* They are found by a hash of their key in so many lists. */
#define SHARD_AHEAD_BUCKETS 64u
/* So many commands of entries that arrive are looked at after one lacked a row. */
#define SHARD_AHEAD_COMMANDS 4096u

/* One log entry on its way: gathering, full, or proposed and not applied yet. */
struct proposal {
    struct list link;    /* in shard.gathered or shard.proposed */
    uint64_t number;     /* of this shard's proposals; grows */
    uint64_t index;      /* once proposed */
    uint32_t count;      /* commands */
    uint64_t rows_bytes; /* of rows that they may write, beyond their own size */
    uint64_t since_us;
    struct buf bytes;      /* until proposed; or, of one large write, */
    struct shared *memory; /* what holds the entry, and where */
    size_t entry_at;
    size_t entry_size;
    struct list writes; /* struct shard_request, in entry order */
    /* Of the PREPAREs in it: keys they may lock, as lock_queue.c names them. */
    uint32_t prepare_count;
    struct buf lock_names;
};

/* Replies with so many bytes are copied at a time, and one more; larger ones one by one. */
#define SHARD_COPY_BYTES (16u * MIB)
/* Chains of reads are found by their number in so many lists. */
#define SHARD_READ_BUCKETS 256u

/* What became of a read: what it waits for, or the end. */
enum read_step {
    READ_WAITS_FOR_WORKER, /* for rows, or the copy of its reply */
    READ_WAITS_FOR_EXPIRY, /* for an entry that says that a key's time has come */
    READ_WAITS_COUNT,
    READ_IS_ANSWERED = READ_WAITS_COUNT, /* or refused: done() is next */
    READ_IS_QUEUED,                      /* for a lock: lock_queue.c has it */
    READ_IS_FULL, /* enough is being replied: whoever asked knows whether its client takes that */
};

/*
 * Reads of one chain whose read point has come: the first waits for something else, and the others
 * for the first.
 */
struct read_line {
    struct list link;   /* in shard.lines, by what the first waits for */
    struct list bucket; /* in shard.read_buckets, if it has a chain */
    uint64_t order_token;
    uint64_t copied_bytes; /* of the large replies that its reads were given */
    struct list reads;     /* struct shard_request; never empty between two calls */
};

/* Rows that a read lacks, on their way from the disk. */
struct read_fetch {
    struct store_fetch fetch;
    struct list link; /* in shard.fetches */
    struct shard *shard;
    struct shard_request *request; /* NULL: it was answered meanwhile, or nobody ever waited */
    bool is_expiry;                /* of the expiry index: shard_expiry_fetched is called */
};

/* A reply with large values. */
struct read_copy {
    struct store_copy copy;
    struct list link; /* in shard.copies */
    struct shard *shard;
    struct shard_request *request; /* NULL: it was refused meanwhile */
    uint64_t bytes;                /* of the reply */
};

/* Arguments of one command; they borrow from where it stands. */
struct shard_args {
    struct bytes *list; /* [0] is the name */
    size_t capacity;
};

/* What waits because of key locks, and why something might have to (lock_queue.c). */
struct lock_queue {
    struct list writes;       /* struct shard_request, first come first */
    struct list reads;        /* the same */
    struct omap names;        /* keys and chains of the writes */
    struct omap order_tokens; /* of the reads */
    uint32_t write_count;
    uint32_t read_count;
    uint64_t write_bytes;
    /* Keys that PREPAREs in proposals not applied yet may lock: name → number of the last one. */
    struct omap tail;
    uint32_t tail_count; /* such PREPAREs */
    bool is_inheriting;  /* what an earlier leader proposed is not applied yet */
    bool is_needed;      /* something is or may be locked, or waits: look at keys */
    bool has_changed;    /* some lock may have gone: look at what waits */
    struct buf name;     /* scratch */
};

/* Reads at a follower (shard_follow.c). */
struct follow {
    struct list asking;  /* struct shard_request: without a read point yet, first come first */
    struct list waiting; /* the same, until that is applied */
    struct list blocked; /* chains whose first read waits for a worker */
    struct env_timer timer;
    bool is_timed;      /* it runs */
    uint64_t resume_us; /* the leader reads until then: this replica was too slow */
};

/* How far the keys are collected that the next entry walks over (shard_walk.c). */
struct walk {
    uint64_t index;   /* of that entry; 0: none */
    uint8_t database; /* those before it are done */
    struct buf from;  /* the row to go on with */
    uint64_t bytes;   /* of keys of that database so far */
};

struct shard {
    struct env *env;
    struct store *store;
    struct stats *stats;
    struct replica *replica;
    struct shard_options options;

    struct list gathered; /* struct proposal; the last one is still filling */
    struct list proposed; /* the same, by index */
    struct list reads;    /* struct shard_request, in order of arrival, until their read point */
    struct list lines[READ_WAITS_COUNT]; /* struct read_line; of each kind first come first */
    uint32_t line_count;
    struct list read_buckets[SHARD_READ_BUCKETS]; /* struct read_line */
    uint64_t gathered_bytes;
    uint64_t reply_bytes; /* of reads, in this turn */
    uint64_t proposal_last;
    uint64_t proposal_applied; /* all up to it are applied, or lost */

    /* State of the group, the same on all replicas at the same index. */
    unsigned level;      /* what may be in its log and rows (base/level.h) */
    uint64_t time_ms;    /* group time (ORD-4) */
    uint64_t stamp_ms;   /* of the entry that applies: its leader's clock; not state */
    uint64_t operations; /* operation counter (ORD-3) */
    /*
     * State from LEVEL_DELETIONS on. Below it of this replica alone: where another one knows less,
     * readers look again (TXN-14), and votes do not depend on it.
     */
    struct deletions *deletions;
    struct client_sessions *client_sessions;
    struct participant *participant;
    uint64_t participant_empty_bytes; /* that it takes without any transaction */
    struct database databases[LIMIT_DATABASES];

    /* Its rows. */
    uint32_t generation;
    uint64_t saved_index;      /* as the row of kind GROUP says; 0: there is none */
    uint64_t write_back_index; /* applied when the fold under way began; 0: nothing to tell */
    uint64_t sync_index;       /* the same of the sync */

    /* Rows that are not at hand. */
    struct store_fetch apply_fetch; /* of the next entry's keys */
    struct walk walk;
    uint64_t missed_index; /* of the entry that last met a row that was not at hand */
    struct list fetches;   /* struct read_fetch */
    struct list ahead[SHARD_AHEAD_BUCKETS]; /* struct ahead_fetch */
    uint32_t ahead_count;
    uint32_t ahead_awaited;    /* of them: those that the next entry waits for */
    uint32_t ahead_commands;   /* that are still to be looked at when their entries arrive */
    uint32_t ahead_reads;      /* the same when they are submitted */
    struct list copies;        /* struct read_copy */
    uint64_t copy_bytes;       /* of the replies that are being copied, but for */
    uint64_t copy_large_bytes; /* those above SHARD_COPY_BYTES */
    struct command_gaps gaps;  /* scratch: of the read that runs */

    struct follow follow;

    /* Active expiry. */
    struct env_timer resume_timer; /* apply waits for the store to have room */
    struct env_timer expiry_timer;
    uint8_t expiry_database;  /* the first one at the next look */
    uint64_t expiry_proposal; /* number of the last one: no other before it applied */
    uint64_t expiry_took_us;  /* the last look */

    uint64_t level_proposal; /* number of the last LEVEL: no other before it applied */

    /* Transactions. */
    struct lock_queue lock_queue;
    uint64_t vote_last;         /* number of the last yes that applied here; from 1 on */
    struct omap prepared_since; /* id → when its vote applied here, its number; none: restored */
    uint64_t led_since_us;      /* when leadership was won */
    struct write_set write_set; /* on apply_view */
    struct shard_args body_args;
    struct buf answer; /* scratch */

    struct buf row_key;  /* scratch */
    struct buf row_keys; /* the same, of keys that are probed together */

    struct view_local apply_view;
    struct view_local read_view;
    struct command_lookups lookups; /* of the command that runs */
    struct buf scratch_reply;       /* of commands nobody here waits for */
    struct shard_args args;         /* of the command that runs */

    /* Of the parts above. */
    bool is_restored; /* the generation came from restore(), not from a fresh start */
    bool is_apply_fetching;
    bool is_expiry_watched; /* the timer runs: this node leads and some key has an expiry */
    bool is_expiry_fetching;
    bool is_stopped;
    bool is_expiry_behind; /* it did not get to the end of what is due */
};

/* Decodes one command into s->args and *out_command, checking it as the gateway should have. */
MUST_CHECK enum status shard_read_command(struct shard *s,
                                          struct entry_reader *reader,
                                          struct entry_command *out_decoded,
                                          const struct command **out_command);
/* All arguments of the command that the reader is at, checked as its gateway should have. */
MUST_CHECK enum status shard_read_args(struct shard_args *args,
                                       struct entry_reader *reader,
                                       const struct command *command,
                                       const struct entry_command *c);
/* Group time does not go back (ORD-4). */
void shard_advance_time(struct shard *s, uint64_t stamp_ms);
/*
 * Proposes a command that nobody asked for, and that does no harm if it comes twice; returns the
 * number of that proposal.
 */
uint64_t shard_gather_own(struct shard *s,
                          enum command_id id,
                          uint8_t database,
                          const struct bytes *args,
                          size_t count);

/* ---- shard_space.c --------------------------------------------------------------------------- */

/* Not even a key that is due can be ended. */
bool shard_is_out_of_space(const struct shard *s);
/* The write is one that the disks have room for; it is checked, as far as that goes. */
bool shard_has_room_for(struct shard *s, const struct shard_request *r);
/* What becomes of it otherwise. */
enum shard_verdict shard_without_room(const struct shard *s);

/* replica_events.apply */
MUST_CHECK enum status shard_apply(void *owner, uint64_t index, struct bytes entry);

/* shard.c */
/* A write that nothing holds back: into the next entry. A PREPARE is in s->args. */
void shard_gather_write(struct shard *s,
                        struct shard_request *r,
                        const struct command *command,
                        const struct entry_command *c);
/* Halts: rows cannot be read, or are none, or a newer build wrote them. */
void shard_halt_damaged(struct shard *s, enum status status);
/* What to do then; for messages. */
const char *shard_hint(const struct shard *s, enum status status);

static inline struct keyspace shard_space(const struct shard *s, uint8_t database)
{
    return (struct keyspace){
        .group = s->options.group,
        .generation = s->generation,
        .database = database,
        .epoch = s->databases[database].epoch,
    };
}

/* INFO counts what was looked up for a client who is answered now. */
static inline void shard_count_lookups(struct shard *s)
{
    s->stats->keyspace_hits += s->lookups.hits;
    s->stats->keyspace_misses += s->lookups.misses;
}

/* A read has run, and its client is answered. */
static inline void shard_count_read(struct shard *s, size_t reply_bytes)
{
    shard_count_lookups(s);
    s->reply_bytes += reply_bytes;
}

/* shard_reads.c */
void shard_reads_init(struct shard *s);
/* Memory only. */
void shard_reads_deinit(struct shard *s);
void shard_submit_read(struct shard *s, struct shard_request *r);
/* Something was applied or confirmed: answers those that wait for nothing any more. */
void shard_run_reads(struct shard *s);
/* What a worker did for the read is done. */
void shard_resume_read(struct shard *s, struct shard_request *r);
/* Leadership is gone. */
void shard_refuse_reads(struct shard *s);

/* shard_fetch.c */
/*
 * OK: what the entry's commands read is at hand until the end of this turn. NEED: it is being read,
 * then replica_resume is called. IO, CORRUPT: while nothing is served yet.
 */
MUST_CHECK enum status shard_prefetch_entry(struct shard *s, uint64_t index, struct bytes entry);
/* Has rows read that the read lacks, if any; its view says what a range lacks; NULL: not run yet.
 */
void shard_fetch_read(struct shard *s, struct shard_request *r, const struct view_local *view);
/* The request is going: what is being read for it is for nobody. */
void shard_forget_fetch(struct shard_request *r);
/* The row of that key is not at hand; its own key is in s->row_key then. */
bool shard_lacks_row(struct shard *s, uint8_t database, struct bytes key, enum status *out_damage);
/*
 * The first reads of this list run now, up to this round: has the processor fetch what looking for
 * their rows touches. How many these are, or were looked at.
 */
unsigned shard_prefetch_reads(struct shard *s, const struct list *reads, uint64_t round);
/* Something that an entry waited for has been read. */
void shard_resume_apply(struct shard *s);
/* Has the first row of the expiry index from there on read; then shard_expiry_fetched. */
void shard_fetch_expiry(struct shard *s, struct bytes from);
/* Has one row read for nobody: so that it is at hand the next time. */
void shard_fetch_row(struct shard *s, struct bytes row_key);
/* Memory only. */
void shard_fetch_deinit(struct shard *s);

/* shard_follow.c */
void shard_follow_init(struct shard *s);
/* False: this node cannot answer the read. */
MUST_CHECK bool shard_follow(struct shard *s, struct shard_request *r);
/* replica_events.read_index */
void shard_follow_told(void *owner, uint64_t question, uint64_t index, uint64_t clock_ms);
/* More is applied. */
void shard_follow_run(struct shard *s);
/* All that waits goes to whoever leads. */
void shard_follow_refuse(struct shard *s);

/* shard_ahead.c */
void shard_ahead_init(struct shard *s);
/* An entry lacked rows: for a while those of entries that arrive are read ahead. */
void shard_ahead_begin(struct shard *s);
/* replica_events.arrived */
void shard_entry_arrived(void *owner, struct bytes entry);
/*
 * True: the row is being read, and shard_resume_apply is called when it, and all others that this
 * was said of, are at hand. False: there is no room for it.
 */
MUST_CHECK bool shard_ahead_await(struct shard *s, struct bytes row_key);
/* Memory only. */
void shard_ahead_deinit(struct shard *s);

/* shard_walk.c */
/*
 * OK: apply_view has the keys of these databases, as far as the entry may walk over them, until
 * shard_walk_end. NEED: after a fetch of shard_walk_fetch it goes on. Else: damage.
 */
MUST_CHECK enum status shard_walk_entry(struct shard *s,
                                        uint64_t index,
                                        struct bytes entry,
                                        uint32_t databases);
/* Adds the row that the last call lacked. */
void shard_walk_fetch(const struct shard *s, struct store_fetch *fetch);
/* The entry has applied. */
void shard_walk_end(struct shard *s);

/* shard_copy.c */
/* The reply lacks large values (s->gaps): a worker copies them. False: too many are being copied.
 */
MUST_CHECK bool shard_copy_read(struct shard *s, struct shard_request *r);
/* The request is going. */
void shard_forget_copy(struct shard_request *r);
/* Memory only. */
void shard_copy_deinit(struct shard *s);

/* shard_expiry.c */
/* Active expiry goes on from here, if there is a reason: some key has an expiry, or this node leads
 * now. */
void shard_watch_expiry(struct shard *s);
void shard_expiry_fetched(struct shard *s);

/* shard_level.c */
/* The command's row; NULL: a newer build wrote it. */
const struct command *shard_command(const struct shard *s, const struct entry_command *c);
/*
 * False: the request is answered, as the group's level does not have its command yet, or one in
 * its body; or it was refused, as that is not certain.
 */
MUST_CHECK bool shard_level_permits(struct shard *s,
                                    struct shard_request *r,
                                    const struct command *command);
/* The argument of LEVEL. CORRUPT: it is none. UNSUPPORTED: of a newer build. */
MUST_CHECK enum status shard_level_check(const struct shard *s, struct bytes argument);
/* The table takes the place of the one there is. */
void shard_take_deletions(struct shard *s, struct deletions *deletions);
/* Applies LEVEL, in s->args and checked. */
void shard_level_apply(struct shard *s, struct buf *reply);

/* shard_keys.c */
/* False: no more. */
typedef bool (*shard_key_fn)(void *ctx, uint8_t database, struct bytes key, bool is_written);
/*
 * Calls fn for each key that the command in s->args names, until fn says false; then false. A key
 * may come several times. Those of TXNCOMMIT are what was prepared.
 */
bool shard_each_key(struct shard *s,
                    const struct command *command,
                    const struct entry_command *c,
                    shard_key_fn fn,
                    void *ctx);

/* Databases that a command is about as a whole, a bit each. */
struct shard_databases {
    uint32_t read;    /* counted, or walked over */
    uint32_t walked;  /* of these: their keys are named */
    uint32_t written; /* flushed */
};
/* Of the command in s->args, and of all in its body. */
struct shard_databases shard_databases(struct shard *s,
                                       const struct command *command,
                                       const struct entry_command *c);
static inline uint32_t shard_any_database(struct shard_databases databases)
{
    return databases.read | databases.written;
}

/* shard_grow.c */
/*
 * Of the rows that a write may make beyond its own size, about: by them entries are filled. s->args
 * are then those of the write, or as they were.
 */
uint64_t shard_rows_bytes(struct shard *s, struct bytes write);

/* shard_exec.c: a read of the internal ones, whose argument was checked */
enum command_result shard_exec_read(struct shard *s,
                                    const struct command *command,
                                    uint64_t now_ms,
                                    struct buf *reply);
/* Runs a read, in s->args, on s->read_view; wall_ms: the leader's clock. */
enum command_result shard_run_read(struct shard *s,
                                   const struct command *command,
                                   const struct entry_command *c,
                                   uint64_t wall_ms,
                                   struct buf *reply);

/* shard_txn.c */
/*
 * Applies an internal command of transactions, in s->args and checked, and appends its reply. Else:
 * the replica has been halted, or a row cannot be read.
 */
MUST_CHECK enum status shard_txn_apply(struct shard *s,
                                       const struct command *command,
                                       uint64_t seed,
                                       struct buf *reply);
/* A write other than of transactions finds a key locked (TXN-3): it must have no effect. */
bool shard_txn_blocks(struct shard *s,
                      const struct command *command,
                      const struct entry_command *c);

/* Number of the oldest yes without an outcome; 0: a restored one; UINT64_MAX: there is none. */
uint64_t shard_txn_oldest_vote(const struct shard *s);

/* lock_queue.c */
void lock_queue_init(struct shard *s);
/* Memory only. */
void lock_queue_deinit(struct shard *s);
/* True: the write, whose command is in s->args, waits here; or it was refused. */
bool lock_queue_write(struct shard *s,
                      struct shard_request *r,
                      const struct command *command,
                      const struct entry_command *c);
/* Reads of the chain wait for locks. */
bool lock_queue_has_order_token(struct shard *s, uint64_t order_token);
/* True: the read, in s->args and in no list, waits for a lock; or it was refused. */
bool lock_queue_read(struct shard *s,
                     struct shard_request *r,
                     const struct command *command,
                     const struct entry_command *c,
                     bool is_locked);
/* No key of the read, in s->args, is locked against reading in the applied state (READ-4). */
bool lock_queue_permits(struct shard *s,
                        const struct command *command,
                        const struct entry_command *c);
/*
 * A PREPARE, in s->args, is going into the proposal. False: others wait for a key of it, so it must
 * vote no (TXN-16).
 */
MUST_CHECK bool lock_queue_expect(struct shard *s,
                                  struct proposal *p,
                                  const struct command *command,
                                  const struct entry_command *c);
/* The proposal applied, or is lost: its PREPAREs are not to come any more. */
void lock_queue_settle(struct shard *s, struct proposal *p);
/* Locks have changed, or leadership. */
void lock_queue_update(struct shard *s);
/* Has go on what waits for nothing any more. */
void lock_queue_release(struct shard *s);
/* Leadership has changed. */
void lock_queue_refuse(struct shard *s);
void lock_queue_inherit(struct shard *s);

/* shard_state.c: replica_events.restore and is_staged */
MUST_CHECK enum status shard_restore(void *owner,
                                     uint32_t generation,
                                     struct replica_base *out_base,
                                     struct error *error);
/*
 * Puts the rows of what the entry deleted. Not left to the next fold: after many deletions that
 * would hold up the loop.
 */
void shard_save_deletions(struct shard *s);

/* ---- shard_place.c --------------------------------------------------------------------------- */

/* A read that stands among writes: it has a sequence, like a write. */
bool shard_has_place(const struct command *command, const struct entry_command *c);
/* Its reply is no more: UNKNOWNRESULT of a write; a read only has to be asked again. */
void shard_write_lost(struct buf *reply, const struct command *command, const char *why);
/* Of such a read, what came since `before`: values that grew meanwhile must not fill the memory. */
void shard_bound_placed(struct shard *s, struct buf *reply, size_t before);

#endif
