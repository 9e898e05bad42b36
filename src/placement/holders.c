/*
 * Each step leaves alone what the earlier ones have achieved:
 *
 *   step      aim                                         when
 *   keep      the copies that exist or are being made     always
 *   fill      enough copies                               always
 *   spread    no shared zone or host that can be avoided  calm
 *   even out  each node has its share                     calm, and a node is off by more than one
 *   cool      no node has much more load than its share   calm, and loads are given
 */
#include "placement/holders.h"

#include "placement/planner.h"

static const struct holders *holders_of(const struct balance *b)
{
    return (const struct holders *)(const void *)b;
}

/* A replica that is leaving must be gone before its node gets another. */
static bool may_hold(const struct holders *h,
                     uint32_t group,
                     const struct seats *seats,
                     uint32_t node)
{
    if (!h->is_able[node] || seats_have(seats, node)) {
        return false;
    }
    const struct map_replica *r = map_replica(h->balance.map, group, node);
    return r == NULL || r->wish != MAP_NONE;
}

static bool may_take(const struct balance *b,
                     uint32_t group,
                     const struct seats *seats,
                     uint32_t from,
                     uint32_t to)
{
    const struct domains *d = &holders_of(b)->domains;
    return domains_overlap(d, to, seats, from) <= domains_overlap(d, from, seats, from) &&
           may_hold(holders_of(b), group, seats, to);
}

/* A copy that is still being made counts as half. */
static int32_t worth(const struct balance *b, uint32_t group, uint32_t node)
{
    const struct map_replica *r = map_replica(b->map, group, node);
    return r == NULL ? 0 : r->role == MAP_NONE ? BALANCE_WORTH_MAX / 2 : BALANCE_WORTH_MAX;
}

/* ---- one group ------------------------------------------------------------------------------- */

/* A copy that was still being made when its node went down, or filled up, is not waited for. */
static bool is_copy(const struct holders *h, const struct map_replica *r)
{
    return r->wish != MAP_NONE &&
           (r->role == MAP_NONE ? h->is_able[r->node]
                                : map_is_wanted(map_node(h->balance.map, r->node)));
}

/*
 * Returns the best copy that has no seat yet, or 0. The wishes remember the last plan: a copy that
 * is to give way is not wished to vote.
 */
static uint32_t best_copy(const struct holders *h, uint32_t group)
{
    const struct map_group *row = &h->balance.map->groups[group];
    const struct seats *seats = &h->balance.seats[group];
    uint32_t best = 0;
    uint32_t least = UINT32_MAX;
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        uint32_t cost = domains_overlap(&h->domains, r->node, seats, 0);
        cost = 2 * cost + (r->wish != MAP_VOTER);
        cost = 2 * cost + (r->role == MAP_NONE);
        if (cost < least && is_copy(h, r) && !seats_have(seats, r->node)) {
            best = r->node;
            least = cost;
        }
    }
    return best;
}

/* Returns the best node for a further seat, which is a copy unless another has less overlap. */
static uint32_t best_node(const struct holders *h, uint32_t group)
{
    const struct seats *seats = &h->balance.seats[group];
    uint32_t copy = best_copy(h, group);
    uint32_t limit = copy != 0 ? domains_overlap(&h->domains, copy, seats, 0) : UINT32_MAX;
    struct balance_choice choice = {.group = group};
    for (uint32_t n = 1; n <= h->balance.map->node_count && limit > 0; n++) {
        uint32_t overlap = domains_overlap(&h->domains, n, seats, 0);
        if (overlap < limit && may_hold(h, group, seats, n)) {
            balance_offer(&h->balance, &choice, n, overlap);
            limit = overlap + 1;
        }
    }
    return choice.node != 0 ? choice.node : copy;
}

static void seat(struct holders *h,
                 uint32_t group,
                 uint32_t (*best)(const struct holders *h, uint32_t group))
{
    while (h->balance.seats[group].count < planner_copies(h->balance.map, group)) {
        uint32_t node = best(h, group);
        if (node == 0) {
            return;
        }
        balance_move(&h->balance, group, 0, node);
    }
}

/* A group that is crowded is seated anew, which keeps as many of its copies as can stay. */
static void spread(struct holders *h)
{
    const struct map *map = h->balance.map;
    uint32_t least = 0;
    for (uint32_t g = 0; g < map->group_count; g++) {
        least = g <= 1 ? domains_least_overlap(&h->domains, planner_copies(map, g)) : least;
        if (domains_overlap_within(&h->domains, &h->balance.seats[g]) > least) {
            balance_unseat(&h->balance, g);
            seat(h, g, best_node);
        }
    }
}

/* ---- all groups ------------------------------------------------------------------------------ */

static void look_at_nodes(struct holders *h, const struct map *map)
{
    h->up_count = 0;
    h->is_calm = true;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct map_node *node = map_node(map, n);
        bool is_up = map_is_wanted(node) && node->health == MAP_UP;
        h->is_able[n] = is_up && !node->is_full;
        h->up_count += is_up ? 1 : 0;
        if (map_is_wanted(node) && (!is_up || node->profile.client[0] == '\0')) {
            h->is_calm = false;
        }
    }
}

void holders_plan(struct holders *h, const struct map *map, const uint64_t *loads)
{
    static const struct balance_rules rules = {may_take, worth};
    struct balance *b = &h->balance;
    balance_init(b, map, &rules);
    domains_init(&h->domains, map);
    domains_share(&h->domains, map->group_count - 1, planner_copies(map, 1), b->shares);
    look_at_nodes(h, map);
    for (uint32_t g = 0; g < map->group_count; g++) {
        seat(h, g, best_copy);
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        seat(h, g, best_node);
    }
    if (h->is_calm) {
        spread(h);
    }
    if (planner_copies(map, 1) != PLANNER_COPIES) {
        return; /* A single group cannot be shared out. */
    }
    balance_rearrange(b);
    if (h->is_calm && balance_is_uneven(b)) {
        balance_even_out(b);
    } else if (h->is_calm && loads != NULL) {
        (void)balance_cool(b, loads);
    }
}

void holders_deinit(struct holders *h)
{
    balance_deinit(&h->balance);
}
