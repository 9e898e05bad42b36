/* This header defines struct node and is private to src/node. */
#ifndef NODE_NODE_INTERNAL_H
#define NODE_NODE_INTERNAL_H

#include "base/level.h"
#include "base/stat.h"
#include "cluster/bootstrap.h"
#include "cluster/identity.h"
#include "cluster/load_report.h"
#include "cluster/stalls.h"
#include "cluster/status_message.h"
#include "command/admin/admin.h"
#include "consensus/read_index.h"
#include "consensus/read_rounds.h"
#include "disk/disk.h"
#include "front/front.h"
#include "gateway/router/router.h"
#include "gateway/txn/txn.h"
#include "log/log.h"
#include "metrics/rates.h"
#include "node/node.h"
#include "peer/channel.h"
#include "peer/peer_frame.h"
#include "peer/peers.h"
#include "placement/map.h"
#include "shard/shard.h"
#include "snapshot/snapshots.h"
#include "store/store.h"

#define NODE_PATH_BYTES 400u
#define NODE_ELECTION_TIMEOUT_MS_DEFAULT 300u
/* All groups share this time budget for finding expired keys, ten times a second. */
#define NODE_EXPIRY_SCANS_US 10000u
/* With this many heartbeats per election timeout, a few can be late without an election. */
#define NODE_HEARTBEATS 5u
/* Writes gather at most this long during a log write, so followers get them if the disk hangs. */
#define NODE_GATHER_US_MAX (100u * 1000u)
/* A write-back is due when the write buffer reaches this fraction of cache_memory. */
#define NODE_WRITE_BACK_PART 8u
/*
 * Applied entries kept for followers may use this fraction of buffer_memory, but each group gets at
 * least NODE_ENTRIES_BYTES_MIN.
 */
#define NODE_ENTRIES_PART 4u
#define NODE_ENTRIES_BYTES_MIN (256u * KIB)
/*
 * While a snapshot is being sent, all later entries are pinned, up to this fraction of
 * buffer_memory; beyond that the receiver must start over. The groups share this budget, so how
 * much a cluster can write while it fills a node does not depend on the number of groups.
 */
#define NODE_PINNED_PART 2u
/* Half of cache_memory is for the row cache and half for the engine. */
#define NODE_CACHE_MEMORY_DEFAULT (2u * STORE_CACHE_BYTES_DEFAULT)
/* At this interval, a node compares its replicas, and a leader its members, with the map. */
#define NODE_MEMBERS_MS 200u
/* A node is present if it was heard within this time, in which it sends two statuses. */
#define NODE_PRESENT_MS (2u * NODE_MESSAGE_EVERY_MS + 500u)
/* After so long an absence a node is down, and others vote in its place. */
#define NODE_DOWN_MS_DEFAULT 10000u
#define NODE_DOWN_OUT_MS_DEFAULT (5u * 60u * 1000u)
#define NODE_SPREAD_AFTER_MS_DEFAULT 5000u
/* A node fills at most so many new replicas at a time. The others are created when it is done. */
#define NODE_ARRIVALS_MAX 8u
/* A removed node that is empty and has not stopped after this time is cut off. */
#define NODE_FAREWELL_MS 30000u
/* A node that reads this at the end of a refusal stops, because it is no member any more. */
#define NODE_REMOVED "was removed from the cluster; to join again, empty its directory"
#define NODE_TOO_EARLY "all nodes must be up and upgraded first"
/* A leader waits this long after its election, or a failed handover, before it hands over. */
#define NODE_LEAD_MS_MIN 2000u
/* A stopping node waits at most this long for its heirs and for the other nodes. */
#define NODE_HAND_OVER_MS 3000u
#define NODE_HINT_BYTES (NODE_PATH_BYTES + 64u)
/* A description of damage is truncated to this length, so that the hint still fits after it. */
#define NODE_DAMAGE_BYTES 300
#define NODE_REASON_BYTES 128u
#define NODE_GROUP_METADATA 0u

enum node_state {
    NODE_STATE_CREATED,
    NODE_STATE_JOINING, /* Only the peers exist, and the seeds are asked for a number. */
    NODE_STATE_RUNNING,
    NODE_STATE_DRAINING, /* Input has stopped; commands are answered and groups handed over. */
    NODE_STATE_SYNCING,  /* The store is synced so that the next start has little to replay. */
    NODE_STATE_CLOSING,  /* Connections and the log are being closed. */
    NODE_STATE_STOPPED,
};

