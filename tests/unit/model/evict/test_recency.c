/* Nodes 1 and 2 have replicas of all slots, and node 3 is only a gateway. */
#include "fake_env.h"
#include "harness.h"
#include "model/evict/recency.h"
#include "model/evict/victims.h"

#define NODES 3u
#define HOT bytes_of_text("hot")
#define COLD bytes_of_text("cold")

static struct world {
    struct fake_env env;
    struct channels channels[NODES + 1];
    struct recency *nodes[NODES + 1];
    enum evict_policy policy;
    uint32_t holder_count;
    uint64_t version; /* of all keys */
    uint64_t messages;
    bool is_full;
} w;

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    (void)node;
    (void)is_late;
    return !w.is_full;
}

static struct {
    struct buf bytes;
    uint32_t to;
} flying[64];
static unsigned flying_count;

static void send_to(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    (void)owner;
    CHECK(body.size == 0 && flying_count < 64);
    buf_init(&flying[flying_count].bytes, MIB);
    buf_append_bytes(&flying[flying_count].bytes, head);
    flying[flying_count++].to = node;
    w.messages++;
}

static uint32_t holders(void *owner, uint16_t slot, const uint32_t **out_nodes)
{
    static const uint32_t nodes[] = {1, 2, 3};
    (void)owner;
    (void)slot;
    *out_nodes = nodes;
    return w.holder_count;
}

static void pass(uint64_t seconds)
{
    for (uint64_t ms = 0; ms < seconds * SECOND_MS; ms += 20) {
        fake_env_advance(&w.env, 20);
        for (unsigned i = 0; i < flying_count; i++) {
            struct channels *to = &w.channels[flying[i].to];
            CHECK_EQ(channels_received(to, MESSAGE_USES, 0, buf_bytes(&flying[i].bytes)),
                     STATUS_OK);
            buf_deinit(&flying[i].bytes);
        }
        flying_count = 0;
    }
}

static void start(uint32_t node)
{
    w.channels[node] = (struct channels){.has_room = has_room, .send = send_to};
    w.nodes[node] = recency_create(
        &(struct recency_options){&w.env.base, &w.channels[node], node, MIB, holders, NULL});
    recency_set_policy(w.nodes[node], w.policy);
    for (uint32_t other = 1; other <= NODES; other++) {
        if (other != node && w.nodes[other] != NULL) {
            channels_disconnected(&w.channels[other], node);
            channels_connected(&w.channels[other], node, LEVEL_EVICTION);
            channels_connected(&w.channels[node], other, LEVEL_EVICTION);
        }
    }
}

static void stop(uint32_t node)
{
    recency_stop(w.nodes[node]);
    recency_destroy(w.nodes[node]);
}

/* All keys are written, and 100 s pass. */
static void begin(enum evict_policy policy)
{
    w = (struct world){.policy = policy, .holder_count = 2};
    fake_env_init(&w.env);
    w.env.wall_ms = UINT64_C(1800000000000);
    w.version = w.env.wall_ms * VERSIONS_PER_MS;
    for (uint32_t node = 1; node <= NODES; node++) {
        start(node);
    }
    pass(100);
    CHECK_EQ(w.messages, 0u);
}

static void end(void)
{
    pass(3);
    for (uint32_t node = 1; node <= NODES; node++) {
        CHECK(!w.nodes[node]->flush_timer.deadline.is_set);
        CHECK(!w.nodes[node]->second_timer.deadline.is_set);
        stop(node);
    }
    fake_env_deinit(&w.env);
}

static void read_key(struct bytes key, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        if (recency_admits(w.nodes[3], false)) {
            recency_note(w.nodes[3], 0, key, false);
        }
    }
}

static uint64_t idle(uint32_t node, struct bytes key)
{
    return (recency_estimate(w.nodes[node], 0, key, w.version).idle_ms + 500) / SECOND_MS;
}

