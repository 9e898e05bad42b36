/* Tests the steps of ACQUIRE and ACQUIREALL with scripted answers. */
#include "locker_world.h"

/* The claim with number n gets the token 10 n. */
#define GONE                                                                                       \
    {                                                                                              \
        0                                                                                          \
    }
#define WAITER(n)                                                                                  \
    {                                                                                              \
        .number = (n)                                                                              \
    }
#define GRANTED(n)                                                                                 \
    {                                                                                              \
        .number = (n), .token = UINT64_C(10) * (n)                                                 \
    }
#define HELD_BEFORE(n)                                                                             \
    {                                                                                              \
        .number = (n), .token = UINT64_C(10) * (n), .flags = LOCK_STUB_WAS_HELD                    \
    }
#define FINAL(n)                                                                                   \
    {                                                                                              \
        (n), .token = UINT64_C(10) * (n), .left_ms = TTL_MS, .flags = LOCK_STUB_IS_FINAL           \
    }

#define GRANT(token, waited_ms) "*3\r\n$2\r\n" #token "\r\n:9000\r\n:" #waited_ms "\r\n"
#define UNSURE                                                                                     \
    "-UNKNOWNRESULT the owner may or may not have got the lock; ask again, or let its lease "      \
    "end\r\n"

static void tick(void)
{
    fake_env_advance(&w.env, LOCKER_TICK_MS);
}

static void notice(void)
{
    w.waiter->noticed(w.waiter);
}

/* Starts a wait for "b", which has the place 1. */
static void start_waiting(uint32_t wait_ms)
{
    CHECK_EQ(start_acquire("b", "me", wait_ms), LOCKER_IN_STEPS);
    ANSWER(WAITER(1));
    CHECK_ASKED("acquire@1 b wait;");
    CHECK(w.awaited == 1 && w.timeout_ms == wait_ms + 1);
}

static void time_out(void)
{
    fake_env_advance(&w.env, w.timeout_ms);
    w.waiter->timed_out(w.waiter);
}

/* Starts ACQUIREALL for "b" and "a", and leaves the ACQUIRE in group 2 unanswered. */
static void start_two(uint32_t wait_ms)
{
    CHECK_EQ(start_acquire("ab", "me", wait_ms), LOCKER_IN_STEPS);
    CHECK(w.calls[0].route->pipeline == &w.pipeline);
    ANSWER(GRANTED(1));
    CHECK(w.calls[0].route->pipeline != &w.pipeline);
    CHECK_ASKED(wait_ms > 0 ? "acquire@1 b wait part;acquire@2 a wait part;"
                            : "acquire@1 b part;acquire@2 a part;");
}

/* ---- one name -------------------------------------------------------------------------------- */

TEST(a_try_takes_one_step)
{
    static const char *const cases[][2] = {
        {HELD, NIL},
        {DOWN, DOWN},
        {UNKNOWN, UNKNOWN},
        {"-ERR no\r\n", "-ERR no\r\n"},
        {"", ""}, /* The pipeline was dropped. */
        {":5\r\n", STRANGE},
        {"$3\r\nabc\r\n", STRANGE},
    };
    CHECK_EQ(start_acquire("b", "me", 0), LOCKER_IN_ORDER);
    CHECK_ASKED("acquire@1 b;");
    fake_env_advance(&w.env, 70);
    ANSWER(FINAL(1));
    FINISH(GRANT(10, 0));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        (void)start_acquire("b", "me", 0);
        CHECK_ASKED("acquire@1 b;");
        answer(cases[i][0]);
        FINISH(cases[i][1]);
    }
}

TEST(a_lease_counts_from_the_look_that_picks_it_up)
{
    start_waiting(5000);
    tick();
    CHECK_ASKED("look@1 1 pick;");
    fake_env_advance(&w.env, 20);
    notice(); /* The answer that is on its way may be older than this. */
    CHECK_ASKED("");
    ANSWER(WAITER(1));
    CHECK_ASKED("look@1 1 pick;");
    fake_env_advance(&w.env, 300);
    ANSWER(FINAL(1));
    FINISH(GRANT(10, 1020));
}

