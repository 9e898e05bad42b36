#include "model/data/traffic.h"

#include "base/assert.h"
#include "base/codec.h"

_Static_assert(TRAFFIC_KIND_COUNT *BAND_COUNT <= UINT8_MAX, "a kind and a band share a byte");

void traffic_add(struct traffic *t,
                 enum traffic_kind kind,
                 uint32_t lowest,
                 uint32_t highest,
                 uint32_t count)
{
    ensure(kind < TRAFFIC_KIND_COUNT && lowest <= highest && highest < BAND_COUNT);
    uint32_t room = UINT32_MAX - t->counts[kind][lowest][highest];
    uint32_t added = MIN(count, room);
    t->counts[kind][lowest][highest] += added;
    t->total += kind == TRAFFIC_REQUESTS ? added : 0;
}

void traffic_halve(struct traffic *t)
{
    t->total = 0;
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            for (uint32_t kind = 0; kind < TRAFFIC_KIND_COUNT; kind++) {
                t->counts[kind][low][high] /= 2;
            }
            t->total += t->counts[TRAFFIC_REQUESTS][low][high];
        }
    }
}

void traffic_by_band(const struct traffic *t, uint64_t out_loads[BAND_COUNT])
{
    memset(out_loads, 0, BAND_COUNT * sizeof out_loads[0]);
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            out_loads[low] += t->counts[TRAFFIC_REQUESTS][low][high];
            out_loads[high] += t->counts[TRAFFIC_REQUESTS][low][high];
        }
    }
}

void traffic_encode(const struct traffic *t, struct buf *out)
{
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            for (uint32_t kind = 0; kind < TRAFFIC_KIND_COUNT; kind++) {
                if (t->counts[kind][low][high] > 0) {
                    buf_append_u8(out, (uint8_t)(kind * BAND_COUNT + low));
                    buf_append_u8(out, (uint8_t)high);
                    buf_append_u32(out, t->counts[kind][low][high]);
                }
            }
        }
    }
}

enum status traffic_merge(struct traffic *t, struct bytes encoded)
{
    struct decoder d = decoder_of(encoded);
    while (d.rest.size > 0) {
        uint32_t first = decode_u8(&d);
        uint32_t kind = first / BAND_COUNT;
        uint32_t low = first % BAND_COUNT;
        uint32_t high = decode_u8(&d);
        uint32_t count = decode_u32(&d);
        if (d.has_failed || kind >= TRAFFIC_KIND_COUNT || low > high || high >= BAND_COUNT) {
            return STATUS_MALFORMED;
        }
        traffic_add(t, (enum traffic_kind)kind, low, high, count);
    }
    return STATUS_OK;
}
