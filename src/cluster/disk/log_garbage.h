/*
 * This state machine decides when log segments may be removed (LOG-12, LOG-13). The owner reports
 * events, and the port carries out the decisions.
 *
 * A segment may be removed when each group's highest entry in it is part of that group's durable
 * state. Each sync of the store decides this for the segments that were closed when the sync began.
 * A lagging group (without a majority it applies nothing) must not keep the shared log from
 * shrinking. So the entries it still needs are copied into the newest segment, and the old segments
 * are removed once the copies are durable.
 *
 * *Pending* entries, those not applied yet, cannot leave the log however often they are copied.
 * They therefore do not count towards the log being too long: the new entries that a long log
 * blocks may be the very ones needed to commit them.
 *
 *     IDLE ─more than segments_max closed segments─► SYNCING ─synced─► IDLE
 *                                                      └─synced, but a group lags─► COPYING ─► IDLE
 */
#ifndef DISK_LOG_GARBAGE_H
#define DISK_LOG_GARBAGE_H

#include <stdbool.h>
#include <stdint.h>

/* Segments are numbered without gaps. All callbacks run on the loop. */
struct log_garbage_port {
    uint64_t (*newest)(void *owner); /* the segment being written */
    uint64_t (*oldest)(void *owner);
    /* Returns true if the groups' durable state covers all entries up to and in this segment. */
    bool (*is_covered)(void *owner, uint64_t segment);
    /* Appends copies of the uncovered entries. Returns false if that must wait for another sync. */
    bool (*copy)(void *owner, uint64_t segment);
    /* Returns the batch that holds the copies, or 0 if none is gathering, so nothing was copied. */
    uint64_t (*batch)(void *owner);
    /* Requests a sync of the store. log_garbage_sync_began and log_garbage_synced follow. */
    void (*sync)(void *owner);
    void (*release)(void *owner, uint64_t segment);
};

enum log_garbage_state {
    LOG_GARBAGE_IDLE,
    LOG_GARBAGE_SYNCING,
    LOG_GARBAGE_COPYING,
};

struct log_garbage {
    enum log_garbage_state state; /* read only */
    /* private */
    const struct log_garbage_port *port;
    void *owner;
    uint64_t segments_max;
    uint64_t segment_bytes;
    uint64_t pending_bytes;
    bool is_short;           /* Closed segments are removed as early as possible. */
    bool is_waiting;         /* Copying failed and is retried after the next tick. */
    uint64_t newest_at_sync; /* newest segment when the running sync began; 0: no sync */
    uint64_t outdated;       /* Segments up to this one go as soon as they are closed. */
    uint64_t released;       /* highest segment released */
    uint64_t copied;         /* COPYING: highest segment to release after copies_batch */
    uint64_t copies_batch;
};

/*
 * The log is *long*, and new entries must wait, when it has more than LOG_GARBAGE_LONG times
 * segments_max closed segments. It is also long when it takes more bytes than those plus two open
 * segments, the current and the next.
 */
#define LOG_GARBAGE_LONG 3u
#define LOG_GARBAGE_SEGMENTS_OPEN 2u

void log_garbage_init(struct log_garbage *g,
                      uint64_t segments_max,
                      uint64_t segment_bytes,
                      const struct log_garbage_port *port,
                      void *owner);
/* Reports how many bytes of the log hold entries that are not applied yet. */
void log_garbage_set_pending(struct log_garbage *g, uint64_t bytes);
/*
 * Returns true if the log, whose files total disk_bytes, is long. To avoid flapping, a long log
 * stays long until it is down to segments_max. Twice the pending bytes are allowed on top, for the
 * entries and their copies.
 */
bool log_garbage_is_long(const struct log_garbage *g, uint64_t disk_bytes, bool was_long);
/* Requests a sync if there are too many closed segments. Call it every turn. */
void log_garbage_flush(struct log_garbage *g);
/* Allows a failed copy to be retried. Call it periodically. */
void log_garbage_tick(struct log_garbage *g);
/* Set is_short while the disk is full or the log is long, to remove all closed segments early. */
void log_garbage_set_short(struct log_garbage *g, bool is_short);
/* Has all segments that exist now removed as early as possible. */
void log_garbage_outdate(struct log_garbage *g);
/* Returns true if the segment that is being written must be closed for that. */
bool log_garbage_wants_rotation(const struct log_garbage *g);
/* Reports that a sync has begun. It does not cover anything appended to the log from now on. */
void log_garbage_sync_began(struct log_garbage *g);
/* Reports that the sync has completed. The groups must already know their new synced indexes. */
void log_garbage_synced(struct log_garbage *g);
void log_garbage_durable(struct log_garbage *g, uint64_t batch);

#endif
