/*
 * A script that is long or needs the disk runs alone, as a task with a batch of its own. Entries
 * are applied during its pauses. Like a reader, it keeps each key as it has first seen it (STEP-3).
 */
#include "base/mem.h"
#include "shard/script/parts.h"
#include "shard/task.h"

struct script_solo {
    struct script_batch batch;
    struct script_job *job;
    struct task *task;
    uint64_t flushes;
    unsigned level;
    bool has_overlay;
    enum script_verdict verdict;
};

static uint64_t count_flushes(const struct shard *s)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < DATABASE_COUNT; i++) {
        count += s->state.databases[i].epoch;
    }
    return count;
}

/* The task has its own copy of the request, because the job's may be replaced during a pause. */
static void run(struct task *t, const struct shard_command *c)
{
    struct script_solo *solo = t->options.owner;
    struct script_request request;
    (void)c;
    enum status status = script_request_open(t->shard->args.list[1], &request);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    task_limit_fetches(t);
    solo->verdict = script_run(&solo->batch, solo->job, &request.work);
}

static void destroy(struct script_solo *solo)
{
    script_batch_deinit(&solo->batch);
    mem_free(solo);
}

/* Ends the task. The batch stays, with the outcome if there is one. */
static void detach(struct script_solo *solo)
{
    task_destroy(solo->task);
    solo->job->solo = NULL;
}

void script_solo_cancel(struct script_job *job)
{
    struct script_solo *solo = job->solo;
    if (solo != NULL) {
        detach(solo);
        destroy(solo);
    }
}

/*
 * A flush drops rows without handing them over, and an overlay hides them. A new level may change
 * what commands do.
 */
static bool is_outdated(const struct shard *s, const struct script_solo *solo)
{
    return solo->flushes != count_flushes(s) || solo->level != s->state.level ||
           solo->has_overlay != overlay_is_visible(&s->state.overlay) ||
           s->raise.proposal > s->proposals.applied;
}

static void step(struct task *t)
{
    struct script_solo *solo = t->options.owner;
    struct shard *s = t->shard;
    bool is_lost = is_outdated(s, solo) || env_now_us(s->env) > solo->job->deadline_us;
    if (!is_lost && !task_resume(t, shard_work(s, WORK_STEP))) {
        return;
    }
    detach(solo);
    script_queue_ran(&solo->batch, solo->job, is_lost ? SCRIPT_MUST_PAUSE : solo->verdict);
    destroy(solo);
}

void script_solo_start(struct shard *s, struct script_job *job)
{
    struct script_solo *solo = mem_alloc_zero(sizeof *solo);
    struct task_options options = {
        .command = job->request->bytes,
        .view = &solo->batch.view,
        .is_deep = true,
        .run = run,
        .wake = step,
        .owner = solo,
    };
    reached("shard: a script runs alone");
    s->stats->commands_paused++;
    script_batch_init(&solo->batch, s);
    script_batch_begin(&solo->batch);
    solo->job = job;
    solo->flushes = count_flushes(s);
    solo->level = s->state.level;
    solo->has_overlay = overlay_is_visible(&s->state.overlay);
    solo->task = task_create(s, &options);
    job->solo = solo;
    script_keys_hold(s, job);
    step(solo->task);
}

void script_page_changes(struct shard *s, const struct page_name *name, struct bytes row_key)
{
    list_each(link, &s->script_queue->alone) {
        struct script_solo *solo = container_of(link, struct script_job, link)->solo;
        view_local_keep_page(&solo->batch.view, name, row_key);
    }
}
