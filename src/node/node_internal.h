/* What a node is made of. Inside the room node only. */
#ifndef NODE_NODE_INTERNAL_H
#define NODE_NODE_INTERNAL_H

#include "base/level.h"
#include "base/stat.h"
#include "command/admin.h"
#include "consensus/read_index.h"
#include "consensus/read_rounds.h"
#include "log/log.h"
#include "node/bootstrap.h"
#include "node/disk_pace.h"
#include "node/disk_watch.h"
#include "node/identity.h"
#include "node/log_garbage.h"
#include "node/node.h"
#include "node/node_message.h"
#include "node/rates.h"
#include "peer/peers.h"
#include "router/router.h"
#include "server/server.h"
#include "shard/shard.h"
#include "shard/snapshots.h"
#include "store/store.h"
#include "txn/txn.h"

#define NODE_PATH_BYTES 400u
/* A group's founders, unless there are fewer nodes. */
#define NODE_REPLICAS 3u
#define NODE_METADATA_REPLICAS 5u
#define NODE_ELECTION_TIMEOUT_MS_DEFAULT 300u
/* Looking for keys that have expired takes all groups together so long, ten times a second. */
#define NODE_EXPIRY_LOOKS_US 10000u
/* Heartbeats per election time-out: a few may be late without anybody standing for election. */
#define NODE_HEARTBEATS 5u
/*
 * While the log holds this much that is not durable, or this part of the reserve, entries wait:
 * what is under way when a disk gets full must leave something for deletions.
 */
#define NODE_LOG_BYTES_MAX (64u * MIB)
#define NODE_LOG_BYTES_RESERVE_PART 8u
/* So long entries gather while the log writes. Behind a disk that hangs they go to the followers.
 */
#define NODE_GATHER_US_MAX (100u * 1000u)
/* Closed segments of the log from which on the state is made durable, so that they can go. */
#define NODE_LOG_SEGMENTS_DEFAULT 8u
/* All of them are at most this part of the disk. */
#define NODE_LOG_DISK_PART 8u
/* On a full disk nothing is synced unless this part of the reserve is free. */
#define NODE_SYNC_RESERVE_PART 16u
/* Followers of groups that go on growing leave this part of it alone. */
#define NODE_GROWTH_RESERVE_PART 2u
/* A sync also waits for so many looks (DISK_WATCH_MS). */
#define NODE_SYNC_LOOKS 8u
/*
 * A segment is at most this part of the disk, and this part of the reserve, unless it is small: the
 * next one, made when the second mark (disk_watch.h) is near, leaves room for a sync, which frees
 * others.
 */
#define NODE_LOG_SEGMENT_DISK_PART 64u
#define NODE_LOG_SEGMENT_RESERVE_PART 8u
#define NODE_LOG_SEGMENT_BYTES_SMALL ((uint64_t)MIB)
/* A fold is due when its rows are this part of the cache, at the latest. */
#define NODE_WRITE_BACK_PART 8u
/* Rows that wait for a fold: this many times what a fold takes, then entries wait, too. */
#define NODE_WRITE_BUFFER_LONG 4u
/*
 * The store is folded when the entries kept in memory have grown since the last fold by a part of
 * the buffers' memory (NODE_ENTRIES_PART) within these bounds: those that it holds may leave.
 */
#define NODE_ENTRIES_GROWTH_MIN (32u * MIB)
#define NODE_ENTRIES_GROWTH_MAX (64u * MIB)
/* Entries that are applied and kept for followers: this part of the buffers' memory, but of each
 * group at least so many bytes. */
#define NODE_ENTRIES_PART 4u
#define NODE_ENTRIES_BYTES_MIN (256u * KIB)
/*
 * Behind a state on its way to another node all entries stay, up to this part of the buffers'
 * memory: with more that node would have to begin anew. So what a cluster can write while it fills
 * a node does not depend on its number of groups.
 */
#define NODE_PINNED_PART 2u
/* Half for rows, half for blocks of the engine. */
#define NODE_CACHE_MEMORY_DEFAULT (2u * STORE_CACHE_BYTES_DEFAULT)
/* How often a leader compares the members of its groups with what the nodes say of themselves. */
#define NODE_MEMBERS_MS 200u
/* Who has come to lead, or could not hand over, leads for so long before it tries to. */
#define NODE_LEAD_MS_MIN 2000u
#define NODE_HINT_BYTES (NODE_PATH_BYTES + 64u)
/* Of what is damaged, in a message that has room for the hint, too. */
#define NODE_DAMAGE_BYTES 300
#define NODE_REASON_BYTES 128u
/* The metadata group: one row a node, "node:N". */
#define NODE_GROUP_METADATA 0u

