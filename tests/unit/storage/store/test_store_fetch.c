/* These tests cover how fetches of uncached rows queue, and how far a worker reads ahead. */
#include <stdio.h>

#include "base/assert.h"
#include "fake_env.h"
#include "harness.h"
#include "storage/store/store.h"

struct world {
    struct fake_env env;
    struct store store;
    struct store_fetch fetch;
};

static void note_done(struct store_fetch *f)
{
    fake_env_note(&container_of(f, struct world, fetch)->env, "fetched");
}

/* Only rows that a worker has read are cached, and only until the end of the turn. */
static void world_init(struct world *w)
{
    *w = (struct world){.fetch = {.done = note_done}};
    fake_env_init(&w->env);
    struct store_options options = {.write_back_rows = 100000};
    struct store_engine *engine = store_engine_mem_create(NULL);
    store_engine_mem_miss(engine, 1, 1000);
    store_init(&w->store, &w->env.base, &options, engine);
    store_ready(&w->store);
}

static void world_deinit(struct world *w)
{
    store_fetch_deinit(&w->fetch);
    store_deinit(&w->store);
    fake_env_deinit(&w->env);
}

static void put(struct world *w, const char *key, uint8_t value)
{
    struct blob *b = blob_create(50);
    memset(b->data, value, b->size);
    store_put(&w->store, bytes_of_text(key), b);
}

static void write_back_all(struct world *w)
{
    while (w->store.active.count > 0 || w->store.writing_back.count > 0) {
        store_write_back_soon(&w->store);
        store_flush(&w->store);
        fake_env_run_all(&w->env);
    }
}

static enum status get(struct world *w, const char *key, struct blob **out_value)
{
    return store_get(&w->store, bytes_of_text(key), out_value);
}

/* ---- queueing of fetches --------------------------------------------------------------------- */

struct reader {
    struct store_fetch fetch;
    struct world *w;
    char name[8];
};

static void reader_done(struct store_fetch *fetch)
{
    struct reader *r = container_of(fetch, struct reader, fetch);
    fake_env_note(&r->w->env, "%s", r->name);
}

static void reader_start(struct reader *r,
                         struct world *w,
                         unsigned number,
                         enum store_priority priority)
{
    *r = (struct reader){.fetch = {.done = reader_done, .priority = priority}, .w = w};
    (void)snprintf(r->name, sizeof r->name, "%u", number);
    store_fetch_add(&r->fetch, bytes_of_text("a"));
    store_fetch_start(&w->store, &r->fetch);
}

static const struct env_work *last_job(const struct world *w)
{
    return w->env.jobs[w->env.job_count - 1];
}

/* Readers share a fixed number of jobs. A fetch that a write waits for is exempt. */
TEST(readers_wait_in_order_and_writes_do_not)
{
    struct world w;
    struct reader readers[STORE_READS_MAX + 3];
    world_init(&w);
    for (unsigned i = 0; i < STORE_READS_MAX + 2; i++) {
        reader_start(&readers[i], &w, i, STORE_PRIORITY_READ);
    }
    CHECK_EQ(w.env.job_count, STORE_READS_MAX);
    CHECK_EQ(last_job(&w)->crew, ENV_CREW_READ);
    reader_start(&readers[STORE_READS_MAX + 2], &w, 99, STORE_PRIORITY_APPLY);
    CHECK_EQ(w.env.job_count, STORE_READS_MAX + 1);
    CHECK_EQ(last_job(&w)->crew, ENV_CREW_APPLY);
    for (unsigned i = 0; i < STORE_READS_MAX; i++) {
        CHECK(fake_env_run(&w.env));
    }
    fake_env_forget(&w.env);
    fake_env_run_all(&w.env);
    CHECK_TEXT(fake_env_events(&w.env), "99\n32\n33\n");
    CHECK(!store_is_busy(&w.store));
    for (unsigned i = 0; i < STORE_READS_MAX + 3; i++) {
        store_fetch_deinit(&readers[i].fetch);
    }
    world_deinit(&w);
}

/* Between two pieces a write-back may complete; its rows must win. */
TEST(long_fetch_is_read_in_pieces)
{
    struct world w;
    world_init(&w);
    put(&w, "first", 1);
    write_back_all(&w);
    store_fetch_add(&w.fetch, bytes_of_text("first"));
    for (unsigned i = 0; i < STORE_READ_KEYS_MAX; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%u", i);
        store_fetch_add(&w.fetch, bytes_of_text(key));
    }
    w.store.queues[STORE_PRIORITY_READ].job_keys = STORE_READ_KEYS_MAX;
    store_fetch_start(&w.store, &w.fetch);
    CHECK(fake_env_run(&w.env));
    put(&w, "first", 2);
    store_write_back_soon(&w.store);
    store_flush(&w.store);
    CHECK_EQ(w.env.job_count, 2u);
    struct env_work *piece = w.env.jobs[0];
    w.env.jobs[0] = w.env.jobs[1];
    w.env.job_count = 1;
    CHECK(fake_env_run(&w.env)); /* the write-back */
    store_flush(&w.store);
    struct blob *value = NULL;
    CHECK_EQ(get(&w, "first", &value), STATUS_NOT_CACHED);
    piece->run(piece);
    piece->done(piece);
    CHECK_TEXT(fake_env_events(&w.env), "fetched\n");
    CHECK_EQ(get(&w, "first", &value), STATUS_OK);
    CHECK_EQ(value->data[0], 2);
    CHECK_EQ(get(&w, "63", &value), STATUS_NOT_FOUND);
    world_deinit(&w);
}

