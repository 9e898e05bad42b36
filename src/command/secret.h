/* Identifies the arguments that are passwords, so that MONITOR and SLOWLOG can redact them. */
#ifndef COMMAND_SECRET_H
#define COMMAND_SECRET_H

#include "command/command.h"

#define COMMAND_SECRET_SHOWN "(redacted)"

bool command_arg_is_secret(const struct command *command, const struct bytes *args, size_t arg);

#endif
