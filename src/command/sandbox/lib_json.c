#include "command/sandbox/lib_json.h"

#define PRECISION_MAX 14

/*
 * The registry has the settings of the global library under this key. With the address of a
 * variable as the key, the work of a lookup would differ between builds, and so would the pauses.
 */
#define REGISTRY_KEY "cjson"

static const struct json_settings defaults = {
    .encode_sparse_convert = JSON_OFF,
    .encode_sparse_ratio = 2,
    .encode_sparse_safe = 10,
    .encode_max_depth = 1000,
    .encode_number_precision = PRECISION_MAX,
    .encode_invalid_numbers = JSON_OFF,
    .encode_keep_buffer = JSON_ON,
    .decode_max_depth = 1000,
    .decode_invalid_numbers = JSON_ON,
};

static const char *const two_positions[] = {"off", "on", NULL};
static const char *const three_positions[] = {"off", "on", "null", NULL};

/* ---- settings: each function sets those that it is given, and returns all of its own ----------
 */

static struct json_settings *begin_setting(lua_State *L, int arg_count)
{
    luaL_argcheck(L, lua_gettop(L) <= arg_count, arg_count + 1, "found too many arguments");
    lua_settop(L, arg_count);
    return json_settings_of(L);
}

static int set_integer(lua_State *L, int arg, int *setting, int min, int max)
{
    if (!lua_isnil(L, arg)) {
        int value = luaL_checkint(L, arg);
        if (value < min || value > max) {
            /* Redis blames the first argument, whichever is wrong. */
            luaL_argerror(L, 1, lua_pushfstring(L, "expected integer between %d and %d", min, max));
        }
        *setting = value;
    }
    lua_pushinteger(L, *setting);
    return 1;
}

static int set_switch(lua_State *L, int *setting, const char *const positions[])
{
    if (lua_isboolean(L, 1)) {
        *setting = lua_toboolean(L, 1) ? JSON_ON : JSON_OFF;
    } else if (!lua_isnil(L, 1)) {
        *setting = luaL_checkoption(L, 1, NULL, positions);
    }
    if (*setting == JSON_AS_NULL) {
        lua_pushliteral(L, "null");
    } else {
        lua_pushboolean(L, *setting == JSON_ON);
    }
    return 1;
}

static int encode_sparse_array(lua_State *L)
{
    struct json_settings *s = begin_setting(L, 3);
    (void)set_switch(L, &s->encode_sparse_convert, two_positions);
    (void)set_integer(L, 2, &s->encode_sparse_ratio, 0, INT32_MAX);
    (void)set_integer(L, 3, &s->encode_sparse_safe, 0, INT32_MAX);
    return 3;
}

static int encode_max_depth(lua_State *L)
{
    return set_integer(L, 1, &begin_setting(L, 1)->encode_max_depth, 1, INT32_MAX);
}

static int decode_max_depth(lua_State *L)
{
    return set_integer(L, 1, &begin_setting(L, 1)->decode_max_depth, 1, INT32_MAX);
}

static int encode_number_precision(lua_State *L)
{
    return set_integer(L, 1, &begin_setting(L, 1)->encode_number_precision, 1, PRECISION_MAX);
}

static int encode_keep_buffer(lua_State *L)
{
    return set_switch(L, &begin_setting(L, 1)->encode_keep_buffer, two_positions);
}

static int encode_invalid_numbers(lua_State *L)
{
    return set_switch(L, &begin_setting(L, 1)->encode_invalid_numbers, three_positions);
}

static int decode_invalid_numbers(lua_State *L)
{
    return set_switch(L, &begin_setting(L, 1)->decode_invalid_numbers, two_positions);
}

/* ---- the library ----------------------------------------------------------------------------- */

static int new_library(lua_State *L);

/* Fills the table on top of the stack, and pushes the new settings of its functions. */
static void fill_library(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"encode", json_encode},
        {"decode", json_decode},
        {"encode_sparse_array", encode_sparse_array},
        {"encode_max_depth", encode_max_depth},
        {"decode_max_depth", decode_max_depth},
        {"encode_number_precision", encode_number_precision},
        {"encode_keep_buffer", encode_keep_buffer},
        {"encode_invalid_numbers", encode_invalid_numbers},
        {"decode_invalid_numbers", decode_invalid_numbers},
        {"new", new_library},
    };
    lua_pushlightuserdata(L, NULL);
    lua_setfield(L, -2, "null");
    lua_pushliteral(L, "cjson");
    lua_setfield(L, -2, "_NAME");
    lua_pushliteral(L, "2.1.0");
    lua_setfield(L, -2, "_VERSION");
    *(struct json_settings *)lua_newuserdata(L, sizeof defaults) = defaults;
    for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++) {
        lua_pushvalue(L, -1);
        lua_pushcclosure(L, functions[i].func, 1);
        lua_setfield(L, -3, functions[i].name);
    }
}

/* Such a copy belongs to the run that made it, so its settings need no reset. */
static int new_library(lua_State *L)
{
    lua_newtable(L);
    fill_library(L);
    lua_pop(L, 1);
    return 1;
}

void lib_json_open(lua_State *L)
{
    fill_library(L);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_KEY);
}

void lib_json_reset(lua_State *L)
{
    lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_KEY);
    *(struct json_settings *)lua_touserdata(L, -1) = defaults;
    lua_pop(L, 1);
}
