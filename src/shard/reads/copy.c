/*
 * A worker copies large values into the reply of a read. Later reads with the same order token wait
 * meanwhile. The copy owns its memory, because the read may be refused and freed before the copy
 * ends.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "shard/reads/parts.h"

/* Describes a worker's running copy of large values into a reply. */
struct read_copy {
    struct store_copy copy;
    struct list link; /* in read_copies.running */
    struct shard *shard;
    struct shard_request *request; /* NULL if the read has been refused */
    uint64_t bytes;                /* size of the reply */
};

/* Very large replies have a separate budget, so that they do not delay the others. */
static uint64_t *bytes_under_way(struct shard *s, uint64_t bytes)
{
    return bytes > SHARD_COPY_BYTES ? &s->reads->copies.large_bytes : &s->reads->copies.bytes;
}

static void on_copied(struct store_copy *copy)
{
    struct read_copy *c = container_of(copy, struct read_copy, copy);
    struct shard *s = c->shard;
    struct shard_request *r = c->request;
    if (r != NULL) {
        buf_move(r->reply, &copy->to);
        r->read.copy = NULL;
        r->read.is_copied = true;
        s->reads->reply_bytes += c->bytes;
    }
    *bytes_under_way(s, c->bytes) -= c->bytes;
    s->turn->copied_bytes -= c->bytes;
    s->turn->reply_bytes += c->bytes;
    list_remove(&c->link);
    ensure(!list_is_empty(&s->reads->copies.running) ||
           s->reads->copies.bytes + s->reads->copies.large_bytes == 0);
    store_copy_deinit(copy);
    mem_free(c);
    shard_admit_soon(s);
    if (r != NULL) {
        shard_resume_read(s, r);
    }
}

bool shard_copy_read(struct shard *s, struct shard_request *r)
{
    struct command_gaps *gaps = &s->reads->gaps;
    uint64_t bytes = r->reply->size;
    if (*bytes_under_way(s, bytes) >= SHARD_COPY_BYTES) {
        reached("shard: many large replies are being copied");
        return false;
    }
    reached("shard: large reply copied by a worker");
    *bytes_under_way(s, bytes) += bytes;
    s->turn->copied_bytes += bytes;
    struct read_copy *c = mem_alloc_zero(sizeof *c);
    *c = (struct read_copy){.copy.done = on_copied, .shard = s, .request = r, .bytes = bytes};
    buf_init(&c->copy.to, r->reply->size_max);
    buf_move(&c->copy.to, r->reply);
    for (size_t i = 0; i < gaps->count; i++) {
        const struct command_gap *gap = &gaps->items[i];
        struct blob *row = view_local_large(&s->read_view, gap->bytes);
        store_copy_add(&c->copy, gap->at, gap->bytes, row);
    }
    gaps->count = 0;
    r->read.copy = c;
    list_append(&s->reads->copies.running, &c->link);
    store_copy_start(s->store, &c->copy);
    return true;
}

void shard_forget_copy(struct shard_request *r)
{
    if (r->read.copy != NULL) {
        reached("shard: read refused while its reply is copied");
        r->read.copy->request = NULL;
        r->read.copy = NULL;
    }
}

void shard_copy_deinit(struct shard *s)
{
    list_drain(link, &s->reads->copies.running) {
        struct read_copy *c = container_of(link, struct read_copy, link);
        store_copy_deinit(&c->copy);
        mem_free(c);
    }
    mem_free(s->reads->gaps.items);
}
