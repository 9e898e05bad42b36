#include "planning/placement/balance.h"

#include <math.h>
#include <stdlib.h>

#include "base/endian.h"
#include "base/mem.h"
#include "dougong/ring.h"

/* A share that is meant to be whole may be off by this much. */
#define ROUNDING 1e-6
#define ANY_COST (BALANCE_WORTH_MAX * (int32_t)LIMIT_NODES)
#define UNREACHED (ANY_COST + 1)
/*
 * A search visits up to groups times nodes. A plan that would take more than this in all is left
 * unfinished, so that the loop is not held up; the next one goes on from there.
 */
#define CHAIN_VISITS_MAX (1u << 23)
/* An exchange must take at least this part off the load of a hot node. */
#define RELIEF_MIN 0.02
/* Groups whose loads differ by a smaller factor would be exchanged again and again, by chance. */
#define CONTRAST_MIN 1.5

/* Nodes are hashed by number, so the plan for a node that has yet to join can be known. */
static uint64_t hash_of(uint8_t kind, uint32_t number)
{
    uint8_t name[1 + sizeof number] = {kind};
    put_u32_le(name + 1, number);
    return dougong_ring_hash(name, sizeof name);
}

static double score_of(const struct balance *b, uint64_t group_hash, uint32_t node)
{
    return dougong_ring_score(group_hash, b->hashes[node], map_node(b->map, node)->profile.weight);
}

void balance_init(struct balance *b, const struct map *map, const struct balance_rules *rules)
{
    *b = (struct balance){.map = map, .rules = rules};
    b->chains_left = CHAIN_VISITS_MAX / (map->group_count * map->node_count);
    b->seats = mem_alloc_zero(map->group_count * sizeof b->seats[0]);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        b->hashes[n] = hash_of('n', n);
    }
}

void balance_deinit(struct balance *b)
{
    for (uint32_t g = 0; g < b->map->group_count; g++) {
        balance_unseat(b, g);
    }
    for (uint32_t n = 1; n <= b->map->node_count; n++) {
        ensure(b->held[n] == 0 && b->held_mib[n] == 0 && b->arriving_mib[n] == 0);
    }
    mem_free(b->seats);
}

uint32_t balance_lacking_mib(const struct balance *b, uint32_t group, uint32_t node)
{
    uint32_t mib = b->map->groups[group].size_mib;
    const struct map_replica *r = mib > 0 ? map_replica(b->map, group, node) : NULL;
    return r != NULL && r->role != MAP_NONE ? 0 : mib;
}

static void count_seat(struct balance *b, uint32_t group, uint32_t node)
{
    b->held[node] += group > 0 ? 1 : 0;
    b->held_mib[node] += b->map->groups[group].size_mib;
    b->arriving_mib[node] += balance_lacking_mib(b, group, node);
}

static void uncount_seat(struct balance *b, uint32_t group, uint32_t node)
{
    b->held[node] -= group > 0 ? 1 : 0;
    b->held_mib[node] -= b->map->groups[group].size_mib;
    b->arriving_mib[node] -= balance_lacking_mib(b, group, node);
}

void balance_move(struct balance *b, uint32_t group, uint32_t from, uint32_t to)
{
    ensure(group < b->map->group_count && to >= 1 && to <= b->map->node_count);
    if (from == 0) {
        seats_add(&b->seats[group], to);
    } else {
        seats_replace(&b->seats[group], from, to);
        uncount_seat(b, group, from);
    }
    count_seat(b, group, to);
}

void balance_drop(struct balance *b, uint32_t group, uint32_t node)
{
    seats_remove(&b->seats[group], node);
    uncount_seat(b, group, node);
}

void balance_unseat(struct balance *b, uint32_t group)
{
    for (struct seats *seats = &b->seats[group]; seats->count > 0; seats->count--) {
        uncount_seat(b, group, seats->nodes[seats->count - 1]);
    }
}

/* ---- what a node holds, beside its share ----------------------------------------------------- */

static double excess(const struct balance *b, uint32_t node)
{
    return b->held[node] - b->shares[node];
}

static bool is_over(const struct balance *b, uint32_t node)
{
    return excess(b, node) > 1 - ROUNDING;
}

static bool can_spare(const struct balance *b, uint32_t node)
{
    return excess(b, node) > ROUNDING;
}

