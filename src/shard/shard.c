#include "shard/shard.h"

#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "model/keyspace/timeseries/outbox.h"
#include "shard/snapshot/snapshots.h"
#include "shard/standby/standby.h"
#include "shard/txn/internal.h"

/* ---- lifecycle ------------------------------------------------------------------------------- */

void shard_view_init(struct shard *s, struct view_local *v, struct database *databases)
{
    view_local_init(v, s->store, databases);
    v->base.slot_first = s->state.range.first;
    v->base.slot_end = s->state.range.end;
    v->deletions = s->state.deletions;
    v->level = &s->state.level;
    v->stats = s->stats;
    v->execution.expired_fields = &s->stats->expired_subkeys;
    v->copied_to = &s->state.load.copied_to;
    v->overlay = &s->state.overlay;
    v->has_lock = shard_has_lock;
    v->holders = shard_holders;
    v->owner = s;
}

void shard_attach(struct shard *s, struct replica *replica)
{
    s->replica = replica;
}

uint64_t shard_memory(const struct shard *s)
{
    return s->proposals.gathered_bytes + replica_pending_bytes(s->replica) +
           participant_memory(s->state.participant) - s->state.participant_empty_bytes;
}

struct shard_load shard_take_load(struct shard *s)
{
    struct shard_load load = s->load;
    s->load = (struct shard_load){0};
    return load;
}

const char *shard_hint(const struct shard *s, enum status status)
{
    if (status == STATUS_UNSUPPORTED) {
        return "nothing is damaged";
    }
    const char *hint = s->store->options.damage_hint;
    return hint != NULL ? hint : "its store is damaged";
}

void shard_halt_damaged(struct shard *s, enum status status)
{
    env_halt(s->env,
             "group %u: a row cannot be read: %s; %s",
             (unsigned)s->options.group,
             status_text(status),
             shard_hint(s, status));
}

void shard_flush(struct shard *s)
{
    runahead_flush(s);
    script_queue_flush(s);
    admission_flush(s);
    shard_split_flush(s);
    if (standby_is_applying(s)) {
        standby_propose(s);
    }
    cut_hold_flush(s);
    drain_flush(s);
    if (!shard_propose(s)) {
        shard_refuse_reads(s); /* Reads that wait for an expiry would otherwise hang. */
        script_queue_refuse(s);
        lock_queue_refuse(s);
        shard_watch_chores(s);
        return;
    }
    runahead_pace(s);
    shard_end_turn(s);
}

void shard_flush_reads(struct shard *s, enum hold hold)
{
    runahead_flush(s);
    script_queue_flush(s);
    shard_count_hold(s, hold);
    shard_end_turn(s);
}

/* ---- submitting ------------------------------------------------------------------------------ */

/*
 * Keeps invalid, oversized or too new arguments out of the log. Returns false after answering such
 * a request with an error.
 */
static bool is_transact_good(struct shard *s, struct shard_request *r)
{
    struct entry_reader reader;
    struct shard_command c;
    entry_reader_of(r->bytes, &reader);
    enum status status = shard_read_command(s, &s->args, &reader, &c);
    if (status == STATUS_OK) {
        status = shard_validate(s, c.command, s->args.list[1]);
    }
    if (status == STATUS_OK && r->bytes.size > SHARD_TXN_REQUEST_BYTES) {
        resp_write_error(r->reply, "ERR the transaction is too large");
        r->done(r, SHARD_DONE);
        return false;
    }
    if (status != STATUS_OK) {
        reached("shard: bad argument of a transaction");
        resp_write_error(r->reply,
                         status == STATUS_UNSUPPORTED
                             ? "ERR the transaction has a command that this group's leader does "
                               "not know yet"
                             : "ERR malformed transaction");
        r->done(r, SHARD_DONE);
    }
    return status == STATUS_OK;
}

/* Once SPLIT is applied, no further copy can run. So any replica can answer, without the log. */
static void answer_other_range(struct shard *s,
                               struct shard_request *r,
                               const struct shard_command *c)
{
    struct bytes remembered;
    if (c->head.range_version > s->state.range_version) {
        r->done(r, SHARD_REFUSED);
    } else if (c->head.request.sequence == 0 ||
               !client_sessions_find(s->state.client_sessions, &c->head.request, &remembered)) {
        r->done(r, SHARD_MOVED);
    } else {
        reached("split: a retry finds its reply");
        buf_append_bytes(r->reply, remembered);
        if (remembered.size == 0) {
            shard_write_lost(r->reply, c->command, "has no reply any more");
        }
        r->done(r, SHARD_DONE);
    }
}

/* Open transactions must end meanwhile, because their locks keep expired keys from going. */
static bool awaits_rewind(const struct shard *s, const struct command *command)
{
    return s->rewind.holds_writes && !command_has_trait(command, TRAIT_ANY_RANGE);
}

/* A new reason for which shard_submit lets a write wait must be added here too (ROUTER-13). */
bool shard_may_delay(const struct shard *s)
{
    return s->checks_locks || admission_is_needed(s) || s->rewind.is_wanted ||
           s->proposals.barrier > s->proposals.applied || !replica_is_leader(s->replica) ||
           shard_awaits_level(s) || s->proposals.is_paced || shard_is_out_of_space(s);
}

