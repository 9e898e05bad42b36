/*
 * A Bloom filter is a chain of *parts*. Only the last takes new items. When it is full, a larger
 * one with half its error rate follows. Bits, hashes and sizes are those of RedisBloom, because a
 * filter cannot be converted.
 *
 * It is stored as bytes: the bits of all parts, the header as BF.SCANDUMP gives it, and the number
 * of parts as a u32. With the header at the end, a new part moves nothing else.
 */
#ifndef COMMAND_BLOOM_CHAIN_H
#define COMMAND_BLOOM_CHAIN_H

#include "base/codec.h"
#include "base/level.h"
#include "command/types/string_access.h"

#define BLOOM_COMMAND(id_, summary_)                                                               \
    ONE_SHARD_COMMAND(SECTION_BLOOM), .id = COMMAND_ID_BF_##id_, .level = LEVEL_MODULE_TYPES,      \
                                      .since = "8.0.0", .summary = (summary_),                     \
                                      .complexity = "O(K) for each item, with K hash functions."
#define BLOOM_KEY(access_) .keys = {.first = 1, .last = 1, .step = 1, .access = (access_)}
#define BLOOM_READS .flags = COMMAND_READ | COMMAND_FAST, BLOOM_KEY("RO access")
#define BLOOM_GROWS                                                                                \
    .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES, BLOOM_KEY("RW insert")

#define BLOOM_NOT_FOUND "ERR not found"
/* BF.SCANDUMP and an import move the bits in chunks of this size. */
#define BLOOM_CHUNK_BYTES (256u * KIB)

enum bloom_options {
    BLOOM_EXACT_SIZES = 1,
    BLOOM_WIDE_HASHES = 4,
    BLOOM_NEVER_GROWS = 8,
};

struct bloom_part {
    uint64_t bytes;
    uint64_t bits;
    uint64_t items;
    uint64_t capacity;
    double error;
    double bits_per_item;
    uint64_t probes;
    uint64_t exponent; /* If not 0, an old RedisBloom has rounded `bits` to this power of two. */
    size_t at;         /* where its bytes begin */
};

struct bloom_header {
    uint64_t items;
    uint64_t options;
    uint64_t expansion;
    struct bloom_part *parts;
    size_t count;
};

/* Takes a copy of the part, and sets its place. */
void bloom_header_add(struct bloom_header *h, struct bloom_part part);
void bloom_header_deinit(struct bloom_header *h);
/* Returns the size of the bits of all parts. */
size_t bloom_bits_bytes(const struct bloom_header *h);
/* Returns false if the header, which may come from outside, is unsound or beyond the limits. */
bool bloom_header_is_sound(const struct bloom_header *h);
/* The header needs bloom_header_deinit even if it is unsound. */
bool bloom_header_decode(struct bytes bytes, struct bloom_header *out_header);
void bloom_header_append(struct buf *out, const struct bloom_header *h);
/* Appends all that follows the bits in the stored form. */
void bloom_trailer_append(struct buf *out, const struct bloom_header *h);
/* Returns the encoded header within a whole and sound stored form. */
struct bytes bloom_header_in(struct bytes stored);
/* Reads the header of a stored filter. It is like bloom_header_decode, unless the string fails. */
bool bloom_header_read(struct string *s, struct bloom_header *out_header);

/* Returns a part for so many items. Its `bytes` may be far beyond any limit. */
struct bloom_part bloom_part_for(double capacity, double error);

/* This is a filter that a command has opened. Changes stay here until bloom_finish. */
struct bloom {
    struct command_call *call;
    struct string stored; /* `is_there` tells whether the key exists. */
    struct bloom_header header;
    const char *error; /* if set, the command fails with it */
    size_t reply_start;
    uint64_t probes; /* so far */
};

/* Opens args[1], which must be a filter or absent. Returns bloom_is_good. */
bool bloom_open(struct bloom *b, struct command_call *call);
/* Does the same, but an absent key is an error. */
bool bloom_open_existing(struct bloom *b, struct command_call *call);

static inline bool bloom_is_good(const struct bloom *b)
{
    return b->error == NULL && string_is_ok(&b->stored);
}

/* Makes room for a further part, or for the first ones after the header has been set. */
void bloom_extend(struct bloom *b);
/* Saves the changes unless the command has failed, and returns the handler's result. */
MUST_CHECK enum command_result bloom_finish(struct bloom *b);

/* Each of these works on items[0]. If it has to wait for a page, it fetches those of later ones. */
bool bloom_has(struct bloom *b, const struct bytes *items, size_t count);
/* Returns NULL, or the error reply if the filter is full. */
const char *bloom_add(struct bloom *b, const struct bytes *items, size_t count, bool *out_is_new);

#endif
