/*
 * Recovery reads the log at startup. It distinguishes valid batches, a torn tail that may be cut
 * off, and damage that must stop the node (LOG-4 to LOG-11).
 */
#ifndef LOG_LOG_RECOVERY_H
#define LOG_LOG_RECOVERY_H

#include "base/env/env.h"
#include "base/status.h"
#include "storage/log/log_segments.h"

struct log_cipher;

/*
 * This is called for every record in log order, once the record is durable. The payload is borrowed
 * for the call. Any status but OK stops recovery.
 */
typedef enum status (*log_replay_fn)(void *ctx,
                                     const struct log_record *record,
                                     struct bytes payload,
                                     struct error *error);

/* The tail is the position at which appending continues. */
struct log_tail {
    bool is_empty; /* no segment yet */
    struct log_segment_header segment;
    uint64_t offset;
    uint64_t batch_next;
    uint64_t batch_reached; /* the last with a record of a group, or 0 */
    uint64_t cut_bytes;     /* torn bytes that were overwritten with zeros */
};

/*
 * Replays the log in `dir`, which may begin with any segment id. On success the whole log is
 * synced, its newest batch is rewritten (LOG-8), a torn tail is zeroed (LOG-9) and unfinished files
 * are removed. Returns CORRUPT on damage, with an error that names the file and says what to do.
 * `segments` must be empty and receives the segments found, or some of them on failure.
 * `cipher` is new, or NULL for a plain log.
 */
MUST_CHECK enum status log_recover(struct env *env,
                                   const char *dir,
                                   const uint8_t node_id[LOG_NODE_ID_BYTES],
                                   struct log_cipher *cipher,
                                   log_replay_fn replay,
                                   void *replay_ctx,
                                   struct log_tail *out_tail,
                                   struct log_segments *segments,
                                   struct error *error);

#define LOG_PATH_BYTES 512u
#define LOG_NEW_SUFFIX ".new" /* a segment that is not part of the log yet */

void log_segment_path(char out_path[LOG_PATH_BYTES],
                      const char *dir,
                      uint64_t id,
                      const char *suffix);

#endif
