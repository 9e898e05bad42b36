/* These tests need a heavy load or exact times, which the simulator's plan `zones` does not have.
 */
#include "harness.h"
#include "sim/measure/load.h"

#define NODES 3u
#define FAR_US (150 * MS_US)
/* Within this time a longer route is believed, and leaders have followed it. */
#define FOLLOW_US (16 * SECOND_US)
/* A node that yields would stand for election only after 1.2 s. */
#define FAILOVER_US SECOND_US

static struct testbed *found(uint32_t groups)
{
    static const char *const zones[NODES] = {"a", "b", "c"};
    static const struct sim_prices prices = {.sync_wait_us = 100};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = groups,
        .zones = zones,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
    testbed_grow(t, NODES);
    return t;
}

static void move_last_away(struct testbed *t)
{
    sim_network_set_link(&t->network, 0, 2, FAR_US, 0);
    sim_network_set_link(&t->network, 1, 2, FAR_US, 0);
    testbed_run_for(t, FOLLOW_US);
}

static void prefer_last(struct testbed *t, struct testbed_client *c)
{
    testbed_connect(t, c, testbed_leader(t, 1), SIM_PORT_CLIENT);
    testbed_await(c);
    testbed_addf(c, "DOUGONG PREFER ZONE c");
    testbed_await(c);
}

static uint32_t led_by(const struct testbed *t, unsigned machine)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g <= t->options.groups; g++) {
        struct node_group group;
        node_group(t->machines[machine].node, g, &group);
        count += group.is_leader ? 1 : 0;
    }
    return count;
}

TEST(entries_in_flight_do_not_keep_a_far_heir_from_leading)
{
    struct testbed *t = found(1);
    struct testbed_client c;
    move_last_away(t);
    CHECK_EQ(led_by(t, 2), 0);
    prefer_last(t, &c);
    for (uint64_t us = 0; led_by(t, 2) < 2; us += 3 * MS_US / 2) {
        CHECK(us < FOLLOW_US);
        testbed_addf(&c, "SET k 1");
        testbed_flush(&c);
        testbed_run_for(t, 3 * MS_US / 2);
    }
    testbed_await(&c);
    testbed_hang_up(&c);
    testbed_destroy(t);
}

TEST(no_election_waits_for_a_leader_zone_that_has_vanished)
{
    struct testbed *t = found(4);
    struct testbed_client c;
    prefer_last(t, &c);
    testbed_hang_up(&c);
    testbed_run_for(t, FOLLOW_US);
    CHECK_EQ(led_by(t, 2), 5);
    sim_env_pause(&t->machines[2], 2 * FAILOVER_US);
    testbed_run_for(t, FAILOVER_US);
    CHECK_EQ(led_by(t, 0) + led_by(t, 1), 5);
    testbed_destroy(t);
}

TEST(a_far_node_lets_the_near_one_win_all_elections)
{
    struct testbed *t = found(16);
    move_last_away(t);
    sim_env_pause(&t->machines[0], FOLLOW_US);
    for (uint64_t us = 0; led_by(t, 1) < 17; us += TESTBED_LOOK_US) {
        CHECK(us < FOLLOW_US);
        CHECK_EQ(led_by(t, 2), 0);
        testbed_run_for(t, TESTBED_LOOK_US);
    }
    testbed_destroy(t);
}
