/*
 * Reads one backup file, which may hold any bytes. An error names the file, and after it only
 * backup_reader_close is left. Beside those of the source, the statuses are:
 *
 *   MALFORMED    it is no backup          UNSUPPORTED  a newer build has written it
 *   INCOMPLETE   it is cut off            INVALID      the secret is wrong, missing or needless
 *   CORRUPT      it has been changed
 */
#ifndef BACKUP_READER_H
#define BACKUP_READER_H

#include "program/backup/writer.h"

struct backup_reader;

/* Reads up to the manifest. The secret is empty for a plain file, and is not kept. */
MUST_CHECK enum status backup_reader_open(struct backup_source *source,
                                          struct bytes secret,
                                          struct backup_reader **out_reader,
                                          struct error *error);
/* Does the same, but quickly for a file whose master key is in the cache. */
MUST_CHECK enum status backup_reader_open_cached(struct backup_source *source,
                                                 struct bytes secret,
                                                 struct backup_key_cache *cache,
                                                 struct backup_reader **out_reader,
                                                 struct error *error);
/* The reader may be NULL. */
void backup_reader_close(struct backup_reader *r);

const struct backup_manifest *backup_reader_manifest(const struct backup_reader *r);
/* Returns the counts of the records that this pass has read. */
const struct backup_counts *backup_reader_counts(const struct backup_reader *r);

/* Lends a record until the next call. Returns NOT_FOUND once the file has proved to be whole. */
MUST_CHECK enum status backup_reader_next(struct backup_reader *r,
                                          struct backup_record *out_record,
                                          struct error *error);
/* Returns the bytes of the record that is lent. */
struct bytes backup_reader_encoded(const struct backup_reader *r);
/* Ends the loan early, so that a reader that waits does not keep a large record in memory. */
void backup_reader_release(struct backup_reader *r);
/* Reads the rest. Returns OK if the file is whole. */
MUST_CHECK enum status backup_reader_finish(struct backup_reader *r, struct error *error);
/* Begins another pass, which fails if the file is no longer the same. */
void backup_reader_rewind(struct backup_reader *r);

#endif
