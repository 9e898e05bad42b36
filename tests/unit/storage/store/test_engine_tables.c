/* Reads from the kernel's page cache. This program decides what that seems to have. */
#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/prng.h"
#include "engines.h"
#include "harness.h"
#include "storage/store/engine_rocks_internal.h"

#define ROWS 2000u

static unsigned tries;
static unsigned missed_every; /* on average; 0: nothing is missed */
static struct prng misses;

ssize_t preadv2(int fd, const struct iovec *iovec, int count, off_t offset, int flags)
{
    CHECK(count == 1 && flags == RWF_NOWAIT);
    tries++;
    bool is_missed = missed_every > 0 && prng_below(&misses, missed_every) == 0;
    if (is_missed && tries % 2 == 0) {
        errno = EAGAIN;
        return -1;
    }
    return pread(fd, iovec->iov_base, iovec->iov_len / (is_missed ? 2 : 1), offset);
}

static struct store_engine *open_warm(struct place *place)
{
    prng_init(&misses, 1);
    place_init(place, ENGINE_ROCKS);
    struct store_engine *e = place_open(place);
    rocks_of(e)->growth.cold_bytes = UINT64_MAX;
    return e;
}

/* Writes one table, in which each value begins with `version`. */
static void write_rows(struct store_engine *e, unsigned count, size_t size, uint8_t version)
{
    struct omap rows = {0};
    struct prng noise;
    prng_init(&noise, version);
    for (unsigned i = 0; i < count; i++) {
        struct blob *value = blob_create(size);
        for (size_t at = 0; at < size; at++) {
            value->data[at] = at == 0 ? version : (uint8_t)prng_next(&noise);
        }
        omap_put(&rows, bytes_of(&i, sizeof i), value);
    }
    CHECK_EQ(e->ops->write(e, &(struct store_batch){.rows = &rows}), STATUS_OK);
    CHECK_EQ(e->ops->sync(e), STATUS_OK);
    omap_deinit(&rows);
}

/* Returns how many rows the loop gets. Each of the others must be left to a worker. */
static unsigned try_rows(struct store_engine *e, unsigned count, uint8_t version)
{
    unsigned found = 0;
    tries = 0;
    for (unsigned i = 0; i < count; i++) {
        struct blob *value = NULL;
        enum status s = e->ops->try_read(e, bytes_of(&i, sizeof i), &value);
        CHECK(s == STATUS_OK ? value->data[0] == version : s == STATUS_NOT_CACHED);
        found += s == STATUS_OK;
        blob_unref(value);
    }
    return found;
}

TEST(filters_and_indexes_are_cached_and_data_is_not)
{
    struct place place;
    struct store_engine *e = open_warm(&place);
    missed_every = 0;
    rocks_of(e)->growth.cache_bytes = 0; /* Tables are then partitioned. */
    write_rows(e, ROWS, 1000, 1);
    rocksdb_compact_range(rocks_of(e)->db, NULL, 0, NULL, 0);
    rocksdb_cache_set_capacity(rocks_of(e)->cache, 0);
    rocksdb_cache_set_capacity(rocks_of(e)->cache, 8 * MIB);
    CHECK_EQ(try_rows(e, ROWS, 1), ROWS);
    CHECK(tries < ROWS + 50);
    CHECK(rocksdb_cache_get_usage(rocks_of(e)->cache) < 200 * KIB);
    e->ops->destroy(e);
    place_deinit(&place);
}

/* Nothing stays in the block cache, so filters and indexes are missed too. */
TEST(a_missed_block_shows_no_older_row_and_no_error)
{
    struct place place;
    struct store_engine *e = open_warm(&place);
    rocks_of(e)->growth.cache_bytes = 0;
    write_rows(e, ROWS, 100, 1);
    rocksdb_compact_range(rocks_of(e)->db, NULL, 0, NULL, 0);
    rocksdb_cache_set_capacity(rocks_of(e)->cache, 0);
    for (uint8_t version = 1; version <= 2; version++) {
        missed_every = 30;
        unsigned found = try_rows(e, ROWS, version);
        CHECK(found > 0 && found < ROWS);
        write_rows(e, ROWS, 100, 2);
    }
    missed_every = 1;
    CHECK_EQ(try_rows(e, ROWS, 2), 0u);
    CHECK(tries < ROWS / 10);
    CHECK(strcmp(e->ops->failure(e), "unknown failure") == 0);
    e->ops->destroy(e);
    place_deinit(&place);
}

