/*
 * This is the protocol between nodes: what they tell each other, and what the end of a link means.
 */
#include "base/assert.h"
#include "base/codec.h"
#include "messaging/pubsub/pubsub_internal.h"

#define HEADER_BYTES 18u

struct link *links_of(struct pubsub *p, uint32_t node)
{
    p->link_count = MAX(p->link_count, node);
    return &p->links[node - 1];
}

/* ---- sending --------------------------------------------------------------------------------- */

void links_tell(struct pubsub *p, const struct pubsub_record *record)
{
    size_t at = p->outbox.size;
    p->is_quiet = false;
    p->position++;
    p->own.published += pubsub_record_is_counted(record) ? 1 : 0;
    if (p->link_count == 1) {
        return;
    }
    pubsub_record_append(&p->outbox, record);
    if (pubsub_record_is_counted(record)) {
        struct bytes added = bytes_of(p->outbox.data + at, p->outbox.size - at);
        uint64_t now_us = env_now_us(p->options.env);
        distances_update(p, now_us);
        recent_add(&p->recent, added, now_us);
        if (p->has_farther && (record->type == PUBSUB_MESSAGE || record->type == PUBSUB_ORDERED)) {
            distances_note_message(p, record->topic);
        }
    } else {
        p->concerns_all = p->position;
    }
}

uint32_t links_told_count(struct pubsub *p, uint32_t count)
{
    if (count > LIMIT_DEFAULT_CONNECTIONS && *p->options.level < LEVEL_HOSTS) {
        p->has_understated = true;
        return LIMIT_DEFAULT_CONNECTIONS;
    }
    return MIN(count, LIMIT_CONNECTIONS); /* Those who have left count for a moment longer. */
}

void links_correct_counts(struct pubsub *p)
{
    if (!p->has_understated || *p->options.level < LEVEL_HOSTS) {
        return;
    }
    p->has_understated = false;
    for (uint32_t node = 1; node <= p->link_count; node++) {
        if (channel_is_up(&p->channel, node)) {
            links_of(p, node)->untold = topic_after(p, NULL);
        }
    }
}

static struct pubsub_record setting_record(const struct pubsub *p)
{
    struct pubsub_record r = p->setting;
    if (*p->options.level >= LEVEL_OPTION_EDITS) {
        r.type = PUBSUB_AGED_SETTING;
    }
    r.age_ms += (env_now_us(p->options.env) - p->setting_heard_us) / MS_US;
    return r;
}

void links_take_setting(struct pubsub *p, const struct pubsub_record *r)
{
    if (r->count > p->setting.count ||
        (r->count == p->setting.count && r->flags > p->setting.flags)) {
        p->setting = *r;
        p->setting_heard_us = env_now_us(p->options.env);
        p->passes_setting_on = p->options.take_setting == NULL ||
                               p->options.take_setting(p->options.owner, &p->setting);
        if (p->passes_setting_on) {
            struct pubsub_record told = setting_record(p);
            links_tell(p, &told);
        }
    }
}

static void send_to(struct pubsub *p, uint32_t node, struct bytes records)
{
    struct link *l = links_of(p, node);
    uint8_t head[HEADER_BYTES];
    struct encoder e = encoder_of(head, sizeof head);
    encode_u8(&e, MESSAGE_PUBSUB);
    encode_u8(&e, p->channel.links[node].has_gap);
    encode_u64(&e, p->position);
    encode_u64(&e, l->received);
    bool had_room = channel_send(&p->channel, node, bytes_of(head, sizeof head), records);
    ensure(had_room);
    channel_set_gap(&p->channel, node, false);
    l->must_ack = false;
    l->sent = p->own.published;
}

/* The own tally leaves out the messages that follow it. */
static void append_own(struct pubsub *p, const struct link *l, bool has_level, struct buf *out)
{
    struct buf messages = buf_empty(BUF_UNBOUNDED);
    struct pubsub_record own = tally_record(&p->own, p->options.node, has_level);
    if (has_level) {
        uint64_t unsent = p->own.published - l->sent;
        own.count -= recent_append(&p->recent, env_now_us(p->options.env), unsent, &messages);
    }
    pubsub_record_append(out, &own);
    buf_append_bytes(out, buf_bytes(&messages));
    buf_deinit(&messages);
}

