#include "verbs/files/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/list.h"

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

/* These files may be as large as all data, and /tmp is often in memory. */
const char *descriptor_temporary_directory(void)
{
    const char *chosen = getenv("TMPDIR");
    return chosen != NULL && chosen[0] != '\0' ? chosen : "/var/tmp";
}

int descriptor_open_temporary(void)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/dougong-XXXXXX", descriptor_temporary_directory()) >=
        PATH_MAX) {
        errno = ENAMETOOLONG;
        return -1;
    }
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0) {
        (void)unlink(path);
    }
    return fd;
}

enum status descriptor_blame_temporary(struct error *error)
{
    return error_set(error,
                     STATUS_IO,
                     "a temporary file in %s: %s; set TMPDIR to another directory",
                     descriptor_temporary_directory(),
                     strerror(errno));
}

static enum status write_temporary(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    bool is_done =
        descriptor_write(container_of(s, struct temporary, sink)->fd, DESCRIPTOR_NEXT, bytes);
    return is_done ? STATUS_OK : descriptor_blame_temporary(error);
}

static enum status read_temporary(struct backup_source *s,
                                  uint64_t offset,
                                  size_t size,
                                  struct buf *out,
                                  struct error *error)
{
    int fd = container_of(s, struct temporary, source)->fd;
    return descriptor_read(fd, (off_t)offset, size, out) ? STATUS_OK
                                                         : descriptor_blame_temporary(error);
}

enum status temporary_open(struct temporary *s, struct error *error)
{
    *s = (struct temporary){{write_temporary},
                            {.read = read_temporary},
                            descriptor_open_temporary()};
    return s->fd >= 0 ? STATUS_OK : descriptor_blame_temporary(error);
}

void temporary_close(struct temporary *s)
{
    if (s->fd >= 0) {
        (void)close(s->fd);
    }
}
