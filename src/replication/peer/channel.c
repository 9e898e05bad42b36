#include "replication/peer/channel.h"

#include "base/assert.h"

void channel_init(struct channel *c, struct channels *all, const struct channel_protocol *protocol)
{
    *c = (struct channel){.protocol = protocol, .all = all};
    if (all != NULL) {
        ensure(all->by_kind[protocol->kind] == NULL);
        all->by_kind[protocol->kind] = c;
    }
}

void channel_deinit(struct channel *c)
{
    for (uint32_t node = 1; node <= c->last; node++) {
        buf_deinit(&c->links[node].outbox);
    }
    if (c->all != NULL) {
        c->all->by_kind[c->protocol->kind] = NULL;
    }
}

/* ---- links ----------------------------------------------------------------------------------- */

static struct channel_link *open_link(struct channel *c, uint32_t node)
{
    ensure(node >= 1 && node <= LIMIT_NODES && !c->links[node].is_up);
    struct channel_link *link = &c->links[node];
    c->last = MAX(c->last, node);
    buf_init(&link->outbox, BUF_UNBOUNDED);
    link->connection++;
    link->is_up = true;
    return link;
}

void channels_connected(struct channels *all, uint32_t node, uint32_t level)
{
    for (size_t kind = 0; kind <= UINT8_MAX; kind++) {
        struct channel *c = all->by_kind[kind];
        if (c == NULL || level < c->protocol->level) {
            continue;
        }
        struct channel_link *link = open_link(c, node);
        link->level = level;
        link->has_gap = true;
        if (c->protocol->connected != NULL) {
            c->protocol->connected(c, node);
        }
    }
}

void channels_disconnected(struct channels *all, uint32_t node)
{
    for (size_t kind = 0; kind <= UINT8_MAX; kind++) {
        struct channel *c = all->by_kind[kind];
        if (c == NULL) {
            continue;
        }
        buf_deinit(&c->links[node].outbox);
        c->links[node] = (struct channel_link){.connection = c->links[node].connection};
        if (c->protocol->disconnected != NULL) {
            c->protocol->disconnected(c, node);
        }
    }
}

enum status channels_received(struct channels *all,
                              uint8_t kind,
                              uint32_t node,
                              struct bytes message)
{
    struct channel *c = all->by_kind[kind];
    return c != NULL ? c->protocol->received(c, node, message) : STATUS_MALFORMED;
}

/* ---- sending --------------------------------------------------------------------------------- */

bool channel_has_room(const struct channel *c, uint32_t node, bool is_late)
{
    return channel_is_up(c, node) &&
           c->all->has_room(c->all->owner, node, c->protocol->class, is_late);
}

bool channel_send(struct channel *c, uint32_t node, struct bytes head, struct bytes body)
{
    return channel_send_as(c, node, c->protocol->class, head, body);
}

bool channel_send_as(struct channel *c,
                     uint32_t node,
                     enum peer_class class,
                     struct bytes head,
                     struct bytes body)
{
    if (!channel_is_up(c, node) || !c->all->has_room(c->all->owner, node, class, false)) {
        return false;
    }
    c->all->send(c->all->owner, node, class, head, body);
    return true;
}

void channel_set_gap(struct channel *c, uint32_t node, bool has_gap)
{
    ensure(channel_is_up(c, node));
    c->links[node].has_gap = has_gap;
}

/* ---- outboxes -------------------------------------------------------------------------------- */

struct buf *channel_outbox(struct channel *c, uint32_t node)
{
    if (!channel_is_up(c, node)) {
        return NULL;
    }
    struct buf *outbox = &c->links[node].outbox;
    if (outbox->size == 0) {
        buf_append(outbox, &(uint8_t){(uint8_t)c->protocol->kind}, 1);
    }
    return outbox;
}

bool channel_flush(struct channel *c)
{
    bool is_all_sent = true;
    for (uint32_t node = 1; node <= c->last; node++) {
        struct buf *outbox = &c->links[node].outbox;
        if (outbox->size == 0 || node == c->self) {
            continue;
        }
        if (channel_send(c, node, buf_bytes(outbox), (struct bytes){0})) {
            buf_clear(outbox, CHANNEL_BYTES_KEPT);
        } else {
            is_all_sent = false;
        }
    }
    return is_all_sent;
}

void channel_loop_back(struct channel *c, uint32_t self)
{
    c->self = self;
    open_link(c, self);
}

void channel_take_own(struct channel *c, struct buf *inout_message)
{
    ensure(c->self != 0 && inout_message->size == 0);
    struct buf message = c->links[c->self].outbox;
    c->links[c->self].outbox = *inout_message;
    *inout_message = message;
}
