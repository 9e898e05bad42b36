#include "security/cipher/stream.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/assert.h"
#include "base/limits.h"

#define BLOCK_BYTES 16u
/* OpenSSL counts bytes in an int. */
#define PIECE_BYTES ((size_t)16 * MIB)

/* Looking it up takes a lock, and about as long as decrypting a block of a table. */
static EVP_CIPHER *algorithm;

/*
 * RocksDB's threads outlive main. OpenSSL's clean-up at exit would free what they may still use,
 * and lose what it keeps for each of them. Only the first call of OpenSSL can turn it off.
 */
__attribute__((constructor)) static void keep_openssl_at_exit(void)
{
    cipher_must(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL));
}

static void fetch_algorithm(void)
{
    algorithm = EVP_CIPHER_fetch(NULL, "AES-256-CTR", NULL);
    ensure(algorithm != NULL);
}

void cipher_stream_draw(void *out, size_t size)
{
    cipher_must(RAND_bytes(out, (int)size));
}

void cipher_stream_apply(const struct cipher_key *key, uint64_t offset, void *data, size_t size)
{
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    uint8_t counter[BLOCK_BYTES] = {0};
    uint8_t skipped[BLOCK_BYTES] = {0};
    int done = 0;
    cipher_must(CRYPTO_THREAD_run_once(&once, fetch_algorithm));
    for (unsigned i = 0; i < sizeof offset; i++) {
        counter[BLOCK_BYTES - 1 - i] = (uint8_t)(offset / BLOCK_BYTES >> 8 * i);
    }
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    ensure(c != NULL);
    cipher_must(EVP_EncryptInit_ex2(c, algorithm, key->bytes, counter, NULL));
    cipher_must(EVP_EncryptUpdate(c, skipped, &done, skipped, (int)(offset % BLOCK_BYTES)));
    for (size_t at = 0; at < size; at += PIECE_BYTES) {
        uint8_t *piece = (uint8_t *)data + at;
        cipher_must(EVP_EncryptUpdate(c, piece, &done, piece, (int)MIN(size - at, PIECE_BYTES)));
    }
    EVP_CIPHER_CTX_free(c);
}
