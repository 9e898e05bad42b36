/*
 * With a byte flipped in any table of a store, a range read must return all rows or an error. The
 * store has a sorted run of several tables, so iterators must cross from one to the next.
 */
#include "engines.h"

#define RUN_TABLES_MIN 6u
#define TABLE_BYTES 8192u /* two or three blocks of rows, plus the table's metadata */
#define VALUE_BYTES 400u
#define ROWS 210u
#define PIECE_BYTES 3000u /* and all at once: an iterator goes from table to table */
/* Blocks of rows have 4 KiB; after them come small ones: filter, index, properties, footer. */
#define STEP_IN_ROWS sample_or_all(13500, 1500)
#define STEP_BEHIND sample_or_all(540, 60)
#define BEHIND_BYTES 1700
#define WAIT_STEPS 2000u
#define WAIT_STEP_US 5000u
#define TABLES_MAX 32u
#define FORMAT_FROM_END 12 /* A table ends with its format and a magic number. */

/* ---- a store of many tables ------------------------------------------------------------------ */

struct table {
    char path[PLACE_PATH_BYTES * 2];
    long size;
};

struct tables {
    struct table all[TABLES_MAX];
    unsigned count;
};

static void find_table(const char *path, const char *name, void *ctx)
{
    struct tables *t = ctx;
    struct stat s;
    if (strstr(name, ".sst") != NULL && stat(path, &s) == 0) {
        CHECK(t->count < TABLES_MAX);
        (void)snprintf(t->all[t->count].path, sizeof t->all[t->count].path, "%s", path);
        t->all[t->count++].size = (long)s.st_size;
    }
}

static int compare_tables(const void *a, const void *b)
{
    return (int)(((const struct table *)b)->size - ((const struct table *)a)->size);
}

/* The largest comes first, so that is never the engine's tiny table, which no compaction takes. */
static struct tables tables_of(const struct place *p)
{
    struct tables t = {0};
    dir_each(p->dir, find_table, &t);
    qsort(t.all, t.count, sizeof t.all[0], compare_tables);
    return t;
}

struct written {
    struct omap rows; /* all that must be there */
    struct prng prng;
};

static struct blob *any_value(struct prng *prng)
{
    struct blob *b = blob_create(VALUE_BYTES);
    for (size_t i = 0; i < b->size; i++) {
        b->data[i] = (uint8_t)prng_next(prng);
    }
    return b;
}

static void append_sized(struct buf *b, const char *text)
{
    uint8_t size[4] = {(uint8_t)strlen(text)};
    buf_append(b, size, sizeof size);
    buf_append_text(b, text);
}

/* Every step-th row from `first` on, new; before that [from, to) goes, unless it is NULL. */
static enum status write_batch(struct store_engine *engine,
                               struct written *w,
                               const char *from,
                               const char *to,
                               unsigned first,
                               unsigned step)
{
    struct omap rows;
    struct buf drops;
    omap_init(&rows);
    buf_init(&drops, 100);
    if (from != NULL) {
        append_sized(&drops, from);
        append_sized(&drops, to);
        omap_remove_range(&w->rows, bytes_of_text(from), bytes_of_text(to));
    }
    for (unsigned i = first; i < ROWS; i += step) {
        char key[16];
        struct blob *value = any_value(&w->prng);
        (void)snprintf(key, sizeof key, "key %04u", i);
        omap_put(&rows, bytes_of_text(key), blob_ref(value));
        omap_put(&w->rows, bytes_of_text(key), value);
    }
    struct store_batch batch = {.rows = &rows, .drops = buf_bytes(&drops)};
    enum status status = engine->ops->write(engine, &batch);
    if (status == STATUS_OK) {
        status = engine->ops->sync(engine);
    }
    omap_deinit(&rows);
    buf_deinit(&drops);
    return status;
}

static void write_rows(struct store_engine *engine,
                       struct written *w,
                       const char *from,
                       const char *to,
                       unsigned first,
                       unsigned step)
{
    CHECK_EQ(write_batch(engine, w, from, to, first, step), STATUS_OK);
}

