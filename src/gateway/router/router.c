#include "gateway/router/router.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "gateway/router/internal.h"
#include "model/format/zk_message.h"
#include "replication/peer/message_kind.h"

static void on_tick(struct env_timer *timer);

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void create_routes(struct router *r)
{
    size_t count = (size_t)r->options.slots->group_max + 1;
    r->routes = mem_alloc_zero(count * sizeof r->routes[0]);
    for (uint32_t g = 0; g < count; g++) {
        struct route *route = &r->routes[g];
        route->group = g;
        route->sequence_last = r->options.sequence_base;
        route->where = &r->options.groups[g];
        if (g <= r->options.slots->group_count) {
            ensure(route->where->node_count > 0 && route->where->node_count <= ENGINE_MEMBERS_MAX);
            ensure((route->where->shard == NULL) == (route->where->replica == NULL));
        }
        list_init(&route->open);
        list_init(&route->window_blocked);
        list_init(&route->waiting);
        list_init(&route->waiting_link);
    }
}

static void create_peers(struct router *r)
{
    r->peer_table = mem_alloc_zero((PEER_NODES_MAX + 1) * sizeof r->peer_table[0]);
    for (uint32_t node = 0; node <= PEER_NODES_MAX; node++) {
        struct router_peer *peer = &r->peer_table[node];
        peer->node = node;
        for (unsigned i = 0; i < TRACK_COUNT; i++) {
            struct router_track *track = &peer->tracks[i];
            track->peer = peer;
            track->class = router_classes[i];
            list_init(&track->staged);
            list_init(&track->staged_link);
            list_init(&track->replies_link);
            list_init(&track->lost_link);
            buf_init(&track->lost, BUF_UNBOUNDED);
            buf_init(&track->requests, BUF_UNBOUNDED); /* bounded by ROUTER_MESSAGE_BYTES */
            buf_init(&track->replies, BUF_UNBOUNDED);
        }
    }
}

struct router *router_create(struct env *env,
                             struct peers *peers,
                             struct stats *stats,
                             const struct router_options *options)
{
    ensure(options->node > 0 && options->node <= PEER_NODES_MAX);
    struct router *r = mem_alloc_zero(sizeof *r);
    r->env = env;
    r->peers = peers;
    r->stats = stats;
    r->options = *options;
    if (r->options.request_timeout_ms == 0) {
        r->options.request_timeout_ms = ROUTER_REQUEST_TIMEOUT_MS_DEFAULT;
    }
    r->tick.cb = on_tick;
    r->wake.cb = env_timer_do_nothing;
    struct list *lists[] = {
        &r->dirty,
        &r->lingering,
        &r->resting,
        &r->cold,
        &r->waiting_routes,
        &r->staged_tracks,
        &r->replying_tracks,
        &r->in_flight,
        &r->failed,
        &r->turned_away,
        &r->deadlines,
        &r->unsettled,
        &r->finished,
        &r->all_subrequests,
        &r->batches,
        &r->served,
        &r->free_subrequests,
        &r->free_batches,
        &r->free_served,
        &r->losing_tracks,
        &r->window_blocked,
        &r->continuing,
    };
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        list_init(lists[i]);
    }
    for (size_t i = 0; i < ROUTER_BUCKETS; i++) {
        list_init(&r->buckets[i]);
    }
    create_routes(r);
    create_peers(r);
    return r;
}

void router_stop(struct router *r)
{
    r->is_stopped = true;
    env_timer_stop(r->env, &r->tick);
    env_timer_stop(r->env, &r->wake);
    env_timer_stop(r->env, &r->linger);
    env_timer_stop(r->env, &r->stale.timer);
    router_end_lingering(r);
}

static void subrequest_destroy(struct router_subrequest *t)
{
    list_remove(&t->all_link);
    router_cluster_scan_destroy(t->cluster_scan);
    shared_unref(t->memory);
    buf_deinit(&t->bytes);
    buf_deinit(&t->reply);
    mem_free(t);
}

