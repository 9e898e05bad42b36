/*
 * A member is what one pipeline adds to a combination: its first requests, which are plain commands
 * or transactions. Only the files of src/gateway/txn include this header.
 */
#ifndef GATEWAY_TXN_COMBINE_MEMBER_H
#define GATEWAY_TXN_COMBINE_MEMBER_H

#include "gateway/router/round.h"
#include "gateway/txn/internal.h"

/* No log takes such a read, so its leader or the gateway has to run it (COMMAND-4). */
static inline bool command_is_inexact_read(const struct command *command)
{
    return (command->flags & (COMMAND_INEXACT | COMMAND_WRITE)) == COMMAND_INEXACT;
}

struct member {
    struct list link; /* in combination.members */
    struct router_pipeline *pipeline;
    struct list requests; /* struct router_request, lent by the router */
    struct round round;
    bool is_apart; /* It shares no carrier, as it may exceed a limit. */
};

/* Adds to the sum and returns true, unless that would be too much for one combination. */
MUST_CHECK bool work_size_add(const struct txn_manager *m,
                              struct work_size *sum,
                              const struct work_size *more);

/* These return false if there is a sign that a group may not answer a vote (COMBINE-5). */
bool member_may_use(const struct txn_manager *m, uint32_t group);
bool member_may_use_all(const struct txn_manager *m, const struct txn_plan *plan);

/* Returns false if the request must run by itself (COMBINE-2, COMBINE-5). */
bool member_examine(const struct txn_manager *m,
                    const struct router_request *request,
                    struct round_candidate *c);
/* Borrows the requests of a COMBINED or JOINED round. */
struct member *member_take(struct router_pipeline *pipeline, const struct round *round);
/* Appends the member's commands, as entry_append encodes them. */
void member_append_commands(const struct member *member, struct buf *out);
bool member_publishes(const struct member *member);
/* Returns the transaction that has the command with this index, or NULL for a plain command. */
struct txn *member_txn_at(const struct member *member, uint32_t command);

/* Returns the commands of one request, as entry_append encodes them. */
struct bytes member_commands_of(const struct router_request *request);
/* Answers one request, which leaves its member. That may free the pipeline. */
void member_finish(struct txn_manager *m,
                   struct router_request *request,
                   enum txn_outcome outcome,
                   struct bytes reply);

/* These three free the member. They may call done() of its requests, and so free the pipeline. */
void member_return(struct txn_manager *m, struct member *member);
/* Takes one reply for each command off the front of *replies. */
void member_answer(struct txn_manager *m, struct member *member, struct bytes *replies);
/* Answers all writes with this UNKNOWNRESULT. */
void member_give_up(struct txn_manager *m, struct member *member, struct bytes error);

#endif
