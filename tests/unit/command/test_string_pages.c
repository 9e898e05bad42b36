/*
 * Each command runs on a view with pages and on one without, and must answer the same. On the first
 * it is also stopped at every point where it can pause, and must not have written anything by then.
 */
#include "base/level.h"
#include "fake_view.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/write_set.h"

struct world {
    struct fake_view empty;
    struct write_set rows;
    const struct view_ops *rows_ops;
    struct view_ops ops;
    struct execution execution;
    uint64_t pauses_left;
    uint64_t writes;
    unsigned spared;
    uint32_t wanted; /* the first page number that was missed since the last pause */
    uint32_t cached; /* Only pages with this number are found, unless is_warm. */
    bool is_warm;
    struct buf reply;
};

static struct world paged;
static struct world flat;
static uint8_t long_value[STRING_FLAT_BYTES + 1];
static struct buf payload;

static enum status on_put(struct view *v, struct bytes key, const struct object *object)
{
    paged.writes++;
    return paged.rows_ops->put(v, key, object);
}

static enum status on_delete(struct view *v, struct bytes key)
{
    paged.writes++;
    return paged.rows_ops->delete (v, key);
}

static void on_put_page(struct view *v, const struct page_name *name, struct blob *page)
{
    paged.writes++;
    paged.rows_ops->put_page(v, name, page);
}

static void on_spare(struct view *v, const struct extent *extent)
{
    (void)v;
    (void)extent;
    paged.spared++;
}

static enum status on_get_page(struct view *v, const struct page_name *name, struct blob **out_page)
{
    if (!paged.is_warm && name->number != paged.cached) {
        paged.wanted = paged.wanted == UINT32_MAX ? name->number : paged.wanted;
        return STATUS_NOT_CACHED;
    }
    return paged.rows_ops->get_page(v, name, out_page);
}

static bool on_pause(struct execution *e)
{
    (void)e;
    CHECK_EQ(paged.writes + paged.spared, 0u);
    paged.cached = paged.wanted;
    paged.wanted = UINT32_MAX;
    return paged.pauses_left-- > 0;
}

static void world_init(struct world *w)
{
    memset(w, 0, sizeof *w);
    fake_view_init(&w->empty);
    write_set_init(&w->rows, &w->empty.base);
    buf_init(&w->reply, SIZE_MAX / 2);
}

static void begin(void)
{
    world_init(&flat);
    world_init(&paged);
    paged.rows_ops = paged.rows.base.ops;
    paged.ops = *paged.rows_ops;
    paged.ops.put = on_put;
    paged.ops.delete = on_delete;
    paged.ops.put_page = on_put_page;
    paged.ops.get_page = on_get_page;
    paged.ops.spare = on_spare;
    paged.execution = (struct execution){.has_pages = true, .pause = on_pause};
    paged.rows.base.ops = &paged.ops;
    paged.rows.base.execution = &paged.execution;
    long_value[0] = 'a';
    long_value[STRING_FLAT_BYTES] = 'z';
    buf_init(&payload, SIZE_MAX / 2);
}

static void end(void)
{
    write_set_deinit(&flat.rows);
    write_set_deinit(&paged.rows);
    buf_deinit(&flat.reply);
    buf_deinit(&paged.reply);
    buf_deinit(&payload);
}

/* The words LONG and PAYLOAD stand for those values. */
static enum command_result run_in(struct world *w, const char *text)
{
    struct bytes args[FAKE_ARGS_MAX];
    struct command_call call = {
        .args = args,
        .resp = 2,
        .reply = &w->reply,
        .view = &w->rows.base,
        .now_ms = FAKE_NOW_MS,
        .level = LEVEL_PAGES,
    };
    for (; *text != '\0'; text += strspn(text, " ")) {
        struct bytes word = bytes_of(text, strcspn(text, " "));
        text += word.size;
        word = bytes_equal_text(word, "LONG") ? bytes_of(long_value, sizeof long_value) : word;
        args[call.arg_count++] = bytes_equal_text(word, "PAYLOAD") ? buf_bytes(&payload) : word;
    }
    buf_clear(&w->reply, SIZE_MAX);
    w->writes = w->spared = 0;
    w->cached = w->wanted = UINT32_MAX;
    call.command = command_resolve(args, call.arg_count, &w->reply);
    ensure(call.command != NULL);
    call.command = command_extended(call.command, args, call.arg_count);
    enum command_result result = call.command->handler(&call);
    CHECK_EQ(w->rows.database, 0u);
    return result;
}

