/* This header defines struct node and is private to src/node. */
#ifndef NODE_NODE_INTERNAL_H
#define NODE_NODE_INTERNAL_H

#include "base/env/shares.h"
#include "base/level.h"
#include "base/metrics/rates.h"
#include "base/metrics/recent_events.h"
#include "base/stat.h"
#include "cluster/cluster.h"
#include "cluster/disk/disk.h"
#include "command/admin/admin.h"
#include "gateway/backups/backups.h"
#include "gateway/changes/change_feed.h"
#include "gateway/members/members.h"
#include "gateway/router/router.h"
#include "gateway/scrub/scrub.h"
#include "gateway/search/search.h"
#include "gateway/settings/settings.h"
#include "gateway/timeseries/timeseries.h"
#include "gateway/txn/combine/combine.h"
#include "gateway/users/users.h"
#include "model/evict/census_channel.h"
#include "model/evict/disk_limit.h"
#include "model/format/loading.h"
#include "model/keyspace/loans.h"
#include "node/node.h"
#include "planning/placement/map.h"
#include "ports/front/front.h"
#include "replication/consensus/read_index.h"
#include "replication/consensus/read_rounds.h"
#include "replication/peer/channel.h"
#include "replication/peer/peer_frame.h"
#include "replication/peer/peers.h"
#include "shard/shard.h"
#include "shard/snapshot/cuts.h"
#include "shard/snapshot/snapshots.h"
#include "storage/log/log.h"
#include "storage/store/store.h"

#define NODE_ELECTION_TIMEOUT_MS_DEFAULT 300u
/* The replicas here share this time budget for finding expired keys, ten times a second. */
#define NODE_EXPIRY_SCANS_US 10000u
/* With this many heartbeats per election timeout, a few can be late without an election. */
#define NODE_HEARTBEATS 5u
/* A write-back is due when the write buffer reaches one of these fractions of the two options. */
#define NODE_WRITE_BACK_PART 8u
#define NODE_WRITE_BACK_BUFFER_PART 32u
#define NODE_WRITE_BACK_BUFFER_PART_SMALL 64u /* under a tight memory limit */
#define NODE_WRITE_BACK_ROOM_PART 16u         /* of the disk's reserve */
/*
 * Applied entries kept for followers may use this fraction of buffer_memory, but each group gets at
 * least NODE_ENTRIES_BYTES_MIN.
 */
#define NODE_ENTRIES_PART 4u
#define NODE_ENTRIES_BYTES_MIN (256u * KIB)
/* Entries behind a snapshot that are not spooled may take this fraction of buffer_memory. */
#define NODE_PINNED_PART 2u
#define NODE_CACHE_MEMORY_DEFAULT (2u * STORE_CACHE_BYTES_DEFAULT)
/* After so long an absence a node is down, and others vote in its place. */
#define NODE_DOWN_MS_DEFAULT 10000u
#define NODE_DOWN_OUT_MS_DEFAULT (5u * 60u * 1000u)
#define NODE_SPREAD_AFTER_MS_DEFAULT 5000u
#define NODE_SPLIT_AFTER_MS_DEFAULT 20000u
/* A node fills at most so many new replicas at a time. The others are created when it is done. */
#define NODE_ARRIVALS_MAX 8u
/* A description of damage is truncated to this length, so that the hint still fits after it. */
#define NODE_DAMAGE_BYTES 300

/* This job creates DIR/users. A worker owns it while is_under_way is set. */
struct users_marker {
    struct env_work work;
    struct env *env;
    const char *dir;
    enum status status;
    uint64_t retry_us;
    bool is_under_way;
    bool is_written;
    struct buf copy;   /* of the users, as it was read at the start or is being written */
    int64_t version;   /* of the users in that copy, or 0 if that is not known */
    uint32_t checksum; /* of the copy on disk, or 0 */
};

