#include <stdio.h>

#include "base/limits.h"
#include "base/units.h"
#include "harness.h"
#include "security/acl/throttle.h"

#define INTERVAL_MS 250u
#define HOME "10.0.0.1:1"
#define RIGHT 0u
#define STALE 1u
#define REFUSED UINT32_MAX

static struct throttle *t;
static uint64_t now_us;
static unsigned fresh = STALE + 1;

static void start(void)
{
    t = throttle_create(INTERVAL_MS, &(struct digest){{1}});
    now_us = 0;
}

/* A name that begins with a question mark is unknown. */
static struct attempt *begin(const char *peer, const char *user, unsigned password)
{
    struct guess g = {peer, bytes_of_text(user), user[0] != '?', .may_wait = true};
    memcpy(g.password.bytes, &password, sizeof password);
    return attempt_create(t, &g, now_us);
}

/* Returns the delay, and hangs up. */
static uint32_t peek(const char *peer, const char *user, unsigned password)
{
    struct attempt *a = begin(peer, user, password);
    uint32_t delay_ms = a->is_refused ? REFUSED : a->delay_ms;
    attempt_destroy(a);
    return delay_ms;
}

static uint32_t log_in(unsigned password, bool is_right)
{
    struct attempt *a = begin(HOME, "ann", password);
    uint32_t delay_ms = a->delay_ms;
    now_us += (uint64_t)delay_ms * MS_US;
    attempt_settle(a, is_right, now_us);
    attempt_destroy(a);
    return delay_ms;
}

static void exhaust(const char *peer, const char *user)
{
    for (unsigned i = 0; i < LIMIT_GUESSES_AT_ONCE; i++) {
        CHECK_EQ(peek(peer, user, fresh++), 0);
    }
    for (unsigned ms = INTERVAL_MS; ms <= LIMIT_GUESS_WAIT_MS; ms += INTERVAL_MS) {
        CHECK_EQ(peek(peer, user, fresh++), ms);
    }
    CHECK_EQ(peek(peer, user, fresh++), REFUSED);
}

TEST(hanging_up_gains_no_turn_and_loses_none)
{
    start();
    exhaust(HOME, "ann");
    CHECK_EQ(peek(HOME, "ann", RIGHT), REFUSED);
    now_us += INTERVAL_MS * MS_US;
    CHECK_EQ(peek(HOME, "ann", RIGHT), LIMIT_GUESS_WAIT_MS);
    now_us += SECOND_MS * MS_US;
    CHECK_EQ(log_in(RIGHT, true), LIMIT_GUESS_WAIT_MS - SECOND_MS);
    now_us += 3600u * SECOND_MS * MS_US;
    exhaust(HOME, "ann");
    throttle_destroy(t);
}

TEST(a_stale_password_delays_only_itself)
{
    start();
    for (unsigned i = 0; i < 100; i++) {
        CHECK_EQ(log_in(STALE, false), i < LIMIT_GUESSES_AT_ONCE ? 0 : INTERVAL_MS);
    }
    for (unsigned i = 0; i < 100; i++) {
        CHECK_EQ(peek(HOME, "ann", STALE), INTERVAL_MS);
        CHECK_EQ(peek(HOME, "ann", RIGHT), 0);
    }
    throttle_destroy(t);
}

TEST(a_password_that_was_right_never_waits_until_it_is_wrong)
{
    start();
    CHECK_EQ(log_in(RIGHT, true), 0);
    exhaust(HOME, "ann");
    CHECK_EQ(log_in(RIGHT, true), 0);
    CHECK_EQ(peek(HOME, "ann", fresh++), REFUSED);
    for (unsigned i = 0; i < LIMIT_GUESSES_AT_ONCE; i++) {
        CHECK_EQ(log_in(RIGHT, false), 0);
    }
    CHECK_EQ(log_in(RIGHT, false), INTERVAL_MS);
    throttle_destroy(t);
}

TEST(a_sender_is_an_address_with_a_user)
{
    start();
    exhaust(HOME, "ann");
    exhaust(HOME, "bob");
    exhaust(HOME, "?a");
    exhaust("[::ffff:10.0.0.2]:1", "ann");
    exhaust("[2001:db8::1]:1", "ann");
    exhaust("[2001:db8::2]:1", "ann");
    CHECK_EQ(peek(HOME, "?b", fresh++), REFUSED);
    CHECK_EQ(peek("10.0.0.2:2", "ann", fresh++), REFUSED);
    CHECK_EQ(peek("[2001:db8::1]:2", "ann", fresh++), REFUSED);
    throttle_destroy(t);
}

TEST(changing_the_address_within_a_subnet_gains_little)
{
    start();
    struct attempt *a = begin("[2001:db8::1]:1", "ann", RIGHT);
    attempt_settle(a, true, now_us++);
    attempt_destroy(a);
    unsigned turns = 0;
    for (unsigned i = 0; i < 4 * LIMIT_PASSWORD_SENDERS; i++) {
        char peer[40];
        (void)snprintf(peer, sizeof peer, "[2001:db8::%x:0:0:2]:1", i);
        turns += peek(peer, "ann", fresh++) != REFUSED ? 1 : 0;
    }
    CHECK(turns < 500);
    CHECK_EQ(peek("[2001:db8::1]:1", "ann", RIGHT), 0);
    exhaust("[2001:db8:0:1::1]:1", "ann");
    throttle_destroy(t);
}

TEST(a_crowd_is_not_delayed_and_clears_no_record)
{
    start();
    exhaust(HOME, "ann");
    for (unsigned i = 0; i < 4 * LIMIT_PASSWORD_SENDERS; i++) {
        char peer[32];
        (void)snprintf(peer, sizeof peer, "10.1.%u.%u:1", i / 256, i % 256);
        CHECK_EQ(peek(peer, "ann", fresh++), 0);
    }
    CHECK_EQ(peek(HOME, "ann", fresh++), REFUSED);
    throttle_destroy(t);
}

TEST(only_so_many_wait)
{
    struct attempt *waiting[LIMIT_GUESSES_WAITING];
    start();
    for (unsigned i = 0; i < LIMIT_GUESSES_AT_ONCE; i++) {
        (void)log_in(fresh++, false);
    }
    unsigned known = fresh - 1;
    for (size_t i = 0; i < COUNT_OF(waiting); i++) {
        waiting[i] = begin(HOME, "ann", known);
        CHECK_EQ(waiting[i]->delay_ms, INTERVAL_MS);
    }
    CHECK_EQ(peek(HOME, "ann", known), 0);
    CHECK_EQ(peek(HOME, "ann", fresh++), REFUSED);
    CHECK_EQ(peek(HOME, "bob", RIGHT), 0);
    for (size_t i = 0; i < COUNT_OF(waiting); i++) {
        attempt_destroy(waiting[i]);
    }
    CHECK_EQ(peek(HOME, "ann", fresh++), INTERVAL_MS);
    throttle_destroy(t);
}
