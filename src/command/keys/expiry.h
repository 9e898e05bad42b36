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

/* Like expiry_parse, for a field of a hash: the result lies between 0 and HASH_EXPIRY_MS_MAX. */
bool expiry_parse_field(struct command_call *call,
                        struct bytes text,
                        enum expiry_form form,
                        int64_t *out_expires_ms);

struct expiry_condition {
    bool is_nx; /* only if there is no expiry */
    bool is_xx; /* only if there is an expiry */
    bool is_gt; /* only to a later time; no expiry counts as infinitely late */
    bool is_lt; /* only to an earlier time */
};

/* Adds NX, XX, GT or LT to the condition. Returns false for any other word. */
bool expiry_take_condition(struct bytes word, struct expiry_condition *c);
/* old_ms is 0 if there is no expiry. */
bool expiry_condition_holds(const struct expiry_condition *c, int64_t new_ms, uint64_t old_ms);

#endif
