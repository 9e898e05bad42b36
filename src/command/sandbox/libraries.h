/* The libraries that Redis adds to Lua, and bounded versions of Lua's own string and table. */
#ifndef SANDBOX_LIBRARIES_H
#define SANDBOX_LIBRARIES_H

#include <lua.h>

/*
 * Sets the globals cjson, cmsgpack, struct and bit, and replaces the functions that could run long
 * without calling run_spend. The base, string and table libraries must be open and unsealed.
 */
void sandbox_open_libraries(lua_State *L);

#endif
