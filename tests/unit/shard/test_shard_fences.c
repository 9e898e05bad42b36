/* Tests FENCE, FENCEMIN and OBJECT VERSION in transactions and scripts (LOCK-9, LOCK-17). */
#include "locks_world.h"

#define COMMITTED TXN_STATE_COMMITTED
#define BELOW(token, mark)                                                                         \
    "-FENCED token " #token " is below " #mark ", which the key has seen; nothing was "            \
    "executed\r\n"
#define FENCED_SET                                                                                 \
    "redis.call('set', 'k', ARGV[1]) redis.pcall('fence', KEYS[1], ARGV[1]) "                      \
    "redis.call('set', 'l', 1) return 1"

static struct script_world sw;

/* ---- FENCE ----------------------------------------------------------------------------------- */

TEST(a_failed_fence_undoes_its_transaction)
{
    struct shard_world *w = start_locks(&sw);
    uint64_t token = take(w, "a", "me", 0).token;
    check_exec(w, 0, with("SET a 1;FENCE a #;GET a", token), COMMITTED, OK OK "$1\r\n1\r\n");
    const char *fenced = with(FENCED, token + 1);
    check_exec(w, 0, with("SET a x;INCR a;FENCE a #;DEL a", token + 1), TXN_STATE_NO_ERROR, fenced);
    check_exec(w, 0, with("FLUSHALL;FENCE b #", token), TXN_STATE_NO_ERROR, with(FENCED, token));
    check_command(w, "GET a", "$1\r\n1\r\n");
    check_exec(w, 0, with("FLUSHALL;FENCE a #", token), COMMITTED, OK OK);
    check_lock(w, "a", of_holder(LOCK_RELEASE, token, 0), ":1\r\n");
    check_prepare(w, 1, with("SET a 2;FENCE a #", token), TXN_STATE_NO_ERROR, with(FENCED, token));
    check_command(w, "GET a", NIL);
    stop(&sw);
}

TEST(a_fence_sees_a_release_in_its_own_entry)
{
    struct shard_world *w = start_locks(&sw);
    struct ask before, release, after;
    struct work k;
    uint64_t token = take(w, "a", "me", 0).token;
    work_init(&k);
    work_add_all(&k, with("FENCE a #", token));
    ask_work(w, &before, COMMAND_ID_EXEC, &k, 0);
    ask_lock(w, &release, "a", of_holder(LOCK_RELEASE, token, 0));
    ask_work(w, &after, COMMAND_ID_EXEC, &k, 0);
    world_settle(w);
    check_answer(&before, COMMITTED, OK);
    check_reply(&release, ":1\r\n");
    check_answer(&after, TXN_STATE_NO_ERROR, with(FENCED, token));
    work_deinit(&k);
    stop(&sw);
}

TEST(a_holder_stays_until_its_prepared_fences_have_ended)
{
    struct shard_world *w = start_locks(&sw);
    open_session(w);
    for (uint64_t i = 0; i < 5; i++) {
        const char name[] = {(char)('a' + i), '\0'};
        char fence[] = "FENCE ? #";
        struct ask a;
        uint64_t token = take(w, name, i == 0 ? SESSION : "me", 0).token;
        struct lock_request requests[] = {
            of_session(LOCK_CLOSE),
            of_holder(LOCK_RELEASE, token, 0),
            {.verb = LOCK_BREAK},
            wish("me", LOCK_IS_SHARED),
            wish("me", 0),
        };
        fence[6] = name[0];
        check_prepare(w, 2 * i + 1, with(fence, token), TXN_STATE_YES, OK);
        check_prepare(w,
                      2 * i + 2,
                      with(fence, token),
                      TXN_STATE_YES,
                      OK); /* They share the name. */
        CHECK_EQ(take(w, name, "you", LOCK_MAY_WAIT).token, 0);
        ask_lock(w, &a, i == 0 ? NULL : name, requests[i]);
        check_order(w, COMMAND_ID_TXNCOMMIT, 2 * i + 1, 0, COMMITTED);
        CHECK_EQ(a.is_done, i == 4); /* Asking again takes nothing from the holder. */
        check_order(w, COMMAND_ID_TXNCOMMIT, 2 * i + 2, 0, COMMITTED);
        CHECK(a.is_done && a.verdict == SHARD_DONE);
        buf_deinit(&a.reply);
    }
    stop(&sw);
}

