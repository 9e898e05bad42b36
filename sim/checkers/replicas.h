/*
 * Samples all groups on all nodes and checks Raft's invariants: each term has at most one leader,
 * indexes only grow, and equal applied indexes mean equal states. It also counts leader changes.
 * This has nothing to do with the WATCH command.
 */
#ifndef SIM_CHECKERS_REPLICAS_H
#define SIM_CHECKERS_REPLICAS_H

#include "sim/checkers/members.h"

#define WATCH_GROUPS_MAX ROSTER_GROUPS_MAX
#define WATCH_NOBODY UINT32_MAX

struct watch_group; /* defined in replicas.c */

struct watch {
    struct world *world;
    struct sim_network *network;
    struct roster roster;
    struct slot_table slots; /* the newest that any node has had */
    uint32_t group_count;    /* the most groups seen on a node; 0 before bootstrap */
    uint64_t leader_changes;
    uint64_t transfers;   /* leaderships that ended while they were seen being handed over */
    bool are_terms_fixed; /* if set, an election fails the run */
    uint64_t snapshots;   /* snapshots that nodes were seen to receive */
    uint64_t segments_released;
    uint64_t segments_max;          /* the most segments seen in any log */
    uint64_t followed;              /* reads that followers were seen to answer */
    uint64_t followed_faults_first; /* the fault count at the first such read */
    uint64_t followed_faults_last;  /* the fault count at the last one */
    struct tally *early;            /* writes that followers were seen to answer */
    bool has_snapshot_amid_pages;   /* A node had pages just after it received a snapshot. */
    /* private */
    struct watch_group *groups;
    uint64_t looks;
    uint32_t compare_next;         /* the next group to compare */
    uint64_t boots[SIM_NODES_MAX]; /* the boot that each node's last sample came from */
    struct node_disk_stats disk[SIM_NODES_MAX];
    uint64_t followed_seen[SIM_NODES_MAX]; /* follower reads since the node started */
    uint64_t early_seen[SIM_NODES_MAX];    /* the same for writes */
    uint64_t rebuilds[SIM_NODES_MAX];      /* rebuild count when last seen whole */
};

void watch_init(struct watch *w, struct sim_network *network, uint32_t groups);
void watch_deinit(struct watch *w);
/* Forgets all terms, indexes and maps, because all nodes have gone back in time. */
void watch_forget(struct watch *w);
/* Starts sampling every 10 ms of virtual time. */
void watch_start(struct watch *w);
/* Call this after each turn of a node. */
void watch_see_slots(struct watch *w, const struct sim_env *e);
/* Takes one sample now. */
void watch_look(struct watch *w);
/* Returns a machine's view of a group at the last sample. */
const struct node_group *watch_seen(const struct watch *w, uint32_t group, unsigned node);
/* Returns the group's leader at the last sample if it is up, and otherwise WATCH_NOBODY. */
uint32_t watch_leader(const struct watch *w, uint32_t group);
/* Returns whether every group has a leader that is up. */
bool watch_is_led(const struct watch *w);
/*
 * Returns whether every group has a leader that has applied all the entries it inherited, and a
 * majority that is up and has the committed entries. Followers that wait for a snapshot do not.
 */
bool watch_can_commit(const struct watch *w);
/*
 * Returns true if the machine was never rebuilt, or if since its last rebuild all its replicas have
 * been seen in the roles that the map wishes, with the replicas that they replace removed.
 */
bool watch_is_whole(const struct watch *w, unsigned node);
/* Returns whether every group could go on committing if this machine died now. */
bool watch_can_spare(const struct watch *w, unsigned node);
/* Returns whether all nodes have the newest map, it is true, and their replicas are as it wishes.
 */
bool watch_is_placed(const struct watch *w);
/*
 * Returns whether a member has refused to start, for good. It never closes its start numbers, and
 * never finishes a copy.
 */
bool watch_has_refusal(const struct watch *w);
/*
 * Returns whether the cluster has converged: all running nodes have the same log and state in every
 * group, nothing is in flight, no committed entry is missing, all replicas are placed, and no log
 * has more than segments_max segments.
 */
bool watch_is_settled(struct watch *w, uint64_t segments_max);
/* Prints how the replicas differ, for a failure report. */
void watch_print(const struct watch *w, struct buf *out);
/* Makes any later election fail the run, unless a hand-over that spreads leaders causes it. */
void watch_fix_terms(struct watch *w);
bool watch_has_chores(const struct watch *w);
/* Returns the size of the entries that all nodes keep for the receivers of snapshots. */
uint64_t watch_spool_bytes(const struct watch *w);
/* Fails the run unless the pages and bands of each replica fit its objects. */
void watch_audit(struct watch *w);

#endif
