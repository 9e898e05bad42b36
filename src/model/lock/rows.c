/*
 * Each lease has one row (docs/internals/disk-format.md; golden bytes in
 * tests/unit/model/lock/test_rows.c). In the order of their numbers, sessions come before their
 * claims, and claims in the order of their queue.
 */
#include "base/codec.h"
#include "base/crc.h"
#include "model/lock/table_internal.h"

/* The header is followed by the name, the owner and the data. A session has parts, id and name. */
#define HEADER_BYTES 68u

enum row_flags {
    ROW_IS_SHARED = 1u << 0,
    ROW_HAS_DATA = 1u << 1,
    ROW_IS_ROOT = 1u << 2,
    ROW_IS_JOINED = 1u << 3,
    ROW_IS_REVOKED = 1u << 4,
    ROW_FLAGS_ALL = (1u << 5) - 1,
};

/* The row of a session has the same fields as that of a claim. Those that it lacks are zero. */
struct lease_row {
    struct claim claim; /* Its links and pointers are not stored, but for the owner. */
    struct bytes name;
    struct bytes data;
    uint32_t permits;
    uint8_t flags;
};

/* ---- storing --------------------------------------------------------------------------------- */

static struct lease_row row_of_claim(const struct claim *c)
{
    return (struct lease_row){
        .claim = *c,
        .name = c->lock->name,
        .data = c->data != NULL ? blob_bytes(c->data) : (struct bytes){0},
        .permits = c->lock->permits,
        .flags = (c->is_shared ? ROW_IS_SHARED : 0) | (c->data != NULL ? ROW_HAS_DATA : 0),
    };
}

static struct lease_row row_of_session(const struct lock_session *s)
{
    return (struct lease_row){
        .claim = {.lease = s->lease, .owner = s->id},
        .name = buf_bytes(&s->parts),
        .data = s->name,
        .flags = (s->is_root ? ROW_IS_ROOT : 0) | (s->is_joined ? ROW_IS_JOINED : 0),
    };
}

static struct lease_row row_of(const struct lease *l)
{
    if (l->kind == LEASE_ZOOKEEPER) {
        const struct zk_session *s = zk_session_of_lease(l);
        return (struct lease_row){
            .claim.lease = *l,
            .claim.token = s->writes,
            .claim.client.id = s->standing.admitted_version,
            .claim.stamp = s->standing.users_version,
            .claim.since_ms = s->standing.locked_out_ms,
            .permits = s->standing.user_mark,
            .flags = s->standing.is_revoked ? ROW_IS_REVOKED : 0,
            .data = bytes_of(s->secret, sizeof s->secret),
        };
    }
    return l->kind == LEASE_SESSION ? row_of_session(session_of_lease(l))
                                    : row_of_claim(claim_of_lease(l));
}

static struct bytes encode(const struct lease *l, struct buf *row)
{
    struct lease_row r = row_of(l);
    const struct claim *c = &r.claim;
    buf_clear(row, SIZE_MAX);
    struct encoder e = encoder_append(row, HEADER_BYTES);
    encode_u8(&e, (uint8_t)l->kind);
    encode_u8(&e, r.flags);
    encode_u16(&e, (uint16_t)c->owner.size);
    encode_u32(&e, (uint32_t)r.name.size);
    encode_u32(&e, c->lease.ttl_ms);
    encode_u32(&e, c->delay_ms);
    encode_u32(&e, r.permits);
    encode_u32(&e, c->client.node);
    encode_u32(&e, c->client.start_number);
    encode_u64(&e, c->client.id);
    encode_u64(&e, c->lease.version);
    encode_u64(&e, c->token);
    encode_u64(&e, c->stamp);
    encode_u64(&e, c->since_ms);
    buf_append_bytes(row, r.name);
    buf_append_bytes(row, c->owner);
    buf_append_bytes(row, r.data);
    return buf_bytes(row);
}

void lease_store(struct lock_table *t, const struct lease *l)
{
    lease_check(l);
    struct bytes value = encode(l, &t->row);
    t->options.put_row(t->options.owner, l->number, &value);
}

uint64_t lock_table_hash(const struct lock_table *t)
{
    struct buf row = buf_empty(BUF_UNBOUNDED);
    uint32_t crc = 0;
    omap_each(item, &t->leases) {
        struct bytes value = encode(omap_pointer_of(&item), &row);
        crc = crc32c(crc32c(crc, item.key.data, item.key.size), value.data, value.size);
    }
    buf_deinit(&row);
    return t->bytes << 32 | crc;
}

/* ---- loading --------------------------------------------------------------------------------- */

