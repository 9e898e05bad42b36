/*
 * Every message has exactly one encoding: unused fields are zero and no bytes follow the last
 * field. So any message that decodes encodes to the same bytes again.
 */
#include "replication/consensus/message.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"

#define MESSAGE_VERSION 1u
#define ENTRY_HEADER_BYTES 16u
#define SYNC_BYTES 48u
#define READ_ROUND_HEADER_BYTES 16u
#define READ_ROUND_ITEM_BYTES 26u
#define READ_INDEX_HEADER_BYTES 24u
#define READ_INDEX_ITEM_BYTES 42u
/* An entry array that grew beyond this size is freed when a smaller message arrives. */
#define ENTRIES_KEPT 4096u

enum fragment_type {
    FRAGMENT_REQUEST = 1,
    FRAGMENT_BYTES = 2,
};

enum message_flags {
    FLAG_DISRUPT_LEADER = 1u, /* VOTE */
    FLAG_GRANTED = 1u,        /* VOTE_RESULT */
    FLAG_PRE_VOTE = 2u,       /* both */
};

/* ---- encoding -------------------------------------------------------------------------------- */

void message_header_encode(struct encoder *e, enum message_kind kind, struct message_header h)
{
    encode_u8(e, (uint8_t)kind);
    encode_u8(e, MESSAGE_VERSION);
    encode_u16(e, h.route.group);
    encode_u64(e, h.route.sender);
    encode_u64(e, h.route.receiver);
    encode_u8(e, h.type);
    encode_u8(e, h.flags);
    encode_zeros(e, 2);
}

static unsigned flags_of(const struct engine_message *m)
{
    if (m->type == ENGINE_VOTE) {
        return (m->vote.disrupt_leader ? FLAG_DISRUPT_LEADER : 0u) |
               (m->vote.pre_vote ? FLAG_PRE_VOTE : 0u);
    }
    if (m->type == ENGINE_VOTE_RESULT) {
        return (m->vote_result.granted ? FLAG_GRANTED : 0u) |
               (m->vote_result.pre_vote ? FLAG_PRE_VOTE : 0u);
    }
    return 0;
}

static void append_entry(const struct engine_entry *entry, struct buf *out)
{
    ensure(entry->payload.size <= UINT32_MAX);
    /* The receiver fetches an absent payload in fragments. */
    bool is_absent = entry->payload.data == NULL && entry->payload.size > 0;
    struct encoder e = encoder_append(out, ENTRY_HEADER_BYTES);
    encode_u64(&e, entry->term);
    encode_u32(&e, (uint32_t)entry->payload.size);
    encode_u8(&e, (uint8_t)entry->kind);
    encode_u8(&e, is_absent);
    encode_zeros(&e, 2);
    if (!is_absent) {
        buf_append_bytes(out, entry->payload);
    }
}

void message_encode(const struct message_route *route,
                    const struct engine_message *m,
                    struct buf *out)
{
    ensure(m->peer == route->receiver);
    struct message_header header = {*route, (uint8_t)m->type, (uint8_t)flags_of(m)};
    struct encoder e = encoder_append(out, MESSAGE_HEADER_BYTES + sizeof m->term);
    message_header_encode(&e, MESSAGE_RAFT, header);
    encode_u64(&e, m->term);
    switch (m->type) {
    case ENGINE_APPEND:
        ensure(m->append.count == 0 || m->append.entries != NULL);
        buf_append_u64(out, m->append.prev_index);
        buf_append_u64(out, m->append.prev_term);
        buf_append_u64(out, m->append.commit);
        buf_append_u64(out, m->append.count);
        for (uint32_t i = 0; i < m->append.count; i++) {
            append_entry(&m->append.entries[i], out);
        }
        return;
    case ENGINE_APPEND_RESULT:
        buf_append_u64(out, m->append_result.rejected);
        buf_append_u64(out, m->append_result.last_index);
        return;
    case ENGINE_VOTE:
        buf_append_u64(out, m->vote.last_index);
        buf_append_u64(out, m->vote.last_term);
        return;
    case ENGINE_VOTE_RESULT:
        return;
    case ENGINE_INSTALL:
        buf_append_u64(out, m->install.last_index);
        buf_append_u64(out, m->install.last_term);
        buf_append_u64(out, m->install.config.index);
        engine_config_encode(&m->install.config, out);
        return;
    case ENGINE_TIMEOUT_NOW:
        buf_append_u64(out, m->timeout_now.last_index);
        buf_append_u64(out, m->timeout_now.last_term);
        return;
    }
    unreachable("a message of no type");
}

