/* string.format. Lua's own joins long strings without a pause, and prints numbers for free. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "command/sandbox/lib_support.h"

#define FLAGS "-+ #0"
/* A width or a precision has at most this many digits, so it is below WIDTH_END. */
#define WIDTH_DIGITS 2u
#define WIDTH_END 100u
/* This holds the longest item, which is -1e308 with 99 decimals. */
#define ITEM_BYTES 512u
#define WORK_ITEM_BYTE 20u
#define WORK_QUOTED_BYTE 4u

/* A conversion is what printf is given for one argument. */
struct conversion {
    char text[sizeof "%" FLAGS "99.99lld"];
    size_t size;
    bool has_precision;
    char letter;
};

static const char *skip_width(const char *at)
{
    for (unsigned i = 0; i < WIDTH_DIGITS && isdigit((uint8_t)*at); i++) {
        at++;
    }
    return at;
}

/* Reads the conversion whose percent sign is at `start`, and returns its size in the format. */
static size_t read_conversion(lua_State *L, const char *start, struct conversion *out)
{
    const char *at = start + 1;
    while (*at != '\0' && strchr(FLAGS, *at) != NULL) {
        if ((size_t)(at++ - start) > strlen(FLAGS)) {
            lib_fail(L, "invalid format (repeated flags)");
        }
    }
    at = skip_width(at);
    *out = (struct conversion){.has_precision = *at == '.'};
    if (out->has_precision) {
        at = skip_width(at + 1);
    }
    if (isdigit((uint8_t)*at)) {
        lib_fail(L, "invalid format (width or precision too long)");
    }
    out->size = (size_t)(at - start);
    out->letter = *at;
    memcpy(out->text, start, out->size);
    return out->size + 1;
}

/* Prints the argument after `modifier`, which tells printf its size. A zero byte ends the item. */
static void add_item(struct lib_builder *b, struct conversion *c, const char *modifier, ...)
{
    char item[ITEM_BYTES];
    va_list args;
    memcpy(c->text + c->size, modifier, strlen(modifier));
    c->text[c->size + strlen(modifier)] = c->letter;
    va_start(args, modifier);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    int size = vsnprintf(item, sizeof item, c->text, args);
#pragma GCC diagnostic pop
    va_end(args);
    ensure(size >= 0 && (size_t)size < sizeof item);
    run_spend(LIB_WORK_NUMBER + WORK_ITEM_BYTE * (uint64_t)size);
    lib_builder_add(b, bytes_of_text(item));
}

static void add_string(struct lib_builder *b, struct conversion *c, struct bytes text)
{
    if (text.size >= WIDTH_END && !c->has_precision) {
        lib_builder_add(b, text);
    } else {
        add_item(b, c, "", (const char *)text.data);
    }
}

static void add_quoted(struct lib_builder *b, struct bytes text)
{
    lib_builder_grow(b, text.size);
    lib_builder_add_byte(b, '"');
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (i % LIB_PIECE_BYTES == 0) {
            run_spend(WORK_QUOTED_BYTE * lib_piece(text.size - i));
        }
        if (c == '\0' || c == '\r') {
            lib_builder_add(b, bytes_of_text(c == '\0' ? "\\000" : "\\r"));
            continue;
        }
        if (c == '"' || c == '\\' || c == '\n') {
            lib_builder_add_byte(b, '\\');
        }
        lib_builder_add_byte(b, c);
    }
    lib_builder_add_byte(b, '"');
}

static int to_character(lua_Number n)
{
    int64_t code = lib_to_i64(n);
    return code >= INT32_MIN && code <= INT32_MAX ? (int)code : 0;
}

static void add_argument(struct lib_builder *b, struct conversion *c, int arg)
{
    lua_State *L = b->L;
    switch (c->letter) {
    case 'c':
        add_item(b, c, "", to_character(luaL_checknumber(L, arg)));
        break;
    case 'd':
    case 'i':
        add_item(b, c, "ll", (long long)lib_to_i64(luaL_checknumber(L, arg)));
        break;
    case 'o':
    case 'u':
    case 'x':
    case 'X':
        add_item(b, c, "ll", (unsigned long long)lib_to_u64(luaL_checknumber(L, arg)));
        break;
    case 'e':
    case 'E':
    case 'f':
    case 'g':
    case 'G':
        add_item(b, c, "", luaL_checknumber(L, arg));
        break;
    case 'q':
        add_quoted(b, lib_check_bytes(L, arg));
        break;
    case 's':
        add_string(b, c, lib_check_bytes(L, arg));
        break;
    default:
        lib_fail(L, "invalid option '%%%c' to 'format'", c->letter);
    }
}

static int string_format(lua_State *L)
{
    int arg_count = lua_gettop(L);
    int arg = 1;
    struct bytes format = lib_check_bytes(L, arg);
    struct lib_builder b;
    lib_builder_init(&b, L);
    for (size_t at = 0; at < format.size;) {
        const uint8_t *rest = format.data + at;
        run_spend(LIB_WORK_VALUE);
        if (rest[0] != '%') {
            size_t size = lib_find_byte(bytes_of(rest, format.size - at), '%');
            lib_builder_add(&b, bytes_of(rest, size));
            at += size;
        } else if (rest[1] == '%') {
            lib_builder_add_byte(&b, '%');
            at += 2;
        } else {
            struct conversion c;
            luaL_argcheck(L, ++arg <= arg_count, arg, "no value");
            at += read_conversion(L, (const char *)rest, &c);
            add_argument(&b, &c, arg);
        }
    }
    lib_builder_push(&b);
    return 1;
}

void lib_format_open(lua_State *L)
{
    lua_pushcfunction(L, string_format);
    lua_setfield(L, -2, "format");
}
