/*
 * This file hands the keys of fetches to workers (STORE-9). Waking a worker costs as much as a read
 * from the kernel's page cache, so quick reads share a job, whichever fetches they belong to. A
 * disk is fastest with many reads at once, so slow ones get a job each, even within one fetch.
 */
#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "storage/store/store_internal.h"

/* A small node runs so many jobs of a queue at once, and one more after each step. */
#define FIRST_JOBS 2u
#define JOBS_PER_STEP 8u

struct lookup {
    struct store_fetch *fetch;
    struct bytes key; /* in fetch->keys, which does not change while the fetch runs */
    struct blob *value;
    bool is_once;
    bool is_skipped;
};

struct read_job {
    struct env_work work;
    struct list link; /* in store.read_jobs, or in store_queue.given_back */
    struct store *store;
    enum store_priority priority;
    enum status status;
    uint32_t count;
    uint32_t served; /* the lookups that were read, and later also those that other jobs took */
    /* Of several reads the longest is left out, as the worker may merely have lost its core. */
    uint64_t took_us;
    uint64_t bytes; /* of the rows that were read */
    struct lookup lookups[];
};

static const struct {
    uint32_t running_max;
    enum env_crew crew;
} priorities[STORE_PRIORITY_COUNT] = {
    [STORE_PRIORITY_READ] = {STORE_READS_MAX, ENV_CREW_READ},
    [STORE_PRIORITY_AHEAD] = {STORE_AHEAD_MAX, ENV_CREW_APPLY},
    [STORE_PRIORITY_URGENT] = {STORE_URGENT_MAX, ENV_CREW_APPLY},
    [STORE_PRIORITY_APPLY] = {STORE_APPLY_MAX, ENV_CREW_APPLY},
};

static struct read_job *job_of(struct list *link)
{
    return container_of(link, struct read_job, link);
}

static void job_destroy(struct read_job *job)
{
    for (uint32_t i = 0; i < job->served; i++) {
        blob_unref(job->lookups[i].value);
    }
    list_remove(&job->link);
    mem_free(job);
}

/* ---- worker ---------------------------------------------------------------------------------- */

