/* These functions of Lua's base and math libraries differ from the stock ones. */
#ifndef SANDBOX_BUILTINS_H
#define SANDBOX_BUILTINS_H

#include <lua.h>

/* Puts them into the globals, where the stock libraries must be open. */
void builtins_replace(lua_State *L);

#endif
