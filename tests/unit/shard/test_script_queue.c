/* Tests scripts at the leader. */
#include "script_world.h"

#define INCR "return redis.call('incr', KEYS[1])"
#define GET "return redis.call('get', KEYS[1])"
#define RELEASE "if redis.call('get', KEYS[1]) then return redis.call('del', KEYS[1]) end return 0"
#define LONG "for i = 1, 2000000 do end "

/* ---- batches --------------------------------------------------------------------------------- */

TEST(scripts_on_one_key_share_an_entry_that_has_no_lua)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask a[3];
    uint64_t before = w->replica.index_last;
    for (unsigned i = 0; i < 3; i++) {
        eval(w, &a[i], INCR, "1 k");
    }
    expect_answer(w, &a[0], ":1\r\n");
    expect_answer(w, &a[1], ":2\r\n");
    expect_answer(w, &a[2], ":3\r\n");
    CHECK_EQ(w->replica.index_last, before + 1);
    struct buf *entry = &w->replica.entries[before + 1];
    CHECK(memmem(entry->data, entry->size, "redis", 5) == NULL);
    stop(&sw);
}

TEST(replicas_repeat_the_random_choices_and_the_time_of_a_run)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask a;
    expect_script(w, "for i = 1, 300 do redis.call('sadd', 's', 'm' .. i) end", "0", NIL);
    eval(w,
         &a,
         "redis.call('srandmember', 's') redis.call('del', 'none')"
         "redis.call('set', 'k', redis.call('spop', 's'), 'px', 500)",
         "0");
    world_turn(w);
    fake_env_advance(&w->env, 100);
    expect_answer(w, &a, NIL);
    expect_script(w, "return redis.call('sismember', 's', redis.call('get', 'k'))", "0", ":0\r\n");
    expect_script(w, "return redis.call('pttl', 'k') <= 400", "0", ":1\r\n");
    stop(&sw);
}

TEST(scripts_and_writes_on_one_key_take_turns)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask first, second, third, script, other;
    ask(w, &first, "INCR k");
    expect_script(w, "return 1", "0", ":1\r\n"); /* From now on, writes are followed. */
    check_reply(&first, ":1\r\n");
    ask(w, &second, "INCR k");
    eval(w, &script, INCR, "1 k");
    world_turn(w);
    ask(w, &third, "INCR k");
    eval(w, &other, INCR, "1 other");
    world_turn(w);
    uint64_t before = w->replica.index_last;
    world_apply_all(w);
    check_answer(&other, TXN_STATE_COMMITTED, ":1\r\n");
    check_reply(&second, ":2\r\n");
    expect_answer(w, &script, ":3\r\n");
    check_reply(&third, ":4\r\n");
    CHECK_EQ(w->replica.index_last, before + 1);
    stop(&sw);
}

TEST(a_script_runs_again_if_its_key_has_changed_and_so_do_those_built_on_it)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask write, copy, built, apart;
    ask(w, &write, "SET k 10"); /* No script has come yet, so this is not known to be in flight. */
    eval(w,
         &copy,
         "return redis.call('incrby', KEYS[2], redis.call('get', KEYS[1]) or 1)",
         "2 k to");
    eval(w, &built, INCR, "1 to");
    eval(w, &apart, INCR, "1 apart");
    world_turn(w);
    world_apply_all(w);
    check_reply(&write, OK);
    check_answer(&apart, TXN_STATE_COMMITTED, ":1\r\n");
    CHECK(!copy.is_done && !built.is_done);
    expect_answer(w, &copy, ":10\r\n");
    expect_answer(w, &built, ":11\r\n");
    stop(&sw);
}

TEST(each_outcome_is_judged_by_its_own_compares)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask write, apart, first, second;
    ask(w, &write, "SET b 10");
    eval(w, &apart, INCR, "1 a");
    eval(w, &first, INCR, "1 b");
    eval(w, &second, INCR, "1 b");
    expect_answer(w, &apart, ":1\r\n");
    expect_answer(w, &first, ":11\r\n");
    expect_answer(w, &second, ":12\r\n");
    check_reply(&write, OK);
    stop(&sw);
}

