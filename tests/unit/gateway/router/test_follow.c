/* READ-7: reads that run here although another node leads their group. Group 2 is led by node 2. */
#include <stdio.h>

#include "gateway/router/internal.h"
#include "router_world.h"

static void world_follow(struct world *w)
{
    world_start(w);
    w->shards[2].can_follow = true;
}

TEST(reads_run_here_and_writes_do_not)
{
    struct world w;
    struct ask a[5] = {0};
    world_follow(&w);
    submit(&w, &a[0], 0, "get c");
    submit(&w, &a[1], 0, "exists c g");
    submit(&w, &a[2], 0, "set c 1");
    submit(&w, &a[3], 1, "get b"); /* led here */
    turn(&w);
    CHECK_EVENTS(&w, "here g2 get c\nhere g2 exists c g\nhere g1 get b\n");
    answer_here(&w, 1, SHARD_DONE, "$-1\r\n");
    answer_here(&w, 2, SHARD_DONE, "$1\r\nv\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done get b: $-1\ndone get c: $1 v\n");
    answer_here(&w, 2, SHARD_DONE, ":2\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done exists c g: :2\nto 2: t1 g2 set c 1 #1/0\n");
    done(&w, 2, 1, 0, "+OK\r\n");
    w.shards[2].can_follow = false;
    submit(&w, &a[4], 0, "get c");
    turn(&w);
    CHECK_EVENTS(&w, "done set c 1: +OK\nto 2: t2 g2 get c\n");
    done(&w, 2, 2, 0, "$1\r\n1\r\n");
    ask_end(a, 5);
    world_stop(&w);
}

/* What the shard cannot answer goes to the leader at once, with all behind it: it may be newer. */
TEST(refused_reads_go_to_the_leader)
{
    struct world w;
    struct ask a[4] = {0};
    world_follow(&w);
    submit(&w, &a[0], 0, "get c");
    submit(&w, &a[1], 0, "get g");
    submit(&w, &a[2], 0, "get k");
    turn(&w);
    CHECK_EVENTS(&w, "here g2 get c\nhere g2 get g\nhere g2 get k\n");
    answer_here(&w, 2, SHARD_DONE, "$1\r\nc\r\n");
    answer_here(&w, 2, SHARD_REFUSED, NULL);
    CHECK_EVENTS(&w, "done get c: $1 c\n");
    answer_here(&w, 2, SHARD_DONE, "$1\r\nx\r\n"); /* not delivered, then discarded (ROUTER-4) */
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 get g, get k\n");
    CHECK_EQ(router_leader_of(w.router, 2), 2u);
    refused(&w, 2, 1, 0, 0); /* the leader, not the state here, also after another refusal */
    advance(&w, 20);
    CHECK_EVENTS(&w, "to 2: t2 g2 get g, get k\n");
    done(&w, 2, 2, 0, "$1\r\ng\r\n");
    done(&w, 2, 2, 1, "$1\r\nk\r\n");
    CHECK_EVENTS(&w, "done get g: $1 g\ndone get k: $1 k\n");
    submit(&w, &a[3], 0, "get c"); /* others are tried here again */
    turn(&w);
    CHECK_EVENTS(&w, "here g2 get c\n");
    answer_here(&w, 2, SHARD_DONE, "$1\r\nc\r\n");
    ask_end(a, 4);
    world_stop(&w);
}

TEST(scans_are_read_here_too)
{
    struct world w;
    struct ask a[2] = {0};
    world_follow(&w);
    w.groups[1].shard->mode = FAKE_ANSWER;
    submit(&w, &a[0], 0, "get c");
    char scan[64];
    uint64_t cursor = 0;
    while (router_group_of_cursor(w.router, cursor) != 2) {
        cursor += UINT64_C(1) << 32;
    }
    (void)snprintf(scan, sizeof scan, "scan %" PRIu64, cursor);
    submit(&w, &a[1], 0, scan);
    turn(&w);
    char expected[128];
    (void)snprintf(expected, sizeof expected, "done get c: $-1\nhere g2 %s COUNT 10\n", scan);
    CHECK_EVENTS(&w, "here g2 get c\n");
    answer_here(&w, 2, SHARD_DONE, "$-1\r\n");
    turn(&w);
    CHECK_EVENTS(&w, expected);
    answer_here(&w, 2, SHARD_DONE, "*2\r\n$1\r\n0\r\n*0\r\n");
    ask_end(a, 2);
    fake_env_forget(&w.env);
    world_stop(&w);
}

/* Enough was replied for this turn: they start over here. */
TEST(full_turn_is_no_refusal)
{
    struct world w;
    struct ask a[1] = {0};
    world_follow(&w);
    submit(&w, &a[0], 0, "get c");
    turn(&w);
    answer_here(&w, 2, SHARD_FULL, NULL);
    turn(&w);
    turn(&w);
    CHECK_EVENTS(&w, "here g2 get c\nhere g2 get c\n");
    answer_here(&w, 2, SHARD_DONE, "$1\r\nc\r\n");
    ask_end(a, 1);
    fake_env_forget(&w.env);
    world_stop(&w);
}
