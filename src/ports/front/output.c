#include "ports/front/output.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"

/* A reply of at least this size is not copied. */
#define REPLY_LARGE_BYTES (16u * KIB)
/* Small replies are added to a block until it reaches this size. */
#define BLOCK_BYTES_MAX (64u * KIB)
/* A connection keeps a block of up to this size between replies. */
#define BLOCK_BYTES_KEPT (1u * KIB)

struct output_block {
    struct list link;
    struct buf bytes;
    /*
     * Unless this is NULL, the block is a prefix of it, and `bytes` has only a size and a capacity.
     * Others may append to it, up to twice BLOCK_BYTES_MAX, but never change it otherwise.
     */
    struct shared *shared;
};

static struct output_block *block_of(struct list *link)
{
    return container_of(link, struct output_block, link);
}

void output_init(struct output *out)
{
    *out = (struct output){0};
    list_init(&out->blocks);
}

static void block_destroy(struct output *out, struct output_block *block)
{
    out->memory -= sizeof *block + block->bytes.capacity;
    list_remove(&block->link);
    buf_deinit(&block->bytes);
    shared_unref(block->shared);
    mem_free(block);
}

void output_clear(struct output *out)
{
    while (!list_is_empty(&out->blocks)) {
        block_destroy(out, block_of(out->blocks.next));
    }
    ensure(out->memory == 0);
    out->size = 0;
    out->leaving = 0;
    out->passed = 0;
}

/* ---- appending ------------------------------------------------------------------------------- */

static struct output_block *add_block(struct output *out)
{
    struct output_block *block = mem_alloc_zero(sizeof *block);
    buf_init(&block->bytes, BUF_UNBOUNDED); /* the connection enforces LIMIT_OUTPUT_BYTES */
    list_append(&out->blocks, &block->link);
    out->memory += sizeof *block;
    return block;
}

static void unshare(struct output_block *block)
{
    struct bytes own = bytes_of(block->shared->buf.data, block->bytes.size);
    reached("server: an output stops sharing its pushes");
    buf_init(&block->bytes, BUF_UNBOUNDED);
    buf_append_bytes(&block->bytes, own);
    shared_unref(block->shared);
    block->shared = NULL;
}

void output_append(struct output *out, struct bytes replies)
{
    struct output_block *last = block_of(out->blocks.prev);
    if (replies.size == 0) {
        return;
    }
    if (list_is_empty(&out->blocks) || last->bytes.size >= BLOCK_BYTES_MAX) {
        last = add_block(out);
    }
    out->memory -= last->bytes.capacity;
    if (last->shared != NULL) {
        unshare(last);
    }
    buf_append_bytes(&last->bytes, replies);
    out->memory += last->bytes.capacity;
    out->size += replies.size;
}

/* Returns false if another output has continued the block with something else. */
static bool extend_shared(struct output *out, struct output_block *block, struct bytes push)
{
    struct buf *all = &block->shared->buf;
    size_t at = block->bytes.size;
    if (at == all->size) {
        buf_append_bytes(all, push);
    } else if (push.size > all->size - at ||
               !bytes_equal(push, bytes_of(all->data + at, push.size))) {
        return false;
    }
    out->memory += all->capacity - block->bytes.capacity;
    out->size += push.size;
    block->bytes.capacity = all->capacity;
    block->bytes.size += push.size;
    return true;
}

/* The memory has no room to spare, because each of a crowd may count it. */
static struct shared *create_shared(size_t capacity)
{
    struct buf room = buf_empty(capacity);
    (void)buf_reserve(&room, capacity);
    room.size_max = BUF_UNBOUNDED;
    return shared_create(&room);
}

void output_push(struct output *out, struct bytes push, struct shared **inout_latest)
{
    struct output_block *last = block_of(out->blocks.prev);
    if (push.size == 0) {
        return;
    }
    if (out->size == 0) {
        output_clear(out);
    } else if (last->bytes.size < BLOCK_BYTES_MAX) {
        /* A turn sends only a few blocks, so they must be full to keep up with the publishers. */
        bool may_share = last->shared != NULL && push.size <= BLOCK_BYTES_MAX;
        if (!may_share || !extend_shared(out, last, push)) {
            output_append(out, push);
        }
        return;
    }
    last = add_block(out);
    last->shared = *inout_latest;
    if (last->shared != NULL && extend_shared(out, last, push)) {
        reached("server: outputs share a push");
    } else {
        shared_unref(*inout_latest);
        last->shared = *inout_latest = create_shared(push.size);
        (void)extend_shared(out, last, push);
    }
    (void)shared_ref(last->shared);
}

void output_take(struct output *out, struct buf *reply)
{
    if (reply->size < REPLY_LARGE_BYTES) {
        output_append(out, buf_bytes(reply));
        reply->size = 0;
        return;
    }
    if (out->size == 0) {
        output_clear(out);
    }
    struct output_block *block = add_block(out);
    struct buf empty = block->bytes;
    block->bytes = *reply;
    *reply = empty;
    out->memory += block->bytes.capacity;
    out->size += block->bytes.size;
}

/* ---- sending --------------------------------------------------------------------------------- */

struct bytes output_next(struct output *out, size_t size_max)
{
    if (out->size == 0) {
        return bytes_of(NULL, 0);
    }
    if (out->leaving == 0) {
        out->leaving = out->size;
    }
    const struct output_block *first = block_of(out->blocks.next);
    const uint8_t *data = first->shared != NULL ? first->shared->buf.data : first->bytes.data;
    size_t size = first->bytes.size - out->passed;
    size = MIN(size, out->leaving); /* the block may have grown since */
    ensure(size > 0);
    return bytes_of(data + out->passed, MIN(size, size_max));
}

void output_pass(struct output *out, size_t size)
{
    if (size == 0) {
        return; /* there may be no block */
    }
    struct output_block *first = block_of(out->blocks.next);
    ensure(size <= first->bytes.size - out->passed);
    ensure(size <= out->leaving);
    out->passed += size;
    out->size -= size;
    out->leaving -= size;
    if (out->passed < first->bytes.size) {
        return;
    }
    out->passed = 0;
    if (out->size == 0 && first->shared == NULL && first->bytes.capacity <= BLOCK_BYTES_KEPT) {
        first->bytes.size = 0; /* keep the block for the next reply */
    } else {
        block_destroy(out, first);
    }
}

bool output_drop_waiting(struct output *out)
{
    struct output_block *first = block_of(out->blocks.next);
    bool has_dropped = false;
    if (out->passed == 0) {
        has_dropped = out->size > 0;
        output_clear(out);
        return has_dropped;
    }
    while (out->blocks.prev != &first->link) {
        block_destroy(out, block_of(out->blocks.prev));
        has_dropped = true;
    }
    out->size = first->bytes.size - out->passed;
    out->leaving = out->size;
    return has_dropped;
}