enum node_state {
    NODE_STATE_CREATED,
    NODE_STATE_RUNNING,
    NODE_STATE_DRAINING, /* no more input; waits until all that was taken is answered */
    NODE_STATE_SYNCING, /* the state is made durable, so that the next start has little to replay */
    NODE_STATE_CLOSING, /* connections and log are being closed */
    NODE_STATE_STOPPED,
};

enum reclaim_state {
    RECLAIM_IDLE,
    RECLAIM_SYNCING,
    RECLAIM_COMPACTING,
};

/* node_reclaim.c */
struct reclaim {
    enum reclaim_state state;
    bool is_unknown;        /* what was deleted before the start, and takes room yet */
    bool is_full;           /* the disk, at the last look, */
    uint64_t looks_alike;   /* and at so many before it */
    uint64_t looks;         /* of the disk watch, seen */
    uint64_t bytes_deleted; /* as the statistics had it when this began */
    uint64_t databases_flushed;
    uint64_t syncs;   /* from so many syncs of the store on, all that was deleted is in its files */
    struct buf drops; /* whole ranges of it */
};

/* What this node tells the others about itself, in the metadata group. */
struct announcement {
    struct router_request request;
    struct router_stream stream;
    struct buf reply;
    struct buf key;
    struct buf value;
    struct env_timer timer;
    bool is_under_way;
};

/* The next level on its way into DIR/node; a worker's until is_under_way is false. */
struct level_write {
    struct env_work work;
    struct env *env;
    const char *dir;
    struct identity identity;
    enum status status;
    struct error error;
    bool is_under_way;
};

struct node {
    struct env *env;
    struct node_options options;
    struct settings settings; /* what CONFIG SET changes */
    struct command_admin admin;
    bool is_stop_wanted; /* by SHUTDOWN */
    enum node_state state;
    uint32_t node_count;
    unsigned looks_with_room; /* one after the other, on a full disk */
    bool is_store_open;
    bool has_started_groups;
    bool is_members_warned;
    bool is_bootstrap_warned;
    bool is_behind;    /* entries wait until segments have gone, or rows are folded */
    bool is_full_told; /* replicas and log know that the disk is full, or the log behind */
    bool is_last_sync; /* the sync under way began in SYNCING, */
    bool is_synced;    /* and has ended */
    bool is_log_closed;
    bool is_peers_closed;
    char log_dir[NODE_PATH_BYTES + 8];
    struct identity identity;
    struct stats stats;
    struct rates rates; /* of some of them */
    struct log log;
    struct store store;
    struct snapshots *snapshots; /* NULL: the store is volatile */
    char damage_hint[NODE_HINT_BYTES];
    struct disk_watch disk;
    struct disk_pace pace;
    uint64_t pace_told_us; /* node_lead_pace_us when all others were told */
    struct log_garbage garbage;
    struct reclaim reclaim;
    uint64_t disk_looks_seen;
    uint64_t log_bytes_seen; /* of the log, by the disk watch */
    uint64_t entries_bytes;  /* kept in memory after the last fold, or less now */

    struct bootstrap bootstrap;
    struct env_timer bootstrap_timer;
    char *address_text; /* identity.founders, cut at its commas */
    const char *addresses[IDENTITY_INITIAL_MEMBERS_MAX];
    struct node_fact facts[IDENTITY_INITIAL_MEMBERS_MAX]; /* [number - 1] what the others said */
    uint32_t level; /* that all nodes have confirmed, as far as known here */
    struct level_write level_write;
    char level_reason[NODE_REASON_BYTES];
    struct env_timer status_timer;
    struct env_timer members_timer;
    struct env_timer lead_timer;
    uint64_t *leads_since_ms; /* [group] or has tried to hand over since then; 0: does not lead */
    struct peers *peers;
    struct read_rounds *rounds;
    struct read_index *read_index;
    struct router_group *groups;    /* [0 … identity.groups] */
    struct message_entries entries; /* scratch */
    struct router *router;
    struct txn_manager *txn;
    struct server server;
    struct announcement announcement;

    uint64_t ready_us;      /* how long node_start took */
    uint64_t startup_bytes; /* see info_start */
    void (*stopped)(void *owner);
    void *stopped_owner;
};

/* node_groups.c: groups and messages between nodes. */
void node_create_groups(struct node *node);
/* The cluster is formed: the replicas begin to vote. */
MUST_CHECK enum status node_start_groups(struct node *node, struct error *error);
void node_destroy_groups(struct node *node);
const struct peer_events *node_peer_events(void);
static inline uint32_t node_groups(const struct node *node)
{
    return node->groups == NULL ? 0 : node->identity.groups + 1;
}

/* The smallest slot that router_group_of_slot gives to the group; behind the last one: SLOT_COUNT.
 */
uint32_t node_first_slot(uint32_t groups, uint32_t group);

