/* Runs the top level of a library, and notes the functions that it registers. */
#ifndef SANDBOX_FUNCTIONS_H
#define SANDBOX_FUNCTIONS_H

#include <lua.h>

#include "command/sandbox/sandbox.h"

/* This is redis.register_function. */
int functions_register(lua_State *L);

/* These take the compiled library from the top of the stack. */

/* Replaces it by the function that the run calls. Returns false if there is none of that name. */
bool functions_find(lua_State *L);
/* Calls fn for each function, in the order of registration. Returns false if there is none. */
bool functions_list(lua_State *L,
                    void (*fn)(void *ctx, const struct sandbox_function *f),
                    void *ctx);

#endif
