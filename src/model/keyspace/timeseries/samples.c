/*
 * This file reads and changes the samples of a series. A chunk is named by its rank in the tree,
 * and the tail by the rank behind the last item.
 */
#include "model/keyspace/timeseries/internal.h"

/* Decoding or encoding one sample takes about this much work. */
#define WORK_SAMPLE 4u

struct unpacked {
    uint64_t rank;
    size_t count;
    struct ts_sample samples[TS_CHUNK_SAMPLES_MAX + 1];
};

/* ---- chunks ---------------------------------------------------------------------------------- */

uint64_t ts_chunk_count(const struct timeseries *s)
{
    return s->tree->count - ts_first_chunk(s) + 1;
}

/* Returns 0 and fails the tree if the item is no chunk. */
static uint16_t count_of_item(struct tree *t, const struct item *item)
{
    if (item->key.size != 1 + sizeof(uint64_t) || item->key.data[0] != TS_TAG_CHUNK ||
        item->field.size != sizeof(uint16_t)) {
        pages_damaged(&t->pages);
        return 0;
    }
    return get_u16_le(item->field.data);
}

static size_t decode(struct tree *t,
                     uint64_t first,
                     struct bytes bytes,
                     size_t count,
                     struct ts_sample *out)
{
    struct ts_context context;
    if (ts_chunk_decode(first, bytes, out, &context) != count) {
        pages_damaged(&t->pages);
    }
    return pages_spend(&t->pages, WORK_ITEM + count * WORK_SAMPLE) ? count : 0;
}

size_t ts_decode_item(struct tree *t,
                      const struct item *item,
                      struct ts_sample out[TS_CHUNK_SAMPLES_MAX])
{
    uint16_t count = count_of_item(t, item);
    return count > 0 ? decode(t, get_u64_be(item->key.data + 1), item->value, count, out) : 0;
}

static size_t decode_tail(struct timeseries *s, struct ts_sample *out)
{
    const struct ts_chunk *tail = &s->tail;
    return decode(s->tree, tail->first, bytes_of(tail->bytes, tail->size), tail->count, out);
}

/* Returns the chunk that has this time, or would get it. */
static uint64_t rank_of(struct timeseries *s, uint64_t time)
{
    struct ts_key key;
    uint64_t first = ts_first_chunk(s);
    if (time >= s->tail.first || first >= s->tree->count) {
        return s->tree->count;
    }
    uint64_t behind = time > 0 ? tree_rank_of(s->tree, ts_key(&key, TS_TAG_CHUNK, time + 1, 0)) : 0;
    return behind > first ? behind - 1 : first;
}

static void unpack(struct timeseries *s, uint64_t rank, struct unpacked *out)
{
    struct item item;
    out->rank = rank;
    if (rank == s->tree->count) {
        out->count = decode_tail(s, out->samples);
        return;
    }
    tree_range(s->tree, rank, 1, TREE_FORWARD);
    out->count = tree_next(s->tree, &item) ? ts_decode_item(s->tree, &item, out->samples) : 0;
}

static void store(struct timeseries *s, struct ts_chunk *c)
{
    struct ts_key key;
    uint8_t count[sizeof c->count];
    put_u16_le(count, c->count);
    tree_insert_sorted(s->tree,
                       &(struct item){ts_key(&key, TS_TAG_CHUNK, c->first, 0),
                                      bytes_of(count, sizeof count),
                                      bytes_of(c->bytes, c->size)});
    ts_chunk_clear(c);
}

/* Returns how many of the samples have found room in the chunk, which loses what it had. */
static size_t fill(struct ts_chunk *c, const struct ts_sample *samples, size_t count)
{
    ts_chunk_clear(c);
    while (c->count < count && !ts_chunk_is_full(c)) {
        ts_chunk_append(c, samples[c->count]);
    }
    return c->count;
}

/*
 * Puts the samples in the place of their chunk. Too many are halved, or samples that come in
 * reverse order would each leave a chunk of one.
 */
