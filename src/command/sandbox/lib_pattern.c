/* The functions of `string` that take a pattern: find, match, gmatch and gsub. */
#include <ctype.h>

#include "command/sandbox/lib_matcher.h"

#define SPECIAL_BYTES "^$*+?.([%-"
#define WORK_PATTERN_BYTE 4u
#define ARG_SUBJECT 1
#define ARG_PATTERN 2
#define ARG_REPLACEMENT 3

static size_t match_end(const struct matcher *m)
{
    return matcher_offset(m, m->match) + m->match.size;
}

/* Returns whether the pattern began with an anchor. */
static bool take_anchor(struct bytes *pattern)
{
    if (pattern->data[0] != '^') {
        return false;
    }
    *pattern = bytes_of(pattern->data + 1, pattern->size - 1);
    return true;
}

/* ---- captures -------------------------------------------------------------------------------- */

static bool is_position(const struct matcher *m, uint32_t index)
{
    return (m->state.positions >> index & 1) != 0;
}

/* If the pattern has no captures, the whole match stands for the first. */
static struct bytes capture(const struct matcher *m, uint32_t index)
{
    if (index == 0 && m->state.count == 0) {
        return m->match;
    }
    if (index >= m->state.count) {
        lib_fail(m->L, "invalid capture index");
    }
    if ((m->state.open >> index & 1) != 0) {
        lib_fail(m->L, "unfinished capture");
    }
    return m->captures[index];
}

static void push_capture(const struct matcher *m, uint32_t index)
{
    struct bytes text = capture(m, index);
    if (is_position(m, index)) {
        lua_pushinteger(m->L, (lua_Integer)matcher_offset(m, text) + 1);
    } else {
        lib_push_bytes(m->L, text);
    }
}

static int push_captures(const struct matcher *m, uint32_t count_min)
{
    uint32_t count = m->state.count > count_min ? m->state.count : count_min;
    luaL_checkstack(m->L, (int)count, "too many captures");
    for (uint32_t i = 0; i < count; i++) {
        push_capture(m, i);
    }
    return (int)count;
}

/* ---- find and match -------------------------------------------------------------------------- */

/* A start counts from 1, or from the end if it is negative. Returns its offset in the subject. */
static size_t check_start(lua_State *L, int arg, struct bytes subject)
{
    lua_Integer size = (lua_Integer)subject.size;
    lua_Integer start = luaL_optinteger(L, arg, 1);
    lua_Integer offset = start < 0 ? size + start : start - 1;
    return offset < 0 ? 0 : (size_t)(offset < size ? offset : size);
}

/* As in Lua 5.1, special bytes behind a zero byte do not count. */
static bool is_plain(struct bytes pattern)
{
    for (size_t i = 0; pattern.data[i] != '\0'; i++) {
        if (i % LIB_PIECE_BYTES == 0) {
            run_spend(WORK_PATTERN_BYTE * lib_piece(pattern.size - i));
        }
        if (strchr(SPECIAL_BYTES, pattern.data[i]) != NULL) {
            return false;
        }
    }
    return true;
}

static bool search_arguments(lua_State *L, struct matcher *m, bool may_be_plain)
{
    struct bytes subject = lib_check_bytes(L, ARG_SUBJECT);
    struct bytes pattern = lib_check_bytes(L, ARG_PATTERN);
    size_t from = check_start(L, 3, subject);
    if (may_be_plain && (lua_toboolean(L, 4) || is_plain(pattern))) {
        matcher_init(m, L, subject, pattern);
        return matcher_search_plain(m, from, pattern);
    }
    bool is_anchored = take_anchor(&pattern);
    matcher_init(m, L, subject, pattern);
    return matcher_search(m, from, is_anchored);
}

static int string_find(lua_State *L)
{
    struct matcher m;
    if (!search_arguments(L, &m, true)) {
        lua_pushnil(L);
        return 1;
    }
    lua_pushinteger(L, (lua_Integer)matcher_offset(&m, m.match) + 1);
    lua_pushinteger(L, (lua_Integer)match_end(&m));
    return 2 + push_captures(&m, 0);
}

static int string_match(lua_State *L)
{
    struct matcher m;
    if (!search_arguments(L, &m, false)) {
        lua_pushnil(L);
        return 1;
    }
    return push_captures(&m, 1);
}

/* ---- gmatch ---------------------------------------------------------------------------------- */

/* The upvalues are the subject, the pattern, and the offset at which the next search begins. */
static int next_match(lua_State *L)
{
    struct matcher m;
    matcher_init(&m,
                 L,
                 lib_check_bytes(L, lua_upvalueindex(1)),
                 lib_check_bytes(L, lua_upvalueindex(2)));
    if (!matcher_search(&m, (size_t)lua_tointeger(L, lua_upvalueindex(3)), false)) {
        return 0;
    }
    lua_pushinteger(L, (lua_Integer)match_end(&m) + (m.match.size == 0));
    lua_replace(L, lua_upvalueindex(3));
    return push_captures(&m, 1);
}

