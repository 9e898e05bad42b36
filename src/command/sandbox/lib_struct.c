/* The library `struct`, with the sizes and the default byte order of x86-64 on every processor. */
#include <ctype.h>

#include "command/sandbox/lib_support.h"

#define ARG_FORMAT 1
#define ARG_DATA 2
#define INTEGER_BYTES_MAX 32
#define NATIVE_ALIGNMENT 8
#define WORK_DIGIT 5u

enum field_kind {
    FIELD_NONE, /* The option is a setting, a space, or unknown. */
    FIELD_SIGNED,
    FIELD_UNSIGNED,
    FIELD_FLOAT,
    FIELD_PADDING,
    FIELD_BYTES,
    FIELD_TERMINATED,
};

struct field {
    char letter;
    enum field_kind kind;
    size_t size; /* 0 for a string whose size is not in the format */
};

/* As in Redis, a format ends at its first zero byte. */
struct format {
    lua_State *L;
    const char *at;
    bool is_big_endian;
    size_t alignment;
};

/* ---- formats --------------------------------------------------------------------------------- */

static struct format check_format(lua_State *L)
{
    const char *text = (const char *)lib_check_bytes(L, ARG_FORMAT).data;
    return (struct format){.L = L, .at = text, .alignment = 1};
}

/* Each digit is checked, so that no size wraps around (CVE-2015-8080, CVE-2020-14147). */
static size_t take_size(struct format *f, size_t absent)
{
    size_t size = isdigit((uint8_t)*f->at) ? 0 : absent;
    for (; isdigit((uint8_t)*f->at); f->at++) {
        run_spend(WORK_DIGIT);
        size = size * 10 + (size_t)(*f->at - '0');
        if (size > INT32_MAX) {
            lib_fail(f->L, "integral size overflow");
        }
    }
    return size;
}

static struct field take_field(struct format *f)
{
    static const struct field fields[] = {
        {'b', FIELD_SIGNED, 1},
        {'B', FIELD_UNSIGNED, 1},
        {'h', FIELD_SIGNED, 2},
        {'H', FIELD_UNSIGNED, 2},
        {'i', FIELD_SIGNED, 4},
        {'I', FIELD_UNSIGNED, 4},
        {'l', FIELD_SIGNED, 8},
        {'L', FIELD_UNSIGNED, 8},
        {'T', FIELD_UNSIGNED, 8},
        {'f', FIELD_FLOAT, sizeof(float)},
        {'d', FIELD_FLOAT, sizeof(double)},
        {'x', FIELD_PADDING, 1},
        {'c', FIELD_BYTES, 1},
        {'s', FIELD_TERMINATED, 0},
    };
    struct field field = {*f->at++, FIELD_NONE, 0};
    run_spend(LIB_WORK_VALUE);
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        field = fields[i].letter == field.letter ? fields[i] : field;
    }
    if (field.letter == 'c' || field.letter == 'i' || field.letter == 'I') {
        field.size = take_size(f, field.size);
    }
    if (field.kind != FIELD_BYTES && field.size > INTEGER_BYTES_MAX) {
        lib_fail(f->L,
                 "integral size %d is larger than limit of %d",
                 (int)field.size,
                 INTEGER_BYTES_MAX);
    }
    return field;
}

static void apply_setting(struct format *f, char letter)
{
    if (letter == '<' || letter == '>') {
        f->is_big_endian = letter == '>';
    } else if (letter == '!') {
        f->alignment = take_size(f, NATIVE_ALIGNMENT);
        if (f->alignment == 0 || (f->alignment & (f->alignment - 1)) != 0) {
            lib_fail(f->L, "alignment %d is not a power of 2", (int)f->alignment);
        }
    } else if (letter != ' ') {
        luaL_argerror(f->L,
                      ARG_FORMAT,
                      lua_pushfstring(f->L, "invalid format option '%c'", letter));
    }
}

/* Returns the padding before a field. As in Redis, a mask is used even for a size such as 3. */
static size_t padding(const struct format *f, struct field field, size_t offset)
{
    if (field.size == 0 || field.kind == FIELD_BYTES) {
        return 0;
    }
    size_t unit = field.size < f->alignment ? field.size : f->alignment;
    return (unit - (offset & (unit - 1))) & (unit - 1);
}

static int struct_size(lua_State *L)
{
    struct format f = check_format(L);
    size_t size = 0;
    while (*f.at != '\0') {
        struct field field = take_field(&f);
        luaL_argcheck(L, field.letter != 's', ARG_FORMAT, "option 's' has no fixed size");
        luaL_argcheck(L,
                      field.letter != 'c' || field.size > 0,
                      ARG_FORMAT,
                      "option 'c0' has no fixed size");
        size += padding(&f, field, size) + field.size;
        /* Only this function ignores letters and digits that it does not know. */
        if (!isalnum((uint8_t)field.letter)) {
            apply_setting(&f, field.letter);
        }
    }
    lua_pushinteger(L, (lua_Integer)size);
    return 1;
}

/* ---- packing --------------------------------------------------------------------------------- */

static uint64_t number_to_bits(struct field field, lua_Number n)
{
    if (field.kind != FIELD_FLOAT) {
        return lib_to_u64(n);
    }
    if (field.size == sizeof(float)) {
        float narrow = (float)n;
        uint32_t bits;
        memcpy(&bits, &narrow, sizeof bits);
        return bits;
    }
    uint64_t bits;
    memcpy(&bits, &n, sizeof bits);
    return bits;
}

