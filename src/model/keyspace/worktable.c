#include "model/keyspace/worktable.h"

#include "base/mem.h"
#include "model/keyspace/element.h"

#define CHUNK_BYTES_MIN (1u * KIB)
#define CHUNK_BYTES_MAX (1u * MIB)
#define CLEARED_BUCKETS (16u * KIB)
/* Runs of this length are sorted by insertion before they are merged. */
#define RUN_ROWS 8u
#define WORK_MERGE 10u
/* Giving this many bytes back to the system costs one unit of work. */
#define FREED_BYTES_PER_WORK 4u
/* An element counts this much more towards a budget. A sizeof could differ between builds. */
#define ELEMENT_BYTES 64u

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

static void *allocate(struct worktable *w, size_t size)
{
    struct execution *e = w->tree->pages.view->execution;
    if (e != NULL) {
        e->memory += size;
    }
    return mem_alloc(size);
}

static void release(struct worktable *w, void *memory, size_t size)
{
    struct execution *e = w->tree->pages.view->execution;
    if (memory != NULL) {
        (void)spend(w, size / FREED_BYTES_PER_WORK);
        mem_free(memory);
        if (e != NULL) {
            e->memory -= size;
        }
    }
}

void worktable_init(struct worktable *w, struct tree *t, uint64_t capacity, uint64_t seed)
{
    *w = (struct worktable){.tree = t, .seed = element_seed(seed)};
    capacity = MIN(capacity, LIMIT_WORKTABLE_ELEMENTS);
    /* A large table makes its command a task before anything is allocated. */
    if (capacity > 0 && spend(w, capacity * WORK_ITEM)) {
        w->capacity = (uint32_t)capacity;
        w->elements = allocate(w, capacity * sizeof w->elements[0]);
        w->rows = allocate(w, capacity * sizeof w->rows[0]);
    }
}

void worktable_deinit(struct worktable *w)
{
    while (w->chunks != NULL) {
        struct worktable_chunk *chunk = w->chunks;
        w->chunks = chunk->older;
        release(w, chunk, sizeof *chunk + chunk->size);
    }
    release(w, w->index, ((size_t)w->index_mask + 1) * sizeof w->index[0]);
    release(w, w->rows, w->capacity * sizeof w->rows[0]);
    release(w, w->elements, w->capacity * sizeof w->elements[0]);
}

static uint8_t *take_bytes(struct worktable *w, size_t size)
{
    struct worktable_chunk *chunk = w->chunks;
    if (chunk == NULL || chunk->size - chunk->used < size) {
        size_t room = chunk != NULL ? 2 * chunk->size : CHUNK_BYTES_MIN;
        room = MIN(room, CHUNK_BYTES_MAX);
        room = MAX(room, size);
        chunk = allocate(w, sizeof *chunk + room);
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
    w->held_bytes += ELEMENT_BYTES + name.size + value.size;
    pages_afford(&w->tree->pages, w->held_bytes);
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
    w->longest = MAX(w->longest, name.size);
    w->longest = MAX(w->longest, value.size);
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
    w->index = allocate(w, buckets * sizeof w->index[0]);
    w->index_mask = (uint32_t)buckets - 1;
    size_t piece = MIN(buckets, CLEARED_BUCKETS);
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
            w->longest = MAX(w->longest, e->name_bytes);
            w->longest = MAX(w->longest, e->value_bytes);
        }
    }
    w->count = kept;
}

/* ---- sorting --------------------------------------------------------------------------------- */

/*
 * The C library's qsort could neither pause nor stop, so this is a merge sort of our own. Comparing
 * two texts would wait for memory each time. So tied rows get the next *digit* of their texts as
 * their order and are sorted again. Only what is still tied after some digits is compared directly.
 */
#define DIGIT_BYTES 7u
#define DIGITS_MAX 10u
/* The lowest byte of a digit is the number of its bytes, or this if the text goes on. */
#define DIGIT_GOES_ON (DIGIT_BYTES + 1u)

struct sorter {
    struct worktable *w;
    worktable_text_fn text;
    bool compares_texts;
    bool has_ties;
    bool *is_tied; /* For each row, it says that its order against the previous one is open. */
    struct worktable_row *spare;
};

