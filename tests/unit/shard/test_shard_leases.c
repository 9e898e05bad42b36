/* Tests when the leader ends a lease, and what keepalives wait for (LOCK-2 to LOCK-8). */
#include "locks_world.h"

static struct script_world sw;

/* Checks that "a" is held for this long, and at most two steps longer. */
static void check_lasts(struct shard_world *w, uint64_t ms)
{
    pass(w, ms - STEP_MS);
    CHECK(is_held(w, "a"));
    pass(w, 3 * STEP_MS);
    CHECK(!is_held(w, "a"));
}

/* The replica that stop() compares with gives all entries one term, so it cannot be used. */
static void stop_after_terms(void)
{
    world_stop(&sw.w);
    scripts_deinit(&sw.scripts);
}

/* ---- keepalives ------------------------------------------------------------------------------ */

TEST(a_keepalive_needs_a_read_round_and_no_entry)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t token = take(w, "a", "me", 0).token;
    uint64_t entries = w->replica.index_last;
    pass(w, 500);
    ask_lock(w, &a, "a", of_holder(LOCK_EXTEND, token, 0));
    pass(w, 100);
    check_reply(&a, NULL);
    world_confirm(w);
    check_reply(&a, ":1000\r\n");
    check_lasts(w, TTL_MS);
    CHECK_EQ(w->replica.index_last, entries + 1);
    CHECK(w->stats.locks_granted == 1 && w->stats.locks_lost == 1);
    pass(w, 500);
    CHECK_EQ(w->shard->leases->due_us, 0); /* Without leases there is no timer. */
    stop(&sw);
}

TEST(a_keepalive_that_meets_an_end_waits_for_it)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    open_session(w);
    pass(w, TTL_MS - STEP_MS);
    fake_env_advance(&w->env, STEP_MS);
    world_turn(w);
    ask_lock(w, &a, NULL, of_session(LOCK_KEEPALIVE));
    world_confirm(w);
    check_reply(&a, NULL);
    world_apply_all(w);
    check_reply(&a, "-" LOCK_NO_SESSION "\r\n");
    stop(&sw);
}

TEST(a_longer_ttl_is_confirmed_once_it_is_applied)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    ask_lock(w, &a, "a", of_holder(LOCK_EXTEND, take(w, "a", "me", 0).token, 3000));
    world_confirm(w);
    world_turn(w);
    check_reply(&a, NULL);
    world_apply_all(w);
    check_reply(&a, ":3000\r\n");
    world_lose(w);
    world_win(w);
    check_lasts(w, 3000);
    stop(&sw);
}

/* ---- hand-overs (LOCK-20) -------------------------------------------------------------------- */

static void look(struct shard_world *w,
                 struct ask *a,
                 const struct lock_stub *stub,
                 uint64_t witness)
{
    struct buf argument = buf_empty(KIB);
    struct lock_request r = {LOCK_LOOK,
                             LOCK_PICKS_UP,
                             .number = replica_term(&w->replica),
                             .client = witness};
    lock_request_append(&argument, &r);
    lock_stub_append(&argument, stub);
    ask_internal(w,
                 a,
                 COMMAND_ID_LOCKREAD,
                 buf_bytes(&argument),
                 (struct request_id){.node = NODE},
                 0);
    buf_deinit(&argument);
}

TEST(a_look_waits_for_a_proposed_release_unless_the_disks_fill)
{
    for (unsigned fills = 0; fills < 2; fills++) {
        struct shard_world *w = start_locks(&sw);
        struct ask a[3];
        uint64_t token = take(w, "a", "me", 0).token;
        struct lock_stub next = take(w, "a", "you", LOCK_MAY_WAIT);
        struct lock_stub last = take(w, "a", "they", LOCK_MAY_WAIT);
        ask_lock(w, &a[0], "a", of_holder(LOCK_RELEASE, token + 1, 0));
        CHECK(!shard_has_waited(w->shard, next.number));
        ask_lock(w, &a[1], "a", of_holder(LOCK_RELEASE, token, 0));
        CHECK(shard_has_waited(w->shard, next.number) && !shard_has_waited(w->shard, last.number));
        look(w, &a[2], &next, NODE);
        world_turn(w);
        CHECK(!a[2].is_done);
        w->space = fills ? SHARD_SPACE_NONE : SHARD_SPACE_ENOUGH;
        world_turn(w);
        w->space = SHARD_SPACE_ENOUGH;
        world_apply_all(w);
        CHECK_EQ(stub_of(&a[2]).left_ms, fills ? 0 : TTL_MS);
        check_reply(&a[0], ":0\r\n");
        check_reply(&a[1], ":1\r\n");
        stop(&sw);
    }
}

TEST(a_witness_of_another_node_saves_no_read_round)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    struct lock_stub held = take(w, "a", "me", 0);
    look(w, &a, &held, NODE + 1);
    CHECK(!a.is_done);
    world_confirm(w);
    CHECK_EQ(stub_of(&a).token, held.token);
    stop(&sw);
}

/* ---- stalls ---------------------------------------------------------------------------------- */

TEST(a_stall_of_the_loop_ends_no_lease)
{
    struct shard_world *w = start_locks(&sw);
    (void)take(w, "a", "me", 0);
    fake_env_advance(&w->env, 5000);
    check_lasts(w, TTL_MS - 250); /* The stall began with the first tick, for all that it knows. */
    stop(&sw);
}

