/*
 * This file ends commands that their group has not answered, because they timed out or their client
 * is gone. A command counts as refused only if it is certainly in no log (DUP-6).
 */
#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "gateway/router/internal.h"

void router_leave_batch(struct router *r, struct router_subrequest *t)
{
    struct router_batch *b = t->batch;
    if (t->is_in_shard) {
        ensure(b->in_shard > 0);
        b->in_shard--;
    }
    if (t->span_state != SPAN_NONE) {
        router_span_leave(t);
    }
    router_subrequest_end(t);
    router_batch_settle(r, b);
}

/* Takes a request out of its queue or its batches. */
static void withdraw(struct router *r, struct router_request *request)
{
    if (request->is_queued) {
        router_dequeue(request);
        router_pipeline_changed(r, request->pipeline);
    }
    for (struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
        if (t->batch != NULL) {
            router_leave_batch(r, t);
            t->scan_keys = 0;
        }
    }
}

/* ---- out of time ----------------------------------------------------------------------------- */

/* A leader may have put the command off, as for a lock or for room. */
static bool may_have_leader(struct router *r, uint32_t group)
{
    uint32_t node = router_target_of(r, &r->routes[group]);
    return node == r->options.node || (node != 0 && peers_is_connected(r->peers, node));
}

/*
 * CLUSTERDOWN promises that the command was not executed and never will be (DUP-6). Silence is not
 * enough: every copy given to a peer or shard must have been refused, and no part executed.
 */
static void give_up(struct router *r, struct router_request *request)
{
    bool may_have_executed = false;
    bool is_named = false;
    uint32_t group = request->subrequest->route->group;
    for (struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
        if (t->batch != NULL) {
            if (!is_named) {
                group = t->route->group;
            }
            is_named = true;
            may_have_executed |=
                t->is_write && !t->has_place && (t->is_sent || t->may_have_executed);
        } else if (!request->is_queued) {
            may_have_executed |= t->is_write && router_part_is_possible(t);
        }
    }
    router_window_open(r, &r->routes[group]);
    withdraw(r, request);
    bool has_reply =
        request->command->policy == COMMAND_BY_CURSOR && router_cluster_scan_cut_short(request);
    router_parts_release(request);
    if (has_reply) {
        router_finish_request(r, request);
        return;
    }
    r->stats->requests_given_up++;
    request->outcome = may_have_executed ? ROUTER_UNKNOWN : ROUTER_REFUSED;
    if (may_have_executed) {
        reached("router: outcome unknown");
        resp_write_errorf(request->reply,
                          "%s the command may or may not have been executed (no answer from group "
                          "%u in time)",
                          status_prefix(STATUS_OUTCOME_UNKNOWN),
                          group);
    } else {
        reached("router: no leader in time");
        resp_write_errorf(request->reply,
                          "CLUSTERDOWN group %u %s; the command was not executed",
                          group,
                          may_have_leader(r, group) ? "was not ready in time" : "has no leader");
    }
    router_finish_request(r, request);
}

/* Riders share the timeout of their read, as if they were in its run. */
void router_give_up(struct router *r, struct router_request *request)
{
    struct router_pipeline *pipeline = request->pipeline;
    uint32_t riders = pipeline->riders;
    router_create_deferred(r, pipeline);
    give_up(r, request);
    for (; riders > 0; riders--) {
        give_up(r, router_request_of(pipeline->queue.next));
    }
}

/* ---- the client is gone ---------------------------------------------------------------------- */

void router_drop(struct router *r, struct router_request *request)
{
    withdraw(r, request);
    router_parts_release(request);
    request->outcome = ROUTER_REFUSED;
    router_finish_request(r, request);
}

static void drop_queue(struct router *r, struct router_pipeline *pipeline)
{
    pipeline->is_dropped = true;
    router_create_deferred(r, pipeline);
    while (!list_is_empty(&pipeline->queue)) {
        reached("router: dropped before its run");
        router_drop(r, container_of(pipeline->queue.next, struct router_request, link));
    }
}

void router_pipeline_drop(struct router *r, struct router_pipeline *pipeline)
{
    router_enter(r);
    drop_queue(r, pipeline);
    if (pipeline->proxy != NULL) {
        drop_queue(r, pipeline->proxy);
    }
    router_leave(r);
}

/* Returns true if no part is in flight, is answered, or may have a copy in a log. */
static bool is_untouched(const struct router_request *request)
{
    for (const struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
        if (t->batch == NULL || t->batch->state != BATCH_STATE_WAITING ||
            (t->is_write && t->may_have_executed)) {
            return false;
        }
    }
    return true;
}

bool router_drop_untouched(struct router *r, struct router_batch *b)
{
    struct list *link = b->subrequests.next;
    const struct router_subrequest *first = container_of(link, struct router_subrequest, link);
    const struct router_pipeline *p = first->request->pipeline;
    bool is_late = b->has_waited && p->ends_with_client && (p->has_client_ended || p->is_dropped);
    if (!p->is_dropped && !is_late) {
        return false;
    }
    while (link != &b->subrequests) {
        struct router_request *request =
            container_of(link, struct router_subrequest, link)->request;
        link = link->next;
        if (is_late) {
            reached("router: a write of a client that has gone is not sent again");
            give_up(r, request);
        } else if (is_untouched(request)) {
            reached("router: dropped before its next attempt");
            router_drop(r, request); /* dropping the last request releases the batch */
        }
    }
    return list_is_empty(&b->subrequests);
}
