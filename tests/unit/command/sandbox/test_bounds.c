/* Tests that no script can hold the thread or take more than its limits. */
#include <stdarg.h>

#include "harness.h"

#define MS 1000000u
#define TOO_MUCH_MEMORY "-ERR script needs more than 256 MiB of memory\r\n"
/* This starts a script with a string of a mebibyte, and a table to hold such strings. */
#define HOARDER "local s, t = ('x'):rep(2^20), {} "

__attribute__((format(printf, 1, 2))) static const char *evalf(const char *format, ...)
{
    char script[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(script, sizeof script, format, args);
    va_end(args);
    return eval(script);
}

static enum sandbox_result last_result(void)
{
    return shared_host()->result;
}

/* Each of these would go on, and would set the value, if it could catch the end of its run. */
static const char *const catchers[] = {
    "pcall(f)",
    "xpcall(f, function() redis.call('set', 'k', 1) end)",
    "xpcall(error, f)",
    "coroutine.resume(coroutine.create(f))",
    "pcall(coroutine.wrap(function() pcall(f) end))",
    "load(f)",
    "pcall(table.sort, {1, 2}, f)",
};

static void check_uncatchable(const char *body, uint64_t work_max, enum sandbox_result expected)
{
    for (size_t i = 0; i < sizeof catchers / sizeof *catchers; i++) {
        char script[512];
        (void)snprintf(script,
                       sizeof script,
                       "local function f() %s end %s redis.call('set', 'k', 1)",
                       body,
                       catchers[i]);
        struct fake_host *h = shared_host();
        h->value.size = 0;
        h->work_max = work_max;
        fake_run(h, script);
        CHECK_EQ(h->result, expected);
        CHECK_EQ(h->value.size, 0);
        CHECK_TEXT(eval("return 1"), ":1\r\n");
    }
}

TEST(a_stop_cannot_be_caught)
{
    check_uncatchable("while true do end", MS, SANDBOX_STOPPED);
    check_uncatchable("redis.pcall('stop')", UINT64_MAX, SANDBOX_STOPPED);
}

TEST(a_limit_cannot_be_caught)
{
    check_uncatchable("loadstring((' '):rep(2^20 + 1))", UINT64_MAX, SANDBOX_OVER_LIMIT);
}

TEST(a_run_can_be_stopped_at_every_point_and_leaves_the_reply_as_it_was)
{
    struct fake_host h;
    fake_host_init(&h, sandbox_create());
    struct sandbox_input input = {
        .program.digest = bytes_of_text("d"),
        .program.text = bytes_of_text("local t = {} for i = 1, 3000 do t[i] = {'k' .. i} end "
                                      "collectgarbage() return t"),
        .resp = 2,
    };
    buf_append_text(&h.reply, "before");
    for (h.work_max = 0;; h.work_max += 40000) {
        h.work = 0;
        h.has_stopped = false;
        if (sandbox_run(h.sandbox, &h.host, &input, &h.reply) != SANDBOX_STOPPED) {
            break;
        }
        CHECK_BYTES(buf_bytes(&h.reply), bytes_of_text("before"));
    }
    CHECK(h.work_max > 0 && h.reply.size > 3000);
    sandbox_destroy(h.sandbox);
    fake_host_deinit(&h);
}

/* Without its own accounting, each would take hundreds of times as long as the work it reports. */
TEST(slow_steps_report_their_work)
{
    static const char *const scripts[] = {
        "local a = ('\\0'):rep(2^20) local b = a .. 'x' while true do local _ = a < b end",
        "local a = ('x'):rep(2^22) local b = a .. 'x' while true do local _ = a < b end",
        "local a = ('x'):rep(2^22) while true do local _ = a .. 'x' end",
        "local a = ('1'):rep(4000) while true do local _ = a + 1 end",
        "local a = ('1'):rep(2^22) while true do tonumber(a) tonumber(a, 11) end",
        "local a = ('x'):rep(2^22) while true do redis.sha1hex(a) end",
        "local t = {} for i = 1, 1e6 do t[2^20 + i + (2^31 - i) / 2^32] = i end",
        ("local t = {} for i = 1, 2^16 do t[i] = i end for i = 1, 2^16 do t[i] = nil end "
         "while true do next(t) end"),
        "local function f(...) return f(1, ...) end f(unpack({}, 1, 7000))",
        "loadstring('return ' .. ('a or '):rep(200000) .. 'a')",
        "loadstring('if a then ' .. ('elseif a then '):rep(70000) .. 'end')",
        ("local f = loadstring('local a if a then ' .. ('a=a+a '):rep(50000) .. 'end a()') "
         "while true do pcall(f) end"),
        ("local function f(n) if n > 0 then return 1 + f(n - 1) end "
         "while true do pcall(error, 'x', 15000) end end f(16000)"),
        "while true do math.fmod(1e308, 3e-308) end",
        "while true do collectgarbage() end",
        "local t = {1} for i = 1, 40 do t = {t, t} end return t",
    };
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        struct fake_host *h = shared_host();
        h->is_timed = true;
        h->work_max = 20 * MS;
        uint64_t start = user_ns();
        fake_run(h, scripts[i]);
        CHECK_TEXT(h->result == SANDBOX_STOPPED ? NULL : scripts[i], NULL);
        CHECK_TEXT(h->longest_gap_ns < 50 * MS ? NULL : scripts[i], NULL);
        CHECK_TEXT(user_ns() - start < 100 * h->work_max ? NULL : scripts[i], NULL);
    }
}

