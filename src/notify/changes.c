#include "notify/changes.h"

#include "base/endian.h"
#include "base/limits.h"
#include "base/omap.h"

#define BYTES_KEPT (16u * KIB)

enum change_field {
    AT_EVENT = 0,
    AT_DATABASE = 1,
    AT_KEY_BYTES = 2,
    AT_INDEX = 6,
    AT_ORIGIN = 14,
};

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

void changes_add(struct changes *c, const struct key_change *change)
{
    uint8_t head[CHANGE_HEADER_BYTES] = {(uint8_t)change->event, change->database};
    if (sizeof head + change->key.size > buf_room(&c->records)) {
        changes_lose(c);
        return;
    }
    put_u32_le(head + AT_KEY_BYTES, (uint32_t)change->key.size);
    put_u64_le(head + AT_INDEX, change->index);
    put_u64_le(head + AT_ORIGIN, change->origin);
    buf_append(&c->records, head, sizeof head);
    buf_append_bytes(&c->records, change->key);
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
    const uint8_t *p = rest->data;
    if (rest->size < CHANGE_HEADER_BYTES) {
        return false;
    }
    size_t left = rest->size - CHANGE_HEADER_BYTES;
    size_t key_bytes = get_u32_le(p + AT_KEY_BYTES);
    if (p[AT_EVENT] >= EVENT_COUNT || p[AT_DATABASE] >= LIMIT_DATABASES ||
        key_bytes > LIMIT_KEY_BYTES || key_bytes > left) {
        return false;
    }
    *out_change = (struct key_change){
        .event = (enum event)p[AT_EVENT],
        .database = p[AT_DATABASE],
        .index = get_u64_le(p + AT_INDEX),
        .origin = get_u64_le(p + AT_ORIGIN),
        .key = bytes_of(p + CHANGE_HEADER_BYTES, key_bytes),
    };
    *rest = bytes_of(p + CHANGE_HEADER_BYTES + key_bytes, left - key_bytes);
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
