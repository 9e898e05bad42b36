/*
 * This file lets the first attempt of a read over groups, or of a read-only script, take its values
 * from the nearest replicas (STALE-3). Each of those is at another point of its log. So the attempt
 * is that of TXN-14, as if it had begun at a recent moment that all of them have passed: keys that
 * have not changed since then show that moment. Otherwise the usual, strict validation follows.
 */
#include "gateway/txn/internal.h"

/* A function needs a round trip for its library anyway (SCRIPT-7). */
bool txn_may_be_stale(const struct txn *t)
{
    return t->request != NULL && t->request->staleness_ms != 0 && t->plan.is_reading &&
           !t->plan.has_function;
}

void txn_stale_begin(struct txn *t)
{
    struct txn_stale *s = &t->stale;
    if (t->phase != TXN_PHASE_QUEUED) {
        /* The leader runs a script without the conflicts that it has just met here. */
        if (s->is_taken_back && t->reads_busy == 0 && !t->plan.is_large) {
            txn_replan(t);
        }
        *s = (struct txn_stale){0};
        return;
    }
    s->is_on = true;
    s->group_count = t->plan.group_count;
    s->reads = router_stale_moment(t->m->router, &t->barrier);
    s->is_of_moment = s->reads.moment_us != 0;
    if (!s->is_of_moment && t->plan.group_count > 1) {
        s->reads.floor_us = env_now_us(t->m->env); /* That is when its baselines are taken. */
    }
    if (t->plan.way == TXN_WAY_SCRIPT) {
        plan_take_back(&t->plan, t->m);
        s->is_taken_back = true;
    }
}

void txn_stale_ask(struct txn *t, struct call_request *request)
{
    if (t->plan.is_large) {
        t->stale.is_on = false;
    } else if (request->id == COMMAND_ID_EXECREAD || request->id == COMMAND_ID_ROWS) {
        request->staleness = &t->stale.reads;
        request->has_baseline = true;
        t->stale.read_count++;
    }
}

void txn_stale_answered(struct txn *t, const struct call *c)
{
    if (c->route.staleness_ms == 0) {
        return;
    }
    t->stale.is_of_moment &= c->route.is_unchanged;
    if (call_floor_us(c) > t->stale.reads.floor_us) {
        router_raise_floor(t->m->env, t->barrier.pipeline);
    }
}

void txn_stale_judge(struct txn *t)
{
    const struct txn_stale *s = &t->stale;
    /* Present baselines fit the floor only in the first round of reads. */
    bool is_of_present = t->is_snapshot && s->read_count == s->group_count;
    t->is_snapshot = s->is_of_moment || s->read_count == 1 || is_of_present;
    if (s->is_of_moment && s->read_count > 1) {
        reached("txn: stale reads show one moment");
    }
}
