#include "model/data/extent.h"

#include "base/codec.h"
#include "model/data/slot.h"

enum name_field {
    NAME_SLOT = 0,
    NAME_ORIGIN = 2,
    NAME_SERIAL = 10,
    NAME_NUMBER = 18,
};

void extent_encode(const struct extent *e, uint8_t out_bytes[EXTENT_BYTES])
{
    struct encoder out = encoder_of(out_bytes, EXTENT_BYTES);
    encode_u64(&out, e->id.origin);
    encode_u64(&out, e->id.serial);
    encode_u32(&out, e->count);
    encode_u32(&out, e->unmoved);
    encode_u16(&out, e->slot);
    encode_u16(&out, e->old_slot);
}

enum status extent_decode(struct bytes bytes, struct extent *out_extent)
{
    struct decoder d = decoder_of(bytes);
    struct extent e = {.id.origin = decode_u64(&d)};
    e.id.serial = decode_u64(&d);
    e.count = decode_u32(&d);
    e.unmoved = decode_u32(&d);
    e.slot = decode_u16(&d);
    e.old_slot = decode_u16(&d);
    if (d.has_failed || e.count == 0 || e.unmoved > e.count || e.slot >= SLOT_COUNT ||
        e.old_slot >= SLOT_COUNT) {
        return STATUS_CORRUPT;
    }
    *out_extent = e;
    return STATUS_OK;
}

bool extent_is_same(const struct extent *a, const struct extent *b)
{
    return a->count > 0 && b->count > 0 && a->id.origin == b->id.origin &&
           a->id.serial == b->id.serial;
}

bool extent_is_settled(const struct extent *e, struct bytes key)
{
    return e->count == 0 || (e->unmoved == 0 && e->slot == slot_of_key(key));
}

struct page_name extent_page(const struct extent *e, uint32_t number)
{
    return (struct page_name){
        .slot = number < e->unmoved ? e->old_slot : e->slot,
        .extent = e->id,
        .number = number,
    };
}

void page_name_append(struct buf *out, const struct page_name *name)
{
    uint8_t *p = encoder_append(out, PAGE_NAME_BYTES).at;
    put_u16_be(p + NAME_SLOT, name->slot);
    put_u64_be(p + NAME_ORIGIN, name->extent.origin);
    put_u64_be(p + NAME_SERIAL, name->extent.serial);
    put_u32_be(p + NAME_NUMBER, name->number);
}

struct page_name page_name_decode(const uint8_t bytes[PAGE_NAME_BYTES])
{
    return (struct page_name){
        .slot = get_u16_be(bytes + NAME_SLOT),
        .extent.origin = get_u64_be(bytes + NAME_ORIGIN),
        .extent.serial = get_u64_be(bytes + NAME_SERIAL),
        .number = get_u32_be(bytes + NAME_NUMBER),
    };
}
