/*
 * Outgoing messages for a peer wait in one queue per class and leave in chunks, urgent ones first.
 */
#ifndef PEER_PEER_QUEUE_H
#define PEER_PEER_QUEUE_H

#include "base/list.h"
#include "peer/peers.h"

struct peer_queue {
    /* private */
    struct list messages[PEER_CLASS_COUNT];
    uint64_t bytes[PEER_CLASS_COUNT]; /* unsent bytes per class */
    uint64_t memory;
};

/* A chunk is a part of a message. Its bytes are borrowed until peer_queue_drop. */
struct peer_chunk {
    enum peer_class class;
    struct bytes bytes;
    bool is_last;
};

void peer_queue_init(struct peer_queue *q);
/* Drops all messages; the queue may be used again. */
void peer_queue_clear(struct peer_queue *q);

/* Queues a copy of 1 … PEER_MESSAGE_BYTES_MAX bytes. Returns false if the window is full. */
bool peer_queue_add(struct peer_queue *q,
                    enum peer_class class,
                    const struct bytes *parts,
                    size_t part_count);
/*
 * Works like peer_queue_add, but copies only `head` and references the `memory` that holds `body`.
 */
bool peer_queue_add_shared(struct peer_queue *q,
                           enum peer_class class,
                           struct bytes head,
                           struct bytes body,
                           struct shared *memory);
/* Gets the next chunk of one class. Returns false if there is none. */
bool peer_queue_peek_class(const struct peer_queue *q,
                           enum peer_class class,
                           size_t size_max,
                           struct peer_chunk *out_chunk);
/* Gets up to size_max bytes from the most urgent nonempty class. Returns false if all are empty. */
bool peer_queue_peek(const struct peer_queue *q, size_t size_max, struct peer_chunk *out_chunk);
/* Removes a peeked chunk from the queue after it was sent. */
void peer_queue_drop(struct peer_queue *q, const struct peer_chunk *chunk);

bool peer_queue_is_empty(const struct peer_queue *q);

#endif