TEST(a_wait_ends_as_its_cancel_says)
{
    start_waiting(500);
    time_out();
    CHECK_ASKED("cancel@1 1;");
    ANSWER(GONE);
    FINISH(NIL);

    start_waiting(500);
    time_out();
    ANSWER(GRANTED(1));
    ANSWER(FINAL(1));
    CHECK_ASKED("cancel@1 1;look@1 1 pick;");
    FINISH(GRANT(10, 501));

    start_waiting(500);
    time_out();
    answer(DOWN);
    CHECK(w.is_done);
    answer(DOWN);
    CHECK_ASKED("cancel@1 1;abandon@1 1;");
    FINISH(UNSURE);
}

TEST(a_wait_outlasts_a_group_without_a_leader)
{
    (void)start_acquire("b", "me", 3500);
    answer(UNKNOWN);
    CHECK_ASKED("acquire@1 b wait;");
    tick();
    ANSWER(WAITER(1));
    answer("-TRYAGAIN later\r\n");
    CHECK_ASKED("acquire@1 b wait;look@1 1 pick;");
    tick();
    tick();
    CHECK_ASKED("look@1 1 pick;");
    fake_env_advance(&w.env, 500);
    answer(DOWN);
    ANSWER(GONE);
    CHECK_ASKED("cancel@1 1;");
    FINISH(NIL);
}

TEST(a_refusal_after_an_unknown_result_is_unsure)
{
    (void)start_acquire("b", "me", 500);
    answer(UNKNOWN);
    tick();
    answer(DOWN);
    CHECK_ASKED("acquire@1 b wait;acquire@1 b;");
    FINISH(UNSURE);
}

TEST(a_lapsed_place_is_taken_anew)
{
    start_waiting(5000);
    notice();
    ANSWER(GONE);
    ANSWER(WAITER(2));
    CHECK_ASKED("look@1 1 pick;acquire@1 b wait;");
    CHECK_EQ(w.awaited, 2);
    notice();
    answer("-NOSPACE full\r\n");
    answer(OK);
    CHECK_ASKED("look@1 2 pick;abandon@1 2;");
    FINISH("-NOSPACE full\r\n");
}

TEST(too_many_waits)
{
    (void)start_acquire("b", "me", 5000);
    w.are_waits_full = true;
    ANSWER(WAITER(1));
    answer(OK);
    CHECK_ASKED("acquire@1 b wait;abandon@1 1;");
    FINISH("-ERR the clients of a node may have at most 131072 waits for every 10000 of "
           "maxclients\r\n");
}

/* ---- interrupts ------------------------------------------------------------------------------ */

TEST(an_interrupt_gives_back_what_it_has_got)
{
    start_waiting(5000);
    locker_interrupt(&w.request, "UNBLOCKED by a test");
    locker_interrupt(&w.request, NULL);
    tick();
    CHECK_ASKED("abandon@1 1;");
    answer(OK);
    FINISH("-UNBLOCKED by a test\r\n");

    start_waiting(5000);
    notice();
    locker_interrupt(&w.request, NULL);
    ANSWER(FINAL(1));
    answer(DOWN);
    CHECK_ASKED("look@1 1 pick;abandon@1 1;");
    FINISH(UNSURE);

    (void)start_acquire("b", "me", 5000);
    locker_interrupt(&w.request, NULL);
    ANSWER(FINAL(1));
    answer(OK);
    CHECK_ASKED("acquire@1 b wait;abandon@1 1;");
    FINISH(NIL);
}

TEST(an_interrupt_never_answers_from_inside)
{
    (void)start_acquire("b", "me", 5000);
    answer(DOWN);
    CHECK_ASKED("acquire@1 b wait;");
    locker_interrupt(&w.request, NULL);
    CHECK(!w.is_done);
    tick();
    FINISH(NIL);
}

TEST(a_stopped_locker_frees_its_operations)
{
    start_waiting(5000);
    locker_stop(w.locker);
    tick();
    CHECK_ASKED("");
    world_free();
    CHECK(!w.is_done);
}

/* ---- several names --------------------------------------------------------------------------- */

