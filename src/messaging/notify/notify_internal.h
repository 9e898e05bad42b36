/* The files of src/messaging/notify share these structures and functions. */
#ifndef NOTIFY_NOTIFY_INTERNAL_H
#define NOTIFY_NOTIFY_INTERNAL_H

#include "base/omap.h"
#include "messaging/notify/tracking.h"
#include "replication/peer/channel.h"

/* Buffers that have grown larger than this are freed after use. */
#define NOTIFY_BYTES_KEPT (4u * KIB)
/* Work is counted in the steps of src/messaging/pubsub. A turn starts nothing more after this many.
 */
#define NOTIFY_TURN_STEPS 2000000u
/* Finding or removing a mark takes about this many. */
#define NOTIFY_MARK_STEPS 200u

/*
 * The first listener waits for at most this many rounds of NOTIFY_POLL_MS until the followers here
 * have caught up. That only spares it the changes from just before it came.
 */
#define NOTIFY_WARM_ROUNDS 10u

/* Two sources are on other nodes, so that a feed outlasts the loss of one (NOTIFY-6). */
#define FEED_SOURCES 3u
/* This one is the replica here, while it takes over from those or hands over to them. */
#define FEED_SOURCE_HERE 2u

struct listener;
struct writer;

/* This names a change by its entry and its number in that, which are the same on all replicas. */
struct change_place {
    uint64_t index;
    uint64_t number;
};

/* A source is a replica that has been asked for its changes. */
struct source {
    uint32_t node;  /* 0 if nobody has been asked */
    uint64_t token; /* names that request */
    uint32_t unanswered_ticks;
    bool is_started;   /* It has answered. */
    bool has_progress; /* It says how far it has come. Otherwise it is the only source. */
    uint64_t from;     /* It sends all changes of the entries after this one. */
    uint64_t applied;  /* It has sent those of the entries up to this one. */
    struct change_place last;
    struct changes held; /* These wait until the feed is complete up to `from`. */
};

/* A feed brings the changes of one group to this node. */
struct feed {
    bool is_here;
    uint32_t stalled_ticks;
    /* These fields serve a group with a replica here. */
    bool is_watched;
    uint64_t steps;             /* at the last tick */
    struct changes changes;     /* of this turn */
    uint64_t applied;           /* at the last tick */
    struct listener *listeners; /* other nodes, at [number - 1]; NULL until the first */
    uint32_t listener_count;
    bool is_merged; /* It is one source among others, because it is new, lags or may leave. */
    uint32_t behind_ticks; /* It counts as lagging for so many more ticks. */
    /* These serve any other group. */
    struct source sources[FEED_SOURCES];
    uint32_t attempt;
    uint32_t failures; /* attempts to find a second source since the last tick */
    bool is_started;   /* The changes of some source are passed on. */
    bool is_newborn;   /* It is not started, and misses nothing if a source has all from entry 0. */
    bool has_lost_early; /* Not all could be held that came before the slot table had the group. */
    uint64_t complete;   /* The changes of the entries up to this one have been passed on. */
    struct change_place last; /* the last change that has been passed on */
};

struct tracking {
    struct omap trackers; /* by client id */
    struct list active;   /* struct tracker */
    uint64_t active_count;
    uint64_t read_last;
    uint32_t writer_last;
    struct omap marks;        /* by key and client id */
    struct list marks_by_age; /* struct mark, least recently read first */
    struct list void_marks;
    uint64_t mark_key_bytes;
    uint64_t marked_keys;   /* different ones */
    uint64_t marking_steps; /* since the last marks_catch_up */
    struct buf owed;        /* the marks for which there were no steps left, oldest first */
    size_t owed_at;         /* The bytes before this are done. */
    struct list prefixes;   /* struct prefix */
    uint64_t prefix_count;
    uint64_t prefix_bytes;  /* their memory */
    struct list due;        /* struct prefix */
    struct writer *writers; /* NULL until a client with NOLOOP writes */
    struct stamp *stamps;   /* by the hash of a key; NULL until late marks are expected */
    struct omap told;       /* the invalidations that own_writes.c has sent in this turn */
    struct buf name;        /* scratch for a key of `marks` */
    struct buf keys;        /* scratch for the keys of an invalidation */
    struct buf frame;       /* scratch for a push */
};

