/* The expected texts are those of redis-server 7.0.15. */
#include "harness.h"

#define LIBRARY "#!lua name=lib\n"
#define REGISTERING "-ERR Error registering functions: ERR "

static void describe(void *ctx, const struct sandbox_function *f)
{
    buf_append_bytes(ctx, f->library);
    buf_append_text(ctx, ".");
    buf_append_bytes(ctx, f->name);
    buf_printf(ctx, " %u %d ", f->flags, f->has_description);
    buf_append_bytes(ctx, f->description);
    buf_append_text(ctx, ";");
}

/* Returns the error, or else the list of functions. */
static const char *load(const char *text)
{
    struct fake_host *h = shared_host();
    struct sandbox_program library = {.digest = bytes_of_text(text), .text = bytes_of_text(text)};
    h->reply.size = 0;
    h->log.size = 0;
    h->result = sandbox_check_library(h->sandbox, &h->host, &library, describe, &h->log, &h->reply);
    struct buf *answer = h->result == SANDBOX_DONE ? &h->log : &h->reply;
    buf_append(answer, "", 1);
    return (const char *)answer->data;
}

static const char *call(const char *text, const char *function)
{
    struct fake_host *h = shared_host();
    struct bytes key = bytes_of_text("k");
    h->input.program.function = bytes_of_text(function);
    h->input.keys = &key;
    h->input.key_count = 1;
    return fake_run(h, text);
}

TEST(both_forms_register_functions)
{
    const char *text = LIBRARY "redis.register_function('f', function(k, a) return {k, a} end)\n"
                               "redis.register_function{function_name = 'Gg', description = 'd',\n"
                               "  flags = {'NO-writes', 'no-cluster'}, callback = function()\n"
                               "  return redis.call('no') end}";
    for (int i = 0; i < 2; i++) {
        CHECK_TEXT(load(text), "lib.f 0 0 ;lib.Gg 9 1 d;");
    }
    CHECK_TEXT(call(text, "f"), "*2\r\n*1\r\n$1\r\nk\r\n*0\r\n");
    CHECK_TEXT(
        call(text, "gG"),
        "-ERR Unknown Redis command called from script script: gG, on @user_function:5.\r\n");
    CHECK_TEXT(call(text, "g"), "-ERR Function not found\r\n");
}

TEST(bad_libraries_get_the_errors_of_redis)
{
    static const char *const cases[][2] = {
        {"return 1", "-ERR Missing library metadata"},
        {"#!lua", "-ERR Invalid library metadata"},
        {"#!lua\n", "-ERR Library name was not given"},
        {"#!foo name=a\n", "-ERR Engine 'foo' not found"},
        {"#!LUA NAME=a\n", "-ERR No functions registered"},
        {"#!lua name=a name=b\n", "-ERR Invalid metadata value, name argument was given multiple"},
        {"#!lua name=a x\n", "-ERR Invalid metadata value given: x"},
        {"#!lua name=a-b\n", "-ERR Library names can only contain"},
        {LIBRARY "(", "-ERR Error compiling function: user_function:2: unexpected symbol"},
        {LIBRARY "a = 1", REGISTERING "user_function:2: Attempt to modify a readonly table\r"},
        {LIBRARY "redis.call('get')", REGISTERING "user_function:2: Script attempted to access"},
        {LIBRARY "local m = math", REGISTERING "user_function:2: Script attempted to access"},
        {LIBRARY "redis.register_function()", REGISTERING "wrong number of arguments"},
        {LIBRARY "redis.register_function(1)", REGISTERING "calling redis.register_function with"},
        {LIBRARY "redis.register_function({}, 1)", REGISTERING "first argument"},
        {LIBRARY "redis.register_function('f', 1)", REGISTERING "second argument"},
        {LIBRARY "redis.register_function('', redis.log)", REGISTERING "Library names can only"},
        {LIBRARY "redis.register_function{}", REGISTERING "redis.register_function must get a f"},
        {LIBRARY "redis.register_function{x = 1}", REGISTERING "unknown argument given"},
        {LIBRARY "redis.register_function{flags = {{}}}", REGISTERING "unknown flag given"},
        {LIBRARY "redis.register_function('f', redis.log) redis.register_function('F', redis.log)",
         REGISTERING "Function already exists in the library"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *error = load(cases[i][0]);
        CHECK_BYTES(bytes_of(error, strnlen(error, strlen(cases[i][1]))),
                    bytes_of_text(cases[i][1]));
        CHECK_EQ(shared_host()->result, SANDBOX_ERROR);
    }
}

TEST(a_library_keeps_no_state_and_logs_only_when_it_is_loaded)
{
    const char *text = LIBRARY "local n = 0 redis.log(0, 'loaded')"
                               "redis.register_function('f', function() n = n + 1 return n end)";
    CHECK_TEXT(load(text), "0 loaded\nlib.f 0 0 ;");
    shared_host()->log.size = 0;
    CHECK_TEXT(call(text, "f"), ":1\r\n");
    CHECK_TEXT(call(text, "f"), ":1\r\n");
    CHECK_EQ(shared_host()->log.size, 0);
}

TEST(a_function_has_its_own_globals)
{
    const char *text =
        LIBRARY "local loading = redis redis.register_function('f', function()\n"
                "  return {pcall(rawset, _G, 'a', 1), (pcall(rawset, loading, 1, 1)),"
                "    (pcall(loadstring('return KEYS'))), type(redis.debug),"
                "    select(2, pcall(loading.register_function))} end)";
    eval("return 1");
    CHECK_TEXT(
        call(text, "f"),
        "*5\r\n$-1\r\n$-1\r\n$-1\r\n$3\r\nnil\r\n$71\r\nERR redis.register_function can only "
        "be called on FUNCTION LOAD command\r\n");
    CHECK_TEXT(eval("return #loadstring('return KEYS')()"), ":0\r\n");
}

TEST(names_and_descriptions_are_limited)
{
    for (unsigned beyond = 0; beyond <= 1; beyond++) {
        char text[256];
        (void)snprintf(text,
                       sizeof text,
                       LIBRARY "redis.register_function{function_name = 'f', callback = redis.log,"
                               "description = ('x'):rep(%u)}",
                       LIMIT_SCRIPT_BYTES - 1 + beyond);
        load(text);
        CHECK_EQ(shared_host()->result, beyond ? SANDBOX_OVER_LIMIT : SANDBOX_DONE);
    }
}
