/* cjson.decode. As in Redis, the text ends at its first zero byte. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/escape.h"
#include "command/sandbox/lib_json.h"

#define WORK_SCANNED_BYTE 2u

/* The tokens up to TOKEN_END are one byte each, in the order of `punctuation`. */
enum token {
    TOKEN_OBJECT,
    TOKEN_OBJECT_END,
    TOKEN_ARRAY,
    TOKEN_ARRAY_END,
    TOKEN_COLON,
    TOKEN_COMMA,
    TOKEN_END,
    TOKEN_STRING,
    TOKEN_NUMBER,
    TOKEN_BOOLEAN,
    TOKEN_NULL,
    TOKEN_INVALID,
};

static const char punctuation[] = "{}[]:,";

struct json_decoder {
    lua_State *L;
    struct json_settings settings;
    const char *text;
    const char *at;
    int depth;
    /* This describes the latest token. If that is a scalar, its value is on top of the stack. */
    enum token token;
    const char *token_start;
    const char *problem;
    struct lib_builder unescaped;
};

static _Noreturn void expected(const struct json_decoder *d, const char *what)
{
    static const char *const names[] = {
        [TOKEN_OBJECT] = "T_OBJ_BEGIN",
        [TOKEN_OBJECT_END] = "T_OBJ_END",
        [TOKEN_ARRAY] = "T_ARR_BEGIN",
        [TOKEN_ARRAY_END] = "T_ARR_END",
        [TOKEN_COLON] = "T_COLON",
        [TOKEN_COMMA] = "T_COMMA",
        [TOKEN_END] = "T_END",
        [TOKEN_STRING] = "T_STRING",
        [TOKEN_NUMBER] = "T_NUMBER",
        [TOKEN_BOOLEAN] = "T_BOOLEAN",
        [TOKEN_NULL] = "T_NULL",
    };
    lib_fail(d->L,
             "Expected %s but found %s at character %d",
             what,
             d->token == TOKEN_INVALID ? d->problem : names[d->token],
             (int)(d->token_start - d->text) + 1);
}

static enum token invalid(struct json_decoder *d, const char *problem)
{
    d->problem = problem;
    d->token_start = d->at;
    return TOKEN_INVALID;
}

/* Returns how many bytes of a kind come next. The zero byte must not be of that kind. */
static inline size_t span(const struct json_decoder *d, bool (*is_of_kind)(char c))
{
    size_t size = 0;
    while (is_of_kind(d->at[size])) {
        if (++size % LIB_PIECE_BYTES == 0) {
            run_spend(WORK_SCANNED_BYTE * LIB_PIECE_BYTES);
        }
    }
    run_spend(LIB_WORK_VALUE / 2 + WORK_SCANNED_BYTE * (size % LIB_PIECE_BYTES));
    return size;
}

/* ---- strings --------------------------------------------------------------------------------- */

static bool take_escape(struct json_decoder *d)
{
    uint8_t room[UTF8_BYTES_MAX];
    uint32_t code = 0;
    size_t size = escape_read_json(bytes_of(d->at, strnlen(d->at, ESCAPE_JSON_BYTES_MAX)), &code);
    struct bytes character = utf8_encode(code, room);
    for (size_t i = 0; size > 0 && i < character.size; i++) {
        lib_builder_add_byte(&d->unescaped, character.data[i]);
    }
    d->at += size;
    return size > 0;
}

static bool is_literal(char c)
{
    return c != '"' && c != '\\' && c != '\0';
}

static enum token take_string(struct json_decoder *d)
{
    for (d->at++;;) {
        struct bytes literal = bytes_of(d->at, span(d, is_literal));
        d->at += literal.size;
        if (*d->at == '\0') {
            return invalid(d, "unexpected end of string");
        }
        if (*d->at == '"' && d->unescaped.size == 0) {
            lib_push_bytes(d->L, literal);
            break;
        }
        lib_builder_add(&d->unescaped, literal);
        if (*d->at == '"') {
            lib_builder_push(&d->unescaped);
            break;
        }
        bool is_unicode = d->at[1] == 'u';
        if (!take_escape(d)) {
            return invalid(d, is_unicode ? "invalid unicode escape code" : "invalid escape code");
        }
    }
    d->at++;
    return TOKEN_STRING;
}

/* ---- numbers and other tokens ---------------------------------------------------------------- */

/* Tells the numbers that C reads and JSON forbids: +1, 01, 0x1, inf and nan. */
static bool is_invalid_number(const char *at)
{
    const char *digits = at + (*at == '-');
    if (digits[0] == '0') {
        return isdigit((uint8_t)digits[1]) || digits[1] == 'x' || digits[1] == 'X';
    }
    return *at == '+' || strncasecmp(digits, "inf", 3) == 0 || strncasecmp(digits, "nan", 3) == 0;
}

