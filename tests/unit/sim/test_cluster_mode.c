/* These tests of the port for Cluster clients need a cut link, a hang or exact timing (SLOTS). */
#include "harness.h"
#include "model/data/topology.h"
#include "node/node_internal.h"
#include "sim/measure/testbed.h"

#define NODES 3u

static struct testbed *start(uint32_t groups)
{
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = groups,
        .latency_us_max = MS_US,
        .log_segment_bytes = 64 * KIB,
        .has_cluster_port = true,
    });
    testbed_grow(t, NODES);
    testbed_run_for(t, 2 * TOPOLOGY_SETTLED_US);
    return t;
}

static const struct topology *view_of(const struct testbed *t, unsigned machine)
{
    return t->machines[machine].node->topologies[false];
}

/* Returns true if the masters in that machine's map cover all slots, each by its own map. */
static bool is_covered(const struct testbed *t, unsigned machine)
{
    struct slot_set covered = {{0}};
    struct slot_set all = {{0}};
    slot_set_add(&all, (struct slot_range){0, SLOT_COUNT});
    for (unsigned i = 0; i < NODES; i++) {
        const struct topology *master = view_of(t, i);
        bool is_listed = view_of(t, machine)->nodes[master->self].is_listed;
        for (size_t w = 0; is_listed && w < COUNT_OF(all.words); w++) {
            covered.words[w] |= master->announced.words[w];
        }
    }
    return memcmp(&covered, &all, sizeof all) == 0;
}

static void check_covered_for(struct testbed *t, uint64_t us)
{
    for (; us > 0; us -= TESTBED_LOOK_US) {
        testbed_run_for(t, TESTBED_LOOK_US);
        for (unsigned i = 0; i < NODES; i++) {
            CHECK(is_covered(t, i));
        }
    }
}

TEST(a_node_fails_only_when_no_other_reaches_it)
{
    for (uint32_t groups = 1; groups <= 4; groups *= 4) {
        struct testbed *t = start(groups);
        sim_network_cut(&t->network, 1, 2);
        sim_network_cut(&t->network, 2, 1);
        check_covered_for(t, 20 * SECOND_US);
        sim_network_uncut(&t->network, 1, 2);
        sim_network_uncut(&t->network, 2, 1);
        check_covered_for(t, 10 * SECOND_US);
        uint32_t hung = view_of(t, 2)->self;
        sim_env_pause(&t->machines[2], 6 * SECOND_US);
        testbed_run_for(t, 4 * SECOND_US);
        CHECK(!view_of(t, 0)->nodes[hung].is_listed && !view_of(t, 1)->nodes[hung].is_listed);
        testbed_destroy(t);
    }
}

static void call(struct testbed_client *c, const char *command)
{
    testbed_add(c, bytes_of_text(command));
    testbed_await(c);
}

/* Returns the machine that is the master of the key "a". */
static unsigned master_of_a(const struct testbed *t)
{
    return view_of(t, 0)->by_slot[slot_of_key(bytes_of_text("a"))].master - 1;
}

static void hang_master(struct testbed *t)
{
    unsigned master = master_of_a(t);
    sim_env_pause(&t->machines[master], 4 * SECOND_US);
    testbed_run_for(t, 10 * SECOND_US);
    CHECK_EQ(master_of_a(t), master);
}

TEST(a_connection_from_before_a_hang_can_subscribe_after_it)
{
    struct testbed *t = start(1);
    struct testbed_client c;
    testbed_connect(t, &c, master_of_a(t), SIM_PORT_CLUSTER);
    testbed_await(&c);
    call(&c, "HELLO 3");
    hang_master(t);
    call(&c, "SSUBSCRIBE a");
    c.awaited++; /* the message */
    call(&c, "SPUBLISH a text");
    testbed_hang_up(&c);
    testbed_destroy(t);
}

/* It wakes up as the stand-in for all others, and stays that until it hears of a leader. */
TEST(a_woken_node_takes_no_subscriber_that_another_master_keeps)
{
    struct testbed *t = start(4);
    unsigned woken = master_of_a(t);
    const struct pubsub *pubsub = t->machines[woken].node->pubsub;
    sim_env_pause(&t->machines[woken], 4 * SECOND_US);
    for (unsigned i = 1; i < NODES; i++) {
        sim_network_cut(&t->network, (woken + i) % NODES, woken);
    }
    testbed_run_for(t, 4 * SECOND_US + 100 * MS_US);
    struct testbed_client c;
    testbed_connect(t, &c, woken, SIM_PORT_CLUSTER);
    testbed_await(&c);
    call(&c, "CLIENT SETINFO LIB-NAME ioredis");
    testbed_add(&c, bytes_of_text("SSUBSCRIBE a"));
    testbed_flush(&c);
    testbed_run_for(t, TOPOLOGY_OVERLAP_US + 200 * MS_US);
    CHECK(slot_set_has(&view_of(t, woken)->own, slot_of_key(bytes_of_text("a"))));
    CHECK_EQ(pubsub_topic_count(pubsub, TOPIC_SHARD_CHANNEL), 0u);
    testbed_hang_up(&c);
    testbed_destroy(t);
}

