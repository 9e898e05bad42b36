/* `dougong backup FILE` */
#ifndef VERBS_BACKUP_H
#define VERBS_BACKUP_H

/* Returns the exit status. */
int backup_run(int arg_count, char **args);

#endif
