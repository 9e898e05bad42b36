/* These tests judge how long readers of the change feed wait, in virtual time. */
#include <stdio.h>

#include "base/protocol/resp_reply.h"
#include "harness.h"
#include "node/node.h"
#include "sim/measure/testbed.h"

#define PROMPT_US (10 * MS_US)
#define GROUPS 16u
#define WRITERS 6u

struct scene {
    struct testbed *testbed;
    unsigned gateway; /* the machine of the reader */
    struct testbed_client reader;
    struct testbed_client writer;
    char position[KIB];
    bool is_whole; /* This and the rest are of the last reply. */
    int64_t count;
    int64_t behind;
};

static struct resp_value take(struct bytes *rest)
{
    struct resp_value v;
    CHECK_EQ(resp_value_read(rest, &v), STATUS_OK);
    return v;
}

static void keep_position(struct scene *s, struct bytes text)
{
    (void)snprintf(s->position, sizeof s->position, "%.*s", (int)text.size, text.data);
}

static void set_scene(struct scene *s, unsigned nodes, uint32_t groups)
{
    static const struct sim_prices prices = {.sync_wait_us = 200};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = nodes,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 200,
        .log_segment_bytes = 256 * KIB,
    });
    testbed_grow(t, nodes);
    *s = (struct scene){.testbed = t, .gateway = testbed_leader(t, 0)};
    testbed_connect(t, &s->reader, s->gateway, SIM_PORT_CLIENT);
    testbed_connect(t, &s->writer, s->gateway, SIM_PORT_CLIENT);
    testbed_await(&s->reader);
    testbed_addf(&s->reader, "CONFIG SET history-time 1h;CHANGES.POSITION");
    testbed_await(&s->reader);
    struct bytes reply = buf_bytes(&s->reader.reply);
    keep_position(s, take(&reply).text);
}

static void reconnect(struct scene *s, struct testbed_client *c, unsigned machine)
{
    testbed_hang_up(c);
    testbed_connect(s->testbed, c, machine, SIM_PORT_CLIENT);
    testbed_await(c);
}

static void end_scene(struct scene *s)
{
    testbed_hang_up(&s->reader);
    testbed_hang_up(&s->writer);
    testbed_destroy(s->testbed);
}

static void begin_read(struct scene *s, const char *options)
{
    testbed_addf(&s->reader, "CHANGES.READ %s %s", s->position, options);
    testbed_flush(&s->reader);
}

/* Returns how long the reply has taken from now on. */
static uint64_t end_read(struct scene *s)
{
    uint64_t began_us = s->testbed->world.now_us;
    testbed_await(&s->reader);
    struct bytes rest = buf_bytes(&s->reader.reply);
    CHECK_EQ(take(&rest).count, 4);
    keep_position(s, take(&rest).text);
    s->is_whole = take(&rest).integer == 1;
    s->count = take(&rest).count;
    while (rest.size > 0) {
        s->behind = take(&rest).integer;
    }
    return s->testbed->world.now_us - began_us;
}

static uint64_t read_changes(struct scene *s, const char *options)
{
    begin_read(s, options);
    return end_read(s);
}

static unsigned tag_of(const struct scene *s, uint32_t group)
{
    const struct testbed *t = s->testbed;
    const struct slot_table *slots = node_slots(t->machines[s->gateway].node);
    for (unsigned tag = 0;; tag++) {
        char text[sizeof "4294967295"];
        (void)snprintf(text, sizeof text, "%u", tag);
        if (slots->owners[slot_of_key(bytes_of_text(text))] == group) {
            return tag;
        }
    }
}

static void write_to(struct scene *s, uint32_t group)
{
    testbed_addf(&s->writer, "INCR k{%u}", tag_of(s, group));
    testbed_await(&s->writer);
}

static void sleep_in(struct scene *s, const char *options)
{
    begin_read(s, options);
    testbed_run_for(s->testbed, 337 * MS_US);
    CHECK_EQ(s->reader.awaited, 1);
}

/* With five nodes, the reader's leads some groups, follows others, and lacks the rest. */
TEST(a_change_reaches_a_blocked_reader_within_10_ms)
{
    struct scene s;
    set_scene(&s, 5, GROUPS);
    reconnect(&s, &s.writer, (s.gateway + 1) % 5);
    for (uint32_t group = 1; group <= GROUPS; group++) {
        sleep_in(&s, "PREFIX k BLOCK 0");
        write_to(&s, group);
        CHECK(end_read(&s) < PROMPT_US);
        CHECK(s.count == 1 && s.behind == 0);
        CHECK(read_changes(&s, "BLOCK 0 WHOLE") < PROMPT_US && s.is_whole);

        sleep_in(&s, "BLOCK 0 WHOLE");
        testbed_addf(&s.writer,
                     "MSET {%u} 1 {%u} 1",
                     tag_of(&s, group),
                     tag_of(&s, group % GROUPS + 1));
        testbed_await(&s.writer);
        CHECK(end_read(&s) < PROMPT_US);
        CHECK(s.count == 2 && s.is_whole);
    }
    sleep_in(&s, "PREFIX k BLOCK 0");
    testbed_addf(&s.writer, "FLUSHALL");
    testbed_await(&s.writer);
    CHECK(end_read(&s) < PROMPT_US);
    end_scene(&s);
}

TEST(a_key_beyond_its_rights_does_not_end_the_wait_of_a_reader)
{
    struct scene s;
    set_scene(&s, 3, 1);
    testbed_addf(&s.reader, "ACL SETUSER app on nopass +@read ~k*;AUTH app any");
    testbed_await(&s.reader);
    testbed_addf(&s.writer, "SET secret 1");
    testbed_await(&s.writer);
    sleep_in(&s, "BLOCK 0");
    write_to(&s, 1);
    CHECK(end_read(&s) < PROMPT_US && s.count == 1);
    end_scene(&s);
}

