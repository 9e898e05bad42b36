/* READ-7: what a follower answers from its own state, and what it leaves to its leader. */
#include "txn_world.h"

#define VALUE(text) "$1\r\n" text "\r\n"

/* Keys k = v and l = w; then another node leads, and may be asked. */
static void world_follow(struct shard_world *w)
{
    world_start(w);
    check_command(w, "SET k v", OK);
    check_command(w, "SET l w", OK);
    world_lose(w);
    w->replica.question = 1;
}

static void get_in_chain(struct shard_world *w,
                         struct ask *a,
                         const char *text,
                         uint64_t order_token)
{
    struct bytes args[ARGS_MAX];
    size_t count = words_of(text, args);
    ask_in_chain(w, a, args, count, order_token);
}

/* The leader's answer to all that was asked so far; its clock is this node's. */
static void told(struct shard_world *w, uint64_t index)
{
    uint64_t question = w->replica.question++;
    shard_replica_events()->read_index(w->shard, question, index, env_wall_ms(&w->env.base));
}

TEST(answered_behind_the_read_point)
{
    struct shard_world w;
    struct ask a[3];
    world_follow(&w);
    ask(&w, &a[0], "GET k");
    CHECK(!a[0].is_done);
    told(&w, w.replica.index_applied);
    check_reply(&a[0], VALUE("v"));

    /* An entry of the leader that is here and not applied yet. */
    w.replica.is_leader = true;
    ask(&w, &a[1], "SET k n");
    shard_flush(w.shard);
    w.replica.is_leader = false;
    ask(&w, &a[0], "GET k");
    told(&w, w.replica.index_last);
    CHECK(!a[0].is_done);
    ask(&w, &a[2], "GET k"); /* of the next question */
    world_apply_all(&w);
    check_reply(&a[0], VALUE("n"));
    CHECK(!a[2].is_done);
    told(&w, w.replica.index_applied);
    check_reply(&a[2], VALUE("n"));
    check_reply(&a[1], OK);
    CHECK_EQ(w.stats.reads_followed, 3u);
    CHECK_EQ(w.stats.keyspace_hits, 3u);
    world_stop(&w);
}

TEST(nobody_can_be_asked)
{
    struct shard_world w;
    struct ask a;
    world_follow(&w);
    CHECK(shard_can_follow(w.shard));
    w.replica.question = 0;
    CHECK(!shard_can_follow(w.shard));
    ask(&w, &a, "GET k");
    check_verdict(&a, SHARD_REFUSED);
    world_stop(&w);
}

/* By the leader's clock, not by that of this node; and nothing behind it shows an older state. */
TEST(due_key_is_the_leaders)
{
    struct shard_world w;
    struct ask a[4];
    world_start(&w);
    check_command(&w, "SET k v PX 1000", OK);
    check_command(&w, "SET l w", OK);
    world_lose(&w);
    w.replica.question = 1;
    uint64_t now_ms = env_wall_ms(&w.env.base);
    get_in_chain(&w, &a[0], "GET l", 7);
    get_in_chain(&w, &a[1], "GET k", 7);
    get_in_chain(&w, &a[2], "GET l", 7);
    get_in_chain(&w, &a[3], "GET l", 8);
    shard_replica_events()->read_index(w.shard, 1, w.replica.index_applied, now_ms + 1000);
    check_reply(&a[0], VALUE("w"));
    check_verdict(&a[1], SHARD_REFUSED);
    check_verdict(&a[2], SHARD_REFUSED);
    check_reply(&a[3], VALUE("w"));
    w.env.wall_ms = now_ms + 5000;
    w.replica.question = 2;
    ask(&w, &a[0], "GET k");
    ask(&w, &a[1], "PTTL k");
    shard_replica_events()->read_index(w.shard, 2, w.replica.index_applied, now_ms + 999);
    check_reply(&a[0], VALUE("v"));
    check_reply(&a[1], ":1\r\n");
    CHECK(list_is_empty(&w.shard->proposals.gathered)); /* a follower proposes nothing */
    world_stop(&w);
}

