/*
 * What the libraries share. Any of these functions may raise a Lua error, so the libraries own no
 * memory except Lua's. Lua itself spends work for calls, tables, new strings and numerals (vm.h).
 */
#ifndef SANDBOX_LIB_SUPPORT_H
#define SANDBOX_LIB_SUPPORT_H

#include <lauxlib.h>
#include <lua.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "command/sandbox/run.h"

/* A loop over a string accounts for its work at least once per this many bytes. */
#define LIB_PIECE_BYTES (64u * KIB)
/* Handling one value, or one part of a format, costs this much. */
#define LIB_WORK_VALUE 20u
/* Converting between a number and its text costs this much. */
#define LIB_WORK_NUMBER 400u

/* Each of these adds its functions to the table on top of the stack. */
void lib_string_open(lua_State *L);
void lib_format_open(lua_State *L);
void lib_pattern_open(lua_State *L);
void lib_concat_open(lua_State *L);
void lib_json_open(lua_State *L);
void lib_msgpack_open(lua_State *L);
void lib_struct_open(lua_State *L);
/* Sets the global. */
void lib_bit_open(lua_State *L);
/* Restores the settings of cjson, which are all that the libraries keep. It never raises. */
void lib_json_reset(lua_State *L);

/* This is luaL_error, declared so that the compiler knows that it never returns. */
_Noreturn void lib_fail(lua_State *L, const char *format, ...);
struct bytes lib_check_bytes(lua_State *L, int arg);

/*
 * C leaves these conversions undefined for a number out of range. They give what Redis gives on
 * x86-64, on every processor.
 */
int64_t lib_to_i64(lua_Number n);
uint64_t lib_to_u64(lua_Number n);

static inline size_t lib_piece(size_t size)
{
    return size < LIB_PIECE_BYTES ? size : LIB_PIECE_BYTES;
}

void lib_push_bytes(lua_State *L, struct bytes bytes);
/* Returns the number of bytes before the first one that equals `byte`, or the size if none does. */
size_t lib_find_byte(struct bytes bytes, uint8_t byte);

/*
 * A builder collects a string. Unlike luaL_Buffer it copies in pieces, and needs the memory of its
 * result twice and not three times. A long string lives in the stack slot that the builder adds.
 */
struct lib_builder {
    lua_State *L;
    int slot;
    uint8_t *data;
    size_t size;
    size_t capacity;
    uint8_t first[KIB];
};

void lib_builder_init(struct lib_builder *b, lua_State *L);
/* Makes room for `size` more bytes. This needs one free stack slot. */
void lib_builder_grow(struct lib_builder *b, size_t size);
void lib_builder_add(struct lib_builder *b, struct bytes bytes);
/* Pushes the string, and empties the builder. */
void lib_builder_push(struct lib_builder *b);

/* Adds `size` bytes, and returns them to be filled in. The caller accounts for that. */
static inline uint8_t *lib_builder_extend(struct lib_builder *b, size_t size)
{
    if (b->capacity - b->size < size) {
        lib_builder_grow(b, size);
    }
    b->size += size;
    return b->data + b->size - size;
}

static inline void lib_builder_add_byte(struct lib_builder *b, uint8_t byte)
{
    *lib_builder_extend(b, 1) = byte;
}

#endif
