#include "program/backup/manifest.h"

#include "base/codec.h"
#include "base/level.h"

#define HEAD_BYTES (3u * BACKUP_ID_BYTES + 16u)
#define RANGE_BYTES 20u
#define TAIL_BYTES 39u /* without the limit */

enum kind {
    KIND_WHOLE,
    KIND_RESCUED,
    KIND_PARTIAL,  /* from LEVEL_HOSTS */
    KIND_FOLLOWED, /* from LEVEL_HISTORY: a whole one with a sequence */
    KIND_DELTA,
};

static enum kind kind_of(const struct backup_manifest *m)
{
    if (m->sequence > 0) {
        return m->is_delta ? KIND_DELTA : KIND_FOLLOWED;
    }
    if (m->is_partial) {
        return KIND_PARTIAL;
    }
    return m->is_rescued ? KIND_RESCUED : KIND_WHOLE;
}

static enum kind last_kind(uint8_t level)
{
    if (level >= LEVEL_HISTORY) {
        return KIND_DELTA;
    }
    return level >= LEVEL_HOSTS ? KIND_PARTIAL : KIND_RESCUED;
}

static bool has_base(const struct backup_manifest *m)
{
    static const uint8_t none[BACKUP_ID_BYTES];
    return memcmp(m->base, none, sizeof none) != 0;
}

bool backup_manifest_is_incremental(const struct backup_manifest *m)
{
    return has_base(m) && !m->is_delta;
}

bool backup_manifest_shows_recovery(const struct backup_manifest *m)
{
    return m->level >= LEVEL_SWITCHOVER && backup_manifest_is_whole(m);
}

const struct backup_range *backup_manifest_range(const struct backup_manifest *m, uint16_t slot)
{
    uint32_t low = 0;
    uint32_t high = m->range_count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (slot < m->ranges[middle].slots.first) {
            high = middle;
        } else if (slot >= m->ranges[middle].slots.end) {
            low = middle + 1;
        } else {
            return &m->ranges[middle];
        }
    }
    return NULL;
}

uint32_t backup_manifest_slots(const struct backup_manifest *m)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < m->range_count; i++) {
        count += (uint32_t)(m->ranges[i].slots.end - m->ranges[i].slots.first);
    }
    return count;
}

static void append_tail(struct buf *out, const struct backup_manifest *m)
{
    struct encoder e = encoder_append(out, TAIL_BYTES);
    encode_u8(&e, m->level);
    encode_u64(&e, m->origin.term);
    encode_u64(&e, m->origin.index);
    encode_u64(&e, m->origin.operations);
    encode_u64(&e, m->origin.witness_operations);
    encode_u16(&e, m->origin.witness_slot);
    encode_u32(&e, m->settings.event_flags);
    ensure(e.room == 0);
    evict_settings_append(out, &m->settings.limit);
}

static void append_followed(struct buf *out, const struct backup_manifest *m)
{
    buf_append_u64(out, m->sequence);
    buf_append_u64(out, m->base_time_ms);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        buf_append_u64(out, m->keys[i]);
    }
    buf_append_u64(out, m->bytes);
    buf_append_u64(out, m->catalog_crc);
    if (m->level >= LEVEL_SWITCHOVER) {
        buf_append_u32(out, m->every_ms);
        buf_append_u64(out, m->branch);
        ancestry_append(out, &m->ancestry);
    }
    buf_append_u32(out, m->flushed);
    for (uint32_t i = 0; i < m->range_count; i++) {
        buf_append_u16(out, m->ranges[i].group);
        history_point_append(out, m->ranges[i].history);
    }
}

/* A rescue of older directories writes a tail too, so the reader may need more than the records. */
static uint8_t level_of_reader(const struct backup_manifest *m)
{
    bool needs_tail = m->origin.index > 0 || m->settings.limit.version > 0;
    return needs_tail && m->level < LEVEL_RESTORED_SETTINGS ? LEVEL_RESTORED_SETTINGS : m->level;
}

void backup_manifest_append(struct buf *out, const struct backup_manifest *m)
{
    ensure(m->range_count <= LIMIT_GROUPS && (m->sequence > 0 || !m->is_delta));
    struct encoder e = encoder_append(out, HEAD_BYTES + (size_t)m->range_count * RANGE_BYTES);
    encode_u8(&e, level_of_reader(m));
    encode_u8(&e, (uint8_t)kind_of(m));
    encode_u8(&e, m->has_catalog);
    encode_u8(&e, m->depth);
    encode_bytes(&e, bytes_of(m->id, sizeof m->id));
    encode_bytes(&e, bytes_of(m->base, sizeof m->base));
    encode_bytes(&e, bytes_of(m->cluster, sizeof m->cluster));
    encode_u64(&e, m->time_ms);
    encode_u32(&e, m->range_count);
    for (uint32_t i = 0; i < m->range_count; i++) {
        encode_u16(&e, m->ranges[i].slots.first);
        encode_u16(&e, m->ranges[i].slots.end);
        encode_u64(&e, m->ranges[i].operations);
        encode_u64(&e, m->ranges[i].time_ms);
    }
    ensure(e.room == 0);
    if (level_of_reader(m) >= LEVEL_RESTORED_SETTINGS) {
        append_tail(out, m);
    }
    if (m->is_partial) {
        doubts_append(out, &m->doubts);
    }
    if (m->sequence > 0) {
        append_followed(out, m);
    } else if (backup_manifest_shows_recovery(m)) {
        buf_append_u32(out, m->ancestry.recovered);
    }
}

