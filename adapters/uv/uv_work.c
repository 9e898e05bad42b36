/*
 * Runs jobs on separate threads for each crew. libuv's thread pool has a single queue, in which log
 * writes would wait behind reads from a slow disk.
 */
#include <sys/resource.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/yield.h"
#include "uv_internal.h"
#include "uv_yield.h"

/* Beside a busy thread this gets a quarter of a core. At 19, one login would take seven seconds. */
#define NICE_YIELDING 5

/*
 * A woken thread takes the lock immediately, so the lock is always released before a thread is
 * woken. Otherwise every job would put two threads to sleep one extra time.
 */

/* ---- workers --------------------------------------------------------------------------------- */

/* Returns the next job, or NULL at shutdown. The caller holds the lock; waiting releases it. */
static struct env_work *take_job(struct uv_crew *crew)
{
    struct uv_workers *w = crew->workers;
    while (list_is_empty(&crew->jobs) && !w->is_ending) {
        uv_cond_wait(&crew->wanted, &w->lock);
    }
    struct list *link = w->is_ending ? NULL : list_take_first(&crew->jobs);
    return link != NULL ? container_of(link, struct env_work, link) : NULL;
}

static void work(void *arg)
{
    struct uv_crew *crew = arg;
    struct uv_workers *w = crew->workers;
    struct env_work *job = NULL;
    if (crew->is_yielding) {
        /* Linux keeps a priority for each thread. If this is refused, the jobs still run. */
        (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICE_YIELDING);
    }
    uv_mutex_lock(&w->lock);
    while ((job = take_job(crew)) != NULL) {
        uv_mutex_unlock(&w->lock);
        yield_begin(job->crew == ENV_CREW_STORE ? YIELD_WRITE : YIELD_NEVER);
        job->run(job);
        uv_mutex_lock(&w->lock);
        list_append(&w->finished, &job->link);
        uv_mutex_unlock(&w->lock);
        int failed = uv_async_send(&w->wake);
        ensure(failed == 0);
        uv_mutex_lock(&w->lock);
    }
    uv_mutex_unlock(&w->lock);
}

/* ---- loop ------------------------------------------------------------------------------------ */

static void on_wake(uv_async_t *wake)
{
    struct uv_workers *w = wake->data;
    struct list finished;
    struct list *link = NULL;
    list_init(&finished);
    uv_mutex_lock(&w->lock);
    list_move_all(&finished, &w->finished);
    uv_mutex_unlock(&w->lock);
    while ((link = list_take_first(&finished)) != NULL) {
        struct env_work *job = container_of(link, struct env_work, link);
        job->done(job);
    }
}

void uv_work_submit(struct env *env, struct env_work *job)
{
    struct uv_workers *w = &uv_env_of(env)->workers;
    ensure(job->run != NULL);
    ensure(job->done != NULL);
    ensure(job->crew < ENV_CREW_COUNT);
    uv_mutex_lock(&w->lock);
    list_append(&w->crews[job->crew].jobs, &job->link);
    uv_mutex_unlock(&w->lock);
    uv_cond_signal(&w->crews[job->crew].wanted);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void crew_start(struct uv_workers *w, struct uv_crew *crew)
{
    crew->workers = w;
    list_init(&crew->jobs);
    int failed = uv_cond_init(&crew->wanted);
    ensure(failed == 0);
    for (unsigned i = 0; i < crew->size; i++) {
        failed = uv_thread_create(&crew->threads[i], work, crew);
        ensure(failed == 0);
    }
}

static void crew_join(struct uv_crew *crew)
{
    for (unsigned i = 0; i < crew->size; i++) {
        int failed = uv_thread_join(&crew->threads[i]);
        ensure(failed == 0);
    }
    uv_cond_destroy(&crew->wanted);
}

void uv_work_init(struct uv_env *env)
{
    struct uv_workers *w = &env->workers;
    uv_yield_reset();
    list_init(&w->finished);
    int failed = uv_mutex_init(&w->lock);
    ensure(failed == 0);
    failed = uv_async_init(&env->loop, &w->wake, on_wake);
    ensure(failed == 0);
    w->wake.data = w;
    for (unsigned i = 0; i < ENV_CREW_COUNT; i++) {
        w->crews[i].size = env_crew_size((enum env_crew)i);
        w->crews[i].is_yielding = i == ENV_CREW_PASSWORD;
        crew_start(w, &w->crews[i]);
    }
}

void uv_work_close(struct uv_env *env)
{
    struct uv_workers *w = &env->workers;
    uv_yield_reset();
    uv_mutex_lock(&w->lock);
    w->is_ending = true;
    for (unsigned i = 0; i < ENV_CREW_COUNT; i++) {
        uv_cond_broadcast(&w->crews[i].wanted);
    }
    uv_mutex_unlock(&w->lock);
    for (unsigned i = 0; i < ENV_CREW_COUNT; i++) {
        crew_join(&w->crews[i]);
    }
    uv_mutex_destroy(&w->lock);
    uv_close((uv_handle_t *)&w->wake, NULL);
}
