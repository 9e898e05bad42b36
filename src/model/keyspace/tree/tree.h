/*
 * A counted B+tree holds the elements of a collection. Each link says how many elements lie below
 * it, so an element is found by its rank. In a sorted tree it is also found by its key.
 *
 * The root is part of the object's row. While the root is the only leaf the object is *packed* and
 * has no pages. Every other block is a page.
 *
 * Changes stay in the handle until tree_save. Failures stick as described in pages.h: check
 * tree_status before a result is used or the tree is saved.
 */
#ifndef KEYSPACE_TREE_H
#define KEYSPACE_TREE_H

#include "model/keyspace/pages.h"
#include "model/keyspace/tree/block.h"

/* No tree gets this high with 2^32 pages, even if all keys have the maximum size. */
#define TREE_HEIGHT_MAX 12u
/* A read has only this many leaves of a range cached. The others just pass through memory. */
#define TREE_CACHED_LEAVES 256u
#define TREE_ANNEX_BYTES_MAX 2400u

/* A path from the root to a leaf has one stop at each height. */
struct tree_stop {
    struct bytes block; /* empty if no block is loaded */
    struct blob *blob;  /* holds the block; NULL for a root that is borrowed from the view */
    uint32_t page;
    uint32_t at; /* the item that the path takes */
};

enum tree_direction {
    TREE_FORWARD,
    TREE_BACKWARD,
};

/* While a hash with expiring fields is open, hash.c keeps these counts of its fields. */
struct tree_fields {
    uint64_t hidden;
    uint64_t timed;  /* This command has given them an expiry. */
    uint64_t purged; /* They were hidden, and this command has removed them. */
};

struct tree {
    enum object_type type;
    struct field_expiries expiries; /* Its times are up to date only after hash_settle. */
    struct tree_fields fields;
    uint64_t expires_ms;
    uint64_t count; /* number of items; 0 if the key is absent */
    uint32_t seed;  /* stored for the type, which may derive its keys from it */
    uint64_t rank;  /* rank of the item that tree_next has returned last */
    struct pages pages;
    /* The type stores these bytes in the row. A tree with an annex exists even without items. */
    struct bytes annex;
    bool is_changed;
    /* private */
    struct blob *annex_copy;
    bool is_sized;       /* item_bytes is known, and the level allows to store it. */
    uint64_t item_bytes; /* It is exact unless an earlier level has estimated it (EVICT-2). */
    uint32_t free_page;  /* first of the chain of unused pages */
    unsigned height;     /* The root is path[height]. */
    struct tree_stop path[TREE_HEIGHT_MAX];
    bool has_leaf_rank;
    uint64_t leaf_rank; /* rank of the first item of the path's leaf */
    struct {
        enum tree_direction direction;
        uint64_t left;   /* items still to return */
        uint32_t leaves; /* leaves entered so far */
    } range;
};

/*
 * Opens the object that view_get returned for the key. For an absent key, pass an object that has
 * nothing but a type. The key and the object's value are borrowed until tree_close.
 */
void tree_open(struct tree *t, struct view *view, struct bytes key, const struct object *object);
/* Opens an empty tree that, if it is saved, replaces whatever the key holds. */
void tree_open_new(struct tree *t, struct view *view, struct bytes key, enum object_type type);
void tree_close(struct tree *t);
static inline enum status tree_status(const struct tree *t)
{
    return t->pages.status;
}
static inline bool tree_is_good(const struct tree *t)
{
    return tree_status(t) == STATUS_OK;
}
/* Returns true for a large collection of an earlier level whose row has no size yet. */
bool tree_lacks_size(const struct object *object);
/* Returns the nearest size that object.item_bytes can hold and does not take for unknown. */
static inline uint64_t tree_storable_bytes(uint64_t bytes)
{
    if (bytes > OBJECT_ITEM_BYTES_MAX) {
        return OBJECT_ITEM_BYTES_MAX;
    }
    return bytes > 0 ? bytes : 1;
}
static inline uint64_t tree_mean_item_bytes(const struct tree *t)
{
    return t->count > 0 ? t->item_bytes / t->count : 0;
}
/* Returns the annex without opening the tree. It is empty if the row is damaged. */
struct bytes tree_annex_of(const struct object *object);
/* Borrows the annex until tree_save. From now on the tree borrows nothing from the view. */
void tree_set_annex(struct tree *t, struct bytes annex);
/* Works like tree_set_annex, but keeps a copy. */
void tree_copy_annex(struct tree *t, struct bytes annex);
/* Writes the changes, if any. It deletes the key if no element is left. The status must be OK. */
void tree_save(struct tree *t);

/* Opens an empty tree for the key of t. tree_adopt then closes t and puts that tree in its place.
 */
void tree_open_successor(const struct tree *t, struct tree *out_successor);
void tree_adopt(struct tree *t, struct tree *successor);

/* Chooses the `count` items from `rank` on, all of which must exist, for tree_next to return. */
void tree_range(struct tree *t, uint64_t rank, uint64_t count, enum tree_direction direction);
/*
 * Returns false at the end of the range or after a failure. The item is borrowed until the next
 * call on the tree. Any call other than this one and tree_hold ends the range.
 */
bool tree_next(struct tree *t, struct item *out_item);
/* Announces that the range will be read to its end, so that a gateway fetches its pages together.
 */
void tree_expect_range(struct tree *t);
/* Returns how many items of the range are still to come. */
static inline uint64_t tree_left(const struct tree *t)
{
    return t->range.left;
}
/* Returns a reference, or NULL, that keeps the last item valid until it is dropped or t is saved.
 */
struct blob *tree_hold(struct tree *t);
/* Returns the number of items whose key is below this one. The tree must be sorted. */
uint64_t tree_rank_of(struct tree *t, struct bytes key);
/*
 * Finds the first item with this field among those whose keys start with `prefix`. The tree must be
 * sorted. The item is borrowed as from tree_next, but its rank is not computed.
 */
bool tree_find(struct tree *t, struct bytes prefix, struct bytes field, struct item *out_item);
/*
 * Works like tree_find, but searches all items of a small tree. The *name* of an item is its key
 * and its field without the first name_at bytes.
 */
bool tree_find_name(struct tree *t, size_t name_at, struct bytes name, struct item *out_item);
/* Has the next missing page on the way to this key fetched as well, when the command next waits. */
void tree_expect(struct tree *t, struct bytes key);

/* The following calls copy the item. It may borrow from the same tree only under tree_hold. */

/* Inserts an item so that it gets this rank. With a key, it must become the last one. */
void tree_insert(struct tree *t, uint64_t rank, const struct item *item);
/* Inserts an item by its key, before any with the same key. */
void tree_insert_sorted(struct tree *t, const struct item *item);
/*
 * Inserts the first of these items, and those that belong into the same leaf, and returns their
 * number. They are sorted, fill at most half a block, and no key of the tree lies among theirs.
 */
uint32_t tree_insert_run(struct tree *t, const struct item *items, uint32_t count);
/* Inserts an item right behind one that has the same key. */
void tree_insert_behind(struct tree *t, uint64_t rank, const struct item *item);
/* Replaces an item with one that has the same key. */
void tree_replace(struct tree *t, uint64_t rank, const struct item *item);
/* Removes items, all of which must exist. Most leaves that go as a whole are not read. */
void tree_remove(struct tree *t, uint64_t rank, uint64_t count);
/* These change the item that the last call on the tree has returned, without another search. */
void tree_replace_found(struct tree *t, const struct item *item);
void tree_remove_found(struct tree *t);

#endif
