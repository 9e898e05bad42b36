/* Tests counts and expiry by band, and how the keys of an earlier level get there. */
#include <stdio.h>

#include "base/prng.h"
#include "model/keyspace/bands.h"
#include "shard_databases.h"

#define ALL 1000u /* per mille */
#define KEYS 300u
#define LIFE_MS 100000u

static void tick(struct shard_world *w, uint64_t ms)
{
    world_turn(w);
    world_apply_all(w);
    fake_env_advance(&w->env, ms);
}

static void change(struct shard_world *w, const char *verb, unsigned key, const char *rest)
{
    struct ask a;
    char text[80];
    (void)snprintf(text, sizeof text, "%s key:%u%s", verb, key, rest);
    ask(w, &a, text);
    for (unsigned i = 0; !a.is_done; i++) {
        CHECK(i < 200);
        tick(w, 1);
    }
    CHECK(a.reply.data[0] != '-');
    buf_deinit(&a.reply);
}

static uint64_t unsorted(const struct shard_world *w)
{
    return database_unsorted(&w->shard->state.databases[0]);
}

/* Every second key has an expiry. All are written before the level rises. */
static void start(struct shard_world *w, struct store_medium *medium)
{
    world_start_missing(w, medium, ALL);
    w->is_expiring = true;
    w->shard->options.step_work = WORK_STEP / 128; /* A round then takes eight keys. */
    for (unsigned i = 0; i < KEYS; i++) {
        change(w, "SET", i, i % 2 == 0 ? " v PX 100000" : " v");
    }
    world_push_out(w);
    CHECK_EQ(shard_page_counts(w->shard).chores, 0);
    shard_raise_level(w->shard, LEVEL_PAGES);
    world_settle(w);
    CHECK_EQ(unsorted(w), KEYS);
    CHECK_EQ(shard_page_counts(w->shard).chores, 1);
}

static void sort_until(struct shard_world *w, uint64_t left)
{
    for (unsigned i = 0; unsorted(w) > left; i++) {
        CHECK(i < 200);
        tick(w, 10);
    }
    check_databases(w);
}

static void expire_all(struct shard_world *w)
{
    w->env.wall_ms += LIFE_MS;
    for (unsigned i = 0; shard_counts(w->shard, 0).expiring > 0; i++) {
        CHECK(i < 50);
        tick(w, SHARD_EXPIRY_TICK_MS);
        check_databases(w);
    }
}

/* A replica that never waits for the disk must arrive at the same state. */
static void replay_and_stop(struct shard_world *w)
{
    struct shard_world warm;
    world_settle(w);
    CHECK_EQ(shard_page_counts(w->shard).chores, 0);
    world_start(&warm);
    world_lose(&warm);
    for (uint64_t i = 1; i <= w->replica.index_last; i++) {
        buf_init(&warm.replica.entries[i], SIZE_MAX / 2);
        buf_append_bytes(&warm.replica.entries[i], buf_bytes(&w->replica.entries[i]));
        warm.replica.index_last = i;
        tick(&warm, 1);
    }
    world_settle(&warm);
    CHECK_EQ(shard_hash(warm.shard), shard_hash(w->shard));
    world_stop(&warm);
    world_stop(w);
}

static void finish(struct shard_world *w)
{
    sort_until(w, 0);
    expire_all(w);
    replay_and_stop(w);
}

TEST(keys_change_on_both_sides_of_the_sorted_part)
{
    static const char *const changes[][2] = {
        {"SET", " w"},
        {"SET", " w PX 20"},
        {"DEL", ""},
        {"PERSIST", ""},
        {"PEXPIRE", " 150"},
    };
    struct shard_world w;
    struct prng prng;
    prng_init(&prng, 1);
    start(&w, NULL);
    sort_until(&w, KEYS * 2 / 3);
    for (unsigned i = 0; i < 200; i++) {
        const char *const *words = changes[prng_below(&prng, sizeof changes / sizeof changes[0])];
        change(&w, words[0], (unsigned)prng_below(&prng, 2 * (uint64_t)KEYS), words[1]);
        CHECK(shard_audit_bands(w.shard));
        CHECK(i > 20 || unsorted(&w) > 0);
    }
    finish(&w);
}

