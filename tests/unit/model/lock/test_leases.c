/* Tests the leader's deadlines: no lease may end before the time that its owner was told. */
#include "lock_world.h"

static int64_t extend(struct lock_world *w, const char *owner, uint64_t token, uint32_t ttl_ms)
{
    struct lock_request r = {LOCK_EXTEND, .ttl_ms = ttl_ms, .number = token, .owner = TEXT(owner)};
    struct bytes reply = run_named(w, "a", r);
    return w->reading == LOCK_IS_ANSWERED ? value_of(reply).integer : -1;
}

/* Checks that the lock has holders for exactly this long. */
static void check_lasts(struct lock_world *w, const char *name, uint64_t ms)
{
    pass(w, ms - 1);
    CHECK(holders_of(w, name).value.size > 0);
    pass(w, 1);
    CHECK_EQ(holders_of(w, name).value.size, 0);
}

/* ---- renewing -------------------------------------------------------------------------------- */

TEST(a_holder_is_warned_once_for_each_renewal)
{
    struct lock_world w;
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    uint64_t row_writes = w.row_writes;
    pass(&w, 5999);
    CHECK_TOLD(&w, "a granted me;");
    pass(&w, 1);
    pass(&w, 1000);
    CHECK_TOLD(&w, "a danger me;");
    CHECK_EQ(extend(&w, "you", token, 0), 0);
    CHECK_EQ(extend(&w, "me", token + 1, 0), 0);
    CHECK_EQ(extend(&w, "me", token, 0), TTL_MS);
    CHECK_EQ(extend(&w, "me", token, 10), TTL_MS);
    CHECK_EQ(w.row_writes, row_writes);
    check_lasts(&w, "a", TTL_MS);
    CHECK_TOLD(&w, "a danger me;a lost me;");
    CHECK_EQ(extend(&w, "me", token, 0), 0);
    CHECK_EQ(lock_table_next_due(w.table), UINT64_MAX);
    world_stop(&w);
}

TEST(a_longer_ttl_is_logged_before_it_is_promised)
{
    struct lock_world w;
    struct lock_request shorter = wish("me", 0);
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    CHECK_EQ(extend(&w, "me", token, 20000), -1);
    CHECK_EQ(w.reading, LOCK_NEEDS_LENGTH);
    (void)run_stub(&w, w.needed, (struct lock_request){LOCK_LENGTHEN, .ttl_ms = 20000});
    (void)run_stub(&w, w.needed, (struct lock_request){LOCK_LENGTHEN, .ttl_ms = 10000});
    CHECK_EQ(extend(&w, "me", token, 20000), 20000);
    shorter.ttl_ms = 5;
    (void)take_as(&w, "a", shorter);
    world_reload(&w);
    world_lead(&w);
    check_lasts(&w, "a", 20000);
    world_stop(&w);
}

/* The next leader gives only the TTL, so no answer may promise more (LOCK-5). */
TEST(no_promise_exceeds_the_ttl)
{
    struct lock_world w;
    struct lock_request r = wish("me", 0);
    r.ttl_ms = 100;
    world_start(&w);
    uint64_t token = take_as(&w, "a", r).token;
    r.flags = LOCK_IS_PART; /* The claim now lasts as long as a place in a queue. */
    (void)take_as(&w, "a", r);
    CHECK_EQ(extend(&w, "me", token, 0), 100);
    pass(&w, 20000);
    (void)of_session(&w, LOCK_OPEN, 0);
    struct lock_stub claim = take(&w, "b", SESSION, LOCK_IS_PART);
    w.clock_us -= 10000 * MS_US; /* The shard takes a stall off the clock after it has ended. */
    CHECK_EQ(stub_at(of_session(&w, LOCK_KEEPALIVE, 0), 0).left_ms, SESSION_TTL_MS);
    CHECK_EQ(look(&w, claim, LOCK_PICKS_UP).left_ms, SESSION_TTL_MS);
    world_stop(&w);
}

