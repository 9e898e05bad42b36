/* READ-8: a read says when its keys last changed. */
#include "txn_world.h"

static uint64_t changed_at;

static void on_read(struct shard_request *request, enum shard_verdict verdict)
{
    changed_at = request->changed_at;
    on_done(request, verdict);
}

static enum shard_verdict run_read(struct shard_world *w, const char *text, bool is_speculative)
{
    struct ask a;
    ask(w, &a, text);
    CHECK(!a.is_done);
    a.request.done = on_read;
    a.request.is_speculative = is_speculative;
    world_settle(w);
    CHECK(a.is_done && (a.verdict == SHARD_DONE) == (a.reply.size > 0));
    buf_deinit(&a.reply);
    return a.verdict;
}

static bool has_changed(struct shard_world *w, const char *read, uint64_t mark)
{
    CHECK_EQ(run_read(w, read, false), SHARD_DONE);
    return changed_at > mark;
}

TEST(each_kind_of_write_is_a_change)
{
    static const char *const writes[][2] = {
        {"SET k w", OK},
        {"DEL k", ":1\r\n"},
        {"RENAME k l", OK},
        {"EXPIRE k 100", ":1\r\n"},
        {"FLUSHDB", OK},
    };
    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        struct shard_world w;
        world_start(&w);
        check_command(&w, "MSET a v b v k v", OK);
        uint64_t mark = shard_operations(w.shard);
        check_command(&w, "DEL b", ":1\r\n");
        CHECK(!has_changed(&w, "MGET k a absent", mark));
        CHECK(has_changed(&w, "DBSIZE", mark));
        check_command(&w, writes[i][0], writes[i][1]);
        CHECK(has_changed(&w, "MGET k a", mark));
        CHECK(!has_changed(&w, "MGET k a", shard_operations(w.shard)));
        world_stop(&w);
    }
}

TEST(expiry_is_a_change_whether_or_not_the_row_is_gone)
{
    struct shard_world w;
    world_start(&w);
    check_command(&w, "SET due v PX 100", OK);
    check_command(&w, "SET left v PX 100", OK);
    uint64_t mark = shard_operations(w.shard);
    CHECK(!has_changed(&w, "MGET due left", mark));
    fake_env_advance(&w.env, 200);
    CHECK(has_changed(&w, "GET due", mark));
    CHECK(has_changed(&w, "GET left", mark));
    world_stop(&w);
}

TEST(restored_state_may_hide_any_deletion)
{
    struct shard_world w;
    struct replica_base base;
    struct error error;
    struct store_medium *medium = store_medium_create();
    world_start_missing(&w, medium, 0);
    check_command(&w, "SET k v", OK);
    uint64_t mark = shard_operations(w.shard);
    check_command(&w, "DEL k", ":1\r\n");
    world_restart(&w);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK(has_changed(&w, "GET k", mark));
    CHECK(!has_changed(&w, "GET k", shard_operations(w.shard)));
    world_stop(&w);
    store_medium_destroy(medium);
}

TEST(speculative_read_has_no_large_reply)
{
    _Static_assert(sizeof "$262133\r\n\r\n" - 1 + 262133 == VIEW_LARGE_BYTES_MIN, "the limit");
    struct shard_world w;
    world_start(&w);
    check_command(&w, "SETRANGE k 262132 x", ":262133\r\n");
    CHECK_EQ(run_read(&w, "GET k", true), SHARD_DONE);
    check_command(&w, "APPEND k x", ":262134\r\n");
    CHECK_EQ(run_read(&w, "GET k", true), SHARD_FULL);
    CHECK_EQ(run_read(&w, "GET k", false), SHARD_DONE);
    world_stop(&w);
}
