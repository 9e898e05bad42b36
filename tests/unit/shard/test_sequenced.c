/* Tests for sequenced transactions at a participant and at the sequencer (SEQ-1 to SEQ-7). */
#include "base/env/shares.h"
#include "sequenced_world.h"

TEST(they_share_keys_and_run_in_their_order_in_one_entry)
{
    struct ask first;
    struct ask second;
    struct txn_id awaited = txn(2);
    start_as(&w, GROUP, NULL);
    check_vote(1, "APPEND k a;GET k", YES);
    check_vote(2, "APPEND k b", YES);
    uint64_t index = w.replica.index_last;
    ask_execute(&second, 1, 2);
    settle();
    CHECK(!second.is_done && shard_txn_is_awaited(w.shard, &awaited));
    ask_execute(&first, 2, 0);
    settle();
    check_answer(&first, COMMITTED, ":1\r\n");
    check_answer(&second, COMMITTED, ":2\r\n$2\r\nba\r\n");
    CHECK_EQ(w.replica.index_last, index + 1);
    check_execute(2, 0, ":1\r\n"); /* Its coordinator gets the replies after a recovery. */
    check_command(&w, "GET k", "$2\r\nba\r\n");
    world_stop(&w);
}

/* The budget is 10 MiB. */
static void start_small(unsigned level)
{
    start_as(&w, GROUP, NULL);
    shard_raise_level(w.shard, level);
    world_settle(&w);
    w.shard->env->memory.least_bytes = MEMORY_BYTES_MIN;
}

static void await_long(const struct ask *a)
{
    for (unsigned turns = 0; !a->is_done; turns++) {
        CHECK(turns < 10000);
        fake_env_advance(&w.env, SHARD_RESUME_MS);
        world_turn(&w);
        world_apply_all(&w);
    }
}

/* Returns the size of the replies of a transaction whose key has grown after its vote. */
static size_t replies_after_growth(unsigned level)
{
    struct ask a;
    start_small(level);
    check_vote(1, "GET k;GET k;GET k;INCR n", YES);
    check_vote(2, "SETRANGE k 5999999 x", YES);
    check_execute(2, 0, ":6000000\r\n");
    ask_execute(&a, 1, 2);
    await_long(&a);
    struct txn_answer answer = answer_of(&a);
    size_t size = answer.replies.size;
    CHECK(answer.state == COMMITTED && answer.reply_count == 4);
    CHECK(bytes_equal_text(bytes_from(answer.replies, size - 4), ":1\r\n"));
    buf_deinit(&a.reply);
    check_command(&w, "GET n", "$1\r\n1\r\n");
    world_stop(&w);
    return size;
}

TEST(reads_beyond_the_budget_are_left_out_and_the_writes_run)
{
    CHECK_EQ(replies_after_growth(LEVEL_WIDER_BUDGETS) / 6000000, 1);
    CHECK_EQ(replies_after_growth(LEVEL_BUDGETS) / 6000000, 3);
}

static void check_large_vote(uint64_t sequence, enum txn_state state)
{
    struct ask a;
    struct work k;
    work_init(&k);
    memcpy(k.participants, participants, sizeof participants);
    k.work.flags = TXN_IS_SEQUENCED;
    char text[200] = "SET k ";
    memset(text + 6, 'v', sizeof text - 7);
    while (k.body.size < 4 * MIB) {
        work_add(&k, 0, text);
    }
    ask_work(&w, &a, COMMAND_ID_TXNPREPARE, &k, sequence);
    work_deinit(&k);
    await_long(&a);
    check_answer(&a, state, "");
}

