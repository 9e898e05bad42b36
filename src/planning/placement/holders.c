/*
 * Each step leaves alone what the earlier ones have achieved:
 *
 *   step      aim                                         when
 *   keep      the copies that exist or are being made     always
 *   fill      enough copies                               always
 *   spread    no shared zone or host that can be avoided  calm, or one of them has a majority
 *   relieve   no node is short of space                   calm
 *   even out  each node has its share                     calm, and a node is off by more than one
 *   cool      no node has much more load than its share   calm, and loads are given
 */
#include "planning/placement/holders.h"

#include "planning/placement/majorities.h"
#include "planning/placement/planner.h"
#include "planning/placement/space.h"

static const struct holders *holders_of(const struct balance *b)
{
    return (const struct holders *)(const void *)b;
}

/* Returns true if the node, which has no seat of the group, would stay within the threshold with
 * one. */
static bool fits(const struct holders *h,
                 uint32_t group,
                 uint32_t node,
                 enum space_threshold threshold)
{
    const struct balance *b = &h->balance;
    if (b->map->groups[group].size_mib == 0) {
        return true;
    }
    uint64_t mib =
        h->stored_mib[node] + b->arriving_mib[node] + balance_lacking_mib(b, group, node);
    return space_is_within(map_node(b->map, node), mib, threshold);
}

/*
 * A copy that could never vote is not made, so those of a lost host stay where they are (MOVE-16).
 * A group that depends on one host anyway is repaired wherever it can be.
 */
static bool has_place(const struct holders *h,
                      uint32_t group,
                      const struct seats *seats,
                      uint32_t node)
{
    uint32_t copies = planner_copies(h->balance.map, group);
    unsigned guards = domains_guards_for(&h->domains, copies) & ~(unsigned)h->crowded[group];
    return domains_admit(&h->domains, guards, node, seats, copies / 2);
}

static bool has_place_instead(const struct holders *h,
                              uint32_t group,
                              struct seats seats,
                              uint32_t from,
                              uint32_t to)
{
    seats_remove(&seats, from);
    return has_place(h, group, &seats, to);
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
           may_hold(holders_of(b), group, seats, to) && fits(holders_of(b), group, to, SPACE_LOW) &&
           has_place_instead(holders_of(b), group, *seats, from, to);
}

/* A copy that is still being made counts as half. */
static int32_t worth(const struct balance *b, uint32_t group, uint32_t node)
{
    const struct map_replica *r = map_replica(b->map, group, node);
    return r == NULL ? 0 : r->role == MAP_NONE ? BALANCE_WORTH_MAX / 2 : BALANCE_WORTH_MAX;
}

/* ---- one group ------------------------------------------------------------------------------- */

/* A copy that was still being made when its node went down, or filled up, is not waited for. */
static bool is_copy(const struct holders *h, uint32_t group, const struct map_replica *r)
{
    return r->wish != MAP_NONE &&
           (r->role == MAP_NONE ? h->is_able[r->node] && fits(h, group, r->node, SPACE_PLANNED)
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
        if (cost < least && !seats_have(seats, r->node) && is_copy(h, group, r) &&
            has_place(h, group, seats, r->node)) {
            best = r->node;
            least = cost;
        }
    }
    return best;
}

/* A repair goes to a node with little space only if it must, and then stays where it has begun. */
enum squeeze {
    SQUEEZE_NONE,
    SQUEEZE_BEGUN,
    SQUEEZE_NEW,
    SQUEEZE_COUNT
};

static enum squeeze squeeze_of(const struct holders *h, uint32_t group, uint32_t node)
{
    if (fits(h, group, node, SPACE_LOW)) {
        return SQUEEZE_NONE;
    }
    return map_replica(h->balance.map, group, node) != NULL ? SQUEEZE_BEGUN : SQUEEZE_NEW;
}

