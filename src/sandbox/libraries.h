/* The libraries that Redis adds to Lua, and bounded versions of Lua's own string and table. */
#ifndef SANDBOX_LIBRARIES_H
#define SANDBOX_LIBRARIES_H

#include <lua.h>

/*
 * Sets the globals cjson, cmsgpack, struct and bit, and replaces the functions that could run long
 * without calling sandbox_spend. The base, string and table libraries must be open and unsealed.
 */
void sandbox_open_libraries(lua_State *L);
/* Restores the settings of cjson, which are all that the libraries keep. It never raises. */
void sandbox_reset_libraries(lua_State *L);

#endif
