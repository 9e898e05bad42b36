/* This file runs the routines that prepare commands, and lets them wait. */
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/units.h"
#include "command/admin/cluster.h"
#include "gateway/catalog/internal.h"

#define STEP_PAUSE_MS 1u
#define RESERVE_PAUSE_MS 5u
/* A connection has one routine at most, but those of clients that have gone run to their end. */
#define ROUTINES_MAX LIMIT_DEFAULT_CONNECTIONS
/* A routine that finds a program needs only the command's name, the program's, and the key count.
 */
#define SCRIPT_ARGS 3u

static const struct {
    void (*run)(struct catalog_routine *routine);
    bool has_effect;
} preparations[PREPARE_COUNT] = {
    [PREPARE_EVAL] = {catalog_eval, false},
    [PREPARE_EVALSHA] = {catalog_evalsha, false},
    [PREPARE_FCALL] = {catalog_fcall, false},
    [PREPARE_HOT_KEYS] = {catalog_hot_keys, false},
    [PREPARE_SCRIPT_DEBUG] = {catalog_script_debug, false},
    [PREPARE_SCRIPT_EXISTS] = {catalog_script_exists, false},
    [PREPARE_SCRIPT_FLUSH] = {catalog_script_flush, true},
    [PREPARE_SCRIPT_KILL] = {catalog_kill, true},
    [PREPARE_SCRIPT_LOAD] = {catalog_script_load, false}, /* A digest can only mean one text. */
    [PREPARE_FUNCTION_DELETE] = {catalog_function_delete, true},
    [PREPARE_FUNCTION_DUMP] = {catalog_function_dump, false},
    [PREPARE_FUNCTION_FLUSH] = {catalog_function_flush, true},
    [PREPARE_FUNCTION_KILL] = {catalog_kill, true},
    [PREPARE_FUNCTION_LIST] = {catalog_function_list, false},
    [PREPARE_FUNCTION_LOAD] = {catalog_function_load, true},
    [PREPARE_FUNCTION_RESTORE] = {catalog_function_restore, true},
    [PREPARE_FUNCTION_STATS] = {catalog_function_stats, false},
    [PREPARE_HEALTH] = {catalog_health, false},
    [PREPARE_SLOWLOG] = {catalog_slowlog, false},
    [PREPARE_BACKUP] = {catalog_backup, true},
    [PREPARE_PULL] = {catalog_pull, true},
    [PREPARE_RECORDS] = {catalog_records, true},
    [PREPARE_LOAD] = {catalog_load, true},
    [PREPARE_STANDBY] = {catalog_standby, true},
    [PREPARE_DRAIN] = {catalog_drain, true},
    [PREPARE_REMOVE] = {catalog_remove, true},
    [PREPARE_SPLIT] = {catalog_split, true},
    [PREPARE_RECOVER] = {catalog_recover, true},
    [PREPARE_PREFER] = {catalog_prefer, true},
    [PREPARE_COPIES] = {catalog_copies, true},
    [PREPARE_REMOVE_USERS] = {catalog_remove_users, true},
    [PREPARE_SET_USER] = {catalog_set_user, true},
    [PREPARE_SET_PASSWORD] = {catalog_set_password, true},
    [PREPARE_SET_LIMIT] = {catalog_set_limit, true},
};

bool catalog_has_effect(const struct command *command)
{
    return preparations[command->preparation].has_effect;
}

