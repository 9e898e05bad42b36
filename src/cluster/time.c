/* This file tells clock/clock.h who the members are, and carries its messages. */
#include "base/assert.h"
#include "cluster/internal.h"
#include "planning/placement/majorities.h"

/* Of the nodes of one host, the one with the lowest rank speaks for its clock. */
static uint32_t rank_of(const struct cluster *c, uint32_t number)
{
    if (number == c->identity.number) {
        return 0;
    }
    return peers_is_connected(c->peers, number) ? number : LIMIT_NODES + number;
}

/* Siblings read one clock. It counts once if there are enough hosts to outvote it (CLOCK-1). */
static bool is_spoken_for(const struct cluster *c, uint32_t number)
{
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (domains_are_same(c->map, DOMAIN_HOST, n, number) &&
            rank_of(c, n) < rank_of(c, number) &&
            (n == c->identity.number || map_has_voting_node(c->map, n))) {
            return (majorities_guards(c->map) & 1u << DOMAIN_HOST) != 0;
        }
    }
    return false;
}

static enum clock_peer peer_of(void *owner, uint32_t number)
{
    const struct cluster *c = owner;
    /* A node that plays an older build has only its own clock. */
    if (!map_has_voting_node(c->map, number) || c->is_lost[number - 1] ||
        c->options.level_newest < LEVEL_CLOCKS) {
        return CLOCK_PEER_NONE;
    }
    if (is_spoken_for(c, number)) {
        return CLOCK_PEER_NONE;
    }
    if (!peers_is_connected(c->peers, number)) {
        return CLOCK_PEER_AWAY;
    }
    return peers_level(c->peers, number) >= LEVEL_CLOCKS ? CLOCK_PEER_UP : CLOCK_PEER_OLDER;
}

static void send_to(void *owner, uint32_t number, struct bytes message)
{
    struct cluster *c = owner;
    (void)peers_send(c->peers, number, PEER_URGENT, &message, 1); /* The next round asks again. */
}

static void off_changed(void *owner)
{
    struct cluster *c = owner;
    if (c->has_started_groups) {
        cluster_status_broadcast(c);
    }
}

void cluster_time_start(struct cluster *c)
{
    struct clock_options options = {
        .env = c->env,
        .node = c->identity.number,
        .down_out_ms = c->options.down_out_ms,
        .peer = peer_of,
        .send = send_to,
        .off_changed = off_changed,
        .owner = c,
    };
    c->started_ms = cluster_now_ms(c);
    clock_start(&c->clock, &options);
}

/* A machine without a battery boots at the same time again, so the oldest witness counts. */
uint64_t cluster_age_ms(const struct cluster *c, uint64_t founded_ms)
{
    uint64_t age_ms = cluster_now_ms(c) - c->started_ms;
    if (cluster_is_unbroken(c)) {
        return age_ms;
    }
    group_set_each(g, c->held) {
        age_ms = MAX(age_ms, shard_time_ahead_ms(c->groups[g].shard, founded_ms));
    }
    uint64_t time_ms = env_time_ms(c->env);
    return MAX(age_ms, MAX(time_ms, founded_ms) - MIN(time_ms, founded_ms));
}

void cluster_time_flush(struct cluster *c)
{
    clock_turn(&c->clock);
    uint64_t time_ms = env_time_ms(c->env);
    bool may_rewind =
        c->clock.state == CLOCK_AGREED && c->level >= LEVEL_CLOCKS && time_ms >= CLOCK_PLAUSIBLE_MS;
    group_set_each(g, c->held) {
        if (c->env->time.is_unknown && replica_is_leader(c->groups[g].replica)) {
            clock_guess(&c->clock); /* It has needed no vote, so it is the only voter (CLOCK-2). */
        }
        shard_watch_time(c->groups[g].shard, may_rewind ? time_ms : UINT64_MAX);
    }
}
