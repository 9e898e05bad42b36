/*
 * Reads values in the stored form, which the README defines. These functions check nothing. For
 * other bytes, as from a forged backup, they give wrong results, but stay within the bytes and end.
 */
#ifndef JSON_TEXT_H
#define JSON_TEXT_H

#include "base/endian.h"
#include "model/json/job.h"

enum json_kind {
    JSON_NULL,
    JSON_BOOLEAN,
    JSON_INTEGER,
    JSON_FLOAT,
    JSON_STRING,
    JSON_ARRAY,
    JSON_OBJECT,
};

enum json_kind json_kind_of(struct bytes value);
/* Returns the name that JSON.TYPE gives. */
const char *json_kind_name(enum json_kind kind);

static inline bool json_is_number(enum json_kind kind)
{
    return kind == JSON_INTEGER || kind == JSON_FLOAT;
}

/* A string, an array and an object have at least two bytes, as json_kind_of judges them. */
static inline bool json_is_object(struct bytes value)
{
    return value.size >= 2 && value.data[0] == '{';
}

static inline bool json_is_array(struct bytes value)
{
    return value.size >= 2 && value.data[0] == '[';
}

static inline bool json_is_container(struct bytes value)
{
    return json_is_object(value) || json_is_array(value);
}

/* Returns what lies between the quotes or brackets. */
static inline struct bytes json_inside(struct bytes value)
{
    return bytes_of(value.data + 1, value.size - 2);
}

/* An item is an element of an array, or a member of an object. */
struct json_item {
    struct bytes name; /* a string with its quotes; empty for an element */
    struct bytes value;
};

/* This is a cursor over the items of a value. A scalar has none. */
struct json_items {
    struct json_job *job;
    struct bytes rest;
    bool has_names;
};

struct json_items json_items_of(struct json_job *job, struct bytes value);
/* Returns false at the end, or after a failure. */
bool json_next(struct json_items *items, struct json_item *out_item);
uint64_t json_count(struct json_job *job, struct bytes value);
/* Returns false if the value has no item at this index. */
bool json_item_at(struct json_job *job, struct bytes value, uint64_t index, struct json_item *out);
/* Returns the size of the value with which the text begins. */
size_t json_skip(struct json_job *job, struct bytes text);

/* Takes characters off the inside of a string, without escapes. `room` may hold the result. */
struct bytes json_take_characters(struct json_job *job, struct bytes *inout_rest, uint8_t room[4]);
/* Returns the size of a string's characters in UTF-8. */
uint64_t json_string_bytes(struct json_job *job, struct bytes string);

/* These take the work of memcmp in steps. */
int json_compare_bytes(struct json_job *job, struct bytes a, struct bytes b);

static inline bool json_is_same(struct json_job *job, struct bytes a, struct bytes b)
{
    return a.size == b.size && json_compare_bytes(job, a, b) == 0;
}

/*
 * Returns how many bytes precede the first quote or backslash, but at most JSON_PIECE_BYTES. With
 * only_ascii, a control character or a byte above 127 ends them too. It looks at eight at once.
 */
static inline size_t json_plain_bytes(struct bytes text, uint8_t quote, bool only_ascii)
{
    const uint64_t ones = UINT64_MAX / UINT8_MAX;
    size_t end = MIN(text.size, JSON_PIECE_BYTES);
    size_t at = 0;
    for (; at + sizeof ones <= end; at += sizeof ones) {
        uint64_t word = get_u64_le(text.data + at);
        /* A byte below what is subtracted gets its top bit set. The lowest such bit is exact. */
        uint64_t hits = ((word ^ ones * quote) - ones) | ((word ^ ones * '\\') - ones);
        hits = (only_ascii ? hits | (word - ones * ' ') | word : hits & ~word) & ones << 7;
        if (hits != 0) {
            return at + (size_t)__builtin_ctzll(hits) / 8;
        }
    }
    for (; at < end; at++) {
        uint8_t c = text.data[at];
        if (c == quote || c == '\\' || (only_ascii && (c < ' ' || c > 127))) {
            break;
        }
    }
    return at;
}

#endif