/* READ-4: a transaction may have been acknowledged whose COMMIT is not here yet. */
TEST(locked_key_is_the_leaders)
{
    struct shard_world w;
    struct ask a[3];
    world_start(&w);
    check_command(&w, "SET k v", OK);
    check_command(&w, "SET l w", OK);
    check_prepare(&w, 1, "SET k n;GET l", TXN_STATE_YES, "+OK\r\n$1\r\nw\r\n");
    world_lose(&w);
    w.replica.question = 1;
    get_in_chain(&w, &a[0], "GET l", 7); /* shared */
    get_in_chain(&w, &a[1], "MGET l k", 7);
    get_in_chain(&w, &a[2], "GET l", 7);
    told(&w, w.replica.index_applied);
    check_reply(&a[0], VALUE("w"));
    check_verdict(&a[1], SHARD_REFUSED);
    check_verdict(&a[2], SHARD_REFUSED);
    world_stop(&w);
}

TEST(a_database_with_a_locked_key_is_the_leaders)
{
    for (unsigned is_locked = 0; is_locked < 2; is_locked++) {
        struct shard_world w;
        struct ask a[2];
        world_start(&w);
        if (is_locked) {
            check_prepare(&w, 1, "SET k n", TXN_STATE_YES, OK);
        }
        world_lose(&w);
        w.replica.question = 1;
        get_in_chain(&w, &a[0], "DBSIZE", 7);
        get_in_chain(&w, &a[1], "SCAN 0", 8);
        told(&w, w.replica.index_applied);
        CHECK_EQ(w.stats.reads_followed, is_locked ? 0u : 2u);
        for (unsigned i = 0; i < 2; i++) {
            buf_clear(&a[i].reply, 0);
            check_verdict(&a[i], is_locked ? SHARD_REFUSED : SHARD_DONE);
        }
        world_stop(&w);
    }
}

/* Offers GET l, the command and GET l as riders. Returns how many are answered. */
static uint32_t ride(struct shard_world *w, const struct ask *with, const char *text)
{
    struct bytes args[3][ARGS_MAX];
    struct buf replies[3];
    struct shard_rider riders[3];
    for (size_t i = 0; i < 3; i++) {
        size_t count = words_of(i == 1 ? text : "GET l", args[i]);
        buf_init(&replies[i], SIZE_MAX / 2);
        riders[i] = (struct shard_rider){command_find(args[i], count),
                                         args[i],
                                         count,
                                         .resp = 2,
                                         .reply = &replies[i]};
    }
    uint32_t answered = shard_run_riders(w->shard, &with->request, riders, 3);
    for (size_t i = 0; i < 3; i++) {
        CHECK_BYTES(buf_bytes(&replies[i]), bytes_of_text(i < answered ? VALUE("w") : ""));
        buf_deinit(&replies[i]);
    }
    return answered;
}

static void offer_riders(struct shard_request *r, enum shard_verdict verdict)
{
    struct ask *a = container_of(r, struct ask, request);
    struct shard_world *w = a->world;
    CHECK_EQ(ride(w, a, "GET m"), 3u);
    CHECK_EQ(w->stats.reads_followed, 4u);
    CHECK_EQ(ride(w, a, "GET locked"), 1u);
    CHECK_EQ(ride(w, a, "GET due"), 1u);
    CHECK_EQ(ride(w, a, "GET large"), 1u);
    w->shard->reads->reply_bytes = SHARD_TURN_REPLY_BYTES;
    CHECK_EQ(ride(w, a, "GET m"), 1u);
    on_done(r, verdict);
}

/* READ-9 */
TEST(riders_end_where_a_read_would_wait)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    check_command(&w, "MSET l w m w locked w", OK);
    check_command(&w, "SET due w PX 1000", OK);
    check_command(&w, "SETRANGE large 299999 w", ":300000\r\n");
    check_prepare(&w, 1, "SET locked n", TXN_STATE_YES, OK);
    world_lose(&w);
    w.replica.question = 1;
    ask(&w, &a, "GET l");
    CHECK_EQ(ride(&w, &a, "GET m"), 0u);
    a.request.done = offer_riders;
    uint64_t clock_ms = env_wall_ms(&w.env.base) + 1000;
    shard_replica_events()->read_index(w.shard, 1, w.replica.index_applied, clock_ms);
    check_reply(&a, VALUE("w"));
    world_stop(&w);
}

