#include "command/sandbox/builtins.h"

#include <lauxlib.h>
#include <limits.h>
#include <math.h>

#include "command/sandbox/interpreter.h"
#include "command/sandbox/run.h"
#include "command/sandbox/vm.h"

/* As in Redis, an error table is caught as its text. */
static int protected_call(lua_State *L)
{
    if (lua_gettop(L) == 0) {
        lua_pushboolean(L, true);
    }
    int status = lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0);
    if (status != 0 && lua_istable(L, 1)) {
        lua_getfield(L, 1, "err");
        lua_remove(L, lua_isstring(L, 2) ? 1 : 2);
    }
    lua_pushboolean(L, status == 0);
    lua_insert(L, 1);
    return lua_gettop(L);
}

/* The stock function overflows an int when it counts the results (CVE-2025-46817). */
static int unpack(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    int64_t first = luaL_optint(L, 2, 1);
    int64_t last = lua_isnoneornil(L, 3) ? (int)lua_objlen(L, 1) : luaL_checkint(L, 3);
    if (first > last) {
        return 0;
    }
    int64_t count = last - first + 1;
    if (count >= INT_MAX || !lua_checkstack(L, (int)count)) {
        return luaL_error(L, "too many results to unpack");
    }
    for (int64_t i = first; i <= last; i++) {
        lua_rawgeti(L, 1, (int)i);
    }
    return (int)count;
}

static int call_original(lua_State *L)
{
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* With a base, the stock function would read a string of any length. */
static int to_number(lua_State *L)
{
    if (lua_gettop(L) > 1 && lua_type(L, 1) == LUA_TSTRING) {
        if (lua_objlen(L, 1) > LIMIT_SCRIPT_NUMERAL_BYTES) {
            lua_pushnil(L);
            return 1;
        }
        run_spend(lua_objlen(L, 1) * 4);
    }
    return call_original(L);
}

/* The C library divides bit by bit. */
static int modulo(lua_State *L)
{
    int exponents[2] = {0};
    (void)frexp(lua_tonumber(L, 1), &exponents[0]);
    (void)frexp(lua_tonumber(L, 2), &exponents[1]);
    run_spend(exponents[0] > exponents[1] ? (uint64_t)(exponents[0] - exponents[1]) * 4 : 0);
    return call_original(L);
}

/* A script can ask for a collection. Its settings are only remembered, and only for this run. */
static int collect_garbage(lua_State *L)
{
    enum {
        SET_PAUSE,
        SET_STEP_SIZE,
        COLLECT,
        STEP,
        COUNT
    };
    static const char *const options[] =
        {"setpause", "setstepmul", "collect", "step", "count", "stop", "restart", NULL};
    int option = luaL_checkoption(L, 1, "collect", options);
    int argument = luaL_optint(L, 2, 0);
    if (option == COLLECT || option == STEP) {
        vm_collect(L);
    }
    if (option == SET_PAUSE || option == SET_STEP_SIZE) {
        lua_pushinteger(L, running->collector_settings[option]);
        running->collector_settings[option] = argument;
    } else if (option == STEP) {
        lua_pushboolean(L, true);
    } else {
        lua_pushnumber(L, option == COUNT ? (double)running->interpreter->heap.used / KIB : 0);
    }
    return 1;
}

/* Scripts count on the numbers of a seed, so this is lrand48 of POSIX, scaled as in Redis. */
static double draw_fraction(void)
{
    running->chance = (running->chance * UINT64_C(0x5deece66d) + 0xb) % (UINT64_C(1) << 48);
    return (double)((running->chance >> 17) % INT32_MAX) / INT32_MAX;
}

static int draw_random(lua_State *L)
{
    double fraction = draw_fraction();
    int count = lua_gettop(L);
    if (count > 2) {
        return luaL_error(L, "wrong number of arguments");
    }
    if (count == 0) {
        lua_pushnumber(L, fraction);
        return 1;
    }
    double low = count == 2 ? luaL_checkint(L, 1) : 1;
    double high = luaL_checkint(L, count);
    luaL_argcheck(L, low <= high, count, "interval is empty");
    lua_pushnumber(L, floor(fraction * (high - low + 1)) + low);
    return 1;
}

static int seed_random(lua_State *L)
{
    running->chance = (uint64_t)(uint32_t)luaL_checkint(L, 1) << 16 | 0x330e; /* as srand48 */
    return 0;
}

/* Each replacement gets the stock function as its upvalue. */
static void replace(lua_State *L, const char *library, const char *name, lua_CFunction fn)
{
    lua_getglobal(L, library);
    lua_getfield(L, -1, name);
    lua_pushcclosure(L, fn, 1);
    lua_setfield(L, -2, name);
    lua_pop(L, 1);
}

void builtins_replace(lua_State *L)
{
    replace(L, "_G", "collectgarbage", collect_garbage);
    replace(L, "_G", "pcall", protected_call);
    replace(L, "_G", "tonumber", to_number);
    replace(L, "_G", "unpack", unpack);
    replace(L, "math", "fmod", modulo);
    replace(L, "math", "mod", modulo);
    replace(L, "math", "random", draw_random);
    replace(L, "math", "randomseed", seed_random);
}
