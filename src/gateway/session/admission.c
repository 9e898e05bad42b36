/*
 * This file admits a connection's commands by the rights of its user, and applies a change of the
 * users to what connections have begun (ACL-4).
 */
#include "base/crc.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/login.h"
#include "command/rights.h"
#include "gateway/session/foreign.h"
#include "gateway/session/internal.h"

static struct bytes rights_of(const struct session *session)
{
    return buf_bytes(&session->client.user->rights);
}

/* ---- admitting ------------------------------------------------------------------------------- */

void session_log_denial(struct session *session, const struct verdict *v, const char *context)
{
    session_measure(session, env_now_us(session->server->env));
    verdict_log(v, &session->server->facts, &session->client, context, NULL);
}

void session_log_unknown_certificate(struct session *session)
{
    const char *names = session->client.certified_names;
    if (names != NULL) {
        struct bytes first = bytes_of(names, strcspn(names, "\n"));
        struct verdict v = {.reason = DENIAL_CERTIFICATE, .object = first};
        session_measure(session, env_now_us(session->server->env));
        verdict_log(&v, &session->server->facts, &session->client, "toplevel", &first);
    }
}

static bool may(struct session *session,
                const struct txn_command *c,
                enum verdict_place place,
                struct buf *reply)
{
    struct verdict v = command_may(rights_of(session), c->command, c->args, c->arg_count);
    if (v.reason != DENIAL_NONE) {
        reached("server: a user's command is refused");
        session->client.last_command = c->command;
        session_log_denial(session, &v, session->client.is_multi ? "multi" : "toplevel");
        verdict_write(&v, place, reply);
    }
    return v.reason == DENIAL_NONE;
}

/* Clients have a setting of its own for the password of Sentinels, which is easily forgotten. */
void session_refuse_stranger(const struct session *session,
                             const struct command *command,
                             struct buf *reply)
{
    bool is_sentinel = command_container_role(command) == ROLE_OF_SENTINELS;
    session_audit_refusal(session, command, AUDIT_REASON_LOGIN);
    resp_write_errorf(reply,
                      "NOAUTH Authentication required.%s",
                      is_sentinel ? " The Sentinels need the same login as the master." : "");
}

enum admission session_judge(struct session *session,
                             const struct txn_command *c,
                             struct buf *reply)
{
    if (client_must_log_in(&session->client) && (c->command->flags & COMMAND_NO_AUTH) == 0) {
        session_refuse_stranger(session, c->command, reply);
        return ADMISSION_REFUSED;
    }
    return may(session, c, VERDICT_DIRECT, reply) ? ADMISSION_GRANTED : ADMISSION_REFUSED;
}

/*
 * A founder that has lost its disk takes the cluster for a new one, and so knows only the default
 * user. Clients give up for good after WRONGPASS, so the others wait for the level (ACL-3).
 */
static bool is_early_login(const struct session *session, const struct txn_command *c)
{
    const struct server *s = session->server;
    struct credentials given;
    return s->level < LEVEL_USERS && s->level_possible >= LEVEL_USERS && !session->is_inquiry &&
           command_credentials(c->command, c->args, c->arg_count, &given) &&
           users_find(&s->acl.users, given.user) == NULL;
}

enum admission session_admit(struct session *session,
                             const struct txn_command *c,
                             struct buf *reply)
{
    struct client *client = &session->client;
    if (client->login == CLIENT_LOGIN_UNDECIDED) {
        session_certify(session);
    }
    if (c->command->preparation == PREPARE_RECOVER ||
        !acl_is_current(&session->server->acl, session->taken_us)) {
        return session_admit_in_outage(session, c, reply);
    }
    if (is_early_login(session, c)) {
        if (session_level_wait(session)) {
            return ADMISSION_WAITS;
        }
        session_refuse_without_users(session, reply);
        return ADMISSION_REFUSED;
    }
    if (client->login >= CLIENT_LOGIN_IMPLIED) {
        return may(session, c, VERDICT_DIRECT, reply) ? ADMISSION_GRANTED : ADMISSION_REFUSED;
    }
    if (client->login == CLIENT_LOGIN_PROVISIONAL) {
        return session_admit_in_outage(session, c, reply);
    }
    if (client->login == CLIENT_LOGIN_UNDECIDED) {
        session_log_unknown_certificate(session);
        client->login = user_is_open(client->user) ? CLIENT_LOGIN_IMPLIED : CLIENT_LOGIN_NONE;
    }
    return session_judge(session, c, reply);
}