TEST(an_end_and_its_keepalive_wait_for_a_prepared_fence)
{
    struct shard_world *w = start_locks(&sw);
    struct ask extend;
    uint64_t token = take(w, "a", "me", 0).token;
    check_prepare(w, 1, with("FENCE a #", token), TXN_STATE_YES, OK);
    pass(w, 2 * TTL_MS);
    ask_lock(w, &extend, "a", of_holder(LOCK_EXTEND, token, 0));
    world_confirm(w);
    expect(w, "SET k 1", OK);
    CHECK(is_held(w, "a") && !extend.is_done);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, COMMITTED);
    check_reply(&extend, ":0\r\n");
    CHECK(!is_held(w, "a"));
    stop(&sw);
}

TEST(a_waiting_end_goes_with_the_leadership_or_the_shard)
{
    struct shard_world *w = start_locks(&sw);
    check_prepare(w, 1, with("FENCE a #", take(w, "a", "me", 0).token), TXN_STATE_YES, OK);
    for (unsigned i = 0; i < 2; i++) {
        world_lose(w);
        CHECK(list_is_empty(&w->shard->leases->endings));
        w->replica.terms_passed++;
        world_win(w);
        pass(w, 2 * TTL_MS);
        CHECK(!list_is_empty(&w->shard->leases->endings));
    }
    stop(&sw);
}

TEST(a_release_waits_for_a_prepare_in_flight)
{
    struct shard_world *w = start_locks(&sw);
    struct ask prepare, release;
    uint64_t token = take(w, "a", "me", 0).token;
    ask_prepare(w, &prepare, 1, 0, with("FENCE a #", token));
    ask_lock(w, &release, "a", of_holder(LOCK_RELEASE, token, 0));
    world_settle(w);
    check_answer(&prepare, TXN_STATE_YES, OK);
    check_reply(&release, NULL);
    check_order(w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    check_reply(&release, ":1\r\n");
    stop(&sw);
}

/* ---- scripts --------------------------------------------------------------------------------- */

static void check_fenced(struct shard_world *w, struct ask *a, const char *error)
{
    await(w, a);
    check_reply(a, error);
}

TEST(a_script_cannot_catch_a_failed_fence)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t token = take(w, "a", "me", 0).token;
    eval(w, &a, FENCED_SET, "1 a 5");
    check_fenced(w, &a, with(FENCED, 5));
    expect(w, "EXISTS k l", ":0\r\n");
    expect_script(w, FENCED_SET, with("1 a #", token), ":1\r\n");
    expect(w, "EXISTS k l", ":2\r\n");
    stop(&sw);
}

/* Another reader stays, so only the version of the holders tells the replicas of the release. */
TEST(a_release_overtakes_a_script_that_has_passed_its_fence)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a, release;
    (void)take(w, "a", "you", LOCK_IS_SHARED);
    uint64_t token = take(w, "a", "me", LOCK_IS_SHARED).token;
    ask_lock(w, &release, "a", of_holder(LOCK_RELEASE, token, 0));
    world_turn(w);
    eval(w, &a, FENCED_SET, with("1 a #", token));
    world_turn(w);
    check_fenced(w, &a, with(FENCED, token));
    check_reply(&release, ":1\r\n");
    expect(w, "EXISTS k l", ":0\r\n");
    stop(&sw);
}

TEST(an_end_waits_for_a_long_script_that_has_fenced)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t token = take(w, "a", "me", 0).token;
    pass(w, TTL_MS - 3 * STEP_MS);
    eval(w,
         &a,
         "redis.call('fence', 'a', ARGV[1]) for i = 1, 4000000 do end "
         "redis.call('fence', 'a', ARGV[1]) redis.call('set', 'k', 1)",
         with("0 #", token));
    run_until_alone(w);
    CHECK(is_held(w, "a"));
    fake_env_advance(&w->env, 3 * STEP_MS);
    tick(w);
    CHECK(!a.is_done && !list_is_empty(&w->shard->leases->endings));
    expect_answer(w, &a, NIL);
    expect(w, "EXISTS k", ":1\r\n");
    CHECK(!is_held(w, "a"));
    stop(&sw);
}

/* ---- FENCEMIN -------------------------------------------------------------------------------- */

TEST(marks_of_an_earlier_level_are_counted)
{
    struct shard_world *w = start_locks(&sw);
    uint64_t bytes[BAND_COUNT];
    check_exec(w, 0, "FENCEMIN k 7", COMMITTED, OK);
    shard_raise_level(w->shard, LEVEL_SPLITS);
    for (unsigned i = 0; !shard_band_bytes(w->shard, bytes); i++) {
        CHECK(i < 1000);
        tick(w);
    }
    CHECK(bytes[slot_of_key(bytes_of_text("k")) / BAND_SLOTS] > 0 && shard_audit_bands(w->shard));
    stop(&sw);
}

