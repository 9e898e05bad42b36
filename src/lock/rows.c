/*
 * Each lease has one row (docs/disk-format.md; golden bytes in tests/unit/lock/test_rows.c). In the
 * order of their numbers, sessions come before their claims, and claims in the order of their
 * queue.
 */
#include "base/crc.h"
#include "base/endian.h"
#include "lock/table_internal.h"

/* The header is followed by the name, the owner and the data. A session has parts, id and name. */
enum row_field {
    AT_KIND = 0,
    AT_FLAGS = 1,
    AT_OWNER_BYTES = 2,
    AT_NAME_BYTES = 4,
    AT_TTL = 8,
    AT_DELAY = 12,
    AT_PERMITS = 16,
    AT_NODE = 20,
    AT_START_NUMBER = 24,
    AT_CLIENT = 28,
    AT_VERSION = 36,
    AT_TOKEN = 44,
    AT_STAMP = 52,
    AT_SINCE = 60,
    HEADER_BYTES = 68,
};

enum row_flags {
    ROW_IS_SHARED = 1u << 0,
    ROW_HAS_DATA = 1u << 1,
    ROW_IS_HOME = 1u << 2,
    ROW_IS_JOINED = 1u << 3,
    ROW_FLAGS_ALL = (1u << 4) - 1,
};

struct texts {
    struct bytes name;
    struct bytes owner;
    struct bytes data;
};

/* ---- storing --------------------------------------------------------------------------------- */

static struct texts put_claim(uint8_t *p, const struct claim *c)
{
    p[AT_FLAGS] = (c->is_shared ? ROW_IS_SHARED : 0) | (c->data != NULL ? ROW_HAS_DATA : 0);
    put_u32_le(p + AT_DELAY, c->delay_ms);
    put_u32_le(p + AT_PERMITS, c->lock->permits);
    put_u32_le(p + AT_NODE, c->client.node);
    put_u32_le(p + AT_START_NUMBER, c->client.start_number);
    put_u64_le(p + AT_CLIENT, c->client.id);
    put_u64_le(p + AT_TOKEN, c->token);
    put_u64_le(p + AT_STAMP, c->stamp);
    put_u64_le(p + AT_SINCE, c->since_ms);
    struct bytes data = c->data != NULL ? blob_bytes(c->data) : (struct bytes){0};
    return (struct texts){c->lock->name, c->owner, data};
}

static struct texts put_session(uint8_t *p, const struct lock_session *s)
{
    p[AT_FLAGS] = (s->is_home ? ROW_IS_HOME : 0) | (s->is_joined ? ROW_IS_JOINED : 0);
    return (struct texts){buf_bytes(&s->parts), s->id, s->name};
}

static struct bytes encode(const struct lease *l, struct buf *row)
{
    uint8_t p[HEADER_BYTES] = {(uint8_t)l->kind};
    struct texts texts = l->kind == LEASE_SESSION ? put_session(p, session_of_lease(l))
                                                  : put_claim(p, claim_of_lease(l));
    put_u16_le(p + AT_OWNER_BYTES, (uint16_t)texts.owner.size);
    put_u32_le(p + AT_NAME_BYTES, (uint32_t)texts.name.size);
    put_u32_le(p + AT_TTL, l->ttl_ms);
    put_u64_le(p + AT_VERSION, l->version);
    buf_clear(row, SIZE_MAX);
    buf_append(row, p, sizeof p);
    buf_append_bytes(row, texts.name);
    buf_append_bytes(row, texts.owner);
    buf_append_bytes(row, texts.data);
    return buf_bytes(row);
}

void lease_store(struct lock_table *t, const struct lease *l)
{
    struct bytes value = encode(l, &t->row);
    t->options.put_row(t->options.owner, l->number, &value);
}

uint64_t lock_table_hash(const struct lock_table *t)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct buf row;
    uint32_t crc = 0;
    buf_init(&row, SIZE_MAX / 2);
    while (omap_next(&t->leases, &at, &item)) {
        struct bytes value = encode(omap_pointer_of(&item), &row);
        crc = crc32c(crc32c(crc, item.key.data, item.key.size), value.data, value.size);
    }
    buf_deinit(&row);
    return t->bytes << 32 | crc;
}

/* ---- loading --------------------------------------------------------------------------------- */

