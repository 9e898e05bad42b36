#include "model/keyspace/view_local.h"

#include "base/assert.h"
#include "base/mem.h"
#include "model/keyspace/bands.h"
#include "model/keyspace/chores.h"
#include "model/keyspace/history.h"
#include "model/keyspace/tree/tree.h"
#include "model/keyspace/view_local_internal.h"

static const struct extent no_extent;

struct buf *local_new_row_key(struct view_local *v)
{
    v->is_known = false;
    buf_clear(&v->row_key, SIZE_MAX);
    return &v->row_key;
}

static void set_row_key(struct view_local *v, struct bytes key)
{
    row_key_append(local_new_row_key(v), &v->space, key);
}

/*
 * Records damage and stops the handler with NOT_CACHED. The store verifies its bytes, so a row that
 * does not decode was not written by this program.
 */
static enum status damaged(struct view_local *v, enum status status)
{
    v->damage = status;
    return STATUS_NOT_CACHED;
}

static enum status decode(struct view_local *v, const struct blob *row, struct object *out_object)
{
    enum status s = object_of_row(row, out_object);
    if (s == STATUS_OK && overlay_is_visible(v->overlay)) {
        overlay_set_versions(v->overlay, out_object);
    }
    return s == STATUS_OK ? s : damaged(v, s);
}

enum status local_row(struct view_local *v, struct bytes row_key, struct blob **out_row)
{
    struct omap_item item;
    if (v->is_keeping &&
        (omap_get(&v->kept, row_key, &item) || omap_get(&v->passing, row_key, &item))) {
        *out_row = item.value;
        return item.value != NULL ? STATUS_OK : STATUS_NOT_FOUND;
    }
    if (v->looked_up != NULL) {
        store_fetch_add(v->looked_up, row_key);
    }
    enum status s = local_is_passing(v) ? store_peek(v->store, row_key, out_row)
                                        : store_get(v->store, row_key, out_row);
    if (s == STATUS_NOT_CACHED && v->is_keeping) {
        if (v->missed_first.size == 0) {
            buf_append_bytes(&v->missed_first, row_key);
        }
        omap_put(&v->missed, row_key, NULL);
    }
    return s == STATUS_OK || s == STATUS_NOT_FOUND || s == STATUS_NOT_CACHED ? s : damaged(v, s);
}

/* Notes the current value, or NULL, of the object row at v->row_key. */
static void keep_row(struct view_local *v, struct blob *row)
{
    if (v->is_keeping) {
        omap_put(&v->kept, buf_bytes(&v->row_key), row != NULL ? blob_ref(row) : NULL);
    }
}

/* Works like local_row for the object whose row key is in v->row_key. */
static enum status object_row_of(struct view_local *v, struct bytes key, struct blob **out_row)
{
    struct omap_item item;
    if (v->absent.count > 0 && omap_has(&v->absent, buf_bytes(&v->row_key))) {
        return STATUS_NOT_FOUND;
    }
    if (v->space.database != DATABASE_HOLDERS) {
        enum status s = local_overlaid_row(v, buf_bytes(&v->row_key), out_row);
        return s != STATUS_NOT_FOUND ? s : local_row(v, buf_bytes(&v->row_key), out_row);
    }
    bool is_kept = v->is_keeping && omap_get(&v->kept, buf_bytes(&v->row_key), &item);
    *out_row = is_kept ? item.value : v->holders(v->owner, key);
    return *out_row != NULL ? STATUS_OK : STATUS_NOT_FOUND;
}

/* Returns true if the last lookup was of this key, and still holds (DATA-6). */
static bool is_known(const struct view_local *v, struct bytes key)
{
    return v->is_known && bytes_equal(key, buf_bytes(&v->known_key));
}

__attribute__((unused)) static bool is_at_row_of(const struct view_local *v, struct bytes key)
{
    struct buf row_key = buf_empty(ROW_KEY_BYTES_MAX);
    row_key_append(&row_key, &v->space, key);
    bool is_same = bytes_equal(buf_bytes(&row_key), buf_bytes(&v->row_key));
    buf_deinit(&row_key);
    return is_same;
}

