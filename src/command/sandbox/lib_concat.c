/* table.concat. Lua's own joins long strings without a pause, and prints numbers for free. */
#include "command/sandbox/lib_support.h"

#define ARG_TABLE 1

/* Checks the elements and returns the size of the result, in which a number counts as one digit. */
static size_t measure_joined(lua_State *L, int first, int last, size_t separator_size)
{
    size_t size = 0;
    for (int64_t i = first; i <= last; i++) {
        run_spend(LIB_WORK_VALUE);
        lua_rawgeti(L, ARG_TABLE, (int)i);
        if (!lua_isstring(L, -1)) {
            lib_fail(L,
                     "invalid value (%s) at index %d in table for 'concat'",
                     luaL_typename(L, -1),
                     (int)i);
        }
        size += lua_type(L, -1) == LUA_TSTRING ? lua_objlen(L, -1) : 1;
        size += i < last ? separator_size : 0;
        lua_pop(L, 1);
    }
    return size;
}

static int table_concat(lua_State *L)
{
    struct bytes separator = lua_isnoneornil(L, 2) ? bytes_of_text("") : lib_check_bytes(L, 2);
    luaL_checktype(L, ARG_TABLE, LUA_TTABLE);
    int first = luaL_optint(L, 3, 1);
    int last = luaL_optint(L, 4, (lua_Integer)lua_objlen(L, ARG_TABLE));
    struct lib_builder b;
    lib_builder_init(&b, L);
    lib_builder_grow(&b, measure_joined(L, first, last, separator.size));
    for (int64_t i = first; i <= last; i++) {
        run_spend(LIB_WORK_VALUE);
        lua_rawgeti(L, ARG_TABLE, (int)i);
        lib_builder_add(&b, lib_check_bytes(L, -1));
        lua_pop(L, 1);
        if (i < last) {
            lib_builder_add(&b, separator);
        }
    }
    lib_builder_push(&b);
    return 1;
}

void lib_concat_open(lua_State *L)
{
    lua_pushcfunction(L, table_concat);
    lua_setfield(L, -2, "concat");
}