/* This is the request that publishes the node's client address below LEVEL_MAP. */
struct announcement {
    struct router_request request;
    struct router_stream stream;
    struct buf reply;
    struct buf key;
    struct buf value;
    struct env_timer timer;
    bool is_under_way;
};

/* This job writes a new level or map to DIR/node. A worker owns it while is_under_way is set. */
struct identity_write {
    struct env_work work;
    struct env *env;
    const char *dir;
    struct identity identity;
    enum status status;
    struct error error;
    bool is_under_way;
};

/* This job creates DIR/users. A worker owns it while is_under_way is set. */
struct users_mark {
    struct env_work work;
    struct env *env;
    const char *dir;
    enum status status;
    uint64_t retry_us;
    bool is_under_way;
    bool is_written;
};

/* A node keeps this for each group, besides its struct router_group. */
struct seat {
    uint64_t leads_since_ms; /* when it began to lead or last tried to hand over; 0 if it follows */
    uint64_t heir;           /* the replica that it has then tried; 0 if none */
    uint64_t round;          /* read round that proves its leadership for a report to the map */
    uint64_t round_term;     /* 0 if no round was asked for since the group's row changed */
    uint64_t term_logged;    /* the last term whose leader the log has */
    struct router_group retired; /* the replica that was here, while workers still use it */
};

/* A node keeps this for each other node, besides its struct node_fact. */
struct presence {
    uint32_t map_epoch;  /* of its newest map; 0 if it is not connected */
    uint32_t absent_ms;  /* counts only while the metadata group has a leader */
    uint32_t emptied_ms; /* since it is being removed and has no replica */
    struct buf progress; /* its last word on the snapshots that it is taking */
    /* These are of cluster/outages.c. */
    uint64_t heard_us;     /* peers_heard_us at the last tick */
    uint32_t silent_ms;    /* Counted in ticks, so that a pause of this node adds nothing. */
    uint32_t start_logged; /* start number of the process that the log has as connected, or 0 */
    uint32_t start_number; /* of the process that is connected, or 0 */
    bool has_stopped;      /* It said that it stops before its connection ended. */
    bool is_missed;        /* The log has it as lost or stopped. */
    /* These are of cluster/sightings.c. */
    struct sighting sightings[SIGHTING_SOURCE_COUNT];
    bool is_unlogged[SIGHTING_SOURCE_COUNT]; /* The log has an earlier one. */
    uint64_t batch_untold; /* The node has been told of all our batches below this one. */
    /* These are of cluster/copies.c. A stamp is 0 if there is none. */
    uint64_t stamp;       /* of the process that is connected, or was last */
    uint64_t asked_stamp; /* of the last claimant about which that process was asked */
    uint64_t twin_stamp;  /* of the last claimant that it has outlived; 0 unless it is connected */
    bool accuses;         /* Its last hello has shown this node to be outdated or a twin. */
};

/* This is the state of cluster/sightings.c, besides that in struct presence. */
struct sightings {
    uint32_t last;     /* No node with a higher number has been sighted. */
    bool has_unlogged; /* Some presence is_unlogged. */
    bool is_due;       /* Those are worth a batch of their own. */
    struct buf scratch;
};

/* This is the state of cluster/copies.c, besides that in struct presence. */
struct ban {
    enum identity_ban reason; /* Unless it is NONE, no peer is connected and the node will halt. */
    uint32_t replica_epoch_seen; /* These are the highest that the accuser knows of this node. */
    uint32_t start_number_seen;
    bool was_admitted;    /* This process has been connected to some node. */
    uint64_t twin_logged; /* stamp of the last twin of this node that it has logged */
};

/* This is the state of cluster/map_changes.c. */
struct keeper {
    struct router_request request;
    struct router_stream stream;
    struct buf reply;
    struct map *draft; /* the map being built or proposed, or NULL */
    bool is_under_way;
    uint64_t applied_read;  /* the metadata group's entry as of which its map was last read */
    uint32_t epoch_planned; /* the last map on which this node has run the planner */
    uint32_t losses;        /* proposals in a row that came too late */
    uint32_t pause_ticks;
    uint32_t applicant_count;
    struct map_profile applicants[PEER_GUESTS_MAX];
};