static int string_gmatch(lua_State *L)
{
    (void)lib_check_bytes(L, ARG_SUBJECT);
    (void)lib_check_bytes(L, ARG_PATTERN);
    lua_settop(L, ARG_PATTERN);
    lua_pushinteger(L, 0);
    lua_pushcclosure(L, next_match, 3);
    return 1;
}

/* ---- gsub ------------------------------------------------------------------------------------ */

static void add_and_pop(struct lib_builder *b)
{
    lib_builder_add(b, lib_check_bytes(b->L, -1));
    lua_pop(b->L, 1);
}

/* Adds what a percent sign followed by `name` stands for. */
static void add_escape(struct lib_builder *b, const struct matcher *m, uint8_t name)
{
    uint32_t index = (uint32_t)name - '1';
    if (!isdigit(name)) {
        lib_builder_add_byte(b, name);
    } else if (name == '0') {
        lib_builder_add(b, m->match);
    } else if (is_position(m, index)) {
        push_capture(m, index);
        add_and_pop(b);
    } else {
        lib_builder_add(b, capture(m, index));
    }
}

/* As in Lua 5.1, a percent sign at the end escapes the zero byte behind the string. */
static void add_expanded(struct lib_builder *b, const struct matcher *m, struct bytes text)
{
    for (size_t at = 0; at < text.size; at += 2) {
        size_t size = lib_find_byte(bytes_from(text, at), '%');
        run_spend(LIB_WORK_VALUE);
        lib_builder_add(b, bytes_of(text.data + at, size));
        at += size;
        if (at < text.size) {
            add_escape(b, m, text.data[at + 1]);
        }
    }
}

static void add_replacement(struct lib_builder *b, const struct matcher *m)
{
    lua_State *L = b->L;
    run_spend(LIB_WORK_VALUE);
    if (lua_isstring(L, ARG_REPLACEMENT)) {
        add_expanded(b, m, lib_check_bytes(L, ARG_REPLACEMENT));
        return;
    }
    if (lua_istable(L, ARG_REPLACEMENT)) {
        push_capture(m, 0);
        lua_gettable(L, ARG_REPLACEMENT);
    } else {
        lua_pushvalue(L, ARG_REPLACEMENT);
        lua_call(L, push_captures(m, 1), 1);
    }
    if (!lua_toboolean(L, -1)) {
        lua_pop(L, 1);
        lib_builder_add(b, m->match);
    } else if (lua_isstring(L, -1)) {
        add_and_pop(b);
    } else {
        lib_fail(L, "invalid replacement value (a %s)", luaL_typename(L, -1));
    }
}

static int string_gsub(lua_State *L)
{
    struct bytes subject = lib_check_bytes(L, ARG_SUBJECT);
    struct bytes pattern = lib_check_bytes(L, ARG_PATTERN);
    int count_max = luaL_optint(L, 4, INT32_MAX);
    bool is_anchored = take_anchor(&pattern);
    if (!lua_isstring(L, ARG_REPLACEMENT) && !lua_istable(L, ARG_REPLACEMENT)) {
        luaL_argcheck(L,
                      lua_isfunction(L, ARG_REPLACEMENT),
                      ARG_REPLACEMENT,
                      "string/function/table expected");
    }
    if (is_anchored && count_max > 1) {
        count_max = 1;
    }
    struct matcher m;
    struct lib_builder b;
    matcher_init(&m, L, subject, pattern);
    lib_builder_init(&b, L);
    int count = 0;
    size_t copied = 0;
    for (size_t from = 0; count < count_max && matcher_search(&m, from, is_anchored); count++) {
        /* Most results are about as long as their subject, and growing by steps leaves garbage. */
        lib_builder_grow(&b, count == 0 ? subject.size : 0);
        lib_builder_add(&b, bytes_of(subject.data + copied, matcher_offset(&m, m.match) - copied));
        add_replacement(&b, &m);
        copied = match_end(&m);
        from = copied + (m.match.size == 0);
    }
    if (count == 0) {
        lua_pushvalue(L, ARG_SUBJECT);
    } else {
        lib_builder_add(&b, bytes_from(subject, copied));
        lib_builder_push(&b);
    }
    lua_pushinteger(L, count);
    return 2;
}

void lib_pattern_open(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"find", string_find},
        {"match", string_match},
        {"gmatch", string_gmatch},
        {"gsub", string_gsub},
        {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
    lua_getfield(L, -1, "gmatch");
    lua_setfield(L, -2, "gfind");
}
