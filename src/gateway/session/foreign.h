/*
 * A foreign session is that of a ZooKeeper client. It runs no commands: its front puts requests
 * into its pipeline. It still has a user, counts against all limits, and ends like any other.
 */
#ifndef GATEWAY_SESSION_FOREIGN_H
#define GATEWAY_SESSION_FOREIGN_H

#include "command/admin/login.h"
#include "command/admin/tree_rights.h"
#include "gateway/session/session.h"
#include "security/acl/digest_md5.h"

/* Waits, for at most the request timeout, until the node has the level and current users. */
enum admission session_await_cluster(struct session *session, unsigned level);

static inline bool session_is_stranger(const struct session *session)
{
    return session->client.login < CLIENT_LOGIN_IMPLIED;
}

/* The next five need current users. */
/*
 * Logs a new session in by its certificate. Failing that, it gets this user without a login, or for
 * NULL the default user if that is open.
 */
void session_assume_user(struct session *session, const char *name);
/* A user that needs no password is refused, because naming it proves nothing. In both logins, a
 * refusal by the throttle sets client.must_close. */
enum admission session_log_in(struct session *session, const struct credentials *credentials);
/* Gives the secret that the client has proved. A session that has logged in keeps its user. */
enum admission session_log_in_by_sasl(struct session *session,
                                      const struct digest_md5_token *response,
                                      struct sasl_secret *out_secret);
bool session_has_right(const struct session *session, enum tree_right right);
/* Does the same for a request, which CLIENT LIST and ACL LOG then show. */
bool session_use_right(struct session *session, enum tree_right right);

/* Returns a hash of the user's name, which ZooKeeper's sessions and those of locks keep. */
uint32_t session_user_mark(const struct session *session);
/* Returns true if a user of that version is known to be off by now, or to have been deleted. */
bool server_has_lost_user(const struct server *s, uint32_t mark, uint64_t users_version);

/* These count a request of the front as begun, and as answered. */
void session_hold(struct session *session);
void session_let_go(struct session *session);
/* Call this last in the done() of such a request. It may destroy the session. */
void session_settle(struct session *session);

#endif
