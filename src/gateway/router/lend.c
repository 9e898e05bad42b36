/* This file lends the first requests of a stream to the combiner, and takes them back. */
#include "base/assert.h"
#include "gateway/router/internal.h"

void router_set_combiner(struct router *r, const struct round_combiner *combiner, void *owner)
{
    r->combiner = combiner;
    r->combiner_owner = owner;
}

struct bytes router_command_of(const struct router_request *request)
{
    return request->task->command;
}

void router_lend(struct router_stream *stream, uint32_t count, struct list *lent)
{
    for (; stream->outstanding < count; stream->outstanding++) {
        struct router_request *request = router_next_queued(stream, NULL);
        ensure(request != NULL && list_is_empty(&stream->dirty_link));
        router_dequeue(request);
        list_append(lent, &request->link);
    }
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
