#include "model/index/message.h"

#include "base/env/shares.h"
#include "base/limits.h"

uint32_t search_answer_bytes_max(const struct env *env)
{
    uint64_t least = memory_lesser(env->memory.bytes, env->memory.least_bytes);
    return (uint32_t)MIN(memory_reply_bytes_max(least), LIMIT_REPLY_VALUES_BYTES);
}

void search_order_append(struct buf *out, const struct search_order *order)
{
    buf_append_u64(out, order->id);
    buf_append_u32(out, order->bytes_max);
    buf_append_u32(out, order->work_ms);
    buf_append_u32(out, order->contents_max);
    buf_append_sized(out, order->contents_from);
    buf_append_sized(out, order->locks);
    buf_append_sized(out, order->skipped);
    buf_append_bytes(out, order->args);
}

bool search_order_read(struct bytes bytes, struct search_order *out)
{
    struct decoder d = decoder_of(bytes);
    out->id = decode_u64(&d);
    out->bytes_max = decode_u32(&d);
    out->work_ms = decode_u32(&d);
    out->contents_max = decode_u32(&d);
    out->contents_from = decode_sized(&d);
    out->locks = decode_sized(&d);
    out->skipped = decode_sized(&d);
    out->args = d.rest;
    return !d.has_failed && out->args.size <= LIMIT_SEARCH_BYTES;
}

void search_answer_append(struct buf *out, const struct search_answer *answer)
{
    buf_append_u8(out, (uint8_t)answer->state);
    buf_append_u16(out, answer->range.first);
    buf_append_u16(out, answer->range.end);
    buf_append_u16(out, answer->built_slots);
    buf_append_u64(out, answer->total);
    buf_append_u64(out, answer->failed);
    buf_append_bytes(out, answer->hits);
}

bool search_answer_read(struct bytes bytes, struct search_answer *out)
{
    struct decoder d = decoder_of(bytes);
    uint8_t state = decode_u8(&d);
    out->state = state < SEARCH_STATE_COUNT ? state : SEARCH_UNKNOWN;
    out->range.first = decode_u16(&d);
    out->range.end = decode_u16(&d);
    out->built_slots = decode_u16(&d);
    out->total = decode_u64(&d);
    out->failed = decode_u64(&d);
    out->hits = d.rest;
    return !d.has_failed && state < SEARCH_STATE_COUNT && out->range.first < out->range.end;
}

void search_pending_append(struct buf *out, const struct search_pending *pending)
{
    buf_append_u64(out, pending->id);
    buf_append_sized(out, pending->keys);
    buf_append_u64(out, pending->total);
    buf_append_bytes(out, pending->hits);
}

struct search_pending search_pending_of(struct bytes bytes)
{
    struct decoder d = decoder_of(bytes);
    struct search_pending pending = {.id = decode_u64(&d)};
    pending.keys = decode_sized(&d);
    pending.total = decode_u64(&d);
    pending.hits = d.rest;
    return pending;
}

void search_hit_append(struct buf *out, const struct search_hit *hit)
{
    buf_append_sized(out, hit->rank);
    buf_append_sized(out, hit->order);
    buf_append_sized(out, hit->key);
    buf_append_u32(out, hit->pairs);
    buf_append_sized(out, hit->content);
}

bool search_hit_take(struct bytes *inout_hits, struct search_hit *out)
{
    struct decoder d = decoder_of(*inout_hits);
    out->rank = decode_sized(&d);
    out->order = decode_sized(&d);
    out->key = decode_sized(&d);
    out->pairs = decode_u32(&d);
    out->content = decode_sized(&d);
    *inout_hits = d.rest;
    return !d.has_failed;
}
