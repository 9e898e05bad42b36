/*
 * This file applies ACQUIRE. It takes the names in their order while they are free. At the first
 * that is not, it joins the queue and stops, or takes nothing if it may not wait (LOCK-16).
 */
#include "base/protocol/resp_writer.h"
#include "model/lock/table_internal.h"

struct acquiring {
    struct lock_table *table;
    const struct lock_request *request;
    const struct lock_call *call;
    struct lock_session *session;
    bool is_shared;
    /* The first pass finds these. */
    uint32_t name_count; /* up to the first name that is not free, inclusive */
    uint32_t new_count;
    uint64_t new_bytes;
    bool is_blocked;
};

/* ---- checking -------------------------------------------------------------------------------- */

static bool check_name(struct acquiring *a, const struct lock *l, const struct claim *c)
{
    struct buf *reply = a->call->reply;
    if (l != NULL && l->permits != a->request->count) {
        resp_write_errorf(reply, "ERR the lock is in use with PERMITS %u", (unsigned)l->permits);
        return false;
    }
    if (c != NULL && c->lease.kind == LEASE_HOLDER && c->is_shared && !a->is_shared) {
        resp_write_error(
            reply,
            "ERR the owner holds the lock SHARED and cannot make it exclusive, because "
            "two readers would wait for each other; release it first");
        return false;
    }
    if (c == NULL && l != NULL &&
        l->holder_count + l->waiter_count + l->delay_count >= LIMIT_LOCK_CLAIMS) {
        resp_write_errorf(reply,
                          "ERR a lock has at most %u holders and waiters",
                          LIMIT_LOCK_CLAIMS);
        return false;
    }
    return true;
}

static void count_growth(struct acquiring *a, struct bytes name, const struct claim *c)
{
    uint64_t wanted = name.size + a->request->owner.size + a->request->data.size;
    uint64_t present = c != NULL ? claim_bytes(c) : 0;
    a->new_count += c == NULL ? 1 : 0;
    a->new_bytes += wanted > present ? wanted - present : 0;
}

/* Changes nothing, so that a refusal leaves none of the names taken. Returns false after one. */
static bool check(struct acquiring *a)
{
    struct bytes names = a->request->items;
    for (struct bytes name; !a->is_blocked && lock_name_take(&names, &name); a->name_count++) {
        const struct lock *l = lock_find(a->table, name);
        const struct claim *c = claim_find(a->table, l, a->request->owner);
        if (!check_name(a, l, c)) {
            return false;
        }
        a->is_blocked = c != NULL ? c->lease.kind == LEASE_WAITER : !lock_is_open(l, a->is_shared);
        count_growth(a, name, c);
    }
    if (a->is_blocked && (a->request->flags & LOCK_MAY_WAIT) == 0) {
        resp_write_null(a->call->reply, 2);
        return false;
    }
    if (a->session != NULL && a->session->claim_count + a->new_count > LIMIT_SESSION_CLAIMS) {
        resp_write_errorf(a->call->reply,
                          "ERR a session holds or awaits at most %u locks in one group",
                          LIMIT_SESSION_CLAIMS);
        return false;
    }
    return table_has_room(a->table, a->new_count, a->new_bytes, a->call->reply);
}

/* ---- claiming -------------------------------------------------------------------------------- */

static struct claim *add_waiter(const struct acquiring *a, struct lock *l, struct bytes name)
{
    struct lock_table *t = a->table;
    struct claim waiter = {
        .lease = {.kind = LEASE_WAITER, .number = table_next_number(t), .is_provisional = true},
        .lock = l != NULL ? l : lock_create(t, name, a->request->count),
        .session = a->session,
        .since_ms = a->call->time_ms,
        .owner = a->request->owner,
    };
    return claim_create(t, &waiter);
}

/* Returns true if those who watch the lock would see a difference. */
static bool take_options(const struct acquiring *a, struct claim *c)
{
    const struct lock_request *r = a->request;
    bool has_data = (r->flags & LOCK_HAS_DATA) != 0 &&
                    (c->data == NULL || !bytes_equal(blob_bytes(c->data), r->data));
    bool has_changed = has_data || c->is_shared != a->is_shared;
    if (has_data) {
        claim_set_data(a->table, c, r->data);
    }
    /* A new leader must not give less than what may have been promised (LOCK-5). */
    if (a->session == NULL && (r->ttl_ms > c->lease.ttl_ms || c->lease.kind == LEASE_WAITER)) {
        c->lease.ttl_ms = r->ttl_ms;
    }
    c->delay_ms = r->delay_ms > 0 ? r->delay_ms : c->delay_ms;
    c->is_shared = a->is_shared;
    c->client = (struct lock_client){a->call->node, a->call->start_number, r->client};
    c->lease.version = table_next_number(a->table);
    return has_changed;
}

static void claim_name(const struct acquiring *a, struct bytes name)
{
    struct lock_table *t = a->table;
    struct lock *l = lock_find(t, name);
    struct claim *c = claim_find(t, l, a->request->owner);
    bool was_held = c != NULL && c->lease.kind == LEASE_HOLDER;
    bool is_granted = c == NULL && lock_is_open(l, a->is_shared);
    bool is_final = !a->is_blocked && (a->request->flags & LOCK_IS_PART) == 0;
    c = c != NULL ? c : add_waiter(a, l, name);
    bool has_changed = take_options(a, c);
    if (is_granted) {
        claim_grant(t, c, a->call->time_ms);
    }
    lease_store(t, &c->lease);
    if (is_granted || (was_held && has_changed)) {
        claim_tell(t, c, is_granted ? LOCK_EVENT_GRANTED : LOCK_EVENT_CHANGED);
    }
    lock_settle(t, c->lock, a->call->time_ms); /* The claim may have become a reader. */
    uint32_t ttl_ms = a->session != NULL ? a->session->lease.ttl_ms : a->request->ttl_ms;
    claim_keep(t, c, is_final ? ttl_ms : 0, was_held ? LOCK_STUB_WAS_HELD : 0);
}

/* The new version voids an END that the leader has decided before this renewal (LOCK-3). */
static void renew_session(struct lock_table *t, struct lease *l)
{
    l->version = table_next_number(t);
    lease_renew(t, l, l->ttl_ms);
    lease_store(t, l);
}

void acquire_apply(struct lock_table *t, const struct lock_request *r, const struct lock_call *call)
{
    struct acquiring a = {
        .table = t,
        .request = r,
        .call = call,
        .is_shared = (r->flags & LOCK_IS_SHARED) != 0,
    };
    if (lock_session_ttl(r->owner) > 0) {
        a.session = lock_session_admit(t, r, call->reply);
        if (a.session == NULL) {
            return;
        }
    }
    if (!check(&a)) {
        return;
    }
    if (a.session != NULL) {
        renew_session(t, &a.session->lease);
    }
    struct bytes names = r->items;
    for (struct bytes name; a.name_count > 0 && lock_name_take(&names, &name); a.name_count--) {
        claim_name(&a, name);
    }
    table_answer_stubs(t, call->reply);
}
