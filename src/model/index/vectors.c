/*
 * Reading vectors from the engine takes ten times as long as measuring them. So scans keep them in
 * blocks, with memory that the row cache lends. A block never changes, so workers share it.
 */
#include "base/mem.h"
#include "model/index/internal.h"

/* The blocks of a partition make room for others once they have not been used for this long. */
#define UNUSED_US (10u * SECOND_US)

/* ---- on the loop ----------------------------------------------------------------------------- */

static void account(struct indexes *ix, uint64_t more, uint64_t less)
{
    ensure(ix->cached_bytes + more >= less);
    ix->cached_bytes += more - less;
    store_lend_cache(ix->options.store, ix->cached_bytes);
}

static void forget_block(struct indexes *ix, struct vector_cache *cache, unsigned i)
{
    if (cache->blocks[i] != NULL) {
        account(ix, 0, cache->blocks[i]->size);
        blob_unref(cache->blocks[i]);
        cache->blocks[i] = NULL;
    }
}

void vectors_forget(struct indexes *ix, struct partition *p)
{
    for (unsigned i = 0; p->vectors != NULL && i < BLOCK_COUNT; i++) {
        forget_block(ix, p->vectors, i);
    }
    mem_free(p->vectors);
    p->vectors = NULL;
}

void vectors_written_back(struct indexes *ix, struct partition *p)
{
    for (unsigned i = 0; p->vectors != NULL && i < BLOCK_COUNT; i++) {
        if ((p->changed_blocks[i / 64] >> i % 64 & 1) != 0) {
            forget_block(ix, p->vectors, i);
            p->vectors->changed_in[i] = ix->ended;
        }
    }
    memset(p->changed_blocks, 0, sizeof p->changed_blocks);
}

static void forget_unused(struct indexes *ix, uint64_t now_us)
{
    index_each(index, ix)
    {
        list_each(link, &index->partitions) {
            struct vector_cache *cache = partition_of(link)->vectors;
            for (unsigned i = 0;
                 cache != NULL && cache->used_us + UNUSED_US < now_us && i < BLOCK_COUNT;
                 i++) {
                forget_block(ix, cache, i);
            }
        }
    }
}

/* Returns the most that the vectors of so many documents take, if each has one in each field. */
static uint64_t bytes_of_all(const struct schema *s, uint64_t documents)
{
    uint64_t bytes = 0;
    for (const struct field *f = s->fields; f < s->fields + s->field_count; f++) {
        bytes += f->kind == FIELD_VECTOR ? f->shape.dimensions * sizeof(float) + TERM_BYTES_MAX : 0;
    }
    return bytes * (documents + 1);
}

void vectors_lend(struct index_job *job, struct partition *p)
{
    struct indexes *ix = job->ix;
    struct slot_range range = job->question.home.bounds;
    uint64_t wanted = bytes_of_all(job->schema, job->documents);
    uint64_t most = store_cache_to_lend(ix->options.store);
    if (wanted == 0) {
        return;
    }
    p->vectors = p->vectors != NULL ? p->vectors : mem_alloc_zero(sizeof *p->vectors);
    p->vectors->used_us = env_now_us(ix->options.env);
    job->blocks = mem_alloc_zero(BLOCK_COUNT * sizeof(struct blob *));
    bool lacks_any = false;
    for (unsigned i = range.first / BLOCK_SLOTS; i * BLOCK_SLOTS < range.end; i++) {
        job->blocks[i] = p->vectors->blocks[i] != NULL ? blob_ref(p->vectors->blocks[i]) : NULL;
        lacks_any |= job->blocks[i] == NULL;
        wanted -= job->blocks[i] != NULL ? MIN(job->blocks[i]->size, wanted / 2) : 0;
    }
    if (lacks_any && ix->cached_bytes + ix->promised_bytes + wanted > most) {
        forget_unused(ix, p->vectors->used_us);
    }
    job->room_bytes =
        lacks_any ? MIN(wanted, most - MIN(most, ix->cached_bytes + ix->promised_bytes)) : 0;
    ix->promised_bytes += job->room_bytes;
}

/* A block that was read from the job's snapshot is still right unless a write-back has changed it.
 */
