/*
 * This test scans thousands of rows that are written and deleted in bulk, and compares with an
 * array. Seeks must skip more deleted rows than a worker reads ahead, so the worker gets lists of
 * the keys that the write buffer hides. Meanwhile write-backs complete, rows leave the write
 * buffer, and generations are dropped.
 */
#include "disorder.h"
#include "engines.h"
#include "storage/store/store.h"

#define GENERATIONS 20u
#define GENERATION_ROWS 3000u
#define GENERATION_BYTES 1u /* of each key: a letter */
#define KEY_BYTES 5u
#define FETCHES 6u
#define FETCH_KEYS 2u

struct world;

struct reader {
    struct store_fetch fetch;
    struct world *world;
    size_t rows[FETCH_KEYS]; /* that it seeks from */
    size_t count;
    bool is_busy;
};

struct world {
    struct fake_env env;
    struct place place;
    struct store store;
    uint64_t values[GENERATIONS * GENERATION_ROWS]; /* in the order of the keys; 0: no such row */
    size_t generation;                              /* the newest; the one before is there, too */
    uint64_t last_value;
    struct ran_jobs ran;
    struct reader readers[FETCHES];
    struct prng prng;
    uint64_t needs;
    uint64_t short_walks; /* that ended at a deleted row */
    uint64_t long_seeks;  /* for which a worker had to continue after deleted rows */
};

/* ---- the model ------------------------------------------------------------------------------- */

static struct bytes key_of(size_t row, char out_key[KEY_BYTES + 1])
{
    char generation = (char)('A' + row / GENERATION_ROWS);
    (void)snprintf(out_key, KEY_BYTES + 1, "%c%04zu", generation, row % GENERATION_ROWS);
    return bytes_of_text(out_key);
}

/* The first row that is there, or `to`. */
static size_t first_row(const struct world *w, size_t from, size_t to)
{
    while (from < to && w->values[from] == 0) {
        from++;
    }
    return from;
}

