/* These functions count what makes clients fail, for the doctor. */
#ifndef GATEWAY_SESSION_FAILURES_H
#define GATEWAY_SESSION_FAILURES_H

#include "doctor/failures.h"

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
/* Takes a whole error reply. */
void session_note_error(const struct session *session, struct bytes reply);

#endif
