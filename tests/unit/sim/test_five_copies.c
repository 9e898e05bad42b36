/* These tests need exact times, which the simulator's plans with five copies do not have. */
#include "cluster/cluster.h"
#include "harness.h"
#include "node/readiness.h"
#include "sim/measure/testbed.h"

#define NODES 5u
#define ROUND_TRIP_US (70 * MS_US)

static struct testbed *create(unsigned founders, uint32_t groups, uint32_t copies)
{
    static const struct sim_prices prices = {.sync_wait_us = 100};
    return testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = founders,
        .copies = copies,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
}

static void move_apart(struct testbed *t)
{
    for (unsigned a = 0; a < NODES; a++) {
        for (unsigned b = 0; b < a; b++) {
            sim_network_set_link(&t->network, a, b, ROUND_TRIP_US, 0);
        }
    }
}

/* Returns the round trips, to the nearest whole one. */
static uint64_t ask(struct testbed *t, unsigned machine, const char *command, const char *reply)
{
    struct testbed_client c;
    testbed_connect(t, &c, machine, SIM_PORT_CLIENT);
    testbed_await(&c);
    uint64_t began_us = t->world.now_us;
    testbed_add(&c, bytes_of_text(command));
    testbed_await(&c);
    CHECK_BYTES(buf_bytes(&c.reply), bytes_of_text(reply));
    testbed_hang_up(&c);
    return (t->world.now_us - began_us + ROUND_TRIP_US / 2) / ROUND_TRIP_US;
}

static void check_trips(struct testbed *t, const char *order, uint64_t at_follower)
{
    (void)ask(t, 0, order, "+OK\r\n");
    testbed_run_for(t, 10 * SECOND_US);
    CHECK(testbed_is_placed(t));
    for (unsigned m = 0; m < NODES; m++) {
        const struct map_replica *r = map_replica(node_map(t->machines[0].node), 1, m + 1);
        if (r != NULL && r->role == MAP_VOTER) {
            uint64_t trips = m == testbed_leader(t, 1) ? 1 : at_follower;
            CHECK_EQ(ask(t, m, "SET k v", "+OK\r\n"), trips);
            testbed_run_for(t, 4 * ROUND_TRIP_US);
            CHECK_EQ(ask(t, m, "GET k", "$1\r\nv\r\n"), trips);
            testbed_run_for(t, 4 * ROUND_TRIP_US);
        }
    }
}

/* With five voters, an answer after one round trip would rest on only two of them. */
TEST(a_follower_takes_its_shortcuts_only_among_three_voters)
{
    struct testbed *t = create(NODES, 1, 0);
    testbed_grow(t, NODES);
    move_apart(t);
    check_trips(t, "DOUGONG COPIES 5", 2);
    check_trips(t, "DOUGONG COPIES 3", 1);
    testbed_destroy(t);
}

static unsigned count_voters(const struct testbed *t, uint32_t group)
{
    struct node_member members[ENGINE_MEMBERS_MAX];
    unsigned count = node_group_members(t->machines[testbed_leader(t, group)].node, group, members);
    unsigned voters = 0;
    for (unsigned i = 0; i < count; i++) {
        voters += members[i].is_voter ? 1 : 0;
    }
    return voters;
}

static void lose_two_after_first_write(unsigned a, unsigned b, bool is_far)
{
    struct testbed *t = create(NODES, 2, 5);
    for (unsigned m = 0; m < NODES; m++) {
        testbed_add_machine(t);
    }
    if (is_far) {
        move_apart(t);
    }
    testbed_run_for(t, TESTBED_LOOK_US);
    (void)ask(t, a, "MSET a 1 b 1", "+OK\r\n");
    CHECK_EQ(count_voters(t, 1) + count_voters(t, 2), 2 * NODES);
    sim_env_pause(&t->machines[a], TESTBED_PATIENCE_US);
    sim_env_pause(&t->machines[b], TESTBED_PATIENCE_US);
    testbed_run_for(t, 3 * SECOND_US);
    unsigned survivor = 0;
    while (survivor == a || survivor == b) {
        survivor++;
    }
    (void)ask(t, survivor, "DEL a b", ":2\r\n");
    testbed_destroy(t);
}

TEST(the_first_write_survives_any_two_nodes)
{
    for (unsigned a = 0; a < NODES; a++) {
        for (unsigned b = 0; b < a; b++) {
            lose_two_after_first_write(a, b, b == 1);
        }
    }
}

TEST(a_fifth_node_has_started_only_when_it_votes)
{
    struct testbed *t = create(NODES - 1, 1, 5);
    const struct sim_env *last = &t->machines[NODES - 1];
    testbed_grow(t, NODES - 1);
    testbed_add_machine(t);
    for (uint64_t us = 0; last->number == 0 || !cluster_has_caught_up(node_cluster(last->node));
         us += MS_US) {
        CHECK(us < TESTBED_PATIENCE_US);
        testbed_run_for(t, MS_US);
    }
    CHECK_EQ(count_voters(t, 1), NODES);
    testbed_destroy(t);
}
