/*
 * BF.SCANDUMP and BF.LOADCHUNK move a filter of any size in chunks. The first is the header, with
 * the iterator 1. The iterator of any other is 1 more than the place behind it among the bits.
 */
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/bloom/chain.h"

#define BAD_DATA "ERR received bad data"

static enum command_result scandump_run(struct command_call *call);
static enum command_result loadchunk_run(struct command_call *call);

const struct command command_table_bloom_chunks[] = {
    {
        .name = "bf.scandump",
        BLOOM_COMMAND(SCANDUMP, "Get the next chunk of a Bloom filter"),
        .handler = scandump_run,
        .arity = 3,
        .syntax = "key iterator:int",
        .flags = COMMAND_READ,
        BLOOM_KEY("RO access"),
    },
    {
        .name = "bf.loadchunk",
        BLOOM_COMMAND(LOADCHUNK, "Store a chunk that BF.SCANDUMP has returned"),
        BLOOM_GROWS,
        .handler = loadchunk_run,
        .arity = 4,
        .syntax = "key iterator:int data",
    },
    {.name = NULL},
};

/* Returns how many bytes the part that holds this place has from there on, or 0. */
static uint64_t left_in_part(const struct bloom_header *h, uint64_t at)
{
    for (const struct bloom_part *p = h->parts; p < h->parts + h->count; p++) {
        if (at < p->at + p->bytes) {
            return p->at + p->bytes - at;
        }
    }
    return 0;
}

static enum command_result scandump_run(struct command_call *call)
{
    struct bloom b;
    int64_t iterator = 0;
    if (!argument_integer(call, call->args[2], &iterator)) {
        return COMMAND_ERROR;
    }
    if (!bloom_open_existing(&b, call)) {
        return bloom_finish(&b);
    }
    struct buf chunk = buf_empty(BUF_UNBOUNDED);
    uint64_t at = (uint64_t)iterator - 1;
    size_t size = MIN(left_in_part(&b.header, at), BLOOM_CHUNK_BYTES);
    if (iterator == 0) {
        bloom_header_append(&chunk, &b.header);
    } else if (size > 0) {
        string_read(&b.stored, at, size, encoder_append(&chunk, size).at);
    }
    resp_write_array(call->reply, 2);
    resp_write_integer(call->reply, iterator == 0 ? 1 : size > 0 ? iterator + (int64_t)size : 0);
    resp_write_bulk(call->reply, buf_bytes(&chunk));
    buf_deinit(&chunk);
    return bloom_finish(&b);
}

static void load_chunk(struct bloom *b, int64_t iterator, struct bytes chunk)
{
    uint64_t at = (uint64_t)iterator - 1 - chunk.size;
    if (!b->stored.is_there && iterator != 1) {
        b->error = BLOOM_NOT_FOUND;
    } else if (!b->stored.is_there && bloom_header_decode(chunk, &b->header)) {
        bloom_extend(b);
    } else if (!b->stored.is_there || iterator <= (int64_t)chunk.size) {
        b->error = BAD_DATA;
    } else if (MAX(chunk.size, (size_t)1) > left_in_part(&b->header, at)) {
        b->error = "ERR invalid chunk: it does not lie within one part of the filter";
    } else {
        string_change(&b->stored, at, chunk);
    }
}

static enum command_result loadchunk_run(struct command_call *call)
{
    struct bloom b;
    int64_t iterator = 0;
    if (!argument_integer(call, call->args[2], &iterator)) {
        return COMMAND_ERROR;
    }
    if (bloom_open(&b, call)) {
        load_chunk(&b, iterator, call->args[3]);
        resp_write_simple(call->reply, "OK");
    }
    return bloom_finish(&b);
}
