#include "security/cipher/cipher.h"

#include <limits.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/assert.h"
#include "base/endian.h"
#include "base/env/env.h"
#include "base/limits.h"
#include "base/mem.h"

#define SCRYPT_BLOCK_SIZE 8u
#define SCRYPT_PASSES 3u
#define SCRYPT_BYTES_MAX ((uint64_t)2 * KIB << CIPHER_COST_MAX)

struct cipher {
    EVP_CIPHER_CTX *context;
};

void cipher_must(int result)
{
    ensure(result == 1);
}

void cipher_random(struct env *env, uint8_t *out, size_t size)
{
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
        uint64_t random = env_random(env);
        memcpy(out + at, &random, MIN(sizeof random, size - at));
    }
}

void cipher_stretch(struct bytes secret, struct bytes salt, uint8_t cost, uint8_t *out, size_t size)
{
    ensure(cost >= CIPHER_COST_MIN && cost <= CIPHER_COST_MAX);
    cipher_must(EVP_PBE_scrypt((const char *)secret.data,
                               secret.size,
                               salt.data,
                               salt.size,
                               UINT64_C(1) << cost,
                               SCRYPT_BLOCK_SIZE,
                               SCRYPT_PASSES,
                               SCRYPT_BYTES_MAX,
                               out,
                               size));
}

void cipher_derive(const struct cipher_key *key,
                   const char *label,
                   struct bytes salt,
                   struct cipher_key *out_key)
{
    size_t label_size = strlen(label) + 1;
    size_t size = label_size + salt.size;
    uint8_t *text = mem_alloc(size);
    memcpy(text, label, label_size);
    bytes_copy(text + label_size, salt);
    cipher_must(
        HMAC(EVP_sha256(), key->bytes, CIPHER_KEY_BYTES, text, size, out_key->bytes, NULL) != NULL);
    mem_free(text);
}

struct cipher *cipher_create(const uint8_t key[CIPHER_KEY_BYTES])
{
    struct cipher *c = mem_alloc(sizeof *c);
    c->context = EVP_CIPHER_CTX_new();
    ensure(c->context != NULL);
    cipher_must(EVP_EncryptInit_ex(c->context, EVP_aes_256_gcm(), NULL, key, NULL));
    return c;
}

void cipher_destroy(struct cipher *c)
{
    if (c != NULL) {
        EVP_CIPHER_CTX_free(c->context);
        mem_free(c);
    }
}

void cipher_begin_seal(struct cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES])
{
    cipher_must(EVP_EncryptInit_ex(c->context, NULL, NULL, NULL, nonce));
}

void cipher_begin_open(struct cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES])
{
    cipher_must(EVP_DecryptInit_ex(c->context, NULL, NULL, NULL, nonce));
}

void cipher_associate(struct cipher *c, struct bytes bytes)
{
    cipher_convert(c, bytes, NULL);
}

void cipher_convert(struct cipher *c, struct bytes from, uint8_t *to)
{
    int done = 0;
    ensure(from.size <= INT_MAX);
    if (from.size > 0) {
        cipher_must(EVP_CipherUpdate(c->context, to, &done, from.data, (int)from.size));
    }
}

void cipher_end_seal(struct cipher *c, uint8_t out_tag[CIPHER_TAG_BYTES])
{
    int done = 0;
    cipher_must(EVP_EncryptFinal_ex(c->context, out_tag, &done));
    cipher_must(EVP_CIPHER_CTX_ctrl(c->context, EVP_CTRL_GCM_GET_TAG, CIPHER_TAG_BYTES, out_tag));
}

bool cipher_end_open(struct cipher *c, const uint8_t tag[CIPHER_TAG_BYTES])
{
    int done = 0;
    uint8_t copy[CIPHER_TAG_BYTES];
    memcpy(copy, tag, sizeof copy);
    cipher_must(EVP_CIPHER_CTX_ctrl(c->context, EVP_CTRL_GCM_SET_TAG, sizeof copy, copy));
    return EVP_DecryptFinal_ex(c->context, copy, &done) == 1;
}

static void convert_message(struct cipher *c,
                            void (*begin)(struct cipher *c, const uint8_t *nonce),
                            struct cipher_message m)
{
    uint8_t nonce[CIPHER_NONCE_BYTES] = {0};
    put_u64_le(nonce, m.number);
    begin(c, nonce);
    cipher_associate(c, m.associated);
    cipher_convert(c, bytes_of(m.text, m.size), m.text);
}

void cipher_seal(struct cipher *c, struct cipher_message m)
{
    convert_message(c, cipher_begin_seal, m);
    cipher_end_seal(c, m.tag);
}

bool cipher_open(struct cipher *c, struct cipher_message m)
{
    convert_message(c, cipher_begin_open, m);
    return cipher_end_open(c, m.tag);
}
