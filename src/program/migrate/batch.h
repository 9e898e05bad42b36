/* A batch collects the commands of one transaction of an import. It begins in database 0. */
#ifndef MIGRATE_BATCH_H
#define MIGRATE_BATCH_H

#include "base/codec.h"
#include "base/limits.h"

/* A batch is full at this weight, which is about the size of its data once it is decompressed. */
#define BATCH_WEIGHT ((uint64_t)1 * MIB)
/* A command of this size still fits into the transaction of a batch that is not full. */
#define BATCH_COMMAND_BYTES_MAX (LIMIT_MULTI_BYTES - 2 * BATCH_WEIGHT)

struct batch {
    uint64_t weight; /* The owner adds to it for work that the arguments do not show. */
    /* private */
    struct buf bytes; /* for each command a count, and that many sized arguments */
    size_t count_at;  /* of the last command */
    uint64_t database;
};

void batch_init(struct batch *b);
void batch_deinit(struct batch *b);
void batch_clear(struct batch *b);

static inline bool batch_is_full(const struct batch *b)
{
    return b->weight >= BATCH_WEIGHT;
}

/* Begins a command, to which the other calls add arguments. Spaces separate `words`. */
void batch_begin(struct batch *b, uint64_t database, const char *words);
void batch_add(struct batch *b, struct bytes argument);
void batch_add_all(struct batch *b, const struct bytes *arguments, size_t count);
__attribute__((format(printf, 2, 3))) void batch_add_words(struct batch *b,
                                                           const char *format,
                                                           ...);

static inline struct decoder batch_read(const struct batch *b)
{
    return decoder_of(buf_bytes(&b->bytes));
}

/* Makes `args` the array of the next command's arguments. Returns their number, or 0 at the end. */
size_t batch_next(struct decoder *d, struct buf *args);

#endif
