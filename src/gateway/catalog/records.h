/*
 * This says how the hashes of the metadata group become records of a backup, also for a reader that
 * has no running catalog.
 */
#ifndef GATEWAY_CATALOG_RECORDS_H
#define GATEWAY_CATALOG_RECORDS_H

#include "model/format/backup_record.h"

/* This hash maps digests to what SCRIPT LOAD has stored. Each value is a SCRIPT record's bytes. */
#define CATALOG_KEY_SCRIPTS "scripts"
/* These are series: with n fields, the newest version is in the field whose name is n. */
#define CATALOG_KEY_LIBRARIES "libraries" /* That version is the bytes of the LIBRARIES record. */
#define CATALOG_KEY_USERS "users"

/*
 * Appends the USERS record for the newest version. `base` is the version that patches_base names
 * for it, if any. Returns false if the bytes make no sense.
 */
MUST_CHECK bool catalog_record_users(struct bytes newest,
                                     int64_t version,
                                     struct bytes base,
                                     struct buf *records);

#endif
