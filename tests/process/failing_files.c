/*
 * Preloaded into a tool (LD_PRELOAD): of its operations on paths that contain FAIL_PATH, the one
 * with the number FAIL_AT fails with the errno FAIL_ERRNO, or each whose name is FAIL_AT. A failed
 * sync or close also loses the file's contents. With FAIL_NAMELESS, O_TMPFILE is not supported.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <linux/fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ALSO(name, other) extern __typeof__(name) other __attribute__((alias(#name)))

static bool fails(const char *call, int fd, const char *name)
{
    static _Atomic int count;
    char link[64];
    char path[4096] = "";
    int before = errno;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const char *where = readlink(link, path, sizeof path - 1) > 0 ? path : name;
    errno = before;
    if (strstr(where, getenv("FAIL_PATH")) == NULL ||
        (++count != atoi(getenv("FAIL_AT")) && strcmp(call, getenv("FAIL_AT")) != 0)) {
        return false;
    }
    dprintf(STDERR_FILENO, "injected: %s of %s\n", call, where);
    errno = atoi(getenv("FAIL_ERRNO"));
    return true;
}

static bool is_writable(int fd)
{
    return (syscall(SYS_fcntl, fd, F_GETFL) & O_ACCMODE) != O_RDONLY;
}

static bool loses(const char *call, int fd)
{
    bool has_failed = fails(call, fd, "");
    if (has_failed && is_writable(fd)) {
        syscall(SYS_ftruncate, fd, 0L);
    }
    return has_failed;
}

int openat(int dir, const char *path, int flags, int mode)
{
    if ((flags & O_TMPFILE) == O_TMPFILE && getenv("FAIL_NAMELESS") != NULL) {
        errno = EOPNOTSUPP;
        return -1;
    }
    return fails("open", dir, path) ? -1 : (int)syscall(SYS_openat, dir, path, flags, mode);
}
ALSO(openat, openat64);

int open(const char *path, int flags, int mode)
{
    return openat(AT_FDCWD, path, flags, mode);
}
ALSO(open, open64);

ssize_t write(int fd, const void *data, size_t size)
{
    return fails("write", fd, "") ? -1 : syscall(SYS_write, fd, data, size);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t at)
{
    return fails("write", fd, "") ? -1 : syscall(SYS_pwrite64, fd, data, size, at);
}
ALSO(pwrite, pwrite64);

ssize_t sendfile64(int to, int from, off_t *at, size_t size)
{
    return fails("write", to, "") ? -1 : syscall(SYS_sendfile, to, from, at, size);
}

int fsync(int fd)
{
    return loses("sync", fd) ? -1 : 0;
}
ALSO(fsync, fdatasync);

int close(int fd)
{
    bool has_failed = is_writable(fd) && loses("close", fd);
    return syscall(SYS_close, fd) != 0 || has_failed ? -1 : 0;
}

int linkat(int from_dir, const char *from, int dir, const char *to, int flags)
{
    return fails("link", dir, to) ? -1 : (int)syscall(SYS_linkat, from_dir, from, dir, to, flags);
}

int symlink(const char *from, const char *to)
{
    return fails("link", AT_FDCWD, to) ? -1 : (int)syscall(SYS_symlinkat, from, AT_FDCWD, to);
}

int renameat(int from_dir, const char *from, int dir, const char *to)
{
    return fails("rename", dir, to) ? -1 : (int)syscall(SYS_renameat2, from_dir, from, dir, to, 0);
}

int rename(const char *from, const char *to)
{
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int mkdir(const char *path, mode_t mode)
{
    return fails("mkdir", AT_FDCWD, path) ? -1 : (int)syscall(SYS_mkdirat, AT_FDCWD, path, mode);
}

int unlink(const char *path)
{
    return fails("unlink", AT_FDCWD, path) ? -1 : (int)syscall(SYS_unlinkat, AT_FDCWD, path, 0);
}
