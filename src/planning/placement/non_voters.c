/*
 * A non-voting node is there to answer reads, so it holds every group for which it has space. If
 * there are more such nodes than a row has room for, each group goes to as many zones as it can,
 * and rendezvous hashing decides the rest. No majority rests on these copies, so they need neither
 * exact shares nor a replacement before they go.
 */
#include "planning/placement/non_voters.h"

#include "planning/placement/planner.h"
#include "planning/placement/space.h"

_Static_assert(PLANNER_COPIES_WIDE + PLANNER_COPIES + NON_VOTERS_MAX <= MAP_REPLICAS_MAX,
               "learners never keep a repair out of a row");

void non_voters_init(struct non_voters *all, const struct holders *holders)
{
    const struct map *map = holders->balance.map;
    all->holders = holders;
    all->count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (!map_node(map, n)->profile.is_non_voting || !map_is_staying(map_node(map, n))) {
            continue;
        }
        struct non_voter *v = &all->at[all->count++];
        *v = (struct non_voter){.node = n};
        for (uint32_t g = 0; g < map->group_count; g++) {
            v->placed_mib += map_replica(map, g, n) != NULL ? map->groups[g].size_mib : 0;
        }
    }
}

/* A copy that was still being made when its node went down, or filled up, is not waited for. */
static bool may_hold(const struct map *map, uint32_t group, const struct non_voter *v)
{
    const struct map_node *node = map_node(map, v->node);
    const struct map_replica *r = map_replica(map, group, v->node);
    uint32_t mib = map->groups[group].size_mib;
    bool is_able = node->health == MAP_UP && !node->is_full;
    if (r == NULL) {
        return is_able && space_is_within(node, v->placed_mib + mib, SPACE_LOW);
    }
    if (r->role == MAP_NONE) {
        return r->wish != MAP_NONE && is_able &&
               space_is_within(node, v->seated_mib + mib, SPACE_PLANNED);
    }
    return r->wish != MAP_NONE && space_is_within(node, v->seated_mib + mib, SPACE_HIGH);
}

/* Returns the best node for a further seat, or NULL. */
static struct non_voter *best_node(struct non_voters *all,
                                   uint32_t group,
                                   const struct seats *seats)
{
    const struct holders *h = all->holders;
    struct balance_choice choice = {.group = group};
    struct non_voter *best = NULL;
    for (struct non_voter *v = all->at; v < all->at + all->count; v++) {
        if (!seats_have(seats, v->node) && may_hold(h->balance.map, group, v)) {
            balance_offer(&h->balance,
                          &choice,
                          v->node,
                          domains_overlap(&h->domains, v->node, seats, 0));
        }
        if (choice.node == v->node) {
            best = v;
        }
    }
    return best;
}

struct seats non_voters_seat(struct non_voters *all, uint32_t group)
{
    const struct map *map = all->holders->balance.map;
    struct seats seats = {0};
    while (seats.count < NON_VOTERS_MAX) {
        struct non_voter *v = best_node(all, group, &seats);
        if (v == NULL) {
            break;
        }
        seats_add(&seats, v->node);
        v->seated_mib += map->groups[group].size_mib;
        v->placed_mib += map_replica(map, group, v->node) == NULL ? map->groups[group].size_mib : 0;
    }
    return seats;
}