static uint64_t untallied(const struct shard_world *w)
{
    return w->shard->state.databases[0].untallied;
}

TEST(keys_change_on_both_sides_of_the_tallied_part)
{
    static const char *const changes[][2] = {
        {"HSETEX", " PX 90000 FIELDS 1 f v"},
        {"PEXPIRE", " 95000"},
        {"HPERSIST", " FIELDS 1 f"},
        {"DEL", ""},
    };
    struct shard_world w;
    world_start_missing(&w, NULL, ALL);
    w.shard->options.step_work = WORK_STEP / 128;
    shard_raise_level(w.shard, LEVEL_FIELD_COUNTS - 1);
    world_settle(&w);
    for (unsigned i = 0; i < KEYS; i++) {
        change(&w, changes[0][0], i, changes[0][1]);
    }
    world_push_out(&w);
    CHECK_EQ(shard_page_counts(w.shard).chores, 0);
    shard_raise_level(w.shard, LEVEL_FIELD_COUNTS);
    for (unsigned i = 0; untallied(&w) > DATABASE_PLACES * 2 / 3; i++) {
        CHECK(i < 1000);
        tick(&w, 1);
    }
    for (unsigned i = 0; i < 10 * COUNT_OF(changes); i++) {
        change(&w, changes[i % COUNT_OF(changes)][0], i, changes[i % COUNT_OF(changes)][1]);
        CHECK(shard_audit_bands(w.shard));
        CHECK(i > 10 || untallied(&w) > 0);
    }
    for (unsigned i = 0; untallied(&w) > 0; i++) {
        CHECK(i < 200);
        tick(&w, 10);
    }
    CHECK_EQ(shard_tally(w.shard, 0, UINT64_MAX).hashes, KEYS - 20);
    CHECK_EQ(shard_tally(w.shard, 0, UINT64_MAX).keys, 10);
    replay_and_stop(&w);
}

TEST(both_halves_of_a_split_go_on_tallying)
{
    const uint64_t band_places = DATABASE_PLACES / BAND_COUNT;
    struct database parent = {.keys = 2, .expiring = 2, .untallied = DATABASE_PLACES - 7};
    struct database child;
    parent.bands[0] = parent.bands[40] = (struct band){.keys = 1, .expiring = 1};
    database_split(&parent, SLOT_COUNT / 2, &child);
    CHECK_EQ(bands_next_place(&parent), 7);
    CHECK_EQ(bands_next_place(&child), 40 * band_places);
}

TEST(sorting_waits_for_space_while_both_parts_expire)
{
    struct shard_world w;
    start(&w, NULL);
    sort_until(&w, KEYS * 9 / 10);
    w.space = SHARD_SPACE_TO_FREE;
    expire_all(&w);
    CHECK(unsorted(&w) > 0);
    CHECK_EQ(shard_counts(w.shard, 0).keys, KEYS / 2);
    w.space = SHARD_SPACE_ENOUGH;
    finish(&w);
}

TEST(sorting_goes_on_after_a_restart)
{
    struct store_medium *medium = store_medium_create();
    struct shard_world w;
    struct replica_base base;
    struct error error;
    start(&w, medium);
    sort_until(&w, KEYS * 9 / 10);
    w.space = SHARD_SPACE_TO_FREE; /* No further round begins before the restart. */
    world_settle(&w);
    uint64_t hash = shard_hash(w.shard);
    world_restart(&w);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK(unsorted(&w) > 0);
    CHECK_EQ(shard_hash(w.shard), hash);
    w.space = SHARD_SPACE_ENOUGH;
    world_win(&w);
    finish(&w);
    store_medium_destroy(medium);
}

TEST(a_flush_ends_the_sorting)
{
    struct shard_world w;
    start(&w, NULL);
    sort_until(&w, KEYS * 9 / 10);
    check_command(&w, "FLUSHDB", "+OK\r\n");
    change(&w, "SET", 1, " v PX 500");
    CHECK_EQ(unsorted(&w), 0);
    finish(&w);
}