static void decode_followed(struct decoder *d, struct backup_manifest *m)
{
    m->sequence = decode_u64(d);
    m->base_time_ms = decode_u64(d);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        m->keys[i] = decode_u64(d);
    }
    m->bytes = decode_u64(d);
    m->catalog_crc = decode_u64(d);
    if (m->level >= LEVEL_SWITCHOVER) {
        m->every_ms = decode_u32(d);
        m->branch = decode_u64(d);
        ancestry_decode(d, &m->ancestry);
    }
    m->flushed = decode_u32(d);
    for (uint32_t i = 0; i < m->range_count; i++) {
        m->ranges[i].group = decode_u16(d);
        m->ranges[i].history = history_point_decode(d);
    }
    uint32_t databases = ((1u << DATABASES_STORED) - 1) & ~(1u << DATABASE_HOLDERS);
    decoder_require(d, (m->flushed & ~(m->is_delta ? databases : 0)) == 0);
    decoder_require(d, m->sequence > (m->is_delta ? 1 : 0) && m->sequence <= INT64_MAX);
    decoder_require(d, has_base(m) == m->is_delta && m->depth == 0);
}

static void decode_tail(struct decoder *d, struct backup_manifest *m)
{
    uint8_t stated = m->level;
    if (stated < LEVEL_RESTORED_SETTINGS) {
        return;
    }
    m->level = decode_u8(d);
    m->origin.term = decode_u64(d);
    m->origin.index = decode_u64(d);
    m->origin.operations = decode_u64(d);
    m->origin.witness_operations = decode_u64(d);
    m->origin.witness_slot = decode_u16(d);
    m->settings.event_flags = decode_u32(d);
    evict_settings_decode(d, &m->settings.limit);
    decoder_require(d, stated == level_of_reader(m) && m->origin.witness_slot < SLOT_COUNT);
}

static void decode_ranges(struct decoder *d, struct backup_manifest *m)
{
    uint32_t count = decode_u32(d);
    decoder_require(d, count <= LIMIT_GROUPS);
    uint16_t end = 0;
    for (m->range_count = 0; m->range_count < count && !d->has_failed; m->range_count++) {
        struct backup_range *r = &m->ranges[m->range_count];
        r->slots.first = decode_u16(d);
        r->slots.end = decode_u16(d);
        r->operations = decode_u64(d);
        r->time_ms = decode_u64(d);
        decoder_require(d, end <= r->slots.first && r->slots.first < r->slots.end);
        decoder_require(d, r->operations <= INT64_MAX && r->time_ms <= INT64_MAX);
        end = r->slots.end;
    }
    decoder_require(d, end <= SLOT_COUNT);
}

enum status backup_manifest_decode(struct bytes bytes,
                                   struct backup_manifest *m,
                                   struct error *error)
{
    struct decoder d = decoder_of(bytes);
    memset(m, 0, sizeof *m);
    m->level = decode_u8(&d);
    if (m->level > LEVEL_NEWEST) {
        return error_set(error,
                         STATUS_UNSUPPORTED,
                         "its level is %d, and this build's is %d",
                         m->level,
                         LEVEL_NEWEST);
    }
    uint8_t kind = decode_u8(&d);
    decoder_require(&d, kind <= last_kind(m->level));
    m->is_delta = kind == KIND_DELTA;
    m->is_rescued = kind == KIND_RESCUED;
    m->is_partial = kind == KIND_PARTIAL;
    m->has_catalog = decode_bool(&d);
    m->depth = decode_u8(&d);
    decode_into(&d, m->id, sizeof m->id);
    decode_into(&d, m->base, sizeof m->base);
    decode_into(&d, m->cluster, sizeof m->cluster);
    m->time_ms = decode_u64(&d);
    decoder_require(&d, m->time_ms <= INT64_MAX);
    decode_ranges(&d, m);
    decode_tail(&d, m);
    if (kind >= KIND_FOLLOWED) {
        decode_followed(&d, m);
    } else if (backup_manifest_shows_recovery(m)) {
        m->ancestry.recovered = decode_u32(&d);
    }
    if (m->is_partial) {
        doubts_decode(&d, &m->doubts);
    }
    if (!backup_manifest_is_whole(m)) {
        decoder_require(&d, !backup_manifest_is_incremental(m));
    } else {
        decoder_require(&d,
                        (m->has_catalog || m->is_delta) && backup_manifest_slots(m) == SLOT_COUNT);
    }
    return decoder_is_done(&d) ? STATUS_OK
                               : error_set(error, STATUS_CORRUPT, "the manifest is invalid");
}

struct backup_id_text backup_id_text(const uint8_t id[BACKUP_ID_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    struct backup_id_text hex = {0};
    for (size_t i = 0; i < BACKUP_ID_BYTES; i++) {
        hex.text[2 * i] = digits[id[i] >> 4];
        hex.text[2 * i + 1] = digits[id[i] & 0xf];
    }
    return hex;
}
