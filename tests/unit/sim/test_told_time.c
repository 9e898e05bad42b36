/* TIME rises over a change of leaders, although the cluster's time has stepped back (TIME-2). */
#include "harness.h"
#include "sim/clients/connection.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define STEP_MS 2000

static int64_t time_of_a_commit(struct testbed *t, unsigned machine)
{
    struct testbed_client c;
    int64_t seconds = 0;
    int64_t us = 0;
    testbed_connect(t, &c, machine, SIM_PORT_CLIENT);
    testbed_await(&c);
    testbed_addf(&c, "MULTI;TIME;INCR key;EXEC");
    testbed_await(&c);
    struct bytes reply = buf_bytes(&c.reply);
    CHECK_EQ(asker_take(&reply).count, 2); /* the replies of EXEC */
    CHECK_EQ(asker_take(&reply).count, 2); /* the parts of TIME */
    CHECK(bytes_to_i64(asker_take(&reply).text, &seconds));
    CHECK(bytes_to_i64(asker_take(&reply).text, &us));
    testbed_hang_up(&c);
    return seconds * (int64_t)SECOND_US + us;
}

TEST(a_new_leader_tells_a_later_time)
{
    static const struct sim_prices prices = {.sync_wait_us = 100};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = 1,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
    testbed_grow(t, NODES);
    unsigned leader = testbed_leader(t, 1);
    int64_t first_us = time_of_a_commit(t, leader);
    uint64_t stepped_us = t->world.now_us;
    for (unsigned i = 0; i < NODES; i++) {
        sim_env_clock_jump(&t->machines[i], -STEP_MS);
    }
    testbed_run_for(t, SECOND_US);
    sim_env_stop(&t->machines[leader]);
    testbed_run_for(t, 50 * MS_US);
    CHECK(time_of_a_commit(t, (leader + 1) % NODES) > first_us);
    CHECK(t->world.now_us - stepped_us < STEP_MS * MS_US);
    testbed_destroy(t);
}
