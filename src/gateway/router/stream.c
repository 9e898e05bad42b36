/* This file keeps a connection's commands in order with runs and sequences (ORD-7, DUP-3). */
#include "base/assert.h"
#include "gateway/router/internal.h"

/* Replies above this size are moved instead of copied. */
#define REPLY_COPY_BYTES_MAX 4096u

void router_stream_init(struct router_stream *stream)
{
    list_init(&stream->queue);
    list_init(&stream->dirty_link);
    stream->span = (struct router_span){.credit = ROUTER_SPAN_CREDIT_FIRST};
    list_init(&stream->span.reads);
    list_init(&stream->span.link);
    stream->outstanding = 0;
    stream->reads_max = ROUTER_RUN_READS_FIRST;
    stream->deferred = 0;
    stream->riders = 0;
    stream->groups_seen = 0;
    stream->is_paused = false;
    stream->is_dropped = false;
    stream->writer = 0;
    stream->pass = 0;
    stream->combines_from_us = 0;
    stream->is_lingering = false;
    stream->leisure_from_us = 0;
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
    if (stream->is_lingering) {
        stream->is_lingering = false;
        list_remove(&stream->dirty_link);
    }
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

/*
 * Returns how many more writes may start. A sequence that reached the acked watermark plus
 * CLIENT_SESSION_WINDOW would never execute.
 */
static uint64_t window_room(const struct route *route)
{
    return CLIENT_SESSION_WINDOW - 1 - (route->sequence_last - router_acked_watermark(route));
}

bool router_has_room(const struct route *route)
{
    return window_room(route) > 0;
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

/* ---- runs ------------------------------------------------------------------------------------ */

/* Counts consecutive reads starting at `from`. Returns 0 if too many or not next to a write. */
static uint32_t count_between_writes(const struct router_stream *stream,
                                     const struct router_request *from,
                                     bool is_behind_writes)
{
    const struct route *route = from->task->route;
    uint32_t count = 0;
    for (const struct list *link = &from->link; link != &stream->queue; link = link->next) {
        const struct router_request *request =
            container_of(link, const struct router_request, link);
        const struct router_task *t = request->task;
        bool is_alike = !request->is_barrier && t->route == route && router_is_plain(t);
        if (!is_alike || t->is_write) {
            return is_alike || is_behind_writes ? count : 0;
        }
        if (count == ROUTER_PLACED_MAX) {
            return 0;
        }
        count++;
    }
    return is_behind_writes ? count : 0;
}

/*
 * Returns how many reads starting at `from` go into the log with the writes: all or none. Logged
 * reads need no round trip of their own, but every replica has to run them.
 */
static uint32_t count_places(const struct router_stream *stream,
                             const struct router_request *from,
                             bool is_behind_writes)
{
    const struct route *route = from->task->route;
    struct shard *shard = route->where->shard;
    if (shard == NULL || stream->is_paused || window_room(route) <= ROUTER_PLACED_MAX) {
        return 0;
    }
    uint32_t count = count_between_writes(stream, from, is_behind_writes);
    const struct list *link = &from->link;
    for (uint32_t i = 0; i < count; i++, link = link->next) {
        const struct router_task *t = container_of(link, const struct router_request, link)->task;
        if (t->memory != NULL || !shard_gives_place(shard, t->command)) {
            return 0;
        }
    }
    return count;
}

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

void router_dequeue(struct router_request *request)
{
    list_remove(&request->link);
    request->is_queued = false;
}

static void start_request(struct router *r, struct router_request *request, bool has_leader)
{
    router_dequeue(request);
    router_start_deadline(r, request, has_leader);
}

static void start_parts(struct router *r, struct router_request *request)
{
    start_request(r, request, true);
    for (struct router_task *t = request->task; t != NULL; t = t->next_part) {
        router_start_task(router_batch_create(r, t->route), t);
    }
    /* Start all parts before dispatching any, so that an immediate answer cannot end the
     * request. */
    struct router_task *next = NULL;
    for (struct router_task *t = request->task; t != NULL; t = next) {
        next = t->next_part; /* the last answer releases all parts */
        router_batch_dispatch(r, t->batch);
    }
}

/*
 * In a one-node cluster all groups share one log. Everything proposed in a turn goes into one log
 * batch, which becomes durable atomically and is applied before any reply. So writes to different
 * groups may form one run, unless one of them might enter a lock queue, where a later write to
 * another group would overtake it.
 */
static bool shares_a_log(const struct router_task *a, const struct router_task *b)
{
    return a->is_write && b->is_write && a->route->where->node_count == 1 &&
           b->route->where->node_count == 1 && a->route->where->shard != NULL &&
           b->route->where->shard != NULL && !shard_may_queue(a->route->where->shard) &&
           !shard_may_queue(b->route->where->shard);
}

/* Returns whether t can join the run that starts with `first` and has `bytes` bytes so far. */
static bool joins(const struct router_task *first, const struct router_task *t, size_t bytes)
{
    return (t->route == first->route || shares_a_log(first, t)) && router_is_plain(t) &&
           first->cluster_scan == NULL && bytes + t->command.size <= ROUTER_BATCH_BYTES_MAX;
}

static uint64_t room_for(const struct router_task *t)
{
    return t->is_write ? window_room(t->route) : UINT64_MAX;
}

/* Returns the first window-blocked task of a request, or NULL. */
static struct router_task *find_roomless(struct router_task *first)
{
    for (struct router_task *t = first; t != NULL; t = t->next_part) {
        if (room_for(t) == 0) {
            return t;
        }
    }
    return NULL;
}

void router_run_add(struct router *r, struct list *run, struct router_task *t, bool has_leader)
{
    struct route *route = t->route;
    if (route->starting == NULL) {
        route->starting = router_batch_create(r, route);
        list_append(run, &route->starting->link);
    }
    start_request(r, t->request, has_leader);
    router_start_task(route->starting, t);
}

static void start_run(struct router *r, struct router_stream *stream)
{
    struct router_task *first = first_of(stream)->task;
    struct list run;
    list_init(&run);
    size_t bytes = 0;
    uint32_t count = 0;
    uint32_t placed = 0;
    uint32_t places = first->is_write ? 0 : count_places(stream, first->request, false);
    bool is_writing = first->is_write || places > 0;
    uint32_t count_max = is_writing ? UINT32_MAX : stream->reads_max;
    bool has_leader = router_has_leader(r, first->route);
    while (!list_is_empty(&stream->queue) && count < count_max) {
        struct router_request *request = first_of(stream);
        struct router_task *t = request->task;
        if (count > 0 && (request->is_barrier || !joins(first, t, bytes) || room_for(t) == 0)) {
            break;
        }
        if (t->is_write != is_writing) {
            bool is_next = is_writing && places == 0 && placed < ROUTER_PLACED_RUN_MAX;
            places = is_next ? count_places(stream, request, true) : places;
            if (!is_writing || places == 0) {
                break;
            }
            take_place(t);
            places--;
            placed++;
        }
        router_run_add(r, &run, t, has_leader);
        bytes += t->command.size;
        count++;
    }
    if (!is_writing && stream->reads_max <= ROUTER_RUN_READS_MAX / 2) {
        stream->reads_max *= 2;
    }
    if (!is_writing) {
        router_span_start(r, stream, &run, bytes);
    }
    list_drain(link, &run) {
        struct router_batch *b = container_of(link, struct router_batch, link);
        b->route->starting = NULL;
        router_batch_dispatch(r, b);
    }
}

static void start_barrier(struct router *r, struct router_request *request)
{
    router_dequeue(request);
    request->stream->outstanding = 1; /* until router_end_barrier */
    r->has_barrier_up = true;
    router_finish_request(r, request);
}

void router_stream_start(struct router *r, struct router_stream *stream)
{
    ensure(stream->outstanding == 0 && !list_is_empty(&stream->queue));
    if (router_choose_riders(r, stream)) {
        start_parts(r, first_of(stream));
        return;
    }
    if (router_reroute_stream(r, stream) ||
        (r->offer != NULL && r->offer(r->offer_owner, stream))) {
        return;
    }
    if (first_of(stream)->is_barrier) {
        start_barrier(r, first_of(stream));
        return;
    }
    struct router_task *first = first_of(stream)->task;
    struct router_task *roomless = find_roomless(first);
    if (roomless != NULL) {
        reached("router: window of sequences full");
        list_append(&roomless->route->window_blocked, &stream->dirty_link);
    } else if (first->next_part != NULL) {
        start_parts(r, first->request);
    } else {
        start_run(r, stream);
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
