/* `dougong import FILE.rdb...` and `dougong import --follow HOST:PORT` */
#ifndef VERBS_IMPORT_H
#define VERBS_IMPORT_H

/* Returns the exit status. */
int import_run(int arg_count, char **args);

#endif
