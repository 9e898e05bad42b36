#include "model/lock/request.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/limits.h"

#define REQUEST_VERSION 1u
#define ID_PREFIX "session:"
#define ID_DIGITS 24u

/* The header is followed by the owner, the data and the items. */
#define HEADER_BYTES 40u

static const struct verb {
    enum lock_effect effect;
    uint32_t names_max;
    uint32_t stubs_max;
    bool is_of_session; /* The owner must be the id of a session. */
    bool is_of_leader;
} verbs[LOCK_VERB_END] = {
    [LOCK_ACQUIRE] = {LOCK_TAKES, .names_max = LIMIT_LOCKS_AT_ONCE},
    [LOCK_RELEASE] = {LOCK_FREES, .names_max = 1},
    [LOCK_BREAK] = {LOCK_FREES, .names_max = 1},
    [LOCK_CANCEL] = {LOCK_FREES, .stubs_max = 1},
    [LOCK_ABANDON] = {LOCK_FREES, .stubs_max = LIMIT_LOCKS_AT_ONCE},
    [LOCK_OPEN] = {LOCK_TAKES, .is_of_session = true},
    [LOCK_JOIN] = {LOCK_TAKES, .stubs_max = 1, .is_of_session = true},
    [LOCK_CLOSE] = {LOCK_FREES, .is_of_session = true},
    [LOCK_END] = {LOCK_FREES, .stubs_max = 1, .is_of_leader = true},
    [LOCK_LENGTHEN] = {LOCK_FREES, .stubs_max = 1, .is_of_leader = true},
    [LOCK_EXTEND] = {LOCK_READS, .names_max = 1},
    [LOCK_KEEPALIVE] = {LOCK_READS, .is_of_session = true},
    [LOCK_LOOK] = {LOCK_READS, .stubs_max = LIMIT_LOCKS_AT_ONCE},
    [LOCK_TIMES] = {LOCK_READS, .stubs_max = LOCK_STUBS_MAX},
    [LOCK_INFO] = {LOCK_READS, .names_max = 1},
    [LOCK_LIST] = {LOCK_READS, .names_max = 0},
    [LOCK_SESSION_INFO] = {LOCK_READS, .is_of_session = true},
    [LOCK_SESSION_LIST] = {LOCK_READS, .names_max = 0},
    [LOCK_RENEW] = {LOCK_READS, .stubs_max = LOCK_STUBS_MAX},
};

enum lock_effect lock_verb_effect(enum lock_verb verb)
{
    return verbs[verb].effect;
}

bool lock_verb_is_of_leader(enum lock_verb verb)
{
    return verbs[verb].is_of_leader;
}

bool lock_verb_has_names(enum lock_verb verb)
{
    return verbs[verb].names_max > 0;
}

/* ---- items ----------------------------------------------------------------------------------- */

void lock_name_append(struct buf *items, struct bytes name)
{
    _Static_assert(LIMIT_LOCK_NAME_BYTES <= UINT16_MAX, "the size of a name has two bytes");
    buf_append_u16(items, (uint16_t)name.size);
    buf_append_bytes(items, name);
}

bool lock_name_take(struct bytes *items, struct bytes *out_name)
{
    struct decoder d = decoder_of(*items);
    struct bytes name = decode_bytes(&d, decode_u16(&d));
    if (d.has_failed) {
        return false;
    }
    *out_name = name;
    *items = d.rest;
    return true;
}

void lock_stub_append(struct buf *items, const struct lock_stub *stub)
{
    struct encoder e = encoder_append(items, LOCK_STUB_BYTES);
    encode_u64(&e, stub->number);
    encode_u64(&e, stub->version);
    encode_u64(&e, stub->token);
    encode_u32(&e, stub->left_ms);
    encode_u16(&e, stub->group);
    encode_u16(&e, stub->flags);
}

