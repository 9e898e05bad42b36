#include <lauxlib.h>

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "command/sandbox/lib_support.h"
#include "command/sandbox/run.h"
#include "command/sandbox/values.h"
#include "command/sandbox/vm.h"

#define VALUE_WORK 40u
#define VERBATIM_FORMAT_BYTES 3u

/* An aggregate that is being filled. Its table is on the stack, and above it a map's next key. */
struct level {
    enum resp_type type;
    int64_t count;
    int64_t done;
};

/* Replaces the value on top by a table that has it as its only field. */
static void wrap(lua_State *L, const char *name)
{
    lua_createtable(L, 0, 1);
    lua_insert(L, -2);
    lua_setfield(L, -2, name);
}

static bool is_line_end(uint8_t c)
{
    return c == '\r' || c == '\n';
}

void values_push_error(lua_State *L, struct bytes text)
{
    const uint8_t *space = memchr(text.data, ' ', text.size);
    const uint8_t *first = space != NULL ? space + 1 : text.data;
    const uint8_t *end = text.data + text.size;
    run_spend(text.size / 8);
    for (; first < end && is_line_end(*first); first++) {
        run_spend(1);
    }
    for (; first < end && is_line_end(end[-1]); end--) {
        run_spend(1);
    }
    lib_push_bytes(L,
                   space != NULL ? bytes_of(text.data, (size_t)(space + 1 - text.data))
                                 : bytes_of_text("ERR "));
    lib_push_bytes(L, bytes_of(first, (size_t)(end - first)));
    lua_concat(L, 2);
    wrap(L, "err");
}

static void push_verbatim(lua_State *L, struct bytes text)
{
    lib_push_bytes(L, text);
    wrap(L, "string");
    lib_push_bytes(L, bytes_of(text.data - VERBATIM_FORMAT_BYTES - 1, VERBATIM_FORMAT_BYTES));
    lua_setfield(L, -2, "format");
    wrap(L, "verbatim_string");
}

/* Pushes a scalar, or the empty table of an aggregate. Returns true for an aggregate. */
static bool push_value(lua_State *L, const struct resp_value *v)
{
    if (resp_value_is_null(v) && v->type != RESP_TYPE_NULL) {
        lua_pushboolean(L, false);
        return false;
    }
    switch (v->type) {
    case RESP_TYPE_NULL:
        lua_pushnil(L);
        break;
    case RESP_TYPE_BOOL:
        lua_pushboolean(L, v->integer != 0);
        break;
    case RESP_TYPE_INTEGER:
        lua_pushnumber(L, (double)v->integer);
        break;
    case RESP_TYPE_DOUBLE:
        lua_pushnumber(L, v->number);
        wrap(L, "double");
        break;
    case RESP_TYPE_BULK:
        lib_push_bytes(L, v->text);
        break;
    case RESP_TYPE_SIMPLE:
    case RESP_TYPE_BIG_NUMBER:
        lib_push_bytes(L, v->text);
        wrap(L, v->type == RESP_TYPE_SIMPLE ? "ok" : "big_number");
        break;
    case RESP_TYPE_VERBATIM:
        push_verbatim(L, v->text);
        break;
    case RESP_TYPE_ERROR:
    case RESP_TYPE_BULK_ERROR:
        values_push_error(L, v->text);
        lua_pushboolean(L, true);
        lua_setfield(L, -2, "ignore_error_stats_update");
        break;
    case RESP_TYPE_ARRAY:
    case RESP_TYPE_PUSH:
        lua_createtable(L, (int)v->count, 0);
        return true;
    case RESP_TYPE_MAP:
    case RESP_TYPE_SET:
        lua_newtable(L);
        return true;
    }
    return false;
}

/* Moves the value on top into its aggregate. */
static void add_to(lua_State *L, struct level *level)
{
    level->done++;
    if (level->type == RESP_TYPE_SET) {
        lua_pushboolean(L, true);
        lua_rawset(L, -3);
    } else if (level->type != RESP_TYPE_MAP) {
        lua_rawseti(L, -2, (int)level->done);
    } else if (level->done % 2 == 0) {
        lua_rawset(L, -3);
    }
}

void values_push_reply(lua_State *L, struct bytes reply)
{
    struct level levels[RESP_REPLY_LEVELS_MAX];
    size_t depth = 0;
    do {
        struct resp_value v = {0};
        enum status status = resp_value_read(&reply, &v);
        ensure(status == STATUS_OK);
        run_spend(VALUE_WORK);
        if (push_value(L, &v)) {
            ensure(depth < RESP_REPLY_LEVELS_MAX);
            levels[depth++] = (struct level){.type = v.type, .count = v.count};
            /* Lua does not grow its stack for what is pushed (CVE-2021-32626). */
            luaL_checkstack(L, LUA_MINSTACK, "reply");
        } else if (depth > 0) {
            add_to(L, &levels[depth - 1]);
        }
        while (depth > 0 && levels[depth - 1].done == levels[depth - 1].count) {
            enum resp_type type = levels[--depth].type;
            if (type == RESP_TYPE_MAP || type == RESP_TYPE_SET) {
                wrap(L, type == RESP_TYPE_MAP ? "map" : "set");
            }
            if (depth > 0) {
                add_to(L, &levels[depth - 1]);
            }
        }
    } while (depth > 0);
}
