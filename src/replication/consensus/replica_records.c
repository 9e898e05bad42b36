/* This file encodes and decodes the payloads of GROUP and INSTALL records
 * (docs/internals/disk-format.md). */
#include "base/assert.h"
#include "base/codec.h"
#include "replication/consensus/replica_internal.h"

void group_record_encode(const struct group_record *g, struct buf *out)
{
    const struct replica_base *base = &g->base;
    ensure((base->index > 0) == (base->config.index > 0));
    struct encoder e = encoder_append(out, GROUP_RECORD_BYTES);
    encode_u8(&e, GROUP_RECORD_VERSION);
    encode_zeros(&e, 3);
    encode_u32(&e, g->generation);
    encode_u64(&e, g->replica_id);
    encode_u64(&e, base->index);
    encode_u64(&e, base->term);
    encode_u64(&e, base->config.index);
    if (base->config.index > 0) {
        engine_config_encode(&base->config, out);
    }
}

enum status group_record_decode(struct bytes payload, struct group_record *out_record)
{
    struct decoder d = decoder_of(payload);
    uint8_t version = decode_u8(&d);
    if (payload.size >= GROUP_RECORD_BYTES && version > GROUP_RECORD_VERSION) {
        return STATUS_UNSUPPORTED;
    }
    decoder_require(&d, version == GROUP_RECORD_VERSION && decode_zeros(&d, 3));
    struct group_record g = {.generation = decode_u32(&d)};
    g.replica_id = decode_u64(&d);
    g.base.index = decode_u64(&d);
    g.base.term = decode_u64(&d);
    uint64_t config_index = decode_u64(&d);
    bool has_state = g.base.index > 0;
    if (d.has_failed || has_state != (g.base.term > 0) || has_state != (config_index > 0) ||
        config_index > g.base.index) {
        return STATUS_MALFORMED;
    }
    if (has_state ? engine_config_decode(d.rest, &g.base.config) != STATUS_OK : d.rest.size > 0) {
        return STATUS_MALFORMED;
    }
    g.base.config.index = config_index;
    *out_record = g;
    return STATUS_OK;
}
