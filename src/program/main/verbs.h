/* Each of these runs a verb that needs this room, and returns the exit status. */
#ifndef MAIN_VERBS_H
#define MAIN_VERBS_H

#include "base/config/options.h"

int local_run(struct command_line *line); /* It returns once all its nodes have exited. */
int rekey_run(struct command_line *line);
int rescue_run(struct command_line *line);

#endif