static void repack(struct timeseries *s, const struct unpacked *u)
{
    struct ts_chunk other;
    bool is_tail = u->rank == s->tree->count;
    struct ts_chunk *c = is_tail ? &s->tail : &other;
    if (!pages_spend(&s->tree->pages, u->count * 2 * WORK_SAMPLE)) {
        return;
    }
    if (!is_tail) {
        tree_remove(s->tree, u->rank, 1);
    }
    size_t done = fill(c, u->samples, u->count);
    for (done = done < u->count ? fill(c, u->samples, u->count / 2) : done; done < u->count;) {
        store(s, c);
        done += fill(c, u->samples + done, u->count - done);
    }
    if (is_tail) {
        s->newest = u->count > 0 ? u->samples[u->count - 1] : (struct ts_sample){0};
    } else if (c->count > 0) {
        store(s, c);
    }
}

/* Removes whole chunks of the tree, and returns the number of their samples. */
static uint64_t remove_chunks(struct timeseries *s, uint64_t rank, uint64_t count)
{
    struct item item;
    uint64_t samples = 0;
    tree_range(s->tree, rank, count, TREE_FORWARD);
    tree_expect_range(s->tree);
    while (tree_next(s->tree, &item)) {
        samples += count_of_item(s->tree, &item);
    }
    if (count > 0 && ts_is_good(s)) {
        tree_remove(s->tree, rank, count);
    }
    return samples;
}

/* ---- retention ------------------------------------------------------------------------------- */

static uint64_t oldest_allowed(const struct timeseries *s)
{
    uint64_t retention = s->settings.retention;
    return retention > 0 && s->newest.time > retention ? s->newest.time - retention : 0;
}

void ts_raise_floor(struct timeseries *s)
{
    s->floor = MAX(s->floor, oldest_allowed(s));
}

/* A late sample has its whole bucket aggregated anew, so rules keep some hidden samples alive. */
static uint64_t oldest_needed(const struct timeseries *s)
{
    uint64_t time = s->floor;
    for (uint32_t i = 0; i < s->rule_count; i++) {
        time = MIN(time, ts_bucket_of(&s->rules[i].bucketing, s->floor).from);
    }
    return time;
}

bool ts_trim(struct timeseries *s, uint64_t most)
{
    uint64_t first = ts_first_chunk(s);
    uint64_t waste = s->floor > 0 ? rank_of(s, oldest_needed(s)) - first : 0;
    s->count -= remove_chunks(s, first, MIN(waste, most));
    return waste > most;
}

/* ---- changes --------------------------------------------------------------------------------- */

static double resolve(enum ts_policy policy, double old, double new)
{
    switch (policy) {
    case TS_POLICY_LAST:
        return new;
    case TS_POLICY_MIN:
        return new < old ? new : old;
    case TS_POLICY_MAX:
        return new > old ? new : old;
    case TS_POLICY_SUM:
        return old + new;
    case TS_POLICY_BLOCK:
    case TS_POLICY_FIRST:
    case TS_POLICY_COUNT:
        break;
    }
    return old;
}

static enum ts_outcome insert(struct timeseries *s, struct ts_sample sample, enum ts_policy policy)
{
    struct unpacked u;
    size_t at = 0;
    unpack(s, rank_of(s, sample.time), &u);
    while (at < u.count && u.samples[at].time < sample.time) {
        at++;
    }
    if (at < u.count && u.samples[at].time == sample.time) {
        if (policy == TS_POLICY_BLOCK) {
            return TS_DUPLICATE;
        }
        u.samples[at].value = resolve(policy, u.samples[at].value, sample.value);
    } else {
        memmove(u.samples + at + 1, u.samples + at, (u.count++ - at) * sizeof sample);
        u.samples[at] = sample;
        s->count++;
    }
    repack(s, &u);
    return TS_STORED;
}

enum ts_outcome ts_put(struct timeseries *s, struct ts_sample sample, enum ts_policy policy)
{
    if (sample.time < oldest_allowed(s)) {
        return TS_TOO_OLD;
    }
    /* The retention has grown, or the newest samples were deleted. Hidden ones must stay gone. */
    if (sample.time < s->floor) {
        (void)ts_remove(s, (struct ts_span){0, s->floor - 1});
        s->floor = 0;
    }
    if (s->count > 0 && sample.time <= s->newest.time) {
        return insert(s, sample, policy);
    }
    if (ts_chunk_is_full(&s->tail)) {
        store(s, &s->tail);
        s->may_have_waste = true;
    }
    ts_chunk_append(&s->tail, sample);
    s->newest = sample;
    s->count++;
    ts_raise_floor(s);
    return TS_STORED;
}

