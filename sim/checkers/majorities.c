#include "sim/checkers/majorities.h"

#include <inttypes.h>

#include "node/node_internal.h"

#define DOMAINS_MIN 3u

unsigned failure_domain_of(const struct sim_env *e, enum failure_domain kind)
{
    if (kind == FAILURE_ZONE && e->options.zone != NULL) {
        return (unsigned)e->options.zone[0];
    }
    return e->options.host != 0 ? e->options.host : e->index + 1;
}

static unsigned count_of(uint64_t nodes)
{
    return (unsigned)__builtin_popcountll(nodes);
}

/* Returns those of the nodes that are in the domain of the first. */
static uint64_t first_domain(const struct majorities *m, enum failure_domain kind, uint64_t nodes)
{
    unsigned domain = m->domains[kind][__builtin_ctzll(nodes)];
    uint64_t all = 0;
    for (uint32_t n = 1; n <= ROSTER_NUMBERS_MAX; n++) {
        all |= (uint64_t)(m->domains[kind][n] == domain) << n;
    }
    return nodes & all;
}

static bool has_few(const struct majorities *m, enum failure_domain kind, const struct map *map)
{
    uint64_t members = 0;
    unsigned count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        members |= (uint64_t)(map_node(map, n)->state == MAP_MEMBER && m->domains[kind][n] != 0)
                   << n;
    }
    for (; members != 0; count++) {
        members &= ~first_domain(m, kind, members);
    }
    return count < DOMAINS_MIN;
}

void majorities_at_rest(struct majorities *m, const struct map *map)
{
    if (map->epoch < m->epoch) {
        return;
    }
    for (enum failure_domain kind = 0; kind < FAILURE_DOMAIN_COUNT; kind++) {
        m->are_few[kind] = has_few(m, kind, map);
    }
    m->has_five_copies = map_copies(map) == MAP_COPIES_MAX;
}

static void see_map(struct majorities *m, const struct map *map)
{
    if (map->epoch > m->epoch) {
        m->epoch = map->epoch;
        m->has_five_copies &= map_copies(map) == MAP_COPIES_MAX;
        for (enum failure_domain kind = 0; kind < FAILURE_DOMAIN_COUNT; kind++) {
            m->are_few[kind] |= has_few(m, kind, map);
        }
    }
}

static uint64_t voters_without(const struct replica *r, enum engine_side side)
{
    struct engine_config config;
    uint64_t voters = 0;
    replica_config(r, &config);
    engine_config_without(&config, side, &config);
    for (unsigned i = 0; i < config.count; i++) {
        voters |= (uint64_t)config.members[i].is_voter << replica_node(config.members[i].id);
    }
    return voters;
}

static void judge(const struct majorities *m, struct world *world, uint32_t group, uint64_t voters)
{
    if (m->has_five_copies && count_of(voters) < MAP_COPIES_MAX) {
        world_fail(world, "group %" PRIu32 ": five copies have %u voters", group, count_of(voters));
    }
    for (enum failure_domain kind = 0; kind < FAILURE_DOMAIN_COUNT; kind++) {
        for (uint64_t rest = voters; rest != 0 && !m->are_few[kind];) {
            uint64_t together = first_domain(m, kind, rest);
            if (2 * count_of(together) > count_of(voters)) {
                world_fail(world,
                           "group %" PRIu32 ": the %s of node %d holds %u of %u votes",
                           group,
                           kind == FAILURE_HOST ? "host" : "zone",
                           __builtin_ctzll(together),
                           count_of(together),
                           count_of(voters));
            }
            rest &= ~together;
        }
    }
}

static void trace_voters(const struct majorities *m, const struct sim_env *e, uint32_t group)
{
    struct buf text;
    buf_init(&text, KIB);
    for (uint32_t n = 1; n <= ROSTER_NUMBERS_MAX; n++) {
        if ((m->voters[e->index][group] >> n & 1) != 0) {
            buf_printf(&text, " %" PRIu32 "@h%u", n, m->domains[FAILURE_HOST][n]);
        }
    }
    world_trace(e->world,
                "%s group %" PRIu32 " voters%.*s",
                e->name,
                group,
                (int)text.size,
                text.data);
    buf_deinit(&text);
}

static void note_change(struct majorities *m, const struct sim_network *network, uint64_t movers)
{
    m->changes++;
    for (unsigned i = 0; i < network->machine_count; i++) {
        if ((movers >> network->machines[i]->number & 1) != 0) {
            m->last_mover = i;
        }
    }
}

void majorities_serve(struct majorities *m)
{
    if (!m->has_served) {
        m->has_served = true;
        memset(m->voters, 0, sizeof m->voters); /* What is in force by now is judged too. */
    }
}

void majorities_turned(struct majorities *m, const struct sim_env *e)
{
    ensure(e->number <= ROSTER_NUMBERS_MAX);
    for (enum failure_domain kind = 0; kind < FAILURE_DOMAIN_COUNT; kind++) {
        m->domains[kind][e->number] = failure_domain_of(e, kind);
    }
    uint32_t groups = node_group_count(e->node);
    if (groups > 0) {
        see_map(m, node_map(e->node));
        if (!e->node->server.is_founding) {
            majorities_serve(m);
        }
    }
    for (uint32_t g = 0; g < groups; g++) {
        const struct replica *r = e->node->groups[g].replica;
        uint64_t before = m->voters[e->index][g];
        uint64_t voters =
            r != NULL && replica_is_leader(r) ? voters_without(r, ENGINE_OUTGOING) : 0;
        m->voters[e->index][g] = voters;
        if (voters == 0 || voters == before) {
            continue;
        }
        trace_voters(m, e, g);
        if (m->has_served) {
            judge(m, e->world, g, voters_without(r, ENGINE_INCOMING));
            judge(m, e->world, g, voters);
        }
        if (before != 0) {
            note_change(m, e->network, before ^ voters);
        }
    }
}