/* The receiver can take one such piece in a turn. */
static void append_untold(struct pubsub *p, struct link *l, struct buf *out)
{
    for (uint64_t steps = 0; l->untold != NULL && steps < PUBSUB_TURN_STEPS;) {
        struct pubsub_record record = {
            .type = PUBSUB_INTEREST,
            .topic = l->untold->id,
            .count = links_told_count(p, topic_count_at(l->untold, p->options.node)),
        };
        steps += PUBSUB_VISIT_STEPS;
        if (record.count > 0) {
            steps += PUBSUB_INTEREST_STEPS + record.topic.name.size;
            pubsub_record_append(out, &record);
        }
        l->untold = topic_after(p, l->untold);
    }
}

/* An introduction has all tallies and tells all interest anew, so it stands for the outbox too. */
static void greet(struct pubsub *p, uint32_t node)
{
    struct link *l = links_of(p, node);
    bool has_level = channel_level(&p->channel, node) >= LEVEL_FAREWELL;
    struct buf records = buf_empty(BUF_UNBOUNDED);
    for (uint32_t other = 1; other <= p->link_count; other++) {
        const struct tally *newest = tallies_newest(links_of(p, other));
        struct pubsub_record record = tally_record(newest, other, has_level);
        if (newest->start_number != 0) {
            pubsub_record_append(&records, &record);
        }
    }
    append_own(p, l, has_level, &records);
    publish_append_counts(p, &records);
    if (p->passes_setting_on) {
        struct pubsub_record setting = setting_record(p);
        pubsub_record_append(&records, &setting);
    }
    l->untold = topic_after(p, NULL);
    append_untold(p, l, &records);
    send_to(p, node, buf_bytes(&records));
    buf_deinit(&records);
    p->is_quiet = false;
    witnesses_forget_polls(p); /* That node will acknowledge them without having seen them. */
}

/* Publishers do not wait for such a node, so nothing else bounds what is queued for it. */
static bool may_lag(const struct link *l)
{
    return l->acked < l->late_until || l->distance != DISTANCE_NEAR;
}

void links_send(struct pubsub *p)
{
    for (uint32_t node = 1; node <= p->link_count && !p->is_stopped; node++) {
        struct link *l = links_of(p, node);
        const struct channel_link *link = &p->channel.links[node];
        if (!link->is_up || !(link->has_gap || l->must_ack || p->outbox.size > 0)) {
            continue;
        }
        if (!channel_has_room(&p->channel, node, may_lag(l))) {
            p->is_quiet = false; /* Any turn may find room. */
            /* A second introduction will repeat what that node has missed, or tell it so. */
            channel_set_gap(&p->channel, node, link->has_gap || p->outbox.size > 0);
        } else if (link->has_gap) {
            greet(p, node);
        } else {
            send_to(p, node, buf_bytes(&p->outbox));
        }
    }
    buf_clear(&p->outbox, PUBSUB_BYTES_KEPT);
}

bool links_send_untold(struct pubsub *p)
{
    for (uint32_t node = 1; node <= p->link_count && !p->is_stopped; node++) {
        struct link *l = links_of(p, node);
        p->is_quiet = p->is_quiet && l->untold == NULL;
        if (l->untold != NULL && !p->channel.links[node].has_gap &&
            channel_has_room(&p->channel, node, may_lag(l))) {
            ensure(p->outbox.size == 0); /* The position that is sent along includes the outbox. */
            append_untold(p, l, &p->outbox);
            send_to(p, node, buf_bytes(&p->outbox));
            buf_clear(&p->outbox, PUBSUB_BYTES_KEPT);
            return true;
        }
    }
    return false;
}

bool links_have_work(const struct pubsub *p)
{
    for (uint32_t node = 1; node <= p->link_count; node++) {
        const struct link *l = &p->links[node - 1];
        const struct channel_link *link = &p->channel.links[node];
        if (tallies_have_work(l) || witnesses_need_poll(p, l) ||
            (link->is_up && (link->has_gap || l->must_ack || l->untold != NULL))) {
            return true;
        }
    }
    return false;
}

