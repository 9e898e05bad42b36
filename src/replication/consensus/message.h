/*
 * This module encodes and decodes the consensus messages between nodes. The format is described in
 * docs/internals/protocol.md, and tests/unit/replication/consensus/test_message.c has golden bytes.
 */
#ifndef CONSENSUS_MESSAGE_H
#define CONSENSUS_MESSAGE_H

#include "base/codec.h"
#include "replication/consensus/engine.h"
#include "replication/peer/message_kind.h"

/* A message names its group and both replica ids. Any other replica drops it (MOVE-1). */
struct message_route {
    uint16_t group;
    uint64_t sender;
    uint64_t receiver;
};

/* All messages from one replica to another begin with this, also those of snapshots. */
struct message_header {
    struct message_route route;
    uint8_t type;
    uint8_t flags;
};
#define MESSAGE_HEADER_BYTES 24u
void message_header_encode(struct encoder *e, enum message_kind kind, struct message_header h);
/* Fails the decoder if the message is of another kind or version. */
struct message_header message_header_decode(struct decoder *d, enum message_kind kind);

/*
 * Appends a MESSAGE_RAFT to `out`. For an append, the caller must have set m->append.entries. If a
 * payload's data is NULL, only its size is sent, which needs a receiver that knows LEVEL_FRAGMENTS.
 */
void message_encode(const struct message_route *route,
                    const struct engine_message *m,
                    struct buf *out);

/* This array holds the entries of a decoded append and is reused from message to message. */
struct message_entries {
    struct engine_entry *items;
    size_t capacity;
};
void message_entries_deinit(struct message_entries *e);

/*
 * Decodes a MESSAGE_RAFT, or returns MALFORMED. out->peer is the sender. The entries point into
 * `entries`, and their payloads into `bytes`.
 */
MUST_CHECK enum status message_decode(struct bytes bytes,
                                      struct message_route *out_route,
                                      struct engine_message *out,
                                      struct message_entries *entries);

/* A fragment is a byte range of an entry's payload. With NULL data it is a request for that range.
 */
struct message_fragment {
    uint64_t term;
    uint64_t index;
    uint32_t offset;
    struct bytes bytes; /* size > 0 */
};
#define MESSAGE_FRAGMENT_HEADER_BYTES 48u
void message_fragment_encode(const struct message_route *route,
                             const struct message_fragment *fragment,
                             struct buf *out);
/* Decodes a MESSAGE_FRAGMENT, or returns MALFORMED. The fragment points into `bytes`. */
MUST_CHECK enum status message_fragment_decode(struct bytes bytes,
                                               struct message_route *out_route,
                                               struct message_fragment *out_fragment);

/* These numbers are on the wire, so the list is append-only. */
enum sync_type {
    SYNC_REPORT = 1,   /* The leader has synced up to the index, and the two are a majority. */
    SYNC_RECALL = 2,   /* It takes its reports back. None was above the index. */
    SYNC_RECALLED = 3, /* The follower has forgotten them, and echoes that index. */
};

struct message_sync {
    enum sync_type type;
    uint64_t term;
    uint64_t index;
    uint64_t durable; /* RECALLED: the follower's last durable entry; otherwise 0 */
};
void message_sync_encode(const struct message_route *route,
                         const struct message_sync *m,
                         struct buf *out);
/* Decodes a MESSAGE_SYNC, or returns MALFORMED. */
MUST_CHECK enum status message_sync_decode(struct bytes bytes,
                                           struct message_route *out_route,
                                           struct message_sync *out);

/*
 * In a read round, an item asks a voter whether the group is still in this term. In a READ_INDEX
 * request, it says that the sender follows the receiver in this term and wants a read index.
 */
struct message_read_round_item {
    uint16_t group;
    uint64_t sender;
    uint64_t receiver;
    uint64_t term;
};

/* Encodes a round number and `count` items. A result echoes the number and the confirmed items. */
void message_read_round_encode(enum message_kind kind,
                               uint64_t round,
                               const struct message_read_round_item *items,
                               uint32_t count,
                               struct buf *out);
MUST_CHECK enum status message_read_round_decode(struct bytes bytes,
                                                 uint64_t *out_round,
                                                 uint32_t *out_count);
/* Returns item i < count of a message that message_read_round_decode has accepted. */
struct message_read_round_item message_read_round_item(struct bytes bytes, uint32_t i);

/* This is the answer to a READ_INDEX request for one group. */
struct message_read_index_item {
    struct message_read_round_item question; /* the item of the request, unchanged */
    uint64_t index;                          /* index of a committed or reported entry */
    uint64_t term;                           /* its term, or 0 if it is only reported */
};
/* Encodes the answer to request `number`. clock_ms is the leader's cluster time. */
void message_read_index_encode(uint64_t number,
                               uint64_t clock_ms,
                               const struct message_read_index_item *items,
                               uint32_t count,
                               struct buf *out);
MUST_CHECK enum status message_read_index_decode(struct bytes bytes,
                                                 uint64_t *out_number,
                                                 uint64_t *out_clock_ms,
                                                 uint32_t *out_count);
/* Returns item i < count of a message that message_read_index_decode has accepted. */
struct message_read_index_item message_read_index_item(struct bytes bytes, uint32_t i);

#endif
