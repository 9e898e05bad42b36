#include "keyspace/worktable.h"

#include "base/mem.h"
#include "keyspace/element.h"

#define CHUNK_BYTES_MIN (1u * KIB)
#define CHUNK_BYTES_MAX (1u * MIB)
#define CLEARED_BUCKETS (16u * KIB)
/* Runs of this length are sorted by insertion before they are merged. */
#define RUN_ROWS 8u
#define WORK_MERGE 10u
/* Giving this many bytes back to the system costs one unit of work. */
#define FREED_BYTES_PER_WORK 4u

struct worktable_chunk {
    struct worktable_chunk *older;
    size_t size;
    size_t used;
    uint8_t bytes[];
};

static bool spend(struct worktable *w, uint64_t work)
{
    return pages_spend(&w->tree->pages, work);
}

/* ---- memory ---------------------------------------------------------------------------------- */

void worktable_init(struct worktable *w, struct tree *t, uint64_t capacity, uint64_t seed)
{
    *w = (struct worktable){.tree = t, .seed = element_seed(seed)};
    capacity = capacity < LIMIT_WORKTABLE_ELEMENTS ? capacity : LIMIT_WORKTABLE_ELEMENTS;
    /* A large table makes its command a task before anything is allocated. */
    if (capacity > 0 && spend(w, capacity * WORK_ITEM)) {
        w->capacity = (uint32_t)capacity;
        w->elements = mem_alloc(capacity * sizeof w->elements[0]);
        w->rows = mem_alloc(capacity * sizeof w->rows[0]);
    }
}

static void release(struct worktable *w, void *memory, size_t size)
{
    (void)spend(w, size / FREED_BYTES_PER_WORK);
    mem_free(memory);
}

void worktable_deinit(struct worktable *w)
{
    while (w->chunks != NULL) {
        struct worktable_chunk *chunk = w->chunks;
        w->chunks = chunk->older;
        release(w, chunk, chunk->size);
    }
    release(w, w->index, w->index_mask * sizeof w->index[0]);
    release(w, w->rows, w->added * sizeof w->rows[0]);
    release(w, w->elements, w->added * sizeof w->elements[0]);
}

static uint8_t *take_bytes(struct worktable *w, size_t size)
{
    struct worktable_chunk *chunk = w->chunks;
    if (chunk == NULL || chunk->size - chunk->used < size) {
        size_t room = chunk != NULL ? 2 * chunk->size : CHUNK_BYTES_MIN;
        room = room < CHUNK_BYTES_MAX ? room : CHUNK_BYTES_MAX;
        room = room > size ? room : size;
        chunk = mem_alloc(sizeof *chunk + room);
        *chunk = (struct worktable_chunk){.older = w->chunks, .size = room};
        w->chunks = chunk;
    }
    chunk->used += size;
    return chunk->bytes + chunk->used - size;
}

/* ---- adding and finding ---------------------------------------------------------------------- */

bool worktable_pass(struct worktable *w, size_t size)
{
    w->passed_bytes += size;
    if (++w->passed > LIMIT_WORKTABLE_ELEMENTS || w->passed_bytes > LIMIT_WORKTABLE_BYTES) {
        pages_fail(&w->tree->pages, STATUS_TOO_MUCH_WORK);
    }
    return spend(w, WORK_ITEM);
}

static struct element *append(struct worktable *w, struct bytes name, struct bytes value)
{
    struct view *view = w->tree->pages.view;
    ensure(w->added < w->capacity);
    uint8_t *data = take_bytes(w, name.size + value.size);
    struct element *e = &w->elements[w->added];
    if (!spend(w, sizeof *e + sizeof w->rows[0]) || !view_copy(view, data, name) ||
        !view_copy(view, data + name.size, value)) {
        pages_fail(&w->tree->pages, STATUS_NOT_CACHED);
        return NULL;
    }
    *e = (struct element){
        .data = data,
        .name_bytes = (uint32_t)name.size,
        .value_bytes = (uint32_t)value.size,
    };
    w->added++;
    w->rows[w->count++].element = e;
    w->longest = name.size > w->longest ? name.size : w->longest;
    w->longest = value.size > w->longest ? value.size : w->longest;
    return e;
}

struct element *worktable_add(struct worktable *w, struct bytes name, struct bytes value)
{
    return worktable_pass(w, name.size + value.size) ? append(w, name, value) : NULL;
}

/* The index never grows, and at most half of its buckets are used. */
static void create_index(struct worktable *w)
{
    size_t buckets = 1;
    while (buckets < 2 * (size_t)w->capacity) {
        buckets *= 2;
    }
    w->index = mem_alloc(buckets * sizeof w->index[0]);
    w->index_mask = (uint32_t)buckets - 1;
    size_t piece = buckets < CLEARED_BUCKETS ? buckets : CLEARED_BUCKETS;
    for (size_t at = 0; at < buckets && spend(w, piece * sizeof w->index[0]); at += piece) {
        memset(w->index + at, 0, piece * sizeof w->index[0]);
    }
}

/* Returns the bucket of the name, or the empty one where it belongs, or NULL after a failure. */
static uint32_t *bucket_of(struct worktable *w, struct bytes name, uint32_t place)
{
    if (w->index == NULL) {
        create_index(w);
    }
    for (uint32_t at = place; spend(w, WORK_MISS); at++) {
        uint32_t *bucket = &w->index[at & w->index_mask];
        const struct element *e = *bucket > 0 ? &w->elements[*bucket - 1] : NULL;
        if (e == NULL || (e->place == place && element_equal(w->tree, element_name(e), name))) {
            return bucket;
        }
    }
    return NULL;
}

