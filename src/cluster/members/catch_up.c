/* This file finds out when a node that has started counts for majorities again (HTTP-5). */
#include "cluster/internal.h"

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
    return true;
}
