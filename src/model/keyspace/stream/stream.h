/*
 * A stream is one sorted tree, whose last items are the entries in the order of their ids. Those
 * before them belong to its consumer groups (group.h). The counters are the tree's annex.
 *
 * Trimming only moves the border of the live entries. What is thus dropped stays in the tree,
 * unseen, until a *sweep* removes it (STREAM-2). Failures stick in the tree.
 */
#ifndef KEYSPACE_STREAM_STREAM_H
#define KEYSPACE_STREAM_STREAM_H

#include "base/codec.h"
#include "model/keyspace/tree/tree_loader.h"

struct stream_id {
    uint64_t ms;
    uint64_t sequence;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0}) /* No entry has this id. */
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})
#define STREAM_ID_BYTES 16u

static inline bool stream_id_is_before(struct stream_id a, struct stream_id b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.sequence < b.sequence);
}

static inline bool stream_id_equal(struct stream_id a, struct stream_id b)
{
    return a.ms == b.ms && a.sequence == b.sequence;
}

/* These return false if the id has wrapped around. */
static inline bool stream_id_increment(struct stream_id *id)
{
    return ++id->sequence != 0 || ++id->ms != 0;
}

static inline bool stream_id_decrement(struct stream_id *id)
{
    return id->sequence-- != 0 || id->ms-- != 0;
}

/* The bytes of ids sort like the ids. */
void stream_id_encode(struct encoder *e, struct stream_id id);
struct stream_id stream_id_decode(struct decoder *d);

/* This much is known of a stream without its pages. */
struct stream_summary {
    uint64_t length;
    uint64_t added;               /* entries in the stream's whole life */
    struct stream_id last;        /* The next entry must have a higher id (STREAM-1). */
    struct stream_id top;         /* of the last entry; STREAM_ID_MIN if there is none */
    struct stream_id max_deleted; /* Trimming does not raise it. */
    /* private */
    uint64_t serial;  /* the number that was last given to a group or consumer */
    uint64_t trimmed; /* dropped entries, which precede the live ones */
    uint64_t dropped; /* groups and consumers whose items are not swept yet */
    uint8_t era;      /* It is part of the entries' keys; see stream_set_last. */
    bool needs_chore;
};

#define STREAM_SUMMARY_BYTES 90u

/* Returns false unless the object is a stream with a sound row. */
bool stream_summary(const struct object *object, struct stream_summary *out_summary);

struct stream {
    struct tree *tree;
    struct stream_summary summary;
    bool exists; /* Setting this creates an empty stream. */
    /* private */
    uint8_t annex[STREAM_SUMMARY_BYTES];
};

/* Borrows a tree that has just been opened. */
void stream_open(struct stream *s, struct tree *t);
/* Sweeps a little if anything has changed, and readies the tree for tree_save. This may fail it. */
void stream_seal(struct stream *s);
/* Returns true if commands have left the sweeping of this object, of any type, to a chore. */
bool stream_needs_chore(const struct object *object);
/* Does one round of that chore. */
void stream_sweep(struct tree *t);

/* ---- entries --------------------------------------------------------------------------------- */

/* The body of an entry is the number of its strings, and then fields and values by turns. */
void stream_body_begin(struct buf *body, uint64_t string_count);
void stream_body_add(struct stream *s, struct buf *body, struct bytes string);
/* Returns how many bytes that number, or the size of a string, takes in a body. */
size_t stream_size_bytes(uint64_t size);

struct stream_entry {
    struct stream_id id;
    uint32_t string_count;
    struct decoder strings; /* borrows like an item of the tree */
};

struct bytes stream_entry_string(struct stream_entry *entry);

#define STREAM_STRING_EXTRA_BYTES 16u /* A string takes at most this much more in a reply. */

static inline uint64_t stream_entry_bytes(const struct stream_entry *entry)
{
    return entry->strings.rest.size + (uint64_t)entry->string_count * STREAM_STRING_EXTRA_BYTES;
}

static inline bool stream_body_fits(uint64_t size, uint64_t string_count)
{
    return size + string_count * STREAM_STRING_EXTRA_BYTES <= LIMIT_STREAM_ENTRY_BYTES;
}

/* The id must be above summary.last. The loader is NULL unless one is filling the tree. */
void stream_append(struct stream *s,
                   struct stream_id id,
                   struct bytes body,
                   struct tree_loader *loader);
/* The id must not be below summary.top. */
void stream_set_last(struct stream *s, struct stream_id id);

/* An entry's *index* is the number of entries before it. */
uint64_t stream_count_before(struct stream *s, struct stream_id id);
uint64_t stream_count_through(struct stream *s, struct stream_id id);
/* These work like tree_range and tree_next. */
void stream_range(struct stream *s, uint64_t index, uint64_t count, enum tree_direction direction);
bool stream_next(struct stream *s, struct stream_entry *out_entry);
/* These return false if there is no such entry. */
bool stream_at(struct stream *s, uint64_t index, struct stream_entry *out_entry);
bool stream_find(struct stream *s, struct stream_id id, struct stream_entry *out_entry);
bool stream_delete(struct stream *s, struct stream_id id);
/* Returns STREAM_ID_MIN for an empty stream. */
struct stream_id stream_first_id(struct stream *s);

/* Drops the oldest entries, in constant time. */
void stream_trim(struct stream *s, uint64_t count);

#endif
