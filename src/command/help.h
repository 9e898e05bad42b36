/* The HELP reply of commands that have subcommands. */
#ifndef COMMAND_HELP_H
#define COMMAND_HELP_H

#include "command/command.h"

/* These are the facts of every HELP subcommand. Most have the same summary, too. */
#define HELP_COMMAND(lines)                                                                        \
    .name = "help", .handler = command_help, .help = (lines), .arity = 2,                          \
    .flags = COMMAND_STALE_OK, .complexity = "O(1)"
#define HELP_SUMMARY "Show helpful text about the different subcommands"

/*
 * Writes the whole reply in Redis' layout: a title with the container's name, the lines in
 * the command's row, and two lines about HELP itself.
 */
enum command_result command_help(struct command_call *call);

/* Returns in upper case the name of the command's container, or its own if it has none. */
struct command_name help_title(const struct command *c);
/* Writes the error that points to HELP, for a subcommand whose arguments fit none of its forms. */
enum command_result command_refuse_subcommand(struct command_call *call);

#endif