TEST(names_are_claimed_in_order_and_answered_as_given)
{
    CHECK_EQ(start_acquire("bab", "me", 0), LOCKER_REFUSED);
    w.is_done = true;
    FINISH("-ERR a name is given twice\r\n");

    (void)start_acquire("afcb", "me", 5000);
    ANSWER(GRANTED(1), WAITER(2));
    notice();
    ANSWER(GRANTED(1), GRANTED(2));
    ANSWER(GRANTED(3));
    ANSWER(GRANTED(4));
    CHECK_ASKED("acquire@1 b c f wait part;look@1 1 2;acquire@1 f wait part;acquire@2 a wait part;"
                "look@1 1 2 3 pick;look@2 4 pick;");
    ANSWER(FINAL(1), FINAL(2), FINAL(3));
    ANSWER(FINAL(4));
    FINISH("*4\r\n" GRANT(40, 0) GRANT(30, 0) GRANT(20, 0) GRANT(10, 0));
}

TEST(a_failure_keeps_what_the_owner_held_before)
{
    (void)start_acquire("abc", "me", 5000);
    ANSWER(HELD_BEFORE(1), GRANTED(2));
    ANSWER(WAITER(3));
    notice();
    ANSWER(GRANTED(1), GRANTED(2));
    ANSWER(WAITER(3));
    buf_clear(&w.asked, 0);
    locker_interrupt(&w.request, NULL);
    CHECK_ASKED("abandon@1 2;abandon@2 3;");
    answer(OK);
    answer(OK);
    FINISH(NIL);
}

TEST(nil_comes_only_when_all_is_given_back)
{
    static const char *const cases[][3] = {
        {HELD, OK, NIL},
        {HELD, DOWN, UNSURE},
        {DOWN, OK, DOWN},
        {UNKNOWN, OK, UNKNOWN},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start_two(0);
        answer(cases[i][0]);
        CHECK_ASKED("abandon@1 1;");
        answer(cases[i][1]);
        FINISH(cases[i][2]);
    }
}

TEST(a_lapse_gives_up_the_later_names)
{
    start_two(0);
    for (unsigned round = 0; round < 2; round++) {
        ANSWER(GRANTED(2));
        ANSWER(GONE);
        ANSWER(FINAL(2));
        CHECK_ASKED("look@1 1 pick;look@2 2 pick;abandon@2 2;");
        answer(OK);
        if (round == 0) {
            ANSWER(GRANTED(1));
            CHECK_ASKED("acquire@1 b part;acquire@2 a part;");
        }
    }
    FINISH(NIL);
}

/* The reply has one waited_ms, so a grant that an earlier step picked up would end too early. */
TEST(all_grants_are_picked_up_in_the_same_step)
{
    start_two(60000);
    ANSWER(GRANTED(2));
    ANSWER(FINAL(1));
    answer(DOWN);
    tick();
    answer(DOWN);
    ANSWER(FINAL(2));
    buf_clear(&w.asked, 0);
    tick();
    CHECK_ASKED("look@1 1 pick;look@2 2 pick;");
    ANSWER(FINAL(1));
    ANSWER(FINAL(2));
    FINISH("*2\r\n" GRANT(20, 2000) GRANT(10, 2000));
}

/* ---- sessions -------------------------------------------------------------------------------- */

TEST(a_session_joins_a_group_before_it_has_claims_there)
{
    CHECK_EQ(start_acquire("b", SESSION, 0), LOCKER_IN_ORDER);
    CHECK_ASKED("acquire@1 b home;");
    answer(NO_SESSION);
    FINISH(NO_SESSION);

    CHECK_EQ(start_acquire("a", SESSION, 0), LOCKER_IN_STEPS);
    answer(":7\r\n");
    CHECK_EQ(w.calls[0].request.items.data[28], 2); /* the group in the stub */
    answer(OK);
    ANSWER(FINAL(1));
    CHECK_ASKED("acquire@2 a;join@1 7;acquire@2 a #7;");
    FINISH(GRANT(10, 0));
}

TEST(a_join_that_failed_is_not_claimed)
{
    (void)start_acquire("a", SESSION, 5000);
    answer(":7\r\n");
    answer(UNKNOWN);
    tick();
    answer(":7\r\n");
    answer(NO_SESSION);
    CHECK_ASKED("acquire@2 a wait;join@1 7;acquire@2 a wait;join@1 7;");
    FINISH(NO_SESSION);
}
