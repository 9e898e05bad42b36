#include "model/query/vector.h"

#include <float.h>
#include <math.h>

#include "base/codec.h"

/* The compiler maps this type to one register of AVX, or to two of SSE or NEON. */
typedef float lanes __attribute__((vector_size(32)));
#define LANES (sizeof(lanes) / sizeof(float))
/* So many sums are under way at once, because each addition waits for the one before it. */
#define SUMS 4u

const char *const vector_type_names[VECTOR_TYPE_COUNT] =
    {"FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"};
const char *const vector_metric_names[VECTOR_METRIC_COUNT] = {"L2", "IP", "COSINE"};

size_t vector_blob_bytes(struct vector_shape shape)
{
    static const size_t sizes[VECTOR_TYPE_COUNT] = {4, 8, 2, 2, 1, 1};
    return sizes[shape.type] * shape.dimensions;
}

static float float_of_bits(uint32_t bits)
{
    float value = 0;
    memcpy(&value, &bits, sizeof value);
    return value;
}

/* IEEE 754's binary16 has a sign, five bits of exponent and ten of fraction. */
static float float_of_half(uint16_t bits)
{
    int exponent = bits >> 10 & 0x1f;
    int fraction = (bits & 0x3ff) | (exponent > 0 ? 0x400 : 0);
    float value =
        exponent == 0x1f ? INFINITY : ldexpf((float)fraction, (exponent > 0 ? exponent : 1) - 25);
    return bits >> 15 != 0 ? -value : value;
}

static float decode_element(enum vector_type type, struct decoder *d)
{
    switch (type) {
    case VECTOR_FLOAT64: {
        double value = decode_double(d);
        return fabs(value) <= (double)FLT_MAX ? (float)value : INFINITY;
    }
    case VECTOR_FLOAT16:
        return float_of_half(decode_u16(d));
    case VECTOR_BFLOAT16:
        return float_of_bits((uint32_t)decode_u16(d) << 16);
    case VECTOR_INT8:
        return (int8_t)decode_u8(d);
    case VECTOR_UINT8:
        return decode_u8(d);
    case VECTOR_FLOAT32:
    case VECTOR_TYPE_COUNT:
        break;
    }
    return float_of_bits(decode_u32(d));
}

void vector_decode(struct vector_shape shape, struct bytes blob, float *out_floats)
{
    struct decoder d = decoder_of(blob);
    for (uint32_t i = 0; i < shape.dimensions; i++) {
        out_floats[i] = decode_element(shape.type, &d);
    }
    ensure(decoder_is_done(&d));
}

bool vector_prepare(struct vector_shape shape, float *floats)
{
    double squares = 0;
    for (uint32_t i = 0; i < shape.dimensions; i++) {
        squares += (double)floats[i] * (double)floats[i];
    }
    if (shape.metric == VECTOR_COSINE && squares > 0 && isfinite(squares)) {
        double scale = 1 / sqrt(squares);
        for (uint32_t i = 0; i < shape.dimensions; i++) {
            floats[i] = (float)((double)floats[i] * scale);
        }
    }
    return isfinite(squares);
}

/* Returns the sum of the squared differences, or else of the products. */
__attribute__((always_inline)) static inline float sum_of(const float *a,
                                                          const uint8_t *b,
                                                          size_t count,
                                                          bool of_differences)
{
    lanes sums[SUMS] = {0};
    size_t i = 0;
    for (; i + SUMS * LANES <= count; i += SUMS * LANES) {
#pragma GCC unroll 4
        for (size_t k = 0; k < SUMS; k++) {
            lanes x;
            lanes y;
            memcpy(&x, a + i + k * LANES, sizeof x);
            memcpy(&y, b + (i + k * LANES) * sizeof(float), sizeof y);
            sums[k] += of_differences ? (x - y) * (x - y) : x * y;
        }
    }
    lanes all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    float sum = 0;
    for (size_t k = 0; k < LANES; k++) {
        sum += all[k];
    }
    for (; i < count; i++) {
        float y = 0;
        memcpy(&y, b + i * sizeof y, sizeof y);
        sum += of_differences ? (a[i] - y) * (a[i] - y) : a[i] * y;
    }
    return sum;
}

__attribute__((always_inline)) static inline float nearest_of(struct vector_shape shape,
                                                              const float *query,
                                                              struct bytes stored)
{
    size_t size = shape.dimensions * sizeof(float);
    float least = INFINITY;
    for (; stored.size >= size; stored = bytes_from(stored, size)) {
        float distance = shape.metric == VECTOR_L2
                             ? sum_of(query, stored.data, shape.dimensions, true)
                             : 1 - sum_of(query, stored.data, shape.dimensions, false);
        least = distance < least ? distance : least; /* A sum that has overflowed may be NaN. */
    }
    return least;
}

#ifdef __x86_64__
__attribute__((target("avx"))) static float nearest_with_avx(struct vector_shape shape,
                                                             const float *query,
                                                             struct bytes stored)
{
    return nearest_of(shape, query, stored);
}
#endif

float vector_distance(struct vector_shape shape, const float *query, struct bytes stored)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx")) {
        return nearest_with_avx(shape, query, stored);
    }
#endif
    return nearest_of(shape, query, stored);
}
