/* These tests make RocksDB delay and stop writes, by the number of tables in level 0. */
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include "engines.h"
#include "numbered_rows.h"
#include "storage/store/engine_rocks_internal.h"

#define RATE_MIN (16 * KIB) /* RocksDB lets no fewer bytes a second through. */
#define WRITERS 4u
#define WRITES 3u
#define VALUE_BYTES (2 * KIB)

struct writer {
    pthread_t thread;
    struct store_engine *engine;
    unsigned first;
    unsigned written;
};

static uint64_t now_ms(void)
{
    struct timespec now;
    CHECK_EQ(clock_gettime(CLOCK_MONOTONIC, &now), 0);
    return (uint64_t)now.tv_sec * 1000u + (uint64_t)now.tv_nsec / 1000000u;
}

/* RocksDB lowers its rate each time that it finds level 0 close to a stop. */
static struct store_engine *open_delayed(struct place *place)
{
    place_init(place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(place);
    struct engine_rocks *e = rocks_of(engine);
    for (unsigned i = 0; i < 2; i++) {
        fill(engine, 0, 1, 1);
        CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    }
    rocks_set_option(e, "level0_slowdown_writes_trigger", "1");
    for (unsigned i = 0; i < 30; i++) {
        rocks_set_option(e, "level0_stop_writes_trigger", i % 2 == 0 ? "3" : "4");
    }
    CHECK_EQ(rocks_property(engine, "rocksdb.actual-delayed-write-rate"), RATE_MIN);
    return engine;
}

/* A check that fails must not end another thread than the test's own. */
static void *write_rows(void *writer)
{
    struct writer *w = writer;
    for (unsigned i = w->first; i < w->first + WRITES; i++) {
        char key[16];
        struct omap rows;
        key_of(i, key);
        omap_init(&rows);
        omap_put(&rows, bytes_of_text(key), value_of(i, VALUE_BYTES));
        struct store_batch batch = {.rows = &rows};
        w->written += w->engine->ops->write(w->engine, &batch) == STATUS_OK;
        omap_deinit(&rows);
    }
    return NULL;
}

static void start_writers(struct store_engine *engine, struct writer writers[WRITERS])
{
    for (unsigned i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){.engine = engine, .first = i * WRITES};
        CHECK_EQ(pthread_create(&writers[i].thread, NULL, write_rows, &writers[i]), 0);
    }
}

static void check_written(struct store_engine *engine, struct writer writers[WRITERS])
{
    for (unsigned i = 0; i < WRITERS; i++) {
        CHECK_EQ(pthread_join(writers[i].thread, NULL), 0);
        CHECK_EQ(writers[i].written, WRITES);
    }
    for (unsigned i = 0; i < WRITERS * WRITES; i++) {
        char key[16];
        struct blob *found = NULL;
        key_of(i, key);
        CHECK_EQ(engine->ops->read(engine, bytes_of_text(key), &found), STATUS_OK);
        check_value(found, i, VALUE_BYTES);
        blob_unref(found);
    }
    char *stats = rocksdb_property_value(rocks_of(engine)->db, "rocksdb.dbstats");
    bool has_waited_inside = strstr(stats, "Cumulative stall: 00:00:0.000 ") == NULL;
    rocksdb_free(stats);
    CHECK(!has_waited_inside);
}

TEST(delayed_writes_keep_to_the_rate_and_wait_outside)
{
    struct place place;
    struct writer writers[WRITERS];
    struct store_engine *engine = open_delayed(&place);
    uint64_t start_ms = now_ms();
    start_writers(engine, writers);
    check_written(engine, writers);
    /* Nothing waits for the last write. A slow machine only makes this bound easier to keep. */
    CHECK(now_ms() - start_ms >= (WRITERS * WRITES - 2) * VALUE_BYTES * 1000u / RATE_MIN);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

TEST(a_delay_that_turns_into_a_stop_keeps_writes_outside)
{
    struct place place;
    struct writer writers[WRITERS];
    struct store_engine *engine = open_delayed(&place);
    struct engine_rocks *e = rocks_of(engine);
    start_writers(engine, writers);
    while (atomic_load(&e->next_ticket) < WRITERS) {
        rocks_files_sleep(e->options, 1000);
    }
    rocks_set_option(e, "level0_stop_writes_trigger", "1");
    uint64_t is_stopped = rocks_property(engine, "rocksdb.is-write-stopped");
    rocks_files_sleep(e->options, 100000);
    rocks_set_option(e, "level0_slowdown_writes_trigger", "20");
    rocks_set_option(e, "level0_stop_writes_trigger", "30");
    check_written(engine, writers);
    CHECK_EQ(is_stopped, 1);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* Returns the most tables that level 0 has had. Each of these rows gets a table of its own. */
static unsigned write_tables(struct store_engine *engine, unsigned count, size_t row_bytes)
{
    unsigned most = 0;
    for (unsigned i = 0; i < count; i++) {
        fill(engine, 0, 1, row_bytes);
        CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
        unsigned tables = rocks_tables_at(rocks_of(engine), 0);
        most = MAX(most, tables);
    }
    return most;
}

TEST(a_large_row_behind_many_small_tables_stops_no_write)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    place.held_bytes = 1 * MIB;
    struct store_engine *engine = place_open(&place);
    struct engine_rocks *e = rocks_of(engine);
    rocks_set_option(e, "disable_auto_compactions", "true"); /* The tables must stay to count. */
    CHECK_EQ(write_tables(engine, 10, KIB), 10);
    CHECK_EQ(write_tables(engine, 1, 256 * KIB), 11);
    CHECK_EQ(e->level_0.triggers.compact, 2);
    CHECK_EQ(e->level_0.triggers.stop, 13);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

TEST(large_rows_keep_level_0_small_until_they_have_left_it)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    place.held_bytes = 1 * MIB;
    struct store_engine *engine = place_open(&place);
    CHECK(write_tables(engine, 12, 256 * KIB) <= 4);
    fill(engine, 0, 5 * KIB, KIB); /* This is more than four memtables. */
    CHECK(write_tables(engine, 12, KIB) > 4);
    engine->ops->destroy(engine);
    place_deinit(&place);
}
