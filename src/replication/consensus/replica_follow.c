/*
 * This file is the replica's part of reads at followers (READ-7): the leader chooses a read index,
 * and the follower learns from it how much of its own log is committed.
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

/* ---- following ------------------------------------------------------------------------------- */

bool replica_can_ask_index(const struct replica *r)
{
    if (r->engine == NULL || r->is_stopped || r->role != ENGINE_FOLLOWER || r->is_installing ||
        r->is_full || replica_durable_term(r) == 0) {
        return false;
    }
    uint64_t leader = replica_leader(r);
    return leader != 0 && leader != r->options.id &&
           peers_level(r->peers, replica_node(leader)) >= LEVEL_READS;
}

uint64_t replica_ask_index(struct replica *r)
{
    return replica_can_ask_index(r) ? read_index_ask(r->read_index, &r->questions) : 0;
}

uint64_t replica_leader_round_trip_ms(const struct replica *r)
{
    uint32_t node = replica_node(replica_leader(r));
    bool is_known = node != 0 && r->options.round_trip_ms != NULL;
    return is_known ? r->options.round_trip_ms(r->options.network, node) : 0;
}

void replica_subscribe_to_commits(struct replica *r)
{
    if (replica_can_ask_index(r)) {
        read_index_subscribe(r->read_index, &r->questions);
    }
}

void replica_read_index_told(struct replica *r,
                             uint64_t question,
                             uint64_t index,
                             uint64_t term,
                             uint64_t clock_ms)
{
    if (r->is_stopped || r->engine == NULL) {
        return;
    }
    if (index > r->told_index && term != 0) {
        r->told_index = index;
        r->told_term = term;
    }
    replica_settle(r, STATUS_OK);
    if (!r->env->is_halted && question != READ_INDEX_SUBSCRIPTION) {
        r->events->read_index(r->owner, question, index, clock_ms);
    }
}

/*
 * An index and term identify an entry and all entries before it. The entry that the leader named
 * may not have arrived yet, or a stale entry may be in its place. The answer counts only once both
 * match.
 */
uint64_t replica_known_commit(const struct replica *r)
{
    bool is_here = r->told_index > r->index_commit && replica_has_entry(r, r->told_index) &&
                   replica_entry(r, r->told_index)->term == r->told_term;
    return is_here ? r->told_index : r->index_commit;
}

bool replica_lacks_entries(const struct replica *r)
{
    return r->leader_commit > r->entry_last;
}

uint64_t replica_told_index(const struct replica *r)
{
    return r->told_index;
}

/* ---- leading --------------------------------------------------------------------------------- */

bool replica_read_point(const struct replica *r, uint64_t *out_index, uint64_t *out_term)
{
    uint64_t index = replica_commit_index(r);
    if (!replica_is_leader(r) || index < r->noop) {
        return false; /* An earlier leader may have acknowledged later entries (READ-2). */
    }
    struct replica_base base;
    replica_base(r, &base);
    ensure(replica_has_entry(r, index) || index == base.index);
    *out_index = index;
    *out_term = index == base.index ? base.term : replica_entry(r, index)->term;
    return true;
}

bool replica_is_confirmed_by(const struct replica *r, uint64_t witness, uint64_t term)
{
    return replica_is_leader(r) && term != 0 && term == replica_durable_term(r) &&
           read_index_is_proof(&r->questions, witness);
}
