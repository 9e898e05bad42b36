#include "security/acl/patches.h"

#include "base/codec.h"

#define FORMAT 2u
#define HEAD_BYTES 9u
/* A byte of a whole version costs more, because nodes decode it, whereas they skip old patches. */
#define WHOLE_WEIGHT 2u

int64_t patches_base(struct bytes stored)
{
    struct decoder d = decoder_of(stored);
    uint64_t base = decode_u8(&d) == FORMAT ? decode_u64(&d) : 0;
    return base <= INT64_MAX ? (int64_t)base : 0;
}

void patches_append(struct buf *stored, int64_t version, const struct users *patch)
{
    if (stored->size == 0) {
        buf_append_u8(stored, FORMAT);
        buf_append_u64(stored, (uint64_t)version - 1);
    }
    buf_append_u32(stored, (uint32_t)users_bytes(patch));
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
    struct decoder d = decoder_of(stored);
    decode_bytes(&d, HEAD_BYTES);
    decoder_require(&d, last > 0 && last < version);
    for (; last < version && !d.has_failed; last++) {
        struct bytes patch = decode_sized(&d);
        decoder_require(&d, last < known || users_decode_patch(out_patch, patch));
    }
    return decoder_is_done(&d);
}
