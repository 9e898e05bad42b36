#include "model/format/ancestry.h"

bool ancestry_has(const struct ancestry *a, uint64_t branch, uint64_t time_ms)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->ancestors[i].branch == branch) {
            return a->ancestors[i].time_ms >= time_ms;
        }
    }
    return false;
}

void ancestry_append(struct buf *out, const struct ancestry *a)
{
    buf_append_u64(out, a->copied_ms);
    buf_append_u32(out, a->recovered);
    buf_append_u32(out, a->count);
    for (uint32_t i = 0; i < a->count; i++) {
        buf_append_u64(out, a->ancestors[i].branch);
        buf_append_u64(out, a->ancestors[i].time_ms);
    }
}

void ancestry_decode(struct decoder *d, struct ancestry *out)
{
    out->copied_ms = decode_u64(d);
    out->recovered = decode_u32(d);
    uint32_t count = decode_u32(d);
    decoder_require(d, count <= ANCESTORS_MAX);
    for (out->count = 0; out->count < count && !d->has_failed; out->count++) {
        out->ancestors[out->count].branch = decode_u64(d);
        out->ancestors[out->count].time_ms = decode_u64(d);
    }
}
