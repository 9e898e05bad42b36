#include "harness.h"
#include "model/data/pattern_slot.h"
#include "model/data/topology.h"

static struct slot_table table;
static struct topology t;
static struct topology_ranges ranges;
static uint32_t leaders[LIMIT_GROUPS + 1];

static void update(uint64_t after_us)
{
    static const uint32_t replicas[] = {2, 3};
    t.now_us += after_us;
    for (uint32_t g = 1; g <= table.group_count; g++) {
        topology_place(&t, g, leaders[g], replicas, 2);
    }
    topology_finish(&t);
    topology_ranges(&t, &ranges);
}

/* This is node 1. The nodes lead the groups in turn. */
static void begin(uint32_t nodes, uint32_t groups)
{
    slot_table_init(&table, groups);
    t = (struct topology){.slots = &table, .self = 1, .node_count = nodes, .has_homes = true};
    for (uint32_t n = 1; n <= nodes; n++) {
        t.nodes[n].is_listed = true;
    }
    for (uint32_t g = 1; g <= LIMIT_GROUPS; g++) {
        leaders[g] = g <= groups ? 1 + (g - 1) % nodes : 0;
    }
    update(1);
}

static uint32_t slots_of(uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < ranges.count; i++) {
        struct topology_range r = ranges.items[i];
        count += r.master == node ? r.last + 1u - r.first : 0;
    }
    return count;
}

TEST(a_set_has_exactly_the_range_that_was_added)
{
    static const struct slot_range tried[] = {{0, 1},
                                              {63, 65},
                                              {64, 128},
                                              {5, 300},
                                              {16383, 16384}};
    for (size_t i = 0; i < sizeof tried / sizeof tried[0]; i++) {
        struct slot_set set = {{0}};
        slot_set_add(&set, tried[i]);
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            CHECK(slot_set_has(&set, slot) == (slot >= tried[i].first && slot < tried[i].end));
        }
        CHECK(slot_set_next(&set, 0) == tried[i].first);
        CHECK(slot_set_next(&set, tried[i].end) == SLOT_COUNT);
    }
}

TEST(a_pattern_names_the_slot_of_its_tag_or_key)
{
    static const struct {
        const char *pattern;
        enum pattern_kind kind;
        const char *key;
    } cases[] = {
        {"a}{b}{c}*", PATTERN_OF_TAG, "b"},
        {"\\*\\{b\\-\\?\\}*", PATTERN_OF_TAG, "b-?"},
        {"{{b}}", PATTERN_OF_TAG, "{b"},
        {"a:*:{b}", PATTERN_OF_LATE_TAG, "b"},
        {"[{b}]", PATTERN_OF_LATE_TAG, "b"},
        {"a\\*{\\", PATTERN_OF_ONE_KEY, "a*{\\"},
        {"{}{b}*", PATTERN_OF_ANY_SLOT, NULL},
        {"{b?}", PATTERN_OF_ANY_SLOT, NULL},
        {"a*", PATTERN_OF_ANY_SLOT, NULL},
        {"", PATTERN_OF_ANY_SLOT, NULL},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct pattern_slot named = pattern_slot_of(bytes_of_text(cases[i].pattern));
        const char *key = cases[i].key;
        CHECK(named.kind == cases[i].kind);
        CHECK(named.slot == (key != NULL ? slot_of_key(bytes_of_text(key)) : SLOT_COUNT));
    }
}

TEST(a_node_that_leads_nothing_has_its_home_until_it_leaves)
{
    begin(LIMIT_NODES, LIMIT_GROUPS);
    for (uint32_t g = 1; g <= LIMIT_GROUPS; g++) {
        leaders[g] = 1 + g % 2;
    }
    t.nodes[3].is_leaving = true;
    update(1);
    CHECK_EQ(slots_of(3), 0u);
    for (uint32_t n = 4; n <= LIMIT_NODES; n++) {
        CHECK_EQ(slots_of(n), 1u);
    }
    CHECK_EQ(slots_of(1) + slots_of(2) + LIMIT_NODES - 3, SLOT_COUNT);
}

TEST(only_a_settled_leader_is_redirected_to)
{
    begin(3, 1);
    leaders[1] = 2;
    update(1);
    update(TOPOLOGY_SETTLED_US - 1);
    CHECK_EQ(topology_redirect(&t, 0), 0u);
    update(1);
    CHECK_EQ(topology_redirect(&t, 0), 2u);
    CHECK(ranges.items[3].master == 1 && topology_redirect(&t, ranges.items[3].first) == 0);
    t.nodes[2].is_listed = false;
    update(1);
    update(TOPOLOGY_SETTLED_US);
    CHECK(t.groups[1].master == 3 && topology_redirect(&t, 0) == 0);
    t.nodes[3].is_listed = false;
    update(1);
    CHECK_EQ(slots_of(1), SLOT_COUNT);
}

TEST(a_master_stays_during_an_election_also_that_of_a_child)
{
    begin(3, 1);
    leaders[1] = 0;
    uint32_t child = slot_table_split(&table, 1, SLOT_COUNT / 2);
    CHECK_EQ(topology_redirect(&t, SLOT_COUNT - 1), 0u);
    update(1);
    CHECK(t.groups[1].master == 1 && t.groups[child].master == 1);
}

TEST(a_former_master_announces_for_a_while)
{
    begin(3, 1);
    leaders[1] = 2;
    update(10 * TOPOLOGY_OVERLAP_US);
    update(TOPOLOGY_OVERLAP_US - 1);
    CHECK(!slot_set_has(&t.own, 0) && slot_set_has(&t.announced, 0));
    update(1);
    CHECK(!slot_set_has(&t.announced, 0));
}