TEST(keys_of_one_place_are_sorted_together)
{
    struct shard_world w;
    CHECK_EQ(place_of_key(bytes_of_text("{b}52764")), place_of_key(bytes_of_text("{b}61514")));
    world_start(&w);
    check_command(&w, "MSET {b}52764 1 {b}61514 2 a 3", "+OK\r\n");
    w.shard->options.step_work = WORK_STEP / BANDS_SORT_KEYS;
    shard_raise_level(w.shard, LEVEL_PAGES);
    sort_until(&w, 2);
    CHECK_EQ(unsorted(&w), 1);
    finish(&w);
}

TEST(large_values_make_a_round_short)
{
    static const uint8_t value[STORE_HEADS_READ_BYTES / 2];
    struct shard_world w;
    world_start_missing(&w, NULL, ALL);
    for (uint8_t i = 0; i < 5; i++) {
        struct bytes args[] = {bytes_of_text("SET"),
                               bytes_of(&i, 1),
                               bytes_of(value, sizeof value)};
        struct ask a;
        ask_args(&w, &a, args, 3, (struct request_id){0}, 0);
        world_settle(&w);
        check_reply(&a, "+OK\r\n");
    }
    world_push_out(&w);
    shard_raise_level(w.shard, LEVEL_PAGES);
    sort_until(&w, 4);
    CHECK_EQ(unsorted(&w), 4);
    finish(&w);
}

TEST(one_fetch_and_one_entry_expire_all_bands)
{
    struct shard_world w;
    start(&w, NULL);
    sort_until(&w, 0);
    world_settle(&w);
    world_push_out(&w);
    uint64_t index = w.replica.index_last;
    w.env.wall_ms += LIFE_MS;
    fake_env_advance(&w.env, SHARD_EXPIRY_TICK_MS);
    world_turn(&w);
    world_settle(&w);
    CHECK_EQ(w.replica.index_last, index + 1);
    CHECK_EQ(w.stats.keys_expired, KEYS / 2);
    finish(&w);
}

TEST(a_round_has_a_limit)
{
    struct shard_world w;
    uint8_t bytes[4];
    world_start(&w);
    put_u32_le(bytes, BANDS_SORT_KEYS);
    CHECK_EQ(shard_band_validate(w.shard, bytes_of(bytes, 4)), STATUS_CORRUPT);
    shard_raise_level(w.shard, LEVEL_PAGES);
    world_settle(&w);
    CHECK_EQ(shard_band_validate(w.shard, bytes_of(bytes, 4)), STATUS_OK);
    CHECK_EQ(shard_band_validate(w.shard, bytes_of(bytes, 3)), STATUS_CORRUPT);
    put_u32_le(bytes, BANDS_SORT_KEYS + 1);
    CHECK_EQ(shard_band_validate(w.shard, bytes_of(bytes, 4)), STATUS_CORRUPT);
    world_stop(&w);
}

/* ---- pages and bytes ------------------------------------------------------------------------- */

#define LISTS 12u
#define ELEMENTS 20u
#define ELEMENT_BYTES 10000u
#define LIST_BYTES ((uint64_t)ELEMENTS * ELEMENT_BYTES)

static uint64_t uncounted(const struct shard_world *w)
{
    return w->shard->state.databases[0].uncounted;
}

static uint64_t estimates(const struct shard_world *w)
{
    uint64_t count = 0;
    CHECK(shard_audit_bytes(w->shard, &count));
    return count;
}

static uint64_t all_bytes(const struct shard_world *w)
{
    uint64_t bands[BAND_COUNT];
    uint64_t sum = 0;
    CHECK(shard_band_bytes(w->shard, bands) && shard_audit_bands(w->shard));
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        sum += bands[i];
    }
    CHECK_EQ(shard_bytes(w->shard), sum);
    return sum;
}

