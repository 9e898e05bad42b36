#include "replication/consensus/engine_guards.h"

#include "base/assert.h"

/*
 * These functions of libraft are not in raft.h, but the library is linked statically and its
 * version is fixed. `i` is a position in the configuration.
 */
enum {
    PROGRESS_PROBE,
    PROGRESS_PIPELINE
};
int progressState(const struct raft *r, unsigned i);
void progressToProbe(struct raft *r, unsigned i);
void progressToPipeline(struct raft *r, unsigned i);
raft_index progressNextIndex(struct raft *r, unsigned i);
void progressSetNextIndex(struct raft *r, unsigned i, raft_index next_index);
bool progressHasContactedRecently(struct raft *r, unsigned i);
int replicationProgress(struct raft *r, unsigned i); /* Sends the next append. */
/* Keeps the progress of the members that are in both configurations, and resets the others'. */
int progressRebuildArray(struct raft *r, const struct raft_configuration *configuration);

/* The records of the trail are a ring, each with the last index of its term. */
uint64_t guard_term_of(const struct raft *r, uint64_t index)
{
    const struct raft_trail *t = &r->trail;
    if (index > t->offset) {
        for (unsigned i = t->front; i != t->back; i = (i + 1) % t->size) {
            if (index <= t->records[i].index) {
                return t->records[i].term;
            }
        }
    }
    return index > 0 && index == t->snapshot.index ? t->snapshot.term : 0;
}

/* Returns the number of members if `id` is none of them. */
static unsigned position_of(const struct raft *r, uint64_t id)
{
    unsigned i = 0;
    while (i < r->configuration.n && r->configuration.servers[i].id != id) {
        i++;
    }
    return i;
}

int guard_role_of(const struct raft *r, uint64_t id)
{
    unsigned i = position_of(r, id);
    return i < r->configuration.n ? r->configuration.servers[i].role : -1;
}

static bool is_in_state(const struct raft *r, unsigned i, int state)
{
    return r->state == RAFT_LEADER && i < r->configuration.n && progressState(r, i) == state;
}

bool guard_is_streaming(const struct raft *r, uint64_t id)
{
    return is_in_state(r, position_of(r, id), PROGRESS_PIPELINE);
}

bool guard_has_answered(struct raft *r, uint64_t id)
{
    return progressHasContactedRecently(r, position_of(r, id));
}

void guard_set_next(struct raft *r, uint64_t id, uint64_t index)
{
    unsigned i = position_of(r, id);
    ensure(is_in_state(r, i, PROGRESS_PIPELINE));
    progressSetNextIndex(r, i, index);
}

void guard_end_stream(struct raft *r, uint64_t id)
{
    if (guard_is_streaming(r, id)) {
        progressToProbe(r, position_of(r, id));
    }
}

/*
 * G1: a libraft follower assumes that a configuration is at the index of the message's first new
 * entry. If it is not, it is never marked committed, and after a truncation the member keeps voting
 * and leading by a configuration that is not in its log. So a CHANGE must come first in its
 * RECEIVE.
 */
uint32_t guard_g1_fragment(const struct engine_entry *entries, uint32_t count)
{
    uint32_t size = 1;
    while (size < count && entries[size].kind != ENGINE_ENTRY_CHANGE) {
        size++;
    }
    return size;
}

/*
 * G2: libraft answers a request of a lower term with an uninitialized last_log_index. If the sender
 * becomes leader of the newer term, it mistakes that number for an acknowledgement.
 */
void guard_g2_result(uint64_t request_term, struct raft_append_entries_result *result)
{
    if (request_term < result->term) {
        result->last_log_index = 0;
    }
}

/*
 * G3: libraft treats entries below the compaction point as missing and appends them again at the
 * end of the log. Skipping them is safe: they are committed, so the leader has the same entries.
 */
