#include "base/codec.h"
#include "model/keyspace/element.h"
#include "model/keyspace/tree/tree_internal.h"
#include "model/keyspace/type.h"

/* The value of the object is a header with count, free page and seed, an annex, and the root. */
#define HEADER_BYTES 16u
/* A stream or a series always has an annex. A sorted set has one if this bit is set in its count.
 */
#define COUNT_HAS_ANNEX (UINT64_C(1) << 63)

/* A range reads this many leaves ahead for each that it has passed, so a short one reads none. */
#define AHEAD_GROWTH 8u
/* A gateway fetches all pages of a tree for a range with at least one in so many of its items. */
#define WHOLE_ONE_IN 8u
/* This is the work of passing an item without decoding it. */
#define WORK_SKIP 8u

/* ---- the object ------------------------------------------------------------------------------ */

static struct bytes decode_annex(struct decoder *d, enum object_type type, uint64_t *inout_count)
{
    if (type == OBJECT_TYPE_ZSET && *inout_count >= COUNT_HAS_ANNEX) {
        *inout_count -= COUNT_HAS_ANNEX;
        return decode_sized(d);
    }
    return type_ops(type)->is_log ? decode_sized(d) : (struct bytes){0};
}

struct bytes tree_annex_of(const struct object *object)
{
    struct decoder d = decoder_of(object->value);
    uint64_t count = decode_u64(&d);
    (void)decode_bytes(&d, HEADER_BYTES - sizeof count);
    return decode_annex(&d, object->type, &count);
}

void tree_set_annex(struct tree *t, struct bytes annex)
{
    struct tree_stop *root = &t->path[t->height];
    t->annex = annex;
    t->is_changed = true;
    if (root->blob == NULL && t->count > 0) {
        tree_stop_set(root, blob_copy(root->block));
    }
}

void tree_copy_annex(struct tree *t, struct bytes annex)
{
    struct blob *copy = blob_copy(annex);
    blob_unref(t->annex_copy);
    t->annex_copy = copy;
    tree_set_annex(t, blob_bytes(t->annex_copy));
}

bool tree_lacks_size(const struct object *object)
{
    return object_has_pages(object) && object->item_bytes == 0 && type_is_tree(object->type);
}

void tree_open(struct tree *t, struct view *view, struct bytes key, const struct object *object)
{
    struct bytes value = object->value;
    bool has_sizes = view->execution != NULL && view->execution->has_sizes;
    *t = (struct tree){
        .type = object->type,
        .expiries = object->fields,
        .expires_ms = object->expires_ms,
        .is_sized = object_has_pages(object) ? object->item_bytes > 0 : has_sizes,
        .free_page = TREE_NO_PAGE,
        .path[0].block = block_empty(),
    };
    pages_open(&t->pages, view, key, &object->extent);
    if (value.size == 0) {
        return;
    }
    struct decoder d = decoder_of(value);
    uint64_t count = decode_u64(&d);
    t->free_page = decode_u32(&d);
    t->seed = decode_u32(&d);
    t->annex = decode_annex(&d, t->type, &count);
    struct bytes root = decode_rest(&d);
    if (t->annex.size > 0 && count == 0) {
        return;
    }
    if (!block_is_valid(root) || root.size > BLOCK_BYTES_MAX ||
        t->annex.size > TREE_ANNEX_BYTES_MAX || block_height(root) >= TREE_HEIGHT_MAX) {
        pages_damaged(&t->pages);
        return;
    }
    t->count = count;
    t->height = block_height(root);
    t->path[t->height].block = root;
    t->item_bytes = t->height > 0 ? object->item_bytes : root.size - BLOCK_HEADER_BYTES;
}

void tree_close(struct tree *t)
{
    for (unsigned i = 0; i <= t->height; i++) {
        tree_stop_set(&t->path[i], NULL);
    }
    if (t->annex_copy != NULL) {
        blob_unref(t->annex_copy);
        t->annex_copy = NULL;
    }
    pages_close(&t->pages);
}

