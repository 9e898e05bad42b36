#include "lock/request.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/endian.h"
#include "base/limits.h"

#define REQUEST_VERSION 1u
#define NAME_SIZE_BYTES 2u
#define ID_PREFIX "session:"
#define ID_DIGITS 24u

/* The header is followed by the owner, the data and the items. */
enum request_field {
    AT_VERSION = 0,
    AT_VERB = 1,
    AT_FLAGS = 2,
    AT_TTL = 4,
    AT_DELAY = 8,
    AT_COUNT = 12,
    AT_NUMBER = 16,
    AT_CLIENT = 24,
    AT_OWNER_BYTES = 32,
    AT_DATA_BYTES = 36,
    HEADER_BYTES = 40,
};

enum stub_field {
    STUB_NUMBER = 0,
    STUB_VERSION = 8,
    STUB_TOKEN = 16,
    STUB_LEFT = 24,
    STUB_GROUP = 28,
    STUB_FLAGS = 30,
};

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

/* Splits `size` bytes off the front, which the caller knows to be there. */
static struct bytes take(struct bytes *rest, size_t size)
{
    struct bytes front = bytes_of(rest->data, size);
    *rest = bytes_of(rest->data + size, rest->size - size);
    return front;
}

/* ---- items ----------------------------------------------------------------------------------- */

void lock_name_append(struct buf *items, struct bytes name)
{
    _Static_assert(LIMIT_LOCK_NAME_BYTES <= UINT16_MAX, "the size of a name has two bytes");
    put_u16_le(buf_reserve(items, NAME_SIZE_BYTES), (uint16_t)name.size);
    buf_extend(items, NAME_SIZE_BYTES);
    buf_append_bytes(items, name);
}

bool lock_name_take(struct bytes *items, struct bytes *out_name)
{
    if (items->size < NAME_SIZE_BYTES || items->size - NAME_SIZE_BYTES < get_u16_le(items->data)) {
        return false;
    }
    size_t size = get_u16_le(take(items, NAME_SIZE_BYTES).data);
    *out_name = take(items, size);
    return true;
}

void lock_stub_append(struct buf *items, const struct lock_stub *stub)
{
    uint8_t *p = buf_reserve(items, LOCK_STUB_BYTES);
    put_u64_le(p + STUB_NUMBER, stub->number);
    put_u64_le(p + STUB_VERSION, stub->version);
    put_u64_le(p + STUB_TOKEN, stub->token);
    put_u32_le(p + STUB_LEFT, stub->left_ms);
    put_u16_le(p + STUB_GROUP, stub->group);
    put_u16_le(p + STUB_FLAGS, stub->flags);
    buf_extend(items, LOCK_STUB_BYTES);
}

bool lock_stub_take(struct bytes *items, struct lock_stub *out_stub)
{
    if (items->size < LOCK_STUB_BYTES) {
        return false;
    }
    const uint8_t *p = take(items, LOCK_STUB_BYTES).data;
    *out_stub = (struct lock_stub){
        .number = get_u64_le(p + STUB_NUMBER),
        .version = get_u64_le(p + STUB_VERSION),
        .token = get_u64_le(p + STUB_TOKEN),
        .left_ms = get_u32_le(p + STUB_LEFT),
        .group = get_u16_le(p + STUB_GROUP),
        .flags = get_u16_le(p + STUB_FLAGS),
    };
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

void lock_request_append(struct buf *out, const struct lock_request *r)
{
    uint8_t *p = buf_reserve(out, HEADER_BYTES);
    p[AT_VERSION] = REQUEST_VERSION;
    p[AT_VERB] = (uint8_t)r->verb;
    put_u16_le(p + AT_FLAGS, (uint16_t)r->flags);
    put_u32_le(p + AT_TTL, r->ttl_ms);
    put_u32_le(p + AT_DELAY, r->delay_ms);
    put_u32_le(p + AT_COUNT, r->count);
    put_u64_le(p + AT_NUMBER, r->number);
    put_u64_le(p + AT_CLIENT, r->client);
    put_u32_le(p + AT_OWNER_BYTES, (uint32_t)r->owner.size);
    put_u32_le(p + AT_DATA_BYTES, (uint32_t)r->data.size);
    buf_extend(out, HEADER_BYTES);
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
    if (bytes.size < HEADER_BYTES || bytes.data[AT_VERSION] == 0 || bytes.data[AT_VERB] == 0) {
        return STATUS_MALFORMED;
    }
    const uint8_t *p = take(&bytes, HEADER_BYTES).data;
    if (p[AT_VERSION] > REQUEST_VERSION || p[AT_VERB] >= LOCK_VERB_END ||
        get_u16_le(p + AT_FLAGS) > LOCK_FLAGS_ALL) {
        return STATUS_UNSUPPORTED;
    }
    uint64_t owner_bytes = get_u32_le(p + AT_OWNER_BYTES);
    uint64_t data_bytes = get_u32_le(p + AT_DATA_BYTES);
    if (owner_bytes + data_bytes > bytes.size) {
        return STATUS_MALFORMED;
    }
    *out = (struct lock_request){
        .verb = (enum lock_verb)p[AT_VERB],
        .flags = get_u16_le(p + AT_FLAGS),
        .ttl_ms = get_u32_le(p + AT_TTL),
        .delay_ms = get_u32_le(p + AT_DELAY),
        .count = get_u32_le(p + AT_COUNT),
        .number = get_u64_le(p + AT_NUMBER),
        .client = get_u64_le(p + AT_CLIENT),
    };
    out->owner = take(&bytes, owner_bytes);
    out->data = take(&bytes, data_bytes);
    out->items = bytes;
    return are_fields_good(out) && are_items_good(out) ? STATUS_OK : STATUS_MALFORMED;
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
    int64_t ttl_ms = 0;
    if (owner.size <= sizeof ID_PREFIX + ID_DIGITS ||
        !bytes_equal_text(take(&owner, sizeof ID_PREFIX - 1), ID_PREFIX) ||
        !bytes_to_i64(take(&owner, owner.size - ID_DIGITS - 1), &ttl_ms) || owner.data[0] != ':') {
        return 0;
    }
    for (size_t i = 1; i < owner.size; i++) {
        uint8_t c = owner.data[i];
        if ((c < '0' || c > '9') && (c < 'a' || c > 'f')) {
            return 0;
        }
    }
    return ttl_ms > 0 && ttl_ms <= (int64_t)LIMIT_LEASE_MS ? (uint32_t)ttl_ms : 0;
}