TEST(nobody_sees_what_a_failed_strict_transaction_has_written)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask strict, later;
    struct work k;
    work_init(&k);
    k.work.flags = TXN_STRICT;
    work_add(&k, 0, "SET k 5");
    work_add_script(&k, "return redis.error_reply('NO way')", "0");
    ask_run(w, &strict, &k, (struct request_id){0});
    eval(w, &later, INCR, "1 k");
    expect_answer(w, &later, ":1\r\n");
    check_answer(&strict, TXN_STATE_NO_ERROR, "-NO way\r\n");
    stop(&sw);
}

TEST(a_watched_key_that_the_batch_writes_has_changed)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask writer, watcher;
    struct work k;
    expect(w, "SET k 1", OK);
    work_init(&k);
    work_compare(&k, "k", version_at(w, "k"), true);
    work_add_script(&k, INCR, "1 other");
    eval(w, &writer, INCR, "1 k");
    ask_run(w, &watcher, &k, (struct request_id){0});
    expect_answer(w, &writer, ":2\r\n");
    await(w, &watcher);
    check_answer(&watcher, TXN_STATE_NO_COMPARE, "");
    expect(w, "GET other", NIL);
    stop(&sw);
}

TEST(a_script_waits_for_the_lock_of_a_key_that_it_has_not_declared)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask short_one, long_one;
    check_prepare(w, 1, "SET k 5", TXN_STATE_YES, OK);
    eval(w, &short_one, "return redis.call('get', 'k')", "0");
    eval(w, &long_one, LONG "return redis.call('get', 'k')", "0");
    for (unsigned i = 0; i < 100; i++) {
        tick(w);
    }
    CHECK(!short_one.is_done && !long_one.is_done);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    expect_answer(w, &short_one, "$1\r\n5\r\n");
    expect_answer(w, &long_one, "$1\r\n5\r\n");
    stop(&sw);
}

TEST(what_only_the_gateway_can_run_comes_back_without_effect)
{
    static const char *const texts[] = {
        "redis.call('set', KEYS[1], 1) redis.call('get', 'a')", /* of slot 15495 */
        "redis.call('set', KEYS[1], 1) redis.call('sort', 'b', 'by', 'w*')",
        "redis.call('set', KEYS[1], string.rep('x', 16 * 1024 * 1024))",
    };
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    w->shard->state.range.end = SLOT_COUNT / 2;
    shard_update_home(w->shard);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct ask a;
        eval(w, &a, texts[i], "1 b");
        await(w, &a);
        check_answer(&a, TXN_STATE_NONE, "");
        expect(w, "GET b", NIL);
    }
    stop(&sw);
}

TEST(joined_scripts_come_back_instead_of_pausing_or_failing_together)
{
    static const char *const texts[] = {LONG, "return string.rep('x', 1e10)"};
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct ask a;
        struct work k;
        work_init(&k);
        work_add_script(&k, INCR, "1 k");
        work_add_script(&k, texts[i], "0");
        is_joined = true;
        ask_run(w, &a, &k, (struct request_id){0});
        is_joined = false;
        await(w, &a);
        check_answer(&a, TXN_STATE_NONE, "");
        expect(w, "GET k", NIL);
    }
    stop(&sw);
}

TEST(a_joined_command_waits_for_its_pages)
{
    static struct script_world sw;
    struct shard_world *w = start_missing(&sw, 500);
    expect_script(w, "for i = 1, 5000 do redis.call('rpush', 'l', i) end", "0", NIL);
    uint64_t paused = w->stats.commands_paused;
    for (unsigned i = 0; i < 20; i++) {
        struct ask a;
        struct work k;
        work_init(&k);
        work_add(&k, 0, "LINDEX l 100");
        work_add(&k, 0, "LINDEX l 4000");
        is_joined = true;
        ask_run(w, &a, &k, (struct request_id){0});
        is_joined = false;
        expect_answer(w, &a, "$3\r\n101\r\n$4\r\n4001\r\n");
    }
    CHECK(w->stats.commands_paused > paused);
    stop(&sw);
}

/* ---- scripts that write nothing -------------------------------------------------------------- */

TEST(a_script_that_changes_nothing_needs_a_read_round_and_no_entry)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask a;
    uint64_t before = w->replica.index_last;
    eval(w, &a, "return redis.call('lpop', KEYS[1])", "1 k");
    world_turn(w);
    world_apply_all(w);
    CHECK(!a.is_done);
    world_confirm(w);
    check_answer(&a, TXN_STATE_COMMITTED, NIL);
    CHECK_EQ(w->replica.index_last, before);
    stop(&sw);
}

