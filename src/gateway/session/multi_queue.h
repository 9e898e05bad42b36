/*
 * This stores the commands queued after MULTI, with their arguments and databases, in one buffer.
 */
#ifndef GATEWAY_SESSION_MULTI_QUEUE_H
#define GATEWAY_SESSION_MULTI_QUEUE_H

#include "base/status.h"
#include "gateway/txn/txn.h"

struct multi_queue {
    size_t count;
    size_t arg_count; /* total over all commands */
    size_t keyed;     /* commands that are not LOCAL */
    size_t messages;  /* PUBLISH and SPUBLISH */
    size_t times;     /* TIME */
    uint64_t weight;  /* what the commands count towards memory_request_bytes_max */
    bool has_writes;
    /* private */
    struct buf bytes;
};

void multi_queue_init(struct multi_queue *q);
void multi_queue_deinit(struct multi_queue *q);
void multi_queue_clear(struct multi_queue *q);
uint64_t multi_queue_memory(const struct multi_queue *q);
/* Gives the queued scripts other rights. After TOO_LARGE, the queue lacks some commands. */
MUST_CHECK enum status multi_queue_restrict(struct multi_queue *q, struct bytes rights);

/* Copies a command in. Returns TOO_LARGE and adds nothing if it exceeds a LIMIT_MULTI_… limit. */
MUST_CHECK enum status multi_queue_add(struct multi_queue *q, const struct txn_command *command);

/* This is a place in a queue. All zeros is its start. */
struct multi_cursor {
    size_t command;
    size_t arg;
    size_t byte;
};

/* Does the work of multi_queue_list for the command at the cursor only, and passes it. */
void multi_queue_next(const struct multi_queue *q,
                      struct multi_cursor *cursor,
                      struct txn_command *commands,
                      struct bytes *args);
/*
 * Fills commands[q->count] in order, with their arguments in args[q->arg_count]. The arguments
 * point into the queue and are valid until it changes.
 */
void multi_queue_list(const struct multi_queue *q,
                      struct txn_command *commands,
                      struct bytes *args);

#endif
