/* Who a client is: AUTH, and the option of HELLO. */
#ifndef COMMAND_ADMIN_LOGIN_H
#define COMMAND_ADMIN_LOGIN_H

#include "acl/acl.h"
#include "command/command.h"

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
/* Makes the client the default user, as a new one is. */
void client_log_out(struct client *c, const struct acl *acl);
/* Until it has logged in, a client has the default user. */
static inline bool client_must_log_in(const struct client *c)
{
    return c->login < CLIENT_LOGIN_IMPLIED && c->login != CLIENT_LOGIN_PROVISIONAL &&
           !user_is_open(c->user);
}

#endif
