/*
 * Preloaded into a node (LD_PRELOAD): while the file that SLOW_SYNCS names exists, each sync of a
 * file takes SLOW_SYNCS_US longer, as on a disk that is worn out or busy. With SLOW_SYNCS_HANG, a
 * sync does not return until that file is gone.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

static int sync_slowly(const char *name, int fd)
{
    int (*next)(int) = NULL;
    *(void **)&next = dlsym(RTLD_NEXT, name);
    while (access(getenv("SLOW_SYNCS"), F_OK) == 0) {
        usleep((useconds_t)atoi(getenv("SLOW_SYNCS_US")));
        if (getenv("SLOW_SYNCS_HANG") == NULL) {
            break;
        }
    }
    return next(fd);
}

int fdatasync(int fd)
{
    return sync_slowly("fdatasync", fd);
}

int fsync(int fd)
{
    return sync_slowly("fsync", fd);
}
