/*
 * A load fills an empty cluster that is closed to other clients. Each group has a state for it, in
 * its group row. The metadata group decides, and the others follow it (LOAD-3):
 *
 *   CLOSING ─┬─► LOADING ─┬─► ENDING ───► ENDED
 *            │            └─► ABORTING ─► ABORTED
 *            └─► REFUSING ──────────────► ABORTED
 *
 * A cluster that *awaits* a restore shuts clients out in ABORTED too, and hands that on from load
 * to load until one has ENDED. A load of the id LOAD_ID_AWAITED begins or ends the wait: it only
 * proves the cluster empty, and always goes through REFUSING (LOAD-12).
 *
 * A *flush*, the load of the id LOAD_ID_FLUSH, goes the same way. But groups close for it whatever
 * they hold, so its abort empties the cluster (LOAD-13). If that abort is *held*, the cluster then
 * awaits the next load, but does not hand the wait on (LOAD-15).
 *
 * A load that *takes deltas* goes from moment to moment of another cluster while it is LOADING.
 * Once it serves reads, it is a *standby*. Each attempt at a delta has these stages (STANDBY-2):
 *
 *   the metadata group   STAGING ─► HOLDING ─────────────────────────► IDLE
 *   the others           STAGING ─► DRAINING ─► HOLDING ─► APPLYING ─► IDLE
 *
 * A *demotion* is a load that makes a standby of a cluster with its data. Groups close for it in
 * the stage DRAINING of a first, empty delta. Until a second one gives it a moment of its new
 * source, it can be undone by ENDING, also from CLOSING (SWITCH-1).
 *
 * The bytes are in docs/internals/disk-format.md.
 */
#ifndef FORMAT_LOADING_H
#define FORMAT_LOADING_H

#include "base/codec.h"
#include "model/data/row.h"
#include "model/evict/settings.h"

#define LOAD_ID_BYTES_MAX 64u
/* Tokens must stay exact in a double, and the time must fit the expiry of a field. */
#define LOAD_FLOOR_MAX ((UINT64_C(1) << 53) - 1)
#define LOAD_TIME_MS_MAX ((UINT64_C(1) << 46) - 1)
/* One DOUGONG FILL has at most so many bytes and records. A larger record comes in pieces. */
#define LOAD_FILL_BYTES_MAX (4u * MIB)
#define LOAD_FILL_RECORDS_MAX 2048u
/* With this pass a node changes the users for itself, as --requirepass makes it do. */
#define LOAD_PASS_OF_NODE UINT16_MAX
#define LOAD_ID_AWAITED "awaiting-restore"
#define LOAD_ID_FLUSH "flushing-for-a-load"
#define LOAD_HAS_ENDED "ERR the load of this connection has ended"
#define LOAD_MOMENT_BYTES_MAX 128u
#define LOAD_MOMENT_BYTES_BEFORE_SWITCHOVER 64u /* the limit below that level */
#define LOAD_FLUSHES_ALL (((1u << DATABASES_STORED) - 1) & ~(1u << DATABASE_HOLDERS))
#define LOAD_DELTA_DROPPED "TRYAGAIN this delta has been dropped; begin it again"
/* Some clients know this error by its whole text. */
#define LOAD_READ_ONLY "READONLY You can't write against a read only replica."

/* These numbers are stored, so only append to them. */
enum loading_phase {
    LOAD_NONE = 0,
    LOAD_ENDED = 1,
    LOAD_ABORTED = 2,
    /* In the others, the group is closed. */
    LOAD_CLOSING = 3,
    LOAD_LOADING = 4,
    LOAD_REFUSING = 5, /* Something was written before all groups had closed. */
    LOAD_ENDING = 6,
    LOAD_ABORTING = 7,
    LOAD_PHASE_END
};

/* These numbers are stored, so only append to them. */
enum delta_stage {
    DELTA_IDLE = 0,     /* The attempt has been applied or dropped. */
    DELTA_STAGING = 1,  /* Its records are checked and put aside. */
    DELTA_DRAINING = 2, /* It is decided, and the group waits for its open votes. */
    DELTA_HOLDING = 3,  /* Reads wait. */
    DELTA_APPLYING = 4, /* All groups have held their reads, so the rows may change. */
    DELTA_STAGE_END
};

/* This is a state of the source. Only the tool knows what its name means. */
struct loading_moment {
    uint64_t time_ms;
    uint8_t size;
    uint8_t name[LOAD_MOMENT_BYTES_MAX];
};

