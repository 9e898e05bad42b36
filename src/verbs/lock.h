/* `dougong lock NAME -- COMMAND` runs a command while it holds a named lock. */
#ifndef VERBS_LOCK_H
#define VERBS_LOCK_H

/* Takes the arguments after the verb, which end with NULL, and returns the exit status. */
int lock_run(int arg_count, char **args);

#endif
