/*
 * CLIENT TRACKING tells a client when keys that it may have cached change. A tracker is that part
 * of a connection.
 */
#ifndef NOTIFY_TRACKING_H
#define NOTIFY_TRACKING_H

#include "messaging/notify/notify.h"

enum tracking_mode {
    TRACKING_ON = 1u << 0,
    TRACKING_BCAST = 1u << 1,
    TRACKING_OPTIN = 1u << 2,
    TRACKING_OPTOUT = 1u << 3,
    TRACKING_NOLOOP = 1u << 4,
    TRACKING_CACHING = 1u << 5, /* CLIENT CACHING has reversed OPTIN or OPTOUT for one command. */
    TRACKING_BROKEN = 1u << 6,  /* An invalidation has found the target of REDIRECT gone. */
};

/* The pointers are borrowed until tracker_destroy. */
struct tracked_client {
    uint64_t id;
    struct subscriber *subscriber;
    const uint8_t *resp;
};

/* A connection has one from when it first tracks, or is named by REDIRECT, until it closes. */
struct tracker {
    struct tracked_client client;
    unsigned mode;        /* 0 while tracking is off */
    uint64_t redirect_id; /* 0 without REDIRECT */
    struct list prefixes; /* struct prefix, sorted */
    size_t prefix_count;
    /* private */
    struct notify *notify;
    struct list link;  /* in tracking.active while tracking is on */
    struct list marks; /* struct mark */
    struct list fresh; /* struct mark whose first read is not answered, in the order of the reads */
    uint64_t marks_from; /* The marks of earlier reads are void. */
    uint64_t read_last;  /* Invalidations wait until this read is answered (NOTIFY-5). */
    uint64_t read_ended;
    uint32_t writer; /* 0 until it first has NOLOOP */
    struct buf held; /* those invalidations */
};

struct prefix {
    struct list link; /* in tracker.prefixes */
    struct bytes name;
    /* private */
    struct list all_link;
    struct list due_link; /* in tracking.due while it has keys */
    struct tracker *tracker;
    struct buf keys; /* bulk strings that are sent together at the end of the turn */
    size_t key_count;
};

struct tracker *tracker_create(struct notify *n, const struct tracked_client *client);
/* Both accept NULL. */
void tracker_destroy(struct tracker *t);
void tracker_stop(struct tracker *t);
/* Turns tracking on or changes its options. A target on this node must have a tracker. */
void tracker_start(struct tracker *t, unsigned mode, uint64_t redirect_id);

static inline bool tracker_has(const struct tracker *t, unsigned mode)
{
    return t != NULL && (t->mode & mode) != 0;
}

static inline size_t tracker_held_bytes(const struct tracker *t)
{
    return t != NULL ? t->held.size : 0;
}

/* Returns whether the limits allow that many more prefixes. */
bool tracker_has_room(const struct tracker *t, size_t count);
/* Returns whether they also fit into the share of a small node, however long they are (MEM-7). */
bool tracker_has_memory(const struct tracker *t, size_t count);
/* Copies the name. Nothing happens if the tracker has that prefix already. */
void tracker_add_prefix(struct tracker *t, struct bytes name);

/* Returns whether the client should start no more reads, because marks are owed. Accepts NULL. */
bool tracker_must_wait(const struct tracker *t);
/* Announces a read before it starts, and returns its number, which is never 0. */
uint64_t tracker_begin_read(struct tracker *t);
/* Remembers a key of the latest read. */
void tracker_mark(struct tracker *t, struct bytes key);
/* Call this before a read starts whose keys will be known only from its reply. */
void tracker_expect_late_marks(struct tracker *t);
/* Remembers a key of such a read, or invalidates it if it may have changed since that began. */
void tracker_mark_late(struct tracker *t, uint64_t read, struct bytes key);
/* Invalidates everything, after the replies to the reads that have begun. */
void tracker_invalidate_all(struct tracker *t);
/*
 * Says that the reply to a read is in the output. Reads end in order. If `index` is not 0, the
 * read's keys are in one group, and it has seen all entries up to that one.
 */
void tracker_end_read(struct tracker *t, uint64_t number, uint64_t index);

/*
 * Say that the reply to the client's own write is in the output, and that the earlier reads have
 * ended. Each of the `keys` follows its size, as buf_append_sized writes it. Both accept NULL.
 */
void tracker_wrote(struct tracker *t, struct bytes keys);
void tracker_wrote_all(struct tracker *t);

/* Gives a target an invalidation from another node: `count` bulk strings, or 0 for all keys. */
void tracker_receive(struct tracker *to, struct bytes keys, size_t count);
/* Breaks the redirects to the clients with these ids, without waiting for an invalidation. */
void tracking_break_redirects(struct notify *n, uint64_t first_id, uint64_t last_id);

/* Returns the number by which the tracker's writes are known for NOLOOP, or 0 for none. */
uint32_t tracker_writer(const struct tracker *t);
void tracking_note_write(struct notify *n, uint32_t writer, uint64_t origin);

struct tracking_counts {
    uint64_t clients;
    uint64_t marks;
    uint64_t prefixes;
    uint64_t keys;
};
struct tracking_counts tracking_counts(const struct notify *n);

#endif