static void follow_cold(struct shard_world *w)
{
    world_start_missing(w, NULL, 1000);
    check_command(w, "MSET k w l w m w", OK);
    world_push_out(w);
    world_lose(w);
    w->replica.question = 1;
}

static void show_two_riders(const struct shard_request *r, shard_riders_fn *fn, void *ctx)
{
    (void)r;
    for (unsigned i = 0; i < 2; i++) {
        struct bytes args[ARGS_MAX];
        size_t count = words_of(i == 0 ? "GET l" : "GET m", args);
        struct shard_rider rider = {command_find(args, count), args, count, .resp = 2};
        CHECK(fn(ctx, &rider, 1));
    }
}

static void check_all_ride(struct shard_request *r, enum shard_verdict verdict)
{
    struct ask *a = container_of(r, struct ask, request);
    CHECK_EQ(ride(a->world, a, "GET m"), 3u);
    on_done(r, verdict);
}

/* NEED-2 */
TEST(a_fetch_brings_the_rows_of_riders)
{
    struct shard_world w;
    struct ask a;
    follow_cold(&w);
    ask(&w, &a, "GET k");
    a.request.show_riders = show_two_riders;
    a.request.done = check_all_ride;
    told(&w, w.replica.index_applied);
    CHECK(!a.is_done);
    fake_env_run_all(&w.env);
    check_reply(&a, VALUE("w"));
    world_stop(&w);
}

static void show_long_rider(const struct shard_request *r, shard_riders_fn *fn, void *ctx)
{
    enum {
        COUNT = 1000
    };
    unsigned keys[COUNT];
    struct bytes args[COUNT] = {bytes_of_text("MGET")};
    (void)r;
    for (unsigned i = 1; i < COUNT; i++) {
        keys[i] = i;
        args[i] = bytes_of(&keys[i], sizeof keys[i]);
    }
    struct shard_rider rider = {command_find(args, COUNT), args, COUNT, .resp = 2};
    CHECK(!fn(ctx, &rider, 1));
}

TEST(a_read_does_not_wait_for_all_rows_of_a_long_rider)
{
    struct shard_world w;
    struct ask a;
    follow_cold(&w);
    uint64_t before = w.store.stats.fetches;
    ask(&w, &a, "GET k");
    a.request.show_riders = show_long_rider;
    told(&w, w.replica.index_applied);
    fake_env_run_all(&w.env);
    check_reply(&a, VALUE("w"));
    CHECK_EQ(w.store.stats.fetches - before, 256u);
    world_stop(&w);
}

TEST(rows_of_a_pipeline_are_fetched_together)
{
    struct shard_world w;
    struct ask a[3];
    follow_cold(&w);
    get_in_chain(&w, &a[0], "GET k", 7);
    get_in_chain(&w, &a[1], "GET l", 7);
    get_in_chain(&w, &a[2], "GET m", 7);
    told(&w, w.replica.index_applied);
    CHECK_EQ(w.store.jobs, 3u);
    fake_env_run_all(&w.env);
    for (unsigned i = 0; i < 3; i++) {
        check_reply(&a[i], VALUE("w"));
    }
    world_stop(&w);
}

/* Without an answer, or with a slow disk, the leader reads: also what comes a while later. */
TEST(slow_follower_gives_up)
{
    for (unsigned is_answered = 0; is_answered < 2; is_answered++) {
        struct shard_world w;
        struct ask a[2];
        world_follow(&w);
        ask(&w, &a[0], "GET k");
        if (is_answered == 1) {
            told(&w, w.replica.index_applied + 1);
        }
        for (unsigned ms = 0; ms < 5; ms++) {
            fake_env_advance(&w.env, 1);
        }
        CHECK(!a[0].is_done);
        ask(&w, &a[1], "GET l");
        fake_env_advance(&w.env, is_answered == 1 ? 20 : 110);
        check_verdict(&a[0], SHARD_REFUSED);
        check_verdict(&a[1], SHARD_REFUSED);
        CHECK(!shard_can_follow(w.shard));
        fake_env_advance(&w.env, 400);
        CHECK(!shard_can_follow(w.shard));
        fake_env_advance(&w.env, 100);
        CHECK(shard_can_follow(w.shard));
        ask(&w, &a[0], "GET k");
        told(&w, w.replica.index_applied);
        check_reply(&a[0], VALUE("v"));
        world_stop(&w);
    }
}

