/* This service has the leader of each group compare its replicas, and serves DOUGONG VERIFY. */
#ifndef GATEWAY_SCRUB_SCRUB_H
#define GATEWAY_SCRUB_SCRUB_H

#include "gateway/routine/routine.h"
#include "model/data/group_set.h"

struct scrub_step;

/* The owner sets the fields up to `chunk_bytes`. All pointers are borrowed. */
struct gateway_scrub {
    struct routines *routines;
    struct cuts *cuts;
    const struct router_group *groups;
    const struct group_set *held; /* the groups that have a replica here */
    /* Returns how much has arrived of the group's snapshot that has got furthest; 0 for none. */
    uint64_t (*snapshot_bytes)(void *owner, uint32_t group);
    void *owner;
    uint64_t interval_ms;    /* With 0, only DOUGONG VERIFY starts a scrub. */
    uint32_t chunk_bytes;    /* 0 selects the default */
    uint64_t compared_bytes; /* by this node as a leader; the owner only reads this */
    /* private */
    struct scrub_step *step; /* NULL unless the routine runs */
    uint64_t start_us;
    uint64_t look_us; /* when it next looks for a group that is due */
    uint64_t order;   /* of the latest DOUGONG VERIFY */
    uint64_t order_us;
    uint32_t group;     /* of the running or last step */
    uint32_t late_node; /* It has not answered the last question of late_group in time; or 0. */
    uint32_t late_group;
    bool is_alive;
    bool is_asking_turn;
    uint64_t turn_ends_us;
};

extern const struct service scrub_service;

/* Call this in every turn in which the node runs. */
void scrub_flush(struct gateway_scrub *g);

/* Returns true while no other node may begin to rebuild itself. Otherwise it asks for that turn. */
bool scrub_has_rebuild_turn(struct gateway_scrub *g);

/* This describes the groups that the node leads. */
struct scrub_summary {
    uint64_t age_ms;       /* of the oldest scrub; the node's uptime stands for a missing one */
    uint64_t found_age_ms; /* of the last replica that was outvoted */
    uint32_t found_node;   /* which had it; 0 if there was none within SCRUB_REMEMBERED_MS */
    uint32_t found_group;
    uint32_t found;    /* groups that have had such a replica within SCRUB_RECENT_MS */
    uint32_t disputed; /* groups */
    uint32_t disputed_group;
    uint32_t unscrubbed; /* groups that have never been scrubbed */
};

#define SCRUB_RECENT_MS (UINT64_C(24) * 3600 * SECOND_MS)
#define SCRUB_REMEMBERED_MS (7 * SCRUB_RECENT_MS)

struct scrub_summary scrub_summarize(const struct gateway_scrub *g);

#endif
