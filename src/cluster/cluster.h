/* This is a node as a member of its cluster: who it is, and what it knows of the others. */
#ifndef CLUSTER_CLUSTER_H
#define CLUSTER_CLUSTER_H

#include "base/level.h"
#include "cluster/disk/disk.h"
#include "cluster/identity/bootstrap.h"
#include "cluster/reports/load_report.h"
#include "cluster/reports/size_report.h"
#include "cluster/reports/stalls.h"
#include "cluster/reports/status_message.h"
#include "gateway/call/call.h"
#include "gateway/session/server.h"
#include "gateway/txn/txn.h"
#include "planning/placement/ranks.h"
#include "replication/clock/clock.h"
#include "replication/peer/peer_frame.h"

#define NODE_PATH_BYTES 400u
#define NODE_HINT_BYTES (NODE_PATH_BYTES + 64u)
#define NODE_REASON_BYTES 128u
#define NODE_GROUP_METADATA 0u

/* The settings are as in node_options, but no time is 0. The strings are borrowed. */
struct cluster_options {
    const char *data_dir;
    const char *peer_listen;
    const char *initial_members;
    const char *const *join;
    const char *requirepass;
    struct data_secret data_secret;
    const char *version;
    uint32_t groups;
    uint32_t copies;
    uint32_t sibling_count;
    uint32_t election_timeout_ms;
    uint32_t spread_after_ms;
    uint32_t down_ms;
    uint32_t down_out_ms;
    uint32_t level_newest;
    uint32_t split_after_ms;
    enum map_splitting splitting;
    bool knows_memory; /* The node knows its limit, and exchanges it with the others. */
    bool is_auto_join;
    bool awaits_init;
    bool rejoins;
    bool is_non_voting;
    uint64_t (*loop_cpu_us)(struct env *env);
    /* Only the owner creates and destroys rooms and replicas. These ask it to. */
    enum status (*open_member)(void *owner, struct error *error);  /* The node has joined. */
    enum status (*start_groups)(void *owner, struct error *error); /* The cluster is formed. */
    void (*update_route)(void *owner, uint32_t group); /* Its row in the map has changed. */
    void (*update_replicas)(void *owner);              /* The durable map may have changed. */
    void (*note_split)(void *owner, uint32_t parent, uint32_t child); /* The slots have changed. */
    bool (*want_stop)(void *owner); /* The node is removed. Returns true if it will stop. */
    void *owner;
};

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
    struct call call;
    struct env_timer timer;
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

/* A node keeps this for each group, besides its struct router_group. */
struct seat {
    uint64_t leads_since_ms; /* when it began to lead or last tried to hand over; 0 if it follows */
    uint64_t heir;           /* the replica that it has then tried; 0 if none */
    uint64_t round;          /* read round that proves its leadership for a report to the map */
    uint64_t round_term;     /* 0 if no round was asked for since the group's row changed */
    uint64_t term_logged;    /* the last term whose leader the log has */
    uint64_t index_due;      /* a leader's commit index when this log first had it; 0 until then */
    uint32_t row_epoch;     /* Invariant: all maps from this one to the newest have the same row. */
    uint16_t leaderless_ms; /* The replica here has known no leader for at least so long. */
    struct stall_watches stalls;
    /* These are of distances.c, and count its ticks. */
    uint32_t outranked_ms;     /* For so long a fit voter has had a better rank than this node. */
    uint32_t misplaced_ms;     /* For so long this node has been far, or outside the leader zone. */
    bool is_outranked_by_most; /* A majority of the voters has such a rank. */
};

enum report_kind {
    REPORT_LOAD,
    REPORT_SIZES,
    REPORT_STALLS,
    REPORT_DISTANCES,
    REPORT_LAGS,
    REPORT_KIND_COUNT
};

/* This is the state of reports.c for one node and one kind. */
struct report {
    struct buf last;   /* That node's. Invariant: it has been checked, unless it has no bytes. */
    uint64_t tick;     /* cluster.report_ticks when it came */
    bool has_newest;   /* That node has been sent this node's report, and no repeat is due. */
    bool may_have_one; /* The last one that it has been sent was not empty. */
};

