/* This file runs a query on one series: it filters the samples, and aggregates them in buckets. */
#include <math.h>

#include "command/timeseries/query.h"

_Static_assert(LIMIT_SERIES_REPLY_SAMPLES == 1048576, "TS_TOO_MANY_SAMPLES has that number");

struct ranging {
    const struct ts_query *q;
    struct pages *work;
    struct buf *out;
    uint64_t left; /* So many more samples are taken. */
    bool is_reverse;
    struct ts_span bucket; /* of the aggregate, unless that is empty */
    struct ts_aggregate aggregate;
    double previous; /* the last value that it has got */
};

static void emit(struct ranging *r, struct ts_sample sample)
{
    if (r->left > 0) {
        buf_append(r->out, &sample, sizeof sample);
        r->left--;
    }
}

static void emit_bucket(struct ranging *r, double value)
{
    uint64_t offset = r->q->bucketing.duration * r->q->bucket_halves / 2;
    emit(r, (struct ts_sample){MIN(r->bucket.from + offset, TS_TIME_MAX), value});
}

static bool is_within(struct ts_span span, uint64_t time)
{
    return time >= span.from && time <= span.to;
}

/* Emits the empty buckets between the last one and that of the sample. */
static void fill_gap(struct ranging *r, struct ts_sample next)
{
    enum ts_aggregator kind = r->q->bucketing.aggregator;
    double earlier = r->is_reverse ? next.value : r->previous;
    double value = kind == TS_SUM || kind == TS_COUNT ? 0 : kind == TS_LAST ? earlier : (double)NAN;
    while (r->left > 0 && pages_spend(r->work, WORK_ITEM)) {
        uint64_t time = r->is_reverse ? r->bucket.from - 1 : r->bucket.to + 1;
        r->bucket = ts_bucket_of(&r->q->bucketing, time);
        if (is_within(r->bucket, next.time)) {
            return;
        }
        emit_bucket(r, value);
        pages_afford(r->work, r->out->size);
    }
}

/* As in Redis, the first value of a bucket is the newest one if the query is reversed. */
static void aggregate(struct ranging *r, struct ts_sample sample)
{
    if (r->aggregate.count > 0 && !is_within(r->bucket, sample.time)) {
        emit_bucket(r, ts_aggregate_value(&r->aggregate, r->q->bucketing.aggregator));
        r->aggregate = (struct ts_aggregate){0};
        if (r->q->fills_gaps) {
            fill_gap(r, sample);
        }
    }
    if (r->aggregate.count == 0) {
        r->bucket = ts_bucket_of(&r->q->bucketing, sample.time);
    }
    ts_aggregate_add(&r->aggregate, r->q->bucketing.aggregator, sample.value);
    r->previous = sample.value;
}

static bool passes(const struct ts_query *q, struct ts_sample sample)
{
    bool has_time = q->time_count == 0;
    for (size_t i = 0; i < q->time_count && !has_time; i++) {
        has_time = q->times[i] == sample.time;
    }
    return has_time && !(sample.value < q->value_min) && !(sample.value > q->value_max);
}

static void take_chunk(struct ranging *r, const struct ts_sample *samples, size_t count)
{
    const struct ts_query *q = r->q;
    bool is_filtered = q->time_count > 0 || q->value_min > -HUGE_VAL || q->value_max < HUGE_VAL;
    if (!is_filtered && r->aggregate.count > 0 && is_within(r->bucket, samples[count - 1].time)) {
        ts_aggregate_add_all(&r->aggregate, q->bucketing.aggregator, samples, count);
        r->previous = samples[count - 1].value;
        return;
    }
    for (const struct ts_sample *it = samples; it < samples + count; it++) {
        if (passes(q, *it)) {
            (q->bucketing.duration > 0 ? aggregate : emit)(r, *it);
        }
    }
}

static struct ts_span span_of(const struct ts_query *q, const struct timeseries *s)
{
    struct ts_span listed = {q->time_count > 0 ? TS_TIME_MAX : 0,
                             q->time_count > 0 ? 0 : TS_TIME_MAX};
    for (size_t i = 0; i < q->time_count; i++) {
        listed = (struct ts_span){MIN(listed.from, q->times[i]), MAX(listed.to, q->times[i])};
    }
    return (struct ts_span){MAX(MAX(q->span.from, s->floor), listed.from),
                            MIN(q->span.to, listed.to)};
}

static void walk(struct ranging *r, struct timeseries *s)
{
    const struct ts_query *q = r->q;
    struct ts_cursor c;
    ts_cursor_begin(&c, s, span_of(q, s), r->is_reverse ? TREE_BACKWARD : TREE_FORWARD);
    while (r->left > 0 && ts_cursor_next(&c) && pages_spend(r->work, c.count * q->time_count)) {
        take_chunk(r, c.samples, c.count);
        pages_afford(r->work, r->out->size);
    }
    if (r->aggregate.count > 0) {
        emit_bucket(r, ts_aggregate_value(&r->aggregate, r->q->bucketing.aggregator));
    }
}

bool ts_query_run(const struct ts_query *q,
                  struct timeseries *s,
                  const struct ts_parcel *parcel,
                  struct buf *out)
{
    struct ranging r = {q,
                        &s->tree->pages,
                        out,
                        MIN(q->count, LIMIT_SERIES_REPLY_SAMPLES + 1),
                        .is_reverse = (q->form & TS_FORM_REVERSE) != 0};
    if (parcel != NULL && ts_deliver(s, parcel) && q->is_latest) {
        ts_show_open(s, parcel);
    }
    if ((q->form & TS_FORM_RANGE) != 0) {
        walk(&r, s);
    } else if (s->count > 0 && s->newest.time >= s->floor) {
        emit(&r, s->newest);
    }
    return r.left > 0 || q->count <= LIMIT_SERIES_REPLY_SAMPLES;
}
