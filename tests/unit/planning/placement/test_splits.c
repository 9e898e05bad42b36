/* These tests show when groups split by themselves, and where. */
#include "planning/placement/map_world.h"
#include "planning/placement/splits.h"

static struct traffic traffic;
static struct split_facts facts;

/* Returns a cluster of three founders that has grown, is idle, and has no data. */
static struct map *grown(uint32_t nodes, uint32_t groups)
{
    struct map *map = founded(3, groups);
    traffic = (struct traffic){0};
    facts = (struct split_facts){.traffic = &traffic};
    while (map->node_count < nodes) {
        (void)join(map);
    }
    settle(map);
    return map;
}

static struct split_choice expect(const struct map *map, const char *start)
{
    struct split_choice choice = splits_choose(map, &facts);
    choice.text[strlen(start)] = '\0';
    CHECK_TEXT(choice.text, start);
    CHECK_EQ(choice.cause != MAP_CAUSE_NONE, start[0] == 'p');
    return choice;
}

static void work(uint32_t crossing_percent)
{
    traffic = (struct traffic){0};
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        traffic_add(&traffic, TRAFFIC_REQUESTS, band, band, 100 - crossing_percent);
        traffic_add(&traffic,
                    TRAFFIC_REQUESTS,
                    band / 2,
                    band / 2 + BAND_COUNT / 2,
                    crossing_percent);
    }
}

/* Lets the groups do what the planner wishes, and returns how many slots that has copied. */
static uint32_t move(struct map *map)
{
    struct slot_table slots;
    uint32_t copied = 0;
    map_slots(map, &slots);
    for (bool goes_on = true; goes_on; obey(map)) {
        map->epoch++;
        goes_on = planner_run(map);
        for (uint32_t g = 1; g < map->group_count; g++) {
            for (uint32_t i = 0; i < map->groups[g].count; i++) {
                if (map_is_filling(&map->groups[g].replicas[i])) {
                    copied += (uint32_t)(slots.ranges[g].end - slots.ranges[g].first);
                }
            }
        }
    }
    return copied;
}

/* Splits as long as that is chosen, and returns how many slots are copied in all. */
static uint32_t run_series(struct map *map)
{
    struct error error;
    uint32_t copied = 0;
    for (struct split_choice c = splits_choose(map, &facts); c.is_series;
         c = splits_choose(map, &facts)) {
        map->series = c.cause;
        copied += move(map);
        CHECK_EQ(map_plan_split(map, c.parent, c.border, &error), STATUS_OK);
        map_end_split(map, true);
        CHECK(!moves_are_done(map));
    }
    map->series = MAP_CAUSE_NONE;
    return copied + move(map);
}

TEST(three_nodes_never_split)
{
    struct map *map = grown(4, 1);
    facts.disk_percent = 100;
    facts.is_busy = true;
    map_node(map, 4)->state = MAP_DRAINING;
    settle(map);
    expect(map, "none: up to three nodes");
    map_destroy(map);
}

TEST(four_or_five_split_for_space_or_load)
{
    for (uint32_t nodes = 4; nodes <= 5; nodes++) {
        struct map *map = grown(nodes, 1);
        facts.disk_percent = SPLITS_DISK_PERCENT;
        expect(map, "none: ");
        facts.is_busy = true;
        CHECK(!expect(map, "planned: from 1 to 8 groups, to spread the load").is_prompt);
        facts.disk_percent++;
        CHECK(!expect(map, "planned: from 1 to 8 groups, to spread the data").is_prompt);
        facts.disk_percent = SPLITS_DISK_URGENT_PERCENT + 1;
        CHECK(expect(map, "planned").is_prompt);
        (void)run_series(map);
        expect(map, "none: 8 groups are enough");
        map_destroy(map);
    }
}

TEST(more_nodes_get_more_groups_up_to_the_bands)
{
    static const uint32_t steps[][2] = {{6, 16}, {10, 16}, {11, 32}, {21, 32}, {22, 64}, {50, 64}};
    struct map *map = grown(5, 1);
    struct slot_table slots;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        while (map->node_count < steps[i][0]) {
            (void)join(map);
        }
        settle(map);
        (void)run_series(map);
        map_slots(map, &slots);
        CHECK_EQ(slots.group_count, steps[i][1]);
        for (uint32_t g = 1; g <= slots.group_count; g++) {
            CHECK_EQ(slots.ranges[g].end - slots.ranges[g].first, SLOT_COUNT / steps[i][1]);
        }
    }
    expect(map, "none: no group can split any further");
    map_destroy(map);
}