static uintptr_t lowest_frame;

static void note_frame(struct fake_host *h)
{
    (void)h;
    uintptr_t frame = (uintptr_t)__builtin_frame_address(0);
    lowest_frame = frame < lowest_frame ? frame : lowest_frame;
}

TEST(the_deepest_recursion_fits_the_stack)
{
    static const char *const calls[] = {
        "('x'):gsub('x', f)",
        "table.sort({1, 2}, f)",
        "coroutine.wrap(f)()",
        "load(f)",
        "xpcall(function() ('x'):gsub('x', f) end, function() ('x'):gsub('x', error) end)",
        "xpcall(error, function() ('x'):gsub('x', error) end) loadstring(('('):rep(999))",
    };
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        char script[256];
        (void)snprintf(script,
                       sizeof script,
                       "local function f() for i = 1, 20000 do end; %s end f()",
                       calls[i]);
        struct fake_host *h = shared_host();
        h->on_spend = note_frame;
        h->work_max = 100 * MS;
        lowest_frame = UINTPTR_MAX;
        fake_run(h, script);
        CHECK((uintptr_t)__builtin_frame_address(0) - lowest_frame < SANDBOX_STACK_BYTES * 3 / 4);
    }
}

TEST(memory_is_limited_and_given_back)
{
    CHECK_TEXT(eval(HOARDER "for i = 1, 250 do t[i] = s .. i end return #t"), ":250\r\n");
    CHECK(sandbox_memory(shared_host()->sandbox) < 32 * MIB);
    CHECK_TEXT(eval(HOARDER "for i = 1, 256 do t[i] = s .. i end"), TOO_MUCH_MEMORY);
    CHECK_EQ(last_result(), SANDBOX_OVER_LIMIT);
    CHECK(sandbox_memory(shared_host()->sandbox) < 32 * MIB);
}

LONG_TEST(small_blocks_count_too)
{
    CHECK_TEXT(eval("local s, t = ('x'):rep(980), {} for i = 1, 270000 do t[i] = s .. i end"),
               TOO_MUCH_MEMORY);
}

LONG_TEST(garbage_does_not_reach_the_limit)
{
    CHECK_TEXT(eval(HOARDER "for i = 1, 200 do t[i] = s .. i end "
                            "collectgarbage('stop') "
                            "for i = 1, 200 do local _ = i .. s end return 1"),
               ":1\r\n");
}

static const char *const holder = HOARDER "for i = 1, 180 do t[i] = s .. i end "
                                          "redis.log(0, '') return 1";
static struct fake_host holders[3];

/* The next holder runs while this one holds its memory. */
static void start_next_holder(struct sandbox_host *host, unsigned level, struct bytes text)
{
    (void)level;
    (void)text;
    fake_run((struct fake_host *)host + 1, holder);
}

TEST(the_memory_of_all_runs_is_limited)
{
    struct sandbox *s = sandbox_create();
    for (size_t i = 0; i < 3; i++) {
        fake_host_init(&holders[i], s);
        holders[i].host.log = i < 2 ? start_next_holder : fake_log;
    }
    CHECK_TEXT(fake_run(&holders[0], holder), ":1\r\n");
    CHECK_EQ(holders[1].result, SANDBOX_DONE);
    CHECK_TEXT((const char *)holders[2].reply.data,
               "-ERR the scripts that run on this node need more than 512 MiB of memory\r\n");
    for (size_t i = 0; i < 3; i++) {
        fake_host_deinit(&holders[i]);
    }
    sandbox_destroy(s);
}

