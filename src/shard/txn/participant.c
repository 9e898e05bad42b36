/*
 * The map `rows` mirrors the stored rows and has the same keys: node, start number, sequence.
 * `unsaved` lists the rows that changed since the last save. `locks`, `prepared` and `pieces` are
 * indexes over the records and are rebuilt on load.
 */
#include "shard/txn/participant.h"

#include <xxhash.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/omap.h"
#include "model/format/txn_message.h"
#include "model/keyspace/effects.h"
#include "shard/client_sessions.h"
#include "shard/txn/key_locks.h"

#define ROW_KEY_BYTES 16u
#define PIECE_KEY_BYTES (ROW_KEY_BYTES + 8u) /* the row key of the head, then the own sequence */
#define WATERMARK_ROW_BYTES 8u
#define NODE_ROW_BYTES 8u

/* In this row the sequencer has the id of each group's latest transaction. No command can name it.
 */
static const struct txn_id latest_row = {.sequence = 1};

struct node_row {
    uint32_t closed; /* Start numbers up to this one get no new yes vote. */
    uint32_t ended;  /* Start numbers up to this one are finished. It is at most `closed`. */
};

struct participant {
    struct omap rows;
    struct omap unsaved;         /* changed row keys → `fresh` if never saved, else NULL */
    struct blob *fresh;          /* empty marker value */
    struct key_locks *locks;     /* borrows from the prepared records in `rows` */
    struct key_locks *sequenced; /* likewise. Invariant: no key is locked in both. */
    uint64_t sequenced_count;
    struct omap prepared;    /* row keys of the prepared transactions; no values */
    struct omap pieces;      /* the prepared pieces, by their heads; no values */
    uint64_t prepared_bytes; /* total size of the prepared records */
};

/* ---- rows ------------------------------------------------------------------------------------ */

static struct bytes row_key(const struct txn_id *id, uint8_t out_key[ROW_KEY_BYTES])
{
    put_u32_be(out_key, id->node);
    put_u32_be(out_key + 4, id->start_number);
    put_u64_be(out_key + 8, id->sequence);
    return bytes_of(out_key, ROW_KEY_BYTES);
}

static struct bytes piece_key(const struct txn_id *head,
                              uint64_t sequence,
                              uint8_t out_key[PIECE_KEY_BYTES])
{
    (void)row_key(head, out_key);
    put_u64_be(out_key + ROW_KEY_BYTES, sequence);
    return bytes_of(out_key, PIECE_KEY_BYTES);
}

static struct txn_id row_id(struct bytes key)
{
    ensure(key.size == ROW_KEY_BYTES);
    return (struct txn_id){
        .node = get_u32_be(key.data),
        .start_number = get_u32_be(key.data + 4),
        .sequence = get_u64_be(key.data + 8),
    };
}

static bool row_get(const struct participant *p, const struct txn_id *id, struct bytes *out_value)
{
    uint8_t key[ROW_KEY_BYTES];
    struct omap_item item;
    if (!omap_get(&p->rows, row_key(id, key), &item)) {
        return false;
    }
    *out_value = blob_bytes(item.value);
    return true;
}

static void row_put(struct participant *p, const struct txn_id *id, struct blob *value)
{
    uint8_t key[ROW_KEY_BYTES];
    struct bytes name = row_key(id, key);
    if (!omap_has(&p->unsaved, name)) {
        bool is_saved = omap_has(&p->rows, name);
        omap_put(&p->unsaved, name, is_saved ? NULL : blob_ref(p->fresh));
    }
    omap_put(&p->rows, name, value);
}

/* Most rows are created and dropped between two saves. They leave nothing in `unsaved`. */
static void row_drop(struct participant *p, struct bytes name)
{
    struct omap_item item;
    if (omap_get(&p->unsaved, name, &item) && item.value != NULL) {
        omap_remove(&p->unsaved, name);
    } else {
        omap_put(&p->unsaved, name, NULL);
    }
    omap_remove(&p->rows, name);
}

