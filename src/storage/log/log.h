/*
 * All groups of a node share this write-ahead log. Records gather in memory and go to disk as one
 * batch, with one write and one sync by a worker. The next batch gathers meanwhile.
 *
 * Batch n+1 is written only after the sync of batch n has returned (LOG-1). A failed write or sync
 * halts the node and is never retried (LOG-16).
 */
#ifndef LOG_LOG_H
#define LOG_LOG_H

#include "base/env/env.h"
#include "storage/log/log_recovery.h"
#include "storage/log/log_segments.h"

#define LOG_SEGMENT_BYTES_DEFAULT (32u * 1024u * 1024u)
#define LOG_SEGMENT_BYTES_MIN 8192u
#define LOG_SPARES_MAX 16u
/* Spare files are kept only while segments fill up within this time. */
#define LOG_SPARE_MS 30000u

struct cipher_key;

struct log_options {
    const char *dir; /* an existing directory; borrowed for the log's lifetime */
    uint64_t segment_bytes;
    uint8_t node_id[LOG_NODE_ID_BYTES];
    bool must_exist;      /* If set, an empty directory means damage, not a new log. */
    uint32_t group_count; /* upper bound of group numbers, exclusive */
    uint32_t level;       /* level in DIR/node (base/level.h), which limits the record kinds */
    const struct cipher_key *data_key; /* NULL for a plain log; log_open copies it */
};

struct log_events {
    /* This batch and all earlier ones are synced. Like the other events, this runs on the loop. */
    void (*durable)(void *owner, uint64_t batch);
    /*
     * The gathering batch is about to open a new segment. The owner must log_append a GROUP record
     * for every group (LOG-13). They join that same batch, after the records already in it. This is
     * called inside log_flush, also while closing, but not for the first segment of a new log. If
     * no GROUP record is appended, it is called again for the next batch.
     */
    void (*segment_starts)(void *owner);
    /* The next segment is ready, so records that waited because of log_is_short may be appended. */
    void (*segment_ready)(void *owner);
};

/* A job writes a batch, or prepares or removes segments. The worker owns it while is_running. */
struct log_job {
    struct env_work work;
    bool is_running;
    enum status status;
};

/* A spare is the file of a released segment of the usual size, under that id and LOG_NEW_SUFFIX. */
struct log_spares {
    uint64_t ids[LOG_SPARES_MAX];
    uint32_t count;
};

struct log_stats {
    uint64_t batches;
    uint64_t records;
    uint64_t bytes;
    uint64_t end_markers;
    uint64_t segments; /* current number of segments */
    uint64_t released; /* segments removed since the start */
    uint64_t cut_bytes;
};

struct log {
    struct log_stats stats; /* read only */
    /* private */
    struct env *env;
    struct log_options options;
    const struct log_events *events;
    void *owner;
    struct log_segments segments; /* including a segment that the batch in flight opens */
    uint64_t *gathering_tops;     /* each group's highest entry index in the gathering batch */

    struct log_job release; /* removes files, oldest first */
    uint64_t release_to;    /* highest segment id that may be removed */
    uint64_t release_from;  /* The running job removes release_from … release_last. */
    uint64_t release_last;
    struct log_spares sparing;  /* It keeps the files of these, in ascending order. */
    struct log_spares dropping; /* It also removes these former spares. */

    struct log_spares spares; /* Their new names are durable (LOG-19). */
    bool allows_spares;
    bool is_busy; /* A segment has filled up within LOG_SPARE_MS, which busy_timer counts. */
    struct env_timer busy_timer;

    struct log_segment_header segment; /* the segment being written */
    struct env_file *file;
    uint64_t offset;

    struct buf gathering; /* batch batch_next: space for its header, then its records */
    uint32_t gathering_count;
    uint32_t gathering_flags;
    bool is_opening;            /* segment_starts was called for the gathering batch. */
    bool gathering_has_start;   /* The gathering batch holds GROUP records. */
    bool gathering_is_of_group; /* The gathering batch holds a record of some group. */
    uint64_t batch_next;
    uint64_t batch_reached; /* see log_batch_reached */
    uint64_t expected_bytes;
    struct log_position synced;

    struct log_cipher *cipher; /* NULL for a plain log; only the job that writes uses it */

    struct log_job write;
    struct buf writing; /* the batch in flight; owned by the worker while write.is_running */
    struct log_batch_header writing_header;
    bool writing_has_start;
    bool writing_is_of_group;
    bool wants_rotation; /* see log_rotate_early */
    bool is_rotating;    /* The batch in flight goes to the next segment, after a seal. */
    struct log_segment_header rotated;
    uint64_t write_started_us;
    uint64_t last_write_us; /* how long the last write and sync took */

    struct log_job prepare; /* makes the file of the next segment, from zeros or a spare */
    struct env_file *prepared;
    uint64_t prepared_bytes;      /* target size of the prepared file, or 0 if there is none */
    uint64_t prepare_from;        /* offset from which the running job writes zeros */
    uint64_t prepared_spare;      /* the spare that the prepared file was, or 0 */
    uint64_t prepare_batch_bytes; /* size of the latest batch when that job started */
    uint64_t prepare_started_us;
    bool is_full; /* The disk had no room for that file; full_timer retries. */
    struct env_timer full_timer;

