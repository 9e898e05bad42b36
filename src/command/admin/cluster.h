/*
 * The replies of the DOUGONG subcommands. The node fills in these structs, and the writers encode
 * them as maps (flat arrays in RESP2). The verbs of the same names print the
 * same field names, so fields may be added but never renamed or removed. Pointers are borrowed for
 * the duration of the call.
 */
#ifndef COMMAND_ADMIN_CLUSTER_H
#define COMMAND_ADMIN_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"

/* This value means that no leader is known. Nodes are numbered from 1. */
#define CLUSTER_NODE_NONE 0u
/* The metadata group has no slots and holds the cluster's own tables. */
#define CLUSTER_GROUP_METADATA 0u

struct cluster_node_list {
    const uint32_t *nodes;
    size_t count;
};

/* These times hold clients up at one node. Each is 0 if there is none. */
struct blocking_times {
    uint64_t lock_delay_ms; /* the longest that is left in a group with a replica here */
    uint64_t paused_ms;     /* what is left of CLIENT PAUSE */
    uint64_t script_age_ms; /* of the script that has been running longest */
};

struct cluster_status {
    const char *cluster_id; /* hexadecimal; "" until the cluster is formed */
    uint32_t node;
    uint32_t node_count;
    uint32_t group_count; /* including the metadata group */
    bool is_formed;
    uint32_t groups_led; /* by this node */
    uint32_t groups_without_leader;
    uint32_t disks_full; /* connected nodes whose disk is full */
    /*
     * A healthy cluster is formed, has a leader for every group, has all nodes connected and with
     * free disk space, runs at the highest level that all of them understand, moves nothing, and
     * has no stalled voter.
     */
    bool is_healthy;
    const char *version;
    uint64_t uptime_s;
    uint32_t level;                            /* the cluster's level (base/level.h) */
    struct cluster_node_list upgrades_awaited; /* nodes that keep the level below ours */
    uint32_t map_epoch;
    uint32_t moves;
    const char *healing;  /* what is wrong and what is being done about it, in words, or "" */
    const char *splits;   /* which are planned, or why none is, in words */
    struct bytes loading; /* the id of the load that keeps the cluster closed, or nothing */
    struct blocking_times blocks;
    uint32_t copies;
    uint32_t failures_tolerated;
    bool is_standby;
};

struct cluster_node {
    uint32_t node;
    const char *peer;   /* peer address, or "" if unknown or none */
    const char *client; /* client address, or "" if unknown or none */
    bool is_self;
    bool is_connected;   /* always true for this node */
    bool is_disk_full;   /* the node accepts no writes */
    uint32_t groups_led; /* as far as this node knows */
    uint32_t replicas;
    const char *state; /* the names of enum map_state and map_health */
    const char *health;
    const char *zone;
    const char *host;
    uint32_t weight;
    bool is_preferred; /* for leaders */
    bool is_non_voting;
    uint64_t bytes; /* of its copies before compression */
    uint64_t disk_free_bytes;
    uint64_t disk_total_bytes; /* If it is 0, all three are unknown. */
    bool has_round_trip;
    bool has_lag;
    uint64_t round_trip_us; /* from this node */
    uint64_t lag_ms;
};

struct cluster_group {
    uint32_t group;
    uint16_t slot_first; /* unused for CLUSTER_GROUP_METADATA */
    uint16_t slot_last;
    uint32_t leader;
    struct cluster_node_list replicas; /* in the order of the group's table */
    struct cluster_node_list voting;   /* those of them that vote, according to the map */
    uint64_t reads_per_second;         /* These three are those of the whole cluster. */
    uint64_t writes_per_second;
    uint64_t bytes_per_second;
    uint64_t bytes; /* of one copy before compression; unknown unless is_counted */
    bool is_counted;
    /* Unless this node has a replica, the fields after is_here are unknown and shown as null. */
    bool is_here;
    uint64_t term;
    uint64_t applied_index;
    uint64_t commit_index;
    /* Learners, or fewer voters than replicas, mean that a replica is being replaced. */
    uint32_t voters;
    uint32_t learners;
};

struct cluster_place {
    struct bytes key;
    uint16_t slot;
    uint32_t group;
    uint32_t leader;
    struct cluster_node_list replicas;
};

/* Describes a transaction that this node coordinates, or that is prepared in a group it leads. */
struct cluster_transaction {
    /* The coordinator's node, start number and sequence number identify the transaction. */
    uint32_t node;
    uint32_t start_number;
    uint64_t sequence;
    bool is_coordinator;
    uint32_t group; /* where it is prepared; shown as null if is_coordinator */
    const char *state;
    uint64_t age_ms; /* as far as this node knows */
    const uint16_t *participants;
    size_t participant_count;
    const char *gateway; /* how the coordinator's node is: "connected", "absent" or "gone" */
};

/* The figures are those of a snapshot that is arriving. rows_total is 0 if none is. */
struct cluster_move {
    uint32_t group;
    uint32_t node;
    const char *action;
    const char *reason;
    uint64_t bytes; /* below 2^48 */
    uint64_t rows;  /* at most rows_total */
    uint64_t rows_total;
    uint64_t elapsed_ms;
};

/* Writes the whole reply to STATUS. */
void cluster_write_status(struct buf *reply, int resp, const struct cluster_status *status);
/* The replies to NODES, GROUPS, TRANSACTIONS and MOVES are arrays of these items. */
void cluster_write_node(struct buf *reply, int resp, const struct cluster_node *node);
void cluster_write_group(struct buf *reply, int resp, const struct cluster_group *group);
void cluster_write_transaction(struct buf *reply, int resp, const struct cluster_transaction *t);
void cluster_write_move(struct buf *reply, int resp, const struct cluster_move *move);
/* Writes the whole reply to LOCATE. */
void cluster_write_place(struct buf *reply, int resp, const struct cluster_place *place);

/* Writes an error reply, and returns false, unless the text is the id of a backup. */
bool cluster_backup_id_read(struct bytes text, uint64_t *out_id, struct buf *reply);

#endif
