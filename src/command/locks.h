/* The handlers of LOCK.* and SESSION.* only parse. The gateway's locker carries the order out. */
#ifndef COMMAND_LOCKS_H
#define COMMAND_LOCKS_H

#include "command/command.h"
#include "model/lock/request.h"

#define LOCK_TTL_MS_DEFAULT 30000u

/* All bytes are borrowed from the command's arguments. */
struct lock_order {
    struct lock_request request; /* without items */
    const struct bytes *names;
    size_t name_count;
    uint32_t wait_ms;
    bool is_all;    /* ACQUIREALL answers with an array of grants. */
    bool is_paging; /* LOCK.LIST answers with a cursor. */
};

/* Returns the internal command that carries a verb to its group. */
const struct command *lock_carrier(enum lock_verb verb);

/* Implements DOUGONG LOCKS. */
enum command_result locks_summary_run(struct command_call *call);

#endif
