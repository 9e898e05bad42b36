/*
 * The handler of a blocking pop never waits: it answers nil if all its keys are empty, as inside
 * MULTI. The gateway does the waiting, and runs the command whenever something may be there.
 */
#ifndef COMMAND_TYPES_BLOCKING_H
#define COMMAND_TYPES_BLOCKING_H

#include "command/command.h"

/* Says what a blocking pop waits for, or a blocking read of streams (stream/read.h). */
struct blocking_pop {
    enum object_type type;
    size_t first_key; /* the position of the first of the keys that it pops from */
    size_t key_count;
    size_t timeout_at;
    size_t group_at;     /* the position of the consumer group, or 0 */
    uint64_t timeout_ms; /* 0 means for ever. */
    uint64_t most;       /* It pops up to so many elements; 0 if it only rotates a list. */
};

/*
 * The gateway puts this in the place of the timeout once the client has slept. The handler then
 * passes over keys that have got another type meanwhile, because in Redis those wake nobody.
 *
 * From LEVEL_LATE_POPS the time at which the wait began may follow, in decimal milliseconds. The
 * handler then also takes from a key that has expired since (WAIT-8).
 */
#define BLOCKING_HAS_SLEPT "\xffslept"
#define BLOCKING_HAS_SLEPT_BYTES (sizeof BLOCKING_HAS_SLEPT "18446744073709551615")
/* A group below that level answers with an error that begins so, to pops and to reads of streams.
 */
#define BLOCKING_ERROR_TIMEOUT_START "ERR timeout is not a"

/* Returns true if the timeout is BLOCKING_HAS_SLEPT. Sets *out_ms only if a time follows. */
bool blocking_has_slept(const struct command_call *call, struct bytes timeout, int64_t *out_ms);
/* Parses the arguments of a blocking pop. Returns an error text, or NULL. */
const char *blocking_pop_read(const struct command *command,
                              const struct bytes *args,
                              size_t arg_count,
                              struct blocking_pop *out_pop);

#endif
