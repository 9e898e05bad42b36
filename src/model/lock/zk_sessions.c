#include "model/lock/zk_sessions.h"

#include "base/assert.h"
#include "base/mem.h"
#include "model/lock/table_internal.h"

static struct zk_session *find(const struct lock_table *t, uint64_t id)
{
    struct lease *l = lease_find(t, id);
    return l != NULL && l->kind == LEASE_ZOOKEEPER ? zk_session_of_lease(l) : NULL;
}

bool zk_lease_find(const struct lock_table *t, uint64_t id, struct zk_lease *out)
{
    const struct zk_session *s = find(t, id);
    if (s == NULL) {
        return false;
    }
    *out = (struct zk_lease){
        .id = id,
        .version = s->lease.version,
        .writes = s->writes,
        .standing = s->standing,
        .ttl_ms = s->lease.ttl_ms,
    };
    memcpy(out->secret, s->secret, sizeof s->secret);
    return true;
}

bool zk_lease_first(const struct lock_table *t, uint64_t *out_id)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    if (!omap_next(&t->leases, &at, &item)) {
        return false;
    }
    const struct lease *l = omap_pointer_of(&item);
    *out_id = l->number;
    return l->kind == LEASE_ZOOKEEPER;
}

void zk_lease_each(const struct lock_table *t,
                   void (*fn)(void *ctx, uint64_t id, uint32_t ttl_ms),
                   void *ctx)
{
    omap_each(item, &t->leases) {
        const struct lease *l = omap_pointer_of(&item);
        if (l->kind == LEASE_ZOOKEEPER && l->version != 0) {
            fn(ctx, l->number, l->ttl_ms);
        }
    }
}

bool zk_lease_has_room(const struct lock_table *t)
{
    return t->zk_sessions < LIMIT_ZOOKEEPER_SESSIONS && t->leases.count < LIMIT_GROUP_LEASES;
}

struct zk_session *zk_session_create(struct lock_table *t, uint64_t id, const uint8_t *secret)
{
    struct zk_session *s = mem_alloc_zero(sizeof *s);
    ensure(lease_find(t, id) == NULL);
    s->lease = (struct lease){.kind = LEASE_ZOOKEEPER, .number = id};
    memcpy(s->secret, secret, sizeof s->secret);
    lease_add(t, &s->lease);
    t->zk_sessions++;
    return s;
}

void zk_lease_put(struct lock_table *t, const struct zk_lease *session, uint64_t clock_us)
{
    struct zk_session *s = find(t, session->id);
    s = s != NULL ? s : zk_session_create(t, session->id, session->secret);
    t->clock_us = clock_us;
    if (session->version == 0) {
        lease_clear(t, &s->lease);
        lease_renew(t, &s->lease, 0);
    } else if (session->version != s->lease.version) {
        lease_renew(t, &s->lease, session->ttl_ms);
    }
    s->lease.version = session->version;
    s->lease.ttl_ms = session->ttl_ms;
    s->writes = session->writes;
    s->standing = session->standing;
    lease_store(t, &s->lease);
}

void zk_lease_remove(struct lock_table *t, uint64_t id)
{
    struct zk_session *s = find(t, id);
    ensure(s != NULL);
    lease_remove(t, &s->lease);
    t->zk_sessions--;
    mem_free(s);
}

/* A session whose end is under way gets no time, and so does not hold the others up. */
static struct lock_stub renew(struct lock_table *t, const struct lock_stub *asked)
{
    struct zk_session *s = find(t, asked->number);
    if (s == NULL || s->lease.version == 0 || s->standing.is_revoked) {
        return (struct lock_stub){0};
    }
    struct lease *l = &s->lease;
    struct lock_stub stub = {.number = l->number, .version = l->version};
    if (l->version == asked->version && !l->is_ending) {
        lease_renew(t, l, l->ttl_ms);
        stub.left_ms = lease_left_ms(t, l);
    }
    return stub;
}

void zk_sessions_renew(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call)
{
    struct bytes items = r->items;
    for (struct lock_stub asked; lock_stub_take(&items, &asked);) {
        struct lock_stub stub = renew(t, &asked);
        if (call->is_behind && stub.left_ms == 0) {
            /* Its handshake may be among the missing entries, so its gateway must ask again. */
            stub = (struct lock_stub){.number = asked.number, .version = asked.version};
        }
        lock_stub_append(&t->stubs, &stub);
    }
    table_answer_stubs(t, call->reply);
}
