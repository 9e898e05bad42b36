/* RocksDB does not promise to call the prefix extractor, so these tests see that it still does. */
#include "engines.h"
#include "fake_scheduler.h"
#include "storage/store/engine_rocks_internal.h"

#define ROWS 320u

/* Bypasses the engine, whose own loops yield too. */
static void write_rows(rocksdb_t *db, const rocksdb_writeoptions_t *options)
{
    for (unsigned i = 0; i < ROWS; i++) {
        char *failure = NULL;
        rocksdb_put(db, options, (const char *)&i, sizeof i, "v", 1, &failure);
        CHECK(failure == NULL);
    }
}

static bool has_yielded(void)
{
    return atomic_exchange(&machine.offers, 0) > 0;
}

TEST(writes_flushes_and_compactions_yield_until_tables_pile_up)
{
    struct place place;
    char *failure = NULL;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    struct engine_rocks *e = rocks_of(engine);
    rocksdb_set_options(e->db,
                        1,
                        (const char *[]){"disable_auto_compactions"},
                        (const char *[]){"true"},
                        &failure);
    CHECK(failure == NULL);
    machine_start(YIELD_STEP_US, 0, YIELD_SHARE_MIN);
    for (unsigned i = 0; i < 2; i++) {
        write_rows(e->db, e->write);
        CHECK(has_yielded());
        CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
        CHECK(has_yielded());
    }
    rocksdb_compact_range(e->db, NULL, 0, NULL, 0);
    CHECK(has_yielded());
    for (unsigned i = 0; i < 32; i++) {
        write_rows(e->db, e->write);
        CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    }
    CHECK(has_yielded());
    write_rows(e->db, e->write);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    CHECK(!has_yielded());
    yield_reset(NULL);
    engine->ops->destroy(engine);
    place_deinit(&place);
}
