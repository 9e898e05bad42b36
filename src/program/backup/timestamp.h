/* The time of a moment, as an operator reads and types it. */
#ifndef BACKUP_TIMESTAMP_H
#define BACKUP_TIMESTAMP_H

#include <stdint.h>

#include "base/status.h"

struct timestamp_text {
    char text[48];
};

/* Formats the time in UTC as strftime does. */
struct timestamp_text timestamp_format(const char *format, uint64_t time_ms)
    __attribute__((format(strftime, 1, 0)));
/* Returns a text such as 2027-01-05T14:02:00.123Z. */
struct timestamp_text timestamp_text(uint64_t time_ms);
/*
 * Takes ISO 8601 with a zone, @ with seconds since 1970, or the path of a file of `backup
 * --follow`. Anything else is INVALID.
 */
MUST_CHECK enum status timestamp_parse(const char *text, uint64_t *out_ms, struct error *error);

#endif
