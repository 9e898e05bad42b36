/*
 * The leader guesses which waiters a request will grant, so that they can come for their grants
 * while its entry commits (LOCK-20). A wrong guess costs a LOOK, and a missed one a round trip.
 */
#include "model/lock/table_internal.h"

struct expecting {
    struct lock_table *table;
    uint64_t proposal;
    void (*fn)(void *ctx, uint64_t number);
    void *ctx;
};

static bool expect_name(void *ctx, struct bytes name)
{
    const struct expecting *e = ctx;
    const struct lock *l = lock_find(e->table, name);
    if (l == NULL || l->holder_count > l->permits || l->delay_count > 0) {
        return true;
    }
    list_each(link, &l->waiters) {
        struct claim *c = claim_of(link);
        if (link != l->waiters.next && !(c->is_shared && claim_of(link->prev)->is_shared)) {
            break;
        }
        c->lease.expected = e->proposal;
        e->fn(e->ctx, c->lease.number);
    }
    return true;
}

void lock_table_expect(struct lock_table *t,
                       const struct lock_request *r,
                       uint64_t proposal,
                       void (*fn)(void *ctx, uint64_t number),
                       void *ctx)
{
    if (t->term != 0 &&
        (r->verb == LOCK_CLOSE || (r->verb == LOCK_RELEASE && claim_of_request(t, r) != NULL))) {
        (void)lock_table_each_name(t, r, expect_name, &(struct expecting){t, proposal, fn, ctx});
    }
}

uint64_t lock_table_expected(const struct lock_table *t, uint64_t number)
{
    const struct lease *l = lease_find(t, number);
    return l != NULL && l->kind == LEASE_WAITER ? l->expected : 0;
}