static int64_t rank(uint32_t node, struct bytes key)
{
    return victims_rank(w.nodes[node], w.policy, 0, key, &(struct object){.version = w.version});
}

TEST(uses_reach_all_replicas)
{
    begin(EVICT_ALLKEYS_LRU);
    read_key(HOT, RECENCY_BATCH_USES + 1);
    pass(7);
    for (uint32_t node = 1; node <= 2; node++) {
        CHECK_EQ(idle(node, HOT), 7u);
        CHECK_EQ(idle(node, COLD), 107u);
        CHECK_EQ(recency_estimate(w.nodes[node], 1, HOT, w.version).idle_ms, 107000u);
    }
    CHECK_EQ(w.messages, 4u);
    CHECK_EQ(recency_memory(w.nodes[3]), 0u);
    end();
}

TEST(frequency_outlasts_a_rolling_restart_and_a_move)
{
    begin(EVICT_ALLKEYS_LFU);
    read_key(HOT, 1000);
    pass(120);
    read_key(COLD, 1);
    for (uint32_t node = 1; node <= NODES; node++) {
        pass(1);
        stop(node);
        start(node);
    }
    pass(1);
    w.holder_count = 3;
    w.is_full = true;
    recency_share(w.nodes[1], 3);
    pass(1);
    w.is_full = false;
    pass(1);
    for (uint32_t node = 1; node <= NODES; node++) {
        CHECK_EQ(recency_estimate(w.nodes[node], 0, HOT, w.version).points, 17u);
        CHECK(rank(node, HOT) > rank(node, COLD));
    }
    end();
}

TEST(a_busy_gateway_skips_reads_until_somebody_asks)
{
    begin(EVICT_NOEVICTION);
    read_key(HOT, RECENCY_TRICKLE_READS);
    pass(5);
    CHECK_EQ(idle(1, HOT), 5u);
    CHECK_EQ(idle(1, COLD), 105u);
    read_key(HOT, RECENCY_TRICKLE_READS);
    read_key(COLD, 1);
    pass(5);
    CHECK_EQ(idle(1, COLD), 4u);
    recency_ask(w.nodes[2]);
    pass(1);
    read_key(HOT, 1000);
    pass(5);
    CHECK_EQ(idle(1, COLD), 10u);
    fake_env_advance(&w.env, RECENCY_INTEREST_MS);
    read_key(HOT, 1);
    pass(2);
    CHECK(!recency_admits(w.nodes[3], true));
    end();
}

TEST(a_given_idle_time_counts_only_with_its_write)
{
    begin(EVICT_ALLKEYS_LRU);
    read_key(COLD, 1);
    recency_give(w.nodes[3], 0, COLD, USE_GIVEN_IDLE_TIME, 5000);
    recency_give(w.nodes[3], 0, HOT, USE_GIVEN_IDLE_TIME, INT64_MAX);
    pass(1);
    CHECK_EQ(idle(1, COLD), 1u);
    w.version = w.env.wall_ms * VERSIONS_PER_MS;
    CHECK_EQ(idle(1, COLD), 5001u);
    CHECK_EQ(idle(1, HOT), USE_VALUE_MAX + 1);
    read_key(COLD, 1);
    pass(2);
    CHECK_EQ(idle(1, COLD), 2u);
    end();
}

TEST(versions_far_ahead_do_not_hide_reads)
{
    begin(EVICT_ALLKEYS_LRU);
    w.version *= 2;
    read_key(HOT, 1);
    pass(1);
    CHECK(rank(1, HOT) > rank(1, COLD));
    CHECK_EQ(idle(1, COLD), 101u);
    end();
}

TEST(nothing_piles_up_for_a_slow_node)
{
    begin(EVICT_ALLKEYS_LRU);
    w.is_full = true;
    read_key(HOT, 10 * RECENCY_BATCH_USES);
    pass(1);
    w.is_full = false;
    recency_ask(w.nodes[3]);
    pass(1);
    CHECK_EQ(recency_memory(w.nodes[1]), 0u);
    end();
}
