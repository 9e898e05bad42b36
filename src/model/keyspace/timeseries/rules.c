#include "base/mem.h"
#include "model/keyspace/timeseries/internal.h"

/* ---- queueing -------------------------------------------------------------------------------- */

/* Serials follow the time, so that an older copy of the source that takes its place goes on. */
static void begin_changes(struct timeseries *s, uint64_t now_ms)
{
    if (s->rule_count > 0) {
        s->serial = MAX(s->serial, now_ms * VERSIONS_PER_MS);
    }
}

static void enqueue_bucket(struct timeseries *s,
                           struct ts_rule *r,
                           uint64_t time,
                           const struct ts_aggregate *a)
{
    uint64_t bits = ts_bits_of(ts_aggregate_value(a, r->bucketing.aggregator));
    ts_enqueue(s, r, (struct ts_change){TS_CHANGE_PUT, time, bits});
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
    uint64_t from = has_lost_open ? MIN(reopened, first.from) : first.from;
    ts_enqueue(s, r, (struct ts_change){TS_CHANGE_REMOVE, from, last.to});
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
        if (kind == TS_CHANGE_PUT) {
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

void ts_add_rule(struct timeseries *s,
                 uint64_t id,
                 const struct ts_bucketing *bucketing,
                 struct bytes destination)
{
    ts_set_item(s, TS_TAG_DESTINATION, id, &destination);
    s->rules = mem_realloc(s->rules, (s->rule_count + 1) * sizeof(struct ts_rule));
    s->rules[s->rule_count++] = (struct ts_rule){id, *bucketing, .queued = 0};
}

void ts_set_source(struct timeseries *s, uint64_t id, struct bytes source)
{
    ts_set_item(s, TS_TAG_SOURCE, 0, &source);
    s->source_id = id;
    s->delivered = 0;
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
    ts_add_rule(source, id, bucketing, destination->tree->pages.key);
    ts_set_source(destination, id, source->tree->pages.key);
}

void ts_drop_rule(struct timeseries *s, struct ts_rule *rule)
{
    ts_set_item(s, TS_TAG_DESTINATION, rule->id, NULL);
    s->rule_count--;
    memmove(rule, rule + 1, (size_t)(s->rules + s->rule_count - rule) * sizeof *rule);
}

void ts_drop_source(struct timeseries *s)
{
    ts_set_item(s, TS_TAG_SOURCE, 0, NULL);
    s->source_id = s->delivered = 0;
}