/* A node keeps this for each other node, besides its struct node_fact. */
struct presence {
    uint32_t map_epoch;   /* of its newest map; 0 if it is not connected */
    uint32_t absent_ms;   /* counts only while the metadata group has a leader */
    uint32_t emptied_ms;  /* since it is being removed and has no replica */
    uint32_t epoch_ready; /* of the last planned split that it is ready for */
    struct buf progress;  /* its last word on the snapshots that it is taking */
    struct buf roles;     /* its last role report, until that goes into a draft */
    uint64_t wanted_us;   /* when a guest began to ask for its address (stand_ins.c) */
    struct report reports[REPORT_KIND_COUNT];
    struct distance distance; /* It outlasts the connection. */
    /* These are of outages.c. */
    uint64_t heard_us;     /* peers_heard_us at the last tick */
    uint32_t silent_ms;    /* Counted in ticks, so that a pause of this node adds nothing. */
    uint32_t start_logged; /* start number of the process that the log has as connected, or 0 */
    uint32_t start_number; /* of the process that is connected, or 0 */
    bool has_stopped;      /* It said that it stops before its connection ended. */
    bool is_missed;        /* The log has it as lost or stopped. */
    /* These are of sightings.c. */
    struct sighting sightings[SIGHTING_SOURCE_COUNT];
    bool is_unlogged[SIGHTING_SOURCE_COUNT]; /* The log has an earlier one. */
    uint64_t batch_untold; /* The node has been told of all our batches below this one. */
    uint64_t news_at;      /* sightings.news when the node was last their subject */
    uint64_t news_told;    /* sightings.news when the node was last told them */
    /* These are of copies.c. A stamp is 0 if there is none. */
    uint64_t stamp;       /* of the process that is connected, or was last */
    uint64_t asked_stamp; /* of the last claimant about which that process was asked */
    uint64_t twin_stamp;  /* of the last claimant that it has outlived; 0 unless it is connected */
    bool accuses;         /* Its last hello has shown this node to be outdated or a twin. */
};

/* This is the state of neighbours.c. It follows the newest map. */
struct neighbours {
    uint16_t *groups; /* those of node n, ascending, from [firsts[n]] to before [firsts[n + 1]] */
    uint32_t firsts[LIMIT_NODES + 2];
    bool shares_group[LIMIT_NODES + 1]; /* at [number] */
};

/* This is the state of sightings.c, besides that in struct presence. */
struct sightings {
    uint64_t news;     /* counts the sightings that were to be passed on */
    uint32_t last;     /* No node with a higher number has been sighted. */
    bool has_unlogged; /* Some presence is_unlogged. */
    bool is_due;       /* Those are worth a batch of their own. */
    struct buf scratch;
};

/* This is the state of copies.c, besides that in struct presence. */
struct ban {
    enum identity_ban reason;    /* Unless it is NONE, no peer is admitted and the node will end. */
    uint32_t replica_epoch_seen; /* These are the highest that the accuser knows of this node. */
    uint32_t start_number_seen;
    bool starts_over;     /* The ban is REPLACED and durable, and the node stops to start again. */
    bool was_admitted;    /* This process has been connected to some node. */
    uint64_t twin_logged; /* stamp of the last twin of this node that it has logged */
};

/* This is the state of rivals.c. */
struct rivals {
    uint64_t met_until_us;
    uint64_t serves_until_us;
    uint32_t
        at; /* A rival has answered at this node's address since it was last connected; or 0. */
};

/* This is the state of map_changes.c. */
struct keeper {
    struct call call;
    struct map *draft;     /* being built or proposed; between turns NULL unless the call is busy */
    uint64_t applied_read; /* the metadata group's entry as of which its map was last read */
    uint32_t epoch_planned; /* the last map on which this node has run the planner */
    uint32_t losses;        /* proposals in a row that came too late */
    uint32_t pause_ticks;
    bool has_ticked; /* A tick has come since the roles were last reported. */
    uint32_t applicant_count;
    struct map_profile *applicants;
};