void vectors_take_back(struct index_job *job, struct partition *p)
{
    job->ix->promised_bytes -= job->room_bytes;
    for (unsigned i = 0; job->blocks != NULL && i < BLOCK_COUNT; i++) {
        struct blob *block = job->blocks[i];
        if (block != NULL && p != NULL && p->vectors->blocks[i] == NULL &&
            p->vectors->changed_in[i] <= job->read_after) {
            p->vectors->blocks[i] = block;
            account(job->ix, block->size, 0);
        } else {
            blob_unref(block);
        }
    }
    mem_free((void *)job->blocks);
}

/* ---- on the worker --------------------------------------------------------------------------- */

struct scan {
    struct index_job *job;
    bool (*fn)(void *ctx, const struct stored_vectors *v);
    void *ctx;
    bool goes_on;
    struct buf block; /* that is being read */
    bool keeps_block;
};

static void scan_block(struct scan *s, struct bytes block)
{
    for (struct decoder d = decoder_of(block); s->goes_on && d.rest.size > 0;) {
        struct stored_vectors v = {.key = decode_sized(&d)};
        v.field = decode_u16(&d);
        v.due_ms = decode_u64(&d);
        v.floats = decode_sized(&d);
        s->goes_on = s->fn(s->ctx, &v);
    }
    s->goes_on = s->goes_on && index_reader_is_good(&s->job->reader);
}

static void take_row(struct scan *s, struct omap_item row)
{
    struct decoder d = decoder_of(blob_bytes(row.value));
    struct stored_vectors v = {index_row_client_key(row),
                               get_u16_le(row.key.data + row.key.size - sizeof v.field),
                               decode_u64(&d),
                               {0}};
    v.floats = d.rest;
    s->keeps_block =
        s->keeps_block && s->job->added_bytes + s->block.size + row.key.size + row.value->size <
                              MIN(s->job->room_bytes, s->job->added_bytes + LIMIT_VALUE_BYTES);
    if (s->keeps_block) {
        buf_append_sized(&s->block, v.key);
        buf_append_u16(&s->block, v.field);
        buf_append_u64(&s->block, v.due_ms);
        buf_append_sized(&s->block, v.floats);
    }
    s->goes_on = s->fn(s->ctx, &v);
}

/* One cursor reads a run of blocks that are not cached. */
static void read_blocks(struct scan *s, unsigned first, unsigned end)
{
    struct index_job *job = s->job;
    struct store_cursor c;
    struct omap_item row;
    index_cursor_init(&job->reader, &c);
    (void)index_row_of_slot(&c.from, job->number, first * BLOCK_SLOTS);
    (void)index_row_of_slot(&c.to, job->number, end * BLOCK_SLOTS);
    store_cursor_seek(&c);
    bool has_row = index_cursor_next(&job->reader, &c, &row);
    for (unsigned i = first; i < end && s->goes_on; i++) {
        buf_clear(&s->block, SIZE_MAX);
        s->keeps_block = true;
        while (has_row && s->goes_on &&
               get_u16_be(row.key.data + INDEX_ROW_PREFIX_BYTES) / BLOCK_SLOTS == i) {
            take_row(s, row);
            has_row = index_cursor_next(&job->reader, &c, &row);
        }
        s->goes_on = s->goes_on && index_reader_is_good(&job->reader);
        if (s->goes_on && s->keeps_block) {
            job->blocks[i] = blob_copy(buf_bytes(&s->block));
            job->added_bytes += s->block.size;
        }
    }
    store_cursor_deinit(&c);
}

void vectors_scan(struct index_job *job,
                  bool (*fn)(void *ctx, const struct stored_vectors *v),
                  void *ctx)
{
    struct scan s = {job, fn, ctx, .goes_on = true, .block = buf_empty(BUF_UNBOUNDED)};
    unsigned end = (job->question.home.bounds.end + BLOCK_SLOTS - 1) / BLOCK_SLOTS;
    for (unsigned i = job->question.home.bounds.first / BLOCK_SLOTS; i < end && s.goes_on;) {
        unsigned first = i;
        while (i < end && job->blocks[i] == NULL) {
            i++;
        }
        if (i > first) {
            read_blocks(&s, first, i);
        } else {
            reached("index: cached vectors are scanned");
            scan_block(&s, blob_bytes(job->blocks[i++]));
        }
    }
    buf_deinit(&s.block);
}