static bool has_room(const struct balance *b, uint32_t node)
{
    return excess(b, node) < -ROUNDING;
}

static bool is_under(const struct balance *b, uint32_t node)
{
    return excess(b, node) < ROUNDING - 1;
}

bool balance_is_uneven(const struct balance *b)
{
    for (uint32_t n = 1; n <= b->map->node_count; n++) {
        if (fabs(excess(b, n)) > 1 + ROUNDING) {
            return true;
        }
    }
    return false;
}

void balance_offer(const struct balance *b, struct balance_choice *c, uint32_t node, uint32_t cost)
{
    cost = 3 * cost + (c->group == 0 || is_under(b, node) ? 0 : has_room(b, node) ? 1 : 2);
    if (c->node == 0) {
        c->hash = hash_of('g', c->group);
    } else if (cost > c->cost) {
        return;
    }
    double score = score_of(b, c->hash, node);
    if (c->node == 0 || cost < c->cost || score > c->score) {
        c->node = node;
        c->cost = cost;
        c->score = score;
    }
}

/* ---- passing seats on ------------------------------------------------------------------------ */

/*
 * This is a minimum-cost flow by successive shortest paths. A phase takes seats from some nodes to
 * others, always in the way that adds the least to the cost of the plan. That amount never falls
 * during a phase, so once it is known, all direct ways that are as cheap can be taken in one sweep.
 */
struct phase {
    bool (*gives)(const struct balance *b, uint32_t node);
    bool (*takes)(const struct balance *b, uint32_t node);
    int32_t cost_max;
    int32_t cost_known; /* No way is cheaper. */
};

struct node_list {
    uint32_t count;
    uint16_t at[LIMIT_NODES];
};

static void list_nodes(const struct balance *b,
                       bool (*is_it)(const struct balance *b, uint32_t node),
                       struct node_list *out)
{
    out->count = 0;
    for (uint32_t n = 1; n <= b->map->node_count; n++) {
        if (is_it(b, n)) {
            out->at[out->count++] = (uint16_t)n;
        }
    }
}

/* Redirecting a planned move costs nothing, and taking it back is a gain. */
static int32_t cost_of(const struct balance *b, uint32_t group, uint32_t from, uint32_t to)
{
    return b->rules->worth(b, group, from) - b->rules->worth(b, group, to);
}

struct ranked {
    double score;
    uint32_t group;
};

static int by_score(const void *left, const void *right)
{
    const struct ranked *a = left;
    const struct ranked *b = right;
    if (a->score != b->score) {
        return a->score > b->score ? -1 : 1;
    }
    return a->group < b->group ? -1 : 1;
}

/* The neediest node is offered first the groups that rank it highest. The caller frees them. */
static struct ranked *rank_groups(const struct balance *b)
{
    uint32_t neediest = 1;
    for (uint32_t n = 2; n <= b->map->node_count; n++) {
        neediest = excess(b, n) < excess(b, neediest) ? n : neediest;
    }
    uint32_t count = b->map->group_count - 1;
    struct ranked *ranked = mem_alloc(count * sizeof ranked[0]);
    for (uint32_t g = 1; g <= count; g++) {
        ranked[g - 1] = (struct ranked){score_of(b, hash_of('g', g), neediest), g};
    }
    qsort(ranked, count, sizeof ranked[0], by_score);
    return ranked;
}

/* Returns the best node that may take this seat in the phase, or 0. */
static uint32_t find_taker(const struct balance *b,
                           const struct phase *phase,
                           const struct node_list *takers,
                           uint32_t group,
                           uint32_t from)
{
    struct balance_choice choice = {.group = group};
    for (const uint16_t *to = takers->at; to < takers->at + takers->count; to++) {
        if (phase->takes(b, *to) && b->rules->may_take(b, group, &b->seats[group], from, *to) &&
            cost_of(b, group, from, *to) <= phase->cost_known) {
            balance_offer(b, &choice, *to, 0);
        }
    }
    return choice.node;
}

/* The seats of a group are tried from the fullest node down. */
static void phase_group(struct balance *b,
                        const struct phase *phase,
                        const struct node_list *takers,
                        uint32_t group)
{
    struct seats untried = b->seats[group];
    while (untried.count > 0) {
        uint16_t *fullest = untried.nodes;
        for (uint16_t *n = untried.nodes; n < untried.nodes + untried.count; n++) {
            fullest = excess(b, *n) > excess(b, *fullest) ? n : fullest;
        }
        uint32_t from = *fullest;
        uint32_t to = phase->gives(b, from) ? find_taker(b, phase, takers, group, from) : 0;
        if (to != 0) {
            balance_move(b, group, from, to);
        }
        *fullest = untried.nodes[--untried.count];
    }
}

