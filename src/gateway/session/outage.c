/*
 * This file admits commands while the node cannot confirm its users. Nearly all of them wait
 * (ACL-2). But an outage is when operators need to look at a node, and to recover its cluster, so
 * those commands are judged by the last known users (ACL-7, RECOVER-8).
 *
 * Those users never log a connection in. It only keeps its credentials, as a provisional login.
 * They are checked before each command, and become a login once the users are current (ACL-10).
 */
#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/client_tracking.h"
#include "command/admin/cluster_mode.h"
#include "command/admin/config.h"
#include "command/admin/login.h"
#include "command/rights.h"
#include "gateway/session/internal.h"

/* Nodes that have just come back are connected within this time. */
#define OUTAGE_WAIT_MS 2000u
#define OUTAGE_WAIT_TRIPS 8u

struct provisional_login {
    bool is_certified; /* The certificate stands in for a password. */
    struct digest digest;
    struct bytes user;
    uint8_t text[];
};

static bool is_provisional(const struct session *session)
{
    return session->client.login == CLIENT_LOGIN_PROVISIONAL;
}

/* ---- waiting for current users --------------------------------------------------------------- */

/* A node that has never heard of users lets operators look at it, even without a majority. */
static bool stays_on_node(const struct acl *acl, const struct txn_command *c)
{
    struct credentials credentials;
    return c->command->policy == COMMAND_LOCAL &&
           ((c->command->flags & (COMMAND_PUBSUB | COMMAND_PREPARED)) == 0 ||
            c->command->only_asks_nodes) &&
           command_container_role(c->command) != ROLE_OF_USERS &&
           !command_credentials(c->command, c->args, c->arg_count, &credentials) &&
           !command_sets_password(c->command, c->args, c->arg_count, acl) &&
           config_limit_change(c->command, c->args, c->arg_count).named == 0 &&
           !command_listens(c->command, c->args, c->arg_count);
}

static bool needs_current_users(const struct acl *acl, const struct txn_command *c)
{
    if (acl->state == ACL_UNSURE) {
        return !stays_on_node(acl, c);
    }
    return !c->command->sets_context;
}

/* Whoever asks what is wrong, or could turn to another node, gives up before the request timeout.
 */
static bool has_waited_enough(const struct session *session, const struct command *command)
{
    const struct server *s = session->server;
    if (session->is_inquiry || command->outage == OUTAGE_FAILS) {
        return s->missing != NULL || s->are_users_overdue;
    }
    bool is_impatient = command_container_role(command) == ROLE_OF_OPERATORS ||
                        (command->flags & COMMAND_NO_AUTH) != 0 || is_provisional(session);
    return s->missing != NULL && is_impatient && session->deadline.is_set &&
           env_now_us(s->env) - session->deadline.set_us >=
               env_patience_ms(s->env, OUTAGE_WAIT_MS, OUTAGE_WAIT_TRIPS) * MS_US;
}

void session_refuse_without_users(struct session *session, struct buf *reply)
{
    const char *missing = session->server->missing;
    const char *consequence = SESSION_NO_USERS;
    if (session->deadline.doubts_login) {
        session->deadline.doubts_login = false;
        consequence = ERROR_CONSEQUENCE "it goes by the users that it last knew, and by those the "
                                        "password is wrong; the command was not executed";
    }
    if (missing != NULL) {
        resp_write_errorf(reply,
                          SESSION_NO_MAJORITY " (missing nodes: %s)%s",
                          missing,
                          consequence);
    } else {
        resp_write_errorf(reply, SESSION_NO_MAJORITY "%s", consequence);
    }
}

static enum admission await_users(struct session *session,
                                  const struct command *command,
                                  struct buf *reply)
{
    reached("server: a command waits for current users");
    session->server->awaits_users = true;
    if (!has_waited_enough(session, command) && session_level_wait(session)) {
        return ADMISSION_WAITS;
    }
    session_refuse_without_users(session, reply);
    /* Some Cluster clients ignore a failed subscription, and try again only on a new connection. */
    struct client *client = &session->client;
    if (client->topology != NULL && (command->flags & COMMAND_PUSHES) != 0 &&
        cluster_mode_has_habit(client, HABIT_NEEDS_CLOSE)) {
        client->must_close = true;
    }
    return ADMISSION_REFUSED;
}

/* ---- the last known users -------------------------------------------------------------------- */

static struct user *last_known(const struct session *session, struct bytes name)
{
    return users_find(acl_last_users(&session->server->acl), name);
}

/* Returns NULL for a client that would have to log in. */
static const struct user *user_without_login(const struct session *session)
{
    const struct user *certified = client_certified_user(&session->client, &session->server->acl);
    const struct user *user = last_known(session, bytes_of_text(USER_DEFAULT));
    return certified == NULL && user_is_open(user) ? user : certified;
}