/* The row key is left in v->row_key. */
enum status view_local_find(struct view_local *v, struct bytes key, struct object *out_object)
{
    if (is_known(v, key)) {
        reached("keyspace: a lookup is used again");
        ensure_slow(is_at_row_of(v, key));
    } else {
        set_row_key(v, key);
        v->known_status = object_row_of(v, key, &v->known_row);
        v->is_known = true;
        buf_clear(&v->known_key, SIZE_MAX);
        buf_append_bytes(&v->known_key, key);
    }
    if (v->known_status == STATUS_OK) {
        keep_row(v, v->known_row);
        return decode(v, v->known_row, out_object);
    }
    if (v->known_status == STATUS_NOT_CACHED && (v->flushed & 1u << v->space.database) != 0) {
        reached("shard: look-up behind a flush in the same entry");
    } else if (v->known_status == STATUS_NOT_CACHED) {
        v->is_known = false; /* The row may be there after a pause. */
        return STATUS_NOT_CACHED;
    }
    keep_row(v, NULL);
    return STATUS_NOT_FOUND;
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool is_walked(const struct view_local *v)
{
    return (v->walked & 1u << v->space.database) != 0;
}

static void tell_indexer(struct view_local *v,
                         struct bytes key,
                         const struct object *old,
                         const struct object *new)
{
    struct view_change change = {key, old, new, v->page_bytes_put - v->page_bytes_told};
    change.bytes += new != NULL ? new->value.size : old->value.size + old->item_bytes;
    v->page_bytes_told = v->page_bytes_put;
    if (v->space.database == 0 && v->space.group != 0 && v->indexer->changed != NULL) {
        v->indexer->changed(v->indexer, &change);
    }
}

/* Writes the row at v->row_key. `old` is the existing object, expired or not, or NULL. */
static void put_row(struct view_local *v,
                    struct bytes key,
                    const struct object *old,
                    const struct object *new)
{
    if (v->history != NULL) {
        history_add_put(v, key, old, new);
    }
    bands_change(v, key, old, new);
    if (new->type == OBJECT_TYPE_TIMESERIES || v->indexer->is_on) {
        tell_indexer(v, key, old, new);
    }
    local_change_extent(v, key, old != NULL ? &old->extent : &no_extent, &new->extent);
    chores_sweep(v, key, old, new);
    struct blob *blob = object_row(new, v->memory);
    v->stats->row_bytes_written += v->row_key.size + blob->size;
    keep_row(v, blob);
    v->is_known = false;
    if (v->absent.count > 0) {
        omap_remove(&v->absent, buf_bytes(&v->row_key));
    }
    if (is_walked(v)) {
        omap_put(&v->walked_rows, buf_bytes(&v->row_key), blob_ref(blob));
    }
    store_put(v->store, buf_bytes(&v->row_key), blob);
}

void local_rewrite(struct view_local *v,
                   struct bytes key,
                   const struct object *old,
                   const struct object *new)
{
    ensure(new->version == old->version);
    v->rewrites++;
    set_row_key(v, key);
    put_row(v, key, old, new);
}

/* The caller notes the version in the deletions table. */
static void remove_row(struct view_local *v,
                       struct bytes key,
                       const struct object *old,
                       enum touch_kind cause)
{
    if (v->history != NULL) {
        history_add_removal(v, key, old, cause);
    }
    bands_change(v, key, old, NULL);
    if (v->indexer->is_on) {
        tell_indexer(v, key, old, NULL);
    }
    v->is_known = false;
    local_change_extent(v, key, &old->extent, &no_extent);
    keep_row(v, NULL);
    v->stats->bytes_deleted += object_size(old);
    store_delete(v->store, buf_bytes(&v->row_key));
    if (is_walked(v)) {
        omap_remove(&v->walked_rows, buf_bytes(&v->row_key));
    }
    deletions_note_moment(v->deletions, local_hash_of(v, key), *v->operations);
    view_tell(&v->base, (struct touch){cause, v->space.database, key, NULL});
}

static void delete_row(struct view_local *v,
                       struct bytes key,
                       const struct object *old,
                       enum touch_kind cause)
{
    local_note_deletion(v, key, old->version);
    remove_row(v, key, old, cause);
}

/* ---- large rows ------------------------------------------------------------------------------ */

static void forget_large(struct view_local *v)
{
    while (v->large_count > 0) {
        blob_unref(v->large[--v->large_count]);
    }
}

/* Pins a large row, because the store lends it only briefly and a worker may copy it later. */
static void pin_large(struct view_local *v)
{
    if (v->operations != NULL || v->known_row->size < VIEW_LARGE_BYTES_MIN) {
        return;
    }
    if (v->large_count == v->large_capacity) {
        v->large_capacity = v->large_capacity > 0 ? 2 * v->large_capacity : 4;
        v->large = mem_realloc(v->large, v->large_capacity * sizeof(struct blob *));
    }
    v->large[v->large_count++] = blob_ref(v->known_row);
}

struct blob *view_local_large(const struct view_local *v, struct bytes bytes)
{
    size_t i = 0;
    while (i < v->large_count && !blob_holds(v->large[i], bytes)) {
        i++;
    }
    ensure(i < v->large_count);
    return v->large[i];
}

/* ---- keys ------------------------------------------------------------------------------------ */

static bool has_expired_by(const struct view_local *v, const struct object *o, uint64_t time_ms)
{
    return object_is_expired(o, v->base.past_ms != 0 ? MIN(v->base.past_ms, time_ms) : time_ms);
}

/* Returns true if this is a read and the object has expired by the leader's clock. */
static bool is_due(const struct view_local *v, const struct object *o)
{
    return v->operations == NULL && has_expired_by(v, o, v->wall_ms);
}

bool local_has_lock(const struct view_local *v, struct bytes key)
{
    return v->has_lock != NULL && v->has_lock(v->owner, v->space.database, key);
}

/* Handles a due or expired key that an undecided transaction has locked. */
static enum status meet_locked(struct view_local *v)
{
    if (v->operations != NULL) {
        reached("shard: an expired key is locked, and stays");
        return STATUS_NOT_FOUND; /* Only EXPIREDUE gets here, and it leaves the key alone. */
    }
    reached("shard: read of an expired key that is locked");
    v->is_locked = true;
    return STATUS_NOT_CACHED;
}

static enum status need_expiry(struct view_local *v, struct bytes key)
{
    v->is_due = true;
    v->are_fields_due = false;
    buf_clear(&v->due_key, SIZE_MAX);
    buf_append_bytes(&v->due_key, key);
    return STATUS_NOT_CACHED;
}

static void note_change(struct view_local *v, uint64_t changed_at)
{
    v->changed_at = MAX(v->changed_at, changed_at);
}

enum status view_local_hide_fields(struct view_local *v, struct bytes key)
{
    struct object old;
    enum status s = view_local_find(v, key, &old);
    if (s == STATUS_OK && object_has_due_fields(&old, v->now_ms) &&
        !object_is_expired(&old, v->now_ms) && !local_is_standby(v)) {
        struct object new = old;
        new.fields.horizon_ms = v->now_ms;
        new.version = ++*v->operations;
        put_row(v, key, &old, &new);
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* Handles a hash that stores fields which have expired by fields_ms, hidden or not. */
static enum status meet_fields(struct view_local *v, struct bytes key, struct object *inout_hash)
{
    if (v->operations == NULL && !v->wants_purge &&
        !object_has_due_fields(inout_hash, v->fields_ms)) {
        return STATUS_OK;
    }
    if (local_has_lock(v, key)) {
        return meet_locked(v);
    }
    if (v->operations == NULL) {
        enum status s = need_expiry(v, key);
        v->are_fields_due = true;
        return s;
    }
    enum status s = view_local_hide_fields(v, key);
    return s == STATUS_OK ? view_local_find(v, key, inout_hash) : s;
}

static enum touch_kind touch_of_expired(const struct object *o)
{
    bool is_own = o->fields.last_ms == 0 || expiry_has_come(o->expires_ms, o->fields.last_ms);
    return is_own ? TOUCH_EXPIRED : TOUCH_EMPTIED;
}

static void count_expired(struct view_local *v, enum touch_kind kind, const struct object *o)
{
    v->stats->keys_expired += kind == TOUCH_EXPIRED ? 1 : 0;
    v->stats->expired_subkeys += kind == TOUCH_EMPTIED ? o->fields.count : 0;
}

static enum status local_get(struct view *view, struct bytes key, struct object *out_object)
{
    struct view_local *v = local_of(view);
    struct object object;
    if (v->space.database == DATABASE_MARKS && !view_local_keep(v, DATABASE_MARKS, key)) {
        return STATUS_NOT_CACHED; /* A task has not kept a queue at its start (SERIES-5). */
    }
    enum status s = view_local_find(v, key, &object);
    if (s == STATUS_NOT_FOUND && v->notes_changes) {
        note_change(v, deletions_last_moment(v->deletions, local_hash_of(v, key)));
        note_change(v, local_database(v)->flushed_at);
    }
    if (s != STATUS_OK) {
        return s;
    }
    bool has_expired = has_expired_by(v, &object, v->now_ms);
    /* Group time passes an expiry without an operation. */
    note_change(v, has_expired ? VERSION_UNKNOWN : object.version);
    if ((has_expired || is_due(v, &object)) && local_has_lock(v, key)) {
        return meet_locked(v);
    }
    if (has_expired) {
        if (v->operations != NULL && !local_is_standby(v)) {
            /* All replicas get here with the same entry and time, so all of them delete the key. */
            reached("shard: expired key deleted");
            (*v->operations)++;
            count_expired(v, touch_of_expired(&object), &object);
            delete_row(v, key, &object, touch_of_expired(&object));
        }
        return STATUS_NOT_FOUND;
    }
    if (is_due(v, &object)) {
        return need_expiry(v, key);
    }
    if (object.fields.count > 0 && local_is_standby(v)) {
        object_hide_due_fields(&object, MAX(v->now_ms, v->wall_ms));
    } else if (expiry_has_come(object.fields.first_ms, v->fields_ms) &&
               (s = meet_fields(v, key, &object)) != STATUS_OK) {
        return s;
    }
    pin_large(v);
    *out_object = object;
    return STATUS_OK;
}

static enum status local_put(struct view *view, struct bytes key, const struct object *object)
{
    struct view_local *v = local_of(view);
    ensure(v->operations != NULL);
    struct object old;
    enum status s = view_local_find(v, key, &old);
    if (s != STATUS_OK && s != STATUS_NOT_FOUND) {
        return s;
    }
    bool is_there = s == STATUS_OK && !has_expired_by(v, &old, v->now_ms);
    struct object row = *object;
    object_hide_due_fields(&row, v->now_ms); /* Effects may be of an earlier time. */
    if (tree_lacks_size(&row) && is_there && v->execution.has_leaf_sizes &&
        extent_is_same(&old.extent, &row.extent)) {
        row.item_bytes = old.item_bytes; /* They may also predate its counting (EVICT-3). */
    }
    row.version = ++*v->operations;
    row.created_version = is_there ? old.created_version : row.version;
    row.quiet_since = 0;
    if (v->is_quiet && is_there && object_may_be_quiet(row.type)) {
        row.quiet_since = old.quiet_since > 0 ? old.quiet_since : old.version;
    }
    put_row(v, key, s == STATUS_OK ? &old : NULL, &row);
    enum touch_kind kind = is_there ? TOUCH_CHANGED : TOUCH_CREATED;
    view_tell(view, (struct touch){kind, v->space.database, key, &row});
    return STATUS_OK;
}

void view_local_create(struct view_local *v, struct bytes key, const struct object *object)
{
    struct object created = *object;
    created.version = created.created_version = ++*v->operations;
    created.quiet_since = 0;
    set_row_key(v, key);
    put_row(v, key, NULL, &created);
    view_tell(&v->base, (struct touch){TOUCH_CREATED, v->space.database, key, &created});
}

void view_local_replace(struct view_local *v,
                        struct bytes key,
                        const struct object *old,
                        const struct object *new)
{
    ensure(local_is_standby(v));
    set_row_key(v, key);
    ++*v->operations;
    if (new == NULL) {
        delete_row(v, key, old, TOUCH_DELETED);
        return;
    }
    struct object row = *new;
    row.version = *v->operations;
    row.created_version = old->created_version;
    row.quiet_since = 0;
    put_row(v, key, old, &row);
    view_tell(&v->base, (struct touch){TOUCH_CHANGED, v->space.database, key, &row});
}

static void local_know_absent(struct view *view, struct bytes key)
{
    struct view_local *v = local_of(view);
    set_row_key(v, key);
    /* A task keeps the key anyway, and a second map would double the time of its last step. */
    omap_put(v->is_keeping ? &v->kept : &v->absent, buf_bytes(&v->row_key), NULL);
}

static enum status local_delete(struct view *view, struct bytes key)
{
    struct view_local *v = local_of(view);
    ensure(v->operations != NULL);
    struct object old;
    enum status s = local_get(view, key, &old);
    if (s == STATUS_OK) {
        (*v->operations)++;
        delete_row(v, key, &old, TOUCH_DELETED);
    } else if (s == STATUS_NOT_FOUND && v->notes_absent) {
        reached("shard: a key was there only within a transaction");
        local_note_deletion(v, key, ++*v->operations);
    }
    return s;
}

void view_local_evict(struct view_local *v, struct bytes key, const struct object *object)
{
    enum touch_kind kind =
        object_is_expired(object, v->now_ms) ? touch_of_expired(object) : TOUCH_EVICTED;
    ensure(is_known(v, key));
    reached("evict: a key is evicted");
    v->stats->keys_evicted += kind == TOUCH_EVICTED ? 1 : 0;
    count_expired(v, kind, object);
    ++*v->operations;
    deletions_note_eviction(v->deletions, v->space.database, key, object->version);
    local_log_deletion(v, local_hash_of(v, key), object->version);
    remove_row(v, key, object, kind);
    store_forget_deleted(v->store, buf_bytes(&v->row_key));
}

/* ---- ranges ---------------------------------------------------------------------------------- */

_Static_assert(STORE_HEAD_BYTES >= OBJECT_HEADER_BYTES + EXTENT_BYTES + OBJECT_FIELDS_BYTES,
               "walks see what an object is");

enum status local_next_row(struct view_local *v,
                           uint64_t *inout_left,
                           struct buf *key,
                           struct object *out_object,
                           bool *out_is_deleted)
{
    struct omap_item item;
    enum status s = overlay_step(v, buf_bytes(&v->row_key), inout_left, &item);
    if (s != STATUS_OK) {
        v->is_range = s == STATUS_NOT_CACHED;
        return s == STATUS_NOT_FOUND || s == STATUS_NOT_CACHED ? s : damaged(v, s);
    }
    if (row_key_is_beyond(&v->space, item.key)) {
        return STATUS_NOT_FOUND;
    }
    struct keyspace space;
    buf_clear(key, SIZE_MAX);
    if (row_key_decode(item.key, &space, key) != STATUS_OK) {
        return damaged(v, STATUS_CORRUPT);
    }
    *out_is_deleted = item.value == NULL;
    s = *out_is_deleted ? STATUS_OK : decode(v, item.value, out_object);
    buf_append_bytes(local_new_row_key(v), item.key);
    buf_append(&v->row_key, "", 1); /* the next possible row */
    return s;
}

/* Implements local_range over the rows that were collected before the entry was applied. */
static enum status walk_range(struct view_local *v, view_range_fn fn, void *ctx)
{
    struct bytes from = buf_bytes(&v->range_key);
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    enum status s = STATUS_OK;
    if (!is_walked(v)) {
        reached("shard: a walk over too much");
        return STATUS_TOO_LARGE;
    }
    bool is_there = omap_seek_at(&v->walked_rows, from, &at, &item);
    while (is_there && memcmp(item.key.data, from.data, ROW_KEY_SPACE_BYTES) == 0) {
        struct keyspace space;
        struct object object;
        buf_clear(&key, SIZE_MAX);
        s = row_key_decode(item.key, &space, &key) == STATUS_OK ? decode(v, item.value, &object)
                                                                : damaged(v, STATUS_CORRUPT);
        bool is_gone = s == STATUS_OK && object_is_expired(&object, v->now_ms);
        is_there = s == STATUS_OK && fn(ctx, buf_bytes(&key), is_gone ? NULL : &object) &&
                   omap_next(&v->walked_rows, &at, &item);
    }
    buf_deinit(&key);
    return s;
}

static enum status local_range(struct view *view,
                               uint16_t slot,
                               uint32_t hash,
                               view_range_fn fn,
                               void *ctx)
{
    struct view_local *v = local_of(view);
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    v->base.is_range_long = false;
    if (overlay_count(v, v->space.database, UINT64_MAX) == 0) {
        reached("shard: a walk through a database without keys");
        return STATUS_OK; /* A seek would make a worker step over all deleted rows. */
    }
    if (slot < v->space.bounds.first) {
        slot = v->space.bounds.first;
        hash = 0;
    }
    row_key_append_prefix(local_new_row_key(v), &v->space, slot, hash);
    buf_clear(&v->range_key, SIZE_MAX);
    buf_append_bytes(&v->range_key, buf_bytes(&v->row_key));
    if (v->is_walking) {
        return walk_range(v, fn, ctx);
    }
    enum status s = STATUS_OK;
    /*
     * Apply has no limit: replicas must see the same keys, but differ in how many deletions they
     * have written back.
     */
    uint64_t left = v->operations != NULL ? UINT64_MAX : VIEW_LOCAL_PASSED_MAX;
    for (bool go_on = true; go_on;) {
        struct object object = {0};
        bool is_deleted = false;
        s = local_next_row(v, &left, &key, &object, &is_deleted);
        if (s != STATUS_OK) {
            break;
        }
        if (is_deleted && v->operations != NULL) {
            continue;
        }
        v->base.is_range_long = left == 0;
        bool is_gone = is_deleted || object_is_expired(&object, v->now_ms);
        if (!is_gone && is_due(v, &object) && !local_has_lock(v, buf_bytes(&key))) {
            s = need_expiry(v, buf_bytes(&key));
            break;
        }
        go_on = fn(ctx, buf_bytes(&key), is_gone ? NULL : &object);
    }
    buf_deinit(&key);
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* ---- whole databases ------------------------------------------------------------------------- */

static void local_select(struct view *view, uint8_t database)
{
    struct view_local *v = local_of(view);
    ensure(database < DATABASE_COUNT);
    if (database != v->space.database || v->databases[database].epoch != v->space.epoch) {
        v->is_known = false;
    }
    v->space.database = database;
    v->space.epoch = v->databases[database].epoch;
}

static void local_count(struct view *view, struct view_counts *out_counts)
{
    struct view_local *v = local_of(view);
    const struct database *d = local_database(v);
    *out_counts = (struct view_counts){.keys = overlay_count(v, v->space.database, UINT64_MAX),
                                       .expiring = d->expiring,
                                       .last_flush = MAX(d->flushed_at, d->flushed_empty_at)};
}

static struct view_counts local_count_bands(struct view *view, uint64_t bands)
{
    const struct view_local *v = local_of(view);
    struct view_counts counts = bands_count(local_database(v), bands);
    counts.keys = overlay_count(v, v->space.database, bands);
    return counts;
}

/* Drops all rows of this kind in the selected keyspace. */
static void drop_rows(struct view_local *v, enum row_kind kind)
{
    if (v->space.borrower != 0) {
        reached("split: a flush keeps to its slots");
    }
    row_key_range(&v->space, kind, local_new_row_key(v), &v->index_key);
    store_drop(v->store, buf_bytes(&v->row_key), buf_bytes(&v->index_key));
}

/*
 * Starts a new flush epoch, so that the old rows are never looked up again. An empty database is
 * skipped, because every read must check the dropped ranges until the next write-back. But the
 * last flush of database 0 in the first slot tells which indexes a flush takes (INDEX-8).
 */
static void local_flush(struct view *view)
{
    struct view_local *v = local_of(view);
    ensure(v->operations != NULL);
    struct database *d = local_database(v);
    view_tell(view, (struct touch){.kind = TOUCH_FLUSHED, .database = v->space.database});
    if (d->keys == 0 && database_chores(d) == 0) {
        if (v->execution.counts_flushes && v->space.database == 0 && view->slot_first == 0) {
            d->flushed_empty_at = ++*v->operations;
        }
        return;
    }
    ensure(v->space.epoch == d->epoch && d->epoch < UINT32_MAX);
    v->stats->databases_flushed++;
    for (unsigned i = 0; i < DATABASE_KINDS; i++) {
        if (database_rows(d, i) > 0) {
            drop_rows(v, database_kind(i));
        }
    }
    store_write_back_soon(v->store);
    if (v->is_walking) {
        v->walked |= 1u << v->space.database; /* Only this entry can add rows now. */
    }
    *d = (struct database){.epoch = d->epoch + 1, .flushed_at = ++*v->operations};
    v->space.epoch = d->epoch;
    v->flushed |= 1u << v->space.database;
    v->is_known = false;
    if (v->history != NULL) {
        history_add_flush(v);
    }
}

void view_local_drop_staged(struct view_local *v)
{
    struct database *d = &v->databases[DATABASE_STAGED];
    if (d->garbage > 0) {
        local_select(&v->base, DATABASE_STAGED);
        drop_rows(v, ROW_KIND_PAGE);
        v->stats->databases_flushed++;
        store_write_back_soon(v->store);
        *d = (struct database){.epoch = d->epoch + 1};
    }
}

static void local_damaged(struct view *view)
{
    local_of(view)->damage = STATUS_CORRUPT;
}

static const struct view_ops local_ops = {
    .get = local_get,
    .range = local_range,
    .put = local_put,
    .delete = local_delete,
    .select = local_select,
    .count = local_count,
    .count_bands = local_count_bands,
    .flush = local_flush,
    .put_interim = history_put_interim,
    .spare = local_spare,
    .get_page = local_get_page,
    .put_page = local_put_page,
    .warm_pages = local_warm_pages,
    .damaged = local_damaged,
    .know_absent = local_know_absent,
};

void view_local_init(struct view_local *v, struct store *store, struct database *databases)
{
    *v = (struct view_local){.base.ops = &local_ops, .store = store, .databases = databases};
    static const uint64_t none = 0;
    static struct view_indexer no_indexer;
    v->indexer = &no_indexer;
    v->copied_to = &none;
    v->overlay = &overlay_none;
    v->base.execution = &v->execution;
    v->execution.work_max = UINT64_MAX;
    buf_init(&v->missed_first, ROW_KEY_BYTES_MAX);
    buf_init(&v->due_key, LIMIT_KEY_BYTES);
    buf_init(&v->known_key, ROW_KEY_BYTES_MAX);
    buf_init(&v->row_key, ROW_KEY_BYTES_MAX + 1);
    buf_init(&v->range_key, ROW_KEY_PREFIX_BYTES);
    buf_init(&v->index_key, ROW_KEY_BYTES_MAX);
    buf_init(&v->overlay_key, ROW_KEY_BYTES_MAX);
}

void view_local_begin_entry(struct view_local *v)
{
    v->flushed = 0;
}

void view_local_begin_walk(struct view_local *v)
{
    view_local_end_walk(v);
    v->is_walking = true;
}

void view_local_end_walk(struct view_local *v)
{
    omap_deinit(&v->walked_rows);
    v->is_walking = false;
    v->walked = 0;
}

void view_local_begin(struct view_local *v,
                      const struct keyspace *space,
                      uint64_t now_ms,
                      uint64_t wall_ms)
{
    v->space = *space;
    v->now_ms = now_ms;
    v->wall_ms = wall_ms;
    v->fields_ms = v->operations != NULL ? now_ms : 0;
    v->changed_at = 0;
    v->is_quiet = false;
    v->is_due = false;
    v->is_locked = false;
    v->is_known = false;
    v->is_range = false;
    v->damage = STATUS_OK;
    v->pages_put = 0;
    v->page_bytes_put = v->page_bytes_told = 0;
    forget_large(v);
    if (v->absent.count > 0) {
        omap_deinit(&v->absent);
    }
    if (v->spared.count > 0) {
        omap_deinit(&v->spared);
    }
}

enum status view_local_has_expired(struct view_local *v, struct bytes key, bool *out_has)
{
    struct object object;
    enum status s = view_local_find(v, key, &object);
    *out_has = s == STATUS_OK && expiry_has_come(object_due_ms(&object), v->now_ms);
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

void view_local_deinit(struct view_local *v)
{
    forget_large(v);
    bands_forget_fronts(v);
    omap_deinit(&v->walked_rows);
    view_local_set_keeping(v, false);
    omap_deinit(&v->spared);
    omap_deinit(&v->absent);
    buf_deinit(&v->missed_first);
    mem_free(v->large);
    buf_deinit(&v->due_key);
    buf_deinit(&v->known_key);
    buf_deinit(&v->row_key);
    buf_deinit(&v->range_key);
    buf_deinit(&v->index_key);
    buf_deinit(&v->overlay_key);
}
