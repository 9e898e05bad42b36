/*
 * This file has the life of a claim, and decides who is granted a lock.
 *
 *     WAITER ──it is first, and fits──► HOLDER ──lost, and it has a delay──► DELAY
 *        └─► gone                          └─► gone                            └─► gone
 */
#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "model/data/row.h"
#include "model/lock/table_internal.h"

/* ---- locks ----------------------------------------------------------------------------------- */

struct lock *lock_find(struct lock_table *t, struct bytes name)
{
    return omap_get_pointer(&t->locks, table_key(t, name));
}

struct lock *lock_create(struct lock_table *t, struct bytes name, uint32_t permits)
{
    struct lock *l = mem_alloc(sizeof *l + name.size);
    *l = (struct lock){
        .permits = permits,
        .serial = ++t->serial_last,
        .name = bytes_copy(l + 1, name),
    };
    list_init(&l->holders);
    list_init(&l->waiters);
    list_init(&l->delays);
    omap_put_pointer(&t->locks, table_key(t, name), l);
    return l;
}

void lock_free(struct lock *l)
{
    blob_unref(l->tokens);
    mem_free(l);
}

static bool fits(const struct lock *l, bool is_shared)
{
    if (l->delay_count > 0) {
        return false;
    }
    return l->holder_count < l->permits || (is_shared && claim_of(l->holders.next)->is_shared);
}

bool lock_is_open(const struct lock *l, bool is_shared)
{
    return l == NULL || (l->waiter_count == 0 && fits(l, is_shared));
}

static void change_holders(struct lock *l, struct claim *witness, uint64_t stamp)
{
    witness->stamp = stamp;
    l->version = stamp;
    blob_unref(l->tokens);
    l->tokens = NULL;
}

struct blob *lock_table_holders(struct lock_table *t, struct bytes name)
{
    struct lock *l = lock_find(t, name);
    if (l == NULL || l->holder_count == 0) {
        return NULL;
    }
    if (l->tokens == NULL) {
        buf_clear(&t->row, SIZE_MAX);
        list_each(link, &l->holders) {
            buf_append_u64(&t->row, claim_of(link)->token);
        }
        struct object object = {
            .type = OBJECT_TYPE_STRING,
            .version = l->version,
            .created_version = l->version,
            .value = buf_bytes(&t->row),
        };
        l->tokens = object_row(&object, NULL);
    }
    return l->tokens;
}

/* ---- finding claims -------------------------------------------------------------------------- */

static struct bytes owner_key(struct lock_table *t, const struct lock *l, struct bytes owner)
{
    buf_clear(&t->key, SIZE_MAX);
    buf_append(&t->key, &l->serial, sizeof l->serial);
    buf_append_bytes(&t->key, owner);
    return buf_bytes(&t->key);
}

struct claim *claim_find(struct lock_table *t, const struct lock *l, struct bytes owner)
{
    if (l == NULL) {
        return NULL;
    }
    if (l->near != NULL && bytes_equal(l->near->owner, owner)) {
        return l->near;
    }
    return omap_get_pointer(&t->owners, owner_key(t, l, owner));
}

/* Most locks have one claim, which then costs no entry in the map. */
static void index_add(struct lock_table *t, struct claim *c)
{
    if (c->lock->near == NULL) {
        c->lock->near = c;
    } else {
        omap_put_pointer(&t->owners, owner_key(t, c->lock, c->owner), c);
    }
}

static void index_remove(struct lock_table *t, const struct claim *c)
{
    if (c->lock->near == c) {
        c->lock->near = NULL;
    } else {
        omap_remove(&t->owners, owner_key(t, c->lock, c->owner));
    }
}

struct claim *claim_of_request(struct lock_table *t, const struct lock_request *r)
{
    struct claim *c = claim_find(t, lock_find(t, request_name(r)), r->owner);
    return c != NULL && c->lease.kind == LEASE_HOLDER && c->token == r->number ? c : NULL;
}

bool lock_table_has_waited(const struct lock_table *t, uint64_t number)
{
    const struct lease *l = lease_find(t, number);
    return l != NULL ? l->kind != LEASE_WAITER : number <= *t->options.operations;
}

/* ---- one claim ------------------------------------------------------------------------------- */

static uint32_t *count_of(const struct claim *c)
{
    struct lock *l = c->lock;
    if (c->lease.kind == LEASE_DELAY) {
        return &l->delay_count;
    }
    return c->lease.kind == LEASE_HOLDER ? &l->holder_count : &l->waiter_count;
}

static void enlist(struct lock_table *t, struct claim *c, enum lease_kind kind)
{
    struct lock *l = c->lock;
    struct list *others = kind == LEASE_HOLDER ? &l->holders : &l->waiters;
    c->lease.kind = kind;
    list_append(kind == LEASE_DELAY ? &l->delays : others, &c->link);
    (*count_of(c))++;
    t->claims[kind]++;
}

static void unlist(struct lock_table *t, struct claim *c)
{
    ensure(*count_of(c) > 0);
    list_remove(&c->link);
    (*count_of(c))--;
    t->claims[c->lease.kind]--;
}

struct lock_counts lock_table_counts(const struct lock_table *t)
{
    return (struct lock_counts){
        .holders = t->claims[LEASE_HOLDER],
        .waiters = t->claims[LEASE_WAITER],
        .sessions = t->sessions.count,
        .zk_sessions = t->zk_sessions,
    };
}

uint64_t claim_bytes(const struct claim *c)
{
    return c->lock->name.size + c->owner.size + (c->data != NULL ? c->data->size : 0u);
}

