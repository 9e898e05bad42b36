#include "command/bloom/rdb.h"

#include "base/decimal.h"
#include "command/bloom/chain.h"
#include "model/keyspace/budget.h"

/* A trailer has fewer bytes than this for each part. */
#define TRAILER_BYTES_PER_PART 128u

static enum rdb_verdict read_part(struct rdb_input *in, struct bloom_header *h, struct buf *out)
{
    struct bloom_part p = {.capacity = rdb_take_unsigned_field(in)};
    p.error = rdb_take_double_field(in);
    p.probes = rdb_take_unsigned_field(in);
    p.bits_per_item = rdb_take_double_field(in);
    p.bits = rdb_take_unsigned_field(in);
    p.exponent = rdb_take_unsigned_field(in);
    struct buf scratch = buf_empty(buf_room(out));
    struct bytes bits;
    enum rdb_verdict verdict = rdb_take_string_field(in, &scratch, &bits);
    if (verdict == RDB_GOOD) {
        p.bytes = bits.size;
        p.items = rdb_take_unsigned_field(in);
        bloom_header_add(h, p);
        bool goes_on =
            budget_allows_held(in->view, out->size + bits.size) && view_append(in->view, out, bits);
        verdict = goes_on ? RDB_GOOD : RDB_STOPPED;
    }
    buf_deinit(&scratch);
    return verdict;
}

static enum rdb_verdict read_filter(struct rdb_input *in, struct buf *out)
{
    struct bloom_header h = {.items = rdb_take_unsigned_field(in)};
    uint64_t count = rdb_take_unsigned_field(in);
    h.options = rdb_take_unsigned_field(in);
    h.expansion = rdb_take_unsigned_field(in);
    enum rdb_verdict verdict = count <= LIMIT_BLOOM_PARTS ? RDB_GOOD : RDB_TOO_LARGE;
    while (verdict == RDB_GOOD && h.count < count) {
        verdict = read_part(in, &h, out);
    }
    if (verdict == RDB_GOOD && buf_room(out) < count * TRAILER_BYTES_PER_PART) {
        verdict = RDB_TOO_LARGE;
    } else if (verdict == RDB_GOOD && !bloom_header_is_sound(&h)) {
        verdict = RDB_BAD_FORMAT;
    } else if (verdict == RDB_GOOD) {
        bloom_trailer_append(out, &h);
    }
    bloom_header_deinit(&h);
    return verdict;
}

static bool write_filter(struct string *value, struct rdb_output *out)
{
    struct bloom_header h;
    bool is_good = bloom_header_read(value, &h);
    rdb_append_unsigned_field(out, h.items);
    rdb_append_unsigned_field(out, h.count);
    rdb_append_unsigned_field(out, h.options);
    rdb_append_unsigned_field(out, h.expansion);
    for (size_t i = 0; is_good && i < h.count; i++) {
        const struct bloom_part *p = &h.parts[i];
        rdb_append_unsigned_field(out, p->capacity);
        rdb_append_double_field(out, p->error);
        rdb_append_unsigned_field(out, p->probes);
        rdb_append_double_field(out, p->bits_per_item);
        rdb_append_unsigned_field(out, p->bits);
        rdb_append_unsigned_field(out, p->exponent);
        is_good = rdb_append_string_field(out, value, p->at, p->bytes);
        rdb_append_unsigned_field(out, p->items);
    }
    bloom_header_deinit(&h);
    return is_good;
}

static bool has_bits(struct bytes chunk)
{
    return chunk.data[0] != 0 || memcmp(chunk.data, chunk.data + 1, chunk.size - 1) != 0;
}

/* The chunks are those of BF.SCANDUMP, without the empty ones. */
static void recreate_filter(struct bytes value, rdb_command_fn fn, void *ctx)
{
    uint8_t room[DECIMAL_BYTES];
    struct bloom_header h;
    struct bytes header = bloom_header_in(value);
    bool is_sound = bloom_header_decode(header, &h);
    ensure(is_sound); /* read_filter has made it. */
    fn(ctx, bytes_of_text("1"), header);
    for (const struct bloom_part *p = h.parts; p < h.parts + h.count; p++) {
        for (size_t at = p->at, end = p->at + p->bytes; at < end; at += BLOOM_CHUNK_BYTES) {
            struct bytes chunk = bytes_of(value.data + at, MIN(end - at, BLOOM_CHUNK_BYTES));
            if (has_bits(chunk)) {
                fn(ctx, decimal_of_u64(at + chunk.size + 1, room), chunk);
            }
        }
    }
    bloom_header_deinit(&h);
}

const struct rdb_module rdb_module_bloom = {
    .name = "bf",
    .type = OBJECT_TYPE_BLOOM,
    .encoding = 4,
    .read = read_filter,
    .write = write_filter,
    .recreate = recreate_filter,
    .recreated_by = "BF.LOADCHUNK",
    .goes_in_pieces = true,
    .copied_by = "BF.SCANDUMP and BF.LOADCHUNK",
};
