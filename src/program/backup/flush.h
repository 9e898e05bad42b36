/* Empties a cluster for a restore or an import, of all that a rehearsal may have left in it. */
#ifndef BACKUP_FLUSH_H
#define BACKUP_FLUSH_H

#include "program/client/link.h"

struct flush_options {
    const char *id; /* of the load that is to follow. If that is under way, nothing is deleted. */
    void (*note)(const char *line); /* It is told what will be deleted, beforehand. */
    uint64_t patience_ms;
    bool takes_tree;
};

/* Connects and flushes once. UNSUPPORTED means that a node is too old, and nothing was changed. */
MUST_CHECK enum status backup_flush(struct client_link *link, const struct flush_options *options);

/* Says what to do about a cluster that is not empty. */
static inline const char *backup_flush_advice(bool has_flushed)
{
    return has_flushed ? "stop whatever else uses the cluster, and run this again"
                       : "if that is left from a rehearsal, --flush deletes it first";
}

#endif
