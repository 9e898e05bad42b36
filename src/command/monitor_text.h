/* This module writes commands as MONITOR shows them. */
#ifndef COMMAND_MONITOR_TEXT_H
#define COMMAND_MONITOR_TEXT_H

#include "command/command.h"

/*
 * The last argument that is shown may begin just below the limit of a line, and a byte may become
 * four, as in "\x00". The rest is for the caller and the notes on what is left out.
 */
#define MONITOR_CALL_BYTES_MAX (LIMIT_MONITOR_LINE_BYTES + 4u * LIMIT_MONITOR_ARGUMENT_BYTES + KIB)

/* Appends `before`, and then at most `size_max` bytes of the text, escaped and in quotes. */
void monitor_append_quoted(const char *before, struct bytes text, size_t size_max, struct buf *out);
/* Appends the database, the caller and the arguments, within the limits of a line. */
void monitor_append_call(const struct command_call *call, const char *caller, struct buf *out);

#endif
