/* Queries and rules reduce the samples of a *bucket* of time to one value, in the same way. */
#ifndef KEYSPACE_TIMESERIES_AGGREGATE_H
#define KEYSPACE_TIMESERIES_AGGREGATE_H

#include "model/keyspace/timeseries/chunk.h"

/* These numbers are stored, so only append to them. */
enum ts_aggregator {
    TS_AVG,
    TS_SUM,
    TS_MIN,
    TS_MAX,
    TS_RANGE,
    TS_COUNT,
    TS_FIRST,
    TS_LAST,
    TS_STD_P,
    TS_STD_S,
    TS_VAR_P,
    TS_VAR_S,
    TS_AGGREGATOR_COUNT,
};

/* They are in lower case. */
extern const char *const ts_aggregator_names[TS_AGGREGATOR_COUNT];

struct ts_bucketing {
    enum ts_aggregator aggregator;
    uint64_t duration;  /* from 1 to TS_TIME_MAX */
    uint64_t alignment; /* Some bucket begins at this time. */
};

/* This is all zeros before the first value. */
struct ts_aggregate {
    uint64_t count;
    double a; /* the sum, the least value, or the first one */
    double b; /* the sum of squares, the greatest value, or the last one */
};

/* These are the first and the last time, both included. */
struct ts_span {
    uint64_t from;
    uint64_t to;
};

/* Returns the bucket of a time. The first one is cut off at 0, and the last at TS_TIME_MAX. */
struct ts_span ts_bucket_of(const struct ts_bucketing *b, uint64_t time);
void ts_aggregate_add_all(struct ts_aggregate *a,
                          enum ts_aggregator kind,
                          const struct ts_sample *samples,
                          size_t count);
/* The aggregate must not be empty. */
double ts_aggregate_value(const struct ts_aggregate *a, enum ts_aggregator kind);

static inline void ts_aggregate_add(struct ts_aggregate *a, enum ts_aggregator kind, double value)
{
    bool is_first = a->count++ == 0;
    if (kind == TS_MIN || kind == TS_MAX || kind == TS_RANGE) {
        a->a = is_first || value < a->a ? value : a->a;
        a->b = is_first || value > a->b ? value : a->b;
    } else if (kind == TS_FIRST || kind == TS_LAST) {
        a->a = is_first ? value : a->a;
        a->b = value;
    } else {
        a->a += value;
        a->b += value * value;
    }
}

#endif