/* ---- decoding -------------------------------------------------------------------------------- */

void message_entries_deinit(struct message_entries *e)
{
    mem_free(e->items);
    *e = (struct message_entries){0};
}

/* Reserves room for `count` entries and at least one, so that a decoded array is never NULL. */
static void entries_reserve(struct message_entries *e, size_t count)
{
    if (e->items == NULL || count > e->capacity ||
        (e->capacity > ENTRIES_KEPT && count <= ENTRIES_KEPT)) {
        mem_free(e->items);
        e->capacity = count > 0 ? count : 1;
        e->items = mem_alloc(e->capacity * sizeof e->items[0]);
    }
}

struct message_header message_header_decode(struct decoder *d, enum message_kind kind)
{
    decoder_require(d, decode_u8(d) == kind && decode_u8(d) == MESSAGE_VERSION);
    struct message_header h = {.route.group = decode_u16(d)};
    h.route.sender = decode_u64(d);
    h.route.receiver = decode_u64(d);
    h.type = decode_u8(d);
    h.flags = decode_u8(d);
    decoder_require(d, decode_zeros(d, 2));
    return h;
}

static struct engine_entry decode_entry(struct decoder *d)
{
    struct engine_entry entry = {.term = decode_u64(d)};
    uint32_t size = decode_u32(d);
    entry.kind = (enum engine_entry_kind)decode_u8(d);
    bool is_absent = decode_bool(d);
    decoder_require(d, decode_zeros(d, 2));
    decoder_require(d, entry.kind >= ENGINE_ENTRY_COMMAND && entry.kind <= ENGINE_ENTRY_CHANGE);
    decoder_require(d, !is_absent || (entry.kind == ENGINE_ENTRY_COMMAND && size > 0));
    entry.payload = is_absent ? bytes_of(NULL, size) : decode_bytes(d, size);
    return entry;
}

static bool decode_append(struct decoder *d, struct engine_message *m, struct message_entries *e)
{
    m->append.prev_index = decode_u64(d);
    m->append.prev_term = decode_u64(d);
    m->append.commit = decode_u64(d);
    m->append.count = decode_u32(d);
    /* The count is checked against the message size before it determines an allocation. */
    if (!decode_zeros(d, 4) || m->append.count > d->rest.size / ENTRY_HEADER_BYTES) {
        return false;
    }
    entries_reserve(e, m->append.count);
    m->append.entries = e->items;
    for (uint32_t i = 0; i < m->append.count && !d->has_failed; i++) {
        e->items[i] = decode_entry(d);
    }
    return true;
}

static bool decode_install(struct decoder *d, struct engine_message *m)
{
    m->install.last_index = decode_u64(d);
    m->install.last_term = decode_u64(d);
    uint64_t config_index = decode_u64(d);
    enum status status = engine_config_decode(decode_rest(d), &m->install.config);
    m->install.config.index = config_index;
    return status == STATUS_OK;
}

static bool decode_body(struct decoder *d,
                        uint8_t flags,
                        struct engine_message *m,
                        struct message_entries *entries)
{
    switch (m->type) {
    case ENGINE_APPEND:
        return decode_append(d, m, entries);
    case ENGINE_APPEND_RESULT:
        m->append_result.rejected = decode_u64(d);
        m->append_result.last_index = decode_u64(d);
        return true;
    case ENGINE_VOTE:
        m->vote.last_index = decode_u64(d);
        m->vote.last_term = decode_u64(d);
        m->vote.disrupt_leader = (flags & FLAG_DISRUPT_LEADER) != 0;
        m->vote.pre_vote = (flags & FLAG_PRE_VOTE) != 0;
        return true;
    case ENGINE_VOTE_RESULT:
        m->vote_result.granted = (flags & FLAG_GRANTED) != 0;
        m->vote_result.pre_vote = (flags & FLAG_PRE_VOTE) != 0;
        return true;
    case ENGINE_INSTALL:
        return decode_install(d, m);
    case ENGINE_TIMEOUT_NOW:
        m->timeout_now.last_index = decode_u64(d);
        m->timeout_now.last_term = decode_u64(d);
        return true;
    }
    return false;
}

