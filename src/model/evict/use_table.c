#include "model/evict/use_table.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/assert.h"
#include "base/mem.h"
#include "model/data/slot.h"

#define LOG_FACTOR 10u /* Redis' default of lfu-log-factor */
#define KIND_BITS 2u
#define VALUE_BITS 24u
#define BUCKET_BYTES (USE_WAYS * sizeof(struct use_cell))
#define BUCKETS_MAX (1u << 16) /* Rebuilding a larger segment would stall the loop. */

_Static_assert(USE_VALUE_MAX < 1u << VALUE_BITS, "a cell has room for any value");
_Static_assert(UINT64_MAX >> USE_SLOT_SHIFT == SLOT_COUNT - 1, "any id names a slot");

struct use_cell {
    uint64_t id;    /* 0 if the cell is free */
    uint64_t state; /* from the top: the time of the last use, the value, the kind */
};

uint64_t use_id(uint8_t database, struct bytes key)
{
    /* XXH3 only adds its seed to a short key, so similar keys need seeds that are far apart. */
    uint64_t hash = XXH3_64bits_withSeed(key.data, key.size, database * XXH_PRIME64_1);
    return (uint64_t)slot_of_key(key) << USE_SLOT_SHIFT | hash >> (64 - USE_SLOT_SHIFT) | 1;
}

uint32_t use_credit(const struct use *use)
{
    return use->kind == USE_GIVEN_IDLE_TIME ? USE_POINTS_NEW * USE_POINT_MS : use->value;
}

static uint32_t credit_after(const struct use *use, uint64_t ms)
{
    return use_credit(use) > ms ? use_credit(use) - (uint32_t)ms : 0;
}

/* ---- cells ----------------------------------------------------------------------------------- */

static struct use_cell pack(const struct use *use, uint64_t now_ms)
{
    uint64_t used_ms = (now_ms - use->idle_ms) & USE_IDLE_MS_MAX;
    return (struct use_cell){use->id,
                             (used_ms << VALUE_BITS | use->value) << KIND_BITS | use->kind};
}

static struct use unpack(const struct use_cell *cell, uint64_t now_ms)
{
    return (struct use){
        .id = cell->id,
        .idle_ms = (now_ms - (cell->state >> (VALUE_BITS + KIND_BITS))) & USE_IDLE_MS_MAX,
        .value = (uint32_t)(cell->state >> KIND_BITS) & ((1u << VALUE_BITS) - 1),
        .kind = (enum use_kind)(cell->state & ((1u << KIND_BITS) - 1)),
    };
}

static size_t segment_of(uint64_t id)
{
    return (id >> 32) % USE_SEGMENTS;
}

/* As a segment grows, keys move only to later buckets. */
static struct use_cell *bucket_of(const struct use_segment *s, uint64_t id)
{
    return s->cells + ((id & UINT32_MAX) * s->buckets >> 32) * USE_WAYS;
}

/* Returns the key's cell, or else a free one, or else NULL. */
static struct use_cell *probe(const struct use_segment *s, uint64_t id)
{
    if (s->buckets == 0) {
        return NULL;
    }
    struct use_cell *bucket = bucket_of(s, id);
    for (unsigned i = 0; i < USE_WAYS; i++) {
        if (bucket[i].id == id || bucket[i].id == 0) {
            return &bucket[i];
        }
    }
    return NULL;
}

static int64_t coldness(const struct use_table *t, const struct use_cell *cell, uint64_t now_ms)
{
    struct use use = unpack(cell, now_ms);
    return (int64_t)use.idle_ms - (t->is_by_frequency ? use_credit(&use) : 0);
}

static struct use_cell *coldest(const struct use_table *t, uint64_t id, uint64_t now_ms)
{
    struct use_cell *bucket = bucket_of(&t->segments[segment_of(id)], id);
    unsigned found = 0;
    int64_t most = INT64_MIN;
    for (unsigned i = 0; i < USE_WAYS; i++) {
        int64_t cold = coldness(t, &bucket[i], now_ms);
        if (cold > most) {
            most = cold;
            found = i;
        }
    }
    return &bucket[found];
}

/* Doubling loses no key. The last step may be smaller, and may overfill a bucket. */
static void grow(struct use_table *t, struct use_segment *s)
{
    struct use_segment old = *s;
    s->buckets = old.buckets > 0 ? 2 * old.buckets : 1;
    s->buckets = MIN(s->buckets, t->buckets_max);
    s->cells = mem_alloc_zero(s->buckets * BUCKET_BYTES);
    t->bytes += (s->buckets - old.buckets) * BUCKET_BYTES;
    for (size_t i = 0; i < (size_t)old.buckets * USE_WAYS; i++) {
        struct use_cell *cell = old.cells[i].id != 0 ? probe(s, old.cells[i].id) : NULL;
        if (cell != NULL) {
            *cell = old.cells[i];
        }
    }
    mem_free(old.cells);
}

