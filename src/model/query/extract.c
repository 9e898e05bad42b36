#include "model/query/extract.h"

#define SIGN_BIT (UINT64_C(1) << 63)

void extract_append_head(struct buf *out, enum extract_state state, uint64_t due_ms)
{
    buf_append_u8(out, (uint8_t)state);
    buf_append_u64(out, due_ms);
}

void extract_append_value(struct buf *out, struct value value)
{
    buf_append_u16(out, value.field);
    buf_append_u8(out, (uint8_t)value.kind);
    buf_append_sized(out, value.bytes);
}

struct extract extract_of(struct bytes stored)
{
    struct decoder d = decoder_of(stored);
    uint8_t state = decode_u8(&d);
    struct extract e = {.state = state < EXTRACT_STATE_COUNT ? state : EXTRACT_FAILED};
    e.due_ms = decode_u64(&d);
    e.values = d.rest;
    return e;
}

/* ---- numbers --------------------------------------------------------------------------------- */

struct bytes number_encode(double number, uint8_t room[NUMBER_BYTES])
{
    uint64_t bits = 0;
    number += 0.0; /* This turns -0 into 0. */
    memcpy(&bits, &number, sizeof bits);
    put_u64_be(room, (bits & SIGN_BIT) != 0 ? ~bits : bits | SIGN_BIT);
    return bytes_of(room, NUMBER_BYTES);
}

double number_decode(struct bytes bytes)
{
    uint64_t bits = bytes.size >= NUMBER_BYTES ? get_u64_be(bytes.data) : SIGN_BIT;
    double number = 0;
    bits = (bits & SIGN_BIT) != 0 ? bits & ~SIGN_BIT : ~bits;
    memcpy(&number, &bits, sizeof number);
    return number;
}

struct geo_point point_decode(struct bytes bytes)
{
    struct bytes second = bytes_from(bytes, MIN(bytes.size, NUMBER_BYTES));
    return (struct geo_point){number_decode(bytes), number_decode(second)};
}

/* ---- terms ----------------------------------------------------------------------------------- */

static void add(struct term *t, struct bytes bytes)
{
    t->size = (uint8_t)(t->size + bytes_copy(t->bytes + t->size, bytes).size);
}

static void add_u16(struct term *t, uint16_t number)
{
    put_u16_be(t->bytes + t->size, number);
    t->size += 2;
}

/* A zero ends the text, so one within it counts as a 1. */
struct term term_of_prefix(uint16_t field, struct bytes text)
{
    struct term t = {0};
    add_u16(&t, field);
    for (size_t i = 0; i < MIN(text.size, TERM_TEXT_BYTES); i++) {
        t.bytes[t.size++] = text.data[i] > 0 ? text.data[i] : 1;
    }
    return t;
}

struct term term_of_text(uint16_t field, struct bytes text)
{
    struct term t = term_of_prefix(field, text);
    t.bytes[t.size++] = 0;
    return t;
}

struct term term_of_number(uint16_t field, double number)
{
    uint8_t room[NUMBER_BYTES];
    struct term t = {0};
    add_u16(&t, field);
    add(&t, number_encode(number, room));
    return t;
}

uint16_t term_row_of(double latitude)
{
    return (uint16_t)((MAX(MIN(latitude, 90.0), -90.0) + 90) * TERM_ROWS_PER_DEGREE);
}

struct term term_of_place(uint16_t field, uint16_t row, double longitude)
{
    uint8_t room[NUMBER_BYTES];
    struct term t = {0};
    add_u16(&t, field);
    add_u16(&t, row);
    add(&t, number_encode(longitude, room));
    return t;
}

bool term_of_value(const struct schema *s, struct value value, struct term *out_term)
{
    if (value.field >= s->field_count || field_has(&s->fields[value.field], FIELD_NOINDEX)) {
        return false;
    }
    if (value.kind == VALUE_POINT) {
        struct geo_point point = point_decode(value.bytes);
        *out_term = term_of_place(value.field, term_row_of(point.latitude), point.longitude);
    } else if (value.kind == VALUE_NUMBER) {
        *out_term = term_of_number(value.field, number_decode(value.bytes));
    } else if (value.kind < VALUE_NUMBER) {
        *out_term = term_of_text(value.field, value.bytes);
    }
    return value.kind <= VALUE_POINT;
}
