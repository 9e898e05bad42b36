/*
 * This file saves the group's in-memory state as head rows at each write-back, and restores it at
 * startup or after a snapshot is installed.
 */
#include "base/assert.h"
#include "base/level.h"
#include "model/format/state_row.h"
#include "model/keyspace/bands.h"
#include "model/keyspace/history.h"
#include "shard/snapshot/snapshots.h"
#include "shard/txn/internal.h"

/* Head rows are read in pieces of this size. */
#define HEAD_BYTES (1u * MIB)
/* This many rows of the deletions table fit into the CPU cache together. */
#define WARMED_ROWS_MAX 512u

void group_state_init(struct group_state *state, struct shard *s)
{
    *state = (struct group_state){
        .range = {(uint16_t)s->options.slot_first, (uint16_t)s->options.slot_end},
        .client_sessions = client_sessions_create(),
        .participant = participant_create(),
        .deletions = deletions_create(0),
        .locks = shard_locks_create(s),
    };
    state->participant_empty_bytes = participant_memory(state->participant);
}

void group_state_deinit(struct group_state *state)
{
    client_sessions_destroy(state->client_sessions);
    participant_destroy(state->participant);
    deletions_destroy(state->deletions);
    lock_table_destroy(state->locks);
}

/* ---- write-backs ----------------------------------------------------------------------------- */

/* Says whose head rows are being put. */
struct saving {
    struct shard *shard;
    uint16_t group;
    uint32_t generation;
    struct omap *copies; /* If not NULL, it gets the rows too. */
};

static struct saving saving_of(struct shard *s)
{
    return (struct saving){s, s->options.group, s->saved.generation, NULL};
}

static struct buf *start_key(const struct saving *to)
{
    buf_clear(&to->shard->row_key, SIZE_MAX);
    return &to->shard->row_key;
}

/* Takes over the value. NULL deletes the row. */
static void put_row(const struct saving *to, struct blob *value)
{
    struct shard *s = to->shard;
    if (value == NULL) {
        store_delete(s->store, buf_bytes(&s->row_key));
        return;
    }
    if (to->copies != NULL) {
        omap_put(to->copies, buf_bytes(&s->row_key), blob_ref(value));
    }
    store_put(s->store, buf_bytes(&s->row_key), value);
}

static void put_client_sessions_row(void *ctx,
                                    uint32_t node,
                                    uint64_t sequence,
                                    const struct bytes *value)
{
    const struct saving *to = ctx;
    row_key_append_client_sessions(start_key(to), to->group, to->generation, node, sequence);
    put_row(to, value != NULL ? blob_copy(*value) : NULL);
}

static void put_txn_row(void *ctx, const struct txn_id *id, struct blob *value)
{
    const struct saving *to = ctx;
    row_key_append_txn(start_key(to),
                       to->group,
                       to->generation,
                       id->node,
                       id->start_number,
                       id->sequence);
    put_row(to, value != NULL ? blob_ref(value) : NULL); /* It may be large. */
}

static void put_deletions_row(void *ctx, uint32_t block, const struct bytes *value)
{
    const struct saving *to = ctx;
    row_key_append_deletions(start_key(to), to->group, to->generation, block);
    put_row(to, blob_copy(*value));
}

/* Deletions are spread over thousands of rows, so each put alone would wait for memory. */
static void warm_deletions_rows(const struct saving *to)
{
    struct shard *s = to->shard;
    uint32_t blocks[WARMED_ROWS_MAX];
    struct bytes keys[STORE_PREFETCH_MAX];
    size_t count = deletions_changed(s->state.deletions, blocks, WARMED_ROWS_MAX);
    for (size_t at = 0; at + 1 < count; at += STORE_PREFETCH_MAX) {
        struct buf *all = start_key(to);
        unsigned some = 0;
        for (; some < STORE_PREFETCH_MAX && at + some < count; some++) {
            row_key_append_deletions(all, to->group, to->generation, blocks[at + some]);
        }
        for (unsigned i = 0; i < some; i++) {
            keys[i] = bytes_of(all->data + i * (all->size / some), all->size / some);
        }
        (void)store_warm_cpu_cache(s->store, keys, some);
    }
}

void shard_save_deletions(struct shard *s)
{
    struct saving to = saving_of(s);
    if (s->state.level >= LEVEL_DELETIONS) {
        warm_deletions_rows(&to);
        deletions_save(s->state.deletions, put_deletions_row, &to);
    }
}