/* Returns the key's cell, or the one that it would take. */
static struct use_cell *place(struct use_table *t, uint64_t id, uint64_t now_ms)
{
    struct use_segment *s = &t->segments[segment_of(id)];
    struct use_cell *cell = probe(s, id);
    ensure(id != 0);
    while (cell == NULL && s->buckets < t->buckets_max) {
        grow(t, s);
        cell = probe(s, id);
    }
    return cell != NULL ? cell : coldest(t, id, now_ms);
}

/* ---- the table ------------------------------------------------------------------------------- */

void use_table_init(struct use_table *t, uint64_t bytes_max)
{
    uint64_t buckets = bytes_max / USE_SEGMENTS / BUCKET_BYTES;
    *t = (struct use_table){.buckets_max = 1};
    if (buckets > 1) {
        t->buckets_max = buckets < BUCKETS_MAX ? (uint32_t)buckets : BUCKETS_MAX;
    }
}

void use_table_deinit(struct use_table *t)
{
    for (unsigned i = 0; i < USE_SEGMENTS; i++) {
        mem_free(t->segments[i].cells);
    }
}

static uint32_t with_one_more_use(uint32_t credit)
{
    uint32_t points = (credit + USE_POINT_MS / 2) / USE_POINT_MS;
    uint32_t earned = points > USE_POINTS_NEW ? points - USE_POINTS_NEW : 0;
    credit += USE_POINT_MS / (earned * LOG_FACTOR + 1);
    return MIN(credit, USE_VALUE_MAX);
}

void use_table_count(struct use_table *t, uint64_t id, bool is_write, uint64_t now_ms)
{
    struct use_cell *cell = place(t, id, now_ms);
    /* A first read is usually a miss. With the write that follows, it must not look like a hit. */
    struct use use = {.id = id, .value = (USE_POINTS_NEW - (is_write ? 0 : 1)) * USE_POINT_MS};
    if (cell->id == id) {
        struct use old = unpack(cell, now_ms);
        uint32_t credit = with_one_more_use(credit_after(&old, old.idle_ms));
        if (credit > use.value) {
            use.value = credit; /* A key must not be worse off for being remembered. */
        }
    }
    *cell = pack(&use, now_ms);
}

void use_table_merge(struct use_table *t, const struct use *use, uint64_t now_ms)
{
    ensure(use->value <= USE_VALUE_MAX && use->kind < USE_KIND_COUNT);
    struct use_cell *cell = place(t, use->id, now_ms);
    if (cell->id != use->id) {
        struct use_cell added = pack(use, now_ms);
        if (cell->id == 0 || coldness(t, &added, now_ms) <= coldness(t, cell, now_ms)) {
            *cell = added;
        }
        return;
    }
    struct use own = unpack(cell, now_ms);
    struct use later = use->idle_ms <= own.idle_ms ? *use : own;
    struct use earlier = use->idle_ms <= own.idle_ms ? own : *use;
    uint32_t credit = credit_after(&earlier, earlier.idle_ms - later.idle_ms);
    if (later.kind == USE_COUNTED && credit > later.value) {
        later.value = credit;
    }
    *cell = pack(&later, now_ms);
}

bool use_table_find(const struct use_table *t, uint64_t id, uint64_t now_ms, struct use *out)
{
    const struct use_segment *s = &t->segments[segment_of(id)];
    const struct use_cell *cell = probe(s, id);
    if (cell != NULL && cell->id == id) {
        *out = unpack(cell, now_ms);
        return true;
    }
    *out = (struct use){.idle_ms = USE_IDLE_MS_MAX};
    if (cell == NULL && s->buckets == t->buckets_max) {
        out->idle_ms = unpack(coldest(t, id, now_ms), now_ms).idle_ms;
    }
    return false;
}

void use_table_prefetch(const struct use_table *t, uint64_t id)
{
    const struct use_segment *s = &t->segments[segment_of(id)];
    if (s->buckets > 0) {
        __builtin_prefetch(bucket_of(s, id));
        __builtin_prefetch(bucket_of(s, id) + USE_WAYS / 2);
    }
}

unsigned use_table_next(const struct use_table *t,
                        struct use_cursor *cursor,
                        uint64_t now_ms,
                        struct use out[USE_WAYS])
{
    ensure(!use_cursor_is_done(*cursor));
    const struct use_segment *s = &t->segments[cursor->segment];
    if (cursor->bucket == s->buckets) {
        *cursor = (struct use_cursor){.segment = cursor->segment + 1};
        return 0;
    }
    const struct use_cell *bucket = s->cells + (size_t)cursor->bucket++ * USE_WAYS;
    unsigned count = 0;
    for (; count < USE_WAYS && bucket[count].id != 0; count++) {
        out[count] = unpack(&bucket[count], now_ms);
    }
    return count;
}
