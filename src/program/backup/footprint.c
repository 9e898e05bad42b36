#include "program/backup/footprint.h"

#include <zstd.h>

#include "base/mem.h"

/* The store ends a block with the row that fills it, and compresses each block by itself. */
#define BLOCK_BYTES (4u * KIB)
#define BLOCK_BYTES_MAX (64u * KIB)
/* At this level zstd only finds repetitions, like the store's LZ4. */
#define LEVEL_LIKE_LZ4 (-1)

struct footprint {
    ZSTD_CCtx *context;
    uint64_t bytes; /* of the blocks that are complete */
    size_t size;    /* Invariant: between calls it is below BLOCK_BYTES. */
    uint8_t block[BLOCK_BYTES_MAX];
    uint8_t packed[BLOCK_BYTES_MAX];
};

struct footprint *footprint_create(void)
{
    struct footprint *f = mem_alloc_zero(sizeof *f);
    f->context = ZSTD_createCCtx();
    ensure(f->context != NULL);
    return f;
}

void footprint_destroy(struct footprint *f)
{
    (void)ZSTD_freeCCtx(f->context);
    mem_free(f);
}

void footprint_add(struct footprint *f, struct bytes bytes)
{
    while (bytes.size > 0) {
        size_t taken = MIN(bytes.size, sizeof f->block - f->size);
        memcpy(f->block + f->size, bytes.data, taken);
        bytes = bytes_from(bytes, taken);
        f->size += taken;
        if (f->size >= BLOCK_BYTES) {
            size_t size = ZSTD_compressCCtx(f->context,
                                            f->packed,
                                            f->size,
                                            f->block,
                                            f->size,
                                            LEVEL_LIKE_LZ4);
            f->bytes +=
                ZSTD_isError(size) ? f->size : size; /* A block that would grow stays as it is. */
            f->size = 0;
        }
    }
}

uint64_t footprint_bytes(const struct footprint *f)
{
    return f->bytes + f->size;
}

uint64_t footprint_of_chain(struct backup_chain *chain)
{
    struct footprint *f = footprint_create();
    struct error ignored;
    backup_chain_rewind(chain);
    for (struct backup_record r; backup_chain_next(chain, &r, &ignored) == STATUS_OK;) {
        if (backup_is_page(r.kind) || (backup_has_key(r.kind) && r.kind != BACKUP_DELETED)) {
            footprint_add(f, backup_chain_encoded(chain));
        }
    }
    backup_chain_rewind(chain);
    uint64_t bytes = footprint_bytes(f);
    footprint_destroy(f);
    return bytes;
}
