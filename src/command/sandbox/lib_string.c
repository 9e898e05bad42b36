/* string.upper, lower, reverse and rep. Lua's own lack the memory for the largest value. */
#include "command/sandbox/lib_support.h"

#define WORK_MAPPED_BYTE 2u
#define CASE_BIT 0x20u

/* Fills `to` with the `size` bytes of the result that begin at offset `at`. */
typedef void map_fn(uint8_t *to, struct bytes from, size_t at, size_t size);

static int push_mapped(lua_State *L, map_fn *map)
{
    struct bytes from = lib_check_bytes(L, 1);
    struct lib_builder b;
    lib_builder_init(&b, L);
    uint8_t *to = lib_builder_extend(&b, from.size);
    for (size_t at = 0; at < from.size; at += LIB_PIECE_BYTES) {
        size_t size = lib_piece(from.size - at);
        run_spend(WORK_MAPPED_BYTE * size);
        map(to + at, from, at, size);
    }
    lib_builder_push(&b);
    return 1;
}

static void map_upper(uint8_t *to, struct bytes from, size_t at, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        uint8_t c = from.data[at + i];
        to[i] = c >= 'a' && c <= 'z' ? (uint8_t)(c ^ CASE_BIT) : c;
    }
}

static void map_lower(uint8_t *to, struct bytes from, size_t at, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        uint8_t c = from.data[at + i];
        to[i] = c >= 'A' && c <= 'Z' ? (uint8_t)(c ^ CASE_BIT) : c;
    }
}

static void map_reverse(uint8_t *to, struct bytes from, size_t at, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        to[i] = from.data[from.size - 1 - at - i];
    }
}

static int string_upper(lua_State *L)
{
    return push_mapped(L, map_upper);
}

static int string_lower(lua_State *L)
{
    return push_mapped(L, map_lower);
}

static int string_reverse(lua_State *L)
{
    return push_mapped(L, map_reverse);
}

/* The result doubles by copying itself, so that a short text is not copied byte by byte. */
static int string_rep(lua_State *L)
{
    struct bytes text = lib_check_bytes(L, 1);
    int count = luaL_checkint(L, 2);
    size_t total = count > 0 ? text.size * (size_t)count : 0;
    struct lib_builder b;
    lib_builder_init(&b, L);
    lib_builder_grow(&b, total);
    if (total > 0) {
        lib_builder_add(&b, text);
    }
    while (b.size < total) {
        lib_builder_add(&b, bytes_of(b.data, b.size < total - b.size ? b.size : total - b.size));
    }
    lib_builder_push(&b);
    return 1;
}

void lib_string_open(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"upper", string_upper},
        {"lower", string_lower},
        {"reverse", string_reverse},
        {"rep", string_rep},
        {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
}
