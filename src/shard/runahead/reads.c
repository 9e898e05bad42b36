/*
 * This file answers a leader's reads of locks and znodes from the runahead's state. The reads of
 * one run must not see two lanes, or a later one could show an older state (AHEAD-4). So a run goes
 * where its first read belongs, and a read of the other kind returns to its gateway as FULL.
 */
#include "shard/runahead/parts.h"

/* Beyond so many bytes of replies in a turn, each run gets only one more. */
#define RUN_REPLY_BYTES (512u * KIB)

bool runahead_take_read(struct shard *s, struct shard_request *r, bool begins_run)
{
    struct list *reads = &s->runahead->reads;
    bool follows = r->order_token != 0 && !list_is_empty(reads) &&
                   request_of(reads->prev)->order_token == r->order_token;
    if (!follows && !(begins_run && r->read.coordinates)) {
        return false;
    }
    shard_forget_fetch(r);
    r->read.since_us = env_now_us(s->env);
    list_append(reads, &r->link);
    return true;
}

void runahead_refuse_reads(struct shard *s)
{
    if (s->runahead == NULL) {
        return;
    }
    if (s->runahead->reading != NULL) {
        runahead_cancel_task(s);
    }
    shard_refuse_each(&s->runahead->reads);
}

/* The read index may have fallen since the read arrived (EARLY-4). */
static bool is_behind(const struct shard *s, const struct shard_request *r)
{
    return MIN(r->read.index, replica_read_index(s->replica)) > shard_coordinated_index(s);
}

uint64_t runahead_lock_wait_us(const struct shard *s)
{
    uint64_t since_us = s->runahead != NULL ? s->runahead->locks_wait_us : 0;
    return since_us != 0 ? env_now_us(s->env) - since_us : 0;
}

/* These two return false if the read has to wait. */
static bool read_locks(struct runahead *a, struct shard_request *r, const struct shard_command *c)
{
    struct shard *s = a->shard;
    if (r->read.proposal > shard_coordinated_proposal(s) && !shard_is_out_of_space(s)) {
        return false;
    }
    if (is_behind(s, r) && !shard_locks_may_pass(s, r)) {
        a->locks_wait_us = a->locks_wait_us != 0 ? a->locks_wait_us : r->read.since_us;
        return false;
    }
    a->work += WORK_PAGE + WORK_ITEM * r->bytes.size;
    return shard_read_locks(s, r, c, is_behind(s, r));
}

static bool read_tree(struct runahead *a, struct shard_request *r)
{
    if (a->at.task == NULL && !is_behind(a->shard, r)) {
        a->reading = r;
        runahead_start_task(a, r->bytes, r->memory);
    }
    if (a->reading != r || !runahead_step_task(a)) {
        return false;
    }
    buf_take(r->reply, &a->at.task->reply);
    runahead_cancel_task(a->shard);
    return true;
}

/* Renewals have a turn's work of their own, so that no flood of other reads holds them up. */
static void run_all(struct runahead *a, enum command_id id)
{
    struct shard *s = a->shard;
    uint64_t waiting_token = 0;
    uint64_t full_token = 0;
    uint64_t reply_bytes = 0;
    a->work = 0;
    list_each_safe(link, &a->reads) {
        struct shard_request *r = request_of(link);
        struct shard_command c;
        if (r->read.round > replica_confirmed(s->replica) ||
            (r->order_token != 0 && r->order_token == waiting_token)) {
            waiting_token = r->order_token;
            continue;
        }
        if (!r->read.coordinates || (r->order_token != 0 && r->order_token == full_token)) {
            full_token = r->order_token;
            list_remove(link);
            r->done(r, SHARD_FULL);
            continue;
        }
        if (runahead_is_spent(a)) {
            return;
        }
        shard_decode(s, r->bytes, &c);
        if (c.command->id != id ||
            !(id == COMMAND_ID_LOCKREAD ? read_locks(a, r, &c) : read_tree(a, r))) {
            waiting_token = r->order_token;
            continue;
        }
        reached("runahead: a read is answered");
        /* Only the gateway knows whether its client takes all these replies. */
        reply_bytes += r->reply->size;
        full_token = reply_bytes > RUN_REPLY_BYTES ? r->order_token : 0;
        list_remove(link);
        shard_count_load(s, r, false, 1);
        r->done(r, SHARD_DONE);
    }
}

void runahead_run_reads(struct runahead *a)
{
    a->locks_wait_us = 0;
    run_all(a, COMMAND_ID_LOCKREAD);
    run_all(a, COMMAND_ID_ZKREAD);
}
