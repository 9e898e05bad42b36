/*
 * Runs jobs on separate threads for each crew. libuv's thread pool has a single queue, in which log
 * writes would wait behind reads from a slow disk.
 *
 * Brief jobs that only compute get one thread less than there are cores. More threads would take
 * the loop's core and then all finish together, which leaves the other cores idle while the loop
 * handles their results. A disk needs many reads at once, so jobs that wait lift this limit.
 */
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/yield.h"
#include "uv_internal.h"
#include "uv_yield.h"

/* Beside a busy thread this gets a quarter of a core. At 19, one login would take seven seconds. */
#define NICE_YIELDING 5
/* A brief job that has waited adds this to a score, and any other takes 1 off. */
#define WAIT_WEIGHT 4u
#define WAIT_SCORE_MAX 32u
/* If no brief job begins for so long, the running ones count as waiting. */
#define STALL_NS (3u * 1000u * 1000u)

/*
 * A woken thread takes the lock immediately, so the lock is always released before a thread is
 * woken. Otherwise every job would put two threads to sleep one extra time.
 */

/* ---- workers --------------------------------------------------------------------------------- */

static bool may_begin(const struct uv_crew *crew, const struct env_work *job)
{
    return !job->is_brief || crew->brief_running < crew->workers->brief_max ||
           crew->wait_score > WAIT_SCORE_MAX / 2;
}

static struct env_work *first_that_may_begin(struct uv_crew *crew)
{
    list_each(link, &crew->jobs) {
        struct env_work *job = container_of(link, struct env_work, link);
        if (may_begin(crew, job)) {
            return job;
        }
    }
    return NULL;
}

/* Invariant: while jobs are queued, a thread is awake for them or watches them, or all are busy. */
static bool needs_thread(struct uv_crew *crew)
{
    return !list_is_empty(&crew->jobs) && (!crew->is_watched || first_that_may_begin(crew) != NULL);
}

/* One idle thread waits with a timeout, so that no job stays behind a read that hangs. */
static void watch(struct uv_crew *crew)
{
    uint64_t begun = crew->brief_begun;
    crew->is_watched = true;
    bool is_late = uv_cond_timedwait(&crew->wanted, &crew->workers->lock, STALL_NS) != 0;
    crew->is_watched = false;
    if (is_late && crew->brief_begun == begun && !list_is_empty(&crew->jobs)) {
        crew->wait_score = WAIT_SCORE_MAX;
    }
}

/* Returns the next job, or NULL at shutdown. The caller holds the lock; waiting releases it. */
static struct env_work *take_job(struct uv_crew *crew)
{
    struct uv_workers *w = crew->workers;
    while (!w->is_ending) {
        struct env_work *job = first_that_may_begin(crew);
        if (job != NULL) {
            list_remove(&job->link);
            crew->brief_running += job->is_brief;
            crew->brief_begun += job->is_brief;
            return job;
        }
        if (needs_thread(crew)) {
            watch(crew);
        } else {
            uv_cond_wait(&crew->wanted, &w->lock);
        }
    }
    return NULL;
}

static void unlock_and_wake(struct uv_crew *crew, bool is_needed)
{
    uv_mutex_unlock(&crew->workers->lock);
    if (is_needed) {
        uv_cond_signal(&crew->wanted);
    }
}

static long count_waits(void)
{
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_nvcsw : 0;
}

/* Returns true if the job is brief and its thread has slept in it. */
static bool run(struct env_work *job)
{
    long waits = job->is_brief ? count_waits() : 0;
    yield_begin(job->crew == ENV_CREW_STORE ? YIELD_WRITE : YIELD_NEVER);
    job->run(job);
    return job->is_brief && count_waits() != waits;
}

static void end_brief(struct uv_crew *crew, bool has_waited)
{
    crew->brief_running--;
    crew->wait_score = has_waited ? MIN(crew->wait_score + WAIT_WEIGHT, WAIT_SCORE_MAX)
                                  : MAX(crew->wait_score, 1) - 1;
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
        unlock_and_wake(crew, needs_thread(crew));
        bool has_waited = run(job);
        uv_mutex_lock(&w->lock);
        if (job->is_brief) {
            end_brief(crew, has_waited);
        }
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
    struct uv_crew *crew = &w->crews[job->crew];
    uv_mutex_lock(&w->lock);
    list_append(&crew->jobs, &job->link);
    unlock_and_wake(crew, !crew->is_watched || may_begin(crew, job));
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
    cpu_set_t cores;
    int count = sched_getaffinity(0, sizeof cores, &cores) == 0 ? CPU_COUNT(&cores) : CPU_SETSIZE;
    w->brief_max = (unsigned)MAX(count - 1, 1);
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
