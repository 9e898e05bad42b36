/* These tests apply the first entry of a recovered group (RECOVER-4, RECOVER-5, RECOVER-9). */
#include "loading_world.h"
#include "shard/upkeep/recovery.h"

#define DELAY_MS 100u
#define HOUR_MS 3600000u

static struct script_world sw;

static void recover(struct shard_world *w, struct shard_recovery recovery)
{
    world_lose(w);
    CHECK(shard_recover(w->shard, 1, &recovery));
    world_win(w);
    world_apply_all(w);
    world_settle(w);
}

static void check_delayed(struct shard_world *w)
{
    struct ask a;
    ask_lock(w, &a, "name", wish("me", 0));
    expect_error(w, &a, "TRYAGAIN");
}

TEST(a_counter_follows_the_clock_unless_one_is_ahead_of_it)
{
    struct shard_world *w = start_loads(&sw, 0);
    uint64_t now = shard_counter_now(w->shard);
    uint64_t floor = now + (uint64_t)HOUR_MS * VERSIONS_PER_MS;
    recover(w, (struct shard_recovery){.token_floor = now + 7});
    CHECK_EQ(shard_level(w->shard), LEVEL_HOSTS);
    CHECK_EQ(shard_operations(w->shard), now + 7);
    recover(w, (struct shard_recovery){.token_floor = floor});
    uint64_t token = take(w, "a", "me", 0).token;
    CHECK(token > floor + UINT32_MAX);
    recover(w, (struct shard_recovery){0});
    CHECK(take(w, "b", "me", 0).token > token + UINT32_MAX);
    stop(&sw);
}

TEST(a_time_that_is_set_back_does_not_add_to_the_lock_delay)
{
    struct shard_world *w = start_loads(&sw, 0);
    w->env.wall_ms += HOUR_MS;
    recover(w, (struct shard_recovery){.lock_delay_ms = DELAY_MS});
    recover(w, (struct shard_recovery){0});
    expect(w, "SET a 1", "+OK\r\n");
    check_delayed(w);
    w->env.wall_ms -= HOUR_MS;
    check_delayed(w);
    pass(w, DELAY_MS);
    (void)take(w, "name", "me", 0);
    stop(&sw);
}

TEST(sessions_end_and_other_holders_stay)
{
    struct shard_world *w = start_loads(&sw, 0);
    open_session(w);
    (void)take(w, "name", "me", 0);
    recover(w, (struct shard_recovery){0});
    CHECK_EQ(shard_lock_counts(w->shard).sessions, 0);
    CHECK(is_held(w, "name"));
    stop(&sw);
}

TEST(a_commit_whose_vote_is_lost_has_no_effect)
{
    static const bool may_have_lost = true;
    static struct shard_world w;
    world_start(&w);
    recover(&w, (struct shard_recovery){0});
    w.shard->options.may_have_lost = &may_have_lost;
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_FINISHED);
    check_command(&w, "SET a 1", "+OK\r\n");
    world_stop(&w);
}

TEST(an_abort_completes_the_pieces_of_a_committed_head)
{
    static const bool may_have_lost = true;
    static struct shard_world w;
    struct ask a;
    struct work k;
    world_start_missing(&w, NULL, 1000);
    recover(&w, (struct shard_recovery){0});
    work_init(&k);
    work_add(&k, 0, "SET a 1");
    k.work.flags = TXN_IS_LARGE;
    k.work.piece = 1;
    ask_work(&w, &a, COMMAND_ID_TXNPREPARE, &k, 2);
    work_deinit(&k);
    world_settle(&w);
    buf_deinit(&a.reply);
    ask_prepare(&w, &a, 1, TXN_IS_LARGE, "SET b 1");
    world_settle(&w);
    buf_deinit(&a.reply);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_YES);
    world_push_out(&w);
    w.shard->options.may_have_lost = &may_have_lost;
    check_order(&w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_FINISHED);
    check_command(&w, "GET a", "$1\r\n1\r\n");
    world_stop(&w);
}

TEST(a_range_outside_the_slots_is_refused)
{
    uint8_t argument[21] = {[15] = SLOT_COUNT >> 8};
    CHECK_EQ(shard_recovery_validate(bytes_of(argument, sizeof argument)), STATUS_OK);
    CHECK_EQ(shard_recovery_validate(bytes_of(argument, sizeof argument - 1)), STATUS_CORRUPT);
    argument[14] = 1;
    CHECK_EQ(shard_recovery_validate(bytes_of(argument, sizeof argument)), STATUS_CORRUPT);
}
