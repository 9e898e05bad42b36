/*
 * The engine is one member of a Raft group, written as a step machine: the owner feeds it events,
 * and it reports terms, entries, messages and commits through engine_events during the same call.
 * It uses no clock, random source, I/O or threads.
 *
 * It wraps the raft_step core of libraft 0.22.1 (cowsql/raft). Guards G1 to G17 (engine_guards.h)
 * work around the defects of that version. Only the engine*.c files use libraft, so the library can
 * be replaced.
 *
 * The algorithm is Raft with pre-vote, single-server membership changes and leadership transfer, as
 * in Ongaro, "Consensus: Bridging Theory and Practice".
 */
#ifndef CONSENSUS_ENGINE_H
#define CONSENSUS_ENGINE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

#define ENGINE_MEMBERS_MAX 16u
/*
 * A snapshot never ends below this index. If a snapshot ends with entry 1, libraft treats that
 * entry as still present, and a follower with an empty log would never be sent the snapshot.
 */
#define ENGINE_SNAPSHOT_INDEX_MIN 2u

struct engine;

/* These numbers are on disk and on the wire, so the list is append-only. */
enum engine_entry_kind {
    ENGINE_ENTRY_COMMAND = 1, /* for the state machine */
    ENGINE_ENTRY_NOOP = 2,    /* a new leader's first entry; it has no payload */
    ENGINE_ENTRY_CHANGE = 3,  /* a configuration, encoded by engine_config_encode */
};

struct engine_entry {
    uint64_t term;
    enum engine_entry_kind kind;
    /*
     * The payload is borrowed for the call. A size with NULL data means that the message only named
     * the payload (replica_pull.c). The engine never reads the payload of a command.
     */
    struct bytes payload;
};

/*
 * A joint configuration has two sets of voters, the old and the new, and each decision needs a
 * majority of both (engine_joint.c). These numbers are on disk and on the wire.
 */
enum engine_side {
    ENGINE_STAYING,  /* Its role is the same in both sets, or the configuration is not joint. */
    ENGINE_OUTGOING, /* It votes only in the old set. */
    ENGINE_INCOMING, /* It votes only in the new set. */
};

struct engine_member {
    uint64_t id;   /* positive; a replica that is added again gets a new id (MOVE-1) */
    bool is_voter; /* in either set */
    enum engine_side side;
};

struct engine_config {
    uint64_t index; /* index of the CHANGE entry that holds this configuration */
    unsigned count;
    struct engine_member members[ENGINE_MEMBERS_MAX]; /* A change must keep the members' order. */
};

/* These numbers are on the wire, so the list is append-only. */
enum engine_message_type {
    ENGINE_APPEND = 1,
    ENGINE_APPEND_RESULT = 2,
    ENGINE_VOTE = 3,
    ENGINE_VOTE_RESULT = 4,
    ENGINE_INSTALL = 5,
    ENGINE_TIMEOUT_NOW = 6,
};

struct engine_message {
    enum engine_message_type type;
    uint64_t peer; /* the receiver of an outgoing message, the sender of an incoming one */
    uint64_t term;
    union {
        struct {
            uint64_t prev_index;
            uint64_t prev_term;
            uint64_t commit;
            uint32_t count;
            /*
             * This is set in incoming messages. In outgoing messages it is NULL, and the owner must
             * load the `count` entries after prev_index from its log at once.
             */
            const struct engine_entry *entries;
        } append;
        struct {
            uint64_t rejected;
            uint64_t last_index;
        } append_result;
        struct {
            uint64_t last_index;
            uint64_t last_term;
            bool disrupt_leader;
            bool pre_vote;
        } vote;
        struct {
            bool granted;
            bool pre_vote;
        } vote_result;
        struct {
            uint64_t last_index;
            uint64_t last_term;
            /* This is the configuration at last_index. The owner sets it when sending. */
            struct engine_config config;
        } install;
        struct {
            uint64_t last_index;
            uint64_t last_term;
        } timeout_now;
    };
};

enum engine_role {
    ENGINE_FOLLOWER,
    ENGINE_CANDIDATE,
    ENGINE_LEADER,
};

/*
 * These callbacks report the effects of a step in causal order: hard_state comes before any message
 * or entry that depends on it. A callback may query the engine but must not feed it an event.
 */
