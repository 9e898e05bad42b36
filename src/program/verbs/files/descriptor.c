#include "program/verbs/files/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The process at the other end of a pipe may have made it non-blocking. */
static bool may_retry(int fd, short event)
{
    if (errno != EAGAIN) {
        return errno == EINTR;
    }
    return poll(&(struct pollfd){.fd = fd, .events = event}, 1, -1) >= 0 || errno == EINTR;
}

bool descriptor_read(int fd, off_t offset, size_t size, struct buf *out)
{
    uint8_t *to = buf_reserve(out, size);
    size_t done = 0;
    for (ssize_t n = 1; done < size && n != 0;) {
        n = offset == DESCRIPTOR_NEXT ? read(fd, to + done, size - done)
                                      : pread(fd, to + done, size - done, offset + (off_t)done);
        if (n >= 0) {
            done += (size_t)n;
        } else if (!may_retry(fd, POLLIN)) {
            return false;
        }
    }
    buf_extend(out, done);
    return true;
}

bool descriptor_write(int fd, off_t offset, struct bytes bytes)
{
    for (size_t done = 0; done < bytes.size;) {
        const uint8_t *from = bytes.data + done;
        size_t size = bytes.size - done;
        errno = ENOSPC; /* A device that is at its end may take nothing, and name no reason. */
        ssize_t n = offset == DESCRIPTOR_NEXT ? write(fd, from, size)
                                              : pwrite(fd, from, size, offset + (off_t)done);
        if (n > 0) {
            done += (size_t)n;
        } else if (!may_retry(fd, POLLOUT)) {
            return false;
        }
    }
    return true;
}

bool descriptor_sync(int fd)
{
    return fsync(fd) == 0 || errno == EINVAL;
}

bool descriptor_sync_name(const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    int parent = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0) {
        return errno == EACCES; /* A directory may take new names without showing its others. */
    }
    bool is_synced = descriptor_sync(parent);
    return close(parent) == 0 && is_synced;
}

bool descriptor_make_directory(const char *path, mode_t mode)
{
    return mkdir(path, mode) == 0 ? descriptor_sync_name(path) : errno == EEXIST;
}

enum status descriptor_failure(void)
{
    switch (errno) {
    case ENOSPC:
    case EDQUOT:
        return STATUS_NO_SPACE;
    case EACCES:
    case EFBIG:
    case ENOENT:
    case ENOSYS:
    case ENOTDIR:
    case EOPNOTSUPP:
    case EPERM:
    case EROFS:
    case EXDEV:
        return STATUS_UNSUPPORTED;
    default:
        return STATUS_IO;
    }
}
