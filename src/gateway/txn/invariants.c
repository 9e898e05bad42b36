/* The simulator checks these invariants after each turn. */
#include "base/assert.h"
#include "gateway/txn/fetched/waits.h"
#include "gateway/txn/vote/window.h"

/* A txn that has begun always waits for something, and one that is answered only for its calls. */
static void phase_check(const struct txn *t)
{
    if (t->phase == TXN_PHASE_ANSWERED) {
        ensure(t->reads_busy > 0 && t->attempt == NULL && !t->pause.deadline.is_set);
        return;
    }
    bool votes = t->phase == TXN_PHASE_VOTING || t->phase == TXN_PHASE_APPLYING;
    ensure(votes ? t->attempt != NULL : t->attempt == NULL || t->large != NULL);
    ensure(votes || t->reads_busy > 0 || t->pause.deadline.is_set || window_is_awaited(t) ||
           !list_is_empty(&t->fetched.waiter.link));
    ensure(t->timeout.deadline.is_set || t->plan.way == TXN_WAY_ONE);
}

static void fetched_check(const struct txn *t)
{
    bool may_run = t->phase == TXN_PHASE_READING || t->phase == TXN_PHASE_ANSWERED;
    ensure(t->fetched.fiber != NULL ? may_run : !t->fetched.is_in_commands);
    ensure(t->run == NULL || t->run->awaited <= t->reads_busy);
    ensure(t->large == NULL || (t->plan.is_large && t->plan.group_count == t->plan.groups_seen));
}

static void attempt_check(const struct txn_attempt *a)
{
    ensure(a->txn == NULL || a->txn->attempt == a);
    for (const struct txn_part *p = a->parts; p < a->parts + a->part_count; p++) {
        ensure(p == a->parts || p[-1].group < p->group); /* TXN-16 */
        ensure(a->decision != TXN_COMMITS || p->state == TXN_STATE_YES ||
               p->state == TXN_STATE_COMMITTED); /* TXN-7 */
        ensure(p->phase != PART_COMMIT || a->decision == TXN_COMMITS);
        ensure(p->phase != PART_ABORT || a->decision == TXN_ABORTS);
        ensure(a->hold_ms > 0 || a->m->groups[p->group].told < a->id.sequence); /* TXN-9 */
    }
}

void txn_check(const struct txn_manager *m)
{
    uint64_t pages = 0;
    size_t attempts = 0;
    list_each(link, &m->txns) {
        const struct txn *t = container_of(link, struct txn, link);
        pages += t->fetched.pages;
        if (t->is_barrier_up) {
            phase_check(t);
            fetched_check(t);
        }
    }
    list_each(link, &m->attempts) {
        attempt_check(container_of(link, struct txn_attempt, link));
        attempts++;
    }
    ensure(pages == m->fetched_pages && attempts == m->attempt_count);
    window_check(m);
    absence_check(m);
}