TEST(a_far_follower_waits_for_longer)
{
    struct shard_world w;
    struct ask a;
    world_follow(&w);
    w.replica.round_trip_ms = w.env.base.round_trip_ms = 400;
    ask(&w, &a, "GET k");
    fake_env_advance(&w.env, 1200);
    told(&w, w.replica.index_applied + 1);
    fake_env_advance(&w.env, 790);
    CHECK(!a.is_done);
    fake_env_advance(&w.env, 40);
    check_verdict(&a, SHARD_REFUSED);
    world_stop(&w);
}

/* It is the leader now: what it asked the old one about is refused, and asked here again. */
TEST(follower_wins_an_election)
{
    struct shard_world w;
    struct ask a[2];
    world_follow(&w);
    ask(&w, &a[0], "GET k");
    told(&w, w.replica.index_applied + 1);
    ask(&w, &a[1], "GET k");
    world_win(&w);
    check_verdict(&a[0], SHARD_REFUSED);
    check_verdict(&a[1], SHARD_REFUSED);
    check_command(&w, "GET k", VALUE("v"));
    world_stop(&w);
}

/* A row that is not cached delays only the reads with the same order token. */
TEST(missing_row_is_read_here)
{
    struct shard_world w;
    struct ask a[4];
    world_start_missing(&w, NULL, 1000);
    check_command(&w, "SET k v", OK);
    check_command(&w, "SET l w", OK);
    check_command(&w, "SET m x", OK);
    check_command(&w, "SET n y", OK);
    world_turn(&w);
    world_lose(&w);
    w.replica.question = 1;
    get_in_chain(&w, &a[0], "GET k", 7);
    get_in_chain(&w, &a[1], "EXISTS k", 7);
    get_in_chain(&w, &a[2], "GET l", 8);
    told(&w, w.replica.index_applied);
    CHECK(!a[0].is_done && !a[1].is_done && !a[2].is_done);
    for (unsigned turns = 0; !a[1].is_done || !a[2].is_done; turns++) {
        CHECK(turns < 10);
        world_turn(&w);
    }
    check_reply(&a[0], VALUE("v"));
    check_reply(&a[1], ":1\r\n");
    check_reply(&a[2], VALUE("w"));
    world_turn(&w); /* the rows may leave again */
    get_in_chain(&w, &a[3], "GET k", 9);
    told(&w, w.replica.index_applied);
    world_win(&w); /* refused while its row is on its way */
    check_verdict(&a[3], SHARD_REFUSED);
    world_turn(&w);
    world_stop(&w);
}

/* Enough for one turn: it comes again in the next one, and is not the leader's for that. */
TEST(replies_of_a_turn_are_limited)
{
    struct shard_world w;
    struct ask a;
    world_follow(&w);
    w.shard->reads->reply_bytes = SHARD_TURN_REPLY_BYTES + 1;
    ask(&w, &a, "GET k");
    told(&w, w.replica.index_applied);
    check_verdict(&a, SHARD_FULL);
    shard_flush(w.shard);
    ask(&w, &a, "GET k");
    told(&w, w.replica.index_applied);
    check_reply(&a, VALUE("v"));
    world_stop(&w);
}

/* A worker copies the value as of the read index. Only reads with the same order token wait. */
TEST(large_value_is_copied)
{
    struct shard_world w;
    struct ask a[4];
    static char value[300 * 1024 + 1];
    struct bytes args[] = {
        bytes_of_text("SET"),
        bytes_of_text("k"),
        bytes_of(value, sizeof value - 1),
    };
    world_start(&w);
    memset(value, 'x', sizeof value - 1);
    ask_args(&w, &a[0], args, 3, (struct request_id){0}, 0);
    world_settle(&w);
    check_reply(&a[0], OK);
    world_lose(&w);
    w.replica.question = 1;
    get_in_chain(&w, &a[0], "GET k", 7);
    get_in_chain(&w, &a[1], "STRLEN k", 7);
    get_in_chain(&w, &a[2], "STRLEN k", 8);
    told(&w, w.replica.index_applied);
    CHECK(!a[0].is_done && !a[1].is_done);
    check_reply(&a[2], ":307200\r\n");
    world_turn(&w);
    CHECK(a[0].is_done);
    CHECK_EQ(a[0].verdict, SHARD_DONE);
    CHECK_EQ(a[0].reply.size, 307200 + 11u);
    CHECK(memcmp(a[0].reply.data + 9, value, 307200) == 0);
    buf_deinit(&a[0].reply);
    check_reply(&a[1], ":307200\r\n");
    get_in_chain(&w, &a[3], "GET k", 9);
    told(&w, w.replica.index_applied);
    world_win(&w); /* refused while it is copied */
    check_verdict(&a[3], SHARD_REFUSED);
    world_turn(&w);
    world_stop(&w);
}

