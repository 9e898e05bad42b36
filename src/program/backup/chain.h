/*
 * A chain reads several files of one cluster as if they were one full backup: the catalog's
 * records, and then objects with their pages, in order. It never yields UNCHANGED.
 *
 * The files, in any order, are a full backup with the incremental ones that lead from it to the
 * latest, or rescued and partial files, or both. Each slot comes from the file that has its highest
 * operation counter, and the catalog from the one with the latest state of the metadata group
 * (FILE-6).
 *
 * Errors are those of backup/reader.h, and INVALID for files that do not belong together.
 */
#ifndef BACKUP_CHAIN_H
#define BACKUP_CHAIN_H

#include "program/backup/lost_slots.h"
#include "program/backup/reader.h"

#define BACKUP_CHAIN_FILES_MAX 256u
_Static_assert(BACKUP_CHAIN_FILES_MAX > BACKUP_DEPTH_MAX + 1, "a rescued file may come on top");

struct backup_summary {
    /* It is the same for the same files in any order, and then so are the records. */
    uint8_t id[BACKUP_ID_BYTES];
    uint8_t cluster[BACKUP_ID_BYTES];
    /* These three are the highest of all files. */
    uint64_t operations;
    uint64_t time_ms;
    uint8_t level;
    bool is_rescued;         /* One of the files is. */
    bool is_partial;         /* likewise */
    uint64_t doubts;         /* of all files */
    uint64_t loss_ms;        /* the time of the latest rescued or partial file, or 0 */
    const char *filler_file; /* the older backup of backup_chain_open_filling, or NULL */
    bool is_filler_proven;   /* The files show that a recovery has followed it. */
    uint32_t every_ms;       /* of the deltas, or 0 if no file is of `backup --follow` */
    bool has_catalog;
    const char *catalog_file; /* the name of its source */
    struct backup_settings settings;
    uint32_t missing_slots; /* No file has them. */
    /* The rest is known once a pass has reached the end. */
    struct backup_counts counts;
    struct backup_counts filled; /* those of them that are the filler's */
    uint64_t counted_bytes;      /* as maxmemory will count the keys */
    uint64_t largest_bytes;      /* of the record of a key or of a page */
    uint64_t expiring_hashes;    /* those that have fields with an expiry */
    uint64_t series;
    const char
        *catalog_rival; /* This file has other users or libraries, which may be newer; or NULL. */
};

struct backup_chain;

/* Reads the manifests. The sources must outlive the chain; their array need not. */
MUST_CHECK enum status backup_chain_open(struct backup_source *const *sources,
                                         size_t count,
                                         struct bytes secret,
                                         struct backup_chain **out_chain,
                                         struct error *error);
/*
 * Does the same for a cluster that has gone on after it lost keys in some slots.
 * The files are a backup from after that, and one from before: the *filler*. In those slots each
 * key comes from the one that has its higher version (FILE-8). `lost` must outlive the chain.
 */
MUST_CHECK enum status backup_chain_open_filling(struct backup_source *const *sources,
                                                 size_t count,
                                                 struct bytes secret,
                                                 const struct lost_slots *lost,
                                                 struct backup_chain **out_chain,
                                                 struct error *error);
/* Does the same for one file. This may be a delta, whose records then come as they are. */
MUST_CHECK enum status backup_chain_open_one(struct backup_source *source,
                                             struct bytes secret,
                                             struct backup_key_cache *keys,
                                             struct backup_chain **out_chain,
                                             struct error *error);
/* The chain must have one file. */
const struct backup_manifest *backup_chain_manifest(const struct backup_chain *c);
/* The chain may be NULL. */
void backup_chain_close(struct backup_chain *c);

/* Takes the catalog from the file of this name instead. It rewinds, and forgets the counts. */
MUST_CHECK enum status backup_chain_choose_catalog(struct backup_chain *c,
                                                   const char *name,
                                                   struct error *error);

const struct backup_summary *backup_chain_summary(const struct backup_chain *c);
/* Returns the range that a slot's keys come from, with its group time, or NULL if there is none. */
const struct backup_range *backup_chain_range(const struct backup_chain *c, uint16_t slot);
/* Appends the slots that no file has, as in "0-1023, 4096-5119", as far as `out` has room. */
void backup_chain_append_missing(const struct backup_chain *c, struct buf *out);

/* Lends a record until the next call. Returns NOT_FOUND once all files have proved to be whole. */
MUST_CHECK enum status backup_chain_next(struct backup_chain *c,
                                         struct backup_record *out_record,
                                         struct error *error);
/* Returns the bytes of the record that is lent. Their sizes add up to counts.bytes. */
struct bytes backup_chain_encoded(const struct backup_chain *c);
/* Reads to the end, and rewinds. */
MUST_CHECK enum status backup_chain_check(struct backup_chain *c, struct error *error);
/* Begins another pass, at any time. That fails, at the latest at its end, if a file has changed. */
void backup_chain_rewind(struct backup_chain *c);

#endif
