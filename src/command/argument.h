/* Arguments that commands of several families take, and the errors about them. */
#ifndef COMMAND_ARGUMENT_H
#define COMMAND_ARGUMENT_H

#include "base/protocol/error_texts.h"
#include "command/command.h"

#define ERROR_NOT_AN_INTEGER "ERR value is not an integer or out of range"

#define ARGUMENT_SHOWN_BYTES 128u

struct argument_shown {
    char text[ARGUMENT_SHOWN_BYTES + 1];
};

/* Returns as much of an argument as an error quotes. As in Redis, that ends at a NUL. */
struct argument_shown argument_shown(struct bytes argument);

/* Writes the error reply and returns false, which is how a parser of arguments fails. */
static inline bool argument_refuse(struct command_call *call, const char *text)
{
    (void)command_fail(call, text);
    return false;
}

/* These parsers write the error reply if they return false. */
bool argument_integer(struct command_call *call, struct bytes text, int64_t *out_value);
bool argument_timeout(struct command_call *call, struct bytes text, int64_t *out_ms);
/* Parses a database number. Returns an error text, or NULL on success. */
const char *argument_database(struct bytes text, uint8_t *out_database);

#endif
