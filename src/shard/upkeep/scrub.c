/* SCRUB stores how far the group's scrub is, and may freeze every replica at this command. */
#include "base/level.h"
#include "shard/shard_internal.h"
#include "shard/snapshot/cuts.h"

/* The argument is the id of the cut, or 0, and then the state. */
#define ARGUMENT_BYTES (sizeof(uint64_t) + SCRUB_STATE_BYTES)

const struct scrub_state *shard_scrub_state(const struct shard *s)
{
    return &s->state.scrub;
}

bool shard_is_outvoted(const struct shard *s)
{
    return s->state.scrub.outvoted != 0 && s->state.scrub.outvoted == replica_id(s->replica);
}

bool shard_may_scrub(const struct shard *s)
{
    return replica_is_settled(s->replica) && !s->is_stopped && s->state.level >= LEVEL_SCRUB &&
           !shard_is_out_of_space(s);
}

bool shard_scrub_is_proposed(const struct shard *s)
{
    return s->scrub_proposal > s->proposals.applied;
}

void shard_propose_scrub(struct shard *s, uint64_t cut, const struct scrub_state *state)
{
    ensure(shard_may_scrub(s) && scrub_is_used(state));
    struct buf encoded = buf_empty(ARGUMENT_BYTES);
    buf_append_u64(&encoded, cut);
    scrub_state_append(&encoded, state);
    struct bytes argument = buf_bytes(&encoded);
    s->scrub_proposal = shard_gather_own(s, COMMAND_ID_SCRUB, 0, &argument, 1);
    buf_deinit(&encoded);
}

enum status shard_scrub_validate(struct bytes argument)
{
    struct decoder d = decoder_of(argument);
    (void)decode_u64(&d);
    struct scrub_state state = scrub_state_decode(&d);
    return decoder_is_done(&d) && scrub_is_used(&state) ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_scrub_apply(struct shard *s, const struct command_call *call)
{
    struct decoder d = decoder_of(call->args[1]);
    struct cut_name name = {.backup = decode_u64(&d), .group = s->options.group};
    s->state.scrub = scrub_state_decode(&d);
    if (s->options.cuts != NULL && cuts_expect_for_scrub(s->options.cuts, name.backup)) {
        /* Hashing the tables takes the loop's time, so only the first chunk of a scrub has them. */
        uint64_t head = s->state.scrub.at.part == 0 ? shard_hash_head(s) : 0;
        cuts_freeze(s->options.cuts, &name, s->saved.home, s->state.databases, &s->state.history);
        cuts_complete_for_scrub(s->options.cuts, &name, head);
        struct index_group group = shard_index_group(s);
        if (s->state.scrub.at.part == 0 && s->options.indexes != NULL && s->options.group != 0 &&
            group.is_steady) {
            indexes_check(s->options.indexes, &group.home);
        }
    }
    return STATUS_OK;
}
