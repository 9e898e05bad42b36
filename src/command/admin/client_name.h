/* The name that a client gives its connection (CLIENT SETNAME, HELLO … SETNAME). */
#ifndef COMMAND_ADMIN_CLIENT_NAME_H
#define COMMAND_ADMIN_CLIENT_NAME_H

#include "command/command.h"

/*
 * Checks that text is printable and has no spaces, as Redis requires, and that it is not too long.
 * Otherwise writes an error reply that names `what` and returns false.
 */
bool client_text_check(struct command_call *call, struct bytes text, const char *what);
/* Checks and sets the connection's name. On error, writes the reply and returns false. */
bool client_name_set(struct command_call *call, struct bytes name);

#endif
