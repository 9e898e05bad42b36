/* This file lends the first requests of a stream to the combiner, and takes them back. */
#include "base/assert.h"
#include "gateway/router/internal.h"

void router_offer_to(struct router *r, router_offer_fn fn, void *owner)
{
    r->offer = fn;
    r->offer_owner = owner;
}

/* A node without a replica learns that a leader is lost only from the batches that wait for one. */
bool router_is_steady(const struct router *r, uint32_t group)
{
    const struct route *route = &r->routes[group];
    uint32_t leader = router_leader_of(r, group);
    return leader != 0 && list_is_empty(&route->waiting) &&
           (leader == r->options.node || peers_is_connected(r->peers, leader));
}

bool router_is_heard(const struct router *r, uint32_t group)
{
    uint32_t node = router_leader_of(r, group);
    return router_is_steady(r, group) && (node == r->options.node || router_hears(r, node));
}

uint32_t router_request_group(const struct router_request *request, struct bytes *out_command)
{
    const struct router_task *t = request->task;
    if (request->is_barrier) {
        return 0;
    }
    *out_command = t->command; /* The borrower needs it even if its group has split since. */
    return router_is_plain(t) ? t->route->group : 0;
}

void router_lend(struct router_stream *stream, struct list *lent)
{
    struct router_request *request = router_next_queued(stream, NULL);
    ensure(request != NULL && list_is_empty(&stream->dirty_link));
    router_dequeue(request);
    stream->outstanding++;
    list_append(lent, &request->link);
}

void router_return_lent(struct router *r, struct router_stream *stream, struct list *lent)
{
    list_each(link, lent) {
        router_request_of(link)->is_queued = true;
        stream->outstanding--;
    }
    ensure(stream->outstanding == 0);
    list_move_all(lent, &stream->queue);
    list_move_all(&stream->queue, lent);
    if (stream->is_dropped) {
        router_stream_drop(r, stream);
    } else {
        router_stream_changed(r, stream);
    }
}

void router_end_lent(struct router *r, struct router_request *request)
{
    ensure(!request->is_queued && request->stream->outstanding > 0);
    list_remove(&request->link);
    router_parts_release(request);
    request->stream->outstanding--;
    router_stream_changed(r, request->stream);
}
