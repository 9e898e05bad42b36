#include "format/script_message.h"

#include "base/endian.h"

#define REQUEST_HEADER_BYTES 1u /* flags; the work follows */
#define REQUEST_REPEATED 1u
#define REQUEST_JOINED 2u

/* The id and the watermark of an outcome are in those fields of its work. */
enum outcome_field {
    OUTCOME_SEED = 0,
    OUTCOME_WORK_BYTES = 8,
    OUTCOME_REPLY_BYTES = 12,
    OUTCOME_HEADER_BYTES = 16, /* followed by work and reply */
};

void script_request_append(struct buf *out, const struct script_request *request)
{
    uint8_t flags = (uint8_t)((request->is_repeated ? REQUEST_REPEATED : 0) |
                              (request->is_joined ? REQUEST_JOINED : 0));
    buf_append(out, &flags, REQUEST_HEADER_BYTES);
    txn_work_append(out, &request->work);
}

enum status script_request_read(struct bytes argument, struct script_request *out_request)
{
    if (argument.size < REQUEST_HEADER_BYTES) {
        return STATUS_MALFORMED;
    }
    if (argument.data[0] > (REQUEST_REPEATED | REQUEST_JOINED)) {
        return STATUS_UNSUPPORTED;
    }
    out_request->is_repeated = (argument.data[0] & REQUEST_REPEATED) != 0;
    out_request->is_joined = (argument.data[0] & REQUEST_JOINED) != 0;
    struct bytes rest =
        bytes_of(argument.data + REQUEST_HEADER_BYTES, argument.size - REQUEST_HEADER_BYTES);
    enum status status = txn_work_read(rest, &out_request->work);
    bool is_strange = status == STATUS_OK && (out_request->work.flags & ~(unsigned)TXN_STRICT) != 0;
    return is_strange ? STATUS_MALFORMED : status;
}

void script_request_repeat(uint8_t *command)
{
    command[ENTRY_JOIN_BYTES - ENTRY_HEADER_BYTES] |= REQUEST_REPEATED;
}

void script_outcome_append(struct buf *out, const struct script_outcome *o)
{
    struct txn_work work = o->work;
    size_t work_bytes = txn_work_head_bytes(0, work.compares.size) + work.body.size;
    work.id = (struct txn_id){o->request.node, o->request.start_number, o->request.sequence};
    work.watermark = o->watermark;
    uint8_t *p = buf_reserve(out, OUTCOME_HEADER_BYTES);
    put_u64_le(p + OUTCOME_SEED, o->seed);
    put_u32_le(p + OUTCOME_WORK_BYTES, (uint32_t)work_bytes);
    put_u32_le(p + OUTCOME_REPLY_BYTES, (uint32_t)o->reply.size);
    buf_extend(out, OUTCOME_HEADER_BYTES);
    txn_work_append(out, &work);
    buf_append_bytes(out, o->reply);
}

enum status script_outcome_take(struct bytes *outcomes, struct script_outcome *out_outcome)
{
    const uint8_t *p = outcomes->data;
    struct txn_work work;
    if (outcomes->size < OUTCOME_HEADER_BYTES) {
        return STATUS_MALFORMED;
    }
    size_t work_bytes = get_u32_le(p + OUTCOME_WORK_BYTES);
    size_t reply_bytes = get_u32_le(p + OUTCOME_REPLY_BYTES);
    uint64_t size = (uint64_t)OUTCOME_HEADER_BYTES + work_bytes + reply_bytes;
    if (size > outcomes->size || reply_bytes > (size_t)CLIENT_SESSION_REPLY_BYTES_MAX) {
        return STATUS_MALFORMED;
    }
    enum status status = txn_work_read(bytes_of(p + OUTCOME_HEADER_BYTES, work_bytes), &work);
    if (status != STATUS_OK) {
        return status;
    }
    if (work.flags != 0 || work.participant_count != 0) {
        return STATUS_MALFORMED;
    }
    *out_outcome = (struct script_outcome){
        .request = {work.id.node, work.id.start_number, work.id.sequence},
        .watermark = work.watermark,
        .seed = get_u64_le(p + OUTCOME_SEED),
        .work = work,
        .reply = bytes_of(p + OUTCOME_HEADER_BYTES + work_bytes, reply_bytes),
    };
    *outcomes = bytes_of(p + size, outcomes->size - size);
    return STATUS_OK;
}