void tree_save(struct tree *t)
{
    ensure(tree_is_good(t));
    if (!t->is_changed) {
        return;
    }
    if (t->count == 0 && t->annex.size == 0) {
        enum status status = view_delete(t->pages.view, t->pages.key);
        ensure(status != STATUS_NOT_CACHED); /* The command has read the key. */
        return;
    }
    uint8_t value[HEADER_BYTES + sizeof(uint32_t) + TREE_ANNEX_BYTES_MAX + BLOCK_BYTES_MAX];
    struct bytes root = t->path[t->height].block;
    struct encoder e = encoder_of(value, sizeof value);
    bool flags_annex = t->annex.size > 0 && t->type == OBJECT_TYPE_ZSET;
    encode_u64(&e, t->count | (flags_annex ? COUNT_HAS_ANNEX : 0));
    encode_u32(&e, t->free_page);
    encode_u32(&e, t->seed);
    if (t->annex.size > 0) {
        encode_u32(&e, (uint32_t)t->annex.size);
        encode_bytes(&e, t->annex);
    }
    encode_bytes(&e, root);
    struct object object = {
        .type = t->type,
        .fields = t->expiries,
        .expires_ms = t->expires_ms,
        .value = bytes_of(value, (size_t)(encoder_advance(&e, 0) - value)),
    };
    if (t->is_sized && t->height > 0) {
        object.item_bytes = tree_storable_bytes(t->item_bytes);
    } else if (t->height > 0) {
        reached("keyspace: a size is estimated, because a row is written without it");
    }
    pages_save(&t->pages, &object);
}

void tree_open_new(struct tree *t, struct view *view, struct bytes key, enum object_type type)
{
    tree_open(t, view, key, &(struct object){.type = type});
    t->is_changed = true;
}

void tree_open_successor(const struct tree *t, struct tree *out_successor)
{
    tree_open_new(out_successor, t->pages.view, t->pages.key, t->type);
    out_successor->expires_ms = t->expires_ms;
}

void tree_adopt(struct tree *t, struct tree *successor)
{
    if (!tree_is_good(t)) {
        successor->pages.status = tree_status(t);
    }
    tree_close(t);
    *t = *successor;
}

/* ---- paths ----------------------------------------------------------------------------------- */

void tree_stop_set(struct tree_stop *stop, struct blob *blob)
{
    blob_unref(stop->blob);
    stop->blob = blob;
    stop->block = blob != NULL ? blob_bytes(blob) : (struct bytes){0};
}

bool tree_is_at_edge(const struct tree *t, unsigned height, bool is_first)
{
    while (++height <= t->height) {
        const struct tree_stop *stop = &t->path[height];
        if (stop->at != (is_first ? 0 : block_count(stop->block) - 1)) {
            return false;
        }
    }
    return true;
}

/* Asks for the leaves that the range will enter after the one at `at`. */
static void read_ahead(struct tree *t, uint32_t at)
{
    struct bytes parent = t->path[1].block;
    uint64_t window = (uint64_t)t->range.leaves * AHEAD_GROWTH;
    uint64_t covered = block_link(parent, at).count;
    for (uint32_t i = 0; i < window && i < PAGES_AHEAD_MAX; i++) {
        at = t->range.direction == TREE_FORWARD ? at + 1 : at - 1;
        if (at >= block_count(parent) || covered >= t->range.left) {
            return;
        }
        struct link link = block_link(parent, at);
        blob_unref(pages_peek(&t->pages, link.page));
        covered += link.count;
    }
}

struct blob *tree_child(struct tree *t, unsigned height, uint32_t at)
{
    struct link link = block_link(t->path[height].block, at);
    struct blob *child = pages_peek(&t->pages, link.page);
    if (child == NULL && height == 1) {
        read_ahead(t, at);
    }
    if (child == NULL) {
        child = pages_get(&t->pages, link.page);
    }
    if (child == NULL) {
        return NULL;
    }
    struct bytes block = blob_bytes(child);
    if (!block_is_valid(block) || block_height(block) != height - 1 ||
        (height == 1 && block_count(block) != link.count)) {
        pages_damaged(&t->pages);
        blob_unref(child);
        return NULL;
    }
    return child;
}

/* Loads the block that the path leads to from this height, unless it is loaded already. */
static bool descend(struct tree *t, unsigned height)
{
    const struct tree_stop *stop = &t->path[height];
    struct tree_stop *below = &t->path[height - 1];
    uint32_t page = block_link(stop->block, stop->at).page;
    t->has_leaf_rank = false;
    if (below->blob == NULL || below->page != page) {
        tree_stop_set(below, tree_child(t, height, stop->at));
        below->page = page;
    }
    return below->blob != NULL;
}

static bool start_seek(struct tree *t)
{
    t->range.leaves = 0;
    return pages_spend(&t->pages, WORK_SEEK);
}

/* An edit above a leaf unloads it, so the path to a loaded one is still right (PAGE-5). */
static bool has_leaf(const struct tree *t)
{
    return t->height > 0 && t->path[0].blob != NULL;
}

static void note_rank(struct tree *t, uint64_t rank)
{
    t->has_leaf_rank = true;
    t->leaf_rank = rank - t->path[0].at;
}

