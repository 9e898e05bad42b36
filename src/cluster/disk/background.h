/*
 * This module decides what share of the time writing and tidying are sure of
 * (base/yield.h). Without clients that is all of it. Among clients it grows with the largest
 * *debt*, and is full well before new entries would have to wait (NODE-23).
 */
#ifndef DISK_BACKGROUND_H
#define DISK_BACKGROUND_H

#include "base/units.h"
#include "base/yield.h"

/* A node has clients while so many requests come within this time. Monitoring alone sends fewer. */
#define BACKGROUND_REQUESTS 64u
#define BACKGROUND_REQUESTS_US SECOND_US
/* The longer clients wait, the more writes share an entry. So this much counts as a request too. */
#define BACKGROUND_REQUEST_BYTES 256u
/* Without clients, writing yields no further than this, to the snapshot's sender or to siblings. */
#define BACKGROUND_RECEIVING_SHARE 50u
/* Backups, splits and snapshots wait for write-backs and syncs, so their time is a debt too. */
#define BACKGROUND_WRITING_US (4u * SECOND_US)

struct background_facts {
    uint64_t requests;      /* a total of reads and entries, which may be reset */
    uint64_t written_bytes; /* a total of what commands have written, likewise */
    /* While a write-back runs, this much of the next one has gathered. */
    uint64_t buffered_percent;
    uint64_t segments;     /* closed ones */
    uint64_t segments_max; /* With more, they are freed, and with twice as many entries wait. */
    bool is_writing;       /* A write-back or a sync is wanted or running. */
    bool is_awaited;       /* Clients wait for that. */
    bool is_pressed;       /* New entries or a stop wait, or space is short. */
    bool is_receiving;     /* A snapshot is arriving. */
};

struct background {
    bool has_clients;
    unsigned write_share;
    unsigned tidy_share;
    /* private */
    uint64_t requests; /* the total at counted_us */
    uint64_t counted_us;
    uint64_t rested_us; /* when is_writing was last false */
};

/* Call this in every turn. */
void background_update(struct background *b, const struct background_facts *f, uint64_t now_us);

#endif
