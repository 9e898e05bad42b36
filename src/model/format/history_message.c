#include "model/format/history_message.h"

#include "base/crc.h"
#include "base/mem.h"

#define POSITION_FORMAT 1u

void history_request_append(struct buf *out, const struct history_request *request)
{
    history_point_append(out, request->from);
    buf_append_u64(out, request->until);
    buf_append_u32(out, request->count);
    buf_append_u16(out, request->databases);
    buf_append_u8(out, request->awaits_votes);
    buf_append_sized(out, request->prefix);
}

bool history_request_read(struct bytes bytes, struct history_request *out)
{
    struct decoder d = decoder_of(bytes);
    out->from = history_point_decode(&d);
    out->until = decode_u64(&d);
    out->count = decode_u32(&d);
    out->databases = decode_u16(&d);
    out->awaits_votes = decode_bool(&d);
    out->prefix = decode_sized(&d);
    return decoder_is_done(&d);
}

void history_item_append(struct buf *out, const struct history_item *item)
{
    history_record_append(out, &item->record);
    history_point_append(out, item->next);
}

bool history_item_take(struct bytes *inout_items, struct history_item *out)
{
    struct decoder d = decoder_of(*inout_items);
    history_record_decode(&d, &out->record);
    out->next = history_point_decode(&d);
    *inout_items = d.rest;
    return !d.has_failed;
}

void history_reply_append(struct buf *out, const struct history_reply *reply)
{
    buf_append_u8(out, (uint8_t)reply->result);
    buf_append_u8(out, reply->is_end);
    buf_append_u8(out, reply->has_votes);
    buf_append_u16(out, reply->slots.first);
    buf_append_u16(out, reply->slots.end);
    history_point_append(out, reply->next);
    buf_append_bytes(out, reply->items);
}

bool history_reply_read(struct bytes bytes, struct history_reply *out)
{
    struct decoder d = decoder_of(bytes);
    out->result = (enum history_result)decode_u8(&d);
    out->is_end = decode_bool(&d);
    out->has_votes = decode_bool(&d);
    out->slots.first = decode_u16(&d);
    out->slots.end = decode_u16(&d);
    out->next = history_point_decode(&d);
    out->items = decode_rest(&d);
    struct history_item item;
    for (struct bytes rest = out->items; rest.size > 0;) {
        decoder_require(&d, history_item_take(&rest, &item));
    }
    return decoder_is_done(&d) && out->result <= HISTORY_IS_FOREIGN &&
           out->slots.first < out->slots.end && out->slots.end <= SLOT_COUNT;
}

/* ---- positions ------------------------------------------------------------------------------- */

struct history_point history_position_get(const struct history_position *p, uint32_t group)
{
    return group > 0 && group <= p->last ? p->points[group] : (struct history_point){0};
}

void history_position_set(struct history_position *p, uint32_t group, struct history_point point)
{
    ensure(group > 0 && group <= LIMIT_GROUPS);
    if (group > p->last) {
        p->points = mem_realloc(p->points, (group + 1) * sizeof p->points[0]);
        memset(p->points + p->last + 1, 0, (group - p->last) * sizeof p->points[0]);
        p->last = group;
    }
    p->points[group] = point;
}

/* A position that has lost a group would skip its changes in silence, so it has a checksum. */
void history_position_append(struct buf *out, const struct history_position *p)
{
    size_t start = out->size;
    buf_append_u8(out, POSITION_FORMAT);
    for (uint32_t group = 1; group <= p->last; group++) {
        history_point_append(out, p->points[group]);
    }
    buf_append_u32(out, crc32c(0, out->data + start, out->size - start));
}

bool history_position_read(struct bytes bytes, struct history_position *out)
{
    struct decoder d = decoder_of(bytes);
    *out = (struct history_position){0};
    decoder_require(&d, decode_u8(&d) == POSITION_FORMAT);
    while (d.rest.size >= HISTORY_POINT_BYTES && out->last < LIMIT_GROUPS) {
        history_position_set(out, out->last + 1, history_point_decode(&d));
    }
    uint32_t checksum = decode_u32(&d);
    return decoder_is_done(&d) && history_position_get(out, 1).offset > 0 &&
           checksum == crc32c(0, bytes.data, bytes.size - sizeof checksum);
}

void history_position_deinit(struct history_position *p)
{
    mem_free(p->points);
    *p = (struct history_position){0};
}