bool tree_seek_rank(struct tree *t, uint64_t rank)
{
    uint64_t wanted = rank;
    uint64_t total = t->count;
    bool is_behind = rank == total;
    if (!start_seek(t)) {
        return false;
    }
    if (has_leaf(t) && t->has_leaf_rank && rank - t->leaf_rank < block_count(t->path[0].block)) {
        reached("keyspace: a rank lies in the loaded leaf");
        t->path[0].at = (uint32_t)(rank - t->leaf_rank);
        return true;
    }
    for (unsigned height = t->height; height > 0; height--) {
        struct tree_stop *stop = &t->path[height];
        stop->at = block_find_rank(stop->block, total, &rank);
        total = block_link(stop->block, stop->at).count;
        if (!descend(t, height)) {
            return false;
        }
    }
    if (total != block_count(t->path[0].block) || (is_behind ? rank != total : rank >= total)) {
        pages_damaged(&t->pages);
    }
    t->path[0].at = (uint32_t)rank;
    note_rank(t, wanted);
    return tree_is_good(t);
}

/*
 * The key of a link is at least every key to its left and at most every key below it. That of a
 * block's first link means nothing.
 */
bool tree_seek_key(struct tree *t, struct bytes key)
{
    if (!start_seek(t)) {
        return false;
    }
    if (has_leaf(t) && block_brackets_key(t->path[0].block, t->path[0].at, key)) {
        reached("keyspace: a key belongs where the last search ended");
        return true;
    }
    for (unsigned height = t->height; height > 0; height--) {
        t->path[height].at = block_find_key(t->path[height].block, 1, key) - 1;
        if (!descend(t, height)) {
            return false;
        }
    }
    /* Each step of the search would wait for memory, and an edit then copies the whole leaf. */
    struct bytes leaf = t->path[0].block;
    size_t warmed = leaf.size <= BLOCK_BYTES_MAX ? leaf.size : 0;
    for (size_t at = 0; at < warmed; at += CPU_LINE_BYTES) {
        __builtin_prefetch(leaf.data + at);
    }
    t->path[0].at = block_find_key(leaf, 0, key);
    return true;
}

void tree_expect(struct tree *t, struct bytes key)
{
    struct bytes block = t->path[t->height].block;
    struct blob *held = NULL;
    for (unsigned height = t->height; height > 0; height--) {
        uint32_t at = block_find_key(block, 1, key);
        uint32_t next = at < block_count(block) ? block_link(block, at).page : TREE_NO_PAGE;
        struct link link = block_link(block, at - 1);
        blob_unref(held);
        held = pages_peek(&t->pages, link.page);
        block = held != NULL ? blob_bytes(held) : block_empty();
        if (!block_is_valid(block) || block_height(block) != height - 1) {
            break; /* The seek itself waits for the page, or reports the damage. */
        }
        if (height == 1 && next != TREE_NO_PAGE &&
            block_find_key(block, 0, key) == block_count(block)) {
            blob_unref(pages_peek(&t->pages, next)); /* The key may start the next leaf. */
        }
    }
    blob_unref(held);
}

uint64_t tree_rank_of(struct tree *t, struct bytes key)
{
    uint64_t rank = 0;
    if (!tree_seek_key(t, key)) {
        return 0;
    }
    for (unsigned height = 0; height <= t->height; height++) {
        rank += block_elements(t->path[height].block, t->path[height].at);
    }
    if (rank > t->count) {
        pages_damaged(&t->pages);
        return 0;
    }
    note_rank(t, rank);
    return rank;
}

/* ---- ranges ---------------------------------------------------------------------------------- */

void tree_range(struct tree *t, uint64_t rank, uint64_t count, enum tree_direction direction)
{
    if (count > 0 && tree_is_good(t)) {
        ensure(rank < t->count);
        ensure(count <= (direction == TREE_FORWARD ? t->count - rank : rank + 1));
    }
    t->rank = rank;
    t->range.direction = direction;
    t->range.left = count;
    t->range.leaves = 0;
}

/* Asks for the first missing page on the way to a rank. Returns the next rank that lies elsewhere.
 */
static uint64_t expect_rank(struct tree *t, uint64_t rank)
{
    struct bytes block = t->path[t->height].block;
    struct blob *held = NULL;
    uint64_t inside = rank;
    uint64_t total = t->count;
    for (unsigned height = t->height; height > 0; height--) {
        struct link link = block_link(block, block_find_rank(block, total, &inside));
        total = link.count;
        blob_unref(held);
        held = pages_peek(&t->pages, link.page);
        block = held != NULL ? blob_bytes(held) : block_empty();
        if (!block_is_valid(block) || block_height(block) != height - 1) {
            break;
        }
    }
    blob_unref(held);
    return inside < total ? rank + (total - inside) : UINT64_MAX;
}

