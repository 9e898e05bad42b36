#ifndef MAIN_RESCUE_H
#define MAIN_RESCUE_H

struct command_line;

/* Runs `dougong rescue`, and returns the exit status. */
int rescue_run(struct command_line *line);

#endif
