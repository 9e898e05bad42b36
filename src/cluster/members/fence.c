/*
 * Before a recovery changes any group, each survivor shuts the lost nodes out (RECOVER-1). The map
 * cannot say so yet, because the metadata group may be among the lost ones. So DIR/node lists them
 * until the map has them as removed.
 */
#include <inttypes.h>

#include "cluster/internal.h"

void cluster_fence(struct cluster *c, const bool is_lost[LIMIT_NODES])
{
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (is_lost[n - 1] && !c->is_lost[n - 1] && map_has_node(c->map, n) &&
            n != c->identity.number) {
            c->is_lost[n - 1] = c->may_have_lost = true;
            env_log(c->env, ENV_LEVEL_WARNING, "node_given_up node=%" PRIu32, n);
            peers_drop(c->peers, n);
        }
    }
    cluster_level_update(c);
}

bool cluster_is_fenced(const struct cluster *c, const bool is_lost[LIMIT_NODES])
{
    const struct map *durable = c->identity.map;
    bool is_fenced = durable != NULL && c->level >= LEVEL_HOSTS && !c->env->time.is_unknown;
    for (uint32_t n = 1; is_fenced && n <= LIMIT_NODES; n++) {
        is_fenced = !is_lost[n - 1] || c->identity.is_lost[n - 1] ||
                    (n <= durable->node_count && !map_has_node(durable, n));
    }
    return is_fenced;
}

void cluster_fence_update(struct cluster *c, const struct map *old)
{
    c->may_have_lost |= c->map->recovered != 0;
    for (uint32_t n = 1; n <= old->node_count; n++) {
        c->is_lost[n - 1] &=
            map_has_node(c->map, n) && map_node(c->map, n)->tenancy == map_node(old, n)->tenancy;
        c->may_have_lost |= c->is_lost[n - 1];
    }
}

/* Lost nodes that were only cut off may have gone on to any epoch. */
bool cluster_is_shut_out(const struct cluster *c, const struct peer_hello *hello)
{
    uint32_t number = c->may_have_lost ? map_find_id(c->map, hello->node_id) : 0;
    return number != 0 && (c->is_lost[number - 1] || !map_has_node(c->map, number));
}