struct claim *claim_create(struct lock_table *t, const struct claim *from)
{
    struct claim *c = mem_alloc(sizeof *c + from->owner.size);
    *c = *from;
    c->owner = bytes_copy(c + 1, from->owner);
    c->data = NULL;
    list_init(&c->session_link);
    enlist(t, c, c->lease.kind);
    lease_add(t, &c->lease);
    t->bytes += claim_bytes(c);
    if (c->lease.kind != LEASE_DELAY) {
        index_add(t, c);
    }
    if (c->session != NULL) {
        list_append(&c->session->claims, &c->session_link);
        c->session->claim_count++;
    }
    return c;
}

void claim_free(struct claim *c)
{
    blob_unref(c->data);
    mem_free(c);
}

void claim_set_data(struct lock_table *t, struct claim *c, struct bytes data)
{
    t->bytes -= claim_bytes(c);
    blob_unref(c->data);
    c->data = blob_copy(data);
    t->bytes += claim_bytes(c);
}

static void tell(struct lock_table *t, const struct claim *c, enum lock_event event, bool ends_wait)
{
    struct lock_notice notice = {
        .event = event,
        .name = c->lock->name,
        .owner = c->owner,
        .token = c->token,
        .client = c->client,
        .number = c->lease.number,
        .ends_wait = ends_wait,
    };
    t->options.notice(t->options.owner, &notice);
}

void claim_tell(struct lock_table *t, const struct claim *c, enum lock_event event)
{
    tell(t, c, event, false);
}

void claim_keep(struct lock_table *t, struct claim *c, uint32_t final_ms, unsigned flags)
{
    struct lease *l = &c->lease;
    struct lock_stub stub = {
        .number = l->number,
        .version = l->version,
        .token = c->token,
        .flags = (uint16_t)flags,
    };
    if (l->kind == LEASE_HOLDER && final_ms > 0) {
        if (l->is_provisional || c->session != NULL) {
            lease_clear(t, l);
        }
        if (c->session == NULL) {
            lease_renew(t, l, final_ms);
        }
        stub.flags |= LOCK_STUB_IS_FINAL;
        stub.left_ms = final_ms; /* All replicas remember the answer, so it must be the same. */
    } else if (l->is_provisional || c->session == NULL) {
        lease_renew(t, l, LOCK_PLACE_MS);
    }
    lock_stub_append(&t->stubs, &stub);
}

/* ---- granting and ending --------------------------------------------------------------------- */

void claim_grant(struct lock_table *t, struct claim *c, uint64_t time_ms)
{
    ensure(c->lease.kind == LEASE_WAITER && fits(c->lock, c->is_shared));
    unlist(t, c);
    enlist(t, c, LEASE_HOLDER);
    c->token = table_next_number(t);
    c->since_ms = time_ms;
    change_holders(c->lock, c, c->token);
}

void lock_settle(struct lock_table *t, struct lock *l, uint64_t time_ms)
{
    while (l->waiter_count > 0 && fits(l, claim_of(l->waiters.next)->is_shared)) {
        struct claim *c = claim_of(l->waiters.next);
        claim_grant(t, c, time_ms);
        lease_store(t, &c->lease);
        tell(t, c, LOCK_EVENT_GRANTED, true);
    }
    lock_check(l);
    if (l->holder_count + l->waiter_count + l->delay_count == 0) {
        ensure(l->near == NULL);
        omap_remove(&t->locks, table_key(t, l->name));
        lock_free(l);
    }
}

static void leave_owner(struct lock_table *t, struct claim *c)
{
    index_remove(t, c);
    if (c->session != NULL) {
        list_remove(&c->session_link);
        c->session->claim_count--;
        c->session = NULL;
    }
}

/* The version of the holders must survive a restart, so a remaining holder's row records it. */
static void note_departure(struct lock_table *t, struct lock *l)
{
    if (l->holder_count > 0) {
        struct claim *witness = claim_of(l->holders.next);
        change_holders(l, witness, table_next_number(t));
        lease_store(t, &witness->lease);
    }
}

static void begin_delay(struct lock_table *t, struct claim *c)
{
    reached("lock: a lost holder leaves a delay");
    enlist(t, c, LEASE_DELAY);
    c->lease.ttl_ms = c->delay_ms;
    c->lease.version = table_next_number(t);
    lease_clear(t, &c->lease);
    lease_renew(t, &c->lease, c->delay_ms);
    lease_store(t, &c->lease);
}

static void destroy(struct lock_table *t, struct claim *c)
{
    ensure(c->session == NULL && t->bytes >= claim_bytes(c));
    t->bytes -= claim_bytes(c);
    lease_remove(t, &c->lease);
    claim_free(c);
}

void claim_remove(struct lock_table *t, struct claim *c)
{
    unlist(t, c);
    if (c->lease.kind != LEASE_DELAY) {
        leave_owner(t, c);
    }
    destroy(t, c);
}

void claim_end(struct lock_table *t, struct claim *c, bool is_lost)
{
    enum lease_kind kind = c->lease.kind;
    unlist(t, c);
    if (kind == LEASE_WAITER) {
        tell(t, c, LOCK_EVENT_LEFT, true);
    } else if (kind == LEASE_HOLDER) {
        tell(t, c, is_lost ? LOCK_EVENT_LOST : LOCK_EVENT_RELEASED, false);
        note_departure(t, c->lock);
    }
    if (kind != LEASE_DELAY) {
        leave_owner(t, c);
    }
    if (kind == LEASE_HOLDER && is_lost && c->delay_ms > 0) {
        begin_delay(t, c);
        return;
    }
    destroy(t, c);
}

void claim_end_and_settle(struct lock_table *t, struct claim *c, bool is_lost, uint64_t time_ms)
{
    struct lock *l = c->lock;
    claim_end(t, c, is_lost);
    lock_settle(t, l, time_ms);
}