/* This is the state of cluster/spread.c. It is all zero unless this node leads the metadata group.
 */
struct spread {
    uint64_t began_ms; /* the current round */
    uint32_t hot_leader_rounds;
    uint32_t hot_holder_rounds;
    bool is_fit[LIMIT_NODES + 1]; /* at [number]; unchanged since the round began */
};

/* This is the state of cluster/join.c while the node waits to join. */
struct joining {
    struct env_timer timer;
    uint32_t waited_ms;
    bool was_answered;
    struct salt salt;   /* of the cluster's default user; all zeros until a member has told it */
    struct digest hash; /* of --requirepass, with that salt */
    char notice[PEER_REASON_BYTES_MAX + 1]; /* the last reason to wait that was logged */
};

/* This is the state of node_stop.c. */
struct stop {
    uint64_t began_us;
    uint64_t asked_us;
    bool has_asked; /* The other nodes have been asked whether this one may close. */
    bool skips_sync;
};

struct node {
    struct env *env;
    struct node_options options;
    struct settings settings; /* what CONFIG SET changes */
    struct command_admin admin;
    bool is_stop_wanted; /* set by SHUTDOWN */
    enum node_state state;
    bool is_store_open;
    bool has_started_groups;
    bool has_company;       /* There are or were other nodes, so their timers run. */
    bool is_store_settling; /* A sync has begun since the leftovers were dropped at the start. */
    bool is_store_settled;  /* It has ended, so their generations may be used again. */
    bool is_members_warned;
    bool is_bootstrap_warned;
    bool is_last_sync; /* The running sync began in NODE_STATE_SYNCING. */
    bool is_synced;    /* The final sync has completed. */
    bool is_log_closed;
    bool is_peers_closed;
    char log_dir[NODE_PATH_BYTES + 8];
    char store_dir[NODE_PATH_BYTES + 8];
    struct identity identity;
    struct stats stats;
    struct rates rates; /* per-second rates of some of the stats */
    struct log log;
    struct store store;
    struct snapshots *snapshots; /* NULL: the store is volatile */
    char damage_hint[NODE_HINT_BYTES];
    struct disk disk;
    uint64_t pace_told_us; /* node_lead_pace_us at the last status broadcast */

    struct bootstrap bootstrap;
    struct env_timer bootstrap_timer;
    struct joining joining;
    /* Replicas here follow identity.map, which is durable. Everything else follows this one. */
    struct map *map;
    uint64_t map_asked_us;
    struct map_profile profile;
    struct keeper keeper;
    struct spread spread;
    struct stop stop;
    char missing[NODE_REASON_BYTES];     /* the numbers of the nodes that do not answer, as text */
    struct node_fact facts[LIMIT_NODES]; /* status of node [number - 1] */
    struct presence presences[LIMIT_NODES];
    struct sightings sightings;
    struct ban ban;
    uint32_t level; /* highest level known to be confirmed by all nodes */
    struct identity_write identity_write;
    struct users_mark users_mark;
    char level_reason[NODE_REASON_BYTES];
    struct env_timer status_timer;
    struct env_timer members_timer;
    struct env_timer lead_timer;
    struct seat *seats; /* [0 … identity.groups] */
    struct load *load;  /* private to cluster/load.c */
    struct stalls *stalls;
    struct peers *peers;
    struct channels channels;
    struct tls *tls;      /* NULL without options.tls */
    uint64_t tls_changer; /* id of the client whose CONFIG SET is under way */
    struct read_rounds *rounds;
    struct read_index *read_index;
    struct slot_table slots;
    struct router_group *groups;    /* [0 … identity.groups] */
    struct message_entries entries; /* scratch */
    struct router *router;
    struct txn_manager *txn;
    struct scripts scripts;
    struct shard_turn shard_turn;
    struct catalog *catalog;
    struct pubsub *pubsub;
    struct waits *waits;
    struct buf filled_name; /* scratch */
    struct locker *locker;
    bool has_lost_majority;   /* The log says so of some group. */
    bool has_met_older_build; /* A peer since this start did not understand LEVEL_TERM_FLOOR. */
    uint64_t floor_due_us;    /* when writes stop waiting for that level; 0 until one has waited */
    struct notify *notify;
    struct server server;
    struct front front;
    struct announcement announcement;

