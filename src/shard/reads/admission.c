/*
 * A read at a leader waits here while all readers are taken, or while workers copy large replies.
 * Its gateway would send it again at once, and so keep the loop busy until there is room (MEM-3).
 * All groups of a node share the queue, because they share the memory for readers.
 */
#include "base/mem.h"
#include "shard/reads/parts.h"

/* After this time a read returns to its gateway, which knows whether anybody still wants it. */
#define WAIT_MS_MAX 500u

struct read_waiter {
    struct list link; /* in read_admission.waiters */
    struct shard *shard;
    struct shard_request *request;
    uint64_t until_us;
    uint64_t delivered_bytes; /* read_admission.delivered_bytes when it began to wait */
    bool needs_reader;
};

static struct read_waiter *waiter_of(struct list *link)
{
    return container_of(link, struct read_waiter, link);
}

/* Large replies may lie unread, and only the gateway knows if there is room for more. */
static bool must_return(const struct read_admission *a, const struct read_waiter *w)
{
    struct env *env = w->shard->env;
    uint64_t bytes_max = MIN(SHARD_COPY_BYTES, memory_share(env, SHARE_REPLIES));
    return !w->needs_reader || a->delivered_bytes - w->delivered_bytes > bytes_max ||
           env_now_us(env) >= w->until_us;
}

static void watch_time(struct read_admission *a)
{
    if (!list_is_empty(&a->waiters) && !a->timer.deadline.is_set) {
        env_timer_start(waiter_of(a->waiters.next)->shard->env, &a->timer, WAIT_MS_MAX);
    }
}

/* A read that is resumed may add waiters, which go behind all that stay. */
static void admit(struct env_timer *timer)
{
    struct read_admission *a = container_of(timer, struct read_admission, timer);
    struct list unseen;
    struct list staying;
    a->is_due = false;
    list_init(&staying);
    list_take_all(&unseen, &a->waiters);
    list_drain(link, &unseen) {
        struct shard *s = waiter_of(link)->shard;
        struct shard_request *r = waiter_of(link)->request;
        list_append(&staying, link);
        r->read.is_turned_away = must_return(a, waiter_of(link));
        if (!s->env->is_halted && (r->read.is_turned_away || shard_has_free_reader(s, r))) {
            shard_forget_waiter(r);
            shard_resume_read(s, r);
        }
    }
    list_move_all(&staying, &a->waiters);
    list_move_all(&a->waiters, &staying);
    watch_time(a);
}

void shard_await_admission(struct shard *s, struct shard_request *r, bool needs_reader)
{
    struct read_admission *a = &s->turn->admission;
    reached("shard: a read waits for a reader or a copy to end");
    r->read.waiter = mem_alloc(sizeof *r->read.waiter);
    *r->read.waiter = (struct read_waiter){
        .shard = s,
        .request = r,
        .until_us = env_now_us(s->env) + WAIT_MS_MAX * MS_US,
        .delivered_bytes = a->delivered_bytes,
        .needs_reader = needs_reader,
    };
    list_append(&a->waiters, &r->read.waiter->link);
    a->timer.cb = admit;
    watch_time(a);
}

void shard_admit_soon(struct shard *s)
{
    struct read_admission *a = &s->turn->admission;
    if (!list_is_empty(&a->waiters)) {
        a->is_due = true;
        env_timer_start(s->env, &a->timer, 0);
    }
}

void shard_forget_waiter(struct shard_request *r)
{
    struct read_waiter *w = r->read.waiter;
    if (w != NULL) {
        struct read_admission *a = &w->shard->turn->admission;
        list_remove(&w->link);
        if (list_is_empty(&a->waiters)) {
            a->is_due = false;
            env_timer_stop(w->shard->env, &a->timer);
        }
        mem_free(w);
        r->read.waiter = NULL;
    }
}

void shard_admission_deinit(struct shard *s)
{
    list_each_safe(link, &s->turn->admission.waiters) {
        if (waiter_of(link)->shard == s) {
            list_remove(link);
            mem_free(waiter_of(link));
        }
    }
}
