/*
 * A chunk is a run of samples in the order of their times (docs/internals/disk-format.md). Each
 * takes one byte if it comes at the same interval as the one before, and differs from it by less
 * than 50 in its last decimal place. Sensors report decimals, so those are stored as integers.
 */
#ifndef KEYSPACE_TIMESERIES_CHUNK_H
#define KEYSPACE_TIMESERIES_CHUNK_H

#include "base/codec.h"

/* A chunk of this size is full. The newest one is in the row, so each add copies it. */
#define TS_CHUNK_BYTES 256u
#define TS_SAMPLE_BYTES_MAX 21u
#define TS_CHUNK_BYTES_MAX (TS_CHUNK_BYTES + TS_SAMPLE_BYTES_MAX)
#define TS_CHUNK_SAMPLES_MAX TS_CHUNK_BYTES
#define TS_SCALE_MAX 6u
#define TS_TIME_MAX ((uint64_t)INT64_MAX)

struct ts_sample {
    uint64_t time;
    double value;
};

/* Each sample is encoded relative to this, which those before it have left. */
struct ts_context {
    uint64_t time;
    uint64_t step;
    int64_t number; /* the last decimal value, times ten to the scale */
    uint8_t scale;
};

struct ts_chunk {
    uint64_t first; /* the time of the first sample */
    uint16_t count;
    uint16_t size;
    struct ts_context context;
    uint8_t bytes[TS_CHUNK_BYTES_MAX];
};

/* Processors give a NaN different signs, and replicas must store the same bytes. */
uint64_t ts_bits_of(double value);

static inline void ts_chunk_clear(struct ts_chunk *c)
{
    c->first = c->count = c->size = 0;
    c->context = (struct ts_context){0};
}

static inline bool ts_chunk_is_full(const struct ts_chunk *c)
{
    return c->size >= TS_CHUNK_BYTES;
}

/* The chunk must not be full, and the sample must be later than its last. */
void ts_chunk_append(struct ts_chunk *c, struct ts_sample sample);
/* Takes any bytes. Returns the number of samples, or 0 if they are no chunk. */
size_t ts_chunk_decode(uint64_t first,
                       struct bytes bytes,
                       struct ts_sample out[TS_CHUNK_SAMPLES_MAX],
                       struct ts_context *out_context);

#endif