    uint64_t ready_us;      /* how long node_start took */
    uint64_t startup_bytes; /* see info_start */
    void (*stopped)(void *owner);
    void *stopped_owner;
};

/* node.c */
void node_move(struct node *node, enum node_state to);
/* Opens all that the identity of a member leads to, and starts serving. */
MUST_CHECK enum status node_open_member(struct node *node, struct error *error);

/* node_stop.c */
static inline bool node_is_stopping(const struct node *node)
{
    return node->state >= NODE_STATE_DRAINING;
}
/* Returns true during the first NODE_HAND_OVER_MS of a stop. */
bool node_has_time_to_hand_over(const struct node *node);
/* Advances this node's stop, and answers other nodes that stop. Call it at the end of each turn. */
void node_stop_flush(struct node *node);
/* Tells the owner that the node has stopped. */
void node_stop_end(struct node *node);
/* Adds the stop to a status for that node. Returns how many bytes of it that node understands. */
size_t node_stop_describe(const struct node *node, uint32_t number, struct node_message *m);

/* node_peers.c: connections to other nodes, and their messages. */
const struct peer_events *node_peer_events(void);
void node_channels_init(struct node *node);

/* cluster/sightings.c: how far the other nodes are known to have come. */
/* These follow the kind in a MESSAGE_LINEAGE, before a list of sightings. Only append to them. */
enum lineage_message {
    LINEAGE_MESSAGE_SIGHTINGS = 1,
    LINEAGE_MESSAGE_CLAIMED = 2, /* This start claims to be the receiver's node. */
    LINEAGE_MESSAGE_ALIVE = 3,   /* The sender has outlived that claim. */
};
#define LINEAGE_MESSAGE_HEAD_BYTES 2u
static inline uint64_t node_stamp(const struct node *node)
{
    return lineage_newest(&node->identity.lineage)->stamp;
}
void node_sightings_init(struct node *node);
void node_sightings_deinit(struct node *node);
/* Sends nothing unless both builds know LEVEL_LINEAGE. */
void node_lineage_send(struct node *node,
                       uint32_t number,
                       enum lineage_message type,
                       struct bytes sightings);
MUST_CHECK enum status node_sightings_receive(struct node *node,
                                              uint32_t from,
                                              struct bytes message);
void node_sightings_connected(struct node *node, uint32_t number);
void node_sightings_disconnected(struct node *node, uint32_t number);
MUST_CHECK enum status node_sightings_replay(struct node *node,
                                             const struct log_record *record,
                                             struct bytes list,
                                             struct error *error);
/* Appends all sightings to the log, for a new segment. */
void node_sightings_repeat(struct node *node);
/* These run in every turn, before log_flush and before peers_flush. */
void node_sightings_flush(struct node *node);
void node_sightings_tell(struct node *node);
/* Call this every NODE_MEMBERS_MS, and the other just before the log is closed. */
void node_sightings_tick(struct node *node);
void node_sightings_stop(struct node *node);

/* cluster/copies.c: twins, outdated directories and emptied ones are kept out. */
/* Call this for a hello to which nothing else objects. */
enum peer_verdict node_copies_judge(struct node *node,
                                    const struct peer_hello *hello,
                                    const char **out_reason);
void node_copies_connected(struct node *node, const struct peer_hello *hello);
void node_copies_disconnected(struct node *node, uint32_t number);
/* Stores a ban and halts, if there is one. Call it at the end of each turn. */
void node_copies_flush(struct node *node);
/* These implement peer_events.introduce and .mistaken. */
uint32_t node_copies_introduce(void *owner, uint32_t number, uint8_t out_note[PEER_NOTE_BYTES_MAX]);
void node_copies_mistaken(void *owner, const struct peer_hello *hello, uint32_t target);
/* These take a LINEAGE_MESSAGE_CLAIMED and a LINEAGE_MESSAGE_ALIVE. */
void node_copies_claimed(struct node *node, uint32_t from, const struct sighting *claimant);
void node_copies_alive(struct node *node, uint32_t from, const struct sighting *claimant);
/* Returns false if the hello has no valid note. */
MUST_CHECK bool node_note_of(const struct peer_hello *hello, struct lineage_note *out_note);
/* Says why the directory must not be used and what to do, and returns INVALID. */
enum status node_ban_error(const struct node *node, enum identity_ban ban, struct error *error);