/* Flushed tables are compacted into one sorted run of small ones. */
static void write_run(struct store_engine *engine, struct written *w)
{
    for (unsigned i = 0; i < 4; i++) {
        write_rows(engine, w, NULL, NULL, i, 4);
    }
    for (unsigned i = 0; !engine->ops->compact(engine, bytes_of("", 0)); i++) {
        CHECK(i < WAIT_STEPS);
        (void)usleep(WAIT_STEP_US);
    }
}

/* ---- reading it ------------------------------------------------------------------------------ */

/* All rows, in pieces: OK, or the error that said that some are missing. */
static enum status read_rows(struct store_engine *engine,
                             const struct written *w,
                             uint64_t piece_bytes)
{
    struct omap found;
    struct buf from;
    enum status status = STATUS_OK;
    bool is_end = false;
    omap_init(&found);
    buf_init(&from, 100);
    while (status == STATUS_OK && !is_end) {
        struct omap piece;
        struct omap_item last;
        omap_init(&piece);
        struct store_scan scan = {
            .from = buf_bytes(&from),
            .to = bytes_of_text(""),
            .bytes_max = piece_bytes,
        };
        status = engine->ops->read_range(engine, &scan, &piece, &is_end);
        if (status == STATUS_OK && omap_last(&piece, &last)) {
            buf_clear(&from, SIZE_MAX);
            buf_append_bytes(&from, last.key);
            buf_append(&from, "", 1);
        }
        omap_merge(&found, &piece);
        omap_deinit(&piece);
    }
    if (status == STATUS_OK) {
        const struct omap_node *at = NULL;
        struct omap_item item;
        struct omap_item expected;
        CHECK_EQ(found.count, w->rows.count);
        while (omap_next(&found, &at, &item)) {
            CHECK(omap_get(&w->rows, item.key, &expected));
            CHECK_BYTES(blob_bytes(item.value), blob_bytes(expected.value));
        }
    }
    buf_deinit(&from);
    omap_deinit(&found);
    return status;
}

/* Opens it and reads all; true: it said that something is wrong. */
static bool is_noticed(struct place *p, const struct written *w)
{
    struct store_engine *engine = NULL;
    enum status s = place_try_open(p, &engine);
    if (s == STATUS_OK) {
        s = read_rows(engine, w, UINT64_MAX);
        enum status in_pieces = read_rows(engine, w, PIECE_BYTES);
        s = s == STATUS_OK ? in_pieces : s;
        engine->ops->destroy(engine);
    }
    CHECK(s == STATUS_OK || s == STATUS_CORRUPT || s == STATUS_IO);
    return s != STATUS_OK;
}

/* ---- the tests ------------------------------------------------------------------------------- */

struct bench {
    struct place place;
    struct written written;
    unsigned flips;
    unsigned noticed;
};

/*
 * Dropped rows stay in the tables below those that say so; what is written where they were counts.
 */
