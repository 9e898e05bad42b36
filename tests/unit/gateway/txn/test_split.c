/*
 * Real shards split at each moment of a client's work, which must get the replies that it gets
 * without a split (SPLIT-10 to SPLIT-12). Keys j n leave group 1, and keys k o leave group 2.
 */
#include "combine_world.h"
#include "gateway/txn/internal.h"
#include "gateway/txn/vote/absence.h"
#include "shard/txn/participant.h"
#include "shard/txn/parts.h"

#define MOMENTS 6u
#define LAG_MS 3u
#define CHILD (GROUPS + 1u)

static const uint16_t borders[] = {[1] = 13 * BAND_SLOTS, [2] = 29 * BAND_SLOTS};

static void start_with_keys(void)
{
    start();
    for (uint32_t g = 1; g <= GROUPS; g++) {
        gw->groups[g].shard->state.range = gw->slots.ranges[g];
        gw->groups[g].shard->options.scripts = &gw->scripts;
        shard_update_home(gw->groups[g].shard);
    }
    CHECK_TEXT(reply_to("MSET b 1 j 2 c 3 k 4"), "+OK");
    pass(3);
}

static void split_shard(uint32_t parent)
{
    struct shard *s = gw->groups[parent].shard;
    uint16_t child = (uint16_t)(gw->slots.group_count + 1);
    shard_split(s, &(struct split_order){child, child, borders[parent], 1});
    for (unsigned ms = 0; shard_range_version(s) == 0; ms++) {
        CHECK(ms < TIMEOUT_MS);
        pass(1);
    }
}

/* Starts the child on its parent's store, and tells the gateway. */
static void announce(uint32_t parent)
{
    uint16_t number = (uint16_t)slot_table_split(&gw->slots, parent, borders[parent]);
    struct shard_world *w = &gw->groups[number];
    struct shard_options options = {
        .group = number,
        .loans = &gw->groups[parent].loans,
        .scripts = &gw->scripts,
        .level_newest = LEVEL_NEWEST,
    };
    struct replica_base base;
    struct error error;
    world_start_as(w, number, NULL, 0);
    fake_env_advance(&w->env, (gw->env.now_us - w->env.now_us) / MS_US);
    shard_stop(w->shard);
    shard_destroy(w->shard);
    w->shard = shard_create(&w->env.base, &gw->groups[parent].store, &w->stats, &options);
    w->replica.shard = w->shard;
    shard_attach(w->shard, &w->replica);
    CHECK_EQ(shard_replica_events()->restore(w->shard, GENERATION_BIRTH, &base, &error), STATUS_OK);
    gw->places[number] =
        (struct router_group){w->shard, &w->replica, .node_count = 3, .nodes = {NODE, 1, 2}};
    txn_add_group(gw->m, number);
    router_group_split(gw->router, parent);
}

static void split(uint32_t parent)
{
    split_shard(parent);
    announce(parent);
}

/* At moment 0 the gateway's table is outdated already. The second split meets the new plan. */
static void check_pieces(uint32_t piece_keys, const char *pipeline, const char *replies)
{
    for (unsigned i = 0; i < 2 * MOMENTS; i++) {
        unsigned moment = i / 2;
        start_with_keys();
        gw->m->options.piece_keys = piece_keys;
        if (moment == 0) {
            split_shard(1);
        }
        say(0, pipeline);
        if (moment > 0) {
            pass(moment - 1);
            split_shard(1);
        }
        pass(i % 2 * LAG_MS);
        announce(1);
        split(2);
        CHECK_TEXT(told(0), replies);
        stop();
    }
}

static void check(const char *pipeline, const char *replies)
{
    check_pieces(0, pipeline, replies);
}

/* ---- SPLIT-11 -------------------------------------------------------------------------------- */

TEST(a_transaction_of_one_group_keeps_its_place)
{
    check("INCR b & INCR j; INCR j & INCR n; INCR j; GET j & GET b; RENAME j b & INCR b; GET b",
          ":2:3 :4:1 :5 $15$12 +OK:6 $16");
}

TEST(votes_and_reads_keep_the_order_of_their_keys)
{
    check("MSET k 5 b 6 c 7 j 8 k 9 & MGET j c b k", "+OK*4$18$17$16$19");
    check("MGET k b c j n", "*5$14$11$13$12$-1");
}

TEST(whole_databases_include_the_new_groups)
{
    check("DBSIZE & KEYS j* & DEL b j c & RANDOMKEY", ":4*1$1j:3$1k");
    check("SCAN 0 MATCH k & FLUSHALL; EXISTS b j c k", "*2$10*1$1k+OK :0");
}