struct element *worktable_put(struct worktable *w, struct bytes name, struct bytes value)
{
    if (!worktable_pass(w, name.size + value.size)) {
        return NULL;
    }
    uint32_t place = element_hash(w->tree, w->seed, name);
    uint32_t *bucket = bucket_of(w, name, place);
    if (bucket == NULL || *bucket > 0) {
        return bucket != NULL ? &w->elements[*bucket - 1] : NULL;
    }
    struct element *e = append(w, name, value);
    if (e != NULL) {
        e->place = place;
        *bucket = w->added;
    }
    return e;
}

struct element *worktable_find(struct worktable *w, struct bytes name)
{
    if (!worktable_pass(w, name.size)) {
        return NULL;
    }
    const uint32_t *bucket = bucket_of(w, name, element_hash(w->tree, w->seed, name));
    return bucket != NULL && *bucket > 0 ? &w->elements[*bucket - 1] : NULL;
}

void worktable_keep(struct worktable *w, uint32_t round)
{
    uint32_t kept = 0;
    w->longest = 0;
    for (uint32_t i = 0; i < w->count && spend(w, WORK_ITEM); i++) {
        const struct element *e = w->rows[i].element;
        if (e->round == round) {
            w->rows[kept++] = w->rows[i];
            w->longest = e->name_bytes > w->longest ? e->name_bytes : w->longest;
            w->longest = e->value_bytes > w->longest ? e->value_bytes : w->longest;
        }
    }
    w->count = kept;
}

/* ---- sorting --------------------------------------------------------------------------------- */

/* The C library's qsort could neither pause nor stop, so this is a merge sort of our own. */
struct sorter {
    struct worktable *w;
    worktable_tie_fn tie;
};

static inline bool is_before(const struct sorter *s,
                             const struct worktable_row *a,
                             const struct worktable_row *b)
{
    if (a->order != b->order || s->tie == NULL) {
        return a->order < b->order;
    }
    return spend(s->w, WORK_MISS) && s->tie(s->w->tree, a->element, b->element) < 0;
}

static void sort_run(const struct sorter *s, struct worktable_row *rows, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct worktable_row row = rows[i];
        size_t at = i;
        for (; at > 0 && is_before(s, &row, &rows[at - 1]); at--) {
            rows[at] = rows[at - 1];
        }
        rows[at] = row;
    }
}

/*
 * Merges the two sorted parts of `rows`, of which the first is moved to `spare`. A failure leaves
 * them in no order, but all rows are still those of elements.
 */
static void merge(const struct sorter *s,
                  struct worktable_row *rows,
                  size_t middle,
                  size_t count,
                  struct worktable_row *spare)
{
    struct bytes first = bytes_of(rows, middle * sizeof rows[0]);
    if (!tree_is_good(s->w->tree) || !is_before(s, &rows[middle], &rows[middle - 1])) {
        return;
    }
    if (!tree_is_good(s->w->tree) || !view_copy(s->w->tree->pages.view, (uint8_t *)spare, first)) {
        pages_fail(&s->w->tree->pages, STATUS_NOT_CACHED);
        return;
    }
    for (size_t left = 0, right = middle, to = 0; left < middle && spend(s->w, WORK_MERGE); to++) {
        bool takes_right = right < count && is_before(s, &rows[right], &spare[left]);
        rows[to] = *(takes_right ? &rows[right] : &spare[left]);
        right += takes_right;
        left += !takes_right;
    }
}

void worktable_sort(struct worktable *w, worktable_order_fn order, worktable_tie_fn tie)
{
    const struct sorter s = {.w = w, .tie = tie};
    size_t count = w->count;
    for (size_t at = 0; at < count && spend(w, RUN_ROWS * WORK_MISS); at += RUN_ROWS) {
        size_t end = at + RUN_ROWS < count ? at + RUN_ROWS : count;
        for (size_t i = at; i < end; i++) {
            w->rows[i].order = order(worktable_at(w, (uint32_t)i));
        }
        sort_run(&s, w->rows + at, end - at);
    }
    if (count <= RUN_ROWS) {
        return;
    }
    struct worktable_row *spare = mem_alloc(count * sizeof spare[0]);
    for (size_t run = RUN_ROWS; run < count; run *= 2) {
        for (size_t at = 0; at + run < count && spend(w, WORK_MERGE); at += 2 * run) {
            merge(&s, w->rows + at, run, count - at < 2 * run ? count - at : 2 * run, spare);
        }
    }
    release(w, spare, count * sizeof spare[0]);
}

static uint64_t order_of_score(const struct element *e)
{
    return element_score_order(e->score);
}

int worktable_compare_names(struct tree *t, const struct element *a, const struct element *b)
{
    return element_compare(t, element_name(a), element_name(b));
}

void worktable_sort_by_score(struct worktable *w)
{
    worktable_sort(w, order_of_score, worktable_compare_names);
}

static uint64_t order_of_place(const struct element *e)
{
    return e->place;
}

void worktable_sort_by_place(struct worktable *w)
{
    ensure(w->index != NULL || w->count == 0);
    w->tree->seed = w->seed;
    worktable_sort(w, order_of_place, NULL);
}

void worktable_reverse(struct worktable *w)
{
    for (uint32_t i = 0; i < w->count / 2 && spend(w, WORK_MERGE); i++) {
        struct worktable_row row = w->rows[i];
        w->rows[i] = w->rows[w->count - 1 - i];
        w->rows[w->count - 1 - i] = row;
    }
}
