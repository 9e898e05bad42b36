/* A private directory for temporary stores. It is removed even if this process is killed. */
#ifndef MAIN_WORK_DIR_H
#define MAIN_WORK_DIR_H

#include <limits.h>
#include <sys/types.h>

#include "base/status.h"

struct work_dir {
    char path[PATH_MAX];
    pid_t cleaner; /* This process removes the directory once `alive` is closed. */
    int alive;
};

/* It forks, so call it before there are threads or open files. */
MUST_CHECK enum status work_dir_create(struct work_dir *w, const char *parent, struct error *error);
void work_dir_remove(struct work_dir *w);

/*
 * Makes a directory that RocksDB takes for the store of this node, and may change. It has links to
 * the tables, which are never written again, and copies of the other files (RESCUE-1).
 */
MUST_CHECK enum status work_dir_mirror(const struct work_dir *w,
                                       const char *data_dir,
                                       char out_path[PATH_MAX],
                                       struct error *error);

#endif
