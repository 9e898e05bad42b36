/* The port learns through this interface how its node stands among the others (node/zookeeper). */
#ifndef FRONT_ZOOKEEPER_ENSEMBLE_H
#define FRONT_ZOOKEEPER_ENSEMBLE_H

#include "ports/front/zookeeper/traffic.h"
#include "shard/znodes/figures.h"

/* This says whether the node is in touch with the tree's group. */
struct zk_contact {
    const char *outage;     /* If not NULL, this is why it cannot serve, and will not soon. */
    uint64_t leaderless_ms; /* for how long it has heard no leader */
    uint64_t round_trip_ms; /* to the leader */
    bool has_leader;
};

enum zk_role {
    ZK_ROLE_FOLLOWER,
    ZK_ROLE_LEADER,
    ZK_ROLE_OBSERVER,
};

/* This is the node's server as a member of the ensemble. */
struct zk_member {
    enum zk_role role;
    uint32_t id;
    uint32_t voters;
    /* These four count the other members. */
    uint32_t learners;
    uint32_t synced_followers;
    uint32_t synced_without_vote; /* among those */
    uint32_t synced_observers;
    uint64_t leader_age_ms;
    struct extremes leaderless_ms; /* the times without a leader that have ended */
    struct zk_traffic traffic;
};

/* The files are 0 if the system does not tell them. */
struct zk_machine {
    const char *store_dir;
    const char *log_dir;
    uint64_t store_bytes;
    uint64_t log_bytes;
    uint64_t open_files;
    uint64_t files_max;
};

struct zk_ensemble {
    struct zk_contact (*contact)(struct zk_ensemble *e);
    /* Returns what the leader has last told, or zeros. */
    struct tree_figures (*tree)(struct zk_ensemble *e);
    struct zk_member (*member)(struct zk_ensemble *e);
    struct zk_machine (*machine)(struct zk_ensemble *e);
    /* These append the last lines of `conf` and of `envi`. */
    void (*write_members)(struct zk_ensemble *e, struct buf *out);
    void (*write_system)(struct zk_ensemble *e, struct buf *out);
    void (*reset_siblings)(struct zk_ensemble *e);
};

#endif
