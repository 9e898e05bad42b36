/*
 * These are the primitives with which data directories and backups are encrypted: scrypt,
 * HMAC-SHA256 and AES-256-GCM. All but cipher_random may run on any thread.
 */
#ifndef CIPHER_CIPHER_H
#define CIPHER_CIPHER_H

#include "base/bytes.h"
#include "base/status.h"

#define CIPHER_KEY_BYTES 32u
#define CIPHER_NONCE_BYTES 12u
#define CIPHER_TAG_BYTES 16u

/* The cost is the logarithm of scrypt's N, and so of its memory in KiB. */
#define CIPHER_COST 15u
#define CIPHER_COST_MIN 1u
#define CIPHER_COST_MAX 17u

struct env;

struct cipher_key {
    uint8_t bytes[CIPHER_KEY_BYTES];
};

/* Asserts that a call of OpenSSL has succeeded. With our arguments only memory can be lacking. */
void cipher_must(int result);
void cipher_random(struct env *env, uint8_t *out, size_t size);
/* Runs scrypt, which is slow on purpose. */
void cipher_stretch(struct bytes secret,
                    struct bytes salt,
                    uint8_t cost,
                    uint8_t *out,
                    size_t size);
/* Computes the HMAC of the label, its NUL and the salt. Each use of a key has its own label. */
void cipher_derive(const struct cipher_key *key,
                   const char *label,
                   struct bytes salt,
                   struct cipher_key *out_key);

/* A cipher is AES-256-GCM under one key, which must never seal twice with a nonce (SEAL-2). */
struct cipher;

struct cipher *cipher_create(const uint8_t key[CIPHER_KEY_BYTES]);
/* c may be NULL. */
void cipher_destroy(struct cipher *c);

struct cipher_message {
    uint64_t number;         /* the nonce */
    struct bytes associated; /* It is authenticated, but not encrypted. */
    uint8_t *text;           /* It is converted in place. */
    size_t size;
    uint8_t *tag;
};

void cipher_seal(struct cipher *c, struct cipher_message m);
/* Returns false if the key is another or anything was changed. The text is then worthless. */
MUST_CHECK bool cipher_open(struct cipher *c, struct cipher_message m);

/* A message in pieces takes these steps, in this order. The middle two may be repeated. */
void cipher_begin_seal(struct cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES]);
void cipher_begin_open(struct cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES]);
void cipher_associate(struct cipher *c, struct bytes bytes);
void cipher_convert(struct cipher *c, struct bytes from, uint8_t *to);
void cipher_end_seal(struct cipher *c, uint8_t out_tag[CIPHER_TAG_BYTES]);
MUST_CHECK bool cipher_end_open(struct cipher *c, const uint8_t tag[CIPHER_TAG_BYTES]);

#endif
