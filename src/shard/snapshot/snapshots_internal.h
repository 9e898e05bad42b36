/* The snapshot source files share these definitions. Include this only within src/shard/snapshot.
 */
#ifndef SNAPSHOT_SNAPSHOTS_INTERNAL_H
#define SNAPSHOT_SNAPSHOTS_INTERNAL_H

#include "base/units.h"
#include "model/keyspace/loans.h"
#include "shard/snapshot/backlog.h"
#include "shard/snapshot/flow.h"
#include "shard/snapshot/message.h"
#include "shard/snapshot/rows.h"
#include "shard/snapshot/snapshots.h"

#define SNAPSHOTS_TICK_MS 100u
/* Timers are no finer than this, so what is due within this time is sent at once. */
#define SNAPSHOTS_BURST_US 2000u

enum sending_state {
    SENDING_BASE,   /* The sender reads the group row of the frozen state. */
    SENDING_CHUNKS, /* The offer is out, and chunks are sent once it is accepted. */
    SENDING_WAITS,  /* All chunks are sent, and the receiver is making them durable. */
    /*
     * The receiver has the state. INSTALL was sent and is repeated on request; the receiver then
     * catches up from the log.
     */
    SENDING_STAGED,
    SENDING_OVER, /* This receiver gets no offer before until_us. A read may still be running. */
};

/* Describes one outgoing transfer. */
struct sending {
    struct list link; /* in snapshots.sendings, most recently served last */
    struct snapshots *snapshots;
    uint16_t group;
    struct replica *replica;
    uint64_t receiver; /* replica id */
    uint64_t session;
    enum sending_state state;
    struct replica_base base;
    struct keyspace home; /* where the frozen state has its rows */
    uint32_t generation;

    struct store_snapshot *snapshot; /* NULL once nothing more is read from it */
    struct store_range range;        /* holds the rows of the next chunk if has_rows */
    struct snapshot_rows rows;       /* row counts; a mismatch halts this node */
    unsigned part;                   /* the part that `range` is in */
    bool is_reading;                 /* A worker is reading `range`. */
    bool has_rows;
    uint64_t number;               /* number of the next chunk */
    bool is_accepted;              /* The receiver has asked for the first chunk. */
    uint64_t pulled;               /* The receiver has written all chunks before this one. */
    uint64_t unacknowledged_bytes; /* of the chunks from `pulled` to before `number` */
    uint32_t chunk_bytes[SNAPSHOT_WINDOW_CHUNKS]; /* of each of those, as a ring */
    uint64_t heard_us; /* when the receiver last sent a message or began to owe one */
    uint64_t said_us;  /* when the last message was sent to the receiver */
    uint64_t until_us; /* deadline of the states STAGED and OVER */
    uint64_t match;    /* STAGED: last log index that the receiver has */

    struct snapshot_backlog backlog;
    uint64_t written_bytes; /* weight of the entries applied since the offer was accepted */
    uint64_t copied_rows;
    uint64_t began_us;
    uint64_t growth_rate;     /* of the backlog, on average until the state was staged */
    uint64_t lag_bytes_least; /* the smallest backlog since then */
    uint64_t gained_us;       /* when that was */
    uint64_t measured_us;     /* when the meters were last updated */
    struct meter written;
    struct meter copied;
    struct meter taken;
    struct throttle throttle;
    uint64_t append_us;  /* No spooled entry is sent before this time. */
    uint64_t propose_us; /* The group proposes nothing before this time. */
    bool holds_writes;
};

enum receiving_state {
    RECEIVING_CHUNKS, /* The receiver waits for the next chunk. */
    RECEIVING_WRITES, /* A worker is writing a chunk. */
    RECEIVING_SYNCS,  /* The receiver waits for a sync that starts after the last write. */
    RECEIVING_READS,  /* A worker is reading the head rows. */
    RECEIVING_STAGED, /* The state is complete and durable. */
    RECEIVING_OVER,   /* The transfer is dropped once its worker has finished. */
};

/* Describes one incoming transfer. */
struct receiving {
    struct list link; /* in snapshots.takings */
    struct snapshots *snapshots;
    struct replica *replica;
    uint64_t sender; /* replica id */
    uint64_t session;
    struct replica_base base; /* as offered */
    enum receiving_state state;
    uint32_t generation; /* the staging generation */
    uint16_t group;

    bool has_written; /* The store may hold rows to drop on failure. */
    bool has_base;    /* The group row has arrived and matches the offer. */
    bool is_last;     /* The last chunk has arrived. */
    bool is_sync_started;
    bool is_working;     /* A worker is using `write` or `range`. */
    uint64_t number;     /* number of the next chunk */
    struct list waiting; /* struct waiting_chunk, which have arrived during a write */
    uint64_t waiting_count;
    uint64_t waiting_bytes;
    struct buf last_key; /* key of the last row, without group and generation */
    struct snapshot_rows rows;
    uint64_t rows_total; /* rows beyond the head, once the group row has arrived */
    uint64_t bytes;      /* of the chunks so far */
    uint64_t began_us;
    struct store_write write;
    struct store_range range; /* reads the head rows */
    struct omap head;         /* head rows read so far */

