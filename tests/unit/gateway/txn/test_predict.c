#include "base/protocol/resp_writer.h"
#include "gateway/txn/fetched/predict.h"
#include "harness.h"

static struct predictor predictor;
static struct buf named;

static void start(void)
{
    predictor_init(&predictor);
    buf_init(&named, SIZE_MAX / 2);
}

static void finish(void)
{
    predictor_deinit(&predictor);
    buf_deinit(&named);
}

static void name(void *ctx, struct bytes key)
{
    (void)ctx;
    buf_append_text(&named, named.size > 0 ? " " : "");
    buf_append_bytes(&named, key);
}

static const char *miss(const char *key)
{
    buf_clear(&named, SIZE_MAX);
    predictor_predict(&predictor,
                      &(struct prediction){bytes_of_text(key), .keys_max = 2, .fn = name});
    buf_append(&named, "", 1);
    return (const char *)named.data;
}

/* The reply has so many other words before those of the text. */
static void reply(size_t padding, const char *words)
{
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    buf_append_text(&text, "*2\r\n");
    for (size_t i = 0; i < padding; i++) {
        resp_write_bulk(&text, bytes_of_text("?"));
    }
    for (size_t size = 0; *words != '\0'; words += size + strspn(words + size, " ")) {
        size = strcspn(words, " ");
        resp_write_bulk(&text, bytes_of(words, size));
    }
    predictor_note_reply(&predictor, buf_bytes(&text));
    buf_deinit(&text);
}

TEST(two_series_go_through_a_reply_and_keep_it)
{
    start();
    reply(0, "ann bob eve joe kim lea");
    CHECK_TEXT(miss("u:ann:age"), "");
    CHECK_TEXT(miss("lea"), "");
    CHECK_TEXT(miss("u:bob:age"), "u:eve:age u:joe:age");
    CHECK_TEXT(miss("kim"), "joe eve");
    for (unsigned i = 0; i <= PREDICT_REPLIES; i++) {
        reply(0, "field value");
    }
    CHECK_TEXT(miss("u:kim:age"), "u:lea:age");
    finish();
}

TEST(the_longest_word_wins)
{
    start();
    reply(0, "4 5 6 1024 1025 77");
    CHECK_TEXT(miss("k1024"), "");
    CHECK_TEXT(miss("k1025"), "k77");
    finish();
}

TEST(counters_keep_their_width_and_direction)
{
    start();
    CHECK_TEXT(miss("v2:006:x"), "");
    CHECK_TEXT(miss("v2:007:x"), "");
    CHECK_TEXT(miss("v2:008:x"), "v2:009:x v2:010:x");
    CHECK_TEXT(miss("3"), "");
    CHECK_TEXT(miss("2"), "");
    CHECK_TEXT(miss("1"), "0");
    CHECK_TEXT(miss("500"), "");
    CHECK_TEXT(miss("9223372036854775805"), "");
    CHECK_TEXT(miss("9223372036854775806"), "");
    CHECK_TEXT(miss("9223372036854775807"), "");
    CHECK_TEXT(miss(""), "");
    finish();
}

TEST(one_beyond_the_limits)
{
    char key[PREDICT_KEY_BYTES + 2] = {0};
    start();
    reply(PREDICT_WORDS - 3, "a b c d");
    CHECK_TEXT(miss("a"), "");
    CHECK_TEXT(miss("b"), "c");
    for (size_t size = PREDICT_KEY_BYTES; size <= PREDICT_KEY_BYTES + 1; size++) {
        memset(key, 'k', size);
        for (key[0] = '0'; key[0] < '2'; key[0]++) {
            CHECK_TEXT(miss(key), "");
        }
        CHECK_EQ(miss(key)[0], size == PREDICT_KEY_BYTES ? '3' : '\0');
    }
    finish();
}