static bool load_session(struct lock_table *t, const struct lease_row *r)
{
    const struct lease *lease = &r->claim.lease;
    struct lock_session session = {
        .lease = *lease,
        .is_root = (r->flags & ROW_IS_ROOT) != 0,
        .is_joined = (r->flags & ROW_IS_JOINED) != 0,
        .id = r->claim.owner,
        .name = r->data,
    };
    if (lease->ttl_ms == 0 || lock_session_ttl(session.id) != lease->ttl_ms ||
        lock_session_find(t, session.id) != NULL || r->name.size % LOCK_STUB_BYTES != 0 ||
        r->name.size > (size_t)LIMIT_GROUPS * LOCK_STUB_BYTES) {
        return false;
    }
    buf_append_bytes(&lock_session_create(t, &session)->parts, r->name);
    t->bytes += r->name.size;
    return true;
}

static bool load_zk_session(struct lock_table *t, const struct lease_row *r)
{
    if (r->claim.lease.ttl_ms == 0 || r->data.size != ZK_LEASE_SECRET_BYTES) {
        return false;
    }
    struct zk_session *s = zk_session_create(t, r->claim.lease.number, r->data.data);
    s->lease = r->claim.lease;
    s->writes = r->claim.token;
    s->standing = (struct zk_standing){
        .admitted_version = r->claim.client.id,
        .locked_out_ms = r->claim.since_ms,
        .users_version = r->claim.stamp,
        .user_mark = r->permits,
        .is_revoked = (r->flags & ROW_IS_REVOKED) != 0,
    };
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

static bool load_claim(struct lock_table *t, const struct lease_row *r)
{
    struct claim claim = r->claim;
    claim.lock = lock_find(t, r->name);
    claim.session = claim.lease.kind != LEASE_DELAY ? lock_session_find(t, claim.owner) : NULL;
    claim.is_shared = (r->flags & ROW_IS_SHARED) != 0;
    if (r->name.size > LIMIT_LOCK_NAME_BYTES || !is_claim_good(t, &claim, r->permits)) {
        return false;
    }
    claim.lock = claim.lock != NULL ? claim.lock : lock_create(t, r->name, r->permits);
    struct claim *c = claim_create(t, &claim);
    if ((r->flags & ROW_HAS_DATA) != 0) {
        claim_set_data(t, c, r->data);
    }
    if (c->lease.kind == LEASE_HOLDER && c->stamp > c->lock->version) {
        c->lock->version = c->stamp;
    }
    return true;
}

enum status lock_table_load(struct lock_table *t, uint64_t number, struct bytes value)
{
    struct decoder d = decoder_of(value);
    struct lease_row r = {.claim.lease.number = number};
    struct claim *c = &r.claim;
    c->lease.kind = (enum lease_kind)decode_u8(&d);
    r.flags = decode_u8(&d);
    size_t owner_bytes = decode_u16(&d);
    size_t name_bytes = decode_u32(&d);
    c->lease.ttl_ms = decode_u32(&d);
    c->delay_ms = decode_u32(&d);
    r.permits = decode_u32(&d);
    c->client.node = decode_u32(&d);
    c->client.start_number = decode_u32(&d);
    c->client.id = decode_u64(&d);
    c->lease.version = decode_u64(&d);
    c->token = decode_u64(&d);
    c->stamp = decode_u64(&d);
    c->since_ms = decode_u64(&d);
    if (d.has_failed || c->lease.kind == 0 || lease_find(t, number) != NULL) {
        return STATUS_CORRUPT;
    }
    if (c->lease.kind > LEASE_ZOOKEEPER || r.flags > ROW_FLAGS_ALL) {
        return STATUS_UNSUPPORTED;
    }
    r.name = decode_bytes(&d, name_bytes);
    c->owner = decode_bytes(&d, owner_bytes);
    r.data = decode_rest(&d);
    if (d.has_failed || c->lease.ttl_ms > LIMIT_LEASE_MS || owner_bytes > LIMIT_LOCK_OWNER_BYTES ||
        r.data.size > LIMIT_LOCK_DATA_BYTES) {
        return STATUS_CORRUPT;
    }
    if (c->lease.kind == LEASE_ZOOKEEPER) {
        return load_zk_session(t, &r) ? STATUS_OK : STATUS_CORRUPT;
    }
    bool is_good = c->lease.kind == LEASE_SESSION ? load_session(t, &r) : load_claim(t, &r);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

bool lock_table_copy_next(struct lock_table *t, const struct lock_table *from)
{
    struct omap_item item;
    uint8_t next[sizeof(uint64_t)];
    put_u64_be(next, omap_last(&t->leases, &item) ? get_u64_be(item.key.data) + 1 : 0);
    if (!omap_seek(&from->leases, bytes_of(next, sizeof next), &item)) {
        return false;
    }
    const struct lease *l = omap_pointer_of(&item);
    enum status status = lock_table_load(t, l->number, encode(l, &t->row));
    ensure(status == STATUS_OK);
    return true;
}
