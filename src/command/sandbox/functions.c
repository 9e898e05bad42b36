/*
 * While a function is looked for, KEPT_REGISTERED holds it, or false. While a library is checked,
 * it holds a table with the lower-case names as keys, and with RECORD_SIZE values for each function
 * as its array.
 */
#include "command/sandbox/functions.h"

#include <ctype.h>
#include <lauxlib.h>
#include <strings.h>

#include "command/sandbox/interpreter.h"
#include "command/sandbox/redis_api.h"
#include "command/sandbox/run.h"
#include "command/sandbox/shebang.h"
#include "command/sandbox/values.h"

/* redis.register_function brings its arguments to these places of the stack. */
enum {
    NAME = 1,
    DESCRIPTION,
    FLAGS,
    RECORD_SIZE = FLAGS,
    CALLBACK,
    NAMED_ARGUMENTS
};

#define FUNCTION_WORK 500u

/* Returns the flags that the table on top lists. */
static unsigned read_flags(lua_State *L)
{
    unsigned flags = 0;
    for (int i = 1;; i++) {
        lua_rawgeti(L, -1, i);
        if (lua_isnil(L, -1)) {
            lua_pop(L, 1);
            return flags;
        }
        unsigned flag = shebang_flag(values_bytes(L, -1), true);
        redis_require(L, flag != 0, "unknown flag given");
        flags |= flag;
        lua_pop(L, 1);
    }
}

/* Fills the places that it passes with nil. */
static void move_top_to(lua_State *L, int place)
{
    while (lua_gettop(L) < place) {
        lua_pushnil(L);
        lua_insert(L, -2);
    }
}

/* Moves the value on top to the place that the key below it names. */
static void take_named_argument(lua_State *L)
{
    redis_require(L,
                  lua_isstring(L, -2),
                  "named argument key given to redis.register_function is not a string");
    struct bytes key = values_bytes(L, -2);
    if (bytes_equal_nocase(key, "function_name")) {
        redis_require(L,
                      lua_isstring(L, -1),
                      "function_name argument given to redis.register_function must be a string");
        lua_replace(L, NAME);
    } else if (bytes_equal_nocase(key, "description")) {
        redis_require(L,
                      lua_isstring(L, -1),
                      "description argument given to redis.register_function must be a string");
        lua_replace(L, DESCRIPTION);
    } else if (bytes_equal_nocase(key, "callback")) {
        redis_require(L,
                      lua_isfunction(L, -1),
                      "callback argument given to redis.register_function must be a function");
        lua_replace(L, CALLBACK);
    } else {
        redis_require(L,
                      bytes_equal_nocase(key, "flags"),
                      "unknown argument given to redis.register_function");
        redis_require(
            L,
            lua_istable(L, -1),
            "flags argument to redis.register_function must be a table representing function "
            "flags");
        lua_pushinteger(L, read_flags(L));
        lua_replace(L, FLAGS);
        lua_pop(L, 1);
    }
}

static void take_named_arguments(lua_State *L)
{
    redis_require(
        L,
        lua_istable(L, 1),
        "calling redis.register_function with a single argument is only applicable to Lua "
        "table (representing named arguments).");
    move_top_to(L, NAMED_ARGUMENTS);
    for (lua_pushnil(L); lua_next(L, NAMED_ARGUMENTS);) {
        take_named_argument(L);
    }
    redis_require(L,
                  !lua_isnil(L, NAME),
                  "redis.register_function must get a function name argument");
    redis_require(L,
                  !lua_isnil(L, CALLBACK),
                  "redis.register_function must get a callback argument");
}

static void take_positional_arguments(lua_State *L)
{
    redis_require(L,
                  lua_isstring(L, 1),
                  "first argument to redis.register_function must be a string");
    redis_require(L,
                  lua_isfunction(L, 2),
                  "second argument to redis.register_function must be a function");
    move_top_to(L, CALLBACK);
}

static void push_in_lower_case(lua_State *L, struct bytes name)
{
    char *lower = lua_newuserdata(L, name.size);
    for (size_t i = 0; i < name.size; i++) {
        lower[i] = (char)tolower(name.data[i]);
    }
    lua_pushlstring(L, lower, name.size);
    lua_remove(L, -2);
}

