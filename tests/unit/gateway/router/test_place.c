/* Reads that go into the log with the writes around them. */
#include "router_world.h"

/* Group 1 is led here, and lets reads have a place. */
static void start(struct world *w)
{
    world_start(w);
    w->shards[1].gives_place = true;
    w->shards[2].gives_place = true;
}

TEST(one_run_of_writes_and_reads)
{
    struct world w;
    struct ask a[6] = {0};
    start(&w);
    submit(&w, &a[0], 0, "get b");
    submit(&w, &a[1], 0, "set b 1");
    submit(&w, &a[2], 0, "get b");
    submit(&w, &a[3], 0, "exists f j");
    submit(&w, &a[4], 0, "set b 2");
    submit(&w, &a[5], 0, "get b");
    turn(&w);
    CHECK_EVENTS(&w,
                 "here g1 get b #1/0\n"
                 "here g1 set b 1 #2/0\n"
                 "here g1 get b #3/0\n"
                 "here g1 exists f j #4/0\n"
                 "here g1 set b 2 #5/0\n"
                 "here g1 get b #6/0\n");
    for (unsigned i = 0; i < 6; i++) {
        answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    }
    ask_end(a, 6);
    fake_env_forget(&w.env);
    world_stop(&w);
}

TEST(reads_alone_need_no_place)
{
    struct world w;
    struct ask a[3] = {0};
    start(&w);
    submit(&w, &a[0], 0, "get b");
    submit(&w, &a[1], 0, "get f");
    submit(&w, &a[2], 0, "set c 1"); /* of another group: no reason */
    turn(&w);
    CHECK_EVENTS(&w, "here g1 get b\nhere g1 get f\n");
    answer_here(&w, 1, SHARD_DONE, "$-1\r\n");
    answer_here(&w, 1, SHARD_DONE, "$-1\r\n");
    turn(&w);
    done(&w, 2, 1, 0, "+OK\r\n");
    ask_end(a, 3);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* Long stretches of reads have a round of their own: all replicas would run them. */
TEST(many_reads_in_a_row)
{
    struct world w;
    static struct ask a[19];
    start(&w);
    submit(&w, &a[0], 0, "set b 1");
    for (unsigned i = 1; i < 18; i++) {
        submit(&w, &a[i], 0, "get b");
    }
    submit(&w, &a[18], 0, "set b 2");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 set b 1 #1/0\n");
    w.shards[1].mode = FAKE_ANSWER;
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    for (unsigned i = 0; i < 3; i++) {
        turn(&w);
    }
    ask_end(a, 19);
    CHECK(strstr(fake_env_events(&w.env), "get b #") == NULL);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* A read that the shard gives no place, and one of all keys, end the run. */
TEST(what_has_no_place)
{
    struct world w;
    struct ask a[3] = {0};
    start(&w);
    w.shards[1].gives_place = false;
    submit(&w, &a[0], 0, "set b 1");
    submit(&w, &a[1], 0, "get b");
    submit(&w, &a[2], 0, "set b 2");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 set b 1 #1/0\n");
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done set b 1: +OK\nhere g1 get b\n");
    answer_here(&w, 1, SHARD_DONE, "$1\r\n1\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done get b: $1 1\nhere g1 set b 2 #2/1\n");
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    ask_end(a, 3);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* The next leader gets the same again, in the same order: what was executed has its reply. */
TEST(asked_again_at_the_same_place)
{
    struct world w;
    struct ask a[3] = {0};
    start(&w);
    submit(&w, &a[0], 0, "set c 1");
    submit(&w, &a[1], 0, "get c");
    submit(&w, &a[2], 0, "set c 2");
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 1 #1/0, get c #2/0, set c 2 #3/0\n");
    w.replicas[2].leader = 3;
    router_leader_changed(w.router, 2);
    turn(&w);
    CHECK_EVENTS(&w, "to 3: t2 g2 set c 1 #1/0, get c #2/0, set c 2 #3/0\n");
    advance(&w, TIMEOUT_MS + 100);
    CHECK(strstr(fake_env_events(&w.env), "done get c: -CLUSTERDOWN") != NULL);
    CHECK(strstr(fake_env_events(&w.env), "done set c 2: -UNKNOWNRESULT") != NULL);
    ask_end(a, 3);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* Not even deletions go: the writes are told so, and the read needs no place then. */
TEST(no_space_for_a_read)
{
    struct world w;
    struct ask a[3] = {0};
    start(&w);
    w.shards[1].mode = FAKE_NO_SPACE;
    submit(&w, &a[0], 0, "get b");
    submit(&w, &a[1], 0, "set b 1");
    submit(&w, &a[2], 0, "del b");
    turn(&w);
    CHECK(!a[0].is_done && a[1].is_done && a[2].is_done);
    fake_env_forget(&w.env);
    w.shards[1].mode = FAKE_HOLD;
    advance(&w, 20);
    CHECK_EVENTS(&w, "here g1 get b\n");
    answer_here(&w, 1, SHARD_DONE, "$-1\r\n");
    ask_end(a, 3);
    fake_env_forget(&w.env);
    world_stop(&w);
}
