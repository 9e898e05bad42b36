/*
 * The replayer brings an archiver's moments into a new cluster, with tools that are killed at any
 * call. Meanwhile readers must find one moment in each read, and never an earlier one again.
 */
#ifndef SIM_CLIENTS_DELTAS_REPLAYER_H
#define SIM_CLIENTS_DELTAS_REPLAYER_H

#include "sim/clients/deltas/archiver.h"
#include "sim/clients/search/searchers.h"

#define REPLAYER_READERS 2u
/* The readers try to write here. No client of the old cluster uses this database. */
#define REPLAYER_DATABASE 12u

enum replayer_story {
    REPLAYER_UNTIL,
    REPLAYER_PROMOTED, /* The promotion has the directory, while the following tool still runs. */
    REPLAYER_STRANDED, /* That tool and the directory are lost amid a delta. */
};

struct replayer_options {
    enum replayer_story story;
    bool is_clock_behind;
    bool keeps_settings;
    const struct searchers *searchers; /* those of the old cluster, or NULL */
};

struct standby_reader {
    struct tool tool;
    struct replayer *replayer;
};

struct replayer {
    struct replayer_options options;
    struct tally reads;    /* that a standby has served */
    struct tally searches; /* likewise */
    struct tally series_reads;
    unsigned kills;
    bool is_stranded;
    bool has_crossed_break;
    /* private; the numbers are sequences of moments */
    struct archiver *old;
    struct backup_directory *directory;
    unsigned first;   /* The cluster may show no earlier one, but it may be empty. */
    unsigned reached; /* It has shown this one, or a tool has said so. */
    unsigned copied;  /* The directory has no later one. */
    uint64_t calls_until_loss;
    bool is_doomed; /* Tool and directory get lost in the next delta. */
    bool is_committing;
    unsigned reached_before; /* when that commit was sent */
    unsigned hurried_reads;  /* since then */
    bool has_limit;
    bool accepts_loss; /* The standby has refused one, so its tool is started with consent. */
    bool may_be_open;
    bool is_open;
    struct tool admin;
    struct tool follower;
    struct standby_reader readers[REPLAYER_READERS];
};

struct replayer *replayer_create(struct archiver *old,
                                 struct faults *faults,
                                 const struct admin *admin,
                                 const struct replayer_options *options);
/* This and the next accept NULL. */
void replayer_destroy(struct replayer *r);
bool replayer_is_idle(const struct replayer *r);
/* Tells the story, up to an open cluster. */
void replayer_start(struct replayer *r);
/* Compares the quiet cluster with the moment that the tool has named. */
void replayer_finish(struct replayer *r);

/* ---- for this folder ------------------------------------------------------------------------- */

/* Returns a time by which all that is short-lived has expired, by the clocks of both clusters. */
uint64_t replayer_late_ms(const struct replayer *r, const struct image *moment);
/* Is the function of a struct standby_reader's tool (reader.c). */
void standby_reader_run(void *ctx);
/* Searches once, and judges the hits (searches.c). No clock shows less than `early_ms`. */
void standby_search(struct replayer *r, struct tool *t, uint64_t early_ms);

#endif
