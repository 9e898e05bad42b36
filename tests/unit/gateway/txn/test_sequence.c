/* Tests for the coordinator of sequenced transactions, with the real router and real shards. */
#include "combine_world.h"
#include "gateway/router/round.h"
#include "gateway/txn/internal.h"

#define BOTH "INCR b & INCR c"

static struct shard_txn_counts counts_in(uint32_t group)
{
    return shard_txn_counts(gw->groups[group].shard);
}

/* Without the combiner, these clients conflict like those of different gateways. */
static void contend(const char *transaction)
{
    router_set_combiner(gw->router, NULL, NULL);
    for (unsigned i = 0; i < CLIENTS; i++) {
        say(i, transaction);
    }
}

static void check_all_commit(uint64_t sequenced)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        const char *replies = told(i);
        CHECK(strlen(replies) == 4 && replies[1] == replies[3]);
    }
    CHECK_TEXT(reply_to("MGET b c"), "*2$15$15");
    CHECK_EQ(txn_counts(gw->m).sequenced, sequenced);
}

TEST(after_one_conflict_all_commit_together)
{
    start();
    contend(BOTH);
    CHECK(await(CLIENTS - 1) <= 5);
    check_all_commit(CLIENTS - 1);
    CHECK_EQ(txn_counts(gw->m).conflicts, CLIENTS - 1);
    pass(2500);
    CHECK_EQ(counts_in(TXN_SEQUENCER).records + counts_in(1).records, 0u);
    stop();
}

TEST(the_sequencer_is_asked_after_all_votes)
{
    start();
    contend(BOTH);
    turn();
    gw->is_frozen[2] = true;
    pass(50);
    CHECK_EQ(counts_in(1).prepared, CLIENTS - 1);
    CHECK_EQ(counts_in(TXN_SEQUENCER).records, 0u);
    CHECK_TEXT(told(1), "-TRYAGAIN");
    pass(5);
    CHECK_EQ(counts_in(1).prepared, 0u);
    stop();
}

TEST(a_silent_sequencer_leaves_the_outcome_unknown)
{
    start();
    gw->is_frozen[TXN_SEQUENCER] = true;
    contend(BOTH);
    CHECK_TEXT(told(1), "-UNKNOWNRESULT");
    gw->is_frozen[TXN_SEQUENCER] = false;
    CHECK_TEXT(reply_to("MGET b c"), ":1:1 *2$15$15");
    stop();
}

TEST(a_read_that_votes_in_vain_may_be_repeated)
{
    start();
    gw->is_frozen[2] = true;
    say(0, "MGET b c");
    container_of(gw->m->txns.prev, struct txn, link)->failed_validations = TXN_READS_MAX;
    CHECK_TEXT(told(0), "-TRYAGAIN");
    stop();
}

TEST(they_queue_without_the_level_or_a_sequencer_with_space)
{
    for (unsigned lack = 0; lack < 3; lack++) {
        start();
        gw->level = lack == 0 ? LEVEL_PIPELINES - 1 : LEVEL_PIPELINES;
        gw->groups[TXN_SEQUENCER].space = lack == 1 ? SHARD_SPACE_NONE : SHARD_SPACE_ENOUGH;
        if (lack == 2) {
            world_lose(&gw->groups[TXN_SEQUENCER]);
            gw->is_frozen[TXN_SEQUENCER] = true;
        }
        contend(BOTH);
        check_all_commit(0);
        world_win(&gw->groups[TXN_SEQUENCER]);
        stop();
    }
}

TEST(large_replies_outlast_an_election_and_are_then_dropped)
{
    start();
    (void)reply_to("SET f #100000");
    contend("INCR b & GET f & INCR c");
    while (counts_in(TXN_SEQUENCER).records == 0) {
        pass(1);
    }
    router_flush(gw->router);
    world_turn(&gw->groups[1]);
    world_lose(&gw->groups[1]);
    world_win(&gw->groups[1]);
    CHECK_TEXT(told(1), ":2$100000");
    pass(100);
    CHECK(shard_memory(gw->groups[1].shard) < 100000);
    stop();
}

/* Each further read and validation might wait as long again, for a drain. */
TEST(a_slow_read_is_sequenced_after_one_failed_validation)
{
    for (unsigned is_slow = 0; is_slow <= 1; is_slow++) {
        start();
        gw->is_frozen[2] = true;
        say(1, "MGET b c");
        pass(is_slow ? router_request_timeout_ms(gw->router) / 6 : 5);
        CHECK_TEXT(reply_to("INCR b"), ":1");
        gw->is_frozen[2] = false;
        say(2, "INCR c");
        CHECK_TEXT(told(1), "*2$11$11");
        CHECK_EQ(txn_counts(gw->m).read_again, 1u);
        CHECK_EQ(txn_counts(gw->m).sequenced, is_slow);
        stop();
    }
}

TEST(pipelines_expect_conflicts_for_a_while)
{
    start();
    gw->clients[1].is_strict = true;
    say(1, BOTH);
    for (unsigned i = 1; i <= 3; i++) {
        (void)reply_to("INCR b; INCR c; INCR d");
        CHECK_EQ(txn_counts(gw->m).sequenced, i);
    }
    CHECK_EQ(txn_counts(gw->m).conflicts, 1u);
    pass(1000);
    say(0, "INCR b; INCR c; INCR d");
    CHECK_EQ(await(0), 1u);
    stop();
}
