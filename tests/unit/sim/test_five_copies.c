/* These tests need exact times, which the simulator's plans with five copies do not have. */
#include "harness.h"
#include "sim/measure/testbed.h"

#define NODES 5u
#define ROUND_TRIP_US (70 * MS_US)

static struct testbed *create(unsigned founders, uint32_t groups)
{
    static const struct sim_prices prices = {.sync_wait_us = 100};
    return testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = founders,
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
    struct testbed *t = create(NODES, 1);
    testbed_grow(t, NODES);
    move_apart(t);
    check_trips(t, "DOUGONG COPIES 5", 2);
    check_trips(t, "DOUGONG COPIES 3", 1);
    testbed_destroy(t);
}
