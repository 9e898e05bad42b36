/* Times reads in clusters whose first nodes are far from all others. */
#include "harness.h"
#include "sim/measure/testbed.h"

#define FAR_US (400 * MS_US)
#define NEAR_US (2 * MS_US)

static uint64_t time_of(struct testbed_client *c, const char *commands)
{
    uint64_t began_us = c->testbed->world.now_us;
    testbed_add(c, bytes_of_text(commands));
    testbed_await(c);
    return c->testbed->world.now_us - began_us;
}

static struct testbed *create(unsigned nodes, uint32_t groups, unsigned apart)
{
    static const struct sim_prices prices = {.sync_wait_us = 100};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = nodes,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
    testbed_grow(t, nodes);
    for (unsigned a = 0; a < nodes; a++) {
        for (unsigned b = 0; b < a; b++) {
            sim_network_set_link(&t->network, a, b, b < apart ? FAR_US : NEAR_US, 0);
        }
    }
    testbed_run_for(t, 15 * SECOND_US);
    return t;
}

TEST(a_strict_read_takes_one_round_trip_at_any_replica)
{
    struct testbed *t = create(3, 1, 3);
    for (unsigned machine = 0; machine < 3; machine++) {
        struct testbed_client c;
        testbed_connect(t, &c, machine, SIM_PORT_CLIENT);
        testbed_await(&c);
        for (unsigned i = 0; i < 3; i++) {
            CHECK(time_of(&c, "GET a") < FAR_US + NEAR_US);
        }
        testbed_hang_up(&c);
    }
    testbed_destroy(t);
}

/* Only two of the five nodes are far, so each group has a replica near each of the others. */
TEST(a_rare_stale_read_stays_in_its_region)
{
    struct testbed *t = create(5, 4, 2);
    for (unsigned machine = 2; machine < 5; machine++) {
        struct testbed_client c;
        testbed_connect(t, &c, machine, SIM_PORT_CLIENT);
        testbed_await(&c);
        (void)time_of(&c, "MSET a 1 b 2 c 3 d 4;CLIENT STALENESS 2000");
        CHECK(time_of(&c, "MULTI;MGET a b c d;EXEC") >= FAR_US);
        testbed_run_for(t, 8 * SECOND_US);
        uint64_t took_us = time_of(&c, "MGET a b c d;GET a;GET b;GET c;GET d");
        CHECK(took_us >= NEAR_US && took_us < 5 * NEAR_US);
        CHECK_BYTES(buf_bytes(&c.reply), bytes_of_text("$1\r\n4\r\n"));
        testbed_hang_up(&c);
    }
    testbed_destroy(t);
}
