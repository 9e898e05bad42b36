/*
 * An edit replaces some items of one block, and works its way up the path from there. It leaves
 * *fragments* in the block's place: none if that became empty, several if it became too large.
 * Unless there is exactly one, their links are an edit of the parent in turn. Here c is inserted
 * into a full leaf, and each link shows how many elements lie below it:
 *
 *     root          [ 6 | 9 ]                   [ 7 | 9 ]          only the count changes
 *                     │                           │
 *     parent    [ 4    |   2 ]     ──►    [ 2  |  3   |  2 ]       one link becomes two
 *                 │        │                │     │      │
 *     leaves  [a b d e]  [f g]           [a b] [c d e] [f g]       the edit leaves two fragments
 *
 * A lone fragment that has become small joins a neighbour, so that two links become one. A root
 * that falls apart gets a new root above it, and a root with a single child gives way to that.
 */
#include "base/mem.h"
#include "model/keyspace/tree/tree_internal.h"
#include "model/keyspace/type.h"

/* The most fragments are: half a block, the items before a large one, that one, and the rest. */
#define FRAGMENTS_MAX 4u
/* A block that shrinks below the first size joins a neighbour if both fit into the second. */
#define MERGE_BELOW_BYTES (BLOCK_BYTES_MAX / 4u)
#define MERGED_BYTES_MAX (BLOCK_BYTES_MAX * 3u / 4u)
/* The lists of a stream grow at their ends, so a split there leaves this much behind. */
#define APPENDED_BYTES (BLOCK_BYTES_MAX * 7u / 8u)

struct fragments {
    struct blob *blocks[FRAGMENTS_MAX];
    uint32_t count;
    struct item links[FRAGMENTS_MAX]; /* the items for the parent, once the blocks are pages */
    uint8_t link_bytes[FRAGMENTS_MAX][BLOCK_LINK_BYTES];
};

static void fragments_clear(struct fragments *p)
{
    while (p->count > 0) {
        blob_unref(p->blocks[--p->count]);
    }
}

/* Takes over a block. NULL is what block_build returns if the command must stop. */
static void fragments_add(struct tree *t, struct fragments *p, struct blob *block)
{
    if (block == NULL) {
        t->pages.status = STATUS_NOT_CACHED;
    } else if (p->count == FRAGMENTS_MAX || !block_is_valid(blob_bytes(block))) {
        pages_damaged(&t->pages);
        blob_unref(block);
    } else {
        p->blocks[p->count++] = block;
    }
}

/* ---- page numbers ---------------------------------------------------------------------------- */

/* Numbers are reused, or a queue would leave ever more pages to remove when it is deleted. */
static void free_page(struct tree *t, uint32_t page)
{
    struct blob *unused = blob_create(TREE_FREE_PAGE_BYTES);
    put_u32_le(unused->data, t->free_page);
    pages_set(&t->pages, page, unused);
    t->free_page = page;
}

static uint32_t take_page(struct tree *t)
{
    uint32_t page = t->free_page;
    if (page == TREE_NO_PAGE) {
        return pages_add(&t->pages);
    }
    struct blob *unused = pages_get(&t->pages, page);
    if (unused != NULL && unused->size == TREE_FREE_PAGE_BYTES) {
        t->free_page = get_u32_le(unused->data);
    } else {
        pages_damaged(&t->pages);
    }
    blob_unref(unused);
    return page;
}

/* Stores the fragments and makes their links. The first takes `page`, unless that is TREE_NO_PAGE.
 */
static void store_fragments(struct tree *t, struct fragments *p, uint32_t page)
{
    for (uint32_t i = 0; i < p->count; i++) {
        struct bytes block = blob_bytes(p->blocks[i]);
        struct link link = {
            .page = i == 0 && page != TREE_NO_PAGE ? page : take_page(t),
            .bytes = tree_link_bytes(t, block),
            .count = block_elements(block, block_count(block)),
        };
        pages_set(&t->pages, link.page, blob_ref(p->blocks[i]));
        block_link_encode(link, p->link_bytes[i]);
        p->links[i] = (struct item){
            .key = block_item(block, 0).key,
            .value = bytes_of(p->link_bytes[i], BLOCK_LINK_BYTES),
        };
    }
}

