#include "base/mem.h"
#include "base/prng.h"
#include "model/keyspace/page_view.h"
#include "model/keyspace/tree/tree_internal.h"

#define ELEMENTS_MAX 4096u
#define EDITS_MAX 8u
#define NOISE_BYTES (16u * KIB)

/* Items borrow their bytes from here. */
static uint8_t noise[2 * NOISE_BYTES];

struct model {
    struct prng prng;
    size_t key_bytes; /* 0 for a tree that is not sorted */
    uint64_t keys;    /* number of different keys */
    uint64_t value_bytes_max;
    uint64_t count;
    struct item items[ELEMENTS_MAX];
};

/* An edit removes items, adds one, or replaces one. */
struct edit {
    uint64_t rank;
    uint64_t removed;
    bool adds;
    struct item item;
};

struct script {
    uint64_t count;
    struct edit edits[EDITS_MAX];
};

static struct model *model_create(size_t key_bytes, uint64_t keys, uint64_t value_bytes_max)
{
    struct model *m = mem_alloc_zero(sizeof *m);
    m->key_bytes = key_bytes;
    m->keys = keys;
    m->value_bytes_max = value_bytes_max;
    prng_init(&m->prng, key_bytes + keys + value_bytes_max);
    for (size_t i = 0; i < sizeof noise; i++) {
        noise[i] = (uint8_t)prng_mix(i);
    }
    return m;
}

static uint64_t model_rank_of(const struct model *m, struct bytes key)
{
    uint64_t rank = 0;
    for (uint64_t step = ELEMENTS_MAX; step > 0; step /= 2) {
        if (rank + step <= m->count && bytes_compare(m->items[rank + step - 1].key, key) < 0) {
            rank += step;
        }
    }
    return rank;
}

static struct bytes draw_bytes(struct model *m, uint64_t size_max)
{
    size_t size = prng_below(&m->prng, prng_chance(&m->prng, 10) ? NOISE_BYTES : size_max);
    return bytes_of(noise + prng_below(&m->prng, NOISE_BYTES), size);
}

static struct edit draw_edit(struct model *m, bool grows)
{
    struct prng *p = &m->prng;
    struct edit e = {.item.key = bytes_of(noise + prng_below(p, m->keys), m->key_bytes)};
    e.item.field = draw_bytes(m, m->value_bytes_max / 8 + 1);
    e.item.value = draw_bytes(m, m->value_bytes_max);
    bool inserts = m->count == 0 || prng_chance(p, grows ? 850 : 200);
    uint64_t last = inserts ? m->count : m->count - 1;
    e.rank = prng_chance(p, 300) ? last * prng_below(p, 2) : prng_between(p, 0, last);
    e.adds = inserts || prng_chance(p, 300);
    if (!inserts) {
        bool is_range = !e.adds && !grows && prng_chance(p, 40);
        e.removed = is_range ? 1 + prng_below(p, m->count - e.rank) % 150 : 1;
        e.item.key = m->items[e.rank].key;
    } else if (m->key_bytes > 0) {
        e.rank = model_rank_of(m, e.item.key);
    }
    return e;
}

/* Draws the edits of one command and applies them to the model. */
static struct script draw_script(struct model *m, bool grows)
{
    struct script s = {.count = prng_between(&m->prng, 1, EDITS_MAX)};
    for (struct edit *e = s.edits; e < s.edits + s.count; e++) {
        *e = draw_edit(m, grows);
        struct item *at = m->items + e->rank;
        memmove(at + e->adds, at + e->removed, (m->count - e->rank - e->removed) * sizeof *at);
        m->count = m->count + e->adds - e->removed;
        if (e->adds) {
            *at = e->item;
        }
    }
    return s;
}

static void open_tree(struct page_view *v, struct tree *out_tree)
{
    struct object object = page_view_object(v);
    tree_open(out_tree, &v->view, bytes_of_text("k"), &object);
}

static void edit_tree(struct tree *t, const struct edit *e)
{
    if (!e->adds) {
        tree_remove(t, e->rank, e->removed);
    } else if (e->removed > 0) {
        tree_replace(t, e->rank, &e->item);
    } else if (e->item.key.size > 0) {
        tree_insert_sorted(t, &e->item);
    } else {
        tree_insert(t, e->rank, &e->item);
    }
}

