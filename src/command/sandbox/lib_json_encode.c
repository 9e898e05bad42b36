/* cjson.encode. It reads tables raw, so no script runs and changes them meanwhile. */
#include <math.h>
#include <stdio.h>

#include "base/assert.h"
#include "command/sandbox/lib_json.h"

#define WORK_STRING_BYTE 3u
#define NUMBER_BYTES (sizeof "-1.2345678901234e-308")
#define DELETE 0x7f

struct json_encoder {
    lua_State *L;
    struct json_settings settings;
    int depth;
    struct lib_builder out;
};

static _Noreturn void refuse(struct json_encoder *e, int index, const char *why)
{
    lib_fail(e->L, "Cannot serialise %s: %s", luaL_typename(e->L, index), why);
}

static void add_text(struct json_encoder *e, const char *text)
{
    lib_builder_add(&e->out, bytes_of_text(text));
}

/* ---- strings and numbers --------------------------------------------------------------------- */

static bool needs_escape(uint8_t c)
{
    return c < ' ' || c == '"' || c == '\\' || c == '/' || c == DELETE;
}

static void add_escape(struct json_encoder *e, uint8_t c)
{
    static const char letters[DELETE + 1] = {
        ['"'] = '"',
        ['\\'] = '\\',
        ['/'] = '/',
        ['\b'] = 'b',
        ['\f'] = 'f',
        ['\n'] = 'n',
        ['\r'] = 'r',
        ['\t'] = 't',
    };
    static const uint8_t digits[] = "0123456789abcdef";
    if (letters[c] != '\0') {
        lib_builder_add_byte(&e->out, '\\');
        lib_builder_add_byte(&e->out, (uint8_t)letters[c]);
    } else {
        add_text(e, "\\u00");
        lib_builder_add_byte(&e->out, digits[c / 16]);
        lib_builder_add_byte(&e->out, digits[c % 16]);
    }
}

static void add_escaped(struct json_encoder *e, struct bytes text)
{
    size_t copied = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (needs_escape(text.data[i])) {
            lib_builder_add(&e->out, bytes_of(text.data + copied, i - copied));
            add_escape(e, text.data[i]);
            copied = i + 1;
        }
    }
    lib_builder_add(&e->out, bytes_from(text, copied));
}

/* Like add_number, this is kept out of the recursion, whose frames must stay small. */
__attribute__((noinline)) static void add_string(struct json_encoder *e, int index)
{
    struct bytes text = lib_check_bytes(e->L, index);
    lib_builder_grow(&e->out, text.size);
    lib_builder_add_byte(&e->out, '"');
    for (size_t at = 0; at < text.size; at += LIB_PIECE_BYTES) {
        size_t size = lib_piece(text.size - at);
        run_spend(WORK_STRING_BYTE * size);
        add_escaped(e, bytes_of(text.data + at, size));
    }
    lib_builder_add_byte(&e->out, '"');
}

__attribute__((noinline)) static void add_number(struct json_encoder *e, int index)
{
    lua_Number n = lua_tonumber(e->L, index);
    if (!isfinite(n) && e->settings.encode_invalid_numbers == JSON_OFF) {
        refuse(e, index, "must not be NaN or Inf");
    }
    if (!isfinite(n) && e->settings.encode_invalid_numbers == JSON_AS_NULL) {
        add_text(e, "null");
    } else if (isnan(n)) {
        add_text(e, "nan");
    } else {
        char text[NUMBER_BYTES];
        run_spend(LIB_WORK_NUMBER);
        int size = snprintf(text, sizeof text, "%.*g", e->settings.encode_number_precision, n);
        ensure(size > 0 && (size_t)size < sizeof text);
        add_text(e, text);
    }
}

/* ---- tables ---------------------------------------------------------------------------------- */

/* Returns the largest key of the table on top of the stack, or 0 if it is to be an object. */
static int array_length(struct json_encoder *e)
{
    lua_State *L = e->L;
    int64_t count = 0;
    int length = 0;
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1), count++) {
        lua_Number key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        run_spend(LIB_WORK_VALUE);
        /* A key beyond an int, such as a time in milliseconds, makes an object too. */
        if (key < 1 || key > INT32_MAX || key != (int)key) {
            lua_pop(L, 2);
            return 0;
        }
        length = key > length ? (int)key : length;
    }
    const struct json_settings *s = &e->settings;
    if (s->encode_sparse_ratio == 0 || length <= count * s->encode_sparse_ratio ||
        length <= s->encode_sparse_safe) {
        return length;
    }
    if (s->encode_sparse_convert == JSON_OFF) {
        refuse(e, -1, "excessively sparse array");
    }
    return 0;
}

/* The key is below its value on the stack. */
static void add_key(struct json_encoder *e)
{
    if (lua_type(e->L, -2) == LUA_TSTRING) {
        add_string(e, -2);
    } else if (lua_type(e->L, -2) == LUA_TNUMBER) {
        lib_builder_add_byte(&e->out, '"');
        add_number(e, -2);
        lib_builder_add_byte(&e->out, '"');
    } else {
        refuse(e, -2, "table key must be a number or string");
    }
    lib_builder_add_byte(&e->out, ':');
}

static void add_scalar(struct json_encoder *e)
{
    int type = lua_type(e->L, -1);
    if (type == LUA_TSTRING) {
        add_string(e, -1);
    } else if (type == LUA_TNUMBER) {
        add_number(e, -1);
    } else if (type == LUA_TBOOLEAN) {
        add_text(e, lua_toboolean(e->L, -1) ? "true" : "false");
    } else if (type == LUA_TNIL ||
               (type == LUA_TLIGHTUSERDATA && lua_touserdata(e->L, -1) == NULL)) {
        add_text(e, "null");
    } else {
        refuse(e, -1, "type not supported");
    }
}

/* Encodes the value on top of the stack, and pops it. */
/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most LIMIT_SCRIPT_JSON_LEVELS */
static void add_value(struct json_encoder *e)
{
    lua_State *L = e->L;
    run_spend(LIB_WORK_VALUE);
    if (!lua_istable(L, -1)) {
        add_scalar(e);
        lua_pop(L, 1);
        return;
    }
    if (!json_may_nest(L, ++e->depth, e->settings.encode_max_depth)) {
        lib_fail(L, "Cannot serialise, excessive nesting (%d)", e->depth);
    }
    int length = array_length(e);
    lib_builder_add_byte(&e->out, length > 0 ? '[' : '{');
    if (length > 0) {
        for (int i = 0; i < length; i++) {
            lua_rawgeti(L, -1, i + 1);
            add_value(e);
            lib_builder_add_byte(&e->out, ',');
        }
    } else {
        for (lua_pushnil(L); lua_next(L, -2) != 0;) {
            add_key(e);
            add_value(e);
            lib_builder_add_byte(&e->out, ',');
        }
    }
    /* The closing bracket takes the place of the last comma. */
    e->out.size -= e->out.data[e->out.size - 1] == ',';
    lib_builder_add_byte(&e->out, length > 0 ? ']' : '}');
    e->depth--;
    lua_pop(L, 1);
}

int json_encode(lua_State *L)
{
    struct json_encoder e;
    luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
    e.L = L;
    e.settings = *json_settings_of(L);
    e.depth = 0;
    lib_builder_init(&e.out, L);
    lua_pushvalue(L, 1);
    add_value(&e);
    lib_builder_push(&e.out);
    return 1;
}
