/*
 * A span is a run of reads that goes to several groups at once (ROUTER-20). The groups run the
 * reads in any order, so this file decides which replies fit the order of the pipeline.
 *
 * When the span starts, each group has a baseline: a value that its operation counter is known to
 * have reached. Each reply says when its keys last changed (READ-8). If that is not after the
 * baseline, the reply was already true at the start, and the read takes effect then.
 *
 *     group      1    2    3    2    2    1    3
 *     changed    no   no   no   yes  any  any  any
 *                └─ at start ─┘ └ later ┘ └ again ┘
 *
 * The first changed read takes effect later, and so do those directly behind it in its group, whose
 * order the request batch keeps. The next one may have run too early, so the span is cut there: the
 * rest returns to the pipeline.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"
#include "gateway/router/round.h"

/* ---- starting -------------------------------------------------------------------------------- */

bool router_can_span(const struct router_request *request)
{
    const struct router_subrequest *t = request->subrequest;
    return !request->is_barrier && router_is_plain(t) && t->memory == NULL && router_reads_keys(t);
}

/* Reads behind those of an older build, or of a group in trouble, would probably run in vain. */
bool router_is_ready_for_span(const struct router *r, const struct route *route)
{
    uint32_t leader = router_leader_of(r, route->group);
    return router_is_steady(r, route->group) &&
           (leader == r->options.node || peers_level(r->peers, leader) >= LEVEL_MANY_GROUPS);
}

uint64_t router_baseline(struct route *route)
{
    if (route->where->shard != NULL) {
        route->baseline = MAX(route->baseline, shard_operations(route->where->shard));
    }
    return route->baseline;
}

void router_span_add(struct router_subrequest *t, bool is_speculative)
{
    struct router_span *span = &t->request->pipeline->span;
    struct router_batch *b = t->batch;
    if (list_is_empty(&span->reads)) {
        reached("router: reads span groups");
        t->request->pipeline->outstanding++; /* Its replies wait outside their batches. */
        span->changed = NULL;
        span->bytes = 0;
        span->delivered = 0;
    } else if (router_request_of(span->reads.prev)->staleness_ms == 0) {
        t->request->staleness_ms = 0; /* The floor would rise too late for it (STALE-2). */
    }
    if (!b->is_spanning) {
        b->is_spanning = true;
        b->is_speculative = is_speculative;
        b->baseline = router_baseline(b->route);
    }
    t->span_state = SPAN_RUNNING;
    t->is_speculative = is_speculative;
    list_append(&span->reads, &t->request->link);
}

/* ---- reads that leave their batches ---------------------------------------------------------- */

/* A cut changes other batches, so it waits until the router iterates over none (ROUTER-7). */
static void settle_soon(struct router *r, struct router_span *span)
{
    if (list_is_empty(&span->link)) {
        list_append(&r->unsettled, &span->link);
    }
}

/* From now on the read only waits for earlier ones, and must not time out because of them. */
static void hold(struct router_subrequest *t, enum span_state state)
{
    ensure(t->span_state == SPAN_RUNNING && !t->is_in_shard);
    t->span_state = state;
    list_remove(&t->request->deadline_link);
    router_subrequest_end(t);
    settle_soon(t->router, &t->request->pipeline->span);
}

static void discard_reply(struct router_subrequest *t)
{
    t->is_sent = false;
    t->is_answered = false;
    buf_clear(&t->reply, ROUTER_REPLY_BYTES_KEPT);
    router_subrequest_charge(t);
}

void router_span_return(struct router_subrequest *t)
{
    discard_reply(t);
    hold(t, SPAN_RETURNED);
}

void router_span_answered(struct router_subrequest *t)
{
    struct router_span *span = &t->request->pipeline->span;
    span->bytes += t->is_speculative ? t->reply.size : 0;
    if (t->is_speculative && span->bytes > ROUTER_SPAN_REPLY_BYTES_MAX) {
        router_span_return(t);
    } else {
        hold(t, t->changed_at <= t->batch->baseline ? SPAN_UNCHANGED : SPAN_CHANGED);
    }
}

static void remove_read(struct router_subrequest *t)
{
    list_remove(&t->request->link);
    t->span_state = SPAN_NONE;
    t->is_speculative = false;
}

void router_span_leave(struct router_subrequest *t)
{
    remove_read(t);
    settle_soon(t->router, &t->request->pipeline->span);
}

bool router_awaits_groups(const struct router_pipeline *pipeline)
{
    return pipeline->span.is_by_key ? pipeline->outstanding > 0
                                    : !list_is_empty(&pipeline->span.reads);
}

/* ---- delivering ------------------------------------------------------------------------------ */

/* Returns all reads to the pipeline, without waiting for those that still run, and counts them. */
static uint32_t cut(struct router *r, struct router_span *span)
{
    uint32_t count = 0;
    for (; !list_is_empty(&span->reads); count++) {
        reached("router: a span is cut");
        struct router_request *request = router_request_of(span->reads.prev);
        struct router_subrequest *t = request->subrequest;
        remove_read(t);
        if (t->batch != NULL) {
            router_leave_batch(r, t);
        }
        if (t->is_in_shard) {
            router_subrequest_replace(t);
        } else {
            discard_reply(t);
        }
        router_put_back(r, request);
    }
    return count;
}

/* Each delivered read pays for one that may run in vain, so hot keys at most double the work. */
static void update_credit(const struct router *r, struct router_span *span, uint32_t wasted)
{
    bool may_grow = span->bytes <= ROUTER_SPAN_REPLY_BYTES_MAX / 2;
    uint32_t credit = span->credit + (may_grow ? span->delivered : 0);
    credit = credit > wasted ? credit - wasted : 1;
    span->credit = MIN(credit, ROUTER_SPAN_CREDIT_MAX * round_depth(r->env));
}

void router_span_settle(struct router *r, struct router_span *span)
{
    struct router_pipeline *pipeline = container_of(span, struct router_pipeline, span);
    list_remove(&span->link);
    while (!list_is_empty(&span->reads)) {
        struct router_subrequest *t = router_request_of(span->reads.next)->subrequest;
        bool may_be_early = span->changed != NULL && span->changed != t->route;
        if (may_be_early || t->span_state == SPAN_RETURNED) {
            break;
        }
        if (t->span_state == SPAN_RUNNING) {
            return;
        }
        if (t->span_state == SPAN_CHANGED && !span->is_by_key) {
            span->changed = t->route;
        }
        span->delivered++;
        remove_read(t);
        router_subrequest_deliver(t);
    }
    uint32_t wasted = cut(r, span);
    span->is_contended = wasted > 0 && span->changed != NULL && round_depth(r->env) > 1;
    update_credit(r, span, wasted);
    list_remove(&span->link); /* A batch that ends in the cut may have linked the span again. */
    ensure(pipeline->outstanding == 1 || span->is_by_key);
    pipeline->outstanding--;
    router_await_round(pipeline);
    router_pipeline_changed(r, pipeline);
}
