/* `dougong local` runs a whole cluster on this machine, with one child process per node. */
#ifndef MAIN_LOCAL_H
#define MAIN_LOCAL_H

struct command_line;

/* Returns the exit status once all child nodes have exited. */
int local_run(struct command_line *line);

#endif
