/* The library `cjson`: lib_json.c keeps the settings, and two other files encode and decode. */
#ifndef SANDBOX_LIB_JSON_H
#define SANDBOX_LIB_JSON_H

#include "command/sandbox/lib_support.h"

/* A switch is off or on. Only encode_invalid_numbers has the third position. */
enum json_switch {
    JSON_OFF,
    JSON_ON,
    JSON_AS_NULL
};

/* Each has the name of the function that sets it. */
struct json_settings {
    int encode_sparse_convert;
    int encode_sparse_ratio;
    int encode_sparse_safe;
    int encode_max_depth;
    int encode_number_precision;
    int encode_invalid_numbers;
    int encode_keep_buffer; /* has no effect, because no buffer outlives a call */
    int decode_max_depth;
    int decode_invalid_numbers;
};

/* Each function of the library has the settings as its upvalue. */
static inline struct json_settings *json_settings_of(lua_State *L)
{
    return lua_touserdata(L, lua_upvalueindex(1));
}

/* Returns whether there is room for a table at that depth, with its key and its value. */
static inline bool json_may_nest(lua_State *L, int depth, int setting)
{
    return depth <= setting && depth <= (int)LIMIT_SCRIPT_JSON_LEVELS && lua_checkstack(L, 3);
}

int json_encode(lua_State *L);
int json_decode(lua_State *L);

#endif
