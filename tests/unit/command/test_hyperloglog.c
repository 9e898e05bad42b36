/* The expected bytes and counts are those of Redis 7.0.15. */
#include "base/prng.h"
#include "fake_view.h"
#include "model/keyspace/string/hyperloglog.h"
#include "model/keyspace/write_set.h"

#define SPARSE "HYLL\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x80"
#define CACHED "HYLL\\x01\\x00\\x00\\x00\\x07\\x00\\x00\\x00\\x00\\x00\\x00\\x00"
#define FOREIGN "-WRONGTYPE Key is not a valid HyperLogLog string value."
#define CORRUPT "-INVALIDOBJ Corrupted HLL object detected"
#define WRONG_TYPE "-WRONGTYPE Operation against a key holding the wrong kind of value"
#define ARGS_MAX 50002u

static struct fake_view f;

TEST(small_ones_have_the_bytes_of_redis)
{
    static const struct script_step steps[] = {
        {"PFCOUNT a", ":0"},
        {"PFADD a", ":1"},
        {"PFADD a", ":0"},
        {"GET a", "$18 " SPARSE "\\x7f\\xff"},
        {"PFADD a a b c", ":1"},
        {"GET a", "$27 " SPARSE "`\\xf3\\x80P\\xb1\\x84K\\xfb\\x80BZ"},
        {"PFADD b c an-element-of-some-length ", ":1"},
        {"PFCOUNT a b absent", ":5"},
        {"PFMERGE c a b absent", "+OK"},
        {"GET c", "$33 " SPARSE "W1\\x84G\\xb8\\x88B\\x06\\x80P\\xb1\\x84K\\xfb\\x80BZ"},
        {"PFCOUNT c", ":5"},
        {"PFMERGE d", "+OK"},
        {"GET d", "$18 " SPARSE "\\x7f\\xff"},
        {"PFMERGE", "-ERR wrong number of arguments for 'pfmerge' command"},
    };
    fake_view_init(&f);
    RUN_SCRIPT(&f, steps);
}

TEST(expiry_stays_and_an_unchanged_key_is_not_written)
{
    static const struct script_step changing[] = {
        {"PFADD a x", ":1"},
        {"EXPIRE a 100", ":1"},
        {"PFADD a y", ":1"},
        {"PFADD b z", ":1"},
        {"PFMERGE a b", "+OK"},
        {"TTL a", ":100"},
    };
    static const struct script_step idle[] = {
        {"PFADD a x z", ":0"},
        {"PFMERGE a b", "+OK"},
        {"PFCOUNT a", ":3"},
    };
    fake_view_init(&f);
    RUN_SCRIPT(&f, changing);
    unsigned changes = f.changes;
    RUN_SCRIPT(&f, idle);
    CHECK_EQ(f.changes, changes);
}

TEST(a_cached_count_holds_until_a_change)
{
    static const struct script_step steps[] = {
        {"SET a " CACHED "\\x7f\\xff", "+OK"},
        {"COPY a b", ":1"},
        {"PFCOUNT a", ":7"},
        {"PFCOUNT a a", ":0"},
        {"PFADD a x", ":1"},
        {"PFCOUNT a", ":1"},
        {"PFMERGE b", "+OK"},
        {"PFCOUNT b", ":0"},
    };
    fake_view_init(&f);
    RUN_SCRIPT(&f, steps);
}

TEST(wrong_values_are_refused)
{
    static const struct script_step steps[] = {
        {"PFADD other x", WRONG_TYPE},
        {"PFCOUNT a other", WRONG_TYPE},
        {"PFMERGE a other", WRONG_TYPE},
        {"SET a HYLL", "+OK"},
        {"PFADD a", FOREIGN},
        {"SET a " SPARSE "\\x7f\\xff", "+OK"},
        {"SETRANGE a 4 \\x00", ":18"},
        {"PFCOUNT a", FOREIGN},
        {"SETRANGE a 4 \\x02", ":18"},
        {"PFMERGE b a", FOREIGN},
        {"SET a " SPARSE "\\x7f\\xfe", "+OK"},
        {"PFCOUNT a", CORRUPT},
        {"APPEND a \\x7f", ":19"},
        {"PFMERGE a", CORRUPT},
        {"SET a " SPARSE "\\x7f\\xfe\\x83", "+OK"},
        {"PFCOUNT b a", CORRUPT},
        {"PFADD a x", ":1"},
        {"SET a " SPARSE "\\x00", "+OK"},
        {"PFADD a x", CORRUPT},
    };
    fake_view_init(&f);
    put_other_type(&f, "other");
    RUN_SCRIPT(&f, steps);
}

