/* Strings in both forms, compared with an array. */
#include "base/prng.h"
#include "model/keyspace/string/string.h"
#include "page_view.h"

#define PAGE ((size_t)STRING_PAGE_BYTES)
#define MODEL_PAGES 6u
#define KEY bytes_of_text("k")

static uint8_t zeros[STRING_FLAT_BYTES + 1];

static void open_string(struct string *s, struct page_view *p)
{
    struct object object = page_view_object(p);
    string_open(s, &p->view, KEY, p->row != NULL ? &object : NULL);
}

/* Returns the number of rows written. */
static uint64_t change(struct page_view *p, size_t offset, const char *text)
{
    struct string s;
    p->writes = 0;
    open_string(&s, p);
    string_change(&s, offset, bytes_of_text(text));
    string_save(&s);
    string_close(&s);
    return p->writes;
}

static size_t near_an_edge(struct prng *prng, size_t pages)
{
    size_t at = prng_below(prng, pages + 1) * PAGE + prng_below(prng, 5);
    return at < 2 ? at : at - 2;
}

TEST(changes_and_reads_across_page_edges)
{
    static uint8_t noise[3 * PAGE];
    static uint8_t model[(MODEL_PAGES + 3) * PAGE];
    static uint8_t seen[sizeof model];
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < sizeof noise; i++) {
        noise[i] = (uint8_t)prng_next(&prng);
    }
    for (unsigned round = 0; round < 100; round++) {
        struct page_view p;
        struct string s;
        size_t size = 0;
        memset(model, 0, sizeof model);
        page_view_init(&p);
        p.execution.has_pages = round % 8 != 0;
        p.execution.pause = page_view_pause;
        p.is_cold = true;
        open_string(&s, &p);
        for (size_t step = 0; step < 2 * MODEL_PAGES; step++) {
            size_t at = near_an_edge(&prng, step / 2 + 1);
            size_t length = near_an_edge(&prng, step % 3);
            struct bytes part = bytes_of(prng_chance(&prng, 200) ? zeros : noise + step, length);
            string_change(&s, at, part);
            memcpy(model + at, part.data, part.size);
            size = at + part.size > size ? at + part.size : size;
            if (prng_chance(&prng, 500)) {
                string_save(&s);
                string_close(&s);
                open_string(&s, &p);
            }
            CHECK_BYTES(string_whole(&s), bytes_of(model, size));
            size_t end = near_an_edge(&prng, MODEL_PAGES) % (size + 1);
            at = near_an_edge(&prng, end / PAGE) % (end + 1);
            string_read(&s, at, end - at, seen);
            CHECK_BYTES(bytes_of(seen, end - at), bytes_of(model + at, end - at));
        }
        CHECK(p.execution.has_pages || string_is_flat(&s));
        string_close(&s);
        page_view_deinit(&p);
    }
}

TEST(pages_begin_one_byte_beyond_each_size)
{
    struct page_view p;
    page_view_init(&p);
    CHECK_EQ(change(&p, STRING_EDITED_FLAT_BYTES - 1, "a"), 1u);
    CHECK_EQ(change(&p, STRING_EDITED_FLAT_BYTES, "b"), 4u);
    CHECK_BYTES(page_view_object(&p).value, bytes_of("\x01\x40\x00\x00", 4));
    CHECK_BYTES(blob_bytes(page_view_page(&p, 2)), bytes_of_text("b"));
    struct object whole = {.type = OBJECT_TYPE_STRING, .value = bytes_of(zeros, STRING_FLAT_BYTES)};
    CHECK(string_store(&p.view, KEY, &whole));
    CHECK_EQ(page_view_object(&p).extent.count, 0u);
    whole.value.size++;
    CHECK(string_store(&p.view, KEY, &whole));
    CHECK_EQ(page_view_object(&p).extent.count, STRING_FLAT_BYTES / PAGE + 1);
    p.execution.has_pages = false;
    CHECK(string_store(&p.view, KEY, &whole));
    CHECK_EQ(page_view_object(&p).extent.count, 0u);
    page_view_deinit(&p);
}

TEST(a_change_touches_only_its_pages)
{
    struct page_view p;
    page_view_init(&p);
    CHECK_EQ(change(&p, LIMIT_VALUE_BYTES - 1, "z"), LIMIT_VALUE_BYTES / PAGE + 1);
    CHECK(p.pages.bytes < LIMIT_VALUE_BYTES / 100);
    p.execution.pause = page_view_pause;
    p.is_cold = true;
    CHECK_EQ(change(&p, 9 * PAGE - 1, "ab"), 3u);
    CHECK_EQ(p.missed.count, 2u);
    page_view_deinit(&p);
}

TEST(a_length_that_contradicts_the_pages_is_damage)
{
    static const struct bytes lengths[] = {
        {(const uint8_t *)"\x02\x40\x00", 3},
        {(const uint8_t *)"\x02\x60\x00\x00", 4},
        {(const uint8_t *)"\x01\x40\x00\x00", 4},
    };
    struct page_view p;
    page_view_init(&p);
    (void)change(&p, 2 * PAGE, "ab");
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        struct object object = page_view_object(&p);
        struct string s;
        object.value = lengths[i];
        p.is_damaged = false;
        string_open(&s, &p.view, KEY, &object);
        CHECK_EQ(string_whole(&s).size, 0u);
        CHECK(p.is_damaged && !string_is_ok(&s));
        string_close(&s);
    }
    page_view_deinit(&p);
}
