/* `dougong export BACKUP... FILE.rdb` */
#ifndef MAIN_EXPORT_H
#define MAIN_EXPORT_H

/* Returns the exit status. */
int export_run(int arg_count, char **args);

#endif