static void sweep(struct balance *b, const struct phase *phase)
{
    struct node_list takers;
    list_nodes(b, phase->takes, &takers);
    struct ranked *ranked = rank_groups(b);
    for (uint32_t i = 0; i < b->map->group_count - 1; i++) {
        phase_group(b, phase, &takers, ranked[i].group);
    }
    mem_free(ranked);
}

/* ---- chains ---------------------------------------------------------------------------------- */

/*
 * A node that has too much may share no fitting group with one that has too little. It then gives a
 * seat to a third node, which gives another one on. The search is that of Bellman and Ford.
 */
struct search {
    uint32_t taker; /* end of the cheapest chain so far, or 0 */
    struct link {
        int32_t cost;
        uint32_t from; /* 0 at the chain's beginning */
        uint32_t group;
        bool is_new; /* The chain has become cheaper since it was last extended. */
    } links[LIMIT_NODES + 1];
};

static bool is_in_chain(const struct search *s, uint32_t end, uint32_t node)
{
    while (end != 0 && end != node) {
        end = s->links[end].from;
    }
    return end != 0;
}

static void offer_link(const struct balance *b,
                       const struct phase *phase,
                       struct search *s,
                       const struct link *link,
                       uint32_t to)
{
    if (b->rules->may_take(b, link->group, &b->seats[link->group], link->from, to) &&
        !is_in_chain(s, link->from, to)) {
        s->links[to] = *link;
        s->taker = phase->takes(b, to) && link->cost < s->links[s->taker].cost ? to : s->taker;
    }
}

/* Extends the chain that ends at `from` by one of its groups, first to the group's other replicas.
 */
static void extend(const struct balance *b,
                   const struct phase *phase,
                   struct search *s,
                   uint32_t group,
                   uint32_t from)
{
    const struct map_group *row = &b->map->groups[group];
    struct link link = {.from = from, .group = group, .is_new = true};
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        link.cost = s->links[from].cost + cost_of(b, group, from, r->node);
        if (link.cost < s->links[r->node].cost) {
            offer_link(b, phase, s, &link, r->node);
        }
    }
    link.cost = s->links[from].cost + b->rules->worth(b, group, from);
    /* A search for free chains runs for every map, so it does not try what has to be paid back. */
    uint32_t last = link.cost > 0 && phase->cost_max == 0 ? 0 : b->map->node_count;
    for (uint32_t to = 1; to <= last; to++) {
        if (link.cost < s->links[to].cost) {
            offer_link(b, phase, s, &link, to);
        }
    }
}

static uint32_t cheapest_new(const struct balance *b, const struct search *s)
{
    uint32_t best = 0;
    for (uint32_t n = 1; n <= b->map->node_count; n++) {
        best = s->links[n].is_new && s->links[n].cost < s->links[best].cost ? n : best;
    }
    return best;
}

static void search(const struct balance *b, const struct phase *phase, struct search *s)
{
    s->taker = 0;
    for (uint32_t n = 0; n <= b->map->node_count; n++) {
        bool gives = n > 0 && phase->gives(b, n);
        s->links[n] = (struct link){.cost = gives ? 0 : UNREACHED, .is_new = gives};
    }
    for (uint32_t from = cheapest_new(b, s); from != 0; from = cheapest_new(b, s)) {
        s->links[from].is_new = false;
        for (uint32_t g = 1; g < b->map->group_count; g++) {
            if (seats_have(&b->seats[g], from)) {
                extend(b, phase, s, g, from);
            }
        }
        if (s->links[s->taker].cost <= phase->cost_known) {
            return;
        }
    }
}

/* ---- phases ---------------------------------------------------------------------------------- */

static bool is_any(const struct balance *b, bool (*is_it)(const struct balance *b, uint32_t node))
{
    struct node_list nodes;
    list_nodes(b, is_it, &nodes);
    return nodes.count > 0;
}

