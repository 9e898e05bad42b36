/*
 * This file keeps coordination commands independent of the data (AHEAD-1). Each write of a key
 * raises the operation counter, and a transaction may raise group time. So from
 * LEVEL_LEASE_PRIORITY on they have a counter and a time of their own.
 */
#include "base/crc.h"
#include "base/level.h"
#include "shard/runahead/parts.h"

const uint8_t shard_roles[COMMAND_ID_COUNT] = {
    [COMMAND_ID_LOCKTAKE] = ROLE_COORDINATION,
    [COMMAND_ID_LOCKFREE] = ROLE_COORDINATION,
    [COMMAND_ID_LOCKREAD] = ROLE_COORDINATION,
    [COMMAND_ID_ZKWRITE] = ROLE_COORDINATION,
    [COMMAND_ID_ZKFREE] = ROLE_COORDINATION,
    [COMMAND_ID_ZKREAD] = ROLE_COORDINATION,
    [COMMAND_ID_LEVEL] = ROLE_BARRIER,
    [COMMAND_ID_SPLIT] = ROLE_BARRIER,
    [COMMAND_ID_RECOVERED] = ROLE_BARRIER,
    [COMMAND_ID_LOADSTEP] = ROLE_BARRIER,
    [COMMAND_ID_ZNODES] = ROLE_BARRIER,
};

struct lane shard_lane(struct shard *s, const struct view *view)
{
    struct runahead *a = s->runahead;
    if (a != NULL && view == &a->newer.base) {
        return (struct lane){
            .locks = shard_newest_locks(s),
            .counter = &a->clock.counter,
            .time_ms = a->clock.time_ms,
            .at = &a->at,
            .is_ahead = true,
        };
    }
    bool has_clock = s->state.level >= LEVEL_LEASE_PRIORITY;
    return (struct lane){
        .locks = s->state.locks,
        .counter = has_clock ? &s->state.lane.counter : &s->state.operations,
        .time_ms = has_clock ? s->state.lane.time_ms : s->state.time_ms,
        .at = &s->progress,
        .is_repeat = s->progress.is_repeat,
    };
}

void lane_clock_advance(struct lane_clock *clock, const struct entry_header *header, uint32_t done)
{
    bool rewinds = header->rewinds && done == 0;
    clock->time_ms = rewinds ? header->stamp_ms : MAX(clock->time_ms, header->stamp_ms);
    clock->counter = MAX(clock->counter, shard_counter_floor(header->stamp_ms));
}

void shard_align_lane(struct shard *s)
{
    if (s->state.level >= LEVEL_LEASE_PRIORITY) {
        s->state.operations = MAX(s->state.operations, s->state.lane.counter);
        s->state.lane = (struct lane_clock){s->state.operations, s->state.time_ms};
    }
}

enum status shard_run_internal(struct shard *s, const struct command_call *call)
{
    uint64_t counter = s->state.lane.counter;
    size_t before = call->reply->size;
    enum status status = shard_handlers[call->command->id].run(s, call);
    if (status != STATUS_OK || role_of(call->command) == ROLE_DATA) {
        return status;
    }
    if (role_of(call->command) == ROLE_BARRIER) {
        shard_align_lane(s);
        return STATUS_OK;
    }
    /* Backups and recoveries take the operation counter as a bound on all tokens. */
    s->state.operations += s->state.lane.counter - counter;
    if (s->progress.is_repeat && call->reply->size > before) {
        struct bytes reply = bytes_from(buf_bytes(call->reply), before);
        s->runahead->repeated = crc32c(s->runahead->repeated, reply.data, reply.size);
    }
    return STATUS_OK;
}
