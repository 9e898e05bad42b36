/* Tests scripts that wait at their gateway. The keys b, c, d and e lie in the groups 1 to 4. */
#include "gateway/txn/internal.h"
#include "shard/txn/reservations.h"
#include "whole_session.h"

static struct world world;
static struct session session;
static struct session other;
static struct scripts scripts;
static size_t first_message; /* of the last script */

static void step(void)
{
    scripts_end_turn(&scripts);
    if (first_away(&world) != NULL) {
        deliver(first_away(&world));
    } else {
        world_pass(&world, 1);
    }
    fake_env_forget(&world.env);
}

/* This gives up before a reservation would lapse. */
static const char *await(void)
{
    uint64_t end_us = env_now_us(&world.env.base) + (uint64_t)(RESERVATION_MS - 1) * MS_US;
    while (!session_is_idle(&session) || first_away(&world) != NULL) {
        CHECK(env_now_us(&world.env.base) < end_us);
        step();
    }
    return session_answers(&session);
}

static const char *say(const char *text)
{
    session_say(&session, text);
    return await();
}

/* Another client's command overtakes all messages that are under way. */
static void overtake(const char *text)
{
    session_say(&other, text);
    deliver(world.messages[world.message_count - 1]);
    CHECK(session_is_idle(&other));
}

/* Starts a script that declares b and c, and has the arguments x, y and z. */
static void eval(const char *text)
{
    char digest[SANDBOX_DIGEST_BYTES];
    char line[] = "EVAL text 2 b c x y z";
    struct bytes args[WORDS_MAX];
    size_t count = split_words(line, args);
    struct buf program;
    buf_init(&program, KIB);
    args[1] = bytes_of_text(text);
    sandbox_digest(args[1], digest);
    script_program_append(&program,
                          &(struct sandbox_program){.digest = bytes_of(digest, sizeof digest)},
                          0);
    args[count++] = buf_bytes(&program);
    buf_clear(&session.answers, SIZE_MAX);
    buf_clear(&session.reply, SIZE_MAX);
    first_message = world.message_count;
    session_single(&session, args, count);
    pump(&world);
    buf_deinit(&program);
}

static bool is_a(const struct message *m, enum command_id id)
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(buf_bytes(&m->bytes), &reader);
    return entry_next(&reader, &c) == STATUS_OK && c.id == id;
}

static unsigned sent(enum command_id id)
{
    unsigned count = 0;
    for (size_t i = first_message; i < world.message_count; i++) {
        count += is_a(world.messages[i], id) ? 1 : 0;
    }
    return count;
}

static void step_until(enum command_id id, unsigned count)
{
    while (sent(id) < count) {
        CHECK(!session_is_idle(&session));
        step();
    }
}

static uint64_t runs(void)
{
    return session_manager(&session)->runs;
}

static void start(void)
{
    static const uint32_t level = LEVEL_TERM_FLOOR - 1;
    world_start(&world, false);
    scripts_init(&scripts, &world.env.base, TIMEOUT_MS);
    session_init(&session, &world, "s", 1);
    session_init(&other, &world, "o", 2);
    session_manager(&session)->options.scripts = &scripts;
    session_manager(&session)->options.level = &level;
}

static void finish(void)
{
    world_stop(&world);
    scripts_deinit(&scripts);
    session_deinit(&session);
    session_deinit(&other);
}

TEST(a_chain_of_keys_takes_one_run_and_one_fetch_for_each)
{
    start();
    (void)say("SET b d;SET d e;SET e end");
    eval("return redis.call('get', redis.call('get', redis.call('get', 'b')))");
    CHECK_TEXT(await(), "end");
    CHECK_EQ(runs(), 1);
    CHECK_EQ(sent(COMMAND_ID_ROWS), 4);
    CHECK_EQ(sent(COMMAND_ID_VERSIONS), 3);
    finish();
}

TEST(a_series_takes_few_fetches)
{
    start();
    eval("for i = 1, 500 do redis.call('get', '{d}' .. i) end return 1");
    CHECK_TEXT(await(), "1");
    CHECK_EQ(sent(COMMAND_ID_ROWS), 2 + 5);
    eval("for _, word in ipairs(ARGV) do redis.call('get', '{d}' .. word) end return 1");
    CHECK_TEXT(await(), "1");
    CHECK_EQ(sent(COMMAND_ID_ROWS), 2 + 2);
    eval("return redis.call('exists', 'd', 'h', 'l')");
    CHECK_TEXT(await(), "0");
    CHECK_EQ(sent(COMMAND_ID_ROWS), 2 + 1);
    CHECK_EQ(runs(), 3);
    finish();
}

TEST(keys_that_nobody_foresees_are_found_by_one_guess)
{
    start();
    eval("for i = 1, 200 do redis.call('incr', '{d}' .. redis.sha1hex(i)) end return 1");
    CHECK_TEXT(await(), "1");
    CHECK_EQ(runs(), 2);
    CHECK(sent(COMMAND_ID_ROWS) < 20);
    finish();
}

TEST(only_used_keys_are_compared)
{
    const char *text = "for i = 0, 2 do redis.call('incr', '{d}' .. i) end "
                       "return redis.call('get', '{d}3')";
    start();
    eval(text);
    step_until(COMMAND_ID_TXNPREPARE, 1);
    overtake("SET {d}4 spare");
    overtake("SET b declared");
    CHECK_TEXT(await(), "nil");
    CHECK_EQ(sent(COMMAND_ID_TXNPREPARE), 1);
    eval(text);
    step_until(COMMAND_ID_TXNPREPARE, 1);
    overtake("SET {d}3 predicted");
    CHECK_TEXT(await(), "predicted");
    CHECK_TEXT(say("GET {d}1"), "2");
    finish();
}