TEST(a_series_copies_only_what_the_new_nodes_keep)
{
    for (uint32_t filled = 3; filled <= 5; filled += 2) {
        struct map *map = grown(filled, 1);
        while (map->node_count < 9) {
            (void)join(map);
            (void)planner_run(map);
        }
        CHECK_EQ(run_series(map), (9 - filled) * 5 * SLOT_COUNT / 16);
        map_destroy(map);
    }
}

TEST(a_series_holds_up_no_repair)
{
    struct map *map = grown(6, 2);
    uint32_t lost = map->groups[1].replicas[0].node;
    map->series = MAP_CAUSE_NODES;
    map_node(map, lost)->health = MAP_OUT;
    expect(map, "waiting: node");
    (void)planner_run(map);
    map_node(map, lost)->health = MAP_UP;
    expect(map, "waiting: copies are moving");
    map_node(map, lost)->health = MAP_OUT;
    settle(map);
    CHECK_EQ(map_count_replicas(map, lost), 0);
    map_destroy(map);
}

TEST(options_forbid_splits_also_while_their_node_is_away)
{
    struct map *map = grown(7, 1);
    map->has_chosen_groups = true;
    expect(map, "none: founded with --groups");
    map_node(map, 2)->splitting = MAP_SPLITTING_ON;
    expect(map, "planned");
    map_node(map, 7)->splitting = MAP_SPLITTING_OFF;
    map_node(map, 7)->health = MAP_OUT;
    settle(map);
    struct buf text;
    buf_init(&text, MAP_TEXT_BYTES_MAX);
    map->series = MAP_CAUSE_LOAD;
    map_print(map, &text);
    map_destroy(map);
    map = map_parse(buf_bytes(&text));
    buf_deinit(&text);
    CHECK(map != NULL && map->has_chosen_groups && map->series == MAP_CAUSE_LOAD);
    expect(map, "none: node 7 has --split off");
    map_node(map, 7)->splitting = MAP_SPLITTING_NEVER;
    expect(map, "none: node 7 has --store mem");
    map_node(map, 7)->state = MAP_GONE;
    expect(map, "planned");
    map_destroy(map);
}

TEST(work_across_borders_yields_only_to_space_or_more_nodes)
{
    struct map *map = grown(6, 1);
    traffic_add(&traffic, TRAFFIC_REQUESTS, 0, 40, SPLITS_SAMPLES_MIN - 1);
    expect(map, "planned");
    traffic_add(&traffic, TRAFFIC_REQUESTS, 0, 40, 1);
    expect(map, "none: 100 %");
    work(44);
    expect(map, "planned");
    work(45);
    expect(map, "none: 45 % of the requests would cross");
    facts.disk_percent = SPLITS_DISK_PERCENT + 1;
    expect(map, "planned");
    facts.disk_percent = 0;
    (void)join(map);
    expect(map, "planned");
    map_destroy(map);
}

TEST(strict_pipelines_count_if_they_would_change_groups)
{
    struct map *map = grown(6, 1);
    work(0);
    traffic_add(&traffic, TRAFFIC_PIPELINED_WRITES, 0, 1, 90 * BAND_COUNT);
    expect(map, "planned");
    work(0);
    traffic_add(&traffic, TRAFFIC_PIPELINED_READS, 0, 40, 90 * BAND_COUNT);
    expect(map, "planned");
    work(10);
    traffic_add(&traffic, TRAFFIC_PIPELINED_READS, 0, 40, 90 * BAND_COUNT);
    expect(map,
           "none: 100 % of the requests would cross the new borders, most in strict pipelines");
    work(0);
    traffic_add(&traffic, TRAFFIC_PIPELINED_WRITES, 0, 40, 90 * BAND_COUNT);
    expect(map, "none: 90 %");
    (void)join(map);
    expect(map, "planned");
    map_destroy(map);
}

