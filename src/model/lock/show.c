/* This file answers the verbs that only look at locks and sessions. They promise no time. */
#include "base/endian.h"
#include "base/glob.h"
#include "base/protocol/resp_writer.h"
#include "model/data/slot.h"
#include "model/lock/table_internal.h"

/* One step of a list ends after this many names, steps of matching, or bytes of reply. */
#define LIST_NAMES_MAX 4096u
#define LIST_MATCH_STEPS_MAX (8u * MIB)
#define LIST_BYTES_MAX (1u * MIB)
#define CURSOR_SLOT_SHIFT 32u

/* ---- one lock -------------------------------------------------------------------------------- */

static struct bytes mode_of_claim(const struct claim *c)
{
    return bytes_of_text(c->lock->permits > 1 ? "semaphore"
                         : c->is_shared       ? "shared"
                                              : "exclusive");
}

static struct bytes mode_of(const struct lock *l)
{
    return l->holder_count > 0 ? mode_of_claim(claim_of(l->holders.next))
                               : bytes_of_text("delayed");
}

static uint64_t age_ms(const struct claim *c, const struct lock_call *call)
{
    return call->time_ms > c->since_ms ? call->time_ms - c->since_ms : 0;
}

static uint32_t delay_ms(const struct lock_table *t, const struct lock *l)
{
    uint32_t longest = 0;
    list_each(link, &l->delays) {
        uint32_t left_ms = lease_left_ms(t, &claim_of(link)->lease);
        longest = MAX(longest, left_ms);
    }
    return longest;
}

/* Writes four fields. The holder may be NULL. */
static void write_holder(const struct lock_table *t,
                         struct claim *c,
                         const struct lock_call *call,
                         struct buf *out)
{
    resp_field_bulk(out, "owner", c != NULL ? c->owner : (struct bytes){0});
    resp_write_bulk_text(out, "token");
    if (c != NULL) {
        lock_write_token(out, c->token);
    } else {
        resp_write_null(out, call->resp);
    }
    resp_field_count(out, "lease_ms", c != NULL ? lease_left_ms(t, claim_term_lease(c)) : 0);
    resp_field_count(out, "held_ms", c != NULL ? age_ms(c, call) : 0);
}

static void write_holders(const struct lock_table *t,
                          const struct lock *l,
                          const struct lock_call *call)
{
    resp_write_bulk_text(call->reply, "holders");
    resp_write_array(call->reply, l->holder_count);
    list_each(link, &l->holders) {
        struct claim *c = claim_of(link);
        resp_write_map(call->reply, call->resp, 5);
        write_holder(t, c, call, call->reply);
        resp_write_bulk_text(call->reply, "data");
        if (c->data != NULL) {
            resp_write_bulk(call->reply, blob_bytes(c->data));
        } else {
            resp_write_null(call->reply, call->resp);
        }
    }
}

static void write_waiters(const struct lock *l, const struct lock_call *call)
{
    resp_write_bulk_text(call->reply, "waiters");
    resp_write_array(call->reply, l->waiter_count);
    list_each(link, &l->waiters) {
        const struct claim *c = claim_of(link);
        resp_write_map(call->reply, call->resp, 3);
        resp_field_bulk(call->reply, "owner", c->owner);
        resp_field_bulk(call->reply, "mode", mode_of_claim(c));
        resp_field_count(call->reply, "waited_ms", age_ms(c, call));
    }
}

void lock_show(struct lock_table *t, const struct lock_request *r, const struct lock_call *call)
{
    const struct lock *l = lock_find(t, request_name(r));
    if (l == NULL) {
        resp_write_null_array(call->reply, call->resp);
        return;
    }
    resp_write_map(call->reply, call->resp, 6);
    resp_field_bulk(call->reply, "name", l->name);
    resp_field_bulk(call->reply, "mode", mode_of(l));
    resp_field_count(call->reply, "permits", l->permits);
    resp_field_count(call->reply, "delay_ms", delay_ms(t, l));
    write_holders(t, l, call);
    write_waiters(l, call);
}

