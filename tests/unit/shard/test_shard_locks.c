/* Tests the lock table as a part of the shard's state: its level, restarts and snapshots. */
#include "locks_world.h"

static bool is_expected(void *owner)
{
    (void)owner;
    return true;
}

static enum status restore(struct shard_world *w, uint32_t generation)
{
    struct replica_base base;
    struct error error;
    return shard_replica_events()->restore(w->shard, generation, &base, &error);
}

/* Gives "a" a fenced holder and a waiter, and "b" a session. Returns the token for "a". */
static uint64_t start_filled(struct shard_world *w, struct store_medium *medium)
{
    world_start_missing(w, medium, 0);
    shard_raise_level(w->shard, LEVEL_LOCKS);
    world_settle(w);
    open_session(w);
    (void)take(w, "b", SESSION, 0);
    uint64_t token = take(w, "a", "me", 0).token;
    (void)take(w, "a", "you", LOCK_MAY_WAIT);
    check_exec(w, 0, "FENCEMIN k 7", TXN_STATE_COMMITTED, OK);
    check_prepare(w, 1, with("FENCE a #", token), TXN_STATE_YES, OK);
    return token;
}

static void check_filled(struct shard_world *w, uint64_t token)
{
    struct ask release;
    world_win(w);
    ask_lock(w, &release, "a", of_holder(LOCK_RELEASE, token, 0));
    check_exec(w,
               0,
               "FENCEMIN k 6",
               TXN_STATE_NO_ERROR,
               "-FENCED token 6 is below 7, which the key has seen; nothing was executed\r\n");
    check_reply(&release, NULL);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_reply(&release, ":1\r\n");
    CHECK(take(w, "a", "you", 0).token > token);
    CHECK(is_held(w, "b"));
    pass(w, TTL_MS + STEP_MS);
    CHECK_EQ(lock_table_rows(w->shard->state.locks), 0);
}

/* ---- the level ------------------------------------------------------------------------------- */

TEST(the_level_raises_the_counter_to_the_time)
{
    static const uint64_t times[][2] = {{1700000000000, 1700000000000},
                                        {UINT64_C(1) << 50, UINT64_C(1) << 42}};
    for (size_t i = 0; i < 2; i++) {
        struct shard_world w;
        world_start(&w);
        w.env.wall_ms = times[i][0];
        shard_raise_level(w.shard, LEVEL_MAP);
        check_command(&w, "SET k 1", OK);
        CHECK_EQ(w.shard->state.operations, 1);
        /* The first request raises the level itself, and counts a number, a version and a token. */
        CHECK_EQ(take(&w, "a", "me", 0).token, times[i][1] * 1024 + 3);
        world_stop(&w);
    }
}

TEST(a_new_group_awaits_the_level_for_a_second)
{
    for (unsigned is_raised = 0; is_raised < 2; is_raised++) {
        struct shard_world w;
        struct ask a;
        world_start(&w);
        w.shard->options.expects_level = is_expected;
        fake_env_advance(&w.env, 999);
        ask(&w, &a, "SET k 1");
        check_verdict(&a, SHARD_REFUSED);
        if (is_raised) {
            shard_raise_level(w.shard, LEVEL_LOCKS);
        } else {
            fake_env_advance(&w.env, 1);
        }
        check_command(&w, "SET k 1", OK);
        CHECK_EQ(version_at(&w, "k") > w.env.wall_ms, is_raised);
        world_stop(&w);
    }
}

TEST(a_request_in_the_wrong_command_is_not_logged)
{
    struct shard_world w;
    struct ask a;
    struct buf argument;
    (void)start_filled(&w, NULL);
    buf_init(&argument, KIB);
    lock_request_append(&argument, &(struct lock_request){.verb = LOCK_LIST});
    ask_internal(&w, &a, COMMAND_ID_LOCKTAKE, buf_bytes(&argument), (struct request_id){0}, 0);
    check_reply(&a, "-ERR malformed transaction\r\n");
    buf_deinit(&argument);
    world_stop(&w);
}

/* ---- rows ------------------------------------------------------------------------------------ */

TEST(a_restart_keeps_locks_marks_and_fences)
{
    struct shard_world w;
    struct store_medium *medium = store_medium_create();
    uint64_t token = start_filled(&w, medium);
    uint64_t hash = shard_hash(w.shard);
    world_restart(&w);
    CHECK_EQ(restore(&w, 0), STATUS_OK);
    store_ready(&w.store);
    CHECK_EQ(shard_hash(w.shard), hash);
    check_filled(&w, token);
    world_stop(&w);
    store_medium_destroy(medium);
}

TEST(a_lost_row_is_damage)
{
    struct shard_world w;
    struct buf key;
    struct store_medium *medium = store_medium_create();
    (void)start_filled(&w, medium);
    buf_init(&key, KIB);
    row_key_append_lease(&key, GROUP, 0, take(&w, "c", "me", 0).number);
    store_delete(&w.store, buf_bytes(&key));
    world_restart(&w);
    CHECK_EQ(restore(&w, 0), STATUS_CORRUPT);
    buf_deinit(&key);
    world_stop(&w);
    store_medium_destroy(medium);
}

TEST(a_snapshot_replaces_the_table)
{
    static struct shard_world sender;
    static struct shard_world w;
    uint64_t token = start_filled(&sender, NULL);
    world_push_out(&sender);
    (void)start_filled(&w, NULL);
    (void)take(&w, "old", "me", 0);
    world_lose(&w);
    world_stage(&w, &sender, 7);
    CHECK_EQ(restore(&w, 7), STATUS_OK);
    CHECK_EQ(shard_hash(w.shard), shard_hash(sender.shard));
    CHECK(!is_held(&w, "old"));
    check_filled(&w, token);
    world_stop(&w);
    world_stop(&sender);
}
