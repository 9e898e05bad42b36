/* These tests are specific to RocksDB: damaged files, more data than memory, and failures. */
#include <sched.h>
#include <sys/mount.h>
#include <sys/statvfs.h>

#include "engines.h"
#include "fake_env.h"
#include "numbered_rows.h"
#include "storage/store/engine_rocks_internal.h"
#include "storage/store/file_cipher.h"
#include "storage/store/store.h"

#define ROWS 400u
#define FLIPS sample_or_all(30u, 400u)

TEST(the_loop_copies_no_large_value)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    place.cache_bytes = 64 * STORE_GET_BYTES_MAX; /* The values stay in the memtable. */
    struct store_engine *engine = place_open(&place);
    for (unsigned more = 0; more < 2; more++) {
        struct bytes key = bytes_of_text("key 000000");
        struct blob *found = NULL;
        fill(engine, 0, 1, STORE_GET_BYTES_MAX + more);
        CHECK_EQ(engine->ops->read(engine, key, &found), STATUS_OK);
        blob_unref(found);
        found = NULL;
        CHECK_EQ(engine->ops->get(engine, key, &found), more == 0 ? STATUS_OK : STATUS_NOT_CACHED);
        blob_unref(found);
    }
    engine->ops->destroy(engine);
    place_deinit(&place);
}

static void check_series(struct store_engine *engine,
                         struct store_engine_snapshot *snapshot,
                         unsigned first,
                         size_t size)
{
    char from[16];
    char to[16];
    struct omap rows;
    bool is_end = false;
    key_of(first, from);
    key_of(first + 3, to);
    omap_init(&rows);
    struct store_scan scan = {snapshot, bytes_of_text(from), bytes_of_text(to), MIB, .series = 1};
    CHECK_EQ(engine->ops->read_range(engine, &scan, &rows, &is_end), STATUS_OK);
    CHECK(is_end && rows.count == 3);
    omap_each(row, &rows) {
        check_value(row.value, first++, size);
    }
    omap_deinit(&rows);
}

static uint64_t bytes_read(void)
{
    char line[64] = "";
    FILE *io = fopen("/proc/thread-self/io", "r");
    CHECK(io != NULL && fgets(line, sizeof line, io) != NULL && fclose(io) == 0);
    return strtoull(line + strlen("rchar:"), NULL, 10);
}

TEST(a_series_keeps_its_snapshot_and_reads_a_large_neighbour_once)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    fill(engine, 0, ROWS, 100);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    fill(engine, ROWS, ROWS + 1, MIB);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    struct store_engine_snapshot *before = engine->ops->snapshot_open(engine);
    fill(engine, 0, ROWS, 50);
    uint64_t start = bytes_read();
    for (unsigned i = 0; i < 100; i++) {
        check_series(engine, before, i * 37 % (ROWS - 3), 100);
    }
    CHECK(bytes_read() - start < 4 * MIB);
    for (size_t size = 1; size < 4; size++) {
        fill(engine, 0, 3, size);
        struct store_engine_snapshot *later = engine->ops->snapshot_open(engine);
        check_series(engine, later, 0, size);
        engine->ops->snapshot_close(engine, later);
    }
    engine->ops->snapshot_close(engine, before);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* The top level of each index is cached, but none of its partitions. */
TEST(the_loop_reads_no_file)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    struct engine_rocks *e = rocks_of(engine);
    e->growth.cache_bytes = e->growth.spare_bytes = KIB;
    fill(engine, 0, 2000, 4000);
    CHECK(e->growth.is_partitioned);
    rocksdb_compact_range(e->db, NULL, 0, NULL, 0);
    engine->ops->destroy(engine);
    e = rocks_of(engine = place_open(&place));
    rocksdb_cache_set_capacity(e->cache, 0);
    rocksdb_cache_set_capacity(e->cache, MIB);
    uint64_t start = bytes_read();
    for (unsigned i = 0; i < 2000; i++) {
        char key[16];
        struct blob *found = NULL;
        key_of(i, key);
        CHECK_EQ(engine->ops->get(engine, bytes_of_text(key), &found), STATUS_NOT_CACHED);
    }
    CHECK(bytes_read() - start < KIB);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

