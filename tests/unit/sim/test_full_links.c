/*
 * Offers three simulated nodes twice what their links carry. The writes must fill the links without
 * an error or an election, small writes must go on beside them, and all must be well soon after.
 */
#include <stdio.h>

#include "base/mem.h"
#include "harness.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define STEP_US (10 * MS_US)
#define WARM_UP_US (3 * SECOND_US)
#define MEASURED_US (4 * SECOND_US)
#define RECOVERY_US (2 * SECOND_US)
#define SHARE_MIN 0.8

struct row {
    const char *name;
    unsigned clients;
    unsigned depth; /* A client sends no more while so many of its writes are unanswered. */
    unsigned value_bytes;
    uint32_t groups;
    bool is_at_leader;
    unsigned round_trip_ms;
    unsigned mbit;
    bool is_over_groups; /* Each write is an MSET, with a small second key. */
};

struct scene {
    const struct row *row;
    struct testbed *testbed;
    unsigned leader;
    struct testbed_client *writers;
    struct testbed_client small; /* It writes one byte at a time. */
    uint64_t small_sent_us;
    uint64_t small_us_max;
    uint64_t sent;
    uint64_t credit;
    struct buf command;
};

static uint64_t now_us(const struct scene *s)
{
    return s->testbed->world.now_us;
}

static void begin(struct scene *s, const struct row *row)
{
    static const struct sim_prices prices = {.sync_wait_us = 1000};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = row->groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = MIB,
        .log_segments = 64,
        .cache_memory = 256 * MIB,
    });
    sim_network_set_links(&t->network, row->round_trip_ms * MS_US, row->mbit * SIM_MBIT);
    testbed_grow(t, NODES);
    *s = (struct scene){.row = row, .testbed = t, .leader = testbed_leader(t, 1)};
    s->command = buf_empty(SIZE_MAX);
    s->writers = mem_alloc_zero(row->clients * sizeof *s->writers);
    unsigned machine = row->is_at_leader ? s->leader : (s->leader + 1) % NODES;
    for (unsigned i = 0; i <= row->clients; i++) {
        struct testbed_client *c = i < row->clients ? &s->writers[i] : &s->small;
        testbed_connect(t, c, machine, SIM_PORT_CLIENT);
        testbed_await(c);
    }
    s->small_sent_us = now_us(s);
}

static void end(struct scene *s)
{
    for (unsigned i = 0; i < s->row->clients; i++) {
        testbed_hang_up(&s->writers[i]);
    }
    testbed_hang_up(&s->small);
    testbed_destroy(s->testbed);
    mem_free(s->writers);
    buf_deinit(&s->command);
}

static uint64_t terms(const struct scene *s)
{
    uint64_t sum = 0;
    for (uint32_t g = 0; g <= s->row->groups; g++) {
        struct node_group group;
        node_group(s->testbed->machines[0].node, g, &group);
        sum += group.term;
    }
    return sum;
}

/* A majority has answered a write while the third copy of it may still fill a link. */
static bool are_logs_equal(const struct scene *s)
{
    for (uint32_t g = 1; g <= s->row->groups; g++) {
        struct node_group seen[NODES];
        for (unsigned i = 0; i < NODES; i++) {
            node_group(s->testbed->machines[i].node, g, &seen[i]);
            if (seen[i].last_index != seen[0].last_index) {
                return false;
            }
        }
    }
    return true;
}

static uint64_t unanswered(const struct scene *s)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < s->row->clients; i++) {
        count += s->writers[i].awaited;
    }
    return count;
}

static void write_one(struct scene *s, unsigned client)
{
    buf_clear(&s->command, SIZE_MAX);
    if (s->row->is_over_groups) {
        buf_printf(&s->command, "MSET m%u 1 k%u ", client, client);
    } else {
        buf_printf(&s->command, "SET k%u ", client);
    }
    memset(buf_reserve(&s->command, s->row->value_bytes), 'x', s->row->value_bytes);
    buf_extend(&s->command, s->row->value_bytes);
    testbed_add(&s->writers[client], buf_bytes(&s->command));
    testbed_flush(&s->writers[client]);
    s->sent++;
}

static void offer(struct scene *s)
{
    const struct row *row = s->row;
    s->credit += 2 * SIM_MBIT * row->mbit * STEP_US / SECOND_US;
    for (; s->credit >= row->value_bytes; s->credit -= row->value_bytes) {
        for (unsigned i = 0; i < row->clients; i++) {
            unsigned client = (unsigned)((s->sent + i) % row->clients);
            if (s->writers[client].awaited < row->depth) {
                write_one(s, client);
                break;
            }
        }
    }
}

/* Returns the share of one link that the values which were answered meanwhile would fill. */
static double overload(struct scene *s, uint64_t us)
{
    uint64_t before = s->sent - unanswered(s);
    s->small_us_max = 0;
    for (uint64_t end_us = now_us(s) + us; now_us(s) < end_us;) {
        offer(s);
        s->small_us_max = MAX(s->small_us_max, now_us(s) - s->small_sent_us);
        if (s->small.awaited == 0) {
            s->small_sent_us = now_us(s);
            testbed_addf(&s->small, "SET small 1");
            testbed_flush(&s->small);
        }
        testbed_run_for(s->testbed, STEP_US);
    }
    double bytes = (double)(s->sent - unanswered(s) - before) * s->row->value_bytes;
    return bytes * SECOND_US / (double)us / (double)(s->row->mbit * SIM_MBIT);
}