static inline bool is_before(const struct sorter *s,
                             const struct worktable_row *a,
                             const struct worktable_row *b)
{
    if (!s->compares_texts) {
        return a->order < b->order;
    }
    return spend(s->w, 2 * WORK_MISS) &&
           element_compare(s->w->tree, s->text(a->element), s->text(b->element)) < 0;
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
static void merge(const struct sorter *s, struct worktable_row *rows, size_t middle, size_t count)
{
    struct worktable_row *spare = s->spare;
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

static void sort_rows(const struct sorter *s, struct worktable_row *rows, size_t count)
{
    for (size_t at = 0; at < count && spend(s->w, RUN_ROWS * WORK_ITEM); at += RUN_ROWS) {
        sort_run(s, rows + at, MIN(count - at, RUN_ROWS));
    }
    for (size_t run = RUN_ROWS; run < count; run *= 2) {
        for (size_t at = 0; at + run < count && spend(s->w, WORK_MERGE); at += 2 * run) {
            merge(s, rows + at, run, MIN(count - at, 2 * run));
        }
    }
}

static uint64_t digit_of(struct bytes text, size_t at)
{
    uint8_t digit[DIGIT_BYTES + 1] = {0};
    size_t left = text.size - at;
    memcpy(digit, text.data + at, MIN(left, DIGIT_BYTES));
    digit[DIGIT_BYTES] = (uint8_t)MIN(left, DIGIT_GOES_ON);
    return get_u64_be(digit);
}

static void mark_ties(struct sorter *s, uint32_t first, uint32_t end, bool are_digits)
{
    const struct worktable_row *rows = s->w->rows;
    for (uint32_t i = first + 1; i < end && spend(s->w, WORK_MERGE); i++) {
        s->is_tied[i] = rows[i].order == rows[i - 1].order &&
                        (!are_digits || (uint8_t)rows[i].order == DIGIT_GOES_ON);
        s->has_ties = s->has_ties || s->is_tied[i];
    }
}

/* Sorts each span of tied rows by the digits at this offset, or by its whole texts. */
static void break_ties(struct sorter *s, size_t offset)
{
    struct worktable *w = s->w;
    s->has_ties = false;
    for (uint32_t first = 0, end = 1; first < w->count && spend(w, WORK_MERGE); first = end++) {
        while (end < w->count && s->is_tied[end] && spend(w, WORK_MERGE)) {
            end++;
        }
        if (end - first == 1) {
            continue;
        }
        for (uint32_t i = first; i < end && spend(w, WORK_MISS); i++) {
            w->rows[i].order = digit_of(s->text(worktable_at(w, i)), offset);
        }
        sort_rows(s, w->rows + first, end - first);
        mark_ties(s, first, end, true);
    }
}

void worktable_sort(struct worktable *w, worktable_order_fn order, worktable_text_fn text)
{
    if (w->count < 2) {
        return;
    }
    struct sorter s = {
        .w = w,
        .text = text,
        .is_tied = allocate(w, w->count * sizeof s.is_tied[0]),
        .spare = allocate(w, w->count * sizeof s.spare[0]),
    };
    for (uint32_t i = 0; i < w->count && spend(w, WORK_ITEM); i++) {
        w->rows[i].order = order(worktable_at(w, i));
    }
    sort_rows(&s, w->rows, w->count);
    mark_ties(&s, 0, text != NULL ? w->count : 0, false);
    for (size_t digit = 0; digit <= DIGITS_MAX && s.has_ties; digit++) {
        s.compares_texts = digit == DIGITS_MAX;
        break_ties(&s, digit * DIGIT_BYTES);
    }
    release(w, s.is_tied, w->count * sizeof s.is_tied[0]);
    release(w, s.spare, w->count * sizeof s.spare[0]);
}

static uint64_t order_of_score(const struct element *e)
{
    return element_score_order(e->score);
}

void worktable_sort_by_score(struct worktable *w)
{
    worktable_sort(w, order_of_score, element_name);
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