bool session_may_exec(struct session *session, struct buf *reply)
{
    struct multi_queue *q = &session->multi.queue;
    bool is_allowed = true;
    if (!session->multi.has_other_rights) {
        return true;
    }
    struct txn_command *commands = mem_alloc((q->count + 1) * sizeof *commands);
    struct bytes *args = mem_alloc((q->arg_count + 1) * sizeof *args);
    multi_queue_list(q, commands, args);
    for (struct txn_command *c = commands; is_allowed && c < commands + q->count; c++) {
        c->arg_count = command_own_arg_count(c->command, c->arg_count);
        is_allowed = may(session, c, VERDICT_AT_EXEC, reply);
    }
    mem_free(commands);
    mem_free(args);
    if (is_allowed && multi_queue_restrict(q, rights_of(session)) != STATUS_OK) {
        resp_write_error(reply, "ERR the transaction is too large with its user's new rights");
        is_allowed = false;
    }
    return is_allowed;
}

static uint32_t mark_of(struct bytes name)
{
    return crc32c(0, name.data, name.size);
}

uint32_t session_user_mark(const struct session *session)
{
    return mark_of(client_user_name(&session->client));
}

bool server_has_lost_user(const struct server *s, uint32_t mark, uint64_t users_version)
{
    if (users_version == 0 || (uint64_t)s->acl.version <= users_version) {
        return false;
    }
    for (size_t i = 0; i < s->acl.users.count; i++) {
        const struct user *user = s->acl.users.all[i];
        if ((user->flags & USER_ON) != 0 && user->born <= users_version &&
            mark_of(buf_bytes(&user->name)) == mark) {
            return false;
        }
    }
    return true;
}

/* Whoever may read a lock sees its owner, so the id of a session cannot serve as its password. */
bool session_may_use_owner(const struct session *session, struct bytes owner, struct buf *reply)
{
    if (lock_session_ttl(owner) == 0 || rights_allow_all_keys(rights_of(session), KEY_WRITE) ||
        lock_session_is_of(owner, session_user_mark(session))) {
        return true;
    }
    session_audit_refusal(session, session->current.command, "session");
    resp_write_error(reply, "NOPERM this user has no permissions to use another user's session");
    return false;
}

/* ---- passwords ------------------------------------------------------------------------------- */

struct password_check {
    struct hashing hashing;
    struct session *session;
};

static void on_hashed(struct hashing *h)
{
    session_wait_resume(container_of(h, struct password_check, hashing)->session, AWAIT_PASSWORD);
}

/* Each host has its turn with each user. */
static uint32_t source_of(const struct client *c, struct bytes user)
{
    const char *colon = strrchr(c->peer, ':');
    uint32_t host = crc32c(0, c->peer, colon != NULL ? (size_t)(colon - c->peer) : 0);
    return crc32c(host, user.data, user.size);
}

enum admission session_pass_throttle(struct session *session, const struct guess *guess)
{
    uint32_t delay_ms = client_begin_attempt(&session->client, &session->server->acl, *guess);
    if (delay_ms > 0) {
        session_wait_begin(session, AWAIT_THROTTLE, NULL);
        session_wait_limit(session, delay_ms);
        return ADMISSION_WAITS;
    }
    if (client_is_throttled(&session->client)) {
        client_fail_attempt(&session->client, &session->server->facts);
        return ADMISSION_REFUSED;
    }
    return ADMISSION_GRANTED;
}

enum admission session_prepare_login(struct session *session,
                                     const struct credentials *credentials,
                                     struct buf *reply)
{
    const struct acl *acl = &session->server->acl;
    struct guess guess = client_guess(&session->client, credentials);
    enum admission admission = session_pass_throttle(session, &guess);
    if (admission == ADMISSION_REFUSED && reply != NULL) {
        resp_write_error(reply, LOGIN_THROTTLED);
    }
    if (admission != ADMISSION_GRANTED) {
        return admission;
    }
    struct user *user = users_find(acl_last_users(acl), credentials->user);
    bool fits = credentials->password.size <= LIMIT_RULES_BYTES;
    if (session_awaits_hash(session, fits ? user : NULL, &guess.password)) {
        return ADMISSION_WAITS;
    }
    client_settle_attempt(&session->client,
                          &session->server->facts,
                          credentials_are_right(acl, user, credentials));
    return ADMISSION_GRANTED;
}

bool session_awaits_hash(struct session *session, struct user *user, const struct digest *digest)
{
    struct acl *acl = &session->server->acl;
    struct password_check *check = session->password_check;
    bool is_sure = true;
    if (user != NULL) {
        if (check != NULL && salt_equal(&check->hashing.salt, &user->salt) &&
            digest_equal(&check->hashing.digest, digest)) {
            acl_remember(acl, user, &check->hashing.digest, &check->hashing.hash);
        } else {
            (void)acl_knows_password(acl, user, digest, &is_sure);
        }
    }
    session_forget_password(session);
    if (!is_sure) {
        reached("server: a password goes to the worker");
        check = session->password_check = mem_alloc_zero(sizeof *check);
        check->session = session;
        check->hashing = (struct hashing){
            .salt = user->salt,
            .digest = *digest,
            .source = source_of(&session->client, buf_bytes(&user->name)),
            .done = on_hashed,
        };
        session_wait_begin(session, AWAIT_PASSWORD, NULL);
        hasher_submit(&acl->hasher, &check->hashing);
    }
    return !is_sure;
}

