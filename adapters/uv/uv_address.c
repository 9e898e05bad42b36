/* Converts between the text "host:port" and socket addresses. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "uv_env.h"
#include "uv_internal.h"

void uv_address_format(const struct sockaddr_storage *peer, char *out_text, size_t size)
{
    char host[INET6_ADDRSTRLEN] = "?";
    int port = 0;
    if (peer->ss_family == AF_UNIX) {
        (void)snprintf(out_text, size, "%s:0", uv_unix_path(peer));
    } else if (peer->ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)peer;
        (void)uv_ip6_name(v6, host, sizeof host);
        port = ntohs(v6->sin6_port);
        (void)snprintf(out_text, size, "[%s]:%d", host, port);
    } else {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)peer;
        (void)uv_ip4_name(v4, host, sizeof host);
        port = ntohs(v4->sin_port); /* NOLINT(clang-analyzer-core.CallAndMessage): accept4 set it */
        (void)snprintf(out_text, size, "%s:%d", host, port);
    }
}

bool uv_address_is_any(const char *formatted)
{
    return strncmp(formatted, "0.0.0.0:", strlen("0.0.0.0:")) == 0 ||
           strncmp(formatted, "[::]:", strlen("[::]:")) == 0;
}

static bool parse_port(const char *text, uint16_t *out_port)
{
    int64_t port = 0;
    if (!bytes_to_i64(bytes_of_text(text), &port) || port < 1 || port > UINT16_MAX) {
        return false;
    }
    *out_port = (uint16_t)port;
    return true;
}

const char *uv_address_split(const char *text, struct uv_address *out_address)
{
    struct uv_address a = {0};
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text) {
        return "write it as HOST:PORT";
    }
    if (!parse_port(colon + 1, &a.port)) {
        return "the port must be a number from 1 to 65535";
    }
    a.is_bracketed = text[0] == '[' && colon[-1] == ']';
    const char *begin = text + (a.is_bracketed ? 1 : 0);
    size_t size = (size_t)(colon - begin) - (a.is_bracketed ? 1 : 0);
    if (size == 0 || size >= sizeof a.host) {
        return "a host has 1 to 255 characters";
    }
    memcpy(a.host, begin, size);
    *out_address = a;
    return NULL;
}

bool uv_address_is_name(const struct uv_address *a)
{
    bool has_letter = false;
    for (const char *at = a->host; *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && strchr("-_.", *at) == NULL) {
            return false;
        }
        has_letter = has_letter || isalpha((unsigned char)*at);
    }
    return has_letter && !a->is_bracketed && strcasecmp(a->host, "localhost") != 0;
}

const char *uv_address_parse(const struct uv_address *a, struct sockaddr_storage *out_where)
{
    memset(out_where, 0, sizeof *out_where);
    if (a->is_bracketed) {
        int failed = uv_ip6_addr(a->host, a->port, (struct sockaddr_in6 *)(void *)out_where);
        return failed == 0 ? NULL : "what stands in brackets must be an IPv6 address";
    }
    const char *numeric = strcasecmp(a->host, "localhost") == 0 ? "127.0.0.1" : a->host;
    int failed = uv_ip4_addr(numeric, a->port, (struct sockaddr_in *)(void *)out_where);
    return failed == 0 ? NULL : "the host must be a name or a numeric address (IPv6 in brackets)";
}

enum status uv_address_check(const char *address, struct error *error)
{
    struct uv_address parts;
    struct sockaddr_storage where;
    const char *complaint = uv_address_split(address, &parts);
    if (complaint == NULL && uv_address_is_name(&parts)) {
        return STATUS_OK;
    }
    if (complaint == NULL) {
        parts.port = 0;
        complaint = uv_address_parse(&parts, &where);
    }
    if (complaint != NULL) {
        return error_set(error, STATUS_INVALID, "%s", complaint);
    }
    int fd = socket(where.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool has_failed = fd < 0 || bind(fd, (const struct sockaddr *)&where, sizeof where) != 0;
    bool is_missing = has_failed && (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL);
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_missing ? error_set(error, STATUS_NOT_FOUND, "this machine has no such address")
                      : STATUS_OK;
}