struct loading_delta {
    uint64_t attempt; /* It rises with each that is begun, and is 0 during the full backup. */
    uint64_t decided; /* the last attempt that was decided */
    struct loading_moment moment; /* to which that has led */
    /* These four take effect if the present attempt is decided. */
    struct loading_moment next;
    uint64_t floor;
    uint32_t flushed; /* bit mask of the databases that are emptied first */
    bool will_serve;
    bool serves;
    enum delta_stage stage;
};

/* A gateway sends this to bring a group into the phase, and the group keeps it. */
struct loading_order {
    uint64_t floor;   /* The operation counter is raised to this as the group closes. */
    uint64_t time_ms; /* Group time is raised to this as the group opens. */
    uint32_t lock_delay_ms;
    uint32_t number; /* It rises with each load of the cluster, and is 0 before the first. */
    enum loading_phase phase;
    bool is_awaited; /* An abort does not let clients in. */
    bool is_held;    /* Nor does this, but it binds no later load. */
    uint8_t id_size;
    uint8_t id[LOAD_ID_BYTES_MAX];
    bool takes_deltas;
    bool is_demotion; /* Invariant: then it takes deltas. */
    struct loading_delta delta;
};

/* The changes of a delta wait in the pages of an extent in DATABASE_STAGED. */
struct loading_staged {
    struct extent changes;
    uint32_t first;  /* The pages before this one are applied and gone. */
    uint32_t offset; /* So much of that one is applied. */
    /* While the last key lacks pages, this is its extent up to the last that has come. */
    struct extent open;
    uint32_t taken; /* how many of them have come */
};

/* This says how far the records have come. It is all zeros while the group is open. */
struct loading_progress {
    /* The group has all bytes of its slots before this offset in the records, and no others. */
    uint64_t position;
    uint64_t bytes; /* that it has taken itself, without those of its parent */
    uint64_t last;  /* 1 + the database and place of the last key; 0 before the first */
    /* While that key lacks pages, these are the hash of its record and the sum of verify.h. */
    uint64_t open_hash;
    uint64_t balance;
    /* No key leads to these pages, so they count as garbage. */
    struct extent pages;  /* those that the last key has so far, in its database */
    struct extent pieces; /* the start of a large record, in database 0 */
    struct loading_staged staged;
};

struct loading_state {
    struct loading_order order;
    struct loading_progress progress;
    uint64_t locks_from_ms; /* No named lock is granted before the leader's clock shows this. */
    bool has_writes;        /* An ordinary write has run in the phase LOADING or ENDED. */
    bool has_gap;           /* The group may have lost a delta in a recovery. */
    uint64_t copied_to;     /* see view_local.copied_to */
};

/* A group answers this to LOADSTEP and LOADLOOK. */
struct loading_report {
    struct loading_state state;
    uint64_t counter; /* The operation counter is at least about this, by the group's clock. */
    uint64_t leases;  /* without ZooKeeper's sessions */
    /* The tree counts only while a restore owns it, or if it forbids the load in question. */
    uint64_t keys[DATABASES_STORED];
    struct slot_range range;
    uint8_t level;
};

/* A group answers this to LOADFACTS. */
struct loading_facts {
    uint64_t term; /* of the last entry that it has applied */
    uint64_t index;
    uint64_t bytes; /* as maxmemory counts them */
    struct evict_settings settings;
    bool is_used; /* see shard_is_used */
};

/* This is the argument of DOUGONG FILL that says where its bytes belong. */
struct loading_fill {
    uint64_t after;    /* The group must be at this position. */
    uint64_t first;    /* the offset of the bytes; none between the two are for this group */
    struct bytes open; /* the record of the object whose pages go on, or nothing */
    bool is_piece;     /* The bytes are part of one record, and not its end. */
    uint64_t attempt;  /* of the delta that they belong to, or 0 */
};

#define LOAD_PLACE_BITS 46u

static inline uint8_t loading_last_database(const struct loading_progress *p)
{
    return p->last > 0 ? (uint8_t)((p->last - 1) >> LOAD_PLACE_BITS) : 0;
}

static inline bool loading_is_closed(const struct loading_state *s)
{
    return s->order.phase >= LOAD_CLOSING;
}

static inline bool loading_awaits(const struct loading_state *s)
{
    return s->order.phase == LOAD_ABORTED && (s->order.is_awaited || s->order.is_held);
}

static inline bool loading_shuts_out(const struct loading_state *s)
{
    return loading_is_closed(s) || loading_awaits(s);
}

/* Only a restore continues another cluster, and so has a floor. */
static inline bool loading_is_restore(const struct loading_order *o)
{
    return o->floor != 0;
}

/* Other loads leave ZooKeeper's tree to its clients (LOAD-10). */
static inline bool loading_owns_tree(const struct loading_state *s)
{
    return loading_is_closed(s) && loading_is_restore(&s->order);
}

