/*
 * The first packet of a connection opens a session, or takes one over. Neither it nor its answer
 * has a header.
 *
 *     request   version, last zxid, timeout, session, password, [may be read-only]
 *     answer    version, timeout, session, password, [is read-only]
 */
#include "command/admin/client_audit.h"
#include "gateway/session/foreign.h"
#include "ports/front/zookeeper/client.h"

static uint32_t negotiate(struct zk_timeouts range, int32_t wanted_ms)
{
    uint32_t ms = wanted_ms > (int32_t)range.min_ms ? (uint32_t)wanted_ms : range.min_ms;
    return MIN(ms, range.max_ms);
}

/*
 * The protocol has the login only after the handshake, so a stranger gets a session too. Those who
 * resume one are not limited, or strangers could make them lose their locks.
 */
static bool admit(struct zk_client *z, bool is_new)
{
    struct session *session = &z->connection->session;
    session_assume_user(session, z->port->user);
    if (session->client.login == CLIENT_LOGIN_PROVED) {
        zk_note_login(z);
    }
    z->is_stranger = is_new && session_is_stranger(session);
    if (z->is_stranger && !zk_port_admit_stranger(z->port)) {
        zk_client_drop(z, FAILURE_LOGIN, "too many clients have not logged in");
        return false;
    }
    return true;
}

bool zk_handshake_begin(struct zk_client *z, struct bytes packet)
{
    struct decoder d = decoder_of(packet);
    (void)jute_i32(&d); /* ZooKeeper ignores the version too. */
    int64_t zxid = jute_i64(&d);
    z->timeout_ms = negotiate(z->port->timeouts, jute_i32(&d));
    uint64_t id = (uint64_t)jute_i64(&d);
    struct bytes password = jute_bytes(&d);
    if (d.has_failed) {
        z->port->server->stats->protocol_errors++;
        zk_client_drop(z, FAILURE_PROTOCOL, "its handshake is malformed");
        return false;
    }
    const char *outage = zk_port_outage(z->port);
    if (outage != NULL) {
        zk_send_away(z, outage);
        return false;
    }
    zk_port_add_newcomer(z);
    if (!zk_await_cluster(z) || !admit(z, id == 0)) {
        return false;
    }
    /* A random password is also a wrong one, in the place of one that has the wrong size. */
    struct digest drawn = digest_random(z->port->server->env);
    bool is_given = id != 0 && password.size == sizeof z->password;
    memcpy(z->password, is_given ? password.data : drawn.bytes, sizeof z->password);
    struct digest hash = password_digest(bytes_of(z->password, sizeof z->password));
    z->phase = ZK_PHASE_ATTACHING;
    z->knows_read_only = d.rest.size > 0;
    z->zxid = zxid > 0 ? (uint64_t)zxid : 0;
    z->renewed_us = z->connection->session.taken_us;
    struct zk_order order = {
        .verb = id == 0 ? ZK_VERB_OPEN : ZK_VERB_ATTACH,
        .timeout_ms = z->timeout_ms + ZK_LEASE_SLACK_MS,
        .session = id,
        .number = z->zxid,
        .body = bytes_of(hash.bytes, ZK_SECRET_BYTES),
    };
    /* A client that hangs up tries another node, from which a late ATTACH would take the session.
     */
    z->connection->session.pipeline.ends_with_client = id != 0;
    zk_submit(z, 0, &order);
    return true;
}

static void write_answer(struct zk_client *z)
{
    struct buf *out = &z->port->scratch;
    size_t begin = jute_begin_packet(out);
    jute_put_i32(out, 0);
    jute_put_i32(out, (int32_t)z->timeout_ms);
    jute_put_i64(out, (int64_t)z->id);
    jute_put_bytes(out, bytes_of(z->password, sizeof z->password));
    if (z->knows_read_only) {
        jute_put_bool(out, false);
    }
    jute_end_packet(out, begin);
    zk_count_sent(z, out->size);
    output_take(&z->connection->output, out);
    z->has_reply = true;
}

bool zk_handshake_end(struct zk_client *z, const struct zk_answer *answer)
{
    struct zk_grant grant;
    list_remove(&z->newcomer_link);
    z->connection->session.pipeline.ends_with_client = false;
    bool is_granted = answer->verdict == ZK_VERDICT_DONE && zk_grant_read(answer->body, &grant) &&
                      grant.timeout_ms >= z->timeout_ms + ZK_LEASE_SLACK_MS;
    if (!is_granted && answer->verdict != ZK_VERDICT_EXPIRED) {
        return false;
    }
    if (!is_granted) {
        /* The group answers a wrong password as it does a session that has ended. */
        struct audit_line line = {.event = AUDIT_EVENT_LOGIN, .reason = "session"};
        client_audit_refusal(&z->port->server->acl, &z->connection->session.client, line);
    }
    if (!is_granted || !zk_client_attach(z, &grant)) {
        session_note_failure(&z->connection->session, FAILURE_EXPIRY, "its session has expired");
        z->phase = ZK_PHASE_DETACHED;
        z->timeout_ms = 0;
        memset(z->password, 0, sizeof z->password);
        z->connection->session.client.must_close = true;
    }
    write_answer(z);
    return true;
}