/* Removes all rows from first to last, inclusive. None of them may be prepared. */
static void rows_drop(struct participant *p, const struct txn_id *first, const struct txn_id *last)
{
    uint8_t key[ROW_KEY_BYTES];
    uint8_t end[ROW_KEY_BYTES];
    struct omap_item item;
    (void)row_key(last, end);
    while (omap_seek(&p->rows, row_key(first, key), &item) &&
           bytes_compare(item.key, bytes_of(end, sizeof end)) <= 0) {
        memcpy(key, item.key.data, sizeof key);
        row_drop(p, bytes_of(key, sizeof key));
    }
}

static bool is_record(const struct txn_id *id)
{
    return id->sequence > 0 && id->start_number > 0;
}

/* Decoding cannot fail, because records are validated when they enter the table. */
static struct txn_record record_of(struct bytes value)
{
    struct txn_record record;
    enum status status = txn_record_open(value, &record);
    ensure(status == STATUS_OK);
    return record;
}

static uint64_t watermark_of(const struct participant *p, uint32_t node, uint32_t start_number)
{
    struct bytes value;
    struct txn_id id = {.node = node, .start_number = start_number};
    return row_get(p, &id, &value) ? get_u64_le(value.data) : 0;
}

static struct node_row node_row_of(struct bytes value)
{
    struct decoder d = decoder_of(value);
    uint32_t closed = decode_u32(&d);
    return (struct node_row){.closed = closed, .ended = decode_u32(&d)};
}

static struct node_row node_get(const struct participant *p, uint32_t node)
{
    struct bytes value;
    struct txn_id id = {.node = node};
    return row_get(p, &id, &value) ? node_row_of(value) : (struct node_row){0};
}

static void node_put(struct participant *p, uint32_t node, uint32_t closed, uint32_t ended)
{
    struct blob *value = blob_create(NODE_ROW_BYTES);
    struct encoder e = encoder_of(value->data, NODE_ROW_BYTES);
    ensure(ended <= closed);
    encode_u32(&e, closed);
    encode_u32(&e, ended);
    row_put(p, &(struct txn_id){.node = node}, value);
}

/* ---- locks ----------------------------------------------------------------------------------- */

static bool find_database_holder(const struct participant *p,
                                 uint8_t database,
                                 struct key_holder *out_holder)
{
    struct txn_lock all = {.database = database, .is_database = true};
    return key_locks_find(p->locks, &all, out_holder);
}

static struct key_locks *locks_of(const struct participant *p, const struct txn_record *record)
{
    return record->work.size > 0 ? p->sequenced : p->locks;
}

/* Takes the transaction's locks and registers it as prepared. */
static void take_locks(struct participant *p,
                       const struct txn_id *id,
                       const struct txn_record *record)
{
    uint8_t key[PIECE_KEY_BYTES];
    struct txn_id head = txn_head_of(id, record->piece);
    key_locks_grant(locks_of(p, record), id, record->locks);
    p->sequenced_count += record->work.size > 0 ? 1 : 0;
    if (record->piece > 0) {
        omap_put(&p->pieces, piece_key(&head, id->sequence, key), NULL);
    }
    omap_put(&p->prepared, row_key(id, key), NULL);
    p->prepared_bytes += txn_record_size(record);
}

/* Undoes take_locks. */
static void give_locks_back(struct participant *p,
                            const struct txn_id *id,
                            const struct txn_record *record)
{
    uint8_t key[PIECE_KEY_BYTES];
    struct txn_id head = txn_head_of(id, record->piece);
    key_locks_release(locks_of(p, record), id, record->locks);
    p->sequenced_count -= record->work.size > 0 ? 1 : 0;
    omap_remove(&p->pieces, piece_key(&head, id->sequence, key));
    omap_remove(&p->prepared, row_key(id, key));
    p->prepared_bytes -= txn_record_size(record);
}

/*
 * A database lock conflicts with every other lock in that database, even if both are shared. Few
 * transactions take one.
 */
static bool conflicts(const struct participant *p, const struct txn_lock *l, bool is_own)
{
    if (l->is_database) {
        return !is_own && participant_has_locks(p, l->database);
    }
    struct key_holder holder;
    return (!is_own && find_database_holder(p, l->database, &holder)) ||
           key_locks_find(p->sequenced, l, &holder) ||
           (key_locks_find(p->locks, l, &holder) && (l->is_exclusive || holder.is_exclusive));
}

