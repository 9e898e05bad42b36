/*
 * This file logs a connection in. Some clients send the requests that they have queued during a
 * reconnect before their login. ZooKeeper serves those, so they stay in the input for a moment,
 * while the login is sought behind them. Its packet is still answered in its place.
 */
#include "front/zookeeper/client.h"
#include "gateway/session/foreign.h"
#include "znode/acl.h"

bool zk_auth_read(struct bytes body, struct bytes *out_scheme, struct bytes *out_secret)
{
    struct decoder d = decoder_of(body);
    (void)jute_i32(&d);
    *out_scheme = jute_bytes(&d);
    *out_secret = jute_bytes(&d);
    return !d.has_failed;
}

/* Only the first login counts, so that all rights of a connection end with one user (ZK-12). */
bool zk_log_in(struct zk_client *z, struct bytes secret)
{
    struct session *session = &z->connection->session;
    struct credentials credentials = {.password = secret};
    if (!zk_await_cluster(z)) {
        return false;
    }
    if (session->client.login == CLIENT_LOGIN_PROVED ||
        !rights_split(&credentials.password, ':', &credentials.user)) {
        return true;
    }
    enum admission admission = session_log_in(session, &credentials);
    if (admission == ADMISSION_GRANTED) {
        z->port->strangers -= z->is_stranger && z->port->strangers > 0 ? 1 : 0;
        z->is_stranger = false;
        if (session_has_right(session, TREE_RIGHT_SUPER)) {
            (void)znode_auth_id_add(&z->auth_ids, "super", bytes_of_text(""));
        }
    }
    return admission != ADMISSION_WAITS;
}

/* ---- a login behind requests ----------------------------------------------------------------- */

static bool end_search(struct zk_client *z)
{
    z->search.is_open = false;
    env_timer_stop(z->port->server->env, &z->search.timer);
    return true;
}

static void on_due(struct env_timer *timer)
{
    struct zk_client *z = container_of(timer, struct zk_client, search.timer);
    z->search.is_overdue = true;
    input_offer_again(&z->connection->input);
    session_mark_dirty(&z->connection->session);
}

/* Strangers get only memory that nobody else needs. */
static size_t search_bytes_max(const struct connection *c)
{
    bool is_plenty = server_memory(c->session.server) <= front_budget(c->front) / 2;
    return is_plenty ? LIMIT_ZOOKEEPER_LATE_LOGIN_BYTES : LIMIT_STRANGER_BYTES;
}

static bool await_input(struct zk_client *z)
{
    if (z->search.is_overdue) {
        return end_search(z);
    }
    z->search.timer.cb = on_due;
    env_timer_start_if_idle(z->port->server->env, &z->search.timer, LIMIT_ZOOKEEPER_LATE_LOGIN_MS);
    (void)input_refill(&z->connection->input);
    return false;
}

/* Returns false if the packet has to be tried again. */
static bool try_packet(struct zk_client *z, struct decoder packet)
{
    struct bytes scheme;
    struct bytes secret;
    (void)jute_i32(&packet);
    bool is_digest = jute_i32(&packet) == ZK_AUTH && zk_auth_read(packet.rest, &scheme, &secret) &&
                     bytes_equal_text(scheme, "digest") && secret.size > 0;
    return !is_digest || zk_log_in(z, secret);
}

static bool search(struct zk_client *z, struct bytes input)
{
    while (session_is_stranger(&z->connection->session)) {
        struct decoder d = decoder_of(bytes_from(input, z->search.at));
        size_t size = (uint32_t)jute_i32(&d);
        size_t end = z->search.at + sizeof(int32_t) + size;
        if (end > search_bytes_max(z->connection)) {
            break;
        }
        if (end > input.size) {
            return await_input(z);
        }
        if (!try_packet(z, decoder_of(decode_bytes(&d, size)))) {
            return false;
        }
        z->search.at = end;
    }
    return end_search(z);
}

bool zk_seek_login(struct zk_client *z)
{
    struct bytes input = input_front(&z->connection->input);
    struct decoder head = decoder_of(input);
    (void)jute_i64(&head); /* the length and the xid */
    int32_t opcode = jute_i32(&head);
    if (head.has_failed) {
        return await_input(z);
    }
    if (opcode == ZK_PING || opcode == ZK_CLOSE) {
        return true; /* They need no login. */
    }
    return opcode == ZK_AUTH ? end_search(z) : search(z, input);
}
