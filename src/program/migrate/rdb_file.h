/*
 * Reads an RDB file of Redis or Valkey item by item. It takes any bytes, and allocates no more than
 * a few of the largest strings, whatever the size of the file or of a value.
 */
#ifndef MIGRATE_RDB_FILE_H
#define MIGRATE_RDB_FILE_H

#include "command/rdb/stream_reader.h"
#include "model/data/slot.h"
#include "model/keyspace/estimate.h"

enum rdb_item_kind {
    RDB_ITEM_KEY,
    RDB_ITEM_LIBRARY,
    RDB_ITEM_INDEXES, /* the definitions of Redis' search, which are not read */
    RDB_ITEM_OTHER,   /* It has nothing but an obstacle. */
};

/* An item is borrowed until the next one is read. */
struct rdb_item {
    enum rdb_item_kind kind;
    enum object_type type;
    const char *obstacle; /* why it cannot be stored, or NULL */
    uint64_t database;
    uint64_t expires_ms; /* or 0 */
    struct bytes key;
    struct bytes text;        /* of a string or a library; a module's value as it is stored */
    struct rdb_value value;   /* with exactly its bytes */
    uint64_t weight;          /* about the size of the value once it is stored */
    uint64_t largest;         /* the size of its largest member, field, value or entry */
    struct estimate estimate; /* of what maxmemory will count */
    bool is_miscounted;       /* The counters of this stream do not fit its entries. */
    bool is_odd; /* Tools of the first format of batches send it otherwise (IMPORT-2). */
};

struct rdb_file {
    /* If set, it is called whenever some MiB have been touched. */
    void (*on_progress)(void *owner, uint64_t offset);
    void *owner;
    struct error error;       /* Its code is OK until a failure, which sticks. */
    uint64_t stream_database; /* which a replica has selected behind this dump */
    bool has_arriving_slots;  /* Valkey was receiving slots when it wrote the dump. */
    struct view view;         /* for readers of its values; it never pauses */
    /* private */
    struct bytes bytes;
    struct rdb_input in;
    uint64_t database;
    uint64_t reported;
    unsigned version;
    bool has_ended;
    struct buf key;
    struct buf text;
    uint8_t arriving[SLOT_COUNT / 8]; /* a bit for each of those slots */
    char obstacle[80];
};

void rdb_file_open(struct rdb_file *f, struct bytes bytes);
void rdb_file_close(struct rdb_file *f);
/*
 * Returns false at the end, or after a failure, for which the item has the key if there is one. As
 * in Redis, empty collections are left out.
 */
bool rdb_file_next(struct rdb_file *f, struct rdb_item *out_item);
/* After the last item, checks the checksum. Returns its CRC, even if it states none. */
uint64_t rdb_file_verify(struct rdb_file *f);
/* Notes how far a reader of one of its values has come. */
void rdb_file_pass(struct rdb_file *f, const struct rdb_input *in);

/* A string that is too long for SET is stored as bit commands would have made it. */
static inline bool rdb_item_is_bitmap(const struct rdb_item *item)
{
    return item->type == OBJECT_TYPE_STRING && item->text.size > LIMIT_VALUE_BYTES;
}

/* A time series is not read, and has this obstacle unless it has another. */
extern const char rdb_series_obstacle[];

static inline bool rdb_item_is_series(const struct rdb_item *item)
{
    return item->obstacle == rdb_series_obstacle;
}

/* Moves the offset to the next page that has bits and returns that, or else no bytes. */
struct bytes rdb_next_bitmap_page(struct bytes text, size_t *inout_offset);

#endif
