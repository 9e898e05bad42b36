#include "storage/log/log_format.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/crc.h"

static const uint8_t segment_magic[8] = {'D', 'G', 'O', 'N', 'G', 'L', 'O', 'G'};
#define BATCH_MAGIC 0x74614244u  /* "DBat" */
#define RECORD_MAGIC 0x63655244u /* "DRec" */

/*
 * The magic is mixed with the segment's salt, which clients do not know. Recovery looks for records
 * at every multiple of 8, and a value full of magics would make it compute a CRC at each.
 */
static uint32_t record_magic(const struct log_place *place)
{
    return RECORD_MAGIC ^ (uint32_t)place->salt;
}

#define SEGMENT_CRC_AT 64u

/* Batches and records begin with a magic and a CRC of what follows. Sealing fills these in. */
#define CRC_AT 4u
#define COVERED_AT 8u
#define RECORD_SIZE_AT 8u
#define RECORD_BATCH_AT 32u

#define ENTRY_OF .needs_index = true, .is_entry = true

static const struct log_kind_traits kinds[] = {
    [LOG_KIND_ENTRY] = {.name = "entry", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_NOOP] = {.name = "barrier", ENTRY_OF},
    [LOG_KIND_CHANGE] = {.name = "change", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_STATE] = {.name = "state"},
    [LOG_KIND_COMMIT] = {.name = "commit", .needs_index = true},
    [LOG_KIND_GROUP] = {.name = "group", .may_have_payload = true},
    [LOG_KIND_INSTALL] = {.name = "install", .may_have_payload = true, .needs_index = true},
    [LOG_KIND_RELOCATED_ENTRY] = {.name = "relocated_entry", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_RELOCATED_NOOP] = {.name = "relocated_barrier", ENTRY_OF},
    [LOG_KIND_RELOCATED_CHANGE] = {.name = "relocated_change", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_FRAGMENT_FIRST] = {.name = "piece_first", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_FRAGMENT] = {.name = "piece", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_FRAGMENT_LAST] = {.name = "piece_last", ENTRY_OF, .may_have_payload = true},
    [LOG_KIND_BEGIN] = {.name = "begin", .may_have_payload = true},
    [LOG_KIND_SIGHTINGS] = {.name = "sightings", .may_have_payload = true},
};

const struct log_kind_traits *log_kind_find(uint8_t kind)
{
    bool is_known = kind < COUNT_OF(kinds) && kinds[kind].name != NULL;
    return is_known ? &kinds[kind] : NULL;
}