struct engine_events {
    /* Term and vote must be durable before a message of this or a later step is sent (LOG-2). */
    void (*hard_state)(void *owner, uint64_t term, uint64_t vote);
    /*
     * The owner must remove its entries from `index` on, then append and write these. Writes in
     * flight at or above `index` are void and must not be reported to engine_persisted (LOG-14).
     */
    void (*append)(void *owner, uint64_t index, const struct engine_entry *entries, uint32_t count);
    /* The message may be sent as soon as term and vote are durable. `m` is borrowed. */
    void (*send)(void *owner, const struct engine_message *m);
    /* The commit index rose. Entries up to it may be applied (LOG-3). */
    void (*commit)(void *owner, uint64_t index);
    /* The role changed. A new leader's reads must wait for engine_last_index() (READ-2). */
    void (*role)(void *owner, enum engine_role role);
    /*
     * A snapshot replaces the log. The owner must ignore completions of earlier writes, make the
     * state up to last_index durable together with an empty log, and then call engine_installed.
     */
    void (*install)(void *owner,
                    uint64_t last_index,
                    uint64_t last_term,
                    const struct engine_config *config);
};

struct engine_options {
    uint64_t id;
    uint32_t election_timeout_ms; /* The actual timeout is random, from 1 to 2 times this. */
    uint32_t heartbeat_ms;
    uint32_t max_inflight; /* entries sent and not acknowledged, per follower */
    uint32_t seed;
};

/* This is the durable Raft state as it was read back at startup. */
struct engine_start {
    uint64_t term;
    uint64_t vote;
    /* These fields describe the newest snapshot. snapshot_index is 0 if there is none. */
    uint64_t snapshot_index;
    uint64_t snapshot_term;
    struct engine_config snapshot_config;
    /* Without a snapshot, first_index is 1. Only the payloads of CHANGE entries are read. */
    uint64_t first_index;
    const struct engine_entry *entries;
    size_t count;
};

struct engine *engine_create(const struct engine_options *options,
                             const struct engine_events *events,
                             void *owner);
void engine_destroy(struct engine *e);

/*
 * Starts the engine. Call it once, before any event. A member with neither log nor snapshot waits
 * to be added by a leader. A sole voter begins a new term here (G4), so hard_state may be called at
 * once. Here and below, now_ms is monotonic time. Returns CORRUPT if `start` is inconsistent.
 */
MUST_CHECK enum status engine_start(struct engine *e,
                                    uint64_t now_ms,
                                    const struct engine_start *start,
                                    struct error *error);

/*
 * The following functions feed events to the engine. If any returns CORRUPT, this member's state
 * contradicts the group's and the caller must halt.
 *
 * engine_receive drops invalid messages, and results from peers outside the configuration. It
 * accepts requests from such peers, because the local log may not name them yet.
 */
MUST_CHECK enum status engine_receive(struct engine *e,
                                      uint64_t now_ms,
                                      const struct engine_message *m);
/* Handles timeouts. Call it when now_ms >= engine_due_ms(e). */
MUST_CHECK enum status engine_tick(struct engine *e, uint64_t now_ms);
uint64_t engine_due_ms(const struct engine *e);
/* Works like engine_tick for a leader, but sends the heartbeats whether they are due or not. */
MUST_CHECK enum status engine_beat(struct engine *e, uint64_t now_ms);
/* Reports that the log's current content is durable up to `index`. A stale index is ignored. */
MUST_CHECK enum status engine_persisted(struct engine *e, uint64_t now_ms, uint64_t index);
/*
 * Proposes a command and calls append() with it. Returns BUSY, and does nothing, if this member is
 * not the leader or is transferring leadership.
 */
MUST_CHECK enum status engine_propose(struct engine *e,
                                      uint64_t now_ms,
                                      struct bytes payload,
                                      uint64_t *out_index);
/* Call this whenever a committed CHANGE entry is applied, including after a restart. */
MUST_CHECK enum status engine_config_applied(struct engine *e,
                                             uint64_t now_ms,
                                             uint64_t index,
                                             struct bytes payload);
/*
 * Proposes a configuration that differs from the current one in one member, or a joint one whose
 * old set is the current one, or the new set of the current joint one. Its index is ignored.
 *
 * Returns BUSY, meaning try again, if this member is not the leader, if a change, promotion or
 * transfer is in progress, or if no entry of the current term is committed yet (G11; the engine
 * proposes a no-op if the term has no entry). Returns INVALID for any other
 * configuration, if another would be left as the sole voter (G4), or if this leader is outgoing.
 */
MUST_CHECK enum status engine_change(struct engine *e,
                                     uint64_t now_ms,
                                     const struct engine_config *config,
                                     uint64_t *out_index);
