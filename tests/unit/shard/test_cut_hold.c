/* Tests for how long a leader lets a backup's cut hold others up (BACKUP-7 to BACKUP-10). */
#include <stdio.h>

#include "base/level.h"
#include "base/protocol/resp_reply.h"
#include "model/format/partial_cut.h"
#include "txn_world.h"

#define RELEASE COMMAND_ID_TXNRELEASE
#define CUT 100u /* its sequence */

static void start(struct shard_world *w)
{
    world_start(w);
    shard_raise_level(w->shard, LEVEL_CUT_LAPSE);
    world_settle(w);
}

static void ask_cut_as(struct shard_world *w, struct ask *a, uint64_t sequence, const char *text)
{
    struct work k;
    work_init(&k);
    work_add(&k, 0, text);
    k.work.id = txn(sequence);
    k.work.flags = TXN_WAITS_FOR_LOCKS;
    k.work.hold_ms = TXN_CUT_HOLD_MS;
    k.work.participant_count = 1;
    k.work.participants = bytes_of(k.participants, TXN_PARTICIPANT_BYTES);
    ask_work(w, a, COMMAND_ID_TXNPREPARE, &k, 0);
    work_deinit(&k);
    world_settle(w);
}

static void ask_cut(struct shard_world *w, struct ask *a, uint64_t sequence)
{
    ask_cut_as(w, a, sequence, "DOUGONG CUT 1");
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

/* ---- large transactions (BACKUP-13, BACKUP-14) ----------------------------------------------- */

static void ask_large_as(struct shard_world *w,
                         struct ask *a,
                         uint64_t head,
                         uint32_t piece,
                         const char *text)
{
    struct work k;
    work_init(&k);
    work_add(&k, 0, text);
    k.work.flags = TXN_IS_LARGE;
    k.work.piece = piece;
    ask_work(w, a, COMMAND_ID_TXNPREPARE, &k, head + piece);
    work_deinit(&k);
    pass(w, 0);
}

static void ask_large(struct shard_world *w, struct ask *a, uint32_t piece, const char *text)
{
    ask_large_as(w, a, 1, piece, text);
}

static void start_large(struct shard_world *w, const char *piece)
{
    struct ask a;
    world_start(w);
    shard_raise_level(w->shard, LEVEL_HISTORY);
    world_settle(w);
    ask_large(w, &a, 1, piece);
    check_vote(&a, TXN_STATE_YES);
}

TEST(a_cut_passes_a_tentative_piece_whose_head_then_waits)
{
    struct shard_world w;
    struct ask a;
    start_large(&w, "DBSIZE");
    ask_cut(&w, &a, CUT);
    check_vote(&a, TXN_STATE_YES);
    ask_large(&w, &a, 0, "SET k 1");
    CHECK(!a.is_done);
    check_order(&w, RELEASE, CUT, 0, TXN_STATE_YES);
    check_vote(&a, TXN_STATE_YES);
    world_stop(&w);
}

TEST(a_head_that_is_logged_under_a_cut_votes_no)
{
    struct shard_world w;
    struct ask a;
    start_large(&w, "DBSIZE");
    ask_cut(&w, &a, CUT);
    check_vote(&a, TXN_STATE_YES);
    cut_hold_end(w.shard); /* A new leader knows as little. */
    ask_large(&w, &a, 0, "SET k 1");
    check_vote(&a, TXN_STATE_NO_CONFLICT);
    world_stop(&w);
}

/* A restart takes the locks in the order of their ids, so the cut's may then stand first. */
TEST(a_database_under_a_cut_has_the_same_owner_after_a_restart)
{
    struct shard_world w;
    struct ask a;
    struct replica_base base;
    struct error error;
    struct txn_id head = txn(CUT + 1);
    struct store_medium *medium = store_medium_create();
    world_start_as(&w, GROUP, medium, 0);
    shard_raise_level(w.shard, LEVEL_HISTORY);
    world_settle(&w);
    ask_large_as(&w, &a, head.sequence, 1, "DBSIZE");
    check_vote(&a, TXN_STATE_YES);
    ask_cut(&w, &a, CUT);
    check_vote(&a, TXN_STATE_YES);
    CHECK_EQ(participant_own_databases(w.shard->state.participant, &head), 1u);
    world_restart(&w);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK_EQ(shard_txn_counts(w.shard).prepared, 2u);
    CHECK_EQ(participant_own_databases(w.shard->state.participant, &head), 1u);
    world_stop(&w);
    store_medium_destroy(medium);
}

TEST(a_cut_waits_for_the_last_piece_of_a_commit)
{
    struct shard_world w;
    struct ask a;
    start_large(&w, "SET piece 1");
    ask_large(&w, &a, 0, "SET head 1");
    check_vote(&a, TXN_STATE_YES);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_YES);
    ask_cut(&w, &a, CUT);
    CHECK(!a.is_done);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_vote(&a, TXN_STATE_YES);
    world_stop(&w);
}

