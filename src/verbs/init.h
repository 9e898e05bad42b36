#ifndef VERBS_INIT_H
#define VERBS_INIT_H

/* Runs `dougong init` with the arguments after the verb, and returns the exit status. */
int init_run(int arg_count, char **args);

#endif