/* ---- receiving ------------------------------------------------------------------------------- */

/* From LEVEL_FAREWELL on, the tallies show whether a message is lost with the link. */
void links_lose(struct pubsub *p, uint32_t node)
{
    struct link *l = links_of(p, node);
    if (l->linked == NULL) {
        return;
    }
    witnesses_admit(p); /* Its answers count only while it is a witness itself. */
    l->linked = NULL;
    l->is_witness = false;
    l->poll = 0;
    work_queue_add(p, (struct job){.type = JOB_FORGET, .node = node});
    if (!pubsub_has_level(p)) {
        subscribers_disconnect_all(p);
    }
}

/* The next connection may be with another process, whose positions begin anew. */
void links_acknowledge(struct pubsub *p, const struct job *job)
{
    struct link *l = links_of(p, job->node);
    p->is_quiet = false;
    if (job->connection == p->channel.links[job->node].connection) {
        l->must_ack = l->must_ack || job->position != l->received;
        l->received = job->position;
    }
}

static void take_record(struct pubsub *p, uint32_t sender, const struct pubsub_record *r)
{
    switch (r->type) {
    case PUBSUB_MESSAGE:
        if (tallies_count_message(links_of(p, sender))) {
            work_queue_add_record(p, sender, r);
        }
        return;
    case PUBSUB_ORDERED:
    case PUBSUB_COMMIT:
    case PUBSUB_COUNT:
        if (tallies_count_message(links_of(p, sender))) {
            pubsub_order_take(p, sender, r);
        }
        return;
    case PUBSUB_KNOWN_COUNT:
        pubsub_order_take(p, sender, r);
        return;
    case PUBSUB_INTEREST:
        work_queue_add_record(p, sender, r);
        return;
    case PUBSUB_TALLY:
    case PUBSUB_NONCE_TALLY:
        if (r->node == sender && links_of(p, sender)->linked == NULL) {
            tallies_link(p, r);
        } else {
            tallies_hear(p, r);
        }
        return;
    case PUBSUB_POLL:
        tallies_hear(p, r);
        tallies_tell_news(p);
        return;
    case PUBSUB_SETTING:
    case PUBSUB_AGED_SETTING:
        links_take_setting(p, r);
        return;
    }
}

/* An introduction must have the tally of its sender, before any message. */
static bool are_valid(struct bytes records, uint32_t sender, bool is_introduction)
{
    bool is_linked = !is_introduction;
    struct pubsub_record r;
    while (records.size > 0) {
        if (!pubsub_record_take(&records, &r) || (pubsub_record_is_counted(&r) && !is_linked)) {
            return false;
        }
        if (pubsub_record_is_tally(&r)) {
            bool is_own = r.node == sender && r.type != PUBSUB_POLL;
            if (r.node == 0 || r.node > LIMIT_NODES || (is_own && r.start_number == 0)) {
                return false;
            }
            is_linked = is_linked || is_own;
        }
    }
    return is_linked;
}

enum status links_receive(struct pubsub *p, uint32_t node, struct bytes message)
{
    struct link *l = links_of(p, node);
    struct decoder d = decoder_of(message);
    (void)decode_u8(&d); /* the kind */
    bool is_introduction = decode_u8(&d) != 0;
    uint64_t position = decode_u64(&d); /* of the sender, after these records */
    uint64_t acked = decode_u64(&d);    /* our position, as far as the sender has it */
    struct bytes records = decode_rest(&d);
    if (d.has_failed || !(is_introduction || l->linked != NULL) || acked > p->position ||
        !are_valid(records, node, is_introduction)) {
        return STATUS_MALFORMED;
    }
    if (is_introduction) {
        links_lose(p, node);
    }
    struct pubsub_record record;
    while (pubsub_record_take(&records, &record)) {
        take_record(p, node, &record);
    }
    ensure(l->linked != NULL);
    struct job acknowledgement = {
        .type = JOB_ACKNOWLEDGE,
        .node = node,
        .position = position,
        .connection = p->channel.links[node].connection,
    };
    pubsub_order_acknowledge(p, acknowledgement);
    l->acked = MAX(l->acked, acked);
    return STATUS_OK;
}
