/*
 * This module keeps the latest lines of a node's log that tell of the cluster, for DOUGONG EVENTS.
 * It takes only the kinds of line that it knows, and none of those has a key, an argument or a
 * user's name. A struct of zeros is empty.
 */
#ifndef METRICS_RECENT_EVENTS_H
#define METRICS_RECENT_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"

/* Lines that come once for each group make one event for so long, lest they push out their cause.
 */
#define RECENT_EVENTS_FOLD_MS 10000u
/* This event has a sentence where others have a name, so its writer shares the text. */
#define RECENT_EVENTS_BACKUP_ABANDONED "backup given up on this node: "

struct recent_event {
    const struct recent_event_kind *kind;
    uint64_t wall_ms;
    uint64_t count; /* of lines; the other fields are those of the first */
    bool is_warning;
    char details[LIMIT_EVENT_BYTES + 1];
};

struct recent_events {
    /* private */
    struct recent_event ring[LIMIT_EVENTS];
    uint64_t total; /* The next event goes to ring[total % LIMIT_EVENTS]. */
};

void recent_events_note(struct recent_events *r,
                        uint64_t wall_ms,
                        bool is_warning,
                        const char *line);
/* Writes an array of maps, the newest first. */
void recent_events_write(const struct recent_events *r, int resp, struct buf *reply);

#endif