/* This is the state of spread.c. It is all zero unless this node leads the metadata group. */
struct spread {
    uint64_t began_ms; /* the current round */
    uint32_t hot_leader_rounds;
    uint32_t hot_holder_rounds;
    bool is_fit[LIMIT_NODES + 1];        /* at [number]; unchanged since the round began */
    uint16_t unreached[LIMIT_NODES + 1]; /* likewise, from the distance reports */
};

/* This is the state of split_steps.c. Epochs are those of the maps that planned the splits. */
struct split_steps {
    uint32_t epoch_born; /* the last split that is known to have taken place */
    uint32_t epoch;      /* The rest is about this one. */
    uint32_t age_ms;     /* counted in ticks since this node has learned of it */
    uint64_t index_due;  /* The parent had committed this at the age due_since_ms; or 0. */
    uint32_t due_since_ms;
    uint32_t current_until_ms; /* Up to this age, the parent's replica counts as keeping up. */
    bool is_overloaded;        /* It has once not kept up, or has had much garbage. */
    bool has_told_birth;
};

/* This is the state of join.c while the node waits to join. */
struct joining {
    struct env_timer timer;
    uint32_t waited_ms;
    uint32_t founder_number; /* its place in --cluster while it may still found, else 0 */
    uint64_t all_new_ms;     /* for how long all other founders have been new */
    bool was_answered;
    bool is_id_spent;   /* The cluster has admitted this id, and replaced it since. */
    struct salt salt;   /* of the cluster's default user; all zeros until a member has told it */
    struct digest hash; /* of --requirepass, with that salt */
    char notice[PEER_REASON_BYTES_MAX + 1]; /* the last reason to wait that was logged */
};

/* This is the state of reachability.c. */
struct reachability {
    uint32_t waited_ms; /* since the start, or since it last asked */
    uint32_t asked;     /* the node that was last asked to try this one's peer address, or 0 */
    uint32_t failures;
    bool is_confirmed;   /* Some node has reached this process at that address. */
    bool is_unreachable; /* The log says so. */
};

/* This is the state of leave.c. */
struct stop {
    uint64_t began_us;
    uint64_t asked_us;
    bool has_asked; /* The other nodes have been asked whether this one may close. */
};

struct cluster {
    /* The owner lends these from the beginning. */
    struct env *env;
    struct stats *stats;
    struct disk *disk;
    struct log *log;
    struct server *server;
    const struct group_set *held; /* the groups with a replica here */
    struct slot_table *slots;     /* Only this room changes it. */
    /* It sets these as it creates them. A node that waits to join has only the peers. */
    struct peers *peers;
    struct snapshots *snapshots; /* NULL if the store is volatile */
    const struct router_group *groups;
    struct router *router;
    struct txn_manager *txn;
    struct pubsub *pubsub;

