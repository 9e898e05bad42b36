/* `dougong export BACKUP... FILE.rdb` */
#ifndef VERBS_EXPORT_H
#define VERBS_EXPORT_H

/* Returns the exit status. */
int export_run(int arg_count, char **args);

#endif