/* Empty children wait until then for the splits that were planned up to this epoch. */
struct birth_wait {
    uint32_t epoch;
    uint64_t until_us;
};

struct last_backup {
    uint64_t wall_ms;
    uint64_t every_ms; /* Only a delta has this and the next. */
    uint64_t due_us;   /* of the next look */
    bool is_awaited;   /* The time is that since which the first delta has been expected. */
    bool is_known;
    bool is_fetching; /* A worker reads its row. */
};

/* This job notes damage in DIR/store. A worker owns it while is_under_way is set. */
struct damage_marker {
    struct env_work work;
    struct env *env;
    const char *dir;
    char name[sizeof "damaged.4294967295.18446744073709551615"];
    enum status status;
    uint64_t retry_us;
    bool is_under_way;
    bool is_written;
};

struct node_scrub {
    struct damage_marker marker;
    struct store_range own_rows; /* Its `done` is NULL unless they are being read. */
    uint64_t look_us;
    uint64_t finished_ms;   /* of the last scrub of the node's first group */
    uint64_t damaged_id;    /* of the replica in which damage was found, or 0 */
    uint64_t held_until_us; /* No compaction begins until then; 0 without damage. */
    uint32_t damaged_group;
    bool is_damaged;
    bool has_own_damage; /* in its loans or indexes */
    bool has_looked;
    bool wants_rebuild;
};

struct node {
    struct env *env;
    struct node_options options;
    struct settings settings; /* what CONFIG SET changes */
    struct command_admin admin;
    struct evict_settings maxmemory;       /* the newest that this node has heard of */
    struct evict_settings maxmemory_shown; /* by CONFIG GET and INFO */
    struct node_scrub scrub;
    bool is_stop_wanted; /* set by SHUTDOWN */
    bool is_store_open;
    bool has_caught_up;     /* A probe has found that since the start. */
    bool is_store_settling; /* A sync has begun since the leftovers were dropped at the start. */
    bool is_store_settled;  /* It has ended, so their generations may be used again. */
    bool is_last_sync;      /* The running sync began in NODE_STATE_SYNCING. */
    bool is_synced;         /* The final sync has completed. */
    bool skips_sync;
    bool is_log_closed;
    bool is_peers_closed;
    char log_dir[NODE_PATH_BYTES + 8];
    char store_dir[NODE_PATH_BYTES + 8];
    struct stats stats;
    uint64_t fetches_at_reset; /* The rates begin anew with CONFIG RESETSTAT. */
    struct rates rates;        /* per-second rates of some of the stats */
    struct recent_events recent_events;
    struct log log;
    struct store store;
    struct loans loans;
    struct indexes *indexes;
    struct ts_outbox outbox;
    struct birth_wait birth_wait;
    uint32_t recovered;          /* that of the map, once the feeds have begun anew */
    struct snapshots *snapshots; /* NULL: the store is volatile */
    struct cuts *cuts;
    struct loading_state asked_load; /* that of group 0; all zeros while a replica here knows it */
    struct last_backup last_backup;
    struct last_backup refused_loss;
    struct last_backup last_delta;
    uint64_t last_save_ms;     /* when a client of this node last sent SAVE or BGSAVE, or 0 */
    uint64_t ignored_settings; /* a bit for the hash of each that the log has warned of */
    struct disk disk;
    struct disk_limit disk_limit;
    uint64_t disk_limit_looks; /* disk.watch.looks when writes last got a budget */
    struct disk_evictions disk_evictions;
    uint32_t group_admitted_last; /* Its waiting writes were the last to get room. */
    struct census *census;
    struct census_channel *census_channel;

