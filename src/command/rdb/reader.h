/*
 * A reader returns the elements of a list, hash, set or sorted set in a payload, whichever way they
 * are encoded (docs/internals/protocol.md). It takes any bytes, and spends its work on a view.
 */
#ifndef COMMAND_RDB_READER_H
#define COMMAND_RDB_READER_H

#include "command/rdb/packed.h"
#include "model/keyspace/type.h"

/* These are the ways in which a payload has the expiry of each field. */
enum rdb_expiries {
    RDB_EXPIRIES_NONE,
    RDB_EXPIRIES_BEFORE, /* a length before the field, above a base; 0 for none */
    RDB_EXPIRIES_PACKED, /* an entry behind the value; 0 for none */
    RDB_EXPIRIES_BEHIND, /* eight bytes behind the value; -1 for none */
};

/* A value stands in a payload or in an RDB file. Only reading it finds its end. */
struct rdb_value {
    struct bytes bytes; /* from behind the type, or behind the key in a file */
    unsigned version;
    uint8_t type;
    bool is_of_file; /* It may have any size, and is read to its end even if it is too large. */
};

/* The payload must have a type and a checked footer. */
struct rdb_value rdb_value_of(struct bytes payload);

/* This much is common to the readers of collections, streams and files. */
struct rdb_input {
    struct view *view;
    struct decoder left;
    uint64_t unpacked_bytes;  /* of all strings so far */
    uint64_t seed;            /* for the hash tables of a module's reader */
    enum rdb_verdict verdict; /* The first failure sticks. */
    bool is_of_file;
    bool is_too_large;  /* In a file this replaces that verdict. The contents then mean nothing. */
    bool is_flawed;     /* So it is with BAD_FORMAT, if the end of the value can still be found. */
    bool is_miscounted; /* A stream of a file has all its entries, but RESTORE would refuse it. */
};

struct rdb_input rdb_input_of(struct view *view, const struct rdb_value *value);
/* Records a verdict, and returns true while there has been no failure. */
bool rdb_input_judge(struct rdb_input *in, enum rdb_verdict verdict);
/* Returns the verdict to record for contents on which the end of the value does not depend. */
enum rdb_verdict rdb_input_contents(struct rdb_input *in, enum rdb_verdict verdict);
/* Works like rdb_take_string, but a bad string is empty. The caller records the verdict. */
enum rdb_verdict rdb_input_string(struct rdb_input *in,
                                  struct buf *scratch,
                                  struct bytes *out_string);

struct rdb_reader {
    struct rdb_input in;
    enum rdb_expiries expiries;
    /* This many elements follow, unless they are a list's or the reader fails. */
    uint64_t count;
    /* private */
    const struct rdb_layout *layout;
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
enum rdb_verdict rdb_value_type(const struct rdb_value *value, enum object_type *out_type);
/* The payload must be one for which rdb_collection_type returns GOOD. */
enum rdb_expiries rdb_expiries_of(struct bytes payload);
/* Returns the first byte of a payload without packing. Redis then chooses the encoding itself. */
uint8_t rdb_plain_type(enum object_type type);

/* Borrows a payload for which rdb_collection_type returns GOOD. */
void rdb_reader_open(struct rdb_reader *r, struct view *view, struct bytes payload);
void rdb_reader_open_value(struct rdb_reader *r, struct view *view, const struct rdb_value *value);
/* Returns false at the end or after a failure. The element is borrowed until the next call. */
bool rdb_reader_next(struct rdb_reader *r, struct element_parts *out_element);
void rdb_reader_close(struct rdb_reader *r);

#endif
