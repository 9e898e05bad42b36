/* ROUTER-20: reads over several groups. Groups 1 and 2 answer here, and node 2 leads 3 and 4. */
#include "gateway/router/internal.h"
#include "router_world.h"

#define BASELINE 100u

static void world_span(struct world *w)
{
    world_start(w);
    w->peers.level = LEVEL_MANY_GROUPS;
    w->shards[1].operations = w->shards[2].operations = BASELINE;
    w->shards[2].can_follow = true;
    router_note_leader(w->router, 3, 2, true);
    router_note_leader(w->router, 4, 2, true);
}

/* Pipelines a GET for each letter, and ends the turn. */
static void get_each(struct world *w, struct ask *asks, const char *keys)
{
    static const char *const gets[] =
        {"get a", "get b", "get c", "get d", "get e", "get f", "get g"};
    for (size_t i = 0; keys[i] != '\0'; i++) {
        submit(w, &asks[i], 0, gets[keys[i] - 'a']);
    }
    turn(w);
}

static void read_here(struct world *w, uint32_t group, uint64_t changed_at, const char *reply)
{
    w->shards[group].held[0]->changed_at = changed_at;
    answer_here(w, group, SHARD_DONE, reply);
}

static void read_there(struct world *w,
                       uint64_t correlation_id,
                       uint32_t group,
                       uint64_t changed_at)
{
    struct forward_reply reply = {
        .correlation_id = correlation_id,
        .verdict = FORWARD_DONE,
        .reply = bytes_of_text(":1\r\n"),
        .has_versions = true,
        .group = group,
        .changed_at = changed_at,
        .operations = changed_at,
    };
    struct buf message;
    buf_init(&message, KIB);
    forward_replies_start(&message, START_NUMBER);
    forward_reply_append(&message, &reply);
    CHECK_EQ(router_received(w->router, 2, buf_bytes(&message)), STATUS_OK);
    buf_deinit(&message);
}

/* Reads that were put back rest for a turn. */
static void restart(struct world *w)
{
    turn(w);
    turn(w);
}

/* Lets the local groups answer until `count` reads are done. Returns how many they have run. */
static size_t finish(struct world *w, struct ask *asks, size_t count, uint64_t changed_at)
{
    size_t runs = 0;
    for (size_t i = 0; i < count; i++) {
        for (uint32_t g = 1; g <= 2; g++) {
            for (; w->shards[g].held_count > 0; runs++) {
                read_here(w, g, changed_at, ":0\r\n");
            }
        }
        restart(w);
        fake_env_forget(&w->env);
    }
    ask_end(asks, count);
    return runs;
}

TEST(unchanged_reads_take_one_round)
{
    struct world w;
    struct ask a[4] = {0};
    world_span(&w);
    get_each(&w, a, "bcf");
    submit(&w, &a[3], 0, "set b 1");
    CHECK_EVENTS(&w, "here g1 get b\nhere g1 get f\nhere g2 get c\n");
    CHECK(!w.shards[1].held[0]->is_speculative && w.shards[2].held[0]->is_speculative);
    read_here(&w, 1, BASELINE, ":1\r\n");
    read_here(&w, 1, BASELINE, ":3\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done get b: :1\n");
    read_here(&w, 2, BASELINE, ":2\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done get c: :2\ndone get f: :3\nhere g1 set b 1 #1/0\n");
    finish(&w, a, 4, BASELINE);
    world_stop(&w);
}

TEST(changed_read_cuts_the_span_at_the_next_group)
{
    struct world w;
    struct ask a[4] = {0};
    world_span(&w);
    get_each(&w, a, "bfcg");
    fake_env_forget(&w.env);
    read_here(&w, 2, BASELINE, "+old\r\n");
    read_here(&w, 1, BASELINE + 1, ":1\r\n");
    read_here(&w, 1, BASELINE, ":2\r\n");
    restart(&w);
    CHECK_EVENTS(&w, "done get b: :1\ndone get f: :2\nhere g2 get c\nhere g2 get g\n");
    read_here(&w, 2, BASELINE, "+old\r\n"); /* The shard still had the first copy of this read. */
    read_here(&w, 2, BASELINE, ":3\r\n");
    read_here(&w, 2, BASELINE, ":4\r\n");
    CHECK_EVENTS(&w, "done get c: :3\ndone get g: :4\n");
    ask_end(a, 4);
    world_stop(&w);
}

TEST(baselines_of_other_nodes_count_from_the_next_span_on)
{
    struct world w;
    struct ask a[3] = {0};
    world_span(&w);
    get_each(&w, a, "dab");
    CHECK_EVENTS(&w, "here g1 get b\nto 2: t1 g3 get d\nto 2: t2 g4 get a\n");
    read_here(&w, 1, BASELINE, "+old\r\n");
    read_there(&w, 1, 3, 5);
    read_there(&w, 2, 4, 7);
    read_there(&w, 2, GROUPS + 1, 7);
    restart(&w);
    CHECK_EVENTS(&w, "done get d: :1\nhere g1 get b\nto 2: t3 g4 get a\n");
    read_here(&w, 1, BASELINE, ":2\r\n");
    read_there(&w, 3, 4, 7);
    CHECK_EVENTS(&w, "done get a: :1\ndone get b: :2\n");
    ask_end(a, 3);
    world_stop(&w);
}

