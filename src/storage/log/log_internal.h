/* These functions are shared by log.c and log_files.c only. */
#ifndef LOG_LOG_INTERNAL_H
#define LOG_LOG_INTERNAL_H

#include "storage/log/log.h"

/* ---- log_files.c ----------------------------------------------------------------------------- */

void log_files_init(struct log *log);
/* Creates segment 1 of a new log. It blocks and runs only at startup. */
MUST_CHECK enum status log_files_first(struct log *log);
/*
 * Writes the header into the prepared file and gives the file its final name. Both are durable on
 * return (LOG-10). This runs on a worker or at startup.
 */
MUST_CHECK enum status log_files_publish(struct log *log, const struct log_segment_header *header);
/*
 * Starts preparing the next segment, large enough for the gathering batch, unless that is in
 * progress or done. log_flush is called when it is ready.
 */
void log_files_prepare(struct log *log);
/* Returns true if the next segment is ready and large enough for the gathering batch. */
bool log_files_is_prepared(const struct log *log);
/* Notes that a segment has filled up, so that spare files are worth keeping for a while. */
void log_files_rotated(struct log *log);

/* ---- log.c ----------------------------------------------------------------------------------- */

/* Continues log_close after a job ends. Returns false if not closing or if a job still runs. */
bool log_go_on_closing(struct log *log);

#endif
