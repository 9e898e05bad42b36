#include "base/level.h"
#include "base/limits.h"
#include "harness.h"
#include "model/znode/acl.h"

enum verdict {
    INVALID,
    DENIED,
    ALLOWED
};

/* Judges ann:one at this address by an ACL whose entries differ only in their permissions. */
static enum verdict judge(unsigned entries, const char *scheme, const char *id, const char *address)
{
    struct buf own;
    struct buf sent;
    struct buf acl;
    buf_init(&own, MIB);
    buf_init(&sent, MIB);
    buf_init(&acl, MIB);
    CHECK(znode_auth_id_add(&own, "ip", bytes_of_text(address)));
    CHECK(znode_auth_id_add_digest(&own, bytes_of_text("ann:one")));
    jute_put_i32(&sent, (int32_t)entries);
    for (unsigned i = 1; i <= entries; i++) {
        jute_put_i32(&sent, (int32_t)i);
        jute_put_bytes(&sent, bytes_of_text(scheme));
        jute_put_bytes(&sent, bytes_of_text(id));
    }
    enum verdict verdict = INVALID;
    if (znode_acl_resolve(buf_bytes(&sent), buf_bytes(&own), LEVEL_NEWEST, &acl)) {
        verdict =
            znode_acl_allows(buf_bytes(&acl), buf_bytes(&own), ZK_MAY_READ) ? ALLOWED : DENIED;
    }
    buf_deinit(&own);
    buf_deinit(&sent);
    buf_deinit(&acl);
    return verdict;
}

TEST(an_address_is_compared_by_its_prefix)
{
    CHECK_EQ(judge(1, "ip", "192.0.2.0/25", "192.0.2.127"), ALLOWED);
    CHECK_EQ(judge(1, "ip", "192.0.2.0/25", "192.0.2.128"), DENIED);
    CHECK_EQ(judge(1, "ip", "192.0.2.0", "192.0.2.1"), DENIED);
    CHECK_EQ(judge(1, "ip", "0.0.0.0/0", "::1"), DENIED);
    CHECK_EQ(judge(1, "ip", "::/127", "::1"), ALLOWED);
    CHECK_EQ(judge(1, "ip", "::/128", "::1"), DENIED);
    CHECK_EQ(judge(1, "ip", "::/129", "::1"), INVALID);
    CHECK_EQ(judge(1, "ip", "::/-1", "::1"), INVALID);
    CHECK_EQ(judge(1, "ip", "::/", "::1"), INVALID);
}

TEST(a_digest_needs_its_password)
{
    CHECK_EQ(judge(1, "digest", "ann:grDcJ7OS1jCu/cG2TyJHw/I9L8o=", ""), ALLOWED);
    CHECK_EQ(judge(1, "digest", "ann:one", ""), DENIED);
    CHECK_EQ(judge(1, "auth", "", ""), ALLOWED);
    CHECK_EQ(judge(1, "super", "", ""), INVALID);
}

TEST(an_acl_is_bounded)
{
    static char id[LIMIT_ZNODE_ACL_BYTES] = "a:";
    size_t longest = LIMIT_ZNODE_ACL_BYTES - 4 * sizeof(int32_t) - strlen("digest");
    CHECK_EQ(judge(0, "auth", "", ""), INVALID);
    CHECK_EQ(judge(LIMIT_ZNODE_ACL_ENTRIES, "auth", "", ""), ALLOWED);
    CHECK_EQ(judge(LIMIT_ZNODE_ACL_ENTRIES + 1, "auth", "", ""), INVALID);
    memset(id + 2, 'x', longest - 2);
    CHECK_EQ(judge(1, "digest", id, ""), DENIED);
    id[longest] = 'x';
    CHECK_EQ(judge(1, "digest", id, ""), INVALID);
}

TEST(auth_ids_are_bounded_and_not_repeated)
{
    static const char id[LIMIT_ZNODE_AUTH_IDS_BYTES - 2 * sizeof(int32_t) - 1];
    struct buf own;
    buf_init(&own, LIMIT_ZNODE_AUTH_IDS_BYTES);
    CHECK(!znode_auth_id_add(&own, "ip", bytes_of(id, sizeof id)));
    CHECK(znode_auth_id_add(&own, "ip", bytes_of(id, sizeof id - 1)));
    own.size = 0;
    for (unsigned i = 0; i <= LIMIT_ZNODE_AUTH_IDS; i++) {
        CHECK_EQ(znode_auth_id_add_digest(&own, bytes_of(id, i)), i < LIMIT_ZNODE_AUTH_IDS);
        CHECK(znode_auth_id_add_digest(&own, (struct bytes){0}));
    }
    buf_deinit(&own);
}

TEST(names_and_subjects_must_be_well_formed)
{
    CHECK_EQ(judge(1, "sasl", "ann", "::1"), DENIED);
    CHECK_EQ(judge(1, "sasl", "nn/host@REALM", "::1"), DENIED);
    CHECK_EQ(judge(1, "sasl", "a@b@c", "::1"), INVALID);
    CHECK_EQ(judge(1, "x509", "cn=a\\,b + O=\"c,d\"; 1.2.3=#0c0161", "::1"), DENIED);
    CHECK_EQ(judge(1, "x509", "ann", "::1"), INVALID);
    CHECK_EQ(judge(1, "x509", "CN=a,", "::1"), INVALID);
}

/* A replica of an older build would refuse these, and so come to differ. */
TEST(names_and_subjects_wait_for_their_level)
{
    static const char *const schemes[] = {"sasl", "x509", "auth"};
    struct buf own = buf_empty(KIB);
    struct buf sent = buf_empty(KIB);
    struct buf acl = buf_empty(KIB);
    CHECK(znode_auth_id_add(&own, "sasl", bytes_of_text("CN=a")));
    CHECK(znode_auth_id_add(&own, "x509", bytes_of_text("CN=a")));
    for (size_t i = 0; i < COUNT_OF(schemes); i++) {
        buf_clear(&sent, KIB);
        jute_put_i32(&sent, 1);
        jute_put_i32(&sent, ZK_MAY_READ);
        jute_put_bytes(&sent, bytes_of_text(schemes[i]));
        jute_put_bytes(&sent, bytes_of_text("CN=a"));
        CHECK(!znode_acl_resolve(buf_bytes(&sent), buf_bytes(&own), LEVEL_SASL - 1, &acl));
        CHECK(znode_acl_resolve(buf_bytes(&sent), buf_bytes(&own), LEVEL_SASL, &acl));
        CHECK(znode_acl_allows(buf_bytes(&acl), buf_bytes(&own), ZK_MAY_READ));
    }
    buf_deinit(&own);
    buf_deinit(&sent);
    buf_deinit(&acl);
}
