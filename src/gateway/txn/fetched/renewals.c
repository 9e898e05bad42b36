/*
 * A transaction reserves its keys group by group, and may then fetch for many round trips. At a
 * distance that outlasts a reservation, so its gateway renews those that it has (HOLD-4). Longer
 * reservations would hold writers up for all their time after a gateway has died or given up.
 */
#include "base/mem.h"
#include "gateway/txn/internal.h"
#include "shard/txn/reservations.h"

#define PERIOD_MS (RESERVATION_MS / 2u)
/* The leader's longest round trip is at least half of this node's, so its reservation outlasts it.
 */
#define PERIOD_TRIPS (RESERVATION_TRIPS / 2u - 1u)
/* An attempt renews for at most so many round trips. Within one zone that is less than a period. */
#define RENEWED_TRIPS_MAX 64u
/* It also stops after this fraction of the request timeout, for the sake of the waiting writes. */
#define TIMEOUT_DIVISOR 2u

/* Nobody waits for a renewal, so it may outlive its transaction. */
struct renewal {
    struct list link; /* in manager.renewals */
    struct call call;
};

static void renewal_destroy(struct call *c)
{
    struct renewal *r = container_of(c, struct renewal, call);
    list_remove(&r->link);
    call_deinit(c);
    mem_free(r);
}

void txn_renewals_deinit(struct txn_manager *m)
{
    list_drain(link, &m->renewals) {
        renewal_destroy(&container_of(link, struct renewal, link)->call);
    }
}

static void renew(struct txn *t, const struct plan_group *share)
{
    struct renewal *r = mem_alloc_zero(sizeof *r);
    struct buf *keys = txn_scratch(t->m);
    struct call_request request = {
        .group = share->group,
        .groups_seen = t->plan.groups_seen,
        .id = COMMAND_ID_TXNRENEW,
        .pass = t->pass,
    };
    reached("txn: a gateway renews a reservation");
    list_append(&t->m->renewals, &r->link);
    call_init(&r->call, renewal_destroy);
    buf_append_bytes(keys, buf_bytes(&share->keys));
    buf_append_bytes(keys, buf_bytes(&share->watched));
    txn_call(t->m, &r->call, &request, keys);
}

static void on_due(struct txn_due *due);

static void await_period(struct txn *t)
{
    struct txn_manager *m = t->m;
    uint64_t period_ms = env_patience_ms(m->env, PERIOD_MS, PERIOD_TRIPS);
    uint64_t most_ms = env_patience_ms(m->env, 0, RENEWED_TRIPS_MAX);
    uint64_t held_ms = (env_now_us(m->env) - t->reserved_us) / MS_US;
    if (held_ms + period_ms <= MIN(most_ms, txn_contended_timeout_ms(m) / TIMEOUT_DIVISOR)) {
        txn_due_set(m, &t->renewal_due, on_due, period_ms);
    }
}

static void on_due(struct txn_due *due)
{
    struct txn *t = container_of(due, struct txn, renewal_due);
    bool is_reserving = t->phase == TXN_PHASE_RESERVING;
    if (t->fetched.reserved == 0 || !(is_reserving || t->phase == TXN_PHASE_READING)) {
        return;
    }
    /* The group that has not answered may be waiting for a reservation of this node to lapse. */
    uint32_t granted = MIN(t->fetched.reserved - (is_reserving ? 1 : 0), t->plan.group_count);
    /* A script that merely computes would take no less time in one zone. */
    for (uint32_t i = 0; i < granted && t->reads_busy > 0; i++) {
        renew(t, &t->plan.groups[i]);
    }
    await_period(t);
}

void txn_renewals_begin(struct txn *t)
{
    if (txn_has_level(t->m, LEVEL_LINKS)) {
        t->reserved_us = env_now_us(t->m->env);
        await_period(t);
    }
}