/* Returns NULL, and tells ACL LOG, if the credentials are wrong. Scrypt must have run. */
static const struct user *identify(struct session *session,
                                   const struct txn_command *c,
                                   const struct credentials *given)
{
    const struct user *user = last_known(session, given->user);
    if (credentials_are_right(&session->server->acl, user, given)) {
        client_audit_login(&session->server->acl, &session->client, given->user, "password");
        return user;
    }
    struct verdict v = {.reason = DENIAL_AUTH, .object = c->args[0]};
    session_measure(session, session->taken_us);
    verdict_log(&v, &session->server->facts, &session->client, "toplevel", &given->user);
    return NULL;
}

static enum admission refuse_password(struct buf *reply)
{
    resp_write_error(reply, "WRONGPASS invalid username-password pair or user is disabled.");
    return ADMISSION_REFUSED;
}

/* The user is NULL for a stranger. */
static enum admission judge_as(struct session *session,
                               const struct user *user,
                               const struct txn_command *c,
                               struct buf *reply)
{
    if (user == NULL) {
        session_refuse_stranger(session, c->command, reply);
        return ADMISSION_REFUSED;
    }
    struct bytes name = buf_bytes(&user->name);
    struct verdict v = command_may(buf_bytes(&user->rights), c->command, c->args, c->arg_count);
    if (v.reason == DENIAL_NONE) {
        return ADMISSION_GRANTED;
    }
    session_measure(session, session->taken_us);
    verdict_log(&v, &session->server->facts, &session->client, "toplevel", &name);
    verdict_write(&v, VERDICT_DIRECT, reply);
    return ADMISSION_REFUSED;
}

/* ---- recovering ------------------------------------------------------------------------------ */

/* The map may show a majority that the logs lack. Then only the wait for the users tells. */
static bool is_recovery_without_login(const struct session *session, const struct txn_command *c)
{
    const struct server *s = session->server;
    struct credentials given;
    if (c->command->preparation != PREPARE_RECOVER) {
        return false;
    }
    return acl_is_current(&s->acl, session->taken_us)
               ? command_credentials(c->command, c->args, c->arg_count, &given)
               : s->missing != NULL || s->acl.version < s->acl.version_heard ||
                     session->deadline.has_passed;
}

/* A recovery brings its own credentials, and never logs the connection in (RECOVER-8). */
static enum admission admit_recovery(struct session *session,
                                     const struct txn_command *c,
                                     struct buf *reply)
{
    struct credentials given;
    if (!acl_knows_users(&session->server->acl)) {
        resp_write_error(reply,
                         "ERR this node has not read the users since its start; ask another, or "
                         "start it with --requirepass");
        return ADMISSION_REFUSED;
    }
    if (!command_credentials(c->command, c->args, c->arg_count, &given)) {
        return judge_as(session, user_without_login(session), c, reply);
    }
    enum admission admission = session_prepare_login(session, &given, reply);
    if (admission != ADMISSION_GRANTED) {
        return admission;
    }
    const struct user *user = identify(session, c, &given);
    /* The recovery has brought the stored users back, and a new --requirepass joins them next. */
    if (user == NULL && session->server->acl.has_preset && session->server->acl.version > 0) {
        resp_write_error(reply, "TRYAGAIN this node is storing the password of --requirepass");
        return ADMISSION_REFUSED;
    }
    return user != NULL ? judge_as(session, user, c, reply) : refuse_password(reply);
}

/* ---- provisional logins ---------------------------------------------------------------------- */

void session_forget_login(struct session *session)
{
    if (session->provisional != NULL) {
        explicit_bzero(session->provisional, sizeof *session->provisional);
        mem_free(session->provisional);
        session->provisional = NULL;
    }
}

static void confirm_login(struct session *session, const struct user *user)
{
    const struct acl *acl = &session->server->acl;
    reached("server: a provisional login is confirmed");
    ensure(acl_last_users(acl) == &acl->users);
    session->client.user = user;
    session->client.login = CLIENT_LOGIN_PROVED;
    session_forget_login(session);
}

static struct provisional_login *begin_provisional(struct session *session, struct bytes user)
{
    session_forget_login(session);
    session->provisional = mem_alloc_zero(sizeof *session->provisional + user.size);
    session->provisional->user = bytes_copy(session->provisional->text, user);
    session->client.login = CLIENT_LOGIN_PROVISIONAL;
    session->server->awaits_users = true;
    return session->provisional;
}

/* This leaves scrypt to the caller. The user may be NULL. */
static bool holds_for(const struct session *session, const struct user *user)
{
    const struct acl *acl = &session->server->acl;
    bool is_sure = false;
    return session->provisional->is_certified
               ? user != NULL && user == client_certified_user(&session->client, acl)
               : acl_knows_password(acl, user, &session->provisional->digest, &is_sure);
}

void session_certify(struct session *session)
{
    const struct acl *acl = &session->server->acl;
    struct client *c = &session->client;
    const struct user *user =
        c->login == CLIENT_LOGIN_UNDECIDED ? client_certified_user(c, acl) : NULL;
    if (user == NULL || acl->state == ACL_UNSURE) {
        return;
    }
    client_audit_login(acl, c, buf_bytes(&user->name), "certificate");
    if (session->is_foreign || acl_is_current(acl, env_now_us(acl->env))) {
        c->user = user;
        c->login = CLIENT_LOGIN_PROVED;
    } else {
        begin_provisional(session, buf_bytes(&user->name))->is_certified = true;
    }
}