/* Bytes beyond the lowest eight are zero, also for a negative number. */
static void add_bits(struct lib_builder *b, const struct format *f, uint64_t bits, size_t size)
{
    uint8_t *to = lib_builder_extend(b, size);
    for (size_t i = 0; i < size; i++, bits >>= 8) {
        to[f->is_big_endian ? size - 1 - i : i] = (uint8_t)bits;
    }
}

static void add_string(struct lib_builder *b, struct field field, int arg)
{
    struct bytes text = lib_check_bytes(b->L, arg);
    /* Redis blames the argument behind the string. */
    luaL_argcheck(b->L, text.size >= field.size, arg + 1, "string too short");
    lib_builder_add(b, bytes_of(text.data, field.size > 0 ? field.size : text.size));
    if (field.kind == FIELD_TERMINATED) {
        lib_builder_add_byte(b, 0);
    }
}

static int struct_pack(lua_State *L)
{
    struct format f = check_format(L);
    struct lib_builder b;
    int arg = ARG_DATA;
    /* A missing argument must be this nil, and not the builder's slot. */
    lua_pushnil(L);
    lib_builder_init(&b, L);
    while (*f.at != '\0') {
        struct field field = take_field(&f);
        add_bits(&b, &f, 0, padding(&f, field, b.size));
        if (field.kind == FIELD_NONE) {
            apply_setting(&f, field.letter);
        } else if (field.kind == FIELD_PADDING) {
            lib_builder_add_byte(&b, 0);
        } else if (field.kind == FIELD_BYTES || field.kind == FIELD_TERMINATED) {
            add_string(&b, field, arg++);
        } else {
            add_bits(&b, &f, number_to_bits(field, luaL_checknumber(L, arg++)), field.size);
        }
    }
    lib_builder_push(&b);
    return 1;
}

/* ---- unpacking ------------------------------------------------------------------------------- */

static lua_Number bits_to_number(struct field field, uint64_t bits)
{
    if (field.kind == FIELD_UNSIGNED || field.size == 0) {
        return (lua_Number)bits;
    }
    if (field.kind == FIELD_SIGNED) {
        uint64_t sign = (uint64_t)1 << (8 * (field.size < 8 ? field.size : 8) - 1);
        return (lua_Number)(int64_t)((bits ^ sign) - sign);
    }
    if (field.size == sizeof(float)) {
        uint32_t low = (uint32_t)bits;
        float narrow;
        memcpy(&narrow, &low, sizeof narrow);
        return narrow;
    }
    double wide;
    memcpy(&wide, &bits, sizeof wide);
    return wide;
}

/* Bytes beyond the lowest eight are ignored. */
static uint64_t read_bits(const struct format *f, const uint8_t *from, size_t size)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < size; i++) {
        bits = bits << 8 | from[f->is_big_endian ? i : size - 1 - i];
    }
    return bits;
}

/* The script chooses both numbers, so their sum could wrap around (CVE-2018-11219). */
static void check_room(lua_State *L, struct bytes data, size_t offset, size_t size)
{
    luaL_argcheck(L,
                  offset <= data.size && size <= data.size - offset,
                  ARG_DATA,
                  "data string too short");
}

/* The size of "c0" is the result before it, which is then dropped. */
static size_t pop_size(lua_State *L, int result_count)
{
    if (result_count == 0 || !lua_isnumber(L, -1)) {
        lib_fail(L, "format 'c0' needs a previous size");
    }
    size_t size = lib_to_u64(luaL_checknumber(L, -1));
    lua_pop(L, 1);
    return size;
}

static int struct_unpack(lua_State *L)
{
    struct format f = check_format(L);
    struct bytes data = lib_check_bytes(L, ARG_DATA);
    size_t offset = (size_t)luaL_optinteger(L, 3, 1);
    int arg_count = lua_gettop(L);
    luaL_argcheck(L, offset-- != 0, 3, "offset must be 1 or greater");
    while (*f.at != '\0') {
        struct field field = take_field(&f);
        offset += padding(&f, field, offset);
        check_room(L, data, offset, field.size);
        luaL_checkstack(L, 2, "too many results");
        struct bytes rest = bytes_from(data, offset);
        if (field.kind == FIELD_NONE) {
            apply_setting(&f, field.letter);
        } else if (field.kind == FIELD_BYTES) {
            field.size = field.size > 0 ? field.size : pop_size(L, lua_gettop(L) - arg_count);
            check_room(L, data, offset, field.size);
            lib_push_bytes(L, bytes_of(rest.data, field.size));
        } else if (field.kind == FIELD_TERMINATED) {
            field.size = lib_find_byte(rest, 0) + 1;
            if (field.size > rest.size) {
                lib_fail(L, "unfinished string in data");
            }
            lib_push_bytes(L, bytes_of(rest.data, field.size - 1));
        } else if (field.kind != FIELD_PADDING) {
            lua_pushnumber(L, bits_to_number(field, read_bits(&f, rest.data, field.size)));
        }
        offset += field.size;
    }
    lua_pushinteger(L, (lua_Integer)(offset + 1));
    return lua_gettop(L) - arg_count;
}

void lib_struct_open(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"pack", struct_pack},
        {"unpack", struct_unpack},
        {"size", struct_size},
        {NULL, NULL},
    };
    luaL_register(L, NULL, functions);
}
