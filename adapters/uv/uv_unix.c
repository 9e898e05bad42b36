/* Opens and removes the file of a Unix socket for listening (UV-23). */
#include <errno.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "uv_internal.h"

_Static_assert(sizeof(struct sockaddr_un) <= sizeof(struct sockaddr_storage), "a path fits");
_Static_assert(sizeof((struct sockaddr_un){0}.sun_path) > LIMIT_SOCKET_PATH_BYTES, "with its end");

const char *uv_unix_path(const struct sockaddr_storage *where)
{
    return ((const struct sockaddr_un *)(const void *)where)->sun_path;
}

bool uv_unix_parse(const char *path, struct sockaddr_storage *out_where)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (path[0] == '\0' || strlen(path) > LIMIT_SOCKET_PATH_BYTES) {
        return false;
    }
    memcpy(address.sun_path, path, strlen(path));
    memset(out_where, 0, sizeof *out_where);
    memcpy(out_where, &address, sizeof address);
    return true;
}

/* A process that was killed has left its socket behind, and only such a one refuses connections. */
static bool is_stale(const struct sockaddr_storage *where)
{
    struct stat file;
    if (lstat(uv_unix_path(where), &file) != 0 || !S_ISSOCK(file.st_mode)) {
        return false;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    bool is_refused =
        connect(fd, (const struct sockaddr *)where, sizeof(struct sockaddr_un)) != 0 &&
        errno == ECONNREFUSED;
    (void)close(fd);
    return is_refused;
}

/* The caller listens only afterwards, so nobody connects before the permissions are set. */
bool uv_unix_bind(int fd, const struct sockaddr_storage *where, uint32_t file_mode)
{
    const char *path = uv_unix_path(where);
    if (is_stale(where) && unlink(path) != 0) {
        return false;
    }
    return bind(fd, (const struct sockaddr *)where, sizeof(struct sockaddr_un)) == 0 &&
           (file_mode == 0 || chmod(path, file_mode) == 0);
}

void uv_unix_remove(int listening)
{
    struct sockaddr_storage where = {0};
    socklen_t size = sizeof where;
    if (getsockname(listening, (struct sockaddr *)&where, &size) == 0 &&
        where.ss_family == AF_UNIX) {
        (void)unlink(uv_unix_path(&where));
    }
}