void shard_submit(struct shard *s, struct shard_request *r)
{
    struct entry_reader reader;
    struct shard_command c;
    list_init(&r->link);
    entry_reader_of(r->bytes, &reader);
    enum status status = entry_skip(&reader, &c.head);
    ensure(status == STATUS_OK);
    c.command = command_by_id(c.head.id);
    if (!shard_fits_range(s, &c)) {
        answer_other_range(s, r, &c);
        return;
    }
    if (!shard_level_permits(s, r, c.command)) {
        return;
    }
    if (c.command->handler == NULL && !is_transact_good(s, r)) {
        return;
    }
    bool has_place = shard_has_place(&c);
    if ((c.command->flags & COMMAND_WRITE) == 0 && !has_place) {
        shard_submit_read(s, r, &c);
        return;
    }
    /* A new leader may not have applied the entry that raised the level yet. */
    if (!replica_is_leader(s->replica) || (has_place && s->state.level < LEVEL_READS) ||
        shard_awaits_level(s) || awaits_rewind(s, c.command)) {
        r->done(r, SHARD_REFUSED);
        return;
    }
    if (c.command->id == COMMAND_ID_SCRIPTRUN) {
        script_queue_submit(s, r, &c.head);
        return;
    }
    if (!shard_has_space_for(s, r)) {
        r->done(r, shard_no_space_verdict(s, r));
        return;
    }
    r->write.id = c.head.request;
    shard_judge_urgency(s, r, c.command);
    cut_hold_submit(s, c.command);
    if (admission_is_needed(s)) {
        admission_submit(s, r);
    } else if (!lock_queue_write(s, r, &c)) {
        shard_gather_write(s, r, &c);
    }
}

/* ---- from the replica ------------------------------------------------------------------------ */

static void on_advanced(void *owner)
{
    shard_watch_leases(owner);
    lock_queue_release(owner);
    shard_run_reads(owner);
    shard_follow_run(owner);
    script_queue_deliver(owner);
}

static void on_applied_early(void *owner)
{
    struct shard *s = owner;
    s->options.applied_early(s->options.owner, s->options.group);
}

static void on_read_index_fell(void *owner)
{
    shard_lower_read_indexes(owner);
    script_queue_wake(owner);
}

static void on_leadership(void *owner, bool is_leader)
{
    struct shard *s = owner;
    /* The cleanup also runs on winning leadership, in case the preceding loss went unreported. */
    if (!is_leader) {
        reached("shard: leadership lost");
    }
    shard_refuse_all(s);
    s->led_since_us = env_now_us(s->env);
    if (is_leader) {
        s->stats->elections_won++;
        shard_watch_leases(s);
    }
    if (s->options.outbox != NULL) {
        bool may_have_queues = is_leader && s->state.databases[DATABASE_MARKS].keys > 0;
        group_set_put(&s->options.outbox->unknown, s->options.group, may_have_queues);
    }
}

/* Paused reads and scripts end too, because the child would hand them no old pages (STEP-3). */
void shard_range_narrowed(struct shard *s)
{
    shard_follow_refuse(s);
    shard_refuse_reads(s);
    script_queue_refuse_unanswered(s);
    lock_queue_refuse(s);
    shard_readers_deinit(s);
}

void shard_retire(struct shard *s)
{
    replica_stop(s->replica);
    shard_apply_cancel(s);
    on_leadership(s, false);
    shard_readers_deinit(s);
    shard_watch(s, NULL);
    shard_watch_znodes(s, NULL);
    shard_stop(s);
    replica_retire(s->replica);
    shard_drop_state(s);
}

static bool on_is_staged(void *owner, uint64_t index, uint64_t term, uint32_t *out_generation)
{
    struct shard *s = owner;
    struct snapshots *snapshots = s->options.snapshots;
    return snapshots != NULL &&
           snapshots_is_staged(snapshots, s->options.group, index, term, out_generation);
}

static void on_wants_install(void *owner, uint64_t replica_id)
{
    struct shard *s = owner;
    if (s->options.snapshots != NULL) {
        snapshots_offer(s->options.snapshots, s->options.group, replica_id);
    }
}

static bool on_find_committed(void *owner, uint64_t index, struct engine_entry *out_entry)
{
    const struct shard *s = owner;
    return s->options.snapshots != NULL &&
           snapshots_find_entry(s->options.snapshots, s->options.group, index, out_entry);
}

static void on_leader_changed(void *owner)
{
    struct shard *s = owner;
    shard_follow_refuse(s); /* The old leader will send no read index any more. */
    if (s->options.leader_changed != NULL) {
        s->options.leader_changed(s->options.owner, s->options.group);
    }
}

const struct replica_events *shard_replica_events(void)
{
    static const struct replica_events events = {
        .apply = shard_apply,
        .arrived = shard_entry_arrived,
        .restore = shard_restore,
        .is_staged = on_is_staged,
        .wants_install = on_wants_install,
        .find_committed = on_find_committed,
        .advanced = on_advanced,
        .leadership = on_leadership,
        .leader_changed = on_leader_changed,
        .read_index = shard_follow_told,
        .applied_early = on_applied_early,
        .read_index_fell = on_read_index_fell,
    };
    return &events;
}