/* Tries every stride-th point for a stop, and returns the number of rows written in the end. */
static uint64_t same_by(uint64_t stride, const char *text)
{
    enum command_result result = COMMAND_NOT_CACHED;
    for (uint64_t pauses = 0; result == COMMAND_NOT_CACHED; pauses += stride) {
        paged.pauses_left = pauses;
        result = run_in(&paged, text);
        CHECK_EQ(result == COMMAND_NOT_CACHED, paged.pauses_left > pauses);
        CHECK(result == COMMAND_DONE || paged.writes == 0);
    }
    CHECK_EQ(result, run_in(&flat, text));
    CHECK_BYTES(buf_bytes(&paged.reply), buf_bytes(&flat.reply));
    return paged.writes;
}

static uint64_t same(const char *text)
{
    return same_by(1, text);
}

static void keep_payload(void)
{
    const uint8_t *start = (const uint8_t *)memchr(paged.reply.data, '\n', paged.reply.size) + 1;
    buf_append(&payload, start, paged.reply.size - (size_t)(start - paged.reply.data) - 2);
}

TEST(commands_on_a_few_pages)
{
    static const char *const commands[] = {
        "SET a 12 EX 100",
        "SETRANGE a 16380 edge",
        "APPEND a beyond",
        "SETRANGE a 8190 across",
        "SETBIT b 300000 1",
        "SETBIT b 65535 1",
        "SETBIT b 400000 0",
        "GETBIT b 65535",
        "GETBIT b 999999",
        "STRLEN b",
        "GETRANGE a 8191 16386",
        "GETRANGE a 5 2",
        "BITCOUNT a",
        "BITCOUNT a 65530 131075 BIT",
        "BITPOS b 1 8192",
        "BITPOS b 0 65535 -1 BIT",
        "BITPOS b 1 65536 299999 BIT",
        "BITFIELD b SET i64 65501 -2 INCRBY u9 65533 7 GET i64 65500",
        "BITFIELD b OVERFLOW FAIL INCRBY u2 460000 9",
        "BITFIELD_RO a GET i64 131070",
        "BITOP AND c a b",
        "BITOP OR c a none b",
        "BITOP XOR c b a c",
        "BITOP NOT c a",
        "BITOP DIFF c a b",
        "BITOP DIFF1 c a b c",
        "BITOP ANDOR c b a c",
        "BITOP ONE c a b c",
        "DIGEST b",
        "DELEX c IFDNE 0123456789abcdef",
        "INCR a",
        "INCRBYFLOAT a 1",
        "SET c sd",
        "LCS c a IDX",
        "TTL a",
        "GETEX a PERSIST",
        "EXPIRE b 50",
        "COPY b c REPLACE",
        "SETBIT c 65535 1",
        "TTL c",
        "GETSET c 1",
        "RENAME b c",
        "APPEND c x",
        "RENAMENX c b",
        "SET b 1 GET",
        "GETDEL a",
    };
    begin();
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        (void)same(commands[i]);
        (void)same_by(1000, "MGET a b c");
    }
    end();
}

TEST(whole_reads_and_writes_that_change_nothing)
{
    begin();
    (void)same("SETRANGE a 16383 ab");
    CHECK_EQ(same("SETBIT a 9 0"), 0u);
    CHECK_EQ(same("BITFIELD a SET u8 #16384 98"), 0u);
    (void)same("DUMP a");
    keep_payload();
    CHECK_EQ(same("RESTORE b 0 PAYLOAD"), 1u);
    (void)same("MGET a none b");
    (void)same("GET a");
    end();
}