/* node_groups.c: the replicas on this node. */
void node_create_groups(struct node *node);
/* Lets go of the replicas of which the replayed log had nothing. */
void node_drop_unbegun(struct node *node);
/* Starts the replicas, which may then vote. Call it once the cluster is formed. */
MUST_CHECK enum status node_start_groups(struct node *node, struct error *error);
/* Creates and retires replicas until they are those of the durable map. Call it periodically. */
void node_update_replicas(struct node *node);
/* Tells the router and the listeners where the group is. */
void node_update_route(struct node *node, uint32_t group);
void node_destroy_groups(struct node *node);
static inline uint32_t node_groups(const struct node *node)
{
    return node->groups == NULL ? 0 : node->identity.groups + 1;
}

/* cluster/map_exchange.c: the newest map, and how it spreads. */
/* These numbers follow the kind in a MESSAGE_MAP, so only append to them. */
enum map_message {
    MAP_MESSAGE_EPOCH = 1, /* with the groups led, and the progress of incoming snapshots */
    MAP_MESSAGE_ASK = 2,
    MAP_MESSAGE_MAP = 3,
    MAP_MESSAGE_JOIN = 4,
    MAP_MESSAGE_WAIT = 5,
    MAP_MESSAGE_NEVER = 6,
    MAP_MESSAGE_LOAD = 7,
    MAP_MESSAGE_LEAD = 8,
    MAP_MESSAGE_STALLS = 9,
    MAP_MESSAGE_JOIN_HASHED = 10, /* a JOIN with the hash of the guest's password */
    MAP_MESSAGE_SALT = 11,
};
#define MAP_MESSAGE_HEAD_BYTES 2u
void node_map_message_start(struct buf *out, enum map_message type);
/* Sets node->map from the identity. Call it again when the cluster has formed. */
void node_map_load(struct node *node);
/* Takes over a stored map, and adopts it if it is newer than this node's. */
void node_map_adopt(struct node *node, struct map *map);
/* Does the same with a map's text. This implements catalog_options.map_stored. */
void node_map_stored(void *owner, struct bytes text);
/* Tells pubsub which nodes count for majorities. */
void node_map_count_nodes(struct node *node);
/* Sends the epoch of the map to a node. */
void node_map_tell(struct node *node, uint32_t number);
/* Returns true if a connected node has a newer map, and asks for it. */
bool node_map_is_stale(struct node *node);
MUST_CHECK enum status node_map_receive(struct node *node, uint32_t from, struct bytes message);
/* Returns false unless that node has reported a snapshot of the group that is on its way. */
bool node_map_progress(const struct node *node,
                       uint32_t number,
                       uint32_t group,
                       struct snapshot_progress *out);

/* cluster/map_changes.c: the changes of the map that nodes make by themselves. */
void node_keeper_init(struct node *node);
void node_keeper_deinit(struct node *node);
/* Call this every NODE_MEMBERS_MS. */
void node_keeper_tick(struct node *node);
/* Proposes to admit a node. The request may get lost, so the node repeats it. */
void node_keeper_apply(struct node *node, const struct map_profile *profile);
/* Returns true if this map has the node as removed, and without replicas. */
bool node_is_dismissed(const struct map *map, uint32_t number);

/* cluster/spread.c: leaderships and load are spread over the nodes. */
/* The leader of the metadata group calls this periodically. Returns a draft to propose, or NULL. */
struct map *node_spread(struct node *node);
MUST_CHECK enum status node_spread_receive(struct node *node, struct bytes body);

/* cluster/join.c */
void node_join_start(struct node *node);
/* Asks a seed that has just connected, or takes its answer. */
void node_join_ask(struct node *node, uint32_t number);
void node_join_refused(struct node *node, const char *reason);
void node_join_receive(struct node *node, struct bytes message);
/* This implements peer_events.guest. */
void node_join_answer(void *owner,
                      const struct peer_hello *hello,
                      struct bytes message,
                      struct buf *out_answer);

