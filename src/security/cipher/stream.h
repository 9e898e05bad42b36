/* AES-256-CTR is for files that are read at any offset. It hides a text, but detects no change. */
#ifndef CIPHER_STREAM_H
#define CIPHER_STREAM_H

#include "security/cipher/cipher.h"

/* Any thread: draws a file's key or salt. It bypasses env, as no simulated file has a stream. */
void cipher_stream_draw(void *out, size_t size);
/* Any thread: encrypts or decrypts in place. A key may encrypt each offset only once. */
void cipher_stream_apply(const struct cipher_key *key, uint64_t offset, void *data, size_t size);

#endif
