#include <stdio.h>

#include "base/omap.h"
#include "harness.h"
#include "storage/store/row_cache.h"

static void put(struct row_cache *c, unsigned i, size_t size)
{
    struct blob *b = blob_create(size);
    memset(b->data, (int)(i % 251), size);
    row_cache_put(c, bytes_of(&i, sizeof i), b);
}

static bool has(struct row_cache *c, unsigned i)
{
    struct blob *b = NULL;
    return row_cache_get(c, bytes_of(&i, sizeof i), &b);
}

TEST(rows_and_their_absence_are_known)
{
    struct row_cache c;
    struct blob *b = NULL;
    row_cache_init(&c, 1000);
    CHECK(!row_cache_get(&c, bytes_of_text("a"), &b));
    row_cache_put(&c, bytes_of_text("a"), blob_create(3));
    row_cache_put(&c, bytes_of_text("none"), NULL);
    CHECK(row_cache_get(&c, bytes_of_text("a"), &b));
    CHECK_EQ(b->size, 3u);
    CHECK(row_cache_get(&c, bytes_of_text("none"), &b));
    CHECK(b == NULL);
    row_cache_put(&c, bytes_of_text("a"), blob_create(5));
    CHECK(row_cache_get(&c, bytes_of_text("a"), &b));
    CHECK_EQ(b->size, 5u);
    CHECK_EQ(c.count, 2u);
    row_cache_remove(&c, bytes_of_text("a"));
    row_cache_remove(&c, bytes_of_text("a"));
    CHECK(!row_cache_get(&c, bytes_of_text("a"), &b));
    row_cache_remove(&c, bytes_of_text("none"));
    CHECK_EQ(c.bytes, 0u);
    row_cache_deinit(&c);
}

TEST(a_dismissed_row_leaves_at_the_next_trim)
{
    struct row_cache c;
    struct blob *b = NULL;
    unsigned middle = 1;
    struct bytes key = bytes_of(&middle, sizeof middle);
    row_cache_init(&c, 1000);
    for (unsigned i = 0; i < 3; i++) {
        put(&c, i, 1);
    }
    CHECK(row_cache_dismiss(&c, key, omap_hash(key, c.seed), &b) && b != NULL);
    CHECK(has(&c, middle));
    row_cache_trim(&c);
    CHECK(has(&c, 0) && !has(&c, middle) && has(&c, 2));
    row_cache_deinit(&c);
}

static unsigned count_kept(struct row_cache *c, unsigned from, unsigned to)
{
    unsigned kept = 0;
    for (unsigned i = from; i < to; i++) {
        kept += has(c, i);
    }
    return kept;
}

/* The second size has many indexes. Rows leave only when the cache is trimmed. */
TEST(used_and_new_rows_stay_longest)
{
    for (uint64_t bytes_max = 0; bytes_max <= 1u << 30; bytes_max += 1u << 30) {
        struct row_cache c;
        row_cache_init(&c, bytes_max);
        for (unsigned i = 0; i < 1000; i++) {
            put(&c, i, 100);
        }
        CHECK_EQ(c.count, 1000u);
        CHECK_EQ(count_kept(&c, 0, 100), 100u);
        put(&c, 100, 100);
        c.bytes_max = c.bytes / 2;
        row_cache_trim(&c);
        CHECK_EQ(c.count, 500u);
        CHECK_EQ(count_kept(&c, 0, 101), 101u);
        CHECK_EQ(count_kept(&c, 950, 1000), 50u);
        c.bytes_max = 0;
        row_cache_trim(&c);
        CHECK_EQ(c.count, 0u);
        CHECK_EQ(c.bytes, 0u);
        row_cache_deinit(&c);
    }
}

TEST(a_flood_of_rows_that_are_read_once_leaves_the_busy_ones)
{
    struct row_cache c;
    row_cache_init(&c, 0);
    for (unsigned i = 0; i < 1000; i++) {
        put(&c, i, 100);
    }
    c.bytes_max = c.bytes;
    for (unsigned i = 1000; i < 11000; i++) {
        CHECK(i % 100 != 0 || count_kept(&c, 0, 300) == 300);
        put(&c, i, 100);
        CHECK(has(&c, i));
        row_cache_trim(&c);
    }
    CHECK(count_kept(&c, 300, 1000) < 10);
    row_cache_deinit(&c);
}

TEST(an_eviction_spares_a_bounded_number_of_rows)
{
    struct row_cache c;
    row_cache_init(&c, 0);
    for (unsigned i = 0; i < 1000; i++) {
        put(&c, i, 100);
    }
    CHECK_EQ(count_kept(&c, 0, 1000), 1000u);
    c.bytes_max = c.bytes - 1;
    row_cache_trim(&c);
    CHECK_EQ(c.count, 999u);
    CHECK(c.hand_bucket > 50 && c.hand_bucket < 200);
    row_cache_deinit(&c);
}