/* Each element takes a page of its own, which is much larger than others. */
static void push_list(struct shard_world *w, unsigned key)
{
    static const uint8_t element[ELEMENT_BYTES];
    char name[16];
    struct ask a;
    (void)snprintf(name, sizeof name, "key:%u", key);
    struct bytes args[2 + ELEMENTS] = {bytes_of_text("RPUSH"), bytes_of_text(name)};
    for (unsigned i = 0; i < ELEMENTS; i++) {
        args[2 + i] = bytes_of(element, sizeof element);
    }
    ask_args(w, &a, args, 2 + ELEMENTS, (struct request_id){0}, 0);
    while (!a.is_done) {
        tick(w, 1);
    }
    check_reply(&a, ":20\r\n");
}

static void count_until(struct shard_world *w, uint64_t left)
{
    for (unsigned i = 0; left > 0 ? uncounted(w) > left : shard_page_counts(w->shard).chores > 0;
         i++) {
        CHECK(i < 2000);
        tick(w, 10);
    }
    CHECK(shard_audit_bands(w->shard));
}

/* Some keys are not even sorted when the level rises. Some rows are longer than a scan shows. */
static void start_counting(struct shard_world *w, struct store_medium *medium)
{
    uint64_t bands[BAND_COUNT];
    start(w, medium);
    for (unsigned i = 0; i < LISTS; i++) {
        push_list(w, 2 * KEYS + i);
        change(w, "SETRANGE", i, i % 2 == 0 ? " 500 x" : " 20000 x");
    }
    world_push_out(w);
    shard_raise_level(w->shard, LEVEL_SPLITS);
    tick(w, 1);
    CHECK(!shard_band_bytes(w->shard, bands));
    CHECK_EQ(uncounted(w), KEYS + LISTS);
}

static void finish_counting(struct shard_world *w)
{
    count_until(w, 0);
    CHECK(all_bytes(w) > 0 && shard_audit_pages(w->shard));
    replay_and_stop(w);
}

TEST(keys_change_while_their_bytes_are_counted)
{
    static const char *const changes[][2] = {
        {"SET", " w"},
        {"SET", " w PX 20"},
        {"DEL", ""},
        {"APPEND", " more"},
        {"SETRANGE", " 30000 x"},
    };
    struct shard_world w;
    struct prng prng;
    prng_init(&prng, 1);
    start_counting(&w, NULL);
    count_until(&w, KEYS * 2 / 3);
    change(&w, "RENAME", 2 * KEYS, " other");
    for (unsigned i = 0; i < 60; i++) {
        const char *const *words = changes[prng_below(&prng, sizeof changes / sizeof changes[0])];
        change(&w, words[0], (unsigned)prng_below(&prng, 2 * (uint64_t)KEYS), words[1]);
        CHECK(shard_audit_bands(w.shard));
        CHECK(i > 10 || uncounted(&w) > 0);
        CHECK(estimates(&w) <= LISTS);
    }
    finish_counting(&w);
}

TEST(counting_goes_on_after_a_restart_and_on_a_full_disk)
{
    struct store_medium *medium = store_medium_create();
    struct shard_world w;
    struct replica_base base;
    struct error error;
    start_counting(&w, medium);
    count_until(&w, KEYS / 2);
    w.space = SHARD_SPACE_NONE;
    world_settle(&w);
    uint64_t hash = shard_hash(w.shard);
    world_restart(&w);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK(uncounted(&w) > 0);
    CHECK_EQ(shard_hash(w.shard), hash);
    w.space = SHARD_SPACE_TO_FREE;
    world_win(&w);
    finish_counting(&w);
    store_medium_destroy(medium);
}

static void check_about(const struct shard_world *w, uint64_t bytes)
{
    CHECK(all_bytes(w) >= bytes && all_bytes(w) < bytes + bytes / 100);
}