static void put_head_rows(struct saving to,
                          const struct group_state *state,
                          const struct replica_base *base,
                          const struct progress *progress)
{
    client_sessions_save(state->client_sessions, put_client_sessions_row, &to);
    participant_save(state->participant, put_txn_row, &to);
    struct state_row row = {
        .base = *base,
        .level = state->level,
        .time_ms = state->time_ms,
        .operations = state->operations,
        .lane = state->lane,
        .is_inside = progress->is_inside,
        .commands = progress->commands,
        .deletions_floor = deletions_floor(state->deletions),
        .heads =
            {
                .client_sessions = client_sessions_rows(state->client_sessions),
                .txn = participant_rows(state->participant),
                .deletions = deletions_rows(state->deletions),
                .leases = lock_table_rows(state->locks),
            },
        .range = state->range,
        .split_epoch = state->split_epoch,
        .range_version = state->range_version,
        .load = state->load,
        .maxmemory = state->maxmemory,
        .is_new = state->is_new,
        .history = state->history,
        .overlay = state->overlay,
        .order = state->order,
        .scrub = state->scrub,
    };
    memcpy(row.databases, state->databases, sizeof row.databases);
    struct buf value = buf_empty(BUF_UNBOUNDED);
    state_row_encode(&value, &row);
    row_key_append_group(start_key(&to), to.group, to.generation);
    put_row(&to, blob_copy(buf_bytes(&value)));
    buf_deinit(&value);
}

void shard_save_birth(struct shard *s,
                      struct loan *loan,
                      const struct group_state *state,
                      const struct replica_base *base)
{
    struct saving to = {s, loan->child, GENERATION_BIRTH, &loan->birth};
    deletions_save(state->deletions, put_deletions_row, &to);
    put_head_rows(to, state, base, &(struct progress){0});
}

void shard_write_back_starts(struct shard *s, bool is_sync)
{
    struct replica_base base;
    if (!s->saved.is_restored || s->saved.is_superseded) {
        return; /* Replay has not reached this group's state yet. */
    }
    replica_base(s->replica, &base);
    ensure(base.index >= s->saved.index);
    if (base.index > s->saved.index || s->progress.is_inside) {
        put_head_rows(saving_of(s), &s->state, &base, &s->progress);
        s->saved.index = base.index;
    }
    s->saved.operations = s->state.operations;
    s->saved.write_back_index = base.index;
    if (is_sync) {
        s->saved.sync_index = base.index;
    }
}

void shard_written_back(struct shard *s)
{
    if (s->saved.write_back_index > 0) {
        replica_written_back(s->replica, s->saved.write_back_index);
    }
}

void shard_synced(struct shard *s)
{
    ensure(s->saved.sync_index <= s->saved.write_back_index &&
           s->saved.write_back_index <= s->saved.index);
    if (s->saved.sync_index > 0) {
        replica_synced(s->replica, s->saved.sync_index);
    }
}

/* ---- restoring ------------------------------------------------------------------------------- */

/* Collects the state that is loaded from the rows of one generation. */
struct restoring {
    struct shard *shard;
    struct loan *loan; /* that the generation lives on, or NULL */
    bool is_superseded;
    bool is_install;          /* The rows come from a snapshot or a split, not from replay. */
    struct head_rows heads;   /* head rows found */
    struct state_row row;     /* the group row; base.index is 0 if there is none */
    struct group_state state; /* Only its tables are loaded here. */
};

static bool is_groups(struct bytes row_key)
{
    return row_key.size == ROW_GENERATION_BYTES + 1 &&
           row_key.data[ROW_GENERATION_BYTES] == ROW_KIND_GROUP;
}

/* The group row is loaded first, because its level determines how the other rows are read. */
static enum status load_group_row(struct restoring *to, struct bytes value)
{
    enum status status = state_row_decode(value, &to->row);
    if (status == STATUS_OK && to->row.level > to->shard->options.level_newest) {
        return STATUS_UNSUPPORTED;
    }
    if (status == STATUS_OK) {
        /* Below LEVEL_DELETIONS the history of deletions is not stored. */
        bool is_state = to->row.level >= LEVEL_DELETIONS;
        deletions_destroy(to->state.deletions);
        to->state.deletions =
            deletions_create(is_state ? to->row.deletions_floor : to->row.operations);
    }
    return status;
}

/* The commands of a sequenced transaction will run, so they are checked like those of an entry. */
static enum status load_txn_row(struct restoring *to, const struct txn_id *id, struct bytes value)
{
    struct txn_record record;
    enum status status = participant_load(to->state.participant, id, value);
    bool has_work = status == STATUS_OK && participant_find(to->state.participant, id, &record) &&
                    record.work.size > 0;
    return has_work ? shard_validate(to->shard, command_by_id(COMMAND_ID_TXNPREPARE), record.work)
                    : status;
}

