/*
 * This file chooses the rounds of a connection that asks for order by key only (ROUTER-24). Its
 * commands on one slot are loose: they may pass loose commands on other slots, and nothing else.
 *
 * A round sends a run of writes to each group, and one span of reads beside them. Each request
 * batch keeps its own order, so it is enough that no slot is in two. A request that cannot go is
 * passed over, and so are all later ones on its slot.
 *
 *     queue    SET a   GET b   SET c   GET a   SET a   GET d   SET c   DBSIZE   SET e
 *     round      1       1       1       2       3       1       1       4        5
 *
 * Slots stand in for keys, because no split divides one, and because in Redis Cluster the keys of
 * a hash tag keep their order too.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

/*
 * A slot that is read and written in turn needs a round for each change, whereas the strict kinds
 * log such reads with the writes. They take over if more than so many requests are passed over for
 * each that goes, unless a full round goes anyway.
 */
#define PASSED_PER_CHOSEN 3u
#define FULL_ROUND_REQUESTS 64u
/* The search ends so many requests beyond that share, which keeps a pipeline's work linear. */
#define PASSED_EXTRA 16u
#define ROUND_BYTES_MAX (16u * MIB)

struct choice {
    struct slot_set no_writes; /* These slots are read in this round, or were passed over. */
    struct slot_set no_reads;  /* These are written, or were passed over. */
    uint32_t writes;
    uint32_t reads;
    uint32_t speculative;
    uint32_t passed;
    size_t bytes;
    size_t bytes_max; /* At a distance, each group with writes adds the room in its window. */
    bool has_several_batches;
};

uint32_t router_loosen(struct router *r, struct router_request *q)
{
    const struct command *command = q->command;
    size_t keys = command_key_count(command, q->args, q->arg_count);
    if (keys == 0 || command->keys.database != 0) {
        return 0; /* A fence or a znode concerns more than the key that it names. */
    }
    q->slot = slot_of_key(q->args[command_key_at(command, q->args, q->arg_count, 0)]);
    for (size_t i = 1; i < keys; i++) {
        if (slot_of_key(q->args[command_key_at(command, q->args, q->arg_count, i)]) != q->slot) {
            return 0;
        }
    }
    q->loose_number = ++q->pipeline->loose_last;
    return router_group_of_slot(r, q->slot);
}

/* Replies wait for those of older requests, so large ones would pile up if these went last. */
struct list *router_place_in_queue(const struct router_request *request)
{
    struct router_pipeline *pipeline = request->pipeline;
    struct router_request *q = router_next_queued(pipeline, NULL);
    while (q != NULL && q->loose_number != 0 && q->loose_number < request->loose_number) {
        reached("router: a loose command returns behind an older one");
        q = router_next_queued(pipeline, q);
    }
    return q != NULL ? &q->link : &pipeline->queue;
}

/* ---- choosing -------------------------------------------------------------------------------- */

static bool ends_search(const struct choice *c, const struct router_request *q)
{
    if (q == NULL || q->loose_number == 0 || !router_is_plain(q->subrequest)) {
        return true;
    }
    const struct router_subrequest *t = q->subrequest;
    if (t->memory != NULL || c->bytes + t->command.size > c->bytes_max ||
        c->passed > PASSED_PER_CHOSEN * (c->writes + c->reads) + PASSED_EXTRA) {
        return true;
    }
    return !t->is_write && (q->pipeline->is_paused || !router_can_span(q) ||
                            c->speculative == q->pipeline->span.credit);
}

static bool may_go(const struct router *r, const struct choice *c, const struct router_request *q)
{
    const struct route *route = q->subrequest->route;
    if (q->subrequest->is_write) {
        return !slot_set_has(&c->no_writes, q->slot) &&
               router_free_sequences(route, TRACK_DATA) > route->chosen &&
               !router_window_holds(q->subrequest);
    }
    return !slot_set_has(&c->no_reads, q->slot) && router_is_ready_for_span(r, route);
}

static void consider(const struct router *r, struct choice *c, const struct router_request *q)
{
    const struct router_subrequest *first = router_request_of(q->pipeline->queue.next)->subrequest;
    struct router_subrequest *t = q->subrequest;
    struct slot_range slot = {q->slot, (uint16_t)(q->slot + 1)};
    t->is_chosen = may_go(r, c, q);
    if (!t->is_chosen) {
        slot_set_add(&c->no_writes, slot);
        slot_set_add(&c->no_reads, slot);
        c->passed++;
        return;
    }
    if (t->is_write) {
        slot_set_add(&c->no_reads, slot);
        if (t->route->chosen++ == 0 && r->env->round_trip_ms > 0) {
            c->bytes_max = MIN(c->bytes_max + router_run_bytes_max(t), ROUND_BYTES_MAX);
        }
        c->writes++;
    } else {
        slot_set_add(&c->no_writes, slot);
        c->speculative += c->reads + c->passed > 0 ? 1 : 0;
        c->reads++;
    }
    c->bytes += t->command.size;
    c->has_several_batches |= t->route != first->route || t->is_write != first->is_write;
}

static bool pays(const struct choice *c)
{
    uint32_t chosen = c->writes + c->reads;
    return c->has_several_batches &&
           (chosen >= FULL_ROUND_REQUESTS || c->passed <= PASSED_PER_CHOSEN * chosen);
}

/* Puts the chosen writes at the front of the queue, and the chosen reads behind them. */
static void bring_forward(struct router_pipeline *pipeline, const struct router_request *end)
{
    struct list writes;
    struct list reads;
    list_init(&writes);
    list_init(&reads);
    list_each_safe(link, &pipeline->queue) {
        struct router_request *q = router_request_of(link);
        if (q == end) {
            break;
        }
        if (q->subrequest->is_chosen) {
            list_remove(&q->link);
            list_append(q->subrequest->is_write ? &writes : &reads, &q->link);
        } else {
            reached("router: a loose command is passed over");
        }
    }
    list_move_all(&writes, &reads);
    list_move_all(&writes, &pipeline->queue);
    list_move_all(&pipeline->queue, &writes);
}

bool router_choose_by_key(const struct router *r,
                          struct router_pipeline *pipeline,
                          struct round *out)
{
    const struct router_request *first = router_request_of(pipeline->queue.next);
    if (first->loose_number == 0 || router_next_queued(pipeline, first) == NULL) {
        return false;
    }
    struct choice c = {.bytes_max = ROUTER_BATCH_BYTES_MAX};
    /* The oldest request always goes, so that none waits for ever without a timeout. */
    if (!may_go(r, &c, first)) {
        return false;
    }
    const struct router_request *end = first;
    for (; !ends_search(&c, end); end = router_next_queued(pipeline, end)) {
        consider(r, &c, end);
    }
    if (!pays(&c)) {
        for (const struct router_request *q = first; q != end;
             q = router_next_queued(pipeline, q)) {
            q->subrequest->route->chosen = 0;
        }
        return false;
    }
    reached("router: a round keeps the order of each key only");
    bring_forward(pipeline, end);
    out->count = c.writes + c.reads;
    out->writes = c.writes;
    out->speculative = c.speculative;
    return true;
}
