/* No metamethod runs here, so a table cannot change between being counted and being written. */
#include <lauxlib.h>

#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/sandbox/lib_support.h"
#include "command/sandbox/run.h"
#include "command/sandbox/values.h"
#include "command/sandbox/vm.h"

#define VALUE_WORK 40u
#define DOUBLE_WORK 500u
/* A growing buffer is copied without a pause. So a longer reply gets all its room at once. */
#define COPIED_BYTES_MAX ((size_t)8 * MIB)
#define LINE_BYTES_MAX (RESP_REPLY_LINE_BYTES_MAX - 1)

/* This leaves room for the arrays that a reply travels in. */
#define SHALLOW_LEVELS (RESP_REPLY_LEVELS_MAX - 4)
/* Lua limits the stack of each C function, so another call takes over after this many levels. */
#define CALL_LEVELS 256u

/* An aggregate that is being written. Its table is on the stack, and above it the last key. */
struct level {
    size_t count;
    size_t done;
    enum resp_type type;
    unsigned weight; /* of the levels around it */
};

/* Checks that the reply has room for this much, of which `reserve` may stay unused. */
static void need(size_t size, size_t reserve)
{
    const struct run *r = running;
    size_t written = r->reply->size - r->reply_start;
    if (written + size > LIMIT_REPLY_ELEMENTS_BYTES || size + reserve > buf_room(r->reply)) {
        run_exceed("ERR script's reply is larger than %u bytes", LIMIT_REPLY_ELEMENTS_BYTES);
    }
    if (written > COPIED_BYTES_MAX && r->reply->capacity - r->reply->size < size + reserve) {
        size_t rest = LIMIT_REPLY_ELEMENTS_BYTES - written + RESP_FRAME_BYTES_MAX;
        buf_reserve(r->reply, MIN(rest, buf_room(r->reply)));
    }
}

/* A client would take what follows a line end for its next reply (CVE-2025-67733). */
static void blank_line_ends(uint8_t *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        text[i] = text[i] == '\r' || text[i] == '\n' ? ' ' : text[i];
        run_spend(1);
    }
}

/* As in Redis, a line ends at a NUL. */
static void write_line(char type_byte, struct bytes text)
{
    struct buf *out = running->reply;
    size_t size = strnlen((const char *)text.data, LINE_BYTES_MAX);
    while (type_byte == '-' && size > 0 &&
           (text.data[size - 1] == '\r' || text.data[size - 1] == '\n')) {
        size--;
        run_spend(1);
    }
    need(size, RESP_FRAME_BYTES_MAX);
    buf_append(out, &type_byte, 1);
    buf_append(out, text.data, size);
    blank_line_ends(out->data + out->size - size, size);
    buf_append_text(out, "\r\n");
}

/* Writes a bulk string that begins with `skipped` unset bytes, and returns where those are. */
static uint8_t *write_bulk(struct bytes text, size_t skipped)
{
    struct buf *out = running->reply;
    size_t at = 0;
    need(skipped + text.size, RESP_FRAME_BYTES_MAX);
    resp_write_bulk_room(out, skipped + text.size, &at);
    run_copy(out->data + at + skipped, text.data, text.size);
    return out->data + at;
}

/* RESP3 allows only digits, so any other text becomes a bulk string. */
static void write_big_number(struct bytes text)
{
    const char *digits = (const char *)text.data + (text.data[0] == '-' || text.data[0] == '+');
    bool is_number = text.size <= LINE_BYTES_MAX && *digits != '\0' &&
                     digits + strspn(digits, "0123456789") == (const char *)text.data + text.size;
    if (is_number && running->input->resp == 3) {
        write_line('(', text);
    } else {
        blank_line_ends(write_bulk(text, 0), text.size);
    }
}

/* Writes the table on top if it has a format and a string. */
static bool write_verbatim(lua_State *L)
{
    bool is_valid = values_push_field(L, -1, "format") == LUA_TSTRING;
    is_valid &= values_push_field(L, -2, "string") == LUA_TSTRING;
    if (is_valid && running->input->resp == 2) {
        write_bulk(values_bytes(L, -1), 0);
    } else if (is_valid) {
        size_t start = running->reply->size;
        char prefix[] = {' ', ' ', ' ', ':'};
        const char *format = lua_tostring(L, -2);
        memcpy(prefix, format, strnlen(format, sizeof prefix - 1));
        memcpy(write_bulk(values_bytes(L, -1), sizeof prefix), prefix, sizeof prefix);
        running->reply->data[start] = '=';
    }
    lua_pop(L, 2);
    return is_valid;
}

/* Writes the table on top if one of its fields makes it a scalar. */
static bool write_marked_scalar(lua_State *L)
{
    int table = lua_gettop(L);
    bool is_written = true;
    if (values_push_field(L, table, "err") == LUA_TSTRING) {
        write_line('-', values_bytes(L, -1));
    } else if (values_push_field(L, table, "ok") == LUA_TSTRING) {
        write_line('+', values_bytes(L, -1));
    } else if (values_push_field(L, table, "double") == LUA_TNUMBER) {
        resp_write_double(running->reply, running->input->resp, lua_tonumber(L, -1));
        run_spend(DOUBLE_WORK);
    } else if (values_push_field(L, table, "big_number") == LUA_TSTRING) {
        write_big_number(values_bytes(L, -1));
    } else {
        is_written =
            values_push_field(L, table, "verbatim_string") == LUA_TTABLE && write_verbatim(L);
    }
    lua_settop(L, table);
    return is_written;
}

