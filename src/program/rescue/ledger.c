#include "program/rescue/ledger.h"

#include "base/endian.h"
#include "base/mem.h"

#define ID_BYTES 16u
#define KEY_HEAD_BYTES 2u /* the database, and whether all of it is meant */
/* This is about what a row without keys takes, with its place in the map. */
#define ROW_BYTES 256u

static struct bytes name_of(const struct txn_id *id, uint8_t out_name[ID_BYTES])
{
    put_u32_be(out_name, id->node);
    put_u32_be(out_name + 4, id->start_number);
    put_u64_be(out_name + 8, id->sequence);
    return bytes_of(out_name, ID_BYTES);
}

struct txn_lock ledger_key_of(struct bytes name)
{
    return (struct txn_lock){
        .database = name.data[0],
        .is_database = name.data[1] != 0,
        .key = bytes_from(name, KEY_HEAD_BYTES),
    };
}

static void remove_row(struct ledger *l, struct ledger_row *row)
{
    uint8_t name[ID_BYTES];
    omap_remove(&l->rows, name_of(&row->id, name));
    l->bytes -= ROW_BYTES + omap_memory(&row->keys);
    omap_deinit(&row->keys);
    mem_free(row);
}

static bool has_room(struct ledger *l)
{
    l->has_overflowed = l->has_overflowed || l->bytes >= l->bytes_max;
    return l->bytes < l->bytes_max;
}

/* If no slot is missing, a group without a copy is a child whose parent's copy ends before it. */
static void ask_participants(const struct choice *c,
                             const struct txn_id *id,
                             struct bytes participants,
                             struct evidence *e)
{
    for (size_t at = 0; at < participants.size; at += TXN_PARTICIPANT_BYTES) {
        uint16_t group = get_u16_le(participants.data + at);
        const struct node_copy *copy = group <= LIMIT_GROUPS ? c->of_group[group] : NULL;
        if (group == TXN_SEQUENCER) {
            e->is_sequenced = true;
            e->has_sequencer = copy != NULL;
            e->place = copy != NULL ? shard_txn_state(copy->shard, id) : TXN_STATE_NONE;
        } else if (copy == NULL && c->has_gaps) {
            e->without_copy = group;
        } else {
            evidence_add_vote(e,
                              group,
                              copy != NULL ? shard_txn_state(copy->shard, id) : TXN_STATE_NONE);
        }
    }
}

/* A copy that was not chosen may still have a record that the others have forgotten. */
static struct ledger_row *add_row(struct ledger *l, const struct txn_id *id)
{
    uint8_t name[ID_BYTES];
    struct ledger_row *row = mem_alloc_zero(sizeof *row);
    row->id = *id;
    row->evidence.is_prepared = !l->is_in_logs;
    for (size_t i = 0; i < l->choice->copy_count; i++) {
        enum txn_state state = shard_txn_state(l->choice->copies[i].shard, id);
        if (state == TXN_STATE_COMMITTED || state == TXN_STATE_ABORTED) {
            evidence_add_vote(&row->evidence, l->choice->copies[i].group, state);
        }
    }
    omap_init(&row->keys);
    omap_put_pointer(&l->rows, name_of(id, name), row);
    l->bytes += ROW_BYTES + omap_memory(&row->keys);
    return row;
}

static bool on_prepare(struct txn_visitor *v,
                       const struct txn_id *head,
                       struct bytes participants,
                       bool is_piece)
{
    struct ledger *l = container_of(v, struct ledger, visitor);
    uint8_t name[ID_BYTES];
    struct ledger_row *row = omap_get_pointer(&l->rows, name_of(head, name));
    if (row == NULL && l->is_in_logs) {
        struct evidence e = {0};
        ask_participants(l->choice, head, participants, &e);
        if (e.without_yes == 0 || !has_room(l)) {
            return false;
        }
    }
    l->current = row != NULL ? row : add_row(l, head);
    if (!is_piece) {
        l->current->evidence.has_head = true;
        ask_participants(l->choice, head, participants, &l->current->evidence);
    }
    return true;
}

static void on_written(struct txn_visitor *v, const struct txn_lock *lock)
{
    struct ledger *l = container_of(v, struct ledger, visitor);
    const uint8_t head[KEY_HEAD_BYTES] = {lock->database, lock->is_database ? 1 : 0};
    if (lock->database < LIMIT_DATABASES && has_room(l)) {
        buf_clear(&l->name, SIZE_MAX);
        buf_append(&l->name, head, sizeof head);
        buf_append_bytes(&l->name, lock->key);
        l->bytes -= omap_memory(&l->current->keys);
        omap_put(&l->current->keys, buf_bytes(&l->name), NULL);
        l->bytes += omap_memory(&l->current->keys);
    }
}

static void on_outcome(struct txn_visitor *v, const struct txn_id *head, bool is_commit)
{
    struct ledger *l = container_of(v, struct ledger, visitor);
    uint8_t name[ID_BYTES];
    struct ledger_row *row = omap_get_pointer(&l->rows, name_of(head, name));
    if (row == NULL) {
        return;
    }
    if (is_commit) {
        row->evidence.was_committed = true;
    } else if (row->evidence.is_prepared) {
        row->evidence.was_aborted = true;
    } else {
        remove_row(l, row);
    }
}

void ledger_init(struct ledger *l, const struct choice *choice, uint64_t bytes_max)
{
    *l = (struct ledger){
        .visitor = {on_prepare, on_written, on_outcome},
        .choice = choice,
        .bytes_max = bytes_max,
    };
    omap_init(&l->rows);
    buf_init(&l->name, BUF_UNBOUNDED);
    for (struct slot_range slots = {0}; choice_next(choice, &slots);) {
        if (choice->of_slot[slots.first] != NULL) {
            shard_rescue_visit_prepared(choice->of_slot[slots.first]->shard, &l->visitor);
        }
    }
    l->is_in_logs = true;
}

void ledger_deinit(struct ledger *l)
{
    struct omap_item item;
    while (omap_last(&l->rows, &item)) {
        remove_row(l, omap_pointer_of(&item));
    }
    ensure(l->bytes == 0);
    omap_deinit(&l->rows);
    buf_deinit(&l->name);
}

/* Settles each transaction whose predecessor is settled. Without a sequencer, that is each. */
static enum status settle_ready(const struct ledger *l,
                                struct shard *shard,
                                const struct node_copy *sequencer,
                                struct error *error)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    enum status s = STATUS_OK;
    while (s == STATUS_OK && omap_next(&l->rows, &at, &item)) {
        const struct ledger_row *row = omap_pointer_of(&item);
        if (row->evidence.is_prepared &&
            (sequencer == NULL || !shard_rescue_must_wait(shard, sequencer->shard, &row->id))) {
            s = shard_rescue_settle(shard, &row->id, verdict_of(&row->evidence).is_commit, error);
        }
    }
    return s;
}

/* Only sequenced transactions share written keys, so only their order matters (TXN-3, SEQ-3). */
enum status ledger_settle(const struct ledger *l, const struct node_copy *copy, struct error *error)
{
    enum status s = STATUS_OK;
    for (uint64_t left = 0; s == STATUS_OK && left != shard_txn_counts(copy->shard).prepared;) {
        left = shard_txn_counts(copy->shard).prepared;
        s = settle_ready(l, copy->shard, l->choice->of_group[TXN_SEQUENCER], error);
    }
    return s;
}
