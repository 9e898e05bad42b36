/* These functions count what makes clients fail, for the doctor. */
#ifndef GATEWAY_SESSION_FAILURES_H
#define GATEWAY_SESSION_FAILURES_H

#include "planning/doctor/failures.h"

struct command;
struct server;
struct session;

/* `port` and `client` are addresses, and each text may be empty. */
void server_note_failure(struct server *s,
                         enum failure_cause cause,
                         const char *port,
                         const char *client,
                         struct bytes reason);
void session_note_failure(const struct session *session,
                          enum failure_cause cause,
                          const char *reason);
/* Returns whether its refusal may harm nobody. Accepts NULL. */
bool command_may_be_probe(const struct command *command);
/* Takes a whole error reply. */
void session_note_error(const struct session *session, struct bytes reply);

#endif
