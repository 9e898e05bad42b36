#include "messaging/notify/changes.h"

#include "base/codec.h"
#include "base/limits.h"
#include "base/omap.h"

#define BYTES_KEPT (16u * KIB)

void changes_init(struct changes *c)
{
    buf_init(&c->records, LIMIT_CHANGES_BYTES);
    c->has_gap = false;
}

void changes_deinit(struct changes *c)
{
    buf_deinit(&c->records);
}

void changes_clear(struct changes *c)
{
    buf_clear(&c->records, BYTES_KEPT);
    c->has_gap = false;
}

void changes_lose(struct changes *c)
{
    changes_clear(c);
    c->has_gap = true;
}

bool changes_begin(struct changes *c, const struct key_change *change)
{
    if (CHANGE_HEADER_BYTES + change->key.size > buf_room(&c->records)) {
        return false;
    }
    struct encoder e = encoder_append(&c->records, CHANGE_HEADER_BYTES);
    encode_u8(&e, (uint8_t)change->event);
    encode_u8(&e, change->database);
    encode_u32(&e, (uint32_t)change->key.size);
    encode_u64(&e, change->index);
    encode_u64(&e, change->origin);
    return true;
}

void changes_add(struct changes *c, const struct key_change *change)
{
    if (changes_begin(c, change)) {
        buf_append_bytes(&c->records, change->key);
    } else {
        changes_lose(c);
    }
}

void changes_add_records(struct changes *c, struct bytes records)
{
    if (records.size > buf_room(&c->records)) {
        changes_lose(c);
    } else {
        buf_append_bytes(&c->records, records);
    }
}

bool change_take(struct bytes *rest, struct key_change *out_change)
{
    struct decoder d = decoder_of(*rest);
    out_change->event = (enum event)decode_u8(&d);
    out_change->database = decode_u8(&d);
    uint32_t key_bytes = decode_u32(&d);
    out_change->index = decode_u64(&d);
    out_change->origin = decode_u64(&d);
    out_change->key = decode_bytes(&d, key_bytes);
    if (d.has_failed || out_change->event >= EVENT_COUNT ||
        out_change->database >= LIMIT_DATABASES || key_bytes > LIMIT_KEY_BYTES) {
        return false;
    }
    *rest = d.rest;
    return true;
}

/* Consecutive writes get consecutive numbers, so they do not collide in the table of writers. */
uint64_t change_origin(uint32_t group, uint32_t node, uint32_t start_number, uint64_t sequence)
{
    uint8_t process[2 * sizeof(uint32_t)];
    put_u32_le(process, node);
    put_u32_le(process + sizeof(uint32_t), start_number);
    return omap_hash(bytes_of(process, sizeof process), group) + sequence;
}
