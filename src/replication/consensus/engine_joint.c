/*
 * This file adds joint consensus (section 4.3 of Ongaro's dissertation) to libraft (MOVE-17).
 *
 * On three hosts, a vote cannot pass from node A1 to its sibling A2 in single steps: the first step
 * gives two or four voters, some host then has half of them, and the group stops with that host.
 *
 *     {A1 B C} ──► {A1 B C} and {A2 B C} ──► {A2 B C}
 *
 * Safety: a quorum of the joint configuration has a majority of each set, so it meets every quorum
 * of the configuration before it and of the one after it. Raft's proof for single steps asks no
 * more of neighbours, and its other conditions stay: one change at a time, and G11. Availability:
 * whatever failure leaves each set a majority leaves all three configurations a quorum, so it does
 * not matter which of them the survivors have. And a host that has no majority of either set has no
 * quorum in any of the three.
 *
 * libraft takes the members of both sets for plain voters. It counts them in three places, and each
 * count is overruled here, in both directions.
 */
#include "base/assert.h"
#include "replication/consensus/engine_internal.h"

/* ---- electing -------------------------------------------------------------------------------- */

/*
 * Only libraft knows whether a vote belongs to this campaign. So it is shown all other votes as
 * granted if this one would complete a quorum, and else none. Its tally has a place for each voter.
 */
static int step_vote(struct engine *e, const struct engine_config *config, struct raft_event *event)
{
    struct raft *r = &e->raft;
    bool tally[ENGINE_MEMBERS_MAX];
    uint64_t grants[ENGINE_MEMBERS_MAX] = {0};
    unsigned voters = 0;
    for (unsigned i = 0; i < config->count; i++) {
        if (config->members[i].is_voter) {
            tally[voters] = r->candidate_state.votes[voters].grant;
            grants[i] =
                tally[voters++] || config->members[i].id == event->receive.message->server_id;
        }
    }
    bool would_win = engine_config_agreed(config, grants) != 0;
    for (unsigned i = 0; i < voters; i++) {
        r->candidate_state.votes[i].grant = would_win;
    }
    uint64_t term = r->current_term;
    int rv = raft_step(r, event, &e->update);
    if (r->state == RAFT_CANDIDATE && r->current_term == term) {
        for (unsigned i = 0; i < voters; i++) {
            bool is_new = !would_win && r->candidate_state.votes[i].grant;
            r->candidate_state.votes[i].grant = tally[i] || is_new;
        }
    }
    return rv;
}

/* ---- leading --------------------------------------------------------------------------------- */

/*
 * At a timeout, a leader checks that a majority still answers. For that step, the other voters are
 * only those that answer if they are a quorum, and else only those that do not.
 */
static int step_timeout(struct engine *e,
                        const struct engine_config *config,
                        struct raft_event *event)
{
    struct raft *r = &e->raft;
    uint64_t answers[ENGINE_MEMBERS_MAX] = {0};
    for (unsigned i = 0; i < config->count; i++) {
        answers[i] = config->members[i].id == e->id || guard_has_answered(r, config->members[i].id);
    }
    uint64_t verdict = engine_config_agreed(config, answers);
    for (unsigned i = 0; i < config->count; i++) {
        if (answers[i] != verdict && config->members[i].id != e->id) {
            r->configuration.servers[i].role = RAFT_STANDBY;
        }
    }
    int rv = raft_step(r, event, &e->update);
    for (unsigned i = 0; i < config->count; i++) {
        r->configuration.servers[i].role = config->members[i].is_voter ? RAFT_VOTER : RAFT_STANDBY;
    }
    return rv;
}

/* libraft counts last in a step, after it has made its appends, so no follower hears its count. */
static int step_commit(struct engine *e,
                       const struct engine_config *config,
                       struct raft_event *event)
{
    struct raft *r = &e->raft;
    uint64_t before = r->commit_index;
    int rv = raft_step(r, event, &e->update);
    if (rv != 0 || r->state != RAFT_LEADER || !engine_is_joint(&r->configuration)) {
        return rv;
    }
    uint64_t matches[ENGINE_MEMBERS_MAX] = {0};
    for (unsigned i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        matches[i] = id == e->id ? r->last_stored : engine_match(e, id);
    }
    uint64_t index = engine_config_agreed(config, matches);
    r->commit_index = index > before && guard_term_of(r, index) == r->current_term ? index : before;
    for (unsigned i = 0; engine_has(e, RAFT_UPDATE_MESSAGES) && i < e->update.messages.n; i++) {
        if (e->update.messages.batch[i].type == RAFT_APPEND_ENTRIES) {
            ensure(e->update.messages.batch[i].append_entries.leader_commit == before);
        }
    }
    return 0;
}

int engine_joint_step(struct engine *e, struct raft_event *event)
{
    struct engine_config config;
    engine_config(e, &config);
    ensure(engine_config_is_joint(&config));
    if (e->raft.state == RAFT_LEADER) {
        return event->type == RAFT_TIMEOUT ? step_timeout(e, &config, event)
                                           : step_commit(e, &config, event);
    }
    if (e->raft.state == RAFT_CANDIDATE && event->type == RAFT_RECEIVE &&
        event->receive.message->type == RAFT_REQUEST_VOTE_RESULT) {
        return step_vote(e, &config, event);
    }
    return raft_step(&e->raft, event, &e->update);
}
