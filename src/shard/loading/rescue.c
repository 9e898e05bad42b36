#include "shard/loading/rescue.h"

#include "replication/consensus/replica_rescue.h"
#include "shard/txn/internal.h"

enum status shard_rescue_apply_tail(struct shard *s, struct error *error)
{
    if (s->saved.is_superseded) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "group %u: its state is gone",
                         (unsigned)s->options.group);
    }
    s->is_rescued = true;
    while (replica_applied(s->replica) < replica_last_index(s->replica)) {
        enum status status = replica_rescue_step(s->replica, error);
        if (status != STATUS_OK) {
            return status;
        }
        status = store_flush_now(s->store);
        if (status != STATUS_OK) {
            return error_set(error, status, "the store could not be written");
        }
    }
    shard_apply_restart(s, false, 0); /* A snapshot may end inside an entry that never came. */
    return STATUS_OK;
}

/* The entry has no stamp, so group time stays where the log has left it. */
static void encode_entry(const struct shard *s,
                         enum command_id id,
                         struct bytes argument,
                         struct buf *entry)
{
    const struct command *command = command_by_id((uint16_t)id);
    struct entry_command c = {.id = (uint16_t)command->id,
                              .semantics = command->semantics,
                              .resp = 2,
                              .range_version = s->state.range_version,
                              .arg_count = 1};
    entry_start(entry);
    entry_append(entry, &c, &argument);
    entry_finish(entry->data, &(struct entry_header){.count = 1});
}

static void encode_outcome(const struct shard *s,
                           const struct txn_id *head,
                           enum command_id id,
                           struct buf *entry)
{
    struct buf order = buf_empty(KIB);
    static const uint8_t nobody[TXN_ID_BYTES];
    txn_order_append(
        &order,
        &(struct txn_order){.id = *head,
                            .detail =
                                bytes_of(nobody, id == COMMAND_ID_TXNEXECUTE ? sizeof nobody : 0)});
    encode_entry(s, id, buf_bytes(&order), entry);
    buf_deinit(&order);
}

enum status shard_rescue_settle(struct shard *s,
                                const struct txn_id *head,
                                bool is_commit,
                                struct error *error)
{
    const struct participant *votes = s->state.participant;
    enum txn_state state = participant_state(votes, head);
    enum status status = STATUS_OK;
    struct txn_id piece;
    struct buf entry = buf_empty(KIB);
    struct txn_record record;
    bool is_sequenced = participant_find(votes, head, &record) && record.work.size > 0;
    enum command_id commit = is_sequenced ? COMMAND_ID_TXNEXECUTE : COMMAND_ID_TXNCOMMIT;
    /* Without a yes on the head, some of the pieces may be missing too (PIECE-1). */
    encode_outcome(s,
                   head,
                   state == TXN_STATE_COMMITTED || (is_commit && state == TXN_STATE_YES)
                       ? commit
                       : COMMAND_ID_TXNABORT,
                   &entry);
    while (status == STATUS_OK && (participant_state(votes, head) == TXN_STATE_YES ||
                                   participant_next_piece(votes, head, 0, &piece))) {
        uint64_t prepared = participant_prepared_count(votes);
        replica_rescue_append(s->replica, buf_bytes(&entry));
        status = shard_rescue_apply_tail(s, error);
        ensure(status != STATUS_OK || participant_prepared_count(votes) < prepared);
    }
    buf_deinit(&entry);
    return status;
}

enum status shard_rescue_finish_delta(struct shard *s, struct error *error)
{
    enum status status = STATUS_OK;
    ensure(s->options.group != 0 && participant_prepared_count(s->state.participant) == 0);
    while (status == STATUS_OK && loading_has_decided_delta(&s->state.load)) {
        struct loading_order order = s->state.load.order;
        struct buf argument = buf_empty(BUF_UNBOUNDED);
        struct buf entry = buf_empty(BUF_UNBOUNDED);
        ensure(order.phase == LOAD_LOADING && !loading_is_demoting(&s->state.load));
        order.delta.stage = order.delta.stage == DELTA_DRAINING ? DELTA_HOLDING : DELTA_APPLYING;
        loading_order_append(&argument, &order);
        encode_entry(s, COMMAND_ID_LOADSTEP, buf_bytes(&argument), &entry);
        replica_rescue_append(s->replica, buf_bytes(&entry));
        status = shard_rescue_apply_tail(s, error);
        buf_deinit(&entry);
        buf_deinit(&argument);
    }
    return status;
}

