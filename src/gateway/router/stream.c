/* This file starts the rounds of a connection, and numbers their writes (ORD-7, DUP-3). */
#include "base/assert.h"
#include "gateway/router/internal.h"

/* Replies above this size are moved instead of copied. */
#define REPLY_COPY_BYTES_MAX 4096u

void router_stream_init(struct router_stream *stream)
{
    *stream = (struct router_stream){.reads_max = ROUTER_RUN_READS_FIRST};
    stream->span.credit = ROUTER_SPAN_CREDIT_FIRST;
    list_init(&stream->queue);
    list_init(&stream->dirty_link);
    list_init(&stream->span.reads);
    list_init(&stream->span.link);
}

static struct router_request *first_of(const struct router_stream *stream)
{
    return container_of(stream->queue.next, struct router_request, link);
}

static bool is_read(const struct router_request *request)
{
    if (request->deferred_group != 0) {
        return true;
    }
    return request->is_barrier ? request->is_reading : !request->task->is_write;
}

/*
 * A stream is linked only while it has queued requests; otherwise it could be freed while linked.
 */
void router_stream_changed(struct router *r, struct router_stream *stream)
{
    bool may_start =
        !list_is_empty(&stream->queue) && (!stream->is_paused || !is_read(first_of(stream)));
    if (!may_start) {
        list_remove(&stream->dirty_link);
    } else if (stream->outstanding == 0 && list_is_empty(&stream->dirty_link)) {
        list_append(&r->dirty, &stream->dirty_link);
    }
}

void router_stream_pause(struct router *r, struct router_stream *stream, bool is_paused)
{
    stream->is_paused = is_paused;
    router_stream_changed(r, stream);
    if (!list_is_empty(&r->dirty)) {
        router_wake(r); /* this turn's router_flush may already be over */
    }
}

/* ---- sequences ------------------------------------------------------------------------------- */

uint64_t router_acked_watermark(const struct route *route)
{
    if (list_is_empty(&route->open)) {
        return route->sequence_last;
    }
    return container_of(route->open.next, struct router_task, open_link)->sequence - 1;
}

/* A sequence at the acked watermark plus CLIENT_SESSION_WINDOW would never execute. */
uint64_t router_window_room(const struct route *route)
{
    return CLIENT_SESSION_WINDOW - 1 - (route->sequence_last - router_acked_watermark(route));
}

static void open_write(struct router_task *t)
{
    t->sequence = ++t->route->sequence_last;
    list_append(&t->route->open, &t->open_link);
    if (t->request->stream->writer != 0) {
        const struct router_options *o = &t->router->options;
        o->wrote(o->owner, t->request->stream->writer, t->route->group, t->sequence);
    }
}

