/*
 * The keys of an encrypted directory's files come from its data key, which is random. The disk has
 * it only wrapped under the operator's secret, so a new secret changes no other file.
 */
#ifndef CIPHER_DATA_KEY_H
#define CIPHER_DATA_KEY_H

#include "security/cipher/cipher.h"

#define DATA_KEY_SALT_BYTES 32u

struct data_secret {
    struct bytes bytes; /* empty if none was given */
    bool is_cheap;      /* Tests wrap at the lowest cost. */
};

struct data_key_wrapped {
    uint8_t cost;
    uint8_t salt[DATA_KEY_SALT_BYTES];
    struct cipher_key sealed;
    uint8_t tag[CIPHER_TAG_BYTES];
};

struct data_key {
    bool is_set;       /* The directory is encrypted, and `wrapped` is valid. */
    bool is_unwrapped; /* `plain` is valid too. */
    struct data_key_wrapped wrapped;
    struct cipher_key plain;
};

/* Makes a new key and wraps it. Without a secret, the key is not set. */
void data_key_draw(struct data_key *k, struct env *env, struct data_secret secret);
/* Replaces the wrapping of an unwrapped key. */
void data_key_wrap(struct data_key *k, struct env *env, struct data_secret secret);
/* Returns false if the key is wrapped under another secret. */
MUST_CHECK bool data_key_unwrap(struct data_key *k, struct data_secret secret);

/* These convert a small file as a whole, in place. Sealing appends a new salt and the tag. */
#define DATA_KEY_TRAILER_BYTES (DATA_KEY_SALT_BYTES + CIPHER_TAG_BYTES)
void data_key_seal_file(const struct cipher_key *key,
                        const char *name,
                        struct buf *file,
                        struct env *env);
MUST_CHECK bool data_key_open_file(const struct cipher_key *key,
                                   const char *name,
                                   struct buf *file);

#endif
