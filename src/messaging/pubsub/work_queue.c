/*
 * This file bounds the work of a turn (PUBSUB-9). What does not fit waits in one queue, and so does
 * all that comes after it, so everything takes effect in the order in which it came.
 */
#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "messaging/pubsub/pubsub_internal.h"

/* Records of one node share a job up to this size. */
#define JOB_BYTES (64u * KIB)

static struct job *job_of(struct list *link)
{
    return container_of(link, struct job, link);
}

static void job_destroy(struct work_queue *b, struct job *job)
{
    b->bytes -= sizeof *job + job->records.size;
    list_remove(&job->link);
    buf_deinit(&job->records);
    mem_free(job);
}

/* ---- working --------------------------------------------------------------------------------- */

/* Longer turns slow the other nodes down, which is better than running out of memory. */
static bool may_work(const struct pubsub *p)
{
    const struct work_queue *b = &p->work_queue;
    return b->steps < PUBSUB_TURN_STEPS ||
           b->bytes > MIN(PUBSUB_WORK_QUEUE_BYTES, memory_share(p->options.env, SHARE_MESSAGES));
}

static void apply(struct pubsub *p, uint32_t node, const struct pubsub_record *r)
{
    if (r->type == PUBSUB_MESSAGE) {
        p->work_queue.steps += subscribers_deliver(p, r->topic, r->text);
    } else {
        topics_take_interest(p, node, r);
    }
}

static bool apply_next(struct pubsub *p, struct job *job)
{
    struct bytes rest = job->taken > 0 ? bytes_from(buf_bytes(&job->records), job->taken)
                                       : buf_bytes(&job->records);
    struct pubsub_record record;
    if (subscribers_are_owed(p)) {
        p->work_queue.steps += subscribers_deliver_more(p);
    } else if (rest.size > 0) {
        bool is_valid = pubsub_record_take(&rest, &record);
        ensure(is_valid);
        apply(p, job->node, &record);
        job->taken = job->records.size - rest.size;
    }
    return rest.size > 0 || subscribers_are_owed(p);
}

/* Returns whether the job has more to do. */
static bool step(struct pubsub *p, struct job *job)
{
    p->work_queue.steps += PUBSUB_VISIT_STEPS;
    switch (job->type) {
    case JOB_RECORDS:
        return apply_next(p, job);
    case JOB_FORGET:
        return topics_forget_next(p, job->node);
    case JOB_LEAVE:
        return subscribers_end_next(p, job->leaver);
    case JOB_EVICT:
        return subscribers_evict_next(p, job->eviction);
    case JOB_ACKNOWLEDGE:
        links_acknowledge(p, job);
        return false;
    case JOB_WAIT:
        pubsub_await_others(p, job->waiter);
        return false;
    }
    unreachable("every type is handled");
}

/* Returns whether the job is done. */
static bool run(struct pubsub *p, struct job *job)
{
    while (may_work(p)) {
        if (!step(p, job)) {
            return true;
        }
    }
    return false;
}

void work_queue_work(struct pubsub *p)
{
    struct work_queue *b = &p->work_queue;
    while (!work_queue_is_empty(b) && run(p, job_of(b->jobs.next))) {
        job_destroy(b, job_of(b->jobs.next));
        b->done++;
    }
}

/* ---- adding ---------------------------------------------------------------------------------- */

static void enqueue(struct work_queue *b, struct job job)
{
    struct job *copy = mem_alloc(sizeof *copy);
    *copy = job;
    buf_init(&copy->records, BUF_UNBOUNDED);
    list_append(&b->jobs, &copy->link);
    b->bytes += sizeof *copy;
    b->added++;
}

void work_queue_add(struct pubsub *p, struct job job)
{
    if (!work_queue_is_empty(&p->work_queue) || !run(p, &job)) {
        enqueue(&p->work_queue, job);
    }
}

/* A job that has begun gets no more, so that whoever waits for it does not wait for ever more. */
static bool has_room(const struct job *job, uint32_t node)
{
    return job->type == JOB_RECORDS && job->node == node && job->taken == 0 &&
           job->records.size < JOB_BYTES;
}

void work_queue_add_record(struct pubsub *p, uint32_t node, const struct pubsub_record *r)
{
    struct work_queue *b = &p->work_queue;
    if (r->type == PUBSUB_MESSAGE && list_is_empty(&p->subscribers)) {
        return;
    }
    if (work_queue_is_empty(b) && may_work(p)) {
        b->steps += PUBSUB_VISIT_STEPS;
        apply(p, node, r);
        if (subscribers_are_owed(p)) {
            work_queue_add(p, (struct job){.type = JOB_RECORDS}); /* It has only the fan-out. */
        }
        return;
    }
    if (work_queue_is_empty(b) || !has_room(job_of(b->jobs.prev), node)) {
        enqueue(b, (struct job){.type = JOB_RECORDS, .node = node});
    }
    struct buf *records = &job_of(b->jobs.prev)->records;
    b->bytes -= records->size;
    pubsub_record_append(records, r);
    b->bytes += records->size;
}

uint64_t pubsub_ticket(const struct pubsub *p)
{
    return p->work_queue.added;
}

bool pubsub_has_reached(const struct pubsub *p, uint64_t ticket)
{
    return p->work_queue.done >= ticket;
}

void work_queue_deinit(struct pubsub *p)
{
    list_drain(link, &p->work_queue.jobs) {
        struct job *job = job_of(link);
        while (job->type == JOB_LEAVE && step(p, job)) {
        }
        mem_free(job->eviction);
        job_destroy(&p->work_queue, job);
    }
}
