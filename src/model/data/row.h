/*
 * The encoding of row keys and values in the store. The format is in docs/internals/disk-format.md,
 * with golden bytes in tests/unit/model/data/test_row.c.
 *
 * Object rows sort by group, generation, kind, database, flush epoch, slot, hash and finally the
 * client's key. A slot is therefore one contiguous range, and slot + hash can serve as a SCAN
 * cursor. Each object with an expiry also has a row in the expiry index. There band and expiry time
 * precede the slot, so the keys of a band that expire soonest come first.
 */
#ifndef DATA_ROW_H
#define DATA_ROW_H

#include "base/blob.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "base/status.h"
#include "model/data/extent.h"
#include "model/data/slot.h"

enum row_kind {
    /* Head rows save the group state that a replica keeps in memory, as of the last write-back. */
    ROW_KIND_LEASE = 'c',          /* one per holder, waiter and session of named locks */
    ROW_KIND_CLIENT_SESSION = 'd', /* one per gateway and one per executed request */
    ROW_KIND_TXN = 'e',            /* unfinished transactions, and finished watermarks */
    ROW_KIND_DELETIONS = 'f',      /* when keys were deleted, many per row */
    ROW_KIND_GROUP = 'g',          /* a single row: applied position, clocks, counters */
    /* All other kinds sort after the head rows. */
    ROW_KIND_OBJECT = 'o',  /* one per client key: its metadata and value */
    ROW_KIND_PAGE = 'p',    /* one per page of a large object */
    ROW_KIND_CHORE = 'q',   /* one per extent that is to be removed or moved */
    ROW_KIND_EXPIRY = 't',  /* one per client key with an expiry; the value is empty */
    ROW_KIND_HISTORY = 'u', /* a piece of the group's history (data/history.h) */
};

/* Every row key starts with group and generation. The rest is the same on all replicas. */
#define ROW_GROUP_BYTES 2u
#define ROW_GENERATION_BYTES 6u

/* Behind the databases that clients can select and flush, a group has three of its own. */
/* This has the tokens that FENCEMIN has seen, by key, and the queues of the rules of series. */
#define DATABASE_MARKS LIMIT_DATABASES
/* Here a lock's name has the tokens of its holders. The lock table supplies them; no row does. */
#define DATABASE_HOLDERS (DATABASE_MARKS + 1u)
/* No delta flushes that one, so a standby keeps the pages with a delta's changes there. */
#define DATABASE_STAGED DATABASE_HOLDERS
#define DATABASE_ZNODES (DATABASE_HOLDERS + 1u) /* ZooKeeper's tree, all in slot 0 */
#define DATABASE_COUNT (LIMIT_DATABASES + 3u)
/* The databases with keys lie below this number. DATABASE_HOLDERS counts as an empty one. */
#define DATABASES_STORED DATABASE_COUNT

static inline bool database_has_rows(uint32_t database)
{
    return database < DATABASES_STORED && database != DATABASE_HOLDERS;
}

/* A group that a split has made begins in this generation, and never has a snapshot in it. */
#define GENERATION_BIRTH 1u

/* Identifies the part of the store that holds one database of one group. */
struct keyspace {
    uint16_t group;
    uint32_t generation; /* local to this node; changes when a snapshot is installed */
    uint8_t database;
    uint32_t epoch; /* flush epoch: how often the database has been flushed */
    /* If not 0, this group has the rows on loan (SPLIT-3), apart from chores and history. */
    uint16_t borrower;
    struct slot_range bounds; /* Unless it is empty, other slots may be those of other groups. */
};

#define ROW_KEY_PREFIX_BYTES 18u

/* Appends the row key of an object. */
void row_key_append(struct buf *out, const struct keyspace *space, struct bytes key);
/*
 * Appends only the fixed-size part of an object's row key. This is the lower bound of all object
 * rows of the keyspace at or after slot and hash.
 */
void row_key_append_prefix(struct buf *out,
                           const struct keyspace *space,
                           uint16_t slot,
                           uint32_t hash);
/*
 * Reverses row_key_append and appends the client's key to out_key. Returns MALFORMED if row_key is
 * not the key of an object row.
 */
MUST_CHECK enum status row_key_decode(struct bytes row_key,
                                      struct keyspace *out_space,
                                      struct buf *out_key);
/* Returns true for the kinds of rows that are read by their key, not by a seek. */
bool row_key_is_looked_up(struct bytes row_key);
bool row_key_is_page(struct bytes row_key);
uint32_t row_key_hash(struct bytes key);

/* The place of a key is its slot and its hash in one number, which sorts like the object rows. */
uint64_t place_of_key(struct bytes key);
/* Returns the same from the valid key of an object row. */
uint64_t row_key_place(struct bytes row_key);
static inline uint16_t place_slot(uint64_t place)
{
    return (uint16_t)(place >> 32);
}

void row_key_append_page(struct buf *out,
                         const struct keyspace *space,
                         const struct page_name *name);
