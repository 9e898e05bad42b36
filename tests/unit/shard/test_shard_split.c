/* Tests SPLIT, and a parent and its child that share a home (SPLIT-1 to SPLIT-5, SPLIT-8). */
#include <stdio.h>

#include "txn_world.h"

/* The keys b and c lie below the border, and a and d above it. */
#define BORDER 8192u
#define CHILD (GROUP + 1u)
#define EPOCH 9u

static const struct split_order order = {EPOCH, CHILD, BORDER, 1};
static struct shard_world parent;
static struct shard_world child; /* Its shard is on the parent's store. */

static void start(void)
{
    world_start_missing(&parent, store_medium_create(), 0);
    child = (struct shard_world){0};
    shard_raise_level(parent.shard, LEVEL_NEWEST);
    world_settle(&parent);
    check_command(&parent, "SET a 1 EX 100", OK);
    check_command(&parent, "SET b 2 EX 100", OK);
    check_command(&parent, "SETRANGE c 20000 3", ":20001\r\n");
    check_command(&parent, "SETRANGE d 20000 4", ":20001\r\n");
}

static void stop_child(void)
{
    if (child.shard != NULL) {
        world_stop(&child);
        child.shard = NULL;
    }
}

static void stop(void)
{
    stop_child();
    world_stop(&parent);
    store_medium_destroy(parent.medium);
}

static enum status restore(struct shard_world *w, uint32_t generation, struct replica_base *out)
{
    struct error error;
    return shard_replica_events()->restore(w->shard, generation, out, &error);
}

static enum status adopt(struct replica_base *out_base)
{
    struct shard_options options = {
        .group = CHILD,
        .loans = &parent.loans,
        .level_newest = LEVEL_NEWEST,
    };
    world_start_as(&child, CHILD, NULL, 0);
    shard_stop(child.shard);
    shard_destroy(child.shard);
    child.shard = shard_create(&child.env.base, &parent.store, &child.stats, &options);
    child.replica.shard = child.shard;
    shard_attach(child.shard, &child.replica);
    return restore(&child, GENERATION_BIRTH, out_base);
}

static void ask_split(const struct split_order *o)
{
    shard_split(parent.shard, o);
    world_turn(&parent);
    world_settle(&parent);
    parent.range_version = shard_range_version(parent.shard);
}

static void split(void)
{
    struct replica_base base;
    ask_split(&order);
    CHECK_EQ(shard_range(parent.shard).end, BORDER);
    CHECK_EQ(adopt(&base), STATUS_OK);
    CHECK_EQ(base.index, parent.replica.index_last);
    CHECK_EQ(base.config.members[0].id, replica_id_placed(1, 0, EPOCH));
}

/* Logs the order as a leader would that has not seen the entries before it. */
static void force_split(void)
{
    static const uint8_t golden[] = {9, 0, 0, 0, 4, 0, 0, 0x20, 1, 0, 0, 0, 0, 0, 0, 0};
    (void)shard_gather_alone(parent.shard, COMMAND_ID_SPLIT, bytes_of(golden, sizeof golden));
    world_settle(&parent);
}

static uint64_t rows_between(struct bytes first, struct bytes end)
{
    struct omap_item row;
    struct buf from;
    uint64_t count = 0;
    buf_init(&from, MIB);
    buf_append_bytes(&from, first);
    while (store_seek(&parent.store, buf_bytes(&from), 0, &row) == STATUS_OK &&
           bytes_compare(row.key, end) < 0) {
        count++;
        buf_clear(&from, SIZE_MAX);
        buf_append_bytes(&from, row.key);
        buf_append(&from, "", 1);
    }
    buf_deinit(&from);
    return count;
}

static uint64_t rows_of_groups(void)
{
    return rows_between(bytes_of("\0", 1), bytes_of("\xff", 1));
}

/* Checks that none of these ranges has a row, and frees the list. */
static void check_empty(struct buf *drops)
{
    struct bytes from;
    struct bytes to;
    CHECK(drops->size > 0);
    for (size_t at = 0; store_drops_next(buf_bytes(drops), &at, &from, &to);) {
        CHECK_EQ(rows_between(from, to), 0);
    }
    buf_deinit(drops);
}

