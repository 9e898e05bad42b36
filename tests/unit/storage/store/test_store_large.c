/* These tests cover large values: joined to the memory they arrived in, and copied by a worker. */
#include "fake_env.h"
#include "harness.h"
#include "storage/store/store.h"

struct world {
    struct fake_env env;
    struct store store;
    struct store_fetch fetch;
};

static void ignore_fetch(struct store_fetch *f)
{
    (void)f;
}

/* The engine always misses, so rows come only from the row cache or from a worker. */
static void world_init(struct world *w)
{
    struct store_options options = {.write_back_rows = 100, .cache_bytes = 100000};
    struct store_engine *engine = store_engine_mem_create(NULL);
    *w = (struct world){.fetch.done = ignore_fetch};
    fake_env_init(&w->env);
    store_engine_mem_miss(engine, 1, 1000);
    store_init(&w->store, &w->env.base, &options, engine);
    store_ready(&w->store);
}

static void world_deinit(struct world *w)
{
    store_deinit(&w->store);
    fake_env_deinit(&w->env);
}

/* The value is read from the write buffer, during write-back, from the cache and the engine. */
TEST(joined_rows_through_write_back_and_cache)
{
    struct world w;
    struct buf text;
    struct blob *found = NULL;
    uint8_t *head = NULL;
    world_init(&w);
    buf_init(&text, 64);
    buf_append_text(&text, "value");
    struct shared *memory = shared_create(&text);
    store_put(&w.store,
              bytes_of_text("a"),
              blob_create_joined(4, buf_bytes(&memory->buf), memory, &head));
    memcpy(head, "head", 4);
    for (unsigned step = 0; step < 3; step++) {
        CHECK_EQ(store_get(&w.store, bytes_of_text("a"), &found), STATUS_OK);
        CHECK_BYTES(blob_head(found), bytes_of_text("head"));
        CHECK_BYTES(blob_rest(found), bytes_of_text("value"));
        store_write_back_soon(&w.store);
        store_flush(&w.store); /* written back, then cached */
        if (step == 1) {
            fake_env_run_all(&w.env);
            store_flush(&w.store);
        }
    }
    CHECK_EQ(w.store.cache.count, 1u);
    CHECK_EQ(memory->refs, 2);
    w.store.cache.bytes_max = w.store.options.cache_bytes = 0;
    store_flush(&w.store);
    CHECK_EQ(memory->refs, 1);
    store_fetch_add(&w.fetch, bytes_of_text("a"));
    store_fetch_start(&w.store, &w.fetch);
    fake_env_run_all(&w.env);
    CHECK_EQ(store_get(&w.store, bytes_of_text("a"), &found), STATUS_OK);
    CHECK_BYTES(blob_bytes(found), bytes_of_text("headvalue"));
    store_fetch_deinit(&w.fetch);
    shared_unref(memory);
    world_deinit(&w);
}

/* ---- copies for replies ---------------------------------------------------------------------- */

struct copying {
    struct store_copy copy;
    struct world *world;
};

static void on_copied(struct store_copy *c)
{
    fake_env_note(&container_of(c, struct copying, copy)->world->env, "copied");
}

/* Rows may be replaced while they are copied: a copy has its own references. */
TEST(copies_go_where_they_belong)
{
    struct world w;
    struct copying c = {.copy.done = on_copied, .world = &w};
    world_init(&w);
    struct blob *one = blob_create(3);
    struct blob *two = blob_create(5);
    memcpy(one->data, "one", 3);
    memcpy(two->data, "-two-", 5);
    buf_init(&c.copy.to, 64);
    buf_append_text(&c.copy.to, "[xxx, xxx]");
    store_copy_add(&c.copy, 1, blob_bytes(one), one);
    store_copy_add(&c.copy, 6, bytes_of(two->data + 1, 3), two);
    blob_unref(one);
    blob_unref(two);
    store_copy_start(&w.store, &c.copy);
    CHECK(store_is_busy(&w.store));
    CHECK_BYTES(buf_bytes(&c.copy.to), bytes_of_text("[xxx, xxx]"));
    fake_env_run_all(&w.env);
    CHECK_TEXT(fake_env_events(&w.env), "copied\n");
    CHECK(!store_is_busy(&w.store));
    CHECK_BYTES(buf_bytes(&c.copy.to), bytes_of_text("[one, two]"));
    store_copy_deinit(&c.copy);
    world_deinit(&w);
}

TEST(the_largest_value_does_not_count_as_waiting)
{
    struct fake_env env;
    struct store store;
    fake_env_init(&env);
    store_init(&store,
               &env.base,
               &(struct store_options){.write_back_rows = 100},
               store_engine_mem_create(NULL));
    store_ready(&store);
    store_put(&store, bytes_of_text("large"), blob_create(MIB));
    CHECK(store_waiting_bytes(&store) < KIB);
    store_put(&store, bytes_of_text("second"), blob_create(MIB / 2));
    CHECK(store_waiting_bytes(&store) >= MIB / 2 && store_waiting_bytes(&store) < MIB);
    store_deinit(&store);
    fake_env_deinit(&env);
}
