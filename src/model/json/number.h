/* The numbers of documents: integers of 64 bits with or without a sign, and finite doubles. */
#ifndef JSON_NUMBER_H
#define JSON_NUMBER_H

#include "base/bytes.h"

#define JSON_NUMBER_BYTES 32u
/* This is the work of reading a double and writing it again. */
#define JSON_WORK_NUMBER 120u

__extension__ typedef __int128 json_wide;

struct json_number {
    bool is_integer;
    json_wide integer;
    double real; /* is also set for an integer */
};

/* The text follows JSON's grammar. Returns false if it is beyond the range of a double. */
bool json_number_read(struct bytes text, struct json_number *out_number);
/* Returns the stored form, which lies in `room`. */
struct bytes json_number_write(const struct json_number *number, uint8_t room[JSON_NUMBER_BYTES]);
int json_number_compare(const struct json_number *a, const struct json_number *b);
/* Adds or multiplies. Two integers give an integer. Returns NULL, or the error reply. */
const char *json_number_combine(struct json_number *inout_number,
                                const struct json_number *other,
                                bool multiplies);

#endif