static uint64_t bytes_after_compaction(uint64_t cold_bytes)
{
    struct place place;
    struct store_engine *engine = NULL;
    struct error error;
    struct omap rows = {0};
    place_init(&place, ENGINE_ROCKS);
    struct store_rocks_options options = {.dir = place.dir,
                                          .table_files = &uv_table_files,
                                          .cold_bytes = cold_bytes};
    CHECK_EQ(store_engine_rocks_create(&options, &engine, &error), STATUS_OK);
    struct blob *digits = value_of(1, 100 * KIB);
    for (size_t i = 0; i < digits->size; i++) {
        digits->data[i] %= 16; /* Only Zstandard packs these. */
    }
    omap_put(&rows, bytes_of_text("key"), digits);
    for (unsigned i = 0; i < 2; i++) {
        CHECK_EQ(engine->ops->write(engine, &(struct store_batch){.rows = &rows}), STATUS_OK);
        rocksdb_compact_range(rocks_of(engine)->db, NULL, 0, NULL, 0);
    }
    uint64_t bytes = rocks_property(engine, "rocksdb.live-sst-files-size");
    omap_deinit(&rows);
    engine->ops->destroy(engine);
    place_deinit(&place);
    return bytes;
}

TEST(only_a_cold_store_gets_zstandard)
{
    CHECK(bytes_after_compaction(MIB) > 85 * KIB);
    CHECK(bytes_after_compaction(50 * KIB) < 65 * KIB);
}

TEST(filters_and_indexes_borrow_no_more_than_is_spare)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    struct engine_rocks *e = rocks_of(engine);
    e->growth.cache_bytes = e->growth.spare_bytes = KIB;
    fill(engine, 0, 100, 1);
    CHECK(engine->borrowed_bytes == 0);
    fill(engine, 100, 2000, 1);
    CHECK(engine->borrowed_bytes == KIB);
    CHECK_EQ(rocksdb_cache_get_capacity(e->cache), 2 * KIB);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    engine->ops->destroy(engine);
    engine = place_open(&place); /* The rows must be known again before any write. */
    CHECK(rocks_property(engine, "rocksdb.estimate-num-keys") >= 2000);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* ---- damage ---------------------------------------------------------------------------------- */

struct file_name {
    const char *part;
    char path[PLACE_PATH_BYTES * 2];
    long size;
};

static void find_file(const char *path, const char *name, void *ctx)
{
    struct file_name *f = ctx;
    struct stat s;
    if (strstr(name, f->part) != NULL && stat(path, &s) == 0 && s.st_size > f->size) {
        (void)snprintf(f->path, sizeof f->path, "%s", path);
        f->size = (long)s.st_size;
    }
}

/* This finds the largest such file, so among tables it passes over the tiny one. */
static struct file_name file_with(const struct place *p, const char *part)
{
    struct file_name f = {.part = part};
    dir_each(p->dir, find_file, &f);
    CHECK(f.size > 0);
    return f;
}

/* Every row is right or an error; returns the first error. */
static enum status read_all(struct store_engine *engine, size_t size)
{
    enum status worst = STATUS_OK;
    for (unsigned i = 0; i < ROWS; i++) {
        char key[16];
        struct blob *found = NULL;
        key_of(i, key);
        enum status s = engine->ops->read(engine, bytes_of_text(key), &found);
        if (s == STATUS_OK) {
            check_value(found, i, size);
            blob_unref(found);
        } else {
            CHECK(s == STATUS_CORRUPT || s == STATUS_IO);
            worst = s;
        }
    }
    return worst;
}