    struct env_timer end_marker_timer;
    bool last_is_end_marker; /* The newest batch is empty, so no end marker is needed. */
    void (*closed)(void *owner);
};

/*
 * Passes every existing record to `replay`, then opens the log for appending. It blocks, so call it
 * only at startup. Returns CORRUPT if the log is damaged.
 */
MUST_CHECK enum status log_open(struct log *log,
                                struct env *env,
                                const struct log_options *options,
                                log_replay_fn replay,
                                void *replay_ctx,
                                const struct log_events *events,
                                void *owner,
                                struct error *error);

/* Copies the record into the gathering batch and returns that batch's number. */
uint64_t log_append(struct log *log, const struct log_record *record, struct bytes payload);

/* Returns the number of the gathering batch, which log_append would return now. */
static inline uint64_t log_batch_gathering(const struct log *log)
{
    return log->batch_next;
}

/*
 * Returns the last synced batch with a record of a group. No crash lowers it. End markers and
 * sightings do not raise it, or it would grow with each start, and nodes would record each other
 * for ever.
 */
static inline uint64_t log_batch_reached(const struct log *log)
{
    return log->batch_reached;
}

/* Returns true if the gathering batch holds records. */
static inline bool log_is_gathering(const struct log *log)
{
    return log->gathering_count > 0;
}

/* Returns how long the current write and sync has been running, or 0 if none is. */
uint64_t log_writing_us(const struct log *log);

struct log_wait {
    uint64_t us;    /* how long the job has been running, or 0 if there is none */
    uint64_t bytes; /* how much it writes */
};

/* Describes the job that new records wait for: a batch, or else the segment that they need. */
struct log_wait log_wait(const struct log *log);

/* Returns the bytes of the records in the gathering batch. */
static inline uint64_t log_gathering_bytes(const struct log *log)
{
    return log->gathering.size - LOG_BATCH_HEADER_BYTES;
}

/* Hands the gathered batch to the worker if it is free; call it at the end of each loop turn. */
void log_flush(struct log *log);

/*
 * Returns true if the segment is nearly full and the next one is not ready, and starts preparing
 * it. The remaining space is then reserved for small records. Large ones wait for segment_ready.
 */
bool log_is_short(struct log *log);

/* Returns the size of the batch in flight, or else of the last batch written. */
static inline uint64_t log_writing_bytes(const struct log *log)
{
    return log->writing.size;
}

/* Returns the bytes that are appended but not durable yet. */
uint64_t log_pending_bytes(const struct log *log);

/* Adjusts the number of bytes that the callers intend to append once a batch has room. */
static inline void log_expect(struct log *log, int64_t bytes)
{
    log->expected_bytes += (uint64_t)bytes;
}

/* Returns the log's backlog: the pending bytes plus the expected bytes. */
static inline uint64_t log_behind_bytes(const struct log *log)
{
    return log_pending_bytes(log) + log->expected_bytes;
}

static inline uint32_t log_level(const struct log *log)
{
    return log->options.level;
}
/* Sets the level. Call it once the new level is durable in DIR/node. */
static inline void log_set_level(struct log *log, uint32_t level)
{
    log->options.level = level;
}

/* ---- segments -------------------------------------------------------------------------------- */

/*
 * Returns the id of the newest segment whose GROUP records are durable. Only segments before it may
 * be released.
 */
uint64_t log_segment_newest(const struct log *log);
uint64_t log_segment_oldest(const struct log *log);
/* Returns the highest index of the group's entries in the segments up to this one, or 0. */
uint64_t log_segment_top(const struct log *log, uint64_t segment, uint16_t group);
/*
 * Returns the last batch before the seal of a segment, which must exist and be older than
 * log_segment_newest. Records for which log_append returned a higher number are in later segments.
 */
uint64_t log_segment_batch_last(const struct log *log, uint64_t segment);
/*
 * Has a worker remove the segments up to this one, oldest first. The segment must be older than
 * log_segment_newest.
 */
void log_release(struct log *log, uint64_t segment);
/* Begins a new segment although this one has room. Repeat the call until that has happened. */
void log_rotate_early(struct log *log);
/* Returns the size of all log files, including the next segment once its preparation has begun. */
uint64_t log_disk_bytes(const struct log *log);
/* Returns the part of that which lies in spare files. */
uint64_t log_spare_bytes(const struct log *log);
/* Says whether the disk has room for spare files. If not, those that exist are removed. */
void log_allow_spares(struct log *log, bool is_allowed);
/* Returns true if the disk has no room for the next segment, so that batches may have to wait. */
bool log_is_full(const struct log *log);

/*
 * Syncs all records and a final end marker, closes the files, and calls `closed` with the owner
 * given to log_open. Records for which the disk has no room are dropped, which is safe because they
 * were never reported durable.
 */
void log_close(struct log *log, void (*closed)(void *owner));

/*
 * Frees memory without calling the env. Call it after closed(), a failed open or the env's death.
 */
void log_deinit(struct log *log);

#endif
