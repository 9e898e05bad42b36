/*
 * This module encodes blocks, the vertices of a tree (docs/internals/disk-format.md). A block is an
 * array of items behind a table of their offsets. In a leaf, which has height 0, the items are an
 * object's elements. Above, each item is a link to a child.
 *
 * Only block_is_valid takes any bytes. It checks just the header, so that a lookup need not pass
 * over the whole block; the other functions stay inside a valid block whatever else it holds.
 */
#ifndef KEYSPACE_BLOCK_H
#define KEYSPACE_BLOCK_H

#include "base/endian.h"
#include "model/keyspace/view.h"

/* Only a leaf with a single item may be larger. */
#define BLOCK_BYTES_MAX LIMIT_PAGE_BYTES
#define BLOCK_HEADER_BYTES 4u
#define BLOCK_KEY_BYTES_MAX 128u
#define BLOCK_LINK_BYTES 12u

struct item {
    struct bytes key;   /* orders the items of a sorted tree; otherwise empty */
    struct bytes field; /* empty in a list */
    struct bytes value;
};

/* This is the value of an item above the leaves. */
struct link {
    uint32_t page;
    uint32_t bytes; /* size of the items of a leaf; 0 if unknown, and for any other child */
    uint64_t count; /* number of elements below */
};

/* An edit replaces `removed` items of a block, starting at `at`, with `count` others. */
struct block_edit {
    uint32_t at;
    uint32_t removed;
    const struct item *items;
    uint32_t count;
};

/* Returns a leaf without items, which is the root of an empty tree. */
struct bytes block_empty(void);
bool block_is_valid(struct bytes block);

static inline unsigned block_height(struct bytes block)
{
    return get_u16_le(block.data);
}

static inline uint32_t block_count(struct bytes block)
{
    return get_u16_le(block.data + 2);
}

/* Returns an item, which borrows from the block. Its key, field and value lie side by side. */
struct item block_item(struct bytes block, uint32_t at);
struct link block_link(struct bytes block, uint32_t at);
/* Returns the number of elements in or below the items before `end`. */
uint64_t block_elements(struct bytes block, uint32_t end);
/* Adds up the sizes in the links of a block of height 1. Returns 0 if one is unknown. */
uint64_t block_leaf_bytes(struct bytes block);
/*
 * Returns the link below which the element *inout_rank lies, of `total` elements, and makes the
 * rank relative to that link. The rank `total` belongs to the last link.
 */
uint32_t block_find_rank(struct bytes block, uint64_t total, uint64_t *inout_rank);
/* Returns the first item from `first` on whose key is not below `key`, or the number of items. */
uint32_t block_find_key(struct bytes block, uint32_t first, struct bytes key);
/* Returns true if the item `at` is the first whose key is not below `key`, and has one before it.
 */
bool block_brackets_key(struct bytes block, uint32_t at, struct bytes key);
/*
 * Returns the first item from `first` on that may have this name (see tree_find_name), or the
 * number of items. It decodes none of those that it passes.
 */
uint32_t block_skip_to_name(struct bytes block, uint32_t first, size_t name_at, struct bytes name);

/* Returns how much the item adds to the size of a block. */
size_t block_item_bytes(const struct item *item);
void block_link_encode(struct link link, uint8_t out_bytes[BLOCK_LINK_BYTES]);
/* Overwrites a link in place. */
void block_set_link(struct blob *block, uint32_t at, struct link link);
/* Returns the edited block, or NULL if it would exceed BLOCK_BYTES_MAX. */
struct blob *block_splice(struct bytes block, const struct block_edit *edit);
/* Returns a block of these items. A large item is copied in steps; NULL means as in view_copy. */
struct blob *block_build(struct view *view,
                         unsigned height,
                         const struct item *items,
                         uint32_t count);

#endif
