#include "placement/leaders.h"

#include "placement/balance.h"

struct election {
    struct balance balance;
    const bool *is_fit;
    const uint32_t *leaders;
};

static const struct election *election_of(const struct balance *b)
{
    return (const struct election *)(const void *)b;
}

static bool may_lead(const struct election *e, uint32_t group, uint32_t node)
{
    const struct map_replica *r = map_replica(e->balance.map, group, node);
    return r != NULL && r->role == MAP_VOTER && r->wish == MAP_VOTER && e->is_fit[node];
}

/* A snapshot that is being sent starts again with the next leader. */
static bool is_filling(const struct map_group *row)
{
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (map_is_filling(r)) {
            return true;
        }
    }
    return false;
}

static bool may_take(const struct balance *b,
                     uint32_t group,
                     const struct seats *seats,
                     uint32_t from,
                     uint32_t to)
{
    (void)from;
    return may_lead(election_of(b), group, to) && !seats_have(seats, to) &&
           !is_filling(&b->map->groups[group]);
}

static int32_t worth(const struct balance *b, uint32_t group, uint32_t node)
{
    return election_of(b)->leaders[group] == node ? 1 : 0;
}

/* A group without a leader, or with one that must hand over anyway, is left to itself. */
static void seat_group(struct election *e, uint32_t group)
{
    const struct map_group *row = &e->balance.map->groups[group];
    struct seats voters = {0};
    for (uint32_t i = 0; i < row->count; i++) {
        if (may_lead(e, group, row->replicas[i].node)) {
            seats_add(&voters, row->replicas[i].node);
        }
    }
    if (seats_have(&voters, e->leaders[group])) {
        balance_move(&e->balance, group, 0, e->leaders[group]);
        for (uint32_t i = 0; i < voters.count; i++) {
            e->balance.shares[voters.nodes[i]] += 1.0 / voters.count;
        }
    }
}

/* Without loads, the leaders are evened out by number. */
static bool elect(struct election *e,
                  const struct map *map,
                  const uint64_t *loads,
                  uint32_t *leaders)
{
    static const struct balance_rules rules = {may_take, worth};
    balance_init(&e->balance, map, &rules);
    for (uint32_t g = 1; g < map->group_count; g++) {
        seat_group(e, g);
    }
    if (loads == NULL) {
        balance_even_out(&e->balance);
    } else {
        (void)balance_cool(&e->balance, loads);
    }
    bool has_changed = false;
    for (uint32_t g = 1; g < e->balance.map->group_count; g++) {
        const struct seats *seats = &e->balance.seats[g];
        if (seats->count > 0 && seats->nodes[0] != leaders[g]) {
            ensure(seats->count == 1 && may_lead(e, g, seats->nodes[0]));
            leaders[g] = seats->nodes[0];
            has_changed = true;
        }
    }
    balance_deinit(&e->balance);
    return has_changed;
}

bool leaders_even_out(const struct map *map, const bool *is_fit, uint32_t *leaders)
{
    struct election e = {.is_fit = is_fit, .leaders = leaders};
    return elect(&e, map, NULL, leaders);
}

bool leaders_cool(const struct map *map,
                  const bool *is_fit,
                  const uint64_t *loads,
                  uint32_t *leaders)
{
    struct election e = {.is_fit = is_fit, .leaders = leaders};
    return elect(&e, map, loads, leaders);
}
