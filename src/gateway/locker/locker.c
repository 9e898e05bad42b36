/* This file has the steps that all operations share, and the operations that take only one. */
#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "gateway/locker/internal.h"
#include "model/data/slot.h"

#define SCRATCH_BYTES_KEPT (16u * KIB)
/* A renewal that names a shorter TTL never waits for others. */
#define LINGER_TTL_MS_MIN (100u * ROUTER_LINGER_MS)

/* This keeps later commands of the client behind an operation (SPLIT-16). */
struct operation_place {
    struct router_request barrier;
    struct operation *operation;
};

/* This is an operation of one step. Its name points behind it. */
struct single {
    struct operation operation;
    struct bytes name; /* of its lock; unused if the verb has none */
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

void locker_watch_ticks(struct locker *l)
{
    if (!l->is_stopped && !(list_is_empty(&l->ticking) && list_is_empty(&l->parked))) {
        env_timer_start_if_idle(l->options.env, &l->timer, LOCKER_TICK_MS);
    }
}

static void on_tick(struct env_timer *timer)
{
    struct locker *l = container_of(timer, struct locker, timer);
    acquisitions_wake(l);
    gatherings_wake(l);
    locker_watch_ticks(l);
}

void locker_group_split(struct locker *l)
{
    if (!l->is_stopped) {
        on_tick(&l->timer);
    }
}

struct locker *locker_create(const struct locker_options *options)
{
    struct locker *l = mem_alloc_zero(sizeof *l);
    l->options = *options;
    l->timer.cb = on_tick;
    list_init(&l->operations);
    list_init(&l->ticking);
    list_init(&l->parked);
    buf_init(&l->items, BUF_UNBOUNDED);
    buf_init(&l->argument, BUF_UNBOUNDED);
    return l;
}

void locker_stop(struct locker *l)
{
    l->is_stopped = true;
    env_timer_stop(l->options.env, &l->timer);
}

void locker_destroy(struct locker *l)
{
    if (l == NULL) {
        return;
    }
    list_drain(link, &l->operations) {
        operation_destroy(container_of(link, struct operation, link));
    }
    buf_deinit(&l->items);
    buf_deinit(&l->argument);
    mem_free(l);
}

uint64_t locker_memory(const struct locker *l)
{
    return l->memory;
}

bool locker_is_busy(const struct locker *l)
{
    list_each(link, &l->operations) {
        if (container_of(link, struct operation, link)->busy_count > 0) {
            return true;
        }
    }
    return false;
}

uint32_t locker_group_of(const struct locker *l, struct bytes name)
{
    return router_group_of_slot(l->options.router, slot_of_key(name));
}

struct bytes locker_wait_name(uint8_t out[LOCKER_WAIT_NAME_BYTES], uint32_t group, uint64_t number)
{
    struct encoder e = encoder_of(out, LOCKER_WAIT_NAME_BYTES);
    encode_u8(&e, 0);
    encode_u32(&e, group);
    encode_u64(&e, number);
    return bytes_of(out, LOCKER_WAIT_NAME_BYTES);
}

bool locker_wait_name_read(struct bytes name, uint64_t *out_number)
{
    if (name.size != LOCKER_WAIT_NAME_BYTES || name.data[0] != 0) {
        return false;
    }
    *out_number = get_u64_le(name.data + 1 + sizeof(uint32_t));
    return true;
}

/* ---- operations ---------------------------------------------------------------------------------
 */

void operation_charge(struct operation *e, uint64_t bytes)
{
    e->charged += bytes;
    e->locker->memory += bytes;
}

void *operation_create(struct locker *l,
                       size_t size,
                       struct locker_request *r,
                       const struct lock_request *asked)
{
    size_t total = size + asked->owner.size + asked->data.size;
    struct operation *e = mem_alloc_zero(total);
    e->locker = l;
    e->request = r;
    e->resp = r != NULL ? r->resp : 2;
    e->asked = *asked;
    e->asked.owner = bytes_copy((uint8_t *)e + size, asked->owner);
    e->asked.data = bytes_copy((uint8_t *)e + size + asked->owner.size, asked->data);
    list_append(&l->operations, &e->link);
    operation_charge(e, total);
    if (r != NULL) {
        r->operation = e;
    }
    return e;
}

static void forget_calls(struct operation *e)
{
    for (; e->call_count > 0; e->call_count--) {
        call_deinit(&e->calls[e->call_count - 1]);
    }
}

void operation_destroy(struct operation *e)
{
    if (e->deinit != NULL) {
        e->deinit(e);
    }
    forget_calls(e);
    list_remove(&e->link);
    e->locker->memory -= e->charged;
    mem_free(e->place);
    mem_free(e->calls);
    mem_free(e);
}

void operation_answer(struct operation *e)
{
    struct locker_request *r = e->request;
    if (e->place != NULL) {
        router_end_barrier(e->locker->options.router, &e->place->barrier);
    }
    e->request = NULL;
    r->operation = NULL;
    r->done(r);
}

void operation_finish(struct operation *e, struct bytes reply)
{
    if (e->request != NULL) {
        buf_append_bytes(e->request->reply, reply);
        operation_answer(e);
    }
    operation_destroy(e);
}

/* ---- steps ----------------------------------------------------------------------------------- */

void operation_step(struct operation *e, uint32_t count_max, void (*next)(struct operation *e))
{
    ensure(e->busy_count == 0);
    forget_calls(e);
    if (count_max > e->call_capacity) {
        operation_charge(e, (count_max - e->call_capacity) * sizeof e->calls[0]);
        e->calls = mem_realloc(e->calls, count_max * sizeof e->calls[0]);
        e->call_capacity = count_max;
    }
    e->next = next;
}

bool operation_was_moved(const struct operation *e)
{
    for (const struct call *c = e->calls; c < e->calls + e->call_count; c++) {
        if (c->outcome == REPLY_MOVED) {
            return true;
        }
    }
    return false;
}

static void on_placed(struct router_request *barrier)
{
    struct operation *e = container_of(barrier, struct operation_place, barrier)->operation;
    if (barrier->outcome == ROUTER_DONE) {
        e->next(e);
        return;
    }
    mem_free(e->place);
    e->place = NULL;
    operation_finish(e, (struct bytes){0}); /* The client has gone, and nothing has run. */
}

static void on_called(struct call *c)
{
    struct operation *e = c->owner;
    if (--e->busy_count > 0) {
        return;
    }
    if (c->outcome == REPLY_MOVED && e->is_in_order && call_has_place(c)) {
        e->place = mem_alloc(sizeof *e->place);
        *e->place =
            (struct operation_place){{.pipeline = e->request->pipeline, .done = on_placed}, e};
        router_submit_barrier(e->locker->options.router, &e->place->barrier);
        return;
    }
    e->next(e);
}

static bool renews(enum lock_verb verb)
{
    return verb == LOCK_EXTEND || verb == LOCK_KEEPALIVE || verb == LOCK_LOOK;
}

/* Only the first call is in the client's pipeline, so that the others outlast a client that goes.
 */
void operation_call(struct operation *e, uint32_t group, struct lock_request request)
{
    struct locker *l = e->locker;
    ensure(e->call_count < e->call_capacity);
    struct call *c = &e->calls[e->call_count++];
    request.items = buf_bytes(&l->items);
    if (request.verb == LOCK_LOOK && l->options.name_witness != NULL) {
        l->options.name_witness(l->options.owner, group, &request);
    }
    lock_request_append(&l->argument, &request);
    struct call_request asked = {
        .group = group,
        .id = lock_carrier(request.verb)->id,
        .args = {buf_bytes(&l->argument)},
        .resp = e->resp,
        .is_renewal = renews(request.verb),
        .pipeline = e->has_begun || e->request == NULL ? NULL : e->request->pipeline,
    };
    e->has_begun = true;
    e->busy_count++;
    call_init(c, on_called);
    c->owner = e;
    call_start(c, l->options.router, &asked);
    buf_clear(&l->items, SCRATCH_BYTES_KEPT);
    buf_clear(&l->argument, SCRATCH_BYTES_KEPT);
}

/* ---- operations of one step ---------------------------------------------------------------------
 */

static void pass_reply_on(struct operation *e);

static void ask_single(struct operation *e)
{
    struct bytes name = e->asked.owner;
    if (lock_verb_has_names(e->asked.verb)) {
        name = container_of(e, struct single, operation)->name;
        lock_name_append(&e->locker->items, name);
    }
    operation_step(e, 1, pass_reply_on);
    operation_call(e, locker_group_of(e->locker, name), e->asked);
}

static void pass_reply_on(struct operation *e)
{
    if (operation_was_moved(e)) {
        ask_single(e);
    } else {
        operation_finish(e, buf_bytes(&e->calls[0].reply));
    }
}

static void start_single(struct locker *l,
                         struct locker_request *r,
                         struct bytes name,
                         const struct lock_request *request)
{
    struct single *s = operation_create(l, sizeof *s + name.size, r, request);
    s->name = bytes_copy(s + 1, name);
    ask_single(&s->operation);
}

static void open_session(struct locker *l, struct locker_request *r, struct lock_request request)
{
    char id[LOCK_SESSION_ID_BYTES_MAX];
    request.owner = lock_session_id(id, request.ttl_ms, env_random(l->options.env), r->user_mark);
    start_single(l, r, (struct bytes){0}, &request);
}

static enum locker_start start(struct locker *l,
                               struct locker_request *r,
                               const struct lock_order *order)
{
    switch ((int)order->request.verb) {
    case LOCK_ACQUIRE:
        return acquisition_start(l, r, order);
    case LOCK_OPEN:
        open_session(l, r, order->request);
        return LOCKER_IN_ORDER;
    case LOCK_EXTEND:
        start_single(l, r, order->names[0], &order->request);
        if (r->pipeline != NULL &&
            (order->request.ttl_ms == 0 || order->request.ttl_ms >= LINGER_TTL_MS_MIN)) {
            router_pipeline_renews(l->options.router, r->pipeline);
        }
        return LOCKER_IN_ORDER;
    case LOCK_KEEPALIVE:
    case LOCK_CLOSE:
    case LOCK_SESSION_INFO:
        gathering_start_session(l, r, order);
        return l->options.slots->group_count > 1 ? LOCKER_IN_STEPS : LOCKER_IN_ORDER;
    case LOCK_LIST:
    case LOCK_SESSION_LIST:
        gathering_start_list(l, r, order);
        return LOCKER_IN_STEPS;
    default:
        start_single(l, r, order->names[0], &order->request);
        return LOCKER_IN_ORDER;
    }
}

enum locker_start locker_submit(struct locker *l,
                                struct locker_request *r,
                                const struct lock_order *order)
{
    enum locker_start how = start(l, r, order);
    if (how == LOCKER_IN_ORDER) {
        r->operation->is_in_order = true;
    }
    return how;
}

void locker_pass_times(struct locker *l, uint32_t group, uint64_t term, struct bytes stubs)
{
    const size_t most = (size_t)LOCK_STUBS_MAX * LOCK_STUB_BYTES;
    for (size_t at = 0; at < stubs.size && !l->is_stopped; at += most) {
        buf_append(&l->items, stubs.data + at, MIN(stubs.size - at, most));
        struct operation *e = operation_create(l, sizeof *e, NULL, &(struct lock_request){0});
        operation_step(e, 1, operation_destroy);
        operation_call(e, group, (struct lock_request){LOCK_TIMES, .number = term});
    }
}
