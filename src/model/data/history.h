/*
 * A group's history says which of its objects and pages have changed. It is one sequence of bytes,
 * which consists of records and is cut into rows of a fixed size, so an offset gives its row
 * without a seek. The format is in docs/internals/disk-format.md.
 */
#ifndef DATA_HISTORY_H
#define DATA_HISTORY_H

#include "base/codec.h"
#include "model/data/row.h"

/* A row has the checksum of all earlier bytes, and then so many bytes of the history. */
#define HISTORY_ROW_BYTES (8u * KIB)
#define HISTORY_ROW_HEADER_BYTES 8u
#define HISTORY_MILESTONES_MAX 64u

/*
 * A point lies between two records. Its checksum covers all bytes before it and is sealed with the
 * history's secret, so it fits no other group, cluster or past, and no client can make one up
 * (HISTORY-3). No history has the point of all zeros.
 */
struct history_point {
    uint64_t offset;
    uint64_t checksum;
};

#define HISTORY_POINT_BYTES 16u

void history_point_append(struct buf *out, struct history_point point);
struct history_point history_point_decode(struct decoder *d);

static inline bool history_point_equal(struct history_point a, struct history_point b)
{
    return a.offset == b.offset && a.checksum == b.checksum;
}

/* ---- records --------------------------------------------------------------------------------- */

/* These numbers are stored on disk, so only append to them. */
enum history_kind {
    HISTORY_SET = 1, /* The key has a new version. */
    HISTORY_DELETED = 2,
    HISTORY_EXPIRED = 3,
    HISTORY_EVICTED = 4,
    HISTORY_REWRITTEN = 5, /* The key's row has changed, but neither its version nor its value. */
    HISTORY_FLUSHED = 6,
    HISTORY_PAGE = 7, /* A page was written. Its object's record may come before or after. */
    HISTORY_SPLIT = 8,
};

/* Fields that a kind does not have are zero. */
struct history_record {
    enum history_kind kind;
    enum object_type type; /* of the new object, or of the removed one */
    uint64_t version;      /* the object's, or else the operation counter; a page has none */
    struct bytes key;
    struct bytes value;         /* with has_value */
    struct extent_id extent;    /* of a page, and of an object with has_pages */
    struct history_point birth; /* of a split: where the child's history begins */
    uint32_t page;              /* its number */
    struct slot_range slots;    /* those that are flushed, or given to the child */
    uint16_t child;
    uint8_t database;
    bool has_value;
    bool has_pages;
    bool is_new_extent; /* The key had other pages before, or none. */
};

static inline bool history_has_key(enum history_kind kind)
{
    return kind <= HISTORY_REWRITTEN;
}

/* A record is its header, its key and its value. */
#define HISTORY_HEADER_BYTES_MAX 32u
#define HISTORY_RECORD_BYTES_MAX                                                                   \
    (HISTORY_HEADER_BYTES_MAX + LIMIT_KEY_BYTES + LIMIT_HISTORY_VALUE_BYTES)

/* Returns the size of the header. */
size_t history_header_encode(const struct history_record *r, uint8_t out[HISTORY_HEADER_BYTES_MAX]);
void history_record_append(struct buf *out, const struct history_record *r);
/* The record borrows from the decoder's bytes. */
void history_record_decode(struct decoder *d, struct history_record *out);

/* ---- the state ------------------------------------------------------------------------------- */

/* All records before the offset were written by this group time. */
struct history_milestone {
    uint64_t offset;
    uint64_t time_ms;
};

/* This is part of the group row. It has no pointers, so an assignment freezes it. */
struct history {
    bool is_on; /* Invariant: otherwise start == end, at the border of a row. */
    uint32_t milestone_count;
    uint64_t start;    /* No point before this offset can be read. It may lie within a record. */
    uint64_t start_ms; /* All changes after this group time are there. */
    uint64_t end;
    uint64_t checksum; /* of the bytes before the tail */
    uint64_t secret;
    /* Invariant: their offsets rise, from above `start` to at most `end`. */
    struct history_milestone milestones[HISTORY_MILESTONES_MAX];
    uint8_t tail[HISTORY_ROW_BYTES]; /* the bytes of the unfinished row */
};

static inline uint64_t history_row_of(uint64_t offset)
{
    return offset / HISTORY_ROW_BYTES;
}

static inline struct bytes history_tail(const struct history *h)
{
    return bytes_of(h->tail, h->end % HISTORY_ROW_BYTES);
}

/* The store has the rows from that of `start` to before that of `end`. */
static inline uint64_t history_rows(const struct history *h)
{
    return history_row_of(h->end) - history_row_of(h->start);
}

/* Returns the point behind the last record, or all zeros if the history is off. */
struct history_point history_end(const struct history *h);
void history_append(struct buf *out, const struct history *h);
void history_decode(struct decoder *d, struct history *out);

/* ---- reading --------------------------------------------------------------------------------- */

/* A cursor reads records in order. Its user sets the first three fields and zeroes the others. */
struct history_cursor {
    const struct history *history; /* It must not change while the cursor is in use. */
    /*
     * Lends the value of a stored row until the next call. Each call asks for the row after the
     * previous one. The cursor passes errors on, and NOT_FOUND as CORRUPT.
     */
    enum status (*get_row)(void *owner, uint64_t number, struct bytes *out_row);
    void *owner;
    /* private */
    struct buf window;           /* bytes of the history that are loaded */
    size_t taken;                /* so many of them lie before the cursor */
    size_t summed;               /* and so many before `point` */
    struct history_point point;  /* Like the next, it is not sealed. */
    struct history_point loaded; /* the end of the window */
};

/* Returns NOT_FOUND if the history lacks that point: it is trimmed, foreign, or from elsewhere. */
MUST_CHECK enum status history_cursor_open(struct history_cursor *c, struct history_point from);
/*
 * Lends the next record until the next call. Returns NOT_FOUND at the end, CORRUPT for a damaged
 * row, and MALFORMED if no record begins here. An error leaves the cursor
 * where it is.
 */
MUST_CHECK enum status history_cursor_next(struct history_cursor *c, struct history_record *out);
/* These return the place behind the last record. */
uint64_t history_cursor_offset(const struct history_cursor *c);
struct history_point history_cursor_point(struct history_cursor *c);
void history_cursor_deinit(struct history_cursor *c);

#endif
