/* The HELP reply of commands that have subcommands. */
#ifndef COMMAND_HELP_H
#define COMMAND_HELP_H

#include "command/command.h"

/*
 * Writes the whole reply in Redis' layout: a title with the container's name, the NULL-terminated
 * lines, and two lines about HELP itself.
 */
enum command_result command_help(struct command_call *call, const char *const *lines);

#endif
