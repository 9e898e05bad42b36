#include "config/options_ports.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

static bool is_listed(const struct address_list *list, const char *address)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (address_is_same(bytes_of_text(list->text[i]), bytes_of_text(address))) {
            return true;
        }
    }
    return false;
}

/* Returns the hosts of a list, each once, with this port. */
static struct address_list at_port(const struct address_list *hosts, uint32_t port)
{
    struct address_list list = {0};
    for (uint32_t i = 0; i < hosts->count; i++) {
        const char *from = hosts->text[i];
        char *to = list.text[list.count];
        (void)snprintf(to,
                       ADDRESS_BYTES,
                       "%.*s:%" PRIu32,
                       (int)(strrchr(from, ':') - from),
                       from,
                       port);
        list.count += is_listed(&list, to) ? 0 : 1;
    }
    return list;
}

/* An operator who names a certificate believes that it is used. */
static enum status check_tls(const struct options *o, struct error *error)
{
    bool is_used = tls_settings_are_used(&o->tls, o->tls_port != 0);
    for (unsigned i = 0; i < TLS_PATH_COUNT && !is_used; i++) {
        if (tls_settings_have(&o->tls, (enum tls_setting)i) &&
            !tls_settings_have(&o->tls, TLS_CLUSTER)) {
            return error_set(error,
                             STATUS_INVALID,
                             "--%s has no effect without --tls-port or --tls-cluster",
                             tls_setting_name((enum tls_setting)i));
        }
    }
    return tls_settings_check(&o->tls, o->tls_port != 0, "--", error);
}

enum status options_settle_ports(struct options *o, struct error *error)
{
    o->is_plain_closed = o->port == 0;
    if (o->is_plain_closed && o->tls_port == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "--port 0 leaves no port for clients; give --tls-port");
    }
    if (!o->is_plain_closed && o->port != OPTIONS_PORT_NOT_GIVEN) {
        o->listen = at_port(&o->listen, o->port);
    }
    if (o->tls_port != 0) {
        o->listen_tls = at_port(&o->listen, o->tls_port);
    }
    for (uint32_t i = 0; i < o->listen_tls.count && !o->is_plain_closed; i++) {
        if (is_listed(&o->listen, o->listen_tls.text[i])) {
            return error_set(
                error,
                STATUS_INVALID,
                "--tls-port %" PRIu32
                ": that is the plain port; take another, or close the plain one with --port 0",
                o->tls_port);
        }
    }
    return check_tls(o, error);
}

static bool is_exposed(const char *address)
{
    struct bytes host = address_host(bytes_of_text(address));
    return host.size > 0 && !address_host_is_loopback(host);
}

static bool is_password_given(const struct options *o)
{
    return o->requirepass[0] != '\0' || o->requirepass_file != NULL;
}

/* A star must be a whole first label, or `*example.com` would admit a stranger's domain. */
static bool are_host_names(const char *list)
{
    for (const char *at = list; *at != '\0'; at++) {
        bool is_star = *at == '*' && (at == list || strchr(", ", at[-1]) != NULL) &&
                       strchr("., ", at[1]) != NULL;
        if (!is_star && !isalnum((unsigned char)*at) && strchr("-_., ", *at) == NULL) {
            return false;
        }
    }
    return true;
}

enum status options_check_http(const struct options *o, struct error *error)
{
    const char *when = o->http_auth_clients;
    if (when != NULL && strcasecmp(when, "yes") != 0 && strcasecmp(when, "no") != 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "--http-auth-clients %s: there are yes and no",
                         when);
    }
    if (o->http_hosts != NULL && !are_host_names(o->http_hosts)) {
        return error_set(error,
                         STATUS_INVALID,
                         "--http-hosts %s: write NAME,*.NAME without schemes or ports",
                         o->http_hosts);
    }
    if (o->http == NULL) {
        return STATUS_OK;
    }
    if (address_host(bytes_of_text(o->http)).size == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "--http %s: write it as HOST:PORT, IPv6 in brackets",
                         o->http);
    }
    if ((!o->is_plain_closed && is_listed(&o->listen, o->http)) ||
        is_listed(&o->listen_tls, o->http) ||
        address_is_same(bytes_of_text(o->http), bytes_of_text(o->peer_listen))) {
        return error_set(error,
                         STATUS_INVALID,
                         "--http %s: that port is for clients or peers; take another",
                         o->http);
    }
    if (o->insecure || !is_exposed(o->http) || (is_password_given(o) && o->tls_port != 0)) {
        return STATUS_OK;
    }
    return error_set(error,
                     STATUS_INVALID,
                     "--http %s: beyond loopback this node needs %s%sor else --insecure",
                     o->http,
                     is_password_given(o) ? "" : "a password (--requirepass-file), ",
                     o->tls_port != 0 ? "" : "TLS (--tls-port), ");
}

enum status options_check_exposure(const struct options *o, struct error *error)
{
    if (is_listed(&o->listen_tls, o->peer_listen)) {
        return error_set(error,
                         STATUS_INVALID,
                         "--tls-port %" PRIu32 ": that is the port for peers; take another",
                         o->tls_port);
    }
    const char *for_clients = NULL;
    for (uint32_t i = o->listen.count; i > 0; i--) {
        for_clients = is_exposed(o->listen.text[i - 1]) ? o->listen.text[i - 1] : for_clients;
    }
    if (o->insecure || (for_clients == NULL && !is_exposed(o->peer_listen))) {
        return STATUS_OK;
    }
    bool has_password = is_password_given(o);
    bool is_plain = for_clients != NULL && !o->is_plain_closed;
    bool has_plain_peers = o->peer_listen[0] != '\0' && tls_settings_cluster(&o->tls) != TLS_YES;
    if (has_password && !is_plain && !has_plain_peers) {
        return STATUS_OK;
    }
    const char *to_close = o->tls_port != 0
                               ? "no plain port (--port 0), "
                               : "TLS instead of the plain port (--tls-port and --port 0), ";
    return error_set(error,
                     STATUS_INVALID,
                     "%s %s: beyond loopback this node needs %s%s%sor else --insecure",
                     for_clients != NULL ? "--listen" : "--peer",
                     for_clients != NULL ? for_clients : o->peer_listen,
                     has_password ? "" : "a password (--requirepass-file), ",
                     is_plain ? to_close : "",
                     has_plain_peers ? "TLS between nodes (--tls-cluster yes), " : "");
}