enum status message_decode(struct bytes bytes,
                           struct message_route *out_route,
                           struct engine_message *out,
                           struct message_entries *entries)
{
    struct decoder d = decoder_of(bytes);
    struct message_header h = message_header_decode(&d, MESSAGE_RAFT);
    struct engine_message m = {.type = (enum engine_message_type)h.type, .peer = h.route.sender};
    m.term = decode_u64(&d);
    if (!decode_body(&d, h.flags, &m, entries) || !decoder_is_done(&d) || h.flags != flags_of(&m)) {
        return STATUS_MALFORMED;
    }
    *out_route = h.route;
    *out = m;
    return STATUS_OK;
}

/* ---- fragments of large entries -----------------------------------------------------------------
 */

void message_fragment_encode(const struct message_route *route,
                             const struct message_fragment *fragment,
                             struct buf *out)
{
    ensure(fragment->bytes.size > 0 && fragment->bytes.size <= UINT32_MAX);
    uint8_t type = fragment->bytes.data == NULL ? FRAGMENT_REQUEST : FRAGMENT_BYTES;
    struct encoder e = encoder_append(out, MESSAGE_FRAGMENT_HEADER_BYTES);
    message_header_encode(&e, MESSAGE_FRAGMENT, (struct message_header){*route, type, 0});
    encode_u64(&e, fragment->term);
    encode_u64(&e, fragment->index);
    encode_u32(&e, fragment->offset);
    encode_u32(&e, (uint32_t)fragment->bytes.size);
    if (fragment->bytes.data != NULL) {
        buf_append_bytes(out, fragment->bytes);
    }
}

enum status message_fragment_decode(struct bytes bytes,
                                    struct message_route *out_route,
                                    struct message_fragment *out_fragment)
{
    struct decoder d = decoder_of(bytes);
    struct message_header h = message_header_decode(&d, MESSAGE_FRAGMENT);
    struct message_fragment fragment = {.term = decode_u64(&d)};
    fragment.index = decode_u64(&d);
    fragment.offset = decode_u32(&d);
    fragment.bytes = h.type == FRAGMENT_REQUEST ? bytes_of(NULL, decode_u32(&d)) : decode_sized(&d);
    if (!decoder_is_done(&d) || h.flags != 0 || fragment.bytes.size == 0 ||
        (h.type != FRAGMENT_REQUEST && h.type != FRAGMENT_BYTES)) {
        return STATUS_MALFORMED;
    }
    *out_route = h.route;
    *out_fragment = fragment;
    return STATUS_OK;
}

/* ---- sync reports ---------------------------------------------------------------------------- */

void message_sync_encode(const struct message_route *route,
                         const struct message_sync *m,
                         struct buf *out)
{
    struct encoder e = encoder_append(out, SYNC_BYTES);
    message_header_encode(&e, MESSAGE_SYNC, (struct message_header){*route, (uint8_t)m->type, 0});
    encode_u64(&e, m->term);
    encode_u64(&e, m->index);
    encode_u64(&e, m->durable);
}

enum status message_sync_decode(struct bytes bytes,
                                struct message_route *out_route,
                                struct message_sync *out)
{
    struct decoder d = decoder_of(bytes);
    struct message_header h = message_header_decode(&d, MESSAGE_SYNC);
    struct message_sync m = {.type = (enum sync_type)h.type, .term = decode_u64(&d)};
    m.index = decode_u64(&d);
    m.durable = decode_u64(&d);
    if (!decoder_is_done(&d) || h.flags != 0 || h.type < SYNC_REPORT || h.type > SYNC_RECALLED ||
        (h.type != SYNC_RECALLED && m.durable != 0)) {
        return STATUS_MALFORMED;
    }
    *out_route = h.route;
    *out = m;
    return STATUS_OK;
}

/* ---- read rounds ----------------------------------------------------------------------------- */

static bool is_read_round(uint8_t kind)
{
    return kind == MESSAGE_READ_ROUND || kind == MESSAGE_READ_ROUND_RESULT ||
           kind == MESSAGE_READ_INDEX;
}

static void encode_round(struct encoder *e, enum message_kind kind, uint64_t round, uint32_t count)
{
    encode_u8(e, (uint8_t)kind);
    encode_u8(e, MESSAGE_VERSION);
    encode_zeros(e, 2);
    encode_u32(e, count);
    encode_u64(e, round);
}

