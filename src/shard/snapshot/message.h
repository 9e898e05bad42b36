/*
 * This module encodes and decodes the messages that carry a group's state between nodes
 * (docs/internals/protocol.md; golden bytes in tests/unit/shard/snapshot/test_message.c).
 */
#ifndef SNAPSHOT_MESSAGE_H
#define SNAPSHOT_MESSAGE_H

#include "base/limits.h"
#include "replication/consensus/message.h"
#include "replication/consensus/replica.h"

/* These numbers go over the wire: only append to the list. */
enum snapshot_type {
    SNAPSHOT_OFFER = 1,   /* The sender offers a state. */
    SNAPSHOT_PULL = 2,    /* The receiver asks for a chunk. */
    SNAPSHOT_CHUNK = 3,   /* The sender delivers rows. */
    SNAPSHOT_STAGED = 4,  /* The receiver has made the whole state durable. */
    SNAPSHOT_REFUSED = 5, /* The receiver is not ready or does not need the state. */
    SNAPSHOT_ENDED = 6,   /* Either side ends the transfer. */
    SNAPSHOT_ALIVE = 7,   /* Either side says that it is still working on its step. */
};

/*
 * Limits the key (without group and generation) plus the value of one row, which may hold an object
 * or a prepared transaction.
 */
#define SNAPSHOT_ROW_BYTES_MAX (LIMIT_COMMAND_BYTES + 4u * LIMIT_KEY_BYTES)

struct snapshot_message {
    struct message_route route;
    enum snapshot_type type;
    uint64_t session;         /* random id of the transfer, chosen by the sender */
    struct replica_base base; /* OFFER: always includes a configuration */
    uint64_t number;          /* PULL, CHUNK: chunk number, starting at 0 */
    bool is_last;             /* CHUNK */
    struct bytes rows;        /* CHUNK: for snapshot_next_row; borrowed from the message */
};

/* Encodes a message of any type except CHUNK. */
void snapshot_message_encode(const struct snapshot_message *m, struct buf *out);

/* These build a CHUNK: start in an empty buffer, add the rows in key order, then finish. */
void snapshot_chunk_start(struct buf *out);
void snapshot_chunk_add(struct buf *out, struct bytes key, struct bytes value);
void snapshot_chunk_finish(struct buf *out, const struct snapshot_message *m);

/*
 * Returns MALFORMED for an invalid message. For a CHUNK it checks only the header;
 * snapshot_chunk_check checks the rest.
 */
MUST_CHECK enum status snapshot_message_decode(struct bytes bytes, struct snapshot_message *out);
/*
 * Validates a message that decoded as a CHUNK: its checksum, its rows, and that the keys and values
 * of all rows but the last total at most rows_max bytes. Returns MALFORMED otherwise.
 */
MUST_CHECK enum status snapshot_chunk_check(struct bytes bytes, uint64_t rows_max);
/* Takes the next row of a validated chunk and advances *rows. Returns false at the end. */
bool snapshot_next_row(struct bytes *rows, struct bytes *out_key, struct bytes *out_value);

#endif
