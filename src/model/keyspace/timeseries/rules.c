#include "base/mem.h"
#include "model/keyspace/timeseries/internal.h"

/* These numbers are stored. */
enum change_kind {
    CHANGE_PUT,    /* a time, and the bits of a value */
    CHANGE_REMOVE, /* the first and the last time */
};

#define QUEUED_BYTES (TS_CHANGE_BYTES - sizeof(uint64_t))

/* ---- queueing -------------------------------------------------------------------------------- */

bool ts_has_room(const struct timeseries *s)
{
    for (uint32_t i = 0; i < s->rule_count; i++) {
        if (s->rules[i].queued >= LIMIT_SERIES_QUEUED) {
            return false;
        }
    }
    return true;
}

/* Serials follow the time, so that an older copy of the source that takes its place goes on. */
static void begin_changes(struct timeseries *s, uint64_t now_ms)
{
    if (s->rule_count > 0) {
        s->serial = MAX(s->serial, now_ms * VERSIONS_PER_MS);
    }
}

static void enqueue(struct timeseries *s,
                    struct ts_rule *r,
                    enum change_kind kind,
                    uint64_t time,
                    uint64_t rest)
{
    struct ts_key key;
    uint8_t change[QUEUED_BYTES];
    struct encoder e = encoder_of(change, sizeof change);
    encode_u8(&e, (uint8_t)kind);
    encode_u64(&e, time);
    encode_u64(&e, rest);
    tree_insert_sorted(s->tree,
                       &(struct item){ts_key(&key, TS_TAG_QUEUE, r->id, ++s->serial),
                                      .value = bytes_of(change, sizeof change)});
    r->queued++;
}

static void enqueue_bucket(struct timeseries *s,
                           struct ts_rule *r,
                           uint64_t time,
                           const struct ts_aggregate *a)
{
    enqueue(s, r, CHANGE_PUT, time, ts_bits_of(ts_aggregate_value(a, r->bucketing.aggregator)));
}

static struct ts_aggregate aggregate(struct timeseries *s,
                                     const struct ts_rule *r,
                                     struct ts_span bucket)
{
    struct ts_aggregate a = {0};
    struct ts_cursor c;
    ts_cursor_begin(&c, s, bucket, TREE_FORWARD);
    while (ts_cursor_next(&c)) {
        ts_aggregate_add_all(&a, r->bucketing.aggregator, c.samples, c.count);
    }
    return a;
}

static void feed(struct timeseries *s, struct ts_rule *r, struct ts_sample sample)
{
    if (r->aggregate.count > 0 && sample.time > r->open.to) {
        enqueue_bucket(s, r, r->open.from, &r->aggregate);
        r->aggregate = (struct ts_aggregate){0};
    }
    if (r->aggregate.count == 0) {
        r->open = ts_bucket_of(&r->bucketing, sample.time);
    }
    ts_aggregate_add(&r->aggregate, r->bucketing.aggregator, sample.value);
}

/* Aggregates the bucket of a time anew. That of the newest sample is the open one. */
static void correct(struct timeseries *s, struct ts_rule *r, uint64_t time)
{
    struct ts_span bucket = ts_bucket_of(&r->bucketing, time);
    struct ts_aggregate a = aggregate(s, r, bucket);
    if (bucket.to >= s->newest.time) {
        r->open = bucket;
        r->aggregate = a;
    } else if (a.count > 0) {
        enqueue_bucket(s, r, bucket.from, &a);
    }
}

enum ts_outcome ts_add(struct timeseries *s,
                       struct ts_sample sample,
                       enum ts_policy policy,
                       uint64_t now_ms)
{
    bool is_newest = s->count == 0 || sample.time > s->newest.time;
    enum ts_outcome outcome = ts_put(s, sample, policy);
    if (outcome == TS_STORED) {
        begin_changes(s, now_ms);
    }
    for (uint32_t i = 0; i < s->rule_count && outcome == TS_STORED && ts_is_good(s); i++) {
        if (is_newest) {
            feed(s, &s->rules[i], sample);
        } else {
            correct(s, &s->rules[i], sample.time);
        }
    }
    return outcome;
}

/*
 * All buckets that the span touches leave the destination, and those at its ends come back with
 * what is left of them. If the open bucket has lost all its samples, an earlier one opens again.
 */
