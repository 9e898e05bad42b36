#include "security/acl/password.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/assert.h"
#include "base/endian.h"

#define SCRYPT_BLOCKS 8u
#define SCRYPT_LANES 1u

bool digest_equal(const struct digest *a, const struct digest *b)
{
    return CRYPTO_memcmp(a->bytes, b->bytes, DIGEST_BYTES) == 0;
}

struct digest digest_random(struct env *env)
{
    struct digest random;
    for (size_t at = 0; at < DIGEST_BYTES; at += sizeof(uint64_t)) {
        put_u64_le(random.bytes + at, env_random(env));
    }
    return random;
}

struct salt salt_random(struct env *env, uint8_t cost)
{
    struct digest random = digest_random(env);
    struct salt salt = {.cost = cost};
    memcpy(salt.bytes, random.bytes, SALT_BYTES);
    return salt;
}

/* OpenSSL fails in the next three only for lack of memory, which ends the process elsewhere too. */
struct digest password_digest(struct bytes password)
{
    struct digest digest;
    const uint8_t *done = SHA256(password.data, password.size, digest.bytes);
    ensure(done != NULL);
    return digest;
}

struct digest password_hash(const struct salt *salt, const struct digest *digest)
{
    struct digest hash;
    ensure(salt->cost > 0 && salt->cost <= PASSWORD_COST_MAX);
    int is_done = EVP_PBE_scrypt((const char *)digest->bytes,
                                 DIGEST_BYTES,
                                 salt->bytes,
                                 SALT_BYTES,
                                 (uint64_t)1 << salt->cost,
                                 SCRYPT_BLOCKS,
                                 SCRYPT_LANES,
                                 UINT32_MAX,
                                 hash.bytes,
                                 DIGEST_BYTES);
    ensure(is_done == 1);
    return hash;
}

struct digest password_tag(const struct digest *secret, const struct digest *digest)
{
    struct digest tag;
    const uint8_t *done = HMAC(EVP_sha256(),
                               secret->bytes,
                               DIGEST_BYTES,
                               digest->bytes,
                               DIGEST_BYTES,
                               tag.bytes,
                               NULL);
    ensure(done != NULL);
    return tag;
}