/* ---- large values, and steps ----------------------------------------------------------------- */

static struct write_set rows;
static struct execution execution;
static uint64_t pauses;
static uint64_t pauses_allowed;
static struct bytes args[ARGS_MAX];

static bool on_pause(struct execution *e)
{
    CHECK(e->work < WORK_STEP + WORK_STEP / 10);
    e->work = 0;
    return pauses++ < pauses_allowed;
}

static void begin(void)
{
    fake_view_init(&f);
    write_set_init(&rows, &f.base);
    execution = (struct execution){.has_pages = true, .work_max = WORK_STEP, .pause = on_pause};
    rows.base.execution = &execution;
    f.view = &rows.base;
    pauses = 0;
    pauses_allowed = UINT64_MAX;
}

static struct object stored(const char *key)
{
    struct object object = {0};
    CHECK(view_get(f.view, bytes_of_text(key), &object) != STATUS_NOT_CACHED);
    return object;
}

static void store(const char *key, const uint8_t *value, size_t size)
{
    struct bytes set[] = {bytes_of_text("SET"), bytes_of_text(key), bytes_of(value, size)};
    CHECK_TEXT(run_args(&f, set, 3), "+OK\r\n");
}

static uint32_t checksum(struct bytes value)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < value.size; i++) {
        sum = (uint32_t)((uint64_t)sum * 31 + value.data[i]);
    }
    return sum;
}

/* Adds the elements e0, e1 and so on to the key x. */
static void add_numbered(size_t count)
{
    static char names[ARGS_MAX][sizeof "e99999"];
    args[0] = bytes_of_text("PFADD");
    args[1] = bytes_of_text("x");
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(names[i], sizeof names[i], "e%u", (uint16_t)i);
        args[2 + i] = bytes_of_text(names[i]);
    }
    CHECK_TEXT(run_args(&f, args, 2 + count), ":1\r\n");
}

TEST(it_turns_dense_where_redis_does)
{
    static const struct {
        size_t elements;
        size_t size;
        uint32_t checksum;
        const char *count;
    } stages[] = {
        {100, 285, 0xfbf9e759u, ":100\r\n"},
        {1683, HYPERLOGLOG_SPARSE_BYTES, 0x319a0e1cu, ":1683\r\n"},
        {1684, HYPERLOGLOG_DENSE_BYTES, 0xbba2983eu, ":1685\r\n"},
        {50000, HYPERLOGLOG_DENSE_BYTES, 0x0e12ee9du, ":49978\r\n"},
    };
    begin();
    for (size_t i = 0; i < sizeof stages / sizeof stages[0]; i++) {
        add_numbered(stages[i].elements);
        CHECK_EQ(stored("x").value.size, stages[i].size);
        CHECK_EQ(checksum(stored("x").value), stages[i].checksum);
        CHECK_TEXT(run(&f, "PFMERGE y x"), "+OK\r\n");
        CHECK_TEXT(run(&f, "PFCOUNT y"), stages[i].count);
    }
    CHECK_BYTES(stored("y").value, stored("x").value);
    write_set_deinit(&rows);
}

static const char *count_dense(const char quad[3])
{
    static uint8_t value[HYPERLOGLOG_DENSE_BYTES] = {'H', 'Y', 'L', 'L', [15] = 0x80};
    for (size_t at = HYPERLOGLOG_HEADER_BYTES; at < sizeof value; at += 3) {
        memcpy(value + at, quad, 3);
    }
    store("x", value, sizeof value);
    return run(&f, "PFCOUNT x");
}