static void follow_deletion(struct timeseries *s, struct ts_rule *r, struct ts_span span)
{
    struct ts_span first = ts_bucket_of(&r->bucketing, span.from);
    struct ts_span last = ts_bucket_of(&r->bucketing, span.to);
    bool has_lost_open = s->count == 0 || s->newest.time < last.from;
    uint64_t reopened =
        s->count > 0 ? ts_bucket_of(&r->bucketing, s->newest.time).from : first.from;
    enqueue(s, r, CHANGE_REMOVE, has_lost_open ? MIN(reopened, first.from) : first.from, last.to);
    if (has_lost_open) {
        r->aggregate = (struct ts_aggregate){0};
    }
    if (s->count == 0) {
        return;
    }
    correct(s, r, has_lost_open ? s->newest.time : span.to);
    if (!has_lost_open && first.from != last.from) {
        correct(s, r, span.from);
    }
}

uint64_t ts_delete(struct timeseries *s, struct ts_span span, uint64_t now_ms)
{
    span = (struct ts_span){MAX(span.from, s->floor), MIN(span.to, s->newest.time)};
    uint64_t removed = ts_remove(s, span);
    if (removed > 0) {
        begin_changes(s, now_ms);
    }
    /* A hidden sample must not be the newest, on which TS.INCRBY and the retention build. */
    if (removed > 0 && s->count > 0 && s->newest.time < s->floor && ts_is_good(s)) {
        (void)ts_remove(s, (struct ts_span){0, s->floor - 1});
        s->floor = 0;
    }
    for (uint32_t i = 0; i < s->rule_count && removed > 0 && ts_is_good(s); i++) {
        follow_deletion(s, &s->rules[i], span);
    }
    return removed;
}

/* ---- peeking and receiving ------------------------------------------------------------------- */

struct bytes ts_destination_of(struct timeseries *s, const struct ts_rule *rule)
{
    return ts_item(s, TS_TAG_DESTINATION, rule->id);
}

struct ts_rule *ts_find_rule(const struct timeseries *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->rule_count; i++) {
        if (s->rules[i].id == id) {
            return &s->rules[i];
        }
    }
    return NULL;
}

static uint64_t rank_in_queue(struct timeseries *s, const struct ts_rule *r, uint64_t serial)
{
    struct ts_key key;
    return tree_rank_of(s->tree, ts_key(&key, TS_TAG_QUEUE, r->id, serial));
}

void ts_peek(struct timeseries *s, const struct ts_rule *rule, uint64_t most, struct buf *out)
{
    struct tree *t = s->tree;
    const struct ts_aggregate *a = &rule->aggregate;
    struct item item;
    size_t size_at = out->size;
    buf_append_u32(out, 0);
    buf_append_u64(out, rule->id);
    buf_append_sized(out, t->pages.key);
    buf_append_sized(out, ts_destination_of(s, rule));
    buf_append_u64(out, s->serial);
    buf_append_u8(out, most < rule->queued);
    buf_append_u8(out, a->count > 0);
    buf_append_u64(out, rule->open.from);
    buf_append_double(out, a->count > 0 ? ts_aggregate_value(a, rule->bucketing.aggregator) : 0);
    uint64_t first = rule->queued > 0 ? rank_in_queue(s, rule, 0) : 0;
    tree_range(t, first, MIN(MIN(most, rule->queued), t->count - first), TREE_FORWARD);
    tree_expect_range(t);
    while (tree_next(t, &item)) {
        if (item.key.size != sizeof(struct ts_key) || item.value.size != QUEUED_BYTES) {
            pages_damaged(&t->pages);
            break;
        }
        buf_append_u64(out, get_u64_be(item.key.data + 1 + sizeof rule->id));
        buf_append_bytes(out, item.value);
    }
    put_u32_le(out->data + size_at, (uint32_t)(out->size - size_at - sizeof(uint32_t)));
}

static void dequeue(struct timeseries *s, struct ts_rule *r, uint64_t serial)
{
    uint64_t first = r->queued > 0 ? rank_in_queue(s, r, 0) : 0;
    uint64_t end = r->queued > 0 ? rank_in_queue(s, r, MIN(serial, s->serial) + 1) : 0;
    if (end > first && ts_is_good(s)) {
        tree_remove(s->tree, first, end - first);
        r->queued -= (uint32_t)(end - first);
    }
}

void ts_receive(struct timeseries *s, struct bytes receipts)
{
    for (struct decoder d = decoder_of(receipts); d.rest.size >= TS_RECEIPT_BYTES;) {
        struct ts_rule *r = ts_find_rule(s, decode_u64(&d));
        uint64_t serial = decode_u64(&d);
        if (r != NULL && serial == TS_RECEIPT_VOID) {
            reached("series: a void rule is dropped");
            ts_drop_rule(s, r);
        } else if (r != NULL) {
            dequeue(s, r, serial);
        }
    }
}

/* ---- delivering ------------------------------------------------------------------------------ */

