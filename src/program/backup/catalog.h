/*
 * These calls get the records of users, libraries and scripts out of a cluster and into one. Each
 * is one command, and needs a link on which no reply is outstanding. Each may be repeated: after IO
 * on a new connection, and after BUSY a little later. Other failures will not pass. All set
 * link->error.
 */
#ifndef BACKUP_CATALOG_H
#define BACKUP_CATALOG_H

#include "model/format/backup_record.h"
#include "program/client/link.h"

struct backup_catalog {
    uint64_t users_version;
    uint64_t libraries_version; /* includes that of the indexes */
    uint64_t users;             /* besides the default one */
    uint64_t libraries;
};

/* If this holds for two reads, users and libraries were the same at each moment between them. */
static inline bool backup_catalog_is_same(struct backup_catalog a, struct backup_catalog b)
{
    return a.users_version == b.users_version && a.libraries_version == b.libraries_version;
}

/*
 * Reads linearizably. Unless `records` is NULL, the LIBRARIES and USERS of these versions are
 * appended to it; either is left out if the cluster stores none.
 */
MUST_CHECK enum status backup_catalog_read(struct client_link *link,
                                           struct backup_catalog *out_catalog,
                                           struct buf *records);
/*
 * Appends some SCRIPT records. The cursor is 0 at the start and again at the end, and holds on any
 * node. Each script that is stored for all that time comes once.
 */
MUST_CHECK enum status backup_catalog_scripts(struct client_link *link,
                                              uint64_t *inout_cursor,
                                              struct buf *records);
/*
 * Stores a SCRIPT, LIBRARIES or USERS record, on a connection that loads. The users take effect as
 * the load ends. With the attempt of a delta, they and the libraries are part of that.
 */
MUST_CHECK enum status backup_catalog_store(struct client_link *link,
                                            const struct backup_record *record,
                                            uint64_t attempt);

#endif
