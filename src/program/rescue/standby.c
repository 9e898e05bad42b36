/*
 * A group that has heard of a delta's decision has all its records. One that has not may lack some,
 * so it cannot go forward. But no group changes a row before all have heard (STANDBY-3), so the
 * others can then stay back with it, unless its copy is older than theirs.
 */
#include "program/rescue/standby.h"

/* A demotion that can be undone has left the cluster's own data as it was. */
static const struct loading_order *standby_order_of(const struct node_copy *copy)
{
    const struct loading_state *load = copy != NULL ? &shard_rescue_state(copy->shard)->load : NULL;
    return load != NULL && loading_is_standby(load) && !loading_can_be_undone(&load->order)
               ? &load->order
               : NULL;
}

static bool is_right_before(const struct loading_delta *delta, uint64_t attempt)
{
    return (delta->attempt == attempt && delta->decided < attempt) ||
           (delta->attempt + 1 == attempt && delta->stage == DELTA_IDLE);
}

const struct loading_delta *rescue_standby_moment(const struct choice *c,
                                                  const struct node_copy *copy)
{
    const struct loading_order *own = standby_order_of(copy);
    if (own == NULL) {
        return NULL;
    }
    bool may_stay = own->delta.stage == DELTA_DRAINING || own->delta.stage == DELTA_HOLDING;
    for (struct slot_range slots = {0}; may_stay && choice_next(c, &slots);) {
        const struct loading_order *other = standby_order_of(c->of_slot[slots.first]);
        if (other != NULL && other->number == own->number &&
            is_right_before(&other->delta, own->delta.attempt)) {
            return &other->delta;
        }
    }
    return &own->delta;
}

enum status rescue_standby_settle(const struct choice *c,
                                  const struct node_copy *copy,
                                  struct error *error)
{
    const struct loading_order *own = standby_order_of(copy);
    bool goes_on = own != NULL && copy->group != 0 && rescue_standby_moment(c, copy) == &own->delta;
    return goes_on ? shard_rescue_finish_delta(copy->shard, error) : STATUS_OK;
}
