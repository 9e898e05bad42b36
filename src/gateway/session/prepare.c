/*
 * A command with COMMAND_PREPARED stays in its connection's input until the catalog has prepared
 * it. Later commands wait behind it, so a pipelined EVALSHA finds what SCRIPT LOAD has stored.
 */
#include "base/mem.h"
#include "gateway/session/internal.h"

#define PREPARED_BYTES_KEPT (1u * KIB)
#define ARGS_KEPT 32u

enum preparation_state {
    PREPARATION_NONE,
    PREPARATION_WAITING,
    PREPARATION_DONE,
};

struct preparation {
    struct session *session;
    enum preparation_state state;
    bool has_effect;
    struct catalog_request request;
    struct bytes *args; /* those of the command, and the prepared one */
    size_t capacity;
};

static void on_prepared(struct catalog_request *request)
{
    struct preparation *p = container_of(request, struct preparation, request);
    p->state = PREPARATION_DONE;
    session_mark_dirty(p->session);
}

static struct preparation *preparation_of(struct session *session)
{
    if (session->preparation == NULL) {
        session->preparation = mem_alloc_zero(sizeof *session->preparation);
        session->preparation->session = session;
        session->preparation->request.done = on_prepared;
        buf_init(&session->preparation->request.prepared, SIZE_MAX / 2);
    }
    return session->preparation;
}

void session_prepare_deinit(struct session *session)
{
    struct preparation *p = session->preparation;
    if (p != NULL) {
        catalog_cancel(&p->request);
        buf_deinit(&p->request.prepared);
        mem_free(p->args);
        mem_free(p);
    }
}

bool session_prepare_waits(const struct session *session)
{
    return session->preparation != NULL && session->preparation->state == PREPARATION_WAITING;
}

bool session_prepare_has_begun(const struct session *session)
{
    return session->preparation != NULL && session->preparation->state != PREPARATION_NONE;
}

bool session_prepare_has_effect(const struct session *session)
{
    return session_prepare_has_begun(session) && session->preparation->has_effect;
}

bool session_prepare(struct session *session, struct txn_command *c)
{
    struct preparation *p = preparation_of(session);
    if (p->state == PREPARATION_NONE) {
        p->request.resp = session->client.resp;
        p->has_effect = (c->command->flags & COMMAND_SCRIPT) == 0 && catalog_has_effect(c->command);
        bool is_done = catalog_prepare(session->server->options.catalog,
                                       &p->request,
                                       c->command,
                                       c->args,
                                       c->arg_count);
        p->state = is_done ? PREPARATION_DONE : PREPARATION_WAITING;
    }
    if (p->state != PREPARATION_DONE) {
        return false;
    }
    if ((c->command->flags & COMMAND_SCRIPT) != 0) {
        script_program_restrict(&p->request.prepared, buf_bytes(&session->client.user->rights));
        script_program_ask(&p->request.prepared, session_trace_parts(session));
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
    p->state = PREPARATION_NONE;
    session->client.must_close = session->client.must_close || session->is_dismissed;
    buf_clear(&p->request.prepared, PREPARED_BYTES_KEPT);
    if (p->capacity > ARGS_KEPT) {
        mem_free(p->args);
        p->args = NULL;
        p->capacity = 0;
    }
}
