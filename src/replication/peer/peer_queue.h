/*
 * Outgoing messages for a peer wait in one queue per class and leave in chunks.
 */
#ifndef PEER_PEER_QUEUE_H
#define PEER_PEER_QUEUE_H

#include "base/list.h"
#include "replication/peer/peers.h"

struct peer_queue {
    uint64_t bytes[PEER_CLASS_COUNT]; /* unsent bytes per class */
    uint64_t memory;                  /* It is 0 only if all classes are empty. */
    /* private */
    struct list messages[PEER_CLASS_COUNT];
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
/* Returns the next chunk of a class that is not empty. */
struct peer_chunk peer_queue_peek(const struct peer_queue *q,
                                  enum peer_class class,
                                  size_t size_max);
/* Removes a peeked chunk from the queue after it was sent. */
void peer_queue_drop(struct peer_queue *q, const struct peer_chunk *chunk);

uint64_t peer_queue_bytes(const struct peer_queue *q);
bool peer_queue_is_empty(const struct peer_queue *q);

#endif
