/*
 * An appender adds lines to a file that other processes may append to as well. No call waits for
 * the disk. Lines that the file does not take are kept in order, and tried again.
 */
#ifndef ENV_APPENDER_H
#define ENV_APPENDER_H

#include "base/bytes.h"

struct appender_state {
    uint64_t written_bytes; /* since the appender was opened */
    uint64_t free_bytes;    /* of the file's disk, about a second ago; UINT64_MAX for a pipe */
    uint64_t total_bytes;
    const char *failure; /* a static text while the file cannot be written or reopened, or NULL */
};

struct appender {
    /* Copies whole lines. The caller bounds how many bytes are not written yet. */
    void (*append)(struct appender *a, struct bytes lines);
    struct appender_state (*state)(struct appender *a);
    /* Later lines go to the file that has the name now, which is created if necessary. */
    void (*reopen)(struct appender *a);
};

#endif