static void run_phase(struct balance *b, struct phase phase)
{
    struct search s;
    phase.cost_known = -ANY_COST;
    while (b->chains_left > 0 && is_any(b, phase.gives) && is_any(b, phase.takes)) {
        search(b, &phase, &s);
        int32_t cost = s.links[s.taker].cost;
        if (cost > phase.cost_max) {
            return;
        }
        if (cost > phase.cost_known) {
            phase.cost_known = cost;
            sweep(b, &phase);
            continue;
        }
        b->chains_left--;
        for (uint32_t n = s.taker; s.links[n].from != 0; n = s.links[n].from) {
            balance_move(b, s.links[n].group, s.links[n].from, n);
        }
    }
}

/* The first phase mends two nodes at once, so it saves moves. */
static void run_phases(struct balance *b, int32_t cost_max)
{
    run_phase(b, (struct phase){.gives = is_over, .takes = is_under, .cost_max = cost_max});
    run_phase(b, (struct phase){.gives = is_over, .takes = has_room, .cost_max = cost_max});
    run_phase(b, (struct phase){.gives = can_spare, .takes = is_under, .cost_max = cost_max});
}

void balance_rearrange(struct balance *b)
{
    run_phases(b, 0);
}

/* In the end a move may be saved by rounding two shares the other way. */
void balance_even_out(struct balance *b)
{
    run_phases(b, ANY_COST);
    run_phase(b, (struct phase){.gives = can_spare, .takes = has_room, .cost_max = -1});
}

/* ---- load ------------------------------------------------------------------------------------ */

struct exchange {
    uint32_t hot_group;
    uint32_t hot_node;
    uint32_t cool_group;
    uint32_t cool_node;
    double relief; /* by how much the hotter of the two nodes is cooler afterwards */
};

struct cooling {
    const uint64_t *loads;
    double sums[LIMIT_NODES + 1];
    struct exchange best;
};

static void weigh(const struct balance *b, struct cooling *c, struct exchange e)
{
    double moved = (double)c->loads[e.hot_group] - (double)c->loads[e.cool_group];
    double before = c->sums[e.hot_node] / b->shares[e.hot_node];
    e.relief = before - fmax((c->sums[e.hot_node] - moved) / b->shares[e.hot_node],
                             (c->sums[e.cool_node] + moved) / b->shares[e.cool_node]);
    if (e.relief > c->best.relief && e.relief >= before * RELIEF_MIN &&
        b->rules->may_take(b, e.hot_group, &b->seats[e.hot_group], e.hot_node, e.cool_node) &&
        b->rules->may_take(b, e.cool_group, &b->seats[e.cool_group], e.cool_node, e.hot_node)) {
        c->best = e;
    }
}

static void weigh_exchanges(const struct balance *b,
                            struct cooling *c,
                            uint32_t group,
                            uint32_t node)
{
    for (uint32_t g = 1; g < b->map->group_count; g++) {
        bool is_quiet = (double)c->loads[g] * CONTRAST_MIN <= (double)c->loads[group];
        for (uint32_t i = 0; i < b->seats[g].count && is_quiet; i++) {
            if (b->shares[b->seats[g].nodes[i]] > 0) {
                weigh(b, c, (struct exchange){group, node, g, b->seats[g].nodes[i], 0});
            }
        }
    }
}

bool balance_cool(struct balance *b, const uint64_t *loads)
{
    struct cooling c = {.loads = loads};
    double total = 0;
    double seats = 0;
    for (uint32_t g = 1; g < b->map->group_count; g++) {
        for (uint32_t i = 0; i < b->seats[g].count; i++) {
            c.sums[b->seats[g].nodes[i]] += (double)loads[g];
            total += (double)loads[g];
            seats++;
        }
    }
    for (uint32_t g = 1; g < b->map->group_count; g++) {
        for (const uint16_t *n = b->seats[g].nodes; n < b->seats[g].nodes + b->seats[g].count;
             n++) {
            double hot = total * b->shares[*n] / seats * BALANCE_HOT_PERCENT / 100;
            if (hot > 0 && c.sums[*n] > hot && (double)loads[g] >= c.sums[*n] * RELIEF_MIN) {
                weigh_exchanges(b, &c, g, *n);
            }
        }
    }
    if (c.best.relief > 0) {
        balance_move(b, c.best.hot_group, c.best.hot_node, c.best.cool_node);
        balance_move(b, c.best.cool_group, c.best.cool_node, c.best.hot_node);
    }
    return c.best.relief > 0;
}
