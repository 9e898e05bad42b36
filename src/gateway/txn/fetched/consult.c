/*
 * This file lets a command of a large transaction have its routine carried out, as a search does.
 * The database is locked first, and the routine gets the locks, so that it reads the same moment as
 * the transaction does (INDEX-9). The answers are kept for a further run of the same attempt. All
 * writers wait meanwhile, so the searches of an attempt share one time limit.
 */
#include <inttypes.h>

#include "base/codec.h"
#include "base/env/shares.h"
#include "base/units.h"
#include "command/events.h"
#include "gateway/router/reply_kind.h"
#include "gateway/routine/routine.h"
#include "gateway/txn/fetched/large.h"

/* After so many routines in an attempt, the waits for them count as a script's own time. */
#define FREE_ROUTINES 16u
/* A transaction that waits for a routine looks at this interval whether it should give up. */
#define LOOK_MS 50u
/* Kept answers take at most this fraction of what a transaction may fetch. */
#define ANSWERS_PART 16u

struct consultation {
    struct routine_request request;
    struct txn *t;
};

/* ---- time ------------------------------------------------------------------------------------ */

/*
 * The limit is above that of one search, and below the time for which a writer waits. Scripts that
 * may run for longer may also search for longer.
 */
static uint64_t limit_us(const struct txn *t)
{
    const struct script_runner *r = &t->fetched.runner;
    uint64_t script_us = t->plan.has_script ? (uint64_t)r->time_limit_ms * MS_US : 0;
    uint64_t own_us = txn_timeout_ms(t->m) * MS_US / 10 * 9;
    return script_us > own_us ? script_us + r->granted_us : own_us;
}

/* A few searches may have waited for an election. Many would take too long at the next try, too. */
static bool has_time(struct txn *t)
{
    if (env_now_us(t->m->env) - t->large->searching_since_us <= limit_us(t)) {
        return true;
    }
    resp_write_errorf(&t->run->error,
                      "%s the searches of the transaction have taken more than %" PRIu64
                      " ms (see --request-timeout); nothing was executed",
                      t->large->routine_count > FREE_ROUTINES ? "ERR" : "TRYAGAIN",
                      limit_us(t) / MS_US);
    return txn_run_stop(t, RUN_ERROR);
}

static bool is_killed(const struct txn *t, const struct command_call *call)
{
    return call->is_in_script && scripts_is_killed(t->m->options.scripts, call->view);
}

/* The time of the whole command counts, because the gateway judges the changed keys in it. */
enum command_result txn_consult_run(struct txn *t, struct command_call *call)
{
    struct txn_large *l = t->large;
    /* A run that has guessed is repeated, and only a script can find further keys by a search. */
    if (t->fetched.view.has_missed && !call->is_in_script &&
        call->command->preparation == PREPARE_SEARCH) {
        return COMMAND_NOT_CACHED;
    }
    l->searching_since_us = env_now_us(t->m->env) - l->searched_us;
    enum command_result result = command_run_named(call);
    if (t->run->stop == RUN_GOES_ON) { /* Otherwise the node may have no clock any more. */
        l->searched_us = env_now_us(t->m->env) - l->searching_since_us;
    }
    return result;
}

/* ---- routines -------------------------------------------------------------------------------- */

static void on_done(struct routine_request *request)
{
    struct txn *t = container_of(request, struct consultation, request)->t;
    t->run->awaited--;
    if (txn_call_ends(t)) {
        txn_due_clear(&t->pause);
        txn_extend_deadline(t);
        txn_gateway_run(t);
    }
}

static void append_locks(struct txn *t, struct buf *out)
{
    for (uint32_t place = 0; place < t->plan.group_count; place++) {
        struct buf *encoded = txn_scratch(t->m);
        struct txn_look look = txn_large_look(t, place);
        txn_look_append(encoded, &look);
        buf_append_sized(out, buf_bytes(encoded));
    }
}

/* The timeout of the transaction would not tell its client why the attempts have failed. */
static bool is_last_attempt(const struct txn *t)
{
    return t->timeout.deadline.due_us < env_now_us(t->m->env) + txn_timeout_ms(t->m) * MS_US / 4;
}

/*
 * A command that is wrong or forbidden, or that exceeds a limit of its own on time or size, fails
 * alone, as a command does in Redis. An error that says that the cluster could not be asked, or
 * that an index is not ready, must not leave the transaction half done.
 */