static void bench_init(struct bench *b)
{
    *b = (struct bench){0};
    /* It is opened hundreds of times, and each time RocksDB syncs: memory is faster than a disk. */
    place_init_in(&b->place, ENGINE_ROCKS, access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    b->place.table_bytes = TABLE_BYTES;
    omap_init(&b->written.rows);
    prng_init(&b->written.prng, 1);
    struct store_engine *engine = place_open(&b->place);
    write_run(engine, &b->written);
    write_rows(engine, &b->written, "key 0020", "key 0100", 3, 9);
    write_rows(engine, &b->written, "key 0120", "key 0121", 5, 50);
    engine->ops->destroy(engine); /* what was compacted away is gone then */
    CHECK(tables_of(&b->place).count >= RUN_TABLES_MIN + 3);
    CHECK(!is_noticed(&b->place, &b->written));
}

static void bench_deinit(struct bench *b)
{
    omap_deinit(&b->written.rows);
    place_deinit(&b->place);
}

static void flip_and_read(struct bench *b, const struct table *t, long at)
{
    file_flip(t->path, at);
    b->flips++;
    b->noticed += is_noticed(&b->place, &b->written) ? 1 : 0;
    file_flip(t->path, at);
}

TEST(no_damaged_block_hides_rows)
{
    struct bench b;
    bench_init(&b);
    struct tables tables = tables_of(&b.place);
    for (unsigned i = 0; i < tables.count; i++) {
        const struct table *t = &tables.all[i];
        long behind = t->size > BEHIND_BYTES ? t->size - BEHIND_BYTES : 0;
        for (long at = 0; at < behind; at += STEP_IN_ROWS) {
            flip_and_read(&b, t, at);
        }
        for (long at = behind; at < t->size; at += STEP_BEHIND) {
            flip_and_read(&b, t, at);
        }
    }
    CHECK(b.noticed > b.flips / 2); /* the rest lies in what no read needs */
    CHECK(!is_noticed(&b.place, &b.written));
    bench_deinit(&b);
}

TEST(an_unknown_format_may_be_that_of_a_newer_rocksdb)
{
    struct bench b;
    struct error error;
    struct store_engine *engine = NULL;
    bench_init(&b);
    struct tables tables = tables_of(&b.place);
    for (unsigned i = 0; i < tables.count; i++) {
        file_flip(tables.all[i].path, tables.all[i].size - FORMAT_FROM_END);
    }
    struct store_rocks_options options = {.dir = b.place.dir,
                                          .table_files = &uv_table_files,
                                          .cache_bytes = b.place.cache_bytes,
                                          .data_key = b.place.data_key};
    CHECK_EQ(store_engine_rocks_create(&options, &engine, &error), STATUS_CORRUPT);
    CHECK(strstr(error.text, "a newer RocksDB") != NULL);
    /* The flip adds 16 to the 5 that every build must write. */
    CHECK(strstr(error.text, " 21") != NULL);
    bench_deinit(&b);
}

static void copy_file(const char *path, const char *name, void *to_dir)
{
    file_copy(path, name, to_dir);
}

/* One more flushed table, and RocksDB compacts them all; false: it says that it cannot. */
static bool compact(struct store_engine *engine, const struct place *p, struct written *w)
{
    struct tables before = tables_of(p);
    struct stat s;
    enum status status = write_batch(engine, w, NULL, NULL, 0, ROWS - 1);
    for (unsigned i = 0; i < WAIT_STEPS && status == STATUS_OK; i++) {
        if (stat(before.all[0].path, &s) != 0) {
            return true;
        }
        (void)usleep(WAIT_STEP_US);
        status = write_batch(engine, w, NULL, NULL, 0, ROWS - 1);
    }
    CHECK(status != STATUS_OK);
    return false;
}

/* True: the damage was noticed, at the latest when all was read afterwards. */
static bool flip_and_compact(struct bench *b, const char *pristine, const struct table *t, long at)
{
    struct store_engine *engine = NULL;
    char damaged[PLACE_PATH_BYTES * 2];
    dir_remove(b->place.dir);
    CHECK_EQ(mkdir(b->place.dir, 0755), 0);
    dir_each(pristine, copy_file, b->place.dir);
    (void)snprintf(damaged, sizeof damaged, "%s%s", b->place.dir, t->path + strlen(pristine));
    file_flip(damaged, at);
    if (place_try_open(&b->place, &engine) != STATUS_OK) {
        return true;
    }
    bool is_compacted = compact(engine, &b->place, &b->written);
    engine->ops->destroy(engine);
    return !is_compacted || is_noticed(&b->place, &b->written);
}

/*
 * A compaction that meets damage fails. Each failure takes a second, in which RocksDB sleeps: so
 * there are two places only, the first block, where a table is entered, and one near the end.
 */
TEST(no_compaction_of_a_damaged_table_loses_rows)
{
    struct bench b;
    char pristine[PLACE_PATH_BYTES];
    bench_init(&b);
    struct tables tables = tables_of(&b.place);
    (void)snprintf(pristine, sizeof pristine, "%s", b.place.dir);
    b.place.crashes++;
    place_name(&b.place);
    for (unsigned i = 0; i < tables.count; i++) {
        const struct table *t = &tables.all[i];
        CHECK(flip_and_compact(&b, pristine, t, 0));
        (void)
            flip_and_compact(&b, pristine, t, t->size > BEHIND_BYTES ? t->size - BEHIND_BYTES : 1);
    }
    bench_deinit(&b);
}