/* ---- bounded staleness ----------------------------------------------------------------------- */

static struct shard_freshness judge(struct shard_world *w, uint64_t since_us)
{
    return shard_freshness(w->shard, (struct shard_since){since_us, since_us});
}

/* Begins a probe, lets some time pass, and returns when it began. */
static uint64_t probe(struct shard_world *w)
{
    fake_env_advance(&w->env, 1);
    uint64_t began_us = env_now_us(&w->env.base);
    shard_refresh(w->shard);
    fake_env_advance(&w->env, 1);
    return began_us;
}

TEST(a_replica_is_as_fresh_as_the_last_request_whose_index_it_has_applied)
{
    struct shard_world w;
    world_follow(&w);
    uint64_t first_us = probe(&w);
    for (unsigned i = 0; i < 2 * SHARD_PROBES_MAX; i++) {
        w.replica.question++;
        (void)probe(&w);
    }
    CHECK_EQ(shard_fresh_us(w.shard), 0u);
    shard_replica_events()->read_index(w.shard, 1, w.replica.index_applied, 0);
    CHECK_EQ(shard_fresh_us(w.shard), first_us);
    told(&w, w.replica.index_applied + 1);
    CHECK(judge(&w, first_us).is_fresh);
    CHECK(!judge(&w, first_us + 1).is_fresh);
    world_stop(&w);
}

TEST(a_leader_is_fresh_only_by_a_round_of_the_same_leadership)
{
    struct shard_world w;
    world_start(&w);
    w.replica.is_sole = false;
    w.replica.round = w.replica.confirmed + 1;
    uint64_t first_us = probe(&w);
    CHECK_EQ(shard_fresh_us(w.shard), 0u);
    w.replica.confirmed = w.replica.round++;
    (void)probe(&w);
    shard_replica_events()->leadership(w.shard, true);
    w.replica.confirmed = w.replica.round;
    CHECK_EQ(shard_fresh_us(w.shard), first_us);
    world_stop(&w);
}

TEST(a_stale_read_of_one_key_passes_only_later_locks)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    w.replica.is_sole = true;
    check_command(&w, "SET k v", OK);
    uint64_t before_us = probe(&w);
    CHECK_EQ(shard_fresh_us(w.shard), before_us);
    check_prepare(&w, 1, "SET k n", TXN_STATE_YES, OK);
    uint64_t after_us = probe(&w);
    (void)probe(&w);
    w.freshness = judge(&w, before_us);
    check_command(&w, "GET k", VALUE("v"));
    ask(&w, &a, "MGET k l");
    check_verdict(&a, SHARD_REFUSED);
    w.freshness = judge(&w, after_us);
    ask(&w, &a, "GET k");
    check_verdict(&a, SHARD_REFUSED);
    world_stop(&w);
}

TEST(keys_expire_for_stale_reads_as_the_leaders_clock_goes_on)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    check_command(&w, "SET k v PX 1000", OK);
    world_lose(&w);
    w.replica.question = 1;
    uint64_t clock_ms = env_wall_ms(&w.env.base) + 500;
    uint64_t since_us = probe(&w);
    shard_replica_events()->read_index(w.shard, 1, w.replica.index_applied, clock_ms);
    w.freshness = judge(&w, since_us);
    fake_env_advance(&w.env, 499);
    check_command(&w, "PTTL k", ":1\r\n");
    fake_env_advance(&w.env, 1);
    ask(&w, &a, "GET k");
    check_verdict(&a, SHARD_REFUSED);
    world_stop(&w);
}
