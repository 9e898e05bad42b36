/* This file implements the engine's callbacks, and acts on the outcome of each step. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replication/consensus/replica_internal.h"

/* ---- engine callbacks ------------------------------------------------------------------------ */

static void on_hard_state(void *owner, uint64_t term, uint64_t vote)
{
    struct replica *r = owner;
    ensure(term >= r->term);
    replica_log_state(r, term, vote);
}

/*
 * A peer has lost committed entries if it replaces one that is applied here. The engine may not
 * notice, because after a restart its commit index can be below the applied index.
 */
bool replica_halt_if_applied(struct replica *r, uint64_t index, const char *replacer)
{
    if (index <= r->index_applied) {
        env_halt(r->env,
                 "group %u: entry %" PRIu64 " is applied here, and %s replaces it",
                 (unsigned)r->options.group,
                 index,
                 replacer);
    }
    return index <= r->index_applied;
}

static void on_append(void *owner,
                      uint64_t index,
                      const struct engine_entry *entries,
                      uint32_t count)
{
    struct replica *r = owner;
    ensure(index > 0 && index <= r->entry_last + 1);
    if (replica_halt_if_applied(r, index, "a leader")) {
        return;
    }
    if (r->index_durable == r->entry_last) {
        r->log_since_ms = replica_now_ms(r);
    }
    if (index <= r->entry_last) {
        reached("consensus: entries overwritten");
        replica_truncate(r, index);
    }
    for (uint32_t i = 0; i < count; i++) {
        ensure(entries[i].payload.data != NULL || entries[i].payload.size == 0);
        replica_keep(r, entries[i].term, (uint8_t)entries[i].kind, entries[i].payload);
        replica_expect_log(r, replica_entry(r, index + i));
    }
    r->index_arrived = r->index_arrived == 0 ? index : MIN(r->index_arrived, index);
    replica_log_entries(r);
    replica_log_commit(r);
}

bool replica_send(struct replica *r, const struct engine_message *m, enum peer_class class)
{
    struct message_route route = {
        .group = r->options.group,
        .sender = r->options.id,
        .receiver = m->peer,
    };
    uint32_t node = replica_node(m->peer);
    if (node == replica_node(r->options.id)) {
        reached("consensus: nothing is sent to an earlier replica of this node");
        return false;
    }
    buf_clear(&r->scratch, REPLICA_SCRATCH_BYTES_KEPT);
    message_encode(&route, m, &r->scratch);
    if (replica_state_is_durable(r)) {
        struct bytes part = buf_bytes(&r->scratch);
        bool is_sent = peers_send(r->peers, node, class, &part, 1);
        if (!is_sent) {
            reached("consensus: message dropped");
        }
        return is_sent;
    }
    reached("consensus: message deferred for a sync");
    struct deferred_message *h = mem_alloc_zero(sizeof *h);
    h->batch = r->state_batch;
    h->node = node;
    h->class = class;
    h->bytes = r->scratch;
    buf_init(&r->scratch, PEER_MESSAGE_BYTES_MAX);
    list_append(&r->deferred, &h->link);
    return true;
}

void replica_deferred_destroy(struct deferred_message *h)
{
    buf_deinit(&h->bytes);
    mem_free(h);
}

void replica_send_deferred(struct replica *r)
{
    while (!list_is_empty(&r->deferred)) {
        struct deferred_message *h = container_of(r->deferred.next, struct deferred_message, link);
        if (h->batch > r->batch_durable) {
            return;
        }
        struct bytes part = buf_bytes(&h->bytes);
        if (!r->is_stopped && !peers_send(r->peers, h->node, h->class, &part, 1)) {
            reached("consensus: message dropped");
        }
        list_remove(&h->link);
        replica_deferred_destroy(h);
    }
}

/*
 * If the rejected entry is here with another term, the leader would search backwards, one entry a
 * round trip. The committed entries are sure to agree, so it is sent there at once.
 */
static void send_rejection(struct replica *r, struct engine_message m)
{
    if (m.append_result.rejected <= r->entry_last && !r->is_installing) {
        m.append_result.last_index = MIN(m.append_result.last_index, replica_commit_index(r));
    }
    (void)replica_send(r, &m, PEER_URGENT);
}

static void on_send(void *owner, const struct engine_message *m)
{
    struct replica *r = owner;
    if (r->is_stopped) {
        return;
    }
    if (m->type == ENGINE_APPEND) {
        replica_send_append(r, m);
    } else if (m->type == ENGINE_INSTALL) {
        /* The INSTALL message is sent only after the follower has staged the rows (LOG-15). */
        r->events->wants_install(r->owner, m->peer);
    } else if (m->type == ENGINE_APPEND_RESULT && m->append_result.rejected != 0) {
        send_rejection(r, *m);
    } else {
        (void)replica_send(r, m, PEER_URGENT);
    }
}

static void on_commit(void *owner, uint64_t index)
{
    struct replica *r = owner;
    replica_note_commit_time(r);
    r->index_commit = MAX(r->index_commit, index);
}

