/* A notice says what has happened to a claim. It is a hint, and may be lost with its leader. */
#ifndef LOCK_NOTICE_H
#define LOCK_NOTICE_H

#include "base/bytes.h"

/* The notices about a lock are published on the channel with this prefix and its name. */
#define LOCK_CHANNEL "__lock__:"

/* These numbers are on the wire, so only append to them. */
enum lock_event {
    LOCK_EVENT_GRANTED = 0,
    LOCK_EVENT_CHANGED = 1, /* The holder has new data, or has become a reader. */
    LOCK_EVENT_RELEASED = 2,
    LOCK_EVENT_DANGER = 3, /* A third of the lease is left. */
    LOCK_EVENT_LOST = 4,
    LOCK_EVENT_LEFT = 5, /* A waiter has left the queue without a grant. */
    LOCK_EVENT_COUNT
};

/* This names a client's connection for all time. */
struct lock_client {
    uint32_t node;
    uint32_t start_number;
    uint64_t id; /* 0 if the client cannot take pushes */
};

/* All bytes are borrowed. */
struct lock_notice {
    enum lock_event event;
    struct bytes name;
    struct bytes owner;
    uint64_t token;
    struct lock_client client; /* the last that has asked for the claim */
    uint64_t number;           /* of the claim */
    bool ends_wait;
};

/* Appends the message for the channel: the event, the token and the owner. */
void lock_notice_text(const struct lock_notice *n, struct buf *out);
/* Appends the RESP3 push for the client. */
void lock_notice_push(const struct lock_notice *n, struct buf *out);

/* These encode and decode a MESSAGE_LOCKS, which has what the push needs
 * (docs/internals/protocol.md). */
void lock_notice_append(struct buf *out, const struct lock_notice *n);
bool lock_notice_read(struct bytes message, struct lock_notice *out);

/* Writes a token as a bulk string, because Lua and JavaScript would round a number (LOCK-13). */
void lock_write_token(struct buf *out, uint64_t token);

#endif
