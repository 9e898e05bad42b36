/* `dougong restore` fills an empty cluster from backup files, or gives a load up. */
#ifndef VERBS_RESTORE_H
#define VERBS_RESTORE_H

/* Returns the exit status. */
int restore_run(int arg_count, char **args);

#endif
