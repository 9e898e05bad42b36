/* This file lists the parts of a shard, and does all that concerns each of them. */
#include "shard/apply/parts.h"

#include "base/mem.h"
#include "shard/evict/parts.h"
#include "shard/history/parts.h"
#include "shard/locks/parts.h"
#include "shard/reads/parts.h"
#include "shard/runahead/parts.h"
#include "shard/script/parts.h"
#include "shard/task.h"
#include "shard/txn/parts.h"
#include "shard/upkeep/parts.h"
#include "shard/writes/parts.h"
#include "shard/znodes/parts.h"

/* Any function may be NULL. */
struct part {
    size_t pointer_at; /* in struct shard, if the part has private fields */
    size_t size;       /* of those, which start all zero */
    shard_fn *init;
    shard_fn *stop;
    shard_fn *refuse; /* Leadership has changed: it ends its requests, and starts anew. */
    bool (*is_idle)(const struct shard *s); /* No worker has a job of it. */
    shard_fn *destroy; /* It only frees memory: it answers no request, and the env may be gone. */
    void (*check)(const struct shard *s); /* asserts its invariants, and changes nothing */
};

#define PRIVATE(field) offsetof(struct shard, field), sizeof *((struct shard *)NULL)->field

/*
 * Each column runs from the top down. Paused commands are destroyed first, because they use other
 * parts as they unwind. Proposed writes end before the queued ones that they are ahead of (ORD-7).
 */
/* clang-format off */
static const struct part parts[] = {
    {PRIVATE(turn_share), .init = shard_turn_join, .stop = shard_turn_leave,
     .destroy = shard_turn_leave, .check = shard_turn_check},
    {.destroy = shard_apply_cancel},
    {PRIVATE(backlog), .destroy = runahead_discard, .check = runahead_check},
    {PRIVATE(readers), .destroy = shard_readers_deinit, .check = shard_readers_check},
    {PRIVATE(script_queue), .init = script_queue_init, .destroy = script_queue_deinit,
     .check = script_queue_check},
    {.stop = tasks_stop, .is_idle = tasks_are_idle, .destroy = tasks_deinit, .check = tasks_check},
    {.stop = runahead_cancel_task},
    {.refuse = shard_split_forget, .check = shard_split_check},
    {PRIVATE(leases), .init = shard_leases_init, .refuse = shard_leases_resign,
     .destroy = shard_leases_deinit, .check = shard_leases_check},
    {PRIVATE(expiry), .refuse = shard_watch_expiry, .check = shard_expiry_check},
    {.init = shard_proposals_init, .refuse = shard_proposals_lose,
     .destroy = shard_proposals_deinit, .check = shard_proposals_check},
    {PRIVATE(fetches), .init = shard_fetch_init, .is_idle = shard_fetch_is_idle,
     .destroy = shard_fetch_deinit, .check = shard_fetch_check},
    {PRIVATE(reads), .init = shard_reads_init, .refuse = shard_refuse_reads,
     .is_idle = shard_reads_are_idle, .destroy = shard_reads_deinit, .check = shard_reads_check},
    {PRIVATE(follow), .init = shard_follow_init, .refuse = shard_follow_refuse,
     .check = shard_follow_check},
    {PRIVATE(freshness), .refuse = shard_fresh_forget, .check = shard_fresh_check},
    {PRIVATE(available), .is_idle = shard_available_is_idle, .destroy = shard_available_deinit,
     .check = shard_available_check},
    {.refuse = script_queue_refuse}, /* Scripts let go of their keys before the lock queue looks. */
    {PRIVATE(quota), .refuse = quota_lift, .check = quota_check},
    {PRIVATE(lock_queue), .init = lock_queue_init, .refuse = lock_queue_inherit,
     .destroy = lock_queue_deinit, .check = lock_queue_check},
    {PRIVATE(drain), .destroy = drain_deinit, .check = drain_check},
    {PRIVATE(cut), .check = cut_hold_check}, /* The lock queue refuses for these three. */
    {PRIVATE(sequence_queue), .init = sequence_queue_init, .check = sequence_queue_check},
    {PRIVATE(admission), .init = admission_init, .check = admission_check},
    {PRIVATE(eviction), .refuse = shard_eviction_resign, .is_idle = sweep_is_idle,
     .destroy = sweep_deinit, .check = sweep_check},
    {PRIVATE(chores), .refuse = shard_watch_chores, .is_idle = shard_chores_are_idle,
     .destroy = shard_chores_deinit, .check = shard_chores_check},
    {PRIVATE(retention), .refuse = shard_history_watch, .check = shard_history_check},
    {PRIVATE(sweeper), .refuse = sweeper_forget, .check = sweeper_check},
    {PRIVATE(contenders), .init = NULL},
    {PRIVATE(votes), .init = shard_prepared_init, .destroy = shard_prepared_deinit,
     .check = shard_prepared_check},
    {.init = shard_apply_init, .destroy = shard_apply_deinit, .check = shard_apply_check},
    {PRIVATE(changes), .init = shard_changes_init, .destroy = shard_changes_deinit,
     .check = shard_changes_check},
    {.init = shard_update_home, .check = shard_state_check},
};
/* clang-format on */

