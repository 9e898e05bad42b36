#include "command/sandbox/lib_support.h"
#include "command/sandbox/libraries.h"

static void add_library(lua_State *L, const char *name, void (*fill)(lua_State *L))
{
    lua_newtable(L);
    fill(L);
    lua_setglobal(L, name);
}

static void change_library(lua_State *L, const char *name, void (*change)(lua_State *L))
{
    lua_getglobal(L, name);
    change(L);
    lua_pop(L, 1);
}

void sandbox_open_libraries(lua_State *L)
{
    change_library(L, "string", lib_string_open);
    change_library(L, "string", lib_format_open);
    change_library(L, "string", lib_pattern_open);
    change_library(L, "table", lib_concat_open);
    add_library(L, "cjson", lib_json_open);
    add_library(L, "cmsgpack", lib_msgpack_open);
    add_library(L, "struct", lib_struct_open);
    lib_bit_open(L);
}
