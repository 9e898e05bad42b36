/*
 * A reader returns the elements of a list, hash, set or sorted set in a payload, whichever way they
 * are encoded (docs/protocol.md). It takes any bytes, and spends its work on a view.
 */
#ifndef COMMAND_RDB_READER_H
#define COMMAND_RDB_READER_H

#include "command/rdb/packed.h"
#include "keyspace/type.h"

/* These are the ways in which a payload has the expiry of each field. */
enum rdb_expiries {
    RDB_EXPIRIES_NONE,
    RDB_EXPIRIES_BEFORE, /* a length before the field, above a base; 0 for none */
    RDB_EXPIRIES_PACKED, /* an entry behind the value; 0 for none */
    RDB_EXPIRIES_BEHIND, /* eight bytes behind the value; -1 for none */
};

struct rdb_reader {
    enum rdb_verdict verdict; /* The first failure sticks. */
    enum rdb_expiries expiries;
    /* This many elements follow, unless they are a list's or the reader fails. */
    uint64_t count;
    uint64_t unpacked_bytes; /* of all strings so far */
    /* private */
    struct view *view;
    const struct rdb_layout *layout;
    struct decoder left;
    uint64_t base_ms;
    uint64_t parts; /* plain elements or packed strings that are still in `left` */
    struct rdb_packed packed;
    struct buf packed_scratch;
    struct buf name_scratch;
    struct buf value_scratch;
};

/*
 * Finds the type of collection in a payload whose footer has been checked. Any verdict but GOOD
 * says what the payload is instead.
 */
enum rdb_verdict rdb_collection_type(struct bytes payload, enum object_type *out_type);
/* The payload must be one for which rdb_collection_type returns GOOD. */
enum rdb_expiries rdb_expiries_of(struct bytes payload);
/* Returns the first byte of a payload without packing. Redis then chooses the encoding itself. */
uint8_t rdb_plain_type(enum object_type type);

/* Borrows a payload for which rdb_collection_type returns GOOD. */
void rdb_reader_open(struct rdb_reader *r, struct view *view, struct bytes payload);
/* Returns false at the end or after a failure. The element is borrowed until the next call. */
bool rdb_reader_next(struct rdb_reader *r, struct element_parts *out_element);
void rdb_reader_close(struct rdb_reader *r);

#endif
