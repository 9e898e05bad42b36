/* A group keeps a copy of maxmemory and its policy, and answers OOM by its log. */
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "shard/evict/parts.h"
#include "shard/txn/internal.h"

const struct evict_settings *shard_limit(const struct shard *s)
{
    return &s->state.maxmemory;
}

/* This completes a change whose gateway has died, or has found the group without a leader. */
void shard_offer_limit(struct shard *s, const struct evict_settings *settings)
{
    if (settings->version <= s->state.maxmemory.version || !replica_is_leader(s->replica) ||
        s->admission->offer > s->proposals.applied || s->state.level < LEVEL_EVICTION ||
        shard_is_out_of_space(s)) {
        return;
    }
    struct buf encoded = buf_empty(EVICT_SETTINGS_BYTES_MAX);
    evict_settings_append(&encoded, settings);
    struct bytes argument = buf_bytes(&encoded);
    s->admission->offer = shard_gather_own(s, COMMAND_ID_SETLIMIT, 0, &argument, 1);
    buf_deinit(&encoded);
}

enum status shard_limit_validate(struct bytes argument)
{
    struct evict_settings settings;
    return evict_settings_read(argument, &settings) ? STATUS_OK : STATUS_CORRUPT;
}

/* The reply has the settings in force, from which the sender learns whether another was faster. */
enum status shard_limit_apply(struct shard *s, const struct command_call *call)
{
    struct decoder d = decoder_of(call->args[1]);
    struct evict_settings settings;
    evict_settings_decode(&d, &settings);
    if (settings.version > s->state.maxmemory.version && s->state.level >= LEVEL_EVICTION) {
        s->state.maxmemory = settings;
        shard_history_connect(s);
    }
    struct buf encoded = buf_empty(EVICT_SETTINGS_BYTES_MAX);
    evict_settings_append(&encoded, &s->state.maxmemory);
    resp_write_bulk(call->reply, buf_bytes(&encoded));
    buf_deinit(&encoded);
    return STATUS_OK;
}

enum status shard_deny_apply(struct shard *s, const struct command_call *call)
{
    (void)s;
    resp_write_error(call->reply, ERROR_OOM);
    return STATUS_OK;
}
