/* This file runs the jobs that prepare commands, and lets them wait. */
#include "base/mem.h"
#include "base/units.h"
#include "command/admin/cluster.h"
#include "gateway/catalog/internal.h"

#define STEP_PAUSE_MS 1u
#define CLAIM_PAUSE_MS 5u
/* A connection has one job at most, but those of clients that have gone run to their end. */
#define JOBS_MAX LIMIT_CONNECTIONS
/* A job that finds a program needs only the command's name, the program's, and the key count. */
#define SCRIPT_ARGS 3u

static const struct {
    void (*run)(struct catalog_job *job);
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
    [PREPARE_DRAIN] = {catalog_drain, true},
    [PREPARE_REMOVE] = {catalog_remove, true},
    [PREPARE_SPLIT] = {catalog_split, true},
    [PREPARE_REMOVE_USERS] = {catalog_remove_users, true},
    [PREPARE_SET_USER] = {catalog_set_user, true},
    [PREPARE_SET_PASSWORD] = {catalog_set_password, true},
    [PREPARE_SET_LIMIT] = {catalog_set_limit, true},
};

bool catalog_has_effect(const struct command *command)
{
    return preparations[command->preparation].has_effect;
}

static struct catalog_job *job_of(struct list *link)
{
    return container_of(link, struct catalog_job, link);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct catalog *catalog_create(const struct catalog_options *options)
{
    struct catalog *c = mem_alloc_zero(sizeof *c);
    c->options = *options;
    channel_init(&c->channel, options->channels, &catalog_protocol);
    list_init(&c->jobs);
    texts_init(&c->seen);
    texts_init(&c->loaded);
    omap_init(&c->fetching);
    libraries_init(&c->libraries);
    buf_init(&c->report, LIMIT_SCRIPT_BYTES);
    buf_init(&c->user_patches, SIZE_MAX / 2);
    return c;
}

void catalog_stop(struct catalog *c)
{
    c->is_stopped = true;
    list_each(link, &c->jobs) {
        env_timer_stop(c->options.env, &job_of(link)->timer);
    }
}

static void job_destroy(struct catalog_job *job)
{
    ensure(!job->is_running);
    fiber_destroy(job->fiber);
    ensure(job->claims == 0 && job->ticket == 0 && job->catalog->job_count > 0);
    list_remove(&job->link);
    job->catalog->job_count--;
    buf_deinit(&job->out);
    buf_deinit(&job->answer);
    call_deinit(&job->call);
    buf_deinit(&job->arg_bytes);
    mem_free(job->args);
    mem_free(job);
}

void catalog_destroy(struct catalog *c)
{
    if (c == NULL) {
        return;
    }
    c->is_stopped = true;
    list_drain(link, &c->jobs) {
        job_destroy(job_of(link));
    }
    ensure(c->job_count == 0);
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
    };
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Returns true if the job has ended, and is freed. */
static bool resume(struct catalog_job *job)
{
    ensure(!job->is_running && !job->call.is_busy);
    job->is_running = true;
    bool has_ended = fiber_resume(job->fiber);
    job->is_running = false;
    if (!has_ended) {
        return false;
    }
    ensure(!job->call.is_busy && job != job->catalog->renewer);
    if (job->request != NULL) {
        ensure(job->request->job == job);
        buf_take(&job->request->prepared, &job->out);
        job->request->pass = job->pass;
        job->request->job = NULL;
    }
    job_destroy(job);
    return true;
}

void job_wake(struct catalog_job *job)
{
    struct catalog_request *r = job->request;
    env_timer_stop(job->catalog->options.env, &job->timer);
    if (resume(job) && r != NULL) {
        r->done(r);
    }
}

static void on_timer(struct env_timer *timer)
{
    job_wake(container_of(timer, struct catalog_job, timer));
}

static void on_called(struct call *call)
{
    job_wake(container_of(call, struct catalog_job, call));
}

bool job_sleep(struct catalog_job *job, uint64_t delay_ms)
{
    if (!job->catalog->is_stopped) {
        env_timer_start(job->catalog->options.env, &job->timer, delay_ms);
    }
    return fiber_pause(job->fiber);
}

static bool on_pause(struct execution *e)
{
    e->work = 0;
    return job_sleep(e->owner, STEP_PAUSE_MS);
}

static bool is_in_time(const struct catalog_job *job)
{
    return !job->catalog->is_stopped && env_now_us(job->catalog->options.env) <= job->deadline_us;
}

/* A wait that ends late is no error yet, because the text may have come at the last moment. */
bool job_claim(struct catalog_job *job, struct bytes name)
{
    struct omap *fetching = &job->catalog->fetching;
    if (!omap_has(fetching, name)) {
        omap_put(fetching, name, NULL);
        job->claims++;
        return true;
    }
    while (job_sleep(job, CLAIM_PAUSE_MS) && is_in_time(job) && omap_has(fetching, name)) {
    }
    return false;
}

void job_release(struct catalog_job *job, struct bytes name)
{
    ensure(job->claims > 0 && omap_has(&job->catalog->fetching, name));
    job->claims--;
    omap_remove(&job->catalog->fetching, name);
}

bool job_ask_metadata(struct catalog_job *job,
                      enum command_id id,
                      const char *key,
                      const struct bytes args[2])
{
    struct call_request request = {
        .group = CLUSTER_GROUP_METADATA,
        .id = id,
        .args = {bytes_of_text(key), args[0], args[1]},
        .pass = job->pass,
    };
    return job_ask_group(job, &request);
}

bool job_ask_group(struct catalog_job *job, const struct call_request *request)
{
    if (job->catalog->is_stopped) { /* A step may report success although its last wait was cut. */
        return job_fail(job, "UNKNOWNRESULT the node stops");
    }
    call_start(&job->call, job->catalog->options.router, request);
    if (!fiber_pause(job->fiber)) {
        return false;
    }
    if (job->call.outcome == REPLY_GARBLED) {
        return job_fail(job, "ERR the answer of the metadata group makes no sense");
    }
    if (job->call.outcome != REPLY_VALUE) {
        buf_clear(&job->out, 0);
        buf_append_bytes(&job->out, buf_bytes(&job->call.reply));
    }
    return job->call.outcome == REPLY_VALUE;
}

/* ---- checks ---------------------------------------------------------------------------------- */

bool job_fail(struct catalog_job *job, const char *text)
{
    buf_clear(&job->out, 0);
    resp_write_error(&job->out, text);
    return false;
}

bool job_has_time(struct catalog_job *job)
{
    return is_in_time(job) ||
           job_fail(job, "TRYAGAIN the command has taken too long; nothing was changed");
}

bool job_text_fits(struct catalog_job *job, struct bytes text)
{
    if (text.size > LIMIT_SCRIPT_BYTES) {
        resp_write_errorf(&job->out,
                          "ERR a script or a library may have at most %u bytes",
                          LIMIT_SCRIPT_BYTES);
    }
    return text.size <= LIMIT_SCRIPT_BYTES;
}

bool job_has_flush_mode(const struct catalog_job *job)
{
    return job->arg_count == 2 ||
           (job->arg_count == 3 && (bytes_equal_nocase(job->args[2], "sync") ||
                                    bytes_equal_nocase(job->args[2], "async")));
}

/* ---- starting -------------------------------------------------------------------------------- */

static void run_job(void *ctx)
{
    struct catalog_job *job = ctx;
    job->run(job);
}

/* An argument beyond every limit is cut behind it, because it is only going to be refused. */
static void copy_args(struct catalog_job *job, const struct bytes *args, size_t count)
{
    size_t total = 0;
    job->args = mem_alloc(count * sizeof job->args[0]);
    for (size_t i = 0; i < count; i++) {
        job->args[i].size =
            args[i].size <= LIBRARIES_STORED_MAX ? args[i].size : LIBRARIES_STORED_MAX + 1;
        total += job->args[i].size;
    }
    (void)buf_reserve(&job->arg_bytes, total + 1);
    for (size_t i = 0; i < count; i++) {
        job->args[i].data = job->arg_bytes.data + job->arg_bytes.size;
        buf_append(&job->arg_bytes, args[i].data, job->args[i].size);
    }
}

void job_renew(struct catalog_job *job)
{
    const struct catalog_options *o = &job->catalog->options;
    job->deadline_us = env_now_us(o->env) + (uint64_t)router_request_timeout_ms(o->router) * MS_US;
}

struct catalog_job *job_create(struct catalog *c, void (*run)(struct catalog_job *job))
{
    struct catalog_job *job = mem_alloc_zero(sizeof *job);
    job->catalog = c;
    job->run = run;
    job_renew(job);
    job->execution = (struct execution){.work_max = WORK_STEP, .pause = on_pause, .owner = job};
    job->view.execution = &job->execution;
    job->timer.cb = on_timer;
    job->fiber = fiber_create_deep(run_job, job);
    buf_init(&job->out, SIZE_MAX / 2);
    buf_init(&job->answer, SIZE_MAX / 2);
    buf_init(&job->arg_bytes, SIZE_MAX / 2);
    call_init(&job->call, on_called);
    list_append(&c->jobs, &job->link);
    c->job_count++;
    return job;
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
    if (c->job_count >= JOBS_MAX) {
        resp_write_error(&r->prepared,
                         "TRYAGAIN too many commands wait for scripts; nothing was changed");
        return true;
    }
    r->job = job_create(c, preparations[command->preparation].run);
    r->job->request = r;
    r->job->resp = r->resp;
    r->job->may_repeat = r->may_repeat;
    r->job->pass = r->pass;
    r->job->command = command;
    r->job->arg_count = arg_count;
    copy_args(r->job, args, is_script ? SCRIPT_ARGS : arg_count);
    return resume(r->job);
}

void catalog_cancel(struct catalog_request *r)
{
    if (r->job != NULL) {
        ensure(r->job->request == r);
        r->job->request = NULL;
        r->job = NULL;
    }
}
