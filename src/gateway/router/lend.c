/* This file lends the first requests of a pipeline to the combiner, and takes them back. */
#include "base/assert.h"
#include "gateway/router/internal.h"

void router_set_combiner(struct router *r, const struct round_combiner *combiner, void *owner)
{
    r->combiner = combiner;
    r->combiner_owner = owner;
}

struct bytes router_command_of(const struct router_request *request)
{
    return request->subrequest->command;
}

void router_lend(struct router_pipeline *pipeline, uint32_t count, struct list *lent)
{
    for (; pipeline->outstanding < count; pipeline->outstanding++) {
        struct router_request *request = router_next_queued(pipeline, NULL);
        ensure(request != NULL && list_is_empty(&pipeline->dirty_link));
        router_dequeue(request);
        list_append(lent, &request->link);
    }
}

void router_return_lent(struct router *r, struct router_pipeline *pipeline, struct list *lent)
{
    list_each(link, lent) {
        router_request_of(link)->is_queued = true;
        pipeline->outstanding--;
    }
    ensure(pipeline->outstanding == 0);
    list_move_all(lent, &pipeline->queue);
    list_move_all(&pipeline->queue, lent);
    pipeline->keeps_admission = true;
    router_pipeline_changed(r, pipeline);
    if (pipeline->is_dropped) {
        router_pipeline_drop(r, pipeline);
    }
}

void router_end_lent(struct router *r, struct router_request *request)
{
    ensure(!request->is_queued && request->pipeline->outstanding > 0);
    list_remove(&request->link);
    router_parts_release(request);
    router_raise_floor(r->env, request->pipeline);
    request->pipeline->outstanding--;
    router_pipeline_changed(r, request->pipeline);
}
