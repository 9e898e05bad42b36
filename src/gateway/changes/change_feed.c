/* This file has the lifecycles of the feed and of its readers. */
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "gateway/changes/internal.h"

/* A turn goes on with no more readers once they have taken so many changes, or asked as often. */
#define TURN_WORK 8192u

/* ---- readers --------------------------------------------------------------------------------- */

void feed_make_ready(struct feed_reader *r)
{
    if (list_is_empty(&r->ready_link)) {
        list_append(&r->feed->ready, &r->ready_link);
        router_wake(r->feed->options.router);
    }
}

static void on_due(struct env_timer *timer)
{
    feed_make_ready(container_of(timer, struct feed_reader, timer));
}

void feed_add_leg(struct feed_reader *r, uint32_t group, struct history_point from)
{
    uint32_t last = r->position.at.last;
    if (group > last) {
        r->legs = mem_realloc(r->legs, (group + 1) * sizeof r->legs[0]);
        memset(r->legs + last + 1, 0, (group - last) * sizeof r->legs[0]);
    }
    feed_abandon_call(&r->legs[group]);
    r->legs[group] = (struct feed_leg){.is_used = true, .is_due = true};
    history_position_set(&r->position.at, group, from);
}

void feed_refresh(struct feed_reader *r)
{
    r->refreshed_us = feed_now_us(r->feed);
    feed_each_leg(group, r) {
        r->legs[group].is_due = true;
    }
}

static size_t copied_bytes(const struct feed_request *request)
{
    return request->query.position.size + request->query.prefix.size + request->rights.size;
}

static void count_memory(struct feed_reader *r)
{
    size_t leg_bytes = sizeof r->legs[0] + 2 * sizeof(struct history_point);
    r->feed->memory -= r->memory;
    r->memory = sizeof *r + copied_bytes(&r->request) + r->changes.capacity +
                r->position.at.last * leg_bytes;
    r->feed->memory += r->memory;
}

static struct feed_reader *reader_create(struct change_feed *f, const struct feed_request *request)
{
    struct feed_reader *r = mem_alloc_zero(sizeof *r + copied_bytes(request));
    struct changes_query *q = &r->request.query;
    r->request = *request;
    q->position = bytes_copy(r->copies, q->position);
    q->prefix = bytes_copy(r->copies + q->position.size, q->prefix);
    r->request.rights = bytes_copy(r->copies + q->position.size + q->prefix.size, request->rights);
    r->feed = f;
    r->timer.cb = on_due;
    r->began_us = r->rested_us = r->refreshed_us = feed_now_us(f);
    buf_init(&r->changes, BUF_UNBOUNDED);
    list_init(&r->ready_link);
    list_append(&f->readers, &r->link);
    return r;
}

static void reader_destroy(struct feed_reader *r)
{
    feed_each_leg(group, r) {
        feed_abandon_call(&r->legs[group]);
    }
    feed_wakes_remove(r);
    list_remove(&r->link);
    list_remove(&r->ready_link);
    r->feed->memory -= r->memory;
    feed_position_deinit(&r->position);
    buf_deinit(&r->changes);
    mem_free(r->legs);
    mem_free(r);
}

struct feed_reader *change_feed_submit(struct change_feed *f, const struct feed_request *request)
{
    const struct changes_query *q = &request->query;
    struct feed_position position = {0};
    if (q->count > 0 && !feed_position_read(q->position, &position)) {
        feed_position_deinit(&position);
        resp_write_error(request->reply,
                         "ERR this is not a position that CHANGES.POSITION or CHANGES.READ has "
                         "returned");
        return NULL;
    }
    struct feed_reader *r = reader_create(f, request);
    r->position = position;
    feed_take_scope(r);
    r->legs = mem_alloc_zero((position.at.last + 1) * sizeof r->legs[0]);
    for (uint32_t group = 1; group <= position.at.last; group++) {
        r->legs[group].is_used = r->legs[group].is_due = position.at.points[group].offset > 0;
    }
    if (!q->wants_whole) {
        feed_target_drop(r);
    } else if (!position.is_whole) {
        feed_target_adopt(r);
    }
    if (q->blocks) {
        feed_wakes_add(r);
    }
    count_memory(r);
    feed_make_ready(r);
    return r;
}

void change_feed_interrupt(struct feed_reader *r, const char *error)
{
    if (!r->is_interrupted && !feed_wants_only_position(r)) {
        r->is_interrupted = true;
        r->error = error;
        feed_make_ready(r);
    }
}

/* ---- the feed -------------------------------------------------------------------------------- */

void change_feed_flush(struct change_feed *f)
{
    for (uint64_t work = 0; !list_is_empty(&f->ready) && !f->is_stopped;) {
        if (work >= TURN_WORK) {
            router_wake(f->options.router);
            return;
        }
        struct list *link = list_take_first(&f->ready);
        struct feed_reader *r = container_of(link, struct feed_reader, ready_link);
        uint32_t count_before = r->count;
        bool is_done = feed_advance(r);
        work += r->position.at.last + (r->count - count_before) + r->steps / KIB;
        count_memory(r);
        if (is_done) {
            struct feed_request request = r->request;
            env_timer_stop(f->options.env, &r->timer);
            reader_destroy(r);
            request.done(request.owner);
        }
    }
}

uint64_t change_feed_memory(const struct change_feed *f)
{
    return f->memory;
}

struct change_feed *change_feed_create(const struct change_feed_options *options)
{
    struct change_feed *f = mem_alloc_zero(sizeof *f);
    f->options = *options;
    f->slots = router_slots(options->router);
    list_init(&f->readers);
    list_init(&f->ready);
    list_init(&f->calls);
    prng_init(&f->prng, options->hash_seed);
    router_pipeline_init(&f->cuts.pipeline);
    buf_init(&f->cuts.reply, BUF_UNBOUNDED);
    feed_wakes_init(f);
    return f;
}

void change_feed_stop(struct change_feed *f)
{
    f->is_stopped = true;
    env_timer_stop(f->options.env, &f->wakes.linger);
    list_each(link, &f->readers) {
        env_timer_stop(f->options.env, &container_of(link, struct feed_reader, link)->timer);
    }
}

void change_feed_destroy(struct change_feed *f)
{
    if (f == NULL) {
        return;
    }
    f->is_stopped = true;
    list_drain(link, &f->readers) {
        reader_destroy(container_of(link, struct feed_reader, link));
    }
    list_drain(link, &f->calls) {
        feed_call_destroy(container_of(link, struct feed_call, link));
    }
    ensure(f->memory == 0);
    omap_deinit(&f->wakes.interests);
    history_position_deinit(&f->cuts.last);
    buf_deinit(&f->cuts.reply);
    mem_free(f);
}
