/*
 * The leader keeps an EXECUTE here until that of its predecessor is gathered, so that a whole chain
 * can share one entry. No result depends on that: one that is applied too early has no effect, and
 * its sender repeats it (SEQ-3).
 */
#include "shard/txn/parts.h"

/* Further ones are refused. The first of a chain never waits, so that cannot stop the chain. */
#define SEQUENCE_QUEUE_MAX 4096u

void sequence_queue_init(struct shard *s)
{
    list_init(&s->sequence_queue->waiting);
}

/* Also decodes the command into s->args. */
static struct txn_order order_of(struct shard *s,
                                 const struct shard_request *r,
                                 struct shard_command *out)
{
    struct txn_order order;
    shard_decode(s, r->bytes, out);
    enum status status = txn_order_read(s->args.list[1], &order);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    return order;
}

/* Returns false if the request has to wait. */
static bool try_gather(struct shard *s, struct shard_request *r)
{
    struct shard_command c;
    struct txn_order order = order_of(s, r, &c);
    struct txn_id predecessor = txn_id_get(order.detail.data);
    if (s->lock_queue->is_inheriting ||
        (!txn_id_equal(&predecessor, &s->sequence_queue->gathered) &&
         sequenced_work(s, &predecessor).size > 0)) {
        return false;
    }
    s->sequence_queue->gathered = order.id;
    shard_gather_write(s, r, &c);
    return true;
}

void sequence_queue_submit(struct shard *s, struct shard_request *r)
{
    struct sequence_queue *q = s->sequence_queue;
    if (try_gather(s, r)) {
        sequence_queue_release(s);
    } else if (q->count >= SEQUENCE_QUEUE_MAX) {
        r->done(r, SHARD_REFUSED);
    } else {
        reached("sequence: an EXECUTE waits for its predecessor");
        s->stats->holds[HOLD_KEY_LOCKS]++;
        list_append(&q->waiting, &r->link);
        q->count++;
    }
}

void sequence_queue_release(struct shard *s)
{
    struct sequence_queue *q = s->sequence_queue;
    for (uint32_t before = 0; before != q->count;) {
        struct list waiting;
        before = q->count;
        list_take_all(&waiting, &q->waiting);
        list_drain(link, &waiting) {
            if (try_gather(s, request_of(link))) {
                q->count--;
            } else {
                list_append(&q->waiting, link);
            }
        }
    }
}

bool shard_txn_is_awaited(struct shard *s, const struct txn_id *id)
{
    bool is_awaited = false;
    list_each(link, &s->sequence_queue->waiting) {
        struct shard_command c;
        struct txn_order order = order_of(s, request_of(link), &c);
        struct txn_id predecessor = txn_id_get(order.detail.data);
        if (txn_id_equal(&order.id, id)) {
            return false;
        }
        is_awaited = is_awaited || txn_id_equal(&predecessor, id);
    }
    return is_awaited;
}

void sequence_queue_refuse(struct shard *s)
{
    s->sequence_queue->gathered = (struct txn_id){0};
    s->sequence_queue->count = 0;
    shard_fail_writes(&s->sequence_queue->waiting, SHARD_REFUSED);
}

void sequence_queue_check(const struct shard *s)
{
    ensure((s->sequence_queue->count == 0) == list_is_empty(&s->sequence_queue->waiting));
}