TEST(a_script_that_has_seen_a_key_expire_is_logged)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    expect(w, "SET k v PX 50", OK);
    fake_env_advance(&w->env, 100);
    uint64_t before = w->replica.index_last;
    expect_script(w, GET, "1 k", NIL);
    CHECK_EQ(w->replica.index_last, before + 1);
    CHECK_EQ(shard_counts(w->shard, 0).keys, 0u);
    stop(&sw);
}

TEST(a_repeated_request_gets_the_reply_of_the_copy_that_took_effect)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask first, second;
    expect(w, "SET k v", OK);
    eval(w, &first, RELEASE, "1 k");
    world_turn(w);
    world_lose(w);
    check_verdict(&first, SHARD_LOST);
    world_apply_all(w);
    world_win(w);
    eval_as(w, &second, RELEASE, "1 k", first.id);
    expect_answer(w, &second, ":1\r\n");
    stop(&sw);
}

TEST(a_long_trace_does_not_keep_a_reply_from_being_remembered)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    const char *text = "redis.call('echo', ('x'):rep(20000)) " INCR;
    struct ask first, second;
    program_flags = TRACE_COUNTS | TRACE_LINES;
    eval(w, &first, text, "1 k");
    world_turn(w);
    world_lose(w);
    check_verdict(&first, SHARD_LOST);
    world_apply_all(w);
    world_win(w);
    eval_as(w, &second, text, "1 k", first.id);
    program_flags = 0;
    expect_answer(w, &second, ":1\r\n");
    stop(&sw);
}

TEST(a_late_copy_does_not_write_what_was_answered_as_not_done)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask second, late;
    eval_as(w, &second, RELEASE, "1 k", (struct request_id){NODE, START_NUMBER, ++w->sequence});
    expect_answer(w, &second, ":0\r\n");
    w->sequence--;
    eval(w, &late, "return redis.call('incr', KEYS[1])", "1 k");
    expect_answer(w, &late, ":0\r\n");
    expect(w, "GET k", NIL);
    stop(&sw);
}

TEST(two_copies_in_one_batch_execute_once)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask second, late;
    eval_as(w, &second, INCR, "1 k", (struct request_id){NODE, START_NUMBER, w->sequence + 1});
    eval(w, &late, INCR, "1 k");
    expect_answer(w, &second, ":1\r\n");
    expect_answer(w, &late, ":1\r\n");
    expect(w, "GET k", "$1\r\n1\r\n");
    stop(&sw);
}

TEST(nearly_full_disks_take_scripts_that_only_read_or_delete)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask grows;
    expect(w, "SET k 1", OK);
    w->space = SHARD_SPACE_TO_FREE;
    eval(w, &grows, INCR, "1 k");
    expect_script(w, GET, "1 k", "$1\r\n1\r\n");
    check_verdict(&grows, SHARD_NO_SPACE);
    expect_script(w, RELEASE, "1 k", ":1\r\n");
    stop(&sw);
}

/* ---- scripts that run alone ------------------------------------------------------------------ */

TEST(a_long_script_holds_back_only_the_writes_to_its_keys)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask script, repeated, write;
    eval(w, &script, "redis.call('incr', KEYS[1]) " LONG INCR, "1 k");
    run_until_alone(w);
    ask(w, &write, "INCR k");
    expect_script(w, INCR, "1 other", ":1\r\n");
    CHECK(!script.is_done && !write.is_done);
    eval_as(w, &repeated, "redis.call('incr', KEYS[1]) " LONG INCR, "1 k", script.id);
    check_verdict(&script, SHARD_LOST);
    expect_answer(w, &repeated, ":2\r\n");
    await(w, &write);
    check_reply(&write, ":3\r\n");
    stop(&sw);
}

TEST(a_long_read_does_not_show_keys_of_different_moments)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask script;
    expect(w, "MSET a 1 b 1", OK);
    eval(w,
         &script,
         LONG "local a = redis.call('get', 'a') " LONG LONG "return a - redis.call('get', 'b')",
         "0");
    run_until_alone(w);
    while (container_of(w->shard->script_queue->alone.next, struct script_job, link)->key_count ==
           0) {
        tick(w);
    }
    expect(w, "MSET a 2 b 2", OK);
    expect_answer(w, &script, ":0\r\n");
    stop(&sw);
}