/* Returns how many voters of the group are on the machines of the mask. */
static unsigned voters_on(const struct testbed *t, uint32_t number, unsigned machines)
{
    unsigned count = 0;
    for (; machines != 0; machines &= machines - 1) {
        struct node_group group;
        node_group(t->machines[__builtin_ctz(machines)].node, number, &group);
        count += group.is_voter;
    }
    return count;
}

/* Returns a group with at least so many and at most so many voters on those machines, or 0. */
static uint32_t group_with(const struct testbed *t,
                           unsigned machines,
                           unsigned least,
                           unsigned most)
{
    uint32_t group = GROUPS;
    while (group > 0 &&
           (voters_on(t, group, machines) < least || voters_on(t, group, machines) > most)) {
        group--;
    }
    return group;
}

TEST(a_lost_group_and_its_open_vote_do_not_hold_up_the_others)
{
    struct scene s;
    set_scene(&s, 5, GROUPS);
    struct testbed *t = s.testbed;
    unsigned pair = 0;
    while (__builtin_popcount(pair) != 2 || group_with(t, pair, 2, 2) == 0) {
        CHECK(++pair < 1u << 5);
    }
    s.gateway = (unsigned)__builtin_ctz(~pair);
    reconnect(&s, &s.reader, s.gateway);
    reconnect(&s, &s.writer, s.gateway);
    uint32_t lost = group_with(t, pair, 2, 2);
    uint32_t healthy = group_with(t, pair, 0, 1);
    char before_cut[sizeof s.position];
    write_to(&s, lost);
    write_to(&s, lost);
    (void)read_changes(&s, "COUNT 1 WHOLE");
    memcpy(before_cut, s.position, sizeof before_cut);
    (void)read_changes(&s, "WHOLE");
    sleep_in(&s, "BLOCK 0");
    for (unsigned rest = pair; rest != 0; rest &= rest - 1) {
        sim_env_pause(&t->machines[__builtin_ctz(rest)], 40 * SECOND_US);
    }
    testbed_addf(&s.writer, "MSET {%u} 1 {%u} 1", tag_of(&s, healthy), tag_of(&s, lost));
    s.writer.errors_allowed = 1;
    testbed_flush(&s.writer);
    CHECK(end_read(&s) < 7 * SECOND_US);
    CHECK(s.count == 0 && s.behind > 0);

    unsigned slow_reads = 0;
    for (unsigned i = 0; i < 30; i++) {
        sleep_in(&s, "BLOCK 0");
        write_to(&s, healthy);
        CHECK(end_read(&s) < PROMPT_US);
        CHECK(s.count == 1 && s.behind > 0);
        write_to(&s, healthy);
        uint64_t took_us = read_changes(&s, i % 2 == 0 ? "ALLDB" : "WHOLE");
        CHECK(took_us < 250 * MS_US && s.count == 1 && s.behind > 0 && !s.is_whole);
        slow_reads += took_us >= PROMPT_US;
    }
    CHECK(slow_reads <= 3); /* One in each request timeout waits for the vote. */
    keep_position(&s, bytes_of_text(before_cut));
    CHECK(read_changes(&s, "WHOLE") < 250 * MS_US && s.count == 60 && !s.is_whole);
    testbed_run_for(t, 35 * SECOND_US);
    CHECK(read_changes(&s, "WHOLE") < PROMPT_US && s.is_whole && s.behind == 0);
    end_scene(&s);
}

TEST(a_reader_that_never_catches_up_reaches_a_whole_position)
{
    for (uint32_t groups = 1; groups <= 2; groups++) {
        struct scene s;
        set_scene(&s, 3, groups);
        write_to(&s, 1);
        write_to(&s, 1);
        for (unsigned i = 1; i <= 3; i++) {
            write_to(&s, groups);
            (void)read_changes(&s, "COUNT 1 WHOLE");
            CHECK(s.count == 1 && s.behind > 0 && s.is_whole == (i == 3));
        }
        end_scene(&s);
    }
}

static void write_again(struct testbed_client *c)
{
    if (c->awaited == 0) {
        unsigned key = (unsigned)c->testbed->world.events;
        testbed_addf(c, "MSET a%u 1 b%u 1 c%u 1", key, key, key);
    }
}

TEST(whole_positions_keep_coming_amid_writes_70_ms_apart)
{
    for (uint32_t groups = 1; groups <= sample_or_all(1, 16); groups *= 16) {
        struct scene s;
        struct testbed_client writers[WRITERS];
        set_scene(&s, 3, groups);
        sim_network_set_links(&s.testbed->network, 70 * MS_US, 0);
        testbed_run_for(s.testbed, 3 * SECOND_US);
        for (unsigned i = 0; i < WRITERS; i++) {
            testbed_connect(s.testbed, &writers[i], i % 3, SIM_PORT_CLIENT);
            testbed_await(&writers[i]);
            writers[i].replied = write_again;
            write_again(&writers[i]);
            testbed_flush(&writers[i]);
        }
        for (unsigned round = 0; round < 5; round++) {
            int64_t count = 0;
            uint64_t took_us = 0;
            do {
                took_us +=
                    read_changes(&s, round % 2 == 0 ? "COUNT 50 BLOCK 0 WHOLE" : "BLOCK 1 WHOLE");
                count += s.count;
                CHECK(took_us < 4 * SECOND_US);
            } while (!s.is_whole);
            CHECK_EQ(count % 3, 0);
        }
        for (unsigned i = 0; i < WRITERS; i++) {
            testbed_hang_up(&writers[i]);
        }
        end_scene(&s);
    }
}
