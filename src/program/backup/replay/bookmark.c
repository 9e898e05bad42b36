#include "program/backup/replay/bookmark.h"

#include "base/crc.h"

void bookmark_append(struct buf *out, const struct bookmark *b)
{
    buf_append(out, b->moment.id, sizeof b->moment.id);
    buf_append(out, b->moment.cluster, sizeof b->moment.cluster);
    buf_append_u64(out, b->moment.sequence);
    buf_append_u64(out, b->moment.operations);
    buf_append_u64(out, b->lead);
    buf_append_u32(out, b->counts_crc);
    buf_append_u8(out, b->has_events);
    if (b->moment.branch != 0) {
        buf_append_u64(out, b->moment.branch);
        buf_append_u64(out, b->moment.position);
        buf_append_u32(out, b->moment.recovered);
        buf_append_u32(out, b->moment.every_ms);
        buf_append_u8(out, b->is_switching);
        buf_append_u8(out, b->has_switched);
        buf_append_u32(out, b->pause_ms);
        buf_append_u64(out, b->arrived_ms);
        buf_append_u64(out, b->moment.time_ms);
        buf_append_u64(out, b->moment.copied_ms);
        buf_append_u8(out, b->is_handover);
    }
}

struct bookmark bookmark_of(const struct loading_moment *stored)
{
    struct decoder d = decoder_of(loading_moment_name(stored));
    struct bookmark b = {.moment.time_ms = stored->time_ms};
    bytes_copy(b.moment.id, decode_bytes(&d, sizeof b.moment.id));
    bytes_copy(b.moment.cluster, decode_bytes(&d, sizeof b.moment.cluster));
    b.moment.sequence = decode_u64(&d);
    b.moment.operations = decode_u64(&d);
    b.lead = decode_u64(&d);
    b.counts_crc = decode_u32(&d);
    b.has_events = decode_bool(&d);
    if (d.rest.size > 0) {
        b.moment.branch = decode_u64(&d);
        b.moment.position = decode_u64(&d);
        b.moment.recovered = decode_u32(&d);
        b.moment.every_ms = decode_u32(&d);
        b.is_switching = decode_bool(&d);
        b.has_switched = decode_bool(&d);
        b.pause_ms = decode_u32(&d);
        b.arrived_ms = decode_u64(&d);
        b.moment.time_ms = decode_u64(&d);
        b.moment.copied_ms = decode_u64(&d);
        b.is_handover = decode_bool(&d);
    }
    return d.has_failed ? (struct bookmark){0} : b;
}

uint32_t bookmark_counts_crc(const uint64_t keys[DATABASES_STORED])
{
    uint8_t bytes[LIMIT_DATABASES][sizeof *keys];
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        put_u64_le(bytes[i], keys[i]);
    }
    return crc32c(0, bytes, sizeof bytes);
}
