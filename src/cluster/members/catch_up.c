/*
 * This file paces a rolling restart. It finds out when a node that has started counts for
 * majorities again (HTTP-5), and when the majorities can do without a node (HTTP-7).
 */
#include "base/assert.h"
#include "cluster/internal.h"

/* A voter that lags by this time and by so many round trips cannot take the place of another. */
#define LAG_MS 2000u
#define LAG_TRIPS 4u

/* Under load a follower never has applied all that is committed, so its goal must stand still. */
void cluster_note_commit(struct cluster *c, uint32_t group, uint64_t index)
{
    struct seat *seat = &c->seats[group];
    if (seat->index_due == 0 && replica_last_index(c->groups[group].replica) >= index) {
        seat->index_due = index;
    }
}

/* The map may still show the vote that the node had before a rebuild. */
static bool is_voter(const struct replica *r)
{
    struct engine_config config;
    replica_config(r, &config);
    return engine_config_is_voter(&config, replica_id(r));
}

/* A copy that only evens out the shares may take hours, and its group is complete without it. */
static bool is_needed(const struct cluster *c, uint32_t group)
{
    const struct map_replica *own = map_replica(c->map, group, c->identity.number);
    return own != NULL && own->wish == MAP_VOTER &&
           (own->role == MAP_VOTER ||
            map_count_voters(&c->map->groups[group]) < map_copies(c->map));
}

static bool is_behind(const struct cluster *c, uint32_t group)
{
    const struct replica *r = c->groups[group].replica;
    uint64_t due = c->seats[group].index_due;
    return r == NULL || !is_voter(r) ||
           (!replica_is_settled(r) && (due == 0 || replica_applied(r) < due));
}

bool cluster_has_caught_up(const struct cluster *c)
{
    for (uint32_t g = 0; g < c->group_count; g++) {
        bool is_awaited = (is_needed(c, g) && is_behind(c, g)) ||
                          cluster_count_voters(c, g, cluster_is_predecessor) > 0;
        if (is_awaited && !cluster_lacks_majority(c, g)) {
            return false;
        }
    }
    /* A build may wait for room, or for the node's rebuild. */
    return c->indexes_lacking == 0 || !disk_has_spare(c->disk) || c->have_indexes_met_damage;
}

static bool keeps_up(const struct cluster *c, uint32_t number)
{
    return !cluster_misses(c, number) && !c->facts[number - 1].said.is_stopping &&
           cluster_stalled_groups(c, number) == 0 &&
           cluster_lag_ms(c, number) < env_patience_ms(c->env, LAG_MS, LAG_TRIPS);
}

bool cluster_can_spare(const struct cluster *c, const uint32_t *numbers, uint32_t count)
{
    bool stops[LIMIT_NODES + 1] = {false};
    bool helps[LIMIT_NODES + 1] = {false};
    for (uint32_t i = 0; i < count; i++) {
        ensure(numbers[i] <= LIMIT_NODES);
        stops[numbers[i]] = true;
    }
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        helps[n] = map_has_node(c->map, n) && !stops[n] && keeps_up(c, n);
    }
    for (uint32_t g = 0; g < c->map->group_count; g++) {
        const struct map_group *row = &c->map->groups[g];
        bool is_concerned = false;
        uint32_t left = 0;
        for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
            /* The map shows a promotion only afterwards. */
            is_concerned |= stops[r->node] && (r->role == MAP_VOTER || r->wish == MAP_VOTER);
            left += r->role == MAP_VOTER && helps[r->node] ? 1 : 0;
        }
        if (is_concerned && left <= map_count_voters(row) / 2) {
            return false;
        }
    }
    return true;
}

/* A node that was rebuilt keeps its vote in the map and in the group, until both have noticed. */
static bool has_sound_voters(const struct cluster *c, uint32_t group)
{
    struct engine_config config;
    uint32_t others = 0;
    replica_config(c->groups[group].replica, &config);
    for (const struct engine_member *m = config.members; m < config.members + config.count; m++) {
        uint32_t number = replica_node(m->id);
        if (!m->is_voter || number == c->identity.number) {
            continue;
        }
        if (!map_has_node(c->map, number) || !keeps_up(c, number) ||
            (uint32_t)m->id != replica_id_of(number, c->facts[number - 1].replica_epoch) ||
            m->id == shard_scrub_state(c->groups[group].shard)->outvoted) {
            return false;
        }
        others++;
    }
    return !engine_config_is_joint(&config) && others > engine_config_voters(&config) / 2;
}

bool cluster_can_refill(const struct cluster *c)
{
    for (uint32_t g = 0; g < c->group_count; g++) {
        if (c->groups[g].replica != NULL && !has_sound_voters(c, g)) {
            return false;
        }
    }
    return identity_has_spare(&c->identity) && c->identity.replica_epoch < REPLICA_EPOCH_MAX &&
           cluster_can_spare(c, &c->identity.number, 1);
}
