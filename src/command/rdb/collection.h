/*
 * Turns the tree of a list, hash, set or sorted set into a payload, and back
 * (docs/internals/protocol.md). All work is done in steps. Failures stick in the tree, and results
 * mean nothing after one.
 */
#ifndef COMMAND_RDB_COLLECTION_H
#define COMMAND_RDB_COLLECTION_H

#include "command/rdb/output.h"
#include "command/rdb/reader.h"
#include "model/keyspace/tree/tree.h"

/* Writes a payload into an empty buffer. Returns false if it would not stay below its maximum. */
MUST_CHECK bool rdb_collection_dump(struct tree *t, struct buf *out);
/*
 * These give the first byte of a payload, and what follows it up to the footer. The form applies if
 * fields expire, and with NONE they no longer do. False means that the output is full.
 */
uint8_t rdb_collection_type_byte(const struct tree *t, enum rdb_expiries form);
MUST_CHECK bool rdb_collection_append(struct tree *t,
                                      enum rdb_expiries form,
                                      struct rdb_output *out);

/*
 * Fills an empty tree of the type that rdb_collection_type has found. It may be saved only if the
 * verdict is GOOD. `seed` must be random, but the same on all replicas.
 */
enum rdb_verdict rdb_collection_restore(struct tree *t, struct bytes payload, uint64_t seed);

/* Returns an upper bound for the size of the rows that any payload of a collection becomes. */
uint64_t rdb_collection_size_max(struct bytes payload);

#endif