bool participant_conflicts(const struct participant *p,
                           struct bytes locks,
                           uint32_t lock_count,
                           uint32_t own_databases)
{
    for (uint32_t i = 0; i < lock_count && p->prepared.count > 0; i++) {
        struct txn_lock l;
        enum status status = txn_lock_take(&locks, &l);
        ensure(status == STATUS_OK);
        if (conflicts(p, &l, (own_databases & 1u << l.database) != 0)) {
            return true;
        }
    }
    return false;
}

bool participant_find_unsequenced(const struct participant *p,
                                  uint8_t database,
                                  struct bytes key,
                                  struct txn_id *out_id)
{
    struct txn_lock of_key = {.database = database, .key = key};
    struct key_holder holder = {0};
    bool is_locked =
        find_database_holder(p, database, &holder) || key_locks_find(p->locks, &of_key, &holder);
    *out_id = holder.id;
    return is_locked;
}

bool participant_admits_sequenced(const struct participant *p, struct bytes locks)
{
    struct txn_id holder;
    for (struct txn_lock l; p->prepared.count > p->sequenced_count && txn_lock_next(&locks, &l);) {
        if (participant_find_unsequenced(p, l.database, l.key, &holder)) {
            return false;
        }
    }
    return true;
}

bool participant_find_lock(const struct participant *p,
                           uint8_t database,
                           struct bytes key,
                           struct txn_id *out_id,
                           bool *out_is_exclusive)
{
    struct txn_lock of_key = {.database = database, .key = key};
    struct key_holder holder = {0};
    bool is_locked = find_database_holder(p, database, &holder);
    if (!holder.is_exclusive && !key_locks_find(p->locks, &of_key, &holder) &&
        !key_locks_find(p->sequenced, &of_key, &holder) && !is_locked) {
        return false;
    }
    *out_id = holder.id;
    *out_is_exclusive = holder.is_exclusive;
    return true;
}

bool participant_has_locks(const struct participant *p, uint8_t database)
{
    return key_locks_has_any(p->locks, database) || key_locks_has_any(p->sequenced, database);
}

/* ---- votes ----------------------------------------------------------------------------------- */

enum txn_state participant_state(const struct participant *p, const struct txn_id *id)
{
    struct bytes value;
    ensure(is_record(id) && id->sequence <= TXN_SEQUENCE_MAX);
    if (row_get(p, id, &value)) {
        return record_of(value).state;
    }
    bool is_over = id->start_number <= node_get(p, id->node).ended ||
                   id->sequence <= watermark_of(p, id->node, id->start_number);
    return is_over ? TXN_STATE_FINISHED : TXN_STATE_NONE;
}

bool participant_find(const struct participant *p,
                      const struct txn_id *id,
                      struct txn_record *out_record)
{
    struct bytes value;
    bool is_there = is_record(id) && row_get(p, id, &value);
    if (is_there) {
        *out_record = record_of(value);
    }
    return is_there;
}

bool participant_is_closed(const struct participant *p, const struct txn_id *id)
{
    return id->start_number <= node_get(p, id->node).closed;
}

static struct blob *row_of(const struct txn_record *record)
{
    struct blob *value = blob_create(txn_record_size(record));
    txn_record_encode(record, value->data);
    return value;
}

void participant_vote_row(struct participant *p, const struct txn_id *id, struct blob *row)
{
    struct txn_record record = record_of(blob_bytes(row));
    bool is_yes = record.state == TXN_STATE_YES;
    ensure(is_yes || record.state == TXN_STATE_COMMITTED || txn_state_is_no(record.state));
    ensure(participant_state(p, id) == TXN_STATE_NONE);
    if (is_yes) {
        ensure(!participant_is_closed(p, id));
        take_locks(p, id, &record);
    }
    row_put(p, id, row);
}

void participant_vote(struct participant *p,
                      const struct txn_id *id,
                      const struct txn_record *record)
{
    participant_vote_row(p, id, row_of(record));
}