TEST(probes_hold_a_piece_for_two_seconds_and_no_writer_behind_it)
{
    struct shard_world w;
    struct ask a;
    start_large(&w, "SET piece 1");
    check_order(&w, COMMAND_ID_TXNMARK, 0, 0, TXN_STATE_NONE);
    ask_large(&w, &a, 2, "SET k 1");
    check_command(&w, "SET k 2", OK);
    pass(&w, 1999);
    check_order(&w, COMMAND_ID_TXNMARK, 0, 0, TXN_STATE_NONE);
    CHECK(!a.is_done);
    pass(&w, 1);
    check_vote(&a, TXN_STATE_YES);
    world_stop(&w);
}

/* ---- partial cuts (BACKUP-12) ---------------------------------------------------------------- */

static void ask_partial_cut(struct shard_world *w, struct ask *a, unsigned lost)
{
    char text[64];
    (void)snprintf(text, sizeof text, "DOUGONG PARTIALCUT 1 0,%u", lost);
    ask_cut_as(w, a, CUT, text);
    world_settle(w);
}

/* The votes have this sequence and the next. The second is sequenced. */
static void start_stranded(struct shard_world *w, uint64_t sequence, struct store_medium *medium)
{
    struct ask a;
    struct work k;
    world_start_as(w, GROUP, medium, 0);
    shard_raise_level(w->shard, LEVEL_HOSTS);
    world_settle(w);
    check_prepare(w, sequence, "SET stuck 1", TXN_STATE_YES, OK);
    work_init(&k);
    k.participants[0] = TXN_SEQUENCER;
    k.participants[2] = GROUP;
    k.work.flags = TXN_IS_SEQUENCED;
    work_add(&k, 0, "SET sequenced 1");
    ask_work(w, &a, COMMAND_ID_TXNPREPARE, &k, sequence + 1);
    work_deinit(&k);
    pass(w, 0);
    check_vote(&a, TXN_STATE_YES);
}

TEST(a_partial_cut_names_stranded_keys_and_leaves_them_locked)
{
    static const char *const held[] = {"GET stuck", "GET sequenced", "DBSIZE", "SET k 1"};
    static struct doubts doubts;
    struct shard_world w;
    struct ask a;
    struct ask asks[COUNT_OF(held)];
    struct resp_value v;
    start_stranded(&w, 1, NULL);
    ask_partial_cut(&w, &a, GROUP + 2);
    struct bytes reply = answer_of(&a).replies;
    CHECK_EQ(resp_value_read(&reply, &v), STATUS_OK);
    struct decoder d = decoder_of(v.text);
    doubts_decode(&d, &doubts);
    CHECK_EQ(doubts.count, 2u);
    check_vote(&a, TXN_STATE_YES);
    for (size_t i = 0; i < COUNT_OF(held); i++) {
        ask(&w, &asks[i], held[i]);
        pass(&w, 0);
        CHECK(!asks[i].is_done);
    }
    check_order(&w, RELEASE, CUT, 0, TXN_STATE_YES);
    check_reply(&asks[COUNT_OF(held) - 1], OK);
    world_stop(&w);
    for (size_t i = 0; i + 1 < COUNT_OF(held); i++) {
        forget(&asks[i]);
    }
}

TEST(a_partial_cut_waits_for_the_votes_of_healthy_groups)
{
    struct shard_world w;
    struct ask a;
    start_stranded(&w, 1, NULL);
    ask_partial_cut(&w, &a, GROUP + 1);
    CHECK(!a.is_done);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    pass(&w, 0);
    check_vote(&a, TXN_STATE_YES);
    world_stop(&w);
}

TEST(a_partial_cut_and_stranded_votes_are_loaded_in_either_order)
{
    for (uint64_t sequence = 1; sequence <= CUT + 1; sequence += CUT) {
        struct shard_world w;
        struct ask a;
        struct store_medium *medium = store_medium_create();
        start_stranded(&w, sequence, medium);
        ask_partial_cut(&w, &a, GROUP + 2);
        check_vote(&a, TXN_STATE_YES);
        uint64_t hash = shard_hash(w.shard);
        struct replica_base base;
        struct error error;
        world_restart(&w);
        CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
        store_ready(&w.store);
        CHECK_EQ(shard_txn_counts(w.shard).prepared, 3u);
        CHECK_EQ(shard_hash(w.shard), hash);
        world_stop(&w);
        store_medium_destroy(medium);
    }
}
