#include "model/keyspace/timeseries/aggregate.h"

#include <math.h>

const char *const ts_aggregator_names[TS_AGGREGATOR_COUNT] = {
    [TS_AVG] = "avg",
    [TS_SUM] = "sum",
    [TS_MIN] = "min",
    [TS_MAX] = "max",
    [TS_RANGE] = "range",
    [TS_COUNT] = "count",
    [TS_FIRST] = "first",
    [TS_LAST] = "last",
    [TS_STD_P] = "std.p",
    [TS_STD_S] = "std.s",
    [TS_VAR_P] = "var.p",
    [TS_VAR_S] = "var.s",
};

struct ts_span ts_bucket_of(const struct ts_bucketing *b, uint64_t time)
{
    uint64_t passed = (time + b->duration - b->alignment % b->duration) % b->duration;
    return (struct ts_span){time >= passed ? time - passed : 0,
                            MIN(time + (b->duration - 1 - passed), TS_TIME_MAX)};
}

/* A copy can stay in registers, which the aggregate cannot, as the samples might overlap it. */
void ts_aggregate_add_all(struct ts_aggregate *a,
                          enum ts_aggregator kind,
                          const struct ts_sample *samples,
                          size_t count)
{
    struct ts_aggregate copy = *a;
    if (kind == TS_AVG || kind == TS_SUM) { /* With a constant kind, the loop has no branch. */
        for (size_t i = 0; i < count; i++) {
            ts_aggregate_add(&copy, TS_SUM, samples[i].value);
        }
    } else {
        for (size_t i = 0; i < count; i++) {
            ts_aggregate_add(&copy, kind, samples[i].value);
        }
    }
    *a = copy;
}

/* This is rounded as in Redis, so that dashboards show the same digits. It is never negative. */
static double variance(const struct ts_aggregate *a, bool is_of_sample)
{
    double n = (double)a->count;
    double mean = a->a / n;
    if (a->count == 1) {
        return 0;
    }
    double of_all = (a->b - 2 * a->a * a->a / n + mean * mean * n) / n;
    return of_all < 0 ? 0 : is_of_sample ? of_all * n / (n - 1) : of_all;
}

/* A square root is correctly rounded on every processor, so replicas agree (SERIES-3). */
double ts_aggregate_value(const struct ts_aggregate *a, enum ts_aggregator kind)
{
    switch (kind) {
    case TS_AVG:
        return a->a / (double)a->count;
    case TS_SUM:
    case TS_MIN:
    case TS_FIRST:
        return a->a;
    case TS_MAX:
    case TS_LAST:
        return a->b;
    case TS_RANGE:
        return a->b - a->a;
    case TS_COUNT:
        return (double)a->count;
    case TS_STD_P:
    case TS_STD_S:
        return sqrt(variance(a, kind == TS_STD_S));
    case TS_VAR_P:
    case TS_VAR_S:
        return variance(a, kind == TS_VAR_S);
    case TS_AGGREGATOR_COUNT:
        break;
    }
    unreachable("an aggregator is checked when it is read");
}
