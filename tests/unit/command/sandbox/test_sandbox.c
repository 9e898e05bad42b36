/* The expected texts are those of redis-server 7.0.15. */
#include "base/fiber.h"
#include "harness.h"

TEST(a_script_gets_keys_and_arguments_and_calls_commands)
{
    struct fake_host *h = shared_host();
    struct bytes words[] = {bytes_of_text("k"), bytes_of("a\0b", 3), bytes_of(NULL, 0)};
    h->input = (struct sandbox_input){.keys = words,
                                      .key_count = 1,
                                      .args = words + 1,
                                      .arg_count = 2,
                                      .resp = 2};
    CHECK_TEXT(
        fake_run(h, "redis.call('set', KEYS[1], #ARGV[1]) return {redis.call('get'), #ARGV}"),
        "*2\r\n$1\r\n3\r\n:2\r\n");
    CHECK_EQ(h->result, SANDBOX_DONE);
    CHECK_TEXT(eval("return #KEYS + #ARGV"), ":0\r\n");
    CHECK_TEXT(eval(""), "$-1\r\n");
}

TEST(an_error_names_the_script_and_the_line)
{
    CHECK_TEXT(eval("error('x')"),
               "-ERR user_script:1: x script: 9851144f39f03a0d597a980c5aa79c80cb696891, on "
               "@user_script:1.\r\n");
    CHECK_EQ(shared_host()->result, SANDBOX_ERROR);
    CHECK(strstr(eval("#!lua\n\nreturn redis.call('nope')"), ", on @user_script:3.\r\n") != NULL);
    CHECK(strstr(eval("error(('x'):rep(9999))"), ", on @user_script:1.\r\n") != NULL);
    CHECK_TEXT(eval("return {err = 'MY error'}"), "-MY error\r\n");
    CHECK_EQ(shared_host()->result, SANDBOX_ERROR);
}

