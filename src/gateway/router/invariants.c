/*
 * The simulator checks these invariants after each turn. The router has no list of its streams, so
 * it finds those with a round under way through their batches.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

static void route_check(const struct route *route)
{
    ensure(route->starting == NULL && route->chosen == 0);
    ensure(route->sequence_last - router_acked_watermark(route) < CLIENT_SESSION_WINDOW);
    ensure(list_is_empty(&route->window_blocked) || !list_is_empty(&route->open));
    ensure(list_is_empty(&route->waiting) || !list_is_empty(&route->waiting_link));
}

static void batch_check(const struct router_batch *b)
{
    ensure(!list_is_empty(&b->tasks) && !b->is_submitting);
    ensure(b->state != BATCH_STATE_STAGED && b->state != BATCH_STATE_FAILED);
    ensure((b->state == BATCH_STATE_LOCAL) == (b->in_shard > 0));
    ensure((b->state == BATCH_STATE_LOCAL) == list_is_empty(&b->link));
    ensure((b->state == BATCH_STATE_REMOTE) != list_is_empty(&b->bucket_link));
}

static void stream_check(const struct router_stream *stream, const struct router_task *running)
{
    ensure(stream->outstanding > 0 && list_is_empty(&stream->dirty_link)); /* ROUTER-1 */
    ensure(!running->request->is_queued && !list_is_empty(&running->request->deadline_link));
    ensure(running->is_write != list_is_empty(&running->open_link));
    ensure(!stream->is_dropped || list_is_empty(&stream->queue));
}

static void riders_check(const struct router_stream *stream, const struct router_task *running)
{
    if (stream->riders > 0) {
        ensure(stream->riders <= stream->deferred && stream->outstanding == 1);
        ensure(router_request_of(stream->queue.next)->deferred_group == running->route->group);
    }
}

static void span_check(const struct router_span *span, const struct router_batch *b)
{
    ensure(b->is_spanning != list_is_empty(&span->reads));
    if (b->is_spanning) {
        ensure(router_request_of(span->reads.next)->task->span_state == SPAN_RUNNING);
        ensure(b->mark <= b->route->mark && span->credit > 0);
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
        const struct router_task *t = container_of(b->tasks.next, struct router_task, link);
        stream_check(t->request->stream, t);
        riders_check(t->request->stream, t);
        span_check(&t->request->stream->span, b);
    }
    router_served_check(r);
}
