/*
 * The protocol cannot tell a client why it is kept out, so this file names the setting for the log
 * and the doctor. Some settings are wrong in themselves. Others show only when a client fails.
 */
#include "base/level.h"
#include "gateway/session/foreign.h"
#include "ports/front/zookeeper/client.h"

/* A client waits a third of its timeout for the answer to a ping, which may take two trips. */
#define TIMEOUT_TRIPS_MIN 6u
/* With less, that wait is as short as an ordinary hiccup, and the value is meant as seconds. */
#define TIMEOUT_MS_MIN 500u
#define TLS_FIRST_BYTES "\26\3"

/* ---- settings that are wrong in themselves --------------------------------------------------- */

static bool may_read(const struct user *user)
{
    return tree_right_judge(buf_bytes(&user->rights), TREE_RIGHT_READ).reason == DENIAL_NONE;
}

static enum lockout judge_named(const struct user *user)
{
    if (user == NULL) {
        return LOCKOUT_USER_MISSING;
    }
    if ((user->flags & USER_ON) == 0) {
        return LOCKOUT_USER_OFF;
    }
    return may_read(user) ? LOCKOUT_NONE : LOCKOUT_USER_CANNOT_READ;
}

static enum lockout judge_users(const struct zk_port *port)
{
    const struct users *users = &port->server->acl.users;
    if (port->user != NULL) {
        return judge_named(users_find(users, bytes_of_text(port->user)));
    }
    for (size_t i = 0; i < users->count; i++) {
        const struct user *user = users->all[i];
        bool can_log_in =
            user_is_open(user) ? user == users_default(users) : user->password_count > 0;
        if (can_log_in && judge_named(user) == LOCKOUT_NONE) {
            return LOCKOUT_NONE;
        }
    }
    return LOCKOUT_NOBODY_CAN_READ;
}

static enum lockout judge_options(const struct zk_port *port)
{
    uint64_t trips_ms = TIMEOUT_TRIPS_MIN * port->ensemble->contact(port->ensemble).round_trip_ms;
    if (port->timeouts.max_ms < MAX(trips_ms, TIMEOUT_MS_MIN)) {
        return LOCKOUT_TIMEOUT;
    }
    return port->is_plain_closed ? LOCKOUT_PLAIN_CLOSED : LOCKOUT_NONE;
}

static struct bytes name_of_user(const struct zk_port *port)
{
    return bytes_of_text(port->user != NULL ? port->user : "");
}

void zk_log_lockout(struct env *env, enum lockout lockout, struct bytes user)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    lockout_describe(lockout, user, &text);
    buf_append_text(&text, ". ");
    lockout_advise(lockout, user, &text);
    env_log(env,
            ENV_LEVEL_WARNING,
            "ZooKeeper's clients %s locked out: this node has %.*s",
            lockout < LOCKOUT_TIMEOUT ? "are" : "may be",
            (int)text.size,
            (const char *)text.data);
    buf_deinit(&text);
}

enum lockout zk_port_lockout(struct zk_port *port)
{
    const struct server *s = port->server;
    struct zk_lockout *l = &port->lockout;
    if ((!l->has_judged || l->users_version != s->acl.version) &&
        acl_is_current(&s->acl, env_now_us(s->env))) {
        l->has_judged = true;
        l->users_version = s->acl.version;
        l->of_users = judge_users(port);
    }
    enum lockout now = l->of_users != LOCKOUT_NONE ? l->of_users : judge_options(port);
    if (now != l->logged && now != LOCKOUT_NONE) {
        zk_log_lockout(s->env, now, name_of_user(port));
    } else if (now != l->logged) {
        env_log(s->env, ENV_LEVEL_INFO, "ZooKeeper's clients are let in again");
    }
    l->logged = now;
    return now;
}

/* ---- settings that a client runs into -------------------------------------------------------- */

void zk_note_no_rights(struct zk_client *z)
{
    const struct session *session = &z->connection->session;
    bool is_stranger = session_is_stranger(session);
    struct buf why = buf_empty(BUF_UNBOUNDED);
    if (is_stranger) {
        buf_append_text(&why, "its password is wrong or missing, and " ZK_LOGIN_NEEDED);
    } else {
        bool is_named = z->port->user != NULL && session->client.login == CLIENT_LOGIN_IMPLIED;
        buf_append_text(&why, "its user may not do that to znodes: ");
        buf_append_text(&why, is_named ? "--zookeeper-user " : "");
        buf_append_bytes(&why, buf_bytes(&session->client.user->name));
        buf_append_text(&why,
                        may_read(session->client.user) ? " needs ~/ +zk|write"
                                                       : " needs ~/ +zk|read");
    }
    enum failure_cause cause = is_stranger ? FAILURE_LOGIN : FAILURE_RIGHTS;
    const struct client *c = &session->client;
    server_note_failure(session->server, cause, c->local, c->peer, buf_bytes(&why));
    zk_port_log(z->port, cause, "request refused", buf_bytes(&why), c->peer);
    buf_deinit(&why);
}

void zk_port_note_full(struct zk_port *port, const char *peer)
{
    struct bytes why = bytes_of_text("the server has as many clients as maxclients allows");
    port->traffic.counts[ZK_COUNT_REJECTED]++;
    zk_port_log(port, FAILURE_MAXCLIENTS, "connection dropped", why, peer);
}

const char *zk_why_no_cluster(const struct server *s)
{
    if (s->level_possible < LEVEL_ZOOKEEPER) {
        return "a node runs a version before 0.2.0, which lacks the protocol";
    }
    if (s->level < LEVEL_ZOOKEEPER) {
        return "not all nodes have confirmed that they know the protocol";
    }
    if (s->holds_clients) {
        return "this node has --await-restore";
    }
    return s->is_founding ? "the new cluster is spreading its votes"
                          : "this node does not reach a majority of group 0";
}

const char *zk_why_no_session(const struct zk_port *port, enum zk_verdict verdict)
{
    struct tree_figures tree = port->ensemble->tree(port->ensemble);
    if (tree.is_loading) {
        return "the cluster is LOADING: a restore runs, or --await-restore waits for one";
    }
    if (verdict != ZK_VERDICT_BUSY) {
        return NULL;
    }
    if (tree.lock_delay_ms > 0) {
        return "no session can begin during the --lock-delay of a restore or a recovery";
    }
    if (tree.summary.import != 0) {
        return "no session can begin until `dougong import --zookeeper` ends or is aborted";
    }
    return tree.sessions >= LIMIT_ZOOKEEPER_SESSIONS
               ? "no session can begin, because the cluster has as many as it can"
               : NULL;
}

bool zk_refuse_tls(struct zk_client *z, struct bytes input)
{
    struct bytes start = bytes_of_text(TLS_FIRST_BYTES);
    bool is_tls = input.size >= start.size && bytes_equal(bytes_of(input.data, start.size), start);
    if (is_tls) {
        zk_client_drop(z, FAILURE_TLS, "it speaks TLS, which needs --listen-zookeeper-tls");
    }
    return is_tls;
}
