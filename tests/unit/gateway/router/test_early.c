/* EARLY-5: the local replica answers forwarded writes. Group 2 is led by node 2. */
#include "router_world.h"

static const char *applied[4]; /* the replies here, by sequence */

uint64_t shard_newest_executed(const struct shard *s, uint32_t node, uint32_t start_number)
{
    CHECK(s->group == 2 && node == 1 && start_number == START_NUMBER);
    return COUNT_OF(applied) - 1;
}

bool shard_early_reply(const struct shard *s,
                       const struct command *command,
                       const struct request_id *id,
                       struct bytes *out_reply)
{
    (void)s;
    (void)command;
    const char *reply = applied[id->sequence];
    *out_reply = bytes_of_text(reply != NULL ? reply : "");
    return reply != NULL;
}

TEST(the_next_run_and_the_watermark_wait_for_what_only_the_leader_can_answer)
{
    struct world w;
    struct ask a[5] = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "incr c");
    submit(&w, &a[1], 0, "getdel g");
    submit(&w, &a[2], 0, "incr k");
    submit(&w, &a[3], 0, "get b");
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 incr c #1/0, getdel g #2/0, incr k #3/0\n");
    applied[1] = ":1\r\n";
    applied[3] = ":3\r\n";
    router_applied_early(w.router, 2);
    submit(&w, &a[4], 1, "incr c");
    turn(&w);
    router_applied_early(w.router, 2);
    CHECK_EVENTS(&w, "done incr c: :1\ndone incr k: :3\nto 2: t2 g2 incr c #4/1\n");
    done(&w, 2, 1, 0, ":1\r\n");
    done(&w, 2, 1, 1, "+long\r\n");
    done(&w, 2, 1, 2, ":3\r\n");
    turn(&w);
    CHECK_EVENTS(&w, "done getdel g: +long\nhere g1 get b\n");
    CHECK_EQ(w.stats.requests_answered_early, 2u);
    answer_here(&w, 1, SHARD_DONE, "$-1\r\n");
    done(&w, 2, 2, 0, ":2\r\n");
    ask_end(a, 5);
    world_stop(&w);
}