enum status log_record_check(const struct log_record *r, uint64_t payload_size)
{
    const struct log_kind_traits *traits = log_kind_find(r->kind);
    if (traits == NULL) {
        return STATUS_UNSUPPORTED;
    }
    bool is_good =
        (traits->may_have_payload || payload_size == 0) && (!traits->needs_index || r->index > 0);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

static uint32_t seeded(const struct log_place *place, uint64_t offset)
{
    uint8_t seed[24];
    put_u64_le(seed, place->segment);
    put_u64_le(seed + 8, place->salt);
    put_u64_le(seed + 16, offset);
    return crc32c(0, seed, sizeof seed);
}

static uint32_t crc_of(const uint8_t *p, size_t size, const struct log_place *at, uint64_t offset)
{
    return crc32c(seeded(at, offset), p + COVERED_AT, size - COVERED_AT);
}

void log_segment_header_encode(const struct log_segment_header *h, uint8_t *out_bytes)
{
    ensure(h->id > 0);
    struct encoder e = encoder_of(out_bytes, LOG_SEGMENT_HEADER_BYTES);
    encode_bytes(&e, bytes_of(segment_magic, sizeof segment_magic));
    encode_u32(&e, h->is_recycled ? LOG_FORMAT_VERSION_RECYCLED : LOG_FORMAT_VERSION);
    encode_u32(&e, LOG_SEGMENT_HEADER_BYTES);
    encode_u64(&e, h->id);
    encode_u64(&e, h->batch_first);
    encode_u64(&e, h->salt);
    encode_bytes(&e, bytes_of(h->node_id, LOG_NODE_ID_BYTES));
    encode_u64(&e, h->size);
    encode_u32(&e, crc32c(0, out_bytes, SEGMENT_CRC_AT));
    encode_zeros(&e, e.room);
}

enum status log_segment_header_decode(const uint8_t *bytes, struct log_segment_header *out_header)
{
    if (memcmp(bytes, segment_magic, sizeof segment_magic) != 0 ||
        get_u32_le(bytes + SEGMENT_CRC_AT) != crc32c(0, bytes, SEGMENT_CRC_AT)) {
        return STATUS_MALFORMED;
    }
    struct decoder d = decoder_of(bytes_of(bytes, SEGMENT_CRC_AT));
    decode_bytes(&d, sizeof segment_magic);
    uint32_t version = decode_u32(&d);
    if (version != LOG_FORMAT_VERSION && version != LOG_FORMAT_VERSION_RECYCLED) {
        return STATUS_UNSUPPORTED;
    }
    decode_u32(&d); /* The size of the header follows from the version. */
    *out_header = (struct log_segment_header){.id = decode_u64(&d)};
    out_header->batch_first = decode_u64(&d);
    out_header->salt = decode_u64(&d);
    decode_into(&d, out_header->node_id, LOG_NODE_ID_BYTES);
    out_header->size = decode_u64(&d);
    out_header->is_recycled = version == LOG_FORMAT_VERSION_RECYCLED;
    return STATUS_OK;
}

void log_record_append(struct buf *batch, const struct log_record *r, struct bytes payload)
{
    ensure(payload.size <= UINT32_MAX);
    struct encoder e = encoder_append(batch, (size_t)log_record_size(payload.size));
    encode_zeros(&e, COVERED_AT);
    encode_u32(&e, (uint32_t)payload.size);
    encode_u16(&e, r->group);
    encode_u8(&e, r->kind);
    encode_zeros(&e, 1);
    encode_u64(&e, r->term);
    encode_u64(&e, r->index);
    encode_zeros(&e, LOG_RECORD_HEADER_BYTES - RECORD_BATCH_AT);
    encode_bytes(&e, payload);
    encode_zeros(&e, e.room);
}

struct bytes log_record_fields(const uint8_t *record)
{
    return bytes_of(record + RECORD_SIZE_AT, RECORD_BATCH_AT - RECORD_SIZE_AT);
}

struct bytes log_record_payload(const uint8_t *record)
{
    return bytes_of(record + LOG_RECORD_HEADER_BYTES, get_u32_le(record + RECORD_SIZE_AT));
}

const uint8_t *log_record_next(const uint8_t *record)
{
    return record + log_record_size(log_record_payload(record).size);
}

static void record_seal(uint8_t *record,
                        uint64_t batch,
                        const struct log_place *place,
                        uint64_t offset)
{
    put_u32_le(record, record_magic(place));
    put_u64_le(record + RECORD_BATCH_AT, batch);
    size_t size = LOG_RECORD_HEADER_BYTES + get_u32_le(record + RECORD_SIZE_AT);
    put_u32_le(record + CRC_AT, crc_of(record, size, place, offset));
}

void log_batch_finish(uint8_t *batch,
                      const struct log_batch_header *h,
                      const struct log_place *place,
                      uint64_t offset)
{
    ensure(offset % 8 == 0 && h->size % 8 == 0);
    struct encoder e = encoder_of(batch, LOG_BATCH_HEADER_BYTES);
    encode_u32(&e, BATCH_MAGIC);
    uint8_t *crc = encoder_advance(&e, sizeof(uint32_t));
    encode_u64(&e, h->number);
    encode_u32(&e, h->size);
    encode_u32(&e, h->count);
    encode_u32(&e, h->flags);
    encode_zeros(&e, 4);
    encode_u64(&e, h->synced.segment);
    encode_u64(&e, h->synced.offset);
    encode_zeros(&e, e.room);
    put_u32_le(crc, crc_of(batch, LOG_BATCH_HEADER_BYTES, place, offset));

    uint64_t at = LOG_BATCH_HEADER_BYTES;
    uint64_t end = LOG_BATCH_HEADER_BYTES + (uint64_t)h->size;
    for (uint32_t i = 0; i < h->count; i++) {
        ensure(at < end);
        record_seal(batch + at, h->number, place, offset + at);
        at += log_record_size(get_u32_le(batch + at + RECORD_SIZE_AT));
    }
    ensure(at == end);
}

bool log_batch_decode(const uint8_t *segment,
                      uint64_t size,
                      uint64_t offset,
                      const struct log_place *place,
                      struct log_batch_header *out_header)
{
    if (offset > size || size - offset < LOG_BATCH_HEADER_BYTES) {
        return false;
    }
    struct decoder d = decoder_of(bytes_of(segment + offset, LOG_BATCH_HEADER_BYTES));
    if (decode_u32(&d) != BATCH_MAGIC ||
        decode_u32(&d) != crc_of(segment + offset, LOG_BATCH_HEADER_BYTES, place, offset)) {
        return false;
    }
    *out_header = (struct log_batch_header){.number = decode_u64(&d)};
    out_header->size = decode_u32(&d);
    out_header->count = decode_u32(&d);
    out_header->flags = decode_u32(&d);
    decode_zeros(&d, 4);
    out_header->synced.segment = decode_u64(&d);
    out_header->synced.offset = decode_u64(&d);
    return true;
}

bool log_record_decode(const uint8_t *segment,
                       uint64_t size,
                       uint64_t offset,
                       const struct log_place *place,
                       uint64_t *out_batch,
                       struct log_record *out_record,
                       struct bytes *out_payload)
{
    if (offset > size || size - offset < LOG_RECORD_HEADER_BYTES) {
        return false;
    }
    const uint8_t *p = segment + offset;
    struct decoder d = decoder_of(bytes_of(p, LOG_RECORD_HEADER_BYTES));
    uint32_t magic = decode_u32(&d);
    uint32_t crc = decode_u32(&d);
    size_t payload = decode_u32(&d);
    if (magic != record_magic(place) || log_record_size(payload) > size - offset ||
        crc != crc_of(p, LOG_RECORD_HEADER_BYTES + payload, place, offset)) {
        return false;
    }
    *out_record = (struct log_record){.group = decode_u16(&d)};
    out_record->kind = decode_u8(&d);
    decode_zeros(&d, 1);
    out_record->term = decode_u64(&d);
    out_record->index = decode_u64(&d);
    *out_batch = decode_u64(&d);
    *out_payload = bytes_of(p + LOG_RECORD_HEADER_BYTES, payload);
    return true;
}
