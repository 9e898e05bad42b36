/*
 * This is the protocol between nodes: what they tell each other, and how a node learns that it may
 * have missed a message (PUBSUB-3).
 */
#include "base/assert.h"
#include "base/endian.h"
#include "consensus/message.h"
#include "pubsub/pubsub_internal.h"

enum message_field {
    AT_KIND = 0,
    AT_IS_GREETING = 1,
    AT_POSITION = 2, /* of the sender, after these records */
    AT_ACKED = 10,   /* the receiver's position, as far as the sender has it */
    HEADER_BYTES = 18,
};

struct link *links_of(struct pubsub *p, uint32_t node)
{
    p->link_count = node > p->link_count ? node : p->link_count;
    return &p->links[node - 1];
}

/* ---- sending --------------------------------------------------------------------------------- */

void links_tell(struct pubsub *p, const struct pubsub_record *record)
{
    p->position++;
    links_of(p, p->options.node)->tally.count += record->type == PUBSUB_MESSAGE ? 1 : 0;
    if (p->link_count > 1) {
        pubsub_record_append(&p->outbox, record);
    }
}

void links_take_setting(struct pubsub *p, const struct pubsub_record *r)
{
    if (r->count > p->setting.count ||
        (r->count == p->setting.count && r->flags > p->setting.flags)) {
        p->setting = *r;
        links_tell(p, r);
        if (p->options.event_flags != NULL) {
            *p->options.event_flags = r->flags;
        }
    }
}

static void append_tally(struct pubsub *p, uint32_t node, struct buf *out)
{
    struct pubsub_record record = {
        .type = PUBSUB_TALLY,
        .node = node,
        .start_number = links_of(p, node)->tally.start_number,
        .count = links_of(p, node)->tally.count,
    };
    pubsub_record_append(out, &record);
}

void links_tell_news(struct pubsub *p)
{
    for (uint32_t node = 1; node <= p->link_count; node++) {
        if (links_of(p, node)->has_news) {
            links_of(p, node)->has_news = false;
            append_tally(p, node, &p->outbox);
        }
    }
}

static void send_to(struct pubsub *p, uint32_t node, struct bytes records)
{
    struct link *l = links_of(p, node);
    uint8_t head[HEADER_BYTES] = {[AT_KIND] = MESSAGE_PUBSUB, [AT_IS_GREETING] = l->must_greet};
    put_u64_le(head + AT_POSITION, p->position);
    put_u64_le(head + AT_ACKED, l->received);
    p->options.send(p->options.owner, node, bytes_of(head, sizeof head), records);
    l->must_greet = false;
    l->must_ack = false;
}

/* A greeting has all tallies and all of this node's interest, so it stands for the outbox too. */
static void greet(struct pubsub *p, uint32_t node)
{
    struct buf records;
    buf_init(&records, SIZE_MAX / 2);
    for (uint32_t other = 1; other <= p->link_count; other++) {
        append_tally(p, other, &records);
    }
    if (p->setting.count > 0) {
        pubsub_record_append(&records, &p->setting);
    }
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        list_each(link, &p->by_kind[kind]) {
            struct pubsub_record record = {
                .type = PUBSUB_INTEREST,
                .topic = topic_of(link)->id,
                .count = topic_count_at(topic_of(link), p->options.node),
            };
            if (record.count > 0) {
                pubsub_record_append(&records, &record);
            }
        }
    }
    send_to(p, node, buf_bytes(&records));
    buf_deinit(&records);
}

void links_send(struct pubsub *p)
{
    for (uint32_t node = 1; node <= p->link_count && !p->is_stopped; node++) {
        struct link *l = links_of(p, node);
        if (!l->is_connected || !(l->must_greet || l->must_ack || p->outbox.size > 0)) {
            continue;
        }
        if (!p->options.has_room(p->options.owner, node, l->acked < l->late_until)) {
            /* A second greeting will tell that node that it has missed something. */
            l->must_greet = l->must_greet || p->outbox.size > 0;
        } else if (l->must_greet) {
            greet(p, node);
        } else {
            send_to(p, node, buf_bytes(&p->outbox));
        }
    }
    buf_clear(&p->outbox, PUBSUB_BYTES_KEPT);
}

