/* A manifest says which state of which cluster a backup holds. It is in the file's header. */
#ifndef BACKUP_MANIFEST_H
#define BACKUP_MANIFEST_H

#include "model/data/history.h"
#include "model/data/row.h"
#include "model/evict/settings.h"
#include "model/format/ancestry.h"
#include "model/format/partial_cut.h"

#define BACKUP_ID_BYTES 16u
/* All files of a chain are read at once, so no more incremental ones may follow a full backup. */
#define BACKUP_DEPTH_MAX 250u
/* Files from before LEVEL_SWITCHOVER do not state their interval, so this one is assumed. */
#define BACKUP_USUAL_EVERY_MS 10000u

/* One group has owned these slots at the cut. */
struct backup_range {
    uint64_t operations; /* No version or token of the slots was higher. */
    uint64_t time_ms;    /* the group time */
    struct slot_range slots;
    /* Only files with a sequence have the rest. */
    uint16_t group;
    struct history_point history;
};

/* These are the settings that hold for a whole cluster. All zeros means that none was ever set. */
struct backup_settings {
    struct evict_settings limit;
    uint32_t event_flags; /* No directory has them, and so no rescued file does. */
};

/* This says which state of the metadata group a catalog is. An index of 0 means unknown. */
struct backup_origin {
    uint64_t term; /* of the last entry */
    uint64_t index;
    /* A rescue adds these, for comparing with a backup that has no index (FILE-6). */
    uint64_t operations;
    uint64_t witness_operations; /* The same survivor had this counter for a slot; or 0. */
    uint16_t witness_slot;
};

struct backup_manifest {
    uint8_t id[BACKUP_ID_BYTES];   /* random */
    uint8_t base[BACKUP_ID_BYTES]; /* all zeros unless it is incremental or a delta */
    uint8_t cluster[BACKUP_ID_BYTES];
    uint64_t time_ms;
    uint8_t level;    /* A cluster needs this level to hold the records. */
    uint8_t depth;    /* So many backups lie below it in its chain. */
    bool is_rescued;  /* It may lack acknowledged writes, and even slots. */
    bool is_partial;  /* It lacks the groups that had no majority. */
    bool is_delta;    /* It has only what has changed since its base. */
    bool has_catalog; /* Only files of these three kinds may lack the metadata group. */
    /* Files from before LEVEL_RESTORED_SETTINGS have zeros in these two. */
    struct backup_origin origin;
    struct backup_settings settings;
    uint32_t range_count;
    struct backup_range ranges[LIMIT_GROUPS]; /* ascending and disjoint */
    struct doubts doubts;                     /* none unless it is partial */
    /* Only the files of `backup --follow` have the rest. Two of the same cut share their id. */
    uint64_t sequence; /* of the cut in its directory, from 1 on */
    uint64_t base_time_ms;
    uint64_t keys[DATABASES_STORED]; /* of the whole cluster, like the next two */
    uint64_t bytes;
    uint64_t catalog_crc;
    uint32_t flushed; /* A delta empties these databases first, and has all of their keys. */
    /* They have these from LEVEL_SWITCHOVER on. */
    uint32_t every_ms;
    uint64_t branch;
    struct ancestry ancestry; /* Other whole backups store only its `recovered`. */
};

/* Only a whole backup can be incremental, or the base of one that is. */
static inline bool backup_manifest_is_whole(const struct backup_manifest *m)
{
    return !m->is_rescued && !m->is_partial;
}

bool backup_manifest_is_incremental(const struct backup_manifest *m);
/* Returns true if ancestry.recovered is known. */
bool backup_manifest_shows_recovery(const struct backup_manifest *m);
/* Returns NULL if the backup lacks the slot. */
const struct backup_range *backup_manifest_range(const struct backup_manifest *m, uint16_t slot);
/* Returns how many slots the backup has. */
uint32_t backup_manifest_slots(const struct backup_manifest *m);

void backup_manifest_append(struct buf *out, const struct backup_manifest *m);
/* Takes any bytes. After CORRUPT or UNSUPPORTED, the manifest is of no use. */
MUST_CHECK enum status backup_manifest_decode(struct bytes bytes,
                                              struct backup_manifest *m,
                                              struct error *error);

struct backup_id_text {
    char text[2 * BACKUP_ID_BYTES + 1];
};

struct backup_id_text backup_id_text(const uint8_t id[BACKUP_ID_BYTES]);

#endif
