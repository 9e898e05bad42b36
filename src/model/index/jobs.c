/*
 * A job answers for the instant at which its snapshot was taken (INDEX-2):
 *
 *     asked ─► waiting ─(the write-back of earlier changes ends)─► ready ─► running ─► done()
 *       └────────────(the engine has all changes already)───────────┘
 */
#include <inttypes.h>

#include "base/mem.h"
#include "base/yield.h"
#include "model/index/internal.h"

/* The other workers stay free for the reads of keys. */
#define RUNNING_MAX 4u
#define WATCH_MS 100u
/* A job names at most so much of the keys that are due. */
#define DUE_KEYS_MAX 1000u
#define DUE_BYTES_MAX (256u * KIB)

static struct index_job *job_of(struct list *link)
{
    return container_of(link, struct index_job, link);
}

static struct partition *partition_for(const struct index_job *job)
{
    const struct index *index = index_find(job->ix, job->question.id);
    struct partition *p = index != NULL ? index_partition(index, &job->question.home) : NULL;
    return p != NULL && partition_is_built(p) ? p : NULL;
}

static void job_destroy(struct index_job *job)
{
    struct partition *p = job->schema != NULL ? partition_for(job) : NULL;
    vectors_take_back(job, p != NULL && p->number == job->number ? p : NULL);
    list_remove(&job->link);
    store_snapshot_close(job->ix->options.store, job->visit.snapshot);
    index_reader_deinit(&job->reader);
    schema_unref(job->schema);
    blob_unref(job->text);
    buf_deinit(&job->result.bytes);
    buf_deinit(&job->check.next);
    mem_free(job);
}

/* The job is gone before its owner hears of it, so the owner may ask again at once. */
static void finish(struct index_job *job)
{
    struct index_question question = job->question;
    struct index_result result = job->result;
    bool is_wanted = question.done != NULL;
    job->result.bytes = buf_empty(0);
    job_destroy(job);
    if (is_wanted) {
        question.done(question.owner, question.request, &result);
    }
    buf_deinit(&result.bytes);
}

/* ---- on the worker --------------------------------------------------------------------------- */

bool job_note_due(struct index_job *job, struct bytes key)
{
    struct index_result *r = &job->result;
    r->outcome = INDEX_MET_DUE;
    buf_append_sized(&r->bytes, key);
    return ++r->count < DUE_KEYS_MAX && r->bytes.size < DUE_BYTES_MAX;
}

static enum status run(struct store_visit *visit)
{
    struct index_job *job = container_of(visit, struct index_job, visit);
    enum index_work work = job->question.work;
    bool is_done = true;
    if (work == INDEX_CHECK) {
        is_done = job_check_step(job);
        if (job->reader.status != STATUS_OK) {
            return STATUS_CORRUPT; /* Unlike IO, this does not halt the node (SCRUB-4). */
        }
    } else if (work != INDEX_DESCRIBE) {
        yield_begin(YIELD_NEVER);
        (work == INDEX_SEARCH ? job_search : job_list)(job);
    }
    return job->reader.status != STATUS_OK || is_done ? job->reader.status : STATUS_BUSY;
}

/* ---- on the loop ----------------------------------------------------------------------------- */

static void condemn(struct index_job *job)
{
    struct indexes *ix = job->ix;
    struct partition *p = partition_for(job);
    if (p != NULL && p->number == job->number) {
        env_log(ix->options.env,
                ENV_LEVEL_ERROR,
                "index_damaged id=%" PRIx64
                " group=%u: it differs from its keys, and is built anew",
                job->question.id,
                (unsigned)p->home.group);
        ix->options.stats->indexes_damaged++;
        p->is_wrong = ix->must_place = true;
    }
}

static void watch_later(struct indexes *ix)
{
    if (!ix->watch.deadline.is_set) {
        env_timer_start(ix->options.env, &ix->watch, WATCH_MS);
    }
}

void jobs_watch(struct env_timer *timer)
{
    struct indexes *ix = container_of(timer, struct indexes, watch);
    list_each(link, &ix->running) {
        struct index_job *job = job_of(link);
        if (job->deadline_us != 0 && env_now_us(ix->options.env) >= job->deadline_us) {
            atomic_store(&job->is_cancelled, true);
        } else if (job->deadline_us != 0) {
            watch_later(ix);
        }
    }
}

/* What a cancelled worker has found is incomplete. */
static void fail_late(struct index_job *job)
{
    job->result.outcome = INDEX_FAILED;
    buf_clear(&job->result.bytes, 0);
    buf_printf(&job->result.bytes,
               "ERR the search has taken more than %" PRIu32
               " ms; narrow it, or raise --request-timeout",
               job->question.work_ms);
    buf_append_u8(&job->result.bytes, 0);
}

/* Checks take one worker between them. */
static void start_ready(struct indexes *ix)
{
    unsigned running = 0;
    bool checks = false;
    list_each(link, &ix->running) {
        running++;
        checks |= job_of(link)->question.work == INDEX_CHECK;
    }
    for (struct list *link = ix->ready.next; link != &ix->ready && running < RUNNING_MAX;) {
        struct index_job *job = job_of(link);
        link = link->next;
        if (!ix->is_stopped && (job->question.work != INDEX_CHECK || !checks)) {
            running++;
            checks |= job->question.work == INDEX_CHECK;
            list_remove(&job->link);
            list_append(&ix->running, &job->link);
            job->is_running = true;
            if (job->question.work_ms > 0) {
                job->deadline_us =
                    env_now_us(ix->options.env) + (uint64_t)job->question.work_ms * MS_US;
                watch_later(ix);
            }
            store_visit_start(ix->options.store, &job->visit);
        }
    }
}

