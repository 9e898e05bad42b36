/*
 * This file routes commands anew after their group has split (SPLIT-9). A write that may be in a
 * log first goes on to that group, unchanged, until it has its reply or MOVED.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "gateway/router/internal.h"

/* The arguments are borrowed from a subrequest. The caller frees their list. */
struct decoded {
    const struct command *command;
    struct bytes *args;
    size_t count;
};

static struct decoded decode(const struct router_subrequest *t)
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(t->command, &reader);
    enum status status = entry_next(&reader, &c);
    ensure(status == STATUS_OK);
    struct decoded d = {.command = command_by_id(c.id), .count = (size_t)c.arg_count + 1};
    d.args = mem_alloc(d.count * sizeof d.args[0]);
    d.args[0] = bytes_of_text(d.command->name);
    for (size_t i = 1; i < d.count; i++) {
        status = entry_next_arg(&reader, &d.args[i]);
        ensure(status == STATUS_OK);
    }
    return d;
}

static struct router_subrequest *copy_for(const struct router_subrequest *t,
                                          const struct decoded *d,
                                          uint32_t group)
{
    struct router *r = t->router;
    t->request->memory = NULL;
    t->request->groups_seen = 0;
    return router_subrequest_create(r, t->request, d->command, group, d->args + 1, d->count - 1);
}

void router_group_split(struct router *r, uint32_t parent)
{
    r->routes[parent].retry_us = 0;
    router_take_back(r);
}

/* ---- queued commands ------------------------------------------------------------------------- */

static bool is_outdated(const struct router_request *request)
{
    return !request->is_barrier && request->subrequest->next_part == NULL &&
           router_is_outdated(request->subrequest);
}

static void reroute(struct router *r, struct router_request *request)
{
    struct router_subrequest *old = request->subrequest;
    struct decoded d = decode(old);
    uint32_t group = router_group_of(r, d.command, d.args, d.count);
    if (group != 0) {
        reached("router: a command follows its keys after a split");
        request->submitted_us = env_now_us(r->env); /* The child may have no leader yet. */
        request->subrequest = copy_for(old, &d, group);
        request->subrequest->cluster_scan = old->cluster_scan;
        request->subrequest->scan_keys = old->scan_keys;
        old->cluster_scan = NULL;
        router_subrequest_charge(request->subrequest);
        router_subrequest_release(old);
    }
    mem_free(d.args);
}

/* The whole queue is routed at once, so that its commands still form runs and combinations. */
bool router_reroute_pipeline(struct router *r, struct router_pipeline *pipeline)
{
    struct router_request *first = router_request_of(pipeline->queue.next);
    if (!is_outdated(first)) {
        return false;
    }
    reroute(r, first);
    if (pipeline->groups_seen != r->options.slots->group_count) {
        pipeline->groups_seen = r->options.slots->group_count;
        list_each(link, &pipeline->queue) {
            if (is_outdated(router_request_of(link))) {
                reroute(r, router_request_of(link));
            }
        }
    }
    return is_outdated(first);
}

void router_hand_back(struct router *r, struct router_request *request)
{
    struct router_pipeline *pipeline = request->pipeline;
    struct router_subrequest *t = request->subrequest;
    struct decoded d = decode(t);
    reached("router: a command goes back to its owner after a split");
    request->subrequest = NULL;
    request->args = d.args;
    request->arg_count = d.count;
    request->outcome = pipeline->is_dropped ? ROUTER_REFUSED : ROUTER_MOVED;
    pipeline->outstanding = 0;
    router_pipeline_changed(r, pipeline);
    r->resumed = pipeline;
    r->resumed_at = pipeline->queue.next;
    request->done(request);
    r->resumed = NULL;
    mem_free(d.args);
    router_subrequest_release(t);
}

/* ---- commands under way ---------------------------------------------------------------------- */

/*
 * Other parts may have run, so only this one's slots are repeated. The parent's part keeps its
 * sequence, of which the parent has no record.
 */
static void divide_part(struct router *r, struct router_subrequest *t)
{
    const struct slot_table *slots = r->options.slots;
    uint16_t border = slots->ranges[t->route->group].end;
    if (router_scans(t)) {
        t->slot_end = border; /* The cursor in its reply leads to the child. */
    }
    for (uint32_t slot = border; slot < t->slot_end;
         slot = slots->ranges[slots->owners[slot]].end) {
        if (router_free_sequences(&r->routes[slots->owners[slot]], TRACK_DATA) == 0) {
            t->batch->is_turned_away = true;
            return;
        }
    }
    struct decoded d = decode(t);
    reached("router: a fan-out gets more parts after a split");
    for (uint32_t slot = border; slot < t->slot_end; slot = t->next_part->slot_end) {
        struct router_subrequest *part = copy_for(t, &d, slots->owners[slot]);
        part->next_part = t->next_part;
        t->next_part = part;
        router_start_subrequest(router_batch_create(r, part->route), part);
        router_batch_wait(r, part->batch);
    }
    mem_free(d.args);
    t->slot_end = border;
    t->range_version = slots->versions[t->route->group];
    entry_set_range_version(t->bytes.data, t->range_version);
}

bool router_reroute_batch(struct router *r, struct router_batch *b)
{
    struct router_subrequest *first =
        container_of(b->subrequests.next, struct router_subrequest, link);
    list_each(link, &b->subrequests) {
        const struct router_subrequest *t = container_of(link, struct router_subrequest, link);
        if (t->is_write && t->may_have_executed) {
            reached("router: a write is retried across a split");
            return false;
        }
    }
    if (first->request->subrequest->next_part == NULL) {
        list_each(link, &b->subrequests) {
            struct router_subrequest *t = container_of(link, struct router_subrequest, link);
            if (t->has_place) {
                router_leave_place(t);
            }
        }
        first->request->pipeline->groups_seen = 0;
        router_pipeline_return(r, b);
    } else {
        divide_part(r, first);
    }
    return list_is_empty(&b->subrequests);
}
