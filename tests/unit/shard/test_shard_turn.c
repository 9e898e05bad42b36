/* Tests how the shards of a node share a turn. */
#include "messaging/notify/changes.h"
#include "shard/apply/apply.h"
#include "shard_world.h"

#define SHARDS 3u
#define WRITES 40u

static void write_many(struct shard_world *w, struct ask *asks, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        ask(w, &asks[i], "SET key value");
    }
    world_turn(w);
}

static void check_replies(struct ask *asks, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        check_reply(&asks[i], "+OK\r\n");
    }
}

/* This clock makes each command take a millisecond. */
static uint64_t now_us_slow(struct env *env)
{
    return container_of(env, struct fake_env, base)->now_us += 1000;
}

TEST(busy_shards_get_a_turn_each_in_order)
{
    static struct shard_world worlds[SHARDS];
    static struct ask asks[SHARDS][WRITES];
    struct fake_env *env = &worlds[0].env;
    struct shard_turn turn;
    shard_turn_init(&turn);
    for (struct shard_world *w = worlds; w < worlds + SHARDS; w++) {
        world_start(w);
        shard_raise_level(w->shard, LEVEL_PAGES);
        world_settle(w);
        check_command(w, "SET a 1", "+OK\r\n");
        check_command(w, "SET a 2", "+OK\r\n");
        write_many(w, asks[w - worlds], WRITES);
        w->shard->turn = &turn;
        w->shard->env = &env->base;
    }
    struct env_ops slow = *env->base.ops;
    slow.now_us = now_us_slow;
    env->base.ops = &slow;
    for (struct shard_world *w = worlds; w < worlds + SHARDS; w++) {
        world_apply_all(w);
    }
    uint32_t done[SHARDS] = {0};
    for (unsigned round = 0; round < 3 * SHARDS; round++) {
        /* The first shard has used up the first turn, and has asked again before the others. */
        unsigned served = round > 0 ? (round - 1) % SHARDS : 0;
        for (unsigned i = 0; i < SHARDS; i++) {
            uint32_t more = worlds[i].shard->progress.commands - done[i];
            CHECK(i == served ? more > 0 && more < 10 : more == 0);
            done[i] += more;
        }
        shard_turn_end(&turn);
        fake_env_advance(env, SHARD_RESUME_MS);
    }
    for (unsigned round = 0; round < SHARDS * WRITES; round++) {
        shard_turn_end(&turn);
        fake_env_advance(env, SHARD_RESUME_MS);
    }
    for (unsigned i = SHARDS; i-- > 0;) {
        check_replies(asks[i], WRITES);
        world_stop(&worlds[i]);
    }
}

TEST(an_entry_has_a_limit_of_words)
{
    static struct ask asks[SHARD_ENTRY_WORDS / 3 + 2];
    unsigned count = sizeof asks / sizeof asks[0];
    struct shard_world w;
    world_start(&w);
    write_many(&w, asks, count);
    CHECK_EQ(w.replica.index_last, 2u);
    world_settle(&w);
    check_replies(asks, count);
    world_stop(&w);
}

/* ---- a follower's sync (STEP-6) -------------------------------------------------------------- */

static struct shard_world follower;
static struct ask writes[3 * WRITES];
static unsigned write_count;

/* The follower has so many entries to apply, and is syncing a later one. */
static struct shard_world *start_follower(unsigned entries, unsigned commands)
{
    struct shard_world *w = &follower;
    world_start(w);
    shard_raise_level(w->shard, LEVEL_PAGES);
    world_settle(w);
    check_command(w, "SET key 1", "+OK\r\n");
    check_command(w, "SET key 2", "+OK\r\n");
    for (write_count = 0; write_count < entries * commands; write_count += commands) {
        write_many(w, writes + write_count, commands);
    }
    world_lose(w);
    w->replica.is_writing = true;
    w->replica.round_trip_ms = 2;
    return w;
}

static bool has_applied_after(struct shard_world *w, uint64_t ms)
{
    world_turn(w);
    fake_env_advance(&w->env, ms);
    return w->replica.index_applied == w->replica.index_last;
}

static void stop_follower(struct shard_world *w)
{
    for (unsigned i = 0; i < write_count; i++) {
        check_verdict(&writes[i], SHARD_LOST);
    }
    world_stop(w);
}

TEST(a_follower_applies_right_after_the_turn_that_acknowledges)
{
    struct shard_world *w = start_follower(1, WRITES);
    world_apply_all(w);
    CHECK(!has_applied_after(w, 1));
    w->replica.is_writing = false;
    shard_flush(w->shard);
    CHECK(w->replica.is_held);
    CHECK(has_applied_after(w, 0));
    stop_follower(w);
}

TEST(a_follower_whose_log_never_rests_waits_only_once)
{
    struct shard_world *w = start_follower(2, WRITES);
    world_apply_all(w);
    CHECK(!has_applied_after(w, 1));
    CHECK(has_applied_after(w, 1));
    stop_follower(w);
}

TEST(a_read_ends_the_wait_for_a_sync)
{
    struct shard_world *w = start_follower(1, WRITES);
    struct ask read;
    world_apply_all(w);
    CHECK(!has_applied_after(w, 0));
    w->replica.question = 1;
    ask(w, &read, "GET key");
    shard_replica_events()->read_index(w->shard,
                                       1,
                                       w->replica.index_last,
                                       env_wall_ms(&w->env.base));
    CHECK(has_applied_after(w, 0));
    check_reply(&read, "$5\r\nvalue\r\n");
    stop_follower(w);
}

static void check_prompt(struct shard_world *w)
{
    uint64_t applied = w->replica.index_applied;
    world_apply_all(w);
    CHECK(w->replica.index_applied > applied);
    CHECK(has_applied_after(w, 2));
    stop_follower(w);
}

TEST(short_entries_backlogs_and_far_followers_wait_for_no_sync)
{
    check_prompt(start_follower(1, 2));
    check_prompt(start_follower(3, WRITES));
    start_follower(1, WRITES)->replica.round_trip_ms = 5;
    check_prompt(&follower);
}

TEST(listeners_wait_for_no_sync)
{
    struct changes changes;
    changes_init(&changes);
    shard_watch(start_follower(1, WRITES)->shard, &changes);
    check_prompt(&follower);
    shard_watch_znodes(start_follower(1, WRITES)->shard, &changes);
    check_prompt(&follower);
    changes_deinit(&changes);
}