static struct catalog_routine *routine_of(struct list *link)
{
    return container_of(link, struct catalog_routine, link);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct catalog *catalog_create(const struct catalog_options *options)
{
    struct catalog *c = mem_alloc_zero(sizeof *c);
    c->options = *options;
    channel_init(&c->channel, options->channels, &catalog_protocol);
    list_init(&c->routines);
    list_init(&c->downloads);
    texts_init(&c->seen, memory_share(options->env, SHARE_SCRIPT_TEXTS));
    texts_init(&c->loaded, memory_share(options->env, SHARE_SCRIPT_TEXTS));
    omap_init(&c->fetching);
    libraries_init(&c->libraries);
    catalog_refresher_init(c);
    buf_init(&c->report, LIMIT_SCRIPT_BYTES);
    buf_init(&c->user_patches, BUF_UNBOUNDED);
    return c;
}

void catalog_stop(struct catalog *c)
{
    catalog_end_downloads(c, 0);
    c->is_stopped = true;
    list_each(link, &c->routines) {
        env_timer_stop(c->options.env, &routine_of(link)->timer);
    }
}

static void routine_destroy(struct catalog_routine *routine)
{
    ensure(!routine->is_running);
    fiber_destroy(routine->fiber);
    ensure(routine->reservations == 0 && routine->correlation_id == 0 &&
           routine->catalog->routine_count > 0);
    list_remove(&routine->link);
    routine->catalog->routine_count--;
    buf_deinit(&routine->out);
    buf_deinit(&routine->answer);
    call_deinit(&routine->call);
    buf_deinit(&routine->arg_bytes);
    mem_free(routine->args);
    mem_free(routine);
}

void catalog_destroy(struct catalog *c)
{
    if (c == NULL) {
        return;
    }
    c->is_stopped = true;
    catalog_end_downloads(c, 0);
    list_drain(link, &c->routines) {
        routine_destroy(routine_of(link));
    }
    ensure(c->routine_count == 0);
    texts_clear(&c->seen);
    texts_clear(&c->loaded);
    omap_deinit(&c->fetching);
    channel_deinit(&c->channel);
    libraries_deinit(&c->libraries);
    buf_deinit(&c->report);
    buf_deinit(&c->user_patches);
    mem_free(c);
}

struct catalog_counts catalog_counts(const struct catalog *c)
{
    return (struct catalog_counts){
        .scripts = c->seen.by_digest.count + c->loaded.by_digest.count,
        .script_bytes = c->seen.bytes + c->loaded.bytes,
        .libraries = c->libraries.names.count,
        .functions = c->libraries.functions.count,
        .library_bytes = c->libraries.bytes.size,
    };
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Returns true if the routine has ended, and is freed. */
static bool resume(struct catalog_routine *routine)
{
    ensure(!routine->is_running && !routine->call.is_busy);
    routine->is_running = true;
    bool has_ended = fiber_resume(routine->fiber);
    routine->is_running = false;
    if (!has_ended) {
        return false;
    }
    ensure(!routine->call.is_busy && routine != routine->catalog->renewer);
    if (routine->request != NULL) {
        ensure(routine->request->routine == routine);
        buf_take(&routine->request->prepared, &routine->out);
        routine->request->pass = routine->pass;
        routine->request->routine = NULL;
    }
    routine_destroy(routine);
    return true;
}

void routine_wake(struct catalog_routine *routine)
{
    struct catalog_request *r = routine->request;
    env_timer_stop(routine->catalog->options.env, &routine->timer);
    if (resume(routine) && r != NULL) {
        r->done(r);
    }
}

static void on_timer(struct env_timer *timer)
{
    routine_wake(container_of(timer, struct catalog_routine, timer));
}

static void on_called(struct call *call)
{
    routine_wake(container_of(call, struct catalog_routine, call));
}

bool routine_sleep(struct catalog_routine *routine, uint64_t delay_ms)
{
    if (!routine->catalog->is_stopped) {
        env_timer_start(routine->catalog->options.env, &routine->timer, delay_ms);
    }
    return fiber_pause(routine->fiber);
}

static bool on_pause(struct execution *e)
{
    e->work = 0;
    return routine_sleep(e->owner, STEP_PAUSE_MS);
}

static bool is_in_time(const struct catalog_routine *routine)
{
    return !routine->catalog->is_stopped &&
           env_now_us(routine->catalog->options.env) <= routine->deadline_us;
}

/* A wait that ends late is no error yet, because the text may have come at the last moment. */
bool routine_reserve(struct catalog_routine *routine, struct bytes name)
{
    struct omap *fetching = &routine->catalog->fetching;
    if (!omap_has(fetching, name)) {
        omap_put(fetching, name, NULL);
        routine->reservations++;
        return true;
    }
    while (routine_sleep(routine, RESERVE_PAUSE_MS) && is_in_time(routine) &&
           omap_has(fetching, name)) {
    }
    return false;
}

void routine_release(struct catalog_routine *routine, struct bytes name)
{
    ensure(routine->reservations > 0 && omap_has(&routine->catalog->fetching, name));
    routine->reservations--;
    omap_remove(&routine->catalog->fetching, name);
}

bool routine_ask_metadata(struct catalog_routine *routine,
                          enum command_id id,
                          const char *key,
                          const struct bytes args[2])
{
    struct call_request request = {
        .group = CLUSTER_GROUP_METADATA,
        .id = id,
        .args = {bytes_of_text(key), args[0], args[1]},
        .pass = routine->pass,
        .is_renewal = routine == routine->catalog->renewer,
    };
    return routine_ask_group(routine, &request);
}

bool routine_ask_group(struct catalog_routine *routine, const struct call_request *request)
{
    if (routine->catalog
            ->is_stopped) { /* A step may report success although its last wait was cut. */
        return routine_fail(routine, "UNKNOWNRESULT the node stops");
    }
    call_start(&routine->call, routine->catalog->options.router, request);
    return fiber_pause(routine->fiber) && routine_has_value(routine, &routine->call);
}

bool routine_has_value(struct catalog_routine *routine, const struct call *call)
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

bool routine_fail(struct catalog_routine *routine, const char *text)
{
    buf_clear(&routine->out, 0);
    resp_write_error(&routine->out, text);
    return false;
}

bool routine_has_time(struct catalog_routine *routine)
{
    return is_in_time(routine) ||
           routine_fail(routine, "TRYAGAIN the command has taken too long; nothing was changed");
}

bool routine_text_fits(struct catalog_routine *routine, struct bytes text)
{
    if (text.size > LIMIT_SCRIPT_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR a script or a library may have at most %u bytes",
                          LIMIT_SCRIPT_BYTES);
    }
    return text.size <= LIMIT_SCRIPT_BYTES;
}

bool routine_has_flush_mode(const struct catalog_routine *routine)
{
    return routine->arg_count == 2 ||
           (routine->arg_count == 3 && (bytes_equal_nocase(routine->args[2], "sync") ||
                                        bytes_equal_nocase(routine->args[2], "async")));
}

/* ---- starting -------------------------------------------------------------------------------- */

static void run_routine(void *ctx)
{
    struct catalog_routine *routine = ctx;
    routine->run(routine);
}

/* An argument beyond every limit is cut behind it, because it is only going to be refused. */
static void copy_args(struct catalog_routine *routine, const struct bytes *args, size_t count)
{
    size_t total = 0;
    routine->args = mem_alloc(count * sizeof routine->args[0]);
    for (size_t i = 0; i < count; i++) {
        routine->args[i].size =
            args[i].size <= LIBRARIES_STORED_MAX ? args[i].size : LIBRARIES_STORED_MAX + 1;
        total += routine->args[i].size;
    }
    (void)buf_reserve(&routine->arg_bytes, total + 1);
    for (size_t i = 0; i < count; i++) {
        routine->args[i].data = routine->arg_bytes.data + routine->arg_bytes.size;
        buf_append(&routine->arg_bytes, args[i].data, routine->args[i].size);
    }
}

void routine_renew(struct catalog_routine *routine)
{
    const struct catalog_options *o = &routine->catalog->options;
    routine->deadline_us =
        env_now_us(o->env) + (uint64_t)router_request_timeout_ms(o->router) * MS_US;
}

struct catalog_routine *routine_create(struct catalog *c,
                                       void (*run)(struct catalog_routine *routine))
{
    struct catalog_routine *routine = mem_alloc_zero(sizeof *routine);
    routine->catalog = c;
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
    call_init(&routine->call, on_called);
    list_append(&c->routines, &routine->link);
    c->routine_count++;
    return routine;
}

bool catalog_prepare(struct catalog *c,
                     struct catalog_request *r,
                     const struct command *command,
                     const struct bytes *args,
                     size_t arg_count)
{
    bool is_script = (command->flags & COMMAND_SCRIPT) != 0;
    if (arg_count >= LIMIT_ARGUMENTS) {
        resp_write_errorf(&r->prepared,
                          "ERR more than %u arguments for '%s'",
                          LIMIT_ARGUMENTS - 1,
                          command->name);
        return true;
    }
    if (is_script && catalog_prepare_known(c, command, args, arg_count, &r->prepared)) {
        return true;
    }
    if (c->routine_count >= ROUTINES_MAX) {
        resp_write_error(&r->prepared,
                         "TRYAGAIN too many commands wait for scripts; nothing was changed");
        return true;
    }
    r->routine = routine_create(c, preparations[command->preparation].run);
    r->routine->request = r;
    r->routine->resp = r->resp;
    r->routine->may_repeat = r->may_repeat;
    r->routine->pass = r->pass;
    r->routine->command = command;
    r->routine->arg_count = arg_count;
    copy_args(r->routine, args, is_script ? SCRIPT_ARGS : arg_count);
    return resume(r->routine);
}

bool catalog_poll_start(struct catalog *c, struct catalog_poll *poll)
{
    if (c->is_stopped || c->routine_count >= ROUTINES_MAX) {
        return false;
    }
    struct catalog_routine *routine = routine_create(c, catalog_run_poll);
    routine->request = &poll->request;
    poll->request.routine = routine;
    env_timer_start(c->options.env, &routine->timer, 0);
    return true;
}

void catalog_cancel(struct catalog_request *r)
{
    if (r->routine != NULL) {
        ensure(r->routine->request == r);
        r->routine->request = NULL;
        r->routine = NULL;
    }
}
