/*
 * Preloaded into a node (LD_PRELOAD): while the file that QUOTA_WHILE names exists, the call
 * QUOTA_CALL fails with EDQUOT for each file whose path contains QUOTA_PATH.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_refused(const char *call, const char *path)
{
    if (strcmp(call, getenv("QUOTA_CALL")) != 0 || strstr(path, getenv("QUOTA_PATH")) == NULL ||
        access(getenv("QUOTA_WHILE"), F_OK) != 0) {
        return false;
    }
    errno = EDQUOT;
    return true;
}

static bool is_file_refused(const char *call, int fd)
{
    char link[64];
    char path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && is_refused(call, path);
}

ssize_t write(int fd, const void *data, size_t size)
{
    return is_file_refused("write", fd) ? -1 : syscall(SYS_write, fd, data, size);
}

int fdatasync(int fd)
{
    return is_file_refused("fdatasync", fd) ? -1 : (int)syscall(SYS_fdatasync, fd);
}

int fsync(int fd)
{
    return is_file_refused("fsync", fd) ? -1 : (int)syscall(SYS_fsync, fd);
}

/* These come from fcntl.h, which would also declare open with a variable number of arguments. */
#define IN_WORKING_DIRECTORY (-100)
#define CREATES 0100

int open(const char *path, int flags, int mode)
{
    return (flags & CREATES) != 0 && is_refused("open", path)
               ? -1
               : (int)syscall(SYS_openat, IN_WORKING_DIRECTORY, path, flags, mode);
}
