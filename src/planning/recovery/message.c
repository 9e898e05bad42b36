#include "planning/recovery/message.h"

#include "replication/consensus/replica.h"

/* No real term, counter or version comes near this, so sums of them cannot overflow. */
#define NUMBER_MAX (UINT64_C(1) << 60)

void recovery_force_append(struct buf *out, const struct recovery_force *force)
{
    buf_append_u16(out, force->group);
    buf_append_u64(out, force->id);
    buf_append_u64(out, force->last_term);
    buf_append_u64(out, force->last_index);
    buf_append_u64(out, force->term);
}

bool recovery_force_take(struct bytes *rest, struct recovery_force *out)
{
    struct decoder d = decoder_of(*rest);
    out->group = decode_u16(&d);
    out->id = decode_u64(&d);
    out->last_term = decode_u64(&d);
    out->last_index = decode_u64(&d);
    out->term = decode_u64(&d);
    *rest = d.rest;
    return !d.has_failed && out->group <= LIMIT_GROUPS && out->term < NUMBER_MAX;
}

void recovery_replica_append(struct buf *out, const struct recovery_replica *r)
{
    struct buf config = buf_empty(KIB);
    if (r->config.count > 0) {
        engine_config_encode(&r->config, &config);
    }
    buf_append_u16(out, r->group);
    buf_append_u64(out, r->id);
    buf_append_u64(out, r->term);
    buf_append_u64(out, r->last_term);
    buf_append_u64(out, r->last_index);
    buf_append_u64(out, r->last_ms);
    buf_append_u64(out, r->counter);
    buf_append_u32(out, r->prepared);
    buf_append_u32(out, r->split_epoch);
    buf_append_u8(out, r->leads);
    buf_append_u8(out, r->is_at_rest);
    buf_append_sized(out, buf_bytes(&config));
    buf_deinit(&config);
}

bool recovery_replica_take(struct bytes *rest, struct recovery_replica *out)
{
    struct decoder d = decoder_of(*rest);
    *out = (struct recovery_replica){0};
    out->group = decode_u16(&d);
    out->id = decode_u64(&d);
    out->term = decode_u64(&d);
    out->last_term = decode_u64(&d);
    out->last_index = decode_u64(&d);
    out->last_ms = decode_u64(&d);
    out->counter = decode_u64(&d);
    out->prepared = decode_u32(&d);
    out->split_epoch = decode_u32(&d);
    out->leads = decode_bool(&d);
    out->is_at_rest = decode_bool(&d);
    struct bytes config = decode_sized(&d);
    *rest = d.rest;
    return !d.has_failed && out->group <= LIMIT_GROUPS &&
           (out->term | out->last_index | out->last_ms | out->counter) < NUMBER_MAX &&
           (config.size == 0 || engine_config_decode(config, &out->config) == STATUS_OK);
}

static void append_versions(struct buf *out, const uint64_t versions[RECOVERY_SERIES_COUNT])
{
    for (unsigned i = 0; i < RECOVERY_SERIES_COUNT; i++) {
        buf_append_u64(out, versions[i]);
    }
}

static void decode_versions(struct decoder *d, uint64_t out_versions[RECOVERY_SERIES_COUNT])
{
    for (unsigned i = 0; i < RECOVERY_SERIES_COUNT; i++) {
        out_versions[i] = decode_u64(d);
        decoder_require(d, out_versions[i] < NUMBER_MAX);
    }
}

void recovery_order_append(struct buf *out, const struct recovery_order *order)
{
    for (uint32_t i = 0; i < LIMIT_NODES; i++) {
        buf_append_u8(out, order->is_lost[i]);
    }
    buf_append_u8(out, order->fences);
    buf_append_u64(out, order->token_floor);
    buf_append_u32(out, order->lock_delay_ms);
    append_versions(out, order->floors);
    buf_append_u16(out, order->restater);
    buf_append_u8(out, (uint8_t)order->series);
    buf_append_bytes(out, order->forces);
}

bool recovery_order_read(struct bytes bytes, struct recovery_order *out)
{
    struct decoder d = decoder_of(bytes);
    for (uint32_t i = 0; i < LIMIT_NODES; i++) {
        out->is_lost[i] = decode_bool(&d);
    }
    out->fences = decode_bool(&d);
    out->token_floor = decode_u64(&d);
    out->lock_delay_ms = decode_u32(&d);
    decode_versions(&d, out->floors);
    out->restater = decode_u16(&d);
    out->series = (enum recovery_series)decode_u8(&d);
    out->forces = d.rest;
    for (struct recovery_force force; !d.has_failed && d.rest.size > 0;) {
        decoder_require(&d, recovery_force_take(&d.rest, &force));
    }
    return !d.has_failed && out->series < RECOVERY_SERIES_COUNT && out->token_floor < NUMBER_MAX &&
           out->lock_delay_ms <= LIMIT_LEASE_MS;
}

void recovery_report_append(struct buf *out, const struct recovery_report *report)
{
    buf_append_u16(out, report->node);
    buf_append_u16(out, report->group_count);
    buf_append_u32(out, report->map_epoch);
    buf_append_u32(out, report->recovered);
    buf_append_u16(out, report->heard);
    buf_append_u64(out, report->silent_ms);
    buf_append_u8(out, report->has_fence);
    buf_append_u8(out, report->is_fenced);
    buf_append_u8(out, report->is_full);
    append_versions(out, report->versions);
    append_versions(out, report->floors);
    buf_append_bytes(out, report->replicas);
}

bool recovery_report_read(struct bytes bytes, struct recovery_report *out)
{
    struct decoder d = decoder_of(bytes);
    out->node = decode_u16(&d);
    out->group_count = decode_u16(&d);
    out->map_epoch = decode_u32(&d);
    out->recovered = decode_u32(&d);
    out->heard = decode_u16(&d);
    out->silent_ms = decode_u64(&d);
    out->has_fence = decode_bool(&d);
    out->is_fenced = decode_bool(&d);
    out->is_full = decode_bool(&d);
    decode_versions(&d, out->versions);
    decode_versions(&d, out->floors);
    out->replicas = d.rest;
    for (struct recovery_replica r; !d.has_failed && d.rest.size > 0;) {
        decoder_require(&d, recovery_replica_take(&d.rest, &r) && replica_node(r.id) == out->node);
    }
    return !d.has_failed && out->node >= 1 && out->node <= LIMIT_NODES;
}
