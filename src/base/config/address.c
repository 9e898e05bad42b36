#include "base/config/address.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

/* Returns the index of the last colon, or address.size if there is none. */
static size_t last_colon(struct bytes address)
{
    for (size_t at = address.size; at > 0; at--) {
        if (address.data[at - 1] == ':') {
            return at - 1;
        }
    }
    return address.size;
}

bool address_split(struct bytes address, struct bytes *out_host, uint16_t *out_port)
{
    size_t colon = last_colon(address);
    if (address.size >= ADDRESS_BYTES || colon == address.size || colon == 0) {
        return false;
    }
    int64_t port = 0;
    struct bytes digits = bytes_of(address.data + colon + 1, address.size - colon - 1);
    if (!bytes_to_i64(digits, &port) || port < 1 || port > UINT16_MAX) {
        return false;
    }
    bool is_bracketed = address.data[0] == '[';
    if (is_bracketed != (address.data[colon - 1] == ']')) {
        return false;
    }
    size_t edge = is_bracketed ? 1 : 0;
    if (colon <= 2 * edge) {
        return false;
    }
    struct bytes host = bytes_of(address.data + edge, colon - 2 * edge);
    for (size_t i = 0; i < host.size; i++) {
        uint8_t c = host.data[i];
        /* A bare colon is an IPv6 address whose brackets were forgotten, or two addresses. */
        if (c <= ' ' || c == 0x7f || c == ',' || c == '[' || c == ']' ||
            (c == ':' && !is_bracketed)) {
            return false;
        }
    }
    *out_host = host;
    *out_port = (uint16_t)port;
    return true;
}

struct bytes address_host(struct bytes address)
{
    struct bytes host = {0};
    uint16_t port = 0;
    return address_split(address, &host, &port) ? host : bytes_of_text("");
}

bool address_is_path(const char *address)
{
    return address[0] == '/' && address_host(bytes_of_text(address)).size == 0;
}

struct bytes address_bare_host(struct bytes address)
{
    struct bytes host = address_host(address);
    host.size -= host.size > 0 && host.data[host.size - 1] == '.' ? 1 : 0;
    return host;
}

uint16_t address_port(struct bytes address)
{
    struct bytes host = {0};
    uint16_t port = 0;
    return address_split(address, &host, &port) ? port : 0;
}

bool address_join(struct bytes host, uint32_t port, char out_address[ADDRESS_BYTES])
{
    bool needs_brackets = last_colon(host) < host.size && host.data[0] != '[';
    int size = snprintf(out_address,
                        ADDRESS_BYTES,
                        needs_brackets ? "[%.*s]:%" PRIu32 : "%.*s:%" PRIu32,
                        (int)host.size,
                        (const char *)host.data,
                        port);
    return size < (int)ADDRESS_BYTES && address_port(bytes_of_text(out_address)) != 0;
}

bool address_host_is_name(struct bytes host)
{
    bool has_letter = false;
    for (size_t i = 0; i < host.size; i++) {
        has_letter = has_letter || isalpha(host.data[i]);
    }
    return has_letter && last_colon(host) == host.size && !bytes_equal_nocase(host, "localhost");
}

/* A name such as 127.example.com is resolved like any other, and may stand for any machine. */
static bool is_numeric_loopback(struct bytes host)
{
    if (host.size <= 4 || !bytes_equal_text(bytes_of(host.data, 4), "127.")) {
        return false;
    }
    unsigned parts = 1;
    for (size_t at = 4; at <= host.size; parts++) {
        const uint8_t *dot = memchr(host.data + at, '.', host.size - at);
        size_t size = dot != NULL ? (size_t)(dot - host.data) - at : host.size - at;
        int64_t number = 0;
        if (!bytes_to_i64(bytes_of(host.data + at, size), &number) || number < 0 ||
            number > UINT8_MAX) {
            return false;
        }
        at += size + 1;
    }
    return parts <= 4;
}

bool address_host_is_loopback(struct bytes host)
{
    return is_numeric_loopback(host) || bytes_equal_text(host, "::1") ||
           bytes_equal_nocase(host, "localhost");
}

bool address_host_is_any(struct bytes host)
{
    return bytes_equal_text(host, "0.0.0.0") || bytes_equal_text(host, "::") ||
           bytes_equal_text(host, "*");
}

static struct bytes numeric_host(struct bytes host)
{
    return bytes_equal_nocase(host, "localhost") ? bytes_of_text("127.0.0.1") : host;
}

static bool is_same_host(struct bytes a, struct bytes b)
{
    return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

bool address_is_same(struct bytes a, struct bytes b)
{
    struct bytes host_a = {0};
    struct bytes host_b = {0};
    uint16_t port_a = 0;
    uint16_t port_b = 0;
    return address_split(a, &host_a, &port_a) && address_split(b, &host_b, &port_b) &&
           port_a == port_b && is_same_host(numeric_host(host_a), numeric_host(host_b));
}

bool address_for_peers(const char *client, char out_address[ADDRESS_BYTES])
{
    struct bytes host = {0};
    uint16_t port = 0;
    return address_split(bytes_of_text(client), &host, &port) &&
           address_join(host, port + ADDRESS_PEER_PORT_DISTANCE, out_address);
}

bool address_is_listed(const struct address_list *list, const char *address)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (address_is_same(bytes_of_text(list->text[i]), bytes_of_text(address))) {
            return true;
        }
    }
    return false;
}