struct notify {
    struct notify_options options;
    struct tracking tracking;
    struct notify_reader *reader;
    struct changes queue; /* of all groups, for this node's clients */
    /* So much of the queue has waited for owed marks. It goes before further tracked reads. */
    size_t delayed_bytes;
    struct buf topic; /* scratch */
    uint64_t steps;   /* of this turn */
    uint64_t token_last;
    uint32_t listener_count; /* over all feeds */
    uint32_t asked_ticks;    /* A client has asked, so the feeds stay for this many more ticks. */
    uint32_t warm_rounds;    /* The replicas here may take this many more rounds to catch up. */
    bool is_wanted;          /* A client of this node listens, or has asked to. */
    bool is_active;          /* That is so, or another node listens. */
    bool is_ready;
    bool is_stopped;
    struct env_timer tick;
    struct env_timer poll_timer;
    struct env_timer again; /* forces another turn */
    struct channel channel; /* Its gaps are not used, because each listener has its own. */
    struct feed feeds[];    /* at [group - 1] */
};

/* feeds.c */
extern const struct channel_protocol feeds_protocol;
extern const struct channel_protocol feeds_znodes_protocol;
/* Starts and ends feeds as they are needed. */
void feeds_update(struct notify *n);
/* Moves the changes of the replicas here into the queue, and sends them to their listeners. */
void feeds_collect(struct notify *n);
void feeds_tick(struct notify *n);
bool feeds_are_started(const struct notify *n);
/* Returns whether a watched replica awaits a commit. With must_ask, each such replica asks. */
bool feeds_await_commit(struct notify *n, bool must_ask);

/* merge.c */
/* Notes what a source with progress has sent. Returns false if too much of it is held. */
MUST_CHECK bool merge_add(struct source *s, uint64_t from, uint64_t applied, struct bytes records);
/* Returns whether the source has all the changes that the feed has not passed on yet. */
bool merge_continues(const struct feed *f, const struct source *s);
/* Moves the new changes of all sources into the queue, or a gap if no source continues the feed. */
void merge_sources(struct feed *f, struct changes *queue);

/* notify.c */
/* Returns whether this node's clients have a use for changes. */
bool notify_has_audience(const struct notify *n);

/* trackers.c */
void tracking_init(struct tracking *k, const struct notify_options *options);
void tracking_deinit(struct tracking *k);
struct tracker *tracker_find(const struct tracking *k, uint64_t id);
/* Invalidates `count` keys, which are bulk strings. A count of 0 stands for all keys. */
void tracker_invalidate(struct tracker *t, struct bytes keys, size_t count);
/* Does the same without waiting for the reads that are under way. */
void tracker_transmit(struct tracker *t, struct bytes keys, size_t count);
void tracking_invalidate_all(struct notify *n);
void tracking_change(struct notify *n, const struct key_change *change);

/* marks.c */
/* `writer` is that of the client that has made the change, or 0. */
void marks_change(struct notify *n, const struct key_change *change, uint32_t writer);
void marks_end_read(struct tracker *t, uint64_t number, uint64_t index);
/* Returns whether the tracker had a mark, which goes unless a read under way needs it. */
bool marks_take(struct tracker *t, struct bytes key);
/* Makes all marks of the tracker void. */
void marks_forget(struct tracker *t);
/* Makes some owed marks and frees some void ones. Returns false if any are left. */
bool marks_catch_up(struct notify *n);

/* own_writes.c */
/* Returns whether an invalidation of the key would only repeat one of this turn. */
bool tracker_was_told(struct tracker *t, struct bytes key);

/* prefixes.c */
bool prefix_matches(const struct prefix *p, struct bytes key);
void prefixes_change(struct notify *n, struct bytes key, uint32_t writer);
void prefixes_send(struct notify *n);
void prefixes_forget(struct tracker *t);

static inline bool tracker_is_writer(const struct tracker *t, uint32_t writer)
{
    return writer != 0 && tracker_writer(t) == writer;
}

#endif
