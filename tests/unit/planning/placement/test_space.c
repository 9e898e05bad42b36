/* Tests how the planner considers the sizes of groups and the capacities of nodes. */
#include "base/prng.h"
#include "map_world.h"
#include "planning/placement/space.h"

#define LARGE 1000000u
#define HISTORIES 150u

static void set_sizes(struct map *map, uint32_t mib)
{
    for (uint32_t g = 1; g < map->group_count; g++) {
        map->groups[g].size_mib = mib;
    }
}

static struct map *sized(uint32_t nodes, uint32_t groups, uint32_t mib)
{
    struct map *map = founded(nodes, groups);
    set_sizes(map, mib);
    for (uint32_t n = 1; n <= nodes; n++) {
        map_node(map, n)->capacity_mib = LARGE;
    }
    return map;
}

static uint64_t held(const struct map *map, uint32_t node)
{
    uint64_t mib = 0;
    for (uint32_t g = 1; g < map->group_count; g++) {
        const struct map_replica *r = map_replica(map, g, node);
        mib +=
            r != NULL && (r->wish != MAP_NONE || r->role != MAP_NONE) ? map->groups[g].size_mib : 0;
    }
    return mib;
}

static void set_capacity(struct map *map, uint32_t node, uint32_t mib)
{
    map_node(map, node)->capacity_mib = mib;
    moves_foresee(map);
}

TEST(a_small_node_gets_less_and_the_others_share_the_rest)
{
    struct map *map = sized(3, 32, 100);
    uint32_t small = join(map);
    (void)join(map);
    (void)join(map);
    CHECK(planner_run(map) && held(map, small) == 1600 && space_is_awaited(map, small));
    map_node(map, small)->capacity_mib = 266;
    CHECK(planner_run(map) && held(map, small) == 100 && !space_is_awaited(map, small));
    settle(map);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        CHECK(n == small ? held(map, n) == 100 : held(map, n) >= 1800 && held(map, n) <= 2000);
    }
    map_destroy(map);
}

TEST(nothing_moves_between_the_marks)
{
    struct map *map = sized(6, 64, 85);
    set_capacity(map, 1, 2000);
    CHECK_EQ(held(map, 1), 20u * 85);
    for (uint32_t mib = 70; mib <= 85; mib++) {
        set_sizes(map, mib);
        CHECK(!planner_run(map) && !space_is_short(map, 1));
    }
    map_node(map, 1)->capacity_mib--;
    CHECK(space_is_short(map, 1));
    moves_foresee(map);
    CHECK_EQ(held(map, 1), 19u * 85);
    set_capacity(map, 1, 3400);
    CHECK_EQ(held(map, 1), 28u * 85);
    map_destroy(map);
}

TEST(a_disk_that_stays_full_gives_up_copies_in_steps)
{
    struct map *map = sized(4, 16, 100);
    for (uint64_t before = held(map, 1); before > 0; before = held(map, 1)) {
        struct space_figures figures = {.capacities = {0, LARGE, LARGE, LARGE, LARGE}};
        for (uint32_t g = 1; g < map->group_count; g++) {
            figures.sizes[g] = 100;
        }
        space_note_full(map, 1, &figures);
        CHECK(space_is_outdated(map, &figures));
        space_record(map, &figures);
        CHECK(planner_run(map));
        space_note_full(map, 1, &figures);
        CHECK(!space_is_outdated(map, &figures));
        moves_foresee(map);
        CHECK(held(map, 1) < before && held(map, 1) + 200 >= before);
    }
    map_destroy(map);
}

TEST(a_copy_goes_only_where_it_can_stay)
{
    struct map *map = sized(4, 4, 70);
    for (uint32_t n = 2; n <= 4; n++) {
        set_capacity(map, n, 399);
    }
    map_node(map, 1)->capacity_mib = 100;
    CHECK(!planner_run(map));
    set_capacity(map, 2, 400);
    CHECK(held(map, 1) == 140 && held(map, 2) == 280);
    map_destroy(map);
}

TEST(a_repair_may_take_all_the_space_but_no_more)
{
    struct map *map = sized(3, 1, 100);
    set_capacity(map, join(map), 99);
    map_node(map, 3)->health = MAP_OUT;
    settle(map);
    CHECK_EQ(held(map, 4), 0u);
    map_node(map, 4)->capacity_mib = 100;
    CHECK(planner_run(map) && !planner_run(map));
    settle(map);
    CHECK(strcmp(row_of(map, 1), "2v 1v 4v") == 0);
    map_destroy(map);
}