static void on_role(void *owner, enum engine_role role)
{
    struct replica *r = owner;
    r->role = role;
    r->role_changed = true;
    r->follower_count = role == ENGINE_LEADER ? r->follower_count : 0;
    if (role == ENGINE_LEADER) {
        replica_pull_reset(r);
    }
}

const struct engine_events replica_engine_events = {
    .hard_state = on_hard_state,
    .append = on_append,
    .send = on_send,
    .commit = on_commit,
    .role = on_role,
    .install = replica_install_begin,
};

bool replica_has_one_voter(const struct replica *r)
{
    struct engine_config config;
    engine_config(r->engine, &config);
    return engine_config_voters(&config) == 1;
}

/* ---- after each step ------------------------------------------------------------------------- */

static void tell_leadership(struct replica *r)
{
    while (r->role_changed) {
        r->role_changed = false;
        bool is_leader = r->role == ENGINE_LEADER;
        if (is_leader) {
            r->noop = engine_last_index(r->engine);
        }
        if (is_leader || r->is_told_leader) {
            read_rounds_reset(&r->round);
            read_index_reset(&r->questions);
            r->early = (struct early_commit){0};
            r->is_told_leader = is_leader;
            r->events->leadership(r->owner, is_leader);
        }
    }
    uint64_t leader = replica_leader(r);
    if (leader != r->leader_told) {
        r->leader_told = leader;
        r->events->leader_changed(r->owner);
    }
}

/*
 * Returns true if applied entries up to the engine's commit index remain to be checked for CHANGEs.
 * The engine hears of none before it is durable here.
 */
static bool has_configs(const struct replica *r)
{
    return !r->is_installing && r->index_config < r->index_applied &&
           r->index_config < MIN(r->index_commit, r->index_durable);
}

/* Reports committed configurations to the engine. Each report is a step with its own effects. */
static enum status report_configs(struct replica *r)
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK && has_configs(r)) {
        uint64_t index = ++r->index_config;
        const struct kept_entry *e = replica_entry(r, index);
        if (e->kind == ENGINE_ENTRY_CHANGE) {
            struct bytes payload = bytes_of(e->payload, e->size);
            s = engine_config_applied(r->engine, replica_now_ms(r), index, payload);
        }
    }
    return s;
}

/* Returns the last index that may be applied (LOG-3). */
static uint64_t index_ready(const struct replica *r)
{
    uint64_t commit = replica_known_commit(r);
    uint64_t allowed = MAX(r->index_durable, r->ahead.index);
    return MIN(commit, allowed);
}

uint64_t replica_ready_index(const struct replica *r)
{
    return r->engine != NULL && !r->is_installing ? index_ready(r) : 0;
}

struct bytes replica_ready_command(const struct replica *r, uint64_t index)
{
    const struct kept_entry *e = replica_entry(r, index);
    ensure(index > r->index_applied);
    return bytes_of(e->payload, e->kind == ENGINE_ENTRY_COMMAND ? e->size : 0);
}

static bool can_apply(const struct replica *r)
{
    return !r->is_installing && !r->is_waiting && index_ready(r) > r->index_applied;
}

static void halt(struct replica *r, enum status status)
{
    env_halt(r->env,
             "group %u: behind entry %" PRIu64 " of term %" PRIu64 ": %s",
             (unsigned)r->options.group,
             r->index_applied,
             r->term,
             status_text(status));
}

void replica_settle(struct replica *r, enum status status)
{
    if (r->is_retired) {
        return; /* A late fetch or timer of the owner must not apply anything. */
    }
    if (r->is_settling) {
        ensure(status == STATUS_OK);
        return; /* The outer call's loop handles the effects of this step. */
    }
    r->is_settling = true;
    uint64_t applied = r->index_applied;
    while (status == STATUS_OK && !r->env->is_halted) {
        tell_leadership(r);
        replica_transfer_check(r);
        replica_commit_early(r);
        replica_update_ahead(r);
        if (can_apply(r)) {
            status = replica_apply_up_to(r, index_ready(r));
            status = status == STATUS_NOT_CACHED ? STATUS_OK : status;
        } else if (has_configs(r)) {
            status = report_configs(r);
        } else if (replica_can_compact(r)) {
            status = replica_compact(r);
        } else if (replica_can_order_transfer(r)) {
            status = replica_order_transfer(r);
        } else if (!r->role_changed) {
            break;
        }
    }
    r->is_settling = false;
    if (r->env->is_halted) {
        return;
    }
    if (status != STATUS_OK) {
        halt(r, status);
        return;
    }
    replica_arm_timer(r);
    replica_recall_if_stuck(r);
    read_index_advanced(r->read_index, &r->questions);
    if (r->index_applied > applied) {
        r->events->advanced(r->owner);
        if (applied < r->early.leader_synced) {
            r->events->applied_early(r->owner);
        }
    }
}

void replica_resume(struct replica *r)
{
    if (r->is_waiting) { /* An install may have ended the wait already. */
        r->is_waiting = false;
        replica_settle(r, STATUS_OK);
    }
}