/* A long value has hundreds of points for a stop, which differ only in the page's number. */
#define LONG_STRIDE 97u
#define LONG_PAGES (STRING_FLAT_BYTES / STRING_PAGE_BYTES + 1)

TEST(long_values_get_pages_before_anything_is_written)
{
    static const char *const commands[] = {
        "SET a LONG GET",
        "SETEX a 9 LONG",
        "SETNX b LONG",
        "GETSET a LONG",
        "MSET b 1 a LONG b LONG a 2",
        "MSETNX c 1 b LONG",
        "MSETEX 2 b LONG a LONG KEEPTTL",
        "BITOP OR b a",
        "PERSIST a",
        "EXPIRE a 7",
        "GETEX a EX 8",
        "RENAME a b",
        "COPY a b",
        "MOVE a 1",
        "SETBIT a 77 1",
    };
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        begin();
        paged.is_warm = true;
        paged.execution.has_pages = false;
        CHECK_EQ(same("SET a LONG EX 100"), 1u);
        paged.execution.has_pages = true;
        CHECK(same_by(LONG_STRIDE, commands[i]) > LONG_PAGES);
        (void)same_by(1000, "MGET a b c");
        (void)same("TTL a");
        (void)same("TTL b");
        end();
    }
}

TEST(pages_are_handed_over_only_within_a_group_and_a_database)
{
    struct object object;
    struct string moved;
    begin();
    (void)same("SETRANGE a 16383 ab");
    CHECK_EQ(same("RENAME a b"), 2u);
    CHECK_EQ(paged.spared, 1u);
    paged.rows.base.spans_groups = true;
    CHECK_EQ(same("RENAME b {b}c"), 2u);
    CHECK_EQ(same("RENAME {b}c d"), 5u);
    CHECK_EQ(paged.spared, 0u);
    CHECK_EQ(same("MOVE d 1"), 5u);
    paged.is_warm = true;
    paged.execution.work_max = UINT64_MAX;
    view_select(&paged.rows.base, 1);
    CHECK_EQ(view_get(&paged.rows.base, bytes_of_text("d"), &object), STATUS_OK);
    string_open(&moved, &paged.rows.base, bytes_of_text("d"), &object);
    CHECK_BYTES(bytes_of(string_whole(&moved).data + 16383, 2), bytes_of_text("ab"));
    string_close(&moved);
    end();
}

TEST(too_many_pages_to_copy_are_refused_unread)
{
    struct object list = {
        .type = OBJECT_TYPE_LIST,
        .extent.count = LIMIT_CHANGED_PAGES_BYTES / LIMIT_PAGE_BYTES,
    };
    begin();
    CHECK_EQ(view_put(&paged.rows.base, bytes_of_text("a"), &list), STATUS_OK);
    CHECK_EQ(run_in(&paged, "COPY a b"), COMMAND_NOT_CACHED);
    list.extent.count++;
    CHECK_EQ(view_put(&paged.rows.base, bytes_of_text("a"), &list), STATUS_OK);
    CHECK_EQ(run_in(&paged, "COPY a b"), COMMAND_ERROR);
    CHECK_EQ(paged.writes, 0u);
    CHECK_EQ(run_in(&paged, "RENAME a b"), COMMAND_DONE);
    end();
}

TEST(a_comparison_reaches_the_last_page)
{
    begin();
    (void)same_by(LONG_STRIDE, "MSET a LONG b LONG");
    (void)same("SETRANGE b 1048576 y");
    CHECK_EQ(same_by(LONG_STRIDE, "SET b 1 IFEQ LONG"), 0u);
    CHECK_EQ(same_by(LONG_STRIDE, "DELIFEQ b LONG"), 0u);
    CHECK_EQ(same_by(LONG_STRIDE, "DELEX a IFNE LONG"), 0u);
    CHECK_EQ(same_by(LONG_STRIDE, "SET a 1 IFEQ LONG GET"), 1u);
    end();
}
