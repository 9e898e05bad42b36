/* This sums values up, and keeps the least, the greatest and the last. It begins as zeros. */
#ifndef METRICS_EXTREMES_H
#define METRICS_EXTREMES_H

#include "base/codec.h"

struct extremes {
    uint64_t count;
    uint64_t sum;
    uint64_t min;
    uint64_t max;
    uint64_t last;
};

static inline void extremes_merge(struct extremes *e, const struct extremes *later)
{
    if (later->count > 0) {
        e->min = e->count == 0 || later->min < e->min ? later->min : e->min;
        e->max = later->max > e->max ? later->max : e->max;
        e->last = later->last;
        e->sum += later->sum;
        e->count += later->count;
    }
}

static inline void extremes_add(struct extremes *e, uint64_t value)
{
    extremes_merge(e, &(struct extremes){1, value, value, value, value});
}

static inline double extremes_mean(const struct extremes *e)
{
    return e->count > 0 ? (double)e->sum / (double)e->count : 0;
}

static inline void extremes_append(struct buf *out, const struct extremes *e)
{
    buf_append_u64(out, e->count);
    buf_append_u64(out, e->sum);
    buf_append_u64(out, e->min);
    buf_append_u64(out, e->max);
    buf_append_u64(out, e->last);
}

static inline void extremes_decode(struct decoder *d, struct extremes *out)
{
    out->count = decode_u64(d);
    out->sum = decode_u64(d);
    out->min = decode_u64(d);
    out->max = decode_u64(d);
    out->last = decode_u64(d);
}

#endif