/* node_start.c */
/* Returns true if the store's synced state survives a restart. */
static inline bool node_store_lasts(const struct node *node)
{
    return !node->options.is_store_volatile;
}
MUST_CHECK enum status node_open_dir(struct node *node, struct error *error);
/* Appends advice for the operator to the error if s is CORRUPT. Returns s. */
enum status node_add_hint(struct node *node, enum status s, struct error *error);
MUST_CHECK enum status node_open_store(struct node *node, struct error *error);
void node_finish_store(struct node *node);
MUST_CHECK enum status node_open_log(struct node *node, struct error *error);
MUST_CHECK enum status node_store_identity(struct node *node, struct error *error);
/* Sets the advice for damage, which depends on the number of nodes. */
void node_set_damage_hint(struct node *node);

/* node_disk.c: the events of disk, log and store. */
MUST_CHECK enum status node_open_disk(struct node *node, struct error *error);
void node_segment_starts(void *owner);
/* These implement store_options.write_back_starts, .written_back and .synced. */
void node_write_back_starts(void *owner, bool is_sync);
void node_written_back(void *owner);
void node_synced(void *owner);

/* cluster/status_exchange.c: the node status exchange and the decisions based on it. */
void node_status_init(struct node *node);
void node_status_start(struct node *node);
/* Starts what a cluster of one does not need, once the map has another node. */
void node_status_mind_company(struct node *node);
/* Lets the leaders on this node take the next step towards the map. */
void node_update_members(struct node *node);
void node_status_stop(struct node *node);
/* These send this node's status to all other nodes, or to one. */
void node_status_broadcast(struct node *node);
void node_status_send(struct node *node, uint32_t number);
MUST_CHECK enum status node_status_receive(struct node *node, uint32_t from, struct bytes message);

/* cluster/hand_over.c: a leader that stops or has a bad disk hands over. */
void node_lead_start(struct node *node);
void node_lead_stop(struct node *node);
/* Decides for each group whether to yield or hand over. Call it when the disk's health changes. */
void node_lead_update(struct node *node);
/* Does the same if a leadership has just begun or ended, or the node stops. Call it every turn. */
void node_lead_flush(struct node *node);
/* Returns true if this node leads a group, or knows no leader of it, while another could lead. */
bool node_lead_awaits_heirs(const struct node *node);
/* Returns true if a group that is led here would pause if that stopping node closed now. */
bool node_lead_needs(const struct node *node, uint32_t number);
/* Returns true if this node and those connected to it are a majority of the group's voters. */
bool node_reaches_majority(const struct node *node, uint32_t group);
/* Returns true if that node is connected, a member, and has a disk that is as good as the others'.
 */
bool node_lead_is_fit(const struct node *node, uint32_t number);
/* Hands the group over to that node, unless this one does not lead it, or the other is not ready.
 */
void node_lead_pass(struct node *node, uint32_t group, uint32_t number);
/* Returns the average duration of a small log write, or 0 if it is unknown. */
uint64_t node_lead_pace_us(const struct node *node);

/* cluster/load.c: how busy the groups are, in the whole cluster. */
void node_load_create(struct node *node);
void node_load_destroy(struct node *node);
/* Measures this node's part and tells the others. Call it every NODE_MESSAGE_EVERY_MS. */
void node_load_tick(struct node *node);
MUST_CHECK enum status node_load_receive(struct node *node, uint32_t from, struct bytes body);
void node_load_forget(struct node *node, uint32_t number);
/* Returns the sum of what this node and the connected ones have last reported. It is O(1). */
struct group_load node_group_load(const struct node *node, uint32_t group);
/* This implements command_server.hot_keys. */
void node_write_hot_keys(void *owner, uint64_t count, uint8_t resp, struct buf *reply);

/* cluster/outages.c: what the log and the status say about lost peers, majorities and leaders. */
/* Call this every NODE_MEMBERS_MS. */
void node_outages_tick(struct node *node);
/* Logs the leader, unless the log has that term already. */
void node_outages_note_leader(struct node *node, uint32_t group, uint32_t leader, uint64_t term);
/* Returns the number of groups of which this node has not heard a majority for a while. */
uint32_t node_groups_lost(const struct node *node);

