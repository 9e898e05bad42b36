/*
 * The gateway of a commit publishes its messages, so those of different commits arrive over
 * different links. Each group numbers its commits that publish. This file holds a message back
 * until those of the lower numbers are delivered, and takes a number that never comes for a gap
 * (PUBSUB-13 to PUBSUB-15).
 *
 *     arrives                            passed    is delivered
 *     ORDERED b  after 4, number 5       3         -
 *     COMMIT     after 4, number 5       3         -
 *     ORDERED a  after 3, number 4       3         a
 *     COMMIT     after 3, number 4       4, 5      b
 *
 * Whatever a record waits for was decided before its own commit, so none wait in a circle. Of the
 * records that may go, the one that has arrived first goes first.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "messaging/pubsub/pubsub_internal.h"

/* The metadata group has no messages, so its number lists the records that need another look. */
#define READY 0u

struct held {
    struct list link; /* in link.held of its sender */
    uint32_t node;
    uint64_t arrival;
    uint64_t position;          /* of this process, when the record arrived */
    struct job acknowledgement; /* It is due after this record, unless its node is 0. */
    size_t size;
    uint8_t record[];
};

/* The keys of `order.waiting` sort by these three. An arrival of 0 marks an early commit. */
struct waiting_key {
    uint8_t bytes[sizeof(uint32_t) + 2 * sizeof(uint64_t)];
};

static struct waiting_key key_of(uint32_t group, uint64_t after, uint64_t arrival)
{
    struct waiting_key key;
    put_u32_be(key.bytes, group);
    put_u64_be(key.bytes + sizeof group, after);
    put_u64_be(key.bytes + sizeof group + sizeof after, arrival);
    return key;
}

static void put(struct order *o, uint32_t group, uint64_t after, struct held *h)
{
    struct waiting_key key = key_of(group, after, h != NULL ? h->arrival : 0);
    omap_put_pointer(&o->waiting, bytes_of(key.bytes, sizeof key.bytes), h);
}

/* Takes the first that waits for no more than `passed` of the group. *out is NULL for a mark. */
static bool take(struct order *o, uint32_t group, uint64_t passed, struct held **out)
{
    struct waiting_key key = key_of(group, 0, 0);
    struct omap_item item;
    if (o->waiting.count == 0 ||
        !omap_seek(&o->waiting, bytes_of(key.bytes, sizeof key.bytes), &item) ||
        get_u32_be(item.key.data) != group || get_u64_be(item.key.data + sizeof group) > passed) {
        return false;
    }
    *out = omap_pointer_of(&item);
    memcpy(key.bytes, item.key.data, sizeof key.bytes);
    omap_remove(&o->waiting, bytes_of(key.bytes, sizeof key.bytes));
    return true;
}

/* ---- numbers --------------------------------------------------------------------------------- */

static void learn(struct pubsub *p, uint32_t group, uint64_t count)
{
    struct commits *c = &p->order.groups[group];
    p->order.group_last = MAX(p->order.group_last, group);
    c->is_known = true;
    c->count = MAX(c->count, count);
    if (list_is_empty(&p->subscribers)) {
        c->passed = c->count;
        c->grace_ticks = 0;
    }
}

/* A commit over several groups may be delivered before others that it has nothing to do with. */
static void pass(struct order *o, uint32_t group, uint64_t number)
{
    struct commits *c = &o->groups[group];
    if (number > c->passed + 1) {
        put(o, group, number - 1, NULL);
    }
    if (number != c->passed + 1) {
        return;
    }
    c->passed = number;
    c->grace_ticks = 0;
    for (struct held *h = NULL; take(o, group, c->passed, &h);) {
        if (h != NULL) {
            put(o, READY, 0, h);
        } else {
            c->passed++; /* The marks of lower numbers are gone, so this is that of the next. */
        }
    }
}

/* Returns false, and the place that it waits for, if the record may not go yet. */
static bool may_go(const struct order *o, const struct pubsub_record *r, struct commit_place *out)
{
    for (struct bytes rest = r->places; commit_place_take(&rest, out);) {
        if (out->after > o->groups[out->group].passed) {
            return false;
        }
    }
    return true;
}

/* Its number has been given up, so its commit was before all present subscriptions. */
static bool is_outdated(const struct order *o, const struct pubsub_record *r)
{
    struct commit_place place;
    for (struct bytes rest = r->places; commit_place_take(&rest, &place);) {
        if (place.number != 0 && place.number <= o->groups[place.group].passed) {
            return true;
        }
    }
    return false;
}

static void let_go(struct pubsub *p, uint32_t node, const struct pubsub_record *r)
{
    struct commit_place place;
    if (r->type == PUBSUB_COMMIT) {
        for (struct bytes rest = r->places; commit_place_take(&rest, &place);) {
            pass(&p->order, place.group, place.number);
        }
    } else if (!is_outdated(&p->order, r)) {
        struct pubsub_record plain = {.type = PUBSUB_MESSAGE, .topic = r->topic, .text = r->text};
        work_queue_add_record(p, node, &plain);
    }
}

/* ---- held records ---------------------------------------------------------------------------- */

static struct held *held_of(struct list *link)
{
    return container_of(link, struct held, link);
}

