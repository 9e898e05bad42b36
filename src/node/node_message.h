/*
 * What a node says of itself to the others, on connect, on change and every second (MESSAGE_NODE;
 * docs/protocol.md), and what is known of the others by it.
 */
#ifndef NODE_NODE_MESSAGE_H
#define NODE_NODE_MESSAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

#define NODE_MESSAGE_BYTES 8u
#define NODE_MESSAGE_EVERY_MS 1000u

/* What a node says. */
struct node_message {
    bool is_full;  /* its disk: only what frees space may still be written */
    bool is_spent; /* not even that: it takes no entries. For LEVEL_DELETIONS and above */
    /* These two (disk_pace.h) are for LEVEL_READS and above. */
    bool is_slow;           /* its disk, compared to the others' */
    uint64_t pace_us;       /* what a write of its log takes, about; 0: not known */
    uint32_t replica_epoch; /* newest; in the ids of its replicas (MOVE-1) */
    uint32_t level;         /* in its DIR/node: it can never go back to a build that knows less */
};

/* Seven bits have room for it. */
#define NODE_MESSAGE_LEVEL_MAX 127u

/* The unit in which a pace is told, and the longest one: a longer one is told as that. */
#define NODE_MESSAGE_PACE_US 100u
#define NODE_MESSAGE_PACE_US_MAX ((uint64_t)0x3fff * NODE_MESSAGE_PACE_US)

void node_message_encode(const struct node_message *m, uint8_t out_bytes[NODE_MESSAGE_BYTES]);
/* Flags that are not known are skipped: they come from a newer node. */
MUST_CHECK enum status node_message_decode(struct bytes message, struct node_message *out_message);

/* What was heard of a node. */
struct node_fact {
    uint64_t pace_us; /* these four are 0 when it is not connected: what it said is old */
    bool is_full;
    bool is_spent;
    bool is_slow;
    bool is_heard;          /* in this process; else life is 0 */
    uint32_t replica_epoch; /* the newest ever heard */
    uint32_t level;         /* the highest one ever heard: its DIR/node has at least that */
    uint32_t level_newest;  /* of the build that is connected now; else 0 */
};

void node_fact_update(struct node_fact *f, const struct node_message *m);
void node_fact_connect(struct node_fact *f, uint32_t level_newest);
void node_fact_disconnect(struct node_fact *f);

#endif
