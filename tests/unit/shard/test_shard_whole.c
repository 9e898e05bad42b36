/* Tests whole databases in transactions: walks over uncached keys, flushes, locks and levels. */
#include <stdio.h>

#include "base/level.h"
#include "txn_world.h"

#define ALL 1000u /* per mille: every row of the engine must be fetched */
#define WALK_OF_TWO "*3\r\n:2\r\n$1\r\na\r\n$1\r\nb\r\n"

static void start(struct shard_world *w, unsigned misses)
{
    world_start_missing(w, NULL, misses);
    shard_raise_level(w->shard, LEVEL_READS);
    world_settle(w);
    CHECK_EQ(shard_level(w->shard), LEVEL_READS);
}

/* Moves all rows into the engine, and out of the write buffer and the cache. */
static void push_out(struct shard_world *w)
{
    store_write_back_soon(&w->store);
    for (unsigned i = 0; i < 3; i++) {
        world_turn(w);
    }
}

/* In order of slots: b, then a. */
static void set_two(struct shard_world *w)
{
    check_command(w, "SET a 1", OK);
    check_command(w, "SET b 2", OK);
}

/* ---- walks ----------------------------------------------------------------------------------- */

/* Without any cache a row that was read is gone in the next turn; both kinds are needed at once. */
TEST(keys_and_a_walk_that_are_not_at_hand)
{
    struct shard_world w;
    start(&w, ALL);
    set_two(&w);
    push_out(&w);
    check_exec(&w,
               0,
               "GET a;WALK 0;DEL a;WALK 0;SET c 3;WALK 0 MATCH c",
               TXN_STATE_COMMITTED,
               "$1\r\n1\r\n*3\r\n:2\r\n$1\r\nb\r\n$1\r\na\r\n:1\r\n*2\r\n:1\r\n$1\r\nb\r\n" OK
               "*2\r\n:2\r\n$1\r\nc\r\n");
    CHECK(!w.shard->apply.view.is_walking);
    CHECK_EQ(w.shard->apply.view.walked_rows.count, 0u);
    push_out(&w);
    check_prepare(&w,
                  1,
                  "WALK 0;SET d 4;WALK 0 MATCH d;FLUSHDB;WALK 0;SET e 5;WALK 0",
                  TXN_STATE_YES,
                  "*3\r\n:2\r\n$1\r\nb\r\n$1\r\nc\r\n" OK "*2\r\n:3\r\n$1\r\nd\r\n" OK
                  "*1\r\n:0\r\n" OK "*2\r\n:1\r\n$1\r\ne\r\n");
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_command(&w, "DBSIZE", ":1\r\n");
    check_command(&w, "GET e", "$1\r\n5\r\n");
    world_stop(&w);
}

/* ---- locks ----------------------------------------------------------------------------------- */

/* Until the outcome nothing of the database is written, nor read if it is flushed. */
TEST(a_prepared_flush_holds_the_database)
{
    struct shard_world w;
    struct ask asks[4];
    start(&w, 0);
    set_two(&w);
    check_prepare(&w, 1, "FLUSHDB;SET c 3", TXN_STATE_YES, OK OK);
    check_prepare(&w, 2, "SET a 5", TXN_STATE_NO_CONFLICT, "");
    check_prepare(&w, 3, "DBSIZE", TXN_STATE_NO_CONFLICT, "");
    ask(&w, &asks[0], "GET a");
    ask(&w, &asks[1], "SET a 6");
    ask(&w, &asks[2], "DBSIZE");
    ask(&w, &asks[3], "GET none");
    world_settle(&w);
    for (unsigned i = 0; i < 4; i++) {
        CHECK(!asks[i].is_done);
    }
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    world_settle(&w);
    buf_deinit(&asks[0].reply); /* beside the SET: either is right */
    check_reply(&asks[1], OK);
    buf_deinit(&asks[2].reply);
    check_reply(&asks[3], NIL);
    check_command(&w, "MGET a b c", "*3\r\n$1\r\n6\r\n$-1\r\n$1\r\n3\r\n");
    world_stop(&w);
}

/* Counting locks out writes alone; and where a key is locked nobody counts. */
TEST(a_prepared_count_holds_writes)
{
    struct shard_world w;
    struct ask a;
    start(&w, 0);
    set_two(&w);
    check_prepare(&w, 1, "DBSIZE;GET a", TXN_STATE_YES, ":2\r\n$1\r\n1\r\n");
    check_command(&w, "GET a", "$1\r\n1\r\n");
    ask(&w, &a, "SET new 1");
    world_settle(&w);
    CHECK(!a.is_done);
    check_order(&w, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    world_settle(&w);
    check_reply(&a, OK);
    check_prepare(&w, 2, "GET b", TXN_STATE_YES, "$1\r\n2\r\n");
    check_prepare(&w, 3, "WALK 0", TXN_STATE_NO_CONFLICT, "");
    struct work k;
    work_init(&k);
    work_add_all(&k, "FLUSHDB;DBSIZE");
    ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
    work_deinit(&k);
    world_settle(&w);
    CHECK(!a.is_done);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 2, 0, TXN_STATE_COMMITTED);
    world_settle(&w);
    check_answer(&a, TXN_STATE_COMMITTED, OK ":0\r\n");
    world_stop(&w);
}

/* ---- levels and space ------------------------------------------------------------------------ */

TEST(below_the_level_it_is_refused)
{
    static const char *const bodies[] = {"FLUSHDB", "DBSIZE", "WALK 0", "SET a 1;FLUSHALL"};
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        struct shard_world w;
        struct work k;
        struct ask a;
        world_start(&w);
        shard_raise_level(w.shard, LEVEL_DELETIONS);
        world_settle(&w);
        work_init(&k);
        work_add_all(&k, bodies[i]);
        ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
        work_deinit(&k);
        world_settle(&w);
        CHECK(a.is_done);
        CHECK(strstr((const char *)a.reply.data, "needs level 2 of the cluster") != NULL);
        buf_deinit(&a.reply);
        check_command(&w, "FLUSHDB", OK); /* alone as ever */
        world_stop(&w);
    }
}

/* SPACE-1: flushes free space, also in a transaction. */
TEST(full_disks_let_a_flush_pass)
{
    struct shard_world w;
    struct ask a;
    start(&w, 0);
    set_two(&w);
    w.space = SHARD_SPACE_TO_FREE;
    check_exec(&w, 0, "DBSIZE;FLUSHDB;WALK 0", TXN_STATE_COMMITTED, ":2\r\n" OK "*1\r\n:0\r\n");
    struct work k;
    work_init(&k);
    work_add_all(&k, "FLUSHDB;SET a 1");
    ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
    work_deinit(&k);
    check_verdict(&a, SHARD_NO_SPACE);
    world_stop(&w);
}