TEST(the_commands_that_wait_for_their_place_fit_into_the_budget)
{
    start_small(LEVEL_WIDER_BUDGETS);
    check_large_vote(1, YES);
    check_large_vote(2, YES);
    check_large_vote(3, TXN_STATE_NO_CONFLICT);
    check_order(&w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    check_large_vote(4, YES);
    world_stop(&w);
}

/* A follower may have reported the vote before the leader has applied it. */
TEST(an_execute_that_is_logged_too_early_has_no_effect)
{
    struct work k;
    struct ask vote;
    struct ask early;
    start_as(&w, GROUP, NULL);
    check_vote(2, "INCR k", YES);
    work_init(&k);
    memcpy(k.participants, participants, sizeof participants);
    k.work.flags = TXN_IS_SEQUENCED;
    work_add_all(&k, "SET k 7");
    ask_work(&w, &vote, COMMAND_ID_TXNPREPARE, &k, 1);
    work_deinit(&k);
    world_turn(&w);
    ask_execute(&early, 2, 1);
    settle();
    check_answer(&vote, YES, "");
    check_answer(&early, YES, "");
    check_execute(1, 0, OK);
    check_execute(2, 1, ":8\r\n");
    world_stop(&w);
}

TEST(they_share_no_key_with_another_kind)
{
    struct ask a;
    start_as(&w, GROUP, NULL);
    check_vote(1, "GET k", YES);
    check_command(&w, "GET k", NIL);
    check_prepare(&w, 2, "GET k", TXN_STATE_NO_CONFLICT, "");
    check_prepare(&w, 3, "SET j 1", YES, OK);
    ask_vote(&a, 4, 0, "INCR j");
    CHECK(!a.is_done);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 3, 0, COMMITTED);
    settle();
    check_answer(&a, YES, "");
    check_execute(4, 0, ":2\r\n");
    check_halts(&w, COMMAND_ID_TXNCOMMIT, 1, 0, "SEQ-3");
    world_stop(&w);
}

