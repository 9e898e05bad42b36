/*
 * This file answers forwarded writes from the local replica, if that has applied them before their
 * leader could (EARLY-5). The leader's replies still come, and nobody waits for them.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

void router_applied_early(struct router *r, uint32_t group)
{
    struct route *route = &r->routes[group];
    const struct shard *shard = route->where->shard;
    struct request_id id = {.node = r->options.node, .start_number = r->options.start_number};
    uint64_t newest = shard_newest_executed(shard, id.node, id.start_number);
    router_enter(r);
    list_each_safe(link, &route->open) {
        struct router_subrequest *t = container_of(link, struct router_subrequest, open_link);
        struct router_batch *b = t->batch;
        struct bytes reply;
        if (t->sequence > newest) {
            break;
        }
        id.sequence = t->sequence;
        if (b->state == BATCH_STATE_REMOTE &&
            shard_early_reply(shard, t->request->command, &id, &reply)) {
            reached("router: a write is answered before its leader knows");
            ensure(t->is_sent && t->reply.size == 0);
            r->stats->requests_answered_early++;
            buf_append_bytes(&t->reply, reply);
            router_note_answer(b, r->options.node);
            b->is_answered_early = true;
            router_subrequest_answered(t);
            b->is_answered_early = false;
            router_batch_settle(r, b);
        }
    }
    router_leave(r);
}
