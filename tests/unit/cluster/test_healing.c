/*
 * These tests run the planner against groups that change their members as real leaders do, in
 * random histories of joins, drains, removals, deaths and returns. Steps and reports interleave.
 */
#include "base/level.h"
#include "base/prng.h"
#include "cluster/members/members.h"
#include "planning/placement/majorities.h"
#include "planning/placement/map_world.h"
#include "replication/consensus/engine_internal.h"

#define GROUPS_MAX 4u
#define NODES_MAX 20u
#define SEEDS sample_or_all(100u, 3000u)
#define ROUNDS_MAX 60u

struct group {
    struct world *world;
    struct engine_config config;
    uint64_t leader;
    uint64_t id_last[NODES_MAX + 1]; /* the highest id that each node has destroyed */
};

struct world {
    struct prng prng;
    struct map *map;
    struct group groups[GROUPS_MAX];
    struct node_fact facts[NODES_MAX]; /* A node is dead unless is_heard. */
    unsigned behind_per_mille;
    bool has_three_hosts;
    bool may_have_two; /* Force may leave a group with two voters. */
};

static uint32_t draw(struct world *w, uint32_t limit)
{
    return (uint32_t)prng_below(&w->prng, limit);
}

static bool lives(const struct world *w, uint64_t id)
{
    return w->facts[replica_node(id) - 1].is_heard;
}

static unsigned voters_of(const struct engine_config *config)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < config->count; i++) {
        voters += config->members[i].is_voter ? 1 : 0;
    }
    return voters;
}

static enum member_condition condition_of(void *ctx, uint64_t id)
{
    struct group *g = ctx;
    if (id == g->leader || !lives(g->world, id)) {
        return id == g->leader ? MEMBER_LEADING : MEMBER_SILENT;
    }
    return prng_chance(&g->world->prng, g->world->behind_per_mille) ? MEMBER_BEHIND
                                                                    : MEMBER_CURRENT;
}

/* Keeps the leader if it lives and may stay. Returns false if there is no majority. */
static bool elect(struct group *g, bool may_stay)
{
    uint64_t alive[ENGINE_MEMBERS_MAX];
    uint64_t answers[ENGINE_MEMBERS_MAX];
    unsigned count = 0;
    for (unsigned i = 0; i < g->config.count; i++) {
        const struct engine_member *m = &g->config.members[i];
        alive[count] = m->id;
        answers[i] = lives(g->world, m->id);
        count += m->is_voter && lives(g->world, m->id) ? 1 : 0;
    }
    if (count > 0 && !(may_stay && g->leader != 0 && lives(g->world, g->leader))) {
        g->leader = alive[draw(g->world, count)];
    }
    return engine_config_agreed(&g->config, answers) != 0;
}

static bool has_three(const struct map *map, enum domain_level level)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        bool is_new = map_node(map, n)->state == MAP_MEMBER;
        for (uint32_t m = 1; m < n; m++) {
            is_new &= map_node(map, m)->state != MAP_MEMBER || !domains_are_same(map, level, m, n);
        }
        count += is_new ? 1 : 0;
    }
    return count >= 3;
}

/* Returns true if some domain is a quorum, or with is_needed if there is none without it. */
static bool has_master(const struct map *map,
                       enum domain_level level,
                       const struct engine_config *config,
                       bool is_needed)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        uint64_t answers[ENGINE_MEMBERS_MAX];
        for (unsigned i = 0; i < config->count; i++) {
            answers[i] =
                domains_are_same(map, level, n, replica_node(config->members[i].id)) != is_needed;
        }
        if ((engine_config_agreed(config, answers) != 0) != is_needed) {
            return true;
        }
    }
    return false;
}

/* MOVE-16, MOVE-17: no step gives a domain a majority, or makes the group depend on one. */
static void check_domains(const struct group *g, const struct engine_config *next)
{
    const struct map *map = g->world->map;
    for (enum domain_level level = DOMAIN_ZONE; level < DOMAIN_NODE; level++) {
        if (has_three(map, level)) {
            CHECK(!has_master(map, level, next, false) ||
                  has_master(map, level, &g->config, false));
            CHECK(!has_master(map, level, next, true) || has_master(map, level, &g->config, true) ||
                  g->world->may_have_two);
        }
    }
}

