/* `dougong import FILE.rdb...` and `dougong import --follow HOST:PORT` */
#ifndef MAIN_IMPORT_H
#define MAIN_IMPORT_H

/* Returns the exit status. */
int import_run(int arg_count, char **args);

#endif
