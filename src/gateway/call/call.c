#include "gateway/call/call.h"

#include "base/assert.h"
#include "base/mem.h"

#define REPLY_BYTES_KEPT (64u * KIB)

void call_init(struct call *c, void (*done)(struct call *c))
{
    *c = (struct call){.done = done};
    router_pipeline_init(&c->pipeline);
    buf_init(&c->reply, BUF_UNBOUNDED); /* The router bounds replies. */
}

void call_deinit(struct call *c)
{
    buf_deinit(&c->reply);
}

static void on_routed(struct router_request *route)
{
    struct call *c = container_of(route, struct call, route);
    c->is_busy = false;
    c->rest = buf_bytes(&c->reply);
    c->outcome = route->outcome == ROUTER_UNKNOWN ? REPLY_UNKNOWN : reply_kind_of(c->rest);
    c->outcome = route->outcome == ROUTER_MOVED ? REPLY_MOVED : c->outcome;
    if (resp_value_read(&c->rest, &c->value) != STATUS_OK) {
        c->value = (struct resp_value){.type = RESP_TYPE_ERROR};
        /* An empty reply from a peer must not pass for a command that was dropped here. */
        if (route->outcome == ROUTER_DONE && !reply_is_error(c->rest)) {
            c->outcome = REPLY_GARBLED;
        }
    }
    c->done(c);
}

void call_start(struct call *c, struct router *router, const struct call_request *request)
{
    const struct command *command = command_by_id((uint16_t)request->id);
    struct bytes args[1 + CALL_ARGS_MAX] = {bytes_of_text(command->name)};
    size_t arg_count = command_arity_min(command) + request->optional_count;
    ensure(!c->is_busy && c->done != NULL && arg_count <= 1 + CALL_ARGS_MAX);
    memcpy(args + 1, request->args, sizeof request->args);
    struct bytes *all = args;
    if (request->key_count > 0) {
        arg_count = 1 + request->key_count;
        all = mem_alloc(arg_count * sizeof all[0]);
        all[0] = args[0];
        memcpy(all + 1, request->keys, request->key_count * sizeof all[0]);
    }
    buf_clear(&c->reply, REPLY_BYTES_KEPT);
    c->is_busy = true;
    c->pipeline.writer = request->writer;
    c->pipeline.pass = request->pass;
    c->route = (struct router_request){
        .command = command,
        .args = all,
        .arg_count = arg_count,
        .database = request->database,
        .resp = request->resp != 0 ? request->resp : 2,
        .pipeline = request->pipeline != NULL ? request->pipeline : &c->pipeline,
        .reply = &c->reply,
        .memory = request->memory,
        .groups_seen = request->groups_seen,
        .has_baseline = request->has_baseline,
        .is_renewal = request->is_renewal,
        .done = on_routed,
    };
    c->pipeline.staleness.moment_us = 0;
    if (request->staleness != NULL) {
        c->pipeline.staleness = *request->staleness;
        c->route.staleness_ms = LIMIT_STALENESS_MS; /* Only the floor counts. */
    }
    router_submit_to_group(router, request->group, &c->route);
    c->route.args = NULL;
    c->route.memory = NULL;
    mem_free(all != args ? all : NULL);
}
