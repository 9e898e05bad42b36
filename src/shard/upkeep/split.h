/* The leader finds a moment for SPLIT, and every replica applies it. */
#ifndef SHARD_UPKEEP_SPLIT_H
#define SHARD_UPKEEP_SPLIT_H

#include "shard/shard.h"

/* This is the argument of SPLIT. */
struct split_order {
    uint32_t epoch; /* of the map that planned it */
    uint16_t child;
    uint16_t border;       /* 0 calls the plan off. */
    uint64_t config_index; /* of the configuration whose members the map has given a child */
};

/*
 * Has this leader try to log the order. The attempt may fail, so repeat the call until
 * shard_split_epoch has reached the order's epoch. The range then tells how the plan has ended.
 */
void shard_split(struct shard *s, const struct split_order *order);
uint32_t shard_split_epoch(const struct shard *s);
/* Returns true while so many pages wait for their removal that no attempt begins. */
bool shard_has_much_garbage(const struct shard *s);
/* Returns true from the start of an attempt until its SPLIT is applied or lost. */
bool shard_is_splitting(const struct shard *s);
/* Returns how many rows the state has besides its head rows. */
uint64_t shard_stored_rows(const struct shard *s);

/* The rest is private to the room. */

/* An attempt holds back whatever would keep the group from coming to rest. */
enum split_hold {
    SPLIT_HOLDS_NONE,
    SPLIT_HOLDS_VOTES,
    SPLIT_HOLDS_WRITES, /* because they leave chores */
};

/* It is all zero unless this node leads. */
struct split_attempt {
    struct split_order order;
    enum split_hold hold; /* Invariant: a hold has an end, and an order with a border. */
    uint64_t until_us;    /* the end of the hold, or of the rest after it */
    uint64_t began_us;    /* of the hold */
    unsigned failures;    /* holds in a row at whose end a large transaction was open */
    uint64_t proposal;    /* number of the last one with a SPLIT */
};

static inline bool split_holds(const struct split_attempt *a, const struct command *command)
{
    return a->hold == SPLIT_HOLDS_WRITES ||
           (a->hold == SPLIT_HOLDS_VOTES &&
            (command->id == COMMAND_ID_TXNPREPARE || command->id == COMMAND_ID_TXNRESERVE));
}

void shard_split_flush(struct shard *s);
MUST_CHECK enum status shard_split_validate(const struct shard *s, struct bytes argument);
MUST_CHECK enum status shard_split_apply(struct shard *s, const struct command_call *call);

#endif
