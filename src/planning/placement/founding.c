#include "planning/placement/founding.h"

#include "base/config/address.h"
#include "planning/placement/majorities.h"
#include "planning/placement/planner.h"
#include "planning/placement/redundancy.h"

static bool are_votes_spread(const struct map *map)
{
    unsigned guards = majorities_guards(map);
    for (uint32_t g = 0; g < map->group_count; g++) {
        struct seats voters = majorities_voters(map, g);
        if (majorities_need_one(map, guards, &voters)) {
            return false;
        }
    }
    return true;
}

static struct bytes host_of(const struct map_profile *profile)
{
    return address_host(bytes_of_text(profile->peer));
}

/*
 * A founder without --zone and --host takes the others to have none either. Their addresses then
 * tell their hosts, and most clusters need not wait for a map.
 */
bool founding_is_doubtful(const struct map *map, const struct map_profile *own, uint32_t copies)
{
    ensure(map->epoch == 0);
    if (map->node_count <= PLANNER_COPIES) {
        return false;
    }
    if (copies > PLANNER_COPIES || own->zone[0] != '\0' ||
        (own->host[0] != '\0' && !bytes_equal_text(host_of(own), own->host))) {
        return true;
    }
    struct map *guess = map_copy(map);
    for (uint32_t n = 1; n <= guess->node_count; n++) {
        struct map_profile *profile = &map_node(guess, n)->profile;
        profile->host[bytes_copy(profile->host, host_of(profile)).size] = '\0';
        map_set_word(profile->client, profile->peer);
    }
    bool is_spread = are_votes_spread(guess);
    map_destroy(guess);
    return !is_spread;
}

/* No wish shows a voter that waits for its node to join, or for a series of splits (FIVE-3). */
static bool lacks_unplanned_voters(const struct map *map)
{
    return map_copies(map) == MAP_COPIES_MAX && redundancy_count_short(map) > 0 &&
           (map->node_count < map->founding_nodes || map->series != MAP_CAUSE_NONE);
}

static bool lacks_voters(const struct map *map)
{
    for (const struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
        uint32_t wished = 0;
        for (const struct map_replica *r = g->replicas; r < g->replicas + g->count; r++) {
            wished += r->wish == MAP_VOTER && map_node(map, r->node)->health == MAP_UP ? 1 : 0;
        }
        if (map_count_voters(g) < MIN(wished, map_copies(map))) {
            return true;
        }
    }
    return lacks_unplanned_voters(map);
}

static bool has_stranger(const struct map *map, enum map_health worst)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct map_node *node = map_node(map, n);
        if (!map_has_told(node) && node->health <= worst &&
            (map_is_wanted(node) || map_count_replicas(map, n) > 0)) {
            return true;
        }
    }
    return false;
}

bool founding_awaits_profiles(const struct map *map)
{
    return has_stranger(map, MAP_UP) && map_troubled_node(map) == 0;
}

/*
 * A founder that went down before it said where it is may be beside any other, so it must not vote.
 * If it may be the third host, the votes cannot be spread without it.
 */
bool founding_is_over(const struct map *map)
{
    return !has_stranger(map, MAP_OUT) && are_votes_spread(map) && !lacks_voters(map);
}
