#ifndef MAIN_INIT_H
#define MAIN_INIT_H

/* Runs `dougong init` with the arguments after the verb, and returns the exit status. */
int init_run(int arg_count, char **args);

#endif
