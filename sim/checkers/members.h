/*
 * The roster follows the maps, the replica ids and the members of each group, as `watch` samples
 * them, and checks the rules of moving (MOVE-1, MOVE-9, MOVE-10, MOVE-11).
 */
#ifndef SIM_CHECKERS_MEMBERS_H
#define SIM_CHECKERS_MEMBERS_H

#include "planning/placement/map.h"
#include "sim/machine/env.h"

#define ROSTER_GROUPS_MAX SIM_GROUPS_MAX
/* No run admits more nodes than this. */
#define ROSTER_NUMBERS_MAX 32u

struct roster_group; /* defined in members.c */

struct roster {
    struct sim_network *network;
    struct map *map;    /* the newest that any node has had; NULL until the cluster is formed */
    uint64_t created;   /* replicas that were seen to begin after the founding */
    uint64_t destroyed; /* replicas that were seen to go from a running node */
    /* private */
    struct roster_group *groups;
    struct buf sums;                /* the checksum of each epoch's map, or 0 */
    uint32_t epochs[SIM_NODES_MAX]; /* of each machine's map at the last sample */
    bool was_forced;
    bool was_left_alone; /* One of the last two nodes was removed. */
};

void roster_init(struct roster *r, struct sim_network *network);
void roster_deinit(struct roster *r);
void roster_see_map(struct roster *r, const struct sim_env *e);
/* Notes that one process has another replica of the group than before. An id is 0 for none. */
void roster_see_replica(struct roster *r, uint32_t group, uint64_t id_before, uint64_t id);
/* Checks the members that the newest leader has, against each machine's view of the group. */
void roster_see_members(struct roster *r,
                        uint32_t group,
                        const struct sim_env *leader,
                        const struct node_group seen[SIM_NODES_MAX]);

/* Returns the fewest voters that any group was last seen to have committed. */
unsigned roster_voters_least(const struct roster *r);
/* Returns the machine whose disk belongs to this node, or NULL. */
struct sim_env *roster_machine(const struct roster *r, uint32_t number);
/* Returns whether all nodes have the newest map, and it has no moves and the true health of all. */
bool roster_is_agreed(const struct roster *r);
/*
 * Fails the run if a store has rows of a group that is elsewhere. Stores that are synced must
 * not have rows of an earlier replica, or client records of a node that is gone, either.
 */
void roster_audit_rows(const struct roster *r, bool is_synced);
void roster_print(const struct roster *r, struct buf *out);

#endif