/* If the table on top has a table in this field, that one takes its place. */
static bool unwrap(lua_State *L, const char *name)
{
    bool has_table = values_push_field(L, -1, name) == LUA_TTABLE;
    lua_remove(L, has_table ? -2 : -1);
    return has_table;
}

static size_t count_keys(lua_State *L)
{
    size_t count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        count++;
    }
    return count;
}

/* An array ends at its first nil. */
static size_t count_elements(lua_State *L)
{
    for (int count = 0;; count++) {
        lua_rawgeti(L, -1, count + 1);
        bool is_end = lua_isnil(L, -1);
        lua_pop(L, 1);
        if (is_end) {
            return (size_t)count;
        }
    }
}

/* Writes the header for the table on top, and pushes the nil that precedes its first key. */
static struct level open_aggregate(lua_State *L)
{
    struct buf *out = running->reply;
    bool may_have_fields = vm_may_have_fields(L, -1);
    struct level level = {0};
    if (may_have_fields && unwrap(L, "map")) {
        level = (struct level){.type = RESP_TYPE_MAP, .count = 2 * count_keys(L)};
        resp_write_map(out, running->input->resp, level.count / 2);
    } else if (may_have_fields && unwrap(L, "set")) {
        level = (struct level){.type = RESP_TYPE_SET, .count = count_keys(L)};
        resp_write_set(out, running->input->resp, level.count);
    } else {
        level = (struct level){.type = RESP_TYPE_ARRAY, .count = count_elements(L)};
        resp_write_array(out, level.count);
    }
    /* Lua does not grow its stack for what is pushed (CVE-2021-32626). */
    luaL_checkstack(L, LUA_MINSTACK, "reply");
    lua_pushnil(L);
    return level;
}

static void push_next_of(lua_State *L, struct level *level)
{
    level->done++;
    if (level->type == RESP_TYPE_ARRAY) {
        lua_rawgeti(L, -2, (int)level->done);
    } else if (level->type == RESP_TYPE_SET || level->done % 2 == 1) {
        lua_next(L, -2);
        lua_pop(L, 1);
        lua_pushvalue(L, -1);
    } else {
        lua_pushvalue(L, -1);
        lua_rawget(L, -3);
    }
}

/* Writes the value on top, unless it is an aggregate. */
static bool write_scalar(lua_State *L)
{
    const struct run *r = running;
    int type = lua_type(L, -1);
    if (type == LUA_TTABLE) {
        return vm_may_have_fields(L, -1) && write_marked_scalar(L);
    }
    if (type == LUA_TSTRING) {
        write_bulk(values_bytes(L, -1), 0);
    } else if (type == LUA_TNUMBER) {
        resp_write_integer(r->reply, lib_to_i64(lua_tonumber(L, -1)));
    } else if (type == LUA_TBOOLEAN && r->call_resp == 3) {
        resp_write_bool(r->reply, r->input->resp, lua_toboolean(L, -1));
    } else if (type == LUA_TBOOLEAN && lua_toboolean(L, -1)) {
        resp_write_integer(r->reply, 1);
    } else {
        resp_write_null(r->reply, r->input->resp);
    }
    return true;
}

/* Returns what Redis has on its stack for the level, as it cuts a reply where that is full. */
static unsigned weight_of(const struct level *level)
{
    if (level->type == RESP_TYPE_ARRAY || running->input->is_shallow) {
        return 1;
    }
    return level->type == RESP_TYPE_MAP && level->done % 2 == 1 ? 4 : 3;
}

static int write_deeper(lua_State *L);

/* Pops and writes a value that lies inside levels of that weight. */
static void write_value(lua_State *L, unsigned weight)
{
    struct level levels[CALL_LEVELS];
    unsigned most = running->input->is_shallow ? SHALLOW_LEVELS : LIMIT_SCRIPT_REPLY_LEVELS;
    size_t depth = 0;
    for (;;) {
        run_spend(VALUE_WORK);
        need(0, RESP_FRAME_BYTES_MAX);
        if (weight >= most && (!running->input->is_shallow || lua_istable(L, -1))) {
            write_line('-', bytes_of_text("ERR reached lua stack limit"));
            lua_pop(L, 1);
        } else if (write_scalar(L)) {
            lua_pop(L, 1);
        } else if (depth < CALL_LEVELS) {
            levels[depth] = open_aggregate(L);
            levels[depth++].weight = weight;
        } else {
            lua_pushcfunction(L, write_deeper);
            lua_insert(L, -2);
            lua_pushinteger(L, weight);
            lua_call(L, 2, 0);
        }
        for (; depth > 0 && levels[depth - 1].done == levels[depth - 1].count; depth--) {
            lua_pop(L, 2);
        }
        if (depth == 0) {
            need(0, 0);
            return;
        }
        push_next_of(L, &levels[depth - 1]);
        weight = levels[depth - 1].weight + weight_of(&levels[depth - 1]);
    }
}

static int write_deeper(lua_State *L)
{
    unsigned weight = (unsigned)lua_tointeger(L, 2);
    lua_pop(L, 1);
    write_value(L, weight);
    return 0;
}

void values_write_reply(lua_State *L)
{
    write_value(L, 0);
}
