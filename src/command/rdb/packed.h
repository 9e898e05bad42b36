/*
 * Redis keeps a small collection, or a part of a list, in one string, and dumps that string as it
 * is. This module reads the entries of such a string (docs/internals/protocol.md).
 */
#ifndef COMMAND_RDB_PACKED_H
#define COMMAND_RDB_PACKED_H

#include "command/rdb/string.h"

enum rdb_packing {
    RDB_SINGLE, /* The whole string is the only entry. */
    RDB_INTSET,
    RDB_ZIPMAP,
    RDB_ZIPLIST,
    RDB_LISTPACK,
};

struct rdb_entry {
    bool is_integer;
    int64_t integer;
    struct bytes text;
};

struct rdb_packed {
    uint64_t count; /* entries still to come */
    /* private */
    enum rdb_packing packing;
    struct decoder left;   /* those entries, without the end mark */
    size_t integer_bytes;  /* of each entry of an intset */
    size_t previous_bytes; /* of the entry before, which a ziplist repeats */
    bool is_at_value;      /* Fields and values of a zipmap have different forms. */
};

/*
 * Checks the whole string, which may be any bytes and stays borrowed, and counts its entries.
 * Returns GOOD, BAD_FORMAT or STOPPED.
 */
enum rdb_verdict rdb_packed_open(struct rdb_packed *p,
                                 struct view *view,
                                 enum rdb_packing packing,
                                 struct bytes string);
/* The string must be good, and have an entry left. */
struct rdb_entry rdb_packed_next(struct rdb_packed *p);

/* These replace the contents of a buffer with a listpack. False is as in view_spend. */
void rdb_listpack_begin(struct buf *out);
void rdb_listpack_integer(struct buf *out, int64_t integer);
MUST_CHECK bool rdb_listpack_text(struct view *view,
                                  struct buf *out,
                                  struct bytes text,
                                  bool is_new);
void rdb_listpack_end(struct buf *out);
/* An entry's size of 2^14 - 1 or 2^21 - 1 takes a byte less in new servers than in Redis 7. */
bool rdb_listpack_has_two_forms(struct bytes text);

#endif