bool ts_parcel_read(struct bytes bytes, struct ts_parcel *out_parcel)
{
    struct decoder d = decoder_of(bytes);
    out_parcel->id = decode_u64(&d);
    out_parcel->source = decode_sized(&d);
    out_parcel->destination = decode_sized(&d);
    out_parcel->serial = decode_u64(&d);
    out_parcel->is_partial = decode_bool(&d);
    out_parcel->has_open = decode_bool(&d);
    out_parcel->open.time = decode_u64(&d);
    out_parcel->open.value = decode_double(&d);
    out_parcel->changes = d.rest;
    return !d.has_failed && d.rest.size % TS_CHANGE_BYTES == 0 && out_parcel->id != 0 &&
           out_parcel->open.time <= TS_TIME_MAX;
}

uint64_t ts_parcel_last(const struct ts_parcel *parcel)
{
    struct bytes changes = parcel->changes;
    return changes.size > 0 ? get_u64_le(changes.data + changes.size - TS_CHANGE_BYTES) : 0;
}

struct bytes ts_source_of(struct timeseries *s)
{
    return ts_item(s, TS_TAG_SOURCE, 0);
}

bool ts_deliver(struct timeseries *s, const struct ts_parcel *parcel)
{
    if (s->source_id != parcel->id || !bytes_equal(parcel->destination, s->tree->pages.key) ||
        !bytes_equal(parcel->source, ts_source_of(s))) {
        return false;
    }
    for (struct decoder d = decoder_of(parcel->changes);
         d.rest.size > 0 && pages_spend(&s->tree->pages, WORK_ITEM);) {
        uint64_t serial = decode_u64(&d);
        uint8_t kind = decode_u8(&d);
        uint64_t time = decode_u64(&d) & TS_TIME_MAX;
        struct decoder rest = decoder_of(decode_bytes(&d, sizeof(uint64_t)));
        if (serial <= s->delivered) {
            reached("series: a change arrives again");
            continue;
        }
        s->delivered = serial;
        s->is_partial = parcel->is_partial;
        if (kind == CHANGE_PUT) {
            (void)ts_put(s, (struct ts_sample){time, decode_double(&rest)}, TS_POLICY_LAST);
        } else {
            (void)ts_remove(s, (struct ts_span){time, decode_u64(&rest) & TS_TIME_MAX});
        }
    }
    return true;
}

/* A bucket that is not closed yet hides no older one. */
void ts_show_open(struct timeseries *s, const struct ts_parcel *parcel)
{
    if (parcel->has_open && (s->count == 0 || parcel->open.time > s->newest.time)) {
        uint64_t retention = s->settings.retention;
        s->settings.retention = 0;
        (void)ts_put(s, parcel->open, TS_POLICY_LAST);
        s->settings.retention = retention;
    }
}

/* ---- both ends ------------------------------------------------------------------------------- */

struct ts_rule *ts_rule_between(struct timeseries *source, struct timeseries *destination)
{
    struct ts_rule *r = ts_find_rule(source, destination->source_id);
    bool agrees = r != NULL &&
                  bytes_equal(ts_destination_of(source, r), destination->tree->pages.key) &&
                  bytes_equal(ts_source_of(destination), source->tree->pages.key);
    return agrees ? r : NULL;
}

void ts_link(struct timeseries *source,
             struct timeseries *destination,
             const struct ts_bucketing *bucketing,
             uint64_t random)
{
    uint64_t id = (prng_mix(random) >> 2) + 1;
    ensure(source->rule_count < LIMIT_SERIES_RULES);
    while (ts_find_rule(source, id) != NULL) {
        id++;
    }
    ts_set_item(source, TS_TAG_DESTINATION, id, &destination->tree->pages.key);
    source->rules = mem_realloc(source->rules, (source->rule_count + 1) * sizeof(struct ts_rule));
    source->rules[source->rule_count++] = (struct ts_rule){id, *bucketing, .queued = 0};
    ts_set_item(destination, TS_TAG_SOURCE, 0, &source->tree->pages.key);
    destination->source_id = id;
    destination->delivered = 0;
}

void ts_drop_rule(struct timeseries *s, struct ts_rule *rule)
{
    dequeue(s, rule, s->serial);
    ts_set_item(s, TS_TAG_DESTINATION, rule->id, NULL);
    s->rule_count--;
    memmove(rule, rule + 1, (size_t)(s->rules + s->rule_count - rule) * sizeof *rule);
}

void ts_drop_source(struct timeseries *s)
{
    ts_set_item(s, TS_TAG_SOURCE, 0, NULL);
    s->source_id = s->delivered = 0;
}
