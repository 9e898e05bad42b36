#include <stdio.h>

#include "harness.h"
#include "model/json/compare.h"
#include "model/json/edit.h"
#include "model/json/layout.h"
#include "model/json/parse.h"
#include "model/json/path.h"

static struct json_job job;
static char shown[4096];

/* Returns the text, which it frees, or the job's error. */
static const char *show(struct buf *text)
{
    (void)snprintf(shown,
                   sizeof shown,
                   "%.*s",
                   (int)text->size,
                   text->size > 0 ? (char *)text->data : "");
    buf_deinit(text);
    return json_is_good(&job) ? shown : job.error;
}

static const char *stored(const char *text)
{
    struct buf out = buf_empty(LIMIT_VALUE_BYTES);
    json_job_init(&job, 1);
    (void)json_parse(&job, bytes_of_text(text), &out);
    return show(&out);
}

TEST(each_value_has_one_stored_form)
{
    static const char *const cases[][2] = {
        {" { \"a\" : [ 1 , true ] ,\r\n\t\"b\" : { } } ", "{\"a\":[1,true],\"b\":{}}"},
        {"{\"a\":1,\"b\":{\"c\":2,\"c\":3},\"\\u0061\":[4]}", "{\"a\":[4],\"b\":{\"c\":3}}"},
        {"\"\\u00e9\\/\\ud83d\\ude00\\u0001\\u000a\\u0022\"", "\"é/😀\\u0001\\n\\\"\""},
        {"[-9223372036854775808,18446744073709551615]",
         "[-9223372036854775808,18446744073709551615]"},
        {"[18446744073709551616,-9223372036854775809]",
         "[1.8446744073709552e19,-9.223372036854776e18]"},
        {"[1.50,1E2,1e15,1e16,0.00001,0.000001]",
         "[1.5,100.0,1000000000000000.0,1e16,0.00001,1e-6]"},
        {"[-0,-0.0,0.10000000000000001,1e-400,5e-324]", "[-0.0,-0.0,0.1,0.0,5e-324]"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        CHECK_TEXT(stored(cases[i][0]), cases[i][1]);
        CHECK_TEXT(stored(cases[i][1]), cases[i][1]);
    }
}

TEST(errors_have_their_position)
{
    static const char *const cases[][2] = {
        {"", "ERR the JSON ends too early: expected value at line 1 column 1"},
        {"[1,\n 2,]", "ERR expected value at line 2 column 4"},
        {"{'a':1}", "ERR expected a name in double quotes at line 1 column 2"},
        {"{\"a\" 1}", "ERR expected `:` at line 1 column 6"},
        {"[1 2]", "ERR expected `,` or `]` at line 1 column 4"},
        {"[01]", "ERR invalid number at line 1 column 2"},
        {"1e999", "ERR number out of range at line 1 column 1"},
        {"\"a\tb\"", "ERR control character at line 1 column 3"},
        {"\"\xe9\"", "ERR invalid UTF-8 at line 1 column 2"},
        {"\"\\ud83d\"", "ERR invalid escape, or half a surrogate pair, at line 1 column 2"},
        {"\xef\xbb\xbf{}", "ERR expected UTF-8 without a byte order mark at line 1 column 1"},
        {"{} {}", "ERR trailing characters at line 1 column 4"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        CHECK_TEXT(stored(cases[i][0]), cases[i][1]);
    }
}

TEST(equal_names_are_found_in_large_objects)
{
    struct buf given = buf_empty(BUF_UNBOUNDED);
    struct buf wanted = buf_empty(BUF_UNBOUNDED);
    for (unsigned i = 0; i < 600; i++) {
        buf_printf(&given, "%c\"%u\":%u", i == 0 ? '{' : ',', i % 200, i);
    }
    for (unsigned i = 0; i < 200; i++) {
        buf_printf(&wanted, "%c\"%u\":%u", i == 0 ? '{' : ',', i, 400 + i);
    }
    buf_append(&given, "}", 2);
    buf_append(&wanted, "}", 2);
    CHECK_TEXT(stored((char *)given.data), (char *)wanted.data);
    buf_deinit(&given);
    buf_deinit(&wanted);
}

/* Returns the matches with blanks between them, or else the document without them. */
static const char *try_path(const char *path_text, const char *text, bool removes)
{
    struct bytes document = bytes_of_text(text);
    struct buf memory = buf_empty(BUF_UNBOUNDED);
    struct buf out = buf_empty(LIMIT_VALUE_BYTES);
    struct json_path path;
    struct json_edit edit;
    json_job_init(&job, 1);
    json_edit_init(&edit, &job, document);
    json_path_parse(&job, bytes_of_text(path_text), &path);
    size_t count = json_select(&job, &path, document, SIZE_MAX, &memory);
    const struct json_match *matches = (const void *)memory.data;
    for (size_t i = 0; i < count; i++) {
        struct bytes value = json_match_in(document, &matches[i]);
        json_remove(&edit, document.data + matches[i].item_at, value.data + value.size);
        buf_printf(&out, "%s%.*s", i > 0 ? " " : "", (int)value.size, (const char *)value.data);
    }
    if (removes) {
        buf_clear(&out, 0);
        (void)json_edit_apply(&edit, &out);
    }
    json_edit_deinit(&edit);
    json_path_deinit(&path);
    buf_deinit(&memory);
    return show(&out);
}

#define DOCUMENT "{\"a\":[0,1,{\"a\":2.0,\"]\\\"\":\"é\"},3],\"b\":{\"a\":2},\"$id\":\"z\"}"

TEST(paths_select_in_the_order_of_the_rfc)
{
    static const char *const cases[][2] = {
        {"$.*..a", "2.0 2"},
        {"a[-1]", "3"},
        {"$id", "\"z\""},
        {".a.[2][']\"']", "\"é\""},
        {"$.a[3:0:-2,0,9]", "3 1 0"},
        {"$..[?@.a==$.b.a].a", "2 2.0"},
        {"$.a[?@>=1&&!(@==3)||length(@)==2&&@[']\"']>'z']", "1 {\"a\":2.0,\"]\\\"\":\"é\"}"},
        {"$.a[1", "ERR expected `,` or `]` at column 6 of the path"},
        {"$[?@.*==1]", "ERR expected a single value at column 4 of the path"},
        {"$[?@=~'a']",
         "ERR regular expressions are not supported; filter in the client instead: at column 5 of "
         "the path"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        CHECK_TEXT(try_path(cases[i][0], DOCUMENT, false), cases[i][1]);
    }
}

TEST(removals_leave_the_right_commas_in_any_order)
{
    CHECK_TEXT(try_path("$..a", DOCUMENT, true), "{\"b\":{},\"$id\":\"z\"}");
    CHECK_TEXT(try_path("$[6,4,5,0,4]", "[0,1,2,3,4,5,6]", true), "[1,2,3]");
    CHECK_TEXT(try_path("$[::-1]", "[0,1,2,3,4]", true), "[]");
    CHECK_TEXT(try_path("$..[1]", "[[0,1],[2,3],[4,[5,6]]]", true), "[[0],[4]]");
}

TEST(a_merge_keeps_the_order_of_members)
{
    struct buf out = buf_empty(LIMIT_VALUE_BYTES);
    json_job_init(&job, 1);
    json_merge(&job,
               bytes_of_text("{\"a\":1,\"b\":{\"c\":2,\"d\":3},\"e\":4}"),
               bytes_of_text("{\"f\":{\"g\":null},\"b\":{\"c\":null},\"a\":null,\"e\":[null]}"),
               &out);
    CHECK_TEXT(show(&out), "{\"b\":{\"d\":3},\"e\":[null],\"f\":{}}");
}

TEST(a_layout_leaves_strings_and_empty_containers_alone)
{
    struct buf out = buf_empty(LIMIT_VALUE_BYTES);
    struct json_layout layout = {bytes_of_text(">"), bytes_of_text("|"), bytes_of_text("_")};
    json_job_init(&job, 1);
    json_lay_out(&job, &layout, bytes_of_text("{\"a:\":[1,[]],\"b\":\"[,\"}"), &out);
    CHECK_TEXT(show(&out), "{|>\"a:\":_[|>>1,|>>[]|>],|>\"b\":_\"[,\"|}");
}

static uint64_t longest_work;

static bool note_work(struct json_job *unused, uint64_t work)
{
    (void)unused;
    longest_work = MAX(longest_work, work);
    return true;
}

TEST(long_values_are_passed_in_steps)
{
    static const char *const parts[][3] = {{"\"", "xy", "\""}, {"[", "1,", "1]"}, {"[", "  ", "]"}};
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        struct buf given = buf_empty(BUF_UNBOUNDED);
        struct buf out = buf_empty(LIMIT_VALUE_BYTES);
        for (unsigned n = 0; n <= MIB; n++) {
            buf_append_text(&given, parts[i][n == 0 ? 0 : n < MIB ? 1 : 2]);
        }
        json_job_init(&job, 1);
        job.spend = note_work;
        (void)json_parse(&job, buf_bytes(&given), &out);
        CHECK_EQ(json_skip(&job, buf_bytes(&out)), out.size);
        CHECK(json_is_equal(&job, buf_bytes(&out), buf_bytes(&out), true) && json_is_good(&job));
        CHECK(longest_work > 0 && longest_work <= (uint64_t)3 * JSON_PIECE_BYTES);
        buf_deinit(&given);
        buf_deinit(&out);
    }
}