static void add_record(lua_State *L, struct bytes name)
{
    interpreter_push(L, KEPT_REGISTERED);
    push_in_lower_case(L, name);
    lua_pushvalue(L, -1);
    lua_rawget(L, -3);
    redis_require(L, lua_isnil(L, -1), "Function already exists in the library");
    lua_pop(L, 1);
    lua_pushboolean(L, true);
    lua_rawset(L, -3);
    int end = (int)lua_objlen(L, -1);
    for (int field = NAME; field <= RECORD_SIZE; field++) {
        if (lua_isnil(L, field)) {
            lua_pushboolean(L, false);
        } else {
            lua_pushvalue(L, field);
        }
        lua_rawseti(L, -2, end + field);
    }
}

int functions_register(lua_State *L)
{
    struct run *r = running;
    redis_require(L,
                  r->stage != RUN_STAGE_RUNNING,
                  "redis.register_function can only be called on FUNCTION LOAD command");
    int count = lua_gettop(L);
    redis_require(L,
                  count == 1 || count == 2,
                  "wrong number of arguments to redis.register_function");
    if (count == 1) {
        take_named_arguments(L);
    } else {
        take_positional_arguments(L);
    }

    /* A library can compute names, but not more of them than its text could have held. */
    struct bytes name = values_bytes(L, NAME);
    r->registered_bytes += name.size + values_bytes(L, DESCRIPTION).size;
    if (r->registered_bytes > LIMIT_SCRIPT_BYTES) {
        run_exceed("ERR names and descriptions of functions are longer than %u bytes",
                   LIMIT_SCRIPT_BYTES);
    }
    run_spend(name.size * 2);
    redis_require(L, shebang_is_name(name), SHEBANG_BAD_NAME);

    struct bytes wanted = r->input->program.function;
    if (r->stage == RUN_STAGE_CHECKING_LIBRARY) {
        add_record(L, name);
    } else if (name.size == wanted.size &&
               strncasecmp((const char *)name.data, (const char *)wanted.data, name.size) == 0) {
        lua_pushvalue(L, CALLBACK);
        interpreter_keep(L, KEPT_REGISTERED);
    }
    return 0;
}

/* Takes the first value of KEPT_REGISTERED from the stack, and leaves its last value there. */
static void run_top_level(lua_State *L, enum run_stage stage)
{
    interpreter_keep(L, KEPT_REGISTERED);
    interpreter_show_to_library(L, KEPT_LOADING_GLOBALS);
    running->stage = stage;
    lua_call(L, 0, 0);
    interpreter_show_to_library(L, KEPT_FUNCTION_GLOBALS);
    interpreter_push(L, KEPT_REGISTERED);
}

bool functions_find(lua_State *L)
{
    lua_pushboolean(L, false);
    run_top_level(L, RUN_STAGE_FINDING_FUNCTION);
    return lua_isfunction(L, -1);
}

bool functions_list(lua_State *L,
                    void (*fn)(void *ctx, const struct sandbox_function *f),
                    void *ctx)
{
    struct run *r = running;
    lua_newtable(L);
    run_top_level(L, RUN_STAGE_CHECKING_LIBRARY);
    int records = lua_gettop(L);
    int end = (int)lua_objlen(L, records);
    for (int start = 0; start < end; start += RECORD_SIZE) {
        for (int field = NAME; field <= RECORD_SIZE; field++) {
            lua_rawgeti(L, records, start + field);
        }
        struct sandbox_function f = {
            .library = buf_bytes(&r->interpreter->library_name),
            .name = values_bytes(L, records + NAME),
            .description = values_bytes(L, records + DESCRIPTION),
            .has_description = lua_isstring(L, records + DESCRIPTION),
            .flags = (unsigned)lua_tointeger(L, records + FLAGS),
        };
        fn(ctx, &f);
        running = r;
        run_spend(FUNCTION_WORK);
        lua_settop(L, records);
    }
    return end > 0;
}
