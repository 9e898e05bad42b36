/* This file has the table's lifecycle, and runs the verbs that need no file of their own. */
#include "base/assert.h"
#include "base/codec.h"
#include "base/endian.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "model/data/row.h"
#include "model/lock/table_internal.h"

#define STUBS_BYTES_KEPT (4u * KIB)
/* A lease takes about this much with its lock and the maps. It is part of LEVEL_LOCK_MEMORY. */
#define LEASE_BYTES 512u

struct lock_table *lock_table_create(const struct lock_table_options *options)
{
    struct lock_table *t = mem_alloc_zero(sizeof *t);
    t->options = *options;
    struct omap *maps[] = {&t->leases, &t->locks, &t->sessions, &t->owners};
    for (size_t i = 0; i < COUNT_OF(maps); i++) {
        maps[i]->seed = options->hash_seed;
    }
    buf_init(&t->key, BUF_UNBOUNDED);
    buf_init(&t->row, BUF_UNBOUNDED);
    buf_init(&t->stubs, BUF_UNBOUNDED);
    return t;
}

void lock_table_connect(struct lock_table *t, const struct lock_table_options *options)
{
    t->options = *options;
}

void lock_table_destroy(struct lock_table *t)
{
    if (t == NULL) {
        return;
    }
    omap_each(item, &t->leases) {
        struct lease *l = omap_pointer_of(&item);
        if (l->kind == LEASE_SESSION) {
            lock_session_free(session_of_lease(l));
        } else if (l->kind == LEASE_ZOOKEEPER) {
            mem_free(zk_session_of_lease(l));
        } else {
            claim_free(claim_of_lease(l));
        }
    }
    omap_each(item, &t->locks) {
        lock_free(omap_pointer_of(&item));
    }
    struct omap *maps[] = {&t->leases, &t->locks, &t->sessions, &t->owners};
    for (size_t i = 0; i < COUNT_OF(maps); i++) {
        omap_deinit(maps[i]);
    }
    buf_deinit(&t->key);
    buf_deinit(&t->row);
    buf_deinit(&t->stubs);
    mem_free(t);
}

uint64_t lock_table_rows(const struct lock_table *t)
{
    return t->leases.count;
}

/* A name is in its struct, and in the key of a map. */
static uint64_t memory_of(uint64_t count, uint64_t bytes)
{
    return count * LEASE_BYTES + 2 * bytes;
}

uint64_t lock_table_memory(const struct lock_table *t)
{
    return memory_of(t->leases.count, t->bytes);
}

/* A table may be above the limit, and its holders must still be able to ask again. */
bool lock_table_has_memory(const struct lock_table *t,
                           uint64_t count,
                           uint64_t bytes,
                           uint64_t memory_max)
{
    uint64_t more = memory_of(count, bytes);
    return memory_max == 0 || more == 0 || lock_table_memory(t) + more <= memory_max;
}

struct bytes table_key(struct lock_table *t, struct bytes name)
{
    buf_clear(&t->key, SIZE_MAX);
    put_u64_be(encoder_append(&t->key, sizeof(uint64_t)).at, place_of_key(name));
    buf_append_bytes(&t->key, name);
    return buf_bytes(&t->key);
}

struct bytes request_name(const struct lock_request *r)
{
    struct bytes items = r->items;
    struct bytes name = {0};
    bool is_there = lock_name_take(&items, &name);
    ensure(is_there); /* lock_request_read has checked it. */
    return name;
}

struct lock_stub request_stub(const struct lock_request *r)
{
    struct bytes items = r->items;
    struct lock_stub stub = {0};
    bool is_there = lock_stub_take(&items, &stub);
    ensure(is_there); /* lock_request_read has checked it. */
    return stub;
}

