/* This file lets a leader change its group's members, one step at a time (members.h). */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

/* A learner may be promoted when it lags by no more entries, or no more round trips, than this. */
#define CAUGHT_UP_ENTRIES (2u * PENDING_ENTRIES_MIN)
#define CAUGHT_UP_TRIPS 3u
/* A member's node counts as silent after this many election timeouts without a message. */
#define SILENT_ELECTIONS 2u
/* Writes stand still during a transfer, so one that fails is repeated only after this many. */
#define TRANSFER_AGAIN_ELECTIONS 6u

enum member_condition replica_condition(const struct replica *r, uint64_t id)
{
    if (id == r->options.id) {
        return MEMBER_LEADING;
    }
    uint64_t heard_us = peers_heard_us(r->peers, replica_node(id));
    uint64_t patience_us = (uint64_t)SILENT_ELECTIONS * replica_patience_ms(r, id) * 1000;
    uint64_t match = replica_match(r, id);
    if (heard_us == 0 || env_now_us(r->env) > heard_us + patience_us || match == 0) {
        return MEMBER_SILENT;
    }
    bool is_current =
        match + CAUGHT_UP_ENTRIES >= r->entry_last ||
        replica_lag_ms(r, id) < (uint64_t)CAUGHT_UP_TRIPS * replica_distance_ms(r, id);
    return is_current ? MEMBER_CURRENT : MEMBER_BEHIND;
}

unsigned replica_lagging_voters(const struct replica *r, struct replica_lag out[ENGINE_MEMBERS_MAX])
{
    struct engine_config config;
    unsigned count = 0;
    uint64_t own_index = r->is_waiting ? r->index_applied : r->index_durable;
    replica_config(r, &config);
    for (unsigned i = 0; i < config.count; i++) {
        uint64_t id = config.members[i].id;
        bool is_self = id == r->options.id;
        uint64_t index = is_self ? own_index : replica_match(r, id);
        if (config.members[i].is_voter && (is_self || replica_is_leader(r)) &&
            index < r->entry_last) {
            bool is_kept = replica_has_entry(r, index + 1);
            out[count++] = (struct replica_lag){
                .id = id,
                .index = index,
                .next_bytes = is_kept ? replica_entry(r, index + 1)->size : 0,
            };
        }
    }
    return count;
}

static enum member_condition condition_of(void *ctx, uint64_t id)
{
    return replica_condition(ctx, id);
}

bool replica_settled_config(const struct replica *r, struct engine_config *out_config)
{
    replica_config(r, out_config);
    return replica_is_leader(r) &&
           out_config->index == r->change_points[r->change_point_count - 1].config.index;
}

/* The wish may have changed since a joint configuration began, so its new set has the heirs. */
static struct members_wish new_voters(const struct engine_config *joint)
{
    struct members_wish set = {0};
    for (unsigned i = 0; i < joint->count; i++) {
        if (joint->members[i].is_voter && joint->members[i].side != ENGINE_OUTGOING) {
            set.ids[set.count++] = joint->members[i].id;
        }
    }
    set.voters = set.count;
    return set;
}

/* An heir is the better the more entries it has, but any that is ready beats those that are not. */
static uint64_t worth_of(const struct replica *r, const struct members_wish *wish, uint64_t id)
{
    bool is_unready = false;
    for (unsigned i = 0; i < wish->count; i++) {
        is_unready = is_unready || (wish->ids[i] == id && wish->is_unready[i]);
    }
    return replica_match(r, id) + (is_unready ? 0 : replica_last_index(r));
}

static void hand_over(struct replica *r,
                      const struct engine_config *now,
                      const struct members_wish *wish)
{
    uint64_t again_ms =
        (uint64_t)TRANSFER_AGAIN_ELECTIONS * replica_patience_ms(r, r->transfer.target);
    struct members_wish heirs = engine_config_is_joint(now) ? new_voters(now) : *wish;
    uint64_t heir = 0;
    for (unsigned i = 0; i < heirs.voters; i++) {
        uint64_t id = heirs.ids[i];
        if (replica_condition(r, id) == MEMBER_CURRENT &&
            (heir == 0 || worth_of(r, wish, id) > worth_of(r, wish, heir))) {
            heir = id;
        }
    }
    if (heir != 0 &&
        (r->transfer.target == 0 || replica_now_ms(r) >= r->transfer.since_ms + again_ms)) {
        reached("consensus: a leader hands over before it loses its vote");
        (void)replica_transfer(r, heir);
    }
}

enum members_step replica_set_members(struct replica *r, const struct members_wish *wish)
{
    struct engine_config now;
    if (!replica_settled_config(r, &now) || r->is_full || replica_is_transferring(r)) {
        return MEMBERS_WAIT;
    }
    struct engine_config next = {0};
    enum members_step step = members_next(&now, wish, condition_of, r, &next);
    if (step == MEMBERS_HAND_OVER) {
        hand_over(r, &now, wish);
    } else if (step == MEMBERS_CHANGE) {
        if (engine_config_is_joint(&next)) {
            reached("consensus: several votes move at once");
        }
        uint64_t index = 0;
        enum status s = engine_change(r->engine, replica_now_ms(r), &next, &index);
        ensure(s != STATUS_INVALID); /* members_next only makes changes that the engine accepts. */
        replica_settle(r, s == STATUS_BUSY ? STATUS_OK : s);
    }
    return step;
}
