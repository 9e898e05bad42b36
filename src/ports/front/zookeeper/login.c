/*
 * This file logs a connection in. Some clients send the requests that they have queued during a
 * reconnect before their login. ZooKeeper serves those, so they stay in the input for a moment,
 * while the login is sought behind them. Its packet is still answered in its place.
 */
#include "command/admin/client_audit.h"
#include "command/monitor_text.h"
#include "gateway/session/foreign.h"
#include "model/znode/acl.h"
#include "ports/front/zookeeper/client.h"
#include "security/tls/tls.h"

#define NAME_SHOWN_BYTES 64u

static const char *const refusals[ZK_REFUSALS] = {
    [ZK_REFUSAL_SCHEME] = "addauth takes only digest, ip, and x509 with a certificate",
    [ZK_REFUSAL_AUTH_IDS] = "it has too many identities",
    [ZK_REFUSAL_MECHANISM] =
        "its SASL mechanism is not offered; use DIGEST-MD5, not Kerberos (GSSAPI)",
    [ZK_REFUSAL_TOKEN] = "its SASL token is no answer to this node's DIGEST-MD5 challenge",
    [ZK_REFUSAL_USER] = "SASL needs a user that is on and has a password; see ACL SETUSER",
    [ZK_REFUSAL_PASSWORD] = "its SASL password is wrong",
    [ZK_REFUSAL_SECRET] =
        "its password is wrong, or not set up for SASL; run here: ACL SETUSER NAME >PASSWORD",
    [ZK_REFUSAL_RIGHTS] =
        "its user is not set up for SASL; run ACL SETUSER NAME >PASSWORD ~/ +zk|read +zk|write",
    [ZK_REFUSAL_LEVEL] = "SASL needs a password that is set after all nodes are upgraded",
};

void zk_refuse_login(struct zk_client *z, enum zk_refusal why, struct bytes user)
{
    struct session *session = &z->connection->session;
    struct env *env = z->port->server->env;
    struct buf who = buf_empty(BUF_UNBOUNDED);
    buf_printf(&who, "client=%s", session->client.peer);
    if (user.size > 0) {
        monitor_append_quoted(" user=", user, NAME_SHOWN_BYTES, &who);
    } else { /* A login that names a user has got its line where it was checked. */
        struct audit_line line = {.event = AUDIT_EVENT_LOGIN, .reason = refusals[why]};
        client_audit_refusal(&session->server->acl, &session->client, line);
    }
    env_log(env,
            zk_log_level(env, &z->port->refusal_quiet_until_us[why], ENV_LEVEL_WARNING),
            "ZooKeeper login refused: %s %.*s",
            refusals[why],
            (int)who.size,
            (const char *)who.data);
    buf_deinit(&who);
    session_note_failure(session, FAILURE_LOGIN, refusals[why]);
    session->client.must_close = true;
}

bool zk_identify_by_certificate(struct zk_client *z)
{
    struct buf subject = buf_empty(BUF_UNBOUNDED);
    bool is_added = tls_conn_subject(z->connection->conn, &subject) &&
                    znode_auth_id_add(&z->auth_ids, "x509", buf_bytes(&subject));
    buf_deinit(&subject);
    return is_added;
}

bool zk_auth_read(struct bytes body, struct bytes *out_scheme, struct bytes *out_secret)
{
    struct decoder d = decoder_of(body);
    (void)jute_i32(&d);
    *out_scheme = jute_bytes(&d);
    *out_secret = jute_bytes(&d);
    return !d.has_failed;
}

void zk_note_login(struct zk_client *z)
{
    z->port->strangers -= z->is_stranger && z->port->strangers > 0 ? 1 : 0;
    z->is_stranger = false;
    if (session_has_right(&z->connection->session, TREE_RIGHT_SUPER)) {
        (void)znode_auth_id_add(&z->auth_ids, "super", bytes_of_text(""));
    }
}

/* AUTH_FAILED would make a client with the right password give up for good. */
bool zk_drop_if_throttled(struct zk_client *z)
{
    bool is_throttled = z->connection->session.client.must_close;
    if (is_throttled) {
        z->access.was_throttled = true;
        zk_client_drop(z, FAILURE_LOGIN, "its address has sent too many wrong passwords");
    }
    return is_throttled;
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
        zk_note_login(z);
    }
    return admission != ADMISSION_WAITS && !zk_drop_if_throttled(z);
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
    int32_t opcode = jute_i32(&packet);
    if (opcode == ZK_SASL) {
        z->search.is_overdue = true; /* Its client waits for the answer, so nothing more comes. */
        return zk_sasl_look_ahead(z, jute_bytes(&packet));
    }
    bool is_digest = opcode == ZK_AUTH && zk_auth_read(packet.rest, &scheme, &secret) &&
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
    if (opcode == ZK_PING || opcode == ZK_CLOSE || opcode == ZK_SASL) {
        return true; /* They need no login. */
    }
    return opcode == ZK_AUTH ? end_search(z) : search(z, input);
}