/* cluster/stall_exchange.c */
/* Looks for voters that make no progress, and tells the others. Call it with node_load_tick. */
void node_stalls_tick(struct node *node);

/* cluster/level.c */
static inline uint32_t node_level_newest(const struct node *node)
{
    return LEVEL_NEWEST - node->options.levels_unknown;
}
/* Has a worker store a copy of `next` with the newest map. No such write may be under way. */
void node_write_identity(struct node *node,
                         const struct identity *next,
                         void (*done)(struct env_work *work));
/* Collects the known status of all nodes, including this one. */
void node_all_facts(const struct node *node, struct node_fact out_facts[LIMIT_NODES]);
/*
 * Takes the next possible steps to raise the cluster's level, and makes the newest map durable.
 * Call it when a status or the map changes.
 */
void node_level_update(struct node *node);
/* Returns the highest level that this node and those connected to it understand. */
uint32_t node_level_possible(const struct node *node);
/* Returns true if all nodes understand a higher level than the cluster has, so it will rise. */
bool node_level_rises(const struct node *node);
/* Returns false, with a reason, if the peer's build does not understand the cluster's level. */
bool node_level_judge(struct node *node, const struct peer_hello *hello, const char **out_reason);
/* Lists the nodes that keep the cluster below this build's newest level; returns their count. */
uint32_t node_level_holders(const struct node *node, uint32_t out_nodes[LIMIT_NODES]);

/* Returns true if that node is this one or connected, and accepts only deletions. */
bool node_is_disk_full(const struct node *node, uint32_t number);
/* This implements shard_options.space. */
enum shard_space node_group_space(void *owner, uint32_t group);
/* Returns true if at least half of the group's voters have full disks, so it only deletes. */
bool node_are_most_full(const struct node *node, uint32_t group);

/* report/cluster.c: command_server.cluster */
void node_write_cluster(void *owner,
                        enum command_cluster what,
                        struct bytes key,
                        uint8_t resp,
                        struct buf *reply);

/* node_tls.c */
MUST_CHECK enum status node_tls_start(struct node *node, struct error *error);

/* node_admin.c: command_server.admin */
void node_admin_init(struct node *node);
/* Carries out a pending SHUTDOWN. Call it at the end of each turn. */
void node_admin_flush(struct node *node);
/* Updates the rates. Call it at the end of each turn and before reading them. */
void node_note_rates(struct node *node);
/* Returns the sum of the applied indexes of all local replicas. */
uint64_t node_applied_entries(const struct node *node);

/* cluster/announce.c */
void node_announce_init(struct node *node);
void node_announce(struct node *node);
void node_announce_deinit(struct node *node);
/* Appends a node's client address, or nothing if it is unknown. */
void node_client_address(struct node *node, uint32_t number, struct buf *out);

/* node_locks.c */
void node_locks_create(struct node *node);
MUST_CHECK enum status node_locks_receive(struct node *node, struct bytes message);
void node_locks_connected(struct node *node, const struct peer_hello *hello);
/* These implement the shard's callbacks lock_notice, leases_passed, expects_level, awaits_floor. */
void node_lock_notice(void *owner, uint32_t group, const struct lock_notice *notice);
void node_leases_passed(void *owner, uint32_t group, uint64_t term, struct bytes stubs);
bool node_expects_locks(void *owner);
bool node_awaits_floor(void *owner);

/* node_waits.c */
void node_waits_create(struct node *node);
void node_waits_destroy(struct node *node);
/* Implements shard_options.key_filled. */
void node_key_filled(void *owner, uint8_t database, struct bytes key, enum object_type type);
/* Tells src/wait which groups this node leads, and has it send its records. */
void node_waits_flush(struct node *node);

/* node_pubsub.c */
void node_pubsub_create(struct node *node);

/* node_users.c */
struct acl_options node_users_options(struct node *node);
void node_users_flush(struct node *node);

/* node_notify.c */
void node_notify_create(struct node *node);
void node_notify_write(void *owner, uint32_t writer, uint32_t group, uint64_t sequence);

#endif
