#include "model/znode/acl.h"

#include <arpa/inet.h>
#include <limits.h>
#include <openssl/evp.h>
#include <sha1.h>

#include "base/level.h"
#include "base/limits.h"
#include "model/znode/principal.h"

#define HASH_TEXT_BYTES 28u

static const char open_acl[] = "\0\0\0\1\0\0\0\37\0\0\0\5world\0\0\0\6anyone";

struct auth_id {
    struct bytes scheme;
    struct bytes id;
};

struct grant {
    int32_t permissions;
    struct auth_id to;
};

static bool next_auth_id(struct decoder *d, struct auth_id *out)
{
    out->scheme = jute_bytes(d);
    out->id = jute_bytes(d);
    return !d->has_failed;
}

static struct decoder grants_of(struct bytes acl)
{
    struct decoder d = decoder_of(acl);
    (void)jute_count(&d);
    return d;
}

static bool next_grant(struct decoder *d, struct grant *out)
{
    out->permissions = jute_i32(d);
    return next_auth_id(d, &out->to);
}

static bool is_of(struct auth_id auth_id, const char *scheme)
{
    return bytes_equal_text(auth_id.scheme, scheme);
}

static bool is_same(struct auth_id a, struct auth_id b)
{
    return bytes_equal(a.id, b.id) && bytes_equal(a.scheme, b.scheme);
}

/* Returns the text up to the first separator, or all of it. */
static struct bytes before(struct bytes text, char separator)
{
    const uint8_t *end = text.size > 0 ? memchr(text.data, separator, text.size) : NULL;
    return end != NULL ? bytes_of(text.data, (size_t)(end - text.data)) : text;
}

/* Returns the text behind the first separator, or none. */
static struct bytes behind(struct bytes text, char separator)
{
    size_t at = before(text, separator).size + 1;
    return at < text.size ? bytes_from(text, at) : (struct bytes){0};
}

/* ---- auth ids ------------------------------------------------------------------------------ */

bool znode_auth_id_add(struct buf *auth_ids, const char *scheme, struct bytes id)
{
    struct auth_id added = {bytes_of_text(scheme), id};
    struct decoder d = decoder_of(buf_bytes(auth_ids));
    unsigned count = 0;
    for (struct auth_id known; next_auth_id(&d, &known); count++) {
        if (is_same(known, added)) {
            return true;
        }
    }
    size_t size = auth_ids->size + 2 * sizeof(int32_t) + added.scheme.size + id.size;
    if (count >= LIMIT_ZNODE_AUTH_IDS || size > LIMIT_ZNODE_AUTH_IDS_BYTES) {
        return false;
    }
    jute_put_bytes(auth_ids, added.scheme);
    jute_put_bytes(auth_ids, id);
    return true;
}

bool znode_auth_id_add_digest(struct buf *auth_ids, struct bytes secret)
{
    uint8_t hash[SHA1_DIGEST_LENGTH];
    SHA1_CTX sha;
    SHA1Init(&sha);
    SHA1Update(&sha, secret.size > 0 ? secret.data : (const uint8_t *)"", secret.size);
    SHA1Final(hash, &sha);
    struct buf id = buf_empty(BUF_UNBOUNDED);
    buf_append_bytes(&id, before(secret, ':'));
    buf_append_text(&id, ":");
    (void)EVP_EncodeBlock(buf_reserve(&id, HASH_TEXT_BYTES + 1), hash, sizeof hash);
    buf_extend(&id, HASH_TEXT_BYTES);
    bool is_added = znode_auth_id_add(auth_ids, "digest", buf_bytes(&id));
    buf_deinit(&id);
    return is_added;
}

static bool is_super(struct bytes auth_ids)
{
    struct decoder d = decoder_of(auth_ids);
    for (struct auth_id own; next_auth_id(&d, &own);) {
        if (is_of(own, "super")) {
            return true;
        }
    }
    return false;
}

void znode_who_am_i(struct bytes auth_ids, struct buf *out)
{
    struct decoder d = decoder_of(auth_ids);
    size_t at = out->size;
    uint32_t count = 0;
    jute_put_i32(out, 0);
    for (struct auth_id own; next_auth_id(&d, &own); count++) {
        jute_put_bytes(out, own.scheme);
        jute_put_bytes(out, is_of(own, "digest") ? before(own.id, ':') : own.id);
    }
    put_u32_be(out->data + at, count);
}

/* ---- networks -------------------------------------------------------------------------------- */

struct network {
    int family;
    uint8_t address[sizeof(struct in6_addr)];
    int64_t bits;
};

/* Parses an address, which may be followed by a slash and the length of a prefix. */
static bool parse_network(struct bytes id, struct network *out)
{
    char text[INET6_ADDRSTRLEN] = "";
    struct bytes address = before(id, '/');
    if (address.size >= sizeof text) {
        return false;
    }
    bytes_copy(text, address);
    out->family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET;
    int64_t all = out->family == AF_INET6 ? 128 : 32;
    out->bits = all;
    return strlen(text) == address.size && inet_pton(out->family, text, out->address) == 1 &&
           (address.size == id.size || bytes_to_i64(behind(id, '/'), &out->bits)) &&
           out->bits >= 0 && out->bits <= all;
}

static bool is_in_network(struct bytes address, struct bytes id)
{
    struct network host;
    struct network net;
    if (!parse_network(address, &host) || !parse_network(id, &net) || host.family != net.family) {
        return false;
    }
    size_t whole = (size_t)net.bits / CHAR_BIT;
    size_t rest = (size_t)net.bits % CHAR_BIT;
    return memcmp(host.address, net.address, whole) == 0 &&
           (rest == 0 || (host.address[whole] ^ net.address[whole]) >> (CHAR_BIT - rest) == 0);
}

