/*
 * Writes a backup file (docs/internals/disk-format.md): backup_writer_begin, any number of _add,
 * and _finish. It refuses, with CORRUPT, whatever a reader would refuse. After a failure only
 * _destroy is left.
 */
#ifndef BACKUP_WRITER_H
#define BACKUP_WRITER_H

#include "program/backup/ports.h"
#include "program/backup/tally.h"

#define BACKUP_SALT_BYTES 32u

/*
 * Deltas are too many to run scrypt for each, so their keys come from a shared master key. This has
 * the last one that was derived. It begins as all zeros, and serves only one secret.
 */
struct backup_key_cache {
    uint8_t cost;
    uint8_t salt[BACKUP_SALT_BYTES / 2];
    uint8_t key[32];
};

struct backup_writer_config {
    struct backup_sink *sink;
    struct bytes secret; /* Unless it is empty, the file is encrypted. */
    uint8_t
        salt[BACKUP_SALT_BYTES]; /* It must be random and new for each file, also a plain one. */
    size_t block_bytes;          /* Tests ask for small blocks. 0 stands for the most, 1 MiB. */
    bool has_cheap_key;          /* Tests save the time that makes a secret hard to guess. */
    struct backup_key_cache *key_cache; /* NULL unless the file is to share a master key */
};

struct backup_writer;

/* This writes nothing yet, and keeps only the sink. Deriving a key takes a quarter of a second. */
struct backup_writer *backup_writer_create(const struct backup_writer_config *config);
void backup_writer_destroy(struct backup_writer *w);

MUST_CHECK enum status backup_writer_begin(struct backup_writer *w,
                                           const struct backup_manifest *manifest,
                                           struct error *error);
/* Adds any number of whole records. The pages of an object may come in later calls. */
MUST_CHECK enum status backup_writer_add(struct backup_writer *w,
                                         struct bytes records,
                                         struct error *error);
MUST_CHECK enum status backup_writer_finish(struct backup_writer *w, struct error *error);

/* It is valid after backup_writer_begin. */
const struct backup_manifest *backup_writer_manifest(const struct backup_writer *w);
const struct backup_counts *backup_writer_counts(const struct backup_writer *w);

#endif