void router_destroy(struct router *r)
{
    if (r == NULL) {
        return;
    }
    while (!list_is_empty(&r->all_subrequests)) {
        subrequest_destroy(
            container_of(r->all_subrequests.next, struct router_subrequest, all_link));
    }
    list_move_all(&r->batches, &r->free_batches);
    list_drain(link, &r->batches) {
        mem_free(container_of(link, struct router_batch, all_link));
    }
    router_serve_destroy(r);
    for (uint32_t node = 0; node <= PEER_NODES_MAX; node++) {
        for (unsigned i = 0; i < TRACK_COUNT; i++) {
            struct router_track *track = &r->peer_table[node].tracks[i];
            buf_deinit(&track->requests);
            buf_deinit(&track->replies);
            buf_deinit(&track->lost);
        }
    }
    mem_free(r->peer_table);
    mem_free(r->routes);
    mem_free(r->args);
    mem_free(r);
}

/* ---- subrequests
 * ----------------------------------------------------------------------------------- */

void router_subrequest_charge(struct router_subrequest *t)
{
    uint64_t now = sizeof *t + t->command.size + t->reply.size;
    now += t->cluster_scan != NULL ? sizeof *t->cluster_scan + t->cluster_scan->keys.size +
                                         t->cluster_scan->pattern.size
                                   : 0;
    now += t->cluster_scan != NULL && t->cluster_scan->only != NULL ? sizeof(struct slot_set) : 0;
    t->router->memory += now - t->charged;
    t->charged = now;
}

static struct router_subrequest *subrequest_take(struct router *r)
{
    struct list *link = list_take_first(&r->free_subrequests);
    if (link != NULL) {
        r->free_subrequest_count--;
        return container_of(link, struct router_subrequest, link);
    }
    struct router_subrequest *t = mem_alloc_zero(sizeof *t);
    t->router = r;
    list_init(&t->link);
    list_init(&t->open_link);
    list_init(&t->cold_link);
    list_append(&r->all_subrequests, &t->all_link);
    buf_init(&t->bytes, ROUTER_COMMAND_BYTES_MAX);
    buf_init(&t->reply, BUF_UNBOUNDED);
    return t;
}

static void subrequest_init(struct router_subrequest *t,
                            struct router_request *request,
                            const struct command *command,
                            struct route *route)
{
    ensure(t->span_state == SPAN_NONE && !t->is_speculative);
    t->request = request;
    t->batch = NULL;
    t->next_part = NULL;
    t->route = route;
    t->sequence = 0;
    t->range_version = t->router->options.slots->versions[route->group];
    t->slot_end = t->router->options.slots->ranges[route->group].end;
    t->resends = 0;
    t->warm_riders = 0;
    t->asks_for_gateway = false;
    t->is_write = (command->flags & COMMAND_WRITE) != 0;
    t->has_place = false;
    t->is_freeing = (command->flags & COMMAND_FREES) != 0;
    t->is_stamped = false;
    t->is_sent = false;
    t->may_have_executed = false;
    t->is_answered = false;
}

/* Encodes the command into the subrequest. A large command is encoded in place if possible. */
static void take_command(struct router_subrequest *t,
                         const struct entry_command *c,
                         const struct bytes *args)
{
    struct buf *memory = t->request->memory;
    if (memory != NULL && entry_command_size(args, c->arg_count) >= ROUTER_LARGE_BYTES &&
        entry_join(memory, c, args, &t->command)) {
        reached("router: large command taken over");
        t->memory = shared_create(memory);
        return;
    }
    entry_append(&t->bytes, c, args);
    t->command = buf_bytes(&t->bytes);
}

struct router_subrequest *router_subrequest_create(struct router *r,
                                                   struct router_request *request,
                                                   const struct command *command,
                                                   uint32_t group,
                                                   const struct bytes *args,
                                                   size_t arg_count)
{
    ensure(command->id != COMMAND_ID_NONE);
    struct router_subrequest *t = subrequest_take(r);
    subrequest_init(t, request, command, &r->routes[group]);
    if (request->groups_seen != 0) {
        t->range_version = slot_table_version_at(r->options.slots, group, request->groups_seen);
    }
    struct entry_command c = {
        .range_version = t->range_version,
        .pass = request->pipeline->pass,
        .id = (uint16_t)command->id,
        .semantics = command->semantics,
        .resp = request->resp,
        .database = request->database,
        .request = {.node = r->options.node, .start_number = r->options.start_number},
        .arg_count = (uint32_t)arg_count,
    };
    take_command(t, &c, args);
    router_subrequest_charge(t);
    return t;
}

