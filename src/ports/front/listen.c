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
    bool is_mute = f->server->is_stopping || l->is_zookeeper;
    bool has_room = !f->server->is_stopping && front_has_room(f);
    if (!has_room && (is_mute || !front_clear_spare_place(f))) {
        front_count_refusal(f, l->address, peer);
        if (l->is_zookeeper && !f->server->is_stopping) {
            zk_port_note_full(f->zookeeper, peer);
        }
        refuse(f, conn, bytes_of_text(is_mute ? "" : RESP_TOO_MANY_CLIENTS));
        return;
    }
    if (server_settings(f->server)->keepalive_s != LIMIT_SILENCE_S) {
        env_conn_keep_alive(conn, (uint32_t)server_settings(f->server)->keepalive_s);
    }
    /* kazoo polls the socket before each packet, so it overlooks a second one in a record. */
    if (l->is_zookeeper && l->is_tls) {
        tls_conn_separate_packets(conn);
    }
    struct connection *c = connection_accept(f, conn, peer, l);
    if (has_room) {
        f->server->stats->connections_received++;
    } else {
        connection_take_spare_place(c);
    }
}

/* `wanted` has all but its port. */
static enum status listen_at(struct front *f, struct front_listener wanted, struct error *error)
{
    for (size_t i = 0; i < f->guest_listener_count; i++) {
        if (f->listeners[i].address == wanted.address) {
            return STATUS_OK;
        }
    }
    ensure(f->listener_count < COUNT_OF(f->listeners));
    struct front_listener *l = &f->listeners[f->listener_count++];
    *l = wanted;
    l->port = (struct env_listener){
        .accepted = on_accepted,
        .owner = f,
        .allows_threads = true,
        .outline = l->is_zookeeper ? NULL : resp_outline,
    };
    if (!l->is_tls) {
        return env_listen(f->env, l->address, &l->port, error);
    }
    struct bytes answer = bytes_of_text(l->is_zookeeper ? "" : RESP_NEEDS_TLS);
    tls_set_peer_address(f->options.tls, f->options.peer_address);
    return tls_listen(f->options.tls, TLS_PORT_CLIENTS, l->address, &l->port, answer, error);
}

enum status front_listen(struct front *f, struct error *error)
{
    const struct front_options *o = &f->options;
    const struct {
        const char *name;
        const char *const *addresses;
        struct front_listener wanted;
    } kinds[] = {
        {"also", o->is_plain_closed ? NULL : o->listen_also, {.is_tls = false}},
        {"with TLS", o->listen_tls, {.is_tls = true}},
        {"for Cluster clients", o->cluster.listen, {.topology = o->cluster.topology}},
        {"for Cluster clients with TLS",
         o->cluster_tls.listen,
         {.topology = o->cluster_tls.topology, .is_tls = true}},
        {"for ZooKeeper clients", o->zookeeper.listen, {.is_zookeeper = true}},
        {"for ZooKeeper clients with TLS",
         o->zookeeper.listen_tls,
         {.is_zookeeper = true, .is_tls = true}},
    };
    enum status status = STATUS_OK;
    if (!o->is_plain_closed) {
        status = listen_at(f, (struct front_listener){.address = o->listen}, error);
    }
    for (size_t i = 0; i < COUNT_OF(kinds) && status == STATUS_OK; i++) {
        struct front_listener wanted = kinds[i].wanted;
        for (const char *const *at = kinds[i].addresses; at != NULL && *at != NULL; at++) {
            wanted.address = *at;
            status = listen_at(f, wanted, error);
            if (status != STATUS_OK) {
                return status;
            }
            env_log(f->env, ENV_LEVEL_INFO, "listening %s at=%s", kinds[i].name, *at);
        }
    }
    return status;
}

enum status front_open_as_guest(struct front *f,
                                struct env *env,
                                const struct front_options *options,
                                struct front_guest guest,
                                struct error *error)
{
    ensure(f->env == NULL);
    *f = (struct front){.env = env, .options = *options, .guest = guest};
    enum status status = front_listen(f, error);
    f->guest_listener_count = f->listener_count;
    return status;
}
