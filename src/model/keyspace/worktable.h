/*
 * A worktable holds copies of elements in memory while one command sorts or combines them. All its
 * work is done in steps, and bounded by LIMIT_WORKTABLE_ELEMENTS and LIMIT_WORKTABLE_BYTES.
 *
 * It belongs to a tree, usually the one that gets the result, and its failures stick there: those
 * of pages.h, and TOO_MUCH_WORK beyond a limit. Results mean nothing after one.
 */
#ifndef KEYSPACE_WORKTABLE_H
#define KEYSPACE_WORKTABLE_H

#include "model/keyspace/tree/tree.h"

struct element {
    const uint8_t *data; /* the name, followed by the value */
    uint32_t name_bytes;
    uint32_t value_bytes;
    uint32_t place; /* the hash of the name, if the element was added by worktable_put */
    uint32_t round; /* free for the caller, like the score; both start as 0 */
    double score;
};

static inline struct bytes element_name(const struct element *e)
{
    return bytes_of(e->data, e->name_bytes);
}

static inline struct bytes element_value(const struct element *e)
{
    return bytes_of(e->data + e->name_bytes, e->value_bytes);
}

/* Elements are sorted by such a number first, because comparing it needs no look at their bytes. */
struct worktable_row {
    uint64_t order;
    struct element *element;
};

struct worktable {
    struct tree *tree;
    uint32_t count;
    size_t longest; /* size of the largest name or value that the table has held */
    uint32_t seed;  /* of the places; it may be replaced while the table is empty */
    /* private */
    uint32_t capacity;
    uint32_t added;
    uint64_t passed; /* what counts towards the limits */
    uint64_t passed_bytes;
    uint64_t held_bytes;
    struct element *elements;
    struct worktable_row *rows; /* the current order */
    uint32_t *index;            /* for each bucket 0, or 1 + a position in `elements` */
    uint32_t index_mask;
    struct worktable_chunk *chunks; /* the bytes of the elements */
};

/* Makes room for up to `capacity` elements. `seed` must be random, but the same on all replicas. */
void worktable_init(struct worktable *w, struct tree *t, uint64_t capacity, uint64_t seed);
/* This may pause, so call it before the tree's status is checked and the tree is saved. */
void worktable_deinit(struct worktable *w);

/* Counts an element of this size towards the limits. Returns false after any failure. */
bool worktable_pass(struct worktable *w, size_t size);

/*
 * The following calls count what they are given, and return NULL after a failure. A table is filled
 * either by worktable_add, which keeps repeated names, or by worktable_put.
 */
struct element *worktable_add(struct worktable *w, struct bytes name, struct bytes value);
/* Returns the element with this name. If there is none it is added, which `count` shows. */
struct element *worktable_put(struct worktable *w, struct bytes name, struct bytes value);
/* Returns an element that worktable_put has added, even a dropped one, or NULL. */
struct element *worktable_find(struct worktable *w, struct bytes name);

/* Elements are in the order of their addition until they are sorted. */
static inline struct element *worktable_at(const struct worktable *w, uint32_t i)
{
    enum {
        AHEAD = 8
    };
    if (w->count - i > 2 * AHEAD) { /* A pass in sorted order would miss the cache at each step. */
        __builtin_prefetch(w->rows[i + 2 * AHEAD].element);
        __builtin_prefetch(w->rows[i + AHEAD].element->data);
    }
    return w->rows[i].element;
}

/* Drops the elements whose round is another. */
void worktable_keep(struct worktable *w, uint32_t round);

typedef uint64_t (*worktable_order_fn)(const struct element *e);
typedef struct bytes (*worktable_text_fn)(const struct element *e);
/* Sorts by `order` and then by `text`, which may be NULL. Equal elements keep their order. */
void worktable_sort(struct worktable *w, worktable_order_fn order, worktable_text_fn text);
/* Sorts by score, which is never NaN, and then by name. That is the order of a sorted set. */
void worktable_sort_by_score(struct worktable *w);
/* Sorts by place, and gives the tree the seed of the places. That is the order of a large hash. */
void worktable_sort_by_place(struct worktable *w);
void worktable_reverse(struct worktable *w);

#endif
