/*
 * A blob is an immutable, reference-counted value. It belongs to the loop thread; a worker may read
 * it while the loop holds a reference. To avoid a copy, a large blob may be *joined*: it stores
 * only its head, and the rest points into shared memory.
 */
#ifndef BASE_BLOB_H
#define BASE_BLOB_H

#include "base/assert.h"
#include "base/shared.h"

struct blob {
    uint32_t refs;
    uint32_t is_joined : 1;
    uint32_t size : 31; /* total, including the rest of a joined blob */
    uint8_t data[];     /* the bytes, or a struct blob_join */
};

struct blob_join {
    struct shared *memory;
    struct bytes rest; /* points into `memory` */
    uint8_t head[];
};

/* b must be joined. */
static inline const struct blob_join *blob_join_of(const struct blob *b)
{
    return (const void *)b->data;
}

/* Returns a blob with one reference. The caller fills in the bytes before sharing it. */
struct blob *blob_create(size_t size);
/* Returns a blob with one reference and a copy of the bytes. */
struct blob *blob_copy(struct bytes bytes);
/*
 * Returns a joined blob: head_size bytes that the caller fills in at *out_head, followed by rest,
 * which must lie in memory. The blob adds its own reference to memory.
 */
struct blob *blob_create_joined(size_t head_size,
                                struct bytes rest,
                                struct shared *memory,
                                uint8_t **out_head);
struct blob *blob_ref(struct blob *b);
/* Returns a new reference to b, or a contiguous copy if b is joined. */
struct blob *blob_flat(struct blob *b);
/* Drops a reference and frees the blob with the last one. b may be NULL. */
void blob_unref(struct blob *b);

/* A value is blob_head followed by blob_rest. The rest is empty unless the blob is joined. */
static inline struct bytes blob_head(const struct blob *b)
{
    if (!b->is_joined) {
        return bytes_of(b->data, b->size);
    }
    const struct blob_join *join = blob_join_of(b);
    return bytes_of(join->head, b->size - join->rest.size);
}
static inline struct bytes blob_rest(const struct blob *b)
{
    return b->is_joined ? blob_join_of(b)->rest : bytes_of(NULL, 0);
}

/* Returns true if bytes point into the blob. For a joined blob only the rest counts. */
static inline bool blob_holds(const struct blob *b, struct bytes bytes)
{
    struct bytes whole = b->is_joined ? blob_rest(b) : blob_head(b);
    return bytes.data >= whole.data && bytes.data + bytes.size <= whole.data + whole.size;
}

/* b must not be joined. Blobs from an engine's range read never are. */
static inline struct bytes blob_bytes(const struct blob *b)
{
    ensure(!b->is_joined);
    return bytes_of(b->data, b->size);
}

#endif
