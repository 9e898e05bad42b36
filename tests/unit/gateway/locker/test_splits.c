/* Tests operations while groups split. The slots of f, b and c are 3168, 3300 and 7365. */
#include "locker_world.h"

#define C_MOVES 7168u
#define GRANT(n)                                                                                   \
    {                                                                                              \
        .number = (n), .token = (n), .left_ms = 5, .flags = LOCK_STUB_IS_FINAL                     \
    }
#define GRANTED(n) "*3\r\n$1\r\n" #n "\r\n:5\r\n:0\r\n"

static void split(uint32_t border)
{
    (void)slot_table_split(&w.slots, 1, border);
    locker_group_split(w.locker);
}

static void answer_moved(void)
{
    w.calls[0].route->outcome = ROUTER_MOVED;
    end_call();
}

static void reach_barrier(enum router_outcome outcome)
{
    struct router_request *barrier = w.barrier;
    CHECK(barrier != NULL && w.call_count == 0);
    barrier->outcome = outcome;
    w.barrier = outcome == ROUTER_DONE ? barrier : NULL;
    barrier->done(barrier);
}

static void start_moved_release(void)
{
    struct bytes name = TEXT("c");
    (void)start((struct lock_order){{LOCK_RELEASE, .number = 4}, &name, .name_count = 1});
    split(C_MOVES);
    answer_moved();
    CHECK_ASKED("release@1 c #4;");
}

TEST(a_single_request_follows_its_name)
{
    start_moved_release();
    reach_barrier(ROUTER_DONE);
    CHECK_ASKED("release@3 c #4;");
    answer(":1\r\n");
    FINISH(":1\r\n");
    start_moved_release();
    reach_barrier(ROUTER_REFUSED);
    FINISH("");
}

TEST(one_step_that_becomes_several_is_not_overtaken)
{
    CHECK_EQ(start_acquire("cf", "me", 0), LOCKER_IN_ORDER);
    split(C_MOVES);
    answer_moved();
    reach_barrier(ROUTER_DONE);
    ANSWER({.number = 1, .token = 1});
    ANSWER({.number = 2, .token = 2});
    CHECK_ASKED("acquire@1 c f;acquire@1 f part;acquire@3 c part;look@1 1 pick;look@3 2 pick;");
    ANSWER(GRANT(1));
    ANSWER(GRANT(2));
    FINISH("*2\r\n" GRANTED(2) GRANTED(1));
}

TEST(a_waiter_keeps_its_claim)
{
    (void)start_acquire("c", "me", 60000);
    ANSWER({.number = 1});
    split(C_MOVES);
    CHECK(w.waiter == NULL);
    ANSWER({.number = 1});
    w.waiter->noticed(w.waiter);
    ANSWER(GRANT(1));
    CHECK_ASKED("acquire@1 c wait;look@3 1 pick;look@3 1 pick;");
    FINISH(GRANTED(1));
}

TEST(claims_that_now_come_too_early_are_given_back)
{
    (void)start_acquire("bcf", "me", 60000);
    ANSWER({.number = 1, .token = 1}, {.number = 2, .token = 2}, {.number = 3});
    split(C_MOVES);
    CHECK_ASKED("acquire@1 b c f wait;abandon@3 2;abandon@1 3;");
    split(BAND_SLOTS);
    answer(OK);
    answer_moved();
    CHECK_ASKED("abandon@3 2;abandon@4 3;");
    answer(OK);
    answer(OK);
    answer(OK);
    CHECK_ASKED("abandon@4 1;acquire@3 c wait part;");
    world_free();
}

static void start_keepalive_with_an_unknown_group(void)
{
    (void)start((struct lock_order){.request = {LOCK_KEEPALIVE, .owner = TEXT(SESSION)}});
    ANSWER({.left_ms = 6000}, {.number = 7, .group = 2});
    answer_moved();
    ANSWER({.left_ms = 6000}, {.number = 7, .group = 3});
    CHECK_ASKED("keepalive@1;keepalive@2 #7;keepalive@2 #7;");
    CHECK(!w.is_done);
}

TEST(a_keepalive_follows_all_lists)
{
    start_keepalive_with_an_unknown_group();
    split(C_MOVES);
    CHECK_ASKED("keepalive@3 #7;");
    answer(NO_SESSION);
    FINISH(NO_SESSION);
    start_keepalive_with_an_unknown_group();
    for (unsigned i = 0; i < 5; i++) {
        fake_env_advance(&w.env, LOCKER_TICK_MS);
    }
    FINISH("-CLUSTERDOWN the session is in a group that is unknown here\r\n");
}

TEST(lists_that_never_end)
{
    (void)start((struct lock_order){.request = {LOCK_KEEPALIVE, .owner = TEXT(SESSION)}});
    for (unsigned i = 0; i < 2 + 2 * LIMIT_GROUPS; i++) {
        ANSWER({.left_ms = 6000}, {.number = 7, .group = 2});
    }
    buf_clear(&w.asked, 0);
    FINISH(STRANGE);
}
