#include "ports/front/zookeeper/port.h"

#include <inttypes.h>

#include "base/mem.h"
#include "base/units.h"
#include "command/admin/client_audit.h"
#include "ports/front/zookeeper/client.h"

#define STRANGERS_PERIOD_US ((uint64_t)60 * SECOND_US)
#define QUIET_US ((uint64_t)10 * SECOND_US)

static struct zk_client *find(const struct zk_port *port, uint64_t id)
{
    return omap_get_pointer(&port->attached, bytes_of(&id, sizeof id));
}

/* This only speeds up what the connection's next write or renewal would find out. */
static void on_session_changed(void *owner, uint64_t id, uint64_t version)
{
    struct zk_client *z = find(owner, id);
    if (z != NULL && (version == 0 || version > z->version)) {
        zk_client_lose_session(z);
    }
}

/* The answers to two handshakes for one session may arrive in either order. */
void zk_port_attach(struct zk_port *port, struct zk_client *z)
{
    struct zk_client *other = find(port, z->id);
    if (other != NULL && other->version > z->version) {
        zk_client_lose_session(z);
        return;
    }
    on_session_changed(port, z->id, z->version);
    omap_put_pointer(&port->attached, bytes_of(&z->id, sizeof z->id), z);
}

void zk_port_detach(struct zk_port *port, struct zk_client *z)
{
    list_remove(&z->newcomer_link);
    if (find(port, z->id) == z) {
        omap_remove(&port->attached, bytes_of(&z->id, sizeof z->id));
    }
}

bool zk_port_admit_stranger(struct zk_port *port)
{
    uint64_t now_us = env_now_us(port->server->env);
    if (now_us >= port->period_end_us) {
        port->period_end_us = now_us + STRANGERS_PERIOD_US;
        port->strangers = 0;
    }
    bool has_room = port->strangers < LIMIT_ZOOKEEPER_STRANGERS;
    port->strangers += has_room ? 1 : 0;
    return has_room;
}

enum env_level zk_log_level(struct env *env, uint64_t *quiet_until_us, enum env_level level)
{
    if (env_now_us(env) < *quiet_until_us) {
        return ENV_LEVEL_DEBUG;
    }
    *quiet_until_us = env_now_us(env) + QUIET_US;
    return level;
}

/* The protocol cannot tell a client why it is dropped, so only the log and the doctor can. */
void zk_note_drop(struct zk_client *z, enum failure_cause cause, struct bytes why)
{
    struct zk_port *port = z->port;
    const char *peer = z->connection->session.client.peer;
    server_note_failure(port->server, cause, z->connection->local, peer, why);
    if (cause == FAILURE_LOGIN || cause == FAILURE_RIGHTS) {
        client_audit_refused_command(&port->server->acl,
                                     &z->connection->session.client,
                                     NULL,
                                     cause == FAILURE_LOGIN ? AUDIT_REASON_LOGIN : "command");
    }
    port->traffic.counts[ZK_COUNT_DROPPED]++;
    zk_port_log(port, cause, "connection dropped", why, peer);
}

void zk_port_log(struct zk_port *port,
                 enum failure_cause cause,
                 const char *what,
                 struct bytes why,
                 const char *peer)
{
    struct env *env = port->server->env;
    env_log(env,
            zk_log_level(env, &port->quiet_until_us[cause], ENV_LEVEL_INFO),
            "ZooKeeper %s: %.*s client=%s",
            what,
            (int)why.size,
            (const char *)why.data,
            peer);
}

/* A buffer may have twice its contents, and other clients need the other half of the budget. */
static void check_budget(const struct server *server, uint64_t packet_bytes_max)
{
    uint64_t wanted = 4 * packet_bytes_max;
    if (packet_bytes_max > LIMIT_ZNODE_REQUEST_BYTES && server->options.buffer_memory < wanted) {
        env_log(server->env,
                ENV_LEVEL_WARNING,
                "the longest packets of --zookeeper-max-buffer may not fit; give each node "
                "--buffer-memory %" PRIu64 "mb",
                (wanted + MIB - 1) / MIB);
    }
}

struct zk_port *zk_port_create(struct server *server,
                               const struct listen_addresses *listen,
                               const struct zk_port_options *options)
{
    if (listen_either(listen, LISTEN_ZOOKEEPER)[0] == NULL) {
        return NULL;
    }
    struct zk_port *port = mem_alloc_zero(sizeof *port);
    port->server = server;
    port->user = options->user;
    struct zk_timeouts usual = {LIMIT_ZOOKEEPER_TIMEOUT_MIN_MS, LIMIT_ZOOKEEPER_TIMEOUT_MAX_MS};
    port->timeouts = options->timeouts.max_ms != 0 ? options->timeouts : usual;
    port->listen = listen;
    port->is_plain_closed = options->is_plain_closed;
    port->ensemble = options->ensemble;
    list_init(&port->newcomers);
    port->packet_bytes_max = options->packet_bytes_max;
    list_init(&port->arriving);
    check_budget(server, port->packet_bytes_max);
    port->watches = watches_create(&(struct watches_options){
        .feed = options->feed,
        .hash_seed = env_random(server->env),
        .packet_bytes_max = options->packet_bytes_max,
        .session_changed = on_session_changed,
        .owner = port,
    });
    omap_init(&port->attached);
    list_init(&port->reports);
    zk_renewals_init(&port->renewals);
    buf_init(&port->scratch, BUF_UNBOUNDED);
    return port;
}

void zk_port_destroy(struct zk_port *port)
{
    if (port != NULL) {
        watches_destroy(port->watches);
        omap_deinit(&port->attached);
        zk_destroy_reports(port);
        call_deinit(&port->renewals.call);
        buf_deinit(&port->scratch);
        mem_free(port);
    }
}
