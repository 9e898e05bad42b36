/*
 * Each script is a barrier, so a pipeline of them would take a round each. Instead, the scripts
 * that wait right behind one *join* it, and the leader runs them as one transaction. Their barriers
 * stay in the stream, so if it cannot, they simply take their own turns.
 */
#include "gateway/txn/internal.h"
#include "protocol/resp_reply.h"

/* These bound a request with joined scripts, which must run without a pause. */
#define JOINED_MAX 32u
#define JOINED_BYTES_MAX LIMIT_ENTRY_BYTES

static struct txn *joined_of(struct list *link)
{
    return container_of(link, struct txn, join_link);
}

static bool is_lone_script(const struct txn *t)
{
    return t->plan.way == TXN_WAY_SCRIPT && t->plan.command_count == 1 && !t->is_strict &&
           t->plan.groups[0].watch_count == 0 && !plan_is_outdated(&t->plan, t->m);
}

uint32_t txn_join(struct txn *t)
{
    uint32_t count = 1;
    uint32_t count_max = is_lone_script(t) ? JOINED_MAX >> t->splits : 1;
    const struct router_request *last = &t->barrier;
    struct router_request *next = NULL;
    size_t bytes = t->plan.flat.size;
    while (count < count_max && (next = router_next_queued(last->stream, last)) != NULL &&
           next->done == t->barrier.done) {
        struct txn *other = container_of(next, struct txn, barrier);
        if (!is_lone_script(other) || other->plan.groups[0].group != t->plan.groups[0].group ||
            bytes + other->plan.flat.size > JOINED_BYTES_MAX) {
            break;
        }
        reached("txn: a script joins the one before it");
        bytes += other->plan.flat.size;
        list_append(&t->joined, &other->join_link);
        last = next;
        count++;
    }
    t->joined_count = count - 1;
    return count - 1;
}

void txn_append_joined(const struct txn *t, struct buf *body)
{
    list_each(link, &t->joined) {
        buf_append_bytes(body, buf_bytes(&joined_of(link)->plan.flat));
    }
}

void txn_split(struct txn *t)
{
    reached("txn: joined scripts are split");
    while (JOINED_MAX >> t->splits > t->joined_count) {
        t->splits++;
    }
    list_drain(link, &t->joined) {
        joined_of(link)->splits = t->splits;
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

/* All barriers are withdrawn first, because a finished request may drop the stream. */
void txn_finish_joined(struct txn *t, enum txn_outcome outcome, struct bytes replies)
{
    give_reply(t, outcome, &replies);
    list_each(link, &t->joined) {
        router_withdraw_barrier(&joined_of(link)->barrier);
        give_reply(joined_of(link), outcome, &replies);
    }
    /* They finish in their order, which is then that of the messages that they have published. */
    struct list later;
    list_take_all(&later, &t->joined);
    txn_finish(t, outcome);
    struct list *link = NULL;
    while ((link = list_take_first(&later)) != NULL) {
        txn_finish(joined_of(link), outcome);
    }
}
