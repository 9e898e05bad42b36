/* This header is private to src/cluster. */
#ifndef CLUSTER_INTERNAL_H
#define CLUSTER_INTERNAL_H

#include "cluster/cluster.h"

/* At this interval, a node compares its replicas, and a leader its members, with the map. */
#define NODE_MEMBERS_MS 200u
/* A removed node that is empty and has not stopped after this time is cut off. */
#define NODE_FAREWELL_MS 30000u
/* A leader waits this long after its election, or a failed handover, before it hands over. */
#define NODE_LEAD_MS_MIN 2000u
/* A stopping node waits at most this long for its heirs and for the other nodes. */
#define NODE_HAND_OVER_MS 3000u
#define NODE_HAND_OVER_TRIPS 20u
/* A node that comes back serves for so long before it takes clients from the others. */
#define NODE_SETTLE_MS 10000u
/* Up to this many nodes, it costs little to tell everybody everything at once. */
#define NODE_FEW 8u
/* With more, a map that changes only the groups of others is made durable after this time. */
#define NODE_MAP_LAZY_MS 10000u
/* The rebuild of an encrypted node leaves this empty file, lest it start plain by mistake. */
#define NEEDS_KEY_FILE "needs-key"

static inline uint64_t cluster_now_ms(const struct cluster *c)
{
    return env_now_us(c->env) / 1000;
}

static inline bool cluster_is_small(const struct cluster *c)
{
    return c->map->node_count <= NODE_FEW;
}

static inline bool cluster_is_neighbour(const struct cluster *c, uint32_t number)
{
    return cluster_is_small(c) || c->neighbours.shares_group[number];
}

static inline bool cluster_is_unbroken(const struct cluster *c)
{
    return c->identity.start_number == 1 && !c->identity.has_joined;
}

static inline bool cluster_is_stopping(const struct cluster *c)
{
    return c->state >= NODE_STATE_DRAINING;
}

static inline uint32_t cluster_started_groups(const struct cluster *c)
{
    return c->has_started_groups ? c->group_count : 0;
}

/* cluster.c */
/* Starts what a cluster of one does not need, once the map has another node. */
void cluster_start_peer_timers(struct cluster *c);

/* admission.c */
/* Keeps a file descriptor for each node of the map that is not connected. */
void cluster_reserve_descriptors(struct cluster *c);

/* reachability.c */
void cluster_reachability_tick(struct cluster *c);
/* Call this every BOOTSTRAP_TICK_MS until the cluster has formed. */
void cluster_reachability_await_founders(struct cluster *c);
MUST_CHECK enum status cluster_receive_probe(struct cluster *c,
                                             uint32_t from,
                                             struct bytes address);
MUST_CHECK enum status cluster_receive_probed(struct cluster *c,
                                              uint32_t from,
                                              struct bytes failure);

/* fence.c */
/* Call this with each new map, and the one before it. */
void cluster_fence_update(struct cluster *c, const struct map *old);
/* Returns true if a recovery has given up on this node, whatever map it has. */
bool cluster_is_shut_out(const struct cluster *c, const struct peer_hello *hello);

/* neighbours.c */
/* Call this with each new map. */
void cluster_neighbours_update(struct cluster *c);

/* time.c */
void cluster_time_start(struct cluster *c);
/* Returns the cluster's age, given the time of its founding. In doubt it is too high. */
uint64_t cluster_age_ms(const struct cluster *c, uint64_t founded_ms);

/* leave.c */
/* Adds the stop to a status for that node. Returns how many bytes of it that node understands. */
size_t cluster_stop_describe(const struct cluster *c, uint32_t number, struct node_message *m);

/* sightings.c */
/* These follow the kind in a MESSAGE_LINEAGE, before a list of sightings. Only append to them. */
enum lineage_message {
    LINEAGE_MESSAGE_SIGHTINGS = 1,
    LINEAGE_MESSAGE_CLAIMED = 2, /* This start claims to be the receiver's node. */
    LINEAGE_MESSAGE_ALIVE = 3,   /* The sender has outlived that claim. */
};
#define LINEAGE_MESSAGE_HEAD_BYTES 2u
#define SIGHTINGS_BYTES_MAX (LINEAGE_MESSAGE_HEAD_BYTES + LIMIT_NODES * SIGHTING_BYTES)
/* Sends nothing unless both builds know LEVEL_LINEAGE. */
void cluster_lineage_send(struct cluster *c,
                          uint32_t number,
                          enum lineage_message type,
                          struct bytes sightings);