    struct cluster cluster;
    struct users_marker users_marker;
    struct peers *peers;
    struct channels channels;
    struct tls *tls;      /* NULL without options.tls */
    uint64_t tls_changer; /* id of the client whose CONFIG SET is under way */
    struct read_rounds *rounds;
    struct read_index *read_index;
    struct slot_table slots;
    struct router_group *groups;    /* [0 … slots.group_max] */
    struct router_group *retired;   /* replicas that were here, while workers still use them */
    struct group_set held;          /* Invariant: these are the `groups` with a replica. */
    struct message_entries entries; /* scratch */
    struct router *router;
    struct txn_manager *txn;
    struct combiner *combiner;
    struct scripts scripts;
    struct shard_turn shard_turn;
    struct routines routines;
    struct node_services {
        struct gateway_scripts scripts;
        struct gateway_users users;
        struct gateway_settings settings;
        struct gateway_backups backups;
        struct gateway_members members;
        struct gateway_scrub scrub;
        struct gateway_search search;
        struct gateway_timeseries timeseries;
    } services;
    struct pubsub *pubsub;
    struct key_counts *key_counts;
    struct server_figures *server_figures; /* NULL without siblings */
    uint64_t announce_us; /* when its leaders next announce their commits to pub/sub */
    struct sentinel *sentinel;
    struct waits *waits;
    struct recency *recency;
    struct buf filled_name; /* scratch */
    struct locker *locker;
    struct notify *notify;
    struct change_feed *change_feed;
    struct notify *znode_feed;
    struct slot_table znode_slots;  /* has only group 1, which keeps ZooKeeper's tree for good */
    struct topology *topologies[2]; /* at [is_tls]; NULL without such a port for Cluster clients */
    struct epoch_channel *epoch_channel; /* node_topology.c */
    struct ensemble *ensemble;
    struct server server;
    struct front front;
    struct env_timer guest_timer;

    uint64_t ready_us;       /* how long node_start took */
    uint64_t replayed_bytes; /* of the log, since its replay last asked for a write-back */
    uint64_t startup_bytes;  /* see readings_start */
    void (*stopped)(void *owner);
    void *stopped_owner;
};

/* node.c */
void node_move(struct node *node, enum node_state to);
void node_create_peers(struct node *node);
/* Opens the store, creates the replicas, and replays the log into them. */
MUST_CHECK enum status node_replay(struct node *node, struct error *error);
/* Opens all that the identity of a member leads to, and starts serving. */
MUST_CHECK enum status node_open_member(void *owner, struct error *error);

/* node_indexes.c */
/* Reads the indexes from the store, which has just been opened. */
MUST_CHECK enum status node_open_indexes(struct node *node, struct error *error);
/* These two implement the store's options. */
bool node_will_derive(void *owner);
MUST_CHECK enum status node_derive(void *owner, struct store_derivation *d);
void node_indexes_flush(struct node *node);

/* node_stop.c */
/* Advances this node's stop, and answers other nodes that stop. Call it at the end of each turn. */
void node_stop_flush(struct node *node);
/* Tells the owner that the node has stopped. */
void node_stop_end(struct node *node);

/* node_peers.c: connections to other nodes, and their messages. */
/* The owner of these events is node->cluster. */
extern const struct peer_events node_peer_events;
void node_channels_init(struct node *node);

/* node_groups.c: the replicas on this node. */
void node_create_groups(struct node *node);
/* Creates one replica, which has no share of the budgets yet. */
void node_create_group(struct node *node, uint16_t number, uint32_t placed);
/* Lets go of the replicas of which the replayed log had nothing. */
void node_drop_unbegun(struct node *node);
/* Starts the replicas, which may then vote. Call it once the cluster is formed. */
MUST_CHECK enum status node_start_groups(void *owner, struct error *error);
/* Creates and retires replicas until they are those of the durable map. Call it periodically. */
void node_update_replicas(void *owner);
/* Tells the router and the listeners where the group is. */
void node_update_route(void *owner, uint32_t group);
void node_destroy_groups(struct node *node);
static inline uint32_t node_groups(const struct node *node)
{
    return node->groups == NULL ? 0 : node->cluster.group_count;
}
/* Returns the size of `groups`. A replica may be here before the slot table has its group. */
static inline uint32_t node_groups_max(const struct node *node)
{
    return node->groups == NULL ? 0 : node->slots.group_max + 1;
}

