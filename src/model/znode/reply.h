/* The head of a reply is known only after its body. */
#ifndef ZNODE_REPLY_H
#define ZNODE_REPLY_H

#include "model/znode/znode.h"

/* Returns where the reply begins. */
static inline size_t znode_reply_begin(struct buf *out)
{
    (void)encoder_append(out, ZNODE_REPLY_HEAD_BYTES);
    return out->size - ZNODE_REPLY_HEAD_BYTES;
}

/* An error drops the body. */
static inline void znode_reply_end(struct buf *out, size_t at, uint64_t zxid, enum zk_error error)
{
    ensure(at + ZNODE_REPLY_HEAD_BYTES <= out->size);
    put_u64_be(out->data + at, zxid);
    put_u32_be(out->data + at + sizeof zxid, (uint32_t)error);
    if (error != ZK_OK) {
        out->size = at + ZNODE_REPLY_HEAD_BYTES;
    }
}

static inline void znode_reply_failed_part(struct buf *out, enum zk_error error)
{
    jute_put_part(out, ZK_FAILED_PART, error);
    jute_put_i32(out, error);
}

#endif
