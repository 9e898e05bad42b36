/* Tests that a shard reports a change once it takes effect, and only then (NOTIFY-1). */
#include "txn_world.h"

/* Checks the changes since the last call, given as "event key" with ';' after each. */
static void check_changes(struct changes *changes, const char *wanted)
{
    struct bytes rest = buf_bytes(&changes->records);
    struct buf text;
    buf_init(&text, KIB);
    buf_append_text(&text, changes->has_gap ? "gap;" : "");
    for (struct key_change c; change_take(&rest, &c);) {
        const char *name = c.event == EVENT_FLUSHED ? "flushed" : event_name(c.event);
        buf_printf(&text, "%s %.*s;", name, (int)c.key.size, (const char *)c.key.data);
    }
    CHECK_BYTES(buf_bytes(&text), bytes_of_text(wanted));
    buf_deinit(&text);
    changes_clear(changes);
}

TEST(a_command_reports_once_although_rows_are_missed)
{
    struct shard_world w;
    struct changes changes;
    changes_init(&changes);
    world_start_missing(&w, NULL, 300);
    shard_watch(w.shard, &changes);
    check_command(&w, "MSET a 1 b 2", OK);
    check_changes(&changes, "new a;set a;new b;set b;");
    check_command(&w, "DEL a c", ":1\r\n");
    check_command(&w, "FLUSHDB", OK);
    check_changes(&changes, "del a;flushed ;");
    shard_watch(w.shard, NULL);
    check_command(&w, "SET a 1", OK);
    check_changes(&changes, "");
    world_stop(&w);
    changes_deinit(&changes);
}

TEST(a_vote_reports_at_its_commit)
{
    struct shard_world w;
    struct changes changes;
    changes_init(&changes);
    world_start(&w);
    check_prepare(&w, 1, "INCR a;DEL a", TXN_STATE_YES, ":1\r\n:1\r\n");
    shard_watch(w.shard, &changes);
    check_prepare(&w, 2, "SET b 1", TXN_STATE_YES, OK);
    check_prepare(&w, 3, "GET c", TXN_STATE_YES, NIL);
    check_order(&w, COMMAND_ID_TXNABORT, 2, 0, TXN_STATE_ABORTED);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 3, 0, TXN_STATE_COMMITTED);
    check_changes(&changes, "");
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_changes(&changes, "new a;incrby a;del a;");
    CHECK_EQ(w.shard->changes->prepared.count, 0u);
    world_stop(&w);
    changes_deinit(&changes);
}

TEST(a_snapshot_is_a_gap_and_so_is_the_commit_of_its_vote)
{
    struct shard_world sender;
    struct shard_world w;
    struct changes changes;
    struct replica_base base;
    struct error error = {0};
    changes_init(&changes);
    world_start(&sender);
    check_command(&sender, "SET a 0", OK);
    check_command(&sender, "SET b 0", OK);
    check_prepare(&sender, 1, "SET a 1", TXN_STATE_YES, OK);
    store_write_back_soon(&sender.store);
    world_turn(&sender);
    world_start(&w);
    world_lose(&w);
    shard_watch(w.shard, &changes);
    world_stage(&w, &sender, 7);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 7, &base, &error), STATUS_OK);
    check_changes(&changes, "gap;");
    for (uint64_t i = w.replica.index_last + 1; i <= base.index; i++) {
        buf_init(&w.replica.entries[i], SIZE_MAX / 2);
    }
    w.replica.index_last = w.replica.index_applied = w.replica.index_commit = base.index;
    w.sequence = sender.sequence;
    world_win(&w);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_changes(&changes, "gap;");
    world_stop(&w);
    world_stop(&sender);
    changes_deinit(&changes);
}
