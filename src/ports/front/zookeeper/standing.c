/*
 * This file ends the sessions of clients that may not use the tree any more (ZK-28). The handshake
 * comes before the login and renews the lease, so such a client could keep its locks for ever by
 * reconnecting. It may do that at any node. So the nodes tell the tree how each connection has
 * fared, and the tree *revokes* the session: nobody can resume it, and its lease runs out.
 *
 * The loss of a user revokes at once. A client that is only *locked out*, without a login or any
 * right, gets some patience: it may have a new password that has not reached this node, and rights
 * are often changed in two steps.
 */
#include "base/assert.h"
#include "base/units.h"
#include "gateway/session/foreign.h"
#include "ports/front/zookeeper/client.h"

static bool may_use_tree(const struct session *session)
{
    return !session_is_stranger(session) && (session_has_right(session, TREE_RIGHT_READ) ||
                                             session_has_right(session, TREE_RIGHT_WRITE));
}

/* A new session needs no patience, because it cannot own anything before it is admitted. */
static bool is_locked_out(const struct zk_client *z)
{
    return z->access.resumed_us != 0 && !z->access.is_admitted &&
           !may_use_tree(&z->connection->session);
}

static uint32_t login_limit_ms(const struct zk_client *z)
{
    return MIN(z->timeout_ms, LIMIT_ZOOKEEPER_LOGIN_MS);
}

/* ---- telling the tree ------------------------------------------------------------------------ */

static void revoke_session(const struct zk_client *z)
{
    zk_send_report(z, (struct zk_order){.verb = ZK_VERB_LOCK_OUT});
}

static void report_admission(struct zk_client *z)
{
    const struct session *session = &z->connection->session;
    uint64_t users_version = (uint64_t)session->server->acl.version;
    bool is_proved = session->client.login == CLIENT_LOGIN_PROVED;
    z->access.login = session->client.login;
    z->access.is_admitted = may_use_tree(session);
    if (!z->access.is_admitted || users_version == 0 || (!is_proved && z->access.resumed_us == 0)) {
        return;
    }
    struct buf body = buf_empty(BUF_UNBOUNDED);
    if (is_proved) {
        zk_login_append(&body, (struct zk_login){users_version, session_user_mark(session)});
    }
    zk_send_report(z, (struct zk_order){.verb = ZK_VERB_ADMIT, .body = buf_bytes(&body)});
    buf_deinit(&body);
}

/* A client that is silent, also within SASL, may be paused or cut off, so it gets its timeout. */
static void report_lockout(const struct zk_client *z)
{
    struct env *env = z->port->server->env;
    uint64_t spent_ms = (env_now_us(env) - z->access.resumed_us) / MS_US;
    bool has_tried = z->access.has_spoken && z->sasl.step != ZK_SASL_CHALLENGED;
    uint32_t patience_ms = has_tried ? login_limit_ms(z) : z->timeout_ms;
    struct zk_order order = {
        .verb = ZK_VERB_LOCK_OUT,
        .timeout_ms = spent_ms < patience_ms ? patience_ms - (uint32_t)spent_ms : 0,
        .number = env_time_ms(env) - spent_ms,
    };
    zk_send_report(z, order);
}

/* Returns true if it may be the node's fault that the client has not logged in. */
static bool is_excused(const struct zk_client *z)
{
    const struct server *s = z->port->server;
    if (s->acl.version == 0) {
        return true; /* Only this node's options keep it out, and no admission would be reported. */
    }
    return s->is_stopping || !acl_is_current(&s->acl, env_now_us(s->env)) ||
           connection_has_unrun_input(z->connection) || z->connection->is_paused ||
           z->access.was_too_late || z->access.was_throttled;
}

/* ---- the life of a connection ---------------------------------------------------------------- */

bool zk_standing_begin(struct zk_client *z, const struct zk_grant *grant)
{
    const struct server *s = z->port->server;
    if (server_has_lost_user(s, grant->login.user_mark, grant->login.users_version)) {
        reached("zookeeper: a session is resumed without its user");
        revoke_session(z);
        return false;
    }
    /* A session's id is the first version of its lease. */
    z->access.resumed_us = grant->version != grant->session ? env_now_us(s->env) : 0;
    z->access.had_login = grant->login.users_version != 0;
    z->access.was_too_late = z->connection->session.has_ended;
    return true;
}

uint64_t zk_lockout_deadline_us(const struct zk_client *z)
{
    return is_locked_out(z) ? z->access.resumed_us + (uint64_t)login_limit_ms(z) * MS_US : 0;
}

/* The user that a connection has without a login does not count until the login could have come. */
bool zk_standing_update(struct zk_client *z)
{
    bool is_due = z->access.login != z->connection->session.client.login && z->access.has_spoken;
    if (is_due) {
        report_admission(z);
    }
    return is_due;
}

void zk_standing_end(struct zk_client *z)
{
    const struct session *session = &z->connection->session;
    if (z->id == 0 || z->phase == ZK_PHASE_DETACHED) {
        return;
    }
    if (session->is_dismissed && z->access.had_login && z->access.login != CLIENT_LOGIN_PROVED) {
        return; /* The lost user was the port's. The next handshake judges the session's own. */
    }
    if (session->is_dismissed) {
        reached("zookeeper: a session loses its user");
        zk_note_drop(z, FAILURE_ROUTINE, bytes_of_text("its user is deleted or turned off"));
        revoke_session(z);
    } else if (is_locked_out(z) && !is_excused(z)) {
        reached("zookeeper: a client is locked out of its session");
        report_lockout(z);
    } else if (!z->access.is_admitted) {
        report_admission(z);
    }
}
