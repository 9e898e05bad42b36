/*
 * This module gives each node its share of seats, with the fewest moves: weighted rendezvous
 * hashing with bounded loads, started from where the groups are. A seat is a copy for the planner,
 * and a leadership for leaders.c. Only data groups count.
 */
#ifndef PLACEMENT_BALANCE_H
#define PLACEMENT_BALANCE_H

#include "planning/placement/domains.h"

/* A node is hot if its load is so many percent of its share of the load. */
#define BALANCE_HOT_PERCENT 120u
#define BALANCE_WORTH_MAX 2

struct balance;

struct balance_rules {
    /* Returns true if `to` may have the seat of `from`, when the group's seats are these. */
    bool (*may_take)(const struct balance *b,
                     uint32_t group,
                     const struct seats *seats,
                     uint32_t from,
                     uint32_t to);
    /*
     * Returns how much of a move it saves if the node has a seat of the group: from 0, which it
     * must be for a node without a replica, to BALANCE_WORTH_MAX.
     */
    int32_t (*worth)(const struct balance *b, uint32_t group, uint32_t node);
};

struct balance {
    const struct map *map;
    const struct balance_rules *rules;
    struct seats *seats;                    /* at [group] */
    double shares[LIMIT_NODES + 1];         /* at [node], as are the others */
    uint32_t held[LIMIT_NODES + 1];         /* Invariant: the number of its seats in data groups. */
    uint64_t held_mib[LIMIT_NODES + 1];     /* the size of those groups */
    uint64_t arriving_mib[LIMIT_NODES + 1]; /* the size of those of them that it has yet to get */
    uint64_t hashes[LIMIT_NODES + 1];
    uint32_t chains_left;
};

/* All groups start without seats, and all shares at 0. */
void balance_init(struct balance *b, const struct map *map, const struct balance_rules *rules);
void balance_deinit(struct balance *b);
/* Gives the seat of `from` to `to`, or with `from` 0 adds a seat. */
void balance_move(struct balance *b, uint32_t group, uint32_t from, uint32_t to);
/* Takes one seat away. */
void balance_drop(struct balance *b, uint32_t group, uint32_t node);
/* Takes all seats of the group away. */
void balance_unseat(struct balance *b, uint32_t group);

/* Returns the group's size, or 0 if the node has a complete copy. */
uint32_t balance_lacking_mib(const struct balance *b, uint32_t group, uint32_t node);

/* This finds the best of the nodes that are offered for a seat. It starts as {.group = g}. */
struct balance_choice {
    uint32_t group;
    uint32_t node;
    uint32_t cost;
    double score;
    uint64_t hash;
};
/* The lowest cost wins, then a node that lacks its share, and then the rendezvous score. */
void balance_offer(const struct balance *b, struct balance_choice *c, uint32_t node, uint32_t cost);

/* Returns true if some node is more than one seat away from its share. */
bool balance_is_uneven(const struct balance *b);
/* Brings each node to its share, rounded up or down, as far as that needs no further move. */
void balance_rearrange(struct balance *b);
/* Does the same with as few moves as it takes. */
void balance_even_out(struct balance *b);
/*
 * If a node is hot, exchanges one of its groups for a quieter one of another node, so that both
 * hold as many as before. loads are at [group]. Returns false if no node is hot, or no exchange
 * helps.
 */
bool balance_cool(struct balance *b, const uint64_t *loads);

#endif