static void put_tombstone(struct participant *p, const struct txn_id *id)
{
    struct txn_record record = {.state = TXN_STATE_NO_VOTE};
    row_put(p, id, row_of(&record));
}

enum txn_state participant_check_or_abort(struct participant *p, const struct txn_id *id)
{
    enum txn_state state = participant_state(p, id);
    if (state != TXN_STATE_NONE) {
        return state;
    }
    reached("participant: asked before the vote");
    put_tombstone(p, id);
    return TXN_STATE_NO_VOTE;
}

/* ---- outcomes -------------------------------------------------------------------------------- */

enum participant_outcome participant_judge(const struct participant *p,
                                           const struct txn_id *id,
                                           bool is_commit)
{
    static const struct {
        enum participant_outcome abort;
        enum participant_outcome commit;
    } outcomes[] = {
        [TXN_STATE_NONE] = {PARTICIPANT_EARLY_ABORT, PARTICIPANT_VIOLATED},
        [TXN_STATE_YES] = {PARTICIPANT_APPLIES, PARTICIPANT_APPLIES},
        [TXN_STATE_NO_CONFLICT] = {PARTICIPANT_REPEATED, PARTICIPANT_VIOLATED},
        [TXN_STATE_NO_COMPARE] = {PARTICIPANT_REPEATED, PARTICIPANT_VIOLATED},
        [TXN_STATE_NO_ERROR] = {PARTICIPANT_REPEATED, PARTICIPANT_VIOLATED},
        [TXN_STATE_NO_VOTE] = {PARTICIPANT_REPEATED, PARTICIPANT_VIOLATED},
        [TXN_STATE_COMMITTED] = {PARTICIPANT_VIOLATED, PARTICIPANT_REPEATED},
        [TXN_STATE_ABORTED] = {PARTICIPANT_REPEATED, PARTICIPANT_VIOLATED},
        [TXN_STATE_FINISHED] = {PARTICIPANT_REPEATED, PARTICIPANT_REPEATED},
    };
    enum txn_state state = participant_state(p, id);
    return is_commit ? outcomes[state].commit : outcomes[state].abort;
}

void participant_set_reply(struct participant *p, const struct txn_id *id, struct bytes reply)
{
    struct txn_record record;
    if (participant_find(p, id, &record) && record.state == TXN_STATE_COMMITTED &&
        record.reply.size + reply.size > 0) {
        record.reply = reply;
        row_put(p, id, row_of(&record));
    }
}

void participant_set_number(struct participant *p, const struct txn_id *id, uint64_t commit_number)
{
    struct txn_record record;
    bool is_there = participant_find(p, id, &record);
    ensure(is_there && record.state == TXN_STATE_COMMITTED && record.publishes);
    record.commit_number = commit_number;
    row_put(p, id, row_of(&record));
}

/*
 * A committed transaction's reply is kept, for a gateway that missed the vote, until the finished
 * watermark passes it. A large reply is dropped as for any command (DUP-8), because there may be
 * many, and those of a dead gateway linger.
 */
static struct bytes kept_reply(struct bytes reply)
{
    bool is_kept = reply.size <= CLIENT_SESSION_REPLY_BYTES_MAX;
    return is_kept ? reply : (struct bytes){0};
}

void participant_settle(struct participant *p, const struct txn_id *id, bool is_commit)
{
    struct txn_record prepared;
    if (!participant_find(p, id, &prepared)) {
        ensure(!is_commit && participant_state(p, id) == TXN_STATE_NONE);
        reached("participant: abort before the vote");
        put_tombstone(p, id);
        return;
    }
    ensure(prepared.state == TXN_STATE_YES);
    give_locks_back(p, id, &prepared);
    struct txn_record record = {
        .state = is_commit ? TXN_STATE_COMMITTED : TXN_STATE_ABORTED,
        .content_hash = prepared.content_hash,
        .time_ms = prepared.time_ms,
        .publishes = is_commit && prepared.publishes,
        .commit_number = is_commit ? prepared.commit_number : 0,
        .reply = is_commit ? kept_reply(prepared.reply) : (struct bytes){0},
    };
    row_put(p, id, row_of(&record));
}