TEST(rows_of_two_moments_are_not_shown)
{
    start();
    eval("return redis.call('exists', 'b') .. redis.call('exists', 'd')");
    step_until(COMMAND_ID_ROWS, 3);
    overtake("SET b first");
    overtake("SET d second");
    CHECK_TEXT(await(), "11");
    finish();
}

TEST(a_loop_on_rows_of_two_moments_is_no_error)
{
    start();
    scripts.time_limit_ms = 3;
    eval("while redis.call('exists', 'b') < redis.call('exists', 'd') do end return 1");
    step_until(COMMAND_ID_ROWS, 3);
    overtake("SET b first");
    overtake("SET d second");
    CHECK_TEXT(await(), "1");
    eval("while redis.call('del', 'd') do end");
    CHECK(strstr(await(), "ran for more than 3 ms") != NULL);
    CHECK_TEXT(say("GET d"), "second");
    finish();
}

TEST(a_failed_prediction_does_not_fail_the_script)
{
    start();
    eval("redis.call('get', '{d}x') return redis.call('incr', '{d}y')");
    step_until(COMMAND_ID_ROWS, 4);
    tell(first_away(&world), ROUTER_REFUSED, bytes_of_text("-CLUSTERDOWN a key stays locked\r\n"));
    CHECK_TEXT(await(), "1");
    finish();
}

/* The second attempt has reserved b and c, leaves c unused, and finds d changed beneath it. */
TEST(reservations_end_although_the_run_does_not)
{
    start();
    (void)say("SETRANGE d 2000000 old");
    eval("if redis.call('incr', 'b') == 1 then return redis.call('get', 'c') end "
         "return redis.call('getrange', 'd', -3, -1)");
    step_until(COMMAND_ID_TXNPREPARE, 1);
    overtake("SET b 1");
    step_until(COMMAND_ID_ROWS, 6);
    overtake("SETRANGE d 2000000 new");
    CHECK_TEXT(await(), "new");
    CHECK_EQ(runs(), 3);
    CHECK_TEXT(say("INCR b;INCR c"), "3 1");
    finish();
}

/* No key has changed, so all groups say yes to the vote that ends the reservations. */
TEST(a_run_that_has_lost_an_answer_is_repeated)
{
    start();
    eval("return redis.call('incr', 'b') > 1 and redis.call('incr', 'd')");
    step_until(COMMAND_ID_TXNPREPARE, 1);
    overtake("SET b 1");
    step_until(COMMAND_ID_ROWS, 4);
    first_away(&world)->is_answer_lost = true;
    CHECK_TEXT(await(), "1");
    CHECK_TEXT(say("GET b;GET d"), "2 1");
    finish();
}

TEST(a_vote_that_only_ends_reservations_has_no_unknown_result)
{
    start();
    eval("return redis.call('incr', 'b') > 1 and redis.call('incr', 'd')");
    step_until(COMMAND_ID_TXNPREPARE, 1);
    overtake("SET b 1");
    step_until(COMMAND_ID_ROWS, 4);
    first_away(&world)->is_answer_lost = true;
    step_until(COMMAND_ID_TXNPREPARE, 2);
    world_pass(&world, TIMEOUT_MS + TXN_GRACE_MS);
    CHECK(strstr(await(), "TRYAGAIN") != NULL);
    CHECK_TEXT(say("GET b;GET d"), "1 nil");
    finish();
}

TEST(a_kill_is_not_lost_when_the_fetch_meets_a_conflict)
{
    start();
    eval("return redis.call('incr', 'd')");
    step_until(COMMAND_ID_ROWS, 3);
    world_pass(&world, SCRIPT_KILL_AGE_MS);
    CHECK(scripts_kill(&scripts, false));
    first_away(&world)->is_answer_lost = true;
    CHECK(strstr(await(), "Script killed") != NULL);
    CHECK_TEXT(say("GET d"), "nil");
    finish();
}

TEST(moving_pages_delay_only_a_script_that_uses_their_key)
{
    start();
    (void)say("SETRANGE f 2000000 x;RENAME f b");
    eval("return redis.call('incr', 'c')");
    CHECK_TEXT(await(), "1");
    CHECK_EQ(runs(), 1);
    eval("return redis.call('incrby', 'c', redis.call('strlen', 'b'))");
    step_until(COMMAND_ID_ROWS, 3);
    CHECK_EQ(sent(COMMAND_ID_TXNPREPARE), 0);
    finish();
}

TEST(a_gateway_may_stop_while_a_script_waits)
{
    start();
    eval("return redis.call('incr', 'd')");
    step_until(COMMAND_ID_ROWS, 3);
    finish();
}

/* The baselines cover only the first rows, so the groups' word for those is not enough. */
TEST(unchanged_rows_are_validated_only_after_a_further_fetch)
{
    for (unsigned fetches = 0; fetches < 2; fetches++) {
        start();
        eval(fetches ? "return redis.call('EXISTS', 'b', 'c', 'd')"
                     : "return redis.call('EXISTS', 'b', 'c')");
        step_until(COMMAND_ID_ROWS, 2);
        for (size_t i = first_message; i < world.message_count; i++) {
            world.messages[i]->request->is_unchanged = world.messages[i]->request->has_baseline;
        }
        (void)await();
        CHECK_EQ(sent(COMMAND_ID_VERSIONS), fetches ? 3u : 0u);
        finish();
    }
}