TEST(only_one_without_locks_waits_for_a_holder_that_may_wait)
{
    struct ask a;
    start_as(&w, GROUP, NULL);
    ask_prepare(&w, &a, 1, TXN_WAITS_FOR_LOCKS, "SET k 1");
    settle();
    check_answer(&a, YES, OK);
    check_vote(2, "INCR k", TXN_STATE_NO_CONFLICT);
    ask_vote(&a, 3, TXN_WAITS_FOR_LOCKS, "INCR k");
    CHECK(!a.is_done);
    check_order(&w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    settle();
    check_answer(&a, YES, "");
    world_stop(&w);
}

static void check_drain(const char *command, const char *reply)
{
    struct ask waiter;
    struct ask later;
    start_as(&w, GROUP, NULL);
    check_vote(5, "INCR k", YES);
    ask(&w, &waiter, command);
    settle();
    ask_vote(&later, 6, 0, "INCR k");
    check_vote(4, "INCR k", YES);
    check_execute(5, 0, ":1\r\n");
    CHECK(!waiter.is_done && !later.is_done);
    check_execute(4, 5, ":2\r\n");
    check_reply(&waiter, reply);
    check_answer(&later, YES, "");
    world_stop(&w);
}

TEST(a_drain_stops_later_ones_and_lets_older_ones_pass)
{
    check_drain("GET k", "$1\r\n2\r\n");
    check_drain("INCR k", ":3\r\n");
    check_drain("FLUSHDB", OK);
}

/* The holders of j wait for another group, which has lost its majority (TXN-13). */
TEST(a_drain_that_is_stuck_concerns_no_other_key)
{
    struct ask stuck;
    struct ask reader;
    struct ask later;
    start_as(&w, GROUP, NULL);
    check_vote(9, "INCR j", YES);
    check_vote(1, "INCR j", YES);
    check_vote(2, "INCR k", YES);
    ask(&w, &stuck, "GET j");
    for (uint64_t holder = 2; holder <= 3; holder++) {
        ask(&w, &reader, "EXISTS k");
        settle();
        ask_vote(&later, holder + 1, 0, "INCR k");
        CHECK(!later.is_done);
        check_execute(holder, 0, holder == 2 ? ":1\r\n" : ":2\r\n");
        check_reply(&reader, ":1\r\n");
        CHECK(later.is_done);
        check_answer(&later, YES, "");
    }
    check_execute(1, 0, ":1\r\n");
    check_execute(9, 1, ":2\r\n");
    check_reply(&stuck, "$1\r\n2\r\n");
    world_stop(&w);
}

TEST(a_drain_frees_all_keys_of_a_request_at_once)
{
    struct ask waiter;
    struct ask later;
    start_as(&w, GROUP, NULL);
    check_vote(1, "INCR j", YES);
    ask(&w, &waiter, "EXISTS j k");
    settle();
    ask_vote(&later, 2, 0, "INCR k");
    check_execute(1, 0, ":1\r\n");
    check_reply(&waiter, ":1\r\n");
    check_answer(&later, YES, "");
    world_stop(&w);
}

TEST(limits_hold_at_the_vote_and_never_end_an_execution)
{
    struct ask a;
    start_as(&w, GROUP, NULL);
    check_vote(1, "SETRANGE k 1048576 x", YES);
    ask_vote(&a, 2, TXN_IS_COMBINED, "GET k;INCR j");
    check_answer(&a, YES, "");
    check_execute(1, 0, ":1048577\r\n");
    ask_vote(&a, 3, TXN_IS_COMBINED, "SET k 1 GET");
    check_error(&a);
    ask_execute(&a, 2, 1);
    settle();
    CHECK_EQ(answer_of(&a).reply_count, 2u);
    buf_deinit(&a.reply);
    check_command(&w, "GET j", "$1\r\n1\r\n");
    world_stop(&w);
}

TEST(a_key_may_expire_between_two_of_them)
{
    start_as(&w, GROUP, NULL);
    check_vote(1, "SET k 5 PX 50", YES);
    check_vote(2, "INCR k", YES);
    check_execute(1, 0, OK);
    fake_env_advance(&w.env, 100);
    check_vote(3, "GET k", YES);
    check_execute(2, 1, ":1\r\n");
    check_execute(3, 2, "$1\r\n1\r\n");
    world_stop(&w);
}

TEST(a_drain_lasts_until_its_read_has_seen_the_key_expire)
{
    struct ask read;
    struct ask later;
    struct ask executed;
    start_as(&w, GROUP, NULL);
    check_vote(1, "SET k 5 PX 50", YES);
    ask(&w, &read, "GET k");
    settle();
    ask_vote(&later, 2, 0, "SET k 6 PX 50");
    ask_execute(&executed, 1, 0);
    world_turn(&w);
    fake_env_advance(&w.env, 60);
    settle();
    check_answer(&executed, COMMITTED, OK);
    check_reply(&read, NIL);
    check_answer(&later, YES, "");
    world_stop(&w);
}

TEST(malformed_ones_reach_no_log)
{
    struct ask a;
    start_as(&w, GROUP, NULL);
    uint64_t index = w.replica.index_last;
    ask_vote(&a, 1, TXN_STRICT, "INCR k");
    check_error(&a);
    ask_vote(&a, 1, 0, "FLUSHDB");
    check_error(&a);
    ask_prepare(&w, &a, 1, TXN_IS_SEQUENCED, "INCR k");
    check_error(&a);
    static const enum command_id orders[] = {COMMAND_ID_TXNSEQUENCE,
                                             COMMAND_ID_TXNEXECUTE,
                                             COMMAND_ID_TXNCOMMIT};
    for (size_t i = 0; i < COUNT_OF(orders); i++) {
        ask_with(&w, &a, orders[i], 1, bytes_of(participants, sizeof participants));
        check_error(&a);
    }
    settle();
    CHECK_EQ(w.replica.index_last, index);
    world_stop(&w);
}

TEST(votes_and_places_are_final_and_outlast_a_restart)
{
    start_as(&w, GROUP, store_medium_create());
    start_as(&sequencer, TXN_SEQUENCER, store_medium_create());
    check_vote(1, "INCR k", YES);
    check_vote(2, "INCR k", YES);
    CHECK_EQ(place(2), 0u);
    check_order(&sequencer, COMMAND_ID_TXNCHECK, 3, 0, TXN_STATE_NO_VOTE);
    restart(&w);
    restart(&sequencer);
    CHECK_EQ(place(3), UINT64_MAX);
    CHECK_EQ(place(1), 2u);
    CHECK_EQ(place(2), 0u);
    check_order(&sequencer, COMMAND_ID_TXNCLOSE, 0, 0, TXN_STATE_NONE);
    CHECK_EQ(participant_record_count(sequencer.shard->state.participant), 3u);
    CHECK_EQ(place(4), UINT64_MAX);
    check_execute(2, 0, ":1\r\n");
    check_execute(1, 2, ":2\r\n");
    world_stop(&w);
    world_stop(&sequencer);
    store_medium_destroy(w.medium);
    store_medium_destroy(sequencer.medium);
}
