#include "messaging/wait/record.h"

#include "messaging/wait/waits.h"

void wait_record_append(struct buf *out, const struct wait_record *record)
{
    struct encoder e = encoder_append(out, WAIT_RECORD_HEADER_BYTES);
    encode_u8(&e, (uint8_t)record->type);
    encode_u16(&e, record->group);
    encode_u64(&e, record->term);
    encode_u64(&e, record->id);
    encode_u64(&e, record->ticket.term);
    encode_u64(&e, record->ticket.serial);
    encode_u32(&e, record->wanted);
    encode_u32(&e, (uint32_t)record->name.size);
    buf_append_bytes(out, record->name);
}

struct wait_record wait_record_decode(struct decoder *d, uint32_t group_count)
{
    struct wait_record r;
    r.type = (enum wait_record_type)decode_u8(d);
    r.group = decode_u16(d);
    r.term = decode_u64(d);
    r.id = decode_u64(d);
    r.ticket.term = decode_u64(d);
    r.ticket.serial = decode_u64(d);
    r.wanted = decode_u32(d);
    r.name = decode_sized(d);
    decoder_require(d, r.type >= WAIT_LEADS && r.type <= WAIT_NOTICE);
    decoder_require(d, r.group >= 1 && r.group <= group_count && r.term > 0);
    decoder_require(d, r.name.size <= WAIT_NAME_BYTES_MAX);
    return r;
}
