/* A session needs no socket and no parser: here its front is a buffer. */
#include "fake_txn.h"
#include "gateway/router/router_world.h"
#include "gateway/session/session.h"

static struct world below;
static struct txn_manager txn;
static struct server server;
static struct session session;
static struct buf events; /* Each event of the front ends with a bar. */

static void on_reply(struct session *s, struct session_request *r)
{
    (void)s;
    buf_append_bytes(&events, buf_bytes(&r->reply));
    buf_append_text(&events, "|");
}

static void count_memory(struct session *s)
{
    session_count_memory(s, 0);
}

static void on_close(struct session *s)
{
    (void)s;
    buf_append_text(&events, "closed|");
}

static const struct session_front front = {
    .reply = on_reply,
    .answered = count_memory,
    .measure = count_memory,
    .close = on_close,
    .destroy = session_deinit,
};

static void start(void)
{
    struct server_options options = {.txn = &txn};
    struct command_server facts = {0};
    world_start(&below);
    fake_txn_start(&txn);
    buf_init(&events, KIB);
    server_init(&server, &below.env.base, below.router, &below.stats, &options, &facts);
    server.front = &front;
    session = (struct session){0};
    session_init(&session, &server, "client:1", "node:1");
}

static void stop(void)
{
    if (!session.is_released) {
        session_close(&session);
        session_release(&session);
    }
    CHECK_EQ(server.session_count, 0u);
    CHECK_EQ(server.memory, 0u);
    server_deinit(&server);
    buf_deinit(&events);
    fake_txn_stop(&txn);
    world_stop(&below);
}

static bool offer(const char *words)
{
    struct bytes args[4];
    size_t count = 0;
    while (*words != '\0') {
        size_t size = strcspn(words, " ");
        args[count++] = bytes_of(words, size);
        words += size + strspn(words + size, " ");
    }
    session.taken_us = below.env.now_us;
    return session_is_ready(&session) && session_take_turn(&session) &&
           session_run(&session, args, count, 0);
}

static bool has_got(const char *wanted)
{
    bool is_equal = bytes_equal_text(buf_bytes(&events), wanted);
    buf_clear(&events, KIB);
    return is_equal;
}

static void answer_the_write(void)
{
    turn(&below);
    CHECK_EVENTS(&below, "here g1 set b 1 #1/0\n");
    answer_here(&below, 1, SHARD_DONE, "+OK\r\n");
    turn(&below);
}

TEST(each_command_has_one_reply_in_order)
{
    start();
    CHECK(offer("SET b 1") && offer("CLIENT REPLY SKIP") && offer("PING") && offer("PING"));
    session_answer_last(&session, bytes_of_text("-BYE\r\n"), false);
    CHECK(has_got("") && !session_is_ready(&session));
    answer_the_write();
    CHECK(has_got("+OK\r\n|||+PONG\r\n|-BYE\r\n|"));
    stop();
}

TEST(a_wait_ends_only_by_its_own_cause)
{
    start();
    CHECK(offer("CLIENT PAUSE 100") && has_got("+OK\r\n|"));
    list_remove(&session.dirty_link);
    CHECK(!offer("PING") && session.wait.cause == AWAIT_PAUSE);
    CHECK(session_is_waiting(&session) && !session_is_blocked(&session));
    for (enum await cause = AWAIT_TURN; cause < AWAIT_COUNT; cause++) {
        if (cause != AWAIT_PAUSE) {
            session_wait_resume(&session, cause);
        }
    }
    session_wake(&session);
    CHECK(!session_is_ready(&session) && list_is_empty(&server.dirty));
    fake_env_advance(&below.env, 100);
    CHECK(!list_is_empty(&server.dirty));
    CHECK(offer("PING") && has_got("+PONG\r\n|"));
    stop();
}

TEST(an_interrupted_wait_leaves_no_timer)
{
    start();
    session.client.sleep_us = 1000;
    CHECK(offer("PING") && has_got("") && session.wait.cause == AWAIT_SLEEP);
    session_interrupt(&session, NULL);
    CHECK(has_got("+PONG\r\n|") && session_is_ready(&session));
    CHECK_EQ(timers_next_due_us(&below.env.timers), UINT64_MAX);
    stop();
}

TEST(a_released_session_lasts_until_its_last_request)
{
    start();
    CHECK(offer("SET b 1"));
    turn(&below);
    session_close(&session);
    session_release(&session);
    CHECK_EQ(server.session_count, 1u);
    answer_the_write();
    CHECK(has_got("closed||"));
    stop();
}

static bool had_users;

static void sleep_and_read_users(struct routine *routine)
{
    CHECK(!routine_sleep(routine, 1000));
    had_users = users_default(&server.acl.users) != NULL;
}

TEST(routines_end_before_the_users_are_freed)
{
    start();
    struct routines routines = {&below.env.base, .router = below.router};
    routines_init(&routines, NULL);
    server.options.routines = &routines;
    (void)routine_start(&routines, sleep_and_read_users, 0);
    fake_env_advance(&below.env, 1);
    routines_stop(&routines);
    stop();
    routines_deinit(&routines);
    CHECK(had_users);
}