static inline bool loading_shuts_tree(const struct loading_state *s)
{
    return loading_shuts_out(s) && (loading_is_restore(&s->order) || s->order.is_awaited);
}

static inline bool loading_takes_deltas(const struct loading_state *s)
{
    return loading_is_closed(s) && s->order.takes_deltas;
}

static inline bool loading_is_standby(const struct loading_state *s)
{
    enum loading_phase phase = s->order.phase;
    return s->order.delta.serves &&
           (phase == LOAD_CLOSING || phase == LOAD_LOADING || phase == LOAD_ENDING);
}

/* Returns true for a demotion after which no other cluster may take writes yet. */
static inline bool loading_can_be_undone(const struct loading_order *o)
{
    return o->is_demotion && o->delta.moment.size == 0;
}

/* Returns true while a demoted group finishes its votes and chores, so that its rows may change. */
static inline bool loading_is_demoting(const struct loading_state *s)
{
    return s->order.is_demotion && s->order.delta.attempt == 1 &&
           s->order.delta.stage == DELTA_DRAINING;
}

static inline bool loading_has_decided_delta(const struct loading_state *s)
{
    return s->order.delta.stage > DELTA_STAGING;
}

/* LOAD-5 holds until clients read. */
static inline bool loading_keeps_expired(const struct loading_state *s)
{
    return loading_is_closed(s) && !s->order.delta.serves;
}

static inline struct bytes loading_moment_name(const struct loading_moment *m)
{
    return bytes_of(m->name, m->size);
}

/* Returns true if the cluster goes on from this phase by itself. */
static inline bool loading_is_unsettled(const struct loading_state *s)
{
    return loading_is_closed(s) && (s->order.phase != LOAD_LOADING || loading_has_decided_delta(s));
}

static inline bool loading_is_inside_object(const struct loading_state *s)
{
    return s->progress.open_hash != 0 || s->progress.pieces.count > 0;
}

/*
 * Returns the pass that commands must carry (LOAD-1). It is 0 while the group is open. Only the
 * phase LOADING has the one that connections get.
 */
static inline uint16_t loading_pass(const struct loading_state *s)
{
    if (!loading_shuts_out(s)) {
        return 0;
    }
    return (uint16_t)(2 * (s->order.number % INT16_MAX) + (s->order.phase == LOAD_LOADING ? 1 : 2));
}

/* Whoever finishes a phase or a delta writes with this, and loses it when another has done so. */
static inline uint16_t loading_settler_pass(const struct loading_state *s)
{
    if (!loading_has_decided_delta(s)) {
        return loading_pass(s);
    }
    uint64_t other = s->order.number + 1 + s->order.delta.attempt % (INT16_MAX - 1);
    return (uint16_t)(2 * (other % INT16_MAX) + 2);
}

static inline uint64_t loading_lock_delay_ms(const struct loading_state *s, uint64_t now_ms)
{
    return s->locks_from_ms > now_ms ? s->locks_from_ms - now_ms : 0;
}

static inline struct bytes loading_id(const struct loading_order *o)
{
    return bytes_of(o->id, o->id_size);
}

static inline bool loading_is_flush(const struct loading_order *o)
{
    return bytes_equal_text(loading_id(o), LOAD_ID_FLUSH);
}

/* An id is printable ASCII, because errors and INFO show it. */
bool loading_id_is_valid(struct bytes id);
/* Returns the number of keys, marks and leases. */
uint64_t loading_report_count(const struct loading_report *r);
/* Returns the number of keys in the databases that clients can select. */
uint64_t loading_report_keys(const struct loading_report *r);
/* Adds the keys, marks and leases of a report to those of the sum. */
void loading_report_add(struct loading_report *sum, const struct loading_report *r);
/* Appends the names of all kinds of things that keep the load of this order from beginning. */
void loading_report_describe(const struct loading_report *r,
                             const struct loading_order *order,
                             bool has_functions,
                             struct buf *out);

/* Each decoder fails for bytes that its encoder cannot have written. */
void loading_order_append(struct buf *out, const struct loading_order *o);
void loading_order_decode(struct decoder *d, struct loading_order *out);
void loading_state_append(struct buf *out, const struct loading_state *s);
void loading_state_decode(struct decoder *d, struct loading_state *out);
void loading_report_append(struct buf *out, const struct loading_report *r);
void loading_report_decode(struct decoder *d, struct loading_report *out);
void loading_facts_append(struct buf *out, const struct loading_facts *f);
void loading_facts_decode(struct decoder *d, struct loading_facts *out);
void loading_fill_append(struct buf *out, const struct loading_fill *f);
void loading_fill_decode(struct decoder *d, struct loading_fill *out);

#endif
