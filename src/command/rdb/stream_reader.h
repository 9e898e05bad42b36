/*
 * Reads the five encodings of streams, each of which adds fields to the one before. It takes any
 * bytes. The calls follow the layout, and each `next` is repeated until it returns false:
 *
 *   open {next_entry {next_string}} summary {next_group {next_pending} {next_consumer
 * {next_owned}}}
 *
 * Strings are borrowed until the next call.
 */
#ifndef COMMAND_RDB_STREAM_READER_H
#define COMMAND_RDB_STREAM_READER_H

#include "command/rdb/reader.h"
#include "command/rdb/stream.h"
#include "command/types/number.h"

/* A node starts with the numbers of live entries, of deleted ones and of fields. */
struct rdb_stream_node {
    struct rdb_packed items;
    struct rdb_packed fields;
    uint64_t field_count;
    struct stream_id base;
};

struct rdb_stream_reader {
    struct rdb_input in;
    struct pages *pages; /* If the owner sets this, reader and tree fail together. */
    enum rdb_type type;
    /* The last consumer only stands for the entries that XNACK has released. Its name is empty. */
    bool is_released;
    /* private */
    bool has_fields; /* The entry names its fields itself. */
    bool is_at_value;
    uint64_t nodes, entries, pairs, groups, pending, consumers, owned; /* still to come */
    struct rdb_stream_node node;
    struct rdb_packed fields;
    struct buf scratch;
    uint8_t digits[DECIMAL_BYTES];
};

void rdb_stream_open(struct rdb_stream_reader *r, struct view *view, const struct rdb_value *value);
void rdb_stream_close(struct rdb_stream_reader *r);

/* These record a failure that the owner has found, and return true while there is none. */
bool rdb_stream_judge(struct rdb_stream_reader *r, enum rdb_verdict verdict);
bool rdb_stream_require(struct rdb_stream_reader *r, bool condition);

bool rdb_stream_next_entry(struct rdb_stream_reader *r,
                           struct stream_id *out_id,
                           uint64_t *out_pairs);
bool rdb_stream_next_string(struct rdb_stream_reader *r, struct bytes *out_string);
/* Sets the length, the last id, the highest deleted one and the number of added entries. */
struct stream_summary rdb_stream_summary(struct rdb_stream_reader *r);
bool rdb_stream_next_group(struct rdb_stream_reader *r, struct stream_group *out_group);
bool rdb_stream_next_pending(struct rdb_stream_reader *r, struct stream_pending *out_pending);
bool rdb_stream_next_consumer(struct rdb_stream_reader *r, struct stream_consumer *out_consumer);
bool rdb_stream_next_owned(struct rdb_stream_reader *r, struct stream_id *out_id);

/* Decodes what rdb_stream_next_pending finds at this place. */
struct stream_pending rdb_stream_decode_pending(struct decoder *d);

#endif
