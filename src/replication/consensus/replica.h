/*
 * A replica is this node's member of one group. It connects the engine to the node's write-ahead
 * log and to the peers.
 *
 * - Entries go to the log and to the followers at the same time. The leader counts itself once its
 *   own sync has returned. Messages wait until the term and vote are synced (LOG-2).
 * - Entries are applied once, in order, when they are committed and durable here. A log that is
 *   overdue is not waited for (LOG-3).
 * - The newest commit index is logged with the entries, so that a restart can apply them without
 *   waiting for a leader.
 */
#ifndef CONSENSUS_REPLICA_H
#define CONSENSUS_REPLICA_H

#include "base/env/env.h"
#include "base/shared.h"
#include "base/stat.h"
#include "replication/consensus/engine.h"
#include "replication/consensus/members.h"
#include "replication/consensus/message.h"
#include "replication/consensus/read_index.h"
#include "replication/consensus/read_rounds.h"
#include "replication/peer/peers.h"
#include "storage/log/log.h"

struct replica;

/* A base identifies a state by its last entry and the last configuration at or below that entry. */
struct replica_base {
    uint64_t index; /* 0: an empty state */
    uint64_t term;
    struct engine_config config;
};

struct replica_events {
    /*
     * Applies the next committed command entry. Each index is applied once per process, in order.
     * NOT_CACHED means that the entry is not complete yet. The replica then
     * repeats the call after replica_resume.
     */
    enum status (*apply)(void *owner, uint64_t index, struct bytes entry);
    /*
     * A command entry was appended and will probably be applied, so the owner may prefetch its
     * rows. Only replica_tell_arrivals calls it. It must not call the replica, and may be NULL.
     */
    void (*arrived)(void *owner, struct bytes entry);
    /*
     * The rows of this generation become the group's state. The owner loads the parts that it keeps
     * in memory and fills out_base, with index 0 if the generation has no rows. This is called
     * during replay, where it may block, and after an install, with the generation from is_staged.
     */
    enum status (*restore)(void *owner,
                           uint32_t generation,
                           struct replica_base *out_base,
                           struct error *error);
    /* Returns true and sets *out_generation if exactly this state is complete and durable here. */
    bool (*is_staged)(void *owner, uint64_t index, uint64_t term, uint32_t *out_generation);
    /*
     * That follower needs entries which this leader has dropped, so it needs a snapshot. The call
     * is repeated often until the follower has caught up.
     */
    void (*wants_install)(void *owner, uint64_t replica_id);
    /* Lends an entry of replica_send_committed that a follower is fetching. It may be NULL. */
    bool (*find_committed)(void *owner, uint64_t index, struct engine_entry *out_entry);
    /* Entries were applied or a read round was confirmed, so waiting requests may be ready. */
    void (*advanced)(void *owner);
    /* Leadership was won or lost, or its term changed. Earlier proposals may be lost. */
    void (*leadership)(void *owner, bool is_leader);
    /* The result of replica_leader has changed. */
    void (*leader_changed)(void *owner);
    /*
     * The leader answered this request of replica_ask_index, and with it all earlier ones. Their
     * reads may run once replica_applied() >= index. clock_ms is the leader's cluster time.
     */
    void (*read_index)(void *owner, uint64_t question, uint64_t index, uint64_t clock_ms);
    /* This follower has applied entries that its leader may not know to be committed yet. */
    void (*applied_early)(void *owner);
    /* replica_read_index may have fallen, and is enough for the reads that wait (EARLY-4). */
    void (*read_index_fell)(void *owner);
};

struct replica_options {
    uint16_t group;
    uint64_t id; /* this replica's id, from replica_id_of */
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    uint64_t trailing_bytes; /* applied entries kept for slow followers; 0: the default */
    uint64_t payload_bytes;  /* cap on written-back payloads that G3 would keep; 0: the default */
    uint64_t log_bytes_max;  /* log backlog above which no entries are added; 0: the default */
    uint64_t pinned_bytes;   /* limit of the memory for pinned entries; 0: the default */
    uint64_t missed_bytes;   /* memory up to which entries stay for members that lack them */
    /* Returns the distance to a node, or 0. If this is NULL, no follower commits early. */
    uint32_t (*round_trip_ms)(const void *network, uint32_t node);
    /* If this is set, it says whether the sum of all replica_arriving_bytes may grow (MEM-4). */
    bool (*has_memory)(const void *network);
    const void *network;
};

