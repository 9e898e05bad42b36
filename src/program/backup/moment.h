/* A moment is the state that a cluster had at a cut. */
#ifndef BACKUP_MOMENT_H
#define BACKUP_MOMENT_H

#include "program/backup/manifest.h"

/* The cuts of a switch-over are in no directory, and all have this sequence. */
#define MOMENT_UNLISTED ((uint64_t)INT64_MAX)

struct moment {
    uint8_t id[BACKUP_ID_BYTES];
    uint8_t cluster[BACKUP_ID_BYTES];
    uint64_t sequence; /* 0 stands for no moment. */
    uint64_t time_ms;
    uint64_t operations; /* the highest of all groups */
    /* The rest is all zeros below LEVEL_SWITCHOVER. */
    uint64_t branch;
    uint64_t position;  /* the sum of the offsets of all histories, which each change raises */
    uint64_t copied_ms; /* see struct ancestry */
    uint32_t recovered;
    uint32_t every_ms;
};

struct moment moment_of(const struct backup_manifest *m);

static inline bool moment_equal(const struct moment *a, const struct moment *b)
{
    return a->sequence == b->sequence && memcmp(a->id, b->id, sizeof a->id) == 0;
}

/* The cut of a standby is only as recent as the data that it has from its own source. */
static inline uint64_t moment_data_ms(const struct moment *m)
{
    return m->copied_ms > 0 ? m->copied_ms : m->time_ms;
}

/* Orders two moments of which one descends from the other. */
static inline bool moment_precedes(const struct moment *a, const struct moment *b)
{
    return a->position != b->position ? a->position < b->position : a->time_ms < b->time_ms;
}

/* Returns why a later file of its cluster may lack writes of the moment, or NULL (REPLAY-11). */
const char *moment_find_loss(const struct moment *at, const struct backup_manifest *later);

#endif
