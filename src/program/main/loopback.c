#include "program/main/loopback.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"

enum loopback loopback_try_ipv6(uint16_t port)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return LOOPBACK_MISSING;
    }
    const struct sockaddr_in6 where = {
        .sin6_family = AF_INET6,
        .sin6_port = htons(port),
        .sin6_addr = IN6ADDR_LOOPBACK_INIT,
    };
    /* Like a node, set SO_REUSEADDR so that recently closed connections do not block the port. */
    int on = 1;
    int failed = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    ensure(failed == 0);
    enum loopback found = LOOPBACK_FREE;
    if (bind(fd, (const struct sockaddr *)&where, sizeof where) != 0) {
        found = errno == EADDRINUSE ? LOOPBACK_TAKEN : LOOPBACK_MISSING;
    }
    (void)close(fd);
    return found;
}

uint16_t loopback_reserve(uint16_t port)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return 0;
    }
    struct sockaddr_in where = {
        .sin_family = AF_INET,
        .sin_port = htons(port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    socklen_t size = sizeof where;
    int on = 1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, (const struct sockaddr *)&where, size) != 0 ||
        getsockname(fd, (struct sockaddr *)&where, &size) != 0) {
        (void)close(fd);
        return 0;
    }
    return ntohs(where.sin_port);
}