void cluster_sightings_connected(struct cluster *c, uint32_t number);
void cluster_sightings_disconnected(struct cluster *c, uint32_t number);
/* Call this every NODE_MEMBERS_MS, and the other just before the log is closed. */
void cluster_sightings_tick(struct cluster *c);
void cluster_sightings_stop(struct cluster *c);

/* copies.c */
/* Call this for a hello to which nothing else objects. */
enum peer_verdict cluster_copies_judge(struct cluster *c,
                                       const struct peer_hello *hello,
                                       const char **out_reason);
void cluster_copies_connected(struct cluster *c, const struct peer_hello *hello);
/* These take a LINEAGE_MESSAGE_CLAIMED and a LINEAGE_MESSAGE_ALIVE. */
void cluster_copies_claimed(struct cluster *c, uint32_t from, const struct sighting *claimant);
void cluster_copies_alive(struct cluster *c, uint32_t from, const struct sighting *claimant);
/* A member of another cluster has called this address for that node. */
void cluster_copies_mistaken(struct cluster *c, const struct peer_hello *hello, uint32_t target);
/* Ends all connections. The node stores the ban at the end of the turn, and then halts. */
void cluster_ban(struct cluster *c, enum identity_ban reason);
/* Returns false if the hello has no valid note. */
MUST_CHECK bool cluster_note_of(const struct peer_hello *hello, struct lineage_note *out_note);
/* Says why the directory must not be used and what to do, and returns INVALID. */
enum status cluster_ban_error(const struct cluster *c, enum identity_ban ban, struct error *error);

/* map_exchange.c */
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
    MAP_MESSAGE_ROLES = 12,
    MAP_MESSAGE_APPLICANT = 13,
    MAP_MESSAGE_READY = 14, /* for the split that was planned in this epoch */
    MAP_MESSAGE_BORN = 15,  /* That split has taken place. */
    MAP_MESSAGE_SIZES = 16,
    MAP_MESSAGE_TRAFFIC = 17,
    MAP_MESSAGE_VERDICT = 18, /* on splits, in words */
    MAP_MESSAGE_PROBE = 19,   /* asks the receiver to try the sender's peer address */
    MAP_MESSAGE_PROBED = 20,
    MAP_MESSAGE_GIVE_WAY = 21, /* An older cluster has the addresses of this one. */
    MAP_MESSAGE_DISTANCES = 22,
    MAP_MESSAGE_LAGS = 23,
    MAP_MESSAGE_MEMORY = 24, /* only to a node whose status has knows_memory */
};
MUST_CHECK enum status cluster_memory_receive(struct cluster *c, uint32_t from, struct bytes body);
#define MAP_MESSAGE_HEAD_BYTES 2u
void cluster_map_message_start(struct buf *out, enum map_message type);
/* Returns false if the message is lost. Timers repeat all of these, so that does no harm. */
bool cluster_map_send(struct cluster *c, uint32_t number, enum map_message type, struct bytes body);
/* Sends to all connected nodes that understand this level. */
void cluster_map_send_all(struct cluster *c,
                          uint32_t level,
                          enum map_message type,
                          struct bytes body);
/* Sets the map from the identity. Call it again when the cluster has formed. */
void cluster_map_load(struct cluster *c);
/* Takes over a stored map, and adopts it if it is newer than this node's. */
void cluster_map_adopt(struct cluster *c, struct map *map);
/* Sends the epoch of the map to a node. */
void cluster_map_tell(struct cluster *c, uint32_t number);
/* Returns true if a connected node has a newer map, and asks for it. */
bool cluster_map_is_stale(struct cluster *c);

/* map_changes.c: the changes of the map that nodes make by themselves. */
void cluster_keeper_init(struct cluster *c);
/* Call this every NODE_MEMBERS_MS. */
void cluster_keeper_tick(struct cluster *c);
/* Holds clients back while a new cluster spreads its votes, or lets them go (MOVE-18). */
void cluster_founding_update(struct cluster *c);
/* Proposes to admit a node. The request may get lost, so the node repeats it. */
void cluster_keeper_apply(struct cluster *c, const struct map_profile *profile);
MUST_CHECK enum status cluster_keeper_receive(struct cluster *c, uint32_t from, struct bytes roles);
MUST_CHECK enum status cluster_keeper_receive_applicant(struct cluster *c, struct bytes text);