/* ---- sequenced transactions ------------------------------------------------------------------ */

uint64_t participant_sequenced_count(const struct participant *p)
{
    return p->sequenced_count;
}

void participant_sequence(struct participant *p,
                          const struct txn_id *id,
                          struct bytes participants,
                          uint8_t *out_predecessors)
{
    struct bytes before = {0};
    size_t highest = get_u16_le(participants.data + participants.size - TXN_PARTICIPANT_BYTES);
    (void)row_get(p, &latest_row, &before);
    struct blob *after = blob_create(MAX(before.size, (highest + 1) * TXN_ID_BYTES));
    memset(after->data, 0, after->size);
    bytes_copy(after->data, before);
    for (struct decoder d = decoder_of(participants); d.rest.size > 0;) {
        uint8_t *latest = after->data + (size_t)decode_u16(&d) * TXN_ID_BYTES;
        memcpy(out_predecessors, latest, TXN_ID_BYTES);
        out_predecessors += TXN_ID_BYTES;
        txn_id_put(latest, id);
    }
    row_put(p, &latest_row, after);
}

/* ---- pieces of large transactions ------------------------------------------------------------ */

bool participant_has_pieces(const struct participant *p)
{
    return p->pieces.count > 0;
}

bool participant_next_piece(const struct participant *p,
                            const struct txn_id *head,
                            uint64_t after,
                            struct txn_id *out_id)
{
    uint8_t key[PIECE_KEY_BYTES];
    struct omap_item item;
    if (!omap_seek(&p->pieces, piece_key(head, after + 1, key), &item) ||
        memcmp(item.key.data, key, ROW_KEY_BYTES) != 0) {
        return false;
    }
    *out_id = *head;
    out_id->sequence = get_u64_be(item.key.data + ROW_KEY_BYTES);
    return true;
}

/* A record's locks on databases precede those on keys. */
static uint32_t databases_of_pieces(const struct participant *p, const struct txn_id *head)
{
    uint32_t databases = 0;
    struct txn_record record;
    struct txn_id id = *head;
    while (participant_next_piece(p, head, id.sequence, &id) && participant_find(p, &id, &record)) {
        for (struct txn_lock l; txn_lock_next(&record.locks, &l) && l.is_database;) {
            databases |= 1u << l.database;
        }
    }
    return databases;
}

uint32_t participant_own_databases(const struct participant *p, const struct txn_id *head)
{
    /* A cut shares these locks, and a restart changes which holder stands first (BACKUP-13). */
    if (participant_has_locks(p, DATABASE_ZNODES)) {
        return databases_of_pieces(p, head);
    }
    uint32_t databases = 0;
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        struct key_holder holder;
        uint8_t key[PIECE_KEY_BYTES];
        if (!find_database_holder(p, i, &holder)) {
            continue;
        }
        struct txn_id id = holder.id;
        bool is_own = id.node == head->node && id.start_number == head->start_number &&
                      omap_has(&p->pieces, piece_key(head, id.sequence, key));
        databases |= is_own ? 1u << i : 0;
    }
    return databases;
}

/* ---- finished watermarks --------------------------------------------------------------------- */

/* Counts the prepared transactions from first to last, inclusive. */
static uint64_t count_prepared(const struct participant *p,
                               const struct txn_id *first,
                               const struct txn_id *last)
{
    uint8_t key[ROW_KEY_BYTES];
    uint8_t end[ROW_KEY_BYTES];
    struct omap_item item;
    uint64_t count = 0;
    struct txn_id id = *first;
    (void)row_key(last, end);
    while (omap_seek(&p->prepared, row_key(&id, key), &item) &&
           bytes_compare(item.key, bytes_of(end, sizeof end)) <= 0) {
        id = row_id(item.key);
        id.sequence++; /* TXN_SEQUENCE_MAX rules out an overflow. */
        count++;
    }
    return count;
}