TEST(large_elements_count_with_their_size)
{
    struct shard_world w;
    world_start_missing(&w, NULL, ALL);
    shard_raise_level(w.shard, LEVEL_MANY_GROUPS);
    for (unsigned i = 0; i < LISTS; i++) {
        push_list(&w, i);
    }
    world_push_out(&w);
    shard_raise_level(w.shard, LEVEL_SPLITS);
    count_until(&w, LISTS - 1);
    CHECK_EQ(uncounted(&w), LISTS - BANDS_ROUND_SAMPLES / BANDS_SAMPLES);
    count_until(&w, 0);
    check_about(&w, LISTS * LIST_BYTES);
    change(&w, "LTRIM", 0, " 10 -1");
    check_about(&w, LISTS * LIST_BYTES - LIST_BYTES / 2);
    check_command(&w, "FLUSHDB", "+OK\r\n");
    push_list(&w, 0);
    check_about(&w, LIST_BYTES);
    change(&w, "LPOP", 0, " 9");
    change(&w, "LSET", 0, " 3 x");
    check_about(&w, LIST_BYTES / 2);
    change(&w, "COPY", 0, " copy");
    change(&w, "SORT", 0, " ALPHA STORE sorted");
    check_about(&w, 3 * LIST_BYTES / 2);
    finish_counting(&w);
}

TEST(memory_usage_is_what_a_key_counts)
{
    struct shard_world w;
    world_start(&w);
    shard_raise_level(w.shard, LEVEL_EVICTION);
    check_command(&w, "SET k value", "+OK\r\n");
    check_command(&w, "MEMORY USAGE k", ":56\r\n");
    check_command(&w, "EXPIRE k 100", ":1\r\n");
    check_command(&w, "MEMORY USAGE k SAMPLES 0", ":84\r\n");
    CHECK_EQ(all_bytes(&w), 84);
    world_stop(&w);
}

TEST(an_old_queue_sheds_its_estimate)
{
    struct shard_world w;
    world_start_missing(&w, NULL, ALL);
    shard_raise_level(w.shard, LEVEL_MONITORING);
    push_list(&w, 0);
    change(&w, "RPUSH", 0, " a b c d e f g h i j k l m n");
    change(&w, "LTRIM", 0, " 18 -1");
    CHECK(all_bytes(&w) > 5 * (uint64_t)ELEMENT_BYTES);
    shard_raise_level(w.shard, LEVEL_EVICTION);
    change(&w, "LPUSH", 0, " x");
    change(&w, "LTRIM", 0, " 0 1");
    CHECK_EQ(estimates(&w), 1);
    change(&w, "RPUSH", 0, " y");
    change(&w, "LPOP", 0, "");
    CHECK_EQ(estimates(&w), 0);
    finish_counting(&w);
}

TEST(a_key_that_evades_the_pass_gets_its_size)
{
    struct shard_world w;
    world_start_missing(&w, NULL, ALL);
    shard_raise_level(w.shard, LEVEL_USERS);
    push_list(&w, 0);
    world_push_out(&w);
    shard_raise_level(w.shard, LEVEL_EVICTION);
    change(&w, "MOVE", 0, " 1");
    check_about(&w, LIST_BYTES);
    finish_counting(&w);
}

TEST(a_split_divides_the_counts)
{
    struct database parent = {
        .epoch = 3,
        .flushed_at = 77,
        .keys = 7,
        .expiring = 6,
        .pages = 70,
        .bytes = 700,
        .chore_first = 5,
        .chore_end = 5,
        .bands =
            {[1] = {1, 1, 10, 100, {0}}, [2] = {2, 2, 20, 200, {0}}, [63] = {4, 3, 40, 400, {0}}},
    };
    struct database child;
    database_split(&parent, 2 * BAND_SLOTS, &child);
    CHECK(parent.keys == 1 && parent.expiring == 1 && parent.pages == 10);
    CHECK(child.keys == 6 && child.expiring == 5 && child.pages == 60);
    CHECK(parent.bytes == 100 && child.bytes == 600);
    CHECK(child.epoch == 3 && child.flushed_at == 77 && database_chores(&child) == 0);
    CHECK(parent.bands[1].bytes == 100 && child.bands[1].bytes == 0);
    CHECK(parent.bands[2].bytes == 0 && child.bands[2].bytes == 200);
}
