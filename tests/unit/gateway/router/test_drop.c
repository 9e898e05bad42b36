/* Once a client is gone, nothing in its pipeline starts, but commands already sent are finished. */
#include "router_world.h"

TEST(drop_ends_what_has_not_begun)
{
    struct world w;
    struct ask a[4] = {0};
    struct ask other = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "set b 1");
    submit(&w, &a[1], 0, "set c 1");
    submit(&w, &a[2], 0, "dbsize");
    submit(&w, &a[3], 0, "flushdb");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 set b 1 #1/0\n");
    router_pipeline_drop(w.router, &w.pipelines[0]);
    CHECK_EVENTS(&w, "done set c 1: \ndone dbsize: \ndone flushdb: \n");
    CHECK_EQ(a[1].request.outcome, ROUTER_REFUSED);
    turn(&w);
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done set b 1: +OK\n");
    submit(&w, &other, 1, "set c 2"); /* no sequence was taken by what never began */
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 2 #1/0\n");
    done(&w, 2, 1, 0, "+OK\r\n");
    ask_end(a, 4);
    ask_end(&other, 1);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* Refused by its leader, or never sent for want of one: it is not sent again. */
TEST(drop_takes_back_what_was_refused)
{
    struct world w;
    struct ask a[2] = {0};
    struct ask other = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "set c 1");
    submit(&w, &a[1], 0, "set g 1");
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 1 #1/0, set g 1 #2/0\n");
    struct answer none[] = {
        {.correlation_id = 1, .item = 0, .verdict = FORWARD_REFUSED},
        {.correlation_id = 1, .item = 1, .verdict = FORWARD_REFUSED},
    };
    receive(&w, 2, none, 2);
    router_pipeline_drop(w.router, &w.pipelines[0]);
    CHECK_EVENTS(&w, "");
    advance(&w, 20);
    CHECK_EVENTS(&w, "done set c 1: \ndone set g 1: \n");
    submit(&w, &other, 1, "set c 2"); /* the watermark has passed both */
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t2 g2 set c 2 #3/2\n");
    done(&w, 2, 2, 0, "+OK\r\n");
    ask_end(a, 2);
    ask_end(&other, 1);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* A copy of the first may be in a log, none of the second: only the first is asked about again. */
TEST(drop_leaves_what_may_be_in_a_log)
{
    struct world w;
    struct ask a[2] = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "set b 1");
    submit(&w, &a[1], 0, "set f 1");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 set b 1 #1/0\nhere g1 set f 1 #2/0\n");
    router_pipeline_drop(w.router, &w.pipelines[0]);
    answer_here(&w, 1, SHARD_LOST, NULL);
    answer_here(&w, 1, SHARD_REFUSED, NULL);
    CHECK_EVENTS(&w, "");
    advance(&w, 20);
    CHECK_EVENTS(&w, "here g1 set b 1 #1/0\ndone set f 1: \n");
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    CHECK_EVENTS(&w, "done set b 1: +OK\n");
    ask_end(a, 2);
    world_stop(&w);
}

/* One group has emptied its part of the database, another one refused: that is asked again. */
TEST(drop_finishes_a_command_with_all_its_parts)
{
    struct world w;
    struct ask a[2] = {0};
    world_start(&w);
    w.groups[3].node_count = 1; /* only node 2 has them */
    w.groups[4].node_count = 1;
    w.shards[1].mode = FAKE_REFUSE;
    submit(&w, &a[0], 0, "flushdb");
    submit(&w, &a[1], 0, "set b 1");
    turn(&w);
    router_pipeline_drop(w.router, &w.pipelines[0]);
    CHECK_EVENTS(&w,
                 "here g1 flushdb #1/0 refused\n"
                 "to 2: t1 g2 flushdb #1/0\n"
                 "to 2: t2 g3 flushdb #1/0\n"
                 "to 2: t3 g4 flushdb #1/0\n"
                 "done set b 1: \n");
    done(&w, 2, 1, 0, "+OK\r\n");
    w.shards[1].mode = FAKE_ANSWER;
    advance(&w, 20);
    CHECK_EVENTS(&w, "here g1 flushdb #1/0\n");
    done(&w, 2, 2, 0, "+OK\r\n");
    done(&w, 2, 3, 0, "+OK\r\n");
    CHECK_EVENTS(&w, "done flushdb: +OK\n");
    ask_end(a, 2);
    world_stop(&w);
}

/* No part of it was taken: then all of them go. */
TEST(drop_takes_back_all_parts)
{
    struct world w;
    struct ask a = {0};
    world_start(&w);
    w.shards[1].mode = FAKE_REFUSE;
    for (uint32_t node = 0; node <= NODES; node++) {
        w.peers.is_connected[node] = false;
    }
    submit(&w, &a, 0, "flushdb");
    turn(&w);
    fake_env_forget(&w.env);
    router_pipeline_drop(w.router, &w.pipelines[0]);
    CHECK(!a.is_done);
    advance(&w, 20);
    CHECK_EVENTS(&w, "done flushdb: \n");
    ask_end(&a, 1);
    world_stop(&w);
}

/* KEYS is a SCAN after the other: the next one does not come. */
TEST(drop_ends_a_cluster_scan)
{
    struct world w;
    struct ask a = {0};
    world_start(&w);
    submit(&w, &a, 0, "keys *");
    turn(&w);
    fake_env_forget(&w.env);
    router_pipeline_drop(w.router, &w.pipelines[0]);
    CHECK(!a.is_done);
    answer_here(&w, 1, SHARD_DONE, "*2\r\n$10\r\n4294967296\r\n*0\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done keys *: \n");
    CHECK_EQ(a.request.outcome, ROUTER_REFUSED);
    ask_end(&a, 1);
    world_stop(&w);
}

static void drop_own_pipeline(struct ask *a)
{
    router_pipeline_drop(a->world->router, a->request.pipeline);
}

/* A done() callback may drop its own pipeline or another one. */
TEST(drop_inside_done)
{
    struct world w;
    struct ask a[3] = {{.then = drop_own_pipeline}};
    world_start(&w);
    submit(&w, &a[0], 0, "set b 1");
    submit(&w, &a[1], 0, "set c 1");
    submit(&w, &a[2], 0, "set d 1");
    turn(&w);
    fake_env_forget(&w.env);
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    CHECK_EVENTS(&w, "done set b 1: +OK\ndone set c 1: \ndone set d 1: \n");
    turn(&w);
    CHECK_EVENTS(&w, "");
    ask_end(a, 3);
    world_stop(&w);
}