void session_forget_password(struct session *session)
{
    if (session->password_check != NULL) {
        hasher_cancel(&session->password_check->hashing);
        mem_free(session->password_check);
        session->password_check = NULL;
        session_wait_end(session, AWAIT_PASSWORD);
    }
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool is_topic_allowed(void *ctx, struct topic_name topic)
{
    return rights_allow_topic(rights_of(ctx), topic);
}

static bool has_rights_for(const struct session *session, struct txn_command c)
{
    return command_may(rights_of(session), c.command, c.args, c.arg_count).reason == DENIAL_NONE;
}

/* The names that a SUBSCRIBE has yet to confirm count like those that it has. */
static bool may_finish_command(struct session *session)
{
    if (session->client.names_done == 0 || session->client.must_close || session->is_gone) {
        return true; /* Nothing more will run, and the arguments may be gone. */
    }
    return has_rights_for(session, session->current);
}

static bool may_go_on_listening(struct session *session)
{
    struct bytes name = bytes_of_text("monitor");
    return subscriber_all(&session->client.subscriber, is_topic_allowed, session) &&
           may_finish_command(session) &&
           (!session->client.is_monitor ||
            command_may(rights_of(session), command_find(&name, 1), &name, 1).reason ==
                DENIAL_NONE);
}

void session_check_blocked_rights(struct session *session)
{
    if (session_is_blocked(session) && !has_rights_for(session, session_blocked_command(session))) {
        reached("server: a waiter has lost its rights");
        session_audit_refusal(session, session_blocked_command(session).command, "revoked");
        session_interrupt(session,
                          "NOPERM this user has lost the permissions for what it waited for");
    }
}

static void apply_changed_rights(struct session *session)
{
    session->multi.has_other_rights = session->multi.queue.count > 0;
    /* A ZooKeeper client comes back by itself, and its watches are then judged anew (ZK-12). */
    if (session->is_foreign || !may_go_on_listening(session)) {
        reached("server: a listener has lost its rights");
        session_audit_refusal(session, NULL, "revoked");
        session_close(session);
    } else {
        session_check_blocked_rights(session);
        session_interrupt_changes(session, NULL); /* FEED-6 */
    }
}

/* A client that has deleted its own user still gets the reply. */
static void dismiss(struct session *session)
{
    reached("server: a client has lost its user");
    session_audit_refusal(session, NULL, "revoked");
    client_log_out(&session->client, &session->server->acl);
    if (session_prepare_has_effect(session)) {
        session->is_dismissed = true;
    } else {
        session_close(session);
    }
}

/* Returns false if that user is deleted or off. Its name must then pass no more ACLs (ACL-13). */
static bool follow_second_user(struct session *session)
{
    const struct user *old = session->second_user;
    if (old == NULL) {
        return true;
    }
    const struct user *user = users_find(&session->server->acl.users, buf_bytes(&old->name));
    bool stays = user != NULL && user->born == old->born && (user->flags & USER_ON) != 0;
    session->second_user = stays ? user : NULL;
    return stays;
}

static void follow_change(struct session *session)
{
    const struct acl *acl = &session->server->acl;
    struct client *c = &session->client;
    const struct user *old = c->user;
    const struct user *user = users_find(&acl->users, buf_bytes(&old->name));
    bool was_let_in_wrongly = acl->has_missed_them && user != NULL && !user_is_open(user) &&
                              (c->login >= CLIENT_LOGIN_IMPLIED || c->is_monitor);
    /* A restore may replace the default user, which also stands for those who are not logged in. */
    bool is_gone = user == NULL || (user->born != old->born && c->login >= CLIENT_LOGIN_IMPLIED);
    is_gone = !follow_second_user(session) || is_gone;
    if (session->is_foreign && !session_is_stranger(session)) {
        is_gone = is_gone || (user->flags & USER_ON) == 0;
        /* A client that has needed no login so far may have one for its next connection. */
        session->is_dismissed =
            is_gone && (c->login == CLIENT_LOGIN_PROVED || user != users_default(&acl->users));
    }
    if (is_gone || was_let_in_wrongly) {
        dismiss(session);
        return;
    }
    c->user = user;
    if (!session->is_gone && !bytes_equal(buf_bytes(&old->rights), rights_of(session))) {
        apply_changed_rights(session);
    }
}

/* closed() is called later, so no connection is freed during this loop. */
static void on_changed(void *owner)
{
    struct server *s = owner;
    audit_note(s->env, AUDIT_EVENT_USERS, NULL, "version %lld", (long long)s->acl.version);
    list_each(link, &s->sessions) {
        follow_change(session_of(link));
    }
    list_each(link, &s->inquiries) {
        follow_change(session_of(link));
    }
}

void server_acl_init(struct server *s)
{
    acl_init(&s->acl, s->env, &s->options.acl);
    s->acl.changed = on_changed;
    s->acl.owner = s;
    s->facts.acl = &s->acl;
}
