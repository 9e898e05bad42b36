#include "data/traffic.h"

#include "base/assert.h"
#include "base/codec.h"

void traffic_add(struct traffic *t, uint32_t lowest, uint32_t highest, uint32_t count)
{
    ensure(lowest <= highest && highest < BAND_COUNT);
    uint32_t room = UINT32_MAX - t->counts[lowest][highest];
    uint32_t added = MIN(count, room);
    t->counts[lowest][highest] += added;
    t->total += added;
}

void traffic_halve(struct traffic *t)
{
    t->total = 0;
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            t->counts[low][high] /= 2;
            t->total += t->counts[low][high];
        }
    }
}

void traffic_by_band(const struct traffic *t, uint64_t out_loads[BAND_COUNT])
{
    memset(out_loads, 0, BAND_COUNT * sizeof out_loads[0]);
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            out_loads[low] += t->counts[low][high];
            out_loads[high] += t->counts[low][high];
        }
    }
}

void traffic_encode(const struct traffic *t, struct buf *out)
{
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            if (t->counts[low][high] > 0) {
                buf_append_u8(out, (uint8_t)low);
                buf_append_u8(out, (uint8_t)high);
                buf_append_u32(out, t->counts[low][high]);
            }
        }
    }
}

enum status traffic_merge(struct traffic *t, struct bytes encoded)
{
    struct decoder d = decoder_of(encoded);
    while (d.rest.size > 0) {
        uint32_t low = decode_u8(&d);
        uint32_t high = decode_u8(&d);
        uint32_t count = decode_u32(&d);
        if (d.has_failed || low > high || high >= BAND_COUNT) {
            return STATUS_MALFORMED;
        }
        traffic_add(t, low, high, count);
    }
    return STATUS_OK;
}
