/* The table `redis`, through which a script reaches its host. */
#ifndef SANDBOX_REDIS_API_H
#define SANDBOX_REDIS_API_H

#include <lua.h>
#include <stdbool.h>

/* The table has different fields for each of these. */
enum redis_api_user {
    REDIS_API_SCRIPT = 1 << 0,
    REDIS_API_FUNCTION = 1 << 1,
    REDIS_API_LOADING = 1 << 2, /* the top level of a library */
};

void redis_api_push(lua_State *L, enum redis_api_user user);
/* Raises {err = "ERR <text>"} unless the condition holds. */
void redis_require(lua_State *L, bool holds, const char *text);
/* This error handler returns a table with `err`, and with `source` and `line` if they are known. */
int redis_api_describe_error(lua_State *L);

#endif
