/* These tests show how much the open votes of a gateway may add under a limit (EVICT-17). */
#include "combine_world.h"
#include "gateway/txn/vote/window.h"
#include "model/evict/census.h"

#define WINDOW_BYTES 10000u
#define SOON_MS 30u
#define GROW_BOTH "EVAL for\ti=1,2\tdo\tredis.call('SETRANGE',KEYS[i],3000,1)\tend\treturn\t1 2 "

/* Votes that include group 4 stay open until it thaws. */
static void start_limited(void)
{
    static struct census census = {.limit = (uint64_t)WINDOW_BYTES / CENSUS_VOTES_PERCENT * 100};
    start();
    gw->m->options.census = &census;
    gw->is_frozen[4] = true;
}

static bool waits(unsigned client, const char *pipeline)
{
    say(client, pipeline);
    pass(SOON_MS);
    return gw->clients[client].open > 0;
}

TEST(votes_wait_in_order_for_the_commits_of_others)
{
    start_limited();
    CHECK(waits(0, "MSET b #6000 a 1"));
    CHECK(!waits(1, "MSET f #3000 c 1"));
    CHECK(waits(1, "MSET f #6000 c 1"));
    CHECK(waits(2, "MSET j 1 g 1"));
    CHECK(!waits(3, "DEL n k"));
    gw->is_frozen[4] = false;
    CHECK(await(1) + await(2) < SOON_MS);
    CHECK_TEXT(told(1), "+OK +OK");
    stop();
}

TEST(scripts_and_large_transactions_wait_by_what_they_have_written)
{
    for (uint32_t piece_keys = 0; piece_keys < 2; piece_keys++) {
        start_limited();
        CHECK(waits(0, "MSET b #6000 a 1"));
        gw->m->options.piece_keys = piece_keys;
        CHECK(waits(1, GROW_BOTH "f c"));
        CHECK_EQ(shard_txn_counts(gw->groups[2].shard).prepared, 0u);
        gw->is_frozen[4] = false;
        CHECK_TEXT(told(1), ":1");
        stop();
    }
}

TEST(oversized_votes_go_one_at_a_time_beside_the_others)
{
    start_limited();
    CHECK(waits(0, "MSET b #20000 a 1"));
    CHECK(waits(1, "COPY f j & INCR c"));
    CHECK(!waits(2, "MSET n 1 g 1"));
    stop();
}

TEST(a_stuck_vote_gives_up_its_claim)
{
    start_limited();
    CHECK(waits(0, "MSET b #6000 a 1"));
    CHECK(waits(1, "MSET f #6000 c 1"));
    CHECK(await(1) < TIMEOUT_MS / WINDOW_LAPSE_DIVISOR);
    CHECK_TEXT(told(1), "+OK");
    stop();
}

TEST(a_group_without_a_leader_delays_no_other_votes)
{
    start_limited();
    gw->groups[4].replica.is_leader = false;
    CHECK(waits(0, "MSET b #6000 a 1"));
    CHECK(!waits(1, "MSET f #6000 c 1"));
    stop();
}

TEST(a_client_that_leaves_while_it_waits_writes_nothing)
{
    start_limited();
    CHECK(waits(0, "MSET b #6000 a 1"));
    CHECK(waits(1, "MSET f #6000 c 1"));
    CHECK(waits(2, GROW_BOTH "j g"));
    drop(1);
    drop(2);
    gw->is_frozen[4] = false;
    pass(SOON_MS);
    CHECK_TEXT(reply_to("EXISTS f c j g"), "+OK :0");
    stop();
}

TEST(a_combination_fits_the_window)
{
    start_limited();
    CHECK_TEXT(reply_to("SET b #1500; SET c #1500; SET d #1500; SET f #1500"), "+OK +OK +OK +OK");
    CHECK_EQ(txn_counts(gw->m).combined, 3u);
    CHECK_TEXT(reply_to("COPY b j; COPY c g; COPY d h"), ":1 :1 :1");
    CHECK_TEXT(reply_to(GROW_BOTH "n k;" GROW_BOTH "o l"), ":1 :1");
    CHECK_EQ(txn_counts(gw->m).combined, 3u);
    stop();
}