TEST(only_new_borders_count_but_all_of_them)
{
    struct map *map = grown(6, 2);
    work(100);
    expect(map, "planned");
    traffic_add(&traffic, TRAFFIC_REQUESTS, 0, 3, 100000);
    expect(map, "planned");
    traffic_add(&traffic, TRAFFIC_REQUESTS, 3, 4, 100000);
    expect(map, "none: 48 %");
    map_destroy(map);
}

TEST(a_border_halves_the_cause)
{
    struct map *map = grown(4, 1);
    facts.is_busy = true;
    for (uint32_t band = 0; band < 4; band++) {
        traffic_add(&traffic, TRAFFIC_REQUESTS, band, band, 10000);
        facts.bytes[60 + band] = SPLITS_LARGE_BYTES;
    }
    CHECK_EQ(expect(map, "planned").border, 2 * BAND_SLOTS);
    traffic_add(&traffic, TRAFFIC_REQUESTS, 9, 9, 40000);
    expect(map, "none: one band has 50 % of the load");
    facts.disk_percent = 100;
    CHECK_EQ(expect(map, "planned").border, 62 * BAND_SLOTS);
    facts.is_counting = true;
    expect(map, "waiting: the data is being counted");
    map_destroy(map);
}

TEST(a_group_that_stands_out_splits_alone)
{
    struct map *map = grown(6, 16);
    facts.bytes[8] = facts.bytes[9] = SPLITS_LARGE_BYTES / 4;
    expect(map, "none: 16 groups are enough for 6 nodes");
    facts.bytes[8] = 4 * SPLITS_LARGE_BYTES;
    expect(map, "none");
    facts.bytes[9] = facts.bytes[8];
    struct split_choice c = expect(map, "planned: from 16 to 17 groups, to spread the data");
    CHECK(c.parent == 3 && c.border == 9 * BAND_SLOTS && !c.is_series && !c.is_prompt);
    facts.failed = 3;
    for (uint32_t band = 20; band < 24; band++) {
        traffic_add(&traffic, TRAFFIC_REQUESTS, band, band, 1000);
    }
    expect(map, "none");
    facts.is_busy = true;
    CHECK_EQ(expect(map, "planned: from 16 to 17 groups, to spread the load").parent, 6);
    map_destroy(map);
}

TEST(an_order_ignores_all_but_what_is_impossible)
{
    struct error error;
    struct map *map = grown(3, 6);
    map_node(map, 1)->splitting = MAP_SPLITTING_NEVER;
    CHECK_EQ(splits_order(map, &facts, 1, &error), STATUS_INVALID);
    map_node(map, 1)->splitting = MAP_SPLITTING_OFF;
    CHECK_EQ(splits_order(map, &facts, 7, &error), STATUS_INVALID);
    while (splits_order(map, &facts, 0, &error) == STATUS_OK) {
        CHECK_EQ(splits_order(map, &facts, 0, &error), STATUS_BUSY);
        map_end_split(map, true);
        map->epoch++;
    }
    CHECK_EQ(error.code, STATUS_INVALID);
    CHECK_EQ(map->group_count - 1, BAND_COUNT + 4); /* Four founded borders lie inside bands. */
    map_destroy(map);
}

TEST(more_nodes_gain_only_if_the_work_can_spread)
{
    struct map *map = grown(3, 1);
    CHECK_EQ(splits_nodes_to_gain(map, &traffic), 0u);
    work(100);
    CHECK_EQ(splits_nodes_to_gain(map, &traffic), 12u);
    work(0);
    CHECK_EQ(splits_nodes_to_gain(map, &traffic), 6u);
    traffic_add(&traffic, TRAFFIC_REQUESTS, 5, 5, 200 * BAND_COUNT);
    CHECK_EQ(splits_nodes_to_gain(map, &traffic), 0u);
    map_destroy(map);
    for (uint32_t groups = 1; groups <= 16; groups *= 16) {
        map = grown(3, groups);
        work(0);
        map_node(map, 2)->splitting = MAP_SPLITTING_OFF;
        CHECK_EQ(splits_nodes_to_gain(map, &traffic), groups > 1 ? 6u : 0u);
        map_destroy(map);
    }
}
