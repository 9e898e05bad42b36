/* These commands append to a transaction client's list and read it, in each of its shapes
 * (transactions.h). */
#ifndef SIM_CLIENTS_TXN_LISTS_H
#define SIM_CLIENTS_TXN_LISTS_H

#include "sim/clients/txn/words.h"

/* Returns whether an append takes two commands. */
static inline bool shape_needs_multi(enum shape shape)
{
    return shape == SHAPE_SET || shape == SHAPE_SORTED_SET;
}

/* Adds the key that holds the list's elements. A set leaves the list's own name to its string. */
void deal_add_holder(struct txn_client *c, struct words *w, uint32_t list);
/* Writes an append to the list or a read of it, and adds the expected replies to `items`. */
void deal_put_step(struct txn_client *c,
                   struct buf *out,
                   struct items *items,
                   bool is_write,
                   uint32_t list);
/*
 * Queues a SORT that reads the strings beside the sets in use. No argument names those keys, so the
 * gateway finds them only as it runs, while other clients append to them.
 */
void deal_put_sort(struct txn_client *c, struct buf *out);

#endif
