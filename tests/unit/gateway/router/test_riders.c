/* Tests reads that run together with the first of their pipeline (ROUTER-22). */
#include "router_world.h"

#define NIL "$-1\r\n"

static struct world w;
static struct ask a[ROUTER_WARM_RIDERS_MAX + 2];

/* Starts a pipeline of three reads for group 1, whose shard will answer so many riders. */
static void start(unsigned riders)
{
    world_start(&w);
    w.keeps_args = true;
    w.shards[1].riders_left = riders;
    submit(&w, &a[0], 0, "get b");
    submit(&w, &a[1], 0, "get f");
    submit(&w, &a[2], 0, "exists j n");
}

static void stop(size_t count)
{
    ask_end(a, count);
    world_stop(&w);
}

TEST(a_later_read_needs_a_read_index_of_its_own)
{
    start(9);
    turn(&w);
    submit(&w, &a[3], 0, "get n");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 get b\n");
    w.shards[1].held[0]->read.index = 77;
    answer_here(&w, 1, SHARD_DONE, NIL);
    turn(&w);
    CHECK_EVENTS(&w, "done get b: $-1\ndone get f: +f\ndone exists j n: +j\nhere g1 get n\n");
    CHECK_EQ(a[2].request.read_index, 77u);
    answer_here(&w, 1, SHARD_DONE, NIL);
    stop(4);
}

TEST(those_left_behind_form_one_run)
{
    size_t count = 2 * SHARD_RIDERS_MAX + 2;
    start(SHARD_RIDERS_MAX + 1);
    for (size_t i = 3; i < count; i++) {
        submit(&w, &a[i], 0, "get n");
    }
    turn(&w);
    answer_here(&w, 1, SHARD_DONE, NIL);
    CHECK_EQ(w.answered, SHARD_RIDERS_MAX + 2);
    w.shards[1].riders_left = 99;
    turn(&w);
    CHECK_EQ(w.shards[1].held_count, SHARD_RIDERS_MAX);
    while (w.shards[1].held_count > 0) {
        answer_here(&w, 1, SHARD_DONE, NIL);
    }
    stop(count);
}

/* ROUTER-23 */
TEST(rows_are_looked_up_once_and_mostly_in_advance)
{
    size_t count = sizeof a / sizeof a[0];
    start(ROUTER_WARM_RIDERS_MAX + 1);
    for (size_t i = 3; i < count; i++) {
        submit(&w, &a[i], 0, "get n");
    }
    turn(&w);
    turn(&w);
    CHECK_EQ(w.shards[1].prefetched, ROUTER_WARM_RIDERS_MAX);
    CHECK_EQ(w.answered, 0u);
    answer_here(&w, 1, SHARD_DONE, NIL);
    CHECK_EQ(w.shards[1].prefetched, ROUTER_WARM_RIDERS_MAX + 1);
    CHECK_EQ(w.answered, count);
    stop(count);
}

TEST(nothing_is_looked_up_for_a_read_that_has_left)
{
    start(9);
    router_flush(w.router);
    answer_here(&w, 1, SHARD_REFUSED, NULL);
    router_warm_riders(w.router);
    CHECK_EQ(w.shards[1].prefetched, 0u);
    advance(&w, TIMEOUT_MS + 20);
    while (w.shards[1].held_count > 0) {
        answer_here(&w, 1, SHARD_DONE, NIL);
    }
    stop(3);
}

/* A sole voter answers at once, so the next pipeline of the turn gets the same subrequest. */
TEST(a_subrequest_gets_riders_twice_in_a_turn)
{
    start(9);
    router_flush(w.router);
    answer_here(&w, 1, SHARD_DONE, NIL);
    submit(&w, &a[3], 0, "get b");
    submit(&w, &a[4], 0, "get f");
    turn(&w);
    CHECK_EQ(w.shards[1].prefetched, 3u);
    answer_here(&w, 1, SHARD_DONE, NIL);
    stop(5);
}

TEST(a_remote_answer_takes_no_riders)
{
    start(9);
    turn(&w);
    w.replicas[1].leader = 2;
    answer_here(&w, 1, SHARD_REFUSED, NULL);
    turn(&w);
    done(&w, 2, 1, 0, NIL);
    turn(&w);
    CHECK_EVENTS(
        &w,
        "here g1 get b\nto 2: t1 g1 get b\ndone get b: $-1\nto 2: t2 g1 get f, exists j n\n");
    done(&w, 2, 2, 0, NIL);
    done(&w, 2, 2, 1, NIL);
    stop(3);
}

TEST(a_read_that_is_put_back_stays_first)
{
    start(9);
    turn(&w);
    answer_here(&w, 1, SHARD_FULL, NULL);
    turn(&w);
    turn(&w);
    CHECK_EVENTS(&w, "here g1 get b\nhere g1 get b\nhere g1 get f\nhere g1 exists j n\n");
    for (unsigned i = 0; i < 3; i++) {
        answer_here(&w, 1, SHARD_DONE, NIL);
    }
    stop(3);
}

TEST(mixed_pipelines_have_no_riders)
{
    static const char *const others[] = {"set b 1", "get c"};
    for (size_t i = 0; i < 2; i++) {
        start(9);
        w.shards[1].mode = w.shards[2].mode = FAKE_ANSWER;
        w.shards[2].can_follow = true;
        submit(&w, &a[3], 0, others[i]);
        turn(&w);
        CHECK_EQ(w.shards[1].riders_left, 9u);
        stop(4);
    }
}

TEST(riders_share_the_timeout)
{
    start(9);
    turn(&w);
    submit(&w, &a[3], 0, "get n");
    advance(&w, TIMEOUT_MS + 20);
    CHECK_EQ(w.answered, 3u);
    CHECK_EQ(a[2].request.outcome, ROUTER_REFUSED);
    answer_here(&w, 1, SHARD_DONE, NIL);
    CHECK(!a[3].is_done);
    answer_here(&w, 1, SHARD_DONE, NIL);
    stop(4);
}

TEST(riders_leave_with_their_client)
{
    start(9);
    turn(&w);
    router_pipeline_drop(w.router, &w.pipelines[0]);
    CHECK_EQ(w.answered, 2u);
    answer_here(&w, 1, SHARD_DONE, NIL);
    CHECK_EQ(w.shards[1].riders_left, 9u);
    stop(3);
}

/* Group 2 keeps the key bar, and group 5 gets c. */
TEST(queued_reads_follow_a_split)
{
    world_start(&w);
    w.keeps_args = w.shards[2].can_follow = true;
    w.shards[2].riders_left = 9;
    submit(&w, &a[0], 0, "get bar");
    submit(&w, &a[1], 0, "get c");
    world_place(&w, slot_table_split(&w.slots, 2, 6144), true, 3);
    turn(&w);
    answer_here(&w, 2, SHARD_DONE, NIL);
    turn(&w);
    CHECK_EVENTS(&w, "here g2 get bar v1\ndone get bar: $-1\nto 3: t1 g5 get c\n");
    done(&w, 3, 1, 0, NIL);
    stop(2);
}
