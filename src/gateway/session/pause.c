/* This file decides which commands CLIENT PAUSE postpones (SERVER-8). */
#include "gateway/session/internal.h"

/* An operator must also be able to look at the cluster, to find a pause. */
bool session_passes_pause(const struct command *command)
{
    return command->ignores_pause || ((command->flags & COMMAND_STALE_OK) != 0 &&
                                      command_container_role(command) == ROLE_OF_OPERATORS);
}

static bool postpone(struct session *session)
{
    if (session->client.is_monitor || session->is_inquiry) {
        return false;
    }
    session->server->stats->holds[HOLD_CLIENT_PAUSE]++;
    session_wait_begin(session, AWAIT_PAUSE, NULL);
    return true;
}

/* Leases run on during a pause, so it must not hold their renewals back. */
static bool renews_lease(const struct command *command)
{
    return command->policy == COMMAND_LOCKER &&
           (command->form == LOCK_EXTEND || command->form == LOCK_KEEPALIVE);
}

bool session_pause_holds(struct session *session, const struct command *command)
{
    bool writes = (command->flags & COMMAND_PAUSED_AS_WRITE) != 0 &&
                  (command->flags & COMMAND_SCRIPT) == 0 &&
                  !COMMAND_ID_IS_CUT(command->id); /* A cut is only logged like a write. */
    return (writes || (session->server->is_pausing_all && !session_passes_pause(command))) &&
           !renews_lease(command) && postpone(session);
}

/* This node's copy of a function may be old, so the leader is told that it must not write. */
bool session_pause_holds_script(struct session *session,
                                const struct txn_command *c,
                                struct buf *prepared)
{
    if ((c->command->flags & COMMAND_WRITE) == 0 ||
        script_program_only_reads(buf_bytes(prepared))) {
        return false;
    }
    if (c->command->preparation == PREPARE_FCALL &&
        function_only_reads(session->server->options.scripts, c->args[1])) {
        script_program_ask(prepared, SANDBOX_NO_WRITES);
        return false;
    }
    return postpone(session);
}