void guard_g3_append(const struct raft *r, struct engine_message *m)
{
    uint64_t base = r->trail.snapshot.index;
    uint64_t prev = m->append.prev_index;
    if (prev > r->trail.offset || prev >= base) {
        return;
    }
    uint64_t known = base - prev;
    uint32_t dropped = known < m->append.count ? (uint32_t)known : m->append.count;
    m->append.count -= dropped;
    m->append.entries = m->append.count > 0 ? m->append.entries + dropped : NULL;
    m->append.prev_index = base;
    m->append.prev_term = r->trail.snapshot.term;
}

/* G3: with this tail, a near follower rarely gets an append that must be stripped. */
uint32_t guard_g3_trailing(uint32_t trailing, uint32_t max_inflight)
{
    uint32_t at_least = MIN(max_inflight, ENGINE_TRAILING_INFLIGHT_MAX) + ENGINE_TRAILING_SLACK;
    return MAX(trailing, at_least);
}

/*
 * G4: libraft lets a sole voter lead without a new term. After a crash that lost its newest
 * entries, it would reuse an index and term under which a learner already holds other content.
 */
bool guard_g4_is_sole_voter(const struct engine_config *config, uint64_t id)
{
    return engine_config_is_voter(config, id) && engine_config_voters(config) == 1;
}

/*
 * G4: only the leader may be left as the sole voter. Another would lead without an election, while
 * this one still does. The leader is in every majority of two, so nobody is elected without its
 * durable vote, and the term that it next gives itself is above all in which it has voted. If a
 * crash takes the change back, the other has not seen it (G14), and still votes.
 */
bool guard_g4_leaves_voters(const struct engine_config *to, uint64_t leader)
{
    return engine_config_voters(to) >= 2 || engine_config_is_voter(to, leader);
}

/*
 * G5: if a second configuration arrives before the first was applied here, libraft would roll back
 * one configuration too far. Reporting the first as committed is safe: if our log matches at or
 * after it, the leader has it too, and a leader proposes a change only after the last one commits.
 */
uint64_t guard_g5_committed(const struct raft *r, const struct engine_message *m)
{
    uint64_t pending = r->configuration_uncommitted_index;
    if (pending == 0 || m->append.count == 0 || m->term < r->current_term ||
        r->snapshot.installing) {
        return 0;
    }
    bool is_change = m->append.entries[0].kind == ENGINE_ENTRY_CHANGE;
    bool is_behind = m->append.prev_index >= pending;
    bool matches = guard_term_of(r, m->append.prev_index) == m->append.prev_term;
    return is_change && is_behind && matches ? pending : 0;
}

/* G6: libraft lowers a follower's commit index if an append ends below it. */
uint64_t guard_g6_commit(const struct raft *r, const struct engine_message *m)
{
    if (m->append.prev_index + m->append.count < r->commit_index) {
        return 0;
    }
    return m->append.commit;
}

/* G7: a libraft learner never forgets its leader, and so refuses all candidates forever. */
bool guard_g7_forgets_leader(const struct raft *r, uint64_t now_ms)
{
    return r->state == RAFT_FOLLOWER && guard_role_of(r, r->id) != RAFT_VOTER &&
           now_ms - r->election_timer_start >= r->follower_state.randomized_election_timeout;
}

/*
 * G7: in libraft, a member that does not know of its promotion yet refuses to vote. If the leader
 * is lost before the promotion commits and another voter is down, no leader is ever elected. Raft's
 * rule checks only term, vote and log: it is up to the candidate to decide whose votes count.
 */
bool guard_g7_grants(const struct raft *r, const struct engine_message *m, bool had_leader)
{
    if (r->state != RAFT_FOLLOWER || guard_role_of(r, r->id) == RAFT_VOTER) {
        return false;
    }
    if ((had_leader && !m->vote.disrupt_leader) || r->snapshot.installing ||
        m->term < r->current_term) {
        return false;
    }
    if (!m->vote.pre_vote && r->voted_for != 0 && r->voted_for != m->peer) {
        return false;
    }
    const struct raft_trail *t = &r->trail;
    uint64_t last_index = t->snapshot.index;
    if (t->front != t->back) {
        last_index = t->records[(t->back + t->size - 1) % t->size].index;
    }
    uint64_t last_term = guard_term_of(r, last_index);
    return m->vote.last_term > last_term ||
           (m->vote.last_term == last_term && m->vote.last_index >= last_index);
}