    enum snapshot_type unsaid; /* message that could not be sent and needs a retry, or 0 */
    uint64_t heard_us;         /* when the sender last sent a message or began to owe one */
    uint64_t said_us;          /* when the last message was sent to the sender */
};

struct snapshots_group {
    struct replica *replica;     /* NULL if the group is not on this node */
    struct receiving *receiving; /* current incoming transfer, or NULL */
    uint32_t generation_last;    /* highest generation given to an incoming transfer */
};

struct snapshots {
    struct env *env;
    struct store *store;
    struct peers *peers;
    struct snapshots_options options;
    struct snapshots_stats stats;
    struct snapshots_group *groups; /* indexed by group number */
    size_t group_count;
    struct list sendings; /* struct sending */
    struct list takings;  /* struct taking */
    struct buf message;   /* scratch */
    struct omap taken;    /* handed out by snapshots_take */

    uint64_t paid_until_us; /* The bytes sent so far use up the rate limit until this time. */
    struct env_timer tick;
    struct env_timer rate;
    struct env_timer wake; /* causes a turn soon after wake_us */
    uint64_t wake_us;
    struct spool spool;
    unsigned share; /* of the time, which copies are sure of (base/yield.h) */
    bool is_stopped;
    bool is_full;
    /*
     * Startup drops leftover generations whose numbers will be used again. Those drops are complete
     * once the first sync has ended, so nothing is staged before then.
     */
    bool is_settling;
    bool is_settled;
};

/* Returns NULL if the group is not on this node. */
struct snapshots_group *snapshots_group(struct snapshots *s, uint16_t group);
/* Sends any message except a CHUNK. Returns false if the peer is disconnected or its queue full. */
bool snapshots_say(struct snapshots *s, const struct snapshot_message *m);
/* Starts the timer, which checks on all transfers for as long as there are any. */
void snapshots_watch(struct snapshots *s);
static inline bool snapshots_is_over(struct snapshots *s, uint64_t since_us, uint64_t ms)
{
    return env_now_us(s->env) - since_us >= ms * MS_US;
}

static inline bool snapshots_is_non_voting(const struct snapshots *s, uint64_t receiver)
{
    return s->options.is_non_voting != NULL &&
           s->options.is_non_voting(s->options.owner, replica_node(receiver));
}

static inline uint64_t snapshots_silence_ms(const struct snapshots *s)
{
    return env_patience_ms(s->env, SNAPSHOT_SILENCE_MS, SNAPSHOT_SILENCE_TRIPS);
}

/* ---- sending --------------------------------------------------------------------------------- */

void sending_start(struct snapshots *s, uint16_t group, struct replica *r, uint64_t receiver);
/* Repeats the offer when Raft asks for a snapshot again in state STAGED. */
void sending_ask(struct sending *x);
/* Handles a message from the receiver of this transfer. */
void sending_receive(struct sending *x, const struct snapshot_message *m);
/* Returns how many bytes may be unacknowledged on the link to the receiver. */
uint64_t sending_window_bytes(const struct sending *x);
/* Returns how much longer than on loopback the answer to a message that is sent now may take. */
uint64_t sending_delay_ms(const struct sending *x);
/* Sends chunks, as far as the windows and the rate limit allow. */
void snapshots_pump(struct snapshots *s);
/* Handles a timer tick. It may free x. */
void sending_tick(struct sending *x);
/* Ends the transfer and delays the next offer to its receiver by pause_ms. It may free x. */
void sending_end(struct sending *x, bool tells, uint32_t pause_ms);
/* Frees x without sending anything. A read may be outstanding only if env is dead. */
void sending_destroy(struct sending *x);

/* ---- catching up ----------------------------------------------------------------------------- */

/*
 * Pins the entries that the group's transfers need, and holds its writes if one of them asks for
 * that. A transfer whose base is not known yet pins from index 0.
 */
void catch_up_tell_replica(struct sending *x);
/* Spools and sends the backlog. It may free x. */
void catch_up_flush(struct sending *x);
/* Returns the share of the time that copies need among clients. */
unsigned catch_up_share(const struct snapshots *s);

/* ---- receiving ------------------------------------------------------------------------------- */

/* Handles an OFFER to the local replica. The caller has verified the sender. */
void receiving_offered(struct snapshots *s, const struct snapshot_message *m);
/* Handles a message from this transfer's sender. A MALFORMED chunk ends the transfer. */
MUST_CHECK enum status receiving_receive(struct receiving *t,
                                         const struct snapshot_message *m,
                                         struct bytes bytes);
/* Continues once the received rows are durable. It must not free any transfer. */
void receiving_synced(struct receiving *t);
void receiving_tick(struct receiving *t);
void receiving_end(struct receiving *t, bool tells);
/* Frees the transfer without dropping its rows, as when they have become the group's state. */
void receiving_forget(struct receiving *t);
void receiving_destroy(struct receiving *t);

#endif