bool participant_raise(struct participant *p,
                       uint32_t node,
                       uint32_t start_number,
                       uint64_t watermark)
{
    ensure(start_number > 0 && watermark <= TXN_SEQUENCE_MAX);
    uint64_t before = watermark_of(p, node, start_number);
    if (watermark <= before || start_number <= node_get(p, node).ended) {
        return true;
    }
    struct txn_id first = {.node = node, .start_number = start_number, .sequence = before + 1};
    struct txn_id last = {.node = node, .start_number = start_number, .sequence = watermark};
    if (count_prepared(p, &first, &last) > 0) {
        return false;
    }
    rows_drop(p, &first, &last);
    struct blob *value = blob_create(WATERMARK_ROW_BYTES);
    put_u64_le(value->data, watermark);
    row_put(p, &(struct txn_id){.node = node, .start_number = start_number}, value);
    return true;
}

static uint64_t count_prepared_until(const struct participant *p,
                                     uint32_t node,
                                     uint32_t start_number)
{
    struct txn_id first = {.node = node, .start_number = 1};
    struct txn_id last = {.node = node, .start_number = start_number, .sequence = UINT64_MAX};
    return count_prepared(p, &first, &last);
}

uint64_t participant_close(struct participant *p, uint32_t node, uint32_t start_number)
{
    struct node_row starts = node_get(p, node);
    if (start_number > starts.closed) {
        node_put(p, node, start_number, starts.ended);
    }
    return count_prepared_until(p, node, start_number);
}

bool participant_end(struct participant *p, uint32_t node, uint32_t start_number)
{
    struct node_row starts = node_get(p, node);
    if (start_number <= starts.ended) {
        return true;
    }
    if (start_number > starts.closed || count_prepared_until(p, node, start_number) > 0) {
        return false;
    }
    struct txn_id first = {.node = node, .start_number = 1};
    struct txn_id last = {.node = node, .start_number = start_number, .sequence = UINT64_MAX};
    rows_drop(p, &first, &last);
    node_put(p, node, starts.closed, start_number);
    return true;
}

/* ---- prepared transactions ------------------------------------------------------------------- */

uint64_t participant_prepared_count(const struct participant *p)
{
    return p->prepared.count;
}

uint64_t participant_prepared_bytes(const struct participant *p)
{
    return p->prepared_bytes;
}

uint64_t participant_record_count(const struct participant *p)
{
    uint64_t count = 0;
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (omap_next(&p->rows, &at, &item)) {
        struct txn_id id = row_id(item.key);
        count += is_record(&id) ? 1 : 0;
    }
    return count;
}

bool participant_next_prepared(const struct participant *p, struct prepared *inout)
{
    struct omap_item item;
    if (!omap_next(&p->prepared, &inout->at, &item)) {
        return false;
    }
    inout->id = row_id(item.key);
    bool is_there = participant_find(p, &inout->id, &inout->record);
    ensure(is_there);
    inout->head = txn_head_of(&inout->id, inout->record.piece);
    return true;
}

/* ---- saving ---------------------------------------------------------------------------------- */

void participant_save(struct participant *p,
                      void (*row)(void *ctx, const struct txn_id *id, struct blob *value),
                      void *ctx)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (omap_next(&p->unsaved, &at, &item)) {
        struct txn_id id = row_id(item.key);
        struct omap_item found;
        row(ctx, &id, omap_get(&p->rows, item.key, &found) ? found.value : NULL);
    }
    omap_deinit(&p->unsaved);
}

/* Only a cut locks the tree of znodes. */
static bool is_cut(struct bytes locks)
{
    for (struct txn_lock l; txn_lock_next(&locks, &l) && l.is_database;) {
        if (l.database == DATABASE_ZNODES) {
            return true;
        }
    }
    return false;
}

/*
 * Returns true unless the record is prepared and conflicts with a lock already loaded. A piece may
 * share a database with its head and the other pieces, and a cut with any vote.
 */
static bool can_lock(const struct participant *p, const struct txn_record *record)
{
    bool meets_cut = participant_has_locks(p, DATABASE_ZNODES) || is_cut(record->locks);
    if (record->work.size > 0) {
        return meets_cut || participant_admits_sequenced(p, record->locks);
    }
    return record->state != TXN_STATE_YES ||
           !participant_conflicts(p,
                                  record->locks,
                                  record->lock_count,
                                  record->piece > 0 || meets_cut ? UINT32_MAX : 0);
}

