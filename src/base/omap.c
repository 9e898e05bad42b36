#include "base/omap.h"

#include <stdlib.h>

/* xxhash.h expects this from <assert.h>, which the header of this room hides. */
#define static_assert _Static_assert
#define XXH_INLINE_ALL
#include <bsd/sys/tree.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/endian.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/yield.h"

/* The hash table is built above this many rows. With fewer, the tree is shallow enough. */
#define INDEX_ROWS_MIN 16u
/* If more than 1/REBUILD_PART of the rows are waiting, omap_order rebuilds the whole tree. */
#define REBUILD_PART 2u
/* Keys up to this size are compared without a call of memcmp. */
#define INLINE_COMPARE_BYTES 32u
/* This exceeds the depth of any tree that build() can produce. */
#define BRANCHES_MAX 66u

/* These links form the list of a lane's rows. */
struct neighbours {
    struct omap_node *next;
    struct omap_node *previous;
};

struct omap_node {
    union {
        RB_ENTRY(omap_node) link;
        struct neighbours beside; /* while is_waiting */
    };
    struct hash_link hashed;
    struct blob *value;
    bool is_waiting;
    uint8_t key[];
};

struct omap_lane {
    uint64_t number; /* the first eight bytes of its keys, or 0 without has_lanes */
    struct omap_node *first;
};

RB_HEAD(tree, omap_node);

static struct bytes key_of(const struct omap_node *n)
{
    return bytes_of(n->key, n->hashed.key_size);
}

/* Orders like bytes_compare. The last word may overlap the one before it, which was equal. */
static inline int compare_keys(struct bytes a, struct bytes b)
{
    size_t common = MIN(a.size, b.size);
    if (common < sizeof(uint64_t) || common > INLINE_COMPARE_BYTES) {
        return bytes_compare(a, b);
    }
    size_t last = common - sizeof(uint64_t);
    size_t at = 0;
    while (at < last && get_u64_le(a.data + at) == get_u64_le(b.data + at)) {
        at += sizeof(uint64_t);
    }
    at = MIN(at, last);
    uint64_t x = get_u64_be(a.data + at);
    uint64_t y = get_u64_be(b.data + at);
    if (x != y) {
        return x < y ? -1 : 1;
    }
    return (a.size > b.size) - (a.size < b.size);
}

static int compare(struct omap_node *a, struct omap_node *b)
{
    return compare_keys(key_of(a), key_of(b));
}

/* Not all of what the macros generate is used here. */
#define TREE_FUNCTION __attribute__((unused)) static
RB_PROTOTYPE_INTERNAL(tree, omap_node, link, compare, TREE_FUNCTION)
RB_GENERATE_INTERNAL(tree, omap_node, link, compare, TREE_FUNCTION)

/* The header keeps only the root pointer, so that users need not see the tree macros. */
static struct tree *tree_of(struct omap *m)
{
    _Static_assert(sizeof(struct tree) == sizeof(struct omap_node *), "tree is its root");
    return (struct tree *)(void *)&m->root;
}

static uint64_t item_bytes(const struct omap_node *n)
{
    return n->hashed.key_size + (n->value != NULL ? (uint64_t)n->value->size : 0);
}

uint64_t omap_hash(struct bytes key, uint64_t seed)
{
    return XXH3_64bits_withSeed(key.data, key.size, seed);
}

/* ---- the hash table over the nodes ----------------------------------------------------------- */

static struct omap_node *node_of(struct hash_link *link)
{
    return container_of(link, struct omap_node, hashed);
}

/* Builds the hash table from the tree, which holds all nodes as long as there is no table. */
static void index_begin(struct omap *m)
{
    ensure(m->waiting_count == 0);
    for (struct omap_node *n = RB_MIN(tree, tree_of(m)); n != NULL;
         n = RB_NEXT(tree, tree_of(m), n)) {
        hash_index_add(&m->index, &n->hashed, m->count);
    }
}