bool lock_stub_take(struct bytes *items, struct lock_stub *out_stub)
{
    if (items->size < LOCK_STUB_BYTES) {
        return false;
    }
    struct decoder d = decoder_of(*items);
    out_stub->number = decode_u64(&d);
    out_stub->version = decode_u64(&d);
    out_stub->token = decode_u64(&d);
    out_stub->left_ms = decode_u32(&d);
    out_stub->group = decode_u16(&d);
    out_stub->flags = decode_u16(&d);
    *items = d.rest;
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

void lock_request_append(struct buf *out, const struct lock_request *r)
{
    struct encoder e = encoder_append(out, HEADER_BYTES);
    encode_u8(&e, REQUEST_VERSION);
    encode_u8(&e, (uint8_t)r->verb);
    encode_u16(&e, (uint16_t)r->flags);
    encode_u32(&e, r->ttl_ms);
    encode_u32(&e, r->delay_ms);
    encode_u32(&e, r->count);
    encode_u64(&e, r->number);
    encode_u64(&e, r->client);
    encode_u32(&e, (uint32_t)r->owner.size);
    encode_u32(&e, (uint32_t)r->data.size);
    buf_append_bytes(out, r->owner);
    buf_append_bytes(out, r->data);
    buf_append_bytes(out, r->items);
}

static bool are_names_good(struct bytes items, uint32_t count_max)
{
    struct bytes last = {0};
    uint32_t count = 0;
    for (struct bytes name; lock_name_take(&items, &name); last = name, count++) {
        if (name.size > LIMIT_LOCK_NAME_BYTES || (count > 0 && bytes_compare(last, name) >= 0)) {
            return false;
        }
    }
    return items.size == 0 && count > 0 && count <= count_max;
}

static bool are_items_good(const struct lock_request *r)
{
    const struct verb *verb = &verbs[r->verb];
    if (verb->names_max > 0) {
        return are_names_good(r->items, verb->names_max);
    }
    size_t count = r->items.size / LOCK_STUB_BYTES;
    return r->items.size % LOCK_STUB_BYTES == 0 && count <= verb->stubs_max &&
           (count > 0 || verb->stubs_max == 0);
}

static bool are_fields_good(const struct lock_request *r)
{
    bool is_list = r->verb == LOCK_LIST || r->verb == LOCK_SESSION_LIST;
    bool has_permits = r->count > 0 && r->count <= LIMIT_LOCK_CLAIMS &&
                       (r->count == 1 || (r->flags & LOCK_IS_SHARED) == 0);
    return r->ttl_ms <= LIMIT_LEASE_MS && r->delay_ms <= LIMIT_LEASE_MS &&
           r->owner.size <= LIMIT_LOCK_OWNER_BYTES &&
           r->data.size <= (is_list ? LIMIT_PATTERN_BYTES : LIMIT_LOCK_DATA_BYTES) &&
           (!verbs[r->verb].is_of_session || lock_session_ttl(r->owner) > 0) &&
           (r->verb != LOCK_ACQUIRE || (r->ttl_ms > 0 && has_permits));
}

enum status lock_request_read(struct bytes bytes, struct lock_request *out)
{
    struct decoder d = decoder_of(bytes);
    uint8_t version = decode_u8(&d);
    struct lock_request r = {.verb = (enum lock_verb)decode_u8(&d)};
    r.flags = decode_u16(&d);
    r.ttl_ms = decode_u32(&d);
    r.delay_ms = decode_u32(&d);
    r.count = decode_u32(&d);
    r.number = decode_u64(&d);
    r.client = decode_u64(&d);
    uint32_t owner_bytes = decode_u32(&d);
    uint32_t data_bytes = decode_u32(&d);
    if (d.has_failed || version == 0 || r.verb == 0) {
        return STATUS_MALFORMED;
    }
    if (version > REQUEST_VERSION || r.verb >= LOCK_VERB_END || r.flags > LOCK_FLAGS_ALL) {
        return STATUS_UNSUPPORTED;
    }
    r.owner = decode_bytes(&d, owner_bytes);
    r.data = decode_bytes(&d, data_bytes);
    r.items = decode_rest(&d);
    *out = r;
    return !d.has_failed && are_fields_good(&r) && are_items_good(&r) ? STATUS_OK
                                                                      : STATUS_MALFORMED;
}

/* ---- ids of sessions ------------------------------------------------------------------------- */

struct bytes lock_session_id(char out_id[LOCK_SESSION_ID_BYTES_MAX],
                             uint32_t ttl_ms,
                             uint64_t random,
                             uint32_t user_mark)
{
    (void)snprintf(out_id,
                   LOCK_SESSION_ID_BYTES_MAX,
                   ID_PREFIX "%" PRIu32 ":%016" PRIx64 "%08" PRIx32,
                   ttl_ms,
                   random,
                   user_mark);
    return bytes_of_text(out_id);
}

bool lock_session_is_of(struct bytes id, uint32_t user_mark)
{
    char digits[2 * sizeof user_mark + 1];
    size_t count = sizeof digits - 1;
    (void)snprintf(digits, sizeof digits, "%08" PRIx32, user_mark);
    return id.size >= count && memcmp(id.data + id.size - count, digits, count) == 0;
}

uint32_t lock_session_ttl(struct bytes owner)
{
    struct decoder d = decoder_of(owner);
    int64_t ttl_ms = 0;
    if (owner.size <= sizeof ID_PREFIX + ID_DIGITS ||
        !bytes_equal_text(decode_bytes(&d, sizeof ID_PREFIX - 1), ID_PREFIX) ||
        !bytes_to_i64(decode_bytes(&d, d.rest.size - ID_DIGITS - 1), &ttl_ms) ||
        decode_u8(&d) != ':') {
        return 0;
    }
    while (d.rest.size > 0) {
        uint8_t c = decode_u8(&d);
        if ((c < '0' || c > '9') && (c < 'a' || c > 'f')) {
            return 0;
        }
    }
    return ttl_ms > 0 && ttl_ms <= (int64_t)LIMIT_LEASE_MS ? (uint32_t)ttl_ms : 0;
}
