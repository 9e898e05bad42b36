/* Takes a backup of a running cluster: it makes the cut, and pulls the frozen groups. */
#ifndef BACKUP_TAKE_H
#define BACKUP_TAKE_H

#include "base/level.h"
#include "program/backup/writer.h"
#include "program/client/link.h"

#define BACKUP_TAKE_PATIENCE_MS 20000u

struct backup_take_options {
    uint8_t id[BACKUP_ID_BYTES];        /* random, and new for each call */
    const struct backup_manifest *base; /* NULL for a full backup */
    struct backup_source *versions;     /* the base's list (versions.h) */
    uint32_t chunk_bytes;               /* 0 for the default; at most CUT_CHUNK_BYTES_MAX */
    uint32_t pulls_ahead; /* 0 for the default; 1 names each position, as older tools do */
    uint32_t patience_ms; /* A step is repeated for so long; 0 for the default. */
    bool may_be_partial;  /* Groups without a majority are left out. There must be no base. */
};

/*
 * Connects, and writes a whole file with a new writer. A failure is in link->error. NOT_FOUND means
 * that all replicas of a group have lost its frozen state, so that only a new backup can succeed.
 */
MUST_CHECK enum status backup_take(struct client_link *link,
                                   struct backup_writer *writer,
                                   const struct backup_take_options *options);
/* Has the cluster note the time for its metrics. Call it once the file is durable. */
MUST_CHECK enum status backup_take_done(struct client_link *link,
                                        const struct backup_take_options *options);
/* Returns the form of DOUGONG BACKUP by which a cluster of this level comes to expect deltas. */
static inline const char *take_expecting_word(unsigned level)
{
    return level >= LEVEL_SWITCHOVER ? "EXPECT" : "DELTA";
}

#endif
