/*
 * This file asserts those invariants of table_internal.h that hold whatever rows lock_table_load
 * has accepted, so that a damaged disk cannot abort a node here. Each takes constant time.
 */
#include "base/assert.h"
#include "model/lock/table_internal.h"

void lock_check(const struct lock *l)
{
    ensure(l->permits > 0);
    ensure((l->holder_count == 0) == list_is_empty(&l->holders));
    ensure((l->waiter_count == 0) == list_is_empty(&l->waiters));
    ensure((l->delay_count == 0) == list_is_empty(&l->delays));
    ensure(l->near == NULL || l->near->lock == l);
}

static void check_session(const struct lock_session *s)
{
    ensure(s->lease.ttl_ms > 0 && s->parts.size % LOCK_STUB_BYTES == 0);
    ensure((s->claim_count == 0) == list_is_empty(&s->claims));
}

void lease_check(const struct lease *l)
{
    ensure(l->ttl_ms <= LIMIT_LEASE_MS && !(l->is_ending && l->filed.is_set));
    if (l->kind == LEASE_ZOOKEEPER) {
        ensure(l->ttl_ms > 0 && l->danger_us == 0);
        return;
    }
    if (l->kind == LEASE_SESSION) {
        check_session(session_of_lease(l));
        return;
    }
    const struct claim *c = claim_of_lease(l);
    ensure(l->danger_us == 0 || l->kind == LEASE_HOLDER);
    ensure((c->token == 0) == (l->kind == LEASE_WAITER));
    ensure((c->session != NULL) == (l->ttl_ms == 0));
    ensure((c->session == NULL) == list_is_empty(&c->session_link));
    lock_check(c->lock);
    if (c->session != NULL) {
        ensure(l->kind != LEASE_DELAY && bytes_equal(c->owner, c->session->id));
        check_session(c->session);
    }
}

void table_check(const struct lock_table *t)
{
    ensure(t->stubs.size == 0);
    ensure(t->term != 0 || t->due.count == 0);
    ensure(t->locks.count + t->sessions.count > 0 || (t->bytes == 0 && t->owners.count == 0));
}
