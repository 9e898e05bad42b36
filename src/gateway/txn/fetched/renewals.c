/*
 * A transaction reserves its keys group by group, and may then fetch for many round trips. At a
 * distance that outlasts a reservation, so its gateway renews those that it has (HOLD-4). Longer
 * reservations would hold writers up for all their time after a gateway has died.
 * An attempt that ends without a vote on its reserved keys releases them (HOLD-5).
 */
#include "base/codec.h"
#include "base/mem.h"
#include "gateway/txn/internal.h"
#include "shard/txn/reservations.h"

/* This does not grow with the distance, as the leader's links may be far shorter than ours. */
#define PERIOD_MS (RESERVATION_MS / 2u)
/* An attempt renews for at most so many round trips. Within one zone that is less than a period. */
#define RENEWED_TRIPS_MAX 64u
/* It also stops after this fraction of the request timeout, for the sake of the waiting writes. */
#define TIMEOUT_DIVISOR 2u
/* A waiter that keeps failing despite its reservations must get to see its own timeout. */
#define EXTENDED_ATTEMPTS_MAX 2u

/* Nobody waits for a renewal or a release, so it may outlive its transaction. */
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

/* Sends the command for each of the attempt's reservations. */
static void send_all(struct txn *t, enum command_id id)
{
    for (struct decoder d = decoder_of(buf_bytes(&t->reservations)); d.rest.size > 0;) {
        struct renewal *r = mem_alloc_zero(sizeof *r);
        struct buf *keys = txn_scratch(t->m);
        struct call_request request = {
            .group = decode_u32(&d),
            .groups_seen = t->plan.groups_seen,
            .id = id,
            .pass = t->pass,
        };
        list_append(&t->m->renewals, &r->link);
        call_init(&r->call, renewal_destroy);
        buf_append_bytes(keys, decode_sized(&d));
        txn_call(t->m, &r->call, &request, keys);
    }
}

void txn_release_reservations(struct txn *t)
{
    if (t->reservations.size == 0) {
        return;
    }
    if (txn_has_level(t->m, LEVEL_UNRESERVE)) {
        reached("txn: a gateway releases reservations");
        send_all(t, COMMAND_ID_TXNUNRESERVE);
    }
    buf_clear(&t->reservations, 0);
}

static void on_due(struct txn_due *due);

static void await_period(struct txn *t)
{
    struct txn_manager *m = t->m;
    uint64_t most_ms = env_patience_ms(m->env, 0, RENEWED_TRIPS_MAX);
    uint64_t held_ms = (env_now_us(m->env) - t->reserved_us) / MS_US;
    if (held_ms + PERIOD_MS <= MIN(most_ms, txn_contended_timeout_ms(m) / TIMEOUT_DIVISOR)) {
        txn_due_set(m, &t->renewal_due, on_due, PERIOD_MS);
    }
}

static void on_due(struct txn_due *due)
{
    struct txn *t = container_of(due, struct txn, renewal_due);
    bool is_reserving = t->phase == TXN_PHASE_RESERVING;
    if (t->fetched.reserved == 0 || !(is_reserving || t->phase == TXN_PHASE_READING)) {
        return;
    }
    /* A script that merely computes would take no less time in one zone. */
    if (t->reads_busy > 0) {
        reached("txn: a gateway renews a reservation");
        send_all(t, COMMAND_ID_TXNRENEW);
    }
    await_period(t);
}

static void note_reservation(struct txn *t, const struct plan_group *share)
{
    buf_append_u32(&t->reservations, share->group);
    buf_append_u32(&t->reservations, (uint32_t)(share->keys.size + share->watched.size));
    buf_append_bytes(&t->reservations, buf_bytes(&share->keys));
    buf_append_bytes(&t->reservations, buf_bytes(&share->watched));
}

void txn_release_late_reservation(struct txn *t, const struct plan_group *share)
{
    note_reservation(t, share);
    txn_release_reservations(t);
}

void txn_reservation_granted(struct txn *t, const struct plan_group *share)
{
    note_reservation(t, share);
    /* A waiter would only line up again after a timeout, and so would its rivals, for ever. */
    if (t->plan.has_blocking && t->fetched.reserved == t->plan.group_count &&
        t->attempts <= EXTENDED_ATTEMPTS_MAX) {
        txn_extend_deadline(t);
    }
    if (t->fetched.reserved == 1 && txn_has_level(t->m, LEVEL_LINKS)) {
        t->reserved_us = env_now_us(t->m->env);
        await_period(t);
    }
}
