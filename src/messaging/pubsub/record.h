/*
 * Nodes tell each other about pub/sub in records (docs/internals/protocol.md). The messages that a
 * script publishes travel to its gateway as records too.
 */
#ifndef PUBSUB_RECORD_H
#define PUBSUB_RECORD_H

#include "base/bytes.h"
#include "base/status.h"

/* The numbers of both enums are on the wire, so only append to them. */
enum topic_kind {
    TOPIC_CHANNEL = 0,
    TOPIC_PATTERN = 1,
    TOPIC_SHARD_CHANNEL = 2,
    TOPIC_KIND_COUNT
};

enum pubsub_record_type {
    PUBSUB_MESSAGE = 1,  /* `text` was published to the topic, which is no pattern. */
    PUBSUB_INTEREST = 2, /* The sender now has `count` subscribers of the topic. */
    PUBSUB_TALLY = 3,    /* The process `start_number` of `node` has published `count` messages. */
    PUBSUB_SETTING = 4,  /* `notify-keyspace-events` has been set to `flags` at the time `count`. */
    /* These two need LEVEL_FAREWELL. */
    PUBSUB_NONCE_TALLY = 5, /* This is a tally with the `nonce` of its process. */
    PUBSUB_POLL = 6,        /* The same, and the receiver must pass on its news at once. */
    /* From LEVEL_OPTION_EDITS on, this replaces SETTING. It adds `age_ms`. */
    PUBSUB_AGED_SETTING = 7,
    /* These have `places`, and need LEVEL_COMMIT_ORDER. */
    PUBSUB_ORDERED = 8,      /* This is a message that must follow others. */
    PUBSUB_COMMIT = 9,       /* All messages of the commit with these numbers have been sent. */
    PUBSUB_COUNT = 10,       /* The leader of a group says that it has given out so many numbers. */
    PUBSUB_KNOWN_COUNT = 11, /* An introduction says the same, as far as its sender knows. */
};

/* A group numbers its commits that publish. This says where a record stands among them. */
struct commit_place {
    uint32_t group;
    uint64_t after;  /* It follows the commits up to this number. */
    uint64_t number; /* of its own commit in this group, or 0 */
};

void commit_place_append(struct buf *places, struct commit_place place);
/* Returns false if there is no valid one. */
MUST_CHECK bool commit_place_take(struct bytes *inout_places, struct commit_place *out_place);

/* A topic is what a client subscribes to. */
struct topic_name {
    enum topic_kind kind;
    struct bytes name;
};

struct pubsub_record {
    enum pubsub_record_type type;
    struct topic_name topic;
    struct bytes text;
    struct bytes places;
    uint32_t node;
    uint32_t start_number;
    uint32_t flags;
    uint64_t age_ms;
    uint64_t count;
    uint64_t nonce; /* 0 if it is not known */
};

static inline bool pubsub_record_is_tally(const struct pubsub_record *r)
{
    return r->type == PUBSUB_TALLY || r->type == PUBSUB_NONCE_TALLY || r->type == PUBSUB_POLL;
}

/* Tallies count these records, and introductions repeat them. */
static inline bool pubsub_record_is_counted(const struct pubsub_record *r)
{
    return r->type == PUBSUB_MESSAGE || (r->type >= PUBSUB_ORDERED && r->type <= PUBSUB_COUNT);
}

/* Returns the longest name that a topic of this kind may have. */
size_t topic_name_bytes_max(enum topic_kind kind);

/* The channels of keyspace notifications begin with these. */
#define PUBSUB_KEYSPACE "__keyspace@"
#define PUBSUB_KEYEVENT "__keyevent@"
/* Returns false if no keyspace notification can reach the subscribers of the topic. */
bool topic_is_of_keys(struct topic_name topic);

void pubsub_record_append(struct buf *out, const struct pubsub_record *record);
/* Takes the next record, which borrows from the input. Returns false if there is no valid one. */
MUST_CHECK bool pubsub_record_take(struct bytes *inout_rest, struct pubsub_record *out_record);

#endif