static void check_change(struct group *g, const struct engine_config *next)
{
    const struct map *map = g->world->map;
    CHECK(engine_config_is_valid(next) && engine_config_is_one_change(&g->config, next));
    if (engine_config_is_joint(&g->config)) {
        CHECK(engine_config_is_voter(next, g->leader)); /* MOVE-7 */
        return;
    }
    struct engine_config goal;
    engine_config_without(next, ENGINE_OUTGOING, &goal);
    check_domains(g, &goal);
    unsigned voters = voters_of(&goal);
    bool is_mended = false;
    for (enum domain_level level = DOMAIN_ZONE; level < DOMAIN_NODE; level++) {
        is_mended |=
            (majorities_guards(map) >> level & 1) != 0 && has_master(map, level, &g->config, true);
    }
    /* MOVE-6, MOVE-9 */
    unsigned least = g->world->may_have_two ? 2 : is_mended ? 3 : map_copies(map);
    least = g->world->may_have_two && map_count_nodes(map) == 2 ? 1 : least;
    CHECK(voters >= voters_of(&g->config) || voters >= least);
    if (next->count > g->config.count) {
        uint64_t id = next->members[next->count - 1].id;
        CHECK(id > g->id_last[replica_node(id)]); /* MOVE-1 */
    }
}

/* Returns true if the group has done something. */
static bool step(struct world *w, uint32_t number)
{
    struct group *g = &w->groups[number];
    struct members_wish wish;
    struct engine_config next;
    if (!elect(g, true) || !node_members_wished(&g->config,
                                                &w->map->groups[number],
                                                node_members_limits(w->map, number, LEVEL_HOSTS),
                                                w->facts,
                                                &wish)) {
        return false;
    }
    enum members_step s = members_next(&g->config, &wish, condition_of, g, &next);
    CHECK(s != MEMBERS_DONE);
    if (s == MEMBERS_CHANGE) {
        check_change(g, &next);
        CHECK(voters_of(&next) >= voters_of(&g->config) || voters_of(&next) >= wish.voters ||
              engine_config_is_joint(&g->config));
        g->config = next;
    }
    return s == MEMBERS_CHANGE || (s == MEMBERS_HAND_OVER && elect(g, false));
}

/* A node destroys the replicas that the map lacks, so those must not be members. */
static bool propose(struct world *w)
{
    w->map->epoch++;
    bool has_changed = planner_run(w->map);
    for (uint32_t g = 0; g < w->map->group_count; g++) {
        for (unsigned i = 0; i < w->groups[g].config.count; i++) {
            uint64_t id = w->groups[g].config.members[i].id;
            const struct map_replica *r = map_replica(w->map, g, replica_node(id));
            CHECK(r != NULL && r->placed == replica_placed(id));
        }
    }
    return has_changed;
}

static bool report(struct world *w, uint32_t number)
{
    struct group *g = &w->groups[number];
    struct map_group *row = &w->map->groups[number];
    struct map_group before = *row;
    if (elect(g, true)) {
        node_members_observe(&g->config, condition_of, g, row);
    }
    for (const struct map_replica *r = before.replicas; r < before.replicas + before.count; r++) {
        if (map_replica(w->map, number, r->node) == NULL) {
            g->id_last[r->node] = replica_id_placed(r->node, 0, r->placed);
        }
    }
    return propose(w) || !map_is_same_group(&before, row);
}

static void calm(struct world *w)
{
    w->behind_per_mille = 0;
    for (unsigned round = 0, busy = 1; busy > 0; round++) {
        CHECK(round < ROUNDS_MAX);
        busy = 0;
        for (uint32_t g = 0; g < w->map->group_count; g++) {
            busy += report(w, g) ? 1 : 0;
            busy += step(w, g) ? 1 : 0;
        }
    }
}

static void add_node(struct world *w)
{
    static const char *const names[] = {NULL, "a", "b", "c"};
    const char *zone = w->has_three_hosts ? NULL : names[draw(w, 4)];
    const char *host = names[w->has_three_hosts ? 1 + draw(w, 3) : draw(w, 4)];
    w->facts[join_in(w->map, zone, host) - 1].is_heard = true;
    (void)propose(w);
}

static void set_health(struct world *w, uint32_t node, enum map_health health)
{
    w->facts[node - 1].is_heard = health == MAP_UP;
    map_node(w->map, node)->health = health;
}

static void world_start(struct world *w, uint64_t seed)
{
    *w = (struct world){.behind_per_mille = 300, .has_three_hosts = seed > SEEDS / 2};
    prng_init(&w->prng, seed);
    uint32_t founders = 1 + draw(w, 6);
    w->map = map_create(founders, 2 + draw(w, GROUPS_MAX - 1));
    for (uint32_t n = 1; n <= founders; n++) {
        map_node(w->map, n)->profile = profile_of(n);
        if (w->has_three_hosts) {
            map_node(w->map, n)->profile.host[0] = (char)('a' + (n - 1) * 3 / founders);
        }
        w->facts[n - 1].is_heard = true;
    }
    for (uint32_t g = 0; g < w->map->group_count; g++) {
        struct group *group = &w->groups[g];
        *group =
            (struct group){.world = w, .config = {.index = 1, .count = w->map->groups[g].count}};
        for (unsigned i = 0; i < group->config.count; i++) {
            group->config.members[i] =
                (struct engine_member){.id = w->map->groups[g].replicas[i].node, .is_voter = true};
        }
    }
}