static void subscribe_as_ioredis(struct testbed *t, struct testbed_client *c, unsigned machine)
{
    testbed_connect(t, c, machine, SIM_PORT_CLUSTER);
    testbed_await(c);
    call(c, "CLIENT SETINFO LIB-NAME ioredis;CLIENT SETNAME ioredis-cluster(ssubscriber)");
    testbed_add(c, bytes_of_text("SSUBSCRIBE a"));
    testbed_flush(c);
}

/* Of the group's three replicas one hangs, and the other two cannot reach each other. */
TEST(a_woken_node_takes_no_subscriber_however_long_the_election_lasts)
{
    struct testbed *t = start(4);
    testbed_grow(t, 5);
    testbed_run_for(t, 2 * TOPOLOGY_SETTLED_US);
    uint16_t slot = slot_of_key(bytes_of_text("a"));
    unsigned woken = master_of_a(t);
    const struct node *node = t->machines[woken].node;
    const uint32_t *replicas = node->groups[node->slots.owners[slot]].nodes;
    unsigned at = replicas[0] == woken + 1 ? 0 : replicas[1] == woken + 1 ? 1 : 2;
    unsigned other = replicas[(at + 1) % 3] - 1;
    sim_env_pause(&t->machines[replicas[(at + 2) % 3] - 1], 60 * SECOND_US);
    sim_env_pause(&t->machines[woken], 4 * SECOND_US);
    sim_network_cut(&t->network, woken, other);
    sim_network_cut(&t->network, other, woken);
    testbed_run_for(t, 4 * SECOND_US);
    struct testbed_client refused;
    subscribe_as_ioredis(t, &refused, woken);
    refused.errors_allowed = 1;
    testbed_await(&refused);
    CHECK_EQ(refused.errors_allowed, 0u);

    /* The dispute lasts, but does not disturb the connection, or the master that has stayed. */
    testbed_run_for(t, 10 * SECOND_US);
    call(&refused, "PING");
    CHECK(view_of(t, woken)->why_down == NULL);
    CHECK(slot_set_has(&view_of(t, woken)->own, slot));
    CHECK(slot_set_has(&view_of(t, other)->own, slot));
    CHECK_EQ(pubsub_topic_count(node->pubsub, TOPIC_SHARD_CHANNEL), 0u);
    struct testbed_client c;
    subscribe_as_ioredis(t, &c, other);
    testbed_await(&c);
    testbed_hang_up(&c);

    refused.closes_awaited = 1;
    sim_network_uncut(&t->network, woken, other);
    sim_network_uncut(&t->network, other, woken);
    const struct topology_part *part = topology_part_of(view_of(t, woken), slot);
    for (uint64_t us = 0; !part->is_first_choice && us < TESTBED_PATIENCE_US; us += MS_US) {
        testbed_run_for(t, MS_US);
    }
    /* The winner was a master all along, but the loser may not have let go of the client yet. */
    subscribe_as_ioredis(t, &c, part->master - 1);
    testbed_run_for(t, TOPOLOGY_OVERLAP_US / 2);
    CHECK_EQ(c.awaited, 1u);
    testbed_await(&c);
    CHECK_EQ(refused.closes_awaited, 0u);
    testbed_hang_up(&refused);
    testbed_hang_up(&c);
    testbed_destroy(t);
}

TEST(moved_under_an_earlier_map_does_not_expose_a_slow_pipeline)
{
    struct testbed *t = start(1);
    struct testbed_client c;
    testbed_connect(t, &c, (master_of_a(t) + 1) % NODES, SIM_PORT_CLUSTER);
    testbed_await(&c);
    c.errors_allowed = 1;
    call(&c, "INCR a");
    CHECK_EQ(c.errors_allowed, 0u);
    hang_master(t);
    testbed_add(&c, bytes_of_text("INCR a"));
    testbed_flush(&c);
    testbed_run_for(t, 40 * MS_US);
    call(&c, "INCR a");
    CHECK(bytes_equal_text(buf_bytes(&c.reply), ":2\r\n"));
    testbed_hang_up(&c);
    testbed_destroy(t);
}
