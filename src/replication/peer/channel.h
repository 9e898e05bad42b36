/*
 * A channel carries one kind of message between a room and the same room on all other nodes. It has
 * a link to each connected node whose build knows that kind. What a link has taken arrives in order
 * unless the link ends. A message that finds no room either waits in the link's outbox, or leaves a
 * gap, which a greeting closes: a message that stands for all before it.
 */
#ifndef PEER_CHANNEL_H
#define PEER_CHANNEL_H

#include "base/bytes.h"
#include "base/level.h"
#include "base/limits.h"
#include "base/status.h"
#include "replication/peer/message_kind.h"
#include "replication/peer/peers.h"

/* An outbox that has grown larger than this is freed after use. */
#define CHANNEL_BYTES_KEPT (16u * KIB)

struct channel;

/* A node has one of these. It begins as zeros, and outlives its channels. */
struct channels {
    /* Nobody waits for a late node, so it has less room. Only a node with room is sent to. */
    bool (*has_room)(void *owner, uint32_t node, enum peer_class class, bool is_late);
    void (*send)(void *owner,
                 uint32_t node,
                 enum peer_class class,
                 struct bytes head,
                 struct bytes body);
    /* This is optional, and works like peers_link. */
    const struct peer_link *(*measure)(void *owner, uint32_t node);
    void *owner;
    struct channel *by_kind[UINT8_MAX + 1]; /* private */
};

/* `level` is the highest that both builds understand. Channels hear in the order of their kinds. */
void channels_connected(struct channels *all, uint32_t node, uint32_t level);
void channels_disconnected(struct channels *all, uint32_t node);
/* Returns MALFORMED if the kind has no channel, or if its room refuses the message. */
MUST_CHECK enum status channels_received(struct channels *all,
                                         uint8_t kind,
                                         uint32_t node,
                                         struct bytes message);

struct channel_protocol {
    enum message_kind kind;
    enum peer_class class;
    uint32_t level; /* A link needs builds that both understand it. */
    /* These two are optional, and find the link changed. The second comes even without a link. */
    void (*connected)(struct channel *c, uint32_t node);
    void (*disconnected)(struct channel *c, uint32_t node);
    /* The message begins with its kind, and is borrowed for the call. */
    enum status (*received)(struct channel *c, uint32_t node, struct bytes message);
};

/* A link that is down has the level 0, no gap and an empty outbox. */
struct channel_link {
    struct buf outbox;   /* empty, or one message that begins with the kind */
    uint64_t connection; /* counts how often it has come up */
    uint32_t level;      /* the highest that both builds understand */
    bool is_up;
    bool has_gap; /* The node needs a greeting, because the link is new or has lost a message. */
};

/* A room embeds this. It may read the fields, but changes them only through these functions. */
struct channel {
    const struct channel_protocol *protocol;
    struct channels *all;
    uint32_t last;                              /* No link above this has ever been up. */
    uint32_t self;                              /* the link that loops back, or 0 */
    struct channel_link links[LIMIT_NODES + 1]; /* by node number; [0] is never up */
};

/* No node may be connected yet. If `all` is NULL, none ever will be. */
void channel_init(struct channel *c, struct channels *all, const struct channel_protocol *protocol);
void channel_deinit(struct channel *c);

/* The number may have come from a peer. */
static inline bool channel_is_up(const struct channel *c, uint32_t node)
{
    return node <= c->last && c->links[node].is_up;
}

static inline uint32_t channel_level(const struct channel *c, uint32_t node)
{
    return node <= c->last ? c->links[node].level : 0;
}

/* Returns false, too, if the link is down. */
bool channel_has_room(const struct channel *c, uint32_t node, bool is_late);
/* Sends both parts as one message, past the outbox. Returns false if there is no room. */
bool channel_send(struct channel *c, uint32_t node, struct bytes head, struct bytes body);
/* Does the same in another class, so that the message has no order with the others. */
bool channel_send_as(struct channel *c,
                     uint32_t node,
                     enum peer_class class,
                     struct bytes head,
                     struct bytes body);
/* A room sets the gap when it drops a message, and clears it when it has sent a greeting. */
void channel_set_gap(struct channel *c, uint32_t node, bool has_gap);

/* Returns the outbox, to which the caller appends a record, or NULL if the link is down. */
struct buf *channel_outbox(struct channel *c, uint32_t node);
/* Sends the outboxes to the other nodes. Returns false if one has found no room, and stays. */
MUST_CHECK bool channel_flush(struct channel *c);
/* Gives this node a link to itself, so that a room can treat all nodes alike. */
void channel_loop_back(struct channel *c, uint32_t self);
/* Moves the outbox of that link into an empty buffer, whose memory it takes in exchange. */
void channel_take_own(struct channel *c, struct buf *inout_message);

#endif
