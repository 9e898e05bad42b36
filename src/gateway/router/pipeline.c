/* This file starts the rounds of a connection, and numbers their writes (ORD-7, DUP-3). */
#include "base/assert.h"
#include "gateway/router/internal.h"

/* Replies above this size are moved instead of copied. */
#define REPLY_COPY_BYTES_MAX 4096u

void router_pipeline_init(struct router_pipeline *pipeline)
{
    *pipeline =
        (struct router_pipeline){.reads_max = ROUTER_RUN_READS_FIRST, .bytes_max = UINT64_MAX};
    pipeline->depth_max = LIMIT_PIPELINE_COMMANDS;
    pipeline->span.credit = ROUTER_SPAN_CREDIT_FIRST;
    pipeline->joined_max = ROUND_JOINED_MAX;
    list_init(&pipeline->queue);
    list_init(&pipeline->dirty_link);
    list_init(&pipeline->span.reads);
    list_init(&pipeline->span.link);
}

static struct router_request *first_of(const struct router_pipeline *pipeline)
{
    return container_of(pipeline->queue.next, struct router_request, link);
}

static bool obeys_pause(const struct router_request *request)
{
    if (request->deferred_group != 0) {
        return true;
    }
    return request->is_barrier ? request->is_reading
                               : !request->subrequest->is_write && !request->is_renewal;
}

/*
 * A pipeline is linked only while it has queued requests; otherwise it could be freed while linked.
 */
void router_pipeline_changed(struct router *r, struct router_pipeline *pipeline)
{
    if (pipeline->is_lingering) {
        pipeline->is_lingering = false;
        list_remove(&pipeline->dirty_link);
    }
    bool may_start = !list_is_empty(&pipeline->queue) && pipeline->holds == 0 &&
                     (!pipeline->is_paused || !obeys_pause(first_of(pipeline)));
    if (pipeline->admitted_bytes > 0 && pipeline->outstanding == 0 &&
        !(may_start && pipeline->keeps_admission)) {
        router_release_round(r, pipeline);
    }
    if (!may_start) {
        list_remove(&pipeline->dirty_link);
    } else if (pipeline->outstanding == 0 && list_is_empty(&pipeline->dirty_link)) {
        list_append(&r->dirty, &pipeline->dirty_link);
    } else if (pipeline->run != NULL && list_is_empty(&pipeline->run->continue_link)) {
        list_append(&r->continuing, &pipeline->run->continue_link);
    }
}

void router_pipeline_pause(struct router *r, struct router_pipeline *pipeline, bool is_paused)
{
    pipeline->is_paused = is_paused;
    router_pipeline_changed(r, pipeline);
    if (!list_is_empty(&r->dirty)) {
        router_wake(r); /* this turn's router_flush may already be over */
    }
}

void router_pipeline_hold(struct router *r, struct router_pipeline *pipeline, bool is_held)
{
    ensure(is_held || pipeline->holds > 0);
    pipeline->holds = is_held ? pipeline->holds + 1 : pipeline->holds - 1;
    router_pipeline_pause(r, pipeline, pipeline->is_paused);
}

/* ---- sequences ------------------------------------------------------------------------------- */

uint64_t router_acked_watermark(const struct route *route)
{
    if (list_is_empty(&route->open)) {
        return route->sequence_last;
    }
    return container_of(route->open.next, struct router_subrequest, open_link)->sequence - 1;
}

/* A sequence at the acked watermark plus CLIENT_SESSION_WINDOW would never execute. */
uint64_t router_free_sequences(const struct route *route, enum track track)
{
    uint64_t used = route->sequence_last - router_acked_watermark(route);
    uint64_t most =
        CLIENT_SESSION_WINDOW - 1 - (track == TRACK_DATA ? ROUTER_RESERVED_SEQUENCES : 0);
    return most - MIN(used, most);
}

static void open_write(struct router_subrequest *t)
{
    t->sequence = ++t->route->sequence_last;
    list_append(&t->route->open, &t->open_link);
    t->route->window.flight += t->command.size;
    if (router_is_bulk(t)) {
        t->route->bulk_flight += t->command.size;
    }
    if (t->request->pipeline->writer != 0) {
        const struct router_options *o = &t->router->options;
        o->wrote(o->owner, t->request->pipeline->writer, t->route->group, t->sequence);
    }
}

