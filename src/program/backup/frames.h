/*
 * The envelope of a backup file: a header, and then frames that are each compressed, perhaps
 * encrypted, and checked (docs/internals/disk-format.md). Only the writer and the reader know what
 * they mean.
 */
#ifndef BACKUP_FRAMES_H
#define BACKUP_FRAMES_H

#include "program/backup/writer.h"

#define BACKUP_HEADER_BYTES 64u
#define BACKUP_DIGEST_BYTES 32u
#define BACKUP_FRAME_BYTES_MAX MIB /* before compression */

/* These numbers are stored. */
enum backup_frame_kind {
    BACKUP_FRAME_MANIFEST = 1,
    BACKUP_FRAME_RECORDS = 2, /* Together with the parts before it, this is a block of records. */
    BACKUP_FRAME_PART = 3,
    BACKUP_FRAME_TRAILER = 4,
};

struct backup_frames;

struct backup_frames *backup_frames_create(const struct backup_writer_config *config);
/* The first frame brings the header with it. */
MUST_CHECK enum status backup_frames_write(struct backup_frames *f,
                                           uint8_t kind,
                                           struct bytes contents,
                                           struct error *error);

/* Reads the header. The statuses are those of backup/reader.h, but no error names the file. */
MUST_CHECK enum status backup_frames_open(struct backup_source *source,
                                          struct bytes secret,
                                          struct backup_key_cache *cache,
                                          struct backup_frames **out_frames,
                                          struct error *error);
/* Appends the contents of the next frame. It is CORRUPT if they do not fit. */
MUST_CHECK enum status backup_frames_read(struct backup_frames *f,
                                          uint8_t *out_kind,
                                          struct buf *out,
                                          struct error *error);
/* Returns CORRUPT if the file goes on. */
MUST_CHECK enum status backup_frames_read_end(struct backup_frames *f, struct error *error);
void backup_frames_rewind(struct backup_frames *f);
/* Checks the length and the CRCs of a whole file, which needs no key. */
MUST_CHECK enum status backup_frames_check(struct backup_source *source, struct error *error);

/* Appends the SHA-256 of the file so far, without its trailer. */
void backup_frames_append_digest(const struct backup_frames *f, struct buf *out);
void backup_frames_destroy(struct backup_frames *f);

#endif
