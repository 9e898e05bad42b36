#include "command/sandbox/interpreter.h"

#include <lauxlib.h>
#include <lualib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/sandbox/builtins.h"
#include "command/sandbox/libraries.h"
#include "command/sandbox/redis_api.h"
#include "command/sandbox/run.h"
#include "command/sandbox/shebang.h"
#include "command/sandbox/vm.h"

#define CLOCK_WORK 50u
/* An interpreter that holds more than this part of the budget after a run is dropped. */
#define IDLE_PART 32u
#define IDLE_BUFFER_BYTES_MAX ((size_t)64 * KIB)
/* All compiled texts are forgotten when they exceed this size. Each counts with an overhead. */
#define COMPILED_BYTES_MAX ((size_t)2 * MIB)
#define COMPILED_OVERHEAD_BYTES 512u

struct interpreter *interpreter_create(struct heap_budget *budget)
{
    struct interpreter *in = mem_alloc_zero(sizeof *in);
    heap_init(&in->heap, budget);
    buf_init(&in->call_args, LIMIT_ARGUMENTS * sizeof(struct bytes));
    buf_init(&in->call_reply, BUF_UNBOUNDED); /* The host's limits apply. */
    buf_init(&in->library_name, LIMIT_INLINE_BYTES);
    return in;
}

/* lua_close would run finalizers among objects that it has freed (CVE-2024-46981). */
void interpreter_destroy(struct interpreter *in)
{
    while (heap_release_some(&in->heap) > 0) {
    }
    buf_deinit(&in->call_args);
    buf_deinit(&in->call_reply);
    buf_deinit(&in->library_name);
    mem_free(in);
}

bool interpreter_rest(struct interpreter *in)
{
    buf_clear(&in->call_args, IDLE_BUFFER_BYTES_MAX);
    buf_clear(&in->call_reply, IDLE_BUFFER_BYTES_MAX);
    return in->heap.held <= MAX(in->heap.budget->held_max / IDLE_PART, 2 * COMPILED_BYTES_MAX);
}

void interpreter_push(lua_State *L, enum kept what)
{
    lua_rawgeti(L, LUA_REGISTRYINDEX, running->interpreter->references[what]);
}

void interpreter_keep(lua_State *L, enum kept what)
{
    int *reference = &running->interpreter->references[what];
    if (*reference == 0) {
        *reference = luaL_ref(L, LUA_REGISTRYINDEX);
    } else {
        lua_rawseti(L, LUA_REGISTRYINDEX, *reference);
    }
}

void interpreter_set_sealed(lua_State *L, const char *name)
{
    vm_seal(L, -2, false);
    lua_setfield(L, -2, name);
    vm_seal(L, -1, true);
}

void interpreter_show_to_library(lua_State *L, enum kept globals)
{
    interpreter_push(L, KEPT_LIBRARY_SCOPE);
    lua_getmetatable(L, -1);
    interpreter_push(L, globals);
    interpreter_set_sealed(L, "__index");
    lua_pop(L, 2);
}

static int refuse_unknown_name(lua_State *L)
{
    if (lua_gettop(L) != 2) {
        return luaL_error(L, "Wrong number of arguments to luaProtectedTableError");
    }
    if (!lua_isstring(L, 2)) {
        return luaL_error(L,
                          "Second argument to luaProtectedTableError must be a string or number");
    }
    return luaL_error(L,
                      "Script attempted to access nonexistent global variable '%s'",
                      lua_tostring(L, 2));
}

/* Makes it an error to read a field that the table on top does not have. */
static void refuse_unknown_names(lua_State *L)
{
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, refuse_unknown_name);
    lua_setfield(L, -2, "__index");
    vm_seal(L, -1, true);
    lua_setmetatable(L, -2);
}

/* Seals the table on top with the tables in it, none of which holds further tables, and pops it. */
static void keep_as_globals(lua_State *L, enum kept what)
{
    refuse_unknown_names(L);
    vm_seal(L, -1, true);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        if (lua_istable(L, -1)) {
            vm_seal(L, -1, true);
        }
    }
    interpreter_keep(L, what);
}

static int tell_clock(lua_State *L)
{
    struct sandbox_host *host = running->host;
    lua_pushnumber(L, host->now_us != NULL ? (double)host->now_us(host) / SECOND_US : 0);
    run_spend(CLOCK_WORK);
    return 1;
}

static void open_libraries(lua_State *L)
{
    /* With `package`, a script could load any library of the machine (CVE-2022-0543). */
    static const lua_CFunction openers[] = {luaopen_base,
                                            luaopen_table,
                                            luaopen_string,
                                            luaopen_math};
    /* Environments and finalizers would let code run as another user (CVE-2025-46818). */
    static const char *const removed[] =
        {"dofile", "getfenv", "loadfile", "newproxy", "print", "setfenv"};
    for (size_t i = 0; i < sizeof openers / sizeof *openers; i++) {
        lua_pushcfunction(L, openers[i]);
        lua_call(L, 0, 0);
    }
    for (size_t i = 0; i < sizeof removed / sizeof *removed; i++) {
        lua_pushnil(L);
        lua_setglobal(L, removed[i]);
    }
    builtins_replace(L);
    sandbox_open_libraries(L);
    lua_newtable(L);
    lua_pushcfunction(L, tell_clock);
    lua_setfield(L, -2, "clock");
    lua_setglobal(L, "os");
    /* All strings share one metatable (CVE-2025-46818). */
    lua_pushliteral(L, "");
    lua_getmetatable(L, -1);
    vm_seal(L, -1, true);
    lua_pop(L, 2);
}