static void encode_item(struct encoder *e, const struct message_read_round_item *item)
{
    encode_u64(e, item->sender);
    encode_u64(e, item->receiver);
    encode_u64(e, item->term);
    encode_u16(e, item->group);
}

static struct message_read_round_item decode_item_at(struct decoder *d, size_t offset)
{
    decode_bytes(d, offset);
    struct message_read_round_item item = {.sender = decode_u64(d)};
    item.receiver = decode_u64(d);
    item.term = decode_u64(d);
    item.group = decode_u16(d);
    ensure(!d->has_failed);
    return item;
}

struct round {
    uint64_t number;
    uint32_t count;
    uint8_t kind;
};

static struct round decode_round(struct decoder *d)
{
    struct round round = {.kind = decode_u8(d)};
    decoder_require(d, decode_u8(d) == MESSAGE_VERSION && decode_zeros(d, 2));
    round.count = decode_u32(d);
    round.number = decode_u64(d);
    return round;
}

void message_read_round_encode(enum message_kind kind,
                               uint64_t round,
                               const struct message_read_round_item *items,
                               uint32_t count,
                               struct buf *out)
{
    ensure(is_read_round((uint8_t)kind));
    size_t size = READ_ROUND_HEADER_BYTES + (size_t)count * READ_ROUND_ITEM_BYTES;
    struct encoder e = encoder_append(out, size);
    encode_round(&e, kind, round, count);
    for (uint32_t i = 0; i < count; i++) {
        encode_item(&e, &items[i]);
    }
}

enum status message_read_round_decode(struct bytes bytes, uint64_t *out_round, uint32_t *out_count)
{
    struct decoder d = decoder_of(bytes);
    struct round round = decode_round(&d);
    decode_bytes(&d, (uint64_t)round.count * READ_ROUND_ITEM_BYTES);
    if (!decoder_is_done(&d) || !is_read_round(round.kind)) {
        return STATUS_MALFORMED;
    }
    *out_round = round.number;
    *out_count = round.count;
    return STATUS_OK;
}

struct message_read_round_item message_read_round_item(struct bytes bytes, uint32_t i)
{
    struct decoder d = decoder_of(bytes);
    return decode_item_at(&d, READ_ROUND_HEADER_BYTES + (size_t)i * READ_ROUND_ITEM_BYTES);
}

/* ---- read indexes for followers -------------------------------------------------------------- */

void message_read_index_encode(uint64_t number,
                               uint64_t clock_ms,
                               const struct message_read_index_item *items,
                               uint32_t count,
                               struct buf *out)
{
    size_t size = READ_INDEX_HEADER_BYTES + (size_t)count * READ_INDEX_ITEM_BYTES;
    struct encoder e = encoder_append(out, size);
    encode_round(&e, MESSAGE_READ_INDEX_RESULT, number, count);
    encode_u64(&e, clock_ms);
    for (uint32_t i = 0; i < count; i++) {
        encode_item(&e, &items[i].question);
        encode_u64(&e, items[i].index);
        encode_u64(&e, items[i].term);
    }
}

enum status message_read_index_decode(struct bytes bytes,
                                      uint64_t *out_number,
                                      uint64_t *out_clock_ms,
                                      uint32_t *out_count)
{
    struct decoder d = decoder_of(bytes);
    struct round round = decode_round(&d);
    uint64_t clock_ms = decode_u64(&d);
    decode_bytes(&d, (uint64_t)round.count * READ_INDEX_ITEM_BYTES);
    if (!decoder_is_done(&d) || round.kind != MESSAGE_READ_INDEX_RESULT) {
        return STATUS_MALFORMED;
    }
    *out_number = round.number;
    *out_clock_ms = clock_ms;
    *out_count = round.count;
    return STATUS_OK;
}

struct message_read_index_item message_read_index_item(struct bytes bytes, uint32_t i)
{
    size_t at = READ_INDEX_HEADER_BYTES + (size_t)i * READ_INDEX_ITEM_BYTES;
    struct decoder d = decoder_of(bytes);
    struct message_read_index_item item = {.question = decode_item_at(&d, at)};
    item.index = decode_u64(&d);
    item.term = decode_u64(&d);
    ensure(!d.has_failed);
    return item;
}