/* The write is answered or given up, so the acked watermark may pass it (DUP-3). */
static void close_write(struct router_subrequest *t)
{
    struct route *route = t->route;
    list_remove(&t->open_link);
    route->window.flight -= t->command.size;
    if (router_is_bulk(t)) {
        route->bulk_flight -= t->command.size;
    }
    if (t->sequence == route->window.timed_sequence) {
        router_window_measure(t->router, &route->window);
    }
    if (!list_is_empty(&route->window_blocked)) {
        list_move_all(&t->router->dirty, &route->window_blocked);
    }
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void take_place(struct router_subrequest *t)
{
    reached("router: a read goes into the log");
    t->is_write = true;
    t->has_place = true;
    t->is_freeing = true;         /* a read takes no space */
    t->may_have_executed = false; /* earlier copies were plain reads, so no log has one */
}

void router_leave_place(struct router_subrequest *t)
{
    ensure(t->has_place && !t->may_have_executed && !t->is_sent);
    close_write(t);
    entry_stamp(t->bytes.data, 0, 0);
    t->is_write = false;
    t->has_place = false;
}

void router_start_subrequest(struct router_batch *b, struct router_subrequest *t)
{
    ensure(t->batch == NULL && t->route == b->route);
    t->batch = b;
    list_append(&b->subrequests, &t->link);
    t->request->pipeline->outstanding++;
    if (t->is_write) {
        open_write(t);
    }
}

/* All subrequests enter their batches before any is sent, because a shard may answer at once. */
static void send_round(struct router *r,
                       struct router_pipeline *pipeline,
                       enum round_kind kind,
                       const struct round *round)
{
    bool has_leader = kind == ROUND_RIDERS || kind == ROUND_FAN_OUT ||
                      router_target_of(r, first_of(pipeline)->subrequest->route) != 0;
    struct list batches;
    list_init(&batches);
    for (uint32_t left = round->count; left > 0; left--) {
        struct router_request *request = first_of(pipeline);
        router_dequeue(request);
        if (pipeline->span.is_by_key) {
            ensure(request->subrequest != NULL);
            has_leader = router_target_of(r, request->subrequest->route) != 0;
        }
        router_start_deadline(r, request, has_leader);
        if (kind == ROUND_WRITES && !request->subrequest->is_write) {
            take_place(request->subrequest);
        }
        for (struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
            if (t->route->starting == NULL) {
                t->route->starting = router_batch_create(r, t->route);
                list_append(&batches, &t->route->starting->link);
            }
            router_start_subrequest(t->route->starting, t);
        }
        if (kind == ROUND_SPAN) {
            router_span_add(request->subrequest, left <= round->speculative);
        }
    }
    /* In one zone, the writes that gather behind a run make the next one cheaper. */
    bool may_continue =
        r->env->round_trip_ms > 0 && !pipeline->span.is_by_key && batches.next == batches.prev;
    uint64_t bytes_max = 0;
    list_drain(link, &batches) {
        struct router_batch *b = container_of(link, struct router_batch, link);
        b->route->starting = NULL;
        b->route->chosen = 0;
        if (kind == ROUND_WRITES) {
            router_window_sending(r, b->route, pipeline);
            pipeline->bytes_max = bytes_max = MIN(bytes_max + pipeline->bytes_max, UINT64_MAX / 4);
        }
        if (kind == ROUND_WRITES && may_continue &&
            router_is_windowed(subrequest_of(b->subrequests.prev))) {
            b->continued_by = pipeline;
            pipeline->run = b;
            router_pipeline_changed(r, pipeline);
        }
        router_batch_dispatch(r, b);
    }
}

static void send_by_key(struct router *r,
                        struct router_pipeline *pipeline,
                        const struct round *round)
{
    struct round reads = {.count = round->count - round->writes, .speculative = round->speculative};
    if (round->writes > 0) {
        send_round(r, pipeline, ROUND_WRITES, &(struct round){.count = round->writes});
    }
    if (reads.count > 0) {
        list_remove(&pipeline->dirty_link); /* All writes may have been answered at once. */
        send_round(r, pipeline, ROUND_SPAN, &reads);
    }
}

static void pass_to_owner(struct router *r, struct router_request *request)
{
    router_dequeue(request);
    request->pipeline->outstanding = 1; /* until router_end_barrier or router_hand_back */
    r->has_barrier_up = true;
    list_append(&r->finished, &request->link);
}

void router_pipeline_start(struct router *r, struct router_pipeline *pipeline)
{
    ensure(pipeline->outstanding == 0 && !list_is_empty(&pipeline->queue));
    pipeline->bytes_max = r->env->round_trip_ms > 0 ? 2 * ROUTER_BATCH_BYTES_MAX : UINT64_MAX;
    struct round round;
    enum round_kind kind = round_choose(r, pipeline, &round);
    uint64_t bytes = kind == ROUND_BARRIER ? first_of(pipeline)->barrier_bytes : round.size.bytes;
    pipeline->keeps_admission = false;
    if (bytes > 0 && pipeline->admitted_bytes == 0 && !router_admit_round(r, pipeline, bytes)) {
        return;
    }
    pipeline->span.is_by_key = kind == ROUND_BY_KEY;
    pipeline->staleness.has_started = true;
    switch (kind) {
    case ROUND_BY_KEY:
        send_by_key(r, pipeline, &round);
        break;
    case ROUND_RIDERS:
        router_start_riders(r, pipeline);
        send_round(r, pipeline, kind, &round);
        break;
    case ROUND_COMBINED:
        r->combiner->combine(r->combiner_owner, pipeline, &round);
        break;
    case ROUND_JOINED:
        r->combiner->join(r->combiner_owner, pipeline, &round);
        break;
    case ROUND_MOVED:
    case ROUND_BARRIER:
        pass_to_owner(r, first_of(pipeline));
        break;
    case ROUND_BLOCKED:
        r->stats->holds[round.hold]++;
        list_append(&round.full->window_blocked, &pipeline->dirty_link);
        break;
    case ROUND_FAN_OUT:
    case ROUND_WRITES:
    case ROUND_READS:
    case ROUND_SPAN:
        send_round(r, pipeline, kind, &round);
        break;
    }
}

void router_put_back(struct router *r, struct router_request *request)
{
    struct router_pipeline *pipeline = request->pipeline;
    list_remove(&request->deadline_link);
    request->is_queued = true;
    list_insert_before(router_place_in_queue(request), &request->link);
    if (pipeline->is_dropped) {
        router_drop(r, request);
        return;
    }
    /* In the dirty list the pipeline would restart endlessly within this turn. */
    list_remove(&pipeline->dirty_link);
    list_append(&r->resting, &pipeline->dirty_link);
    router_pipeline_changed(r, pipeline); /* unlinks the pipeline if it is paused */
}

void router_await_round(struct router_pipeline *pipeline)
{
    if (pipeline->outstanding > 0) {
        list_remove(&pipeline->dirty_link);
    }
}

void router_pipeline_return(struct router *r, struct router_batch *b)
{
    while (!list_is_empty(&b->subrequests)) {
        struct router_subrequest *t = subrequest_of(b->subrequests.prev);
        struct router_request *request = t->request;
        ensure(!(t->is_write && t->may_have_executed) && !t->is_in_shard && !t->is_sent &&
               t->next_part == NULL);
        /* Shorten the next run, or all remaining reads would be resent again and again. */
        request->pipeline->reads_max = ROUTER_RUN_READS_MIN;
        if (b->is_spanning) {
            router_span_return(t);
        } else {
            router_subrequest_end(t);
            router_put_back(r, request);
            router_await_round(request->pipeline);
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

void router_subrequest_end(struct router_subrequest *t)
{
    struct router_pipeline *pipeline = t->request->pipeline;
    if (t->is_write) {
        close_write(t);
    }
    ensure(t->batch != NULL);
    if (t->batch->cursor == &t->link) {
        t->batch->cursor = t->link.prev;
    }
    list_remove(&t->link);
    t->batch = NULL;
    ensure(pipeline->outstanding > 0);
    pipeline->outstanding--;
    router_pipeline_changed(t->router, pipeline);
}

void router_subrequest_answered(struct router_subrequest *t)
{
    t->is_sent = false;
    if (t->request->pipeline->staleness.has_floor) {
        router_note_source(t);
    }
    if (t->batch->is_spanning) {
        router_span_answered(t);
    } else {
        router_subrequest_end(t);
        router_subrequest_deliver(t);
    }
}

void router_subrequest_deliver(struct router_subrequest *t)
{
    struct router *r = t->router;
    struct router_request *request = t->request;
    if (request->subrequest->next_part != NULL) {
        router_subrequest_charge(t);
        if (request->pipeline->outstanding > 0) {
            return; /* Only other parts can be outstanding (ROUTER-1). */
        }
        t = request->subrequest;
        if (router_scans(t)) {
            router_scan_join(t);
        }
    }
    if (t->cluster_scan != NULL) {
        if (router_cluster_scan_goes_on(request)) {
            request->submitted_us = env_now_us(r->env);
            router_put_back(r, request);
            return;
        }
    } else if (request->subrequest->next_part != NULL) {
        router_merge(r, request);
    } else {
        if (reply_kind_of(buf_bytes(&t->reply)) == REPLY_UNKNOWN) {
            request->outcome = ROUTER_UNKNOWN;
        }
        request->is_unchanged = request->has_baseline && t->changed_at <= request->baseline;
        move_reply(request->reply, &t->reply);
    }
    router_parts_release(request);
    router_finish_request(r, request);
}
