/* One of three simulated nodes has a log that stalls, and no client waits for it (LOG-3). */
#include <stdio.h>

#include "harness.h"
#include "node/node_internal.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define SYNC_US (2 * MS_US)
#define ROUND_TRIP_US (2 * MS_US)
/* This is too short for a hand-over. */
#define SHORT_STALL_US (500 * MS_US)
#define WAIT_US_MAX (60 * MS_US)
#define WRITERS 100u
#define KEYS 100u

/* The keys get one number, which differs between clients. */
static const char *const requests[] = {
    "SET a@ 1",
    "INCR b@;GET b@",
    "GET a@",
    "MULTI;INCR a@;INCR b@;EXEC",
    "MGET a@ b@",
    "EVAL redis.call('INCR',KEYS[1])redis.call('INCR',KEYS[2]) 2 a@ b@",
    "FCALL f 1 a@",
    "LOCK.ACQUIRE l@ me;LOCK.BREAK l@",
    "RPUSH q@ 1;BLPOP q@ 1",
};

struct caller {
    struct testbed_client client;
    unsigned number;
    unsigned count;
    uint64_t sent_us;
    uint64_t longest_us;
};

struct scene {
    struct testbed *testbed;
    struct sim_env *leader;
    struct caller callers[NODES];
};

static void set_scene(struct scene *s, uint32_t groups)
{
    static const struct sim_prices prices = {.sync_wait_us = SYNC_US};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
    testbed_grow(t, NODES);
    sim_network_set_links(&t->network, ROUND_TRIP_US, 0);
    testbed_run_for(t, 3 * SECOND_US);
    *s = (struct scene){.testbed = t, .leader = &t->machines[testbed_leader(t, 1)]};
    for (unsigned i = 0; i < NODES; i++) {
        s->callers[i].number = i;
        testbed_connect(t, &s->callers[i].client, (s->leader->index + i) % NODES, SIM_PORT_CLIENT);
        testbed_await(&s->callers[i].client);
    }
    testbed_addf(&s->callers[0].client,
                 "FUNCTION LOAD #!lua\tname=l\n"
                 "redis.register_function('f',function(k)redis.call('INCR',k[1])end)");
    testbed_await(&s->callers[0].client);
}

static void end_scene(struct scene *s)
{
    for (unsigned i = 0; i < NODES; i++) {
        testbed_hang_up(&s->callers[i].client);
    }
    testbed_destroy(s->testbed);
}

static void note_wait(struct testbed_client *c)
{
    struct caller *u = container_of(c, struct caller, client);
    u->longest_us = MAX(u->longest_us, c->testbed->world.now_us - u->sent_us);
    u->sent_us = c->testbed->world.now_us;
}

static void ask_again(struct testbed_client *c)
{
    struct caller *u = container_of(c, struct caller, client);
    note_wait(c);
    if (c->awaited > 0) {
        return;
    }
    struct buf text = buf_empty(KIB);
    for (const char *at = requests[u->count % COUNT_OF(requests)]; *at != '\0'; at++) {
        if (*at == '@') {
            buf_printf(&text, "%u", u->number * KEYS + u->count % KEYS);
        } else {
            buf_append(&text, at, 1);
        }
    }
    u->count++;
    testbed_add(c, buf_bytes(&text));
    buf_deinit(&text);
}

/* Returns the longest that a client of any node waits for a reply, in and after the stall. */
static uint64_t longest_wait_us(struct scene *s, uint64_t stall_us)
{
    uint64_t longest_us = 0;
    for (struct caller *u = s->callers; u < s->callers + NODES; u++) {
        u->sent_us = s->testbed->world.now_us;
        u->client.replied = ask_again;
        ask_again(&u->client);
        testbed_flush(&u->client);
    }
    testbed_run_for(s->testbed, 100 * MS_US);
    sim_env_stall_log(s->leader, stall_us);
    testbed_run_for(s->testbed, stall_us + WAIT_US_MAX);
    for (struct caller *u = s->callers; u < s->callers + NODES; u++) {
        u->client.replied = note_wait;
        testbed_await(&u->client);
        longest_us = MAX(longest_us, u->longest_us);
    }
    (void)printf("a stall of %u ms: the longest wait is %u ms\n",
                 (unsigned)(stall_us / MS_US),
                 (unsigned)(longest_us / MS_US));
    return longest_us;
}

TEST(short_stall_holds_nobody)
{
    for (uint32_t groups = 1; groups <= 16; groups *= 16) {
        struct scene s;
        set_scene(&s, groups);
        CHECK(longest_wait_us(&s, SHORT_STALL_US) < WAIT_US_MAX);
        CHECK_EQ(testbed_leader(s.testbed, 1), s.leader->index);
        CHECK(!s.leader->node->disk.overdue.is_overdue);
        end_scene(&s);
    }
}

