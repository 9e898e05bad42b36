#include "base/quoted.h"

#include "base/assert.h"

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* As in Redis, vertical tabs and form feeds are skipped between words but do not end a word. */
static bool ends_word(uint8_t c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

static int hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    uint8_t lower = c | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

static uint8_t escaped_byte(uint8_t c)
{
    switch (c) {
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    case 'b':
        return '\b';
    case 'a':
        return '\a';
    default:
        return c;
    }
}

static void split_put(struct quoted *s, uint8_t c)
{
    ensure(s->scratch->size < s->scratch->capacity);
    s->scratch->data[s->scratch->size++] = c;
}

/*
 * Reads the text after an opening double quote. Returns false if the closing quote is missing or is
 * followed by something other than whitespace.
 */
static bool split_double_quoted(struct quoted *s)
{
    while (s->at < s->end && *s->at != '"') {
        if (*s->at != '\\' || s->end - s->at < 2) {
            split_put(s, *s->at++);
            continue;
        }
        if (s->end - s->at >= 4 && s->at[1] == 'x') {
            int high = hex_digit(s->at[2]);
            int low = hex_digit(s->at[3]);
            if (high >= 0 && low >= 0) {
                split_put(s, (uint8_t)(high * 16 + low));
                s->at += 4;
                continue;
            }
        }
        split_put(s, escaped_byte(s->at[1]));
        s->at += 2;
    }
    if (s->at == s->end) {
        return false;
    }
    s->at++;
    return s->at == s->end || is_blank(*s->at);
}

/* Like split_double_quoted, for single quotes. The only escape is \'. */
static bool split_single_quoted(struct quoted *s)
{
    while (s->at < s->end && *s->at != '\'') {
        if (*s->at == '\\' && s->end - s->at >= 2 && s->at[1] == '\'') {
            s->at++;
        }
        split_put(s, *s->at++);
    }
    if (s->at == s->end) {
        return false;
    }
    s->at++;
    return s->at == s->end || is_blank(*s->at);
}

/* A quote may open in the middle of a word. The closing quote then ends the word. */
bool quoted_take_word(struct quoted *s, struct bytes *out_word)
{
    size_t first = s->scratch->size;
    bool is_balanced = true;
    while (s->at < s->end && !ends_word(*s->at)) {
        uint8_t c = *s->at++;
        if (c == '"' || c == '\'') {
            is_balanced = c == '"' ? split_double_quoted(s) : split_single_quoted(s);
            break;
        }
        split_put(s, c);
    }
    *out_word = bytes_of(s->scratch->data + first, s->scratch->size - first);
    return is_balanced;
}

bool quoted_skip_blanks(struct quoted *s)
{
    while (s->at < s->end && is_blank(*s->at)) {
        s->at++;
    }
    return s->at < s->end;
}
