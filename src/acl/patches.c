#include "acl/patches.h"

#include "base/endian.h"

#define FORMAT 2u
#define HEAD_BYTES 9u
#define SIZE_BYTES 4u
/* A byte of a whole version costs more, because nodes decode it, whereas they skip old patches. */
#define WHOLE_WEIGHT 2u

int64_t patches_base(struct bytes stored)
{
    bool has_head = stored.size >= HEAD_BYTES && stored.data[0] == FORMAT;
    uint64_t base = has_head ? get_u64_le(stored.data + 1) : 0;
    return base <= INT64_MAX ? (int64_t)base : 0;
}

void patches_append(struct buf *stored, int64_t version, const struct users *patch)
{
    uint8_t head[HEAD_BYTES] = {FORMAT};
    uint8_t size[SIZE_BYTES] = {0};
    if (stored->size == 0) {
        put_u64_le(head + 1, (uint64_t)version - 1);
        buf_append(stored, head, sizeof head);
    }
    put_u32_le(size, (uint32_t)users_bytes(patch));
    buf_append(stored, size, sizeof size);
    users_encode(patch, stored);
}

/* The mean cost is least if the versions since the base together cost what a whole one does. */
bool patches_pay_off(struct bytes stored, int64_t version, size_t whole_bytes)
{
    int64_t base = patches_base(stored);
    uint64_t written = (uint64_t)(version - base) * stored.size / 2;
    return base > 0 && stored.size < whole_bytes && written < whole_bytes * WHOLE_WEIGHT;
}

bool patches_decode(struct bytes stored, int64_t version, int64_t known, struct users *out_patch)
{
    int64_t last = patches_base(stored);
    size_t at = HEAD_BYTES;
    if (last == 0 || last >= version) {
        return false;
    }
    for (; last < version && stored.size - at >= SIZE_BYTES; last++) {
        size_t size = get_u32_le(stored.data + at);
        at += SIZE_BYTES;
        if (size > stored.size - at ||
            (last >= known && !users_decode_patch(out_patch, bytes_of(stored.data + at, size)))) {
            return false;
        }
        at += size;
    }
    return last == version && at == stored.size;
}
