/* The expected replies are those of redis-server 7.0.15. */
#include "harness.h"

static const char *eval3(const char *script)
{
    struct fake_host *h = shared_host();
    h->input.resp = 3;
    return fake_run(h, script);
}

TEST(values_become_replies)
{
    static const char *const cases[][3] = {
        {"return nil", "$-1\r\n", "_\r\n"},
        {"return type", "$-1\r\n", "_\r\n"},
        {"return {true, false}", "*2\r\n:1\r\n$-1\r\n", "*2\r\n:1\r\n_\r\n"},
        {"redis.setresp(3) return {true, false}", "*2\r\n:1\r\n:0\r\n", "*2\r\n#t\r\n#f\r\n"},
        {"return {3.9, -3.9, nil, 1}", "*2\r\n:3\r\n:-3\r\n"},
        {"return 0/0", ":-9223372036854775808\r\n"},
        {"return 2^63", ":-9223372036854775808\r\n"},
        {"return {ok = 'a\\r\\nb\\0c', double = 1}", "+a  b\r\n"},
        {"return {{err = 'a\\r\\n', ok = 'b'}, {ok = 1}}", "*2\r\n-a\r\n*0\r\n"},
        {"return {err = ''}", "-\r\n"},
        {"return {double = 1.5}", "$3\r\n1.5\r\n", ",1.5\r\n"},
        {"return {big_number = '-12'}", "$3\r\n-12\r\n", "(-12\r\n"},
        {"return {big_number = '1\\nx'}", "$3\r\n1 x\r\n"},
        {"return {verbatim_string = {format = 'md', string = 'a'}}",
         "$1\r\na\r\n",
         "=5\r\nmd :a\r\n"},
        {"return {verbatim_string = {format = 'md'}, 1}", "*1\r\n:1\r\n"},
        {"return {map = {{2}, {map = {}}}}",
         "*4\r\n:1\r\n*1\r\n:2\r\n:2\r\n*0\r\n",
         "%2\r\n:1\r\n*1\r\n:2\r\n:2\r\n%0\r\n"},
        {"return {set = {[{7}] = false}}", "*1\r\n*1\r\n:7\r\n", "~1\r\n*1\r\n:7\r\n"},
        {"return setmetatable({x = 1}, {__index = error})", "*0\r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        CHECK_TEXT(eval(cases[i][0]), cases[i][1]);
        CHECK_TEXT(eval3(cases[i][0]), cases[i][2] != NULL ? cases[i][2] : cases[i][1]);
    }
}

TEST(replies_become_values_and_the_same_replies_again)
{
    static const char *const replies[] = {
        "+OK\r\n",
        ":-5\r\n",
        "$0\r\n\r\n",
        "_\r\n",
        "#f\r\n",
        ",-inf\r\n",
        "(123\r\n",
        "=6\r\ntxt:ab\r\n",
        "*3\r\n*0\r\n*2\r\n-A b\r\n*1\r\n:1\r\n:2\r\n",
        "%1\r\n$1\r\na\r\n~1\r\n:1\r\n",
        "%0\r\n",
    };
    for (size_t i = 0; i < sizeof replies / sizeof *replies; i++) {
        struct fake_host *h = shared_host();
        struct bytes reply = bytes_of_text(replies[i]);
        h->input = (struct sandbox_input){.args = &reply, .arg_count = 1, .resp = 3};
        CHECK_TEXT(fake_run(h, "redis.setresp(3) return redis.call('raw', ARGV[1])"), replies[i]);
    }
}

TEST(the_nulls_of_resp2_are_false)
{
    CHECK_TEXT(eval("return redis.call('raw', '$-1\\r\\n') == false and "
                    "redis.call('raw', '*-1\\r\\n') == false"),
               ":1\r\n");
}

TEST(numbers_keep_all_digits_as_arguments)
{
    CHECK_TEXT(eval("return {ok = table.concat(redis.call('args', 0, -5, 1e15, 1e17, .1), ' ')}"),
               "+0 -5 1000000000000000 100000000000000000 0.1\r\n");
}

TEST(a_long_line_is_cut)
{
    CHECK_EQ(strlen(eval("return {ok = ('x'):rep(70000)}")), RESP_REPLY_LINE_BYTES_MAX + 2);
}

/* This covers CVE-2025-67733. */
TEST(no_text_of_a_script_becomes_a_second_reply)
{
    static const char *const scripts[] = {
        "return redis.error_reply('A\\r\\n+forged')",
        "return redis.status_reply('A\\r\\n+forged')",
        "error(redis.error_reply('A\\r\\n+forged'))",
        "error('A\\r\\n+forged')",
        "loadstring('error()', '=A\\r\\n+forged')()",
        "#!lua \"flags=A\\r\\n+forged\"\n",
    };
    for (size_t i = 0; i < COUNT_OF(scripts); i++) {
        const char *reply = eval(scripts[i]);
        CHECK(strstr(reply, "A  +forged") != NULL);
        CHECK_TEXT(strpbrk(reply, "\r\n"), "\r\n");
    }
}

/* This covers CVE-2021-32626. A new coroutine has the smallest stack. */
TEST(the_deepest_reply_of_a_command_fits_the_stack)
{
    char script[256];
    (void)snprintf(script,
                   sizeof script,
                   "return coroutine.wrap(function(n) "
                   "local t = redis.call('raw', ('%%1\\r\\n:1\\r\\n'):rep(n) .. ':7\\r\\n') "
                   "for i = 1, n do t = t.map[1] end return t end)(%u)",
                   RESP_REPLY_LEVELS_MAX);
    CHECK_TEXT(eval(script), ":7\r\n");
}