#define REPLICA_TRAILING_BYTES_DEFAULT (4u * MIB)
#define REPLICA_TRAILING_ENTRIES_MAX 4096u
#define REPLICA_PAYLOAD_BYTES_DEFAULT (64u * MIB)
#define REPLICA_PINNED_BYTES_DEFAULT (64u * MIB)
#define REPLICA_PIN_NONE UINT64_MAX

/* Creates a replica. It copies `options` and borrows the rest. `owner` is passed to the events. */
struct replica *replica_create(struct env *env,
                               struct log *log,
                               struct peers *peers,
                               struct read_rounds *rounds,
                               struct read_index *read_index,
                               const struct replica_options *options,
                               const struct replica_events *events,
                               void *owner);
/* Frees memory without calling the env. Accepts NULL. */
void replica_destroy(struct replica *r);

/* Replays one log record of this group at startup. Records must come in log order. */
MUST_CHECK enum status replica_replay(struct replica *r,
                                      const struct log_record *record,
                                      struct bytes payload,
                                      struct error *error);
/*
 * Starts the replica after replay. If the log is empty, initial_members becomes entry 1, so it must
 * be the same on all members. Pass NULL if this replica is not an initial member: with an empty log
 * it then waits for a leader to add it (MOVE-1). Returns CORRUPT if log and state do not match.
 */
MUST_CHECK enum status replica_start(struct replica *r,
                                     const struct engine_config *initial_members,
                                     struct error *error);
/*
 * Returns false after replay if the map has placed this replica here, but the log has nothing of
 * it. Destroy it then: a fresh one needs replica_begin instead of replica_start.
 */
bool replica_has_begun(const struct replica *r);
/*
 * Starts a replica without entries while the node runs. The generation must have no rows, and the
 * owner must be ready to apply entries to it, because restore() is not called.
 */
void replica_begin(struct replica *r, uint32_t generation);
/*
 * Gives a replica without entries the state in this generation, as if a leader had installed it.
 * A replay must find that state. The replica keeps its term and its vote, and may campaign at once.
 */
void replica_adopt(struct replica *r,
                   uint32_t generation,
                   const struct replica_base *base,
                   bool campaigns);
/* Stops elections and messages, for a clean shutdown. */
void replica_stop(struct replica *r);
/*
 * Stops the replica for good while the node goes on. It calls no event any more, and another
 * replica of the group may be created. From now on only replica_resume, replica_pin_entries,
 * replica_hold_proposals, the getters and replica_destroy may be called.
 */
void replica_retire(struct replica *r);

/* ---- state, log and memory ------------------------------------------------------------------- */

/* Gets the base of the applied state. */
void replica_base(const struct replica *r, struct replica_base *out_base);
/* Resumes applying once the rows that apply() lacked are cached. */
void replica_resume(struct replica *r);
/* Calls arrived() for the entries that were appended since the last call, and await apply. */
void replica_tell_arrivals(struct replica *r);
/* While this is allowed, committed entries are applied even if they are not durable here. */
void replica_allow_ahead(struct replica *r, bool is_allowed);
/* Reports that the rows of all entries so far were frozen for a write-back. */
void replica_write_back_starts(struct replica *r);
/* Returns true while the log lacks one of those entries, so that the rows must wait (LOG-18). */
bool replica_holds_write_back(const struct replica *r);
/*
 * Reports that the state up to `index` is written back, so its entries may be dropped from memory.
 */
void replica_written_back(struct replica *r, uint64_t index);
/*
 * Pins the entries from `index` on in memory while a snapshot at `index` is being sent. Otherwise
 * the receiver would need another snapshot at once. Entry `index` itself is needed for its term.
 * REPLICA_PIN_NONE removes the pin. The caller keeps the pinned entries within
 * replica_pinned_bytes_max. This function calls no event.
 */
