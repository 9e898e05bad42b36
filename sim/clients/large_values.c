#include "sim/clients/large_values.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/prng.h"
#include "sim/clients/values.h"

/* The period is prime and values travel in pieces of round sizes, so no two pieces look alike. */
#define PERIOD_BYTES 4093u
#define HEAD_BYTES_MAX 48u

/* A value starts with its number and size, as in "w17.300000."; a repeating pattern follows. */
static size_t print_head(char head[HEAD_BYTES_MAX], int64_t number, size_t size)
{
    int length = snprintf(head, HEAD_BYTES_MAX, "w%" PRId64 ".%zu.", number, size);
    ensure(length > 0);
    return (size_t)length;
}

static void fill_period(uint8_t period[PERIOD_BYTES], int64_t number)
{
    struct prng p;
    prng_init(&p, (uint64_t)number);
    for (size_t i = 0; i < PERIOD_BYTES; i++) {
        period[i] = (uint8_t)prng_next(&p);
    }
}

static void put_value(struct buf *out, int64_t number, size_t size)
{
    char head[HEAD_BYTES_MAX];
    size_t head_size = print_head(head, number, size);
    uint8_t period[PERIOD_BYTES];
    fill_period(period, number);
    ensure(size >= head_size + PERIOD_BYTES);
    buf_append(out, head, head_size);
    for (size_t left = size - head_size; left > 0;) {
        size_t part = MIN(left, PERIOD_BYTES);
        buf_append(out, period, part);
        left -= part;
    }
}

void large_put_set(struct buf *out, const char *key, int64_t number, size_t size)
{
    buf_append_text(out, "*3\r\n");
    resp_put_text(out, "SET");
    resp_put_text(out, key);
    buf_printf(out, "$%zu\r\n", size);
    put_value(out, number, size);
    buf_append_text(out, "\r\n");
}

bool large_parse(struct bytes text, int64_t *out_number)
{
    const uint8_t *dot = text.size > 0 ? memchr(text.data, '.', text.size) : NULL;
    if (dot == NULL || text.data[0] != 'w' ||
        !bytes_to_i64(bytes_of(text.data + 1, (size_t)(dot - text.data) - 1), out_number)) {
        return false;
    }
    char head[HEAD_BYTES_MAX];
    size_t head_size = print_head(head, *out_number, text.size);
    uint8_t period[PERIOD_BYTES];
    fill_period(period, *out_number);
    if (text.size < head_size + PERIOD_BYTES || memcmp(text.data, head, head_size) != 0) {
        return false;
    }
    const uint8_t *body = text.data + head_size;
    return memcmp(body, period, PERIOD_BYTES) == 0 &&
           memcmp(body, body + PERIOD_BYTES, text.size - head_size - PERIOD_BYTES) == 0;
}