/* node_splits.c: cluster_options.note_split */
void node_note_split(void *owner, uint32_t parent, uint32_t child);

/* node_services.c */
void node_services_create(struct node *node);

/* node_recovery.c */
void node_recover(void *owner,
                  const struct recovery_order *order,
                  struct recovery_report *report,
                  struct buf *out);
void node_note_recovery(struct node *node);

/* node_births.c: the first states of groups that splits have made. */
/* Finds the states in shared homes that no replica has. Call it after replay. */
MUST_CHECK enum status node_births_recover(struct node *node, struct error *error);
void node_births_flush(struct node *node);
/* Returns true if this replica is about to get a birth state, and so should ask for no snapshot. */
bool node_awaits_birth(struct node *node, uint32_t child);
/* Implements snapshots_options.may_take. */
bool node_may_take_snapshot(void *owner, uint32_t group, const struct state_row *row);

/* node_start.c */
/* Returns true if the store's synced state survives a restart. */
static inline bool node_store_lasts(const struct node *node)
{
    return !node->options.is_store_volatile;
}
/* Sets log_dir and store_dir. */
MUST_CHECK enum status node_name_dirs(struct node *node, struct error *error);
MUST_CHECK enum status node_open_dir(struct node *node, struct error *error);
/* Returns NULL unless the directory is encrypted. Its identity must be unlocked. */
const struct cipher_key *node_data_key(const struct node *node);
/* Appends advice for the operator to the error if s is CORRUPT. Returns s. */
enum status node_add_hint(struct node *node, enum status s, struct error *error);
MUST_CHECK enum status node_open_store(struct node *node, struct error *error);
void node_finish_store(struct node *node);
MUST_CHECK enum status node_open_log(struct node *node, struct error *error);

/* node_disk.c: the events of disk, log and store. */
MUST_CHECK enum status node_open_disk(struct node *node, struct error *error);
void node_segment_starts(void *owner);
/* These implement the callbacks of store_options. */
void node_write_back_starts(void *owner, bool is_sync);
bool node_holds_write_back(void *owner);
void node_written_back(void *owner);
void node_synced(void *owner);

/* report/cluster.c: command_server.cluster */
void node_write_cluster(void *owner,
                        enum command_cluster what,
                        struct bytes key,
                        uint8_t resp,
                        struct buf *reply);

/* report/metrics.c */
void node_write_metrics(struct node *node, int resp, struct buf *reply);

/* report/last_backup.c */
/* Gets when the last good backup ended, or 0 for never. Returns false if this node cannot tell. */
bool node_last_backup(struct node *node, uint64_t *out_wall_ms);
void node_last_backup_flush(struct node *node);

struct delta_ages {
    uint64_t every_ms; /* 0 unless this node knows that deltas are expected */
    uint64_t delta_ms;
    uint64_t standby_ms;
    bool awaits_first;
    bool refuses_loss;
    bool is_switching_over;
    bool is_standby;
};

struct delta_ages node_delta_ages(struct node *node);

/* node_eviction.c */
void node_eviction_flush(struct node *node);
/* Returns the bytes of all groups, if the cluster has ever had settings for maxmemory. */
uint64_t node_data_bytes(const struct node *node);

/* node_guest.c */
void node_guest_start(struct node *node);

/* node_tls.c */
MUST_CHECK enum status node_tls_start(struct node *node, struct error *error);