TEST(runs_at_the_gateway_start_over)
{
    check("RENAME j k; MGET j k", "+OK *2$-1$12");
    check("EVAL redis.call('INCR','j')\treturn\tredis.call('INCR','k') 0; GET j", ":5 $13");
    check("EVAL return\tredis.call('DEL',unpack(redis.call('KEYS','*'))) 0; EXISTS j k", ":4 :0");
    check_pieces(2, "INCR b & INCR j & INCR c & INCR k; MGET j k", ":2:3:4:5 *2$13$15");
}

#define COUNT "EVAL return\tredis.call('INCR',KEYS[1]) 1 "

TEST(joined_requests_part)
{
    check("INCR j;" COUNT "b; GET j; INCR b & INCR j;" COUNT "j", ":3 :2 $13 :3:4 :5");
    check(COUNT "b;" COUNT "j;" COUNT "j;" COUNT "b; MGET b j", ":2 :3 :4 :3 *2$13$14");
}

TEST(a_combination_goes_on)
{
    check("INCR j; INCR k; INCR j & INCR b; INCR c; INCR j", ":3 :5 :4:2 :4 :5");
}

TEST(a_group_may_split_while_a_combination_gathers)
{
    start_with_keys();
    gw->is_frozen[4] = true;
    say(1, "INCR a; INCR d; INCR a");
    pass(1);
    say(0, "INCR j; INCR k; INCR j");
    split(1);
    CHECK_EQ(combiner_counts(gw->combiner).gathering, 1u);
    gw->is_frozen[4] = false;
    CHECK_TEXT(told(0), ":3 :5 :4");
    stop();
}

TEST(a_pipeline_that_has_moved_as_a_whole_is_not_combined)
{
    check("INCR j; INCR j & INCR n; INCR j; INCR j & INCR n", ":3 :4:1 :5 :6:2");
}

static void on_watched(struct txn_watch_request *r, bool is_good)
{
    (void)r;
    CHECK(is_good);
    gw->clients[0].open--;
}

TEST(a_split_changes_no_watched_key)
{
    struct txn_key keys[] = {{.key = bytes_of_text("j")},
                             {.key = bytes_of_text("b")},
                             {.key = bytes_of_text("n")},
                             {.key = bytes_of_text("o")},
                             {.key = bytes_of_text("k")}};
    uint64_t versions[sizeof keys / sizeof keys[0]];
    for (size_t i = 0; i < 4 * (sizeof keys / sizeof keys[0]); i++) {
        size_t last = i / 4;
        bool is_changed = i % 2 == 1;
        start_with_keys();
        struct caller *c = gw->clients;
        struct txn_watch_request r = {keys, last + 1, &c->pipeline, versions, .done = on_watched};
        split_shard(1);
        c->open++;
        txn_watch(gw->m, &r);
        pass(LAG_MS);
        announce(1);
        (void)await(0);
        if (is_changed) {
            CHECK_TEXT(reply_to("MSET j 0 b 0 n 0 o 0 k 0; DEL n o"), "+OK :2");
        }
        split_shard(2);
        gw->m->options.piece_keys = i % 4 < 2 ? 0 : 1;
        c->watch = &(struct txn_compare){.version = versions[last], .key = keys[last].key};
        say(0, "INCR c & INCR g");
        pass(LAG_MS);
        announce(2);
        CHECK_TEXT(told(0), is_changed ? "none" : ":4:1");
        stop();
    }
}

TEST(a_plan_outlasts_the_split_of_a_group_that_it_has_not_asked_yet)
{
    start_with_keys();
    gw->clients[0].is_strict = true; /* So it is not sequenced. */
    gw->is_frozen[1] = true;
    say(0, "INCR b & INCR k");
    container_of(gw->m->txns.prev, struct txn, link)->conflicts = TXN_CONFLICTS_MAX;
    split(2);
    gw->is_frozen[1] = false;
    CHECK_TEXT(told(0), ":2:5");
    CHECK_EQ(txn_counts(gw->m).pessimistic, 2u);
    CHECK(participant_rows(gw->groups[CHILD].shard->state.participant) > 0);
    stop();
}

/* A FENCE fails in a run that guesses its lock, and a large transaction may then fall back. */
TEST(a_new_plan_forgets_how_the_last_run_has_ended)
{
    start_with_keys();
    uint64_t before = txn_counts(gw->m).committed;
    split_shard(1);
    say(0, "INCR b & INCR k");
    container_of(gw->m->txns.prev, struct txn, link)->fetched.runner.end = SCRIPT_FENCED;
    announce(1);
    CHECK_TEXT(told(0), ":2:5");
    CHECK_EQ(txn_counts(gw->m).committed, before + 1);
    stop();
}

