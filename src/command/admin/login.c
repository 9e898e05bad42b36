#include "command/admin/login.h"

#include "command/admin/client_audit.h"
#include "command/argument.h"
#include "command/rights.h"
#include "security/acl/rights.h"

bool command_credentials(const struct command *command,
                         const struct bytes *args,
                         size_t arg_count,
                         struct credentials *out)
{
    if (command->secrets == SECRETS_LOGIN) {
        out->user = arg_count > 2 ? args[1] : bytes_of_text(USER_DEFAULT);
        out->password = args[arg_count - 1];
        return true;
    }
    /* The only other option of HELLO, SETNAME, has one operand. */
    for (size_t i = 2; command->secrets == SECRETS_LOGIN_OPTION && i + 2 < arg_count; i += 2) {
        if (bytes_equal_nocase(args[i], "auth")) {
            *out = (struct credentials){args[i + 1], args[i + 2]};
            return true;
        }
    }
    return false;
}

bool credentials_digest(const struct credentials *c, struct digest *out_digest)
{
    bool fits = c->password.size <= LIMIT_RULES_BYTES;
    *out_digest = fits ? password_digest(c->password) : (struct digest){0};
    return fits;
}

bool credentials_are_right(const struct acl *acl,
                           const struct user *user,
                           const struct credentials *c)
{
    struct digest digest;
    bool is_sure = false;
    return user != NULL &&
           (user_is_open(user) ||
            (credentials_digest(c, &digest) && acl_knows_password(acl, user, &digest, &is_sure)));
}

bool client_log_in(struct command_call *call, const struct credentials *credentials)
{
    struct client *c = call->client;
    if (c->login == CLIENT_LOGIN_PROVISIONAL) {
        return true; /* The session has checked these credentials, and keeps them (ACL-10). */
    }
    const struct user *user = users_find(&call->server->acl->users, credentials->user);
    if (!credentials_are_right(call->server->acl, user, credentials)) {
        struct verdict v = {.reason = DENIAL_AUTH, .object = call->args[0]};
        verdict_log(&v,
                    call->server,
                    c,
                    c->is_executing ? "multi" : "toplevel",
                    &credentials->user);
        return argument_refuse(call,
                               "WRONGPASS invalid username-password pair or user is disabled.");
    }
    c->user = user;
    c->login = CLIENT_LOGIN_PROVED;
    client_audit_login(call->server->acl,
                       c,
                       credentials->user,
                       user_is_open(user) ? "nopass" : "password");
    return true;
}

bool client_log_in_again(struct command_call *call, const struct credentials *credentials)
{
    struct client *c = call->client;
    if (c->login == CLIENT_LOGIN_PROVISIONAL) {
        return true; /* Nothing is checked, so the throttle must not take these for right. */
    }
    struct guess guess = client_guess(c, credentials);
    guess.may_wait = false;
    (void)client_begin_attempt(c, call->server->acl, guess);
    if (client_is_throttled(c)) {
        client_fail_attempt(c, call->server);
        return argument_refuse(call, LOGIN_THROTTLED);
    }
    const struct acl *acl = call->server->acl;
    const struct user *user = users_find(&acl->users, credentials->user);
    client_settle_attempt(c, call->server, credentials_are_right(acl, user, credentials));
    return client_log_in(call, credentials);
}

void client_log_out(struct client *c, const struct acl *acl)
{
    c->user = users_default(&acl->users);
    c->login = CLIENT_LOGIN_UNDECIDED;
}

const struct user *client_certified_user(const struct client *c, const struct acl *acl)
{
    struct bytes names = bytes_of_text(c->certified_names != NULL ? c->certified_names : "");
    struct bytes name;
    while (names.size > 0 && rights_split(&names, '\n', &name)) {
        const struct user *user = users_find(acl_last_users(acl), name);
        if (user != NULL && (user->flags & USER_ON) != 0 && acl_knows_users(acl)) {
            return user;
        }
    }
    return NULL;
}

/* ---- the throttle ---------------------------------------------------------------------------- */

struct guess client_guess(const struct client *c, const struct credentials *credentials)
{
    struct guess guess = {.peer = c->peer, .user = credentials->user, .may_wait = true};
    (void)credentials_digest(credentials, &guess.password);
    return guess;
}

uint32_t client_begin_attempt(struct client *c, const struct acl *acl, struct guess guess)
{
    const struct user *user = users_find(acl_last_users(acl), guess.user);
    guess.is_user_known = user != NULL;
    if (c->attempt != NULL && attempt_is_for(c->attempt, &guess)) {
        return 0;
    }
    client_drop_attempt(c);
    if (acl->throttle == NULL || (user != NULL && user_is_open(user))) {
        return 0;
    }
    c->attempt = attempt_create(acl->throttle, &guess, env_now_us(acl->env));
    return c->attempt->delay_ms;
}

void client_watch_attempt(struct client *c,
                          const struct command *command,
                          const struct bytes *args,
                          size_t arg_count)
{
    if (c->attempt != NULL && c->attempt->delay_ms > 0) {
        bool has_version = bytes_equal_text(args[1], "2") || bytes_equal_text(args[1], "3");
        bool begins_with_login = command->secrets == SECRETS_LOGIN
                                     ? arg_count <= 3
                                     : has_version && bytes_equal_nocase(args[2], "auth");
        c->attempt->logs_failure = c->is_multi || !begins_with_login;
    }
}

static void log_attempt(struct client *c,
                        const struct command_server *server,
                        const struct attempt *a)
{
    struct verdict v = {.reason = DENIAL_AUTH, .object = bytes_of_text("AUTH")};
    c->now_us = env_now_us(server->acl->env);
    verdict_log(&v, server, c, "toplevel", &a->user);
}

void client_settle_attempt(struct client *c, const struct command_server *server, bool is_right)
{
    struct attempt *a = c->attempt;
    if (a == NULL) {
        return;
    }
    c->attempt = NULL;
    attempt_settle(a, is_right, env_now_us(server->acl->env));
    if (!is_right && a->logs_failure) {
        log_attempt(c, server, a);
    }
    attempt_destroy(a);
}

void client_drop_attempt(struct client *c)
{
    attempt_destroy(c->attempt);
    c->attempt = NULL;
}

void client_fail_attempt(struct client *c, const struct command_server *server)
{
    if (c->attempt != NULL) {
        log_attempt(c, server, c->attempt);
        client_drop_attempt(c);
        c->must_close = true;
    }
}
