/*
 * A snapshot travels in parts: the head rows, then one part for each other kind of row and
 * each database, and the history. The group row, which is the last head row, says how many rows
 * each part has (for the head, from LEVEL_DELETIONS on). Both sides count the rows, so they notice
 * if a store has silently lost some.
 */
#ifndef SNAPSHOT_ROWS_H
#define SNAPSHOT_ROWS_H

#include "model/format/state_row.h"

#define SNAPSHOT_PART_HEAD 0u
#define SNAPSHOT_PART_HISTORY (1u + DATABASE_KINDS * DATABASES_STORED)
#define SNAPSHOT_PARTS (SNAPSHOT_PART_HISTORY + 1u)

struct snapshot_rows {
    uint32_t epochs[DATABASES_STORED];
    uint64_t missing[SNAPSHOT_PARTS];  /* rows still expected in each part; 0 for the head */
    bool is_counted[DATABASES_STORED]; /* The group row has the bytes of all its objects. */
    uint64_t missing_bytes[DATABASES_STORED];
    uint64_t history_next;       /* the number of the history's next row */
    struct head_rows heads;      /* head rows counted so far */
    struct head_rows heads_said; /* head rows expected */
    bool are_heads_said;         /* The group row has head row counts. */
};

void snapshot_rows_expect(struct snapshot_rows *r, const struct state_row *row);
/*
 * Counts a row, whose key is given without group and generation. Returns false if the row is
 * invalid, exceeds the expected count, or has another flush epoch.
 */
MUST_CHECK bool snapshot_rows_count(struct snapshot_rows *r, struct bytes key);
/*
 * Adds the bytes of the row that was counted last, with its whole key. Returns false if it is the
 * last object of a database, and their sum is not that of the group row.
 */
MUST_CHECK bool snapshot_rows_weigh(struct snapshot_rows *r,
                                    struct bytes row_key,
                                    const struct blob *row);
/* Returns true if the head row counts match. Call it after the last head row. */
bool snapshot_rows_has_head(const struct snapshot_rows *r);
/* Counts the rows beyond the head that are still expected. */
uint64_t snapshot_rows_missing(const struct snapshot_rows *r);
/* Returns the first part after `part` that still expects rows, or SNAPSHOT_PARTS if none does. */
unsigned snapshot_rows_next(const struct snapshot_rows *r, unsigned part);
/* Writes the bounds of a part's key range. The keyspace is that of loans_keyspace. */
void snapshot_rows_range(const struct snapshot_rows *r,
                         unsigned part,
                         struct keyspace home,
                         struct buf *out_from,
                         struct buf *out_to);

#endif
