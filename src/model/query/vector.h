/* Vectors of all types are indexed and compared as floats. */
#ifndef QUERY_VECTOR_H
#define QUERY_VECTOR_H

#include "base/bytes.h"

enum vector_type {
    VECTOR_FLOAT32,
    VECTOR_FLOAT64,
    VECTOR_FLOAT16,
    VECTOR_BFLOAT16,
    VECTOR_INT8,
    VECTOR_UINT8,
    VECTOR_TYPE_COUNT,
};

enum vector_metric {
    VECTOR_L2,     /* the square of the Euclidean distance */
    VECTOR_IP,     /* 1 less the inner product */
    VECTOR_COSINE, /* the same for vectors that are scaled to the length 1 */
    VECTOR_METRIC_COUNT,
};

struct vector_shape {
    enum vector_type type;
    enum vector_metric metric;
    uint32_t dimensions;
};

extern const char *const vector_type_names[VECTOR_TYPE_COUNT];
extern const char *const vector_metric_names[VECTOR_METRIC_COUNT];

/* Returns the size of a client's vector. */
size_t vector_blob_bytes(struct vector_shape shape);
/* Converts a client's vector, which has that size. */
void vector_decode(struct vector_shape shape, struct bytes blob, float *out_floats);
/* Readies floats for vector_distance. Returns false if one is not finite. */
bool vector_prepare(struct vector_shape shape, float *floats);
/*
 * Returns the distance to the nearest of the prepared vectors in `stored`, which need no alignment.
 * It is the same on all processors, and infinite if there is no vector.
 */
float vector_distance(struct vector_shape shape, const float *query, struct bytes stored);

#endif