/* Mostly one of five of its generation, so that walks begin where many rows were deleted. */
static size_t random_row(struct world *w)
{
    size_t generation = w->generation - (prng_chance(&w->prng, 200) ? 1 : 0);
    size_t number = prng_below(&w->prng, GENERATION_ROWS);
    size_t beside = prng_chance(&w->prng, 900) ? number % (GENERATION_ROWS / 5) : 0;
    return generation * GENERATION_ROWS + number - beside;
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* Passes over so many deleted rows at most. */
static enum status check_walk(struct world *w, size_t from, size_t same_bytes, uint64_t passed_max)
{
    char key[KEY_BYTES + 1];
    struct omap_item item;
    uint64_t left = passed_max;
    enum status s = store_step(&w->store, key_of(from, key), same_bytes, &left, &item);
    if (s == STATUS_NOT_CACHED) {
        w->needs++;
        return s;
    }
    size_t last_generation = same_bytes > 0 ? from / GENERATION_ROWS : w->generation;
    size_t to = (last_generation + 1) * GENERATION_ROWS;
    size_t row = first_row(w, from, to);
    if (s == STATUS_OK && item.value == NULL) {
        CHECK_EQ(left, 0u);
        CHECK(bytes_compare(item.key, key_of(from, key)) >= 0);
        CHECK(bytes_compare(item.key, key_of(row, key)) < 0);
        w->short_walks++;
        return s;
    }
    CHECK_EQ(s, row < to ? STATUS_OK : STATUS_NOT_FOUND);
    if (s == STATUS_OK) {
        CHECK_BYTES(item.key, key_of(row, key));
        check_head(item.value, w->values[row]);
    }
    return s;
}

/* What was fetched is enough for the walk asked for, and for any that ends sooner. */
static void fetched(struct store_fetch *f)
{
    struct reader *r = container_of(f, struct reader, fetch);
    struct world *w = r->world;
    uint64_t passed_max = f->passed_max > 0 ? f->passed_max : UINT64_MAX;
    for (size_t i = 0; i < r->count; i++) {
        CHECK(check_walk(w, r->rows[i], f->same_bytes, passed_max) != STATUS_NOT_CACHED);
        CHECK(check_walk(w, r->rows[i], f->same_bytes, passed_max / 2) != STATUS_NOT_CACHED);
        CHECK(check_walk(w, r->rows[i], GENERATION_BYTES, passed_max) != STATUS_NOT_CACHED);
    }
    w->long_seeks += f->keys.size > f->keys_given ? 1 : 0;
    r->is_busy = false;
    store_fetch_deinit(f);
}

static void random_fetch(struct world *w)
{
    struct reader *r = &w->readers[prng_below(&w->prng, FETCHES)];
    if (r->is_busy) {
        return;
    }
    *r = (struct reader){.world = w, .is_busy = true};
    r->fetch.done = fetched;
    r->fetch.priority = (enum store_priority)prng_below(&w->prng, STORE_PRIORITY_COUNT);
    r->fetch.is_seek = true;
    r->fetch.same_bytes = prng_below(&w->prng, GENERATION_BYTES + 1);
    r->fetch.passed_max = prng_chance(&w->prng, 500) ? 1 + prng_below(&w->prng, 2500) : 0;
    r->count = 1 + prng_below(&w->prng, FETCH_KEYS);
    for (size_t i = 0; i < r->count; i++) {
        char key[KEY_BYTES + 1];
        r->rows[i] = random_row(w);
        store_fetch_add(&r->fetch, key_of(r->rows[i], key));
    }
    store_fetch_start(&w->store, &r->fetch);
}

static void random_walk(struct world *w)
{
    size_t same_bytes = prng_below(&w->prng, GENERATION_BYTES + 1);
    uint64_t passed_max = prng_chance(&w->prng, 500) ? UINT64_MAX : prng_below(&w->prng, 2000);
    (void)check_walk(w, random_row(w), same_bytes, passed_max);
}

/* ---- writes ---------------------------------------------------------------------------------- */

static void put_row(struct world *w, size_t row)
{
    char key[KEY_BYTES + 1];
    w->values[row] = ++w->last_value;
    store_put(&w->store, key_of(row, key), value_of(w->last_value));
}

static void delete_row(struct world *w, size_t row)
{
    char key[KEY_BYTES + 1];
    w->values[row] = 0;
    store_delete(&w->store, key_of(row, key));
}

/* Puts or deletes rows side by side, or some among others. */
static void change_rows(struct world *w)
{
    void (*change)(struct world *, size_t) = prng_chance(&w->prng, 500) ? put_row : delete_row;
    size_t row = random_row(w);
    size_t end = (row / GENERATION_ROWS + 1) * GENERATION_ROWS;
    size_t distance = prng_chance(&w->prng, 700) ? 1 : 1 + prng_below(&w->prng, 9);
    size_t to = row + (1 + prng_below(&w->prng, 1000)) * distance;
    for (; row < to && row < end; row += distance) {
        change(w, row);
    }
}

static void next_generation(struct world *w)
{
    char from[KEY_BYTES + 1];
    char to[KEY_BYTES + 1];
    size_t row = (w->generation - 1) * GENERATION_ROWS;
    CHECK(w->generation + 1 < GENERATIONS);
    store_drop(&w->store, key_of(row, from), key_of(row + GENERATION_ROWS, to));
    memset(w->values + row, 0, GENERATION_ROWS * sizeof w->values[0]);
    w->generation++;
}

/* ---- all together ---------------------------------------------------------------------------- */

static void random_step(struct world *w)
{
    uint64_t dice = prng_below(&w->prng, 1000);
    if (dice < 80) {
        change_rows(w);
    } else if (dice < 130) {
        random_walk(w);
    } else if (dice < 430) {
        random_fetch(w);
    } else if (dice < 530) {
        store_flush(&w->store);
    } else if (dice < 995) {
        random_job(&w->env, &w->ran, &w->prng);
    } else if (dice < 997) {
        store_write_back_soon(&w->store);
    } else {
        next_generation(w);
    }
    CHECK(!w->env.base.is_halted);
}

static void run_world(enum engine_kind kind, uint64_t seed, uint64_t steps)
{
    static struct world worlds;
    struct world *w = &worlds;
    *w = (struct world){.generation = 1};
    prng_init(&w->prng, seed);
    place_init(&w->place, kind);
    fake_env_init(&w->env);
    /* One turn cannot retire this many rows, so they serve reads for a while after write-back. */
    struct store_options options = {.write_back_rows = 3000};
    store_init(&w->store, &w->env.base, &options, place_open(&w->place));
    store_ready(&w->store);
    for (uint64_t step = 0; step < steps; step++) {
        random_step(w);
    }
    CHECK(w->needs > 0);
    CHECK(w->short_walks > 0);
    CHECK(w->long_seeks > 0);
    CHECK(w->generation > 1);
    for (size_t i = 0; i < FETCHES; i++) {
        store_fetch_deinit(&w->readers[i].fetch);
    }
    store_deinit(&w->store);
    fake_env_deinit(&w->env);
    place_deinit(&w->place);
}

/* ---- tests ----------------------------------------------------------------------------------- */

TEST(walks_through_rows_not_at_hand_match_the_model)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        run_world(ENGINE_MEM_MISS, seed, 1500);
    }
}

TEST(walks_through_rocksdb_match_the_model)
{
    run_world(ENGINE_ROCKS, 4, 1500);
}
