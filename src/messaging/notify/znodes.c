#include "messaging/notify/znodes.h"

#include "base/codec.h"
#include "base/limits.h"

void changes_add_znode(struct changes *c, uint64_t index, const struct znode_change *change)
{
    bool is_session = change->type == ZNODE_CHANGE_SESSION;
    size_t size = 1 + (is_session ? 2 * sizeof(uint64_t)
                                  : sizeof(uint32_t) + change->path.size + change->acl.size);
    struct key_change record = {.index = index, .origin = change->zxid, .key.size = size};
    if (size > LIMIT_KEY_BYTES || !changes_begin(c, &record)) {
        changes_lose(c);
        return;
    }
    struct encoder e = encoder_append(&c->records, size);
    encode_u8(&e, (uint8_t)change->type);
    if (is_session) {
        encode_u64(&e, change->session);
        encode_u64(&e, change->version);
    } else {
        encode_u32(&e, (uint32_t)change->path.size);
        encode_bytes(&e, change->path);
        encode_bytes(&e, change->acl);
    }
}

bool znode_change_of(const struct key_change *record, struct znode_change *out_change)
{
    struct decoder d = decoder_of(record->key);
    uint8_t type = decode_u8(&d);
    *out_change =
        (struct znode_change){.type = (enum znode_change_type)type, .zxid = record->origin};
    if (type == ZNODE_CHANGE_SESSION) {
        out_change->session = decode_u64(&d);
        out_change->version = decode_u64(&d);
    } else {
        out_change->path = decode_sized(&d);
        out_change->acl = decode_rest(&d);
    }
    return decoder_is_done(&d) && type <= ZNODE_CHANGE_GAP;
}
