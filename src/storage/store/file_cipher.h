/*
 * An encrypted file of the store is a random header and a text in AES-CTR, under a key that is
 * derived from that header. C++ includes this file, so it includes nothing of ours.
 */
#ifndef STORE_FILE_CIPHER_H
#define STORE_FILE_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FILE_CIPHER_HEADER_BYTES 32u

struct file_cipher;
struct cipher_key;

void file_cipher_draw_header(char out_header[FILE_CIPHER_HEADER_BYTES]);
/* The header may be short, as a crash leaves it. Such a file has no text. */
struct file_cipher *file_cipher_create(const struct cipher_key *data_key,
                                       const char *path,
                                       const char *header,
                                       size_t header_size);
void file_cipher_destroy(struct file_cipher *c);
/* Offsets count from the start of the file. Returns false unless all earlier calls ended before. */
bool file_cipher_encrypt(struct file_cipher *c, uint64_t offset, char *data, size_t size);
/* Several threads may call this at once. */
void file_cipher_decrypt(const struct file_cipher *c, uint64_t offset, char *data, size_t size);

#endif