TEST(forged_registers_count_as_in_redis)
{
    begin();
    CHECK_TEXT(count_dense("\x33\x0a\xa2"), ":201467069471674\r\n");
    CHECK_TEXT(count_dense("\xb2\x2c\xcb"), ":-9223372036854775808\r\n");
    CHECK_TEXT(count_dense("\xff\xff\xff"), ":-9223372036854775808\r\n");
    write_set_deinit(&rows);
}

TEST(the_longest_sparse_string_may_have_pages)
{
    begin();
    (void)run(&f, "SET x " SPARSE);
    for (uint32_t i = 0; i < HYPERLOGLOG_REGISTERS; i += 4) {
        (void)run(&f, "APPEND x @\\x00@\\x00@\\x00@\\x00");
    }
    CHECK(stored("x").extent.count > 0);
    CHECK_TEXT(run(&f, "COPY x y"), ":1\r\n");
    CHECK_TEXT(run(&f, "PFADD x a b c"), ":1\r\n");
    CHECK_TEXT(run(&f, "PFCOUNT x y"), ":3\r\n");
    CHECK_EQ(stored("x").value.size, HYPERLOGLOG_BYTES_MAX - 3);
    (void)run(&f, "APPEND y @");
    CHECK_TEXT(run(&f, "PFADD y a"), CORRUPT "\r\n");
    CHECK_TEXT(run(&f, "PFCOUNT y"), CORRUPT "\r\n");
    write_set_deinit(&rows);
}

TEST(random_runs_are_safe)
{
    uint8_t value[HYPERLOGLOG_HEADER_BYTES + 24] = {'H', 'Y', 'L', 'L', 1, [15] = 0x80};
    begin();
    for (uint64_t seed = 0; seed < 200; seed++) {
        size_t size = HYPERLOGLOG_HEADER_BYTES + seed % 25;
        for (size_t at = HYPERLOGLOG_HEADER_BYTES; at < size; at++) {
            value[at] = (uint8_t)prng_mix(seed * sizeof value + at);
        }
        store("x", value, size);
        (void)run(&f, "PFADD x a b c d e f g h");
        CHECK(f.result == COMMAND_DONE || bytes_equal(stored("x").value, bytes_of(value, size)));
        CHECK_TEXT(run(&f, "PFMERGE y x"), CORRUPT "\r\n");
    }
    write_set_deinit(&rows);
}

/* The command must pause, and must not have created its first key if it is stopped there. */
static void run_in_steps(size_t count, const char *key, const char *reply)
{
    execution.work = pauses = pauses_allowed = 0;
    args[1] = bytes_of_text(key);
    (void)run_args(&f, args, count);
    CHECK_EQ(f.result, COMMAND_NOT_CACHED);
    CHECK_EQ(stored(key).value.size, 0u);
    pauses_allowed = UINT64_MAX;
    CHECK_TEXT(run_args(&f, args, count), reply);
}

TEST(long_commands_pause)
{
    static uint8_t zeros[16 * MIB];
    begin();
    args[0] = bytes_of_text("PFADD");
    args[2] = bytes_of(zeros, sizeof zeros);
    run_in_steps(3, "x", ":1\r\n");
    (void)run(&f, "GET x");
    CHECK_TEXT(fake_shown(&f), "$21 " SPARSE "i\\x1f\\x98V\\xde");
    for (size_t i = 2; i < ARGS_MAX; i++) {
        args[i] = bytes_of(zeros, 100);
    }
    run_in_steps(ARGS_MAX, "y", ":1\r\n");
    for (size_t i = 2; i < 5000; i++) {
        args[i] = bytes_of_text(i % 2 == 0 ? "x" : "y");
    }
    args[0] = bytes_of_text("PFCOUNT");
    run_in_steps(5000, "z", ":2\r\n");
    args[0] = bytes_of_text("PFMERGE");
    run_in_steps(5000, "z", "+OK\r\n");
    write_set_deinit(&rows);
}