bool shard_rescue_must_wait(const struct shard *s,
                            const struct shard *sequencer,
                            const struct txn_id *id)
{
    struct txn_record record;
    if (!participant_find(sequencer->state.participant, id, &record)) {
        return false;
    }
    struct bytes named = txn_predecessor_in(record.reply, record.participants, s->options.group);
    struct txn_id predecessor = named.size > 0 ? txn_id_get(named.data) : (struct txn_id){0};
    return participant_find(s->state.participant, &predecessor, &record) &&
           record.state == TXN_STATE_YES;
}

/* ---- the state ------------------------------------------------------------------------------- */

const struct group_state *shard_rescue_state(const struct shard *s)
{
    return &s->state;
}

struct frozen_group shard_rescue_freeze(struct shard *s)
{
    ensure(participant_prepared_count(s->state.participant) == 0);
    return frozen_group_open(s->store, s->saved.home, s->state.databases);
}

struct view *shard_rescue_view(struct shard *s)
{
    struct view_local *v = &s->read_view;
    shard_view_begin(s, v, 0);
    v->execution = (struct execution){.work_max = UINT64_MAX};
    return &v->base;
}

/* ---- visiting transactions ------------------------------------------------------------------- */

void shard_rescue_visit_prepared(const struct shard *s, struct txn_visitor *v)
{
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        bool wants_keys = v->prepare(v, &p.head, p.record.participants, p.record.piece > 0);
        for (struct txn_lock lock; wants_keys && txn_lock_next(&p.record.locks, &lock);) {
            if (lock.is_exclusive) {
                v->written(v, &lock);
            }
        }
    }
}

static bool visit_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct txn_visitor *v = ctx;
    if (is_written) {
        v->written(v, &(struct txn_lock){.database = database, .key = key});
    }
    return true;
}

static void visit_prepare(struct shard *s, const struct shard_command *c, struct txn_visitor *v)
{
    struct txn_work work = shard_work_in(s->args.list[1]);
    struct txn_id head = txn_head_of(&work.id, work.piece);
    /* The groups of a cut need not agree, so it is never torn. */
    if (work.hold_ms > 0 || !v->prepare(v, &head, work.participants, work.piece > 0)) {
        return;
    }
    uint32_t flushed = shard_databases(s, c).written;
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        if ((flushed & 1u << i) != 0) {
            v->written(v, &(struct txn_lock){.database = i, .is_database = true});
        }
    }
    (void)shard_each_key(s, c, visit_key, v);
}

void shard_rescue_visit_entry(struct shard *s, struct bytes entry, struct txn_visitor *v)
{
    struct entry_reader reader;
    struct shard_command c;
    struct txn_order order;
    bool is_good = entry_read(entry, &reader) == STATUS_OK;
    while (is_good && !entry_is_read(&reader) &&
           shard_read_command(s, &s->args, &reader, &c) == STATUS_OK) {
        bool is_prepare = c.head.id == COMMAND_ID_TXNPREPARE;
        bool is_commit = c.head.id == COMMAND_ID_TXNCOMMIT || c.head.id == COMMAND_ID_TXNEXECUTE;
        if (!is_prepare && !is_commit && c.head.id != COMMAND_ID_TXNABORT) {
            continue;
        }
        is_good = shard_validate(s, c.command, s->args.list[1]) == STATUS_OK;
        if (is_good && is_prepare) {
            visit_prepare(s, &c, v);
        } else if (is_good && txn_order_read(s->args.list[1], &order) == STATUS_OK) {
            v->outcome(v, &order.id, is_commit);
        }
    }
}
