/* Tests where reads with bounded staleness go, and how fresh they need a replica to be (STALE). */
#include "router_world.h"

#define OK "+OK\r\n"
#define BOUND_MS 1000u

static struct world w;
static struct ask asks[8];
static size_t ask_count;

static void pass(uint64_t ms)
{
    for (; ms > 0; ms -= 100) {
        w.peers.heard_us = env_now_us(&w.env.base);
        advance(&w, 100);
        fake_env_forget(&w.env);
    }
}

static void start(uint32_t level)
{
    world_start(&w);
    w.peers.level = level;
    w.peers.links[2].round_trip_us = 70000;
    w.peers.links[3].round_trip_us = 2000;
    w.shards[2].can_follow = true;
    w.staleness_ms = BOUND_MS;
    ask_count = 0;
    pass(2000);
    CHECK_EQ(w.shards[2].refreshes, 0u);
    router_pipeline_bound(w.router, &w.pipelines[0], BOUND_MS);
    pass(100);
    w.shards[2].fresh_us = env_now_us(&w.env.base);
}

static void stop(void)
{
    ask_end(asks, ask_count);
    world_stop(&w);
}

static void ask(const char *command)
{
    fake_env_forget(&w.env);
    submit(&w, &asks[ask_count++], 0, command);
    turn(&w);
}

static bool reads_stale(void)
{
    ask("GET c");
    CHECK_EQ(w.shards[2].held_count, 1u);
    bool is_stale = w.shards[2].held[0]->freshness.is_fresh;
    answer_here(&w, 2, SHARD_DONE, OK);
    return is_stale;
}

TEST(a_proof_serves_until_the_bound_even_without_a_leader)
{
    start(LEVEL_LINKS);
    pass(900);
    w.replicas[2].leader = 0;
    CHECK(reads_stale());
    w.replicas[2].leader = 2;
    pass(100);
    CHECK(!reads_stale());
    CHECK_EQ(w.stats.reads_stale_missed, 1u);
    stop();
}

TEST(replicas_are_refreshed_only_while_a_connection_has_a_bound)
{
    start(LEVEL_LINKS);
    for (unsigned has_ended = 0; has_ended < 2; has_ended++) {
        pass(3000);
        unsigned before = w.shards[2].refreshes;
        pass(200);
        CHECK_EQ(w.shards[2].refreshes == before, has_ended == 1);
        router_pipeline_bound(w.router, &w.pipelines[0], 0);
    }
    stop();
}

TEST(an_answer_of_the_leader_raises_the_floor_but_lets_reads_pass_locks)
{
    start(LEVEL_LINKS);
    pass(100);
    ask("GET c");
    answer_here(&w, 2, SHARD_REFUSED, NULL);
    turn(&w);
    done(&w, 2, 1, 0, OK);
    ask("GET c");
    struct shard_freshness freshness = w.shards[2].held[0]->freshness;
    CHECK(!freshness.is_fresh && freshness.is_resolved);
    answer_here(&w, 2, SHARD_DONE, OK);
    stop();
}

TEST(a_strict_rider_makes_its_read_strict)
{
    start(LEVEL_LINKS);
    w.keeps_args = true;
    w.shards[2].riders_left = 1;
    submit(&w, &asks[ask_count++], 0, "GET g");
    w.staleness_ms = 0;
    CHECK(!reads_stale());
    stop();
}

/* The rider has seen a later moment, before which no stale read of its connection may go. */
TEST(a_strict_rider_raises_the_floor)
{
    start(LEVEL_LINKS);
    pass(100);
    w.keeps_args = true;
    w.shards[2].riders_left = 1;
    submit(&w, &asks[ask_count++], 0, "GET g");
    w.staleness_ms = 0;
    CHECK(!reads_stale());
    w.staleness_ms = BOUND_MS;
    CHECK(!reads_stale());
    stop();
}

TEST(a_read_behind_a_strict_one_in_a_span_is_strict)
{
    start(LEVEL_LINKS);
    w.shards[1].mode = FAKE_ANSWER;
    w.staleness_ms = 0;
    submit(&w, &asks[ask_count++], 0, "GET b");
    w.staleness_ms = BOUND_MS;
    CHECK(!reads_stale());
    stop();
}

TEST(another_nearest_node_must_have_all_that_the_last_had)
{
    start(LEVEL_LINKS);
    ask("GET d");
    CHECK_EVENTS(&w, "to 3: t1 g3 age 990 get d\n");
    done(&w, 3, 1, 0, OK);
    w.peers.is_connected[3] = false;
    advance(&w, 64); /* The next refresh notices it. */
    ask("GET d");
    CHECK_EVENTS(&w, "to 2: t2 g3 age 0 get d\n");
    done(&w, 2, 2, 0, OK);
    stop();
}

TEST(an_older_node_gets_strict_reads)
{
    start(LEVEL_LINKS - 1);
    advance(&w, 500);
    CHECK_EVENTS(&w, "");
    ask("GET d");
    CHECK_EVENTS(&w, "to 2: t1 g3 get d\n");
    done(&w, 2, 1, 0, OK);
    stop();
}