    struct cluster_options options;
    struct identity identity;
    struct bootstrap bootstrap;
    struct env_timer bootstrap_timer;
    struct joining joining;
    /* Replicas here follow identity.map, which is durable. Everything else follows this one. */
    struct map *map; /* Invariant: it has this node, and its epoch is at least the durable one. */
    uint64_t map_asked_us;
    uint64_t displaced_us; /* when it last showed that a node has lost its address; or 0 */
    uint64_t map_due_us; /* from when the map is to be made durable; UINT64_MAX if it has no news */
    struct map_profile profile;
    struct map_endpoints endpoints;
    struct reachability reachability;
    struct neighbours neighbours;
    struct clock clock;
    struct keeper keeper;
    struct spread spread;
    struct split_steps split_steps;
    struct stop stop;
    char missing[NODE_REASON_BYTES];     /* the numbers of the nodes that do not answer, as text */
    struct node_fact facts[LIMIT_NODES]; /* status of node [number - 1] */
    struct presence presences[LIMIT_NODES];
    struct sightings sightings;
    struct ban ban;
    struct rivals rivals;
    struct identity_write identity_write;
    struct evicted_keys evicted; /* as in the identity, which follows */
    uint64_t evicted_due_us;
    struct {
        uint32_t number; /* 0 if all voting nodes have ample memory */
        uint64_t memory_bytes;
    } smallest_voter;
    char level_reason[NODE_REASON_BYTES];
    struct env_timer status_timer;
    struct env_timer members_timer;
    struct env_timer lead_timer;
    struct seat *seats;    /* [0 … slots->group_max] */
    struct load *load;     /* private to load.c */
    struct sizes *sizes;   /* private to sizes.c */
    struct growth *growth; /* private to growth.c */
    struct announcement announcement;
    uint64_t started_ms; /* cluster_now_ms at cluster_start */
    uint64_t report_ticks;
    uint32_t indexes_lacking; /* The node sets how many thousandths of its indexes are not built. */
    bool have_indexes_met_damage; /* The node sets this too. */
    bool is_behind_barrier;       /* One of its replicas is, and the others have been told. */
    uint64_t pace_told_us;        /* cluster_lead_pace_us at the last status broadcast */
    uint64_t floor_due_us; /* when writes stop waiting for LEVEL_TERM_FLOOR; 0 until one waits */
    uint64_t settles_us;   /* when `service` becomes SETTLED */
    char damage_hint[NODE_HINT_BYTES];
    uint32_t remote_ms;    /* For so long another node has been better placed for clients. */
    uint32_t group_count;  /* slots->group_count + 1; 0 before cluster_open */
    uint32_t level;        /* highest known to be confirmed by all nodes; it never falls */
    enum node_state state; /* Only the owner changes it. */
    enum node_service service;
    bool has_started_groups;  /* Invariant: the cluster is formed before this is set. */
    bool has_company;         /* There are or were other nodes, so their timers run. */
    bool has_met_older_build; /* A peer since this start did not understand LEVEL_TERM_FLOOR. */
    bool has_heard_of_full;   /* Until some node reports a full disk, no write looks at them all. */
    bool is_members_warned;
    bool is_bootstrap_warned;
    bool is_lost[LIMIT_NODES]; /* as in the identity, which follows; see fence.c */
    bool may_have_lost;        /* A recovery has begun at some time. */
    bool has_lost_majority;    /* The log says so of some group. */
};

static inline uint64_t cluster_stamp(const struct cluster *c)
{
    return lineage_newest(&c->identity.lineage)->stamp;
}

static inline bool cluster_reaches(const struct cluster *c, uint32_t number)
{
    return number == c->identity.number || peers_is_connected(c->peers, number);
}

/* fence.c */
/* Shuts these members out at once, and has that stored. */
void cluster_fence(struct cluster *c, const bool is_lost[LIMIT_NODES]);
/* Returns true if no restart lets any of them in again, and this node can go on without them. */
bool cluster_is_fenced(const struct cluster *c, const bool is_lost[LIMIT_NODES]);

/* cluster.c: life cycle and timers. */
/* Makes no env call. The owner has zeroed c, and set what it lends from the beginning. */
void cluster_init(struct cluster *c, const struct cluster_options *options);
/* Loads the map. Call it once the node has a number, before its groups are created. */
void cluster_open(struct cluster *c);
/* Runs the bootstrap, or starts the groups at once if the cluster is formed. */
void cluster_start(struct cluster *c);
/* Stops the timers. Call it just before the log is closed. */
void cluster_stop(struct cluster *c);
void cluster_deinit(struct cluster *c);

/* directory.c: DIR/node. */
/*
 * Loads and unlocks the identity, and checks the options against it. It blocks, writes nothing, and
 * returns NOT_FOUND for a new directory.
 */
MUST_CHECK enum status cluster_read_identity(struct cluster *c, struct error *error);
/* This follows, and writes the identity or the data key that the directory lacks. */
MUST_CHECK enum status cluster_open_identity(struct cluster *c, struct error *error);
/* Makes a new start number durable before any other node can see it (NODE-2). */
MUST_CHECK enum status cluster_raise_start_number(struct cluster *c, struct error *error);
/* Sets the advice for damage, which depends on the number of nodes. */
void cluster_set_damage_hint(struct cluster *c);

