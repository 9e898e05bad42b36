/* The files of src/notify share these structures and functions. */
#ifndef NOTIFY_NOTIFY_INTERNAL_H
#define NOTIFY_NOTIFY_INTERNAL_H

#include "base/limits.h"
#include "notify/tracking.h"
#include "store/omap.h"

/* Buffers that have grown larger than this are freed after use. */
#define NOTIFY_BYTES_KEPT (4u * KIB)
/* Work is counted in the steps of src/pubsub. A turn starts nothing more after this many. */
#define NOTIFY_TURN_STEPS 2000000u
/* Finding, adding or removing a mark takes about this many. */
#define NOTIFY_MARK_STEPS 200u

/*
 * The first listener waits for at most this many rounds of NOTIFY_HASTE_MS until the followers here
 * have caught up. That only spares it the changes from just before it came.
 */
#define NOTIFY_WARM_ROUNDS 10u

struct listener;
struct writer;

/* A feed brings the changes of one group to this node. */
struct feed {
    bool is_here;
    uint32_t stalled_ticks;
    /* These fields serve a group with a replica here. */
    bool is_watched;
    struct changes changes;     /* of this turn */
    uint64_t applied;           /* at the last tick */
    struct listener *listeners; /* other nodes, at [number - 1]; NULL until the first */
    uint32_t listener_count;
    /* These serve any other group. */
    uint32_t source; /* the node that has been asked, or 0 */
    uint32_t attempt;
    uint64_t token;  /* names that request */
    bool is_started; /* The source has answered. */
};

struct tracking {
    struct omap trackers; /* by client id */
    struct list active;   /* struct tracker */
    uint64_t active_count;
    uint64_t read_last;
    struct omap marks;        /* by key and client id */
    struct list marks_by_age; /* struct mark, least recently read first */
    struct list void_marks;
    uint64_t mark_key_bytes;
    struct list prefixes; /* struct prefix */
    uint64_t prefix_count;
    struct list due;        /* struct prefix */
    struct writer *writers; /* NULL until a client with NOLOOP writes */
    struct buf name;        /* scratch for a key of `marks` */
    struct buf keys;        /* scratch for the keys of an invalidation */
    struct buf frame;       /* scratch for a push */
};

struct notify {
    struct notify_options options;
    struct tracking tracking;
    struct changes queue; /* of all groups, for this node's clients */
    struct buf channel;   /* scratch */
    uint64_t steps;       /* of this turn */
    uint64_t token_last;
    uint32_t listener_count; /* over all feeds */
    uint32_t node_last;      /* the highest number of a node that has listened */
    uint32_t asked_ticks;    /* A client has asked, so the feeds stay for this many more ticks. */
    uint32_t warm_rounds;    /* The replicas here may take this many more rounds to catch up. */
    bool is_wanted;          /* A client of this node listens, or has asked to. */
    bool is_active;          /* That is so, or another node listens. */
    bool is_ready;
    bool is_ticking;
    bool is_hasting;
    bool is_stopped;
    struct env_timer tick;
    struct env_timer haste;
    struct env_timer again; /* forces another turn */
    struct feed feeds[];    /* at [group - 1] */
};

/* feeds.c */
/* Starts and ends feeds as they are needed. */
void feeds_update(struct notify *n);
/* Moves the changes of the replicas here into the queue, and sends them to their listeners. */
void feeds_collect(struct notify *n);
void feeds_tick(struct notify *n);
bool feeds_are_started(const struct notify *n);
/* Returns whether a watched replica awaits a commit. With must_ask, each such replica asks. */
bool feeds_await_commit(struct notify *n, bool must_ask);

/* notify.c */
/* Returns whether this node's clients have a use for changes. */
bool notify_has_audience(const struct notify *n);

/* trackers.c */
void tracking_init(struct tracking *k, uint64_t hash_seed);
void tracking_deinit(struct tracking *k);
struct tracker *tracker_find(const struct tracking *k, uint64_t id);
/* Invalidates `count` keys, which are bulk strings. A count of 0 stands for all keys. */
void tracker_invalidate(struct tracker *t, struct bytes keys, size_t count);
void tracking_invalidate_all(struct notify *n);
void tracking_change(struct notify *n, const struct key_change *change);

/* marks.c */
/* `writer` is that of the client that has made the change, or 0. */
void marks_change(struct notify *n, const struct key_change *change, uint32_t writer);
void marks_end_read(struct tracker *t, uint64_t number, uint64_t index);
/* Makes all marks of the tracker void. */
void marks_forget(struct tracker *t);
/* Frees a bounded number of void marks. */
void marks_sweep(struct notify *n);

/* prefixes.c */
void prefixes_change(struct notify *n, struct bytes key, uint32_t writer);
void prefixes_send(struct notify *n);
void prefixes_forget(struct tracker *t);

static inline bool tracker_is_writer(const struct tracker *t, uint32_t writer)
{
    return writer != 0 && tracker_writer(t) == writer;
}

#endif