/* A summary is flat, so that it fits into a table. It shows the oldest holder. */
static void write_summary(const struct lock_table *t,
                          const struct lock *l,
                          const struct lock_call *call,
                          struct buf *out)
{
    resp_write_map(out, call->resp, 10);
    resp_field_bulk(out, "name", l->name);
    resp_field_bulk(out, "mode", mode_of(l));
    write_holder(t, l->holder_count > 0 ? claim_of(l->holders.next) : NULL, call, out);
    resp_field_count(out, "holders", l->holder_count);
    resp_field_count(out, "permits", l->permits);
    resp_field_count(out, "waiters", l->waiter_count);
    resp_field_count(out, "delay_ms", delay_ms(t, l));
}

/* ---- one session ----------------------------------------------------------------------------- */

static void write_names(const struct lock_session *s, enum lease_kind kind, struct buf *out)
{
    size_t count = 0;
    list_each(link, &s->claims) {
        count += claim_of_session(link)->lease.kind == kind ? 1 : 0;
    }
    resp_write_array(out, count);
    list_each(link, &s->claims) {
        if (claim_of_session(link)->lease.kind == kind) {
            resp_write_bulk(out, claim_of_session(link)->lock->name);
        }
    }
}

/* The gateway merges the answers of all the session's groups. */
void lock_show_session(struct lock_table *t,
                       const struct lock_request *r,
                       const struct lock_call *call)
{
    struct lock_session *s = lock_session_of_request(t, r);
    if (s == NULL) {
        resp_write_error(call->reply, LOCK_NO_SESSION);
        return;
    }
    resp_write_array(call->reply, 4);
    lock_session_answer(t, s, call->reply);
    resp_write_bulk(call->reply, s->name);
    write_names(s, LEASE_HOLDER, call->reply);
    write_names(s, LEASE_WAITER, call->reply);
}

/* ---- lists ----------------------------------------------------------------------------------- */

struct listing {
    struct buf items;
    uint32_t count;
    uint32_t passed;
    uint64_t steps;
};

static void list_one(const struct lock_table *t,
                     const struct lock_request *r,
                     const struct lock_call *call,
                     const struct omap_item *item,
                     struct listing *to)
{
    struct bytes name =
        bytes_of(item->key.data + sizeof(uint64_t), item->key.size - sizeof(uint64_t));
    const struct lock_session *s = r->verb == LOCK_SESSION_LIST ? omap_pointer_of(item) : NULL;
    to->passed++;
    to->steps += r->data.size * name.size;
    if ((s != NULL && !s->is_root) ||
        ((r->flags & LOCK_HAS_DATA) != 0 && !glob_matches(r->data, name))) {
        return;
    }
    if (s == NULL && (r->flags & LOCK_IS_SUMMARY) != 0) {
        write_summary(t, omap_pointer_of(item), call, &to->items);
    } else {
        resp_write_bulk(&to->items, name);
    }
    to->count++;
}

static bool is_enough(const struct listing *l, const struct lock_request *r)
{
    return l->count >= r->count || l->passed >= LIST_NAMES_MAX ||
           l->steps >= LIST_MATCH_STEPS_MAX || l->items.size >= LIST_BYTES_MAX;
}

/* As in SCAN, a cursor is a place, and the names of one place are listed together. */
void lock_show_list(struct lock_table *t,
                    const struct lock_request *r,
                    const struct lock_call *call)
{
    const struct omap *map = r->verb == LOCK_SESSION_LIST ? &t->sessions : &t->locks;
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct listing listing = {0};
    uint8_t from[sizeof(uint64_t)];
    uint64_t place = r->number;
    uint64_t behind = (uint64_t)call->slot_end << CURSOR_SLOT_SHIFT;
    buf_init(&listing.items, BUF_UNBOUNDED);
    put_u64_be(from, place);
    bool is_there = omap_seek_at(map, bytes_of(from, sizeof from), &at, &item);
    while (is_there && (get_u64_be(item.key.data) == place || !is_enough(&listing, r))) {
        place = get_u64_be(item.key.data);
        list_one(t, r, call, &item, &listing);
        is_there = omap_next(map, &at, &item);
    }
    place = is_there ? get_u64_be(item.key.data) : call->slot_end < SLOT_COUNT ? behind : 0;
    resp_write_array(call->reply, 2);
    resp_write_integer(call->reply, (int64_t)place);
    resp_write_array(call->reply, listing.count);
    buf_append_bytes(call->reply, buf_bytes(&listing.items));
    buf_deinit(&listing.items);
}
