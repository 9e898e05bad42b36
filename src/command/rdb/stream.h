/* Streams in the payloads of DUMP and RESTORE (docs/internals/protocol.md). */
#ifndef COMMAND_RDB_STREAM_H
#define COMMAND_RDB_STREAM_H

#include "command/rdb/output.h"
#include "command/rdb/packed.h"
#include "model/keyspace/stream/group.h"

/* These are the flags of an entry in a listpack. */
enum rdb_stream_flag {
    RDB_STREAM_DELETED = 1,
    RDB_STREAM_SAME_FIELDS = 2, /* It has the fields that the listpack names at its start. */
};

/* Works like rdb_collection_dump. */
MUST_CHECK bool rdb_stream_dump(struct tree *t, struct buf *out);
/* Works like rdb_collection_append. The type is STREAM_2, or STREAM_3 of Redis 7.2. */
MUST_CHECK bool rdb_stream_append(struct tree *t, enum rdb_type type, struct rdb_output *out);
/* Fills a new stream, which must outlive the saving of its tree. Check the tree's status first. */
enum rdb_verdict rdb_stream_restore(struct stream *s, struct bytes payload);

#endif