TEST(the_largest_value_can_be_read_and_returned_but_no_larger_reply)
{
    struct fake_host *h = shared_host();
    h->value.size = 0;
    memset(buf_reserve(&h->value, LIMIT_VALUE_BYTES), 'x', LIMIT_VALUE_BYTES);
    buf_extend(&h->value, LIMIT_VALUE_BYTES);
    size_t framing = strlen("*2\r\n$67108864\r\n\r\n$524288\r\n\r\n");
    size_t rest = LIMIT_REPLY_ELEMENTS_BYTES - LIMIT_VALUE_BYTES - framing;
    evalf("return {redis.call('get'), ('y'):rep(%zu)}", rest);
    CHECK_EQ(h->reply.size, LIMIT_REPLY_ELEMENTS_BYTES);
    CHECK_TEXT(evalf("return {redis.call('get'), ('y'):rep(%zu)}", rest + 1),
               "-ERR script's reply is larger than 67633152 bytes\r\n");
    CHECK_EQ(h->result, SANDBOX_OVER_LIMIT);
    buf_clear(&h->value, 0);
    buf_clear(&h->reply, 0);
}

/* Returns how many arrays of one element the reply begins with, if `rest` follows them. */
static size_t levels_before(const char *rest)
{
    struct bytes reply = buf_bytes(&shared_host()->reply);
    size_t at = 0;
    while (at + 4 <= reply.size && memcmp(reply.data + at, "*1\r\n", 4) == 0) {
        at += 4;
    }
    CHECK_EQ(last_result(), SANDBOX_DONE);
    CHECK_BYTES(bytes_of(reply.data + at, reply.size - at), bytes_of_text(rest));
    return at / 4;
}

/* This covers CVE-2021-32626. */
TEST(a_deep_reply_is_cut)
{
    const char *cut = "-ERR reached lua stack limit\r\n";
    evalf("local t = 1 for i = 1, %u do t = {t} end return t", LIMIT_SCRIPT_REPLY_LEVELS - 1);
    CHECK_EQ(levels_before(":1\r\n"), LIMIT_SCRIPT_REPLY_LEVELS - 1);
    evalf("local t = 1 for i = 1, %u do t = {t} end return t", LIMIT_SCRIPT_REPLY_LEVELS);
    CHECK_EQ(levels_before(cut), LIMIT_SCRIPT_REPLY_LEVELS);
    eval("local t = {} t.set = {[t] = true} return t");
    CHECK_EQ(levels_before(cut), LIMIT_SCRIPT_REPLY_LEVELS / 3);
    struct fake_host *h = shared_host();
    h->input.is_shallow = true;
    fake_run(h, "local t = {} t[1] = t return t");
    CHECK_EQ(levels_before(cut), RESP_REPLY_LEVELS_MAX - 4);
}

/* This covers CVE-2025-46819. */
TEST(a_long_bracket_ends_with_the_limit_on_texts)
{
    const char *too_long = "-ERR script is longer than 1048576 bytes\r\n";
    CHECK_TEXT(eval("local s = ('='):rep(2^19) loadstring('return [' .. s .. '[]' .. s .. ']')"),
               too_long);
    CHECK_TEXT(eval("local s = ('='):rep(2^19) local t = {'return [', s, '[]', s, ']'} "
                    "load(function() return table.remove(t, 1) end)"),
               too_long);
}

TEST(texts_and_numerals_are_limited)
{
    CHECK_TEXT(evalf("return type(loadstring((' '):rep(%u)))", LIMIT_SCRIPT_BYTES),
               "$8\r\nfunction\r\n");
    CHECK_TEXT(eval("load(function() return (' '):rep(999) end)"),
               "-ERR script is longer than 1048576 bytes\r\n");
    CHECK_TEXT(evalf("local s = ('0'):rep(%u) "
                     "return {tonumber(s), tonumber(s, 2), tonumber(s .. 0) or "
                     "        tonumber(s .. 0, 2) or pcall(function() return (s .. 0) + 1 end)}",
                     LIMIT_SCRIPT_NUMERAL_BYTES),
               "*3\r\n:0\r\n:0\r\n$-1\r\n");
}
