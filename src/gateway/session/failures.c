#include "gateway/session/failures.h"

#include "base/units.h"
#include "gateway/session/session.h"

void server_note_failure(struct server *s,
                         enum failure_cause cause,
                         const char *port,
                         const char *client,
                         struct bytes reason)
{
    if (cause < FAILURE_CAUSE_COUNT) {
        struct failure failure = {bytes_of_text(port), bytes_of_text(client), reason};
        failures_add(s->failures, cause, &failure, env_now_us(s->env) / MS_US);
    }
}

void session_note_failure(const struct session *session,
                          enum failure_cause cause,
                          const char *reason)
{
    const struct client *c = &session->client;
    server_note_failure(session->server, cause, c->local, c->peer, bytes_of_text(reason));
}

/* Health checks send PING without a login, and libraries try CONFIG or INFO and do without. */
bool command_may_be_probe(const struct command *command)
{
    unsigned serious = COMMAND_NO_AUTH | COMMAND_PUBSUB | COMMAND_SCRIPT | COMMAND_READ |
                       COMMAND_WRITE | COMMAND_NOT_QUEUED;
    return command != NULL && command->policy == COMMAND_LOCAL && (command->flags & serious) == 0 &&
           command_container_role(command) != ROLE_OF_SENTINELS;
}

void session_note_error(const struct session *session, struct bytes reply)
{
    const uint8_t *end = memchr(reply.data, '\r', reply.size);
    struct bytes text = bytes_of(reply.data + 1, end != NULL ? (size_t)(end - reply.data) - 1 : 0);
    enum failure_cause cause = failure_cause_of_error(text);
    if ((cause == FAILURE_LOGIN || cause == FAILURE_RIGHTS) &&
        command_may_be_probe(session->current.command)) {
        cause = FAILURE_PROBE;
    }
    server_note_failure(session->server, cause, session->client.local, session->client.peer, text);
}