static bool may_go_on(struct txn *t, struct bytes reply)
{
    enum reply_kind kind = reply_kind_of(reply);
    if (kind == REPLY_VALUE || kind == REPLY_INVALID || kind == REPLY_OTHER_ERROR) {
        return true;
    }
    if (kind == REPLY_UNKNOWN || (kind == REPLY_TRANSIENT && !is_last_attempt(t))) {
        reached("txn: a routine of a transaction gets no answer");
        return txn_run_stop(t, RUN_CONFLICT);
    }
    buf_append_bytes(&t->run->error, reply);
    return txn_run_stop(t, RUN_ERROR);
}

/* A routine that is given up runs to its end, which does no harm because it only reads. */
static bool await_routine(struct consultation *c, const struct command_call *call)
{
    struct txn *t = c->t;
    bool goes_on = true;
    t->reads_busy++;
    t->run->awaited++;
    while (goes_on && c->request.routine != NULL) {
        uint64_t granted_us = t->fetched.runner.granted_us;
        txn_pause(t, txn_gateway_run, LOOK_MS);
        goes_on = txn_run_wait(t);
        if (t->large->routine_count > FREE_ROUTINES) {
            t->fetched.runner.granted_us = granted_us;
        }
        goes_on = goes_on && (c->request.routine == NULL || (!is_killed(t, call) && has_time(t)));
    }
    if (c->request.routine != NULL) {
        routine_cancel(&c->request);
        t->reads_busy--;
        t->run->awaited--;
    }
    return goes_on;
}

/* Fills an empty buffer with the routine's reply. */
static bool ask(struct txn *t, const struct command_call *call, struct bytes brief, struct buf *out)
{
    struct buf locks = buf_empty(BUF_UNBOUNDED);
    append_locks(t, &locks);
    struct consultation c = {
        .request = {.resp = call->resp,
                    .pass = t->pass,
                    .database = call->database,
                    .rights = t->fetched.runner.rights,
                    .locks = buf_bytes(&locks),
                    .brief = brief,
                    .prepared = buf_empty(BUF_UNBOUNDED),
                    .done = on_done},
        .t = t,
    };
    struct routines *routines = t->m->options.routines;
    t->large->routine_count++;
    bool is_done =
        routine_prepare(routines, &c.request, call->command, call->args, call->arg_count);
    buf_deinit(&locks);
    bool goes_on =
        (is_done || await_routine(&c, call)) && may_go_on(t, buf_bytes(&c.request.prepared));
    buf_take(out, &c.request.prepared);
    buf_deinit(&c.request.prepared);
    return goes_on;
}

/* ---- answers --------------------------------------------------------------------------------- */

/* A question is all that the routine is told, except for what is the same in the whole attempt. */
static void append_question(struct buf *out, const struct command_call *call, struct bytes brief)
{
    buf_append_sized(out, bytes_of_text(call->command->name));
    buf_append(out, (uint8_t[]){call->resp, call->database}, 2);
    buf_append_sized(out, call->runner->rights);
    buf_append_sized(out, brief);
    for (size_t i = 0; i < call->arg_count; i++) {
        buf_append_sized(out, call->args[i]);
    }
}

/* An answer that has no room is asked for again. */
static bool keep(struct txn *t, struct bytes question, struct bytes answer)
{
    struct omap *answers = &t->large->answers;
    uint64_t room = MIN(LIMIT_LARGE_FETCHED_BYTES, memory_share(t->m->env, SHARE_FETCHED));
    if (omap_memory(answers) + question.size + answer.size > room / ANSWERS_PART) {
        return true;
    }
    struct blob *copy = view_copy_blob(&t->fetched.view.base, answer);
    if (copy != NULL) {
        omap_put(answers, question, copy);
    }
    return copy != NULL && txn_fetch_fits(t);
}

bool txn_consult(struct script_runner *runner,
                 const struct command_call *call,
                 struct bytes brief,
                 struct buf *out)
{
    struct txn *t = container_of(runner, struct txn, fetched.runner);
    if (txn_run_is_stopped(t) || !has_time(t)) {
        return false;
    }
    struct buf question = buf_empty(BUF_UNBOUNDED);
    struct buf answer = buf_empty(BUF_UNBOUNDED);
    struct omap_item kept;
    append_question(&question, call, brief);
    bool goes_on = omap_get(&t->large->answers, buf_bytes(&question), &kept)
                       ? view_append(call->view, out, blob_bytes(kept.value))
                       : ask(t, call, brief, &answer) &&
                             keep(t, buf_bytes(&question), buf_bytes(&answer)) &&
                             view_append(call->view, out, buf_bytes(&answer));
    buf_deinit(&question);
    buf_deinit(&answer);
    return goes_on;
}
