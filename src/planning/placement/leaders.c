#include "planning/placement/leaders.h"

#include "base/mem.h"
#include "planning/placement/balance.h"

struct election {
    struct balance balance;
    const bool *is_fit;
    struct rank_source source;
    const uint32_t *leaders;
    struct seats *candidates; /* at [group] */
};

static const struct election *election_of(const struct balance *b)
{
    return (const struct election *)(const void *)b;
}

static struct seats candidates_of(const struct election *e, uint32_t group)
{
    struct ranks ranks = ranks_of_group(e->balance.map, group, e->source);
    struct seats best = {0};
    uint32_t rank = UINT32_MAX;
    for (const struct ranked_voter *v = ranks.voters; v < ranks.voters + ranks.count; v++) {
        const struct map_replica *r = map_replica(e->balance.map, group, v->node);
        if (r == NULL || r->wish != MAP_VOTER || !e->is_fit[v->node] || v->rank > rank) {
            continue;
        }
        if (v->rank < rank) {
            rank = v->rank;
            best.count = 0;
        }
        seats_add(&best, v->node);
    }
    return best;
}

static bool may_lead(const struct election *e, uint32_t group, uint32_t node)
{
    return seats_have(&e->candidates[group], node);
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
    struct seats voters = candidates_of(e, group);
    e->candidates[group] = voters;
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
    e->candidates = mem_alloc_zero(map->group_count * sizeof e->candidates[0]);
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
    mem_free(e->candidates);
    balance_deinit(&e->balance);
    return has_changed;
}

bool leaders_even_out(const struct map *map,
                      const bool *is_fit,
                      struct rank_source source,
                      uint32_t *leaders)
{
    struct election e = {.is_fit = is_fit, .source = source, .leaders = leaders};
    return elect(&e, map, NULL, leaders);
}

bool leaders_cool(const struct map *map,
                  const bool *is_fit,
                  struct rank_source source,
                  const uint64_t *loads,
                  uint32_t *leaders)
{
    struct election e = {.is_fit = is_fit, .source = source, .leaders = leaders};
    return elect(&e, map, loads, leaders);
}