/*
 * G8: libraft refuses a pre-vote without revealing its own higher term. If one of two live members
 * has the longer log and the other has the higher term, neither is ever elected.
 */
void guard_g8_result(const struct raft *r, struct raft_request_vote_result *result)
{
    if (result->pre_vote && !result->vote_granted && result->term < r->current_term) {
        result->term = r->current_term;
    }
}

/* The struct of a member's progress is private, so libraft is told that a stranger replaces it. */
static void forget_progress(struct raft *r, uint64_t id)
{
    struct raft_server servers[ENGINE_MEMBERS_MAX];
    struct raft_configuration without = {.servers = servers, .n = r->configuration.n};
    ensure(without.n <= ENGINE_MEMBERS_MAX);
    for (unsigned i = 0; i < without.n; i++) {
        servers[i] = r->configuration.servers[i];
        servers[i].id = servers[i].id == id ? 0 : servers[i].id;
    }
    int rv = progressRebuildArray(r, &without);
    ensure(rv == 0);
}

/*
 * G9: libraft never lowers a match index. A rejection that contradicts it can lower the next index
 * to the match index or below. The count of entries in flight then underflows, and the follower
 * gets no more. Such a rejection is late, or the follower's disk has gone back to a copy. The
 * leader cannot tell which, so it forgets the follower's acknowledgements and probes as a new
 * leader does.
 *
 * No append begins below the match index, so the rejection of a lower index is certainly late.
 * libraft ignores that one.
 */
void guard_g9_result(struct raft *r, const struct engine_message *m)
{
    raft_index match = 0;
    if (r->state != RAFT_LEADER || raft_match_index(r, m->peer, &match) != 0 || match == 0) {
        return;
    }
    uint64_t rejected = m->append_result.rejected;
    if (rejected == match || (rejected > match && m->append_result.last_index < match)) {
        forget_progress(r, m->peer);
    }
}

/* G10: unless it is a candidate, libraft handles vote results through the wrong union member. */
bool guard_g10_wants_votes(const struct raft *r)
{
    return r->state == RAFT_CANDIDATE;
}

/*
 * G11: libraft lets a leader propose a configuration before it has committed an entry of its own
 * term. With single-server changes, the leaders of two consecutive terms can then use disjoint
 * majorities, and a committed entry is lost (Ongaro, raft-dev, 2015-07-10).
 */
bool guard_g11_may_change(const struct raft *r)
{
    ensure(r->state == RAFT_LEADER);
    return guard_term_of(r, r->commit_index) == r->current_term;
}

/*
 * G12: at each timeout a libraft leader treats every follower that has not answered since the
 * previous timeout as unreachable, and starts its snapshot again instead of sending a heartbeat. A
 * timeout occurs whenever any follower's heartbeat is due. The library's stated intent is a whole
 * election timeout without an answer.
 */
uint64_t guard_g12_contact_since(const struct raft *r, uint64_t leads_since_ms, uint64_t now_ms)
{
    ensure(r->state == RAFT_LEADER);
    uint64_t window_ms = r->election_timeout;
    uint64_t since_ms = now_ms > window_ms ? now_ms - window_ms : 0;
    if (since_ms > r->election_timer_start) {
        since_ms = r->election_timer_start; /* The leader was stalled, not the followers. */
    }
    return MAX(since_ms, leads_since_ms);
}

/*
 * G13: a libraft candidate repeats its campaign in the same mode. If it won its pre-vote or is the
 * target of a transfer (which skips the pre-vote and may disrupt a leader), and is then cut off, it
 * raises its term at every timeout. On its return it deposes a healthy leader. So a candidate that
 * was not elected must begin again with a pre-vote.
 */
