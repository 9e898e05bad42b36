/* The commands that describe a Bloom filter. */
#include <inttypes.h>

#include "base/protocol/resp_writer.h"
#include "command/bloom/chain.h"

/* Redis adds the sizes of its own headers to those of the bits. */
#define REDIS_CHAIN_BYTES 32u
#define REDIS_PART_BYTES 64u
#define HASH_BITS 64u

static enum command_result card_run(struct command_call *call);
static enum command_result info_run(struct command_call *call);
static enum command_result debug_run(struct command_call *call);

const struct command command_table_bloom_info[] = {
    {
        .name = "bf.card",
        BLOOM_COMMAND(CARD, "Count the items that a Bloom filter has taken as new"),
        BLOOM_READS,
        .handler = card_run,
        .arity = 2,
        .syntax = "key",
    },
    {
        .name = "bf.info",
        BLOOM_COMMAND(INFO, "Describe a Bloom filter"),
        BLOOM_READS,
        .handler = info_run,
        .arity = -2,
        .arity_max = 3,
        .syntax = "key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
    },
    {
        .name = "bf.debug",
        BLOOM_COMMAND(DEBUG, "Describe each part of a Bloom filter"),
        BLOOM_READS,
        .handler = debug_run,
        .arity = 2,
        .syntax = "key",
    },
    {.name = NULL},
};

static enum command_result card_run(struct command_call *call)
{
    struct bloom b;
    (void)bloom_open(&b, call);
    resp_write_integer(call->reply, (int64_t)b.header.items);
    return bloom_finish(&b);
}

static void write_info(struct bloom *b)
{
    const struct command_call *call = b->call;
    const struct bloom_header *h = &b->header;
    uint64_t capacity = 0;
    for (size_t i = 0; i < h->count; i++) {
        capacity += h->parts[i].capacity;
    }
    const struct {
        const char *word;
        const char *name;
        uint64_t value;
        bool is_null;
    } fields[] = {
        {"capacity", "Capacity", capacity, false},
        {"size",
         "Size",
         REDIS_CHAIN_BYTES + h->count * REDIS_PART_BYTES + bloom_bits_bytes(h),
         false},
        {"filters", "Number of filters", h->count, false},
        {"items", "Number of items inserted", h->items, false},
        {"expansion", "Expansion rate", h->expansion, (h->options & BLOOM_NEVER_GROWS) != 0},
    };
    bool wants_all = call->arg_count == 2;
    if (wants_all || call->resp == 3) {
        resp_write_map(call->reply, call->resp, wants_all ? COUNT_OF(fields) : 1);
    } else {
        resp_write_array(call->reply, 1);
    }
    b->error = "ERR invalid information value";
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        if (!wants_all && !bytes_equal_nocase(call->args[2], fields[i].word)) {
            continue;
        }
        b->error = NULL;
        if (wants_all || call->resp == 3) {
            resp_write_simple(call->reply, fields[i].name);
        }
        if (fields[i].is_null) {
            resp_write_null(call->reply, call->resp);
        } else {
            resp_write_integer(call->reply, (int64_t)fields[i].value);
        }
    }
}

static enum command_result info_run(struct command_call *call)
{
    struct bloom b;
    if (bloom_open_existing(&b, call)) {
        write_info(&b);
    }
    return bloom_finish(&b);
}

static enum command_result debug_run(struct command_call *call)
{
    struct bloom b;
    struct buf line = buf_empty(BUF_UNBOUNDED);
    size_t count = bloom_open_existing(&b, call) ? b.header.count : 0;
    resp_write_array(call->reply, 1 + count);
    buf_printf(&line, "size:%" PRIu64, b.header.items);
    resp_write_bulk(call->reply, buf_bytes(&line));
    for (size_t i = 0; i < count; i++) {
        const struct bloom_part *p = &b.header.parts[i];
        buf_clear(&line, SIZE_MAX);
        buf_printf(&line, "bytes:%" PRIu64 " bits:%" PRIu64, p->bytes, p->bits);
        buf_printf(&line, " hashes:%" PRIu64 " hashwidth:%u", p->probes, HASH_BITS);
        buf_printf(&line, " capacity:%" PRIu64 " size:%" PRIu64, p->capacity, p->items);
        buf_printf(&line, " ratio:%g", p->error);
        resp_write_bulk(call->reply, buf_bytes(&line));
    }
    buf_deinit(&line);
    return bloom_finish(&b);
}