struct router_subrequest *router_subrequest_of(struct router *r,
                                               struct router_request *q,
                                               uint32_t group)
{
    return router_subrequest_create(r, q, q->command, group, q->args + 1, q->arg_count - 1);
}

void router_subrequest_release(struct router_subrequest *t)
{
    struct router *r = t->router;
    ensure(t->batch == NULL && list_is_empty(&t->open_link));
    t->request = NULL;
    list_remove(&t->cold_link);
    if (t->is_in_shard) {
        return; /* on_shard_done releases the subrequest later */
    }
    router_cluster_scan_destroy(t->cluster_scan);
    t->cluster_scan = NULL;
    r->memory -= t->charged;
    t->charged = 0;
    if (r->free_subrequest_count >= ROUTER_FREE_MAX) {
        subrequest_destroy(t);
        return;
    }
    shared_unref(t->memory);
    t->memory = NULL;
    t->command = bytes_of(NULL, 0);
    buf_clear(&t->bytes, ROUTER_COMMAND_BYTES_KEPT);
    buf_clear(&t->reply, ROUTER_REPLY_BYTES_KEPT);
    list_insert_before(r->free_subrequests.next, &t->link); /* It is still in the CPU's cache. */
    r->free_subrequest_count++;
}

void router_subrequest_replace(struct router_subrequest *t)
{
    ensure(t->is_in_shard && !t->is_write && t->memory == NULL && t->request->subrequest == t);
    struct router_subrequest *copy = subrequest_take(t->router);
    subrequest_init(copy, t->request, t->request->command, t->route);
    copy->range_version = t->range_version;
    buf_append_bytes(&copy->bytes, t->command);
    copy->command = buf_bytes(&copy->bytes);
    router_subrequest_charge(copy);
    t->request->subrequest = copy;
    router_subrequest_release(t);
}

void router_parts_release(struct router_request *request)
{
    struct router_subrequest *t = request->subrequest;
    request->subrequest = NULL;
    while (t != NULL) {
        struct router_subrequest *next = t->next_part;
        router_subrequest_release(t);
        t = next;
    }
}

struct bytes *router_args(struct router *r, size_t count)
{
    if (count > r->args_capacity) {
        r->args = mem_realloc(r->args, count * sizeof r->args[0]);
        r->args_capacity = count;
    }
    return r->args;
}

/* ---- submitting ------------------------------------------------------------------------------ */

const struct slot_table *router_slots(const struct router *r)
{
    return r->options.slots;
}

uint32_t router_group_of_slot(const struct router *r, uint16_t slot)
{
    ensure(slot < SLOT_COUNT);
    return r->options.slots->owners[slot];
}

static void start_request(struct router *r, struct router_request *request)
{
    list_init(&request->link);
    list_init(&request->deadline_link);
    request->subrequest = NULL;
    request->is_queued = false;
    request->is_barrier = false;
    request->outcome = ROUTER_DONE;
    request->deferred_group = 0;
    request->loose_number = 0;
    request->answered_us = 0;
    request->submitted_us = request->arrived_us != 0 ? request->arrived_us : env_now_us(r->env);
}

static void enqueue(struct router *r, struct router_request *request)
{
    ensure(!request->pipeline->is_dropped);
    request->is_queued = true;
    bool has_place = request->pipeline == r->resumed;
    list_insert_before(has_place ? r->resumed_at : &request->pipeline->queue, &request->link);
    router_pipeline_changed(r, request->pipeline);
}

/*
 * A command's timeout starts with its run, because earlier commands on the connection had their
 * own. If the group has no leader, it counts from submission instead, so that a pipeline does not
 * wait a full timeout for each run.
 */
