/*
 * libraft 0.22.1 is not safe to use as it is. Each guard works around one of its defects, which is
 * described in engine_guards.c and docs/internals/rules. tests/mutants/engine_g*.mutant remove
 * the guards one by one, and a test in tests/unit/replication/consensus must then fail.
 *
 * The guards depend only on struct raft and messages, not on struct engine. They read fields that
 * have no getter, which is one reason why engine.c demands an exact version.
 */
#ifndef CONSENSUS_ENGINE_GUARDS_H
#define CONSENSUS_ENGINE_GUARDS_H

#include <raft.h>

#include "replication/consensus/engine.h"

/* Compaction keeps the entries that may be in flight, up to a limit, and some more (G3). */
#define ENGINE_TRAILING_INFLIGHT_MAX 64u
#define ENGINE_TRAILING_SLACK 16u

/* Returns the term of a log entry or of the snapshot's last entry, or 0 if it is unknown. */
uint64_t guard_term_of(const struct raft *r, uint64_t index);
/* Returns the role of `id` in the configuration in force, or -1 if it is not a member. */
int guard_role_of(const struct raft *r, uint64_t id);

/* These implement engine_is_streaming, engine_sent_up_to and engine_probe. */
bool guard_is_streaming(const struct raft *r, uint64_t id);
/* Returns true if the member counts in this leader's next check for a majority. */
bool guard_has_answered(struct raft *r, uint64_t id);
void guard_set_next(struct raft *r, uint64_t id, uint64_t index);
void guard_end_stream(struct raft *r, uint64_t id);

/* Returns how many leading entries (count > 0) may be delivered in one RECEIVE event. */
uint32_t guard_g1_fragment(const struct engine_entry *entries, uint32_t count);
/* Corrects an outgoing result that answers a request of request_term. */
void guard_g2_result(uint64_t request_term, struct raft_append_entries_result *result);
/* Strips locally compacted entries from `m`, an append of the current or a higher term. */
void guard_g3_append(const struct raft *r, struct engine_message *m);
/* Returns how many entries up to a snapshot's index must stay in the log. */
uint32_t guard_g3_trailing(uint32_t trailing, uint32_t max_inflight);
/* Returns true if this member would lead without an election, so it must begin a new term. */
bool guard_g4_is_sole_voter(const struct engine_config *config, uint64_t id);
/* Returns false if the change would leave a sole voter that is not the leader. */
bool guard_g4_leaves_voters(const struct engine_config *to, uint64_t leader);
/* Returns the index of the configuration to report as committed before `m` is delivered, or 0. */
uint64_t guard_g5_committed(const struct raft *r, const struct engine_message *m);
/* Returns the commit index to deliver to libraft with the append `m`. */
uint64_t guard_g6_commit(const struct raft *r, const struct engine_message *m);
/* Tells, before a TIMEOUT event, whether a learner must forget its leader after that event. */
bool guard_g7_forgets_leader(const struct raft *r, uint64_t now_ms);
/*
 * Returns true if the vote request `m`, which libraft just refused, must be granted after all.
 * had_leader tells whether this member knew a leader before the request was delivered.
 */
bool guard_g7_grants(const struct raft *r, const struct engine_message *m, bool had_leader);
void guard_g8_result(const struct raft *r, struct raft_request_vote_result *result);
/* Makes a leader forget a follower's acknowledgements if the APPEND_RESULT `m` contradicts them. */
void guard_g9_result(struct raft *r, const struct engine_message *m);
bool guard_g10_wants_votes(const struct raft *r);
/* Returns true if the leader may propose a configuration. */
bool guard_g11_may_change(const struct raft *r);
/* Returns the time since which a follower must have answered to count as reachable at a TIMEOUT. */
uint64_t guard_g12_contact_since(const struct raft *r, uint64_t leads_since_ms, uint64_t now_ms);
/* Sends a candidate back to an ordinary pre-vote. Call it before a TIMEOUT that is due. */
void guard_g13_stand_again(struct raft *r);
/* Strips from the outgoing append `m` the entries that a learner must not have yet. */
void guard_g14_append(const struct raft *r, struct engine_message *m);

struct guard_streams {
    uint64_t next[ENGINE_MEMBERS_MAX]; /* by position in the configuration; 0: not suspended */
};
/* Call these before and after a TIMEOUT, which then ends no stream. */
struct guard_streams guard_g15_suspend(struct raft *r);
void guard_g15_resume(struct raft *r, const struct guard_streams *late);
/* Starts a stream if the step's message `m` has accepted a probe. Returns libraft's code. */
MUST_CHECK int guard_g16_result(struct raft *r,
                                const struct engine_message *m,
                                struct raft_update *update);

struct guard_tie {
    bool stands_back; /* in this round of pre-votes */
    bool stood_back;  /* in the round before */
};
void guard_g17_next_round(struct guard_tie *tie);
void guard_g17_answered(const struct raft *r,
                        struct guard_tie *tie,
                        const struct engine_message *request,
                        const struct raft_request_vote_result *result);
/* Returns true if the VOTE_RESULT `m` must be dropped. */
bool guard_g17_stands_back(const struct guard_tie *tie, const struct engine_message *m);

#endif