static void check_whole(struct shard_world *w)
{
    check_command(w, w == &child ? "GET a" : "GET b", w == &child ? "$1\r\n1\r\n" : "$1\r\n2\r\n");
    check_command(w, "DBSIZE", ":2\r\n");
    CHECK(shard_audit_pages(w->shard) && shard_audit_bands(w->shard));
}

/* ---- when SPLIT has an effect ---------------------------------------------------------------- */

TEST(a_split_waits_for_votes_while_writes_pass)
{
    start();
    check_prepare(&parent, 1, "SET a 1;SET b 2", TXN_STATE_YES, OK OK);
    force_split();
    ask_split(&order);
    check_prepare(&parent, 2, "SET e 1", TXN_STATE_NO_CONFLICT, "");
    check_command(&parent, "DEL e", ":0\r\n");
    CHECK_EQ(shard_split_epoch(parent.shard), 0);
    check_order(&parent, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    world_settle(&parent);
    CHECK_EQ(shard_range(parent.shard).end, BORDER);
    stop();
}

TEST(an_attempt_ends_its_hold)
{
    start();
    check_prepare(&parent, 1, "SET a 1", TXN_STATE_YES, OK);
    ask_split(&order);
    fake_env_advance(&parent.env, 500);
    world_turn(&parent);
    ask_split(&order);
    check_prepare(&parent, 2, "SET e 1", TXN_STATE_YES, OK);
    stop();
}

/* Returns the length of the next hold, while one transaction sends a piece every 100 ms. */
static unsigned hold_ms_amid_pieces(uint32_t *inout_piece)
{
    unsigned held_ms = 0;
    for (; held_ms == 0 || shard_is_splitting(parent.shard); fake_env_advance(&parent.env, 100)) {
        struct ask a;
        struct work k;
        work_init(&k);
        work_add(&k, 0, "SET a 1");
        k.work.flags = TXN_IS_LARGE;
        k.work.piece = ++*inout_piece;
        ask_work(&parent, &a, COMMAND_ID_TXNPREPARE, &k, 1 + k.work.piece);
        work_deinit(&k);
        ask_split(&order);
        buf_deinit(&a.reply);
        held_ms += shard_is_splitting(parent.shard) ? 100 : 0;
    }
    return held_ms;
}

TEST(every_fifth_attempt_outlasts_a_large_transaction)
{
    uint32_t piece = 0;
    start();
    for (unsigned attempt = 1; attempt <= 6; attempt++) {
        CHECK_EQ(hold_ms_amid_pieces(&piece), attempt == 5 ? 4000 : 500);
    }
    stop();
}

static void ask_piece(struct ask *a, uint32_t piece, unsigned flags, const char *command)
{
    struct work k;
    work_init(&k);
    work_add(&k, 0, command);
    k.work.flags = TXN_IS_LARGE | flags;
    k.work.piece = piece;
    ask_work(&parent, a, COMMAND_ID_TXNPREPARE, &k, 1 + piece);
    work_deinit(&k);
    world_settle(&parent);
}

TEST(an_open_transaction_that_awaits_a_database_gives_way_to_the_second_attempt)
{
    struct ask lock;
    struct ask piece;
    start();
    check_prepare(&parent, 9, "SET a 1", TXN_STATE_YES, OK);
    ask_piece(&lock, 1, TXN_WAITS_FOR_LOCKS, "DBSIZE");
    ask_piece(&piece, 2, 0, "SET b 1");
    check_answer(&piece, TXN_STATE_YES, OK);
    for (unsigned i = 0; i < 2; i++) {
        ask_split(&order);
        CHECK_EQ(lock.reply.size, 0);
        fake_env_advance(&parent.env, 500);
        world_turn(&parent);
    }
    ask_split(&order);
    check_answer(&lock, TXN_STATE_NO_CONFLICT, "");
    stop();
}

TEST(no_split_while_pages_cross_the_border)
{
    start();
    check_command(&parent, "SETRANGE c 900000 3", ":900001\r\n");
    check_command(&parent, "RENAME c a", OK);
    force_split();
    CHECK_EQ(shard_split_epoch(parent.shard), 0);
    fake_env_advance(&parent.env, 100);
    world_settle(&parent);
    force_split();
    CHECK_EQ(shard_range(parent.shard).end, BORDER);
    stop();
}

TEST(no_split_with_other_members_or_after_a_call_off)
{
    start();
    ask_split(&(struct split_order){EPOCH, CHILD, BORDER, 2});
    CHECK_EQ(shard_split_epoch(parent.shard), 0);
    ask_split(&(struct split_order){.epoch = EPOCH, .child = CHILD});
    CHECK_EQ(shard_split_epoch(parent.shard), EPOCH);
    force_split();
    CHECK_EQ(shard_range(parent.shard).end, SLOT_COUNT);
    stop();
}

TEST(the_child_inherits_versions_and_time)
{
    start();
    check_command(&parent, "DEL a", ":1\r\n");
    uint64_t deleted = answered_at(&parent, "a");
    split();
    CHECK_EQ(child.shard->state.operations, parent.shard->state.operations);
    CHECK_EQ(child.shard->state.time_ms, parent.shard->state.time_ms);
    CHECK_EQ(answered_at(&child, "a"), deleted);
    stop();
}

TEST(the_history_leads_to_the_child_and_each_drops_its_own)
{
    static char text[2 * HISTORY_ROW_BYTES];
    struct history_record record;
    start();
    shard_offer_limit(parent.shard,
                      &(struct evict_settings){1, .databases = 1, .history.time_ms = 60000});
    world_settle(&parent);
    split();
    struct decoder d = decoder_of(history_tail(shard_history(parent.shard)));
    history_record_decode(&d, &record);
    CHECK(decoder_is_done(&d) && record.child == CHILD && record.slots.first == BORDER);
    CHECK(history_point_equal(record.birth, history_end(shard_history(child.shard))));
    (void)snprintf(text, sizeof text, "SET {b}%0*d 1", (int)HISTORY_ROW_BYTES, 0);
    check_command(&parent, text, OK);
    text[strlen("SET {")] = 'a';
    check_command(&child, text, OK);
    struct bytes of_parent = bytes_of("\0\3\0\0\0\0u", 7);
    CHECK_EQ(rows_between(of_parent, bytes_of("\0\4", 2)), 1);
    shard_drop_state(parent.shard);
    CHECK_EQ(rows_between(of_parent, bytes_of("\0\4", 2)), 0);
    CHECK_EQ(rows_between(bytes_of("\0\4\0\0\0\1u", 7), bytes_of("\0\5", 2)), 1);
    stop();
}

TEST(a_later_replica_drops_the_upper_slots)
{
    start();
    parent.replica.is_newcomer = true;
    ask_split(&order);
    check_whole(&parent);
    CHECK_EQ(parent.loans.count, 0);
    CHECK_EQ(rows_between(bytes_of("\0\3\0\0\0\0o", 7), bytes_of("\xff", 1)),
             shard_stored_rows(parent.shard));
    stop();
}

/* ---- requests -------------------------------------------------------------------------------- */

TEST(an_older_range_version_is_moved_whatever_its_keys)
{
    struct ask before;
    struct ask behind;
    struct ask read;
    start();
    ask(&parent, &before, "INCR a");
    shard_split(parent.shard, &order);
    world_turn(&parent);
    ask(&parent, &behind, "INCR b");
    ask(&parent, &read, "GET a");
    world_settle(&parent);
    check_reply(&before, ":2\r\n");
    check_verdict(&behind, SHARD_MOVED);
    check_verdict(&read, SHARD_REFUSED);
    ask_again(&parent, &before, "INCR a", before.id);
    check_reply(&before, ":2\r\n");
    ask(&parent, &read, "GET b");
    check_verdict(&read, SHARD_MOVED);
    parent.range_version = 2;
    ask(&parent, &read, "GET b");
    check_verdict(&read, SHARD_REFUSED);
    parent.range_version = 1;
    check_whole(&parent);
    stop();
}

/* ---- a shared home --------------------------------------------------------------------------- */

TEST(walks_keep_to_their_slots)
{
    start();
    split();
    check_command(&parent, "SCAN 0 MATCH [ad]", "*2\r\n$14\r\n35184372088832\r\n*0\r\n");
    check_command(&child, "SCAN 0 MATCH [bc]", "*2\r\n$1\r\n0\r\n*0\r\n");
    for (unsigned i = 0; i < 2; i++) {
        struct shard_world *w = i == 0 ? &parent : &child;
        CHECK_EQ(shard_walk_entry(w->shard, 99, bytes_of("", 0), 1), STATUS_OK);
        CHECK_EQ(w->shard->apply.view.walked_rows.count, 2);
        shard_walk_end(w->shard);
        check_whole(w);
    }
    stop();
}

TEST(a_flush_spares_the_other_half)
{
    for (unsigned i = 0; i < 2; i++) {
        struct shard_world *w = i == 0 ? &parent : &child;
        struct buf drops;
        start();
        split();
        check_command(w, "FLUSHALL", OK);
        check_whole(i == 0 ? &child : &parent);
        buf_init(&drops, MIB);
        shard_flushed_rows(w->shard, &drops);
        check_empty(&drops);
        stop();
    }
}

TEST(each_half_leaves_with_its_own_rows_and_chores)
{
    for (unsigned i = 0; i < 2; i++) {
        struct shard_world *last = i == 0 ? &parent : &child;
        start();
        split();
        check_command(&parent, "SETRANGE {b}x 900000 3", ":900001\r\n");
        check_command(&child, "SETRANGE {a}x 900000 3", ":900001\r\n");
        check_command(&parent, "DEL {b}x", ":1\r\n");
        check_command(&child, "DEL {a}x", ":1\r\n");
        shard_retire(i == 0 ? child.shard : parent.shard);
        fake_env_advance(&last->env, 100);
        world_settle(last);
        check_whole(last);
        check_empty(&parent.loans.dropped);
        buf_init(&parent.loans.dropped, MIB);
        shard_retire(last->shard);
        CHECK_EQ(rows_of_groups(), 0);
        stop();
    }
}

/* The parent has left or taken a snapshot, and its log still begins at entry 1. */
TEST(a_restart_spares_a_home_without_its_own_group)
{
    struct replica_base base;
    start();
    split();
    check_command(&child, "SETRANGE d 20000 5", ":20001\r\n");
    stop_child();
    world_push_out(&parent);
    shard_drop_state(parent.shard);
    world_restart(&parent);
    CHECK_EQ(restore(&parent, 0, &base), STATUS_OK);
    for (uint64_t i = 1; i < parent.replica.index_last; i++) {
        CHECK_EQ(shard_apply(parent.shard, i, buf_bytes(&parent.replica.entries[i])), STATUS_OK);
    }
    shard_drop_state(parent.shard);
    shard_drop_groups(&parent.store, &parent.loans, 0, CHILD + 1);
    CHECK_EQ(adopt(&base), STATUS_OK);
    check_whole(&child);
    check_command(&child, "GETRANGE d -1 -1", "$1\r\n5\r\n");
    shard_retire(child.shard);
    CHECK_EQ(loans_generation_floor(&parent.loans, GROUP), 1);
    CHECK_EQ(loans_generation_floor(&parent.loans, CHILD), GENERATION_BIRTH + 1);
    stop();
}

TEST(a_lost_or_damaged_loan_is_noticed)
{
    struct bytes key = bytes_of("\xff\xff\0\0\0\0g", 7);
    struct bytes golden = bytes_of("\4\0\3\0\0\0\0\0\0", 9);
    struct replica_base base;
    struct omap_item row;
    struct loans other;
    start();
    ask_split(&order);
    world_restart(&parent);
    CHECK_EQ(store_seek(&parent.store, key, key.size, &row), STATUS_OK);
    CHECK_BYTES(blob_bytes(row.value), golden);
    CHECK_EQ(loans_load(&other, &parent.store, CHILD), STATUS_CORRUPT);
    CHECK_EQ(restore(&parent, 0, &base), STATUS_OK);
    CHECK_EQ(shard_range(parent.shard).end, BORDER);
    parent.loans.count = 0;
    CHECK_EQ(adopt(&base), STATUS_CORRUPT);
    stop();
}
