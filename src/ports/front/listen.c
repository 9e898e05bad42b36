/* This file listens for clients, and accepts or refuses them. */
#include "base/assert.h"
#include "command/admin/settings.h"
#include "ports/front/connection.h"
#include "ports/front/resp/requests.h"
#include "security/tls/tls.h"

/* A refused connection has no session, so its events are ignored while it closes. */
static void ignore_read(struct env_conn *conn, struct bytes bytes)
{
    (void)conn;
    (void)bytes;
}

static void ignore_event(struct env_conn *conn)
{
    (void)conn;
}

static const struct env_conn_events refused_events = {
    .read = ignore_read,
    .ended = ignore_event,
    .drained = ignore_event,
    .closed = ignore_event,
};

static void refuse(struct front *f, struct env_conn *conn, struct bytes reply)
{
    conn->events = &refused_events;
    conn->owner = f;
    if (reply.size > 0) {
        (void)env_conn_write(conn, reply);
    }
    env_conn_close(conn);
}

void front_count_refusal(struct front *f, const char *port, const char *peer)
{
    reached("server: connection refused");
    f->server->stats->connections_rejected++;
    f->refused_maxclients = server_settings(f->server)->max_clients;
    if (!f->server->is_stopping) {
        server_note_failure(f->server, FAILURE_MAXCLIENTS, port, peer, bytes_of_text(""));
    }
}

/* It tells before it counts, so two siblings cannot both give the last place away. */
static uint64_t count_with_newcomer(const struct front *f)
{
    struct front_siblings *siblings = f->options.siblings;
    if (siblings == NULL) {
        return front_own_clients(f) + 1;
    }
    siblings->tell(siblings, front_own_clients(f) + 1);
    return siblings->count(siblings);
}

bool front_has_room(const struct front *f)
{
    return count_with_newcomer(f) <= server_settings(f->server)->max_clients;
}

struct front_room front_room(const struct front *f)
{
    struct front_siblings *siblings = f->options.siblings;
    if (siblings != NULL) {
        siblings->tell(siblings, front_own_clients(f));
    }
    return (struct front_room){
        .server_clients = siblings != NULL ? siblings->count(siblings) : front_own_clients(f),
        .spare_clients = f->spare_count,
        .has_grown = server_settings(f->server)->max_clients > f->refused_maxclients,
    };
}

static void refuse_as_guest(struct front *f, struct env_conn *conn)
{
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    f->guest.write_refusal(f->guest.owner, &reply);
    refuse(f, conn, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void on_accepted(struct env_listener *listener, struct env_conn *conn, const char *peer)
{
    struct front *f = listener->owner;
    const struct front_listener *l = container_of(listener, struct front_listener, port);
    if (f->server == NULL) {
        refuse_as_guest(f, conn);
        return;
    }
    bool is_mute = f->server->is_stopping || front_is_for_zookeeper(l->kind);
    bool has_room = !f->server->is_stopping && front_has_room(f);
    if (!has_room && (is_mute || !front_clear_spare_place(f))) {
        front_count_refusal(f, l->address, peer);
        if (front_is_for_zookeeper(l->kind) && !f->server->is_stopping) {
            zk_port_note_full(f->zookeeper, peer);
        }
        refuse(f, conn, bytes_of_text(is_mute ? "" : RESP_TOO_MANY_CLIENTS));
        return;
    }
    if (server_settings(f->server)->keepalive_s != LIMIT_SILENCE_S && !listener->is_unix) {
        env_conn_keep_alive(conn, (uint32_t)server_settings(f->server)->keepalive_s);
    }
    /* kazoo polls the socket before each packet, so it overlooks a second one in a record. */
    if (l->kind == LISTEN_ZOOKEEPER_TLS) {
        tls_conn_separate_packets(conn);
    }
    struct connection *c = connection_accept(f, conn, peer, l);
    if (has_room) {
        f->server->stats->connections_received++;
    } else {
        connection_take_spare_place(c);
    }
}

enum status front_listen_at(struct env *env,
                            struct tls *tls,
                            const struct listen_addresses *addresses,
                            struct front_listener model,
                            struct front_listener *listeners,
                            struct error *error)
{
    const struct listen_row *row = &listen_table[model.kind];
    enum tls_port use = model.kind == LISTEN_SENTINEL_TLS ? TLS_PORT_SENTINEL : TLS_PORT_CLIENTS;
    struct bytes answer = bytes_of_text(front_is_for_zookeeper(model.kind) ? "" : RESP_NEEDS_TLS);
    enum status s = STATUS_OK;
    for (size_t i = 0; addresses->at[model.kind][i] != NULL && s == STATUS_OK; i++) {
        struct front_listener *l = &listeners[i];
        if (l->address == NULL) {
            *l = model;
            l->address = addresses->at[model.kind][i];
            s = row->is_tls ? tls_listen(tls, use, l->address, &l->port, answer, error)
                            : env_listen(env, l->address, &l->port, error);
        }
        /* The node logs its first plain address itself, once it has started. */
        if (s == STATUS_OK && (model.kind != LISTEN_PLAIN || i > 0)) {
            env_log(env, ENV_LEVEL_INFO, "listening %s at=%s", row->log_words, l->address);
        }
    }
    return s;
}

static enum status listen_at_socket(struct front *f, struct error *error)
{
    const struct listen_socket *socket = &f->options.listen->unix_socket;
    struct front_listener *l = &f->unix_listener;
    if (socket->path == NULL || l->address != NULL) {
        return STATUS_OK;
    }
    *l = (struct front_listener){
        .port = {.accepted = on_accepted,
                 .owner = f,
                 .is_unix = true,
                 .file_mode = socket->file_mode,
                 .allows_threads = true,
                 .outline = resp_outline},
        .kind = LISTEN_PLAIN,
        .address = socket->path,
    };
    enum status s = env_listen(f->env, l->address, &l->port, error);
    if (s == STATUS_OK) {
        env_log(f->env, ENV_LEVEL_INFO, "listening on a Unix socket at=%s", l->address);
    }
    return s;
}

/* A guest opens only the ordinary ports and the socket. The Sentinel ports are not the front's. */
enum status front_listen(struct front *f, struct error *error)
{
    const struct front_options *o = &f->options;
    size_t end = f->server != NULL ? COUNT_OF(f->listeners) : LISTEN_TLS + 1;
    enum status s = STATUS_OK;
    if (o->listen->at[LISTEN_TLS][0] != NULL) {
        tls_set_peer_address(o->tls, o->peer_address);
    }
    for (enum listen_kind k = 0; k < end && s == STATUS_OK; k++) {
        struct front_listener model = {
            .port = {.accepted = on_accepted, .owner = f, .allows_threads = true},
            .kind = k,
        };
        model.port.outline = front_is_for_zookeeper(k) ? NULL : resp_outline;
        s = front_listen_at(f->env, o->tls, o->listen, model, f->listeners[k], error);
    }
    return s == STATUS_OK ? listen_at_socket(f, error) : s;
}

enum status front_open_as_guest(struct front *f,
                                struct env *env,
                                const struct front_options *options,
                                struct front_guest guest,
                                struct error *error)
{
    ensure(f->env == NULL);
    *f = (struct front){.env = env, .options = *options, .guest = guest};
    return front_listen(f, error);
}
