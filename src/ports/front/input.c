#include "ports/front/input.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_parser.h"

/* The front must fit the headroom, an incomplete command and the block that may complete it. */
#define FRONT_BYTES_MAX (INPUT_ROOM_BYTES + RESP_REQUEST_BYTES_MAX + INPUT_BLOCK_BYTES)
/* A connection keeps a buffer of up to this size between commands. */
#define FRONT_BYTES_KEPT (1u * KIB)

/* A block stores up to INPUT_BLOCK_BYTES that were read ahead. */
struct input_block {
    struct list link;
    struct buf bytes;
};

static struct input_block *block_of(struct list *link)
{
    return container_of(link, struct input_block, link);
}

void input_init(struct input *in)
{
    *in = (struct input){.is_short = true};
    buf_init(&in->front, FRONT_BYTES_MAX);
    list_init(&in->ahead);
}

void input_clear(struct input *in)
{
    list_drain(link, &in->ahead) {
        buf_deinit(&block_of(link)->bytes);
        mem_free(block_of(link));
    }
    buf_clear(&in->front, 0);
    in->taken = 0;
    in->size = 0;
    in->memory = 0;
    in->is_short = true;
}

/* ---- appending ------------------------------------------------------------------------------- */

/* Returns a new buffer with headroom followed by a copy of rest. */
static struct buf fresh_front(struct bytes rest)
{
    struct buf fresh = buf_empty(FRONT_BYTES_MAX);
    memset(buf_reserve(&fresh, INPUT_ROOM_BYTES + rest.size), 0, INPUT_ROOM_BYTES);
    buf_extend(&fresh, INPUT_ROOM_BYTES);
    buf_append_bytes(&fresh, rest);
    return fresh;
}

/*
 * Discards the taken bytes but keeps the headroom. A buffer that grew for a large command is
 * replaced, so that its memory does not outlive the command.
 */
static void drop_taken(struct input *in)
{
    struct bytes rest = input_front(in);
    bool is_wide = in->front.capacity > 4 * (size_t)INPUT_BLOCK_BYTES &&
                   rest.size <= INPUT_BLOCK_BYTES && in->taken > INPUT_ROOM_BYTES;
    if (in->front.size == 0 && in->front.capacity > INPUT_ROOM_BYTES) {
        buf_extend(&in->front, INPUT_ROOM_BYTES); /* input_take has kept this buffer for reuse. */
    } else if (is_wide || in->taken < INPUT_ROOM_BYTES) {
        struct buf fresh = fresh_front(rest);
        buf_deinit(&in->front);
        in->front = fresh;
    } else {
        buf_drop_front(&in->front, in->taken - INPUT_ROOM_BYTES);
    }
    in->taken = INPUT_ROOM_BYTES;
}

static void append_to_front(struct input *in, struct bytes bytes)
{
    in->memory -= in->front.capacity;
    drop_taken(in);
    buf_append_bytes(&in->front, bytes);
    in->memory += in->front.capacity;
}

/* Appends as much as fits into the last block, or a new one, and returns the bytes appended. */
static size_t append_to_last(struct input *in, struct bytes bytes)
{
    struct input_block *last = block_of(in->ahead.prev);
    if (list_is_empty(&in->ahead) || buf_room(&last->bytes) == 0) {
        last = mem_alloc_zero(sizeof *last);
        buf_init(&last->bytes, INPUT_BLOCK_BYTES);
        list_append(&in->ahead, &last->link);
        in->memory += sizeof *last;
    }
    size_t room = buf_room(&last->bytes);
    size_t size = MIN(bytes.size, room);
    in->memory -= last->bytes.capacity;
    buf_append(&last->bytes, bytes.data, size);
    in->memory += last->bytes.capacity;
    return size;
}

void input_append(struct input *in, struct bytes bytes)
{
    size_t done = 0;
    if (in->is_short) {
        /* No blocks are waiting, so these bytes continue the current command. */
        done = MIN(bytes.size, INPUT_BLOCK_BYTES);
        append_to_front(in, bytes_of(bytes.data, done));
    }
    while (done < bytes.size) {
        done += append_to_last(in, bytes_of(bytes.data + done, bytes.size - done));
    }
    in->size += bytes.size;
    in->is_short = in->is_short && bytes.size == 0;
}

/* ---- consuming ------------------------------------------------------------------------------- */

void input_copy(const struct input *in, struct buf *out)
{
    struct bytes next = input_front(in);
    for (struct list *link = in->ahead.next;; link = link->next) {
        buf_append(out, next.data, MIN(next.size, buf_room(out)));
        if (link == &in->ahead || buf_room(out) == 0) {
            return;
        }
        next = buf_bytes(&block_of(link)->bytes);
    }
}

void input_take(struct input *in, size_t size)
{
    ensure(size <= in->front.size - in->taken);
    in->taken += size;
    in->size -= size;
    if (in->taken == in->front.size) {
        in->memory -= in->front.capacity;
        buf_clear(&in->front, FRONT_BYTES_KEPT);
        in->memory += in->front.capacity;
        in->taken = 0;
        in->is_short = list_is_empty(&in->ahead);
    }
}

void input_give(struct input *in, size_t size, struct buf *out_memory)
{
    ensure(in->taken >= INPUT_ROOM_BYTES && size <= in->front.size - in->taken);
    in->memory -= in->front.capacity;
    struct bytes rest = input_front(in);
    struct buf fresh = fresh_front(bytes_from(rest, size));
    in->front.size = in->taken + size;
    buf_move(out_memory, &in->front);
    in->front = fresh;
    in->taken = INPUT_ROOM_BYTES;
    in->size -= size;
    in->memory += in->front.capacity;
    in->is_short = in->front.size == in->taken && list_is_empty(&in->ahead);
}

bool input_refill(struct input *in)
{
    struct list *link = list_take_first(&in->ahead);
    if (link == NULL) {
        in->is_short = true;
        return false;
    }
    struct input_block *block = block_of(link);
    in->memory -= sizeof *block + block->bytes.capacity;
    if (in->front.size == in->taken) {
        in->memory += block->bytes.capacity - in->front.capacity;
        buf_deinit(&in->front);
        in->front = block->bytes;
        in->front.size_max = FRONT_BYTES_MAX;
        in->taken = 0;
    } else {
        append_to_front(in, buf_bytes(&block->bytes));
        buf_deinit(&block->bytes);
    }
    mem_free(block);
    return true;
}
