/* Who a client is: AUTH, and the option of HELLO. */
#ifndef COMMAND_ADMIN_LOGIN_H
#define COMMAND_ADMIN_LOGIN_H

#include "command/command.h"
#include "security/acl/acl.h"
#include "security/acl/throttle.h"

#define LOGIN_THROTTLED                                                                            \
    "TRYAGAIN too many wrong passwords from this address; this one was not checked"

struct credentials {
    struct bytes user;
    struct bytes password;
};

/* Returns false if the command brings none. They are borrowed from the arguments. */
bool command_credentials(const struct command *command,
                         const struct bytes *args,
                         size_t arg_count,
                         struct credentials *out);
/* Returns false for a password that is too long to be right. */
bool credentials_digest(const struct credentials *c, struct digest *out_digest);
/* The user may be NULL. Scrypt must have run before, if that was needed. */
bool credentials_are_right(const struct acl *acl,
                           const struct user *user,
                           const struct credentials *c);

/* Returns false after writing the error. The server has run scrypt before, if that was needed. */
MUST_CHECK bool client_log_in(struct command_call *call, const struct credentials *credentials);
/* Does the same for credentials that the server has not seen, and that can wait for nothing. */
MUST_CHECK bool client_log_in_again(struct command_call *call,
                                    const struct credentials *credentials);
/* Makes the client the default user, as a new one is. */
void client_log_out(struct client *c, const struct acl *acl);
/* Until it has logged in, a client has the default user. */
static inline bool client_must_log_in(const struct client *c)
{
    return c->login < CLIENT_LOGIN_IMPLIED && c->login != CLIENT_LOGIN_PROVISIONAL &&
           !user_is_open(c->user);
}

/* Returns the first user that the client's certificate names and that is on, or NULL. */
const struct user *client_certified_user(const struct client *c, const struct acl *acl);

/* Each password passes the throttle through these functions (ACL-14). */
struct guess client_guess(const struct client *c, const struct credentials *credentials);
/* Returns how many ms the client must wait. After that, the same call returns 0. */
uint32_t client_begin_attempt(struct client *c, const struct acl *acl, struct guess guess);
/* If this is true after the wait, the password must not be checked. */
static inline bool client_is_throttled(const struct client *c)
{
    return c->attempt != NULL && c->attempt->is_refused;
}
/*
 * A delay can show that a password is wrong. So after this call a delayed attempt logs that itself,
 * if its command may be discarded or fail before its login.
 */
void client_watch_attempt(struct client *c,
                          const struct command *command,
                          const struct bytes *args,
                          size_t arg_count);
/* These end the attempt, if there is one. The last logs it as failed, and closes the connection. */
void client_settle_attempt(struct client *c, const struct command_server *server, bool is_right);
void client_drop_attempt(struct client *c);
void client_fail_attempt(struct client *c, const struct command_server *server);

#endif