void replica_pin_entries(struct replica *r, uint64_t index);
uint64_t replica_pinned_bytes_max(const struct replica *r);
/* Frees written-back payloads beyond the budget, even the newest, unless they are being sent. */
void replica_shed_payloads(struct replica *r);
/* Returns the size of the entries that are being fetched or logged, or that wait for apply. */
uint64_t replica_arriving_bytes(struct replica *r);
/* While proposals are held, replica_find_hold returns HOLD_SNAPSHOT. */
void replica_hold_proposals(struct replica *r, bool is_held);
/* Returns the index from which on the entries are in memory with their payloads. */
uint64_t replica_first_payload(const struct replica *r);
/* Returns such an entry, which must be applied. The payload is borrowed until the next event. */
struct engine_entry replica_applied_entry(const struct replica *r, uint64_t index);
/*
 * On the leader, sends a follower entries that were applied here and may have left the memory.
 * replica_match shows whether they have arrived; only the caller repeats them. Large payloads are
 * taken out of `entries`, and the follower fetches them through find_committed.
 */
void replica_send_committed(struct replica *r,
                            uint64_t replica_id,
                            uint64_t prev_index,
                            uint64_t prev_term,
                            struct engine_entry *entries,
                            uint32_t count);
/* After such an append without entries, returns true once the follower has rejected it. */
bool replica_lacks_committed(const struct replica *r, uint64_t replica_id);
/*
 * Reports that the state up to `index` is durable, so a restart does not need the log up to there.
 */
void replica_synced(struct replica *r, uint64_t index);
uint64_t replica_synced_index(const struct replica *r);
/* Appends the GROUP record that every segment must hold for every group (LOG-13). */
void replica_log_group(struct replica *r);
/*
 * Appends copies of the live entries above replica_synced_index that are in batches up to
 * batch_last (LOG-12). Returns false if such an entry is no longer in memory or only partly logged,
 * or if an install is in progress. The caller then tries again after the next sync.
 */
bool replica_relocate(struct replica *r, uint64_t batch_last);
/*
 * Logs that this applied entry is committed, so that a replay applies it before any record that
 * follows. Returns false if that would not work: the log lacks the entry, or has only a copy.
 */
bool replica_log_applied(struct replica *r, uint64_t index);
/* While the disk is full, the replica neither accepts nor proposes entries. Heartbeats continue. */
void replica_set_full(struct replica *r, bool is_full);
/* Takes over the limits on entries in memory from these options, in which 0 is no default. */
void replica_set_budgets(struct replica *r, const struct replica_options *budgets);
/* Makes a follower take at most bytes_max of each append, but at least one entry (NODE-9). */
void replica_limit_appends(struct replica *r, uint64_t bytes_max);
/*
 * Tells a follower to install `base`, which it has staged. Returns false unless this replica leads.
 */
bool replica_send_install(struct replica *r, uint64_t replica_id, const struct replica_base *base);
/*
 * Returns true between logging an INSTALL and its restore(). The staged rows must stay till then.
 */
bool replica_is_installing(const struct replica *r);
/* Returns the generation whose rows are the group's current state. */
uint32_t replica_generation(const struct replica *r);

/* ---- members --------------------------------------------------------------------------------- */

/*
 * On the leader, takes one step towards these members if a step is possible now, and returns which
 * it was. Call it periodically until it returns MEMBERS_DONE.
 */
enum members_step replica_set_members(struct replica *r, const struct members_wish *wish);
/* Gets the configuration in force. Returns true if this replica leads and has applied it. */
bool replica_settled_config(const struct replica *r, struct engine_config *out_config);
/* Returns how a member looks to this leader. */
enum member_condition replica_condition(const struct replica *r, uint64_t id);

struct replica_lag {
    uint64_t id;
    uint64_t index;      /* how far its log is durable, or it has applied */
    uint64_t next_bytes; /* size of the entry after that, or 0 if it has left the memory */
};
/*
 * Lists the voters whose disks lack entries of this replica's log, and returns their count. A
 * leader knows that of all voters, and any other replica only of itself. This replica also lags
 * while an entry waits to be applied.
 */
unsigned replica_lagging_voters(const struct replica *r,
                                struct replica_lag out[ENGINE_MEMBERS_MAX]);

/* ---- after the loss of a majority ------------------------------------------------------------ */