TEST(pages_in_pieces_are_written_with_their_head)
{
    start_with_keys();
    CHECK_TEXT(reply_to("RPUSH n #3000 #3000 #3000 #3000 #3000 #3000 x"), ":7");
    gw->m->options.piece_keys = 1;
    uint64_t before = gw->m->sequence_last;
    say(0, "COPY n a");
    while (gw->clients[0].open > 0) {
        pass(1);
        CHECK(shard_audit_pages(gw->groups[4].shard));
    }
    CHECK(gw->m->sequence_last - before > 4);
    CHECK_TEXT(reply_to("LINDEX a -1"), ":1 $1x");
    stop();
}

TEST(reservations_do_not_outlast_their_plan)
{
    start_with_keys();
    split_shard(2);
    say(0, "RENAME b k");
    container_of(gw->m->txns.prev, struct txn, link)->attempts = 1;
    pass(2 * LAG_MS);
    CHECK_EQ(gw->groups[1].shard->lock_queue->reserved.names.count, 1u);
    announce(2);
    CHECK(await(0) < RESERVATION_MS / 4);
    CHECK_TEXT(reply_to("MGET b k"), "+OK *2$-1$11");
    stop();
}

/* ---- SPLIT-10 -------------------------------------------------------------------------------- */

TEST(a_removed_node_ends_in_all_groups)
{
    const struct txn_id late = {.node = 2, .start_number = 1, .sequence = 1};
    for (unsigned moment = 0; moment < 3 * GROUPS; moment++) {
        start_with_keys();
        CHECK(!txn_close_node(gw->m, late.node, late.start_number));
        pass(moment);
        split_shard(2);
        pass(4 * GROUPS);
        bool is_closed = txn_close_node(gw->m, late.node, late.start_number);
        announce(2);
        const struct participant *child = gw->groups[CHILD].shard->state.participant;
        CHECK(!is_closed || participant_is_closed(child, &late));
        for (unsigned ms = 0; !txn_close_node(gw->m, late.node, late.start_number); ms++) {
            CHECK(ms < TIMEOUT_MS);
            pass(1);
        }
        CHECK_EQ(participant_state(child, &late), TXN_STATE_FINISHED);
        stop();
    }
}

/* ---- SPLIT-12 -------------------------------------------------------------------------------- */

static void on_decided(struct absence_use *use)
{
    (void)use;
    gw->clients[0].open--;
}

static void ask_for_absence(struct absence_use *use)
{
    struct absent_keys keys = {{bytes_of_text("d")}, 1, .target_key = bytes_of_text("j")};
    *use = (struct absence_use){.decided = on_decided};
    gw->clients[0].open++;
    CHECK(!absence_acquire(gw->m, use, &keys));
}

static void on_missed(struct txn_request *r, enum txn_outcome outcome)
{
    (void)r;
    CHECK_EQ(outcome, TXN_CHANGED);
    gw->clients[0].open--;
}

TEST(an_absence_lock_does_not_follow_its_target)
{
    struct absence_use use;
    struct bytes args[ARGS_MAX];
    start_with_keys();
    struct caller *c = gw->clients;
    struct txn_command pop = parse("DEL j", args, &c->told);
    struct txn_request r =
        {&pop, 1, .resp = 2, .pipeline = &c->pipeline, .replies = &c->told, .done = on_missed};
    ask_for_absence(&use);
    (void)await(0);
    split_shard(1);
    c->open++;
    absence_submit(&use, &r);
    announce(1);
    (void)await(0);
    absence_release(&use, TXN_CHANGED);
    stop();
}

TEST(an_absence_lock_is_refused_after_a_split)
{
    struct absence_use use;
    start_with_keys();
    gw->is_frozen[3] = true;
    ask_for_absence(&use);
    split(1);
    gw->is_frozen[3] = false;
    (void)await(0);
    CHECK(use.lock == NULL);
    stop();
}

/* ---- BACKUP-1 -------------------------------------------------------------------------------- */

TEST(a_cut_holds_back_marks_until_all_groups_have_voted)
{
    start_with_keys();
    gw->is_frozen[GROUPS] = true;
    say(0, "DOUGONG CUT 1 & DOUGONG CUT 1");
    pass(MOMENTS);
    say(1, "FENCEMIN b 1 & FENCEMIN b 2");
    pass(MOMENTS);
    CHECK_EQ(gw->clients[1].open, 1u);
    gw->is_frozen[GROUPS] = false;
    CHECK_TEXT(told(1), "+OK+OK");
    (void)await(0);
    stop();
}
