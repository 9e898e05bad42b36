/* With these the headers would define open, and rename functions to what RocksDB never calls. */
#undef _FORTIFY_SOURCE
#undef _FILE_OFFSET_BITS

#include "program/main/quota.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "adapters/uv/uv_yield.h"

#define EXPORTED __attribute__((visibility("default")))

/*
 * Declares `next` as the function that a wrapper hides. It is found at the first call, because the
 * constructors of libraries may call before any code of ours has run.
 */
#define FIND_NEXT(name)                                                                            \
    static _Atomic(void *) found;                                                                  \
    __typeof__(name) *next = NULL;                                                                 \
    *(void **)&next = find_next(&found, #name)

static bool is_reported_as_full;

void quota_report_as_full_disk(void)
{
    is_reported_as_full = true;
    /* The handler of signals writes, and must not be the first to do so: dlsym takes a lock. */
    ssize_t refused = write(-1, "", 0);
    (void)refused;
}

static void *find_next(_Atomic(void *) *found, const char *name)
{
    void *next = atomic_load(found);
    if (next == NULL) {
        next = dlsym(RTLD_NEXT, name);
        atomic_store(found, next);
    }
    return next;
}

static ssize_t settle(ssize_t result)
{
    if (result < 0 && errno == EDQUOT && is_reported_as_full) {
        errno = ENOSPC;
    }
    return result;
}

/* A quota may also limit the number of files. */
EXPORTED int open(const char *path, int flags, ...)
{
    FIND_NEXT(open);
    mode_t mode = 0;
    if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE) {
        va_list rest;
        va_start(rest, flags);
        mode = va_arg(rest, mode_t);
        va_end(rest);
    }
    return (int)settle(next(path, flags, mode));
}

EXPORTED ssize_t write(int fd, const void *data, size_t size)
{
    FIND_NEXT(write);
    return settle(next(fd, data, size));
}

EXPORTED ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    FIND_NEXT(pwrite);
    return settle(next(fd, data, size, offset));
}

EXPORTED int fallocate(int fd, int mode, off_t offset, off_t size)
{
    FIND_NEXT(fallocate);
    return (int)settle(next(fd, mode, offset, size));
}

EXPORTED int ftruncate(int fd, off_t size)
{
    FIND_NEXT(ftruncate);
    return (int)settle(next(fd, size));
}

/* NFS reports a quota only when the data reaches the server. */
EXPORTED int sync_file_range(int fd, off64_t offset, off64_t size, unsigned flags)
{
    FIND_NEXT(sync_file_range);
    return (int)settle(next(fd, offset, size, flags));
}

EXPORTED int fsync(int fd)
{
    FIND_NEXT(fsync);
    return (int)settle(next(fd));
}

EXPORTED int fdatasync(int fd)
{
    FIND_NEXT(fdatasync);
    return (int)settle(next(fd));
}

EXPORTED int close(int fd)
{
    FIND_NEXT(close);
    return (int)settle(next(fd));
}

EXPORTED int mkdir(const char *path, mode_t mode)
{
    FIND_NEXT(mkdir);
    return (int)settle(next(path, mode));
}

EXPORTED int rename(const char *from, const char *to)
{
    FIND_NEXT(rename);
    return (int)settle(next(from, to));
}

EXPORTED int link(const char *from, const char *to)
{
    FIND_NEXT(link);
    return (int)settle(next(from, to));
}

/* This wrapper is not about quotas. RocksDB has no other way to let the freeing of tables yield. */
EXPORTED int unlink(const char *path)
{
    FIND_NEXT(unlink);
    return uv_yield_unlink(path, next);
}
