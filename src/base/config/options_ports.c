#include "base/config/options_ports.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/config/parser.h"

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
        list.count += address_is_listed(&list, to) ? 0 : 1;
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
            return options_refuse(error,
                                  "--%s has no effect without --tls-port or --tls-cluster",
                                  tls_setting_name((enum tls_setting)i));
        }
    }
    return tls_settings_check(&o->tls, o->tls_port != 0, "--", error);
}

/*
 * --port 0 promises that no client is served without TLS. So a plain port is closed if it has a
 * partner with TLS. Otherwise it becomes that partner, and takes its announced port along.
 */
static enum status settle_pair(struct options *o, enum listen_kind tls, struct error *error)
{
    const struct listen_row *row = &listen_table[tls];
    uint32_t *announced = o->node.announce_ports;
    if (o->listen[tls].count > 0 && o->tls_port == 0) {
        return options_refuse(error, "%s needs --tls-port", row->option);
    }
    if (!o->node.is_plain_closed) {
        return STATUS_OK;
    }
    if (o->tls_port == 0 && o->listen[row->partner].count > 0) {
        return options_refuse(error,
                              "%s needs --tls-port, since --port 0 allows no port without TLS",
                              listen_table[row->partner].option);
    }
    if (o->listen[tls].count == 0) {
        o->listen[tls] = o->listen[row->partner];
        if (row->endpoint != ENDPOINT_COUNT && announced[row->endpoint] == 0) {
            announced[row->endpoint] = announced[listen_table[row->partner].endpoint];
        }
    }
    o->listen[row->partner].count = 0;
    return STATUS_OK;
}

static enum status check_sentinel_password(const struct options *o, struct error *error)
{
    bool has_text = o->sentinel_requirepass[0] != '\0';
    bool has_file = o->sentinel_requirepass_file != NULL;
    if (has_text && has_file) {
        return options_refuse(
            error,
            "give --sentinel-requirepass or --sentinel-requirepass-file, not both");
    }
    if ((has_text || has_file) &&
        o->listen[LISTEN_SENTINEL].count + o->listen[LISTEN_SENTINEL_TLS].count == 0) {
        return options_refuse(error,
                              "--sentinel-requirepass%s protects nothing without --listen-sentinel",
                              has_file ? "-file" : "");
    }
    return STATUS_OK;
}

static bool is_callable_host(const char *given)
{
    char address[ADDRESS_BYTES];
    char host[ADDRESS_BYTES] = "";
    struct in6_addr parsed;
    if (!address_join(bytes_of_text(given), UINT16_MAX, address)) {
        return false;
    }
    (void)bytes_copy(host, address_host(bytes_of_text(address)));
    const char *at = host;
    while (isalnum((unsigned char)*at) || *at == '-' || *at == '_' || *at == '.') {
        at++;
    }
    return !address_host_is_any(bytes_of_text(host)) &&
           (address[0] == '[' ? inet_pton(AF_INET6, host, &parsed) == 1 : *at == '\0');
}

static enum status settle_unix_socket(struct options *o, struct error *error)
{
    struct listen_socket *socket = &o->unix_socket;
    const char *mode = o->unixsocketperm != NULL ? o->unixsocketperm : "0";
    char *end = NULL;
    unsigned long bits = strtoul(mode, &end, 8);
    if (!isdigit((unsigned char)mode[0]) || *end != '\0' || bits > 0777) {
        return options_refuse(error, "--unixsocketperm %s: write it in octal, from 0 to 777", mode);
    }
    socket->file_mode = (uint32_t)bits;
    /* Redis' files switch the socket off with an empty path. */
    if (socket->path != NULL && socket->path[0] == '\0') {
        socket->path = NULL;
    }
    if (socket->path != NULL && strlen(socket->path) > LIMIT_SOCKET_PATH_BYTES) {
        return options_refuse(error,
                              "--unixsocket: the path of a socket has at most %u bytes",
                              LIMIT_SOCKET_PATH_BYTES);
    }
    if (o->port == 0 && o->tls_port == 0 && socket->path == NULL) {
        return options_refuse(
            error,
            "--port 0 leaves no port for clients; give --tls-port or --unixsocket");
    }
    return STATUS_OK;
}