static enum status read_row(struct store_engine *engine, struct lookup *l)
{
    enum status status = l->is_once && engine->ops->read_once != NULL
                             ? engine->ops->read_once(engine, l->key, &l->value)
                             : engine->ops->read(engine, l->key, &l->value);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static void job_run(struct env_work *w)
{
    struct read_job *job = container_of(w, struct read_job, work);
    const struct store *s = job->store;
    uint64_t last_us = env_now_us(s->env);
    uint64_t longest_us = 0;
    while (job->served < job->count && job->status == STATUS_OK &&
           job->took_us < STORE_READ_JOB_US && job->bytes < STORE_READ_JOB_BYTES) {
        struct lookup *l = &job->lookups[job->served++];
        if (!l->is_skipped) {
            job->status = read_row(s->engine, l);
            job->bytes += l->value != NULL ? l->value->size : 0;
            uint64_t read_us = env_now_us(s->env) - last_us;
            last_us += read_us;
            job->took_us += MIN(read_us, longest_us);
            longest_us = MAX(read_us, longest_us);
        }
    }
    if (job->served == 1) {
        job->took_us = longest_us;
    }
}

/* ---- results --------------------------------------------------------------------------------- */

/* Jobs aim at half of their time. They change gradually. */
static uint32_t next_job_keys(uint32_t keys, const struct read_job *job)
{
    uint64_t fitting = (uint64_t)job->served * (STORE_READ_JOB_US / 2) / (job->took_us + 1);
    if (job->bytes >= STORE_READ_JOB_BYTES) {
        fitting = MIN(fitting, job->served);
    }
    uint64_t most = MIN(MAX(keys, 2 * job->served), STORE_READ_KEYS_MAX);
    return (uint32_t)MIN(MAX(fitting, (keys + 1) / 2), most);
}

static void job_done(struct env_work *w)
{
    struct read_job *job = container_of(w, struct read_job, work);
    struct store *s = job->store;
    enum store_priority priority = job->priority;
    struct store_queue *q = &s->queues[priority];
    struct store_fetch *ended[STORE_READ_KEYS_MAX];
    uint32_t ended_count = 0;
    if (job->status != STATUS_OK) {
        store_fail(s, "read");
        return;
    }
    for (struct lookup *l = job->lookups; l < job->lookups + job->served; l++) {
        struct store_fetch *f = l->fetch;
        if (l->value != NULL) {
            omap_put_later(&f->rows, l->key, l->value);
            l->value = NULL;
        }
        if (--f->keys_open == 0 && f->keys_taken == f->count) {
            ended[ended_count++] = f;
        }
    }
    q->running--;
    q->light_jobs = job->bytes >= STORE_READ_JOB_BYTES
                        ? 0
                        : MIN(q->light_jobs + 1, JOBS_PER_STEP * STORE_READS_MAX);
    q->job_keys = next_job_keys(q->job_keys, job);
    if (job->served < job->count) {
        reached("store: a job gives keys back");
        list_remove(&job->link);
        list_append(&q->given_back, &job->link);
    } else {
        job_destroy(job);
    }
    store_queue_serve(s, priority);
    for (uint32_t i = 0; i < ended_count && !s->env->is_halted; i++) {
        store_fetch_end(ended[i]);
    }
}

/* ---- making jobs ----------------------------------------------------------------------------- */

static struct store_fetch *first_fetch(const struct store_queue *q)
{
    return container_of(q->fetches.next, struct store_fetch, queued);
}

/* From now on the fetch hears of write-backs (STORE-5). */
static void note_begun(struct store_fetch *f)
{
    list_remove(&f->link);
    list_append(&f->store->fetches, &f->link);
}

/* A row is noted as absent until its value comes, so a repeated key is read only once. */
static struct lookup take_new(struct store_queue *q, struct store_fetch *f)
{
    struct lookup l = {.fetch = f, .is_once = f->is_once};
    struct omap_item item;
    bool is_there = store_keys_next(buf_bytes(&f->keys), &f->keys_read, &l.key);
    ensure(is_there);
    l.is_skipped = !f->store->has_cache || omap_get(&f->rows, l.key, &item);
    if (!l.is_skipped) {
        omap_put_later(&f->rows, l.key, NULL);
    }
    if (f->keys_taken++ == 0) {
        note_begun(f);
    }
    f->keys_open++;
    if (f->bytes_max > 0 && f->keys_taken > 1 && f->rows.bytes >= f->bytes_max) {
        f->keys_taken = f->count;
    }
    if (f->keys_taken == f->count) {
        list_remove(&f->queued);
    } else if (f->count > STORE_SHORT_KEYS && f->keys_taken % STORE_READ_KEYS_MAX == 0) {
        list_remove(&f->queued);
        list_append(&q->fetches, &f->queued);
    }
    return l;
}

static struct lookup take_given_back(struct store_queue *q)
{
    struct read_job *job = job_of(q->given_back.next);
    struct lookup l = job->lookups[job->served++];
    if (job->served == job->count) {
        job_destroy(job);
    }
    return l;
}

static bool is_beyond_bytes_max(const struct lookup *l)
{
    const struct store_fetch *f = l->fetch;
    struct bytes first;
    size_t at = 0;
    return f->bytes_max > 0 && f->rows.bytes >= f->bytes_max &&
           store_keys_next(buf_bytes(&f->keys), &at, &first) && first.data != l->key.data;
}

static bool has_lookup(const struct store_queue *q)
{
    return !list_is_empty(&q->given_back) ||
           (!list_is_empty(&q->fetches) && !first_fetch(q)->is_seek);
}

static struct env_work *job_create(struct store *s, enum store_priority priority)
{
    struct store_queue *q = &s->queues[priority];
    struct read_job *job = mem_alloc(sizeof *job + q->job_keys * sizeof job->lookups[0]);
    *job = (struct read_job){
        .work = {.run = job_run, .done = job_done, .is_brief = true},
        .store = s,
        .priority = priority,
    };
    list_append(&s->read_jobs, &job->link);
    while (job->count < q->job_keys && has_lookup(q)) {
        struct lookup *l = &job->lookups[job->count++];
        *l = list_is_empty(&q->given_back) ? take_new(q, first_fetch(q)) : take_given_back(q);
        if (!l->is_skipped && is_beyond_bytes_max(l)) {
            l->is_skipped = true;
            omap_remove(&l->fetch->rows, l->key);
        }
    }
    return &job->work;
}

static struct env_work *take_seek(struct store_queue *q)
{
    struct store_fetch *f = first_fetch(q);
    list_remove(&f->queued);
    note_begun(f);
    return store_fetch_seek_job(f);
}

/* A row's size shows only when it is in memory three times, so a small node starts slowly. */
static uint32_t running_max(const struct store *s, enum store_priority priority)
{
    uint32_t most = priorities[priority].running_max;
    return memory_is_small(s->env)
               ? MIN(most, FIRST_JOBS + s->queues[priority].light_jobs / JOBS_PER_STEP)
               : most;
}

void store_queue_serve(struct store *s, enum store_priority priority)
{
    struct store_queue *q = &s->queues[priority];
    while (s->has_stopped_fetching && list_take_first(&q->fetches) != NULL) {
        s->jobs--;
    }
    q->fresh_keys = 0;
    while (q->running < running_max(s, priority) &&
           (has_lookup(q) || !list_is_empty(&q->fetches))) {
        struct env_work *work = has_lookup(q) ? job_create(s, priority) : take_seek(q);
        work->crew = priorities[priority].crew;
        q->running++;
        env_work_submit(s->env, work);
    }
    q->light_jobs = q->running > 0 ? q->light_jobs : 0;
}

/* ---- queueing -------------------------------------------------------------------------------- */

/* Behind a running job, keys gather until they fill the next one or the turn ends. */
void store_queue_add(struct store_fetch *f)
{
    struct store_queue *q = &f->store->queues[f->priority];
    f->is_running = true;
    list_append(&q->fetches, &f->queued);
    q->fresh_keys += f->count;
    if (f->is_seek || q->running == 0 || q->fresh_keys >= q->job_keys) {
        store_queue_serve(f->store, f->priority);
    }
}

/* The new queue may have been idle since the disk got slow, which the old one has just seen. */
void store_fetch_hurry(struct store_fetch *f)
{
    ensure(f->is_running && !f->is_seek);
    if (f->keys_taken < f->count && !f->store->has_stopped_fetching) {
        struct store_queue *to = &f->store->queues[STORE_PRIORITY_APPLY];
        to->job_keys = MIN(to->job_keys, f->store->queues[f->priority].job_keys);
        list_remove(&f->queued);
        f->priority = STORE_PRIORITY_APPLY;
        store_queue_add(f);
    }
}

void store_start_fetches(struct store *s)
{
    for (unsigned i = 0; i < STORE_PRIORITY_COUNT; i++) {
        if (!list_is_empty(&s->queues[i].fetches)) {
            store_queue_serve(s, (enum store_priority)i);
        }
    }
}

void store_stop_fetching(struct store *s)
{
    s->has_stopped_fetching = true;
    store_start_fetches(s);
}

void store_queues_init(struct store *s)
{
    list_init(&s->read_jobs);
    for (struct store_queue *q = s->queues; q < s->queues + STORE_PRIORITY_COUNT; q++) {
        list_init(&q->fetches);
        list_init(&q->given_back);
        q->job_keys = 1;
    }
}

void store_queues_deinit(struct store *s)
{
    for (unsigned i = 0; i < STORE_PRIORITY_COUNT; i++) {
        list_move_all(&s->read_jobs, &s->queues[i].given_back);
    }
    list_each_safe(link, &s->read_jobs) {
        job_destroy(job_of(link));
    }
}
