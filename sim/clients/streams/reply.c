/* This file reads the replies to the batches of streams.c, and records them in the history. */
#include "sim/clients/streams/streams.h"
#include "sim/clients/values.h"

#define ACK_PER_MILLE 800

/* ---- values ---------------------------------------------------------------------------------- */

static struct resp_value take(struct stream_client *c, struct bytes *rest, enum resp_type type)
{
    struct resp_value v = asker_take(rest);
    if (v.type != type) {
        asker_fail(&c->asker, "a reply about a stream has the wrong shape");
        return (struct resp_value){0};
    }
    return v;
}

/* Takes the leading digits off the text, and the byte behind them. */
static uint64_t take_digits(struct bytes *text)
{
    uint64_t number = 0;
    while (text->size > 0) {
        unsigned digit = text->data[0] - (unsigned)'0';
        *text = bytes_of(text->data + 1, text->size - 1);
        if (digit > 9) {
            break;
        }
        number = number * 10 + digit;
    }
    return number;
}

static uint32_t take_number(struct stream_client *c, struct bytes *rest)
{
    struct bytes text = take(c, rest, RESP_TYPE_BULK).text;
    return (uint32_t)take_digits(&text);
}

static uint64_t take_id(struct stream_client *c, struct bytes *rest)
{
    struct bytes text = take(c, rest, RESP_TYPE_BULK).text;
    uint64_t ms = take_digits(&text);
    return ms << STREAM_SEQUENCE_BITS | take_digits(&text);
}

static int64_t take_length(struct stream_client *c, struct bytes *rest)
{
    return take(c, rest, RESP_TYPE_ARRAY).count;
}

/* Takes the next reply only if it is an error. */
static enum fate take_error(struct stream_client *c, struct bytes *rest)
{
    if (!starts_with(*rest, "-")) {
        return FATE_TOLD;
    }
    struct resp_value error = asker_take(rest);
    return asker_fate_of_error(&c->asker, &error);
}

/* `read` is NULL for entries that were claimed. */
static void take_entries(struct stream_client *c, struct bytes *rest, struct entries_read *read)
{
    struct streams *s = c->streams;
    for (int64_t left = take_length(c, rest); left > 0; left--) {
        (void)take_length(c, rest);
        uint64_t id = take_id(c, rest);
        (void)take_length(c, rest);
        (void)take(c, rest, RESP_TYPE_BULK);
        uint32_t number = take_number(c, rest);
        (void)take(c, rest, RESP_TYPE_BULK);
        struct added_entry *e = stream_history_at(&s->history, number);
        if (take_number(c, rest) != 0 || e == NULL) {
            asker_fail(&c->asker, "an entry is invented");
            return;
        }
        stream_history_see(&s->history, e, read != NULL ? read->key : c->batch.key, id);
        if (read != NULL) {
            stream_history_give(&s->history, e, read);
        } else {
            s->claimed++;
        }
        if (c->batch.group == STREAM_NO_GROUP) {
            c->positions[e->key] = id;
        } else if (c->ack_count < STREAM_BATCH_MAX && prng_chance(&s->prng, ACK_PER_MILLE)) {
            c->acks[c->ack_count++] = number;
            c->ack_group = c->batch.group;
        }
    }
}

/* ---- commands -------------------------------------------------------------------------------- */

static void hear_acks(struct stream_client *c, struct bytes *rest)
{
    for (unsigned i = 0; i < c->ack_count; i++) {
        struct added_entry *e = stream_history_at(&c->streams->history, c->acks[i]);
        if (take_error(c, rest) != FATE_TOLD || take(c, rest, RESP_TYPE_INTEGER).integer == 0) {
            continue;
        }
        if (e->deliveries[c->ack_group].is_acked) {
            asker_fail(&c->asker, "an entry is acknowledged twice");
        }
        e->deliveries[c->ack_group].is_acked = true;
    }
}

/* Takes all that precedes the replies of the commands in a transaction or script. */
static enum fate unwrap(struct stream_client *c, struct bytes *rest)
{
    while (starts_with(*rest, "+")) {
        (void)asker_take(rest);
    }
    enum fate fate = take_error(c, rest);
    if (fate == FATE_TOLD) {
        (void)take_length(c, rest);
    }
    return fate;
}