TEST(a_script_that_is_killed_or_out_of_time_changes_nothing)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask a;
    eval(w, &a, "redis.call('incr', KEYS[1]) while true do end", "1 k");
    run_until_alone(w);
    CHECK(!scripts_kill(&sw.scripts, false));
    fake_env_advance(&w->env, SCRIPT_KILL_AGE_MS);
    CHECK(!scripts_kill(&sw.scripts, true) && scripts_kill(&sw.scripts, false));
    expect_error(w, &a, "SCRIPT KILL");
    eval_as(w, &a, "redis.call('incr', KEYS[1]) while true do end", "1 k", a.id);
    expect_error(w, &a, "SCRIPT KILL");
    sw.scripts.time_limit_ms = 5;
    eval(w, &a, "redis.call('incr', KEYS[1]) while true do end", "1 k");
    expect_error(w, &a, "more than 5 ms");
    expect(w, "GET k", NIL);
    stop(&sw);
}

TEST(a_lost_leadership_ends_the_scripts_that_run_or_wait)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask running, waiting;
    eval(w, &running, "redis.call('incr', KEYS[1]) while true do end", "1 k");
    eval(w, &waiting, INCR, "1 k");
    run_until_alone(w);
    world_lose(w);
    check_verdict(&running, SHARD_REFUSED);
    check_verdict(&waiting, SHARD_REFUSED);
    world_win(w);
    expect(w, "INCR k", ":1\r\n");
    stop(&sw);
}

TEST(a_script_walks_pages_that_are_all_on_disk)
{
    static struct script_world sw;
    struct shard_world *w = start_missing(&sw, 1000);
    expect_script(w,
                  "for i = 1, 20 do redis.call('rpush', 'l', string.rep('x', 3000)) end",
                  "0",
                  NIL);
    world_push_out(w);
    expect_script(w,
                  "local n = 0 while redis.call('rpoplpush', 'l', 'm') do n = n + 1 end return n",
                  "0",
                  ":20\r\n");
    expect(w, "LLEN m", ":20\r\n");
    stop(&sw);
}

TEST(the_scripts_of_a_transaction_share_one_time_limit)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    struct ask a;
    struct work k;
    work_init(&k);
    for (unsigned i = 0; i < 200; i++) {
        work_add_script(&k, "for i = 1, 200000 do end " INCR, "1 k");
    }
    ask_run(w, &a, &k, (struct request_id){0});
    sw.scripts.time_limit_ms = 10;
    expect_error(w, &a, "more than 10 ms");
    expect(w, "GET k", NIL);
    stop(&sw);
}

/* ---- rows on disk ---------------------------------------------------------------------------- */

TEST(scripts_that_build_new_keys_or_declare_cold_ones_stay_in_the_batch)
{
    static const char add[] =
        "local id = redis.call('incr', KEYS[1]) return redis.call('incrby', 'job:' .. id, id)";
    static struct script_world sw;
    struct shard_world *w = start_missing(&sw, 1000);
    struct ask a[3];
    expect(w, "SET job:5 100", OK);
    world_push_out(w);
    for (unsigned round = 0; round < 2; round++) {
        uint64_t before = w->replica.index_last;
        for (unsigned i = 0; i < 3; i++) {
            eval(w, &a[i], add, "1 id");
        }
        expect_answer(w, &a[0], round == 0 ? ":1\r\n" : ":4\r\n");
        expect_answer(w, &a[1], round == 0 ? ":2\r\n" : ":105\r\n");
        expect_answer(w, &a[2], round == 0 ? ":3\r\n" : ":6\r\n");
        CHECK_EQ(w->replica.index_last, before + 1 + round); /* A wrong guess costs one entry. */
    }
    stop(&sw);
}

TEST(a_script_that_only_reads_does_not_answer_from_a_guess)
{
    static struct script_world sw;
    struct shard_world *w = start_missing(&sw, 1000);
    expect(w, "MSET 1 2 2 3 3 4 4 5 5 6", OK);
    world_push_out(w);
    uint64_t before = w->replica.index_last;
    expect_script(
        w,
        "local k = 1 while redis.call('exists', k) == 1 do k = redis.call('get', k) end return k",
        "0",
        "$1\r\n6\r\n");
    CHECK_EQ(w->replica.index_last, before);
    stop(&sw);
}

