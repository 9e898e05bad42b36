#include "base/blob.h"

#include "base/mem.h"

#define SIZE_MAX_OF_BLOB 0x7fffffffu

static struct blob *create(size_t memory, size_t size)
{
    ensure(size <= SIZE_MAX_OF_BLOB);
    struct blob *b = mem_alloc(sizeof *b + memory);
    b->refs = 1;
    b->is_joined = 0;
    b->size = (uint32_t)size & SIZE_MAX_OF_BLOB;
    return b;
}

struct blob *blob_create(size_t size)
{
    return create(size, size);
}

struct blob *blob_copy(struct bytes bytes)
{
    struct blob *b = blob_create(bytes.size);
    if (bytes.size > 0) {
        memcpy(b->data, bytes.data, bytes.size);
    }
    return b;
}

struct blob *blob_create_joined(size_t head_size,
                                struct bytes rest,
                                struct shared *memory,
                                uint8_t **out_head)
{
    ensure(shared_holds(memory, rest));
    struct blob *b = create(sizeof(struct blob_join) + head_size, head_size + rest.size);
    struct blob_join *join = (void *)b->data;
    join->memory = shared_ref(memory);
    join->rest = rest;
    b->is_joined = 1;
    *out_head = join->head;
    return b;
}

struct blob *blob_ref(struct blob *b)
{
    ensure(b->refs > 0);
    b->refs++;
    return b;
}

struct blob *blob_flat(struct blob *b)
{
    if (!b->is_joined) {
        return blob_ref(b);
    }
    struct blob *flat = blob_create(b->size);
    struct bytes head = blob_head(b);
    struct bytes rest = blob_rest(b);
    memcpy(flat->data, head.data, head.size);
    memcpy(flat->data + head.size, rest.data, rest.size);
    return flat;
}

void blob_unref(struct blob *b)
{
    if (b == NULL) {
        return;
    }
    ensure(b->refs > 0);
    if (--b->refs == 0) {
        if (b->is_joined) {
            shared_unref(blob_join_of(b)->memory);
        }
        mem_free(b);
    }
}
