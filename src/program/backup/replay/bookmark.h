/* A cluster that takes deltas keeps a bookmark for the tools, as the name of its moment. */
#ifndef BACKUP_REPLAY_BOOKMARK_H
#define BACKUP_REPLAY_BOOKMARK_H

#include "model/format/loading.h"
#include "program/backup/moment.h"

struct bookmark {
    struct moment moment;
    uint64_t lead; /* The source's counter has been seen so far ahead of this cluster's clock. */
    uint32_t counts_crc; /* of the numbers of keys in the source's databases */
    bool has_events;     /* The source has set notify-keyspace-events. */
    /* The rest is stored only with a moment that has a branch. */
    bool is_switching;   /* A switch-over has written this, so a tool that follows stands back. */
    bool has_switched;   /* One has done so since the load began. */
    bool is_handover;    /* The cluster was the source, and has got no delta since. */
    uint32_t pause_ms;   /* The standby has lately had to wait so long for a file. */
    uint64_t arrived_ms; /* when it took this moment, by its own clock */
};

void bookmark_append(struct buf *out, const struct bookmark *b);
/* Returns all zeros for a name that is no bookmark. */
struct bookmark bookmark_of(const struct loading_moment *stored);
uint32_t bookmark_counts_crc(const uint64_t keys[DATABASES_STORED]);

#endif
