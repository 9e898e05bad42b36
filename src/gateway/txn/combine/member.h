/*
 * A member is what one stream adds to a combination: its first requests, which are plain commands
 * or transactions. Only the files of src/gateway/txn include this header.
 */
#ifndef GATEWAY_TXN_COMBINE_MEMBER_H
#define GATEWAY_TXN_COMBINE_MEMBER_H

#include "gateway/txn/internal.h"

/* This measures a request, a member or a combination. */
struct work_size {
    uint32_t commands;
    uint32_t keys;
    uint32_t bytes;
    uint64_t growth; /* what it may add to the data, if there is a limit */
    bool runs_here;  /* Some command needs the way GATEWAY, so all take it. */
    bool writes;
};

struct member {
    struct list link; /* in combination.members */
    struct router_stream *stream;
    struct list requests; /* struct router_request, lent by the router */
    uint32_t request_count;
    uint32_t vote_count; /* requests that write in several groups */
    uint32_t rounds;     /* that the requests would take one after the other */
    struct work_size size;
    bool is_apart; /* It shares no carrier, as it may exceed a limit. */
};

/* Adds to the sum and returns true, unless that would be too much for one combination. */
MUST_CHECK bool work_size_add(const struct txn_manager *m,
                              struct work_size *sum,
                              const struct work_size *more);

/* These return false if there is a sign that a group may not answer a vote (COMBINE-5). */
bool member_may_use(const struct txn_manager *m, uint32_t group);
bool member_may_use_all(const struct txn_manager *m, const struct txn_plan *plan);

/* Borrows the requests that are worth combining from an offered stream. Returns NULL for none. */
struct member *member_take(struct txn_manager *m, struct router_stream *stream);
/* Appends the member's commands, as entry_append encodes them. */
void member_append_commands(const struct member *member, struct buf *out);
/* Returns the transaction that has the command with this index, or NULL for a plain command. */
struct txn *member_txn_at(const struct member *member, uint32_t command);

/* These three free the member. They may call done() of its requests, and so free the stream. */
void member_return(struct txn_manager *m, struct member *member);
/* Takes one reply for each command off the front of *replies. */
void member_answer(struct txn_manager *m, struct member *member, struct bytes *replies);
/* Answers all writes with this UNKNOWNRESULT. */
void member_give_up(struct txn_manager *m, struct member *member, struct bytes error);

#endif
