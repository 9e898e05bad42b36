#include "security/acl/acl_world.h"
#include "security/acl/digest_md5.h"

static const struct digest nonce = {{1}};

static struct sasl_secret secret_of(const char *password)
{
    return digest_md5_secret(bytes_of_text("ann"), bytes_of_text(password));
}

static bool is_same(struct sasl_secret a, struct sasl_secret b)
{
    return memcmp(&a, &b, sizeof a) == 0;
}

/* The client answers the challenge with this nonce, and appends the tail to its response. */
static bool logs_in(struct sasl_secret secret, struct digest answered, const char *tail)
{
    struct digest_md5_client client = {.user = bytes_of_text("a\"n\\n"), .secret = secret};
    struct digest_md5_token token;
    struct buf challenge = buf_empty(KIB);
    struct buf response = buf_empty(MIB);
    struct buf confirmation = buf_empty(KIB);
    digest_md5_challenge(&answered, &challenge);
    CHECK(digest_md5_respond(&client, buf_bytes(&challenge), &response, &confirmation));
    buf_append_text(&response, tail);
    bool is_in = digest_md5_read_response(buf_bytes(&response), &nonce, &token) &&
                 digest_md5_proves(&token, &secret);
    CHECK(!is_in || bytes_equal(token.fields[DIGEST_MD5_USERNAME], client.user));
    buf_deinit(&challenge);
    buf_deinit(&response);
    buf_deinit(&confirmation);
    return is_in;
}

TEST(a_response_fits_only_its_own_challenge)
{
    CHECK(logs_in(secret_of("p"), nonce, ""));
    CHECK(!logs_in(secret_of("p"), (struct digest){{2}}, ""));
}

TEST(nobody_proves_an_absent_secret)
{
    CHECK(!logs_in((struct sasl_secret){0}, nonce, ""));
}

TEST(unknown_fields_pass_and_malformed_ones_do_not)
{
    static char commas[DIGEST_MD5_TOKEN_BYTES];
    memset(commas, ',', sizeof commas - 1);
    const char *bad[] =
        {",USERNAME=bob", ",authzid=bob", ",x", ",=1", ",x=\"", ",x=\"\\", " x=1", commas};
    CHECK(logs_in(secret_of("p"), nonce, " ,, maxbuf = 65536,\r\n x=\"a,\\\"\","));
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        CHECK(!logs_in(secret_of("p"), nonce, bad[i]));
    }
}

TEST(a_password_is_hashed_in_latin_1_only_if_all_of_it_fits)
{
    CHECK(is_same(secret_of("caf\xc3\xa9"), secret_of("caf\xe9")));
    CHECK(!is_same(secret_of("\xc3\xa9\xe2\x82\xac"), secret_of("\xe9\xe2\x82\xac")));
}

TEST(a_secret_is_stored_with_its_password_and_goes_with_it)
{
    struct users users = {0};
    struct users read = {0};
    struct buf stored = buf_empty(KIB);
    struct user *user = add_user(&users, USER_DEFAULT, "on >one >two");
    size_t plain_bytes = users_bytes(&users);
    user->passwords[1].sasl = secret_of("two");
    users_encode(&users, &stored);
    CHECK_EQ(stored.size, users_bytes(&users));
    CHECK(users_decode(&read, buf_bytes(&stored)));
    user = users_default(&read);
    CHECK_EQ(user->flags, USER_ON);
    CHECK_TEXT(apply(user, "<one"), "");
    CHECK(is_same(user->passwords[0].sasl, secret_of("two")));
    CHECK_TEXT(apply(user, "<two >three >four"), "");
    CHECK_EQ(users_bytes(&read), plain_bytes);
    users_clear(&read);
    CHECK(!users_decode(&read, bytes_of(stored.data, stored.size - 1)));
    users_clear(&read);
    users_clear(&users);
    buf_deinit(&stored);
}
