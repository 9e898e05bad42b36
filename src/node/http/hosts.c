#include "node/http/hosts.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

#include "security/tls/tls.h"

static bool is_ip_address(const char *name)
{
    struct in6_addr parsed;
    return inet_pton(AF_INET, name, &parsed) == 1 || inet_pton(AF_INET6, name, &parsed) == 1;
}

/* A star at the front of the pattern stands for any beginning. */
static bool fits(const char *pattern, size_t size, const char *name)
{
    size -= size > 2 && pattern[size - 1] == '.' ? 1 : 0;
    if (pattern[0] == '*' && strlen(name) >= size) {
        return strncasecmp(pattern + 1, name + strlen(name) - size + 1, size - 1) == 0;
    }
    return strlen(name) == size && strncasecmp(pattern, name, size) == 0;
}

static bool is_listed(const char *list, const char *name)
{
    while (list != NULL && list[0] != '\0') {
        size_t size = strcspn(list, ", ");
        if (fits(list, size, name)) {
            return true;
        }
        list += size + strspn(list + size, ", ");
    }
    return false;
}

/* The port does not matter, because tunnels and proxies have their own. */
bool hosts_read_name(const char *header, char out_name[ADDRESS_BYTES])
{
    char address[ADDRESS_BYTES + 1];
    bool has_port = address_host(bytes_of_text(header)).size > 0;
    (void)snprintf(address, sizeof address, "%s%s", header, has_port ? "" : ":80");
    struct bytes host = address_bare_host(bytes_of_text(address));
    out_name[bytes_copy(out_name, host).size] = '\0';
    if (header[0] == '[') {
        out_name[strcspn(out_name, "%")] = '\0'; /* A link-local address may name its interface. */
    }
    return out_name[0] != '\0';
}

bool hosts_admit(const struct hosts *hosts, const struct env_conn *conn, const char *header)
{
    char name[ADDRESS_BYTES];
    char address[ADDRESS_BYTES];
    return hosts_read_name(header, name) &&
           (is_ip_address(name) || strcasecmp(name, "localhost") == 0 ||
            is_listed(hosts->own, name) || is_listed(hosts->listed, name) ||
            (address_join(bytes_of_text(name), 1, address) && tls_conn_is_own_host(conn, address)));
}