static enum status run(struct page_view *v, const struct script *s)
{
    struct tree t;
    uint64_t writes = v->writes;
    v->execution.work = 0;
    v->execution.has_sizes = v->execution.has_leaf_sizes = true;
    v->execution.extent_next = (struct extent_id){.origin = writes};
    open_tree(v, &t);
    for (uint64_t i = 0; i < s->count; i++) {
        edit_tree(&t, &s->edits[i]);
    }
    CHECK_EQ(v->writes, writes);
    CHECK(!v->is_damaged);
    enum status status = tree_status(&t);
    if (status == STATUS_OK) {
        tree_save(&t);
    }
    tree_close(&t);
    return status;
}

/* ---- invariants ------------------------------------------------------------------------------ */

struct visit {
    struct bytes block;
    uint64_t rank; /* of the first element below */
};

static struct bytes claim(const struct page_view *v, bool *seen, uint32_t page)
{
    CHECK(page < page_view_object(v).extent.count && !seen[page]);
    seen[page] = true;
    return blob_bytes(page_view_page(v, page));
}

static void check_blocks(const struct page_view *v, const struct tree *t, const struct model *m)
{
    size_t total = (size_t)t->pages.extent.count + 1;
    bool *seen = mem_alloc_zero(total);
    struct visit *queue = mem_alloc_zero(total * sizeof *queue);
    size_t found = 1;
    queue[0].block = t->path[t->height].block;
    for (size_t i = 0; i < found && block_height(queue[i].block) > 0; i++) {
        uint64_t rank = queue[i].rank;
        for (uint32_t at = 0; at < block_count(queue[i].block); at++) {
            struct link link = block_link(queue[i].block, at);
            struct bytes key = block_item(queue[i].block, at).key;
            struct bytes child = claim(v, seen, link.page);
            CHECK(block_is_valid(child));
            CHECK_EQ(block_height(child) + 1, block_height(queue[i].block));
            CHECK_EQ(block_elements(child, block_count(child)), link.count);
            CHECK_EQ(link.bytes, block_height(child) == 0 ? child.size - BLOCK_HEADER_BYTES : 0);
            CHECK(at == 0 || bytes_compare(m->items[rank - 1].key, key) <= 0);
            CHECK(at == 0 || bytes_compare(key, m->items[rank].key) <= 0);
            queue[found++] = (struct visit){child, rank};
            rank += link.count;
        }
    }
    for (uint32_t page = t->free_page; page != TREE_NO_PAGE; found++) {
        page = get_u32_le(claim(v, seen, page).data);
    }
    CHECK_EQ(found, total);
    mem_free(queue);
    mem_free(seen);
}

/* Returns the height. */
static unsigned check_tree(struct page_view *v, struct model *m)
{
    struct tree t;
    struct item item;
    bool is_forward = prng_chance(&m->prng, 500);
    uint64_t bytes = 0;
    open_tree(v, &t);
    CHECK_EQ(t.count, m->count);
    CHECK((v->row == NULL) == (m->count == 0));
    check_blocks(v, &t, m);
    tree_range(&t,
               is_forward ? 0 : t.count - 1,
               t.count,
               is_forward ? TREE_FORWARD : TREE_BACKWARD);
    for (uint64_t i = 0; i < m->count; i++) {
        CHECK(tree_next(&t, &item));
        CHECK_EQ(t.rank, is_forward ? i : m->count - 1 - i);
        CHECK_BYTES(item.key, m->items[t.rank].key);
        CHECK_BYTES(item.field, m->items[t.rank].field);
        CHECK_BYTES(item.value, m->items[t.rank].value);
        bytes += block_item_bytes(&item);
    }
    CHECK_EQ(t.item_bytes, bytes);
    CHECK(!tree_next(&t, &item));
    for (uint64_t i = 0; i < m->count; i += 37) {
        CHECK_EQ(tree_rank_of(&t, m->items[i].key), model_rank_of(m, m->items[i].key));
    }
    unsigned height = t.height;
    tree_close(&t);
    return height;
}

static void check_same(const struct page_view *a, const struct page_view *b)
{
    CHECK_EQ(a->writes, b->writes);
    CHECK(a->row == NULL ? b->row == NULL : bytes_equal(blob_bytes(a->row), blob_bytes(b->row)));
    for (uint32_t i = 0; i < page_view_object(a).extent.count; i++) {
        CHECK_BYTES(blob_bytes(page_view_page(a, i)), blob_bytes(page_view_page(b, i)));
    }
}

/* ---- random edits ---------------------------------------------------------------------------- */