TEST(a_stall_is_not_added_to_a_lease_that_is_renewed_after_it)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t token = take(w, "a", "me", 0).token;
    w->env.now_us += 5000000; /* The loop wakes to its sockets, and only then to its timers. */
    ask_lock(w, &a, "a", of_holder(LOCK_EXTEND, token, 0));
    world_confirm(w);
    check_reply(&a, ":1000\r\n");
    fake_env_advance(&w->env, 0);
    check_lasts(w, TTL_MS);
    stop(&sw);
}

TEST(a_loop_that_is_always_late_still_ends_leases)
{
    struct shard_world *w = start_locks(&sw);
    (void)take(w, "a", "me", 0);
    for (unsigned i = 0; is_held(w, "a"); i++) {
        CHECK(i < 10);
        fake_env_advance(&w->env, 900);
        world_settle(w);
    }
    stop(&sw);
}

TEST(the_delays_of_a_busy_loop_count_once)
{
    struct shard_world *w = start_locks(&sw);
    (void)take(w, "a", "me", 0);
    for (unsigned ms = 0; ms < 1500; ms += 500) {
        CHECK(is_held(w, "a"));
        fake_env_advance(&w->env, 500);
        world_settle(w);
    }
    CHECK(!is_held(w, "a"));
    stop(&sw);
}

TEST(slow_commits_on_full_links_are_no_stall)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    (void)take(w, "a", "me", 0);
    w->replica.is_congested = true;
    ask(w, &a, "SET k 1");
    for (unsigned i = 0; i <= TTL_MS / STEP_MS; i++) {
        world_turn(w);
        fake_env_advance(&w->env, STEP_MS);
    }
    world_settle(w);
    check_reply(&a, OK);
    CHECK(!is_held(w, "a"));
    stop(&sw);
}

TEST(a_stall_of_the_disk_ends_no_lease)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    (void)take(w, "a", "me", 0);
    ask(w, &a, "SET k 1");
    for (unsigned i = 0; i < 5000 / STEP_MS; i++) {
        world_turn(w);
        fake_env_advance(&w->env, STEP_MS);
    }
    world_settle(w);
    check_reply(&a, OK);
    pass(w, TTL_MS / 2);
    CHECK(is_held(w, "a"));
    pass(w, TTL_MS / 2);
    CHECK(!is_held(w, "a"));
    stop(&sw);
}

/* ---- changes of leader ----------------------------------------------------------------------- */

TEST(a_new_leader_counts_from_its_first_entry)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t token = take(w, "a", "me", 0).token;
    pass(w, TTL_MS - STEP_MS);
    fake_env_advance(&w->env, STEP_MS);
    world_turn(w);
    CHECK_EQ(w->replica.index_last, w->replica.index_applied + 1);
    world_lose(w);
    ask_lock(w, &a, "a", of_holder(LOCK_EXTEND, token, 0));
    check_verdict(&a, SHARD_REFUSED);
    w->replica.terms_passed++; /* Its END now stands in the log under another term. */
    w->replica.barrier = w->replica.index_last;
    world_win(w);
    fake_env_advance(&w->env, 5000);
    world_apply_all(w);
    check_lasts(w, TTL_MS);
    stop_after_terms();
}

static struct lock_stub passed;

static void on_passed(void *owner, uint32_t group, uint64_t term, struct bytes stubs)
{
    (void)owner;
    CHECK(group == GROUP && term == 2 && lock_stub_take(&stubs, &passed) && stubs.size == 0);
}

TEST(only_a_transfer_passes_times_on)
{
    struct shard_world *w = start_locks(&sw);
    w->shard->options.leases_passed = on_passed;
    uint64_t number = take(w, "a", "me", 0).number;
    world_lose(w);
    w->replica.terms_passed++;
    world_win(w);
    pass(w, 300);
    w->replica.is_transferring = true;
    world_lose(w);
    CHECK(passed.number == number && passed.left_ms == 701);
    pass(w, 2 * TTL_MS);
    CHECK(is_held(w, "a"));
    stop_after_terms();
}

/* ---- full disks ------------------------------------------------------------------------------ */

TEST(nearly_full_disks_let_locks_go)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t first = take(w, "a", "me", 0).token;
    uint64_t second = take(w, "b", "me", 0).token;
    w->space = SHARD_SPACE_TO_FREE;
    ask_lock(w, &a, "c", wish("me", 0));
    check_verdict(&a, SHARD_NO_SPACE);
    check_lock(w, "b", of_holder(LOCK_RELEASE, second, 0), ":1\r\n");
    check_lock(w, "a", of_holder(LOCK_EXTEND, first, 2000), ":2000\r\n");
    check_lasts(w, 2000);
    stop(&sw);
}

TEST(on_full_disks_a_lease_ends_later)
{
    struct shard_world *w = start_locks(&sw);
    struct ask a;
    uint64_t token = take(w, "a", "me", 0).token;
    w->space = SHARD_SPACE_NONE;
    ask_lock(w, &a, "a", of_holder(LOCK_EXTEND, token, 2000));
    expect_error(w, &a, status_prefix(STATUS_NO_SPACE));
    pass(w, 2 * TTL_MS);
    check_lock(w, "a", of_holder(LOCK_EXTEND, token, 0), ":1000\r\n");
    pass(w, 2 * TTL_MS);
    CHECK(is_held(w, "a"));
    w->space = SHARD_SPACE_ENOUGH;
    pass(w, 100 + STEP_MS);
    CHECK(!is_held(w, "a"));
    stop(&sw);
}
