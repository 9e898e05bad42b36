/* The library `cmsgpack`. As in Redis, it knows neither binary strings nor extension types. */
#include <float.h>
#include <math.h>

#include "command/sandbox/lib_support.h"

/* A table inside this many others is packed as nil, which also ends a cycle. */
#define NESTING_MAX 16
/* A table needs stack slots for a key, a value and the builder. */
#define SLOTS_PER_TABLE 3

/* Where a tag has several widths, the tags of the wider ones follow it. */
enum tag {
    TAG_SHORT_MAP = 0x80,
    TAG_SHORT_ARRAY = 0x90,
    TAG_SHORT_STRING = 0xa0,
    TAG_NIL = 0xc0,
    TAG_FALSE = 0xc2,
    TAG_TRUE = 0xc3,
    TAG_FLOAT = 0xca,
    TAG_DOUBLE = 0xcb,
    TAG_UNSIGNED_8 = 0xcc,
    TAG_SIGNED_8 = 0xd0,
    TAG_SIGNED_64 = 0xd3,
    TAG_STRING_8 = 0xd9,
    TAG_ARRAY_16 = 0xdc,
    TAG_MAP_16 = 0xde,
    TAG_SHORT_NEGATIVE = 0xe0,
};

/* ---- packing --------------------------------------------------------------------------------- */

static void add_tagged(struct lib_builder *b, unsigned tag, uint64_t value, unsigned size)
{
    uint8_t *to = lib_builder_extend(b, 1 + size);
    to[0] = (uint8_t)tag;
    for (unsigned i = size; i > 0; i--, value >>= 8) {
        to[i] = (uint8_t)value;
    }
}

/* Returns 0, 1, 2 or 3 for a value that needs 1, 2, 4 or 8 bytes. */
static unsigned width_of(uint64_t value)
{
    return value <= UINT8_MAX ? 0 : value <= UINT16_MAX ? 1 : value <= UINT32_MAX ? 2 : 3;
}

static void pack_integer(struct lib_builder *b, int64_t n)
{
    uint64_t bits = (uint64_t)n;
    if (n >= (int8_t)TAG_SHORT_NEGATIVE && n < TAG_SHORT_MAP) {
        lib_builder_add_byte(b, (uint8_t)bits);
        return;
    }
    /* A negative number needs one bit more than its complement. */
    unsigned width = width_of(n < 0 ? ~bits << 1 : bits);
    add_tagged(b, (n < 0 ? TAG_SIGNED_8 : TAG_UNSIGNED_8) + width, bits, 1u << width);
}

static void pack_number(struct lib_builder *b, lua_Number n)
{
    if ((lua_Number)lib_to_i64(n) == n) {
        pack_integer(b, lib_to_i64(n));
    } else if (isinf(n) || (fabs(n) <= FLT_MAX && (float)n == n)) {
        float narrow = (float)n;
        uint32_t bits;
        memcpy(&bits, &narrow, sizeof bits);
        add_tagged(b, TAG_FLOAT, bits, sizeof bits);
    } else {
        uint64_t bits;
        memcpy(&bits, &n, sizeof bits);
        add_tagged(b, TAG_DOUBLE, bits, sizeof bits);
    }
}

static void pack_string(struct lib_builder *b, struct bytes text)
{
    unsigned width = width_of(text.size);
    if (text.size < TAG_NIL - TAG_SHORT_STRING) {
        add_tagged(b, TAG_SHORT_STRING + (unsigned)text.size, 0, 0);
    } else {
        add_tagged(b, TAG_STRING_8 + width, text.size, 1u << width);
    }
    lib_builder_add(b, text);
}

static void pack_count(struct lib_builder *b, bool is_array, unsigned count)
{
    unsigned is_wide = count > UINT16_MAX;
    if (count < TAG_SHORT_ARRAY - TAG_SHORT_MAP) {
        add_tagged(b, (is_array ? TAG_SHORT_ARRAY : TAG_SHORT_MAP) + count, 0, 0);
    } else {
        add_tagged(b, (is_array ? TAG_ARRAY_16 : TAG_MAP_16) + is_wide, count, 2u << is_wide);
    }
}

