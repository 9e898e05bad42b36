#include "program/verbs/files/tls_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "program/verbs/files/descriptor.h"

#define HEX "[0-9a-f]"
#define HASHED_NAME HEX HEX HEX HEX HEX HEX HEX HEX ".[0-9]*"

static enum status fail(int number, struct error *error)
{
    char text[128];
    enum status code = number == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    return error_set(error, code, "%s", strerror_r(number, text, sizeof text));
}

/* A pipe would block a worker, and could not be read again. */
static enum status read_open(int fd, struct buf *out, struct error *error)
{
    struct stat about;
    if (fstat(fd, &about) != 0) {
        return fail(errno, error);
    }
    if (!S_ISREG(about.st_mode)) {
        return error_set(error, STATUS_INVALID, "it is no regular file");
    }
    if ((uint64_t)about.st_size >= buf_room(out)) {
        return error_set(error, STATUS_TOO_LARGE, "it is too large for certificates or a key");
    }
    (void)buf_reserve(out, (size_t)about.st_size + 1); /* Growing would leave a copy of a key. */
    if (!descriptor_read(fd, DESCRIPTOR_NEXT, (size_t)about.st_size, out)) {
        return fail(errno, error);
    }
    buf_append_text(out, "\n");
    return STATUS_OK;
}

static enum status read_file(int dir_fd, const char *path, struct buf *out, struct error *error)
{
    int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return fail(errno, error);
    }
    enum status s = read_open(fd, out, error);
    (void)close(fd);
    return s;
}

static int is_hashed(const struct dirent *entry)
{
    return fnmatch(HASHED_NAME, entry->d_name, 0) == 0;
}

static enum status read_directory(const char *path, struct buf *out, struct error *error)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dirent **entries = NULL;
    int count = fd >= 0 ? scandirat(fd, ".", &entries, is_hashed, alphasort) : -1;
    enum status s = count >= 0 ? STATUS_OK : fail(errno, error);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        enum status read_as = s == STATUS_OK ? read_file(fd, name, out, error) : STATUS_OK;
        if (read_as != STATUS_OK && read_as != STATUS_NOT_FOUND) { /* Links may dangle. */
            s = error_wrap(error, read_as, "%s", name);
        }
        mem_free(entries[i]);
    }
    mem_free((void *)entries);
    if (fd >= 0) {
        (void)close(fd);
    }
    if (s == STATUS_OK && out->size == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "it has no hashed names; run `openssl rehash` on it");
    }
    return s;
}

enum status tls_files_read(void *owner,
                           const char *path,
                           bool is_directory,
                           struct buf *out,
                           struct error *error)
{
    (void)owner;
    return is_directory ? read_directory(path, out, error) : read_file(AT_FDCWD, path, out, error);
}

uint64_t tls_files_wall_ms(void)
{
    return (uint64_t)time(NULL) * 1000u;
}
