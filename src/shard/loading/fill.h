/* The records of a full backup (fill.c) and of a delta (standby/stage.c) share these checks. */
#ifndef SHARD_LOADING_FILL_H
#define SHARD_LOADING_FILL_H

#include "base/crc.h"
#include "model/format/backup_record.h"
#include "shard/shard_internal.h"

#define FILL_MALFORMED "ERR the records are malformed"
#define FILL_UNSOUND "ERR the records have an object that makes no sense"
#define FILL_TOO_MANY "ERR these are too many records for one command"

struct fill {
    struct shard *shard;
    struct view *view;
    struct loading_fill head;
    struct loading_progress next; /* The check sets `last`, `open_hash` and `balance`. */
    struct buf joined;            /* the pieces of a record */
    struct buf pages;             /* struct blob *, for each page that is to be written */
    struct buf sizes;             /* 8 bytes for each whole object that the verifier measures */
    const char *error;            /* A failure without one means NOT_CACHED. */
};

static inline bool fill_fail(struct fill *f, const char *error)
{
    f->error = error;
    return false;
}

static inline uint64_t fill_hash_of(struct bytes record)
{
    return (uint64_t)record.size << 32 | crc32c(0, record.data, record.size);
}

/*
 * `previous` is the key before it in this command, if there is one. The caller must rule out that
 * the key has come in an earlier command, if f->next.last is still that of the group afterwards.
 */
MUST_CHECK bool fill_check_key(struct fill *f,
                               struct backup_key key,
                               const struct backup_key *previous);
bool fill_fits_database(const struct fill *f, const struct backup_record *r);
/* Lends a page that an earlier command has written. Returns OK or NOT_CACHED. */
MUST_CHECK enum status fill_get_page(const struct fill *f,
                                     uint8_t database,
                                     const struct extent *extent,
                                     uint32_t number,
                                     struct blob **out_page);
/* Returns an extent without pages, and with a new id. */
struct extent fill_new_extent(struct shard *s, uint16_t slot);
/* Adds a page to an extent of the selected database that no key leads to. */
void fill_add_page(struct shard *s, struct extent *extent, uint16_t slot, struct blob *page);

#endif