/* Counts the keys of the table on top of the stack. It is an array if they are 1 to that count. */
static int count_keys(lua_State *L, bool *out_is_array)
{
    int count = 0;
    lua_Number largest = 0;
    bool has_only_indexes = true;
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1), count++) {
        lua_Number key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        run_spend(LIB_WORK_VALUE);
        has_only_indexes = has_only_indexes && key >= 1 && key == (lua_Number)lib_to_i64(key);
        largest = key > largest ? key : largest;
    }
    *out_is_array = has_only_indexes && largest == count;
    return count;
}

/* Packs the value on top of the stack, and pops it. No script runs and changes a table meanwhile.
 */
/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most NESTING_MAX */
static void pack_value(struct lib_builder *b, int depth)
{
    lua_State *L = b->L;
    int type = lua_type(L, -1);
    run_spend(LIB_WORK_VALUE);
    if (type == LUA_TSTRING) {
        pack_string(b, lib_check_bytes(L, -1));
    } else if (type == LUA_TNUMBER) {
        pack_number(b, lua_tonumber(L, -1));
    } else if (type == LUA_TBOOLEAN) {
        lib_builder_add_byte(b, lua_toboolean(L, -1) ? TAG_TRUE : TAG_FALSE);
    } else if (type != LUA_TTABLE || depth == NESTING_MAX) {
        lib_builder_add_byte(b, TAG_NIL);
    } else {
        bool is_array;
        luaL_checkstack(L, SLOTS_PER_TABLE, "in function cmsgpack.pack");
        int count = count_keys(L, &is_array);
        pack_count(b, is_array, (unsigned)count);
        if (is_array) {
            for (int i = 1; i <= count; i++) {
                lua_rawgeti(L, -1, i);
                pack_value(b, depth + 1);
            }
        } else {
            for (lua_pushnil(L); lua_next(L, -2) != 0;) {
                lua_pushvalue(L, -2);
                pack_value(b, depth + 1);
                pack_value(b, depth + 1);
            }
        }
    }
    lua_pop(L, 1);
}

static int msgpack_pack(lua_State *L)
{
    int count = lua_gettop(L);
    struct lib_builder b;
    luaL_argcheck(L, count > 0, 0, "MessagePack pack needs input.");
    luaL_argcheck(L, lua_checkstack(L, count), 0, "Too many arguments for MessagePack pack.");
    lib_builder_init(&b, L);
    for (int arg = 1; arg <= count; arg++) {
        lua_pushvalue(L, arg);
        pack_value(&b, 0);
    }
    lib_builder_push(&b);
    return 1;
}

/* ---- unpacking ------------------------------------------------------------------------------- */

struct reader {
    lua_State *L;
    struct bytes rest;
};

static struct bytes take_bytes(struct reader *r, size_t size)
{
    if (size > r->rest.size) {
        lib_fail(r->L, "Missing bytes in input.");
    }
    struct bytes taken = bytes_of(r->rest.data, size);
    r->rest = bytes_of(r->rest.data + size, r->rest.size - size);
    return taken;
}

static uint64_t take_unsigned(struct reader *r, unsigned size)
{
    struct bytes bytes = take_bytes(r, size);
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++) {
        value = value << 8 | bytes.data[i];
    }
    return value;
}

static lua_Number take_number(struct reader *r, unsigned tag)
{
    if (tag == TAG_FLOAT) {
        uint32_t bits = (uint32_t)take_unsigned(r, sizeof bits);
        float narrow;
        memcpy(&narrow, &bits, sizeof narrow);
        return narrow;
    }
    if (tag == TAG_DOUBLE) {
        uint64_t bits = take_unsigned(r, sizeof bits);
        double wide;
        memcpy(&wide, &bits, sizeof wide);
        return wide;
    }
    unsigned size = 1u << (tag - TAG_UNSIGNED_8) % 4;
    uint64_t sign = tag >= TAG_SIGNED_8 ? (uint64_t)1 << (8 * size - 1) : 0;
    /* As in Redis, an unsigned number from 2^63 on comes out negative. */
    return (lua_Number)(int64_t)((take_unsigned(r, size) ^ sign) - sign);
}

