#include "model/keyspace/timeseries/chunk.h"

#include <math.h>

/* A sample begins with a tag. If this bit is set, the change of the interval follows it. */
#define TAG_NEW_STEP 0x80u
/* Below the first of these, the rest of a tag is the change of the number itself. */
#define TAG_SCALED 100u /* plus a scale; the change of the number follows */
#define TAG_RAW 110u    /* plus how many of the value's high bytes follow */
/* A double has every integer below this exactly. */
#define NUMBER_END 0x1p53
/* A whole chunk of shorter steps cannot make a time wrap around. */
#define STEP_SHORT_END (TS_TIME_MAX / TS_CHUNK_SAMPLES_MAX)
#define NAN_BITS UINT64_C(0x7ff8000000000000)

static const double powers_of_ten[TS_SCALE_MAX + 1] = {1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6};

uint64_t ts_bits_of(double value)
{
    uint64_t bits = 0;
    memcpy(&bits, &value, sizeof bits);
    return isnan(value) ? NAN_BITS : bits;
}

/* ---- differences, which wrap around and are small near 0 on both sides ------------------------
 */

static uint64_t zigzag(uint64_t difference)
{
    return difference << 1 ^ (0 - (difference >> 63));
}

static uint64_t unzigzag(uint64_t coded)
{
    return coded >> 1 ^ (0 - (coded & 1));
}

static void put_varint(struct ts_chunk *c, uint64_t n)
{
    for (; n >= 0x80; n >>= 7) {
        c->bytes[c->size++] = (uint8_t)(n | 0x80);
    }
    c->bytes[c->size++] = (uint8_t)n;
}

static uint64_t take_varint(struct decoder *d)
{
    uint64_t n = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = decode_u8(d);
        n |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return n;
        }
    }
    decoder_require(d, false);
    return 0;
}

/* ---- encoding -------------------------------------------------------------------------------- */

/* A division is rounded in the same way everywhere, so every reader gets these very bits back. */
static bool is_decimal(double value, unsigned scale, int64_t *out_number)
{
    double scaled = value * powers_of_ten[scale];
    if (!(fabs(scaled) < NUMBER_END)) {
        return false;
    }
    *out_number = (int64_t)(scaled + (scaled < 0 ? -0.5 : 0.5));
    return ts_bits_of((double)*out_number / powers_of_ten[scale]) == ts_bits_of(value);
}

static uint8_t put_raw(struct ts_chunk *c, double value)
{
    uint8_t tag = TAG_RAW;
    for (uint64_t bits = ts_bits_of(value); bits != 0; bits <<= 8) {
        c->bytes[c->size++] = (uint8_t)(bits >> 56);
        tag++;
    }
    return tag;
}

/* Appends what follows the tag, and returns the tag. */
static uint8_t put_value(struct ts_chunk *c, double value)
{
    struct ts_context *x = &c->context;
    int64_t number = 0;
    unsigned scale = x->scale;
    if (!is_decimal(value, scale, &number)) {
        for (scale = 0; !is_decimal(value, scale, &number); scale++) {
            if (scale == TS_SCALE_MAX) {
                return put_raw(c, value);
            }
        }
    }
    uint64_t change = zigzag((uint64_t)number - (uint64_t)x->number);
    bool is_in_tag = scale == x->scale && change < TAG_SCALED;
    x->number = number;
    x->scale = (uint8_t)scale;
    if (!is_in_tag) {
        put_varint(c, change);
    }
    return (uint8_t)(is_in_tag ? change : TAG_SCALED + scale);
}

void ts_chunk_append(struct ts_chunk *c, struct ts_sample sample)
{
    struct ts_context *x = &c->context;
    ensure(!ts_chunk_is_full(c) && (c->count == 0 || sample.time > x->time));
    if (c->count++ == 0) {
        c->first = x->time = sample.time;
    }
    size_t tag_at = c->size++;
    uint64_t step = sample.time - x->time;
    bool has_new_step = step != x->step;
    if (has_new_step) {
        put_varint(c, zigzag(step - x->step));
    }
    x->step = step;
    x->time = sample.time;
    uint8_t tag = put_value(c, sample.value);
    c->bytes[tag_at] = has_new_step ? tag | TAG_NEW_STEP : tag;
}

/* ---- decoding -------------------------------------------------------------------------------- */

static double take_raw(struct decoder *d, unsigned size)
{
    uint64_t bits = 0;
    double value = 0;
    decoder_require(d, size <= sizeof bits);
    for (unsigned i = 0; i < size && i < sizeof bits; i++) {
        bits |= (uint64_t)decode_u8(d) << (56 - 8 * i);
    }
    memcpy(&value, &bits, sizeof value);
    return value;
}

static double take_value(struct decoder *d, struct ts_context *x, unsigned tag)
{
    uint64_t change = tag;
    if (tag >= TAG_RAW) {
        return take_raw(d, tag - TAG_RAW);
    }
    if (tag >= TAG_SCALED) {
        decoder_require(d, tag - TAG_SCALED <= TS_SCALE_MAX);
        x->scale = (uint8_t)MIN(tag - TAG_SCALED, TS_SCALE_MAX);
        change = take_varint(d);
    }
    x->number = (int64_t)((uint64_t)x->number + unzigzag(change));
    return (double)x->number / powers_of_ten[x->scale];
}

/* Takes the samples that are only a tag, as most are. The step must be below STEP_SHORT_END. */
static size_t take_plain(struct decoder *d,
                         struct ts_context *x,
                         struct ts_sample *out,
                         size_t most)
{
    const uint8_t *tags = d->rest.data;
    double divisor = powers_of_ten[x->scale];
    uint64_t number = (uint64_t)x->number;
    uint64_t time = x->time;
    uint64_t step = x->step;
    size_t count = 0;
    for (most = MIN(most, d->rest.size); count < most && tags[count] < TAG_SCALED; count++) {
        number += unzigzag(tags[count]);
        time += step;
        out[count] = (struct ts_sample){time, (double)(int64_t)number};
    }
    for (size_t i = 0; i < count && x->scale > 0; i++) { /* A division takes most of the time. */
        out[i].value /= divisor;
    }
    x->number = (int64_t)number;
    x->time = time;
    d->rest = bytes_from(d->rest, count);
    return count;
}

size_t ts_chunk_decode(uint64_t first,
                       struct bytes bytes,
                       struct ts_sample out[TS_CHUNK_SAMPLES_MAX],
                       struct ts_context *out_context)
{
    struct decoder d = decoder_of(bytes);
    struct ts_context x = {.time = first};
    size_t count = 0;
    bool is_sound = first <= TS_TIME_MAX && bytes.size <= TS_CHUNK_BYTES_MAX;
    for (; is_sound && d.rest.size > 0 && count < TS_CHUNK_SAMPLES_MAX;) {
        unsigned tag = decode_u8(&d);
        x.step += (tag & TAG_NEW_STEP) != 0 ? unzigzag(take_varint(&d)) : 0;
        is_sound = (x.step == 0) == (count == 0) && x.step <= TS_TIME_MAX - x.time;
        x.time += x.step;
        out[count++] = (struct ts_sample){x.time, take_value(&d, &x, tag & ~TAG_NEW_STEP)};
        if (x.step > 0 && x.step < STEP_SHORT_END && is_sound) {
            count += take_plain(&d, &x, out + count, TS_CHUNK_SAMPLES_MAX - count);
        }
        is_sound = is_sound && !d.has_failed && x.time <= TS_TIME_MAX;
    }
    *out_context = x;
    return is_sound && d.rest.size == 0 ? count : 0;
}