/* node_admin.c: command_server.admin */
void node_admin_init(struct node *node);
struct server_cluster node_server_cluster(struct node *node);
/* Sets maxclients. Call it once all other users of file descriptors have taken their share. */
void node_admin_fit_clients(struct node *node);
/* Requests a stop at the end of this turn. Returns false if the owner does not allow that. */
bool node_want_stop(void *owner);
/* Carries out a pending SHUTDOWN. Call it at the end of each turn. */
void node_admin_flush(struct node *node);
/* Updates the rates. Call it at the end of each turn and before reading them. */
void node_note_rates(struct node *node);
/* Returns the sum of the applied indexes of all local replicas. */
uint64_t node_applied_entries(void *owner);

/* node_scrub.c */
/* Learns of damage that an earlier start has found. Call it before the store opens. */
void node_scrub_recall(struct node *node);
void node_scrub_flush(struct node *node);
uint64_t node_scrub_snapshot_bytes(void *cluster, uint32_t group);

/* node_locks.c */
void node_locks_create(struct node *node);
MUST_CHECK enum status node_locks_receive(struct node *node, struct bytes message);
/* Implements the shard's callback grant_expected. */
void node_wake_claim(void *owner, uint32_t group, uint64_t number);
/* These implement the shard's callbacks lock_notice, leases_passed, expects_level, awaits_floor. */
void node_lock_notice(void *owner, uint32_t group, const struct lock_notice *notice);
void node_leases_passed(void *owner, uint32_t group, uint64_t term, struct bytes stubs);
bool node_expects_locks(void *owner);
bool node_awaits_floor(void *owner);

/* node_waits.c */
void node_waits_create(struct node *node);
void node_waits_group_split(struct node *node, uint32_t child);
void node_waits_destroy(struct node *node);
/* Implements shard_options.key_changed. */
void node_key_changed(void *owner,
                      uint8_t database,
                      const struct bytes *key,
                      enum object_type type);
struct shard_waiters node_waiters_of(void *owner,
                                     uint32_t group,
                                     uint8_t database,
                                     struct bytes key);
/* Tells src/messaging/wait which groups this node leads, and has it send its records. */
void node_waits_flush(struct node *node);

/* node_recency.c */
void node_recency_create(struct node *node);
/* Warms the nodes that the map adds to a group. Call it before the route takes the map's row. */
void node_recency_share(struct node *node, uint32_t number);

/* node_topology.c: what clients in Cluster mode are told. */
void node_topology_create(struct node *node, struct front_options *ports);
void node_topology_flush(struct node *node);
void node_topology_destroy(struct node *node);

/* node_pubsub.c */
void node_pubsub_create(struct node *node);
void node_pubsub_flush(struct node *node, uint64_t now_us);

/* node_users.c */
struct acl_options node_users_options(struct node *node);
void node_users_flush(struct node *node);
/* Makes a file durable, unless it exists. This blocks, so it is for workers. */
enum status node_create_file(struct env *env, const char *dir, const char *name, struct bytes text);

/* node_limit.c */
void node_limit_start(struct node *node);
void node_limit_flush(struct node *node);
bool node_has_limit(void *cluster, uint32_t group, uint64_t version);
/* Returns true if growing writes get OOM. */
bool node_is_out_of_memory(const struct node *node);
/* Returns how much of a full cluster's data this node's replicas would have, by their slots. */
uint64_t node_limit_share(const struct node *node);

/* node_loading.c */
/* Returns the id of the load that keeps a replica of this node closed, or nothing. */
struct bytes node_loading(const struct node *node);
/* Returns the latest order of the load while the cluster is a standby, and otherwise NULL. */
const struct loading_order *node_standby(const struct node *node);
enum replication_role node_role(const void *owner);
void node_loading_flush(struct node *node);

/* node_notify.c */
void node_notify_create(struct node *node);
void node_notify_write(void *owner, uint32_t writer, uint32_t group, uint64_t sequence);

/* node_turn.c */
void node_turn(void *owner);
void node_turn_of_guest(void *owner);

/* node_memory.c */
void node_memory_flush(struct node *node);
bool node_has_memory_for_entries(const void *owner);

#endif
