/* `dougong split [GROUP]` asks the cluster for a split, and waits for its end. */
#ifndef VERBS_SPLIT_H
#define VERBS_SPLIT_H

/* Takes the arguments after the verb, and returns the exit status. */
int split_run(int arg_count, char **args);

#endif
