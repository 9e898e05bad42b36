/* The library `bit` is Lua BitOp, with one guard, against CVE-2024-31449. */
#include "command/sandbox/lib_support.h"

/* BitOp has no header, except on Debian. */
int luaopen_bit(lua_State *L);

#define HEX_DIGITS_MAX 8

/*
 * BitOp negates a negative number of digits, and writes outside its buffer if that is INT32_MIN.
 * Many numbers wrap around to that one, so BitOp's own tobit, the second upvalue, decides.
 */
static int guard_tohex(lua_State *L)
{
    if (lua_isnumber(L, 2)) {
        lua_pushvalue(L, lua_upvalueindex(2));
        lua_pushvalue(L, 2);
        lua_call(L, 1, 1);
        if (lua_tonumber(L, -1) < -HEX_DIGITS_MAX) {
            lua_pushinteger(L, -HEX_DIGITS_MAX);
            lua_replace(L, 2);
        }
        lua_pop(L, 1);
    }
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

void lib_bit_open(lua_State *L)
{
    lua_pushcfunction(L, luaopen_bit);
    lua_call(L, 0, 1);
    lua_getfield(L, -1, "tohex");
    lua_getfield(L, -2, "tobit");
    lua_pushcclosure(L, guard_tohex, 2);
    lua_setfield(L, -2, "tohex");
    lua_pop(L, 1);
}