TEST(a_large_block_is_left_to_a_worker)
{
    struct place place;
    struct store_engine *e = open_warm(&place);
    missed_every = 0;
    write_rows(e, 10, 16 * KIB, 1);
    CHECK_EQ(try_rows(e, 10, 1), 0u);
    e->ops->destroy(e);
    place_deinit(&place);
}

static unsigned long tables_in_level_0(struct store_engine *e)
{
    char *text = rocksdb_property_value(rocks_of(e)->db, "rocksdb.num-files-at-level0");
    unsigned long tables = strtoul(text, NULL, 10);
    rocksdb_free(text);
    return tables;
}

static void write_tables(struct store_engine *e, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        write_rows(e, ROWS, 10, 1);
    }
}

TEST(level_0_is_compacted_late_amid_writes_and_early_at_rest)
{
    struct place place;
    struct store_engine *e = open_warm(&place);
    write_tables(e, 10);
    CHECK_EQ(tables_in_level_0(e), 10u);
    e->is_at_rest = true;
    write_tables(e, 1);
    for (unsigned waits = 0; tables_in_level_0(e) >= 4; waits++) {
        CHECK(waits < 6000);
        (void)usleep(10000);
    }
    e->is_at_rest = false;
    write_tables(e, 10);
    CHECK(tables_in_level_0(e) >= 10);
    e->ops->destroy(e);
    place_deinit(&place);
}

/* ---- formats --------------------------------------------------------------------------------- */

/* Each of these rows is a block, and takes a quarter of its key's size in the index. */
#define LONG_ROWS 2000u
#define LONG_KEY_BYTES (8u * KIB)

static struct bytes long_key(unsigned number)
{
    static uint8_t key[LONG_KEY_BYTES];
    struct prng noise;
    prng_init(&noise, 1);
    for (size_t at = 0; at < sizeof key; at += sizeof(uint64_t)) {
        put_u64_le(key + at, prng_next(&noise));
    }
    put_u32_be(key + sizeof key - sizeof(uint32_t), number);
    return bytes_of(key, sizeof key);
}

static void write_long_rows(struct store_engine *e, unsigned first, unsigned step)
{
    struct omap rows = {0};
    for (unsigned i = first; i < LONG_ROWS; i += step) {
        omap_put(&rows, long_key(i), blob_copy(bytes_of(&i, sizeof i)));
    }
    CHECK_EQ(e->ops->write(e, &(struct store_batch){.rows = &rows}), STATUS_OK);
    omap_deinit(&rows);
}

static uint64_t pinned_after_reads(struct store_engine *e)
{
    for (unsigned i = 0; i < LONG_ROWS; i += 7) {
        struct blob *value = NULL;
        CHECK_EQ(e->ops->read(e, long_key(i), &value), STATUS_OK);
        CHECK(bytes_equal(blob_bytes(value), bytes_of(&i, sizeof i)));
        blob_unref(value);
    }
    return rocksdb_cache_get_pinned_usage(rocks_of(e)->cache);
}

TEST(whole_indexes_are_pinned_until_they_no_longer_fit_and_are_then_rewritten)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    place.cache_bytes = 32 * MIB;
    place.table_bytes = MIB / 4;
    struct store_engine *e = place_open(&place);
    for (unsigned half = 0; half < 2; half++) {
        write_long_rows(e, half, 2);
        CHECK_EQ(e->ops->sync(e), STATUS_OK);
    }
    rocksdb_compact_range(rocks_of(e)->db, NULL, 0, NULL, 0);
    uint64_t whole = pinned_after_reads(e);
    CHECK(whole > LONG_ROWS * LONG_KEY_BYTES / 4 && !e->wants_rewrite);
    e->ops->destroy(e);

    place.cache_bytes = 4 * MIB;
    e = place_open(&place);
    CHECK(pinned_after_reads(e) < whole * 3 / 4);
    write_long_rows(e, 0, LONG_ROWS);
    CHECK(e->wants_rewrite);
    for (unsigned steps = 0; e->wants_rewrite; steps++) {
        CHECK(steps < 200);
        e->ops->rewrite(e);
    }
    write_long_rows(e, 0, LONG_ROWS);
    CHECK(rocks_of(e)->growth.is_partitioned);
    (void)pinned_after_reads(e);
    CHECK(!rocks_formats_rewrite(rocks_of(e)->formats, rocks_of(e)->db));
    e->ops->destroy(e);
    place_deinit(&place);
}
