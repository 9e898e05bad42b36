/*
 * The simulator checks these invariants after each turn. The router has no list of its pipelines,
 * so it finds those with a round under way through their batches.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

static void route_check(const struct route *route)
{
    ensure(route->starting == NULL && route->chosen == 0);
    ensure(route->sequence_last - router_acked_watermark(route) < CLIENT_SESSION_WINDOW);
    ensure(list_is_empty(&route->window_blocked) || !list_is_empty(&route->open));
    ensure(list_is_empty(&route->open) == (route->window.flight == 0));
    ensure(route->bulk_flight <= route->window.flight);
    ensure(list_is_empty(&route->waiting) || !list_is_empty(&route->waiting_link));
}

static void batch_check(const struct router_batch *b)
{
    ensure(!list_is_empty(&b->subrequests) && !b->is_submitting);
    ensure(b->state != BATCH_STATE_STAGED && b->state != BATCH_STATE_FAILED);
    ensure((b->state == BATCH_STATE_LOCAL) == (b->in_shard > 0));
    ensure((b->state == BATCH_STATE_LOCAL) == list_is_empty(&b->link));
    ensure((b->state == BATCH_STATE_REMOTE) != list_is_empty(&b->bucket_link));
    ensure(b->continued_by == NULL ||
           (b->continued_by->run == b && !b->has_failed && b->state != BATCH_STATE_WAITING));
}

static void pipeline_check(const struct router_pipeline *pipeline,
                           const struct router_subrequest *running)
{
    ensure(pipeline->outstanding > 0 && list_is_empty(&pipeline->dirty_link)); /* ROUTER-1 */
    ensure(!running->request->is_queued && !list_is_empty(&running->request->deadline_link));
    ensure(running->is_write != list_is_empty(&running->open_link));
    ensure(!pipeline->is_dropped || list_is_empty(&pipeline->queue));
}

static void riders_check(const struct router_pipeline *pipeline,
                         const struct router_subrequest *running)
{
    if (pipeline->riders > 0) {
        ensure(pipeline->riders <= pipeline->deferred && pipeline->outstanding == 1);
        ensure(router_request_of(pipeline->queue.next)->deferred_group == running->route->group);
    }
}

static void span_check(const struct router_span *span, const struct router_batch *b)
{
    ensure(list_is_empty(&span->reads) ? !b->is_spanning : b->is_spanning || span->is_by_key);
    if (b->is_spanning) {
        ensure(router_request_of(span->reads.next)->subrequest->span_state == SPAN_RUNNING);
        ensure(b->baseline <= b->route->baseline && span->credit > 0);
    }
}

void router_check(const struct router *r)
{
    ensure(r->depth == 0 && list_is_empty(&r->unsettled));
    ensure(list_is_empty(&r->deadlines) || r->is_ticking || r->is_stopped); /* ROUTER-10 */
    for (uint32_t g = 0; g <= r->options.slots->group_count; g++) {
        route_check(&r->routes[g]);
    }
    list_each(link, &r->batches) {
        const struct router_batch *b = container_of(link, struct router_batch, all_link);
        batch_check(b);
        const struct router_subrequest *t =
            container_of(b->subrequests.next, struct router_subrequest, link);
        pipeline_check(t->request->pipeline, t);
        riders_check(t->request->pipeline, t);
        span_check(&t->request->pipeline->span, b);
    }
    ensure(list_is_empty(&r->window_blocked) || r->window.flight > 0);
    router_served_check(r);
}