/* The write is answered or given up, so the acked watermark may pass it (DUP-3). */
static void close_write(struct router_task *t)
{
    struct route *route = t->route;
    bool is_first = route->open.next == &t->open_link;
    list_remove(&t->open_link);
    if (is_first) {
        list_move_all(&t->router->dirty, &route->window_blocked);
    }
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void take_place(struct router_task *t)
{
    reached("router: a read goes into the log");
    t->is_write = true;
    t->has_place = true;
    t->is_freeing = true;         /* a read takes no space */
    t->may_have_executed = false; /* earlier copies were plain reads, so no log has one */
}

void router_leave_place(struct router_task *t)
{
    ensure(t->has_place && !t->may_have_executed && !t->is_sent);
    close_write(t);
    entry_stamp(t->bytes.data, 0, 0);
    t->is_write = false;
    t->has_place = false;
}

void router_start_task(struct router_batch *b, struct router_task *t)
{
    ensure(t->batch == NULL && t->route == b->route);
    t->batch = b;
    list_append(&b->tasks, &t->link);
    t->request->stream->outstanding++;
    if (t->is_write) {
        open_write(t);
    }
}

/* All tasks enter their batches before any is sent, because a shard may answer at once. */
static void send_round(struct router *r,
                       struct router_stream *stream,
                       enum round_kind kind,
                       const struct round *round)
{
    bool has_leader = kind == ROUND_RIDERS || kind == ROUND_FAN_OUT ||
                      router_target_of(r, first_of(stream)->task->route) != 0;
    struct list batches;
    list_init(&batches);
    for (uint32_t left = round->count; left > 0; left--) {
        struct router_request *request = first_of(stream);
        router_dequeue(request);
        router_start_deadline(r, request, has_leader);
        if (kind == ROUND_WRITES && !request->task->is_write) {
            take_place(request->task);
        }
        for (struct router_task *t = request->task; t != NULL; t = t->next_part) {
            if (t->route->starting == NULL) {
                t->route->starting = router_batch_create(r, t->route);
                list_append(&batches, &t->route->starting->link);
            }
            router_start_task(t->route->starting, t);
        }
        if (kind == ROUND_SPAN) {
            router_span_add(request->task, left <= round->speculative);
        }
    }
    list_drain(link, &batches) {
        struct router_batch *b = container_of(link, struct router_batch, link);
        b->route->starting = NULL;
        b->route->chosen = 0;
        router_batch_dispatch(r, b);
    }
}

static void pass_to_owner(struct router *r, struct router_request *request)
{
    router_dequeue(request);
    request->stream->outstanding = 1; /* until router_end_barrier or router_hand_back */
    r->has_barrier_up = true;
    list_append(&r->finished, &request->link);
}

void router_stream_start(struct router *r, struct router_stream *stream)
{
    ensure(stream->outstanding == 0 && !list_is_empty(&stream->queue));
    struct round round;
    enum round_kind kind = round_choose(r, stream, &round);
    switch (kind) {
    case ROUND_RIDERS:
        router_start_riders(r, stream);
        send_round(r, stream, kind, &round);
        break;
    case ROUND_COMBINED:
        r->combiner->combine(r->combiner_owner, stream, &round);
        break;
    case ROUND_SCRIPTS:
        r->combiner->join(first_of(stream), round.count - 1);
        pass_to_owner(r, first_of(stream));
        break;
    case ROUND_MOVED:
    case ROUND_BARRIER:
        pass_to_owner(r, first_of(stream));
        break;
    case ROUND_BLOCKED:
        reached("router: window of sequences full");
        list_append(&round.full->window_blocked, &stream->dirty_link);
        break;
    case ROUND_FAN_OUT:
    case ROUND_WRITES:
    case ROUND_READS:
    case ROUND_SPAN:
        send_round(r, stream, kind, &round);
        break;
    }
}

void router_put_back(struct router *r, struct router_request *request)
{
    struct router_stream *stream = request->stream;
    list_remove(&request->deadline_link);
    request->is_queued = true;
    list_insert_before(stream->queue.next, &request->link);
    if (stream->is_dropped) {
        router_drop(r, request);
        return;
    }
    /* In the dirty list the stream would restart endlessly within this turn. */
    list_remove(&stream->dirty_link);
    list_append(&r->resting, &stream->dirty_link);
    router_stream_changed(r, stream); /* unlinks the stream if it is paused */
}

void router_stream_return(struct router *r, struct router_batch *b)
{
    while (!list_is_empty(&b->tasks)) {
        struct router_task *t = container_of(b->tasks.prev, struct router_task, link);
        struct router_request *request = t->request;
        ensure(!(t->is_write && t->may_have_executed) && !t->is_in_shard && !t->is_sent &&
               t->next_part == NULL);
        /* Shorten the next run, or all remaining reads would be resent again and again. */
        request->stream->reads_max = ROUTER_RUN_READS_MIN;
        if (b->is_spanning) {
            router_span_return(t);
        } else {
            router_task_end(t);
            router_put_back(r, request);
        }
    }
}

/* ---- answers --------------------------------------------------------------------------------- */

static void move_reply(struct buf *to, struct buf *from)
{
    if (to->size == 0 && from->size > REPLY_COPY_BYTES_MAX && from->size <= to->size_max) {
        buf_move(to, from);
        return;
    }
    buf_append_bytes(to, buf_bytes(from));
}

void router_task_end(struct router_task *t)
{
    struct router_stream *stream = t->request->stream;
    if (t->is_write) {
        close_write(t);
    }
    ensure(t->batch != NULL);
    if (t->batch->cursor == &t->link) {
        t->batch->cursor = t->link.prev;
    }
    list_remove(&t->link);
    t->batch = NULL;
    ensure(stream->outstanding > 0);
    stream->outstanding--;
    router_stream_changed(t->router, stream);
}

void router_task_answered(struct router_task *t)
{
    t->is_sent = false;
    if (t->batch->is_spanning) {
        router_span_answered(t);
    } else {
        router_task_end(t);
        router_task_deliver(t);
    }
}

void router_task_deliver(struct router_task *t)
{
    struct router *r = t->router;
    struct router_request *request = t->request;
    if (t->cluster_scan != NULL) {
        if (router_cluster_scan_goes_on(request)) {
            request->submitted_us = env_now_us(r->env);
            router_put_back(r, request);
            return;
        }
    } else if (request->task->next_part != NULL) {
        router_task_charge(t);
        if (request->stream->outstanding > 0) {
            return; /* Only other parts can be outstanding (ROUTER-1). */
        }
        router_merge(r, request);
    } else {
        if (reply_kind_of(buf_bytes(&t->reply)) == REPLY_UNKNOWN) {
            request->outcome = ROUTER_UNKNOWN;
        }
        move_reply(request->reply, &t->reply);
    }
    router_parts_release(request);
    router_finish_request(r, request);
}