/* ---- the size of jobs ------------------------------------------------------------------------ */

static struct {
    struct store_engine_ops ops;
    struct fake_env *env;
    uint64_t read_us;
    size_t row_bytes;
    unsigned reads;
} disk;

static enum status read_from_disk(struct store_engine *e, struct bytes key, struct blob **out_value)
{
    (void)e;
    (void)key;
    disk.reads++;
    disk.env->now_us += disk.read_us;
    *out_value = blob_create(disk.row_bytes);
    return STATUS_OK;
}

static void start_fetch(struct world *w, unsigned count, unsigned distinct)
{
    char key[16];
    store_flush(&w->store);
    store_fetch_deinit(&w->fetch);
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "%u", i % distinct);
        store_fetch_add(&w->fetch, bytes_of_text(key));
    }
    disk.reads = 0;
    fake_env_forget(&w->env);
    store_fetch_start(&w->store, &w->fetch);
}

/* All rows exist, and the store has seen that they are read quickly. */
static void world_init_quick(struct world *w)
{
    world_init(w);
    disk.ops = *w->store.engine->ops;
    disk.ops.read = read_from_disk;
    disk.env = &w->env;
    disk.read_us = 5;
    disk.row_bytes = 10;
    w->store.engine->ops = &disk.ops;
    for (unsigned i = 0; i < 8; i++) {
        start_fetch(w, STORE_READ_KEYS_MAX, STORE_READ_KEYS_MAX);
        fake_env_run_all(&w->env);
    }
}

TEST(quick_reads_of_a_turn_share_a_job)
{
    struct world w;
    struct reader readers[20];
    world_init_quick(&w);
    for (unsigned i = 0; i < 20; i++) {
        reader_start(&readers[i], &w, i, STORE_PRIORITY_READ);
        CHECK_EQ(w.env.job_count, 1u);
    }
    store_flush(&w.store);
    CHECK_EQ(w.env.job_count, 2u);
    fake_env_run_all(&w.env);
    CHECK(!store_is_busy(&w.store));
    for (unsigned i = 0; i < 20; i++) {
        store_fetch_deinit(&readers[i].fetch);
    }
    world_deinit(&w);
}

TEST(slow_or_large_reads_get_a_job_each)
{
    for (unsigned is_large = 0; is_large < 2; is_large++) {
        struct world w;
        world_init_quick(&w);
        disk.read_us = is_large ? 5 : STORE_READ_JOB_US;
        disk.row_bytes = is_large ? STORE_READ_JOB_BYTES : 10;
        start_fetch(&w, 20, 20);
        CHECK(w.env.job_count == 1 && fake_env_run(&w.env));
        CHECK_EQ(disk.reads, is_large ? 1u : 2u);
        fake_env_run_all(&w.env);
        CHECK_EQ(disk.reads, 20u);
        CHECK_TEXT(fake_env_events(&w.env), "fetched\n");
        start_fetch(&w, 20, 20);
        fake_env_run_all(&w.env);
        start_fetch(&w, 20, 20);
        CHECK_EQ(w.env.job_count, 20u);
        fake_env_run_all(&w.env);
        world_deinit(&w);
    }
}

TEST(slow_reads_keep_a_job_each_when_they_are_hurried)
{
    struct world w;
    world_init_quick(&w);
    w.fetch.priority = STORE_PRIORITY_APPLY;
    for (unsigned i = 0; i < 8; i++) {
        start_fetch(&w, STORE_READ_KEYS_MAX, STORE_READ_KEYS_MAX);
        fake_env_run_all(&w.env);
    }
    CHECK_EQ(w.store.queues[STORE_PRIORITY_APPLY].job_keys, STORE_READ_KEYS_MAX);
    disk.read_us = STORE_READ_JOB_US;
    w.fetch.priority = STORE_PRIORITY_AHEAD;
    start_fetch(&w, 20, 20);
    fake_env_run_all(&w.env);
    start_fetch(&w, 20, 20);
    CHECK_EQ(w.env.job_count, STORE_AHEAD_MAX);
    store_fetch_hurry(&w.fetch);
    CHECK_EQ(w.env.job_count, STORE_AHEAD_MAX + STORE_APPLY_MAX);
    fake_env_run_all(&w.env);
    CHECK_EQ(disk.reads, 20u);
    world_deinit(&w);
}

