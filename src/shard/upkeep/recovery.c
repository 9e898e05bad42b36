#include "shard/upkeep/recovery.h"

#include "base/codec.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "model/lock/recovery.h"
#include "shard/shard_internal.h"
#include "shard/standby/standby.h"

#define ORDER_BYTES 21u
/* A counter that is ahead of the clock skips more operations than a survivor can have missed. */
#define OPERATIONS_SKIPPED (UINT64_C(1) << 32)
/* Another node's counter may be ahead by this much only because its clock is. */
#define CLOCKS_APART_MS 2000u

uint64_t shard_last_entry_ms(const struct shard *s)
{
    struct entry_reader reader;
    struct bytes entry = replica_last_command(s->replica);
    return entry.size > 0 && entry_read(entry, &reader) == STATUS_OK ? reader.header.stamp_ms
                                                                     : s->state.time_ms;
}

uint64_t shard_counter_now(const struct shard *s)
{
    return shard_counter_at(s, s->env->time.is_unknown ? 0 : env_time_ms(s->env));
}

static void append(struct buf *entry, enum command_id id, struct bytes argument)
{
    struct entry_command c = {
        .id = (uint16_t)id,
        .semantics = command_by_id((uint16_t)id)->semantics,
        .resp = 2,
        .arg_count = 1,
    };
    entry_append(entry, &c, &argument);
}

bool shard_recover(struct shard *s, uint64_t term, const struct shard_recovery *order)
{
    uint8_t level[sizeof(uint32_t)];
    uint8_t argument[ORDER_BYTES];
    struct encoder e = encoder_of(argument, sizeof argument);
    encode_u64(&e, order->token_floor);
    encode_u32(&e, order->lock_delay_ms);
    encode_u16(&e, order->range.first);
    encode_u16(&e, order->range.end);
    encode_u8(&e, order->range_version);
    encode_u32(&e, order->split_epoch);
    put_u32_le(level, LEVEL_HOSTS);
    /* A snapshot may end inside an entry that never came, so as many commands would be skipped. */
    bool is_resumed = s->progress.is_inside && replica_pending_count(s->replica) == 0;
    uint32_t levels = 1 + (is_resumed ? s->progress.commands : 0);
    struct buf entry = buf_empty(BUF_UNBOUNDED);
    entry_start(&entry);
    for (uint32_t i = 0; i < levels; i++) {
        append(&entry, COMMAND_ID_LEVEL, bytes_of(level, sizeof level));
    }
    append(&entry, COMMAND_ID_RECOVERED, bytes_of(argument, sizeof argument));
    entry_finish(entry.data, &(struct entry_header){levels + 1, .stamp_ms = env_time_ms(s->env)});
    bool is_forced = replica_force(s->replica, term, buf_bytes(&entry));
    buf_deinit(&entry);
    return is_forced;
}

static bool decode(struct bytes argument, struct shard_recovery *out)
{
    struct decoder d = decoder_of(argument);
    out->token_floor = decode_u64(&d);
    out->lock_delay_ms = decode_u32(&d);
    out->range.first = decode_u16(&d);
    out->range.end = decode_u16(&d);
    out->range_version = decode_u8(&d);
    out->split_epoch = decode_u32(&d);
    return decoder_is_done(&d) && out->range.end <= SLOT_COUNT && out->range_version < BAND_COUNT &&
           (out->range.first < out->range.end || out->range.end == 0);
}

enum status shard_recovery_validate(struct bytes argument)
{
    struct shard_recovery order;
    return decode(argument, &order) ? STATUS_OK : STATUS_CORRUPT;
}

/* The clock has passed all lost tokens, unless some counter is ahead of it (RECOVER-4). */
static void raise_counter(struct shard *s, uint64_t floor)
{
    uint64_t now_ms = s->progress.stamp_ms;
    bool is_ahead = s->state.operations / VERSIONS_PER_MS > now_ms ||
                    floor / VERSIONS_PER_MS > now_ms + CLOCKS_APART_MS;
    s->state.operations = MAX(s->state.operations, floor) + (is_ahead ? OPERATIONS_SKIPPED : 0);
}

enum status shard_recovery_apply(struct shard *s, const struct command_call *call)
{
    struct shard_recovery order;
    struct loading_state *load = &s->state.load;
    (void)decode(call->args[1], &order);
    raise_counter(s, order.token_floor);
    shard_align_lane(s);
    if (s->state.level >= LEVEL_COMMIT_ORDER && s->options.group != 0) {
        /* Nodes would drop messages with the numbers of lost commits. Now they find a gap. */
        s->state.order.count = MAX(s->state.order.count, s->state.operations) + OPERATIONS_SKIPPED;
    }
    if (s->options.group != 0 &&
        order.lock_delay_ms > loading_lock_delay_ms(load, s->progress.stamp_ms)) {
        load->locks_from_ms = s->progress.stamp_ms + order.lock_delay_ms;
        load->order.lock_delay_ms = order.lock_delay_ms;
    }
    lock_table_recover(s->state.locks, s->state.time_ms, shard_lease_clock_us(s));
    shard_znodes_end_sessions(s);
    standby_recovered(s);
    if (order.range.end > 0) {
        s->state.range = order.range;
        s->state.range_version = order.range_version;
        s->state.split_epoch = order.split_epoch;
        shard_update_home(s);
    }
    s->state.is_new = false;
    resp_write_simple(call->reply, "OK");
    return STATUS_OK;
}
