#include "model/json/number.h"

#include <math.h>

#include "base/codec.h"
#include "base/decimal.h"
#include "base/decimal_double.h"

/* A double is written without an exponent if that lies between these two. */
#define PLAIN_EXPONENT_MIN (-5)
#define PLAIN_EXPONENT_MAX 15

static bool has_64_bits(json_wide integer)
{
    return integer >= INT64_MIN && integer <= UINT64_MAX;
}

static struct json_number of_integer(json_wide integer)
{
    double real = integer < 0 ? (double)(int64_t)integer : (double)(uint64_t)integer;
    return (struct json_number){.is_integer = true, .integer = integer, .real = real};
}

bool json_number_read(struct bytes text, struct json_number *out_number)
{
    bool is_negative = text.size > 0 && text.data[0] == '-';
    json_wide integer = 0;
    size_t at = is_negative ? 1 : 0;
    for (; at < MIN(text.size, DECIMAL_BYTES) && text.data[at] >= '0' && text.data[at] <= '9';
         at++) {
        integer = integer * 10 + (text.data[at] - '0');
    }
    integer = is_negative ? -integer : integer;
    /* Only a double can keep the sign of -0. */
    if (at == text.size && has_64_bits(integer) && (integer != 0 || !is_negative)) {
        *out_number = of_integer(integer);
        return true;
    }
    double real = decimal_to_double((const char *)text.data, text.size);
    *out_number = (struct json_number){.real = isfinite(real) ? real : 0};
    return isfinite(real);
}

static void encode_repeated(struct encoder *e, uint8_t byte, int count)
{
    memset(encoder_advance(e, (size_t)count), byte, (size_t)count);
}

/* The layout is that of RedisJSON, in which a double never looks like an integer. */
static void encode_real(struct encoder *e, double real)
{
    char room[DECIMAL_DOUBLE_BYTES];
    int exponent = 0;
    struct bytes digits = bytes_of(room, decimal_digits_of_double(real, room, &exponent));
    bool is_plain = exponent >= PLAIN_EXPONENT_MIN && exponent <= PLAIN_EXPONENT_MAX;
    encode_repeated(e, '-', signbit(real) ? 1 : 0);
    if (is_plain && exponent < 0) {
        encode_bytes(e, bytes_of_text("0."));
        encode_repeated(e, '0', -exponent - 1);
        encode_bytes(e, digits);
        return;
    }
    int whole = is_plain ? exponent + 1 : 1;
    int given = MIN(whole, (int)digits.size);
    encode_bytes(e, bytes_of(digits.data, (size_t)given));
    encode_repeated(e, '0', whole - given);
    digits = bytes_from(digits, (size_t)given);
    if (is_plain || digits.size > 0) {
        encode_u8(e, '.');
        encode_bytes(e, digits.size > 0 ? digits : bytes_of_text("0"));
    }
    if (!is_plain) {
        uint8_t text[DECIMAL_BYTES];
        encode_u8(e, 'e');
        encode_bytes(e, decimal_of_i64(exponent, text));
    }
}

struct bytes json_number_write(const struct json_number *number, uint8_t room[JSON_NUMBER_BYTES])
{
    if (number->is_integer) {
        return number->integer < 0 ? decimal_of_i64((int64_t)number->integer, room)
                                   : decimal_of_u64((uint64_t)number->integer, room);
    }
    struct encoder e = encoder_of(room, JSON_NUMBER_BYTES);
    encode_real(&e, number->real);
    return bytes_of(room, JSON_NUMBER_BYTES - e.room);
}

int json_number_compare(const struct json_number *a, const struct json_number *b)
{
    if (a->is_integer && b->is_integer) {
        return (a->integer > b->integer) - (a->integer < b->integer);
    }
    return (a->real > b->real) - (a->real < b->real);
}

const char *json_number_combine(struct json_number *inout_number,
                                const struct json_number *other,
                                bool multiplies)
{
    struct json_number *n = inout_number;
    if (!n->is_integer || !other->is_integer) {
        double real = multiplies ? n->real * other->real : n->real + other->real;
        *n = (struct json_number){.real = isfinite(real) ? real : 0};
        return isfinite(real) ? NULL : "ERR result is not a number";
    }
    /* A product of 65 bits or more could also exceed the wide type. */
    bool is_huge = multiplies && fabs(n->real * other->real) > 0x1p65;
    json_wide integer =
        multiplies && !is_huge ? n->integer * other->integer : n->integer + other->integer;
    *n = of_integer(integer);
    return !is_huge && has_64_bits(integer) ? NULL : "ERR numeric overflow";
}