TEST(flipped_bytes_of_a_table_are_never_served)
{
    struct place place;
    struct prng prng;
    unsigned found = 0;
    unsigned corrupt = 0;
    place_init(&place, ENGINE_ROCKS);
    prng_init(&prng, 9);
    struct store_engine *engine = place_open(&place);
    fill(engine, 0, ROWS, 100);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    engine->ops->destroy(engine);
    struct file_name table = file_with(&place, ".sst");
    for (unsigned i = 0; i < FLIPS; i++) {
        long at = (long)prng_below(&prng, (uint64_t)table.size);
        file_flip(table.path, at);
        enum status s = place_try_open(&place, &engine);
        if (s == STATUS_OK) {
            s = read_all(engine, 100);
            CHECK(s != STATUS_CORRUPT ||
                  strncmp(engine->ops->failure(engine), "Corruption", 10) == 0);
            engine->ops->destroy(engine);
        }
        found += s != STATUS_OK ? 1 : 0;
        corrupt += s == STATUS_CORRUPT ? 1 : 0;
        file_flip(table.path, at);
    }
    /* The rest lies in what no read needs: statistics, and zeros between the blocks. */
    CHECK(found > FLIPS * 9 / 10);
    CHECK_EQ(corrupt, found);
    CHECK_EQ(place_try_open(&place, &engine), STATUS_OK);
    CHECK_EQ(read_all(engine, 100), STATUS_OK);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

TEST(damaged_manifest_is_refused)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    fill(engine, 0, ROWS, 100);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    engine->ops->destroy(engine);
    struct file_name manifest = file_with(&place, "MANIFEST");
    file_flip(manifest.path, manifest.size / 2);
    struct store_rocks_options options = {.dir = place.dir,
                                          .table_files = &uv_table_files,
                                          .cache_bytes = place.cache_bytes,
                                          .data_key = place.data_key};
    struct error error = {0};
    CHECK_EQ(store_engine_rocks_create(&options, &engine, &error), STATUS_CORRUPT);
    CHECK_EQ(error.code, STATUS_CORRUPT);
    CHECK(strstr(error.text, "open store: stored data is damaged: Corruption: ") == error.text);
    place_deinit(&place);
}

TEST(missing_table_is_refused)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    fill(engine, 0, ROWS, 100);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    engine->ops->destroy(engine);
    CHECK_EQ(unlink(file_with(&place, ".sst").path), 0);
    enum status s = place_try_open(&place, &engine);
    CHECK(s == STATUS_CORRUPT || s == STATUS_IO);
    place_deinit(&place);
}

TEST(directory_in_use_or_absent_is_io)
{
    struct place place;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    struct store_engine *second = NULL;
    CHECK_EQ(place_try_open(&place, &second), STATUS_IO);
    engine->ops->destroy(engine);
    struct store_rocks_options options = {.dir = "/nonexistent/a/b",
                                          .table_files = &uv_table_files,
                                          .cache_bytes = 1};
    struct error error = {0};
    CHECK_EQ(store_engine_rocks_create(&options, &engine, &error), STATUS_IO);
    place_deinit(&place);
}

/* ---- reads without I/O ----------------------------------------------------------------------- */

/*
 * Without I/O nothing is known by an empty answer: RocksDB gives it also for a key of a table that
 * is not open. Only a worker can tell.
 */
