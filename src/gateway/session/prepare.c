/*
 * A command with COMMAND_PREPARED stays in its connection's input until a routine has prepared
 * it. Later commands wait behind it, so a pipelined EVALSHA finds what SCRIPT LOAD has stored.
 */
#include "base/mem.h"
#include "gateway/session/internal.h"

#define PREPARED_BYTES_KEPT (1u * KIB)
#define ARGS_KEPT 32u

struct preparation {
    struct session *session;
    bool has_begun; /* true during AWAIT_PREPARATION, and from then until session_prepare_end */
    bool has_effect;
    struct routine_request request;
    struct bytes *args; /* those of the command, and the prepared one */
    size_t capacity;
};

static void on_prepared(struct routine_request *request)
{
    struct preparation *p = container_of(request, struct preparation, request);
    session_wait_resume(p->session, AWAIT_PREPARATION);
}

static struct preparation *preparation_of(struct session *session)
{
    if (session->preparation == NULL) {
        session->preparation = mem_alloc_zero(sizeof *session->preparation);
        session->preparation->session = session;
        session->preparation->request.done = on_prepared;
        buf_init(&session->preparation->request.prepared, BUF_UNBOUNDED);
    }
    return session->preparation;
}

void session_prepare_deinit(struct session *session)
{
    struct preparation *p = session->preparation;
    if (p != NULL) {
        routine_cancel(&p->request);
        buf_deinit(&p->request.prepared);
        mem_free(p->args);
        mem_free(p);
    }
}

bool session_prepare_has_begun(const struct session *session)
{
    return session->preparation != NULL && session->preparation->has_begun;
}

bool session_prepare_has_effect(const struct session *session)
{
    return session_prepare_has_begun(session) && session->preparation->has_effect;
}

/* In MULTI, a search runs only at EXEC. It takes its user's rights there as a script does. */
static void defer_to_exec(const struct session *session, struct routine_request *request)
{
    request->pass = session->pipeline.pass;
    script_program_append_by_name(&request->prepared);
    script_program_restrict(&request->prepared, buf_bytes(&session->client.user->rights));
}

bool session_prepare(struct session *session, struct txn_command *c)
{
    struct preparation *p = preparation_of(session);
    if (session->client.is_multi && c->command->policy == COMMAND_BY_INDEX) {
        defer_to_exec(session, &p->request);
    } else if (!p->has_begun) {
        struct routines *routines = session->server->options.routines;
        p->request.resp = session->client.resp;
        p->request.may_repeat = session->client.topology != NULL;
        p->request.pass = session->pipeline.pass;
        p->request.database = session->client.database;
        p->request.rights = buf_bytes(&session->client.user->rights);
        p->has_effect = command_prepares_effect(c->command);
        bool is_done = routine_prepare(routines, &p->request, c->command, c->args, c->arg_count);
        p->has_begun = true;
        if (!is_done) {
            session_wait_begin(session, AWAIT_PREPARATION, NULL);
            return false;
        }
    }
    if ((c->command->flags & COMMAND_SCRIPT) != 0) {
        if (session->server->is_pausing &&
            session_pause_holds_script(session, c, &p->request.prepared)) {
            session_prepare_end(session);
            return false;
        }
        script_program_restrict(&p->request.prepared, buf_bytes(&session->client.user->rights));
        unsigned no_touch = session->client.is_no_touch ? SCRIPT_NO_TOUCH : 0;
        script_program_ask(&p->request.prepared, session_trace_parts(session) | no_touch);
    }
    if (c->arg_count >= p->capacity) {
        p->capacity = c->arg_count + 1;
        p->args = mem_realloc(p->args, p->capacity * sizeof p->args[0]);
    }
    memcpy(p->args, c->args, c->arg_count * sizeof p->args[0]);
    p->args[c->arg_count] = buf_bytes(&p->request.prepared);
    c->args = p->args;
    c->arg_count++;
    return true;
}

void session_prepare_end(struct session *session)
{
    struct preparation *p = session->preparation;
    p->has_begun = false;
    session->pipeline.pass = p->request.pass;
    session->client.must_close = session->client.must_close || session->is_dismissed;
    buf_clear(&p->request.prepared, PREPARED_BYTES_KEPT);
    if (p->capacity > ARGS_KEPT) {
        mem_free(p->args);
        p->args = NULL;
        p->capacity = 0;
    }
}
