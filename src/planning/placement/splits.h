/* These pure functions decide whether groups should split, which one, and where. */
#ifndef PLACEMENT_SPLITS_H
#define PLACEMENT_SPLITS_H

#include "model/data/traffic.h"
#include "planning/placement/map.h"

/* A disk that is fuller than this, or a leader's loop that is busier, calls for splits. */
#define SPLITS_DISK_PERCENT 50u
#define SPLITS_BUSY_PERCENT 70u
/* A disk that is fuller than this cannot wait to see whether that lasts. */
#define SPLITS_DISK_URGENT_PERCENT 80u
/* Fewer samples say nothing about the work. */
#define SPLITS_SAMPLES_MIN 64u
/* A smaller group is not split for being larger than the others. */
#define SPLITS_LARGE_BYTES ((uint64_t)256 * MIB)
#define SPLITS_TEXT_BYTES 160u

/* This is what the nodes have measured. */
struct split_facts {
    uint64_t bytes[BAND_COUNT];
    const struct traffic *traffic;
    uint32_t disk_percent; /* of the fullest disk */
    uint32_t failed;       /* a group whose split was called off, and which now comes last; or 0 */
    bool is_busy;          /* Some leader's loop is. */
    bool is_counting;      /* The bytes of some group are not known yet. */
};

struct split_choice {
    enum map_cause cause; /* NONE if nothing is to split; then only `text` is set */
    uint32_t parent;
    uint32_t border;
    bool is_series; /* The cluster has too few groups, and not just one that stands out. */
    bool is_prompt; /* The cause is not of the kind that may pass. */
    char text[SPLITS_TEXT_BYTES]; /* what is planned or why nothing is, for the operator */
};

/* Returns how many groups are enough for so many nodes. */
uint32_t splits_goal(uint32_t nodes);
/* Returns true, and the reason, if the map alone rules out automatic splits (SPLIT-22). */
bool splits_are_ruled_out(const struct map *map, char out_text[SPLITS_TEXT_BYTES]);
/*
 * Returns how many nodes it takes to relieve the busiest one clearly, with the splits that would
 * follow. Returns 0 if no number does, or if the traffic is too little to tell.
 */
uint32_t splits_nodes_to_gain(const struct map *map, const struct traffic *traffic);
struct split_choice splits_choose(const struct map *map, const struct split_facts *facts);
/*
 * Plans the split that an operator has asked for, of the largest group if `group` is 0. It fails as
 * map_plan_split does.
 */
MUST_CHECK enum status splits_order(struct map *draft,
                                    const struct split_facts *facts,
                                    uint32_t group,
                                    struct error *error);

#endif