/* Loads any other head row. Rows must come in key order. */
static enum status load_row(struct restoring *to, struct omap_item row)
{
    struct bytes value = blob_bytes(row.value);
    struct txn_id id;
    uint64_t number = 0;
    uint32_t block = 0;
    if (row.key.size <= ROW_GENERATION_BYTES) {
        return STATUS_CORRUPT;
    }
    switch ((int)row.key.data[ROW_GENERATION_BYTES]) {
    case ROW_KIND_LEASE:
        to->heads.leases++;
        return row_key_decode_lease(row.key, &number) == STATUS_OK
                   ? lock_table_load(to->state.locks, number, value)
                   : STATUS_CORRUPT;
    case ROW_KIND_CLIENT_SESSION:
        to->heads.client_sessions++;
        return row_key_decode_client_sessions(row.key, &id.node, &number) == STATUS_OK
                   ? client_sessions_load(to->state.client_sessions, id.node, number, value)
                   : STATUS_CORRUPT;
    case ROW_KIND_TXN:
        to->heads.txn++;
        return row_key_decode_txn(row.key, &id.node, &id.start_number, &id.sequence) == STATUS_OK
                   ? load_txn_row(to, &id, value)
                   : STATUS_CORRUPT;
    case ROW_KIND_DELETIONS:
        to->heads.deletions++;
        return row_key_decode_deletions(row.key, &block) == STATUS_OK
                   ? deletions_load(to->state.deletions, block, value)
                   : STATUS_CORRUPT;
    case ROW_KIND_GROUP:
        return is_groups(row.key) ? STATUS_OK : STATUS_CORRUPT;
    default:
        return STATUS_UNSUPPORTED;
    }
}

static enum status load_rows(struct restoring *to, const struct omap *rows)
{
    const struct omap_node *at = NULL;
    struct omap_item row;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && omap_next(rows, &at, &row)) {
        status = load_row(to, row);
    }
    return status;
}

/* The group row, if present, is the last of the head rows. */
static enum status load_last(struct restoring *to, const struct omap *rows)
{
    struct omap_item last;
    bool is_there = omap_last(rows, &last) && is_groups(last.key);
    return is_there ? load_group_row(to, blob_bytes(last.value)) : STATUS_OK;
}

/* Reads a range from the store in pieces. It blocks, so it is used only at startup. */
static enum status read_range(struct restoring *to,
                              struct store_range *range,
                              enum status (*load)(struct restoring *to, const struct omap *rows))
{
    enum status status = STATUS_OK;
    range->bytes_max = HEAD_BYTES;
    do {
        status = store_range_now(to->shard->store, range);
        if (status == STATUS_OK) {
            status = load(to, &range->rows);
        }
    } while (status == STATUS_OK && !range->is_end);
    store_range_deinit(range);
    return status;
}

