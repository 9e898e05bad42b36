/* A feed sends each group the records of a backup that it lacks. feed.c explains how. */
#ifndef BACKUP_FEED_H
#define BACKUP_FEED_H

#include "base/omap.h"
#include "model/format/loading.h"
#include "program/backup/chain.h"
#include "program/client/link.h"
#include "program/client/window.h"

#define FEED_FLIGHTS_MAX 256u

/* A cursor stands before a record. Offsets count from the first record of a key. */
struct feed_cursor {
    uint64_t offset;
    struct blob *open; /* the record of the object, exactly while pages_left > 0 */
    uint32_t pages_left;
    uint16_t slot; /* of the last object */
};

/* A feed begins as all zeros but for the first three fields. */
struct feed {
    struct client_link *link;
    struct backup_chain *chain;
    uint32_t batch_bytes;
    uint64_t attempt;    /* of the delta that the records belong to, or 0 */
    uint64_t sent_bytes; /* that were acknowledged */
    bool has_bad_file;   /* The last failure was the chain's, and will not pass. */
    struct feed_cursor next;
    /* private */
    struct buf window; /* the records from window_offset on */
    struct buf head;
    struct omap scripts;        /* the digests of those that are stored */
    struct omap wanted_scripts; /* and of those that the chain has shown */
    uint64_t window_offset;
    uint64_t catalog_bytes;
    bool has_catalog_record; /* It is in catalog_record, and not stored yet. */
    bool is_at_end;
    struct backup_record catalog_record;
    struct {
        struct feed_cursor start;
        struct client_flight sent;
    } flights[FEED_FLIGHTS_MAX];
    struct client_window allowed;
    uint32_t oldest;
    uint32_t flight_count;
    /* A group is named by its first slot here. */
    uint16_t groups[SLOT_COUNT];
    uint64_t positions[SLOT_COUNT]; /* that the groups have once all flights have arrived */
};

void feed_init(struct feed *f);
void feed_deinit(struct feed *f);
/* Begins anew at the front of a chain, which may be NULL. */
void feed_restart(struct feed *f, struct backup_chain *chain, uint64_t attempt);
bool feed_has_flights(const struct feed *f);
/* Call this for every group before each feed_run. */
void feed_note(struct feed *f, const struct loading_report *report);
/*
 * Stores the catalog's records, and sends all others that the groups lack. After a failure, replies
 * may be outstanding on the link.
 */
MUST_CHECK enum status feed_run(struct feed *f);

/* Asks the cluster which scripts it has. Otherwise the feed knows only those that it has sent. */
MUST_CHECK enum status feed_learn_scripts(struct feed *f);
/* Has the attempt remove the known scripts that its catalog lacks. Call it after feed_run. */
MUST_CHECK enum status feed_stage_flushed_scripts(struct feed *f);
/* Call this once that attempt has been applied. */
void feed_forget_flushed_scripts(struct feed *f);

#endif
