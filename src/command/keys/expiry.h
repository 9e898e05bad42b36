/* Parses expiry times for all commands that take one. */
#ifndef COMMAND_KEYS_EXPIRY_H
#define COMMAND_KEYS_EXPIRY_H

#include "command/command.h"

/* The forms are named after the options of SET. */
enum expiry_form {
    EXPIRY_EX,   /* seconds from now */
    EXPIRY_PX,   /* milliseconds from now */
    EXPIRY_EXAT, /* seconds since 1970 */
    EXPIRY_PXAT, /* milliseconds since 1970 */
};

/* Recognizes EX, PX, EXAT and PXAT, ignoring case. */
bool expiry_option(struct bytes word, enum expiry_form *out_form);

/*
 * Converts text to milliseconds since 1970. If text is not an integer or the time overflows, writes
 * the error reply and returns false. The result may be negative or in the past, in which case the
 * EXPIRE family deletes the key.
 */
bool expiry_parse(struct command_call *call,
                  struct bytes text,
                  enum expiry_form form,
                  int64_t *out_expires_ms);

/* Like expiry_parse, for the SET family: text must be positive, so the result is too. */
bool expiry_parse_positive(struct command_call *call,
                           struct bytes text,
                           enum expiry_form form,
                           int64_t *out_expires_ms);

#endif