TEST(empty_row_is_for_a_worker)
{
    struct place place;
    struct omap rows;
    struct blob *found = NULL;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    omap_init(&rows);
    omap_put(&rows, bytes_of_text("key"), blob_create(0));
    struct store_batch batch = {.rows = &rows};
    CHECK_EQ(engine->ops->write(engine, &batch), STATUS_OK);
    omap_deinit(&rows);
    CHECK_EQ(engine->ops->get(engine, bytes_of_text("key"), &found), STATUS_NOT_CACHED);
    CHECK_EQ(engine->ops->read(engine, bytes_of_text("key"), &found), STATUS_OK);
    CHECK_EQ(found->size, 0u);
    blob_unref(found);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* What an iterator without I/O finds after a dropped range need not be the first row. */
TEST(seeks_are_for_a_worker)
{
    struct place place;
    struct omap rows;
    struct buf key;
    struct blob *found = NULL;
    bool is_end = false;
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    buf_init(&key, 16);
    omap_init(&rows);
    omap_put(&rows, bytes_of_text("key"), blob_create(1));
    struct store_batch batch = {.rows = &rows};
    CHECK_EQ(engine->ops->write(engine, &batch), STATUS_OK);
    omap_deinit(&rows);
    omap_init(&rows);
    struct bytes from = bytes_of_text("k");
    struct bytes to = bytes_of_text("");
    CHECK_EQ(engine->ops->seek(engine, from, &key, &found), STATUS_NOT_CACHED);
    struct store_scan scan = {.from = from, .to = to, .bytes_max = 1};
    CHECK_EQ(engine->ops->read_range(engine, &scan, &rows, &is_end), STATUS_OK);
    CHECK_EQ(rows.count, 1u);
    omap_deinit(&rows);
    buf_deinit(&key);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* ---- more data than memory ------------------------------------------------------------------- */

#define LARGE_ROWS 20000u
#define LARGE_BYTES 1000u

struct large {
    struct fake_env env;
    struct store store;
    struct store_fetch fetch;
    unsigned row;
    unsigned needs;
};

static enum status check_row(struct large *l)
{
    char key[16];
    struct blob *found = NULL;
    key_of(l->row, key);
    enum status s = store_get(&l->store, bytes_of_text(key), &found);
    if (s == STATUS_OK) {
        check_value(found, l->row, LARGE_BYTES);
    }
    return s;
}

static void fetched(struct store_fetch *f)
{
    struct large *l = container_of(f, struct large, fetch);
    CHECK_EQ(check_row(l), STATUS_OK);
    l->needs++;
}

static void read_row(struct large *l, unsigned row)
{
    l->row = row;
    enum status s = check_row(l);
    if (s == STATUS_NOT_CACHED) {
        char key[16];
        key_of(row, key);
        l->fetch = (struct store_fetch){.done = fetched};
        store_fetch_add(&l->fetch, bytes_of_text(key));
        store_fetch_start(&l->store, &l->fetch);
        fake_env_run_all(&l->env);
        store_fetch_deinit(&l->fetch);
    } else {
        CHECK_EQ(s, STATUS_OK);
    }
}

#define COMPACT_LOOKS 2000u /* 10 ms each */

/* Tables that wait for RocksDB's threads take memory too, and how many wait depends on the load. */
static void await_flushes(struct store_engine *engine)
{
    for (unsigned looks = 0; rocks_is_flushing(rocks_of(engine)); looks++) {
        CHECK(looks < COMPACT_LOOKS);
        (void)usleep(10000);
    }
}

LONG_TEST(data_larger_than_the_caches)
{
    struct place place;
    struct prng prng;
    struct large l = {0};
    place_init(&place, ENGINE_ROCKS);
    prng_init(&prng, 4);
    fake_env_init(&l.env);
    struct store_options options = {.write_back_rows = 1000, .cache_bytes = 500000};
    struct store_engine *engine = place_open(&place);
    store_init(&l.store, &l.env.base, &options, engine);
    store_ready(&l.store);
    for (unsigned i = 0; i < LARGE_ROWS; i++) {
        char key[16];
        key_of(i, key);
        store_put(&l.store, bytes_of_text(key), value_of(i, LARGE_BYTES));
        store_flush(&l.store);
        fake_env_run_all(&l.env);
        CHECK(l.store.cache.bytes <= 500000u);
    }
    for (unsigned i = 0; i < 2000; i++) {
        read_row(&l, (unsigned)prng_below(&prng, LARGE_ROWS));
        store_flush(&l.store);
        CHECK(l.store.cache.bytes <= 500000u);
    }
    await_flushes(engine);
    CHECK(store_engine_memory(&l.store) > place.cache_bytes / 8);
    CHECK(store_engine_memory(&l.store) <= place.cache_bytes * 5 / 4);
    CHECK(l.needs > 500);
    CHECK(store_disk_bytes(&l.store) > 10000000u);
    store_deinit(&l.store);
    fake_env_deinit(&l.env);
    place_deinit(&place);
}

/* ---- reclaiming space ------------------------------------------------------------------------ */

static void delete_rows(struct store_engine *engine, unsigned from, unsigned to, struct bytes drops)
{
    struct omap rows;
    omap_init(&rows);
    for (unsigned i = from; i < to; i++) {
        char key[16];
        key_of(i, key);
        omap_put(&rows, bytes_of_text(key), NULL);
    }
    struct store_batch batch = {.rows = &rows, .drops = drops};
    CHECK_EQ(engine->ops->write(engine, &batch), STATUS_OK);
    omap_deinit(&rows);
}

static void compact(struct store_engine *engine, struct bytes drops)
{
    unsigned looks = 0;
    bool is_done = engine->ops->compact(engine, drops);
    while (!is_done) {
        CHECK(looks++ < COMPACT_LOOKS);
        (void)usleep(10000);
        is_done = engine->ops->compact(engine, bytes_of("", 0));
    }
}

/* No new write comes that would make RocksDB do it by itself; all other rows stay. */
TEST(deleted_rows_give_their_room_back)
{
    const size_t size = 20000;
    struct place place;
    struct buf drops;
    place_init(&place, ENGINE_ROCKS);
    place.table_bytes = 256u * KIB;
    struct store_engine *engine = place_open(&place);
    for (unsigned i = 0; i < ROWS; i += ROWS / 8) {
        fill(engine, i, i + ROWS / 8, size);
        CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    }
    compact(engine, bytes_of("", 0));
    buf_init(&drops, KIB);
    store_drops_append(&drops, bytes_of_text("key 000010"), bytes_of_text("key 000200"));
    delete_rows(engine, 200, 300, buf_bytes(&drops));
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    CHECK(engine->ops->disk_bytes(engine) > ROWS * size);
    compact(engine, buf_bytes(&drops));
    CHECK(engine->ops->disk_bytes(engine) < 120 * size);
    for (unsigned i = 0; i < ROWS; i++) {
        char key[16];
        struct blob *found = NULL;
        key_of(i, key);
        bool is_there = i < 10 || i >= 300;
        CHECK_EQ(engine->ops->read(engine, bytes_of_text(key), &found),
                 is_there ? STATUS_OK : STATUS_NOT_FOUND);
        if (is_there) {
            check_value(found, i, size);
            blob_unref(found);
        }
    }
    buf_deinit(&drops);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* The end of the range is the last row of a table. */
TEST(a_dropped_range_leaves_the_row_at_its_end)
{
    struct place place;
    struct blob *found = NULL;
    struct buf drops = buf_empty(KIB);
    place_init(&place, ENGINE_ROCKS);
    struct store_engine *engine = place_open(&place);
    fill(engine, 1, 6, 100);
    CHECK_EQ(engine->ops->sync(engine), STATUS_OK);
    compact(engine, bytes_of("", 0));
    store_drops_append(&drops, bytes_of_text("key 000000"), bytes_of_text("key 000005"));
    compact(engine, buf_bytes(&drops));
    CHECK_EQ(engine->ops->read(engine, bytes_of_text("key 000005"), &found), STATUS_OK);
    blob_unref(found);
    buf_deinit(&drops);
    engine->ops->destroy(engine);
    place_deinit(&place);
}

/* ---- a full disk ----------------------------------------------------------------------------- */

#define ROW_BYTES (64u * KIB)
#define ROWS_PER_MIB 16u
#define WHOLE_SYNCS 30u

struct small_disk {
    int fd;
    struct place place;
    struct store_engine *engine;
};

/* RocksDB's threads may exist already and would not see our mounts, except through this fd. */
static void small_disk_open(struct small_disk *d, const char *size, uint64_t room_bytes)
{
    place_init(&d->place, ENGINE_ROCKS);
    CHECK_EQ(mount("dougong-test", d->place.base, "tmpfs", 0, size), 0);
    d->fd = open(d->place.base, O_RDONLY | O_DIRECTORY);
    (void)snprintf(d->place.dir, sizeof d->place.dir, "/proc/self/fd/%d/0", d->fd);
    d->place.table_bytes = 16u * MIB;
    d->place.room_bytes = room_bytes;
    d->engine = place_open(&d->place);
}

static void small_disk_close(struct small_disk *d)
{
    d->engine->ops->destroy(d->engine);
    CHECK_EQ(close(d->fd), 0);
    CHECK_EQ(umount2(d->place.base, MNT_DETACH), 0);
    place_deinit(&d->place);
}

static enum status sync_to_end(struct store_engine *engine)
{
    enum status status = engine->ops->sync(engine);
    for (unsigned looks = 0; status == STATUS_BUSY && looks < COMPACT_LOOKS; looks++) {
        (void)usleep(10000);
        status = engine->ops->sync(engine);
    }
    return status;
}

/* Each table begins with the first row, so all overlap and none lies inside a dropped range. */
static void write_table(struct store_engine *engine, unsigned mib)
{
    fill(engine, 0, mib * ROWS_PER_MIB, ROW_BYTES);
    CHECK_EQ(sync_to_end(engine), STATUS_OK);
}

static void take_space(const struct small_disk *d, off_t left)
{
    static const uint8_t zeros[4u * KIB];
    int filler = openat(d->fd, "filler", O_WRONLY | O_CREAT, 0600);
    CHECK(filler >= 0);
    while (write(filler, zeros, sizeof zeros) > 0) {
    }
    CHECK_EQ(ftruncate(filler, lseek(filler, 0, SEEK_END) - left), 0);
    CHECK_EQ(close(filler), 0);
}

struct usage {
    uint64_t header_bytes; /* RocksDB does not count these of each table. */
    uint64_t allocated_bytes;
    uint64_t table_bytes;
};

static void add_usage(const char *path, const char *name, void *ctx)
{
    struct usage *usage = ctx;
    struct stat s;
    if (stat(path, &s) == 0) {
        usage->allocated_bytes += (uint64_t)s.st_blocks * S_BLKSIZE;
        usage->table_bytes +=
            strstr(name, ".sst") != NULL ? (uint64_t)s.st_size - usage->header_bytes : 0;
    }
}

/*
 * RocksDB removes the input of a compaction in the background, after it has reported the result.
 * The space of a file comes back even later than its name goes.
 */
static bool may_free_space(const struct small_disk *d)
{
    if (rocks_property(d->engine, "rocksdb.compaction-pending") > 0 ||
        rocks_property(d->engine, "rocksdb.num-running-compactions") > 0) {
        return true;
    }
    struct usage usage = {.header_bytes = d->place.data_key != NULL ? FILE_CIPHER_HEADER_BYTES : 0};
    struct statvfs space;
    dir_each(d->place.dir, add_usage, &usage);
    CHECK_EQ(fstatvfs(d->fd, &space), 0);
    return usage.table_bytes != rocks_property(d->engine, "rocksdb.live-sst-files-size") ||
           usage.allocated_bytes != (space.f_blocks - space.f_bfree) * space.f_frsize;
}

/* No sync may succeed without space, whether or not one has failed before. */
static void fail_a_sync(const struct small_disk *d)
{
    for (unsigned looks = 0; may_free_space(d); looks++) {
        CHECK(looks < COMPACT_LOOKS);
        (void)usleep(10000);
    }
    fill(d->engine, 0, 1, ROW_BYTES);
    take_space(d, 0);
    CHECK_EQ(sync_to_end(d->engine), STATUS_NO_SPACE);
    CHECK_EQ(unlinkat(d->fd, "filler", 0), 0);
}

static void await_recovery(const struct small_disk *d)
{
    for (unsigned looks = 0; sync_to_end(d->engine) != STATUS_OK; looks++) {
        CHECK(looks < COMPACT_LOOKS);
        (void)usleep(10000);
    }
}

/* The compaction of level 0, which has all rows, fails. Its output is removed a second later. */
static void overfill_level_0(struct small_disk *d)
{
    write_table(d->engine, 7);
    write_table(d->engine, 1);
    uint64_t errors = rocks_errors(rocks_of(d->engine));
    CHECK(!d->engine->ops->compact(d->engine, bytes_of("", 0)));
    struct statvfs space = {0};
    for (unsigned looks = 0; space.f_bavail * space.f_frsize < 4u * MIB; looks++) {
        CHECK(looks < COMPACT_LOOKS);
        (void)usleep(10000);
        if (rocks_errors(rocks_of(d->engine)) > errors) {
            CHECK_EQ(fstatvfs(d->fd, &space), 0);
        }
    }
}

/* A refused write is tried again, as the store does it. */
static void await_write(const struct small_disk *d)
{
    struct omap rows;
    omap_init(&rows);
    omap_put(&rows, bytes_of_text("key 000000"), value_of(0, ROW_BYTES));
    struct store_batch batch = {.rows = &rows};
    for (unsigned looks = 0; d->engine->ops->write(d->engine, &batch) != STATUS_OK; looks++) {
        CHECK(looks < COMPACT_LOOKS);
        (void)usleep(10000);
    }
    omap_deinit(&rows);
}

/* A middle level outgrows its size, so RocksDB compacts it before any deletion in level 0. */
static void overfill_middle_level(struct small_disk *d)
{
    write_table(d->engine, 12);
    compact(d->engine, bytes_of("", 0));
    write_table(d->engine, 5);
}

/* Rows on both sides of each range stay. The ranges are not in the order of their keys. */
static struct buf most_rows(void)
{
    struct buf drops = buf_empty(KIB);
    store_drops_append(&drops, bytes_of_text("key 000101"), bytes_of_text("key 000400"));
    store_drops_append(&drops, bytes_of_text("key 000001"), bytes_of_text("key 000100"));
    store_drops_append(&drops, bytes_of_text("key 000002"), bytes_of_text("key 000003"));
    return drops;
}

static void drop_most(struct small_disk *d)
{
    struct buf drops = most_rows();
    delete_rows(d->engine, 0, 0, buf_bytes(&drops));
    CHECK_EQ(sync_to_end(d->engine), STATUS_OK);
    (void)d->engine->ops->compact(d->engine, buf_bytes(&drops));
    buf_deinit(&drops);
}

/* Less than a memtable is free, and the engine takes no write, not even that of the drops. */
static void drop_most_of_a_failed_flush(struct small_disk *d)
{
    struct buf drops = most_rows();
    take_space(d, MIB / 2);
    fill(d->engine, 0, 7 * ROWS_PER_MIB, ROW_BYTES);
    CHECK_EQ(sync_to_end(d->engine), STATUS_NO_SPACE);
    (void)d->engine->ops->compact(d->engine, buf_bytes(&drops));
    buf_deinit(&drops);
}

/* RocksDB's flush may win the race against the check now and then, but not every time. */
static void check_syncs_are_whole(const struct small_disk *d)
{
    for (unsigned i = 0; i < WHOLE_SYNCS; i++) {
        fill(d->engine, 0, 1, ROW_BYTES);
        CHECK_EQ(sync_to_end(d->engine), STATUS_OK);
        CHECK(!rocks_is_flushing(rocks_of(d->engine)));
    }
}

static void check_freed_and_close(struct small_disk *d)
{
    compact(d->engine, bytes_of("", 0));
    d->engine->ops->destroy(d->engine);
    d->engine = place_open(&d->place);
    CHECK(d->engine->ops->disk_bytes(d->engine) < MIB);
    for (unsigned i = 0; i < ROWS; i++) {
        char key[16];
        struct blob *found = NULL;
        key_of(i, key);
        enum status s = d->engine->ops->read(d->engine, bytes_of_text(key), &found);
        CHECK_EQ(s, i == 0 || i == 100 ? STATUS_OK : STATUS_NOT_FOUND);
        if (s == STATUS_OK) {
            check_value(found, i, ROW_BYTES);
            blob_unref(found);
        }
    }
    small_disk_close(d);
}

/* The disks share one test so that they wait for RocksDB's five seconds together. */
TEST(syncs_and_compactions_go_on_rightly_after_running_out_of_space)
{
    if (unshare(CLONE_NEWNS) != 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0) {
        (void)puts("no right to mount a small disk: NOTHING ABOUT FULL DISKS WAS TESTED");
        return;
    }
    struct small_disk deep;
    struct small_disk flat;
    struct small_disk twice;
    struct small_disk stuck;
    small_disk_open(&stuck, "size=4m", 0);
    drop_most_of_a_failed_flush(&stuck);
    small_disk_open(&deep, "size=29m", 16u * MIB);
    small_disk_open(&flat, "size=17m", 0);
    small_disk_open(&twice, "size=17m", 0);
    fail_a_sync(&twice);
    overfill_middle_level(&deep);
    overfill_level_0(&flat);
    /* One thread compacts both disks in turn, so this also waits for the failure on the other. */
    drop_most(&flat);
    drop_most(&deep);
    check_freed_and_close(&deep);
    check_freed_and_close(&flat);
    await_recovery(&stuck);
    check_freed_and_close(&stuck);
    await_recovery(&twice);
    check_syncs_are_whole(&twice);
    compact(twice.engine, bytes_of("", 0));
    /* After a failed flush, a failed compaction stops writes. It must not come in their way again.
     */
    overfill_level_0(&twice);
    await_write(&twice);
    check_syncs_are_whole(&twice);
    drop_most(&twice);
    compact(twice.engine, bytes_of("", 0));
    fail_a_sync(&twice);
    small_disk_close(&twice);
}