static void hear_added(struct stream_client *c, enum fate fate, struct bytes *rest)
{
    struct stream_history *h = &c->streams->history;
    bool is_atomic = c->batch.wrapping != STREAM_PLAIN;
    uint64_t last[STREAM_KEYS] = {0};
    for (unsigned i = 0; i < c->batch.count; i++) {
        struct added_entry *e = stream_history_at(h, c->batch.first_added + i);
        enum fate own = fate == FATE_TOLD && !is_atomic ? take_error(c, rest) : fate;
        e->is_refused = own == FATE_REFUSED;
        e->is_with_previous = is_atomic && i > 0;
        if (own != FATE_TOLD) {
            continue;
        }
        stream_history_see(h, e, e->key, take_id(c, rest));
        tally_add(&c->streams->together, h->world, is_atomic ? 1 : 0);
        if (e->id <= last[e->key]) {
            asker_fail(&c->asker, "the ids of a batch go back");
        }
        last[e->key] = e->id;
    }
}

static void hear_read(struct stream_client *c, bool is_told, struct bytes *rest)
{
    struct streams *s = c->streams;
    struct stream_batch *b = &c->batch;
    bool is_nil = is_told && starts_with(*rest, "*-1");
    int64_t left = is_told && !is_nil ? take_length(c, rest) : 0;
    for (struct entries_read *r = b->reads; r < b->reads + b->count; r++) {
        struct bytes ahead = *rest;
        r->group = b->group;
        r->consumer = c->number;
        r->sent_us = c->asker.sent_us;
        r->turn_us = c->asker.last_turn_us;
        r->ended_us = s->history.world->now_us;
        r->over_us = sim_conn_over_us(c->asker.sent_on);
        r->is_told = is_told;
        r->is_nil = is_nil;
        if (left > 0 && take_length(c, &ahead) == 2 && take_number(c, &ahead) == r->key) {
            left--;
            *rest = ahead;
            take_entries(c, rest, r);
        }
        stream_history_end_read(&s->history, r);
        tally_add(b->group == STREAM_NO_GROUP ? &s->read : &s->delivered,
                  s->history.world,
                  r->given);
    }
    if (left > 0) {
        asker_fail(&c->asker, "a read gets other streams than it has named");
    }
}

static void hear_pending(struct stream_client *c, struct bytes *rest)
{
    for (int64_t left = take_length(c, rest); left > 0; left--) {
        (void)take_length(c, rest);
        uint64_t id = take_id(c, rest);
        uint32_t owner = take_number(c, rest);
        (void)take(c, rest, RESP_TYPE_INTEGER);
        int64_t deliveries = take(c, rest, RESP_TYPE_INTEGER).integer;
        struct added_entry *e = stream_history_find(&c->streams->history, c->batch.key, id);
        if (e == NULL) {
            continue; /* It was trimmed before anybody saw it. */
        }
        struct entry_delivery *d = &e->deliveries[c->batch.group];
        bool has_moved = deliveries != 1 || (d->given_us != 0 && d->consumer != owner);
        if (has_moved && owner != STREAM_CLAIMER) {
            asker_fail(&c->asker, "an entry has changed its consumer without a claim");
        }
        d->is_pending = true;
    }
}

bool stream_client_hear(struct stream_client *c, enum fate fate, struct bytes replies)
{
    const struct stream_batch *b = &c->batch;
    bool was_sent = fate != FATE_REFUSED;
    if (fate == FATE_TOLD) {
        hear_acks(c, &replies);
        if (b->wrapping != STREAM_PLAIN) {
            fate = unwrap(c, &replies);
        } else if (b->verb != STREAM_ADD && !starts_with(replies, "-BUSYGROUP")) {
            fate = take_error(c, &replies);
        }
    }
    c->ack_count = 0;
    if (b->verb == STREAM_ADD) {
        hear_added(c, fate, &replies);
    } else if (b->verb == STREAM_READ && was_sent) {
        hear_read(c, fate == FATE_TOLD, &replies);
    } else if (b->verb == STREAM_CREATE && fate == FATE_TOLD) {
        c->streams->has_group[b->key][b->group] = true;
    } else if (b->verb == STREAM_CLAIM && fate == FATE_TOLD) {
        (void)take_length(c, &replies);
        (void)take_id(c, &replies);
        take_entries(c, &replies, NULL);
    } else if (b->verb == STREAM_PENDING && fate == FATE_TOLD) {
        hear_pending(c, &replies);
    }
    return fate == FATE_TOLD;
}