/* ---- ACLs ------------------------------------------------------------------------------------ */

static bool matches(struct auth_id own, struct auth_id to)
{
    if (is_of(to, "ip")) {
        return is_of(own, "ip") && is_in_network(own.id, to.id);
    }
    /* In ZooKeeper, whoever logs in by SASL as "super" stands for all who log in that way. */
    return is_same(own, to) ||
           (is_of(to, "sasl") && is_of(own, "sasl") && bytes_equal_text(own.id, "super"));
}

static bool covers(struct auth_id to, struct bytes auth_ids)
{
    struct decoder d = decoder_of(auth_ids);
    bool is_covered = is_of(to, "world");
    for (struct auth_id own; !is_covered && next_auth_id(&d, &own);) {
        is_covered = matches(own, to);
    }
    return is_covered;
}

bool znode_acl_allows(struct bytes acl, struct bytes auth_ids, unsigned permissions)
{
    if (acl.size == 0) {
        return true;
    }
    struct decoder d = grants_of(acl);
    for (struct grant grant; next_grant(&d, &grant);) {
        if (((unsigned)grant.permissions & permissions) != 0 && covers(grant.to, auth_ids)) {
            return true;
        }
    }
    return is_super(auth_ids);
}

static bool is_principal(struct auth_id auth_id, unsigned level)
{
    return level >= LEVEL_SASL && (is_of(auth_id, "sasl") || is_of(auth_id, "x509"));
}

static bool is_valid(struct auth_id to, unsigned level)
{
    struct network network;
    if (is_principal(to, level)) {
        return is_of(to, "sasl") ? principal_is_sasl(to.id) : principal_is_x509(to.id);
    }
    if (is_of(to, "digest")) {
        struct bytes hash = behind(to.id, ':');
        return before(hash, ':').size > 0 && behind(hash, ':').size == 0;
    }
    return is_of(to, "ip") ? parse_network(to.id, &network)
                           : is_of(to, "world") && bytes_equal_text(to.id, "anyone");
}

static bool has_grant(struct bytes acl, struct grant wanted)
{
    struct decoder d = grants_of(acl);
    for (struct grant grant; next_grant(&d, &grant);) {
        if (grant.permissions == wanted.permissions && is_same(grant.to, wanted.to)) {
            return true;
        }
    }
    return false;
}

static bool fits(struct bytes acl)
{
    struct decoder d = decoder_of(acl);
    uint32_t count = jute_count(&d);
    return count > 0 && count <= LIMIT_ZNODE_ACL_ENTRIES && acl.size <= LIMIT_ZNODE_ACL_BYTES;
}

static void add_grant(struct buf *acl, struct grant grant)
{
    put_u32_be(acl->data, get_u32_be(acl->data) + 1);
    jute_put_i32(acl, grant.permissions);
    jute_put_bytes(acl, grant.to.scheme);
    jute_put_bytes(acl, grant.to.id);
}

static bool add_resolved(struct buf *acl, struct grant grant, struct bytes auth_ids, unsigned level)
{
    if (!is_of(grant.to, "auth")) {
        add_grant(acl, grant);
        return is_valid(grant.to, level);
    }
    size_t size = acl->size;
    for (struct decoder d = decoder_of(auth_ids); next_auth_id(&d, &grant.to);) {
        if (is_of(grant.to, "digest") || is_principal(grant.to, level)) {
            add_grant(acl, grant);
        }
    }
    return acl->size > size;
}

static bool is_open(struct bytes acl)
{
    return bytes_equal(acl, bytes_of(open_acl, sizeof open_acl - 1));
}

bool znode_acl_resolve(struct bytes sent, struct bytes auth_ids, unsigned level, struct buf *out)
{
    buf_clear(out, SIZE_MAX);
    if (is_open(sent)) {
        return true;
    }
    struct decoder d = grants_of(sent);
    struct bytes earlier = {0};
    bool is_good = fits(sent);
    jute_put_i32(out, 0);
    for (struct grant grant; is_good && next_grant(&d, &grant);) {
        is_good = has_grant(earlier, grant) ||
                  (add_resolved(out, grant, auth_ids, level) && fits(buf_bytes(out)));
        earlier = bytes_of(sent.data, sent.size - d.rest.size);
    }
    ensure(!is_good || out->size <= LIMIT_ZNODE_ACL_BYTES); /* or the row could not be read again */
    return is_good;
}

void znode_acl_show(struct bytes acl, struct bytes auth_ids, struct buf *out)
{
    if (znode_acl_allows(acl, auth_ids, ZK_MAY_ADMIN)) {
        buf_append_bytes(out, acl.size > 0 ? acl : bytes_of(open_acl, sizeof open_acl - 1));
        return;
    }
    struct decoder d = decoder_of(acl);
    jute_put_i32(out, jute_i32(&d));
    for (struct grant grant; next_grant(&d, &grant);) {
        bool is_masked = is_of(grant.to, "digest");
        jute_put_i32(out, grant.permissions);
        jute_put_bytes(out, grant.to.scheme);
        size_t begin = jute_begin_packet(out);
        buf_append_bytes(out, is_masked ? before(grant.to.id, ':') : grant.to.id);
        buf_append_text(out, is_masked ? ":x" : "");
        jute_end_packet(out, begin);
    }
}
