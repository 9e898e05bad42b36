/* `dougong backup FILE` */
#ifndef MAIN_BACKUP_H
#define MAIN_BACKUP_H

/* Returns the exit status. */
int backup_run(int arg_count, char **args);

#endif
