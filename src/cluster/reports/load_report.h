/*
 * A load report has the rates of a node's busy replicas, or the hottest keys of its clients, or
 * both. It is the body of a MAP_MESSAGE_LOAD, and a node's answer to HOTKEYS
 * (docs/internals/protocol.md).
 */
#ifndef CLUSTER_REPORTS_LOAD_REPORT_H
#define CLUSTER_REPORTS_LOAD_REPORT_H

#include "base/codec.h"
#include "base/status.h"
#include "command/admin/hot_keys.h"

/* Every figure is at most this, so that its sum over all nodes cannot overflow. */
#define LOAD_FIGURE_MAX (((uint64_t)1 << 48) - 1)
void figure_append(struct buf *out, uint64_t figure);
uint64_t figure_decode(struct decoder *d);

/* An empty report has only its number of groups. */
#define LOAD_REPORT_BYTES_MIN 2u

/* These are per second. Bytes are those of commands and their replies. */
struct group_load {
    uint64_t reads;
    uint64_t writes;
    uint64_t bytes;
};

/* Holds what is left to read of a report. A zeroed struct is an empty report. */
struct load_report {
    struct bytes groups;
    struct bytes keys;
};

/* A report is written into an empty buffer: groups in ascending order, and then keys. */
void load_report_start(struct buf *out);
void load_report_add_group(struct buf *out, uint32_t group, const struct group_load *load);
void load_report_add_key(struct buf *out, const struct hot_key *key);

/* Checks all of a report, whose groups must be below group_count. `out` borrows from `body`. */
MUST_CHECK enum status load_report_read(struct bytes body,
                                        uint32_t group_count,
                                        struct load_report *out);
/* These return false after the last. */
bool load_report_next_group(struct load_report *r, uint32_t *out_group, struct group_load *out);
bool load_report_next_key(struct load_report *r, struct hot_key *out);

#endif
