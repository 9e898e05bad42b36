/* This file replaces a lagging follower's log and state with a snapshot (LOG-15). */
#include <inttypes.h>

#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

/* ---- sent ------------------------------------------------------------------------------------ */

bool replica_send_install(struct replica *r, uint64_t replica_id, const struct replica_base *base)
{
    if (!replica_is_leader(r)) {
        return false;
    }
    ensure(base->index > 0);
    ensure(base->index <= r->index_applied);
    struct engine_message m = {
        .type = ENGINE_INSTALL,
        .peer = replica_id,
        .term = engine_term(r->engine),
        .install =
            {
                .last_index = base->index,
                .last_term = base->term,
                .config = base->config,
            },
    };
    /* If the message is lost, the engine asks for an install again. */
    (void)replica_send(r, &m, PEER_URGENT);
    return true;
}

bool replica_is_installing(const struct replica *r)
{
    return r->is_installing;
}

/* ---- received -------------------------------------------------------------------------------- */

/*
 * The whole log is discarded, so writes in flight find no entry to make durable (LOG-14). An entry
 * that was waiting for rows no longer needs to be applied.
 */
void replica_install_begin(void *owner,
                           uint64_t index,
                           uint64_t term,
                           const struct engine_config *config)
{
    struct replica *r = owner;
    ensure(!r->is_installing);
    if (replica_halt_if_applied(r, index, "a snapshot")) {
        return;
    }
    if (r->is_waiting) {
        reached("consensus: snapshot installed while apply waits");
        r->is_waiting = false;
    }
    replica_pull_reset(r);
    r->is_installing = true;
    r->install = (struct replica_base){.index = index, .term = term, .config = *config};
    replica_void(r, index + 1);
    r->index_durable = index;
    r->install_batch = replica_log_summary(r, LOG_KIND_INSTALL, term, index);
}

enum status replica_install_end(struct replica *r, struct error *error)
{
    ensure(r->is_installing);
    struct replica_base base = {0};
    enum status s = r->events->restore(r->owner, r->install_generation, &base, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (base.index != r->install.index || base.term != r->install.term) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "the installed state ends with entry %" PRIu64 " of term %" PRIu64
                         ", not %" PRIu64 " of term %" PRIu64,
                         base.index,
                         base.term,
                         r->install.index,
                         r->install.term);
    }
    r->is_installing = false;
    r->generation = r->install_generation;
    r->index_config = base.index;
    r->index_compacted = base.index;
    r->index_commit_noted = base.index;
    r->synced = base;
    replica_state_begin(r, &base);
    return STATUS_OK;
}
