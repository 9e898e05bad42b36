/*
 * The moments of a directory that `backup --follow` writes. Each file is folded into an image as it
 * gets its name, by code that shares only the reader with the product.
 */
#ifndef SIM_CHECKERS_MOMENTS_H
#define SIM_CHECKERS_MOMENTS_H

#include "program/backup/directory.h"
#include "sim/checkers/backup_image.h"
#include "sim/machine/world.h"

#define MOMENTS_MAX 96u

struct moment_file {
    struct blob *bytes; /* NULL if it was never written */
    bool is_pruned;
};

struct saved_moment {
    struct image image;
    struct moment_file full;
    struct moment_file delta;
    uint8_t id[BACKUP_ID_BYTES];
    uint64_t time_ms;
    uint32_t groups;
    unsigned steps; /* of the relay */
};

struct moments {
    struct world *world;
    struct bytes secret;
    struct saved_moment at[MOMENTS_MAX]; /* by sequence; the first is an empty cluster */
    unsigned last;
    unsigned compared; /* full backups that had a delta of the same cut */
    unsigned breaks;   /* those that had none, except for the first */
    unsigned pruned;
    unsigned flushes; /* deltas that empty a database */
    unsigned splits;  /* deltas with more groups than their base */
    uint64_t patches;
};

void moments_init(struct moments *m, struct world *world, struct bytes secret);
void moments_deinit(struct moments *m);
/* Takes a file that has got its name. Returns its moment if that is new, and otherwise NULL. */
struct saved_moment *moments_add(struct moments *m, const char *name, struct bytes bytes);
/* Notes that a file is removed. All moments of the last keep_ms must still be restorable. */
void moments_prune(struct moments *m, const char *name, uint64_t keep_ms);
/* Returns the sequence of the moment with this id, or 0. */
unsigned moments_find(const struct moments *m, const uint8_t id[BACKUP_ID_BYTES]);
/* Puts a file into another directory, if it was ever written. */
void moments_copy(const struct moments *m,
                  unsigned sequence,
                  bool is_delta,
                  struct backup_directory *to);

#endif
