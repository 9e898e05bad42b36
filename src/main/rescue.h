#ifndef MAIN_RESCUE_H
#define MAIN_RESCUE_H

/* Runs `dougong rescue` with the arguments after the verb, and returns the exit status. */
int rescue_run(int arg_count, char **args);

#endif