/* spread.c: leaderships and load are spread over the nodes. */
/* The leader of the metadata group calls this periodically. Returns a draft to propose, or NULL. */
struct map *cluster_spread(struct cluster *c);
MUST_CHECK enum status cluster_spread_receive(struct cluster *c, struct bytes body);

/* growth.c */
void cluster_growth_create(struct cluster *c);
/* Call this every NODE_MESSAGE_EVERY_MS. */
void cluster_growth_tick(struct cluster *c);
/* The leader of the metadata group calls the first like cluster_spread; others the second.
 */
struct map *cluster_growth_lead(struct cluster *c);
void cluster_growth_follow(struct cluster *c);
MUST_CHECK enum status cluster_growth_receive_traffic(struct cluster *c, struct bytes body);
MUST_CHECK enum status cluster_growth_receive_verdict(struct cluster *c, struct bytes body);

/* split_steps.c */
enum split_outcome {
    SPLIT_OPEN,
    SPLIT_BORN,
    SPLIT_CALLED_OFF,
};
/* Returns how this node may end the planned split in the map. */
enum split_outcome cluster_split_outcome(const struct cluster *c);
/* Call this every NODE_MEMBERS_MS. */
void cluster_split_tick(struct cluster *c);
MUST_CHECK enum status cluster_split_receive(struct cluster *c,
                                             uint32_t from,
                                             enum map_message type,
                                             struct bytes body);

/* auto_join.c */
/* Makes the other founders this node's seeds. */
void cluster_auto_join_seed(struct cluster *c);
/* Does that for a guest, which may then come to found. */
void cluster_auto_join_start(struct cluster *c);
/* Notes that a member of a formed cluster has greeted this guest. Its address may be empty. */
void cluster_auto_join_note_member(struct cluster *c,
                                   const struct peer_hello *hello,
                                   const char *address);
/* Returns true once it has given the guest a founder's identity, which the caller must store. */
bool cluster_auto_join_founds(struct cluster *c, uint32_t passed_ms);

/* stand_ins.c */
/* Returns true if another node has taken this one's peer address. */
bool cluster_is_displaced(const struct map *map, uint32_t number);
/* Returns true if the node with this id was displaced, and is no member any more. */
bool cluster_was_replaced(const struct map *map, const uint8_t id[MAP_ID_BYTES]);
/* Returns true if this node has --auto-join, and may be standing in for the other. */
bool cluster_is_predecessor(const struct cluster *c, uint32_t number);
/*
 * Returns BUSY, with the reason, while no guest may take this peer address from a member, and
 * INCOMPLETE until that is known.
 */
MUST_CHECK enum status cluster_check_stand_in(struct cluster *c,
                                              const char *address,
                                              struct error *error);
/* Returns true if each node has been heard since then, or is not connected. */
bool cluster_has_heard_all(const struct cluster *c, uint64_t since_us);
/* Returns a draft of the map with the next step in replacing a member, or NULL. */
struct map *cluster_replace_displaced(const struct cluster *c);
/* Has the node stop, and start again as a guest. No group may count on its directory. */
void cluster_start_over(struct cluster *c);
/* Halts a node that learns of its removal, or lets it start over. */
void cluster_end_membership(struct cluster *c, bool was_replaced);

/* rivals.c */
/* Writes at most ORIGIN_NOTE_BYTES_MAX for a hello to that node or to any. Returns the size. */
uint32_t cluster_rivals_introduce(const struct cluster *c, uint32_t number, uint8_t *out);
/* A rival has answered at the address of that node, or of a seed if the number is 0. */
void cluster_rivals_refused(struct cluster *c, uint32_t number);
/* Halts the cluster if its founding was unattended, unless an operator has chosen to keep it. */
void cluster_rivals_give_way(struct cluster *c);

/* directory.c: These block the loop, which is harmless because a guest serves no client. */
void cluster_store_guest(struct cluster *c);
void cluster_renew_guest(struct cluster *c);

/* join.c */
/* Logs why the node cannot join yet, or halts if it never can. */
void cluster_join_refused(struct cluster *c, bool is_final, struct bytes text);

