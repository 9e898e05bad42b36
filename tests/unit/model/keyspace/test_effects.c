/* Tests the encoding of a transaction's effects, and the rejection of invalid bytes. */
#include "base/mem.h"
#include "harness.h"
#include "model/keyspace/effects.h"

static const uint8_t golden[] = {
    3,   2,   0, 0, 0, 0, 0, 0, 0,  0, 0, 0, /* flush database 2 */
    1,   15,  0, 0, 2, 0, 0, 0, 34, 0, 0, 0, /* put in database 15: a key of 2, an object of 34 */
    'k', 'k',                                /* the key */
    1,   0,   0, 0, 0, 0, 0, 0,              /* a string, as it is */
    1,   0,   0, 0, 0, 0, 0, 0,              /* no version yet */
    1,   0,   0, 0, 0, 0, 0, 0,              /* no created version yet */
    8,   7,   6, 5, 4, 3, 2, 1,              /* expires */
    'v', 'w',                                /* the value */
    2,   0,   0, 0, 1, 0, 0, 0, 0,  0, 0, 0, /* delete in database 0 */
    'd',
};

TEST(golden_and_back)
{
    struct buf out;
    buf_init(&out, 1024);
    effect_append(&out, &(struct effect){.kind = EFFECT_FLUSH, .database = 2});
    effect_append(&out,
                  &(struct effect){
                      .kind = EFFECT_PUT,
                      .database = 15,
                      .key = bytes_of_text("kk"),
                      .object = {.type = OBJECT_TYPE_STRING,
                                 .version = 99,
                                 .created_version = 98,
                                 .expires_ms = 0x0102030405060708,
                                 .value = bytes_of_text("vw")},
                  });
    effect_append(&out, &(struct effect){.kind = EFFECT_DELETE, .key = bytes_of_text("d")});
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));

    struct bytes rest = buf_bytes(&out);
    struct effect e;
    CHECK_EQ(effects_check(rest), STATUS_OK);
    CHECK_EQ(effect_take(&rest, &e), STATUS_OK);
    CHECK_EQ(e.kind, EFFECT_FLUSH);
    CHECK_EQ(e.database, 2u);
    CHECK_EQ(effect_take(&rest, &e), STATUS_OK);
    CHECK_EQ(e.kind, EFFECT_PUT);
    CHECK_EQ(e.database, 15u);
    CHECK_BYTES(e.key, bytes_of_text("kk"));
    CHECK_BYTES(e.object.value, bytes_of_text("vw"));
    CHECK_EQ(e.object.expires_ms, 0x0102030405060708u);
    CHECK_EQ(effect_take(&rest, &e), STATUS_OK);
    CHECK_EQ(e.kind, EFFECT_DELETE);
    CHECK_BYTES(e.key, bytes_of_text("d"));
    CHECK_EQ(effect_take(&rest, &e), STATUS_MALFORMED);
    buf_deinit(&out);
}

TEST(an_interim_change_and_back)
{
    static const uint8_t bytes[] = {7, 3, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 'k', 1, 1, 0, 'v'};
    struct bytes rest = bytes_of(bytes, sizeof bytes);
    struct buf out = buf_empty(sizeof bytes);
    struct effect e;
    CHECK_EQ(effect_take(&rest, &e), STATUS_OK);
    CHECK(e.interim.type == OBJECT_TYPE_STRING && e.interim.has_value && !e.interim.is_deleted);
    CHECK_BYTES(e.interim.value, bytes_of_text("v"));
    effect_append(&out, &e);
    CHECK_BYTES(buf_bytes(&out), bytes_of(bytes, sizeof bytes));
    out.data[13] = OBJECT_TYPE_END;
    CHECK_EQ(effects_check(buf_bytes(&out)), STATUS_MALFORMED);
    buf_deinit(&out);
}

TEST(every_cut_within_one_is_refused)
{
    for (size_t size = 0; size < sizeof golden; size++) {
        uint8_t *copy = mem_alloc(size + 1);
        bool is_between = size == 0 || size == 12 || size == 12 + 12 + 2 + 34;
        memcpy(copy, golden, size);
        CHECK_EQ(effects_check(bytes_of(copy, size)) == STATUS_OK, is_between);
        mem_free(copy);
    }
}

TEST(contradictions_are_refused)
{
    static const struct {
        size_t at;
        uint8_t value;
        enum status status;
        const char *why;
    } cases[] = {
        {0, 0, STATUS_MALFORMED, "no kind"},
        {0, 5, STATUS_MALFORMED, "an event without its number"},
        {0, 6, STATUS_MALFORMED, "a stage without its page"},
        {0, 7, STATUS_MALFORMED, "an interim change without its type"},
        {0, 8, STATUS_UNSUPPORTED, "a kind of a newer build"},
        {0, 2, STATUS_OK, "whole, and still no such effect: a delete of the empty key is one"},
        {1, DATABASES_STORED, STATUS_MALFORMED, "unknown database"},
        {1, DATABASE_ZNODES, STATUS_MALFORMED, "the tree, which no transaction changes"},
        {2, 1, STATUS_UNSUPPORTED, "something where this build has zeros"},
        {4, 1, STATUS_MALFORMED, "a flush with a key"},
        {8, 1, STATUS_MALFORMED, "a flush with an object"},
        {12 + 8, 31, STATUS_MALFORMED, "an object shorter than its header"},
        {12 + 11, 1, STATUS_MALFORMED, "an object beyond the end"},
        {12 + 12 + 2, 0, STATUS_MALFORMED, "an object of no type"},
        {12 + 12 + 2, 77, STATUS_UNSUPPORTED, "an object of a newer build"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint8_t copy[sizeof golden];
        memcpy(copy, golden, sizeof copy);
        copy[cases[i].at] = cases[i].value;
        bool is_right = effects_check(bytes_of(copy, sizeof copy)) == cases[i].status;
        CHECK_TEXT(is_right ? "" : cases[i].why, "");
    }
}