/*
 * Transfers leadership. The caller first stops proposing and waits until engine_match(target) is
 * the last index. Returns BUSY if the target lags, this member is not the leader, or a transfer is
 * in progress, and INVALID if the target is not another voter. A failed transfer has no callback:
 * after at most an election timeout the leader accepts proposals again.
 */
MUST_CHECK enum status engine_transfer(struct engine *e, uint64_t now_ms, uint64_t target);
bool engine_is_transferring(const struct engine *e);
/*
 * A yielding follower lets others lead. It is willing to vote as soon as the leader has been silent
 * for the shortest election timeout, and campaigns only after the others have had their chance. The
 * setting does not affect leaders and candidates.
 */
void engine_set_yielding(struct engine *e, bool is_yielding);
/* Lets the election timeout of a follower end now. */
void engine_skip_timeout(struct engine *e);
/* Changes the election timeout, also the one that is running. */
void engine_set_timeout(struct engine *e, uint32_t timeout_ms);
/* Returns since when a follower has heard nothing from its leader. */
uint64_t engine_heard_ms(const struct engine *e);
/* Makes a follower willing to vote before its own election timeout has ended. */
void engine_forget_leader(struct engine *e);
/*
 * Reports a local snapshot at index >= ENGINE_SNAPSHOT_INDEX_MIN. That entry must be applied, and
 * durable in the log. The engine keeps `trailing` entries up to it, and at least a short tail (G3).
 * engine_log_offset then tells which entries the owner may drop.
 */
MUST_CHECK enum status engine_compacted(struct engine *e,
                                        uint64_t now_ms,
                                        uint64_t index,
                                        uint64_t term,
                                        const struct engine_config *config,
                                        uint32_t trailing);
MUST_CHECK enum status engine_installed(struct engine *e,
                                        uint64_t now_ms,
                                        uint64_t index,
                                        uint64_t term,
                                        const struct engine_config *config);

/*
 * The owner may call the next three functions inside send(). A leader probes a follower until it
 * knows where their logs agree, and then streams: each append continues the one before.
 */
bool engine_is_streaming(const struct engine *e, uint64_t peer);
/* Reports that a stream's append was sent only up to `index`. The rest is offered again. */
void engine_sent_up_to(struct engine *e, uint64_t peer, uint64_t index);
/* Ends a stream, because some of it may be lost. */
void engine_probe(struct engine *e, uint64_t peer);

enum engine_role engine_role(const struct engine *e);
uint64_t engine_term(const struct engine *e);
uint64_t engine_vote(const struct engine *e);
uint64_t engine_leader(const struct engine *e); /* 0: unknown */
uint64_t engine_commit_index(const struct engine *e);
uint64_t engine_last_index(const struct engine *e);
uint64_t engine_log_offset(const struct engine *e); /* Entries up to this index may be dropped. */
uint64_t engine_match(const struct engine *e, uint64_t peer); /* 0 unless this member leads */
/* Gets the configuration in force, committed or not. It has no members if there is none yet. */
void engine_config(const struct engine *e, struct engine_config *out_config);
/* Returns how many received messages were dropped as invalid or irrelevant to this member. */
uint64_t engine_dropped(const struct engine *e);

/*
 * These functions encode and decode the payload of a CHANGE entry. It holds only the members, so
 * decoding leaves the index 0. A configuration must have 1 to ENGINE_MEMBERS_MAX distinct members,
 * at least one of them a voter. Encoding asserts this, and decoding returns MALFORMED otherwise.
 */
void engine_config_encode(const struct engine_config *config, struct buf *out);
MUST_CHECK enum status engine_config_decode(struct bytes payload, struct engine_config *out_config);

unsigned engine_config_voters(const struct engine_config *config);
bool engine_config_is_voter(const struct engine_config *config, uint64_t id);
/* Compares the members, but not the indices. */
bool engine_config_is_same(const struct engine_config *a, const struct engine_config *b);
bool engine_config_is_joint(const struct engine_config *config);
/* Gets one set of a joint configuration, by making learners of the voters on the other side. */
void engine_config_without(const struct engine_config *config,
                           enum engine_side side,
                           struct engine_config *out_config);
/*
 * Returns the highest value that a majority of the voters has reached, in both sets if there are
 * two. values are at the members' positions.
 */
uint64_t engine_config_agreed(const struct engine_config *config, const uint64_t *values);

#endif
