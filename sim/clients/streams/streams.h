/*
 * This is the workload for streams. Producers add and trim, readers follow, and the consumers of
 * two groups read and acknowledge, while a claimer takes over what they leave pending.
 * checkers/stream_entries.h judges what they get.
 */
#ifndef SIM_CLIENTS_STREAMS_STREAMS_H
#define SIM_CLIENTS_STREAMS_STREAMS_H

#include "sim/checkers/stream_entries.h"
#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

/* The clients are numbered in this order. A consumer's number is also its name. */
#define STREAM_READER_FIRST 2u /* The producers come before it. */
#define STREAM_CONSUMER_FIRST 5u
#define STREAM_CLAIMER 11u
#define STREAM_CLIENTS 12u
#define STREAM_BATCH_MAX 6u
#define STREAM_READ_KEYS_MAX 2u

enum stream_verb {
    STREAM_ADD,
    STREAM_TRIM,
    STREAM_CREATE,
    STREAM_READ,
    STREAM_CLAIM,
    STREAM_PENDING,
};

enum stream_wrapping {
    STREAM_PLAIN,
    STREAM_IN_MULTI,
    STREAM_IN_SCRIPT,
};

/* A batch begins with the client's XACKs, so that a blocking read is part of a pipeline. */
struct stream_batch {
    enum stream_verb verb;
    enum stream_wrapping wrapping;
    unsigned key;
    unsigned group;
    unsigned count; /* entries to add, or keys to read */
    uint32_t first_added;
    struct entries_read reads[STREAM_READ_KEYS_MAX];
};

struct stream_client {
    struct streams *streams;
    struct asker asker;
    struct stream_batch batch;
    uint64_t positions[STREAM_KEYS]; /* the last ids that it has read */
    uint32_t acks[STREAM_BATCH_MAX]; /* numbers of the entries that it acknowledges next */
    unsigned ack_count;
    unsigned ack_group;
    unsigned number;
};

struct streams {
    struct stream_history history;
    struct tally read;      /* entries that XREAD has got */
    struct tally delivered; /* the same for XREADGROUP */
    struct tally together;  /* entries that transactions and scripts have added */
    uint64_t claimed;
    /* private */
    struct prng prng;
    struct fault_free fault_free;
    struct stream_client clients[STREAM_CLIENTS];
    unsigned audits_done; /* counts the batches of the last read */
    bool has_group[STREAM_KEYS][STREAM_GROUPS];
    bool is_on;
    bool is_draining;
    bool is_auditing;
};

void streams_init(struct streams *s, struct workload *workload, const struct watch *w, bool is_on);
void streams_deinit(struct streams *s);
void streams_start(struct streams *s);
/* Starts no more calls. Those that block are given up within seconds. */
void streams_drain(struct streams *s);
/* Reads all streams and groups to their ends and then checks the history, on the first call. */
void streams_read_all(struct streams *s, unsigned node);
bool streams_are_idle(const struct streams *s);

/* Records the outcome of the client's batch. Returns whether it has succeeded (reply.c). */
bool stream_client_hear(struct stream_client *c, enum fate fate, struct bytes replies);

#endif