/* Returns true if the replica runs, does not lead, and has its whole log on the disk. */
bool replica_is_at_rest(const struct replica *r);
uint64_t replica_last_term(const struct replica *r);
/* Returns the newest command in memory, committed or not, or no bytes. */
struct bytes replica_last_command(const struct replica *r);
/*
 * Makes this replica the group's only voter, which commits its whole log and this entry. Returns
 * false and does nothing unless it is at rest, has space, and the term is new.
 */
MUST_CHECK bool replica_force(struct replica *r, uint64_t term, struct bytes entry);

/* ---- leadership ------------------------------------------------------------------------------ */

/*
 * Transfers leadership to that replica as soon as it has the whole log. Nothing is proposed until
 * the transfer succeeds or times out (HOLD_HANDOVER). Returns false if this replica does not
 * lead, a transfer is in progress, or the target is not a voter.
 */
bool replica_transfer(struct replica *r, uint64_t replica_id);
bool replica_is_transferring(const struct replica *r);
/* A yielding replica campaigns only after all others. It still votes and can still be elected. */
void replica_set_yielding(struct replica *r, bool is_yielding);
/* Returns the index up to which that replica's log is known to be durable, or 0 on a non-leader. */
uint64_t replica_match(const struct replica *r, uint64_t replica_id);
/*
 * Returns the age of the oldest committed entry that a member has not acknowledged, or 0 on a
 * non-leader. It may be a quarter too high, and is at most the age of this replica. A member that
 * has acknowledged nothing lags since this leader first probed it.
 */
uint64_t replica_lag_ms(const struct replica *r, uint64_t id);
/*
 * replica_is_writing is true while any entry is not durable here. replica_awaits_disk is true if
 * the others have already committed such an entry, so that only this disk is behind.
 */
bool replica_is_writing(const struct replica *r);
bool replica_awaits_disk(const struct replica *r);

/* ---- events ---------------------------------------------------------------------------------- */

/* The log reports that all batches up to this one are durable. */
void replica_durable(struct replica *r, uint64_t batch);
/* The log reports that its next segment is ready. */
void replica_segment_ready(struct replica *r);
/* Handles a decoded MESSAGE_RAFT for this group. */
void replica_receive(struct replica *r,
                     const struct message_route *route,
                     const struct engine_message *m);
/* Handles a decoded MESSAGE_FRAGMENT for this group. */
void replica_receive_fragment(struct replica *r,
                              const struct message_route *route,
                              const struct message_fragment *fragment);
/* Handles a decoded MESSAGE_SYNC for this group. */
void replica_receive_sync(struct replica *r,
                          const struct message_route *route,
                          const struct message_sync *m);
/*
 * Tells a leader that this node has sent it a write. Returns true if that node's replica will
 * probably commit it early. All nodes must understand LEVEL_PIPELINES.
 */
bool replica_note_writer(struct replica *r, uint32_t node);

/*
 * Proposes one entry and returns its index. Returns 0 and does nothing if the replica does not
 * lead, is transferring leadership or has a full disk. If `memory` holds the entry, the replica
 * takes a reference and the bytes must not change any more. If it is NULL, the entry is copied.
 */
uint64_t replica_propose(struct replica *r, struct bytes entry, struct shared *memory);
/* Returns the shared memory that holds an entry in memory, or NULL if it is not shared. */
struct shared *replica_entry_memory(const struct replica *r, uint64_t index);
/* Inside apply(), returns the term in which the entry was proposed. */
uint64_t replica_entry_term(const struct replica *r, uint64_t index);

/*
 * Registers a read that has just arrived, or returns false if this replica does not lead. The read
 * may run once replica_confirmed() >= *out_round and replica_applied() >= *out_index, provided that
 * leadership() has not been called in between.
 */
bool replica_read_begin(struct replica *r, uint64_t *out_index, uint64_t *out_round);
/* Returns the index that replica_read_begin would, without asking for a read round. */
uint64_t replica_read_index(const struct replica *r);
uint64_t replica_confirmed(const struct replica *r);
/* Returns true if this leader had no successor at a moment when the witness had that durable term.
 */
bool replica_is_confirmed_by(const struct replica *r, uint64_t witness, uint64_t term);
uint64_t replica_applied(const struct replica *r);

/*
 * Registers a read that has just arrived at a follower. Returns the request number that the
 * read_index event will answer, although the answer may never come. Returns 0 if the leader cannot
 * be asked or this replica is not accepting entries.
 */