/* admission.c: which nodes may connect. */
/* These implement peer_events.judge and .refused. */
enum peer_verdict cluster_judge(void *owner,
                                const struct peer_hello *hello,
                                const char **out_reason);
void cluster_refused(void *owner, uint32_t number, const char *reason);
/* Call these before and after the other rooms are told of a new connection. */
void cluster_connected(struct cluster *c, const struct peer_hello *hello);
void cluster_greet(struct cluster *c, const struct peer_hello *hello);
void cluster_disconnected(struct cluster *c, uint32_t number);

/* reachability.c: This implements peer_events.probed. */
void cluster_probed(void *owner, uint32_t number, const char *failure);

/* leave.c: a node that stops asks the others for permission to close. */
/* Returns true during the first NODE_HAND_OVER_MS of a stop. */
bool cluster_has_time_to_hand_over(const struct cluster *c);
/* Asks the other nodes, once. Returns true when this one need not wait for them any longer. */
bool cluster_ask_to_close(struct cluster *c);
/* Answers the nodes that have asked and are not needed. Returns true if there was one. */
bool cluster_permit_others(struct cluster *c);

/* sightings.c: how far the other nodes are known to have come. */
MUST_CHECK enum status cluster_sightings_receive(struct cluster *c,
                                                 uint32_t from,
                                                 struct bytes message);
MUST_CHECK enum status cluster_sightings_replay(struct cluster *c,
                                                const struct log_record *record,
                                                struct bytes list,
                                                struct error *error);
struct sighting cluster_sighting(const struct cluster *c, uint32_t number);
/* Appends all sightings to the log, for a new segment. */
void cluster_sightings_repeat(struct cluster *c);
/* These run in every turn, before log_flush and before peers_flush. */
void cluster_sightings_flush(struct cluster *c);
void cluster_sightings_tell(struct cluster *c);

/* copies.c: twins, outdated directories and emptied ones are kept out. */
/* Stores a ban and halts, if there is one. Call it at the end of each turn. */
void cluster_copies_flush(struct cluster *c);
/* This implements peer_events.introduce. */
uint32_t cluster_copies_introduce(void *owner,
                                  uint32_t number,
                                  uint8_t out_note[PEER_NOTE_BYTES_MAX]);

/* rivals.c: another cluster claims the addresses of this one. */
enum rival {
    RIVAL_NONE,
    RIVAL_MET,
    RIVAL_SERVING,
};
enum rival cluster_rival(const struct cluster *c);
/* This implements peer_events.mistaken. */
const char *cluster_mistaken(void *owner, const struct peer_hello *hello, uint32_t target);

/* map_exchange.c: the newest map, and how it spreads. */
/* Adopts the map with this text if it is newer. This implements gateway_members.map_stored. */
void cluster_map_stored(void *owner, struct bytes text);
/* Tells pubsub which nodes count for majorities. */
void cluster_map_count_nodes(struct cluster *c);
MUST_CHECK enum status cluster_map_receive(struct cluster *c, uint32_t from, struct bytes message);
/* Returns false unless that node has reported a snapshot of the group that is on its way. */
bool cluster_map_progress(const struct cluster *c,
                          uint32_t number,
                          uint32_t group,
                          struct snapshot_progress *out);

/* split_steps.c: a planned split is carried out or called off. */
/* Brings the slot table up to date, and takes the next step. Call it first in each turn. */
void cluster_split_flush(struct cluster *c);

/* growth.c: when groups split. */
/* This implements gateway_members.order_split. */
MUST_CHECK enum status cluster_order_split(void *owner,
                                           struct map *draft,
                                           uint32_t group,
                                           struct error *error);
/* Appends which splits are planned, or why none is. */
void cluster_growth_describe(const struct cluster *c, struct buf *out);
/* Returns the share of a core that this node's loop has lately used. */
uint32_t cluster_loop_percent(const struct cluster *c);
/* See splits_nodes_to_gain. Only the nodes of the metadata group know; the others return 0. */
uint32_t cluster_nodes_to_gain(const struct cluster *c);