/* ---- splitting and merging ------------------------------------------------------------------- */

static struct item *decode_items(struct bytes block, uint32_t first, uint32_t end, struct item *out)
{
    for (uint32_t i = first; i < end; i++) {
        *out++ = block_item(block, i);
    }
    return out;
}

/*
 * Returns true if a new item should get a leaf of its own beside the unchanged one. That fills the
 * leaves of a list that grows at its ends, and it avoids copying a huge neighbour.
 */
static bool goes_beside(const struct tree *t, const struct block_edit *edit)
{
    struct bytes leaf = t->path[0].block;
    bool is_outside = edit->at == 0 || edit->at == block_count(leaf);
    return t->height > 0 && edit->removed == 0 && is_outside &&
           (block_count(leaf) == 1 || tree_is_at_edge(t, 0, edit->at == 0));
}

static void split(struct tree *t,
                  struct bytes block,
                  const struct block_edit *edit,
                  struct fragments *out)
{
    uint32_t count = block_count(block) - edit->removed + edit->count;
    struct item *items = mem_alloc(count * sizeof items[0]);
    struct item *next = decode_items(block, 0, edit->at, items);
    for (uint32_t i = 0; i < edit->count; i++) {
        *next++ = edit->items[i];
    }
    (void)decode_items(block, edit->at + edit->removed, block_count(block), next);
    bool is_appended = type_ops(t->type)->is_log && edit->at + edit->count > count * 7 / 8;
    size_t enough = is_appended ? APPENDED_BYTES : BLOCK_BYTES_MAX / 2;
    for (uint32_t first = 0, end = 0; first < count && tree_is_good(t); first = end) {
        size_t size = BLOCK_HEADER_BYTES + block_item_bytes(&items[end++]);
        while (end < count && size < enough &&
               size + block_item_bytes(&items[end]) <= BLOCK_BYTES_MAX) {
            size += block_item_bytes(&items[end++]);
        }
        fragments_add(t,
                      out,
                      block_build(t->pages.view, block_height(block), items + first, end - first));
        enough = BLOCK_BYTES_MAX;
    }
    mem_free(items);
}

/* Computes what the edit leaves of the path's block at this height. */
static void cut(struct tree *t,
                unsigned height,
                const struct block_edit *edit,
                struct fragments *out)
{
    const struct tree_stop *stop = &t->path[height];
    if (edit->count == 0 && edit->removed == block_count(stop->block)) {
        return;
    }
    struct blob *whole = block_splice(stop->block, edit);
    if (whole != NULL) {
        fragments_add(t, out, whole);
    } else if (height == 0 && goes_beside(t, edit)) {
        struct blob *old = blob_ref(stop->blob);
        struct blob *new = block_build(t->pages.view, 0, edit->items, edit->count);
        fragments_add(t, out, edit->at == 0 ? new : old);
        fragments_add(t, out, edit->at == 0 ? old : new);
    } else {
        split(t, stop->block, edit, out);
    }
}

/* Joins two neighbours. `separator` is the key of the parent's link to the right one. */
static struct blob *join(struct bytes left, struct bytes separator, struct bytes right)
{
    struct item *items = mem_alloc(block_count(right) * sizeof items[0]);
    (void)decode_items(right, 0, block_count(right), items);
    if (block_height(right) > 0) {
        items[0].key = separator;
    }
    struct block_edit edit = {.at = block_count(left), .items = items, .count = block_count(right)};
    struct blob *joined = block_splice(left, &edit);
    mem_free(items);
    return joined;
}

/* The ends of a long list are spared, because a queue empties them soon anyway. */
static bool should_merge(const struct tree *t, unsigned height, const struct fragments *p)
{
    if (p->count != 1 || p->blocks[0]->size >= MERGE_BELOW_BYTES ||
        p->blocks[0]->size >= t->path[height].block.size) {
        return false;
    }
    uint32_t siblings = block_count(t->path[height + 1].block) - 1;
    return siblings == 1 || (siblings > 1 && !tree_is_at_edge(t, height, true) &&
                             !tree_is_at_edge(t, height, false));
}

