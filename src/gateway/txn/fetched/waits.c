/* This file lets the fiber of a transaction ask groups, and wait for their answers. */
#include "gateway/txn/fetched/waits.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"

void txn_run_begin(struct txn *t)
{
    if (t->run == NULL) {
        struct txn_run *r = mem_alloc_zero(sizeof *r + t->plan.groups_seen * sizeof(void *));
        r->batch_keys = txn_piece_keys(t->m);
        r->patience_min = t->plan.has_script ? TXN_PATIENCE_MIN : 0;
        /* A bulk write would take long to run on a guess. */
        r->patience = t->plan.is_bulk ? TXN_PATIENCE_MIN : r->patience_min;
        buf_init(&r->error, BUF_UNBOUNDED);
        omap_init(&r->page_runs);
        omap_init(&r->versions);
        predictor_init(&r->predictor);
        t->run = r;
        t->fetched.view.source = &txn_fetch_source;
    }
    t->run->stop = RUN_GOES_ON;
    /* Whoever has changed a key since the last attempt may have stored a later time in it. */
    t->fetched.runner.told = (struct told_time){0};
}

void txn_run_destroy(struct txn *t)
{
    struct txn_run *r = t->run;
    if (r == NULL) {
        return;
    }
    for (uint32_t i = 0; i < t->plan.groups_seen; i++) {
        if (r->groups[i] != NULL) {
            call_deinit(&r->groups[i]->call);
            buf_deinit(&r->groups[i]->keys);
            mem_free(r->groups[i]);
        }
    }
    buf_deinit(&r->error);
    omap_deinit(&r->page_runs);
    omap_deinit(&r->versions);
    predictor_deinit(&r->predictor);
    t->m->large_bytes -= r->charged;
    mem_free(r);
    t->run = NULL;
}

/* ---- stopping -------------------------------------------------------------------------------- */

bool txn_run_stop(struct txn *t, enum run_stop why)
{
    if (t->run->stop == RUN_GOES_ON) {
        t->run->stop = why;
    }
    return false;
}

bool txn_run_refuse(struct txn *t, const char *what, uint64_t limit)
{
    if (t->run->stop == RUN_GOES_ON) {
        resp_write_errorf(&t->run->error,
                          "ERR the transaction is too large: it may have at most %" PRIu64
                          " %s; nothing was executed",
                          limit,
                          what);
    }
    return txn_run_stop(t, RUN_ERROR);
}

bool txn_run_pause(struct txn *t)
{
    bool goes_on = fiber_pause(t->fetched.fiber);
    if (!goes_on && t->run != NULL) {
        t->run->stop = RUN_GIVEN_UP;
    }
    return goes_on;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void judge_answer(struct txn *t, const struct call *c)
{
    struct txn_run *r = t->run;
    struct txn_answer answer;
    if (call_is_refused(c) && c->outcome != REPLY_MOVED && r->stop == RUN_GOES_ON) {
        buf_append_bytes(&r->error, buf_bytes(&c->reply));
        r->stop = RUN_ERROR;
        r->is_error_of_group = !call_is_undelivered(c);
    } else if (!txn_answer_of(c, &answer) ||
               (answer.state != TXN_STATE_YES && answer.state != TXN_STATE_COMMITTED)) {
        reached("txn: a large transaction meets a conflict");
        (void)txn_run_stop(t, RUN_CONFLICT);
    }
}

static void on_answer(struct call *c)
{
    struct txn *t = c->owner;
    t->run->awaited--;
    if (!txn_call_ends(t)) {
        return;
    }
    judge_answer(t, c);
    if (t->stale.is_on) {
        txn_stale_answered(t, c);
    }
    if (t->run->stop == RUN_GOES_ON) {
        txn_extend_deadline(t);
    }
    if (t->run->awaited == 0) {
        txn_gateway_run(t);
    }
}

struct run_group *txn_run_group(struct txn *t, uint32_t place)
{
    ensure(place < t->plan.groups_seen);
    if (t->run->groups[place] == NULL) {
        struct run_group *g = mem_alloc_zero(sizeof *g);
        call_init(&g->call, on_answer);
        g->call.owner = t;
        buf_init(&g->keys, BUF_UNBOUNDED);
        t->run->groups[place] = g;
    }
    return t->run->groups[place];
}

struct call *txn_run_ask(struct txn *t, uint32_t place)
{
    ensure(t->run->stop == RUN_GOES_ON);
    t->reads_busy++;
    t->run->awaited++;
    t->is_snapshot = false;
    return &txn_run_group(t, place)->call;
}

/* A script is not charged for the time in which it waits for the groups. */
bool txn_run_wait(struct txn *t)
{
    struct txn_run *r = t->run;
    if (r->awaited == 0 || r->stop == RUN_GIVEN_UP) {
        return r->stop == RUN_GOES_ON;
    }
    uint64_t since_us = env_now_us(t->m->env);
    if (txn_run_pause(t)) {
        t->fetched.runner.granted_us += env_now_us(t->m->env) - since_us;
    }
    return r->stop == RUN_GOES_ON;
}
