/*
 * This file lets pipelined reads share one trip through the local shard (ROUTER-22).
 *
 * A read whose owner keeps its arguments is queued without a subrequest. If a pipeline has only
 * such reads, all for one group, the first starts alone. The others are its riders: they stay in
 * the queue, and run in the instant in which it is answered. Those that cannot get their
 * subrequests after all.
 */
#include "base/assert.h"
#include "base/prefetch.h"
#include "gateway/router/internal.h"

/* A read is charged for its subrequest beforehand, because no budget is checked when it gets that.
 */
#define RIDER_BYTES sizeof(struct router_subrequest)
/* So much of a rider's arguments, and of the room for its reply, is loaded ahead of its use. */
#define RIDER_ARGS_BYTES 64u
#define RIDER_REPLY_BYTES 160u

void router_defer_subrequest(struct router *r, uint32_t group, struct router_request *request)
{
    request->deferred_group = group;
    request->groups_seen = r->options.slots->group_count;
    request->pipeline->deferred++;
    r->memory += RIDER_BYTES;
}

static void end_deferral(struct router *r, struct router_request *request)
{
    ensure(request->deferred_group != 0);
    request->deferred_group = 0;
    request->pipeline->deferred--;
    r->memory -= RIDER_BYTES;
}

static void create_subrequest(struct router *r, struct router_request *request)
{
    request->subrequest = router_subrequest_of(r, request, request->deferred_group);
    end_deferral(r, request);
}

/* The search goes backwards, so that it only visits what was submitted since the last one. */
void router_create_deferred(struct router *r, struct router_pipeline *pipeline)
{
    pipeline->riders = 0;
    for (struct list *link = pipeline->queue.prev; pipeline->deferred > 0; link = link->prev) {
        ensure(link != &pipeline->queue);
        if (router_request_of(link)->deferred_group != 0) {
            create_subrequest(r, router_request_of(link));
        }
    }
}

void router_start_riders(struct router *r, struct router_pipeline *pipeline)
{
    struct router_request *first = router_request_of(pipeline->queue.next);
    create_subrequest(r, first);
    list_append(&r->cold, &first->subrequest->cold_link);
    pipeline->riders = pipeline->deferred;
}

/* A walk visits the riders of a read in portions of the size that a shard takes. */
struct walk {
    const struct router_request *last;
    uint32_t visited;
};

/* Returns the size of the portion. */
static uint32_t next_portion(const struct router_subrequest *t,
                             struct walk *walk,
                             struct shard_rider out_riders[SHARD_RIDERS_MAX])
{
    const struct router_pipeline *pipeline = t->request->pipeline;
    uint32_t count = 0;
    for (; count < SHARD_RIDERS_MAX && walk->visited < pipeline->riders; walk->visited++) {
        const struct router_request *request = router_next_queued(pipeline, walk->last);
        ensure(request != NULL && request->deferred_group == t->route->group);
        walk->last = request;
        prefetch_bytes(request->args, RIDER_ARGS_BYTES);
        prefetch_bytes(request->reply, sizeof *request->reply);
        out_riders[count++] = (struct shard_rider){
            .command = request->command,
            .args = request->args,
            .arg_count = request->arg_count,
            .resp = request->resp,
            .database = request->database,
            .pass = pipeline->pass,
            .reply = request->reply,
        };
    }
    return count;
}

void router_show_riders(const struct shard_request *read, shard_riders_fn *fn, void *ctx)
{
    const struct router_subrequest *t = container_of(read, struct router_subrequest, shard);
    struct shard_rider riders[SHARD_RIDERS_MAX];
    struct walk walk = {0};
    bool goes_on = t->request != NULL && t->request->subrequest->next_part == NULL;
    while (goes_on && walk.visited < t->request->pipeline->riders) {
        goes_on = fn(ctx, riders, next_portion(t, &walk, riders));
    }
}

/* More rows would displace each other, and would keep the loop from the answer (ROUTER-23). */
void router_warm_riders(struct router *r)
{
    uint32_t room = ROUTER_WARM_RIDERS_MAX;
    list_drain(link, &r->cold) {
        struct router_subrequest *t = container_of(link, struct router_subrequest, cold_link);
        struct walk walk = {0};
        while (t->is_in_shard && room >= SHARD_RIDERS_MAX &&
               walk.visited < t->request->pipeline->riders) {
            struct shard_rider riders[SHARD_RIDERS_MAX];
            uint32_t count = next_portion(t, &walk, riders);
            reached("router: riders are looked up in advance");
            shard_prefetch_riders(t->route->where->shard, riders, count);
            room -= count;
        }
        t->warm_riders = walk.visited;
    }
}

uint32_t router_run_riders(const struct router_subrequest *t)
{
    struct shard *shard = t->route->where->shard;
    struct walk walk = {0};
    uint32_t answered = 0;
    while (answered == walk.visited && walk.visited < t->request->pipeline->riders) {
        struct shard_rider riders[SHARD_RIDERS_MAX];
        uint32_t count = next_portion(t, &walk, riders);
        for (uint32_t i = 0; i < count; i++) {
            prefetch_bytes(riders[i].reply->data, RIDER_REPLY_BYTES);
        }
        if (walk.visited > t->warm_riders) {
            shard_prefetch_riders(shard, riders, count);
        }
        answered += shard_run_riders(shard, &t->shard, riders, count);
    }
    return answered;
}

void router_finish_riders(struct router *r, const struct router_request *first, uint32_t count)
{
    struct router_pipeline *pipeline = first->pipeline;
    uint64_t now_us = env_now_us(r->env);
    for (uint32_t i = 0; i < count; i++) {
        struct router_request *request = router_request_of(pipeline->queue.next);
        end_deferral(r, request);
        request->read_index = first->read_index;
        request->answered_us = now_us;
        router_dequeue(request);
        router_finish_request(r, request);
    }
    pipeline->riders -= count;
    router_pipeline_changed(r, pipeline);
}
