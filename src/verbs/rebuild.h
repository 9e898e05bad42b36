#ifndef VERBS_REBUILD_H
#define VERBS_REBUILD_H

/* Runs `dougong rebuild` with the arguments after the verb, and returns the exit status. */
int rebuild_run(int arg_count, char **args);

#endif
