/*
 * Each script is a barrier, so a pipeline of them would take a round each. Instead, the scripts
 * that wait right behind one *join* it, and the leader runs them as one transaction. Their barriers
 * stay in the pipeline, so if it cannot, they simply take their own turns.
 */
#include "gateway/router/round.h"
#include "gateway/txn/internal.h"
#include "protocol/resp_reply.h"

uint32_t txn_script_group(const struct router_request *barrier, size_t *inout_bytes)
{
    const struct txn *t = txn_of_request(barrier);
    if (t == NULL || t->plan.way != TXN_WAY_SCRIPT || t->plan.command_count != 1 || t->is_strict ||
        t->plan.groups[0].watch_count > 0 || plan_is_outdated(&t->plan, t->m)) {
        return 0;
    }
    *inout_bytes += t->plan.flat.size;
    return t->plan.groups[0].group;
}

void txn_allow_joining(struct router_request *barrier, uint32_t count)
{
    container_of(barrier, struct txn, barrier)->joinable = count;
}

/* Lists the txns that have joined t, and counts them. They are gone if their client is. */
static uint32_t list_joined(const struct txn *t, struct txn *out_joined[ROUND_SCRIPTS_MAX])
{
    uint32_t count = 0;
    struct router_request *q = NULL;
    while (count < t->joined_count && (q = router_next_queued(t->barrier.pipeline, q)) != NULL) {
        ensure(q->done == t->barrier.done);
        out_joined[count++] = container_of(q, struct txn, barrier);
    }
    return count;
}

uint32_t txn_join(struct txn *t)
{
    t->joined_count = MIN(t->joinable, (ROUND_SCRIPTS_MAX >> t->splits) - 1);
    return t->joined_count;
}

void txn_append_joined(const struct txn *t, struct buf *body)
{
    struct txn *joined[ROUND_SCRIPTS_MAX];
    uint32_t count = list_joined(t, joined);
    ensure(count == t->joined_count); /* The script of a departed client is not sent. */
    for (uint32_t i = 0; i < count; i++) {
        reached("txn: a script joins the one before it");
        buf_append_bytes(body, buf_bytes(&joined[i]->plan.flat));
    }
}

void txn_split(struct txn *t)
{
    struct txn *joined[ROUND_SCRIPTS_MAX];
    reached("txn: joined scripts are split");
    while (ROUND_SCRIPTS_MAX >> t->splits > t->joined_count) {
        t->splits++;
    }
    for (uint32_t i = 0, count = list_joined(t, joined); i < count; i++) {
        joined[i]->splits = t->splits;
    }
    t->joined_count = 0;
    txn_begin(t);
}

/* Gives t the next reply. An error of the whole request stays for the others. */
static void give_reply(struct txn *t, enum txn_outcome outcome, struct bytes *replies)
{
    struct bytes reply = *replies;
    bool is_there = outcome != TXN_COMMITTED || resp_reply_take(replies, &reply);
    ensure(is_there); /* The answer has been checked. */
    buf_append_bytes(t->request->replies, reply);
}

/* All barriers are withdrawn first, because a finished request may drop the pipeline. */
void txn_finish_joined(struct txn *t, enum txn_outcome outcome, struct bytes replies)
{
    struct txn *joined[ROUND_SCRIPTS_MAX];
    uint32_t count = list_joined(t, joined);
    give_reply(t, outcome, &replies);
    for (uint32_t i = 0; i < count; i++) {
        router_dequeue(&joined[i]->barrier);
        give_reply(joined[i], outcome, &replies);
    }
    /* They finish in their order, which is then that of the messages that they have published. */
    txn_finish(t, outcome);
    for (uint32_t i = 0; i < count; i++) {
        txn_finish(joined[i], outcome);
    }
}
