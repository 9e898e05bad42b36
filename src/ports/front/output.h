/*
 * The output queues a connection's replies for its socket. Small replies are coalesced. A large
 * reply is never copied: it is sent in pieces from the memory that it was written to.
 */
#ifndef FRONT_OUTPUT_H
#define FRONT_OUTPUT_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/shared.h"

struct output {
    size_t size;     /* bytes not yet handed to the socket */
    uint64_t memory; /* heap bytes */
    /* private */
    struct list blocks; /* struct output_block: whole replies */
    size_t leaving;     /* the part of `size` that was queued when the current send began */
    size_t passed;      /* bytes of the first block already handed to the socket */
};

void output_init(struct output *out);
/* Discards the contents and frees the memory. The output remains usable. */
void output_clear(struct output *out);

/* Appends complete replies and leaves `reply` empty. A large buffer is taken over, not copied. */
void output_take(struct output *out, struct buf *reply);
void output_append(struct output *out, struct bytes replies);
/*
 * Appends what many outputs may get one after the other. They share its memory for as long as they
 * get the same, but each counts it in full. `inout_latest` lets them find each other. It starts as
 * NULL, and is a reference that the caller may drop at any time.
 */
void output_push(struct output *out, struct bytes push, struct shared **inout_latest);

/* Returns the bytes queued after the current send. They pile up if the client does not read. */
static inline size_t output_waiting(const struct output *out)
{
    return out->size - out->leaving;
}

/* Returns up to size_max bytes to send next, or nothing if the output is empty. */
struct bytes output_next(struct output *out, size_t size_max);
/* Consumes size bytes that the socket has accepted. */
void output_pass(struct output *out, size_t size);
/* Drops all replies but those that may be partly sent. Returns whether it dropped any. */
bool output_drop_waiting(struct output *out);

#endif
