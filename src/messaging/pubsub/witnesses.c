/*
 * This file makes sure that a node with subscribers hears of every confirmed message, because some
 * voter that has acknowledged it is a witness (PUBSUB-7). The README has the proof.
 */
#include "messaging/pubsub/pubsub_internal.h"

/*
 * Returns whether each majority of the voters has this node, or a witness that has acknowledged the
 * position. Of two voters a majority has both.
 */
static bool meets_each_majority(const struct pubsub *p, uint64_t position)
{
    uint32_t count = pubsub_votes(p) ? 1 : 0;
    for (const struct link *l = p->links; l < p->links + p->link_count; l++) {
        count += l->is_voter && l->is_witness && l->acked >= position ? 1 : 0;
    }
    return count > p->voters / 2 || (p->voters == 2 && count == 1);
}

void witnesses_begin(struct pubsub *p)
{
    for (struct link *l = p->links; l < p->links + p->link_count; l++) {
        l->is_witness = l->linked != NULL;
        l->poll = 0;
    }
}

void witnesses_admit(struct pubsub *p)
{
    for (struct link *l = p->links; l < p->links + p->link_count; l++) {
        if (l->poll != 0 && meets_each_majority(p, l->poll)) {
            l->is_witness = true;
            l->poll = 0;
        }
    }
}

void witnesses_forget_polls(struct pubsub *p)
{
    for (struct link *l = p->links; l < p->links + p->link_count; l++) {
        l->poll = 0;
    }
}

bool witnesses_need_poll(const struct pubsub *p, const struct link *l)
{
    return l->linked != NULL && !l->is_witness && l->poll == 0 && pubsub_has_level(p) &&
           !list_is_empty(&p->subscribers);
}

void witnesses_check(struct pubsub *p)
{
    witnesses_admit(p);
    if (!meets_each_majority(p, 0)) {
        subscribers_disconnect_all(p);
    }
    for (uint32_t node = 1; node <= p->link_count; node++) {
        struct link *l = links_of(p, node);
        if (witnesses_need_poll(p, l)) {
            struct pubsub_record poll = tally_record(l->linked, node, true);
            poll.type = PUBSUB_POLL;
            links_tell(p, &poll);
            l->poll = p->position;
        }
    }
}
