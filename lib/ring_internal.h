/*
 * What the files of the library share. A static library cannot hide its functions, so those that
 * are not public begin with dougong_ring__.
 */
#ifndef RING_INTERNAL_H
#define RING_INTERNAL_H

#include <stdbool.h>

#include "dougong/ring.h"

struct member {
    struct dougong_ring_node node;
    uint32_t load;
    uint32_t label_size; /* The label is the start of the name that is hashed and compared. */
    uint64_t hash;       /* of the label */
    char name[];
};

struct point {
    uint32_t position;
    uint32_t member_index; /* in by_label */
};

/* The circle of positions is cut into equal arcs, at least as many as there are points. */
struct circle {
    struct point *points; /* ascending; a copy of the first follows at the highest position */
    uint32_t *arc_starts; /* for each arc, the index of the first point in it or after it */
    uint32_t point_count;
    uint32_t arc_shift; /* turns a position into its arc */
};

/* A change builds a second ring beside the first, and replaces that only if all went well. */
struct dougong_ring {
    struct dougong_ring_options options;
    uint32_t count;
    uint32_t load;
    uint64_t weight;
    struct member **by_age;
    struct member **by_label; /* This order breaks ties, so that the order of adding does not. */
    struct circle circle;
};

static inline bool is_product_less(uint32_t a, uint64_t b, uint32_t c, uint64_t d)
{
    uint64_t left_low = a * (b & UINT32_MAX);
    uint64_t right_low = c * (d & UINT32_MAX);
    uint64_t left = a * (b >> 32) + (left_low >> 32);
    uint64_t right = c * (d >> 32) + (right_low >> 32);
    return left != right ? left < right : (uint32_t)left_low < (uint32_t)right_low;
}

/*
 * Whether the member is below its bound for a total load that is greater by one. The bounds add up
 * to at least that total, so some member always is.
 */
static inline bool has_room(const struct dougong_ring *ring, const struct member *member)
{
    uint64_t allowed = (uint64_t)ring->options.load_percent * member->node.weight;
    return is_product_less(member->load, 100 * ring->weight, ring->load + 1, allowed);
}

/* What a scheme is asked: the first `count` members in the key's order, which must exist. */
struct query {
    const void *key;
    size_t key_size;
    size_t count;
    bool needs_room; /* Members without room are passed over. */
};

/* Builds ring->circle for the members; after a failure its parts still have to be freed. */
enum dougong_ring_status dougong_ring__circle_build(struct dougong_ring *ring);

void dougong_ring__circle_rank(const struct dougong_ring *ring,
                               const struct query *query,
                               struct member **out_members);
void dougong_ring__rendezvous_rank(const struct dougong_ring *ring,
                                   const struct query *query,
                                   struct member **out_members);
void dougong_ring__jump_rank(const struct dougong_ring *ring,
                             const struct query *query,
                             struct member **out_members);

uint32_t dougong_ring__ketama_label_size(const char *name, uint32_t name_size);
uint32_t dougong_ring__ketama_point_count(const struct dougong_ring *ring, uint32_t weight);
void dougong_ring__ketama_place(const struct member *member, uint32_t count, struct point *points);
uint32_t dougong_ring__ketama_position(const void *key, size_t key_size);

#endif