void router_start_deadline(struct router *r, struct router_request *request, bool has_leader)
{
    uint64_t since_us = has_leader ? r->starting_us : request->submitted_us;
    uint64_t timeout_ms =
        router_request_timeout_ms(r) + request->subrequest->command.size / ROUTER_BYTES_PER_MS;
    request->deadline_us = since_us + timeout_ms * 1000;
    struct list *at = &r->deadlines;
    while (at->prev != &r->deadlines &&
           container_of(at->prev, struct router_request, deadline_link)->deadline_us >
               request->deadline_us) {
        at = at->prev;
    }
    list_insert_before(at, &request->deadline_link);
    if (!r->is_ticking && !r->is_stopped) {
        r->is_ticking = true;
        env_timer_start(r->env, &r->tick, ROUTER_TICK_MS);
    }
}

void router_submit_to_group(struct router *r, uint32_t group, struct router_request *request)
{
    if (group == ROUTER_ALL_GROUPS) {
        router_submit(r, request);
        return;
    }
    ensure(group <= r->options.slots->group_count && request->arg_count > 0);
    start_request(r, request);
    request->baseline = request->has_baseline ? router_baseline(&r->routes[group]) : 0;
    if (request->pipeline->staleness.moment_us != 0) {
        request->baseline = router_stale_baseline(r, group, request->pipeline->staleness.moment_us);
    }
    request->subrequest = router_subrequest_of(r, request, group);
    enqueue(r, request);
}

void router_submit_barrier(struct router *r, struct router_request *request)
{
    start_request(r, request);
    request->is_barrier = true;
    enqueue(r, request);
}

void router_end_barrier(struct router *r, struct router_request *request)
{
    struct router_pipeline *pipeline = request->pipeline;
    ensure(request->is_barrier && !request->is_queued && pipeline->outstanding == 1);
    request->is_barrier = false;
    pipeline->outstanding = 0;
    if (!request->keeps_floor) {
        router_raise_floor(r->env, pipeline);
    }
    router_pipeline_changed(r, pipeline);
    if (!list_is_empty(&r->dirty)) {
        router_wake(r);
    }
}

uint32_t router_group_of(const struct router *r,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count)
{
    uint64_t cursor = 0;
    if (command->argument == ARGUMENT_ZNODES) {
        return ZK_GROUP;
    }
    if (command->policy == COMMAND_BY_CURSOR) {
        return scan_cursor_read(args[1], &cursor) ? router_group_of_cursor(r, cursor) : 0;
    }
    if (r->options.slots->group_count == 1) {
        return 1;
    }
    size_t keys = command_key_count(command, args, arg_count);
    return keys > 0 ? router_group_of_keys(r, command, args, arg_count, keys) : 0;
}

static void route_to_one(struct router *r, struct router_request *request)
{
    /* With one group the strict order is free. A request in a moved one's place stays there. */
    bool may_loosen =
        request->is_by_key && r->options.slots->group_count > 1 && request->pipeline != r->resumed;
    uint32_t group = may_loosen ? router_loosen(r, request) : 0;
    if (group == 0) {
        group = router_group_of(r, request->command, request->args, request->arg_count);
    }
    ensure(group != 0); /* The owner of a command with keys has asked txn_needs. */
    if (request->keeps_args && (request->command->flags & COMMAND_READ) != 0) {
        router_defer_subrequest(r, group, request);
    } else {
        request->subrequest = router_subrequest_of(r, request, group);
    }
}

void router_submit(struct router *r, struct router_request *request)
{
    enum command_policy policy = request->command->policy;
    ensure(policy != COMMAND_LOCAL && policy != COMMAND_LOCKER);
    start_request(r, request);
    if (policy == COMMAND_ALL_GROUPS) {
        router_fan_out(r, request);
    } else if (policy == COMMAND_BY_CURSOR || policy == COMMAND_CLUSTER_SCAN) {
        router_cluster_scan_begin(r, request);
    } else {
        route_to_one(r, request);
    }
    if (request->subrequest != NULL || request->deferred_group != 0) {
        enqueue(r, request);
    } else {
        router_finish_request(r, request); /* It has its reply already. */
    }
}

