/*
 * This file makes one survivor the only voter of a group whose majority is lost. It logs the new
 * configuration without an election, and once that is durable starts a new engine, which finds it
 * as after a restart. Raft does not allow this step; RECOVER-1 and RECOVER-2 make it safe.
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

bool replica_is_at_rest(const struct replica *r)
{
    return r->engine != NULL && !r->is_stopped && !r->is_installing && !r->is_settling &&
           r->role != ENGINE_LEADER && r->index_durable == r->entry_last;
}

uint64_t replica_last_term(const struct replica *r)
{
    struct replica_base applied;
    replica_base(r, &applied);
    return replica_has_entry(r, r->entry_last) ? replica_entry(r, r->entry_last)->term
                                               : applied.term;
}

struct bytes replica_last_command(const struct replica *r)
{
    for (uint64_t i = r->entry_last; i >= replica_first_payload(r); i--) {
        const struct kept_entry *e = replica_entry(r, i);
        if (e->kind == ENGINE_ENTRY_COMMAND) {
            return bytes_of(e->payload, e->size);
        }
    }
    return (struct bytes){0};
}

/* Both entries go into one batch, however full it is, so that a crash keeps both or neither. */
static void append(struct replica *r, enum engine_entry_kind kind, struct bytes payload)
{
    enum log_kind record = kind == ENGINE_ENTRY_CHANGE ? LOG_KIND_CHANGE : LOG_KIND_ENTRY;
    replica_keep(r, r->term, (uint8_t)kind, payload);
    struct kept_entry *e = replica_entry(r, ++r->index_logged);
    e->batch = e->batch_first = replica_log_record(r, record, r->term, r->entry_last, payload);
    r->forced_batch = e->batch;
}

bool replica_force(struct replica *r, uint64_t term, struct bytes entry)
{
    if (!replica_is_at_rest(r) || r->is_full || term <= r->term) {
        return false;
    }
    struct engine_config alone = {.count = 1, .members = {{r->options.id, .is_voter = true}}};
    struct buf config = buf_empty(KIB);
    engine_config_encode(&alone, &config);
    replica_stop(r);
    r->goes_on = true;
    replica_pull_reset(r);
    replica_log_state(r, term, r->options.id);
    if (r->entry_last == 0) {
        append(r, ENGINE_ENTRY_CHANGE, buf_bytes(&config)); /* Entry 1 is always of this kind. */
        append(r, ENGINE_ENTRY_COMMAND, entry);
    } else {
        append(r, ENGINE_ENTRY_COMMAND, entry);
        append(r, ENGINE_ENTRY_CHANGE, buf_bytes(&config));
    }
    buf_deinit(&config);
    return true;
}

void replica_force_end(struct replica *r)
{
    struct error error = {0};
    ensure(r->is_stopped && r->forced_batch <= r->batch_durable);
    if (!r->goes_on) {
        return; /* The node is stopping, and its next start finds the new configuration. */
    }
    r->forced_batch = 0;
    r->is_stopped = false;
    r->is_yielding = false;
    r->role = ENGINE_FOLLOWER;
    r->timer_due_ms = 0;
    r->index_durable = r->entry_last;
    replica_drop(r, replica_first_payload(r) - 1); /* A new engine reads each configuration. */
    engine_destroy(r->engine);
    if (replica_start_engine(r, &error) != STATUS_OK) {
        env_halt(r->env, "%s", error.text);
        return;
    }
    replica_settle(r, STATUS_OK);
}