bool table_has_room(const struct lock_table *t, uint64_t count, uint64_t bytes, struct buf *reply)
{
    if (!lock_table_has_memory(t, count, bytes, t->memory_max)) {
        resp_write_error(
            reply,
            "ERR there is no room for more holders, waiters and sessions " MEMORY_HINT);
        return false;
    }
    if (t->leases.count + count <= LIMIT_GROUP_LEASES &&
        t->bytes + bytes <= LIMIT_GROUP_LOCK_BYTES) {
        return true;
    }
    resp_write_errorf(reply,
                      "ERR a group has at most %u holders, waiters and sessions, with %u bytes of "
                      "names, owners and data",
                      LIMIT_GROUP_LEASES,
                      LIMIT_GROUP_LOCK_BYTES);
    return false;
}

void table_answer_stubs(struct lock_table *t, struct buf *reply)
{
    resp_write_bulk(reply, buf_bytes(&t->stubs));
    buf_clear(&t->stubs, STUBS_BYTES_KEPT);
}

/* Returns the waiter or holder that a gateway's stub names. */
static struct claim *claim_of_stub(const struct lock_table *t, const struct lock_stub *stub)
{
    const struct lease *l = lease_of_stub(t, stub);
    bool is_claim = l != NULL && (l->kind == LEASE_WAITER || l->kind == LEASE_HOLDER);
    return is_claim ? claim_of_lease(l) : NULL;
}

/* ---- verbs that are logged ------------------------------------------------------------------- */

static void release(struct lock_table *t,
                    const struct lock_request *r,
                    const struct lock_call *call)
{
    struct claim *c = claim_of_request(t, r);
    resp_write_integer(call->reply, c != NULL ? 1 : 0);
    if (c != NULL) {
        claim_end_and_settle(t, c, false, call->time_ms);
    }
}

/* The holders may still be at work, so they leave their delays. A second BREAK lifts those. */
static void break_lock(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call)
{
    struct lock *l = lock_find(t, request_name(r));
    int64_t count = 0;
    if (l != NULL) {
        struct list *claims = l->holder_count > 0 ? &l->holders : &l->delays;
        for (; !list_is_empty(claims); count++) {
            claim_end(t, claim_of(claims->prev), true);
        }
        lock_settle(t, l, call->time_ms);
    }
    resp_write_integer(call->reply, count);
}

/* Of a grant and a cancel, the one that is applied first wins (LOCK-14). */
static void cancel(struct lock_table *t, const struct lock_request *r, const struct lock_call *call)
{
    struct lock_stub stub = request_stub(r);
    struct claim *c = claim_of_stub(t, &stub);
    if (c != NULL && c->lease.kind == LEASE_HOLDER) {
        reached("lock: a grant has come before its cancel");
        claim_keep(t, c, 0, 0);
    } else {
        lock_stub_append(&t->stubs, &(struct lock_stub){0});
        if (c != NULL) {
            claim_end_and_settle(t, c, false, call->time_ms);
        }
    }
    table_answer_stubs(t, call->reply);
}

static void abandon(struct lock_table *t,
                    const struct lock_request *r,
                    const struct lock_call *call)
{
    struct bytes items = r->items;
    for (struct lock_stub stub; lock_stub_take(&items, &stub);) {
        struct claim *c = claim_of_stub(t, &stub);
        if (c != NULL) {
            claim_end_and_settle(t, c, false, call->time_ms);
        }
    }
    resp_write_simple(call->reply, "OK");
}

static void close_session(struct lock_table *t,
                          const struct lock_request *r,
                          const struct lock_call *call)
{
    struct lock_session *s = lock_session_of_request(t, r);
    if (s == NULL) {
        resp_write_error(call->reply, LOCK_NO_SESSION);
        return;
    }
    lease_clear(t, &s->lease);
    lock_session_answer(t, s, call->reply);
    lock_session_end(t, s, false, call->time_ms);
}

/* An END counts only in the term in which a leader has decided it (LOCK-2). */
static void end(struct lock_table *t, const struct lock_request *r, const struct lock_call *call)
{
    struct lock_stub stub = request_stub(r);
    struct lease *l = r->number == call->term ? lease_of_stub(t, &stub) : NULL;
    if (l == NULL || l->kind == LEASE_ZOOKEEPER) {
        reached("lock: an END is void");
    } else if (l->kind == LEASE_SESSION) {
        lock_session_end(t, session_of_lease(l), true, call->time_ms);
    } else {
        claim_end_and_settle(t, claim_of_lease(l), true, call->time_ms);
    }
    if (r->number == t->term) {
        lock_table_put_off(t, stub.number, t->clock_us);
    }
}

