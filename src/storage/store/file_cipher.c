#include "storage/store/file_cipher.h"

#include <string.h>

#include "base/mem.h"
#include "security/cipher/stream.h"

#define MANIFEST_PREFIX "/MANIFEST-"
/* A record of the manifest begins with a checksum, a size and a type. */
#define RECORD_CHECKSUM_BYTES 4u
#define RECORD_HEADER_BYTES 7u

struct file_cipher {
    struct cipher_key key;
    uint64_t used_bytes; /* of the keystream */
    bool is_manifest;
};

void file_cipher_draw_header(char out_header[FILE_CIPHER_HEADER_BYTES])
{
    cipher_stream_draw(out_header, FILE_CIPHER_HEADER_BYTES);
}

struct file_cipher *file_cipher_create(const struct cipher_key *data_key,
                                       const char *path,
                                       const char *header,
                                       size_t header_size)
{
    struct file_cipher *c = mem_alloc_zero(sizeof *c);
    const char *name = strrchr(path, '/');
    c->is_manifest = name != NULL && strncmp(name, MANIFEST_PREFIX, strlen(MANIFEST_PREFIX)) == 0;
    cipher_derive(data_key, "store file", bytes_of(header, header_size), &c->key);
    return c;
}

void file_cipher_destroy(struct file_cipher *c)
{
    explicit_bzero(c, sizeof *c);
    mem_free(c);
}

/* After a write that failed halfway, RocksDB's next one would name the same offset again. */
bool file_cipher_encrypt(struct file_cipher *c, uint64_t offset, char *data, size_t size)
{
    if (offset < c->used_bytes) {
        return false;
    }
    c->used_bytes = offset + size;
    cipher_stream_apply(&c->key, offset, data, size);
    return true;
}

/*
 * A power failure may leave zeros in place of the manifest's last record. RocksDB skips those, but
 * could take their decryption for damage, so they stay zeros. The first few are decrypted anyway:
 * the record before may end in zeros by chance, and the checksum of a skipped record is ignored.
 */
static size_t unwritten_bytes(const char *data, size_t size)
{
    size_t zeros = 0;
    while (zeros < size && data[size - 1 - zeros] == 0) {
        zeros++;
    }
    return zeros >= RECORD_HEADER_BYTES ? zeros - RECORD_CHECKSUM_BYTES : 0;
}

void file_cipher_decrypt(const struct file_cipher *c, uint64_t offset, char *data, size_t size)
{
    size -= c->is_manifest ? unwritten_bytes(data, size) : 0;
    cipher_stream_apply(&c->key, offset, data, size);
}
