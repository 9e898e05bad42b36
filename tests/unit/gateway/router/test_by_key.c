/* Tests connections that ask for order by key only (ROUTER-24). */
#include "router_world.h"

#define OK "+OK\r\n"
#define ASKS_MAX 16u

static struct world w;
static struct ask asks[ASKS_MAX];
static size_t ask_count;

static void start(void)
{
    world_start(&w);
    w.peers.level = LEVEL_NEWEST;
    w.is_by_key = true;
    ask_count = 0;
}

static void ask_all(const char *const *commands)
{
    for (; *commands != NULL; commands++) {
        submit(&w, &asks[ask_count++], 0, *commands);
    }
}
#define ASK(...) ask_all((const char *const[]){__VA_ARGS__, NULL})

/* Checks what the next two turns send, because a request that was put back rests for one. */
#define CHECK_SENT(text)                                                                           \
    do {                                                                                           \
        fake_env_forget(&w.env);                                                                   \
        turn(&w);                                                                                  \
        turn(&w);                                                                                  \
        CHECK_EVENTS(&w, text);                                                                    \
    } while (0)

static void answer_all_here(void)
{
    while (w.shards[1].held_count > 0) {
        answer_here(&w, 1, SHARD_DONE, OK);
    }
}

static void fail_at_2(uint64_t correlation_id, uint32_t item, enum forward_verdict verdict)
{
    struct answer a = {.correlation_id = correlation_id, .item = item, .verdict = verdict};
    receive(&w, 2, &a, 1);
}

/* What is still under way times out. */
static void stop(void)
{
    router_pipeline_drop(w.router, &w.pipelines[0]);
    answer_all_here();
    advance(&w, TIMEOUT_MS + 100);
    ask_end(asks, ask_count);
    world_stop(&w);
}

TEST(writes_and_reads_go_to_all_groups_at_once)
{
    start();
    ASK("set b 1", "get g", "set c 1", "get f", "incr b", "del c {c}2");
    CHECK_SENT("here g1 set b 1 #1/0\nhere g1 incr b #2/0\nhere g1 get f\n"
               "to 2: t1 g2 set c 1 #1/0, del c {c}2 #2/0\nto 2: t2 g2 get g\n");
    answer_all_here();
    done(&w, 2, 2, 0, OK); /* Its key may have changed, which would cut a strict span. */
    CHECK(asks[1].is_done && asks[3].is_done);
    stop();
}

TEST(a_slot_is_either_read_or_written_in_a_round)
{
    start();
    ASK("set b 1", "get c", "get {b}2", "set c 1", "set b 2", "get c", "set f 1");
    CHECK_SENT("here g1 set b 1 #1/0\nhere g1 set f 1 #2/0\nto 2: t1 g2 get c\n");
    done(&w, 2, 1, 0, OK);
    CHECK_SENT("");
    answer_all_here();
    CHECK_SENT("here g1 get {b}2\nto 2: t2 g2 set c 1 #1/0\n");
    answer_all_here();
    done(&w, 2, 2, 0, OK);
    CHECK_SENT("here g1 set b 2 #3/2\nto 2: t3 g2 get c\n");
    stop();
}

TEST(other_commands_neither_pass_nor_are_passed)
{
    static const char *const others[] =
        {"flushdb", "dbsize", "keys *", "scan 0", "del f j", "del f"};
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        start();
        ASK("set b 1", "set c 1");
        w.is_by_key = i + 1 < COUNT_OF(others); /* The last one is strict. */
        ASK(others[i]);
        w.is_by_key = true;
        ASK("set g 1");
        CHECK_SENT("here g1 set b 1 #1/0\nto 2: t1 g2 set c 1 #1/0\n");
        answer_all_here();
        CHECK_SENT("");
        stop();
    }
}

static void end_barrier(struct router_request *barrier)
{
    fake_env_note(&w.env, "barrier");
    router_end_barrier(w.router, barrier);
}

TEST(a_transaction_waits_for_all_groups)
{
    struct router_request barrier = {.pipeline = &w.pipelines[0], .done = end_barrier};
    start();
    ASK("set b 1", "set c 1");
    router_submit_barrier(w.router, &barrier);
    ASK("set f 1");
    turn(&w);
    answer_all_here();
    CHECK_SENT("");
    done(&w, 2, 1, 0, OK);
    CHECK_SENT("barrier\nhere g1 set f 1 #2/1\n");
    stop();
}

TEST(a_moved_write_stays_before_later_ones_on_its_key)
{
    start();
    ASK("incr b", "incr c", "get b", "set c 2");
    turn(&w);
    ASK("set c 3");
    world_place(&w, slot_table_split(&w.slots, 2, 6144), true, 3);
    router_group_split(w.router, 2);
    struct answer moved[] = {{.correlation_id = 1, .verdict = FORWARD_MOVED},
                             {.correlation_id = 1, .item = 1, .verdict = FORWARD_MOVED}};
    receive(&w, 2, moved, 2);
    CHECK_SENT("");
    answer_all_here();
    CHECK_SENT("here g1 get b\nto 3: t2 g5 incr c #1/0, set c 2 #2/0, set c 3 #3/0\n");
    stop();
}

TEST(a_slot_does_not_go_to_parent_and_child_at_once)
{
    start();
    ASK("set b 1", "set c 1");
    world_place(&w, slot_table_split(&w.slots, 2, 6144), true, 3);
    ASK("set c 2");
    CHECK_SENT("here g1 set b 1 #1/0\n");
    answer_all_here();
    CHECK_SENT("to 3: t1 g5 set c 1 #1/0, set c 2 #2/0\n");
    stop();
}

TEST(a_refusal_concerns_only_its_group)
{
    start();
    w.shards[1].mode = FAKE_NO_SPACE;
    ASK("incr b", "incr c", "incr d", "get g");
    turn(&w);
    CHECK_EQ(asks[0].request.outcome, ROUTER_REFUSED);
    refused(&w, 2, 1, 0, 3);
    CHECK_SENT("to 3: t4 g2 incr c #1/0\n");
    stop();
}

TEST(a_read_returns_behind_older_requests)
{
    start();
    ASK("set b 1", "get b", "get c", "get g");
    turn(&w);
    fail_at_2(1, 0, FORWARD_FULL);
    CHECK_SENT("");
    CHECK(router_next_queued(&w.pipelines[0], NULL) == &asks[1].request);
    answer_all_here();
    CHECK_SENT("here g1 get b\nto 2: t2 g2 get c, get g\n");
    stop();
}

TEST(a_paused_pipeline_reads_nothing)
{
    start();
    router_pipeline_pause(w.router, &w.pipelines[0], true);
    ASK("set b 1", "set c 1", "get f");
    CHECK_SENT("here g1 set b 1 #1/0\nto 2: t1 g2 set c 1 #1/0\n");
    stop();
}

TEST(a_group_without_a_leader_takes_no_time_from_others)
{
    start();
    w.replicas[2].leader = 0;
    ASK("set c 1", "set b 1");
    advance(&w, TIMEOUT_MS);
    advance(&w, 100);
    CHECK(asks[0].is_done && !asks[1].is_done);
    stop();
}

TEST(a_key_that_is_read_and_written_in_turn_is_left_to_the_log)
{
    start();
    w.shards[1].gives_place = true;
    for (size_t i = 0; i < 5; i++) {
        ASK("incr b", "get b");
    }
    ASK("set c 1");
    turn(&w);
    CHECK_EQ(w.shards[1].held_count, 10u);
    stop();
}