static void lengthen(struct lock_table *t,
                     const struct lock_request *r,
                     const struct lock_call *call)
{
    struct lease *l = lease_find(t, request_stub(r).number);
    (void)call;
    if (l != NULL && l->kind == LEASE_HOLDER && l->ttl_ms > 0 && l->ttl_ms < r->ttl_ms) {
        l->ttl_ms = r->ttl_ms;
        lease_store(t, l);
    }
}

typedef void (*verb_fn)(struct lock_table *t,
                        const struct lock_request *r,
                        const struct lock_call *call);

void lock_table_apply(struct lock_table *t,
                      const struct lock_request *r,
                      const struct lock_call *call)
{
    static const verb_fn verbs[LOCK_VERB_END] = {
        [LOCK_ACQUIRE] = acquire_apply,
        [LOCK_RELEASE] = release,
        [LOCK_BREAK] = break_lock,
        [LOCK_CANCEL] = cancel,
        [LOCK_ABANDON] = abandon,
        [LOCK_OPEN] = lock_session_open,
        [LOCK_JOIN] = lock_session_join,
        [LOCK_CLOSE] = close_session,
        [LOCK_END] = end,
        [LOCK_LENGTHEN] = lengthen,
    };
    ensure(verbs[r->verb] != NULL);
    t->clock_us = call->clock_us;
    t->memory_max = call->memory_max;
    verbs[r->verb](t, r, call);
    table_check(t);
}

/* ---- the names that a verb takes from holders ------------------------------------------------ */

static bool each_of_lease(const struct lease *l,
                          bool (*fn)(void *ctx, struct bytes name),
                          void *ctx)
{
    if (l == NULL || l->kind == LEASE_DELAY || l->kind == LEASE_ZOOKEEPER) {
        return true;
    }
    if (l->kind != LEASE_SESSION) {
        return fn(ctx, claim_of_lease(l)->lock->name);
    }
    list_each(link, &session_of_lease(l)->claims) {
        if (!fn(ctx, claim_of_session(link)->lock->name)) {
            return false;
        }
    }
    return true;
}

static bool is_downgrade(struct lock_table *t, const struct lock_request *r, struct bytes name)
{
    bool is_shared = r->verb == LOCK_ACQUIRE && (r->flags & LOCK_IS_SHARED) != 0;
    const struct claim *c = is_shared ? claim_find(t, lock_find(t, name), r->owner) : NULL;
    return c != NULL && !c->is_shared;
}

/* A waiter counts too, because an entry in flight may make it a holder. */
bool lock_table_each_name(struct lock_table *t,
                          const struct lock_request *r,
                          bool (*fn)(void *ctx, struct bytes name),
                          void *ctx)
{
    struct bytes items = r->items;
    bool goes_on = true;
    if (r->verb == LOCK_CLOSE) {
        const struct lock_session *s = lock_session_of_request(t, r);
        return s == NULL || each_of_lease(&s->lease, fn, ctx);
    }
    if (r->verb == LOCK_END || r->verb == LOCK_ABANDON) {
        for (struct lock_stub stub; goes_on && lock_stub_take(&items, &stub);) {
            goes_on = each_of_lease(lease_of_stub(t, &stub), fn, ctx);
        }
    } else if (lock_verb_has_names(r->verb)) {
        bool ends_holder = r->verb == LOCK_RELEASE || r->verb == LOCK_BREAK;
        for (struct bytes name; goes_on && lock_name_take(&items, &name);) {
            goes_on = !(ends_holder || is_downgrade(t, r, name)) || fn(ctx, name);
        }
    }
    return goes_on;
}

/* ---- verbs that the leader answers alone ----------------------------------------------------- */