/* This is kept out of the recursion, whose frames must stay small. */
__attribute__((noinline)) static void unpack_scalar(struct reader *r, unsigned tag)
{
    if (tag < TAG_SHORT_MAP || tag >= TAG_SHORT_NEGATIVE) {
        lua_pushinteger(r->L, (int8_t)tag);
    } else if (tag >= TAG_SHORT_STRING && tag < TAG_NIL) {
        lib_push_bytes(r->L, take_bytes(r, tag - TAG_SHORT_STRING));
    } else if (tag >= TAG_STRING_8 && tag < TAG_ARRAY_16) {
        lib_push_bytes(r->L, take_bytes(r, take_unsigned(r, 1u << (tag - TAG_STRING_8))));
    } else if (tag >= TAG_FLOAT && tag <= TAG_SIGNED_64) {
        lua_pushnumber(r->L, take_number(r, tag));
    } else if (tag == TAG_FALSE || tag == TAG_TRUE) {
        lua_pushboolean(r->L, tag == TAG_TRUE);
    } else if (tag == TAG_NIL) {
        lua_pushnil(r->L);
    } else {
        lib_fail(r->L, "Bad data format in input.");
    }
}

/* A table grows with the elements that are really there, whatever count its header claims. */
/* NOLINTNEXTLINE(misc-no-recursion): each level takes one of the LUAI_MAXCSTACK slots of a call */
static void unpack_value(struct reader *r)
{
    lua_State *L = r->L;
    unsigned tag = (unsigned)take_unsigned(r, 1);
    run_spend(LIB_WORK_VALUE);
    /* Lua does not grow its stack for what is pushed (CVE-2018-11218). */
    luaL_checkstack(L,
                    1,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    bool is_short = tag >= TAG_SHORT_MAP && tag < TAG_SHORT_STRING;
    if (!is_short && (tag < TAG_ARRAY_16 || tag >= TAG_SHORT_NEGATIVE)) {
        unpack_scalar(r, tag);
        return;
    }
    bool is_array = is_short ? tag >= TAG_SHORT_ARRAY : tag < TAG_MAP_16;
    uint64_t count = is_short ? tag % 16 : take_unsigned(r, 2u << tag % 2);
    lua_newtable(L);
    if (is_array) {
        luaL_checkstack(L, 1, "in function mp_decode_to_lua_array");
    }
    for (uint64_t i = 1; i <= count; i++) {
        if (is_array) {
            lua_pushnumber(L, (lua_Number)i);
        } else {
            unpack_value(r);
        }
        unpack_value(r);
        lua_rawset(L, -3);
    }
}

/*
 * Returns up to `limit` values from `offset` on, behind the offset of the rest, or -1 if there is
 * none. If both are 0, it returns all values and no offset.
 */
static int unpack_values(lua_State *L, int limit, int offset)
{
    struct bytes input = lib_check_bytes(L, 1);
    bool is_whole = limit == 0 && offset == 0;
    if (offset < 0 || limit < 0) {
        /* Redis names the size of the input as the limit. */
        lib_fail(L,
                 "Invalid request to unpack with offset of %d and limit of %d.",
                 offset,
                 (int)input.size);
    }
    if ((size_t)offset > input.size) {
        lib_fail(L, "Start offset %d greater than input length %d.", offset, (int)input.size);
    }
    struct reader r = {L, bytes_of(input.data + offset, input.size - (size_t)offset)};
    int count = 0;
    lua_settop(L, 1);
    for (; r.rest.size > 0 && (is_whole || count < limit); count++) {
        unpack_value(&r);
    }
    if (is_whole) {
        return count;
    }
    luaL_checkstack(L, 1, "in function mp_unpack_full");
    lua_pushinteger(L, r.rest.size > 0 ? r.rest.data - input.data : -1);
    lua_insert(L, -count - 1);
    return count + 1;
}

static int msgpack_unpack(lua_State *L)
{
    return unpack_values(L, 0, 0);
}

static int msgpack_unpack_one(lua_State *L)
{
    return unpack_values(L, 1, luaL_optint(L, 2, 0));
}

static int msgpack_unpack_limit(lua_State *L)
{
    int limit = luaL_checkint(L, 2);
    return unpack_values(L, limit, luaL_optint(L, 3, 0));
}

void lib_msgpack_open(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"pack", msgpack_pack},
        {"unpack", msgpack_unpack},
        {"unpack_one", msgpack_unpack_one},
        {"unpack_limit", msgpack_unpack_limit},
        {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
    lua_pushliteral(L, "cmsgpack");
    lua_setfield(L, -2, "_NAME");
    lua_pushliteral(L, "lua-cmsgpack 0.4.0");
    lua_setfield(L, -2, "_VERSION");
}