/* STORE-9 */
TEST(only_a_long_fetch_lets_others_pass)
{
    for (unsigned keys = 256; keys <= 257; keys++) {
        struct world w;
        struct reader other;
        world_init_quick(&w);
        disk.read_us = STORE_READ_JOB_US;
        w.store.queues[STORE_PRIORITY_READ].job_keys = 1;
        start_fetch(&w, keys, keys);
        reader_start(&other, &w, 1, STORE_PRIORITY_READ);
        fake_env_run_all(&w.env);
        CHECK_TEXT(fake_env_events(&w.env), keys == 256 ? "fetched\n1\n" : "1\nfetched\n");
        store_fetch_deinit(&other.fetch);
        world_deinit(&w);
    }
}

TEST(a_repeated_key_is_read_once)
{
    struct world w;
    world_init_quick(&w);
    start_fetch(&w, 300, 3);
    fake_env_run_all(&w.env);
    CHECK_EQ(disk.reads, 3u);
    world_deinit(&w);
}

TEST(a_skipped_row_does_not_count_as_absent)
{
    struct world w;
    struct blob *value = NULL;
    world_init_quick(&w);
    disk.row_bytes = w.fetch.bytes_max = STORE_READ_JOB_BYTES;
    start_fetch(&w, 20, 20);
    fake_env_run_all(&w.env);
    CHECK_EQ(disk.reads, 1u);
    CHECK_EQ(get(&w, "0", &value), STATUS_OK);
    CHECK_EQ(get(&w, "1", &value), STATUS_NOT_CACHED);
    world_deinit(&w);
}

/* ---- seeks ----------------------------------------------------------------------------------- */

/* Rows 00000 to 19999 are in the engine; in the write buffer all but the last are deleted. */
static void delete_many(struct world *w)
{
    char key[16];
    for (unsigned i = 0; i < 20000; i++) {
        (void)snprintf(key, sizeof key, "%05u", i);
        put(w, key, 1);
    }
    write_back_all(w);
    for (unsigned i = 0; i < 19999; i++) {
        (void)snprintf(key, sizeof key, "%05u", i);
        store_delete(&w->store, bytes_of_text(key));
    }
}

/* Seeks the first of them, passing over so many. Returns how often a worker was asked. */
static unsigned fetch_first(struct world *w, uint64_t passed_max)
{
    unsigned rounds = 0;
    w->fetch.is_seek = true;
    w->fetch.passed_max = passed_max;
    store_fetch_add(&w->fetch, bytes_of_text("0"));
    store_fetch_start(&w->store, &w->fetch);
    while (fake_env_run(&w->env)) {
        rounds++;
    }
    return rounds;
}

/* Each time that the rows read ahead are all deleted many times more are read. */
TEST(seek_behind_many_deleted_rows_takes_few_rounds)
{
    struct world w;
    world_init(&w);
    delete_many(&w);
    CHECK(fetch_first(&w, 0) < 10);
    CHECK(w.store.is_write_back_wanted); /* Afterwards workers skip the deletions, not the loop. */
    struct omap_item item;
    CHECK_EQ(store_seek(&w.store, bytes_of_text("0"), 0, &item), STATUS_OK);
    CHECK_BYTES(item.key, bytes_of_text("19999"));
    world_deinit(&w);
}

/* A command for all keys makes each group seek at once. */
TEST(the_seeks_of_a_turn_share_the_rows_that_they_sort)
{
    struct world w;
    struct reader readers[4];
    char key[16];
    world_init(&w);
    put(&w, "stored", 1);
    write_back_all(&w);
    for (unsigned i = 0; i < 8000 * COUNT_OF(readers); i++) {
        (void)snprintf(key, sizeof key, "group-%u:%u", i / 8000, i);
        put(&w, key, 1);
    }
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        (void)snprintf(key, sizeof key, "group-%u:", i);
        readers[i] =
            (struct reader){.fetch = {.done = reader_done, .is_seek = true, .same_bytes = 8},
                            .w = &w};
        store_fetch_add(&readers[i].fetch, bytes_of_text(key));
        store_fetch_start(&w.store, &readers[i].fetch);
    }
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        CHECK(fake_env_run(&w.env));
    }
    CHECK(w.store.active.waiting_count > 20000);
    fake_env_run_all(&w.env);
    CHECK_EQ(w.store.active.waiting_count, 0u);
    for (unsigned i = 0; i < COUNT_OF(readers); i++) {
        store_fetch_deinit(&readers[i].fetch);
    }
    world_deinit(&w);
}

/* However many were deleted, neither the loop nor a worker passes over more than asked for. */
TEST(steps_through_deleted_rows_are_short)
{
    struct world w;
    struct omap_item item;
    uint64_t left = 1500;
    world_init(&w);
    delete_many(&w);
    CHECK_EQ(fetch_first(&w, left), 2u);
    CHECK_EQ(store_step(&w.store, bytes_of_text("0"), 0, &left, &item), STATUS_OK);
    CHECK_BYTES(item.key, bytes_of_text("01500"));
    CHECK(item.value == NULL);
    CHECK_EQ(left, 0u);
    CHECK_EQ(store_step(&w.store, bytes_of_text("01501"), 0, &left, &item), STATUS_OK);
    CHECK_BYTES(item.key, bytes_of_text("01501"));
    left = 20000;
    CHECK_EQ(store_step(&w.store, bytes_of_text("0"), 0, &left, &item), STATUS_NOT_CACHED);
    world_deinit(&w);
}
