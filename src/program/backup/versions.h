/*
 * A cluster that has gone back to copies of its directories has old versions that a later base
 * lacks, and calls them unchanged. So each such record is looked up in the base (BACKUP-6).
 *
 * The base itself could take longer to read than the nodes wait. A *list* stands for it, which has
 * a hash of each key with its version, in the order of the keys.
 */
#ifndef BACKUP_VERSIONS_H
#define BACKUP_VERSIONS_H

#include "base/codec.h"
#include "program/backup/reader.h"

/* Reads a base to its end, and writes its list. */
MUST_CHECK enum status backup_versions_list(struct backup_reader *base,
                                            struct backup_sink *list,
                                            struct error *error);

struct backup_versions {
    struct backup_source *list;
    uint64_t offset; /* of the next piece */
    struct buf piece;
    struct decoder left; /* of the piece */
};

void backup_versions_init(struct backup_versions *v, struct backup_source *list);
void backup_versions_deinit(struct backup_versions *v);
/* Takes the next records of an incremental backup. Returns INVALID if the base lacks a value. */
MUST_CHECK enum status backup_versions_check(struct backup_versions *v,
                                             struct bytes records,
                                             struct error *error);

#endif
