/*
 * A session has a lease at its root, and one in each other group where it has asked for a lock.
 * Such a lease is made first, and may have claims only once the root lists its number. A keepalive
 * therefore reaches every lease with claims, and notices if one was lost and made anew (LOCK-1).
 */
#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "model/lock/recovery.h"
#include "model/lock/table_internal.h"

struct lock_session *lock_session_find(struct lock_table *t, struct bytes id)
{
    return omap_get_pointer(&t->sessions, table_key(t, id));
}

struct lock_session *lock_session_of_request(struct lock_table *t, const struct lock_request *r)
{
    struct lock_session *s = lock_session_find(t, r->owner);
    bool is_any = r->verb == LOCK_CLOSE && r->number == LOCK_ANY_PART;
    return s != NULL && (s->is_root || is_any || s->lease.number == r->number) ? s : NULL;
}

static uint64_t session_bytes(const struct lock_session *s)
{
    return s->id.size + s->name.size + s->parts.size;
}

struct lock_session *lock_session_create(struct lock_table *t, const struct lock_session *from)
{
    struct lock_session *s = mem_alloc(sizeof *s + from->id.size + from->name.size);
    *s = *from;
    s->id = bytes_copy(s + 1, from->id);
    s->name = bytes_copy((uint8_t *)(s + 1) + s->id.size, from->name);
    list_init(&s->claims);
    buf_init(&s->parts, (size_t)LIMIT_GROUPS * LOCK_STUB_BYTES);
    lease_add(t, &s->lease);
    omap_put_pointer(&t->sessions, table_key(t, s->id), s);
    t->bytes += session_bytes(s);
    return s;
}

void lock_session_free(struct lock_session *s)
{
    buf_deinit(&s->parts);
    mem_free(s);
}

void lock_session_end(struct lock_table *t, struct lock_session *s, bool is_lost, uint64_t time_ms)
{
    while (!list_is_empty(&s->claims)) {
        claim_end_and_settle(t, claim_of_session(s->claims.next), is_lost, time_ms);
    }
    ensure(s->claim_count == 0 && t->bytes >= session_bytes(s));
    t->bytes -= session_bytes(s);
    omap_remove(&t->sessions, table_key(t, s->id));
    lease_remove(t, &s->lease);
    lock_session_free(s);
}

/* A session's holders trust its last keepalive, so each of their locks stays closed for so long. */
void lock_table_recover(struct lock_table *t, uint64_t time_ms, uint64_t clock_us)
{
    struct omap_item item;
    t->clock_us = clock_us;
    for (const struct omap_node *at = NULL; omap_next(&t->locks, &at, &item);) {
        const struct lock *l = omap_pointer_of(&item);
        while (l->waiter_count > 0) {
            claim_end(t, claim_of(l->waiters.next), true);
        }
    }
    for (const struct omap_node *at = NULL; omap_next(&t->sessions, &at, &item); at = NULL) {
        struct lock_session *s = omap_pointer_of(&item);
        list_each(link, &s->claims) {
            struct claim *c = claim_of_session(link);
            c->delay_ms = MIN(c->delay_ms + s->lease.ttl_ms, LIMIT_LEASE_MS);
        }
        lock_session_end(t, s, true, time_ms);
    }
    table_check(t);
}

uint64_t lock_table_longest_ms(const struct lock_table *t)
{
    uint64_t longest_ms = 0;
    omap_each(item, &t->leases) {
        const struct lease *l = omap_pointer_of(&item);
        if (l->kind == LEASE_HOLDER) {
            struct claim *c = claim_of_lease(l);
            longest_ms = MAX(longest_ms, (uint64_t)claim_term_lease(c)->ttl_ms + c->delay_ms);
        } else if (l->kind == LEASE_DELAY || l->kind == LEASE_ZOOKEEPER) {
            longest_ms = MAX(longest_ms, l->ttl_ms);
        }
    }
    return longest_ms;
}