static void check_row(const struct row *row)
{
    struct scene s;
    begin(&s, row);
    uint64_t terms_before = terms(&s);
    uint64_t trip_us = row->round_trip_ms * MS_US;
    (void)overload(&s, WARM_UP_US + 10 * trip_us);
    double share = overload(&s, MEASURED_US + 10 * trip_us);
    for (unsigned i = 0; i < row->clients; i++) {
        testbed_await(&s.writers[i]);
    }
    testbed_await(&s.small);
    for (uint64_t end_us = now_us(&s) + RECOVERY_US; !are_logs_equal(&s) && now_us(&s) < end_us;) {
        testbed_run_for(s.testbed, MS_US);
    }
    CHECK(are_logs_equal(&s));
    uint64_t ended_us = now_us(&s);
    testbed_addf(&s.small, "SET small 1");
    testbed_await(&s.small);
    uint64_t after_us = now_us(&s) - ended_us;
    (void)printf("%s: %.2f of the link; a small write takes up to %u ms, and afterwards %u\n",
                 row->name,
                 share,
                 (unsigned)(s.small_us_max / MS_US),
                 (unsigned)(after_us / MS_US));
    CHECK(share >= SHARE_MIN);
    CHECK_EQ(terms(&s), terms_before);
    CHECK(s.small_us_max <= RECOVERY_US + 5 * trip_us && after_us <= 3 * trip_us + STEP_US);
    end(&s);
}

#define ROW(tier, name, ...)                                                                       \
    tier(name)                                                                                     \
    {                                                                                              \
        check_row(&(struct row){#name, __VA_ARGS__});                                              \
    }

ROW(LONG_TEST, writers_at_the_leader, 30, 1, 100000, 1, true, 70, 20, false)
ROW(TEST, writers_at_a_follower, 30, 1, 100000, 1, false, 70, 20, false)
ROW(LONG_TEST, writers_of_16_groups, 60, 1, 100000, 16, false, 70, 20, false)
ROW(LONG_TEST, more_writers_than_a_timeout_covers, 200, 1, 100000, 1, false, 70, 20, false)
ROW(LONG_TEST, one_pipeline_at_the_leader, 1, 5000, 4000, 1, true, 70, 20, false)
ROW(LONG_TEST, one_pipeline_at_a_follower, 1, 5000, 4000, 1, false, 70, 20, false)
ROW(LONG_TEST, one_pipeline_on_a_fast_link, 1, 1000, 20000, 1, false, 70, 150, false)
ROW(LONG_TEST, one_pipeline_of_large_values, 1, 10, 600000, 1, false, 70, 50, false)
ROW(LONG_TEST, transactions_over_groups, 200, 1, 100000, 16, false, 70, 20, true)
ROW(LONG_TEST, several_pipelines, 4, 1000, 4000, 1, false, 70, 20, false)
ROW(LONG_TEST, a_far_and_slow_link, 60, 1, 100000, 1, false, 400, 10, false)
ROW(LONG_TEST, a_near_and_slow_link, 30, 1, 100000, 1, false, 0, 20, false)

TEST(the_links_are_full_again_soon_after_an_election)
{
    struct scene s;
    begin(&s, &(struct row){"", 60, 1, 100000, 1, false, 70, 20, false});
    (void)overload(&s, WARM_UP_US);
    sim_env_pause(&s.testbed->machines[s.leader], TESTBED_PATIENCE_US);
    (void)overload(&s, RECOVERY_US);
    double share = overload(&s, RECOVERY_US);
    (void)printf("from 2 s after the leader is lost: %.2f of the link\n", share);
    CHECK(share >= SHARE_MIN);
    end(&s);
}

LONG_TEST(a_value_may_take_longer_than_the_timeout)
{
    struct scene s;
    begin(&s, &(struct row){"", 1, 1, 10 * MIB, 1, false, 70, 10, false});
    const uint64_t *carried =
        &s.testbed->network.routes[(s.leader + 1) % NODES][s.leader].carried_bytes;
    uint64_t terms_before = terms(&s);
    write_one(&s, 0);
    testbed_await(&s.writers[0]);
    CHECK(*carried < 11 * MIB);
    CHECK_EQ(terms(&s), terms_before);
    end(&s);
}

LONG_TEST(small_writes_that_pass_the_window_do_not_starve_a_large_one)
{
    struct scene s;
    struct testbed_client large;
    begin(&s, &(struct row){"", 800, 1, 1900, 1, true, 70, 10, false});
    testbed_connect(s.testbed, &large, s.leader, SIM_PORT_CLIENT);
    (void)overload(&s, 2 * WARM_UP_US);
    buf_clear(&s.command, SIZE_MAX);
    buf_append_text(&s.command, "SET large ");
    memset(buf_reserve(&s.command, 8 * KIB), 'x', 8 * KIB);
    buf_extend(&s.command, 8 * KIB);
    testbed_add(&large, buf_bytes(&s.command));
    testbed_flush(&large);
    (void)overload(&s, RECOVERY_US);
    CHECK_EQ(large.awaited, 0u);
    testbed_hang_up(&large);
    end(&s);
}