/* Returns how many samples the chunk has lost. */
static uint64_t remove_within(struct timeseries *s, uint64_t rank, struct ts_span span)
{
    struct unpacked u;
    size_t kept = 0;
    unpack(s, rank, &u);
    for (size_t i = 0; i < u.count; i++) {
        if (u.samples[i].time < span.from || u.samples[i].time > span.to) {
            u.samples[kept++] = u.samples[i];
        }
    }
    size_t removed = u.count - kept;
    u.count = kept;
    if (removed > 0) {
        repack(s, &u);
    }
    return removed;
}

/* The later chunks go first, so that the ranks of the earlier ones stay. */
uint64_t ts_remove(struct timeseries *s, struct ts_span span)
{
    if (span.from > span.to) {
        return 0;
    }
    uint64_t first = rank_of(s, span.from);
    uint64_t last = rank_of(s, span.to);
    uint64_t removed = remove_within(s, last, span);
    if (first < last && ts_is_good(s)) {
        removed += remove_chunks(s, first + 1, last - first - 1);
        removed += remove_within(s, first, span);
    }
    s->count -= removed;
    if (s->tail.count == 0 && ts_is_good(s) && s->tree->count > ts_first_chunk(s)) {
        struct unpacked u;
        unpack(s, s->tree->count - 1, &u);
        tree_remove(s->tree, u.rank, 1);
        repack(s, &u); /* Its rank is now that of the tail. */
    }
    return removed;
}

/* ---- reading --------------------------------------------------------------------------------- */

void ts_cursor_begin(struct ts_cursor *c,
                     struct timeseries *s,
                     struct ts_span span,
                     enum tree_direction direction)
{
    bool is_empty = span.from > span.to || span.from > s->newest.time || s->count == 0;
    uint64_t first = is_empty ? 0 : rank_of(s, span.from);
    uint64_t end = is_empty ? 0 : rank_of(s, span.to) + 1;
    c->series = s;
    c->span = span;
    c->direction = direction;
    c->has_tail = end > s->tree->count;
    end = MIN(end, s->tree->count);
    uint64_t count = end > first ? end - first : 0;
    tree_range(s->tree, direction == TREE_FORWARD ? first : end - 1, count, direction);
    tree_expect_range(s->tree);
}

static size_t next_chunk(struct ts_cursor *c)
{
    struct tree *t = c->series->tree;
    struct item item;
    if (!(c->has_tail && c->direction == TREE_BACKWARD) && tree_next(t, &item)) {
        return ts_decode_item(t, &item, c->decoded);
    }
    bool has_tail = c->has_tail;
    c->has_tail = false;
    return has_tail && tree_is_good(t) ? decode_tail(c->series, c->decoded) : 0;
}

bool ts_cursor_next(struct ts_cursor *c)
{
    for (size_t count = 0; (count = next_chunk(c)) > 0;) {
        struct ts_sample *first = c->decoded;
        struct ts_sample *end = first + count;
        while (first < end && first->time < c->span.from) {
            first++;
        }
        while (end > first && end[-1].time > c->span.to) {
            end--;
        }
        c->samples = first;
        c->count = (size_t)(end - first);
        for (; c->direction == TREE_BACKWARD && end - first > 1; first++) {
            struct ts_sample other = *first;
            *first = *--end;
            *end = other;
        }
        if (c->count > 0) {
            return true;
        }
    }
    return false;
}

uint64_t ts_visible_count(struct timeseries *s)
{
    struct ts_cursor c;
    uint64_t count = s->count;
    if (s->floor > 0) {
        ts_cursor_begin(&c, s, (struct ts_span){0, s->floor - 1}, TREE_FORWARD);
        while (ts_cursor_next(&c)) {
            count -= c.count;
        }
    }
    return count;
}
