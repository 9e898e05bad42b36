/*
 * This file keeps the leader's deadlines. A renewal only moves a deadline. The lease stays filed
 * under its old time, and is filed anew when that comes, so a keepalive costs no tree operation.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "model/lock/table_internal.h"

/* The holders are warned when this fraction of their lease is left. */
#define DANGER_PART 3u

static struct bytes number_key(uint64_t number, uint8_t out_key[sizeof(uint64_t)])
{
    put_u64_be(out_key, number);
    return bytes_of(out_key, sizeof number);
}

static void file_at(struct lock_table *t, struct lease *l, uint64_t due_us)
{
    if (!l->is_ending && (!l->filed.is_set || l->filed.due_us > due_us)) {
        deadlines_set(&t->due, &l->filed, due_us, l->number);
    }
}

static void file(struct lock_table *t, struct lease *l)
{
    file_at(t, l, l->danger_us != 0 ? l->danger_us : l->deadline_us);
}

/* ---- one lease ------------------------------------------------------------------------------- */

struct lease *lease_find(const struct lock_table *t, uint64_t number)
{
    uint8_t key[sizeof(uint64_t)];
    return omap_get_pointer(&t->leases, number_key(number, key));
}

struct lease *lease_of_stub(const struct lock_table *t, const struct lock_stub *stub)
{
    struct lease *l = lease_find(t, stub->number);
    return l != NULL && l->version == stub->version ? l : NULL;
}

void lease_add(struct lock_table *t, struct lease *l)
{
    uint8_t key[sizeof(uint64_t)];
    omap_put_pointer(&t->leases, number_key(l->number, key), l);
}

void lease_remove(struct lock_table *t, struct lease *l)
{
    uint8_t key[sizeof(uint64_t)];
    deadlines_remove(&t->due, &l->filed);
    omap_remove(&t->leases, number_key(l->number, key));
    t->options.put_row(t->options.owner, l->number, NULL);
}

static void set_deadline(struct lock_table *t, struct lease *l, uint32_t ms)
{
    bool has_holders = l->kind == LEASE_SESSION || (l->kind == LEASE_HOLDER && !l->is_provisional);
    l->deadline_us = t->clock_us + (uint64_t)ms * MS_US;
    l->danger_us = has_holders ? l->deadline_us - (uint64_t)ms * MS_US / DANGER_PART : 0;
    file(t, l);
}

void lease_renew(struct lock_table *t, struct lease *l, uint32_t ms)
{
    l->is_inherited = false;
    if (t->term != 0 && t->clock_us + (uint64_t)ms * MS_US > l->deadline_us) {
        set_deadline(t, l, ms);
    }
}

void lease_clear(struct lock_table *t, struct lease *l)
{
    deadlines_remove(&t->due, &l->filed);
    l->deadline_us = 0;
    l->danger_us = 0;
    l->is_provisional = false;
}

/* A look or a stall can put a deadline beyond the TTL, which a new leader would not honour. */
uint32_t lease_left_ms(const struct lock_table *t, const struct lease *l)
{
    uint64_t left_ms = l->deadline_us > t->clock_us ? (l->deadline_us - t->clock_us) / MS_US : 0;
    return left_ms < l->ttl_ms ? (uint32_t)left_ms : l->ttl_ms;
}

/* ---- changes of leader ----------------------------------------------------------------------- */

/* A new leader cannot know which grants were provisional, so it takes all as final. */
static void inherit(struct lock_table *t, struct lease *l)
{
    *l = (struct lease){
        .kind = l->kind,
        .ttl_ms = l->ttl_ms,
        .number = l->number,
        .version = l->version,
        .is_provisional = l->kind == LEASE_WAITER,
        .is_inherited = true,
    };
    if (l->is_provisional || l->ttl_ms > 0) {
        set_deadline(t, l, l->is_provisional ? LOCK_PLACE_MS : l->ttl_ms);
    }
}

void lock_table_lead(struct lock_table *t, uint64_t term, uint64_t clock_us)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (t->due.count > 0) {
        deadlines_remove(&t->due, deadlines_first(&t->due));
    }
    t->term = term;
    t->clock_us = clock_us;
    while (term != 0 && omap_next(&t->leases, &at, &item)) {
        inherit(t, omap_pointer_of(&item));
    }
}

uint64_t lock_table_term(const struct lock_table *t)
{
    return t->term;
}

void lock_table_times(const struct lock_table *t, uint64_t clock_us, struct buf *out_stubs)
{
    omap_each(item, &t->leases) {
        const struct lease *l = omap_pointer_of(&item);
        uint64_t left_us = l->deadline_us > clock_us ? l->deadline_us - clock_us : 0;
        struct lock_stub stub = {
            .number = l->number,
            .version = l->version,
            .left_ms = (uint32_t)(left_us / MS_US + 1),
        };
        if (l->deadline_us != 0) {
            lock_stub_append(out_stubs, &stub);
        }
    }
}

/* A leader in between may have promised more, and so may this one, so their times stay (LOCK-8). */
void leases_take_times(struct lock_table *t, const struct lock_request *r)
{
    struct bytes items = r->items;
    struct lock_stub stub;
    while (r->number + 1 == t->term && lock_stub_take(&items, &stub)) {
        struct lease *l = lease_of_stub(t, &stub);
        uint64_t deadline_us = t->clock_us + (uint64_t)stub.left_ms * MS_US;
        if (l != NULL && l->is_inherited && deadline_us < l->deadline_us) {
            reached("lock: a lease keeps its time over a transfer");
            set_deadline(t, l, stub.left_ms);
        }
    }
}

/* ---- leases that are due --------------------------------------------------------------------- */

uint64_t lock_table_next_due(const struct lock_table *t)
{
    return deadlines_first_us(&t->due);
}

static void warn(struct lock_table *t, const struct lease *l)
{
    if (l->kind == LEASE_HOLDER) {
        claim_tell(t, claim_of_lease(l), LOCK_EVENT_DANGER);
        return;
    }
    list_each(link, &session_of_lease(l)->claims) {
        if (claim_of_session(link)->lease.kind == LEASE_HOLDER) {
            claim_tell(t, claim_of_session(link), LOCK_EVENT_DANGER);
        }
    }
}

bool lock_table_take_due(struct lock_table *t, uint64_t clock_us, struct lock_stub *out_stub)
{
    struct deadline *first = deadlines_first(&t->due);
    ensure(first != NULL && first->due_us <= clock_us);
    struct lease *l = container_of(first, struct lease, filed);
    lease_check(l);
    deadlines_remove(&t->due, &l->filed);
    if (l->deadline_us <= clock_us) {
        l->is_ending = true;
        *out_stub = (struct lock_stub){.number = l->number, .version = l->version};
        return true;
    }
    if (l->danger_us != 0 && l->danger_us <= clock_us) {
        l->danger_us = 0;
        warn(t, l);
    }
    file(t, l);
    return false;
}

void lock_table_put_off(struct lock_table *t, uint64_t number, uint64_t again_us)
{
    struct lease *l = lease_find(t, number);
    if (t->term == 0 || l == NULL || !l->is_ending) {
        return;
    }
    l->is_ending = false;
    if (l->deadline_us != 0) {
        file_at(t, l, again_us);
    }
}