/* An idle connection needs its user too, for CLIENT KILL, and to outlast a change of password. */
void server_confirm_logins(struct server *s)
{
    list_each(link, &s->sessions) {
        struct session *session = session_of(link);
        if (is_provisional(session)) {
            const struct user *user = last_known(session, session->provisional->user);
            if (holds_for(session, user)) {
                confirm_login(session, user);
            }
        }
    }
}

/* AUTH would answer that there is no password, but the node may have missed the first one. */
static bool seems_needless(const struct session *session, const struct txn_command *c)
{
    return c->arg_count == 2 &&
           (last_known(session, bytes_of_text(USER_DEFAULT))->flags & USER_NOPASS) != 0;
}

/*
 * A password that seems wrong may be new, and clients give up for good after WRONGPASS. So it waits
 * for the users, unless it is from a browser, which must be made to ask for another.
 */
static enum admission log_in_provisionally(struct session *session,
                                           const struct txn_command *c,
                                           const struct credentials *given,
                                           struct buf *reply)
{
    struct digest digest;
    /* Only the first password of a connection may be provisional (ACL-10). */
    bool has_login = is_provisional(session) ? !session->provisional->is_certified
                                             : session->client.login >= CLIENT_LOGIN_IMPLIED;
    if (has_login || session->deadline.doubts_login || seems_needless(session, c)) {
        return await_users(session, c->command, reply);
    }
    enum admission admission = session_prepare_login(session, given, reply);
    if (admission != ADMISSION_GRANTED) {
        return admission;
    }
    if (identify(session, c, given) == NULL || !credentials_digest(given, &digest)) {
        session->deadline.doubts_login = true;
        return session->is_inquiry ? refuse_password(reply)
                                   : await_users(session, c->command, reply);
    }
    reached("server: a login is provisional");
    begin_provisional(session, given->user)->digest = digest;
    return ADMISSION_GRANTED;
}

/* A connection that fails is closed, or its next commands would run as the default user. */
static enum admission check_login(struct session *session, struct buf *reply)
{
    const struct acl *acl = &session->server->acl;
    const struct provisional_login *login = session->provisional;
    struct user *user = last_known(session, login->user);
    /* A password that is known leaves alone the hash that a further AUTH may have waited for. */
    if (!login->is_certified && !holds_for(session, user) &&
        session_awaits_hash(session, user, &login->digest)) {
        return ADMISSION_WAITS;
    }
    if (!holds_for(session, user)) {
        reached("server: a provisional login is revoked");
        client_audit_wrong_login(acl, &session->client, login->user);
        resp_write_errorf(reply,
                          "NOAUTH the %s of this connection is not valid any more",
                          login->is_certified ? "user" : "password");
        session->client.must_close = true;
        return ADMISSION_REFUSED;
    }
    if (acl_is_current(acl, session->taken_us)) {
        confirm_login(session, user);
    }
    return ADMISSION_GRANTED;
}

/* ---- observing ------------------------------------------------------------------------------- */

static bool may_observe(const struct session *session, const struct command *command)
{
    const struct server *s = session->server;
    return command->outage == OUTAGE_OBSERVES && !session->client.is_multi &&
           (s->missing != NULL || s->are_users_overdue || session->deadline.has_passed) &&
           acl_knows_users(&s->acl);
}

static enum admission admit_observer(struct session *session,
                                     const struct txn_command *c,
                                     struct buf *reply)
{
    struct credentials given;
    if (command_credentials(c->command, c->args, c->arg_count, &given)) {
        return log_in_provisionally(session, c, &given, reply);
    }
    if (is_provisional(session)) {
        return judge_as(session, last_known(session, session->provisional->user), c, reply);
    }
    bool has_login = session->client.login >= CLIENT_LOGIN_IMPLIED;
    return judge_as(session,
                    has_login ? session->client.user : user_without_login(session),
                    c,
                    reply);
}

enum admission session_admit_in_outage(struct session *session,
                                       const struct txn_command *c,
                                       struct buf *reply)
{
    const struct acl *acl = &session->server->acl;
    if (is_recovery_without_login(session, c)) {
        return admit_recovery(session, c, reply);
    }
    enum admission login =
        is_provisional(session) ? check_login(session, reply) : ADMISSION_GRANTED;
    if (login != ADMISSION_GRANTED) {
        return login;
    }
    if (!is_provisional(session) &&
        (acl_is_current(acl, session->taken_us) || !needs_current_users(acl, c))) {
        return session_judge(session, c, reply);
    }
    if (c->command->sets_context || may_observe(session, c->command)) {
        return admit_observer(session, c, reply);
    }
    return await_users(session, c->command, reply);
}