TEST(a_single_group_leaves_small_nodes_but_keeps_three_copies)
{
    struct map *map = sized(5, 1, 100);
    for (uint32_t n = 2; n <= 4; n++) {
        set_capacity(map, n, 110);
    }
    CHECK(map_count_voters(&map->groups[1]) == 3 && held(map, 2) + held(map, 3) == 0);
    set_capacity(map, join(map), LARGE);
    CHECK(map_count_voters(&map->groups[1]) == 3 && held(map, 4) == 0);
    map_destroy(map);
}

/* Groups obey at random. Every new copy must fit, and the moves must come to an end. */
static void settle_slowly(struct map *map, struct prng *prng)
{
    for (unsigned round = 0; map->epoch++, planner_run(map) || !moves_are_done(map); round++) {
        CHECK(round < 200);
        for (struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
            for (const struct map_replica *r = g->replicas; r < g->replicas + g->count; r++) {
                CHECK(!map_is_filling(r) || g->size_mib == 0 ||
                      held(map, r->node) <= map_node(map, r->node)->capacity_mib);
            }
            if (prng_below(prng, 2) == 0) {
                obey_group(g);
            }
            CHECK(map_count_voters(g) >= PLANNER_COPIES);
        }
    }
}

TEST(random_sizes_and_disks_come_to_rest)
{
    static const char *const zones[] = {"a", "b", "c", NULL};
    for (unsigned seed = 1; seed <= HISTORIES; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        uint32_t groups = 1u << seed % 5;
        struct map *map = sized(3, groups, 100);
        for (unsigned step = 0; step < 12; step++) {
            uint32_t node = 1 + (uint32_t)prng_below(&prng, map->node_count);
            if (step % 2 == 0) {
                node = join_in(map, zones[seed % 2 == 0 ? prng_below(&prng, 4) : 3], NULL);
            } else if (step == 7) {
                map_node(map, node)->state = MAP_DRAINING;
            }
            map_node(map, node)->capacity_mib =
                1 + (uint32_t)prng_below(&prng, 200 * (uint64_t)groups);
            map->groups[1 + prng_below(&prng, groups)].size_mib = (uint32_t)prng_below(&prng, 300);
            settle_slowly(map, &prng);
        }
        map_destroy(map);
    }
}

TEST(only_a_real_change_is_worth_a_map)
{
    struct map *map = founded(3, 1);
    struct space_figures f = {.capacities = {0, 1600, 1600, 0}, .sizes = {0, SPACE_MIB_MIN - 1}};
    CHECK(!space_is_outdated(map, &f) && !space_is_awaited(map, 3));
    f.sizes[1] = SPACE_MIB_MIN;
    CHECK(space_is_outdated(map, &f));
    f.sizes[1] = 960;
    space_record(map, &f);
    f.sizes[1] += 60;
    f.capacities[1] -= 100;
    uint32_t *changed[] = {&f.sizes[1], &f.capacities[2], &f.capacities[3]};
    f.capacities[2] += 100;
    for (size_t i = 0; i < sizeof changed / sizeof changed[0]; i++) {
        CHECK(!space_is_outdated(map, &f));
        ++*changed[i];
        CHECK(space_is_outdated(map, &f));
        --*changed[i];
    }
    map_destroy(map);
}

TEST(the_text_has_the_figures)
{
    struct map *map = sized(2, 3, 7);
    struct buf text;
    map->groups[3].size_mib = UINT32_MAX;
    map_node(map, 1)->capacity_mib = 0;
    buf_init(&text, MAP_TEXT_BYTES_MAX);
    map_print(map, &text);
    struct bytes end = bytes_of_text("\ncapacities 0 1000000\nsizes 7 7 4294967295\n");
    CHECK_BYTES(bytes_of(text.data + text.size - end.size, end.size), end);
    struct map *parsed = map_parse(buf_bytes(&text));
    CHECK(parsed != NULL && map_parse(bytes_of(text.data, text.size - 1)) == NULL);
    map_destroy(parsed);
    map_destroy(map);
    buf_deinit(&text);
}