/* status_exchange.c */
/* Lets the leaders on this node take the next step towards the map. */
void cluster_update_members(struct cluster *c);
void cluster_status_send(struct cluster *c, uint32_t number);

/* hand_over.c */
typedef bool (*cluster_node_fn)(const struct cluster *c, uint32_t number);
uint32_t cluster_count_voters(const struct cluster *c, uint32_t group, cluster_node_fn is_such);
void cluster_lead_start(struct cluster *c);
/* Returns true if a group that is led here would pause if that stopping node closed now. */
bool cluster_lead_needs(const struct cluster *c, uint32_t number);
/* Returns true if that node is connected, a member, and has a disk as good as the others'. */
bool cluster_lead_is_fit(const struct cluster *c, uint32_t number);
/* Hands the group over to that node, if this one leads it and the other is ready. */
void cluster_lead_pass(struct cluster *c, uint32_t group, uint32_t number);
/* Returns whether another node would serve badly if it took a group over now (AHEAD-9). */
bool cluster_lead_is_unready(const struct cluster *c, uint32_t number);

/* reports.c */
/* Call this every NODE_MESSAGE_EVERY_MS. */
void cluster_reports_tick(struct cluster *c);
void cluster_reports_disconnected(struct cluster *c, uint32_t number);
/* A malformed report changes nothing. */
MUST_CHECK enum status cluster_report_receive(struct cluster *c,
                                              enum report_kind k,
                                              uint32_t from,
                                              struct bytes report);
/* Returns the report that counts for a node, which may be this one, or else the empty report. */
struct bytes cluster_report(const struct cluster *c, enum report_kind k, uint32_t from);

/* load.c, stall_exchange.c, sizes.c: The table in reports.c explains measuring and taking. */
struct space_figures;
void cluster_load_create(struct cluster *c);
size_t cluster_load_measure(struct cluster *c, struct buf *report);
MUST_CHECK enum status cluster_load_take(struct cluster *c, uint32_t from, struct bytes body);
size_t cluster_lags_measure(struct cluster *c, struct buf *report);
MUST_CHECK enum status cluster_lags_take(struct cluster *c, uint32_t from, struct bytes body);
size_t cluster_stalls_measure(struct cluster *c, struct buf *report);
MUST_CHECK enum status cluster_stalls_take(struct cluster *c, uint32_t from, struct bytes body);
void cluster_sizes_create(struct cluster *c);
size_t cluster_sizes_measure(struct cluster *c, struct buf *report);
MUST_CHECK enum status cluster_sizes_take(struct cluster *c, uint32_t from, struct bytes body);
/* Gets what this map should say. Returns false if there is too little data for it to matter. */
bool cluster_sizes_estimate(struct cluster *c, const struct map *map, struct space_figures *out);

/* distances.c */
size_t cluster_distances_measure(struct cluster *c, struct buf *report);
MUST_CHECK enum status cluster_distances_take(struct cluster *c, uint32_t from, struct bytes body);
struct rank_source cluster_rank_source(const struct cluster *c);
/* Compares this node's ranks with those of the others. Call it after cluster_reports_tick. */
void cluster_ranks_tick(struct cluster *c);
/* Returns true if a fit voter has had a better rank for so long that it should lead instead. */
bool cluster_is_outranked(const struct cluster *c, uint32_t group);

/* serving.c */
/* Judges this node anew, and tells the others of a change. */
void cluster_service_update(struct cluster *c);

/* outages.c */
/* Call this every NODE_MEMBERS_MS. */
void cluster_outages_tick(struct cluster *c);
/* Returns true if at least half of the group's voters have been silent for a while. */
bool cluster_lacks_majority(const struct cluster *c, uint32_t group);

/* level.c */
/* Has a worker store a copy of `next` with the newest map. No such write may be under way. */
void cluster_write_identity(struct cluster *c,
                            const struct identity *next,
                            void (*done)(struct env_work *work));
/* Collects the known status of all nodes, including this one. */
void cluster_all_facts(const struct cluster *c, struct node_fact out_facts[LIMIT_NODES]);
/*
 * Takes the next possible steps to raise the cluster's level, and makes the newest map durable.
 * Call it when a status or the map changes.
 */
void cluster_level_update(struct cluster *c);

/* announce.c */
void cluster_announce_init(struct cluster *c);
void cluster_announce(struct cluster *c);

#endif