/* ---- streams --------------------------------------------------------------------------------- */

static struct shard_world *start_with_streams(struct script_world *sw)
{
    struct shard_world *w = start(sw);
    shard_raise_level(w->shard, LEVEL_STREAMS);
    world_settle(w);
    return w;
}

TEST(a_script_sees_the_trim_that_is_applied)
{
    static struct script_world sw;
    struct shard_world *w = start_with_streams(&sw);
    expect_script(w,
                  "for i = 1, 20 do "
                  "redis.call('xadd', 's', 'maxlen', '~', 9, '*', 'f', string.rep('v', 1000)) end "
                  "return redis.call('xlen', 's')",
                  "1 s",
                  ":9\r\n");
    expect(w, "XLEN s", ":9\r\n");
    stop(&sw);
}

/* Leaves the stream s after the first of the six rounds of a sweep. */
static struct shard_world *start_sweep(struct script_world *sw)
{
    struct shard_world *w = start_with_streams(sw);
    expect(w, "XGROUP CREATE s g 0 MKSTREAM", OK);
    expect_script(w,
                  "for i = 1, 6000 do redis.call('xadd', 's', '*', 'f', 'v') end "
                  "return #redis.call('xreadgroup', 'group', 'g', 'c', 'streams', 's', '>')",
                  "1 s",
                  ":1\r\n");
    expect(w, "XGROUP DELCONSUMER s g c", ":6000\r\n");
    for (unsigned i = 0; !w->shard->chores->has_swept; i++) {
        CHECK(i < TIMEOUT_MS);
        tick(w);
    }
    return w;
}

static void end_sweep(struct script_world *sw)
{
    for (unsigned i = 0; shard_page_counts(sw->w.shard).chores > 0; i++) {
        CHECK(i < TIMEOUT_MS);
        tick(&sw->w);
    }
    stop(sw);
}

TEST(a_sweep_waits_for_a_long_script)
{
    static struct script_world sw;
    struct shard_world *w = start_sweep(&sw);
    struct ask a;
    uint64_t rounds = w->shard->state.databases[0].chore_first;
    eval(w, &a, "redis.call('xadd', 's', '*', 'f', 'v') " LONG LONG "return 1", "1 s");
    expect_answer(w, &a, ":1\r\n");
    CHECK_EQ(w->shard->state.databases[0].chore_first, rounds);
    end_sweep(&sw);
}

TEST(a_sweep_waits_for_a_reservation)
{
    static struct script_world sw;
    struct shard_world *w = start_sweep(&sw);
    struct ask a;
    struct buf keys;
    uint64_t rounds = w->shard->state.databases[0].chore_first;
    buf_init(&keys, KIB);
    txn_key_append(&keys, &(struct txn_key){.key = bytes_of_text("s")});
    ask_internal(w, &a, COMMAND_ID_TXNRESERVE, buf_bytes(&keys), (struct request_id){0}, 0);
    expect_answer(w, &a, "");
    for (unsigned i = 0; i < RESERVATION_MS * 3 / 4 / SHARD_RESUME_MS; i++) {
        tick(w);
    }
    CHECK_EQ(w->shard->state.databases[0].chore_first, rounds);
    buf_deinit(&keys);
    end_sweep(&sw);
}

TEST(only_the_gateways_own_witness_of_this_term_saves_the_read_round)
{
    static struct script_world sw;
    struct shard_world *w = start(&sw);
    uint64_t term = replica_term(&w->replica);
    const struct script_witness witnesses[] = {{NODE, term}, {NODE, term + 1}, {NODE + 1, term}};
    for (size_t i = 0; i < COUNT_OF(witnesses); i++) {
        struct ask a;
        struct work k;
        struct buf argument = buf_empty(KIB);
        work_init(&k);
        work_add_script(&k, "return redis.call('exists', 'a')", "1 a");
        k.work.body = buf_bytes(&k.body);
        script_request_append(&argument,
                              &(struct script_request){.work = k.work, .witness = witnesses[i]});
        ask_internal(w, &a, COMMAND_ID_SCRIPTRUN, buf_bytes(&argument), (struct request_id){0}, 0);
        world_turn(w);
        CHECK_EQ(a.is_done, i == 0);
        expect_answer(w, &a, ":0\r\n");
        buf_deinit(&argument);
        work_deinit(&k);
    }
    stop(&sw);
}