/* Joins the only fragment with a neighbour if they fit, and widens the parent's edit to both links.
 */
static void merge(struct tree *t, unsigned height, struct fragments *p, struct block_edit *above)
{
    bool is_left = above->at == 0;
    uint32_t left = is_left ? 0 : above->at - 1;
    struct blob *neighbour = tree_child(t, height + 1, is_left ? 1 : left);
    if (neighbour != NULL && (size_t)neighbour->size + p->blocks[0]->size <= MERGED_BYTES_MAX) {
        struct bytes own = blob_bytes(p->blocks[0]);
        struct bytes other = blob_bytes(neighbour);
        struct bytes separator = block_item(t->path[height + 1].block, left + 1).key;
        struct blob *joined = is_left ? join(own, separator, other) : join(other, separator, own);
        if (joined != NULL) {
            fragments_clear(p);
            fragments_add(t, p, joined);
            *above = (struct block_edit){.at = left, .removed = 2};
        }
    }
    blob_unref(neighbour);
}

/* ---- the root -------------------------------------------------------------------------------- */

static void forget_path(struct tree *t, unsigned height_end)
{
    for (unsigned i = 0; i < height_end; i++) {
        tree_stop_set(&t->path[i], NULL);
    }
}

/* Takes over the reference. NULL makes the tree empty. */
static void set_root(struct tree *t, struct blob *root)
{
    forget_path(t, t->height + 1);
    t->height = root != NULL ? block_height(blob_bytes(root)) : 0;
    tree_stop_set(&t->path[t->height], root);
    if (root == NULL) {
        t->path[0].block = block_empty();
    }
    if (t->height == 0 && t->pages.extent.count > 0) {
        reached("keyspace: a tree is packed again");
        pages_abandon(&t->pages);
        t->free_page = TREE_NO_PAGE;
    }
}

/* A root with one child gives way to it, unless that is a huge leaf. */
static void lower_root(struct tree *t)
{
    while (t->height > 0 && tree_is_good(t) && block_count(t->path[t->height].block) == 1) {
        struct blob *child = tree_child(t, t->height, 0);
        if (child == NULL || child->size > BLOCK_BYTES_MAX) {
            blob_unref(child);
            return;
        }
        free_page(t, block_link(t->path[t->height].block, 0).page);
        set_root(t, child);
    }
}

static void replace_root(struct tree *t, struct fragments *p)
{
    if (p->count == 0 || (p->count == 1 && p->blocks[0]->size <= BLOCK_BYTES_MAX)) {
        set_root(t, p->count > 0 ? blob_ref(p->blocks[0]) : NULL);
        return;
    }
    if (t->height + 1 == TREE_HEIGHT_MAX) {
        t->pages.status = STATUS_TOO_LARGE;
        return;
    }
    reached("keyspace: a tree grows higher");
    store_fragments(t, p, TREE_NO_PAGE);
    struct blob *root = block_build(t->pages.view, t->height + 1, p->links, p->count);
    if (root != NULL) {
        set_root(t, root);
    } else {
        t->pages.status = STATUS_NOT_CACHED;
    }
}

/* ---- edits ----------------------------------------------------------------------------------- */

/* Takes over the reference to a new version of the path's block. */
static void replace_block(struct tree *t, unsigned height, struct blob *block)
{
    tree_stop_set(&t->path[height], block);
    if (height < t->height) {
        pages_set(&t->pages, t->path[height].page, blob_ref(block));
    }
}

/* Adds to the counts of the path's links from this height up, and renews that to the leaf. */
static void recount(struct tree *t, unsigned height, int64_t added)
{
    for (; height <= t->height; height++) {
        struct tree_stop *stop = &t->path[height];
        struct link link = block_link(stop->block, stop->at);
        uint32_t bytes = tree_link_bytes(t, t->path[height - 1].block);
        if (added == 0 && bytes == link.bytes) {
            return;
        }
        bool is_own = height < t->height ? pages_is_own(&t->pages, stop->page, stop->blob)
                                         : stop->blob != NULL && stop->blob->refs == 1;
        if (!is_own) {
            replace_block(t, height, blob_copy(stop->block));
        }
        link.bytes = bytes;
        link.count += (uint64_t)added;
        block_set_link(stop->blob, stop->at, link);
    }
}

