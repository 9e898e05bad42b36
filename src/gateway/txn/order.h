/* The gateway's part in ordering the TIME and the messages of commits; private to the room. */
#ifndef TXN_ORDER_H
#define TXN_ORDER_H

#include "model/format/txn_message.h"

struct call;
struct txn;
struct txn_attempt;
struct txn_manager;

/* Returns whether the present attempt has messages if it commits. */
bool txn_publishes(const struct txn *t);
/* Returns the times of the last run here, if the groups are to check them. */
struct told_time txn_told_time(const struct txn *t);
/* Returns whether a run without effects must vote for the sake of these two. */
bool txn_needs_order(const struct txn *t);
/* A full disk must not end reads. Returns true if this one is to run again, without its order. */
bool txn_drops_order(struct txn *t, const struct call *refused);
/* Returns the `told` of a SCRIPTRUN. */
struct told_time txn_time_floor(struct txn_manager *m);
void txn_hear_time(struct txn_manager *m, const struct txn_answer *answer);
/* These give the txn its places: from the answer of its only group, or from all votes. */
void txn_place_by_answer(struct txn *t, const struct txn_answer *answer);
void txn_place_by_votes(struct txn *t, const struct txn_attempt *attempt);

#endif
