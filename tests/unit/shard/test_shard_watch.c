/*
 * TXN-22: a transaction that watches an absent key fails if the key has existed in the meantime,
 * however it was removed. Changes that did not touch the key do not fail it.
 */
#include <stdio.h>

#include "base/level.h"
#include "txn_world.h"

/* Starts a world, and raises its level. */
static void start(struct shard_world *w, struct store_medium *medium)
{
    world_start_missing(w, medium, 0);
    w->is_expiring = false;
    shard_raise_level(w->shard, LEVEL_DELETIONS);
    world_settle(w);
    CHECK_EQ(shard_level(w->shard), LEVEL_DELETIONS);
}

/* Is "k" as it was when the client was told that version? EXEC and PREPARE must agree. */
static bool is_untouched(struct shard_world *w, uint64_t version, uint64_t sequence)
{
    static const enum command_id ways[] = {COMMAND_ID_TXNPREPARE, COMMAND_ID_EXEC};
    bool is_equal[2];
    for (size_t i = 0; i < 2; i++) {
        struct work k;
        struct ask a;
        work_init(&k);
        work_compare(&k, "k", version, true);
        work_add_all(&k, "SET mine 1");
        ask_work(w, &a, ways[i], &k, i == 0 ? sequence : 0);
        world_settle(w);
        struct txn_answer answer = answer_of(&a);
        is_equal[i] = answer.state != TXN_STATE_NO_COMPARE;
        CHECK_EQ(answer.is_watched, !is_equal[i]);
        buf_deinit(&a.reply);
        work_deinit(&k);
        if (i == 0 && is_equal[i]) {
            check_order(w, COMMAND_ID_TXNABORT, sequence, 0, TXN_STATE_ABORTED);
        }
    }
    CHECK_EQ(is_equal[0], is_equal[1]);
    return is_equal[0];
}

/* Commands with ';' between them, each alone. */
static void run_each(struct shard_world *w, const char *commands)
{
    for (const char *at = commands; *at != '\0';) {
        char text[64];
        struct ask a;
        size_t size = strcspn(at, ";");
        (void)snprintf(text, sizeof text, "%.*s", (int)size, at);
        ask(w, &a, text);
        world_settle(w);
        CHECK(a.is_done && a.reply.data[0] != '-');
        buf_deinit(&a.reply);
        at += size + (at[size] == ';' ? 1 : 0);
    }
}

/* Absent before and after. */
TEST(a_key_that_came_and_went)
{
    static const char *const ways[] = {
        "SET k v;DEL k",
        "SET k v;GETDEL k",
        "SET k v;RENAME k other",
        "SET k v;MOVE k 1",
        "SET k v;EXPIRE k -1",
        "SET k v;GETEX k PXAT 1",
        "SET k v;FLUSHDB",
        "SET k v;FLUSHALL",
        "SET k v PXAT 1",
        "SET other v;COPY other k;UNLINK k",
    };
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        struct shard_world w;
        start(&w, NULL);
        uint64_t version = version_at(&w, "k");
        CHECK(is_untouched(&w, version, 1));
        run_each(&w, ways[i]);
        CHECK((version_at(&w, "k") & TXN_VERSION_ABSENT) != 0);
        CHECK(!is_untouched(&w, version, 2));
        CHECK(is_untouched(&w, version_at(&w, "k"), 3));
        world_stop(&w);
    }
}

/* The same within another transaction, where nobody could see the key; as Redis has it. */
TEST(a_key_that_was_there_within_a_transaction)
{
    static const char *const ways[] = {"SET k v;DEL k", "SET k v PXAT 1", "SET k v;EXPIRE k -1"};
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        for (unsigned way = 0; way < 3; way++) {
            struct shard_world w;
            struct work k;
            struct ask a;
            start(&w, NULL);
            uint64_t version = version_at(&w, "k");
            work_init(&k);
            k.work.flags = way == 1 ? (unsigned)TXN_STRICT : 0u; /* apart from the rows, then */
            work_add_all(&k, ways[i]);
            ask_work(&w,
                     &a,
                     way < 2 ? COMMAND_ID_EXEC : COMMAND_ID_TXNPREPARE,
                     &k,
                     way < 2 ? 0 : 1);
            world_settle(&w);
            buf_deinit(&a.reply);
            work_deinit(&k);
            if (way == 2) {
                check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
            }
            CHECK(!is_untouched(&w, version, 2));
            world_stop(&w);
        }
    }
}

/* Its time came before WATCH: that its row goes later, whoever does it, changes nothing. */
TEST(a_key_that_had_expired)
{
    static const char *const ends[] = {"SET other v", "DEL k", "SET other v;EXISTS k"};
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        struct shard_world w;
        start(&w, NULL);
        check_command(&w, "SET k v PX 100", OK);
        uint64_t alive = version_at(&w, "k");
        fake_env_advance(&w.env, 100);
        check_command(&w, "SET unrelated v", OK); /* now group time says so, too */
        uint64_t gone = version_at(&w, "k");
        CHECK((gone & TXN_VERSION_ABSENT) != 0);
        run_each(&w, ends[i]);
        CHECK(is_untouched(&w, gone, 1));
        CHECK_EQ(version_at(&w, "k"), gone);
        CHECK(!is_untouched(&w, alive, 2)); /* ORD-6: it was there when it was watched */
        world_stop(&w);
    }
}

/* Nothing of it is a touch in Redis either. */
TEST(what_does_not_touch)
{
    struct shard_world w;
    start(&w, NULL);
    uint64_t version = version_at(&w, "k");
    run_each(&w, "DEL k;GETDEL k;EXPIRE k 10;PERSIST k;SET k v XX;FLUSHDB");
    CHECK(is_untouched(&w, version, 1));
    world_stop(&w);
}

