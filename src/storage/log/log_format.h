/*
 * This is the byte format of the write-ahead log (docs/internals/disk-format.md), with golden bytes
 * in tests/unit/storage/log/test_log_format.c. Numbers are little-endian, and everything is 8-byte
 * aligned.
 *
 * The CRCs of batches and records are seeded with segment id, salt and offset, and cover the batch
 * number. So stale bytes, or bytes sent by a client, never pass as a valid record (LOG-9).
 */
#ifndef LOG_LOG_FORMAT_H
#define LOG_LOG_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

#define LOG_FORMAT_VERSION 1u
#define LOG_FORMAT_VERSION_RECYCLED 2u
#define LOG_SEGMENT_HEADER_BYTES 4096u /* also the offset of the first batch */
#define LOG_BATCH_HEADER_BYTES 48u
#define LOG_RECORD_HEADER_BYTES 40u
#define LOG_NODE_ID_BYTES 16u

/* These numbers are on disk, so the list is append-only. log_format.c has each kind's traits. */
enum log_kind {
    LOG_KIND_ENTRY = 1,   /* a Raft log entry of a group, with commands */
    LOG_KIND_NOOP = 2,    /* a new leader's first entry */
    LOG_KIND_CHANGE = 3,  /* an entry with a configuration */
    LOG_KIND_STATE = 4,   /* a group's term and vote; `index` is the id voted for, or 0 */
    LOG_KIND_COMMIT = 5,  /* index and term of an entry known to be committed */
    LOG_KIND_GROUP = 6,   /* like STATE, plus a summary of the group for a new segment */
    LOG_KIND_INSTALL = 7, /* a snapshot at (term, index) that replaces the group's log */
    /* These are copies of entries from a segment to be removed. They never truncate (LOG-12). */
    LOG_KIND_RELOCATED_ENTRY = 8,
    LOG_KIND_RELOCATED_NOOP = 9,
    LOG_KIND_RELOCATED_CHANGE = 10,
    /*
     * These are the fragments of an ENTRY, in order, possibly with other records between them. The
     * entry exists only if its last fragment does.
     */
    LOG_KIND_FRAGMENT_FIRST = 11,
    LOG_KIND_FRAGMENT = 12,
    LOG_KIND_FRAGMENT_LAST = 13,
    LOG_KIND_BEGIN = 14, /* a new replica; the group's earlier records are of another (LEVEL_MAP) */
    LOG_KIND_SIGHTINGS = 15, /* how far other nodes have come; of no group (LEVEL_LINEAGE) */
};

enum log_batch_flags {
    LOG_BATCH_END_MARKER = 1u, /* an empty batch that proves the previous sync (LOG-6) */
    LOG_BATCH_SEAL = 2u,       /* an empty batch that ends a segment with a successor */
};

struct log_segment_header {
    uint64_t id; /* 1, 2, 3 … without gaps */
    uint64_t batch_first;
    uint64_t salt;
    uint8_t node_id[LOG_NODE_ID_BYTES];
    uint64_t size;    /* file size at creation; a shorter file was truncated */
    bool is_recycled; /* Behind its batches lie the bytes of earlier segments, not zeros. */
};

/* This is a position in the log. In a batch header it is the end of the last synced batch. */
struct log_position {
    uint64_t segment;
    uint64_t offset;
};

struct log_batch_header {
    uint64_t number;
    uint32_t size;  /* bytes of all records after the header */
    uint32_t count; /* records */
    uint32_t flags;
    struct log_position synced;
};

struct log_record {
    uint16_t group;
    uint8_t kind; /* enum log_kind */
    uint64_t term;
    uint64_t index;
};

/* These values, together with the offset, seed the CRCs of a batch and its records. */
struct log_place {
    uint64_t segment;
    uint64_t salt;
};

/* The traits give a record kind's name and the constraints on its records. */
struct log_kind_traits {
    const char *name;
    bool may_have_payload;
    bool needs_index; /* index > 0 */
    bool is_entry;    /* The record holds a Raft entry or a fragment of one. */
};

/* Returns NULL for an unknown kind, which a newer version may have written. */
const struct log_kind_traits *log_kind_find(uint8_t kind);

/* Returns the size of a record with this payload size, including header and padding. */
static inline uint64_t log_record_size(uint64_t payload_size)
{
    return (LOG_RECORD_HEADER_BYTES + payload_size + 7) & ~(uint64_t)7;
}

void log_segment_header_encode(const struct log_segment_header *h, uint8_t *out_bytes);
/* Returns MALFORMED for an invalid header, and UNSUPPORTED for another format version. */
enum status log_segment_header_decode(const uint8_t *bytes, struct log_segment_header *out_header);

/* Returns UNSUPPORTED for an unknown kind, and CORRUPT if the record violates its kind's traits. */
MUST_CHECK enum status log_record_check(const struct log_record *r, uint64_t payload_size);

/* Appends a record. log_batch_finish fills in its magic, CRC and batch number later. */
void log_record_append(struct buf *batch, const struct log_record *r, struct bytes payload);
/* These look at a record that is known to be whole. The fields are size, group, kind, term, index.
 */
struct bytes log_record_fields(const uint8_t *record);
struct bytes log_record_payload(const uint8_t *record);
const uint8_t *log_record_next(const uint8_t *record);

/*
 * Fills in the header and CRCs of a batch, which holds LOG_BATCH_HEADER_BYTES of space followed by
 * h->count records from log_record_append. The result is valid only at `offset` in that segment.
 */
void log_batch_finish(uint8_t *batch,
                      const struct log_batch_header *h,
                      const struct log_place *place,
                      uint64_t offset);

/*
 * These decode the batch header or record at `offset` in a segment of `size` bytes. They return
 * false if the bytes are not valid at that position.
 */
bool log_batch_decode(const uint8_t *segment,
                      uint64_t size,
                      uint64_t offset,
                      const struct log_place *place,
                      struct log_batch_header *out_header);
bool log_record_decode(const uint8_t *segment,
                       uint64_t size,
                       uint64_t offset,
                       const struct log_place *place,
                       uint64_t *out_batch,
                       struct log_record *out_record,
                       struct bytes *out_payload);

#endif
