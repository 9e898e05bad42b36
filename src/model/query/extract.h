/*
 * An *extract* is all that an index knows of one key: a head, and the values of its fields in the
 * order of the schema. A query is judged on it alone. A *term* is a value in the form under which
 * the key is posted; terms sort by field and value, and none begins with another.
 */
#ifndef QUERY_EXTRACT_H
#define QUERY_EXTRACT_H

#include "base/codec.h"
#include "model/data/geo_point.h"
#include "model/query/schema.h"

/* These numbers are stored. */
enum extract_state {
    EXTRACT_OTHER = 0, /* The key has another type, so only its name is listed. */
    EXTRACT_DOCUMENT = 1,
    EXTRACT_FAILED = 2, /* A field does not fit the schema. The extract has no values. */
    EXTRACT_STATE_COUNT,
};

enum value_kind {
    VALUE_TAG = 0,
    VALUE_WORD = 1,
    VALUE_STEM = 2,   /* follows its word, if the two differ */
    VALUE_NUMBER = 3, /* as from number_encode */
    VALUE_POINT = 4,  /* two such numbers: longitude and latitude */
    VALUE_VECTOR = 5, /* a hash of the floats, which have a row of their own */
    VALUE_START =
        6, /* begins each text of a TAG or TEXT field, and has its first bytes for SORTBY */
};

struct value {
    uint16_t field;
    enum value_kind kind;
    struct bytes bytes;
};

struct extract {
    enum extract_state state;
    uint64_t due_ms; /* of the key or its first field, or 0 */
    struct bytes values;
};

#define NUMBER_BYTES 8u
/* A term has at most so much of a word or a tag. The extract has all of it. */
#define TERM_TEXT_BYTES 128u
#define TERM_BYTES_MAX (2u + TERM_TEXT_BYTES + 1u)
/* Points are posted by rows of latitude, and by longitude within each. */
#define TERM_ROWS_PER_DEGREE 16u

struct term {
    uint8_t size;
    uint8_t bytes[TERM_BYTES_MAX];
};

void extract_append_head(struct buf *out, enum extract_state state, uint64_t due_ms);
void extract_append_value(struct buf *out, struct value value);
/* Takes any bytes. */
struct extract extract_of(struct bytes stored);

/* Takes the next value off extract.values. Returns false at their end. */
static inline bool extract_next(struct bytes *inout_values, struct value *out_value)
{
    struct decoder d = decoder_of(*inout_values);
    out_value->field = decode_u16(&d);
    out_value->kind = (enum value_kind)decode_u8(&d);
    out_value->bytes = decode_sized(&d);
    *inout_values = d.rest;
    return !d.has_failed;
}

/* The bytes of numbers sort as the numbers do. */
struct bytes number_encode(double number, uint8_t room[NUMBER_BYTES]);
double number_decode(struct bytes bytes);
struct geo_point point_decode(struct bytes bytes);

static inline struct bytes term_bytes(const struct term *t)
{
    return bytes_of(t->bytes, t->size);
}

/* Returns false if the value is not posted. */
bool term_of_value(const struct schema *s, struct value value, struct term *out_term);
/* The term of a word or tag that begins with the text begins with this. */
struct term term_of_prefix(uint16_t field, struct bytes text);
struct term term_of_text(uint16_t field, struct bytes text);
struct term term_of_number(uint16_t field, double number);
uint16_t term_row_of(double latitude);
struct term term_of_place(uint16_t field, uint16_t row, double longitude);

#endif
