#include "model/format/script_message.h"

#include "base/codec.h"

#define REQUEST_HEADER_BYTES 1u /* flags; the work follows */
#define REQUEST_REPEATED 1u
#define REQUEST_JOINED 2u
#define REQUEST_HAS_ENDS 4u    /* They come before the work, with their size. */
#define REQUEST_HAS_WITNESS 8u /* It comes between the ends and the work. */
#define WITNESS_BYTES 16u

/* The work and the reply follow. The id and the watermark are in those fields of the work. */
#define OUTCOME_HEADER_BYTES 16u

typedef enum status work_fn(struct bytes argument, struct txn_work *out_work);

void script_request_append(struct buf *out, const struct script_request *request)
{
    uint8_t flags = (uint8_t)((request->is_repeated ? REQUEST_REPEATED : 0) |
                              (request->is_joined ? REQUEST_JOINED : 0) |
                              (request->ends.size > 0 ? REQUEST_HAS_ENDS : 0) |
                              (request->witness.term != 0 ? REQUEST_HAS_WITNESS : 0));
    buf_append(out, &flags, REQUEST_HEADER_BYTES);
    if (request->ends.size > 0) {
        buf_append_sized(out, request->ends);
    }
    if (request->witness.term != 0) {
        struct encoder e = encoder_append(out, WITNESS_BYTES);
        encode_u64(&e, request->witness.replica);
        encode_u64(&e, request->witness.term);
    }
    txn_work_append(out, &request->work);
}

static enum status request_of(struct bytes argument,
                              work_fn *decode,
                              struct script_request *out_request)
{
    struct decoder d = decoder_of(argument);
    uint8_t flags = decode_u8(&d);
    if (flags > (REQUEST_REPEATED | REQUEST_JOINED | REQUEST_HAS_ENDS | REQUEST_HAS_WITNESS)) {
        return STATUS_UNSUPPORTED;
    }
    out_request->is_repeated = (flags & REQUEST_REPEATED) != 0;
    out_request->is_joined = (flags & REQUEST_JOINED) != 0;
    out_request->ends = (flags & REQUEST_HAS_ENDS) != 0 ? decode_sized(&d) : (struct bytes){0};
    out_request->witness = (struct script_witness){0};
    if ((flags & REQUEST_HAS_WITNESS) != 0) {
        out_request->witness.replica = decode_u64(&d);
        out_request->witness.term = decode_u64(&d);
    }
    if (d.has_failed) {
        return STATUS_MALFORMED;
    }
    enum status status = decode(d.rest, &out_request->work);
    bool is_strange = status == STATUS_OK &&
                      (out_request->work.flags & ~(unsigned)(TXN_STRICT | TXN_PUBLISHES)) != 0;
    return is_strange ? STATUS_MALFORMED : status;
}

enum status script_request_read(struct bytes argument, struct script_request *out_request)
{
    return request_of(argument, txn_work_read, out_request);
}

enum status script_request_open(struct bytes argument, struct script_request *out_request)
{
    return request_of(argument, txn_work_open, out_request);
}

void script_request_repeat(uint8_t *command)
{
    command[ENTRY_JOIN_BYTES - ENTRY_HEADER_BYTES] |= REQUEST_REPEATED;
}

void script_outcome_append(struct buf *out, const struct script_outcome *o)
{
    struct txn_work work = o->work;
    size_t work_bytes = txn_work_head_bytes(0, work.compares.size, work.told) + work.body.size;
    work.id = (struct txn_id){o->request.node, o->request.start_number, o->request.sequence};
    work.watermark = o->watermark;
    struct encoder e = encoder_append(out, OUTCOME_HEADER_BYTES);
    encode_u64(&e, o->seed);
    encode_u32(&e, (uint32_t)work_bytes);
    encode_u32(&e, (uint32_t)o->reply.size);
    txn_work_append(out, &work);
    buf_append_bytes(out, o->reply);
}

static enum status next_outcome(struct bytes *outcomes,
                                work_fn *decode,
                                struct script_outcome *out_outcome)
{
    struct decoder d = decoder_of(*outcomes);
    struct script_outcome *o = out_outcome;
    o->seed = decode_u64(&d);
    uint32_t work_bytes = decode_u32(&d);
    uint32_t reply_bytes = decode_u32(&d);
    struct bytes work = decode_bytes(&d, work_bytes);
    o->reply = decode_bytes(&d, reply_bytes);
    if (d.has_failed || reply_bytes > SCRIPT_JOINED_REPLY_BYTES_MAX) {
        return STATUS_MALFORMED;
    }
    enum status status = decode(work, &o->work);
    if (status != STATUS_OK) {
        return status;
    }
    if ((o->work.flags & ~(unsigned)TXN_PUBLISHES) != 0 || o->work.participant_count != 0) {
        return STATUS_MALFORMED;
    }
    o->request = (struct request_id){o->work.id.node, o->work.id.start_number, o->work.id.sequence};
    o->watermark = o->work.watermark;
    *outcomes = d.rest;
    return STATUS_OK;
}

enum status script_outcome_take(struct bytes *outcomes, struct script_outcome *out_outcome)
{
    return next_outcome(outcomes, txn_work_read, out_outcome);
}

enum status script_outcome_open(struct bytes *outcomes, struct script_outcome *out_outcome)
{
    return next_outcome(outcomes, txn_work_open, out_outcome);
}
