#include "wait/record.h"

#include "base/endian.h"
#include "wait/waits.h"

enum field {
    AT_TYPE = 0,
    AT_GROUP = 1,
    AT_TERM = 3,
    AT_ID = 11,
    AT_TICKET_TERM = 19,
    AT_TICKET_SERIAL = 27,
    AT_WANTED = 35,
    AT_NAME_BYTES = 39,
};

void wait_record_append(struct buf *out, const struct wait_record *record)
{
    uint8_t *p = buf_reserve(out, WAIT_RECORD_HEADER_BYTES);
    p[AT_TYPE] = (uint8_t)record->type;
    put_u16_le(p + AT_GROUP, record->group);
    put_u64_le(p + AT_TERM, record->term);
    put_u64_le(p + AT_ID, record->id);
    put_u64_le(p + AT_TICKET_TERM, record->ticket.term);
    put_u64_le(p + AT_TICKET_SERIAL, record->ticket.serial);
    put_u32_le(p + AT_WANTED, record->wanted);
    put_u32_le(p + AT_NAME_BYTES, (uint32_t)record->name.size);
    buf_extend(out, WAIT_RECORD_HEADER_BYTES);
    buf_append_bytes(out, record->name);
}

bool wait_record_take(struct bytes *inout_rest, struct wait_record *out_record)
{
    const uint8_t *p = inout_rest->data;
    if (inout_rest->size < WAIT_RECORD_HEADER_BYTES || p[AT_TYPE] < WAIT_LEADS ||
        p[AT_TYPE] > WAIT_NOTICE) {
        return false;
    }
    size_t left = inout_rest->size - WAIT_RECORD_HEADER_BYTES;
    size_t name_bytes = get_u32_le(p + AT_NAME_BYTES);
    if (name_bytes > left || name_bytes > WAIT_NAME_BYTES_MAX) {
        return false;
    }
    *out_record = (struct wait_record){
        .type = (enum wait_record_type)p[AT_TYPE],
        .group = get_u16_le(p + AT_GROUP),
        .term = get_u64_le(p + AT_TERM),
        .id = get_u64_le(p + AT_ID),
        .ticket = {get_u64_le(p + AT_TICKET_TERM), get_u64_le(p + AT_TICKET_SERIAL)},
        .wanted = get_u32_le(p + AT_WANTED),
        .name = bytes_of(p + WAIT_RECORD_HEADER_BYTES, name_bytes),
    };
    *inout_rest = bytes_of(p + WAIT_RECORD_HEADER_BYTES + name_bytes, left - name_bytes);
    return out_record->term > 0 && (out_record->type != WAIT_REGISTER || out_record->wanted > 0);
}
