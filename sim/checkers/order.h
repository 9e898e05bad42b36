/*
 * Checks that a connection's commands take effect in order (ORD-7). A writer pipelines SET data n
 * and SET flag n, and a reader pipelines GET flag and GET data. The flag must never be newer than
 * the data. After a refusal or an unknown outcome the writer moves to a new pair of keys.
 */
#ifndef SIM_CHECKERS_ORDER_H
#define SIM_CHECKERS_ORDER_H

#include "base/bytes.h"
#include "sim/machine/world.h"

#define ORDER_ROUNDS_MAX 100u

struct order_pair {
    unsigned rounds;                    /* rounds sent, numbered from 1 */
    bool is_done[ORDER_ROUNDS_MAX + 1]; /* SET data n was answered OK */
};

struct order_sight {
    unsigned pair;
    int64_t flag;
    int64_t data;
};

struct order {
    struct world *world;
    struct order_pair *pairs; /* the last one is in use */
    unsigned pair_count;
    struct order_sight *sights;
    size_t sight_count;
    size_t sight_capacity;
};

void order_init(struct order *o, struct world *world);
void order_deinit(struct order *o);
static inline unsigned order_current(const struct order *o)
{
    return o->pair_count - 1;
}
/* Appends the next round's two SETs and sets *out_round. Returns false if the pair is used up. */
bool order_put_write(struct order *o, struct buf *out, int64_t *out_round);
/* Appends GET flag and GET data. */
void order_put_read(const struct order *o, struct buf *out);
/* Abandons the current pair of keys and starts a new one. */
void order_next_pair(struct order *o);
void order_saw(struct order *o, struct order_sight sight);
/* Fails the run if a reader saw a flag that was newer than its data. */
void order_check(struct order *o);

#endif