static void random_event(struct world *w)
{
    struct error error;
    uint32_t node = 1 + draw(w, w->map->node_count);
    uint32_t kind = draw(w, 11);
    bool is_forced = draw(w, 8) == 0;
    enum status s = STATUS_OK;
    if (kind < 2 && w->map->node_count + MAP_COPIES_MAX < NODES_MAX) {
        add_node(w);
    } else if (kind == 2) {
        s = map_drain(w->map, node, is_forced, &error);
    } else if (kind == 3) {
        s = map_undrain(w->map, node, &error);
    } else if (kind == 4) {
        s = map_remove(w->map, node, is_forced, &error);
    } else if (kind == 10) {
        w->map->copies = draw(w, 2) == 0 ? MAP_COPIES_DEFAULT : MAP_COPIES_MAX;
    } else {
        set_health(w, node, kind < 8 ? MAP_UP : kind == 8 ? MAP_DOWN : MAP_OUT);
    }
    CHECK(s == STATUS_OK || s == STATUS_INVALID);
    w->may_have_two = w->may_have_two || map_node(w->map, node)->is_forced;
    (void)propose(w);
}

/* Does the least that healing needs. Lost nodes that are leaving return only for a majority. */
static void repair(struct world *w)
{
    for (uint32_t n = 1; n <= w->map->node_count; n++) {
        if (map_node(w->map, n)->state == MAP_MEMBER) {
            set_health(w, n, MAP_UP);
        }
    }
    for (struct group *g = w->groups; g < w->groups + w->map->group_count; g++) {
        for (unsigned i = 0; !elect(g, true); i++) {
            set_health(w, replica_node(g->config.members[i].id), MAP_UP);
        }
    }
    while (majorities_places(w->map, 0) < map_copies(w->map) || !has_three(w->map, DOMAIN_ZONE)) {
        w->facts[join(w->map) - 1].is_heard = true;
        (void)propose(w);
    }
}

static void check_healed(const struct world *w)
{
    uint32_t members = 0;
    for (uint32_t n = 1; n <= w->map->node_count; n++) {
        bool is_member = map_node(w->map, n)->state == MAP_MEMBER;
        members += is_member ? 1 : 0;
        CHECK(is_member || map_count_replicas(w->map, n) == 0);
    }
    CHECK_EQ(moves_each(w->map, NULL, NULL), 0);
    for (uint32_t g = 0; g < w->map->group_count; g++) {
        const struct group *group = &w->groups[g];
        uint32_t wide = members < 5 ? members : 5;
        CHECK(node_members_are_placed(&group->config, &w->map->groups[g], group->leader));
        CHECK_EQ(group->config.count,
                 g == 0 || w->map->group_count == 2 ? wide : map_copies(w->map));
        CHECK_EQ(voters_of(&group->config),
                 g == 0 && majorities_places(w->map, 0) == 5 ? 5 : map_copies(w->map));
        CHECK(!has_master(w->map, DOMAIN_ZONE, &group->config, true));
    }
}

TEST(every_history_comes_to_rest_and_heals)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w;
        world_start(&w, seed);
        for (unsigned events = draw(&w, 40); events > 0; events--) {
            random_event(&w);
            for (unsigned i = draw(&w, 24); i > 0; i--) {
                uint32_t group = draw(&w, w.map->group_count);
                (void)(draw(&w, 2) == 0 ? step(&w, group) : report(&w, group));
            }
        }
        calm(&w);
        repair(&w);
        calm(&w);
        check_healed(&w);
        map_destroy(w.map);
    }
}

/* Votes move while a node is down, so that any other may follow it. Copies move once it is out. */
TEST(a_short_outage_copies_nothing_and_a_long_one_everything)
{
    for (uint64_t seed = 1; seed <= SEEDS / 5; seed++) {
        struct world w;
        world_start(&w, seed);
        for (uint32_t count = 4 + draw(&w, 4); w.map->node_count < count;) {
            w.facts[join(w.map) - 1].is_heard = true;
            (void)propose(&w);
        }
        calm(&w);
        uint32_t node = 1 + draw(&w, w.map->node_count);
        struct map *before = map_copy(w.map);
        set_health(&w, node, MAP_DOWN);
        calm(&w);
        for (uint32_t g = 0; g < w.map->group_count; g++) {
            const struct map_group *row = &w.map->groups[g];
            const struct map_replica *down = map_replica(w.map, g, node);
            CHECK_EQ(row->count, before->groups[g].count);
            CHECK(down == NULL || down->role != MAP_VOTER || map_count_voters(row) == row->count);
            for (uint32_t i = 0; i < row->count; i++) {
                CHECK(row->replicas[i].placed <= before->epoch);
            }
        }
        set_health(&w, node, MAP_OUT);
        calm(&w);
        map_node(w.map, node)->state = MAP_GONE;
        check_healed(&w);
        map_destroy(before);
        map_destroy(w.map);
    }
}