uint64_t replica_ask_index(struct replica *r);
/* Returns true if replica_ask_index would not return 0. */
bool replica_can_ask_index(const struct replica *r);
/* Returns 0 if the leader or its distance is unknown. */
uint64_t replica_leader_round_trip_ms(const struct replica *r);
/* Makes a follower hear of the next commits at once, instead of with the next append. */
void replica_subscribe_to_commits(struct replica *r);
/* Returns true if the leader has named a commit index beyond this log. */
bool replica_lacks_entries(const struct replica *r);
/* Returns true while some link of this node is full, which slows commits down. */
bool replica_is_congested(const struct replica *r);
/* Returns the highest index that an answer or a sync report has shown to be committed. */
uint64_t replica_told_index(const struct replica *r);

bool replica_is_leader(const struct replica *r);
/* Returns true if this replica leads and has applied the entries it inherited and any no-op. */
bool replica_is_settled(const struct replica *r);
uint64_t replica_term(const struct replica *r);
uint64_t replica_leader(const struct replica *r); /* replica id; 0: unknown */
uint64_t replica_last_index(const struct replica *r);
uint64_t replica_commit_index(const struct replica *r);
/* Returns the bytes of memory that the entries take. */
uint64_t replica_memory(const struct replica *r);
/* These return the number and the payload bytes of the entries that are not applied yet. */
uint64_t replica_pending_count(const struct replica *r);
uint64_t replica_pending_bytes(const struct replica *r);
/* Returns why an entry of this size has to wait before it is proposed, or HOLD_NONE. */
enum hold replica_find_hold(struct replica *r, uint64_t bytes);
/* Returns true if an entry that must not wait for a backlog may be proposed all the same. */
bool replica_has_spare_room(const struct replica *r, uint64_t bytes);
/* Returns the last index that may be applied now (LOG-3), or 0 during an install. */
uint64_t replica_ready_index(const struct replica *r);
/* Lends such an entry that is not applied yet. It has no bytes unless it is a command. */
struct bytes replica_ready_command(const struct replica *r, uint64_t index);
/* Gets the configuration in force. */
void replica_config(const struct replica *r, struct engine_config *out_config);

/* The following functions are for read_rounds.c. */
uint16_t replica_group(const struct replica *r);
uint64_t replica_id(const struct replica *r);
/* Returns the term, or 0 while it is not durable and so must not appear in a message (LOG-2). */
uint64_t replica_durable_term(const struct replica *r);
/* Reports that a newer read round is confirmed. */
void replica_read_rounds_advanced(struct replica *r);

/* The following functions are for read_index.c. */
/*
 * Gets the index and term of the newest committed entry. Returns false if this replica does not
 * lead, or if the entries that it had when it was elected are not all committed yet (READ-2).
 */
bool replica_read_point(const struct replica *r, uint64_t *out_index, uint64_t *out_term);
/* Lets that follower commit up to the read index by itself, or returns false if it cannot. */
bool replica_report_read_index(struct replica *r, uint64_t replica_id);
/* Gives a follower its leader's answer to a read-index request. */
void replica_read_index_told(struct replica *r,
                             uint64_t question,
                             uint64_t index,
                             uint64_t term,
                             uint64_t clock_ms);

/*
 * From the lowest bits up, a replica id has the node number, the node's replica epoch, and the
 * epoch of the map that placed the replica, which is 0 for a founding one. So a node that returns
 * to a group, or returns without its data, has a new and higher id (MOVE-1).
 */
#define REPLICA_EPOCH_MAX 0xffffu

static inline uint32_t replica_node(uint64_t replica_id)
{
    return (uint32_t)(replica_id & 0xffffu);
}
static inline uint32_t replica_placed(uint64_t replica_id)
{
    return (uint32_t)(replica_id >> 32);
}
static inline uint64_t replica_id_of(uint32_t node, uint32_t replica_epoch)
{
    return ((uint64_t)(replica_epoch & REPLICA_EPOCH_MAX) << 16) | node;
}
static inline uint64_t replica_id_placed(uint32_t node, uint32_t replica_epoch, uint32_t placed)
{
    return (uint64_t)placed << 32 | replica_id_of(node, replica_epoch);
}

#endif