/* Names that are in use in several databases are common. */
TEST(the_same_name_in_another_database)
{
    for (uint8_t database = 1; database < LIMIT_DATABASES; database++) {
        struct shard_world w;
        struct ask a;
        struct bytes args[ARGS_MAX];
        start(&w, NULL);
        uint64_t version = version_at(&w, "k");
        ask_args(&w, &a, args, words_of("SET k v", args), (struct request_id){0}, database);
        world_settle(&w);
        check_reply(&a, OK);
        ask_args(&w, &a, args, words_of("DEL k", args), (struct request_id){0}, database);
        world_settle(&w);
        check_reply(&a, ":1\r\n");
        CHECK(is_untouched(&w, version, 1));
        world_stop(&w);
    }
}

/* Of the keys of one slot: 100 deletions, as many as come in 10 ms, fail less than one in 1000. */
TEST(deletions_of_other_keys)
{
    enum {
        WATCHED = 10000,
        DELETED = 100
    };
    struct shard_world w;
    start(&w, NULL);
    static uint64_t versions[WATCHED];
    char text[64];
    unsigned touched = 0;
    for (unsigned i = 0; i < WATCHED; i++) {
        (void)snprintf(text, sizeof text, "{tag}:watched:%u", i);
        versions[i] = version_at(&w, text);
    }
    for (unsigned i = 0; i < DELETED; i++) {
        (void)snprintf(text, sizeof text, "SET {tag}:%u v;DEL {tag}:%u", i, i);
        run_each(&w, text);
    }
    for (unsigned i = 0; i < WATCHED; i++) {
        (void)snprintf(text, sizeof text, "{tag}:watched:%u", i);
        touched += version_at(&w, text) != versions[i] ? 1 : 0;
    }
    CHECK(touched * 1000 < WATCHED);
    world_stop(&w);
}

/* ---- levels ---------------------------------------------------------------------------------- */

/* As the first release has it; and what was watched then is not known any more when it rises. */
TEST(watched_below_the_level)
{
    struct shard_world w;
    world_start(&w);
    uint64_t version = version_at(&w, "k");
    CHECK_EQ(version, 0u);
    run_each(&w, "SET k v;DEL k");
    CHECK(is_untouched(&w, version, 1));
    shard_raise_level(w.shard, LEVEL_DELETIONS);
    world_settle(&w);
    CHECK(!is_untouched(&w, version, 2));
    CHECK(is_untouched(&w, version_at(&w, "k"), 3));
    world_stop(&w);
}

/* What a gateway has read for itself: absent is absent, at any level. */
TEST(compares_of_the_gateway)
{
    struct shard_world w;
    start(&w, NULL);
    run_each(&w, "SET k v;DEL k");
    for (unsigned i = 0; i < 2; i++) {
        struct work k;
        work_init(&k);
        work_compare(&k, "k", 0, false);
        work_add_all(&k, "SET k v");
        struct ask a;
        ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
        world_settle(&w);
        check_answer(&a, i == 0 ? TXN_STATE_COMMITTED : TXN_STATE_NO_COMPARE, i == 0 ? OK : "");
        work_deinit(&k);
    }
    world_stop(&w);
}

/* ---- state ----------------------------------------------------------------------------------- */

/* Another start, another leader: the same versions, so the client's transaction goes through. */
TEST(versions_survive_a_restart)
{
    struct shard_world w;
    struct replica_base base;
    struct error error;
    start(&w, store_medium_create());
    run_each(&w, "SET k v;DEL k;SET a v;DEL a;SET b v;FLUSHDB;SET c v");
    uint64_t version = version_at(&w, "k");
    uint64_t hash = shard_hash(w.shard);
    world_restart(&w);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK_EQ(shard_hash(w.shard), hash);
    CHECK_EQ(version_at(&w, "k"), version);
    CHECK(is_untouched(&w, version, 1));
    run_each(&w, "SET k v;DEL k");
    CHECK(!is_untouched(&w, version, 2));
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* The key of head row number `at`; false: it is the last one, the group's. */
static bool find_head_row(struct shard_world *w, unsigned at, struct buf *out_key)
{
    struct omap_item item;
    buf_clear(out_key, SIZE_MAX);
    row_key_append_generation(out_key, GROUP, 0);
    for (unsigned i = 0; i <= at; i++) {
        CHECK_EQ(store_seek(&w->store, buf_bytes(out_key), 0, &item), STATUS_OK);
        buf_clear(out_key, SIZE_MAX);
        buf_append_bytes(out_key, item.key);
        buf_append(out_key, "", 1); /* the next possible key */
    }
    out_key->size--;
    return out_key->data[ROW_GENERATION_BYTES] != ROW_KIND_GROUP;
}

/* Any head row that is gone is missed, of whatever kind: here each one in turn. */
TEST(a_missing_head_row_is_missed)
{
    bool is_more = true;
    unsigned rows = 0;
    for (; is_more; rows++) {
        struct shard_world w;
        struct replica_base base;
        struct error error;
        struct buf key;
        start(&w, store_medium_create());
        run_each(&w, "SET k v;DEL k;SET a v;DEL a");
        check_prepare(&w, 1, "SET b v", TXN_STATE_YES, OK);
        world_restart(&w);
        CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
        buf_init(&key, 64);
        is_more = find_head_row(&w, rows, &key);
        store_ready(&w.store);
        store_delete(&w.store, buf_bytes(&key));
        world_restart(&w);
        CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_CORRUPT);
        buf_deinit(&key);
        struct store_medium *medium = w.medium;
        world_stop(&w);
        store_medium_destroy(medium);
    }
    CHECK(rows > 8); /* requests and their gateway, a transaction, deletions, the group */
}
