#include "base/protocol/jute.h"

#define NULL_LENGTH (-1)

int32_t jute_i32(struct decoder *d)
{
    return (int32_t)__builtin_bswap32(decode_u32(d));
}

int64_t jute_i64(struct decoder *d)
{
    return (int64_t)__builtin_bswap64(decode_u64(d));
}

bool jute_bool(struct decoder *d)
{
    return decode_u8(d) != 0;
}

struct bytes jute_bytes(struct decoder *d)
{
    int32_t size = jute_i32(d);
    decoder_require(d, size >= NULL_LENGTH);
    return size < 0 ? (struct bytes){0} : decode_bytes(d, (uint64_t)size);
}

uint32_t jute_count(struct decoder *d)
{
    int32_t count = jute_i32(d);
    decoder_require(d, count <= 0 || (size_t)count <= d->rest.size);
    return count < 0 || d->has_failed ? 0 : (uint32_t)count;
}

struct bytes jute_acl(struct decoder *d)
{
    struct bytes all = d->rest;
    for (uint32_t left = jute_count(d); left > 0 && !d->has_failed; left--) {
        (void)jute_i32(d);
        (void)jute_bytes(d);
        (void)jute_bytes(d);
    }
    return bytes_of(all.data, d->has_failed ? 0 : all.size - d->rest.size);
}

struct zk_stat jute_stat(struct decoder *d)
{
    struct zk_stat stat;
    stat.czxid = jute_i64(d);
    stat.mzxid = jute_i64(d);
    stat.ctime = jute_i64(d);
    stat.mtime = jute_i64(d);
    stat.version = jute_i32(d);
    stat.cversion = jute_i32(d);
    stat.aversion = jute_i32(d);
    stat.ephemeral_owner = jute_i64(d);
    stat.data_length = jute_i32(d);
    stat.children = jute_i32(d);
    stat.pzxid = jute_i64(d);
    return stat;
}

void jute_put_i32(struct buf *out, int32_t value)
{
    put_u32_be(encoder_append(out, sizeof value).at, (uint32_t)value);
}

void jute_put_i64(struct buf *out, int64_t value)
{
    put_u64_be(encoder_append(out, sizeof value).at, (uint64_t)value);
}

void jute_put_bool(struct buf *out, bool value)
{
    *encoder_append(out, 1).at = value ? 1 : 0;
}

void jute_put_bytes(struct buf *out, struct bytes bytes)
{
    ensure(bytes.size <= INT32_MAX);
    jute_put_i32(out, (int32_t)bytes.size);
    buf_append_bytes(out, bytes);
}

void jute_put_nullable(struct buf *out, struct bytes bytes)
{
    if (bytes.data == NULL) {
        jute_put_i32(out, NULL_LENGTH);
    } else {
        jute_put_bytes(out, bytes);
    }
}

void jute_put_stat(struct buf *out, const struct zk_stat *stat)
{
    jute_put_i64(out, stat->czxid);
    jute_put_i64(out, stat->mzxid);
    jute_put_i64(out, stat->ctime);
    jute_put_i64(out, stat->mtime);
    jute_put_i32(out, stat->version);
    jute_put_i32(out, stat->cversion);
    jute_put_i32(out, stat->aversion);
    jute_put_i64(out, stat->ephemeral_owner);
    jute_put_i32(out, stat->data_length);
    jute_put_i32(out, stat->children);
    jute_put_i64(out, stat->pzxid);
}

void jute_put_part(struct buf *out, int32_t opcode, int32_t error)
{
    jute_put_i32(out, opcode);
    jute_put_bool(out, false);
    jute_put_i32(out, error);
}

void jute_put_parts_end(struct buf *out)
{
    jute_put_i32(out, -1);
    jute_put_bool(out, true);
    jute_put_i32(out, -1);
}

size_t jute_begin_packet(struct buf *out)
{
    jute_put_i32(out, 0);
    return out->size;
}

void jute_end_packet(struct buf *out, size_t begin)
{
    put_u32_be(out->data + begin - sizeof(uint32_t), (uint32_t)(out->size - begin));
}
