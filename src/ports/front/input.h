/*
 * The input buffers the bytes that a connection has sent but that have not run yet. The current
 * command is contiguous, as the parser requires. Bytes read ahead wait in blocks and are not moved
 * until needed, so consuming a long input takes linear time even a few commands at a time.
 */
#ifndef FRONT_INPUT_H
#define FRONT_INPUT_H

#include "base/bytes.h"
#include "base/limits.h"
#include "base/list.h"

#define INPUT_BLOCK_BYTES (64u * KIB)
/* This much headroom lets a large command be encoded in place (entry_join). */
#define INPUT_ROOM_BYTES 64u

struct input {
    size_t size;     /* bytes not yet taken */
    uint64_t memory; /* heap bytes */
    /* The input is empty or has only an incomplete command, so more bytes must arrive first. */
    bool is_short;
    /* private */
    struct buf front;  /* contiguous bytes: taken commands, then the current one */
    size_t taken;      /* offset of the current command in `front` */
    struct list ahead; /* struct input_block */
};

void input_init(struct input *in);
/* Discards the contents and frees the memory. The input remains usable. */
void input_clear(struct input *in);
void input_append(struct input *in, struct bytes bytes);

/*
 * Returns the contiguous bytes from the start of the current command. They may be empty, part of a
 * command, or several commands. Every call starts at the same byte until input_take.
 */
static inline struct bytes input_front(const struct input *in)
{
    bool is_empty = in->front.size == in->taken; /* front.data may then be NULL */
    return bytes_of(is_empty ? NULL : in->front.data + in->taken, in->front.size - in->taken);
}
/* Appends as much of the input as `out` has room for. */
void input_copy(const struct input *in, struct buf *out);
/* Consumes size bytes from the front. */
void input_take(struct input *in, size_t size);
/* Consumes size bytes and hands over their memory, with at least INPUT_ROOM_BYTES of headroom. */
void input_give(struct input *in, size_t size, struct buf *out_memory);
/*
 * Moves the next block to the front; call it when input_front has no complete command. If there is
 * no block, returns false and sets is_short until more bytes arrive.
 */
bool input_refill(struct input *in);
/* Ends that wait for more bytes, for a reader that now makes do with those it has. */
static inline void input_offer_again(struct input *in)
{
    in->is_short = in->size == 0;
}

#endif
