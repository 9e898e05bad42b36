/*
 * A size report tells how full a node's disk is, and how large the groups are that it leads. It is
 * the body of a MAP_MESSAGE_SIZES (docs/internals/protocol.md).
 */
#ifndef CLUSTER_REPORTS_SIZE_REPORT_H
#define CLUSTER_REPORTS_SIZE_REPORT_H

#include "base/bytes.h"
#include "base/status.h"

/* All figures are bytes. */
struct disk_use {
    uint64_t total; /* of the file system; 0 if unknown */
    uint64_t free;
    uint64_t capacity; /* what the store may grow to */
    uint64_t stored;   /* the store's files */
    uint64_t counted;  /* the node's copies before compression */
};

/*
 * A section is the part of a band that one group owns: all of it, unless the border between two
 * founded groups runs through it. No split divides a section, so its first slot names it for good.
 */
struct section {
    uint64_t bytes;
    uint16_t slot;
    bool is_counted; /* The bytes are those of all its keys. */
};

void size_report_start(struct buf *out, const struct disk_use *use);
void size_report_add(struct buf *out, const struct section *section);
/* Checks all of a report. *out_sections borrows from `body`. */
MUST_CHECK enum status size_report_read(struct bytes body,
                                        struct disk_use *out_use,
                                        struct bytes *out_sections);
/* Returns false after the last. */
bool size_report_next(struct bytes *sections, struct section *out);

#endif
