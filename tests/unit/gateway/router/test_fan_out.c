/* The parts of a command for all groups. test_whole.c has the single commands. */
#include "router_world.h"

TEST(mget_in_one_group_is_whole)
{
    struct world w;
    struct ask a[1] = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "mget b f b");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 mget b f b\n");
    answer_here(&w, 1, SHARD_DONE, "*3\r\n:1\r\n:2\r\n:1\r\n");
    CHECK_EVENTS(&w, "done mget b f b: *3 :1 :2 :1\n");
    ask_end(a, 1);
    world_stop(&w);
}

/* Leaves the parts for group 1, which is here, and for group 3, which has correlation id 2. */
static void start_dbsize(struct world *w, struct ask *a)
{
    submit(w, a, 0, "dbsize");
    turn(w);
    done(w, 2, 1, 0, ":10\r\n");
    done(w, 2, 3, 0, ":1000\r\n");
    fake_env_forget(&w->env);
}

TEST(parts_wait_for_what_is_before_them)
{
    struct world w;
    struct ask a[2] = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "set b 1");
    submit(&w, &a[1], 0, "dbsize");
    turn(&w);
    CHECK_EVENTS(&w, "here g1 set b 1 #1/0\n");
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    w.shards[1].mode = FAKE_ANSWER;
    turn(&w);
    fake_env_forget(&w.env);
    for (uint64_t correlation_id = 1; correlation_id < GROUPS; correlation_id++) {
        done(&w, 2, correlation_id, 0, ":1\r\n");
    }
    /* "+OK" is no number: what cannot be added up is an error. */
    CHECK_EVENTS(&w, "done dbsize: -ERR the groups of these keys answered in different ways\n");
    ask_end(a, 2);
    world_stop(&w);
}

TEST(a_part_goes_elsewhere)
{
    struct world w;
    struct ask a[1] = {0};
    world_start(&w);
    start_dbsize(&w, a);
    answer_here(&w, 1, SHARD_DONE, ":1\r\n");
    refused(&w, 2, 2, 0, 3);
    turn(&w);
    CHECK_EVENTS(&w, "to 3: t4 g3 dbsize\n");
    done(&w, 3, 4, 0, ":100\r\n");
    CHECK_EVENTS(&w, "done dbsize: :1111\n");
    ask_end(a, 1);
    world_stop(&w);
}

TEST(an_error_of_a_part_is_the_reply)
{
    struct world w;
    struct ask a[1] = {0};
    world_start(&w);
    start_dbsize(&w, a);
    answer_here(&w, 1, SHARD_DONE, ":1\r\n");
    done(&w, 2, 2, 0, "-ERR no\r\n");
    CHECK_EVENTS(&w, "done dbsize: -ERR no\n");
    ask_end(a, 1);
    world_stop(&w);
}

TEST(a_part_without_an_answer)
{
    struct world w;
    struct ask a[1] = {0};
    world_start(&w);
    start_dbsize(&w, a);
    answer_here(&w, 1, SHARD_DONE, ":1\r\n");
    fake_env_advance(&w.env, TIMEOUT_MS);
    CHECK_EVENTS(&w,
                 "done dbsize: -CLUSTERDOWN group 3 was not ready in time; the command was not "
                 "executed\n");
    done(&w, 2, 2, 0, ":100\r\n");
    ask_end(a, 1);
    world_stop(&w);
}

TEST(a_part_here_answers_late)
{
    struct world w;
    struct ask a[1] = {0};
    world_start(&w);
    start_dbsize(&w, a);
    done(&w, 2, 2, 0, ":100\r\n");
    fake_env_advance(&w.env, TIMEOUT_MS);
    CHECK_EVENTS(&w,
                 "done dbsize: -CLUSTERDOWN group 1 was not ready in time; the command was not "
                 "executed\n");
    answer_here(&w, 1, SHARD_DONE, ":1\r\n");
    CHECK_EVENTS(&w, "");
    ask_end(a, 1);
    world_stop(&w);
}