TEST(one_keepalive_keeps_all_locks_of_a_session)
{
    struct lock_world w;
    world_start(&w);
    (void)of_session(&w, LOCK_OPEN, 0);
    uint64_t token = take(&w, "ab", SESSION, 0).token;
    pass(&w, 3000);
    CHECK_EQ(stub_at(of_session(&w, LOCK_KEEPALIVE, 0), 0).left_ms, SESSION_TTL_MS);
    pass(&w, 3999);
    CHECK_EQ(extend(&w, SESSION, token, 99000), SESSION_TTL_MS);
    check_lasts(&w, "b", SESSION_TTL_MS);
    CHECK_TOLD(&w, "a granted S;b granted S;a danger S;b danger S;a lost S;b lost S;");
    CHECK_EQ(lock_table_rows(w.table), 0);
    world_stop(&w);
}

/* ---- places and provisional grants ----------------------------------------------------------- */

TEST(a_place_lasts_while_its_gateway_looks)
{
    struct lock_world w;
    world_start(&w);
    (void)take(&w, "a", "me", 0);
    struct lock_stub waiter = take(&w, "a", "p", LOCK_MAY_WAIT);
    (void)take(&w, "a", "q", LOCK_MAY_WAIT);
    pass(&w, LOCK_PLACE_MS - 1);
    CHECK_EQ(look(&w, waiter, LOCK_PICKS_UP).flags, 0);
    CHECK_TOLD(&w, "a granted me;");
    pass(&w, 1);
    CHECK_TOLD(&w, "a left q;");
    pass(&w, LOCK_PLACE_MS - 1);
    CHECK_EQ(look(&w, waiter, 0).number, 0);
    world_stop(&w);
}

TEST(a_lease_begins_when_its_grant_is_picked_up)
{
    static const uint32_t ttls[] = {100, TTL_MS};
    for (size_t i = 0; i < 2; i++) {
        struct lock_world w;
        struct lock_request r = wish("me", LOCK_IS_PART);
        r.ttl_ms = ttls[i];
        world_start(&w);
        struct lock_stub claim = take_as(&w, "a", r);
        (void)take_as(&w, "b", r);
        pass(&w, 3000);
        CHECK_EQ(look(&w, claim, 0).flags, 0);
        check_lasts(&w, "b", LOCK_PLACE_MS - 3000);
        claim = look(&w, claim, LOCK_PICKS_UP);
        CHECK(claim.flags == LOCK_STUB_IS_FINAL && claim.left_ms == ttls[i]);
        check_lasts(&w, "a", ttls[i]);
        world_stop(&w);
    }
}

TEST(a_look_renews_no_session)
{
    struct lock_world w;
    world_start(&w);
    (void)of_session(&w, LOCK_OPEN, 0);
    struct lock_stub claim = take(&w, "ab", SESSION, LOCK_IS_PART);
    pass(&w, 1000);
    CHECK_EQ(look(&w, claim, LOCK_PICKS_UP).left_ms, SESSION_TTL_MS - 1000);
    check_lasts(&w, "b", LOCK_PLACE_MS - 1000);
    check_lasts(&w, "a", SESSION_TTL_MS - LOCK_PLACE_MS);
    world_stop(&w);
}

/* ---- ENDs ------------------------------------------------------------------------------------ */

TEST(nothing_is_promised_while_an_end_is_under_way)
{
    struct lock_world w;
    world_start(&w);
    (void)of_session(&w, LOCK_OPEN, 0);
    struct lock_stub claim = take(&w, "a", SESSION, 0);
    struct lock_stub due = pass_to_due(&w, SESSION_TTL_MS);
    CHECK_EQ(of_session(&w, LOCK_KEEPALIVE, 0).size, 0);
    CHECK_EQ(w.reading, LOCK_AWAITS_END);
    CHECK_EQ(extend(&w, SESSION, claim.token, 0), -1);
    CHECK_EQ(run_stub(&w, claim, (struct lock_request){.verb = LOCK_LOOK}).size, 0);
    CHECK_EQ(pass_to_due(&w, 1000).number, 0);
    lock_table_put_off(w.table, due.number, w.clock_us + 100 * MS_US);
    CHECK_EQ(pass_to_due(&w, 99).number, 0);
    CHECK_EQ(pass_to_due(&w, 1).number, due.number);
    end(&w, due);
    CHECK_EQ(extend(&w, SESSION, claim.token, 0), 0);
    world_stop(&w);
}

