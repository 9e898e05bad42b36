/*
 * This file lets a busy lock change hands with one commit instead of two (ZK-26). In ZooKeeper's
 * recipe, the last holder queues again while the next one still lists the queue. That create would
 * occupy the log just when the next delete arrives, for which everybody waits:
 *
 *     at once    | delete A | create A | delete B | create B | delete C |
 *     delayed    | delete A |  | create A, delete B |  | create B, delete C |
 *
 * A contender loses nothing by the delay, since others are ahead of it. But the leader can only
 * guess that these znodes are a lock, and that it is held briefly. So it checks whether each delay
 * has paid, and otherwise backs off. A delay for all writes would slow every lone client down.
 */
#include "base/omap.h"
#include "model/znode/path.h"
#include "model/znode/request.h"
#include "shard/znodes/parts.h"

#define DELAY_MS 2u
/* Each delay in vain doubles the contenders that pass before the next, up to so many times. */
#define BACKOFF_MAX 8u

static uint64_t lock_of(const struct znode_request *q)
{
    return omap_hash(znode_path_parent(q->path), 0);
}

/* A release that comes later than a commit takes would have found the log free anyway. */
static bool has_paid(struct shard *s)
{
    const struct proposal *p = shard_find_later_proposal(s, s->progress.index);
    return p != NULL && p->number == s->contenders->proposal &&
           p->since_us - s->contenders->since_us <= env_now_us(s->env) - p->since_us;
}

void contenders_note_release(struct shard *s, struct bytes request)
{
    struct contenders *c = s->contenders;
    struct znode_request q;
    /* Beside a backlog each release runs twice, and the log is busy anyway. */
    if (!replica_is_leader(s->replica) || s->runahead != NULL ||
        !znode_request_decode(request, &q) || q.opcode != ZK_DELETE) {
        return;
    }
    if (has_paid(s)) {
        c->backoff /= 2;
        c->passing = 0;
    }
    c->lock = lock_of(&q);
    c->is_released = true;
}

static bool is_contender(struct shard *s, const struct proposal *p)
{
    struct shard_command c;
    struct zk_order order;
    struct znode_request q;
    if (p->memory != NULL || p->others == 0 || p->has_locks) {
        return false;
    }
    shard_decode(s, bytes_from(buf_bytes(&p->bytes), ENTRY_HEADER_BYTES), &c);
    return c.command->id == COMMAND_ID_ZKWRITE &&
           zk_order_read(s->args.list[1], &order) == STATUS_OK && order.verb == ZK_VERB_WRITE &&
           znode_request_decode(order.body, &q) && q.mode == ZK_MODE_EPHEMERAL_SEQUENTIAL &&
           lock_of(&q) == s->contenders->lock;
}

static void begin_delay(struct shard *s, const struct proposal *p)
{
    struct contenders *c = s->contenders;
    if (c->passing > 0) {
        c->passing--;
        return;
    }
    reached("zookeeper: a contender is delayed");
    c->proposal = p->number;
    c->since_us = env_now_us(s->env);
    c->passing = (1u << c->backoff) - 1;
    c->backoff = MIN(c->backoff + 1, BACKOFF_MAX);
    shard_timer_start(s, &c->timer, NULL, DELAY_MS);
}

bool contenders_delay(struct shard *s, const struct proposal *p)
{
    struct contenders *c = s->contenders;
    bool is_alone = p->count == 1 && p->number == s->proposals.last;
    if (c->is_released && is_alone && p->number != c->proposal && is_contender(s, p)) {
        begin_delay(s, p);
    }
    c->is_released = false;
    return is_alone && p->number == c->proposal && shard_timer_runs(&c->timer);
}