TEST(older_build_gets_no_span_and_its_replies_count_as_changed)
{
    struct world w;
    struct ask a[3] = {0};
    world_span(&w);
    get_each(&w, a, "cbg");
    answer_here(&w, 2, SHARD_REFUSED, NULL);
    answer_here(&w, 2, SHARD_REFUSED, NULL);
    read_here(&w, 1, BASELINE, "+old\r\n");
    fake_env_forget(&w.env);
    w.peers.level = LEVEL_MANY_GROUPS - 1;
    turn(&w);
    done(&w, 2, 1, 0, ":1\r\n");
    restart(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 get c, get g\ndone get c: :1\nhere g1 get b\n");
    finish(&w, a, 3, BASELINE);
    world_stop(&w);
}

TEST(silent_group_fails_only_its_own_reads)
{
    struct world w;
    struct ask a[3] = {0};
    world_span(&w);
    get_each(&w, a, "bdc");
    read_here(&w, 1, BASELINE, ":1\r\n");
    read_here(&w, 2, BASELINE, ":2\r\n");
    CHECK(a[0].is_done && !a[2].is_done);
    advance(&w, TIMEOUT_MS + ROUTER_TICK_MS);
    CHECK_EQ(a[1].request.outcome, ROUTER_REFUSED);
    CHECK_BYTES(buf_bytes(&a[2].reply), bytes_of_text(":2\r\n"));
    ask_end(a, 3);
    world_stop(&w);
}

TEST(reads_behind_a_full_group_wait_while_the_pipeline_is_paused)
{
    struct world w;
    struct ask a[3] = {0};
    world_span(&w);
    get_each(&w, a, "bcf");
    fake_env_forget(&w.env);
    router_pipeline_pause(w.router, &w.pipelines[0], true);
    answer_here(&w, 2, SHARD_FULL, NULL);
    read_here(&w, 1, BASELINE, ":1\r\n");
    read_here(&w, 1, BASELINE, "+old\r\n");
    advance(&w, 2 * TIMEOUT_MS);
    restart(&w);
    CHECK_EVENTS(&w, "done get b: :1\n");
    router_pipeline_pause(w.router, &w.pipelines[0], false);
    turn(&w);
    CHECK_EVENTS(&w, "here g2 get c\nhere g1 get f\n");
    CHECK(!w.shards[2].held[0]->is_speculative);
    finish(&w, a, 3, BASELINE);
    world_stop(&w);
}

TEST(dropped_pipeline_repeats_nothing)
{
    struct world w;
    struct ask a[4] = {0};
    world_span(&w);
    get_each(&w, a, "bdcg");
    router_pipeline_drop(w.router, &w.pipelines[0]);
    refused(&w, 2, 1, 0, 3);
    turn(&w);
    CHECK(a[1].is_done);
    CHECK_EQ(finish(&w, a, 4, BASELINE + 1), 3u);
    world_stop(&w);
}

TEST(replies_that_wait_are_bounded)
{
    for (size_t beyond = 0; beyond <= 1; beyond++) {
        struct world w;
        struct ask a[2] = {0};
        size_t size = ROUTER_SPAN_REPLY_BYTES_MAX + beyond;
        char *reply = mem_alloc_zero(size + 1);
        memset(reply, '+', size);
        world_span(&w);
        get_each(&w, a, "bc");
        read_here(&w, 2, BASELINE, reply);
        mem_free(reply);
        CHECK_EQ(router_memory(w.router) < size, beyond == 1);
        CHECK_EQ(finish(&w, a, 2, BASELINE), 1 + beyond);
        world_stop(&w);
    }
}

TEST(hot_keys_at_most_double_the_work)
{
    static const char keys[] = "bcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbcbc";
    static struct ask a[sizeof keys];
    struct world w;
    size_t count = strlen(keys);
    world_span(&w);
    get_each(&w, a, keys);
    CHECK(finish(&w, a, count, BASELINE + 1) <= 2 * count + ROUTER_SPAN_CREDIT_FIRST);
    for (size_t i = 0; i <= ROUTER_SPAN_CREDIT_MAX / count + 1; i++) {
        get_each(&w, a, keys);
        CHECK(i == 0 || w.shards[1].held_count + w.shards[2].held_count == count);
        CHECK_EQ(finish(&w, a, count, BASELINE), count);
    }
    CHECK_EQ(w.pipelines[0].span.credit, ROUTER_SPAN_CREDIT_MAX);
    world_stop(&w);
}
