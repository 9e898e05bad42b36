/*
 * These pure functions decide whether a directory has gone back in time (COPY-1).
 *
 * Each start of a node has a number and a stamp. Two copies of one directory count the same
 * numbers, but never draw the same stamp. A directory's lineage lists its recent starts, each with
 * the last batch that its log reached. Other nodes remember a sighting: the latest start and batch
 * that they have heard of. An honest directory contains every sighting of its node, because both
 * are durable before they are told.
 *
 *     the node     start 4 ──── batch 70 ──── batch 90 ── start 5 ──── batch 95
 *                                  │
 *     its copy                     └── start 5, another stamp
 *
 * The copy's lineage ends start 4 at batch 70 and lacks the node's start 5. So it contains no
 * sighting from after the moment of copying. Of starts that have left the list only the batch is
 * compared, which a node that reaches nobody does not raise.
 */
#ifndef CLUSTER_IDENTITY_LINEAGE_H
#define CLUSTER_IDENTITY_LINEAGE_H

#include "base/bytes.h"
#include "base/status.h"

#define LINEAGE_STARTS_MAX 16u
/* A stamp is the wall clock in milliseconds, followed by this many random bits. */
#define LINEAGE_STAMP_RANDOM_BITS 20u

struct lineage_start {
    uint32_t number;
    uint64_t stamp; /* never 0 */
    uint64_t batch; /* the last that the log reached; UINT64_MAX for the newest start */
};

struct lineage {
    /* The operator has accepted the loss of whatever the starts up to this number have done. */
    uint32_t waived;
    /* This is the newest start that has left the list, or all zeros. */
    struct lineage_start forgotten;
    uint32_t count;
    /* Invariant: the numbers rise from forgotten.number on, and the batches do not fall. */
    struct lineage_start starts[LINEAGE_STARTS_MAX];
};

/* This is a state in which a node is known to have been. With start_number 0 nothing is known. */
struct sighting {
    uint32_t replica_epoch;
    uint32_t start_number;
    uint64_t stamp;
    uint64_t batch;
};

/*
 * A later start need not descend from an earlier one, and only a hello shows whether it does. So
 * what a node has heard from others never replaces what it has checked itself (COPY-2).
 */
enum sighting_source {
    SIGHTING_FIRST_HAND,
    SIGHTING_HEARSAY,
    SIGHTING_SOURCE_COUNT
};

uint64_t lineage_stamp(uint64_t wall_ms, uint64_t random);
static inline uint64_t lineage_stamp_ms(uint64_t stamp)
{
    return stamp >> LINEAGE_STAMP_RANDOM_BITS;
}

/* Adds a start, at which the log was found to reach this batch. */
void lineage_add(struct lineage *l, uint32_t number, uint64_t stamp, uint64_t batch);
bool lineage_is_valid(const struct lineage *l);
/* Returns the listed start with this number, or NULL. */
const struct lineage_start *lineage_find(const struct lineage *l, uint32_t number);
/* Returns the newest start. There must be one. */
const struct lineage_start *lineage_newest(const struct lineage *l);
/* Returns true unless the directory has lost something that the node had when it was sighted. */
bool lineage_contains(const struct lineage *l, uint32_t replica_epoch, const struct sighting *s);
/* Returns true if `a` supersedes `b`. Of two starts with one number, neither does. */
bool sighting_is_later(const struct sighting *a, const struct sighting *b);

/* ---- bytes (docs/internals/protocol.md)
 * ---------------------------------------------------------------- */

#define SIGHTING_BYTES 28u
void sighting_append(struct buf *out, uint32_t number, const struct sighting *s);
/* Returns the number of the node that was sighted. */
uint32_t sighting_decode(const uint8_t bytes[SIGHTING_BYTES], struct sighting *out_sighting);

/* A node adds this note to its hellos. */
struct lineage_note {
    uint32_t replica_epoch;
    struct lineage lineage; /* It has at least the running start. */
    bool has_leader;        /* The sender knows a leader of the metadata group. */
    struct sighting of_receiver[SIGHTING_SOURCE_COUNT];
    uint64_t twin_stamp;     /* a start of the receiver's node that was found to be a twin, or 0 */
    uint64_t original_stamp; /* the start that was running then */
};

#define LINEAGE_NOTE_BYTES(starts) (96u + 20u * (starts))
#define LINEAGE_NOTE_BYTES_MAX LINEAGE_NOTE_BYTES(LINEAGE_STARTS_MAX)
/* Returns the size. */
uint32_t lineage_note_encode(const struct lineage_note *note, uint8_t out[LINEAGE_NOTE_BYTES_MAX]);
/* Returns false for an invalid note, and for none, as older builds send. Extra bytes are ignored.
 */
MUST_CHECK bool lineage_note_decode(struct bytes bytes, struct lineage_note *out_note);

#endif
