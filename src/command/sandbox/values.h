/* Converts between RESP and Lua values, by the rules of Redis. */
#ifndef SANDBOX_VALUES_H
#define SANDBOX_VALUES_H

#include <lua.h>

#include "base/bytes.h"

/* Returns the string at that index, converting a number in place. Other types give no bytes. */
static inline struct bytes values_bytes(lua_State *L, int index)
{
    size_t size = 0;
    const char *data = lua_tolstring(L, index, &size);
    return bytes_of(data, size);
}

/* Pushes a field of the table at that index without metamethods, and returns its type. */
static inline int values_push_field(lua_State *L, int index, const char *name)
{
    lua_pushstring(L, name);
    lua_rawget(L, index < 0 ? index - 1 : index);
    return lua_type(L, -1);
}

/* values_from_resp.c */

/* Pushes {err = text}. A text of one word gets the code ERR. */
void values_push_error(lua_State *L, struct bytes text);
/* Pushes the value for a command's reply. */
void values_push_reply(lua_State *L, struct bytes reply);

/* values_to_resp.c */

/* Pops a value and appends it to the run's reply. */
void values_write_reply(lua_State *L);

#endif