TEST(long_stall_ends_in_a_hand_over_that_holds_nobody)
{
    for (uint32_t groups = 1; groups <= 16; groups *= 16) {
        struct scene s;
        set_scene(&s, groups);
        CHECK(longest_wait_us(&s, 4 * SECOND_US) < WAIT_US_MAX);
        for (uint32_t g = 1; g <= groups; g++) {
            CHECK(testbed_leader(s.testbed, g) != s.leader->index);
        }
        end_scene(&s);
    }
}

/* Returns the entries that the leader makes of ten writes a millisecond, during 100 ms. */
static uint64_t count_entries(struct scene *s)
{
    struct testbed_client writers[WRITERS];
    for (struct testbed_client *c = writers; c < writers + WRITERS; c++) {
        testbed_connect(s->testbed, c, s->leader->index, SIM_PORT_CLIENT);
        testbed_await(c);
    }
    uint64_t before = s->leader->node->stats.entries_proposed;
    for (unsigned i = 0; i < 1000; i++) {
        testbed_addf(&writers[i % WRITERS], "INCR a");
        testbed_flush(&writers[i % WRITERS]);
        testbed_run_for(s->testbed, 100);
    }
    uint64_t count = s->leader->node->stats.entries_proposed - before;
    for (struct testbed_client *c = writers; c < writers + WRITERS; c++) {
        testbed_await(c);
        testbed_hang_up(c);
    }
    return count;
}

TEST(writes_gather_as_before_the_stall)
{
    struct scene s;
    set_scene(&s, 1);
    uint64_t syncs = 100 * MS_US / SYNC_US;
    CHECK(count_entries(&s) <= syncs + 2);
    sim_env_stall_log(s.leader, SHORT_STALL_US);
    CHECK(count_entries(&s) <= syncs + 2);
    end_scene(&s);
}

TEST(backlog_is_bounded)
{
    struct scene s;
    set_scene(&s, 1);
    struct testbed_client *c = &s.callers[0].client;
    const struct node *node = s.leader->node;
    uint64_t bytes_max = disk_log_bytes_max(&node->disk);
    CHECK(bytes_max <= MIB);
    sim_env_stall_log(s.leader, SHORT_STALL_US);
    for (uint64_t sent = 1; sent < 3 * bytes_max / KIB; sent++) {
        testbed_addf(c, "SET a %01000d", 0);
        testbed_flush(c);
        testbed_run_for(s.testbed, 100);
    }
    CHECK(log_behind_bytes(&node->log) >= bytes_max);
    CHECK(log_behind_bytes(&node->log) < 2 * bytes_max);
    testbed_await(c);
    end_scene(&s);
}

/* LOG-18 */
TEST(power_loss_finds_no_state_ahead_of_the_log)
{
    struct scene s;
    set_scene(&s, 1);
    sim_env_stall_log(s.leader, SHORT_STALL_US);
    (void)count_entries(&s);
    testbed_hang_up(&s.callers[0].client);
    uint64_t syncs = store_sync_all(&s.leader->node->store);
    testbed_run_for(s.testbed, SHORT_STALL_US / 2);
    CHECK(s.leader->node->store.stats.syncs < syncs);
    sim_env_crash(s.leader, SIM_CRASH_POWER_LOSS);
    testbed_run_for(s.testbed, 3 * SECOND_US);
    struct testbed_client *c = &s.callers[0].client;
    testbed_connect(s.testbed, c, s.leader->index, SIM_PORT_CLIENT);
    testbed_await(c);
    testbed_addf(c, "INCR a");
    testbed_await(c);
    CHECK_BYTES(buf_bytes(&c->reply), bytes_of_text(":1001\r\n"));
    end_scene(&s);
}

TEST(nothing_is_applied_ahead_on_a_full_disk)
{
    struct scene s;
    set_scene(&s, 1);
    for (unsigned i = 0; i < NODES; i++) {
        sim_env_crowd(&s.testbed->machines[i], s.leader->options.disk_reserve / 2);
    }
    testbed_run_for(s.testbed, 5 * SECOND_US);
    s.leader = &s.testbed->machines[testbed_leader(s.testbed, 1)];
    const struct replica *r = s.leader->node->groups[1].replica;
    CHECK(node_is_out_of_space(s.leader->node));
    sim_env_stall_log(s.leader, SHORT_STALL_US);
    testbed_addf(&s.callers[0].client, "DEL a");
    testbed_flush(&s.callers[0].client);
    testbed_run_for(s.testbed, SHORT_STALL_US / 2);
    CHECK(replica_applied(r) < replica_commit_index(r));
    testbed_await(&s.callers[0].client);
    end_scene(&s);
}
