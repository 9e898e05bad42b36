/*
 * A split gives the locks from its border on to the child, with their numbers, tokens and queues.
 * A session's lease is cloned where its claims or its id need one (SPLIT-14):
 *
 *     the lease               in the parent                   in the child
 *     a root whose id moves   a part, if claims stay there    the root, which lists that part
 *     any other               stays, and lists the clone      a part, if claims move there
 */
#include "base/assert.h"
#include "base/endian.h"
#include "model/data/slot.h"
#include "model/lock/table_internal.h"

/* Leaves out what only a leader has. */
static struct lease stored_part(const struct lease *l)
{
    return (struct lease){
        .kind = l->kind,
        .ttl_ms = l->ttl_ms,
        .number = l->number,
        .version = l->version,
    };
}

/* Returns the first lock from the border on, or NULL. */
static struct lock *first_from(struct lock_table *t, uint16_t border)
{
    uint8_t place[sizeof(uint64_t)];
    put_u64_be(place, (uint64_t)border << 32);
    return omap_seek_pointer(&t->locks, bytes_of(place, sizeof place));
}

/* ---- sessions -------------------------------------------------------------------------------- */

static struct lock_session *clone_session(struct lock_table *child,
                                          const struct lock_session *s,
                                          bool is_root)
{
    struct lock_session clone = {
        .lease = stored_part(&s->lease),
        .is_root = is_root,
        .is_joined = true,
        .id = s->id,
        .name = is_root ? s->name : (struct bytes){0},
    };
    return lock_session_create(child, &clone);
}

/* A list has room for every group, so only a faulty gateway can have filled it. */
static void list_part(struct lock_table *t, struct lock_session *s, uint16_t group)
{
    if (buf_room(&s->parts) > 0) {
        lock_stub_append(&s->parts, &(struct lock_stub){.number = s->lease.number, .group = group});
        t->bytes += LOCK_STUB_BYTES;
    }
}

static void divide_session(struct lock_table *t,
                           struct lock_session *s,
                           const struct lock_split *split)
{
    uint32_t moving = 0;
    list_each(link, &s->claims) {
        moving += slot_of_key(claim_of_session(link)->lock->name) >= split->border ? 1 : 0;
    }
    bool is_root_moving = s->is_root && slot_of_key(s->id) >= split->border;
    if (!is_root_moving && moving == 0) {
        return;
    }
    struct lock_session *clone = clone_session(split->child, s, is_root_moving);
    if (is_root_moving) {
        buf_append_bytes(&clone->parts, buf_bytes(&s->parts));
        split->child->bytes += s->parts.size;
        if (moving < s->claim_count) {
            list_part(split->child, clone, split->parent_group);
        }
    } else {
        list_part(t, s, split->child_group);
        lease_store(t, &s->lease);
    }
    lease_store(split->child, &clone->lease);
}

/* Call this for a root that has moved, once its claims in the child are gone from here. */
static void leave_root(struct lock_table *t, struct lock_session *s)
{
    if (s->claim_count == 0) {
        lock_session_end(t, s, false, 0);
        return;
    }
    t->bytes -= s->name.size + s->parts.size;
    s->is_root = false;
    s->name.size = 0;
    buf_clear(&s->parts, 0);
    lease_store(t, &s->lease);
}

/* ---- locks ----------------------------------------------------------------------------------- */

static void move_claim(struct lock_table *t,
                       struct claim *c,
                       struct lock_table *child,
                       struct lock *to)
{
    struct claim copy = *c;
    copy.lease = stored_part(&c->lease);
    copy.lock = to;
    copy.session = c->session != NULL ? lock_session_find(child, c->owner) : NULL;
    struct claim *moved = claim_create(child, &copy);
    if (c->data != NULL) {
        claim_set_data(child, moved, blob_bytes(c->data));
    }
    lease_store(child, &moved->lease);
    claim_remove(t, c);
}

static void move_lock(struct lock_table *t, struct lock *l, struct lock_table *child)
{
    struct lock *to = lock_create(child, l->name, l->permits);
    struct list *lists[] = {&l->holders, &l->waiters, &l->delays};
    to->version = l->version;
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        while (!list_is_empty(lists[i])) {
            move_claim(t, claim_of(lists[i]->next), child, to);
        }
    }
    lock_settle(t, l, 0);
}

void lock_table_split(struct lock_table *t, const struct lock_split *split)
{
    struct omap_item item;
    ensure(lock_table_rows(split->child) == 0);
    for (const struct omap_node *at = NULL; omap_next(&t->sessions, &at, &item);) {
        divide_session(t, omap_pointer_of(&item), split);
    }
    for (struct lock *l; (l = first_from(t, split->border)) != NULL;) {
        move_lock(t, l, split->child);
    }
    for (const struct omap_node *at = NULL; omap_next(&split->child->sessions, &at, &item);) {
        const struct lock_session *clone = omap_pointer_of(&item);
        if (clone->is_root) {
            leave_root(t, lock_session_find(t, clone->id));
        }
    }
    /* An END that is under way has the old range version, and so will never be applied. */
    for (const struct omap_node *at = NULL; t->term != 0 && omap_next(&t->leases, &at, &item);) {
        const struct lease *l = omap_pointer_of(&item);
        if (l->is_ending) {
            lock_table_put_off(t, l->number, t->clock_us);
        }
    }
    table_check(t);
    table_check(split->child);
}
