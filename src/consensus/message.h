/*
 * Bytes of consensus messages between nodes (docs/protocol.md; golden bytes in
 * tests/unit/consensus/test_message.c). The first byte of every peer message is its kind.
 */
#ifndef CONSENSUS_MESSAGE_H
#define CONSENSUS_MESSAGE_H

#include "consensus/engine.h"

/* First byte of every message between nodes. Append only. */
enum message_kind {
    MESSAGE_RAFT = 1,       /* this room: one engine_message of one group */
    MESSAGE_READ_ROUND = 2, /* this room: a ReadIndex probe of many groups */
    MESSAGE_READ_ROUND_RESULT = 3,
    MESSAGE_REQUESTS = 4,  /* router: forwarded commands */
    MESSAGE_REPLIES = 5,   /* router */
    MESSAGE_BOOTSTRAP = 6, /* node: founders that are not formed yet */
    MESSAGE_NODE = 7,      /* node: what a node says of itself: life, whether its disk is full */
    MESSAGE_SNAPSHOT = 8,  /* shard: the state of a group on its way */
    MESSAGE_PIECE = 9,     /* this room: a piece of a large entry, or the wish for it */
    /* This room, from LEVEL_READS on: how far must followers be to answer reads? */
    MESSAGE_READ_INDEX = 10,
    MESSAGE_READ_INDEX_RESULT = 11,
};

/* Frames carry (group, sender, receiver); a frame for another receiver is dropped (MOVE-1). */
struct message_route {
    uint16_t group;
    uint64_t sender;
    uint64_t receiver;
};

/*
 * A RAFT message; of an append m->append.entries must be set (loaded by the caller). A payload
 * without data stays where it is, only its size goes: for receivers from LEVEL_PIECES on.
 */
void message_encode(const struct message_route *route,
                    const struct engine_message *m,
                    struct buf *out);

/* Entries of a decoded append; reused from message to message. */
struct message_entries {
    struct engine_entry *items;
    size_t capacity;
};
void message_entries_deinit(struct message_entries *e);

/*
 * MALFORMED: not such a message. out->peer is the sender; entries and payloads are borrowed from
 * bytes and from `entries`.
 */
MUST_CHECK enum status message_decode(struct bytes bytes,
                                      struct message_route *out_route,
                                      struct engine_message *out,
                                      struct message_entries *entries);

/* Bytes of an entry's payload, from offset on; or the wish for them, then without data. */
struct message_piece {
    uint64_t term;
    uint64_t index;
    uint32_t offset;
    struct bytes bytes; /* size > 0 */
};
#define MESSAGE_PIECE_HEADER_BYTES 48u
void message_piece_encode(const struct message_route *route,
                          const struct message_piece *piece,
                          struct buf *out);
/* Borrows bytes. */
MUST_CHECK enum status message_piece_decode(struct bytes bytes,
                                            struct message_route *out_route,
                                            struct message_piece *out_piece);

/*
 * A probe asks: is your term in these groups still this one? A READ_INDEX has the same bytes: in
 * this term I follow you; how far must I be to answer reads?
 */
struct message_read_round_item {
    uint16_t group;
    uint64_t sender;
    uint64_t receiver;
    uint64_t term;
};

/* count items follow the round; a result echoes round and the items that were confirmed. */
void message_read_round_encode(enum message_kind kind,
                               uint64_t round,
                               const struct message_read_round_item *items,
                               uint32_t count,
                               struct buf *out);
MUST_CHECK enum status message_read_round_decode(struct bytes bytes,
                                                 uint64_t *out_round,
                                                 uint32_t *out_count);
/* i < count; after a good message_read_round_decode of the same bytes. */
struct message_read_round_item message_read_round_item(struct bytes bytes, uint32_t i);

/* One group's answer to a READ_INDEX. */
struct message_read_index_item {
    struct message_read_round_item question; /* as it came */
    uint64_t index;                          /* of an entry that is committed, */
    uint64_t term;                           /* and its term */
};
/* clock_ms: the leader's wall clock; number: of the question. */
void message_read_index_encode(uint64_t number,
                               uint64_t clock_ms,
                               const struct message_read_index_item *items,
                               uint32_t count,
                               struct buf *out);
MUST_CHECK enum status message_read_index_decode(struct bytes bytes,
                                                 uint64_t *out_number,
                                                 uint64_t *out_clock_ms,
                                                 uint32_t *out_count);
/* i < count; after a good message_read_index_decode of the same bytes. */
struct message_read_index_item message_read_index_item(struct bytes bytes, uint32_t i);

#endif