enum status options_settle_ports(struct options *o, struct error *error)
{
    enum status s = settle_unix_socket(o, error);
    if (s != STATUS_OK) {
        return s;
    }
    o->node.is_plain_closed = o->port == 0;
    if (!o->node.is_plain_closed && o->port != OPTIONS_PORT_NOT_GIVEN) {
        o->listen[LISTEN_PLAIN] = at_port(&o->listen[LISTEN_PLAIN], o->port);
    }
    if (o->tls_port != 0) {
        o->listen[LISTEN_TLS] = at_port(&o->listen[LISTEN_PLAIN], o->tls_port);
    }
    for (uint32_t i = 0; i < o->listen[LISTEN_TLS].count && !o->node.is_plain_closed; i++) {
        if (address_is_listed(&o->listen[LISTEN_PLAIN], o->listen[LISTEN_TLS].text[i])) {
            return options_refuse(
                error,
                "--tls-port %" PRIu32
                ": that is the plain port; take another, or close the plain one with --port 0",
                o->tls_port);
        }
    }
    if (o->node.announce_host != NULL && !is_callable_host(o->node.announce_host)) {
        return options_refuse(
            error,
            "--announce-host %s: name one host that clients can call, without a port",
            o->node.announce_host);
    }
    if (o->node.zookeeper_timeout_min_ms > o->node.zookeeper_timeout_max_ms) {
        return options_refuse(error,
                              "--zookeeper-min-session-timeout %" PRIu32
                              " is above --zookeeper-max-session-timeout %" PRIu32,
                              o->node.zookeeper_timeout_min_ms,
                              o->node.zookeeper_timeout_max_ms);
    }
    o->is_zookeeper_plain_closed = o->node.is_plain_closed &&
                                   o->listen[LISTEN_ZOOKEEPER].count > 0 &&
                                   o->listen[LISTEN_ZOOKEEPER_TLS].count > 0;
    s = check_sentinel_password(o, error);
    for (enum listen_kind k = LISTEN_TLS + 1; k < LISTEN_KIND_COUNT && s == STATUS_OK; k++) {
        s = listen_table[k].is_tls ? settle_pair(o, k, error) : STATUS_OK;
    }
    return s == STATUS_OK ? check_tls(o, error) : s;
}

static bool is_exposed(const char *address)
{
    struct bytes host = address_host(bytes_of_text(address));
    return host.size > 0 && !address_host_is_loopback(host);
}

/* Returns the first address beyond loopback, or NULL. */
static const char *find_exposed(const struct address_list *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (is_exposed(list->text[i])) {
            return list->text[i];
        }
    }
    return NULL;
}