/* Reports whether the generation has any row. */
static enum status has_rows(struct shard *s, uint32_t generation, bool *out_has)
{
    struct omap_item row;
    buf_clear(&s->row_key, SIZE_MAX);
    row_key_append_generation(&s->row_key, s->options.group, generation);
    enum status status = store_seek(s->store, buf_bytes(&s->row_key), ROW_GENERATION_BYTES, &row);
    *out_has = status == STATUS_OK;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status read_rows(struct restoring *to, uint32_t generation)
{
    uint16_t group = to->shard->options.group;
    struct store_range last = {0};
    struct store_range all = {0};
    store_range_init(&last);
    row_key_append_group(&last.from, group, generation);
    row_key_append_head_end(&last.to, group, generation);
    enum status status = read_range(to, &last, load_last);
    if (status != STATUS_OK) {
        return status;
    }
    store_range_init(&all);
    row_key_append_generation(&all.from, group, generation);
    row_key_append_head_end(&all.to, group, generation);
    return read_range(to, &all, load_rows);
}

/* Returns true if the head row counts match those in the group row. */
static bool is_whole(const struct restoring *to)
{
    if (to->row.level < LEVEL_DELETIONS) {
        return to->heads.deletions == 0 && to->heads.leases == 0;
    }
    return head_rows_equal(&to->heads, &to->row.heads);
}

static enum status find_rows(struct restoring *to, uint32_t generation)
{
    struct shard *s = to->shard;
    const struct omap *staged = NULL;
    enum status status = STATUS_OK;
    if (to->loan != NULL && to->loan->birth.count > 0) {
        staged = &to->loan->birth;
    } else if (s->options.snapshots != NULL) {
        staged = snapshots_take(s->options.snapshots, s->options.group, generation);
    }
    to->is_install = staged != NULL;
    if (to->is_install) {
        status = load_last(to, staged);
        if (status == STATUS_OK) {
            status = load_rows(to, staged);
        }
    } else {
        status = read_rows(to, generation);
    }
    if (status == STATUS_OK && to->row.base.index == 0) {
        to->is_superseded = loans_was_home(s->options.loans, s->options.group, generation);
        if (to->is_superseded || to->loan != NULL) {
            return to->is_superseded ? STATUS_OK : STATUS_CORRUPT;
        }
        /* Without a group row, any other row, even an object, means damage. */
        bool is_any = false;
        status = has_rows(s, generation, &is_any);
        return status == STATUS_OK && (is_any || to->is_install) ? STATUS_CORRUPT : status;
    }
    if (status == STATUS_OK) {
        status = client_sessions_loaded(to->state.client_sessions);
    }
    bool lacks_loan = to->loan == NULL && generation == GENERATION_BIRTH &&
                      s->options.loans != NULL &&
                      s->options.group > s->options.loans->founded_groups;
    return status == STATUS_OK && (!is_whole(to) || lacks_loan) ? STATUS_CORRUPT : status;
}

void shard_update_home(struct shard *s)
{
    struct slot_range range = s->state.range;
    s->saved.home = loans_keyspace(s->options.loans,
                                   s->options.group,
                                   s->saved.generation,
                                   range,
                                   s->state.range_version);
    struct view *views[] = {&s->apply.view.base, &s->apply.write_set.base, &s->read_view.base};
    for (size_t i = 0; i < COUNT_OF(views); i++) {
        views[i]->slot_first = range.first;
        views[i]->slot_end = range.end;
    }
    bands_forget_fronts(&s->apply.view);
}

static void drop_state(struct shard *s)
{
    if (s->saved.is_restored && !s->saved.is_superseded) {
        /* A home stays for other groups, and with it would the rows of the history. */
        (void)history_trim(&s->state.history, s->store, &s->saved.home, s->state.history.end);
        loans_drop_state(s->options.loans, s->store, s->saved.home, s->state.databases);
    }
}

static enum status refuse_rows(const struct shard *s,
                               uint32_t generation,
                               enum status status,
                               struct error *error)
{
    (void)error_set(error,
                    status,
                    "group %u: rows of generation %u: %s",
                    (unsigned)s->options.group,
                    (unsigned)generation,
                    status_text(status));
    return error_advise(error, status, shard_hint(s, status));
}

enum status shard_restore(void *owner,
                          uint32_t generation,
                          struct replica_base *out_base,
                          struct error *error)
{
    struct shard *s = owner;
    shard_ensure_unled(s); /* Only a follower installs, and it has reported stepping down. */
    struct restoring to = {.shard = s,
                           .loan = loans_find(s->options.loans, s->options.group, generation)};
    group_state_init(&to.state, s);
    enum status status = find_rows(&to, generation);
    if (status != STATUS_OK) {
        group_state_deinit(&to.state);
        return refuse_rows(s, generation, status, error);
    }
    if ((s->saved.is_restored || to.is_install) && generation > s->saved.generation) {
        reached("shard: another generation takes over");
        drop_state(s);
    }
    if (to.loan != NULL) {
        to.loan->is_adopted = true;
        omap_deinit(&to.loan->birth);
    }
    if (to.row.level >= LEVEL_SPLITS) {
        to.state.range = to.row.range;
        to.state.range_version = to.row.range_version;
        to.state.split_epoch = to.row.split_epoch;
    }
    if (to.is_install && s->state.level > 0 && to.state.range_version != s->state.range_version) {
        reached("split: a snapshot narrows a replica");
    }
    if (to.state.range_version != s->state.range_version) {
        shard_range_narrowed(s);
    }
    shard_apply_restart(s, to.row.is_inside, to.row.commands);
    shard_fetch_forget_entry(s);
    if (to.loan == NULL) {
        shard_changes_lose(s); /* The parent has reported all that is in a birth state. */
    }
    group_state_deinit(&s->state);
    s->state = to.state;
    shard_prepared_deinit(s);
    lock_queue_update(s);
    s->state.load = to.row.load;
    s->state.maxmemory = to.row.maxmemory;
    s->state.is_new = to.row.is_new;
    s->state.level = to.row.level;
    s->state.time_ms = to.row.time_ms;
    s->state.operations = to.row.operations;
    s->state.lane = to.row.lane;
    s->state.history = to.row.history;
    s->state.overlay = to.row.overlay;
    s->state.order = to.row.order;
    s->state.scrub = to.row.scrub;
    shard_history_connect(s);
    shard_locks_connect(s, &s->apply.view.base);
    shard_use_deletions(s, to.state.deletions);
    memcpy(s->state.databases, to.row.databases, sizeof s->state.databases);
    s->saved.generation = generation;
    s->saved.is_superseded = to.is_superseded;
    shard_update_home(s);
    s->saved.is_restored = true;
    s->saved.index = to.row.base.index;
    s->saved.operations = to.row.operations;
    /* A running write-back or sync covers the previous generation. */
    s->saved.write_back_index = 0;
    s->saved.sync_index = 0;
    *out_base = to.row.base;
    return STATUS_OK;
}

void shard_begin(struct shard *s, uint32_t generation)
{
    ensure(!s->saved.is_restored);
    s->saved.generation = generation;
    s->saved.is_restored = true;
    shard_update_home(s);
}

/* ---- leftovers ------------------------------------------------------------------------------- */

/*
 * The ranges are dropped without checking for rows, because a seek would step over all rows that
 * were dropped earlier and are not compacted yet.
 */
void shard_drop_leftovers(struct shard *s)
{
    uint32_t group = s->options.group;
    uint64_t own = generation_order(group, s->saved.generation);
    if (s->saved.is_superseded) {
        shard_halt_damaged(s, STATUS_CORRUPT); /* No INSTALL has followed, so the state is lost. */
        return;
    }
    loans_drop_unlent(s->options.loans, s->store, generation_order(group, 0), own);
    loans_drop_unlent(s->options.loans, s->store, own + 1, generation_order(group + 1, 0));
    store_write_back_soon(s->store); /* Until then, every read checks the dropped ranges. */
}

void shard_drop_state(struct shard *s)
{
    drop_state(s);
    store_write_back_soon(s->store);
}

void shard_drop_groups(struct store *store, const struct loans *loans, uint32_t first, uint32_t end)
{
    loans_drop_unlent(loans, store, generation_order(first, 0), generation_order(end, 0));
    store_write_back_soon(store);
}

/* ---- inspection ------------------------------------------------------------------------------ */

struct slot_range shard_range(const struct shard *s)
{
    return s->state.range;
}

struct commit_order shard_commit_order(const struct shard *s)
{
    return s->state.order;
}

uint8_t shard_range_version(const struct shard *s)
{
    return s->state.range_version;
}

struct view_counts shard_counts(const struct shard *s, uint8_t database)
{
    ensure(database < LIMIT_DATABASES);
    const struct database *d = &s->state.databases[database];
    return (struct view_counts){.keys = overlay_count(&s->read_view, database, UINT64_MAX),
                                .expiring = d->expiring};
}

struct view_counts shard_band_counts(const struct shard *s, uint8_t database, uint64_t bands)
{
    ensure(database < LIMIT_DATABASES);
    struct view_counts counts = bands_count(&s->state.databases[database], bands);
    counts.keys = overlay_count(&s->read_view, database, bands);
    return counts;
}

struct expiry_tally shard_tally(const struct shard *s, uint8_t database, uint64_t bands)
{
    ensure(database < LIMIT_DATABASES);
    return bands_tally(&s->state.databases[database], bands);
}

enum status shard_peek(struct shard *s, uint8_t database, struct bytes key, struct buf *out_value)
{
    struct view_local *v = &s->read_view;
    shard_view_begin(s, v, database);
    struct object object;
    enum status status = view_get(&v->base, key, &object);
    if (status == STATUS_NOT_CACHED && v->damage != STATUS_OK) {
        shard_halt_damaged(s, v->damage);
    } else if (status == STATUS_NOT_CACHED && !v->is_locked) {
        shard_fetch_row(s, buf_bytes(&v->row_key));
    } else if (status == STATUS_OK) {
        buf_append_bytes(out_value, object.value);
    }
    return status;
}

void shard_state_check(const struct shard *s)
{
    const struct saved_state *saved = &s->saved;
    ensure(saved->sync_index <= saved->write_back_index && saved->write_back_index <= saved->index);
    ensure(s->read_view.deletions == s->state.deletions &&
           s->read_view.base.slot_end == s->state.range.end);
}