TEST(errors_have_the_texts_of_redis)
{
    static const char *const cases[][2] = {
        {"error()", "-ERR nil"},
        {"error({err = 'a\\r\\nb\\0c'})", "-a  b"},
        {"error({})", "-ERR unknown error"},
        {"return a",
         "-ERR user_script:1: Script attempted to access nonexistent global variable 'a'"},
        {"local function f() return f() + 1 end f()", "-ERR user_script:1: stack overflow"},
        {"coroutine.yield()", "-ERR attempt to yield across metamethod/C-call boundary"},
        {"redis.call()", "-ERR Please specify at least one argument for this redis lib call"},
        {"redis.call({})", "-ERR Lua redis lib command arguments must be strings or integers"},
        {"redis.call('raw', '-WRONGTYPE no\\r\\n')", "-WRONGTYPE no"},
        {"redis.sha1hex()", "-ERR wrong number of arguments"},
        {"redis.log(1)", "-ERR redis.log() requires two arguments or more."},
        {"redis.log(4, 'b')", "-ERR Invalid debug level."},
        {"redis.setresp(4)", "-ERR RESP version must be 2 or 3."},
        {"redis.set_repl()", "-ERR redis.set_repl() requires two arguments."},
        {"redis.acl_check_cmd('no')", "-ERR Invalid command passed to redis.acl_check_cmd()"},
        {"math.random(2, 1)",
         "-ERR user_script:1: bad argument #2 to 'random' (interval is empty)"},
        {"unpack({}, -2^31, 2^31 - 1)", "-ERR user_script:1: too many results to unpack"},
        {"return redis.error_reply('x')", "-ERR x\r\n"},
        {"return redis.error_reply('-x y\\n')", "-x y\r\n"},
        {"return redis.status_reply(1)", "-ERR wrong number or type of arguments\r\n"},
        {"return (",
         "-ERR Error compiling script (new function): user_script:1: unexpected symbol near "
         "'<eof>'\r\n"},
        {"#!lua", "-ERR Invalid script shebang\r\n"},
        {"#!lua \"\n", "-ERR Invalid engine in script shebang\r\n"},
        {"#!LUA\n", "-ERR Unexpected engine in script shebang: #!LUA\r\n"},
        {"#!lua x=a\n", "-ERR Unknown lua shebang option: x=a\r\n"},
        {"#!lua flags=no-writes,\n", "-ERR Unexpected flag in script shebang: \r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        CHECK_TEXT(eval_error(cases[i][0]), cases[i][1]);
    }
}

TEST(pcall_catches_the_text_of_an_error_and_xpcall_its_table)
{
    CHECK_TEXT(eval("return {pcall(redis.call, 'raw', '-A b\\r\\n')}"),
               "*2\r\n$-1\r\n$3\r\nA b\r\n");
    CHECK_TEXT(eval("return {xpcall(function() redis.call('no') end, type)}"),
               "*2\r\n$-1\r\n$5\r\ntable\r\n");
    CHECK_TEXT(eval("return redis.pcall('raw', '-A b\\r\\n').err"), "$3\r\nA b\r\n");
    CHECK_TEXT(eval("return {pcall(unpack, {1, 2})}"), "*3\r\n:1\r\n:1\r\n:2\r\n");
}

TEST(the_small_functions_of_redis_work)
{
    CHECK_TEXT(eval("return redis.sha1hex(1)"),
               "$40\r\n356a192b7913b04c54574d18c28d46e6395428ab\r\n");
    CHECK_TEXT(eval("redis.set_repl(redis.REPL_NONE) redis.debug(1)"
                    "return {redis.replicate_commands(), redis.breakpoint(),"
                    "        redis.acl_check_cmd('get'), redis.REDIS_VERSION_NUM}"),
               "*4\r\n:1\r\n$-1\r\n:1\r\n:459783\r\n");
    CHECK_TEXT(eval("return tostring(redis.acl_check_cmd('get', 'secret'))"), "$5\r\nfalse\r\n");
    struct fake_host *h = shared_host();
    h->log.size = 0;
    eval("redis.log(redis.LOG_WARNING, 'a', {}, 2)");
    CHECK_BYTES(buf_bytes(&h->log), bytes_of_text("3 a 2\n"));
    h->log.size = 0;
    eval("redis.log(0, ('x'):rep(1023), 'y', 'z')");
    CHECK_EQ(h->log.size, strlen("0 \n") + 1024);
}

TEST(checking_a_script_reads_its_flags_and_does_not_run_it)
{
    struct fake_host *h = shared_host();
    struct sandbox_program script = {
        .digest = bytes_of_text("flags"),
        .text = bytes_of_text("#!lua flags=no-writes,allow-stale 'flags=allow-oom'\nerror()"),
    };
    unsigned flags = 0;
    h->reply.size = 0;
    CHECK_EQ(sandbox_check_script(h->sandbox, &h->host, &script, &flags, &h->reply), SANDBOX_DONE);
    CHECK_EQ(flags, SANDBOX_NO_WRITES | SANDBOX_ALLOW_STALE | SANDBOX_ALLOW_OOM);
    CHECK_EQ(h->reply.size, 0);
    script = (struct sandbox_program){.digest = bytes_of_text("bad"), .text = bytes_of_text("(")};
    CHECK_EQ(sandbox_check_script(h->sandbox, &h->host, &script, &flags, &h->reply), SANDBOX_ERROR);
}

static int64_t draw(uint64_t seed, const char *script)
{
    struct fake_host *h = shared_host();
    h->input.seed = seed;
    fake_run(h, script);
    int64_t number = -1;
    CHECK(bytes_to_i64(bytes_of(h->reply.data + 1, h->reply.size - 3), &number));
    return number;
}

TEST(chance_comes_from_the_seed)
{
    const char *plain = "return math.random(1e9)";
    const char *seeded = "math.randomseed(5) return math.random(1e9)";
    CHECK_EQ(draw(1, plain), draw(1, plain));
    CHECK(draw(1, plain) != draw(2, plain));
    CHECK_EQ(draw(1, seeded), draw(2, seeded));
    CHECK_EQ(draw(1, "local t = {} for i = 1, 99 do t[math.random(-1, 1) + 2] = 1 end return #t"),
             3);
}

TEST(a_seed_gives_the_numbers_of_redis)
{
    CHECK_EQ(draw(1, "math.randomseed(1) return math.random(1e6)"), 41631);
    CHECK_EQ(draw(1, "math.randomseed(-1) return math.random(1e6)"), 300026);
    CHECK_EQ(draw(1, "math.randomseed(2^32 + 5) return math.random(1e6)"), 524840);
    CHECK_TEXT(eval("math.randomseed(0) math.random() return tostring(math.random())"),
               "$16\r\n0.74990198051087\r\n");
}

/* This covers CVE-2022-0543 and CVE-2025-46818. */
TEST(only_the_globals_of_redis_exist)
{
    CHECK_TEXT(
        eval("local t = {} for name in pairs(_G) do t[#t + 1] = name end table.sort(t)"
             "return {ok = table.concat(t, ' ')}"),
        "+ARGV KEYS _G _VERSION __redis__err__handler __server__err__handler assert bit cjson "
        "cmsgpack "
        "collectgarbage coroutine error gcinfo getmetatable ipairs load loadstring math next "
        "os pairs pcall rawequal rawget rawset redis select server setmetatable string struct "
        "table "
        "tonumber tostring type unpack xpcall\r\n");
}

/* This covers CVE-2022-24735, CVE-2022-24736 and CVE-2025-46818. */
TEST(every_table_that_outlives_a_run_is_sealed)
{
    CHECK_TEXT(eval("local seen = {[KEYS] = 1, [ARGV] = 1}\n"
                    "local function visit(t)\n"
                    "  if type(t) ~= 'table' or seen[t] then return end\n"
                    "  seen[t] = 1\n"
                    "  assert(not pcall(function() t.new = 1 end))\n"
                    "  assert(not pcall(function() t[next(t)] = nil end))\n"
                    "  assert(not pcall(rawset, t, 'new', 1))\n"
                    "  assert(not pcall(table.insert, t, 1))\n"
                    "  assert(not pcall(setmetatable, t, {}))\n"
                    "  visit(getmetatable(t))\n"
                    "  for _, v in pairs(t) do visit(v) end\n"
                    "end\n"
                    "visit(_G) visit(getmetatable('')) return seen[redis]"),
               ":1\r\n");
    CHECK_TEXT(eval_error("a = 1"), "-ERR user_script:1: Attempt to modify a readonly table");
    CHECK_TEXT(eval_error("rawset(_G, 'a', 1)"), "-ERR Attempt to modify a readonly table");
    CHECK_TEXT(eval("return (pcall(loadstring('KEYS = 1')))"), "$-1\r\n");
}

/* This covers CVE-2024-46981. Lua finalizes only userdata, of which a script can make none. */
TEST(a_script_leaves_no_finalizer)
{
    struct fake_host h;
    fake_host_init(&h, sandbox_create());
    CHECK_TEXT(fake_run(&h,
                        "local meta = {__gc = function() redis.log(0, 'finalized') end} "
                        "setmetatable({}, meta) collectgarbage() setmetatable(KEYS, meta) "
                        "return {(pcall(setmetatable, cjson.null, meta)), "
                        "        (pcall(function() newproxy(true) end))}"),
               "*2\r\n$-1\r\n$-1\r\n");
    sandbox_destroy(h.sandbox);
    CHECK_EQ(h.log.size, 0);
    fake_host_deinit(&h);
}

TEST(no_setting_outlives_a_run)
{
    const char *script =
        "local before = {redis.call('resp'), collectgarbage('setpause', 1), KEYS.x}"
        "redis.setresp(3) KEYS.x = 1 return before";
    CHECK_TEXT(eval(script), "*2\r\n:2\r\n:200\r\n");
    CHECK_TEXT(eval(script), "*2\r\n:2\r\n:200\r\n");
}

/* This covers CVE-2015-4335. */
TEST(bytecode_is_not_loaded)
{
    CHECK_TEXT(eval("local code = string.dump(function() end)"
                    "local function read() local piece = code code = nil return piece end "
                    "return {type((loadstring(code))), type((load(read)))}"),
               "*2\r\n$3\r\nnil\r\n$3\r\nnil\r\n");
    CHECK(strstr(eval("\033Lua"), "unexpected symbol") != NULL);
}

TEST(compiled_texts_take_bounded_memory)
{
    struct fake_host *h = shared_host();
    for (int i = 0; i < 1500; i++) {
        char script[8192];
        (void)snprintf(script, sizeof script, "return #'%08000d'", i);
        CHECK_TEXT(eval(script), ":8000\r\n");
        CHECK(sandbox_memory(h->sandbox) < 8 * MIB);
    }
}

struct paused_run {
    struct fake_host host;
    struct fiber *fiber;
};

static void pause_run(struct fake_host *h)
{
    if (!fiber_pause(((struct paused_run *)h)->fiber)) {
        h->work_max = 0;
    }
}

static void sum_on_fiber(void *ctx)
{
    fake_run(ctx,
             "local t, sum = {}, 0 for i = 1, 30000 do t['k' .. i] = {i} pcall(error) end "
             "for _, v in pairs(t) do sum = sum + v[1] end return sum");
}

TEST(runs_pause_anywhere_and_take_turns)
{
    struct sandbox *s = sandbox_create();
    struct paused_run runs[4];
    for (size_t i = 0; i < 4; i++) {
        fake_host_init(&runs[i].host, s);
        runs[i].host.on_spend = pause_run;
        runs[i].fiber = fiber_create(sum_on_fiber, &runs[i].host);
    }
    for (int i = 0; i < 50; i++) {
        CHECK(!fiber_resume(runs[3].fiber));
    }
    for (int ended = 0; ended < 3;) {
        ended = 0;
        for (size_t i = 0; i < 3; i++) {
            ended += fiber_resume(runs[i].fiber);
        }
    }
    for (size_t i = 0; i < 4; i++) {
        fiber_destroy(runs[i].fiber);
        CHECK_TEXT((const char *)runs[i].host.reply.data, i < 3 ? ":450015000\r\n" : "");
        fake_host_deinit(&runs[i].host);
    }
    sandbox_destroy(s);
}

TEST(the_version_follows_an_upgrade)
{
    struct fake_host *h = shared_host();
    h->host.is_held_back = true;
    CHECK_TEXT(fake_run(h, "return redis.REDIS_VERSION"), "$6\r\n7.0.15\r\n");
    h->host.is_held_back = false;
    CHECK_TEXT(fake_run(h, "return redis.REDIS_VERSION"), "$5\r\n7.4.7\r\n");
}

TEST(the_names_of_valkey_come_with_an_upgrade)
{
    const char *has_names = "return {rawget(_G, 'server') == redis, redis.SERVER_NAME}";
    struct fake_host *h = shared_host();
    h->host.lacks_valkey_names = true;
    CHECK_TEXT(fake_run(h, has_names), "*1\r\n$-1\r\n");
    h->host.lacks_valkey_names = false;
    CHECK_TEXT(fake_run(h, has_names), "*2\r\n:1\r\n$6\r\nvalkey\r\n");
    CHECK_TEXT(fake_run(h, "return server.VALKEY_VERSION .. ' ' .. server.VALKEY_VERSION_NUM"),
               "$12\r\n7.2.5 459269\r\n");
    CHECK_TEXT(fake_run(h, "return (pcall(function() server.call = 1 end))"), "$-1\r\n");
}