static enum status check_row(const struct participant *p,
                             const struct txn_id *id,
                             struct bytes value,
                             struct txn_record *out_record)
{
    if (txn_id_equal(id, &latest_row)) {
        return value.size > 0 && value.size % TXN_ID_BYTES == 0 ? STATUS_OK : STATUS_CORRUPT;
    }
    if (id->start_number == 0) {
        struct node_row row = node_row_of(value);
        bool is_good = id->sequence == 0 && value.size == NODE_ROW_BYTES && row.ended <= row.closed;
        return is_good ? STATUS_OK : STATUS_CORRUPT;
    }
    if (id->start_number <= node_get(p, id->node).ended) {
        return STATUS_CORRUPT;
    }
    if (id->sequence > TXN_SEQUENCE_MAX) {
        return STATUS_CORRUPT;
    }
    if (id->sequence == 0) {
        return value.size == WATERMARK_ROW_BYTES ? STATUS_OK : STATUS_CORRUPT;
    }
    enum status status = txn_record_decode(value, out_record);
    if (status == STATUS_OK) {
        status = effects_check(out_record->effects);
    }
    if (status != STATUS_OK) {
        return status == STATUS_UNSUPPORTED ? status : STATUS_CORRUPT;
    }
    bool is_good = id->sequence > watermark_of(p, id->node, id->start_number) + out_record->piece &&
                   can_lock(p, out_record);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

enum status participant_load(struct participant *p, const struct txn_id *id, struct bytes value)
{
    struct txn_record record = {0};
    struct omap_item last;
    uint8_t key[ROW_KEY_BYTES];
    bool is_next = !omap_last(&p->rows, &last) || bytes_compare(last.key, row_key(id, key)) < 0;
    enum status status = is_next ? check_row(p, id, value, &record) : STATUS_CORRUPT;
    if (status != STATUS_OK) {
        return status;
    }
    struct blob *row = blob_copy(value);
    omap_put(&p->rows, row_key(id, key), row);
    if (record.state == TXN_STATE_YES) {
        record = record_of(blob_bytes(row)); /* The locks must outlive `value`. */
        take_locks(p, id, &record);
    }
    return STATUS_OK;
}

/* ---- the table ------------------------------------------------------------------------------- */

struct participant *participant_create(void)
{
    struct participant *p = mem_alloc_zero(sizeof *p);
    p->fresh = blob_create(0);
    p->locks = key_locks_create(false);
    p->sequenced = key_locks_create(true);
    return p;
}

void participant_destroy(struct participant *p)
{
    if (p == NULL) {
        return;
    }
    omap_deinit(&p->rows);
    omap_deinit(&p->unsaved);
    blob_unref(p->fresh);
    key_locks_destroy(p->locks);
    key_locks_destroy(p->sequenced);
    omap_deinit(&p->prepared);
    omap_deinit(&p->pieces);
    mem_free(p);
}

void participant_inherit(struct participant *child, const struct participant *parent)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    ensure(child->rows.count == 0 && parent->prepared.count == 0);
    while (omap_next(&parent->rows, &at, &item)) {
        struct txn_id id = row_id(item.key);
        if (id.start_number == 0) {
            row_put(child, &id, blob_ref(item.value));
        }
    }
}

uint64_t participant_rows(const struct participant *p)
{
    return p->rows.count;
}

uint64_t participant_memory(const struct participant *p)
{
    return sizeof *p + omap_memory(&p->rows) + omap_memory(&p->unsaved) +
           key_locks_memory(p->locks) + key_locks_memory(p->sequenced) + omap_memory(&p->prepared) +
           omap_memory(&p->pieces);
}

uint64_t participant_hash(const struct participant *p)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    uint64_t hash = p->rows.count;
    while (omap_next(&p->rows, &at, &item)) {
        struct bytes value = blob_bytes(item.value);
        hash = XXH3_64bits_withSeed(item.key.data, item.key.size, hash);
        hash = XXH3_64bits_withSeed(value.data, value.size, hash);
    }
    return hash;
}
