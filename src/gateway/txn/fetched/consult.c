/*
 * This file lets a command of a large transaction have its routine carried out, as a search does.
 * The database is locked first, and the routine gets the locks, so that it reads the same moment as
 * the transaction does (INDEX-9).
 */
#include "base/codec.h"
#include "gateway/router/reply_kind.h"
#include "gateway/routine/routine.h"
#include "gateway/txn/fetched/large.h"

struct consultation {
    struct routine_request request;
    struct txn *t;
};

static void on_done(struct routine_request *request)
{
    struct txn *t = container_of(request, struct consultation, request)->t;
    t->run->awaited--;
    if (txn_call_ends(t)) {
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

/*
 * A command that is wrong or forbidden fails alone. An error that says that the cluster could not
 * be asked must not leave the transaction half done.
 */
static bool may_go_on(struct txn *t, struct bytes reply)
{
    enum reply_kind kind = reply_kind_of(reply);
    if (kind == REPLY_VALUE || kind == REPLY_INVALID || kind == REPLY_OTHER_ERROR) {
        return true;
    }
    if (kind == REPLY_TRANSIENT || kind == REPLY_UNKNOWN) {
        reached("txn: a routine of a transaction gets no answer");
        return txn_run_stop(t, RUN_CONFLICT);
    }
    buf_append_bytes(&t->run->error, reply);
    return txn_run_stop(t, RUN_ERROR);
}

bool txn_consult(struct script_runner *runner,
                 const struct command_call *call,
                 struct bytes brief,
                 struct buf *out)
{
    struct txn *t = container_of(runner, struct txn, fetched.runner);
    if (txn_run_is_stopped(t)) {
        return false;
    }
    struct buf locks = buf_empty(BUF_UNBOUNDED);
    append_locks(t, &locks);
    struct consultation c = {
        .request = {.resp = call->resp,
                    .pass = t->pass,
                    .database = call->database,
                    .rights = runner->rights,
                    .locks = buf_bytes(&locks),
                    .brief = brief,
                    .prepared = buf_empty(BUF_UNBOUNDED),
                    .done = on_done},
        .t = t,
    };
    struct routines *routines = t->m->options.routines;
    if (!routine_prepare(routines, &c.request, call->command, call->args, call->arg_count)) {
        t->reads_busy++;
        t->run->awaited++;
    }
    buf_deinit(&locks);
    bool goes_on = txn_run_wait(t) && may_go_on(t, buf_bytes(&c.request.prepared));
    routine_cancel(&c.request); /* It is unfinished only if the node is being freed. */
    goes_on = goes_on && view_append(call->view, out, buf_bytes(&c.request.prepared));
    buf_deinit(&c.request.prepared);
    return goes_on;
}