bool options_serve_network(const struct options *o)
{
    for (enum listen_kind k = 0; k < LISTEN_PEERS; k++) {
        if (find_exposed(&o->listen[k]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Counts the ports for clients and peers that are bound at this address. */
static int count_uses(const struct options *o, const char *address)
{
    bool is_peer = address_is_same(bytes_of_text(address), bytes_of_text(o->peer_listen));
    int count = is_peer && o->listen[LISTEN_PEERS].count == 0;
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        count += options_binds(o, k) && address_is_listed(&o->listen[k], address);
    }
    return count;
}

bool options_has_password(const struct options *o)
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
        return options_refuse(error, "--http-auth-clients %s: there are yes and no", when);
    }
    if (o->http_hosts != NULL && !are_host_names(o->http_hosts)) {
        return options_refuse(error,
                              "--http-hosts %s: write NAME,*.NAME without schemes or ports",
                              o->http_hosts);
    }
    if (o->http == NULL) {
        return STATUS_OK;
    }
    if (address_host(bytes_of_text(o->http)).size == 0) {
        return options_refuse(error, "--http %s: write it as HOST:PORT, IPv6 in brackets", o->http);
    }
    if (count_uses(o, o->http) > 0) {
        return options_refuse(error,
                              "--http %s: that port is for clients or peers; take another",
                              o->http);
    }
    if (o->insecure || !is_exposed(o->http) || (options_has_password(o) && o->tls_port != 0)) {
        return STATUS_OK;
    }
    return options_refuse(error,
                          "--http %s: beyond loopback this node needs %s%sor else --insecure",
                          o->http,
                          options_has_password(o) ? "" : "a password (--requirepass-file), ",
                          o->tls_port != 0 ? "" : "TLS (--tls-port), ");
}

/* The address is NULL if the option has none beyond loopback. */
static enum status check_guards(const struct options *o,
                                const char *option,
                                const char *address,
                                bool is_plain,
                                struct error *error)
{
    if (o->insecure || address == NULL) {
        return STATUS_OK;
    }
    bool has_password = options_has_password(o);
    bool has_plain_peers = o->peer_listen[0] != '\0' && tls_settings_cluster(&o->tls) != TLS_YES;
    if (has_password && !is_plain && !has_plain_peers) {
        return STATUS_OK;
    }
    const char *to_close = o->tls_port != 0
                               ? "no plain port (--port 0), "
                               : "TLS instead of the plain port (--tls-port and --port 0), ";
    return options_refuse(error,
                          "%s %s: beyond loopback this node needs %s%s%sor else --insecure",
                          option,
                          address,
                          has_password ? "" : "a password (--requirepass-file), ",
                          is_plain ? to_close : "",
                          has_plain_peers ? "TLS between nodes (--tls-cluster yes), " : "");
}

/*
 * Even the Sentinel port, which tells only addresses, needs TLS beyond loopback: clients take the
 * cluster's password to whatever address they are told.
 */
static enum status check_list(const struct options *o, enum listen_kind kind, struct error *error)
{
    const struct listen_row *row = &listen_table[kind];
    const struct address_list *list = &o->listen[kind];
    const char *option =
        listen_table[row->is_tls && o->node.is_plain_closed ? row->partner : kind].option;
    for (uint32_t i = 0; i < list->count; i++) {
        if (count_uses(o, list->text[i]) > 1) {
            return options_refuse(error,
                                  "%s %s: that port has another use; take another",
                                  option,
                                  list->text[i]);
        }
    }
    return check_guards(o, option, find_exposed(list), !row->is_tls && kind != LISTEN_PEERS, error);
}

/* --zookeeper-user waives the password, so only certificates can keep strangers out. */
static enum status check_zookeeper(const struct options *o, struct error *error)
{
    if (o->node.zookeeper_user != NULL && !o->insecure &&
        find_exposed(&o->listen[LISTEN_ZOOKEEPER_TLS]) != NULL &&
        tls_settings_auth_clients(&o->tls) != TLS_YES) {
        return options_refuse(
            error,
            "--zookeeper-user: beyond loopback this node needs certificates of clients "
            "(--tls-auth-clients yes), or else --insecure");
    }
    return STATUS_OK;
}

enum status options_check_exposure(const struct options *o, struct error *error)
{
    if (address_is_listed(&o->listen[LISTEN_TLS], o->peer_listen)) {
        return options_refuse(error,
                              "--tls-port %" PRIu32 ": that is the port for peers; take another",
                              o->tls_port);
    }
    bool has_port = !o->node.is_plain_closed || o->tls_port != 0;
    const char *peer = is_exposed(o->peer_listen) ? o->peer_listen : NULL;
    enum status s = check_guards(o,
                                 "--listen",
                                 has_port ? find_exposed(&o->listen[LISTEN_PLAIN]) : NULL,
                                 !o->node.is_plain_closed,
                                 error);
    for (enum listen_kind k = LISTEN_TLS + 1; k < LISTEN_KIND_COUNT && s == STATUS_OK; k++) {
        s = check_list(o, k, error);
    }
    s = s == STATUS_OK ? check_zookeeper(o, error) : s;
    return s == STATUS_OK ? check_guards(o, "--peer", peer, false, error) : s;
}