/* node_start.c */
/* True: a restart finds what the store has made durable. */
static inline bool node_store_lasts(const struct node *node)
{
    return !node->options.is_store_volatile;
}
MUST_CHECK enum status node_open_dir(struct node *node, struct error *error);
/* CORRUPT: what to do is added to the text. Gives s back. */
enum status node_add_hint(struct node *node, enum status s, struct error *error);
MUST_CHECK enum status node_open_store(struct node *node, struct error *error);
void node_finish_store(struct node *node);
MUST_CHECK enum status node_open_log(struct node *node, struct error *error);
MUST_CHECK enum status node_store_identity(struct node *node, struct error *error);

/* node_disk.c: what is durable, what of the log may go, how much space is left. */
/* NO_SPACE: not even a start has room. */
MUST_CHECK enum status node_disk_init(struct node *node, struct error *error);
/* The disk is looked at, and the log is freed, from here on. */
void node_disk_start(struct node *node);
/* At the end of each turn, before and after the log's flush. */
void node_disk_before_flush(struct node *node);
void node_disk_flush(struct node *node);
void node_disk_durable(struct node *node, uint64_t batch);
void node_disk_stop(struct node *node);
void node_reclaim_init(struct node *node);
/* Each turn in which the disk has room for a sync. */
void node_reclaim(struct node *node);
/* The statistics are about to begin anew: what they say was deleted is not forgotten. */
void node_reclaim_recount(struct node *node);
uint64_t node_log_bytes_max(const struct node *node);
/*
 * What steps of the log and the store are cut for: the reserve, or the usual one if less was asked
 * for. A large disk is not for files of a megabyte, however little of it is kept free.
 */
uint64_t node_disk_room(const struct node *node);
/* Entries that the replicas keep in memory. */
uint64_t node_entries_bytes(const struct node *node);
bool node_disk_is_busy(const struct node *node);
void node_segment_starts(void *owner);
/* store_options.write_back_starts, .folded, .synced */
void node_write_back_starts(void *owner, bool is_sync);
void node_written_back(void *owner);
void node_synced(void *owner);

/* node_status.c: what nodes say of themselves, and what follows from it. */
void node_status_init(struct node *node);
void node_status_start(struct node *node);
void node_status_stop(struct node *node);
/* To all, or to one that has just connected. */
void node_status_broadcast(struct node *node);
void node_status_send(struct node *node, uint32_t number);
MUST_CHECK enum status node_status_receive(struct node *node, uint32_t from, struct bytes message);

/* node_lead.c: a leader with a bad disk hands over. */
void node_lead_start(struct node *node);
void node_lead_stop(struct node *node);
/* The disk has changed: does what can be done now. */
void node_lead_update(struct node *node);
/* The log has finished a write. */
void node_lead_wrote(struct node *node);
/* What a small write of the log takes, about; 0: not known. */
uint64_t node_lead_pace_us(const struct node *node);

/* node_level.c */
static inline uint32_t node_level_newest(const struct node *node)
{
    return LEVEL_NEWEST - node->options.levels_unknown;
}
/* What is known of all nodes, this one among them. */
void node_all_facts(const struct node *node,
                    struct node_fact out_facts[IDENTITY_INITIAL_MEMBERS_MAX]);
/* Does what can be done now for the cluster's level to rise. Whenever something was heard. */
void node_level_update(struct node *node);
/* All nodes are there and understand more than the cluster has: it will have that soon. */
bool node_level_rises(const struct node *node);
/* False: its build does not understand what this cluster says. */
bool node_level_judge(struct node *node, const struct peer_hello *hello, const char **out_reason);
/* The nodes that keep the cluster from the newest level that this one understands; how many. */
uint32_t node_level_holders(const struct node *node,
                            uint32_t out_nodes[IDENTITY_INITIAL_MEMBERS_MAX]);

/* shard_options.space */
enum shard_space node_group_space(void *owner, uint32_t group);
/* The disks of the group's replicas: its leader takes deletions only. */
bool node_are_most_full(const struct node *node, uint32_t group);

/* node_cluster.c: command_server.cluster */
void node_write_cluster(void *owner,
                        enum command_cluster what,
                        struct bytes key,
                        uint8_t resp,
                        struct buf *reply);

/* node_admin.c: command_server.admin */
void node_admin_init(struct node *node);
/* At the end of each turn: what SHUTDOWN asked for. */
void node_admin_flush(struct node *node);
/* At the end of each turn, and before rates are read. */
void node_note_rates(struct node *node);
/* Log entries applied here, of all groups. */
uint64_t node_applied_entries(const struct node *node);

/* node_announce.c */
void node_announce_init(struct node *node);
void node_announce(struct node *node);
void node_announce_deinit(struct node *node);
/* The client address of a node as the metadata group has it here; "" if it is not known. */
void node_client_address(struct node *node, uint32_t number, struct buf *out);

#endif
