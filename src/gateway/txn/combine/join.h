/* The combiner hands the router's JOINED rounds to these functions. */
#ifndef GATEWAY_TXN_COMBINE_JOIN_H
#define GATEWAY_TXN_COMBINE_JOIN_H

#include "gateway/txn/combine/member.h"

/* Returns false if the request cannot be joined with others. */
bool join_examine(const struct txn_manager *m,
                  const struct router_request *request,
                  struct round_candidate *c);
/* Borrows the requests of the round, and sends them. It is in `joins` until it has ended. */
void join_start(struct txn_manager *m,
                struct list *joins,
                struct router_pipeline *pipeline,
                const struct round *round);
/* Only frees memory. */
void join_destroy_all(struct list *joins);

#endif
