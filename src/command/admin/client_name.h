/* The name that a client gives its connection (CLIENT SETNAME, HELLO … SETNAME). */
#ifndef COMMAND_ADMIN_CLIENT_NAME_H
#define COMMAND_ADMIN_CLIENT_NAME_H

#include "command/command.h"

/*
 * Copies text to `kept` if it is printable, has no spaces, as Redis requires, and is not too long.
 * Otherwise writes an error reply that names `what` and returns false.
 */
bool client_text_set(struct command_call *call,
                     struct buf *kept,
                     struct bytes text,
                     const char *what);
/* Checks and sets the connection's name. On error, writes the reply and returns false. */
bool client_name_set(struct command_call *call, struct bytes name);

#endif