/* ---- done() ---------------------------------------------------------------------------------- */

void router_finish_request(struct router *r, struct router_request *request)
{
    ensure(!request->is_queued && request->subrequest == NULL);
    list_remove(&request->deadline_link);
    list_append(&r->finished, &request->link);
}

/*
 * Public calls can nest, as when a shard answers inside shard_submit. done() may submit requests
 * and free pipelines, so it runs only when the outermost call ends and no list is being iterated.
 */
void router_enter(struct router *r)
{
    r->depth++;
}

static void settle_spans(struct router *r)
{
    while (!list_is_empty(&r->unsettled)) {
        router_span_settle(r, container_of(r->unsettled.next, struct router_span, link));
    }
}

void router_leave(struct router *r)
{
    ensure(r->depth > 0);
    if (r->depth == 1) {
        settle_spans(r);
        list_drain(link, &r->finished) {
            struct router_request *request = container_of(link, struct router_request, link);
            if (request->subrequest != NULL) {
                router_hand_back(r, request);
            } else {
                request->done(request);
            }
            settle_spans(r);
        }
    }
    r->depth--;
}

/* ---- turns and time -------------------------------------------------------------------------- */

bool router_is_ready(const struct router *r)
{
    return !list_is_empty(&r->dirty) || !list_is_empty(&r->continuing);
}

static void start_pipelines(struct router *r)
{
    if (router_is_ready(r)) {
        r->starting_us = env_now_us(r->env);
    }
    list_drain(link, &r->dirty) {
        router_pipeline_start(r, container_of(link, struct router_pipeline, dirty_link));
    }
    router_send_staged(r);
    list_drain(link, &r->continuing) {
        router_continue(r, container_of(link, struct router_batch, continue_link));
    }
}

/* Requests that a barrier's done() has submitted are sent in the same turn, by a further pass. */
void router_flush(struct router *r)
{
    for (unsigned i = 0; i == 0 || (i < ROUTER_FLUSHES_MAX && r->has_barrier_up); i++) {
        router_enter(r);
        if (i == 0 && !list_is_empty(&r->waiting_routes)) {
            router_dispatch_waiting(r);
        }
        r->has_barrier_up = false;
        start_pipelines(r);
        router_leave(r);
    }
}

/* Returns whether something became ready after this turn's router_flush. */
static bool has_work(const struct router *r)
{
    if (router_is_ready(r)) {
        return true;
    }
    list_each(link, &r->waiting_routes) {
        if (container_of(link, struct route, waiting_link)->retry_us == 0) {
            return true;
        }
    }
    return false;
}

void router_drop_replies(struct router *r, struct router_track *track)
{
    list_remove(&track->replies_link);
    r->memory -= track->replies.size;
    buf_clear(&track->replies, ROUTER_MESSAGE_BYTES);
}

void router_send_replies(struct router *r, struct router_track *track)
{
    struct bytes message = buf_bytes(&track->replies);
    if (!peers_send(r->peers, track->peer->node, track->class, &message, 1)) {
        reached("router: replies dropped");
        struct forward_reader reader;
        struct forward_reply reply;
        enum status status = forward_replies_read(message, &reader);
        while (status == STATUS_OK && forward_next_reply(&reader, &reply)) {
            router_lose_reply(r, track, track->class, reply);
        }
    }
    router_drop_replies(r, track);
}

void router_flush_replies(struct router *r)
{
    router_send_lost(r);
    while (!list_is_empty(&r->replying_tracks)) {
        router_send_replies(
            r,
            container_of(r->replying_tracks.next, struct router_track, replies_link));
    }
    list_move_all(&r->dirty, &r->resting);
    if (has_work(r)) {
        reached("router: ready only after the flush");
        router_wake(r);
    }
}

void router_wake(struct router *r)
{
    if (!r->is_stopped) {
        env_timer_start_if_idle(r->env, &r->wake, 0);
    }
}