void row_key_append_chore(struct buf *out, const struct keyspace *space, uint64_t number);
/* The history belongs to no database, so that of the keyspace does not matter. */
#define ROW_KEY_HISTORY_BYTES 20u
void row_key_append_history(struct buf *out, const struct keyspace *space, uint64_t number);

#define ROW_KEY_EXPIRY_PREFIX_BYTES 27u
/* The longest row key is an expiry index key in which every byte of the client's key is escaped. */
#define ROW_KEY_BYTES_MAX (ROW_KEY_EXPIRY_PREFIX_BYTES + 2u * LIMIT_KEY_BYTES + 2u)

/* The index rows of a band sort by this. */
struct expiry_point {
    uint64_t ms;
    uint64_t place;
};

static inline bool expiry_is_before(struct expiry_point a, struct expiry_point b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.place < b.place);
}

/* Appends the key of an expiry index row. Such a row has an empty value. */
void row_key_append_expiry(struct buf *out,
                           const struct keyspace *space,
                           unsigned band,
                           uint64_t expires_ms,
                           struct bytes key);
/* Appends the lower bound of the band's index rows at or after the point. */
void row_key_append_expiry_from(struct buf *out,
                                const struct keyspace *space,
                                unsigned band,
                                struct expiry_point point);
/* Returns how many bytes the keys of a band's index rows have in common. */
size_t row_key_band_bytes(unsigned band);
/* Returns the band in a key that row_key_decode_expiry accepts. */
unsigned row_key_band(struct bytes row_key);
/*
 * Reverses row_key_append_expiry and appends the client's key to out_key. Returns MALFORMED if
 * row_key is not the key of an expiry index row.
 */
MUST_CHECK enum status row_key_decode_expiry(struct bytes row_key,
                                             struct keyspace *out_space,
                                             uint64_t *out_expires_ms,
                                             struct buf *out_key);

/*
 * All rows of one kind in a keyspace share a prefix: group, generation, kind, database and flush
 * epoch.
 */
#define ROW_KEY_SPACE_BYTES 12u
void row_key_append_space(struct buf *out, const struct keyspace *space, enum row_kind kind);
/* Sets two buffers to the range of a keyspace's rows of one kind, within its bounds. */
void row_key_range(const struct keyspace *space,
                   enum row_kind kind,
                   struct buf *out_from,
                   struct buf *out_to);
/* Returns true if an object row with the keyspace's prefix lies behind its bounds. */
bool row_key_is_beyond(const struct keyspace *space, struct bytes row_key);

/* Appends the prefix shared by all rows of one generation of a group. */
void row_key_append_generation(struct buf *out, uint16_t group, uint32_t generation);
/* These append the key of the GROUP row, and the first key after the head rows, respectively. */
void row_key_append_group(struct buf *out, uint16_t group, uint32_t generation);
void row_key_append_head_end(struct buf *out, uint16_t group, uint32_t generation);
/* These encode and decode keys of the client session table. Sequence 0 is the gateway's own row. */
void row_key_append_client_sessions(struct buf *out,
                                    uint16_t group,
                                    uint32_t generation,
                                    uint32_t node,
                                    uint64_t sequence);
MUST_CHECK enum status row_key_decode_client_sessions(struct bytes row_key,
                                                      uint32_t *out_node,
                                                      uint64_t *out_sequence);
/*
 * These encode and decode keys of TXN rows. Sequence 0 holds the finished watermark for that start
 * number, and start number 0 is the node's own row.
 */
void row_key_append_txn(struct buf *out,
                        uint16_t group,
                        uint32_t generation,
                        uint32_t node,
                        uint32_t start_number,
                        uint64_t sequence);
MUST_CHECK enum status row_key_decode_txn(struct bytes row_key,
                                          uint32_t *out_node,
                                          uint32_t *out_start_number,
                                          uint64_t *out_sequence);

/* These encode and decode keys of DELETIONS rows. */
void row_key_append_deletions(struct buf *out, uint16_t group, uint32_t generation, uint32_t block);
MUST_CHECK enum status row_key_decode_deletions(struct bytes row_key, uint32_t *out_block);

/* These encode and decode keys of LEASE rows. */
void row_key_append_lease(struct buf *out, uint16_t group, uint32_t generation, uint64_t number);
MUST_CHECK enum status row_key_decode_lease(struct bytes row_key, uint64_t *out_number);

/* These numbers are stored on disk, so only append to them. Each has a row in keyspace/type.c. */
enum object_type {
    OBJECT_TYPE_STRING = 1,
    OBJECT_TYPE_LIST = 2,
    OBJECT_TYPE_HASH = 3,
    OBJECT_TYPE_SET = 4,
    OBJECT_TYPE_ZSET = 5,
    OBJECT_TYPE_STREAM = 6,
    OBJECT_TYPE_JSON = 7,
    OBJECT_TYPE_BLOOM = 8,
    OBJECT_TYPE_TIMESERIES = 9,
    OBJECT_TYPE_END
};

