/*
 * This file transfers leadership to another replica, which must have the whole log first.
 *
 *     state    event                                   next state
 *     NONE     replica_transfer is called              WAITING: proposals stop
 *     WAITING  the target has the whole log,           ORDERED: the target campaigns
 *              and this replica has applied it
 *     WAITING  an election timeout passes              NONE: this replica keeps leading
 *     ORDERED  the engine gives up, after as long      NONE
 *     any      this replica no longer leads            NONE
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

bool replica_transfer(struct replica *r, uint64_t replica_id)
{
    ensure(replica_id != r->options.id);
    struct engine_config config;
    replica_config(r, &config);
    if (!replica_is_leader(r) || replica_is_transferring(r) ||
        !engine_config_is_voter(&config, replica_id)) {
        return false;
    }
    uint64_t patience_ms = replica_patience_ms(r, replica_id);
    uint64_t backlog_ms = peers_backlog_ms(r->peers, replica_node(replica_id));
    r->transfer = (struct transfer){
        .state = TRANSFER_WAITING,
        .target = replica_id,
        .since_ms = replica_now_ms(r),
        .patience_ms = patience_ms + MIN(backlog_ms, patience_ms),
    };
    replica_settle(r, STATUS_OK);
    return true;
}

bool replica_is_transferring(const struct replica *r)
{
    return r->transfer.state != TRANSFER_NONE;
}

static bool has_ended(struct replica *r)
{
    const struct transfer *t = &r->transfer;
    if (r->role != ENGINE_LEADER) {
        return true;
    }
    if (t->state == TRANSFER_ORDERED) {
        return !engine_is_transferring(r->engine);
    }
    return replica_now_ms(r) - t->since_ms >= t->patience_ms;
}

void replica_transfer_check(struct replica *r)
{
    if (r->transfer.state != TRANSFER_NONE && has_ended(r)) {
        if (r->role == ENGINE_LEADER) {
            reached("consensus: a transfer is given up");
        }
        r->transfer.state = TRANSFER_NONE;
    }
}

/*
 * The writes of an entry that this leader has not applied are sent again to the next, which does
 * not remember large replies (DUP-8). A slow disk is waited for only briefly, as it may be the
 * reason for the transfer.
 */
static bool has_answered(struct replica *r)
{
    uint64_t patience_ms = (uint64_t)r->options.heartbeat_ms + r->round.majority_ms;
    return r->index_applied == r->entry_last ||
           replica_now_ms(r) - r->transfer.since_ms >= patience_ms;
}

bool replica_can_order_transfer(struct replica *r)
{
    return r->transfer.state == TRANSFER_WAITING && r->role == ENGINE_LEADER && has_answered(r) &&
           engine_match(r->engine, r->transfer.target) == engine_last_index(r->engine);
}

enum status replica_order_transfer(struct replica *r)
{
    enum status s = engine_transfer(r->engine, replica_now_ms(r), r->transfer.target);
    r->transfer.state = s == STATUS_OK ? TRANSFER_ORDERED : TRANSFER_NONE;
    /* The target may no longer be a voter. */
    return s == STATUS_INVALID || s == STATUS_BUSY ? STATUS_OK : s;
}