void lock_table_end_named(struct lock_table *t, uint64_t time_ms, uint64_t clock_us)
{
    struct omap_item item;
    lock_table_recover(t, time_ms, clock_us);
    for (const struct omap_node *at = NULL; omap_next(&t->locks, &at, &item); at = NULL) {
        const struct lock *l = omap_pointer_of(&item);
        const struct list *claims = l->holder_count > 0 ? &l->holders : &l->delays;
        claim_end_and_settle(t, claim_of(claims->next), true, time_ms);
    }
    table_check(t);
}

void lock_session_answer(struct lock_table *t, struct lock_session *s, struct buf *reply)
{
    struct lock_stub own = {.number = s->lease.number, .left_ms = lease_left_ms(t, &s->lease)};
    lock_stub_append(&t->stubs, &own);
    buf_append_bytes(&t->stubs, buf_bytes(&s->parts));
    table_answer_stubs(t, reply);
}

/* Returns NULL after an error. */
static struct lock_session *begin(struct lock_table *t,
                                  struct bytes id,
                                  const struct bytes *root_name,
                                  struct buf *reply)
{
    struct lock_session first = {
        .lease = {.kind = LEASE_SESSION, .ttl_ms = lock_session_ttl(id)},
        .is_root = root_name != NULL,
        .is_joined = root_name != NULL,
        .id = id,
        .name = root_name != NULL ? *root_name : (struct bytes){0},
    };
    if (!table_has_room(t, 1, session_bytes(&first), reply)) {
        return NULL;
    }
    first.lease.number = table_next_number(t);
    first.lease.version = first.lease.number;
    struct lock_session *s = lock_session_create(t, &first);
    lease_renew(t, &s->lease, s->lease.ttl_ms);
    lease_store(t, &s->lease);
    return s;
}

void lock_session_open(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call)
{
    if (lock_session_find(t, r->owner) != NULL) {
        resp_write_error(call->reply, "TRYAGAIN the id of the new session is in use");
    } else if (begin(t, r->owner, &r->data, call->reply) != NULL) {
        resp_write_bulk(call->reply, r->owner);
    }
}

struct lock_session *lock_session_admit(struct lock_table *t,
                                        const struct lock_request *r,
                                        struct buf *reply)
{
    struct lock_session *s = lock_session_find(t, r->owner);
    if (s == NULL && (r->flags & LOCK_IS_ROOT) != 0) {
        resp_write_error(reply, LOCK_NO_SESSION);
        return NULL;
    }
    s = s != NULL ? s : begin(t, r->owner, NULL, reply);
    if (s == NULL || s->is_joined) {
        return s;
    }
    if (s->lease.number != r->number) {
        reached("lock: a session has yet to join a group");
        resp_write_integer(reply, (int64_t)s->lease.number);
        return NULL;
    }
    s->is_joined = true;
    lease_store(t, &s->lease);
    return s;
}

/* Returns the number that the root has for a group, or 0. */
static uint64_t part_in(const struct lock_session *s, uint16_t group)
{
    struct bytes parts = buf_bytes(&s->parts);
    for (struct lock_stub part; lock_stub_take(&parts, &part);) {
        if (part.group == group) {
            return part.number;
        }
    }
    return 0;
}

void lock_session_join(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call)
{
    struct lock_session *s = lock_session_find(t, r->owner);
    struct lock_stub part = request_stub(r);
    uint64_t known = s != NULL ? part_in(s, part.group) : 0;
    if (s == NULL || !s->is_root || (known != 0 && known != part.number) ||
        (known == 0 && buf_room(&s->parts) == 0)) {
        resp_write_error(call->reply, LOCK_NO_SESSION);
        return;
    }
    if (known == 0) {
        if (!table_has_room(t, 0, LOCK_STUB_BYTES, call->reply)) {
            return;
        }
        lock_stub_append(&s->parts, &part);
        t->bytes += LOCK_STUB_BYTES;
        lease_store(t, &s->lease);
    }
    resp_write_simple(call->reply, "OK");
}
