/* The options of SET and MSETEX, and the conditions that they share with DELEX. */
#ifndef COMMAND_TYPES_SET_OPTIONS_H
#define COMMAND_TYPES_SET_OPTIONS_H

#include "command/keys/expiry.h"

/* The conditions from SET_IF_EQUAL on compare a string with an operand. */
enum set_condition {
    SET_ALWAYS,
    SET_IF_ABSENT,
    SET_IF_PRESENT,
    SET_IF_EQUAL,
    SET_IF_UNEQUAL,
    SET_IF_DIGEST_EQUAL,
    SET_IF_DIGEST_UNEQUAL,
};

enum set_expiry {
    SET_NO_EXPIRY,
    SET_KEEPS_EXPIRY,
    SET_HAS_EXPIRY
};

struct set_options {
    struct bytes operand;
    struct bytes expiry_text;
    enum set_condition condition;
    enum set_expiry expiry;
    enum expiry_form form; /* for SET_HAS_EXPIRY */
    bool returns_old;
};

/* Recognizes IFEQ, IFNE, IFDEQ and IFDNE. Any other word gives SET_ALWAYS. */
enum set_condition set_comparison_of(struct bytes word);
/* Parses the arguments behind the last value. If that fails, it writes the error reply. */
bool set_options_read(struct command_call *call, struct set_options *out, int64_t *out_expires_ms);
/* Returns true if a command that has succeeded had the option KEEPTTL. */
bool set_keeps_expiry(const struct command_call *call);

#endif