/* Stops the command at every miss and every spend in turn. An edit in place would pile up. */
static void run_with_stops(struct page_view *v, const struct script *s)
{
    v->execution.pause = NULL;
    while (run(v, s) != STATUS_OK) {
        v->execution.work_max = v->execution.work;
    }
}

/* Grows a tree to `peak` and empties it, beside a copy that stops or pauses wherever it can. */
static void grow_and_shrink(struct model *m, uint64_t peak, unsigned height_min)
{
    struct page_view warm;
    struct page_view cold;
    page_view_init(&warm);
    page_view_init(&cold);
    cold.is_cold = true;
    bool grows = true;
    for (unsigned i = 0; grows || m->count > 0; i++) {
        struct script s = draw_script(m, grows);
        CHECK_EQ(run(&warm, &s), STATUS_OK);
        omap_deinit(&cold.missed);
        cold.execution.work_max = 0;
        if (i % 32 == 0 || m->count < 10) {
            run_with_stops(&cold, &s);
            (void)check_tree(&warm, m);
            check_same(&warm, &cold);
        } else {
            cold.execution.pause = page_view_pause;
            CHECK_EQ(run(&cold, &s), STATUS_OK);
        }
        if (grows && m->count >= peak) {
            CHECK(check_tree(&warm, m) >= height_min);
            grows = false;
        }
    }
    CHECK(cold.pauses > 0);
    page_view_deinit(&warm);
    page_view_deinit(&cold);
    mem_free(m);
}

TEST(edits_by_rank_match_an_array)
{
    grow_and_shrink(model_create(0, 1, 40), 800, 1);
    grow_and_shrink(model_create(0, 1, 3000), 800, 2);
}

TEST(sorted_edits_match_an_array)
{
    grow_and_shrink(model_create(8, 5, 200), 500, 1);
    grow_and_shrink(model_create(BLOCK_KEY_BYTES_MAX, 500, 4000), 1200, 3);
}

TEST(a_queue_fills_its_leaves_and_reuses_its_pages)
{
    struct page_view v;
    page_view_init(&v);
    for (uint64_t i = 0; i < 1000; i++) {
        struct script s = {.count = i < 200 ? 1 : 2, .edits[1].removed = 1};
        s.edits[0] = (struct edit){.rank = i < 200 ? i : 200, .adds = true};
        s.edits[0].item.value = bytes_of(noise, 400); /* Ten of these fill a leaf. */
        CHECK_EQ(run(&v, &s), STATUS_OK);
    }
    CHECK(page_view_object(&v).extent.count <= 22);
    page_view_deinit(&v);
}

/* ---- damage ---------------------------------------------------------------------------------- */

static void use_damaged(struct page_view *v, struct model *m)
{
    struct tree t;
    struct item item;
    v->is_damaged = false;
    open_tree(v, &t);
    for (unsigned i = 0; i < EDITS_MAX; i++) {
        struct edit e = draw_edit(m, i % 2 == 0);
        if (e.rank + e.removed <= t.count) {
            edit_tree(&t, &e);
        }
    }
    tree_range(&t, 0, t.count, TREE_FORWARD);
    while (tree_next(&t, &item)) {
        CHECK(t.rank < ELEMENTS_MAX);
    }
    CHECK(v->is_damaged == (tree_status(&t) != STATUS_OK));
    tree_close(&t);
}

TEST(a_damaged_byte_is_reported_or_stays_inside_its_block)
{
    struct model *m = model_create(BLOCK_KEY_BYTES_MAX, 50, 2000);
    struct page_view v;
    unsigned reports = 0;
    page_view_init(&v);
    while (m->count < 100) {
        struct script s = draw_script(m, true);
        CHECK_EQ(run(&v, &s), STATUS_OK);
    }
    uint32_t pages = page_view_object(&v).extent.count;
    for (uint32_t i = 0; i < 600; i++) {
        struct blob *b = i % 3 == 0 ? v.row : page_view_page(&v, i / 3 % pages);
        size_t first = b == v.row ? OBJECT_HEADER_BYTES + EXTENT_BYTES : 0;
        size_t at = first + prng_below(&m->prng, i % 2 == 0 ? 24 : b->size) % (b->size - first);
        uint8_t flip = (uint8_t)(1u << prng_below(&m->prng, 8));
        b->data[at] ^= flip;
        use_damaged(&v, m);
        b->data[at] ^= flip;
        reports += v.is_damaged;
    }
    CHECK(reports > 0);
    (void)check_tree(&v, m);
    page_view_deinit(&v);
    mem_free(m);
}