TEST(an_acquire_in_flight_voids_an_end)
{
    static const char *const owners[] = {"me", SESSION};
    for (size_t i = 0; i < 2; i++) {
        struct lock_world w;
        world_start(&w);
        if (i == 1) {
            (void)of_session(&w, LOCK_OPEN, 0);
        }
        uint32_t ttl_ms = take(&w, "a", owners[i], 0).left_ms;
        struct lock_stub due = pass_to_due(&w, ttl_ms);
        (void)take(&w, i == 1 ? "b" : "a", owners[i], 0);
        end(&w, due);
        check_lasts(&w, "a", ttl_ms);
        world_stop(&w);
    }
}

TEST(an_end_does_not_cut_the_delay_of_a_broken_lock)
{
    struct lock_world w;
    struct lock_request r = wish("me", 0);
    r.delay_ms = 500;
    world_start(&w);
    (void)take_as(&w, "a", r);
    struct lock_stub due = pass_to_due(&w, TTL_MS);
    (void)run_named(&w, "a", (struct lock_request){.verb = LOCK_BREAK});
    end(&w, due);
    pass(&w, 499);
    CHECK_EQ(lock_table_rows(w.table), 1);
    pass(&w, 1);
    CHECK_EQ(lock_table_rows(w.table), 0);
    world_stop(&w);
}

/* ---- changes of leader ----------------------------------------------------------------------- */

TEST(an_end_of_an_earlier_term_is_void)
{
    struct lock_world w;
    world_start(&w);
    (void)take(&w, "a", "me", 0);
    struct lock_stub due = pass_to_due(&w, TTL_MS);
    lock_table_lead(w.table, 0, 0);
    CHECK_EQ(lock_table_next_due(w.table), UINT64_MAX);
    world_lead(&w);
    (void)run_stub(&w, due, (struct lock_request){LOCK_END, .number = w.term - 1});
    check_lasts(&w, "a", TTL_MS);
    world_stop(&w);
}

TEST(a_leader_that_is_elected_again_gives_the_full_time)
{
    struct lock_world w;
    world_start(&w);
    (void)take(&w, "a", "me", 0);
    pass(&w, TTL_MS - 1000);
    lock_table_lead(w.table, 0, 0);
    world_lead(&w);
    check_lasts(&w, "a", TTL_MS);
    world_stop(&w);
}

/* The holder of "a" has 1000 ms left when the times are taken. */
static void start_transfer(struct lock_world *w, struct buf *out_times, uint64_t *out_token)
{
    world_start(w);
    *out_token = take(w, "a", "me", 0).token;
    pass(w, TTL_MS - 1000);
    buf_init(out_times, KIB);
    lock_table_times(w->table, w->clock_us, out_times);
    world_reload(w);
}

static void finish_transfer(struct lock_world *w, struct buf *times, uint64_t lasts_ms)
{
    buf_take(&w->items, times);
    buf_deinit(times);
    CHECK_BYTES(run(w, (struct lock_request){LOCK_TIMES, .number = 1}), TEXT("+OK\r\n"));
    check_lasts(w, "a", lasts_ms);
    world_stop(w);
}

TEST(a_transfer_passes_the_time_that_remains)
{
    struct lock_world w;
    struct buf times;
    uint64_t token = 0;
    start_transfer(&w, &times, &token);
    world_lead(&w);
    finish_transfer(&w, &times, 1001);
    start_transfer(&w, &times, &token);
    world_lead(&w);
    pass(&w, TTL_MS - 10);
    finish_transfer(&w, &times, 10);
}

TEST(passed_times_break_no_later_promise)
{
    struct lock_world w;
    struct buf times;
    uint64_t token = 0;
    start_transfer(&w, &times, &token);
    world_lead(&w);
    CHECK_EQ(extend(&w, "me", token, 0), TTL_MS);
    finish_transfer(&w, &times, TTL_MS);
    start_transfer(&w, &times, &token);
    (void)take(&w, "a", "me", 0); /* The old leader has not applied this one. */
    world_lead(&w);
    finish_transfer(&w, &times, TTL_MS);
    start_transfer(&w, &times, &token);
    w.term++; /* Another leader has been in between. */
    world_lead(&w);
    finish_transfer(&w, &times, TTL_MS);
}
