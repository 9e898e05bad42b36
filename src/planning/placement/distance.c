#include "planning/placement/distance.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/limits.h"
#include "base/units.h"

/* Two samples are about equal if they differ by at most this part of the lower one. */
#define STEADY_PART 4u
/* One node is nearer than another if that one's distance is half as long again, and this more. */
#define MARGIN_MS 8u
#define HEAD_BYTES 5u
#define FLAG_REMOTE 1u

static bool is_about(uint32_t a, uint32_t b)
{
    return MAX(a, b) - MIN(a, b) <= MIN(a, b) / STEADY_PART;
}

/* Load only ever adds to a round trip, and unevenly, so a short one is believed at once. */
void distance_sample(struct distance *d, uint64_t round_trip_us)
{
    uint16_t ms = (uint16_t)MIN(round_trip_us / MS_US, DISTANCE_UNKNOWN - 1u);
    if (ms < DISTANCE_MS_MIN) {
        ms = 0;
    }
    if (d->is_known && is_about(ms, d->ms)) {
        d->longer_samples = 0;
    } else if (!d->is_known || ms < d->ms) {
        *d = (struct distance){.is_known = true, .ms = ms};
    } else if (d->longer_samples == 0 || !is_about(ms, d->longer_ms)) {
        d->longer_samples = 1;
        d->longer_ms = ms;
    } else {
        d->longer_samples++;
        d->longer_ms = (uint16_t)MIN(d->longer_ms, ms);
    }
    if (d->longer_samples == DISTANCE_RISE_SAMPLES) {
        *d = (struct distance){.is_known = true, .ms = d->longer_ms};
    }
}

bool distance_is_nearer(uint32_t ms, uint32_t than_ms)
{
    return ms + ms / 2 + MARGIN_MS < than_ms;
}

static int compare(const void *left, const void *right)
{
    return *(const uint16_t *)left - *(const uint16_t *)right;
}

uint16_t distance_within(uint16_t *ms, uint32_t count, uint32_t needed)
{
    if (needed == 0 || needed > count) {
        return DISTANCE_UNKNOWN;
    }
    qsort(ms, count, sizeof ms[0], compare);
    return ms[needed - 1];
}

/* ---- the report ------------------------------------------------------------------------------ */

/* Zeros at the end are left out, so within a region the report has only its head. */
void distance_report_write(const struct distance_report *r,
                           const uint16_t *ms,
                           uint32_t count,
                           struct buf *out)
{
    ensure(count <= LIMIT_NODES);
    while (count > 0 && ms[count - 1] == 0) {
        count--;
    }
    struct encoder e = encoder_append(out, HEAD_BYTES + count * sizeof ms[0]);
    encode_u8(&e, r->is_remote ? FLAG_REMOTE : 0);
    encode_u16(&e, r->unreached);
    encode_u16(&e, r->median_ms);
    for (uint32_t i = 0; i < count; i++) {
        encode_u16(&e, ms[i]);
    }
}

enum status distance_report_check(struct bytes bytes)
{
    bool is_whole = bytes.size >= HEAD_BYTES && (bytes.size - HEAD_BYTES) % sizeof(uint16_t) == 0 &&
                    bytes.size <= HEAD_BYTES + LIMIT_NODES * sizeof(uint16_t);
    return bytes.size == 0 || is_whole ? STATUS_OK : STATUS_MALFORMED;
}

struct distance_report distance_report_read(struct bytes bytes)
{
    struct distance_report r = {.unreached = UINT16_MAX, .median_ms = DISTANCE_UNKNOWN};
    if (bytes.size > 0) {
        struct decoder d = decoder_of(bytes);
        r.is_remote = (decode_u8(&d) & FLAG_REMOTE) != 0;
        r.unreached = decode_u16(&d);
        r.median_ms = decode_u16(&d);
        r.each = decode_rest(&d);
        ensure(!d.has_failed);
    }
    return r;
}

uint16_t distance_report_to(const struct distance_report *r, uint32_t number)
{
    size_t at = (number - 1) * sizeof(uint16_t);
    if (r->unreached == UINT16_MAX) {
        return DISTANCE_UNKNOWN;
    }
    return at < r->each.size ? get_u16_le(r->each.data + at) : 0;
}