/* Visits the parts that have something in this column. */
#define each_part(p, column)                                                                       \
    for (const struct part *p = parts; p < parts + COUNT_OF(parts); p++)                           \
        if (p->column)

struct shard *shard_create(struct env *env,
                           struct store *store,
                           struct stats *stats,
                           const struct shard_options *options)
{
    struct shard *s = mem_alloc_zero(sizeof *s);
    s->env = env;
    s->store = store;
    s->stats = stats;
    s->options = *options;
    list_init(&s->tasks);
    buf_init(&s->row_key, ROW_KEY_BYTES_MAX);
    buf_init(&s->scratch_reply, BUF_UNBOUNDED);
    group_state_init(&s->state, s);
    each_part(p, size) {
        void *fields = mem_alloc_zero(p->size);
        memcpy((char *)s + p->pointer_at, &fields, sizeof fields);
    }
    each_part(p, init) {
        p->init(s);
    }
    return s;
}

static void on_timer(struct env_timer *timer)
{
    struct shard_timer *t = container_of(timer, struct shard_timer, timer);
    if (t->cb != NULL) {
        t->cb(t->shard);
    }
}

void shard_timer_start(struct shard *s, struct shard_timer *t, shard_fn *cb, uint64_t delay_ms)
{
    if (t->shard == NULL) {
        *t = (struct shard_timer){.timer.cb = on_timer, .shard = s, .next = s->timers, .cb = cb};
        s->timers = t;
    }
    if (!s->is_stopped) {
        env_timer_start(s->env, &t->timer, delay_ms);
    }
}

void shard_stop(struct shard *s)
{
    s->is_stopped = true;
    for (struct shard_timer *t = s->timers; t != NULL; t = t->next) {
        env_timer_stop(s->env, &t->timer);
    }
    each_part(p, stop) {
        p->stop(s);
    }
}

void shard_refuse_all(struct shard *s)
{
    each_part(p, refuse) {
        p->refuse(s);
    }
}

void shard_ensure_unled(const struct shard *s)
{
    ensure(list_is_empty(&s->proposals.gathered));
    ensure(list_is_empty(&s->proposals.proposed));
    ensure(list_is_empty(&s->reads->queue) && s->reads->line_count == 0);
    ensure(list_is_empty(&s->lock_queue->writes) && list_is_empty(&s->lock_queue->reads));
}

bool shard_is_idle(const struct shard *s)
{
    bool is_idle = true;
    each_part(p, is_idle) {
        is_idle = is_idle && p->is_idle(s);
    }
    return is_idle;
}

void shard_check(const struct shard *s)
{
    if (s->is_stopped || s->env->is_halted) {
        return;
    }
    each_part(p, check) {
        p->check(s);
    }
}

void shard_destroy(struct shard *s)
{
    if (s == NULL) {
        return;
    }
    s->is_stopped = true;
    each_part(p, destroy) {
        p->destroy(s);
    }
    each_part(p, size) {
        void *fields = NULL;
        memcpy(&fields, (char *)s + p->pointer_at, sizeof fields);
        mem_free(fields);
    }
    group_state_deinit(&s->state);
    buf_deinit(&s->row_key);
    buf_deinit(&s->scratch_reply);
    mem_free(s->args.list);
    mem_free(s->body_args.list);
    mem_free(s);
}