static void push_copy_of_globals(lua_State *L)
{
    lua_newtable(L);
    for (lua_pushnil(L); lua_next(L, LUA_GLOBALSINDEX);) {
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, -4);
    }
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "_G");
}

static void forget_compiled(lua_State *L)
{
    lua_newtable(L);
    interpreter_keep(L, KEPT_SCRIPTS);
    lua_newtable(L);
    interpreter_keep(L, KEPT_LIBRARIES);
    running->interpreter->compiled_bytes = 0;
}

/* Pops a value into the table below it. */
static void set_both_names(lua_State *L, const char *in_redis, const char *in_valkey)
{
    if (!running->interpreter->lacks_valkey_names) {
        lua_pushvalue(L, -1);
        lua_setfield(L, -3, in_valkey);
    }
    lua_setfield(L, -2, in_redis);
}

static int create_globals(lua_State *L)
{
    open_libraries(L);

    push_copy_of_globals(L);
    redis_api_push(L, REDIS_API_FUNCTION);
    set_both_names(L, "redis", "server");
    keep_as_globals(L, KEPT_FUNCTION_GLOBALS);

    lua_pushvalue(L, LUA_GLOBALSINDEX);
    redis_api_push(L, REDIS_API_SCRIPT);
    set_both_names(L, "redis", "server");
    lua_pushcfunction(L, redis_api_describe_error);
    set_both_names(L, "__redis__err__handler", "__server__err__handler");
    keep_as_globals(L, KEPT_SCRIPT_GLOBALS);

    lua_newtable(L);
    redis_api_push(L, REDIS_API_LOADING);
    refuse_unknown_names(L);
    set_both_names(L, "redis", "server");
    keep_as_globals(L, KEPT_LOADING_GLOBALS);

    lua_newtable(L);
    keep_as_globals(L, KEPT_LIBRARY_SCOPE);
    forget_compiled(L);
    return 0;
}

void interpreter_open(struct interpreter *in)
{
    lua_State *L = lua_newstate(vm_allocate, in);
    ensure(L != NULL);
    in->is_held_back = running->host->is_held_back;
    in->lacks_valkey_names = running->host->lacks_valkey_names;
    lua_gc(L, LUA_GCSTOP, 0);
    int status = lua_cpcall(L, create_globals, NULL);
    ensure(status == 0);
    in->L = L;
    vm_collect(L);
}

static bool compile(lua_State *L, bool is_library, struct bytes text)
{
    struct run *r = running;
    struct shebang shebang = {.library_name = &r->interpreter->library_name};
    bool is_valid = is_library ? shebang_of_library(text, &shebang, r->reply)
                               : shebang_of_script(text, &shebang, r->reply);
    if (!is_valid) {
        return false;
    }
    if (text.size > LIMIT_SCRIPT_BYTES) {
        run_exceed("ERR script is longer than %u bytes", LIMIT_SCRIPT_BYTES);
    }
    const char *name = is_library ? "@user_function" : "@user_script";
    if (luaL_loadbuffer(L, (const char *)shebang.code.data, shebang.code.size, name) != 0) {
        const char *what = is_library ? "function" : "script (new function)";
        resp_write_errorf(r->reply, "ERR Error compiling %s: %s", what, lua_tostring(L, -1));
        return false;
    }
    interpreter_push(L, is_library ? KEPT_LIBRARY_SCOPE : KEPT_SCRIPT_GLOBALS);
    lua_setfenv(L, -2);
    return true;
}

bool interpreter_push_program(lua_State *L, enum kept cache, const struct sandbox_program *program)
{
    struct interpreter *in = running->interpreter;
    running->longest_text = program->text.size;
    interpreter_push(L, cache);
    lua_pushlstring(L, (const char *)program->digest.data, program->digest.size);
    lua_rawget(L, -2);
    lua_remove(L, -2);
    if (!lua_isnil(L, -1)) {
        return true;
    }
    lua_pop(L, 1);
    if (!compile(L, cache == KEPT_LIBRARIES, program->text)) {
        return false;
    }
    if (in->compiled_bytes + program->text.size > COMPILED_BYTES_MAX) {
        forget_compiled(L);
    }
    in->compiled_bytes += program->text.size + COMPILED_OVERHEAD_BYTES;
    interpreter_push(L, cache);
    lua_pushlstring(L, (const char *)program->digest.data, program->digest.size);
    lua_pushvalue(L, -3);
    lua_rawset(L, -3);
    lua_pop(L, 1);
    return true;
}
