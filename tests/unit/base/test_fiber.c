#include "base/fiber.h"
#include "harness.h"

struct counter {
    struct fiber *fiber;
    unsigned granted;
    unsigned refused;
};

static void pause_thrice(void *ctx)
{
    struct counter *c = ctx;
    for (unsigned i = 0; i < 3; i++) {
        bool goes_on = fiber_pause(c->fiber);
        c->granted += goes_on;
        c->refused += !goes_on;
    }
}

TEST(two_fibers_take_turns)
{
    struct counter c[2] = {0};
    c[0].fiber = fiber_create(pause_thrice, &c[0]);
    c[1].fiber = fiber_create(pause_thrice, &c[1]);
    for (unsigned i = 0; i < 8; i++) {
        CHECK_EQ(fiber_resume(c[i % 2].fiber), i >= 6);
        CHECK_EQ(c[i % 2].granted, i / 2);
    }
    fiber_destroy(c[0].fiber);
    fiber_destroy(c[1].fiber);
    CHECK_EQ(c[0].refused + c[1].refused, 0);
}

TEST(destroying_ends_a_paused_function_but_starts_none)
{
    struct counter c = {0};
    c.fiber = fiber_create(pause_thrice, &c);
    fiber_destroy(c.fiber);
    CHECK_EQ(c.refused, 0);
    c.fiber = fiber_create(pause_thrice, &c);
    CHECK(!fiber_resume(c.fiber));
    fiber_destroy(c.fiber);
    CHECK_EQ(c.refused, 3);
}

TEST(a_reused_stack_forgets_how_its_last_function_ended)
{
    enum {
        FIBERS = 200
    };
    for (unsigned round = 0; round < 3; round++) {
        struct counter c[FIBERS] = {0};
        for (unsigned i = 0; i < FIBERS; i++) {
            c[i].fiber = fiber_create(pause_thrice, &c[i]);
            CHECK(!fiber_resume(c[i].fiber));
        }
        for (unsigned i = 0; i < FIBERS; i++) {
            unsigned granted = i % 2 * 3;
            for (unsigned step = 0; step < granted; step++) {
                CHECK_EQ(fiber_resume(c[i].fiber), step == 2);
            }
            fiber_destroy(c[i].fiber);
            CHECK(c[i].granted == granted && c[i].refused == 3 - granted);
        }
    }
}