static void on_visited(struct store_visit *visit)
{
    struct index_job *job = container_of(visit, struct index_job, visit);
    struct indexes *ix = job->ix;
    job->is_running = false;
    if (ix->is_stopped || (visit->status == STATUS_BUSY && partition_for(job) != NULL)) {
        list_remove(&job->link);
        list_append(&ix->ready, &job->link);
    } else {
        if (job->question.work == INDEX_CHECK && visit->status == STATUS_OK) {
            ix->options.stats->indexes_checked++;
            if (job->check.sum != 0) {
                condemn(job);
            }
        } else if (job->check.has_met_damage) {
            ix->has_met_damage = true;
        } else if (atomic_load(&job->is_cancelled)) {
            fail_late(job);
        }
        finish(job);
    }
    start_ready(ix);
}

static void take_snapshot(struct index_job *job, struct partition *p)
{
    struct indexes *ix = job->ix;
    const struct index_question *q = &job->question;
    struct search_answer answer = indexes_describe(ix, q->id, &q->home);
    job->schema = schema_ref(index_find(ix, q->id)->schema);
    job->number = p->number;
    job->documents = answer.total;
    job->read_after = ix->ended;
    job->visit = (struct store_visit){store_snapshot_open(ix->options.store),
                                      run,
                                      on_visited,
                                      .status = STATUS_OK};
    index_reader_init(&job->reader, ix->options.store, job->visit.snapshot, &q->home);
    job->reader.is_cancelled = &job->is_cancelled;
    if (q->work == INDEX_DESCRIBE) {
        search_answer_append(&job->result.bytes, &answer);
    } else if (q->work == INDEX_SEARCH) {
        vectors_lend(job, p);
    }
    list_remove(&job->link);
    list_append(&ix->ready, &job->link);
}

struct index_job *indexes_ask(struct indexes *ix, const struct index_question *question)
{
    struct index_job *job = mem_alloc_zero(sizeof *job);
    job->ix = ix;
    job->question = *question;
    job->text = blob_copy(question->text);
    job->question.text = blob_bytes(job->text);
    job->result.bytes = job->check.next = buf_empty(BUF_UNBOUNDED);
    job->check.place = (uint64_t)question->home.bounds.first << 32;
    job->awaited = index_find(ix, question->id)->changed_in;
    list_append(&ix->waiting, &job->link);
    if (job->awaited <= ix->ended) {
        take_snapshot(job, partition_for(job));
        start_ready(ix);
    } else if (job->awaited > ix->begun) {
        reached("index: a job asks for a write-back");
        store_write_back_soon(ix->options.store);
    }
    return job;
}

void index_job_cancel(struct index_job *job)
{
    job->question.done = NULL;
    atomic_store(&job->is_cancelled, true);
    if (!job->is_running) {
        job_destroy(job);
    }
}

/* A flush or a snapshot may have taken the group's rows out of the write-back. */
static bool was_steady(const struct index_job *job)
{
    const struct index_group *groups = (const void *)job->ix->groups.data;
    const struct keyspace *home = &job->question.home;
    for (size_t i = 0; i < job->ix->groups.size / sizeof *groups; i++) {
        if (is_same_home(&groups[i].home, home) &&
            groups[i].home.bounds.first == home->bounds.first) {
            return groups[i].is_steady && groups[i].home.bounds.end == home->bounds.end;
        }
    }
    return false;
}

/* An owner may cancel other jobs and ask new ones, so the list is never walked across done(). */
static void end_outdated(struct list *jobs)
{
    while (!list_is_empty(jobs)) {
        reached("index: a job is outdated");
        job_of(jobs->next)->result.outcome = INDEX_OUTDATED;
        finish(job_of(jobs->next));
    }
}

void jobs_written_back(struct indexes *ix)
{
    struct list outdated;
    list_init(&outdated);
    list_each_safe(link, &ix->waiting) {
        struct index_job *job = job_of(link);
        if (job->awaited > ix->ended || ix->is_stopped) {
            continue;
        }
        if (partition_for(job) != NULL && was_steady(job)) {
            take_snapshot(job, partition_for(job));
        } else {
            list_remove(link);
            list_append(&outdated, link);
        }
    }
    end_outdated(&outdated);
    start_ready(ix);
}

void jobs_give_up_waiting(struct indexes *ix)
{
    struct list outdated;
    list_take_all(&outdated, &ix->waiting);
    end_outdated(&outdated);
}

void indexes_check(struct indexes *ix, const struct keyspace *home)
{
    index_each(index, ix)
    {
        struct index_question question = {INDEX_CHECK, index->schema->id, *home, .text = {0}};
        if (indexes_describe(ix, question.id, home).state == SEARCH_READY) {
            (void)indexes_ask(ix, &question);
        }
    }
}

bool indexes_have_met_damage(const struct indexes *ix)
{
    return ix->has_met_damage || ix->cannot_build;
}

void jobs_stop(struct indexes *ix)
{
    list_each(link, &ix->running) {
        atomic_store(&job_of(link)->is_cancelled, true);
    }
}

/* The store destroys the snapshots itself, as the visits of a dead env have never ended. */
void jobs_deinit(struct indexes *ix)
{
    struct list *lists[] = {&ix->waiting, &ix->ready, &ix->running};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        list_each_safe(link, lists[i]) {
            job_of(link)->visit.snapshot = NULL;
            job_destroy(job_of(link));
        }
    }
}