/*
 * Puts the fragments in the place of the path's block, which is not the root. Returns true if the
 * parent needs *out_edit, and false if only its count changes.
 */
static bool place(struct tree *t, unsigned height, struct fragments *p, struct block_edit *out_edit)
{
    struct bytes parent = t->path[height + 1].block;
    struct block_edit edit = {.at = t->path[height + 1].at, .removed = 1};
    if (should_merge(t, height, p)) {
        merge(t, height, p, &edit);
    }
    if (p->count == 1 && edit.removed == 1) {
        replace_block(t, height, blob_ref(p->blocks[0]));
        return false;
    }
    for (uint32_t i = p->count; i < edit.removed; i++) {
        free_page(t, block_link(parent, edit.at + i).page);
    }
    store_fragments(t, p, block_link(parent, edit.at).page);
    p->links[0].key = block_item(parent, edit.at).key;
    edit.items = p->links;
    edit.count = p->count;
    *out_edit = edit;
    return true;
}

/* Edits the path's block at this height, which adds `added` elements to the tree. */
static void edit_path(struct tree *t, unsigned height, struct block_edit edit, int64_t added)
{
    /* An edit borrows from the fragments of the height below, so two sets take turns. */
    struct fragments sets[2];
    sets[0].count = sets[1].count = 0;
    t->count += (uint64_t)added;
    t->is_changed = true;
    for (; pages_spend(&t->pages, WORK_SEEK); height++) {
        struct fragments *p = &sets[height % 2];
        fragments_clear(p);
        cut(t, height, &edit, p);
        forget_path(t, height);
        if (!tree_is_good(t)) {
            break;
        }
        if (height == t->height) {
            replace_root(t, p);
            break;
        }
        if (!place(t, height, p, &edit)) {
            recount(t, height + 1, added);
            break;
        }
    }
    fragments_clear(&sets[0]);
    fragments_clear(&sets[1]);
    lower_root(t);
}

static void subtract_bytes(struct tree *t, uint64_t bytes)
{
    t->item_bytes -= MIN(bytes, t->item_bytes);
}

/* Subtracts the size of so many items of the path's leaf, from the path's item on. */
static void subtract_items(struct tree *t, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct item item = block_item(t->path[0].block, t->path[0].at + i);
        subtract_bytes(t, block_item_bytes(&item));
    }
}

static void put_items(struct tree *t, const struct item *items, uint32_t count, uint32_t removed)
{
    struct block_edit edit = {.at = t->path[0].at,
                              .removed = removed,
                              .items = items,
                              .count = count};
    subtract_items(t, removed);
    for (uint32_t i = 0; i < count; i++) {
        t->item_bytes += block_item_bytes(&items[i]);
    }
    edit_path(t, 0, edit, (int64_t)count - (int64_t)removed);
}

void tree_insert(struct tree *t, uint64_t rank, const struct item *item)
{
    ensure(rank <= t->count || !tree_is_good(t));
    if (tree_seek_rank(t, rank)) {
        put_items(t, item, 1, 0);
    }
}

void tree_insert_sorted(struct tree *t, const struct item *item)
{
    (void)tree_insert_run(t, item, 1);
}

/* Returns true if the link to the leaf behind the path's one has a lower key. */
static bool is_beyond_leaf(const struct tree *t, struct bytes key)
{
    for (unsigned height = 1; height <= t->height; height++) {
        const struct tree_stop *stop = &t->path[height];
        if (stop->at + 1 < block_count(stop->block)) {
            return bytes_compare(block_item(stop->block, stop->at + 1).key, key) < 0;
        }
    }
    return false;
}

uint32_t tree_insert_run(struct tree *t, const struct item *items, uint32_t count)
{
    if (!tree_seek_key(t, items[0].key)) {
        return 0;
    }
    while (count > 1 && is_beyond_leaf(t, items[count - 1].key)) {
        count--;
    }
    put_items(t, items, count, 0);
    return count;
}