static bool load_session(struct lock_table *t,
                         const struct lease *lease,
                         unsigned flags,
                         const struct texts *texts)
{
    struct lock_session session = {
        .lease = *lease,
        .is_home = (flags & ROW_IS_HOME) != 0,
        .is_joined = (flags & ROW_IS_JOINED) != 0,
        .id = texts->owner,
        .name = texts->data,
    };
    if (lease->ttl_ms == 0 || lock_session_ttl(session.id) != lease->ttl_ms ||
        lock_session_find(t, session.id) != NULL || texts->name.size % LOCK_STUB_BYTES != 0 ||
        texts->name.size > (size_t)LIMIT_GROUPS * LOCK_STUB_BYTES) {
        return false;
    }
    buf_append_bytes(&lock_session_create(t, &session)->parts, texts->name);
    t->bytes += texts->name.size;
    return true;
}

static bool is_claim_good(struct lock_table *t, const struct claim *c, uint32_t permits)
{
    enum lease_kind kind = c->lease.kind;
    bool needs_session = kind != LEASE_DELAY && lock_session_ttl(c->owner) > 0;
    return permits > 0 && (c->lock == NULL || c->lock->permits == permits) &&
           (c->token == 0) == (kind == LEASE_WAITER) && c->stamp >= c->token &&
           (c->session != NULL) == needs_session && (c->lease.ttl_ms == 0) == needs_session &&
           c->delay_ms <= LIMIT_LEASE_MS &&
           (kind == LEASE_DELAY || claim_find(t, c->lock, c->owner) == NULL);
}

static bool load_claim(struct lock_table *t,
                       const struct lease *lease,
                       const uint8_t *p,
                       const struct texts *texts)
{
    uint32_t permits = get_u32_le(p + AT_PERMITS);
    struct claim claim = {
        .lease = *lease,
        .lock = lock_find(t, texts->name),
        .session = lease->kind != LEASE_DELAY ? lock_session_find(t, texts->owner) : NULL,
        .token = get_u64_le(p + AT_TOKEN),
        .stamp = get_u64_le(p + AT_STAMP),
        .since_ms = get_u64_le(p + AT_SINCE),
        .delay_ms = get_u32_le(p + AT_DELAY),
        .is_shared = (p[AT_FLAGS] & ROW_IS_SHARED) != 0,
        .client = {get_u32_le(p + AT_NODE),
                   get_u32_le(p + AT_START_NUMBER),
                   get_u64_le(p + AT_CLIENT)},
        .owner = texts->owner,
    };
    if (texts->name.size > LIMIT_LOCK_NAME_BYTES || !is_claim_good(t, &claim, permits)) {
        return false;
    }
    claim.lock = claim.lock != NULL ? claim.lock : lock_create(t, texts->name, permits);
    struct claim *c = claim_create(t, &claim);
    if ((p[AT_FLAGS] & ROW_HAS_DATA) != 0) {
        claim_set_data(t, c, texts->data);
    }
    if (lease->kind == LEASE_HOLDER && c->stamp > c->lock->version) {
        c->lock->version = c->stamp;
    }
    return true;
}

enum status lock_table_load(struct lock_table *t, uint64_t number, struct bytes value)
{
    const uint8_t *p = value.data;
    if (value.size < HEADER_BYTES || p[AT_KIND] == 0 || lease_find(t, number) != NULL) {
        return STATUS_CORRUPT;
    }
    if (p[AT_KIND] > LEASE_SESSION || p[AT_FLAGS] > ROW_FLAGS_ALL) {
        return STATUS_UNSUPPORTED;
    }
    size_t name_bytes = get_u32_le(p + AT_NAME_BYTES);
    size_t owner_bytes = get_u16_le(p + AT_OWNER_BYTES);
    size_t data_at = HEADER_BYTES + name_bytes + owner_bytes;
    struct lease lease = {
        .kind = (enum lease_kind)p[AT_KIND],
        .ttl_ms = get_u32_le(p + AT_TTL),
        .number = number,
        .version = get_u64_le(p + AT_VERSION),
    };
    if (data_at > value.size || lease.ttl_ms > LIMIT_LEASE_MS ||
        owner_bytes > LIMIT_LOCK_OWNER_BYTES || value.size - data_at > LIMIT_LOCK_DATA_BYTES) {
        return STATUS_CORRUPT;
    }
    struct texts texts = {
        .name = bytes_of(p + HEADER_BYTES, name_bytes),
        .owner = bytes_of(p + HEADER_BYTES + name_bytes, owner_bytes),
        .data = bytes_of(p + data_at, value.size - data_at),
    };
    bool is_good = lease.kind == LEASE_SESSION ? load_session(t, &lease, p[AT_FLAGS], &texts)
                                               : load_claim(t, &lease, p, &texts);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}