TEST(a_mark_only_rises_and_is_no_key)
{
    struct shard_world *w = start_locks(&sw);
    struct work k;
    struct ask a;
    check_exec(w, 0, "FENCEMIN k 7;FENCEMIN k 7;EXISTS k;DBSIZE", COMMITTED, OK OK ":0\r\n:0\r\n");
    check_command(w, "FLUSHALL", OK);
    check_exec(w, 0, "SET k 1;FENCEMIN k 9;FENCEMIN k 8", TXN_STATE_NO_ERROR, BELOW(8, 9));
    check_prepare(w, 1, "FENCEMIN k 6", TXN_STATE_NO_ERROR, BELOW(6, 7));
    check_prepare(w, 2, "FENCEMIN k 8", TXN_STATE_YES, OK);
    eval(w, &a, "redis.call('set', 'k', 1) redis.pcall('fencemin', 'k', '7')", "1 k");
    tick(w);
    CHECK(!a.is_done);
    check_order(w, COMMAND_ID_TXNCOMMIT, 2, 0, COMMITTED);
    check_fenced(w, &a, BELOW(7, 8));
    expect_script(w, "redis.call('fencemin', 'k', '9')", "1 k", NIL);
    work_init(&k);
    work_add(&k, 3, "FENCEMIN k 2");
    work_add(&k, 3, "FENCEMIN k FORGET");
    work_add(&k, 3, "FENCEMIN k 1");
    ask_work(w, &a, COMMAND_ID_EXEC, &k, 0);
    expect_answer(w, &a, OK OK OK);
    check_exec(w, 0, "FENCEMIN k 8", TXN_STATE_NO_ERROR, BELOW(8, 9));
    check_command(w, "EXISTS k", ":0\r\n");
    CHECK(shard_audit_bands(w->shard));
    work_deinit(&k);
    stop(&sw);
}

/* ---- OBJECT VERSION -------------------------------------------------------------------------- */

static int64_t created_at(struct shard_world *w)
{
    struct ask a;
    struct resp_value value;
    int64_t version = 0;
    ask(w, &a, "OBJECT VERSION k");
    await(w, &a);
    CHECK_EQ(resp_value_read(&(struct bytes){a.reply.data, a.reply.size}, &value), STATUS_OK);
    CHECK(bytes_to_i64(value.text, &version));
    buf_deinit(&a.reply);
    return version;
}

static void check_is_new(struct shard_world *w, int64_t *inout_version)
{
    CHECK(created_at(w) > *inout_version);
    *inout_version = created_at(w);
}

TEST(a_key_that_is_created_again_has_a_higher_version)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a[3];
    check_command(w, "SET k 1", OK);
    int64_t version = created_at(w);
    check_exec(w, TXN_STRICT, "INCR k", COMMITTED, ":2\r\n");
    CHECK_EQ(created_at(w), version);
    check_exec(w, TXN_STRICT, "DEL k;SET k 1", COMMITTED, ":1\r\n" OK);
    check_is_new(w, &version);
    check_prepare(w, 1, "DEL k;SET k 1", TXN_STATE_YES, ":1\r\n" OK);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, COMMITTED);
    check_is_new(w, &version);
    uint64_t entries = w->replica.index_last;
    eval(w, &a[0], "redis.call('del', 'k')", "1 k");
    eval(w, &a[1], "redis.call('set', 'k', 1, 'nx', 'px', 50)", "1 k");
    eval(w, &a[2], "return redis.call('object', 'version', 'k')", "1 k");
    expect_answer(w, &a[0], NIL);
    expect_answer(w, &a[1], NIL);
    CHECK_EQ(w->replica.index_last, entries + 1);
    check_is_new(w, &version);
    expect_answer(w, &a[2], with("$16\r\n#\r\n", (uint64_t)version));
    fake_env_advance(&w->env, 60);
    expect_script(w, "redis.call('set', 'k', 1, 'nx')", "1 k", NIL);
    check_is_new(w, &version);
    stop(&sw);
}

/* A lock that has just lost its last holder would look as if it had never had one (READ-8). */
TEST(a_coordinator_is_not_told_when_the_holders_last_changed)
{
    struct shard_world *w = start_locks(&sw);
    for (unsigned is_fence = 0; is_fence < 2; is_fence++) {
        struct ask a;
        struct buf keys = buf_empty(KIB);
        txn_key_append(
            &keys,
            &(struct txn_key){is_fence ? DATABASE_HOLDERS : 0, .key = bytes_of_text("a")});
        ask_internal(w, &a, COMMAND_ID_ROWS, buf_bytes(&keys), (struct request_id){0}, 0);
        world_confirm(w);
        CHECK(a.is_done && (a.changed_at == VERSION_UNKNOWN) == is_fence);
        buf_deinit(&a.reply);
        buf_deinit(&keys);
    }
    stop(&sw);
}
