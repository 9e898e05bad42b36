/* This file has the lifecycle of a ZooKeeper connection, its time limits and its events. */
#include "ports/front/zookeeper/client.h"

#include "base/assert.h"
#include "base/config/address.h"
#include "base/mem.h"
#include "base/units.h"
#include "gateway/session/foreign.h"
#include "model/znode/acl.h"

/* ---- ending ---------------------------------------------------------------------------------- */

void zk_client_drop(struct zk_client *z, enum failure_cause cause, const char *why)
{
    struct session *session = &z->connection->session;
    zk_note_drop(z, cause, bytes_of_text(why));
    session_close(session);
}

void zk_client_lose_session(struct zk_client *z)
{
    if (z->phase == ZK_PHASE_ATTACHED) {
        z->failure = "its session has ended or moved";
        session_mark_dirty(&z->connection->session);
    }
}

static bool is_unknown(const struct zk_client *z)
{
    return z->id == 0 || session_is_stranger(&z->connection->session);
}

/* The second slack lets the leader end the session first, so that a reconnect cannot revive it. */
static uint64_t deadline_us(const struct zk_client *z)
{
    uint64_t lockout_us = zk_lockout_deadline_us(z);
    if (lockout_us != 0) {
        return lockout_us;
    }
    if (is_unknown(z)) {
        return z->connection->session.client.created_us +
               (uint64_t)LIMIT_ZOOKEEPER_LOGIN_MS * MS_US;
    }
    return z->renewed_us + (uint64_t)(z->timeout_ms + 2 * ZK_LEASE_SLACK_MS) * MS_US;
}

static void set_timer(struct zk_client *z)
{
    struct env *env = z->port->server->env;
    uint64_t now_us = env_now_us(env);
    uint64_t due_us = deadline_us(z);
    env_timer_start(env, &z->timer, due_us > now_us ? (due_us - now_us) / MS_US + 1 : 0);
}

static void on_due(struct env_timer *timer)
{
    struct zk_client *z = container_of(timer, struct zk_client, timer);
    if (env_now_us(z->port->server->env) < deadline_us(z)) {
        set_timer(z);
    } else if (is_unknown(z)) {
        zk_client_drop(z,
                       z->id != 0 ? FAILURE_LOGIN : FAILURE_PROBE,
                       z->id != 0 ? "no login in time, and " ZK_LOGIN_NEEDED
                                  : "no handshake in time");
    } else if (zk_lockout_deadline_us(z) != 0) {
        zk_client_drop(z, FAILURE_RIGHTS, "its user may neither read nor write znodes");
    } else {
        /* The session may live on at another node. If not, the next handshake is counted. */
        zk_client_drop(z, FAILURE_ROUTINE, "its session was not renewed in time");
    }
}

/* ---- events ---------------------------------------------------------------------------------- */

/* One change may go to thousands, so the hard limit on memory is checked for each copy. */
static void on_event(struct watcher *w, struct bytes packet)
{
    struct zk_client *z = container_of(w, struct zk_client, watcher);
    struct connection *c = z->connection;
    struct server *s = z->port->server;
    if (z->failure != NULL || c->session.is_cut) {
        return;
    }
    if (c->output.size > LIMIT_OUTPUT_BYTES ||
        (s->memory > server_memory_max(s) && !connection_is_within_reserve(c))) {
        s->stats->output_overflows++;
        z->failure = "too many events are unread";
        session_note_failure(&c->session,
                             c->output.size > LIMIT_OUTPUT_BYTES ? FAILURE_OUTPUT : FAILURE_BUFFERS,
                             z->failure);
        session_mark_dirty(&c->session);
        return;
    }
    s->stats->zookeeper_sent++;
    zk_count_sent(z, packet.size);
    z->has_reply = z->has_reply && c->output.size > 0;
    connection_front.push(&c->session, packet);
}

static bool may_read(struct watcher *w, struct bytes acl)
{
    const struct zk_client *z = container_of(w, struct zk_client, watcher);
    return znode_acl_allows(acl, buf_bytes(&z->auth_ids), ZK_MAY_READ);
}

static void on_wake(struct watcher *w)
{
    struct session *session = &container_of(w, struct zk_client, watcher)->connection->session;
    session_wait_end(session, AWAIT_FRONT);
    session_mark_dirty(session);
}

static const struct watcher_events watcher_events = {
    .send = on_event,
    .may_read = may_read,
    .wake = on_wake,
};

void zk_client_end_turn(struct zk_client *z)
{
    struct connection *c = z->connection;
    zk_move_replies(z);
    connection_front.answered(&c->session);
    if (c->session.is_closing) {
        return;
    }
    if (zk_standing_update(z)) {
        set_timer(z);
    }
    if (z->failure != NULL || z->watcher.is_lost) {
        zk_client_drop(z,
                       z->failure != NULL ? FAILURE_ROUTINE : FAILURE_UNAVAILABLE,
                       z->failure != NULL ? z->failure : "it may have missed an event");
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct zk_client *zk_client_create(struct zk_port *port, struct connection *c)
{
    struct zk_client *z = mem_alloc_zero(sizeof *z);
    z->connection = c;
    z->port = port;
    z->timer.cb = on_due;
    list_init(&z->requests);
    list_init(&z->newcomer_link);
    list_init(&z->arrival.link);
    list_init(&z->renewal_link);
    buf_init(&z->auth_ids, BUF_UNBOUNDED);
    struct bytes host = address_host(bytes_of_text(c->session.client.peer));
    (void)znode_auth_id_add(&z->auth_ids, "ip", host);
    (void)zk_identify_by_certificate(z);
    set_timer(z);
    c->session.is_foreign = true;
    port->connections++;
    return z;
}

bool zk_client_attach(struct zk_client *z, const struct zk_grant *grant)
{
    z->id = grant->session;
    z->version = grant->version;
    if (!zk_standing_begin(z, grant)) {
        z->id = 0;
        return false;
    }
    z->phase = ZK_PHASE_ATTACHED;
    z->connection->session.has_leases = true;
    z->connection->session.pipeline.is_patient = true; /* A timeout would end the connection. */
    z->search.is_open = session_is_stranger(&z->connection->session);
    watcher_init(&z->watcher, z->port->watches, &watcher_events);
    zk_port_attach(z->port, z);
    set_timer(z);
    return true;
}

void zk_client_closed(struct zk_client *z)
{
    z->port->connections--;
    env_timer_stop(z->port->server->env, &z->timer);
    env_timer_stop(z->port->server->env, &z->search.timer);
    env_timer_stop(z->port->server->env, &z->pings.timer);
    list_remove(&z->renewal_link);
    zk_end_arrival(z);
    zk_port_detach(z->port, z);
    zk_standing_end(z);
    zk_close_after_all(z);
    zk_move_replies(z);
    watcher_deinit(&z->watcher);
}

void zk_client_destroy(struct zk_client *z)
{
    zk_destroy_requests(z);
    zk_dump_destroy(z->dump);
    watcher_deinit(&z->watcher);
    buf_deinit(&z->auth_ids);
    mem_free(z);
}

uint64_t zk_client_memory(const struct zk_client *z)
{
    return z->watcher.memory + z->auth_ids.capacity + z->kept_bytes + zk_dump_memory(z->dump);
}
