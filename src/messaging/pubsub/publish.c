/*
 * This file publishes messages, and says in each what it must follow. That is the commits before
 * its own, and the last commit of its connection. order.c is the receiving side.
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/units.h"
#include "messaging/pubsub/pubsub_internal.h"

/* The outbox is sent before the turn ends if it has grown this large. */
#define OUTBOX_BYTES_MAX (256u * KIB)

static void publish(struct pubsub *p, const struct pubsub_record *r)
{
    links_tell(p, r);
    if (p->outbox.size >= OUTBOX_BYTES_MAX) {
        links_send(p);
    }
    if (r->type == PUBSUB_MESSAGE) {
        work_queue_add_record(p, p->options.node, r);
    } else {
        pubsub_order_take(p, p->options.node, r);
    }
}

void pubsub_publish(struct pubsub *p, struct topic_name channel, struct bytes text)
{
    publish(p, &(struct pubsub_record){.type = PUBSUB_MESSAGE, .topic = channel, .text = text});
}

/* ---- commits --------------------------------------------------------------------------------- */

static struct commit_place *places_of(const struct buf *list, struct commit_place **out_end)
{
    struct commit_place *first = (struct commit_place *)(void *)list->data;
    *out_end = list->size > 0 ? first + list->size / sizeof *first : first;
    return first;
}

/* Publishes a record with the present places. Without its numbers, it is never outdated. */
static void publish_placed(struct pubsub *p, struct pubsub_record r, bool has_numbers)
{
    struct commit_place *end = NULL;
    buf_clear(&p->commit.encoded, PUBSUB_BYTES_KEPT);
    for (struct commit_place *at = places_of(&p->commit.places, &end); at != end; at++) {
        struct commit_place place = {at->group, at->after, has_numbers ? at->number : 0};
        commit_place_append(&p->commit.encoded, place);
    }
    r.places = buf_bytes(&p->commit.encoded);
    publish(p, &r);
}

static void add_place(struct pubsub *p, struct commit_place place)
{
    buf_append(&p->commit.places, &place, sizeof place);
}

/* Makes this and all further records of the commit follow the publisher's last one. */
static void follow(struct pubsub *p, const struct publisher *from)
{
    struct commit_place *end = NULL;
    for (struct commit_place *at = places_of(&p->commit.places, &end); at != end; at++) {
        if (at->group == from->group) {
            bool is_this_commit = at->number != 0 && from->number >= at->number;
            at->after = is_this_commit ? at->after : MAX(at->after, from->number);
            return;
        }
    }
    add_place(p, (struct commit_place){.group = from->group, .after = from->number});
}

void pubsub_publish_from(struct pubsub *p,
                         struct publisher *from,
                         const struct pubsub_record *message,
                         bool is_of_commit)
{
    struct publisher own = p->commit.own;
    if (own.number == 0 && is_of_commit && p->commit.is_open) {
        return; /* Its numbers are unknown, so all nodes will find a gap. */
    }
    if (own.number == 0 && from->number == 0) {
        publish(p, message);
        return;
    }
    if (from->number != 0) {
        follow(p, from);
    }
    struct pubsub_record ordered = *message;
    ordered.type = PUBSUB_ORDERED;
    publish_placed(p, ordered, is_of_commit);
    if (own.number != 0) {
        *from = own;
    } else {
        p->commit.places.size = 0;
    }
}

void pubsub_commit_begin(struct pubsub *p, const struct commit_place *places, size_t count)
{
    ensure(!p->commit.is_open && p->commit.places.size == 0);
    p->commit.is_open = true;
    for (size_t i = 0; i < count && p->commit.own.number == 0; i++) {
        p->commit.own = (struct publisher){places[i].group, places[i].number};
    }
    for (size_t i = 0; i < count && p->commit.own.number != 0; i++) {
        add_place(p, places[i]);
    }
}

void pubsub_commit_end(struct pubsub *p)
{
    if (p->commit.own.number != 0) {
        publish_placed(p, (struct pubsub_record){.type = PUBSUB_COMMIT}, true);
    }
    p->commit.places.size = 0;
    p->commit.own = (struct publisher){0};
    p->commit.is_open = false;
}

/* ---- counts ---------------------------------------------------------------------------------- */

void pubsub_announce_commits(struct pubsub *p, const struct group_commits *g)
{
    const struct commits *known = &p->order.groups[g->group];
    if (known->is_known && g->count <= known->announced) {
        return;
    }
    if (g->parent_count > 0 && known->announced == 0) {
        /* The first number of a child stands for all that its parent had published. */
        struct commit_place birth[] = {{g->parent, .after = g->parent_count},
                                       {g->group, .number = 1}};
        pubsub_commit_begin(p, birth, COUNT_OF(birth));
        pubsub_commit_end(p);
    }
    add_place(p, (struct commit_place){g->group, .after = g->count});
    publish_placed(p, (struct pubsub_record){.type = PUBSUB_COUNT}, false);
    p->commit.places.size = 0;
}

void publish_append_counts(const struct pubsub *p, struct buf *out)
{
    struct buf places = buf_empty(BUF_UNBOUNDED);
    for (uint32_t group = 1; group <= p->order.group_last; group++) {
        const struct commits *c = &p->order.groups[group];
        if (c->is_known) {
            commit_place_append(&places, (struct commit_place){group, .after = c->count});
        }
    }
    struct pubsub_record r = {.type = PUBSUB_KNOWN_COUNT, .places = buf_bytes(&places)};
    if (places.size > 0) {
        pubsub_record_append(out, &r);
    }
    buf_deinit(&places);
}

bool pubsub_knows_commits(struct pubsub *p)
{
    struct order *o = &p->order;
    if (o->has_begun || p->options.group_count == NULL || *p->options.level < LEVEL_COMMIT_ORDER) {
        return true;
    }
    uint32_t known = 0;
    while (known < *p->options.group_count && o->groups[known + 1].is_known) {
        known++;
    }
    uint64_t now_us = env_now_us(p->options.env);
    o->asked_us = o->asked_us != 0 ? o->asked_us : now_us;
    o->has_begun =
        known == *p->options.group_count || now_us - o->asked_us >= pubsub_grace_ms(p) * MS_US;
    if (!o->has_begun && !p->is_stopped) {
        env_timer_start_if_idle(p->options.env, &p->tick, PUBSUB_TICK_MS);
    }
    return o->has_begun;
}
