#include "command/sandbox/lib_support.h"

#include <stdarg.h>

#include "base/assert.h"
#include "command/sandbox/vm.h"

/* A larger builder grows more slowly, so that the largest value fits in with its source. */
#define DOUBLED_BYTES_MAX (16u * MIB)
#define SEARCHED_BYTES_PER_WORK 8u
#define TWO_TO_THE_63 0x1p63

/* ---- errors and arguments -------------------------------------------------------------------- */

void lib_fail(lua_State *L, const char *format, ...)
{
    va_list args;
    luaL_where(L, 1);
    va_start(args, format);
    lua_pushvfstring(L, format, args);
    va_end(args);
    lua_concat(L, 2);
    lua_error(L);
    unreachable("lua_error returned");
}

struct bytes lib_check_bytes(lua_State *L, int arg)
{
    size_t size;
    if (lua_type(L, arg) == LUA_TNUMBER) {
        run_spend(LIB_WORK_NUMBER);
    }
    const char *text = luaL_checklstring(L, arg, &size);
    return bytes_of(text, size);
}

int64_t lib_to_i64(lua_Number n)
{
    return n >= -TWO_TO_THE_63 && n < TWO_TO_THE_63 ? (int64_t)n : INT64_MIN;
}

uint64_t lib_to_u64(lua_Number n)
{
    if (n >= TWO_TO_THE_63) {
        return n < 2 * TWO_TO_THE_63 ? (uint64_t)n : 0;
    }
    return (uint64_t)lib_to_i64(n);
}

/* Lua's libraries get all their integer arguments from here. */
lua_Integer lib_to_integer(lua_State *L, int index) REPLACES(lua_tointeger);
lua_Integer lib_to_integer(lua_State *L, int index)
{
    return lib_to_i64(lua_tonumber(L, index));
}

/* ---- strings --------------------------------------------------------------------------------- */

void lib_push_bytes(lua_State *L, struct bytes bytes)
{
    vm_make_room(L, bytes.size);
    lua_pushlstring(L, (const char *)bytes.data, bytes.size);
}

size_t lib_find_byte(struct bytes bytes, uint8_t byte)
{
    for (size_t at = 0; at < bytes.size; at += LIB_PIECE_BYTES) {
        size_t size = lib_piece(bytes.size - at);
        const uint8_t *found = memchr(bytes.data + at, byte, size);
        size_t passed = found != NULL ? (size_t)(found - (bytes.data + at)) : size;
        run_spend(passed / SEARCHED_BYTES_PER_WORK);
        if (found != NULL) {
            return at + passed;
        }
    }
    return bytes.size;
}

/* ---- the builder ----------------------------------------------------------------------------- */

static void copy(uint8_t *to, struct bytes from)
{
    for (size_t at = 0; at < from.size; at += LIB_PIECE_BYTES) {
        size_t size = lib_piece(from.size - at);
        run_spend(size);
        memcpy(to + at, from.data + at, size);
    }
}

void lib_builder_init(struct lib_builder *b, lua_State *L)
{
    lua_pushnil(L);
    b->L = L;
    b->slot = lua_gettop(L);
    b->data = b->first;
    b->size = 0;
    b->capacity = sizeof b->first;
}

/* The buffer is in Lua's heap, whose limit keeps its size from overflowing (CVE-2022-24834). */
void lib_builder_grow(struct lib_builder *b, size_t size)
{
    if (size <= b->capacity - b->size) {
        return;
    }
    /* The spare bytes keep a quote or a header behind a long string from causing a copy. */
    size_t needed = b->size + size + sizeof b->first;
    size_t grown = b->capacity + (b->capacity < DOUBLED_BYTES_MAX ? b->capacity : b->capacity / 4);
    size_t capacity = needed > grown ? needed : grown;
    vm_make_room(b->L, capacity);
    uint8_t *data = lua_newuserdata(b->L, capacity);
    copy(data, bytes_of(b->data, b->size));
    lua_replace(b->L, b->slot);
    b->data = data;
    b->capacity = capacity;
}

void lib_builder_add(struct lib_builder *b, struct bytes bytes)
{
    copy(lib_builder_extend(b, bytes.size), bytes);
}

void lib_builder_push(struct lib_builder *b)
{
    lib_push_bytes(b->L, bytes_of(b->data, b->size));
    b->size = 0;
    if (b->capacity > LIB_PIECE_BYTES) {
        /* The next operation may need this memory, and Lua collects only after allocating. */
        lua_pushnil(b->L);
        lua_replace(b->L, b->slot);
        vm_make_room(b->L, b->capacity);
        b->data = b->first;
        b->capacity = sizeof b->first;
    }
}
