#include "shard/shard.h"

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "protocol/resp_writer.h"
#include "shard/shard_turn.h"
#include "shard/task.h"
#include "shard/txn/internal.h"
#include "snapshot/snapshots.h"

static struct proposal *proposal_of(struct list *link)
{
    return container_of(link, struct proposal, link);
}

/* Releases the entry's bytes once the replica has them or the proposal has failed. */
static void forget_bytes(struct proposal *p)
{
    buf_deinit(&p->bytes);
    shared_unref(p->memory);
    p->memory = NULL;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void shard_view_init(struct shard *s, struct view_local *v, struct database *databases)
{
    view_local_init(v, s->store, databases);
    v->base.slot_first = s->options.slot_first;
    v->base.slot_end = s->options.slot_end;
    v->deletions = s->deletions;
    v->stats = s->stats;
    v->has_lock = shard_has_lock;
    v->holders = shard_holders;
    v->owner = s;
}

struct shard *shard_create(struct env *env,
                           struct store *store,
                           struct stats *stats,
                           const struct shard_options *options)
{
    struct shard *s = mem_alloc_zero(sizeof *s);
    s->env = env;
    s->store = store;
    s->stats = stats;
    s->options = *options;
    s->turn = options->turn != NULL ? options->turn : &s->own_turn;
    shard_turn_init(&s->own_turn);
    list_init(&s->turn_link);
    s->client_sessions = client_sessions_create();
    s->participant = participant_create();
    s->participant_empty_bytes = participant_memory(s->participant);
    s->locks = shard_locks_create(s);
    list_init(&s->leases.endings);
    omap_init(&s->prepared_since);
    s->vote_last = 1;
    lock_queue_init(s);
    script_queue_init(s);
    list_init(&s->gathered);
    list_init(&s->proposed);
    shard_reads_init(s);
    shard_ahead_init(s);
    list_init(&s->fetches);
    list_init(&s->copies);
    list_init(&s->tasks);
    list_init(&s->readers);
    shard_follow_init(s);
    buf_init(&s->row_key, ROW_KEY_BYTES_MAX);
    buf_init(&s->row_keys, (size_t)STORE_PREFETCH_MAX * ROW_KEY_BYTES_MAX);
    buf_init(&s->walk.from, ROW_KEY_BYTES_MAX + 1);
    s->deletions = deletions_create(0);
    shard_view_init(s, &s->read_view, s->databases);
    shard_view_init(s, &s->apply_view, s->databases);
    s->apply_view.operations = &s->operations;
    s->apply_view.page_changes = shard_page_changes;
    omap_init(&s->stock.missed);
    omap_init(&s->stock.fetching);
    write_set_init(&s->write_set, &s->apply_view.base);
    shard_changes_init(s);
    buf_init(&s->scratch_reply, SIZE_MAX / 2);
    return s;
}

void shard_attach(struct shard *s, struct replica *replica)
{
    s->replica = replica;
}

void shard_stop(struct shard *s)
{
    s->is_stopped = true;
    list_remove(&s->turn_link);
    env_timer_stop(s->env, &s->expiry_timer);
    env_timer_stop(s->env, &s->resume_timer);
    env_timer_stop(s->env, &s->follow.timer);
    env_timer_stop(s->env, &s->chores.timer);
    env_timer_stop(s->env, &s->leases.timer);
    env_timer_stop(s->env, &s->lock_queue.lapse_timer);
    env_timer_stop(s->env, &s->script_queue.timer);
    tasks_stop(s);
}

static void proposals_destroy(struct list *proposals)
{
    struct list *link = NULL;
    while ((link = list_take_first(proposals)) != NULL) {
        forget_bytes(proposal_of(link));
        buf_deinit(&proposal_of(link)->lock_names);
        mem_free(proposal_of(link));
    }
}

void shard_destroy(struct shard *s)
{
    if (s == NULL) {
        return;
    }
    s->is_stopped = true; /* The env may be gone, so no timer is touched. */
    list_remove(&s->turn_link);
    shard_apply_cancel(s);
    shard_readers_deinit(s);
    script_queue_deinit(s);
    tasks_deinit(s);
    proposals_destroy(&s->gathered);
    proposals_destroy(&s->proposed);
    shard_fetch_deinit(s);
    shard_ahead_deinit(s);
    shard_copy_deinit(s);
    shard_reads_deinit(s);
    shard_stock_deinit(s);
    lock_queue_deinit(s);
    shard_changes_deinit(s);
    client_sessions_destroy(s->client_sessions);
    participant_destroy(s->participant);
    shard_leases_deinit(s);
    lock_table_destroy(s->locks);
    deletions_destroy(s->deletions);
    omap_deinit(&s->prepared_since);
    write_set_deinit(&s->write_set);
    buf_deinit(&s->row_key);
    buf_deinit(&s->row_keys);
    buf_deinit(&s->walk.from);
    view_local_deinit(&s->apply_view);
    view_local_deinit(&s->read_view);
    buf_deinit(&s->scratch_reply);
    mem_free(s->args.list);
    mem_free(s->body_args.list);
    mem_free(s);
}

uint64_t shard_memory(const struct shard *s)
{
    return s->gathered_bytes + replica_pending_bytes(s->replica) +
           participant_memory(s->participant) - s->participant_empty_bytes;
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

/* ---- gathering ------------------------------------------------------------------------------- */

static struct proposal *start_proposal(struct shard *s)
{
    struct proposal *p = mem_alloc_zero(sizeof *p);
    p->number = ++s->proposal_last;
    p->since_us = env_now_us(s->env);
    buf_init(&p->bytes, SHARD_ENTRY_BYTES_MAX);
    entry_start(&p->bytes);
    list_init(&p->writes);
    list_append(&s->gathered, &p->link);
    return p;
}

/* Returns the proposal for a command of `size` bytes that may write rows_bytes beyond that. */
static struct proposal *filling(struct shard *s, size_t size, uint64_t rows_bytes)
{
    struct proposal *p = proposal_of(s->gathered.prev);
    if (list_is_empty(&s->gathered) || p->memory != NULL) {
        return start_proposal(s);
    }
    if (rows_bytes > 0 && p->rows_bytes + rows_bytes > LIMIT_ENTRY_ROWS_BYTES) {
        reached("shard: entry full of large rows");
        return start_proposal(s);
    }
    if (p->bytes.size + size > LIMIT_ENTRY_BYTES || p->count + p->arg_count >= SHARD_ENTRY_WORDS) {
        reached("shard: entry full within a turn");
        return start_proposal(s);
    }
    return p;
}

/*
 * A large write becomes an entry in place if its memory has space for the header in front. This
 * works only once, because the bytes of a proposed entry must never change.
 */
static bool becomes_entry(const struct shard_request *r)
{
    return r->memory != NULL && !r->memory->is_sealed &&
           r->bytes.data - r->memory->buf.data >= (ptrdiff_t)ENTRY_HEADER_BYTES;
}

static void share_bytes(struct proposal *p, const struct shard_request *r)
{
    reached("shard: large write becomes an entry where it is");
    p->memory = shared_ref(r->memory);
    p->memory->is_sealed = true;
    p->entry_at = (size_t)(r->bytes.data - r->memory->buf.data) - ENTRY_HEADER_BYTES;
    p->entry_size = r->bytes.size + ENTRY_HEADER_BYTES;
}

void shard_gather_write(struct shard *s,
                        struct shard_request *r,
                        const struct command *command,
                        const struct entry_command *c)
{
    uint64_t rows_bytes = shard_rows_bytes(s, r->bytes);
    bool is_shared = becomes_entry(r);
    struct proposal *p = is_shared ? start_proposal(s) : filling(s, r->bytes.size, rows_bytes);
    p->rows_bytes += rows_bytes;
    bool must_yield = command->id == COMMAND_ID_TXNPREPARE && !lock_queue_expect(s, p, command, c);
    /* The flag that is set below must not reach the sender's bytes. */
    if (is_shared && !must_yield) {
        share_bytes(p, r);
    } else {
        buf_append_bytes(&p->bytes, r->bytes);
    }
    p->count++;
    p->arg_count += c->arg_count;
    s->gathered_bytes += r->bytes.size;
    if (!r->is_own) {
        list_append(&p->writes, &r->link);
    }
    if (command->id == COMMAND_ID_TXNRESERVE) {
        lock_queue_reserve(s, command, c);
    }
    if (must_yield) {
        size_t argument_bytes = s->args.list[1].size; /* The argument ends the command. */
        txn_work_forbid_overtaking(p->bytes.data + p->bytes.size - argument_bytes);
    }
    if (s->script_queue.flights != NULL) {
        script_keys_note_write(s, r->bytes, p->number);
    }
    if (r->is_own) {
        r->done(r, SHARD_DONE);
    }
}

/* The command needs no request id, because no client waits for it. */
static uint64_t gather_own(struct shard *s,
                           struct entry_command c,
                           const struct bytes *args,
                           uint64_t rows_bytes)
{
    size_t size = entry_command_size(args, c.arg_count);
    struct proposal *p = filling(s, size, rows_bytes);
    c.semantics = command_by_id(c.id)->semantics;
    c.resp = 2;
    entry_append(&p->bytes, &c, args);
    p->count++;
    p->arg_count += c.arg_count;
    p->rows_bytes += rows_bytes;
    s->gathered_bytes += size;
    return p->number;
}

uint64_t shard_gather_own(struct shard *s,
                          enum command_id id,
                          uint8_t database,
                          const struct bytes *args,
                          size_t count)
{
    struct entry_command c = {.id = (uint16_t)id,
                              .database = database,
                              .arg_count = (uint32_t)count};
    return gather_own(s, c, args, 0);
}

uint64_t shard_gather_outcomes(struct shard *s, struct bytes outcomes, uint64_t rows_bytes)
{
    struct entry_command c = {.id = COMMAND_ID_SCRIPTED, .arg_count = 1};
    return gather_own(s, c, &outcomes, rows_bytes);
}

/* ---- proposing ------------------------------------------------------------------------------- */

void shard_fail_writes(struct list *writes, enum shard_verdict verdict)
{
    struct list *link = NULL;
    while ((link = list_take_first(writes)) != NULL) {
        struct shard_request *r = request_of(link);
        r->done(r, verdict);
    }
}

static void fail_proposals(struct shard *s, struct list *proposals, enum shard_verdict verdict)
{
    struct list failed;
    list_init(&failed);
    list_move_all(&failed, proposals);
    struct list *link = NULL;
    while ((link = list_take_first(&failed)) != NULL) {
        struct proposal *p = proposal_of(link);
        s->proposal_applied = p->number; /* No read may keep waiting for this proposal. */
        shard_fail_writes(&p->writes, verdict);
        lock_queue_settle(s, p);
        forget_bytes(p);
        mem_free(p);
    }
}

static void refuse_gathered(struct shard *s)
{
    s->gathered_bytes = 0;
    fail_proposals(s, &s->gathered, SHARD_REFUSED);
}

static size_t size_of(const struct proposal *p)
{
    return p->memory != NULL ? p->entry_size : p->bytes.size;
}

/* Returns false if this node is not the leader. */
static bool propose(struct shard *s, struct proposal *p)
{
    uint64_t now_us = env_now_us(s->env);
    struct entry_header header = {
        .count = p->count,
        .stamp_ms = env_wall_ms(s->env),
        .seed = env_random(s->env),
    };
    struct buf *holder = p->memory != NULL ? &p->memory->buf : &p->bytes;
    size_t size = size_of(p);
    uint8_t *entry = holder->data + p->entry_at;
    entry_finish(entry, &header);
    p->index = replica_propose(s->replica, bytes_of(entry, size), p->memory);
    if (p->index == 0) {
        return false;
    }
    stat_stage_add(&s->stats->stage_queue, now_us - p->since_us);
    s->stats->entries_proposed++;
    p->since_us = now_us;
    s->gathered_bytes -= size - ENTRY_HEADER_BYTES;
    forget_bytes(p);
    list_remove(&p->link);
    list_append(&s->proposed, &p->link);
    return true;
}

void shard_flush(struct shard *s)
{
    script_queue_flush(s);
    while (!list_is_empty(&s->gathered) &&
           replica_has_room(s->replica, size_of(proposal_of(s->gathered.next)))) {
        if (!propose(s, proposal_of(s->gathered.next))) {
            refuse_gathered(s);
            shard_refuse_reads(s); /* Reads that wait for an expiry would otherwise hang. */
            script_queue_refuse(s);
            lock_queue_refuse(s);
            shard_watch_chores(s);
            return;
        }
    }
    if (!list_is_empty(&s->gathered)) {
        reached("shard: entry waits for the window");
    }
    shard_end_turn(s);
}

void shard_flush_reads(struct shard *s)
{
    script_queue_flush(s);
    shard_end_turn(s);
}

/* ---- submitting ------------------------------------------------------------------------------ */

/* Keys are decoded only for an internal command or while the lock queue is needed. */
static void submit_write(struct shard *s,
                         struct shard_request *r,
                         const struct command *command,
                         struct entry_command *c)
{
    if (s->lock_queue.is_needed || command->handler == NULL) {
        (void)shard_decode(s, r->bytes, c);
    }
    if (!s->lock_queue.is_needed || !lock_queue_write(s, r, command, c)) {
        shard_gather_write(s, r, command, c);
    }
}

/*
 * Keeps invalid, oversized or too new arguments out of the log. Returns false after answering such
 * a request with an error.
 */
static bool is_transact_good(struct shard *s, struct shard_request *r)
{
    struct entry_reader reader;
    struct entry_command c;
    const struct command *command = NULL;
    entry_reader_of(r->bytes, &reader);
    enum status status = shard_read_command(s, &s->args, &reader, &c, &command);
    if (status == STATUS_OK) {
        status = shard_txn_check(s, command, s->args.list[1]);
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

void shard_submit(struct shard *s, struct shard_request *r)
{
    struct entry_reader reader;
    struct entry_command c;
    list_init(&r->link);
    entry_reader_of(r->bytes, &reader);
    enum status status = entry_next(&reader, &c);
    ensure(status == STATUS_OK);
    const struct command *command = command_by_id(c.id);
    if (!shard_level_permits(s, r, command)) {
        return;
    }
    if (command->handler == NULL && !is_transact_good(s, r)) {
        return;
    }
    bool has_place = shard_has_place(command, &c);
    if ((command->flags & COMMAND_WRITE) == 0 && !has_place) {
        shard_submit_read(s, r);
        return;
    }
    /* A new leader may not have applied the entry that raised the level yet. */
    if (!replica_is_leader(s->replica) || (has_place && s->level < LEVEL_READS) ||
        shard_awaits_level(s)) {
        r->done(r, SHARD_REFUSED);
        return;
    }
    if (command->id == COMMAND_ID_SCRIPTRUN) {
        script_queue_submit(s, r, &c);
        return;
    }
    if (!shard_has_space_for(s, r)) {
        r->done(r, shard_no_space_verdict(s));
        return;
    }
    r->id = c.request;
    r->ticket = s->script_queue.ticket_last;
    submit_write(s, r, command, &c);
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

static void on_leadership(void *owner, bool is_leader)
{
    struct shard *s = owner;
    /* The cleanup also runs on winning leadership, in case the preceding loss went unreported. */
    if (!is_leader) {
        reached("shard: leadership lost");
    }
    shard_leases_resign(s);
    shard_watch_expiry(s);
    fail_proposals(s, &s->proposed, SHARD_LOST);
    refuse_gathered(s);
    shard_refuse_reads(s);
    shard_follow_refuse(s);
    script_queue_refuse(s);
    lock_queue_refuse(s);
    lock_queue_inherit(s);
    shard_watch_chores(s);
    if (is_leader) {
        shard_watch_leases(s);
    }
}

void shard_retire(struct shard *s)
{
    replica_stop(s->replica);
    shard_apply_cancel(s);
    on_leadership(s, false);
    shard_readers_deinit(s);
    shard_watch(s, NULL);
    shard_stop(s);
    replica_retire(s->replica);
    shard_drop_state(s);
}

bool shard_is_idle(const struct shard *s)
{
    return list_is_empty(&s->fetches) && list_is_empty(&s->copies) && list_is_empty(&s->tasks) &&
           !s->is_apply_fetching && s->ahead_count == 0 && s->stock.fetching.count == 0 &&
           store_fetch_count(&s->chores.fetch) == 0;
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
        .advanced = on_advanced,
        .leadership = on_leadership,
        .leader_changed = on_leader_changed,
        .read_index = shard_follow_told,
    };
    return &events;
}
