/*
 * This file lets a replica apply committed entries that its own log has not synced yet (LOG-3). A
 * majority has them on disk, so clients need not wait for a disk that stalls. Only the store must:
 * rows that reached it before their entries would leave a state without its log (LOG-18).
 *
 * A crash takes back all that was applied ahead, and the replica then lags like any other. The
 * engine is told nothing of it, so votes and acknowledgements rest on the durable log alone.
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

void replica_allow_ahead(struct replica *r, bool is_allowed)
{
    bool begins = is_allowed && !r->ahead.is_allowed;
    r->ahead.is_allowed = is_allowed;
    if (begins && r->engine != NULL) {
        replica_settle(r, STATUS_OK);
    }
}

void replica_update_ahead(struct replica *r)
{
    struct apply_ahead *a = &r->ahead;
    if (r->is_installing) {
        return; /* The durable index counts on an INSTALL record that a crash may still undo. */
    }
    if (a->frozen <= r->index_durable) {
        a->frozen = 0;
    }
    if (a->index <= r->index_durable) {
        a->index = 0;
    }
    /* A state that was just adopted must not change before the log names it (replica_adopt). */
    if (a->is_allowed && replica_state_is_durable(r) &&
        replica_known_commit(r) > MAX(r->index_durable, a->index)) {
        reached("consensus: entries are applied ahead of the log");
        a->index = replica_known_commit(r);
    }
}

/* The applied index would not do, because a long entry changes rows before it counts as applied. */
void replica_write_back_starts(struct replica *r)
{
    r->ahead.frozen = r->ahead.index;
}

bool replica_holds_write_back(const struct replica *r)
{
    return r->ahead.frozen != 0;
}