void guard_g13_stand_again(struct raft *r)
{
    if (r->state == RAFT_CANDIDATE) {
        r->candidate_state.disrupt_leader = false;
        r->candidate_state.in_pre_vote = r->pre_vote;
    }
}

/*
 * G14: in libraft a learner never campaigns, but it refuses candidates whose log is behind its own.
 * If it alone has the entry that demotes it, or the first entry of a term, the others may need its
 * vote by their configuration, and no leader is ever elected. So a learner gets only committed
 * entries until the leader has committed its configuration and an entry of its term. From then on
 * a majority of the voters knows that it is a learner.
 */
void guard_g14_append(const struct raft *r, struct engine_message *m)
{
    bool is_settled = r->configuration_uncommitted_index <= r->commit_index &&
                      guard_term_of(r, r->commit_index) == m->term;
    if (is_settled || guard_role_of(r, m->peer) == RAFT_VOTER) {
        return;
    }
    uint64_t prev = m->append.prev_index;
    uint64_t committed = r->commit_index > prev ? r->commit_index - prev : 0;
    m->append.count = committed < m->append.count ? (uint32_t)committed : m->append.count;
}

/*
 * G15: when a follower's answers are late, libraft goes back to its last acknowledgement and sends
 * everything again. That fills a slow link further. A real loss shows in a rejection. libraft
 * leaves the next index of a probed follower alone, so a late stream passes the timeout as a probe.
 */
struct guard_streams guard_g15_suspend(struct raft *r)
{
    struct guard_streams late = {0};
    for (unsigned i = 0; i < r->configuration.n; i++) {
        if (is_in_state(r, i, PROGRESS_PIPELINE) && !progressHasContactedRecently(r, i)) {
            late.next[i] = progressNextIndex(r, i);
            progressToProbe(r, i);
            progressSetNextIndex(r, i, late.next[i]);
        }
    }
    return late;
}

/* G15: if the next index has moved, the entries after it have left the log. */
void guard_g15_resume(struct raft *r, const struct guard_streams *late)
{
    for (unsigned i = 0; i < r->configuration.n; i++) {
        if (is_in_state(r, i, PROGRESS_PROBE) && progressNextIndex(r, i) == late->next[i]) {
            progressToPipeline(r, i);
        }
    }
}

/*
 * G16: libraft ends probing only when the match index rises. So its probes must carry entries, and
 * repeat them with each heartbeat until the first copy is acknowledged.
 */
int guard_g16_result(struct raft *r, const struct engine_message *m, struct raft_update *update)
{
    if (m->type != ENGINE_APPEND_RESULT || m->term != r->current_term ||
        m->append_result.rejected != 0) {
        return 0;
    }
    unsigned i = position_of(r, m->peer);
    if (!is_in_state(r, i, PROGRESS_PROBE) ||
        m->append_result.last_index + 1 != progressNextIndex(r, i)) {
        return 0;
    }
    progressToPipeline(r, i);
    r->update = update; /* The append joins the effects of the step that has just ended. */
    int rv = m->append_result.last_index < raft_last_index(r) ? replicationProgress(r, i) : 0;
    r->update = NULL;
    return rv;
}

/*
 * G17: two candidates whose pre-votes cross both win them, and then split the real votes. The
 * longer the round trip, the likelier that is. So the higher id stands back, but never twice in a
 * row, as its rival may be unable to win.
 */
void guard_g17_answered(const struct raft *r,
                        struct guard_tie *tie,
                        const struct engine_message *request,
                        const struct raft_request_vote_result *result)
{
    if (r->state == RAFT_CANDIDATE && result->vote_granted && request->peer < r->id) {
        tie->stands_back = !tie->stood_back;
    }
}

void guard_g17_next_round(struct guard_tie *tie)
{
    *tie = (struct guard_tie){.stood_back = tie->stands_back};
}

bool guard_g17_stands_back(const struct guard_tie *tie, const struct engine_message *m)
{
    return tie->stands_back && m->vote_result.pre_vote && m->vote_result.granted;
}