/* Returns the best node for a further seat, which is a copy unless another has less overlap. */
static uint32_t best_node(const struct holders *h, uint32_t group)
{
    const struct seats *seats = &h->balance.seats[group];
    uint32_t copy = best_copy(h, group);
    uint32_t limit = copy != 0 ? domains_overlap(&h->domains, copy, seats, 0) : UINT32_MAX;
    bool is_repair =
        copy == 0 ||
        !domains_admit(&h->domains, h->crowded[group], copy, seats, map_copies(h->balance.map) / 2);
    enum space_threshold threshold =
        is_repair && seats->count < map_copies(h->balance.map) ? SPACE_ALL : SPACE_LOW;
    struct balance_choice choice = {.group = group};
    for (uint32_t n = 1; n <= h->balance.map->node_count && limit > 0; n++) {
        uint32_t overlap = domains_overlap(&h->domains, n, seats, 0);
        if (overlap < limit && may_hold(h, group, seats, n) && fits(h, group, n, threshold) &&
            has_place(h, group, seats, n)) {
            balance_offer(&h->balance,
                          &choice,
                          n,
                          overlap * SQUEEZE_COUNT + squeeze_of(h, group, n));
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

/* A group with needless overlap is seated anew, which keeps as many of its copies as can stay. */
static void spread(struct holders *h)
{
    const struct map *map = h->balance.map;
    uint32_t least = 0;
    for (uint32_t g = 0; g < map->group_count; g++) {
        least = g <= 1 ? domains_least_overlap(&h->domains, planner_copies(map, g)) : least;
        if ((h->is_calm || h->crowded[g] != 0) &&
            domains_overlap_within(&h->domains, &h->balance.seats[g]) > least) {
            balance_unseat(&h->balance, g);
            seat(h, g, best_node);
        }
    }
}

/* Returns the best node that may take this seat, or 0. */
static uint32_t best_taker(const struct balance *b, uint32_t group, uint32_t from)
{
    struct balance_choice choice = {.group = group};
    for (uint32_t to = 1; to <= b->map->node_count; to++) {
        if (may_take(b, group, &b->seats[group], from, to)) {
            balance_offer(b, &choice, to, 0);
        }
    }
    return choice.node;
}

/*
 * Takes from a node the largest copy that another can take, or that its group can do without. The
 * next plan goes on if that is not enough.
 */
static void relieve(struct balance *b, uint32_t node)
{
    const struct map_group *groups = b->map->groups;
    uint32_t best = 0;
    for (uint32_t g = 1; g < b->map->group_count; g++) {
        if (groups[g].size_mib > groups[best].size_mib && seats_have(&b->seats[g], node) &&
            (b->seats[g].count > map_copies(b->map) || best_taker(b, g, node) != 0)) {
            best = g;
        }
    }
    if (best != 0 && b->seats[best].count > map_copies(b->map)) {
        balance_drop(b, best, node);
    } else if (best != 0) {
        balance_move(b, best, node, best_taker(b, best, node));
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
        if (map_is_wanted(node) && (!is_up || !map_has_told(node))) {
            h->is_calm = false;
        }
    }
}

static void look_at_copies(struct holders *h, const struct map *map)
{
    memset(h->stored_mib, 0, sizeof h->stored_mib);
    for (const struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
        for (const struct map_replica *r = g->replicas; r < g->replicas + g->count; r++) {
            h->stored_mib[r->node] += r->role != MAP_NONE ? g->size_mib : 0;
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
    look_at_copies(h, map);
    for (uint32_t g = 0; g < map->group_count; g++) {
        h->crowded[g] = (uint8_t)majorities_crowded(map, h->domains.guards, g);
        seat(h, g, best_copy);
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        seat(h, g, best_node);
    }
    spread(h);
    for (uint32_t n = 1; h->is_calm && n <= map->node_count; n++) {
        if (!space_is_within(map_node(map, n), b->held_mib[n], SPACE_HIGH)) {
            relieve(b, n);
        }
    }
    if (map->group_count == 2) {
        return; /* A single group cannot be shared out. */
    }
    balance_rearrange(b);
    if (h->is_calm && balance_is_uneven(b)) {
        balance_even_out(b);
    } else if (h->is_calm && loads != NULL) {
        (void)balance_cool(b, loads);
    }
}