void tree_insert_behind(struct tree *t, uint64_t rank, const struct item *item)
{
    ensure(rank < t->count || !tree_is_good(t));
    if (tree_seek_rank(t, rank)) {
        t->path[0].at++; /* The next leaf might be reserved for larger keys. */
        put_items(t, item, 1, 0);
    }
}

void tree_replace(struct tree *t, uint64_t rank, const struct item *item)
{
    ensure(rank < t->count || !tree_is_good(t));
    if (tree_seek_rank(t, rank)) {
        put_items(t, item, 1, 1);
    }
}

/* Subtracts the size of the path's leaf and of its next siblings, which are not read (EVICT-2). */
static void subtract_leaves(struct tree *t, uint32_t leaves)
{
    struct bytes leaf = t->path[0].block;
    uint64_t items = t->count - block_count(leaf); /* those that item_bytes still includes */
    uint64_t unknown = 0;
    subtract_bytes(t, leaf.size - BLOCK_HEADER_BYTES);
    for (uint32_t i = 1; i < leaves; i++) {
        struct link link = block_link(t->path[1].block, t->path[1].at + i);
        subtract_bytes(t, link.bytes);
        items -= link.bytes > 0 ? link.count : 0;
        unknown += link.bytes > 0 ? 0 : link.count;
    }
    if (t->type == OBJECT_TYPE_HASH && view_has_leaf_sizes(t->pages.view)) {
        /* Only the timers of a hash go by the leaf, and they are all of one size. */
        subtract_bytes(t, (leaf.size - BLOCK_HEADER_BYTES) / block_count(leaf) * unknown);
    } else if (unknown > 0 && items > 0) {
        reached("keyspace: a size is estimated from the mean");
        subtract_bytes(t, (t->item_bytes + items / 2) / items * unknown);
    }
}

/* A queue may never run empty, so it sheds an old estimate when its root has the exact size. */
static void correct_size(struct tree *t)
{
    uint64_t bytes = t->height == 1 ? block_leaf_bytes(t->path[1].block) : 0;
    if (bytes > 0) {
        t->item_bytes = bytes;
        t->is_sized = true;
    }
}

/* Removes the path's leaf and as many of its next siblings as `count` elements cover. */
static uint64_t remove_leaves(struct tree *t, uint64_t count)
{
    struct bytes parent = t->path[1].block;
    struct block_edit edit = {.at = t->path[1].at};
    uint64_t removed = 0;
    for (; edit.at + edit.removed < block_count(parent); edit.removed++) {
        struct link link = block_link(parent, edit.at + edit.removed);
        if (link.count > count - removed) {
            break;
        }
        removed += link.count;
        free_page(t, link.page);
    }
    correct_size(t);
    subtract_leaves(t, edit.removed);
    edit_path(t, 1, edit, -(int64_t)removed);
    return removed;
}

/* Removes up to `count` items from the path's one on, and returns how many. */
static uint64_t remove_some(struct tree *t, uint64_t count)
{
    uint32_t at = t->path[0].at;
    uint32_t rest = block_count(t->path[0].block) - at;
    if (at == 0 && rest <= count && t->height > 0) {
        return remove_leaves(t, count);
    }
    struct block_edit edit = {.at = at, .removed = count < rest ? (uint32_t)count : rest};
    subtract_items(t, edit.removed);
    edit_path(t, 0, edit, -(int64_t)edit.removed);
    return edit.removed;
}

void tree_remove(struct tree *t, uint64_t rank, uint64_t count)
{
    ensure((rank <= t->count && count <= t->count - rank) || !tree_is_good(t));
    if (count > 0 && count == t->count) {
        t->count = 0;
        t->item_bytes = 0;
        t->is_changed = true;
        set_root(t, NULL);
        return;
    }
    while (count > 0 && tree_seek_rank(t, rank)) {
        count -= remove_some(t, count);
    }
}

void tree_replace_found(struct tree *t, const struct item *item)
{
    if (tree_is_good(t)) {
        put_items(t, item, 1, 1);
    }
}

void tree_remove_found(struct tree *t)
{
    if (t->count == 1) {
        tree_remove(t, 0, 1);
    } else if (tree_is_good(t) && (t->count == 0 || remove_some(t, 1) != 1)) {
        pages_damaged(&t->pages);
    }
}