bool links_have_work(const struct pubsub *p)
{
    for (const struct link *l = p->links; l < p->links + p->link_count; l++) {
        if (l->has_news || (l->is_connected && (l->must_greet || l->must_ack))) {
            return true;
        }
    }
    return false;
}

/* ---- receiving ------------------------------------------------------------------------------- */

void links_lose(struct pubsub *p, uint32_t node)
{
    if (links_of(p, node)->is_greeted) {
        links_of(p, node)->is_greeted = false;
        topics_forget_node(p, node);
        subscribers_drop_all(p);
    }
}

/* Handles a tally that has come from `sender`, which may be the node that it is about. */
static void take_tally(struct pubsub *p, uint32_t sender, const struct pubsub_record *r)
{
    struct link *l = links_of(p, r->node);
    bool is_earlier = r->start_number < l->tally.start_number;
    bool is_same = r->start_number == l->tally.start_number;
    if (r->node == p->options.node || (l->is_greeted && !is_earlier)) {
        return; /* These messages will arrive, or the link will be lost. */
    }
    bool has_missed = r->count > (is_same ? l->tally.count : 0);
    if (has_missed) {
        subscribers_drop_all(p);
    }
    if (r->node == sender || (has_missed && !is_earlier)) {
        if (!is_same) {
            links_tell_news(p); /* The tally of the earlier process is about to be forgotten. */
        }
        l->tally = (struct tally){r->start_number, r->count};
        l->has_news = l->has_news || (r->node == sender && r->count > 0);
    }
}

/* No node that keeps to its limits can fill the table, but a broken one must not fill memory. */
static bool has_room_for_topics(const struct pubsub *p)
{
    uint64_t each = (uint64_t)LIMIT_SUBSCRIPTIONS * (sizeof(struct topic) + 1) +
                    (uint64_t)LIMIT_SUBSCRIPTIONS_BYTES;
    return p->topics.bytes < each * p->link_count;
}

static void take_record(struct pubsub *p, uint32_t sender, const struct pubsub_record *r)
{
    struct topic *t = NULL;
    switch (r->type) {
    case PUBSUB_MESSAGE:
        links_of(p, sender)->tally.count++;
        links_of(p, sender)->has_news = true;
        subscribers_deliver(p, r->topic, r->text);
        return;
    case PUBSUB_INTEREST:
        t = has_room_for_topics(p) ? topic_find_or_add(p, r->topic) : topic_find(p, r->topic);
        if (t != NULL) {
            topic_set_count(p, t, sender, (uint32_t)r->count);
        }
        return;
    case PUBSUB_TALLY:
        take_tally(p, sender, r);
        return;
    case PUBSUB_SETTING:
        links_take_setting(p, r);
        return;
    }
}

static bool are_valid(struct bytes records)
{
    struct pubsub_record r;
    while (records.size > 0) {
        if (!pubsub_record_take(&records, &r) ||
            (r.type == PUBSUB_TALLY && (r.node == 0 || r.node > LIMIT_NODES))) {
            return false;
        }
    }
    return true;
}

enum status links_receive(struct pubsub *p, uint32_t node, struct bytes message)
{
    struct link *l = links_of(p, node);
    if (message.size < HEADER_BYTES) {
        return STATUS_MALFORMED;
    }
    struct bytes records = bytes_of(message.data + HEADER_BYTES, message.size - HEADER_BYTES);
    uint64_t position = get_u64_le(message.data + AT_POSITION);
    uint64_t acked = get_u64_le(message.data + AT_ACKED);
    bool is_greeting = message.data[AT_IS_GREETING] != 0;
    if (!(is_greeting || l->is_greeted) || acked > p->position || !are_valid(records)) {
        return STATUS_MALFORMED;
    }
    if (is_greeting) {
        links_lose(p, node);
    }
    struct pubsub_record record;
    while (pubsub_record_take(&records, &record)) {
        take_record(p, node, &record);
    }
    l->is_greeted = true;
    l->must_ack = l->must_ack || position != l->received;
    l->received = position;
    l->acked = acked > l->acked ? acked : l->acked;
    return STATUS_OK;
}
