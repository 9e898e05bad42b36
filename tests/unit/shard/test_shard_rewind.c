/* Tests how a group time that has run ahead is set back (CLOCK-5). */
#include "script_world.h"

#define OK "+OK\r\n"
#define HOUR_MS 3600000u

static struct script_world sw;
static struct shard_world *const w = &sw.w;

static void begin(unsigned level)
{
    (void)start(&sw);
    shard_raise_level(w->shard, level);
    world_settle(w);
}

static void run_ahead(void)
{
    w->env.wall_ms += HOUR_MS;
    expect(w, "SET any write", OK);
    w->env.wall_ms -= HOUR_MS;
}

static bool rewinds_within(uint64_t us)
{
    uint64_t end_us = env_now_us(&w->env.base) + us;
    while (env_now_us(&w->env.base) < end_us) {
        shard_watch_time(w->shard, w->env.wall_ms);
        if (!w->shard->rewind.is_wanted) {
            return true;
        }
        tick(w);
    }
    return false;
}

TEST(what_has_expired_goes_first_and_writes_wait)
{
    struct ask a;
    begin(LEVEL_CLOCKS);
    expect(w, "SET brief v EX 60", OK);
    expect(w, "SET long v EX 7200", OK);
    expect(w, "HSET h stays 1", ":1\r\n");
    expect(w, "HSETEX h EX 60 FIELDS 1 brief 1", ":1\r\n");
    run_ahead();
    shard_watch_time(w->shard, w->env.wall_ms);
    ask(w, &a, "SET early v EX 1");
    check_verdict(&a, SHARD_REFUSED);
    CHECK(rewinds_within(SHARD_REWIND_HOLD_US));
    expect(w, "EXISTS brief long long", ":2\r\n");
    expect(w, "HLEN h", ":1\r\n");
    stop(&sw);
}

TEST(writes_to_other_groups_may_not_join_one_that_waits)
{
    begin(LEVEL_CLOCKS);
    run_ahead();
    CHECK(!shard_may_delay(w->shard));
    shard_watch_time(w->shard, w->env.wall_ms);
    CHECK(shard_may_delay(w->shard));
    CHECK(rewinds_within(SHARD_REWIND_HOLD_US));
    CHECK(!shard_may_delay(w->shard));
    stop(&sw);
}

TEST(a_locked_key_that_has_expired_delays_it_but_not_the_writes)
{
    begin(LEVEL_CLOCKS);
    expect(w, "SET brief v EX 60", OK);
    check_prepare(w, 1, "APPEND brief v", TXN_STATE_YES, ":2\r\n");
    run_ahead();
    CHECK(!rewinds_within(2 * SHARD_REWIND_HOLD_US));
    expect(w, "SET other v", OK);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    CHECK(rewinds_within(SHARD_REWIND_HOLD_US));
    expect(w, "EXISTS brief", ":0\r\n");
    stop(&sw);
}

TEST(it_waits_for_a_commit_in_flight_that_brings_an_expired_key)
{
    struct ask a;
    begin(LEVEL_CLOCKS);
    check_prepare(w, 1, "SET brief v EX 60", TXN_STATE_YES, OK);
    run_ahead();
    ask_order(w, &a, COMMAND_ID_TXNCOMMIT, 1, 0);
    shard_flush(w->shard);
    CHECK(rewinds_within(SHARD_REWIND_HOLD_US));
    check_answer(&a, TXN_STATE_COMMITTED, "");
    expect(w, "EXISTS brief", ":0\r\n");
    stop(&sw);
}

TEST(a_script_that_ran_before_it_runs_again)
{
    struct ask set;
    struct ask script;
    begin(LEVEL_CLOCKS);
    run_ahead();
    ask(w, &set, "SET fresh v EX 60");
    eval(w, &script, "return redis.call('INCR', KEYS[1])", "1 n");
    shard_watch_time(w->shard, w->env.wall_ms);
    world_turn(w);
    shard_watch_time(w->shard, UINT64_MAX);
    expect_answer(w, &script, ":1\r\n");
    check_reply(&set, OK);
    expect(w, "EXISTS fresh", ":1\r\n");
    CHECK_EQ(shard_time_ahead_ms(w->shard, w->env.wall_ms), 0u);
    stop(&sw);
}

TEST(it_needs_its_level)
{
    begin(LEVEL_CLOCKS - 1);
    run_ahead();
    CHECK(!rewinds_within(SHARD_REWIND_HOLD_US));
    stop(&sw);
}