/* The leader owes a verdict (ROUTER-30), so a patient client loses nothing by waiting for it. */
static bool awaits_leader(const struct router *r, const struct router_request *request)
{
    const struct router_batch *b = request->subrequest->batch;
    return b != NULL && b->state != BATCH_STATE_WAITING && !request->pipeline->is_dropped &&
           b->target == router_leader_of(r, b->route->group) &&
           (b->target == r->options.node || router_hears(r, b->target)) &&
           env_now_us(r->env) - request->submitted_us < ROUTER_CONGESTED_MS_MAX * MS_US;
}

static bool is_delay_excused(const struct router *r, const struct router_request *request)
{
    if (request->pipeline->is_patient && awaits_leader(r, request)) {
        return true;
    }
    for (const struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
        if (!router_excuses_delay(r, t->route->group, request->submitted_us)) {
            return false;
        }
    }
    return true;
}

static void on_tick(struct env_timer *timer)
{
    struct router *r = container_of(timer, struct router, tick);
    uint64_t now_us = env_now_us(r->env);
    router_enter(r);
    while (!list_is_empty(&r->deadlines)) {
        struct router_request *request =
            container_of(r->deadlines.next, struct router_request, deadline_link);
        if (request->deadline_us > now_us) {
            break;
        }
        if (is_delay_excused(r, request)) {
            list_remove(&request->deadline_link);
            r->starting_us = now_us;
            router_start_deadline(r, request, true);
        } else {
            router_give_up(r, request);
        }
    }
    router_resend_overdue(r, now_us);
    router_take_back(r);
    router_leave(r);
    r->is_ticking = !r->is_stopped && !list_is_empty(&r->deadlines);
    if (r->is_ticking) {
        env_timer_start(r->env, timer, ROUTER_TICK_MS);
    }
}

/* ---- from other nodes ------------------------------------------------------------------------ */

enum status router_received(struct router *r, uint32_t node, struct bytes message)
{
    ensure(node > 0 && node <= PEER_NODES_MAX);
    struct forward_reader reader;
    if (message.size == 0) {
        return STATUS_MALFORMED;
    }
    bool is_requests = message.data[0] == MESSAGE_REQUESTS;
    enum status status = is_requests ? forward_requests_read(message, &reader)
                                     : forward_replies_read(message, &reader);
    if (status != STATUS_OK) {
        return status;
    }
    router_enter(r);
    if (is_requests) {
        router_serve(r, node, &reader);
    } else if (reader.start_number == r->options.start_number) {
        router_receive_replies(r, node, &reader);
    } else {
        reached("router: replies to an earlier start");
    }
    router_leave(r);
    return STATUS_OK;
}

/* ---- reporting ------------------------------------------------------------------------------- */

bool router_hears(const struct router *r, uint32_t node)
{
    uint64_t heard_us = peers_heard_us(r->peers, node);
    return heard_us > 0 && env_now_us(r->env) < heard_us + (uint64_t)ROUTER_HEARD_MS * 1000;
}

bool router_is_alive(const struct router *r, uint32_t node, uint32_t start_number)
{
    if (node == 0 || node > PEER_NODES_MAX || start_number == 0 ||
        r->peer_table[node].heard != start_number) {
        return false;
    }
    return router_hears(r, node);
}

uint32_t router_request_timeout_ms(const struct router *r)
{
    uint32_t ms = r->options.request_timeout_ms;
    return ms == ROUTER_REQUEST_TIMEOUT_MS_DEFAULT
               ? (uint32_t)env_patience_ms(r->env, ms, ROUTER_TIMEOUT_TRIPS)
               : ms;
}

/* Whoever has set a shorter timeout than the default wants an answer by then, whatever the cause.
 */
bool router_excuses_delay(const struct router *r, uint32_t group, uint64_t since_us)
{
    return r->options.request_timeout_ms >= ROUTER_REQUEST_TIMEOUT_MS_DEFAULT &&
           peers_are_congested(r->peers) && router_is_heard(r, group) &&
           env_now_us(r->env) - since_us < ROUTER_CONGESTED_MS_MAX * MS_US;
}

uint64_t router_memory(const struct router *r)
{
    return r->memory;
}
