/* This tests a sync that the engine only begins, as RocksDB does after a full disk. */
#include "fake_env.h"
#include "harness.h"
#include "storage/store/store.h"

static enum status sync_only_begins(struct store_engine *engine)
{
    (void)engine;
    return STATUS_BUSY;
}

static void on_chunk(struct store_write *chunk)
{
    CHECK_EQ(chunk->store->stats.syncs, 1u);
}

static void take_turns(struct fake_env *env, struct store *store)
{
    for (unsigned turn = 0; turn < 3; turn++) {
        store_flush(store);
        fake_env_run_all(env);
        fake_env_advance(env, 1000);
    }
}

TEST(an_unfinished_sync_is_repeated_and_all_writes_wait_for_it)
{
    struct fake_env env;
    struct store store;
    struct store_write chunk;
    struct store_engine *engine = store_engine_mem_create(NULL);
    const struct store_engine_ops *usual = engine->ops;
    struct store_engine_ops slow = *usual;
    slow.sync = sync_only_begins;
    engine->ops = &slow;
    fake_env_init(&env);
    store_init(&store, &env.base, &(struct store_options){.write_back_rows = 100}, engine);
    store_ready(&store);
    store_sync_soon(&store);
    take_turns(&env, &store);

    store_write_init(&chunk);
    chunk.done = on_chunk;
    store_write_start(&store, &chunk);
    store_write_back_soon(&store);
    take_turns(&env, &store);
    CHECK(store.stats.syncs == 0 && store.stats.write_backs == 1 && chunk.is_running);

    engine->ops = usual;
    take_turns(&env, &store);
    CHECK(store.stats.syncs == 1 && store.stats.write_backs == 2 && !chunk.is_running);
    store_write_deinit(&chunk);
    store_deinit(&store);
    fake_env_deinit(&env);
}