/* catch_up.c */
/* Notes the commit index of an append that the replica here has just received from its leader. */
void cluster_note_commit(struct cluster *c, uint32_t group, uint64_t index);
/* Returns true if this node has caught up since its start, so that another one may stop. */
bool cluster_has_caught_up(const struct cluster *c);
/* Returns true if the groups of these nodes have majorities that keep up without them (HTTP-7). */
bool cluster_can_spare(const struct cluster *c, const uint32_t *numbers, uint32_t count);
/* Returns true if all other voters of this node's groups are well, and need nothing that it has. */
bool cluster_can_refill(const struct cluster *c);

/* join.c */
void cluster_join_start(struct cluster *c);
/* Asks a seed that has just connected. */
void cluster_join_ask(struct cluster *c, uint32_t number);
void cluster_join_receive(struct cluster *c, struct bytes message);
/* This implements peer_events.guest. */
void cluster_join_answer(void *owner,
                         const struct peer_hello *hello,
                         struct bytes message,
                         struct buf *out_answer);

/* status_exchange.c: the node status exchange and the decisions based on it. */
void cluster_status_broadcast(struct cluster *c);
MUST_CHECK enum status cluster_status_receive(struct cluster *c,
                                              uint32_t from,
                                              struct bytes message);
/* Returns true if that node is this one or connected, and accepts only deletions. */
bool cluster_is_disk_full(const struct cluster *c, uint32_t number);
/* This implements shard_options.space. */
enum shard_space cluster_group_space(const struct cluster *c, uint32_t group);
/* Returns true if at least half of the group's voters have full disks, so it only deletes. */
bool cluster_are_most_full(const struct cluster *c, uint32_t group);

/* hand_over.c: a leader that stops, has a bad disk or is badly placed hands over. */
/* Decides for each group whether to yield or hand over. Call it when the disk's health changes. */
void cluster_lead_update(struct cluster *c);
/* Does the same if a leadership has just begun or ended, or the node stops. Call it every turn. */
void cluster_lead_flush(struct cluster *c);
/* Call this first in each turn. It compares the clock and the group times with cluster time. */
void cluster_time_flush(struct cluster *c);
/* Returns the average duration of a small log write, or 0 if it is unknown. */
uint64_t cluster_lead_pace_us(const struct cluster *c);
/* Returns true if this node leads a group, or knows no leader of it, while another could lead. */
bool cluster_lead_awaits_heirs(const struct cluster *c);
/* Returns true if this node stops, and so does the one to which it has handed the group over. */
bool cluster_heir_stops(const struct cluster *c, uint32_t group);
/* Returns true if this node and those connected to it are a majority of the group's voters. */
bool cluster_reaches_majority(const struct cluster *c, uint32_t group);

/* load.c: how busy the groups are, in the whole cluster. */
/* Returns the sum of what this node and the connected ones have last reported. It is O(1). */
struct group_load cluster_group_load(const struct cluster *c, uint32_t group);
/* These answer QUESTION_HOT_KEYS, and implement command_server.hot_keys. */
void cluster_load_report_hot_keys(void *owner, struct buf *out);
void cluster_load_write_hot_keys(const struct cluster *c,
                                 struct bytes answers,
                                 uint64_t count,
                                 uint8_t resp,
                                 struct buf *reply);

/* sizes.c: how large the groups are and how full the disks, in the whole cluster. */
/*
 * These return the bytes of one copy before compression, as the leaders have last reported them. A
 * range begins and ends where a band or a group does.
 */
uint64_t cluster_range_bytes(const struct cluster *c, struct slot_range range);
uint64_t cluster_group_bytes(const struct cluster *c, uint32_t group);
/* Returns true if the group has slots, and those bytes are of all its keys. */
bool cluster_group_is_counted(const struct cluster *c, uint32_t group);
/* Returns all zeros unless that node is this one or connected, and has reported. */
struct disk_use cluster_disk_use(const struct cluster *c, uint32_t number);

/* distances.c: how far the nodes are from each other, and which are well placed. */
struct distance_report cluster_distances(const struct cluster *c, uint32_t number);
/* Returns true if clients should be sent to that node only for lack of another. It is O(1). */
bool cluster_is_remote(const struct cluster *c, uint32_t number);
/* Counts the groups that this node leads although it is far, or outside the leader zone. */
uint32_t cluster_misplaced_groups(const struct cluster *c);