TEST(the_replicas_of_an_only_group_share_its_slots_whoever_leads)
{
    begin(3, 1);
    t.self = 2;
    t.is_spread = true;
    update(TOPOLOGY_OVERLAP_US);
    leaders[1] = 3;
    update(TOPOLOGY_SETTLED_US);
    CHECK(slots_of(1) == 1 && slots_of(2) == SLOT_COUNT / 2 - 1);
    CHECK_EQ(topology_own_bands(&t), UINT32_MAX);
    CHECK(topology_redirect(&t, 0) == 0 && topology_redirect(&t, SLOT_COUNT / 2) == 3);
    CHECK(!slot_set_has(&t.announced, SLOT_COUNT / 2));
    t.nodes[3].is_listed = false;
    update(1);
    CHECK_EQ(topology_own_bands(&t), UINT64_MAX);
    t.nodes[3].is_listed = true;
    (void)slot_table_split(&table, 1, SLOT_COUNT / 2);
    t.is_spread = false;
    update(1);
    CHECK(slots_of(2) == 1 && slot_set_has(&t.announced, 0));
    update(TOPOLOGY_OVERLAP_US);
    CHECK(memcmp(&t.announced, &t.own, sizeof t.own) == 0);
}

TEST(beside_an_older_build_only_an_idle_node_has_a_spare_slot)
{
    begin(3, 2);
    t.has_homes = false;
    update(1);
    CHECK(ranges.count == 4 && ranges.items[1].first == 191 && ranges.items[1].master == 3);
    CHECK(slot_set_has(&t.own, 191));
}

TEST(only_a_node_that_gains_slots_gets_a_new_epoch)
{
    begin(3, 4);
    uint64_t highest = t.epoch;
    uint64_t own = t.nodes[1].epoch;
    leaders[1] = 2;
    update(1);
    CHECK(t.nodes[2].epoch > highest && t.nodes[1].epoch == own);
    CHECK(!topology_merge_epoch(&t, 1, t.epoch) && !topology_merge_epoch(&t, 1, UINT64_MAX - 255));
    CHECK(topology_merge_epoch(&t, 1, 0) && t.nodes[1].epoch == own);
    CHECK(topology_merge_epoch(&t, 1, own + MIB) && t.epoch == own + MIB);
}

TEST(an_epoch_from_before_the_start_is_outdone)
{
    begin(3, 4);
    uint64_t old = t.nodes[1].epoch + MIB;
    CHECK(topology_merge_own_epoch(&t, 2, old) && t.nodes[1].epoch > old);
    /* Whatever the same node says later is an echo, or has a reason of its own. */
    uint64_t given = t.nodes[1].epoch + MIB;
    CHECK(topology_merge_own_epoch(&t, 2, given) && t.nodes[1].epoch == given);
    CHECK(topology_merge_own_epoch(&t, 3, old) && t.nodes[1].epoch == given);
}

TEST(a_node_is_a_former_master_of_what_it_has_lost_or_may_have_had)
{
    begin(3, 4);
    leaders[1] = 2;
    update(1);
    CHECK(!topology_is_former(&t, 0) && slot_set_has(&t.departed, 0));
    leaders[4] = 2;
    update(TOPOLOGY_SETTLED_US);
    CHECK(topology_is_former(&t, SLOT_COUNT - 1) && !topology_is_former(&t, SLOT_COUNT / 2));
    t.has_restarted = true;
    CHECK(topology_is_former(&t, SLOT_COUNT / 2));
    update(TOPOLOGY_FORMER_US);
    CHECK(!topology_is_former(&t, SLOT_COUNT - 1) && !topology_is_former(&t, SLOT_COUNT / 2));
}

TEST(a_scan_goes_on_over_each_slot_that_moves_meanwhile)
{
    begin(3, 4);
    CHECK_EQ(master_scan_next(&t, master_scan_begin(&t, 0)), 0);
    uint8_t tag = master_scan_begin(&t, 0);
    for (uint32_t group = 3; group > 1; group--) {
        leaders[group] = 5 - group;
        update(1);
        tag = master_scan_next(&t, tag);
        CHECK_EQ(slot_set_next(master_scan_slots(&t, tag), 0), table.ranges[group].first);
    }
    leaders[1] = leaders[2] = 2;
    update(1);
    CHECK_EQ(master_scan_next(&t, tag), 0);
    CHECK(slot_set_has(master_scan_slots(&t, master_scan_begin(&t, 0)), 0));
    CHECK(!slot_set_has(master_scan_slots(&t, master_scan_begin(&t, t.now_us)), 0));
    update(MASTER_SCAN_GAP_US);
    CHECK(!slot_set_has(master_scan_slots(&t, master_scan_begin(&t, 0)), 0));
}

TEST(a_tag_names_the_slots_of_its_pass_or_none)
{
    begin(2, 64);
    uint8_t first = master_scan_begin(&t, 0);
    CHECK(first != 0 && master_scan_begin(&t, 0) == first);
    CHECK(master_scan_slots(&t, (uint8_t)(first + 1)) == NULL);
    for (uint32_t i = 1; i <= MASTER_SCANS; i++) {
        leaders[2 * i - 1] = 2;
        update(1);
        CHECK((master_scan_begin(&t, 0) == MASTER_SCAN_TAG_ALL) == (i == MASTER_SCANS));
    }
    update(MASTER_SCAN_KEPT_US);
    CHECK(slot_set_has(master_scan_slots(&t, first), 0));
    uint8_t later = master_scan_begin(&t, 0);
    CHECK(later != MASTER_SCAN_TAG_ALL && later != first);
    begin(2, 64);
    t.start_number = 1;
    CHECK(master_scan_begin(&t, 0) != first && master_scan_slots(&t, first) == NULL);
}
