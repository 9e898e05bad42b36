/* A tally counts the records of a backup, and checks that each may follow those before it. */
#ifndef BACKUP_TALLY_H
#define BACKUP_TALLY_H

#include "model/format/backup_record.h"
#include "program/backup/manifest.h"

struct backup_counts {
    uint64_t keys[DATABASES_STORED];   /* including those that are unchanged, deleted or expired */
    uint64_t records[BACKUP_KIND_END]; /* by kind */
    uint64_t bytes;                    /* of all records, uncompressed */
    uint64_t znodes;
    uint64_t catalog_crc; /* of the users and the libraries */
};

void backup_counts_add(struct backup_counts *c, const struct backup_record *record, size_t bytes);
/* Returns the keys of the clients' databases, without the marks. */
uint64_t backup_counts_keys(const struct backup_counts *c);

struct backup_counts_text {
    char text[64];
};

/* Returns "1 key", or "7 keys and 9 znodes". */
struct backup_counts_text backup_counts_text(const struct backup_counts *c);
/* Appends the counts as a file's trailer has them. */
void backup_counts_append(struct buf *out, const struct backup_counts *c);

/* A tally begins as all zeros. */
struct backup_tally {
    struct backup_counts counts;
    uint64_t pages_due; /* The last object still lacks so many pages. */
    /* If it is a patch, its next page has a number in this range. Otherwise the end is 0. */
    uint32_t page_first;
    uint32_t page_end;
    /* The rest describes the last key, if there is one. */
    bool has_key;
    uint64_t position; /* its database and place in one number */
    size_t name_size;
    uint8_t name[LIMIT_KEY_BYTES];
};

/* Takes a record off the front of bytes that are not empty. Returns CORRUPT or UNSUPPORTED. */
MUST_CHECK enum status backup_tally_take(struct backup_tally *t,
                                         const struct backup_manifest *manifest,
                                         struct bytes *records,
                                         struct backup_record *out_record,
                                         struct error *error);
/* Returns CORRUPT unless the records may end here. */
MUST_CHECK enum status backup_tally_end(const struct backup_tally *t, struct error *error);

#endif
