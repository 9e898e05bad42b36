/*
 * In an encrypted log, each batch with records is one message of AES-GCM. Its payloads are the
 * text, all its headers are associated data, and its first record, the tag record, has nonce and
 * tag. The CRCs are computed afterwards, so recovery finds a torn tail just as in a plain log.
 */
#ifndef LOG_LOG_CIPHER_H
#define LOG_LOG_CIPHER_H

#include "security/cipher/cipher.h"
#include "storage/log/log_format.h"

#define LOG_TAG_KIND 0u /* No record of the log's owner has this kind. */

/* This is the payload of a tag record. */
struct log_tag {
    uint8_t nonce[CIPHER_NONCE_BYTES];
    uint8_t previous[CIPHER_TAG_BYTES]; /* the tag before this one, or zeros in a new log */
    uint8_t tag[CIPHER_TAG_BYTES];
};

/* It must see all batches with records, in order, and on one thread at a time. */
struct log_cipher;

/* Returns NULL for the key NULL, which stands for a plain log. */
struct log_cipher *log_cipher_create(const struct cipher_key *data_key);
void log_cipher_destroy(struct log_cipher *c);

/* Appends a tag record with a new nonce to a batch that has no records yet. */
void log_cipher_begin(struct buf *batch, struct env *env);
/* Encrypts such a batch in place. log_batch_finish follows, with the same arguments. */
void log_cipher_encrypt(struct log_cipher *c,
                        uint8_t *batch,
                        const struct log_batch_header *h,
                        const struct log_place *place,
                        uint64_t offset);
/*
 * Decrypts the payloads of a whole batch to the same offsets in out_plain. Returns false unless
 * this very batch was written there, behind the batch that the cipher has seen last (SEAL-3).
 */
MUST_CHECK bool log_cipher_decrypt(struct log_cipher *c,
                                   const uint8_t *batch,
                                   const struct log_batch_header *h,
                                   const struct log_place *place,
                                   uint64_t offset,
                                   uint8_t *out_plain);

#endif
