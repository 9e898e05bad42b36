/* This file runs the routines that prepare commands, and lets them wait. */
#include "gateway/routine/routine.h"

#include "base/mem.h"
#include "base/units.h"
#include "command/admin/cluster.h"

#define STEP_PAUSE_MS 1u
#define RESERVE_PAUSE_MS 5u
/* A connection has one routine at most, but those of clients that have gone run to their end. */
#define ROUTINES_MAX LIMIT_DEFAULT_CONNECTIONS
/* No prepared command accepts a longer argument. */
#define ARG_BYTES_MAX (1u + LIMIT_LIBRARIES_BYTES)

static struct routine *routine_of(struct list *link)
{
    return container_of(link, struct routine, link);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void routines_init(struct routines *all, struct channels *channels)
{
    channel_init(&all->channel, channels, &question_protocol);
    list_init(&all->list);
    omap_init(&all->reserved);
}

void routines_register(struct routines *all, const struct service *service, void *state)
{
    size_t count = 0;
    while (all->services[count].service != NULL) {
        count++;
    }
    ensure(count < ROUTINE_SERVICES_MAX);
    all->services[count] = (struct registered_service){service, state};
    for (size_t kind = 0; kind < QUESTION_COUNT; kind++) {
        if (service->questions[kind].answer != NULL || service->questions[kind].report != NULL) {
            ensure(all->answerers[kind] == NULL);
            all->answerers[kind] = &all->services[count];
        }
    }
    if (service->init != NULL) {
        service->init(state);
    }
}

void *routine_state(const struct routine *routine, const struct service *service)
{
    services_each(s, routine->all) {
        if (s->service == service) {
            return s->state;
        }
    }
    unreachable("a service is registered before it is used");
}

void routines_stop(struct routines *all)
{
    services_each(s, all) {
        if (s->service->stop != NULL) {
            s->service->stop(s->state);
        }
    }
    all->is_stopped = true;
    list_each(link, &all->list) {
        env_timer_stop(all->env, &routine_of(link)->timer);
    }
}

static void routine_destroy(struct routine *routine)
{
    ensure(!routine->is_running);
    fiber_destroy(routine->fiber);
    ensure(routine->reservations == 0 && routine->all->count > 0);
    list_remove(&routine->link);
    routine->all->count--;
    buf_deinit(&routine->out);
    buf_deinit(&routine->answer);
    call_deinit(&routine->call);
    buf_deinit(&routine->arg_bytes);
    buf_deinit(&routine->rights);
    buf_deinit(&routine->locks);
    buf_deinit(&routine->brief);
    mem_free(routine->args);
    mem_free(routine);
}

void routines_unwind(struct routines *all)
{
    if (all == NULL || all->env == NULL) {
        return;
    }
    all->is_stopped = true;
    list_drain(link, &all->list) {
        routine_destroy(routine_of(link));
    }
    ensure(all->count == 0);
}

void routines_deinit(struct routines *all)
{
    if (all->env == NULL) {
        return;
    }
    routines_unwind(all);
    services_each(s, all) {
        if (s->service->deinit != NULL) {
            s->service->deinit(s->state);
        }
    }
    omap_deinit(&all->reserved);
    channel_deinit(&all->channel);
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Returns true if the routine has ended, and is freed. */
static bool resume(struct routine *routine)
{
    ensure(!routine->is_running && !routine->call.is_busy);
    routine->is_running = true;
    bool has_ended = fiber_resume(routine->fiber);
    routine->is_running = false;
    if (!has_ended) {
        return false;
    }
    ensure(!routine->call.is_busy);
    if (routine->request != NULL) {
        ensure(routine->request->routine == routine);
        buf_take(&routine->request->prepared, &routine->out);
        routine->request->pass = routine->pass;
        routine->request->routine = NULL;
    }
    routine_destroy(routine);
    return true;
}

void routine_wake(struct routine *routine)
{
    struct routine_request *r = routine->request;
    env_timer_stop(routine->all->env, &routine->timer);
    if (resume(routine) && r != NULL) {
        r->done(r);
    }
}

static void on_timer(struct env_timer *timer)
{
    routine_wake(container_of(timer, struct routine, timer));
}

static void on_called(struct call *call)
{
    routine_wake(container_of(call, struct routine, call));
}

bool routine_sleep(struct routine *routine, uint64_t delay_ms)
{
    if (!routine->all->is_stopped) {
        env_timer_start(routine->all->env, &routine->timer, delay_ms);
    }
    return fiber_pause(routine->fiber);
}

static bool on_pause(struct execution *e)
{
    e->work = 0;
    return routine_sleep(e->owner, STEP_PAUSE_MS);
}

static bool is_in_time(const struct routine *routine)
{
    return !routine->all->is_stopped && env_now_us(routine->all->env) <= routine->deadline_us;
}

/* A wait that ends late is no error yet, because the text may have come at the last moment. */
bool routine_reserve(struct routine *routine, struct bytes name)
{
    struct omap *reserved = &routine->all->reserved;
    if (!omap_has(reserved, name)) {
        omap_put(reserved, name, NULL);
        routine->reservations++;
        return true;
    }
    while (routine_sleep(routine, RESERVE_PAUSE_MS) && is_in_time(routine) &&
           omap_has(reserved, name)) {
    }
    return false;
}

void routine_release(struct routine *routine, struct bytes name)
{
    ensure(routine->reservations > 0 && omap_has(&routine->all->reserved, name));
    routine->reservations--;
    omap_remove(&routine->all->reserved, name);
}

bool routine_ask_metadata(struct routine *routine,
                          enum command_id id,
                          const char *key,
                          const struct bytes args[2])
{
    struct call_request request = {
        .group = CLUSTER_GROUP_METADATA,
        .id = id,
        .args = {bytes_of_text(key), args[0], args[1]},
        .pass = routine->pass,
        .is_renewal = routine->is_renewal,
    };
    return routine_ask_group(routine, &request);
}

bool routine_ask_group(struct routine *routine, const struct call_request *request)
{
    /* A step may report success although its last wait was cut. */
    if (routine->all->is_stopped) {
        return routine_fail(routine, "UNKNOWNRESULT the node stops");
    }
    call_start(&routine->call, routine->all->router, request);
    return fiber_pause(routine->fiber) && routine_has_value(routine, &routine->call);
}

bool routine_has_value(struct routine *routine, const struct call *call)
{
    if (call->outcome == REPLY_GARBLED) {
        return routine_fail(routine, "ERR the answer of the metadata group makes no sense");
    }
    if (call->outcome != REPLY_VALUE) {
        buf_clear(&routine->out, 0);
        buf_append_bytes(&routine->out, buf_bytes(&call->reply));
    }
    return call->outcome == REPLY_VALUE;
}

/* ---- checks ---------------------------------------------------------------------------------- */

bool routine_fail(struct routine *routine, const char *text)
{
    buf_clear(&routine->out, 0);
    resp_write_error(&routine->out, text);
    return false;
}

void routine_confirm(struct routine *routine, bool is_done)
{
    if (is_done) {
        resp_write_simple(&routine->out, "OK");
    }
}

bool routine_has_level(struct routine *routine, uint32_t level, const char *error)
{
    return *routine->all->level >= level || routine_fail(routine, error);
}

bool routine_has_time(struct routine *routine)
{
    return is_in_time(routine) ||
           routine_fail(routine, "TRYAGAIN the command has taken too long; nothing was changed");
}

/* ---- starting -------------------------------------------------------------------------------- */

static void run_routine(void *ctx)
{
    struct routine *routine = ctx;
    routine->run(routine);
    if (routine->is_alive != NULL) {
        *routine->is_alive = false;
    }
}

/* An argument beyond every limit is cut behind it, because it is only going to be refused. */
static void copy_args(struct routine *routine, const struct bytes *args, size_t count)
{
    size_t total = 0;
    routine->args = mem_alloc(count * sizeof routine->args[0]);
    for (size_t i = 0; i < count; i++) {
        routine->args[i].size = MIN(args[i].size, ARG_BYTES_MAX + 1);
        total += routine->args[i].size;
    }
    (void)buf_reserve(&routine->arg_bytes, total + 1);
    for (size_t i = 0; i < count; i++) {
        routine->args[i].data = routine->arg_bytes.data + routine->arg_bytes.size;
        buf_append(&routine->arg_bytes, args[i].data, routine->args[i].size);
    }
}

void routine_renew(struct routine *routine)
{
    const struct routines *all = routine->all;
    if (!all->is_stopped) { /* A routine may run to its end when the node has no clock any more. */
        routine->deadline_us =
            env_now_us(all->env) + (uint64_t)router_request_timeout_ms(all->router) * MS_US;
    }
}

static struct routine *routine_create(struct routines *all, routine_fn run)
{
    struct routine *routine = mem_alloc_zero(sizeof *routine);
    routine->all = all;
    routine->run = run;
    routine_renew(routine);
    routine->execution =
        (struct execution){.work_max = WORK_STEP, .pause = on_pause, .owner = routine};
    routine->view.execution = &routine->execution;
    routine->timer.cb = on_timer;
    routine->fiber = fiber_create_deep(run_routine, routine);
    buf_init(&routine->out, BUF_UNBOUNDED);
    buf_init(&routine->answer, BUF_UNBOUNDED);
    buf_init(&routine->arg_bytes, BUF_UNBOUNDED);
    routine->rights = routine->locks = routine->brief = buf_empty(BUF_UNBOUNDED);
    call_init(&routine->call, on_called);
    list_append(&all->list, &routine->link);
    all->count++;
    return routine;
}

struct routine *routine_start(struct routines *all, routine_fn run, uint64_t delay_ms)
{
    struct routine *routine = routine_create(all, run);
    env_timer_start(all->env, &routine->timer, delay_ms);
    return routine;
}

void routine_start_once(struct routines *all, bool *is_alive, routine_fn run, uint64_t delay_ms)
{
    if (!*is_alive && !all->is_stopped) {
        *is_alive = true;
        routine_start(all, run, delay_ms)->is_alive = is_alive;
    }
}

bool routine_submit(struct routines *all, struct routine_request *r, routine_fn run)
{
    if (all->is_stopped || all->count >= ROUTINES_MAX) {
        return false;
    }
    r->routine = routine_start(all, run, 0);
    r->routine->request = r;
    return true;
}

void routine_linger(struct routine *routine, uint64_t delay_ms)
{
    bool goes_on = !routine->all->is_stopped && routine_sleep(routine, delay_ms);
    ensure(goes_on || routine->all->is_stopped);
}

bool routine_prepare(struct routines *all,
                     struct routine_request *r,
                     const struct command *command,
                     const struct bytes *args,
                     size_t arg_count)
{
    const struct registered_service *s = all->services;
    while (s->service->preparations[command->preparation].run == NULL) {
        s++;
        ensure(s->service != NULL);
    }
    const struct preparation_row *row = &s->service->preparations[command->preparation];
    if (arg_count >= LIMIT_ARGUMENTS) {
        resp_write_errorf(&r->prepared,
                          "ERR more than %u arguments for '%s'",
                          LIMIT_ARGUMENTS - 1,
                          command->name);
        return true;
    }
    if (row->try_at_once != NULL &&
        row->try_at_once(s->state, command, args, arg_count, &r->prepared)) {
        return true;
    }
    if (all->count >= ROUTINES_MAX) {
        resp_write_error(&r->prepared,
                         "TRYAGAIN too many commands wait for scripts; nothing was changed");
        return true;
    }
    r->routine = routine_create(all, row->run);
    r->routine->request = r;
    r->routine->resp = r->resp;
    r->routine->may_repeat = r->may_repeat;
    r->routine->pass = r->pass;
    r->routine->database = r->database;
    buf_append_bytes(&r->routine->rights, r->rights);
    buf_append_bytes(&r->routine->locks, r->locks);
    buf_append_bytes(&r->routine->brief, r->brief);
    r->routine->command = command;
    r->routine->arg_count = arg_count;
    copy_args(r->routine, args, row->args_copied > 0 ? row->args_copied : arg_count);
    return resume(r->routine);
}

void routine_cancel(struct routine_request *r)
{
    if (r->routine != NULL) {
        ensure(r->routine->request == r);
        r->routine->request = NULL;
        r->routine = NULL;
    }
}
