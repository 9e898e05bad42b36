/* Tests for how long a leader lets a backup's cut hold others up (BACKUP-7 to BACKUP-10). */
#include "base/level.h"
#include "txn_world.h"

#define RELEASE COMMAND_ID_TXNRELEASE
#define CUT 100u /* its sequence */

static void start(struct shard_world *w)
{
    world_start(w);
    shard_raise_level(w->shard, LEVEL_CUT_LAPSE);
    world_settle(w);
}

static void ask_cut(struct shard_world *w, struct ask *a, uint64_t sequence)
{
    struct work k;
    work_init(&k);
    work_add(&k, 0, "DOUGONG CUT 1");
    k.work.id = txn(sequence);
    k.work.flags = TXN_WAITS_FOR_LOCKS;
    k.work.hold_ms = TXN_CUT_HOLD_MS;
    k.work.participant_count = 1;
    k.work.participants = bytes_of(k.participants, TXN_PARTICIPANT_BYTES);
    ask_work(w, a, COMMAND_ID_TXNPREPARE, &k, 0);
    work_deinit(&k);
    world_settle(w);
}

static void check_vote(struct ask *a, enum txn_state state)
{
    CHECK_EQ(answer_of(a).state, state);
    buf_deinit(&a->reply);
}

static void pass(struct shard_world *w, uint64_t ms)
{
    fake_env_advance(&w->env, ms);
    world_settle(w);
    world_settle(w);
}

TEST(locks_lapse_and_the_release_says_so)
{
    struct shard_world w;
    struct ask a;
    struct ask write;
    start(&w);
    ask_cut(&w, &a, CUT);
    check_vote(&a, TXN_STATE_YES);
    ask(&w, &write, "SET k 1");
    pass(&w, TXN_CUT_HOLD_MS - 1);
    CHECK(!write.is_done);
    check_command(&w, "DBSIZE", ":0\r\n");
    ask_cut(&w, &a, CUT + 1);
    check_vote(&a, TXN_STATE_NO_CONFLICT);
    pass(&w, 1);
    check_reply(&write, OK);
    check_order(&w, RELEASE, CUT, 0, TXN_STATE_COMMITTED);
    CHECK(!shard_may_delay(w.shard));
    world_stop(&w);
}

TEST(a_new_leader_ends_the_locks_at_once)
{
    struct shard_world w;
    struct ask a;
    start(&w);
    ask_cut(&w, &a, CUT);
    check_vote(&a, TXN_STATE_YES);
    world_lose(&w);
    world_win(&w);
    pass(&w, 0);
    check_command(&w, "SET k 1", OK);
    world_stop(&w);
}

TEST(behind_a_stuck_vote_it_holds_only_votes_and_not_for_long)
{
    struct shard_world w;
    struct ask cut;
    struct ask vote;
    start(&w);
    check_prepare(&w, 1, "SET stuck 1", TXN_STATE_YES, OK);
    ask_cut(&w, &cut, CUT);
    ask_prepare(&w, &vote, 2, TXN_WAITS_FOR_LOCKS, "SET other 1");
    check_command(&w, "SET k 1", OK);
    CHECK(!cut.is_done && !vote.is_done);
    pass(&w, TXN_CUT_HOLD_MS);
    check_vote(&cut, TXN_STATE_NO_CONFLICT);
    check_vote(&vote, TXN_STATE_YES);
    world_stop(&w);
}

TEST(behind_a_large_transaction_it_holds_nobody_and_comes_next)
{
    struct shard_world w;
    struct ask a;
    struct work k;
    start(&w);
    work_init(&k);
    work_add(&k, 1, "DBSIZE");
    k.work.flags = TXN_IS_LARGE | TXN_WAITS_FOR_LOCKS;
    k.work.piece = 1;
    ask_work(&w, &a, COMMAND_ID_TXNPREPARE, &k, 2);
    work_deinit(&k);
    world_settle(&w);
    check_vote(&a, TXN_STATE_YES);
    ask_cut(&w, &a, CUT);
    check_prepare(&w, 3, "SET k 1", TXN_STATE_YES, OK);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 3, 0, TXN_STATE_COMMITTED);
    pass(&w, 5 * TXN_CUT_HOLD_MS);
    check_order(&w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_NO_VOTE);
    pass(&w, 0);
    check_vote(&a, TXN_STATE_YES);
    check_order(&w, RELEASE, CUT, 0, TXN_STATE_YES);
    world_stop(&w);
}

TEST(a_release_spares_other_votes_and_bars_a_late_cut)
{
    struct shard_world w;
    struct ask a;
    start(&w);
    check_prepare(&w, 1, "GET k", TXN_STATE_YES, NIL);
    check_order(&w, RELEASE, 1, 0, TXN_STATE_YES);
    check_order(&w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    check_order(&w, RELEASE, CUT, 0, TXN_STATE_NO_VOTE);
    ask_cut(&w, &a, CUT);
    check_vote(&a, TXN_STATE_NO_VOTE);
    world_stop(&w);
}