void tree_expect_range(struct tree *t)
{
    uint64_t rank = t->range.direction == TREE_FORWARD ? t->rank : t->rank + 1 - t->range.left;
    uint64_t end = rank + t->range.left;
    if (!t->pages.view->spans_groups || t->range.left == 0) {
        return;
    }
    if (t->range.left >= t->count / WHOLE_ONE_IN) {
        view_expect_all(t->pages.view, &t->pages.extent);
        return;
    }
    while (rank < end && pages_spend(&t->pages, WORK_SEEK)) {
        rank = expect_rank(t, rank);
    }
}

/* Moves a stop to its next item. Returns false if there is none. */
static bool advance(struct tree_stop *stop, bool is_forward)
{
    stop->at = is_forward ? stop->at + 1 : stop->at - 1;
    return stop->at < block_count(stop->block);
}

static bool enter_next_leaf(struct tree *t, bool is_forward)
{
    unsigned height = 1;
    while (height <= t->height && !advance(&t->path[height], is_forward)) {
        height++;
    }
    if (height > t->height) {
        pages_damaged(&t->pages); /* The counts promised more items. */
        return false;
    }
    t->pages.view->is_passing = t->range.leaves >= TREE_CACHED_LEAVES;
    for (; height > 0 && descend(t, height); height--) {
        struct tree_stop *below = &t->path[height - 1];
        below->at = is_forward ? 0 : block_count(below->block) - 1;
    }
    t->pages.view->is_passing = false;
    t->range.leaves++;
    return tree_is_good(t);
}

bool tree_next(struct tree *t, struct item *out_item)
{
    bool is_forward = t->range.direction == TREE_FORWARD;
    if (t->range.left == 0 || !pages_spend(&t->pages, WORK_ITEM)) {
        return false;
    }
    if (t->range.leaves == 0) {
        if (!tree_seek_rank(t, t->rank)) {
            return false;
        }
        t->range.leaves = 1;
    } else if (advance(&t->path[0], is_forward) || enter_next_leaf(t, is_forward)) {
        t->rank = is_forward ? t->rank + 1 : t->rank - 1;
    } else {
        return false;
    }
    t->range.left--;
    *out_item = block_item(t->path[0].block, t->path[0].at);
    return true;
}

struct blob *tree_hold(struct tree *t)
{
    return t->path[0].blob != NULL ? blob_ref(t->path[0].blob) : NULL;
}

/* ---- finding --------------------------------------------------------------------------------- */

/* Moves a path that ends behind its leaf on to the next item. Returns false if there is none. */
static bool reach_item(struct tree *t)
{
    return t->path[0].at < block_count(t->path[0].block) ||
           (!tree_is_at_edge(t, 0, false) && enter_next_leaf(t, true));
}

bool tree_find(struct tree *t, struct bytes prefix, struct bytes field, struct item *out_item)
{
    t->range.left = 0;
    if (!tree_seek_key(t, prefix)) {
        return false;
    }
    for (; pages_spend(&t->pages, WORK_ITEM) && reach_item(t); t->path[0].at++) {
        *out_item = block_item(t->path[0].block, t->path[0].at);
        struct bytes key = out_item->key;
        if (key.size < prefix.size || !bytes_equal(bytes_of(key.data, prefix.size), prefix)) {
            return false;
        }
        if (element_equal(t, out_item->field, field)) {
            return true;
        }
    }
    return false;
}

static bool has_name(struct tree *t, const struct item *item, size_t name_at, struct bytes name)
{
    return item->key.size + item->field.size == name_at + name.size &&
           (name.size == 0 ||
            element_equal(t, bytes_of(item->key.data + name_at, name.size), name));
}

bool tree_find_name(struct tree *t, size_t name_at, struct bytes name, struct item *out_item)
{
    struct tree_stop *leaf = &t->path[0];
    tree_range(t, 0, t->count, TREE_FORWARD);
    while (tree_next(t, out_item)) {
        if (has_name(t, out_item, name_at, name)) {
            return true;
        }
        uint32_t next = leaf->at + 1;
        uint32_t skipped = block_skip_to_name(leaf->block, next, name_at, name) - next;
        if (!pages_spend(&t->pages, (uint64_t)skipped * WORK_SKIP) || skipped >= t->range.left) {
            return false;
        }
        leaf->at += skipped;
        t->range.left -= skipped;
    }
    return false;
}