/* This includes every byte that strtod may read on, as in "nan(a_1)". */
static bool may_be_in_number(char c)
{
    return isalnum((uint8_t)c) || c == '.' || c == '-' || c == '+' || c == '(' || c == '_';
}

static enum token take_number(struct json_decoder *d)
{
    char *end;
    size_t size = span(d, may_be_in_number);
    if (size > LIMIT_SCRIPT_NUMERAL_BYTES) {
        run_exceed("ERR script decodes a number that is longer than the limit");
    }
    run_spend(LIB_WORK_NUMBER + LIB_WORK_VALUE * size);
    lua_Number n = strtod(d->at, &end);
    if (end == d->at) {
        return invalid(d, "invalid number");
    }
    d->at = end;
    lua_pushnumber(d->L, n);
    return TOKEN_NUMBER;
}

static bool take_word(struct json_decoder *d, const char *word)
{
    bool is_next = strncmp(d->at, word, strlen(word)) == 0;
    d->at += is_next ? strlen(word) : 0;
    return is_next;
}

static enum token take_token(struct json_decoder *d)
{
    char c = *d->at;
    bool is_lenient = d->settings.decode_invalid_numbers == JSON_ON;
    if (c == '"') {
        return take_string(d);
    }
    if (c == '-' || isdigit((uint8_t)c)) {
        return is_lenient || !is_invalid_number(d->at) ? take_number(d)
                                                       : invalid(d, "invalid number");
    }
    const char *mark = strchr(punctuation, c);
    if (mark != NULL) {
        d->at += c != '\0';
        return (enum token)(mark - punctuation);
    }
    if (take_word(d, "true") || take_word(d, "false")) {
        lua_pushboolean(d->L, c == 't');
        return TOKEN_BOOLEAN;
    }
    if (take_word(d, "null")) {
        lua_pushlightuserdata(d->L, NULL);
        return TOKEN_NULL;
    }
    return is_lenient && is_invalid_number(d->at) ? take_number(d) : invalid(d, "invalid token");
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* This is kept out of the recursion, whose frames must stay small. */
__attribute__((noinline)) static enum token next_token(struct json_decoder *d)
{
    d->at += span(d, is_blank);
    d->token_start = d->at;
    d->token = take_token(d);
    return d->token;
}

/* ---- values ---------------------------------------------------------------------------------- */

/* Leaves the key on the stack, and reads the first token of its value. */
static void take_key(struct json_decoder *d)
{
    if (d->token != TOKEN_STRING) {
        expected(d, "object key string");
    }
    if (next_token(d) != TOKEN_COLON) {
        expected(d, "colon");
    }
    (void)next_token(d);
}

/* Reads what follows an element, and returns whether the latest token begins another one. */
static bool has_more(struct json_decoder *d, enum token closer)
{
    if (next_token(d) == closer) {
        return false;
    }
    if (d->token != TOKEN_COMMA) {
        expected(d, closer == TOKEN_OBJECT_END ? "comma or object end" : "comma or array end");
    }
    (void)next_token(d);
    return true;
}

/* Leaves the value that begins with the latest token on the stack. */
/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most LIMIT_SCRIPT_JSON_LEVELS */
static void take_value(struct json_decoder *d)
{
    lua_State *L = d->L;
    if (d->token >= TOKEN_STRING && d->token <= TOKEN_NULL) {
        return;
    }
    if (d->token != TOKEN_OBJECT && d->token != TOKEN_ARRAY) {
        expected(d, "value");
    }
    if (!json_may_nest(L, ++d->depth, d->settings.decode_max_depth)) {
        lib_fail(L,
                 "Found too many nested data structures (%d) at character %d",
                 d->depth,
                 (int)(d->at - d->text));
    }
    enum token closer = d->token == TOKEN_OBJECT ? TOKEN_OBJECT_END : TOKEN_ARRAY_END;
    int length = 0;
    lua_newtable(L);
    for (bool is_open = next_token(d) != closer; is_open; is_open = has_more(d, closer)) {
        if (closer == TOKEN_OBJECT_END) {
            take_key(d);
            take_value(d);
            lua_rawset(L, -3);
        } else {
            take_value(d);
            lua_rawseti(L, -2, ++length);
        }
    }
    d->depth--;
}

int json_decode(lua_State *L)
{
    struct json_decoder d;
    luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
    struct bytes text = lib_check_bytes(L, 1);
    if (text.size >= 2 && (text.data[0] == 0 || text.data[1] == 0)) {
        lib_fail(L, "JSON parser does not support UTF-16 or UTF-32");
    }
    d.L = L;
    d.settings = *json_settings_of(L);
    d.text = (const char *)text.data;
    d.at = d.text;
    d.depth = 0;
    d.problem = NULL;
    lib_builder_init(&d.unescaped, L);
    (void)next_token(&d);
    take_value(&d);
    if (next_token(&d) != TOKEN_END) {
        expected(&d, "the end");
    }
    return 1;
}