/*
 * A hash has this summary of its fields that expire. It is all zero if there are none.
 *
 * The fields that expire at or before the horizon are *hidden*: stored, but absent to commands. So
 * any number of them expire by one change of the row (EXP-7).
 */
struct field_expiries {
    uint64_t count;      /* including the hidden fields, like first_ms */
    uint64_t first_ms;   /* the earliest expiry */
    uint64_t last_ms;    /* the latest if every field has one, and otherwise 0 */
    uint64_t horizon_ms; /* Invariant: this is 0, or at least first_ms. */
};

struct object {
    enum object_type type;
    uint64_t version;         /* the group's operation counter at the last change (ORD-3) */
    uint64_t created_version; /* that counter when the key was created */
    uint64_t expires_ms;      /* group time since 1970, or 0 for no expiry */
    struct extent extent;     /* the pages, if the object has any */
    uint64_t item_bytes;      /* of a collection with pages: about its items' size; 0 if unknown */
    struct bytes value;       /* the bytes of a string without pages; otherwise up to the type */
    struct field_expiries fields;
    /* If not 0, only sweeps and consumer groups have changed it since this version (TXN-22). */
    uint64_t quiet_since;
};

static inline bool object_may_be_quiet(enum object_type type)
{
    return type == OBJECT_TYPE_STREAM || type == OBJECT_TYPE_ZSET || type == OBJECT_TYPE_TIMESERIES;
}

/* Returns true if the value in a row is what clients read, so that the change feed may carry it. */
static inline bool object_has_readable_value(enum object_type type)
{
    return type == OBJECT_TYPE_STRING || type == OBJECT_TYPE_JSON;
}

/* The operation counter is raised to this multiple of the time in ms (LOCK-12, LOCK-18). */
#define VERSIONS_PER_MS 1024u

#define OBJECT_HEADER_BYTES 32u
#define OBJECT_FIELDS_BYTES 32u
#define OBJECT_QUIET_BYTES 8u
#define OBJECT_ITEM_BYTES_MAX ((UINT64_C(1) << 48) - 1)

static inline bool object_has_pages(const struct object *o)
{
    return o->extent.count > 0;
}

/* Returns true for a string in one row, the only kind of object below LEVEL_PAGES. */
static inline bool object_is_plain(const struct object *o)
{
    return o->type == OBJECT_TYPE_STRING && !object_has_pages(o);
}

/* An expiry of 0 never comes. */
static inline bool expiry_has_come(uint64_t expires_ms, uint64_t now_ms)
{
    return expires_ms != 0 && expires_ms <= now_ms;
}

/* A hash also expires with its last field. */
static inline bool object_is_expired(const struct object *o, uint64_t now_ms)
{
    return expiry_has_come(o->expires_ms, now_ms) || expiry_has_come(o->fields.last_ms, now_ms);
}

/* Returns the earliest expiry of the key and its fields, or 0. The index has this time (EXP-1). */
static inline uint64_t object_due_ms(const struct object *o)
{
    bool is_own = o->fields.count == 0 || expiry_has_come(o->expires_ms, o->fields.first_ms);
    return is_own ? o->expires_ms : o->fields.first_ms;
}

/* Returns true if a field that is not hidden may have expired by now_ms. */
static inline bool object_has_due_fields(const struct object *o, uint64_t now_ms)
{
    return expiry_has_come(o->fields.first_ms, now_ms) && o->fields.horizon_ms < now_ms;
}

static inline void object_hide_due_fields(struct object *o, uint64_t now_ms)
{
    if (object_has_due_fields(o, now_ms)) {
        o->fields.horizon_ms = now_ms;
    }
}

/* Returns the size of the object's row. */
static inline size_t object_size(const struct object *o)
{
    return OBJECT_HEADER_BYTES + (object_has_pages(o) ? EXTENT_BYTES : 0) +
           (o->fields.count > 0 ? OBJECT_FIELDS_BYTES : 0) +
           (o->quiet_since > 0 ? OBJECT_QUIET_BYTES : 0) + o->value.size;
}

/* Writes object_size(o) bytes. */
void object_encode(const struct object *o, uint8_t *out_bytes);
/*
 * Decodes an object, whose value borrows from bytes. Returns CORRUPT if the bytes are not an
 * object, and UNSUPPORTED if a newer build wrote them.
 */
MUST_CHECK enum status object_decode(struct bytes bytes, struct object *out_object);

/*
 * Encodes o as a new row value, which the caller owns. A large value that lies in `memory` (which
 * may be NULL) is shared instead of copied.
 */
struct blob *object_row(const struct object *o, struct shared *memory);
/* Like object_decode, for a row value. The object's value borrows from the row. */
MUST_CHECK enum status object_of_row(const struct blob *row, struct object *out_object);

#endif