static void hold(struct pubsub *p,
                 uint32_t node,
                 const struct pubsub_record *r,
                 struct commit_place awaited)
{
    struct order *o = &p->order;
    reached("pubsub: a message waits for those of an earlier commit");
    buf_clear(&o->scratch, PUBSUB_BYTES_KEPT);
    pubsub_record_append(&o->scratch, r);
    struct held *h = mem_alloc(sizeof *h + o->scratch.size);
    *h = (struct held){.node = node, .arrival = ++o->arrivals, .position = p->position};
    h->size = bytes_copy(h->record, buf_bytes(&o->scratch)).size;
    buf_clear(&o->scratch, PUBSUB_BYTES_KEPT);
    o->held_bytes += sizeof *h + h->size;
    list_append(&links_of(p, node)->held, &h->link);
    put(o, awaited.group, awaited.after, h);
}

static void release(struct pubsub *p, struct held *h)
{
    list_remove(&h->link);
    p->order.held_bytes -= sizeof *h + h->size;
    mem_free(h);
}

/* An acknowledgement says that all messages before it are delivered (PUBSUB-15). */
static void finish(struct pubsub *p, struct held *h)
{
    struct job acknowledgement = h->acknowledgement;
    struct list *earlier = h->link.prev;
    bool is_first = earlier == &links_of(p, h->node)->held;
    p->order.has_released_own = p->order.has_released_own || h->node == p->options.node;
    release(p, h);
    if (acknowledgement.node != 0 && is_first) {
        work_queue_add(p, acknowledgement);
    } else if (acknowledgement.node != 0) {
        held_of(earlier)->acknowledgement = acknowledgement;
    }
}

static void look_at_ready(struct pubsub *p)
{
    struct commit_place awaited;
    struct pubsub_record r;
    for (struct held *h = NULL; take(&p->order, READY, 0, &h);) {
        bool is_valid = pubsub_record_take(&(struct bytes){h->record, h->size}, &r);
        ensure(is_valid);
        if (may_go(&p->order, &r, &awaited)) {
            let_go(p, h->node, &r);
            finish(p, h);
        } else {
            put(&p->order, awaited.group, awaited.after, h);
        }
    }
}

/* Gives up all that is missing. Nobody who subscribes later has a right to it. */
static void skip_missing(struct pubsub *p)
{
    struct order *o = &p->order;
    subscribers_disconnect_all(p);
    omap_deinit(&o->waiting);
    for (uint32_t node = 1; node <= p->link_count; node++) {
        while (!list_is_empty(&links_of(p, node)->held)) {
            finish(p, held_of(links_of(p, node)->held.next));
        }
    }
    for (struct commits *c = o->groups; c <= o->groups + o->group_last; c++) {
        c->passed = c->count;
        c->grace_ticks = 0;
    }
}

void pubsub_order_take(struct pubsub *p, uint32_t node, const struct pubsub_record *r)
{
    struct order *o = &p->order;
    struct commit_place place;
    if (list_is_empty(&p->subscribers) && o->waiting.count > 0) {
        skip_missing(p);
    }
    for (struct bytes rest = r->places; commit_place_take(&rest, &place);) {
        learn(p, place.group, MAX(place.after, r->type == PUBSUB_COMMIT ? place.number : 0));
        if (r->type == PUBSUB_COUNT) {
            o->groups[place.group].announced = MAX(o->groups[place.group].announced, place.after);
        }
    }
    if (r->type == PUBSUB_COUNT || r->type == PUBSUB_KNOWN_COUNT) {
        return;
    }
    if (may_go(o, r, &place)) {
        let_go(p, node, r);
        look_at_ready(p);
        return;
    }
    hold(p, node, r, place);
    if (o->held_bytes >
        MIN(PUBSUB_WORK_QUEUE_BYTES, memory_share(p->options.env, SHARE_MESSAGES))) {
        skip_missing(p);
    }
}

void pubsub_order_acknowledge(struct pubsub *p, struct job acknowledgement)
{
    struct list *held = &links_of(p, acknowledgement.node)->held;
    if (list_is_empty(held)) {
        work_queue_add(p, acknowledgement);
    } else {
        held_of(held->prev)->acknowledgement = acknowledgement;
    }
}

bool pubsub_order_holds_own(const struct pubsub *p, uint64_t position)
{
    const struct list *held = &p->links[p->options.node - 1].held;
    return !list_is_empty(held) && held_of(held->next)->position <= position;
}

/* ---- gaps ------------------------------------------------------------------------------------ */

bool pubsub_order_lacks_commits(const struct pubsub *p)
{
    for (uint32_t group = 1; group <= p->order.group_last; group++) {
        if (p->order.groups[group].passed < p->order.groups[group].count) {
            return true;
        }
    }
    return false;
}

void pubsub_order_tick(struct pubsub *p)
{
    for (uint32_t group = 1; group <= p->order.group_last; group++) {
        struct commits *c = &p->order.groups[group];
        if (c->passed >= c->count) {
            continue;
        }
        if (++c->grace_ticks >= pubsub_grace_ms(p) / PUBSUB_TICK_MS ||
            list_is_empty(&p->subscribers)) {
            reached("pubsub: the messages of a commit never come");
            skip_missing(p);
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void pubsub_order_init(struct pubsub *p)
{
    for (struct link *l = p->links; l < p->links + LIMIT_NODES; l++) {
        list_init(&l->held);
    }
    buf_init(&p->order.scratch, BUF_UNBOUNDED);
}

void pubsub_order_deinit(struct pubsub *p)
{
    for (struct link *l = p->links; l < p->links + LIMIT_NODES; l++) {
        while (!list_is_empty(&l->held)) {
            release(p, held_of(l->held.next));
        }
    }
    omap_deinit(&p->order.waiting);
    buf_deinit(&p->order.scratch);
}