/* lags.c */
struct node_lag {
    uint32_t ms;       /* the longest replica_lag_ms of a node's replicas */
    uint32_t voter_ms; /* the longest of those that vote */
};
/* Fills out[number] for the groups that this node leads. */
void cluster_lags_of_followers(const struct cluster *c, struct node_lag out[LIMIT_NODES + 1]);
/* Returns that node's longest lag in the reports of all leaders. */
uint32_t cluster_lag_ms(const struct cluster *c, uint32_t number);

/* stall_exchange.c: Returns in how many groups the reports have that node as stalled. */
uint32_t cluster_stalled_groups(const struct cluster *c, uint32_t number);

/* outages.c: what the log and the status say about lost peers, majorities and leaders. */
/* Logs the leader, unless the log has that term already. */
void cluster_outages_note_leader(struct cluster *c, uint32_t group, uint32_t leader, uint64_t term);
/* Returns true if that node is not connected, or has been silent for a while. */
bool cluster_misses(const struct cluster *c, uint32_t number);
/* Returns the number of groups of which this node has not heard a majority for a while. */
uint32_t cluster_groups_lost(const struct cluster *c);
/* Returns how many more nodes may fail, whichever they are, as far as this node can tell. */
uint32_t cluster_failures_tolerated(const struct cluster *c);

/* serving.c: to which nodes clients may be sent. */
/* Returns true if this node reaches no majority of most groups. */
bool cluster_is_cut_off(const struct cluster *c);
/* Returns NONE also for a node that is missed, stops, or is not in the map. It is O(1). */
enum node_service cluster_service(const struct cluster *c, uint32_t number);
static inline bool cluster_serves(const struct cluster *c, uint32_t number)
{
    return cluster_service(c, number) != NODE_SERVICE_NONE;
}

/* level.c: raising the cluster's level. */
/* Returns the highest level that this node and those connected to it understand. */
uint32_t cluster_level_possible(const struct cluster *c);
/* Returns true if this level awaits an upgrade. A new cluster is expected to reach it at once. */
bool cluster_lacks_level(const struct cluster *c, uint32_t level);
/* Returns true if all nodes understand a higher level than the cluster has, so it will rise. */
bool cluster_level_rises(const struct cluster *c);
/* Returns true if the group has a replica here that the newest map still has. */
bool cluster_keeps_replica(const struct cluster *c, uint32_t group);
/* Returns true while writes should wait for LEVEL_TERM_FLOOR. */
bool cluster_awaits_floor(struct cluster *c);
/* Lists the nodes that keep the cluster below this build's newest level; returns their count. */
uint32_t cluster_level_holders(const struct cluster *c, uint32_t out_nodes[LIMIT_NODES]);
/* Returns the level that all nodes have confirmed and all local groups have reached. */
uint32_t cluster_level(const struct cluster *c);

/* map_changes.c */
/* Proposes once what DOUGONG REMOVE would. Returns BUSY while it cannot; the map shows success. */
MUST_CHECK enum status cluster_propose_removal(struct cluster *c,
                                               uint32_t number,
                                               bool is_forced,
                                               struct error *error);
/* Returns true if the node is being removed and has given up its last replica. */
bool cluster_is_dismissed(const struct map *map, uint32_t number);

/* announce.c */
/*
 * Gets the "host:port" at which clients of this kind reach a node. Returns false if it has no such
 * port, or has not told it yet. The host is a wildcard only if the node has no peer address.
 */
bool cluster_endpoint(const struct cluster *c,
                      uint32_t number,
                      enum endpoint kind,
                      char out_address[MAP_WORD_BYTES]);
/* Appends a node's client address, or nothing if it is unknown. */
void cluster_client_address(struct cluster *c, uint32_t number, struct buf *out);

/* Adds keys that were evicted for short disks to `evicted`. */
void cluster_note_evictions(struct cluster *c, uint64_t count);

#endif
