/*
 * A flush of database 0 removes the indexes, as it does in Redis. They go after the keys, so that a
 * refused flush has changed nothing. The request stays unanswered meanwhile, which holds back the
 * FT commands behind it. Its pipeline is held too, because any script there may search (INDEX-8).
 */
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/search.h"
#include "gateway/session/internal.h"

struct session_flush {
    struct routine_request request;
    struct session_request *owner;
};

static void hold_pipeline(struct session *session, bool is_held)
{
    router_pipeline_hold(session->server->router, &session->pipeline, is_held);
}

void session_flush_expect(struct session_request *r)
{
    const struct session *session = r->session;
    /* A tool that loads data decides about the indexes itself. */
    if (!r->has_flushed && session->pipeline.pass == 0 && session->server->level >= LEVEL_SEARCH) {
        r->has_flushed = true;
        hold_pipeline(r->session, true);
    }
}

void session_flush_note(struct session_request *r,
                        const struct command *command,
                        uint8_t database,
                        struct bytes reply)
{
    if (command_flushes_indexes(command, database) && bytes_has_prefix(reply, bytes_of_text("+"))) {
        session_flush_expect(r);
    }
}

void session_flush_destroy(struct session_flush *f)
{
    if (f != NULL) {
        routine_cancel(&f->request);
        buf_deinit(&f->request.prepared);
        mem_free(f);
    }
}

/* The routine's own error would say that nothing was executed. */
static void conclude(struct session_request *r)
{
    if (r->flush->request.prepared.size > 0) {
        session_doubt_reply(r,
                            "the command was executed and the keys were flushed, but indexes may "
                            "be left, which FT._LIST shows");
    }
    session_flush_destroy(r->flush);
    r->flush = NULL;
    hold_pipeline(r->session, false);
}

static void on_removed(struct routine_request *request)
{
    struct session_request *r = container_of(request, struct session_flush, request)->owner;
    struct session *session = r->session;
    conclude(r);
    session_pubsub_finish(r);
    session_destroy_if_unused(session);
}

bool session_flush_delays(struct session_request *r)
{
    const struct server *s = r->session->server;
    r->has_flushed = false;
    r->flush = mem_alloc_zero(sizeof *r->flush);
    r->flush->owner = r;
    r->flush->request.done = on_removed;
    buf_init(&r->flush->request.prepared, BUF_UNBOUNDED);
    struct bytes name = bytes_of_text(command_flush_indexes.name);
    if (!routine_prepare(s->options.routines,
                         &r->flush->request,
                         &command_flush_indexes,
                         &name,
                         1)) {
        return true;
    }
    conclude(r);
    return false;
}