/* n must already be in the tree or on the waiting list, and be counted. */
static void index_add(struct omap *m, struct omap_node *n)
{
    if (m->index.bucket_count > 0) {
        hash_index_add(&m->index, &n->hashed, m->count);
    } else if (m->count > INDEX_ROWS_MIN) {
        index_begin(m); /* This also adds n. */
    }
}

/* ---- waiting rows ---------------------------------------------------------------------------- */

/* Returns the eight key bytes at offset `at`, zero-padded, as a number that sorts like them. */
static uint64_t number_at(struct bytes key, size_t at)
{
    uint8_t first[8] = {0};
    if (key.size >= at + sizeof first) {
        return get_u64_be(key.data + at);
    }
    if (key.size > at) {
        memcpy(first, key.data + at, key.size - at);
    }
    return get_u64_be(first);
}

static uint64_t lane_number(const struct omap *m, struct bytes key)
{
    return m->has_lanes ? number_at(key, 0) : 0;
}

/* Returns the position of the first lane whose number is not lower. */
static size_t lane_seek(const struct omap *m, uint64_t number)
{
    size_t low = 0;
    for (size_t high = m->lane_count; low < high;) {
        size_t middle = (low + high) / 2;
        if (m->lanes[middle].number < number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool is_lane_at(const struct omap *m, size_t at, uint64_t number)
{
    return at < m->lane_count && m->lanes[at].number == number;
}

static bool is_ordered(const struct omap *m, struct bytes from)
{
    uint64_t number = lane_number(m, from);
    return !is_lane_at(m, lane_seek(m, number), number);
}

static void lane_add(struct omap *m, size_t at, uint64_t number)
{
    if (m->lane_count == m->lane_capacity) {
        m->lane_capacity = 2 * m->lane_capacity + 1;
        m->lanes = mem_realloc(m->lanes, m->lane_capacity * sizeof m->lanes[0]);
    }
    memmove(m->lanes + at + 1, m->lanes + at, (m->lane_count++ - at) * sizeof m->lanes[0]);
    m->lanes[at] = (struct omap_lane){.number = number};
}

static void lane_remove(struct omap *m, size_t at)
{
    memmove(m->lanes + at, m->lanes + at + 1, (--m->lane_count - at) * sizeof m->lanes[0]);
}

/* Returns false if there is no lane for the row. */
static bool wait_add(struct omap *m, struct omap_node *n)
{
    uint64_t number = lane_number(m, key_of(n));
    size_t at = lane_seek(m, number);
    if (!is_lane_at(m, at, number)) {
        if (m->lane_count == OMAP_LANES_MAX) {
            return false;
        }
        lane_add(m, at, number);
    }
    struct omap_lane *lane = &m->lanes[at];
    m->waiting_count++;
    n->beside = (struct neighbours){.next = lane->first};
    if (lane->first != NULL) {
        lane->first->beside.previous = n;
    }
    lane->first = n;
    return true;
}

static void wait_remove(struct omap *m, struct omap_node *n)
{
    struct neighbours beside = n->beside;
    if (beside.next != NULL) {
        beside.next->beside.previous = beside.previous;
    }
    if (beside.previous != NULL) {
        beside.previous->beside.next = beside.next;
    } else {
        size_t at = lane_seek(m, lane_number(m, key_of(n)));
        m->lanes[at].first = beside.next;
        if (beside.next == NULL) {
            lane_remove(m, at);
        }
    }
    m->waiting_count--;
    n->is_waiting = false;
}

/* This sort record holds the first 16 key bytes, so most comparisons need not touch the nodes. */
struct place {
    uint64_t first;
    uint64_t second;
    struct omap_node *node;
};

static struct place place_of(struct omap_node *n)
{
    yield_after_row(NULL, NULL); /* A write-back sorts on a worker. */
    struct bytes key = key_of(n);
    return (struct place){.first = number_at(key, 0), .second = number_at(key, 8), .node = n};
}

static int compare_places(const void *left, const void *right)
{
    const struct place *a = left;
    const struct place *b = right;
    yield_after_row(NULL, NULL);
    if (a->first != b->first) {
        return a->first < b->first ? -1 : 1;
    }
    if (a->second != b->second) {
        return a->second < b->second ? -1 : 1;
    }
    return compare(a->node, b->node);
}

/* Returns the number of rows that do not wait. */
static size_t ordered_count(const struct omap *m)
{
    return m->count - m->waiting_count;
}

/* Merges the tree's nodes with the sorted places into a sorted array, which the caller frees. */
static struct omap_node **merge(struct omap *m, const struct place *places, size_t count)
{
    struct omap_node **nodes = mem_alloc(ordered_count(m) * sizeof(struct omap_node *));
    struct omap_node *there = RB_MIN(tree, tree_of(m));
    size_t at = 0;
    for (size_t i = 0; i < ordered_count(m); i++) {
        bool is_there = at == count || (there != NULL && compare(there, places[at].node) < 0);
        nodes[i] = is_there ? there : places[at++].node;
        there = is_there ? RB_NEXT(tree, tree_of(m), there) : there;
    }
    return nodes;
}

/* A branch is a subtree still to be built: its sorted nodes, and the link to its future root. */
struct branch {
    struct omap_node **nodes;
    size_t count;
    struct omap_node *parent;
    struct omap_node **child;
    unsigned level;
};

/*
 * Builds a balanced tree from sorted nodes. Only the deepest level can have gaps, so colouring that
 * level red gives every path the same number of black nodes.
 */
static void build(struct omap *m, struct omap_node **nodes)
{
    size_t count = ordered_count(m);
    struct branch open[BRANCHES_MAX] = {{.nodes = nodes, .count = count, .child = &m->root}};
    unsigned level_last = 63u - (unsigned)__builtin_clzll(count);
    for (size_t open_count = 1; open_count > 0;) {
        struct branch b = open[--open_count];
        size_t middle = b.count / 2;
        struct omap_node *n = b.count > 0 ? b.nodes[middle] : NULL;
        *b.child = n;
        if (n == NULL) {
            continue;
        }
        n->link.rbe_color = b.level == level_last && b.parent != NULL ? RB_RED : RB_BLACK;
        RB_PARENT(n, link) = b.parent;
        ensure(open_count + 2 <= BRANCHES_MAX);
        open[open_count++] = (struct branch){
            .nodes = b.nodes + middle + 1,
            .count = b.count - middle - 1,
            .parent = n,
            .child = &RB_RIGHT(n, link),
            .level = b.level + 1,
        };
        open[open_count++] = (struct branch){
            .nodes = b.nodes,
            .count = middle,
            .parent = n,
            .child = &RB_LEFT(n, link),
            .level = b.level + 1,
        };
    }
}

/* Rebuilds the whole tree by merging, which needs no searches. */
static void rebuild(struct omap *m, const struct place *places, size_t count)
{
    struct omap_node **nodes = merge(m, places, count);
    build(m, nodes);
    mem_free(nodes);
}

/* Inserts in key order, so consecutive insertions follow nearly the same path down the tree. */
static void insert(struct omap *m, const struct place *places, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct omap_node *there = RB_INSERT(tree, tree_of(m), places[i].node);
        ensure(there == NULL);
    }
}

/* Returns a waiting row of the last lane that may have keys with the prefix, or NULL. */
static struct omap_node *waiting_with(const struct omap *m, struct bytes prefix)
{
    uint64_t first = lane_number(m, prefix);
    uint64_t last = prefix.size < sizeof first ? first | UINT64_MAX >> 8 * prefix.size : first;
    size_t end = lane_seek(m, last);
    end += is_lane_at(m, end, last) ? 1 : 0;
    return end > 0 && m->lanes[end - 1].number >= first ? m->lanes[end - 1].first : NULL;
}

bool omap_order_some(struct omap *m, struct bytes prefix, size_t *inout_left)
{
    struct place *places = NULL;
    size_t count = 0;
    size_t capacity = 0;
    struct omap_node *n = waiting_with(m, prefix);
    for (; n != NULL && count < *inout_left; n = waiting_with(m, prefix)) {
        if (count == capacity) {
            capacity = 2 * capacity + 1;
            places = mem_realloc(places, capacity * sizeof places[0]);
        }
        places[count++] = place_of(n);
        wait_remove(m, n);
    }
    if (count > 0) {
        qsort(places, count, sizeof places[0], compare_places);
        if (ordered_count(m) / count < REBUILD_PART) {
            rebuild(m, places, count);
        } else {
            insert(m, places, count);
        }
        mem_free(places);
    }
    *inout_left -= count;
    return n == NULL;
}

void omap_order(struct omap *m, struct bytes prefix)
{
    (void)omap_order_some(m, prefix, &(size_t){SIZE_MAX});
}

/* ---- nodes ----------------------------------------------------------------------------------- */

/* Returns the first node with a key >= from. RB_NFIND would need a dummy node for the key. */
static struct omap_node *seek(const struct omap *m, struct bytes from)
{
    struct omap_node *n = m->root;
    struct omap_node *best = NULL;
    while (n != NULL) {
        int order = compare_keys(from, key_of(n));
        if (order == 0) {
            return n;
        }
        if (order < 0) {
            best = n;
            n = RB_LEFT(n, link);
        } else {
            n = RB_RIGHT(n, link);
        }
    }
    return best;
}

static struct omap_node *find_hashed(const struct omap *m, struct bytes key, uint64_t hash)
{
    if (m->index.bucket_count == 0) {
        struct omap_node *n = m->root;
        int order = 0;
        while (n != NULL && (order = compare_keys(key, key_of(n))) != 0) {
            n = order < 0 ? RB_LEFT(n, link) : RB_RIGHT(n, link);
        }
        return n;
    }
    for (struct hash_link *l = *hash_index_bucket(&m->index, hash); l != NULL; l = l->next) {
        if (l->hash == (uint32_t)hash && bytes_equal(key_of(node_of(l)), key)) {
            return node_of(l);
        }
    }
    return NULL;
}

static struct omap_node *find(const struct omap *m, struct bytes key)
{
    if (m->count == 0) {
        return NULL;
    }
    return find_hashed(m, key, m->index.bucket_count > 0 ? omap_hash(key, m->seed) : 0);
}

static void node_destroy(struct omap_node *n)
{
    blob_unref(n->value);
    mem_free(n);
}

static void detach(struct omap *m, struct omap_node *n)
{
    m->count--;
    m->bytes -= item_bytes(n);
    m->deletions -= n->value == NULL ? 1 : 0;
    if (m->index.bucket_count > 0) {
        hash_index_remove(&m->index, &n->hashed);
    }
    if (n->is_waiting) {
        wait_remove(m, n);
    } else {
        (void)RB_REMOVE(tree, tree_of(m), n);
    }
}

static void remove_node(struct omap *m, struct omap_node *n)
{
    detach(m, n);
    node_destroy(n);
}

void omap_init(struct omap *m)
{
    *m = (struct omap){0};
}

/* Returns an arbitrary node, preferring waiting ones, or NULL if the map is empty. */
static struct omap_node *any(struct omap *m)
{
    return m->lane_count > 0 ? m->lanes[m->lane_count - 1].first : RB_MIN(tree, tree_of(m));
}

/* Frees the tree in key order. Rotations bring each node to the top; nothing is rebalanced. */
static void destroy_tree(struct omap *m)
{
    for (struct omap_node *n = m->root; n != NULL; n = m->root) {
        m->root = RB_LEFT(n, link);
        if (m->root != NULL) {
            RB_LEFT(n, link) = RB_RIGHT(m->root, link);
            RB_RIGHT(m->root, link) = n;
        } else {
            m->root = RB_RIGHT(n, link);
            m->count--;
            m->bytes -= item_bytes(n);
            m->deletions -= n->value == NULL ? 1 : 0;
            node_destroy(n);
        }
    }
}

void omap_deinit(struct omap *m)
{
    destroy_tree(m);
    if (m->index.bucket_count == 0) {
        ensure(m->count == 0 && m->bytes == 0 && m->lanes == NULL); /* Only hashed rows wait. */
        return;
    }
    hash_index_deinit(&m->index);
    for (struct omap_node *n = any(m); n != NULL; n = any(m)) {
        remove_node(m, n);
    }
    ensure(m->count == 0 && m->bytes == 0 && m->deletions == 0);
    mem_free(m->lanes);
    m->lanes = NULL;
    m->lane_capacity = 0;
}

/* Takes over the reference to value. */
static void replace_value(struct omap *m, struct omap_node *n, struct blob *value)
{
    m->bytes -= item_bytes(n);
    m->deletions -= n->value == NULL ? 1 : 0;
    blob_unref(n->value);
    n->value = value;
    m->bytes += item_bytes(n);
    m->deletions += n->value == NULL ? 1 : 0;
}

/* Takes ownership of n, whose key must not be in the map. */
static void add_node(struct omap *m, struct omap_node *n, bool may_wait)
{
    n->is_waiting = may_wait && m->index.bucket_count > 0 && wait_add(m, n);
    if (!n->is_waiting) {
        struct omap_node *there = RB_INSERT(tree, tree_of(m), n);
        ensure(there == NULL);
    }
    m->count++;
    m->bytes += item_bytes(n);
    m->deletions += n->value == NULL ? 1 : 0;
    index_add(m, n);
}

static void put(struct omap *m, struct bytes key, struct blob *value, bool may_wait)
{
    ensure(key.size <= UINT32_MAX);
    uint64_t hash = omap_hash(key, m->seed);
    struct omap_node *there = find_hashed(m, key, hash);
    if (there != NULL) {
        replace_value(m, there, value);
        return;
    }
    size_t size = offsetof(struct omap_node, key) + key.size;
    struct omap_node *n = mem_alloc(MAX(size, sizeof *n));
    n->value = value;
    n->hashed.hash = (uint32_t)hash;
    n->hashed.key_size = (uint32_t)key.size;
    bytes_copy(n->key, key);
    add_node(m, n, may_wait);
}

void omap_put(struct omap *m, struct bytes key, struct blob *value)
{
    put(m, key, value, false);
}

void omap_put_later(struct omap *m, struct bytes key, struct blob *value)
{
    put(m, key, value, true);
}

void omap_remove(struct omap *m, struct bytes key)
{
    struct omap_node *n = find(m, key);
    if (n != NULL) {
        remove_node(m, n);
    }
}

static struct omap_item item_of(const struct omap_node *n)
{
    return (struct omap_item){.key = key_of(n), .value = n->value};
}

static bool answer(const struct omap_node *n, struct omap_item *out_item)
{
    if (n != NULL) {
        *out_item = item_of(n);
    }
    return n != NULL;
}

bool omap_get_hashed(const struct omap *m,
                     struct bytes key,
                     uint64_t hash,
                     struct omap_item *out_item)
{
    return answer(m->count > 0 ? find_hashed(m, key, hash) : NULL, out_item);
}

void omap_prefetch(const struct omap *m, const uint64_t *hashes, unsigned count)
{
    if (m->count > 0) {
        hash_index_prefetch(&m->index, hashes, count);
    }
}

bool omap_get(const struct omap *m, struct bytes key, struct omap_item *out_item)
{
    return answer(find(m, key), out_item);
}

bool omap_seek_at(const struct omap *m,
                  struct bytes from,
                  const struct omap_node **at,
                  struct omap_item *out_item)
{
    ensure(is_ordered(m, from));
    const struct omap_node *n = seek(m, from);
    if (n != NULL) {
        *at = n;
    }
    return answer(n, out_item);
}

bool omap_seek(const struct omap *m, struct bytes from, struct omap_item *out_item)
{
    const struct omap_node *n = NULL;
    return omap_seek_at(m, from, &n, out_item);
}

uint64_t omap_memory(const struct omap *m)
{
    return m->bytes + m->count * (sizeof(struct omap_node) + sizeof(struct blob)) +
           m->index.bucket_count * sizeof(void *);
}

bool omap_last(const struct omap *m, struct omap_item *out_item)
{
    ensure(m->waiting_count == 0);
    struct tree tree = {.rbh_root = m->root};
    return answer(RB_MAX(tree, &tree), out_item);
}

bool omap_next(const struct omap *m, const struct omap_node **at, struct omap_item *out_item)
{
    /* The tree macros do not accept const, but RB_MIN and RB_NEXT only read. */
    struct omap_node *n = (struct omap_node *)(uintptr_t)*at;
    struct tree tree = {.rbh_root = m->root};
    ensure(n != NULL || m->waiting_count == 0);
    n = n == NULL ? RB_MIN(tree, &tree) : RB_NEXT(tree, &tree, n);
    if (n == NULL) {
        return false;
    }
    *at = n;
    *out_item = item_of(n);
    return true;
}

/* Uses the hash table if there is one, because a concurrent omap_order may change the tree. */
static void collect(const struct omap *m, struct place *out_places)
{
    size_t count = 0;
    for (size_t i = 0; i < m->index.bucket_count; i++) {
        for (struct hash_link *l = m->index.buckets[i]; l != NULL; l = l->next) {
            out_places[count++] = place_of(node_of(l));
        }
    }
    struct tree tree = {.rbh_root = m->index.bucket_count == 0 ? m->root : NULL};
    for (struct omap_node *n = RB_MIN(tree, &tree); n != NULL; n = RB_NEXT(tree, &tree, n)) {
        out_places[count++] = place_of(n);
    }
    ensure(count == m->count);
}

struct omap_item *omap_items(const struct omap *m)
{
    size_t count = m->count;
    struct place *places = mem_alloc((count + 1) * sizeof places[0]);
    struct omap_item *items = mem_alloc((count + 1) * sizeof items[0]);
    collect(m, places);
    qsort(places, count, sizeof places[0], compare_places);
    for (size_t i = 0; i < count; i++) {
        yield_after_row(NULL, NULL);
        items[i] = item_of(places[i].node);
    }
    mem_free(places);
    return items;
}

bool omap_take(struct omap *m, struct buf *out_key, struct blob **out_value)
{
    struct omap_node *n = any(m);
    if (n == NULL) {
        return false;
    }
    detach(m, n);
    buf_append_bytes(out_key, key_of(n));
    *out_value = n->value;
    mem_free(n);
    return true;
}

/* Waiting rows are checked one by one, which is cheaper than inserting them into the tree. */
static void remove_waiting(struct omap *m, struct bytes from, struct bytes to)
{
    size_t first = lane_seek(m, lane_number(m, from));
    size_t end = lane_seek(m, lane_number(m, to));
    end += is_lane_at(m, end, lane_number(m, to)) ? 1 : 0;
    while (end > first) { /* This goes backwards, because a lane goes with its last row. */
        struct omap_node *next = NULL;
        for (struct omap_node *n = m->lanes[--end].first; n != NULL; n = next) {
            next = n->beside.next;
            if (bytes_compare(from, key_of(n)) <= 0 && bytes_compare(key_of(n), to) < 0) {
                remove_node(m, n);
            }
        }
    }
}

void omap_remove_range(struct omap *m, struct bytes from, struct bytes to)
{
    struct omap_node *next = NULL;
    remove_waiting(m, from, to);
    for (struct omap_node *n = seek(m, from); n != NULL && bytes_compare(key_of(n), to) < 0;
         n = next) {
        next = RB_NEXT(tree, tree_of(m), n);
        remove_node(m, n);
    }
}

void omap_merge(struct omap *m, struct omap *from)
{
    for (struct omap_node *n = any(from); n != NULL; n = any(from)) {
        detach(from, n);
        omap_remove(m, key_of(n));
        if (n->value == NULL) {
            node_destroy(n);
        } else {
            n->hashed.hash = (uint32_t)omap_hash(key_of(n), m->seed);
            add_node(m, n, false); /* The node is moved, not copied. */
        }
    }
}