static bool is_ending(struct claim *c)
{
    return c != NULL && (c->lease.is_ending || claim_term_lease(c)->is_ending);
}

static enum lock_reading extend(struct lock_table *t,
                                const struct lock_request *r,
                                struct buf *reply,
                                struct lock_stub *out_stub)
{
    struct claim *c = claim_of_request(t, r);
    if (c == NULL) {
        resp_write_integer(reply, 0);
        return LOCK_IS_ANSWERED;
    }
    if (is_ending(c)) {
        return LOCK_AWAITS_END;
    }
    struct lease *l = claim_term_lease(c);
    uint32_t ms = c->session == NULL && r->ttl_ms > 0 ? r->ttl_ms : l->ttl_ms;
    if (ms > l->ttl_ms) {
        *out_stub = (struct lock_stub){.number = l->number};
        return LOCK_NEEDS_LENGTH;
    }
    if (c->lease.is_provisional) {
        lease_clear(t, &c->lease);
    }
    lease_renew(t, l, ms);
    resp_write_integer(reply, lease_left_ms(t, l));
    return LOCK_IS_ANSWERED;
}

static enum lock_reading keep_alive(struct lock_table *t,
                                    const struct lock_request *r,
                                    struct buf *reply)
{
    struct lock_session *s = lock_session_of_request(t, r);
    if (s == NULL) {
        resp_write_error(reply, LOCK_NO_SESSION);
        return LOCK_IS_ANSWERED;
    }
    if (s->lease.is_ending) {
        return LOCK_AWAITS_END;
    }
    lease_renew(t, &s->lease, s->lease.ttl_ms);
    lock_session_answer(t, s, reply);
    return LOCK_IS_ANSWERED;
}

/* A gateway's look is no sign of life from its client, so it renews no session (LOCK-7). */
static uint32_t promise_ms(struct lock_table *t, struct claim *c)
{
    if (c->session == NULL) {
        return c->lease.ttl_ms;
    }
    uint32_t left_ms = lease_left_ms(t, &c->session->lease);
    left_ms = left_ms > 0 ? left_ms : 1;
    lease_renew(t, &c->session->lease, left_ms);
    return left_ms;
}

static enum lock_reading look(struct lock_table *t, const struct lock_request *r, struct buf *reply)
{
    struct lock_stub stub;
    for (struct bytes items = r->items; lock_stub_take(&items, &stub);) {
        if (is_ending(claim_of_stub(t, &stub))) {
            return LOCK_AWAITS_END;
        }
    }
    for (struct bytes items = r->items; lock_stub_take(&items, &stub);) {
        struct claim *c = claim_of_stub(t, &stub);
        if (c == NULL) {
            lock_stub_append(&t->stubs, &(struct lock_stub){0});
        } else {
            bool picks_up = (r->flags & LOCK_PICKS_UP) != 0 && c->lease.kind == LEASE_HOLDER;
            claim_keep(t, c, picks_up ? promise_ms(t, c) : 0, 0);
        }
    }
    table_answer_stubs(t, reply);
    return LOCK_IS_ANSWERED;
}

enum lock_reading lock_table_read(struct lock_table *t,
                                  const struct lock_request *r,
                                  const struct lock_call *call,
                                  struct lock_stub *out_stub)
{
    ensure(t->term != 0);
    t->clock_us = call->clock_us;
    switch ((int)r->verb) {
    case LOCK_EXTEND:
        return extend(t, r, call->reply, out_stub);
    case LOCK_KEEPALIVE:
        return keep_alive(t, r, call->reply);
    case LOCK_LOOK:
        return look(t, r, call->reply);
    case LOCK_TIMES:
        leases_take_times(t, r);
        resp_write_simple(call->reply, "OK");
        break;
    case LOCK_RENEW:
        zk_sessions_renew(t, r, call);
        break;
    case LOCK_INFO:
        lock_show(t, r, call);
        break;
    case LOCK_SESSION_INFO:
        lock_show_session(t, r, call);
        break;
    default:
        lock_show_list(t, r, call);
    }
    return LOCK_IS_ANSWERED;
}
