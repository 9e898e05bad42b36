#include "model/keyspace/write_set.h"

#include "base/assert.h"
#include "base/list.h"
#include "model/keyspace/budget.h"

static struct write_set *write_set_of(struct view *v)
{
    return container_of(v, struct write_set, base);
}

static struct bytes row_key(struct write_set *v, struct bytes key)
{
    return key_name(&v->row_key, v->database, key);
}

static bool is_flushed(const struct write_set *v)
{
    return write_set_has_flushed(v, v->database);
}

static struct object decode(const struct blob *blob)
{
    struct object object;
    enum status status = object_decode(blob_bytes(blob), &object);
    ensure(status == STATUS_OK); /* write_set_put encoded it */
    return object;
}

/* Also lends the write set's own row, or NULL, and leaves the key's name in v->row_key. */
static enum status find(struct write_set *v,
                        struct bytes key,
                        struct object *out_object,
                        const struct blob **out_own)
{
    struct omap_item item;
    *out_own = NULL;
    if (omap_get(&v->rows, row_key(v, key), &item)) {
        if (item.value == NULL) {
            return STATUS_NOT_FOUND;
        }
        *out_own = item.value;
        *out_object = decode(item.value);
        return STATUS_OK;
    }
    enum status status = is_flushed(v) ? STATUS_NOT_FOUND : view_get(v->below, key, out_object);
    if (status == STATUS_OK) {
        object_hide_due_fields(out_object, v->now_ms);
    }
    return status;
}

static enum status write_set_get(struct view *view, struct bytes key, struct object *out_object)
{
    const struct blob *own = NULL;
    return find(write_set_of(view), key, out_object, &own);
}

/* Updates the key counts when `after` replaces `before`. NULL means that the key is absent. */
static void count_change(struct write_set *v,
                         const struct object *before,
                         const struct object *after)
{
    int64_t expiring_before = before != NULL && object_due_ms(before) != 0 ? 1 : 0;
    int64_t expiring_after = after != NULL && object_due_ms(after) != 0 ? 1 : 0;
    v->added[v->database].keys += (after != NULL ? 1 : 0) - (before != NULL ? 1 : 0);
    v->added[v->database].expiring += expiring_after - expiring_before;
}

/*
 * Commands and scripts of different clients may share a write set, and each of their changes
 * belongs into the history (FEED-8). `own` is the object that is overwritten, or NULL for a
 * deletion.
 */
static void keep_interim(struct write_set *v,
                         struct bytes key,
                         const struct object *own,
                         bool is_deleted)
{
    if (v->history.time_ms == 0 || v->has_lost_interims || v->database >= LIMIT_DATABASES) {
        return;
    }
    struct effect e = {EFFECT_INTERIM, v->database, key, .interim = {.is_deleted = is_deleted}};
    if (own != NULL) {
        e.interim.type = own->type;
        e.interim.has_value = v->history.value_bytes > 0 && object_has_readable_value(own->type) &&
                              !object_has_pages(own) && own->value.size <= v->history.value_bytes;
        e.interim.value = e.interim.has_value ? own->value : (struct bytes){0};
    }
    effect_append(&v->interims, &e);
    if (v->interims.size > LIMIT_INTERIM_BYTES) {
        v->has_lost_interims = true; /* A part of them could lack the deletion of a key. */
        buf_clear(&v->interims, 0);
    }
}

/*
 * Takes over the new row, or NULL, of the key that was just found. Only a plain string stays
 * counted when it is replaced, as every level must agree on that; a list could otherwise take only
 * a few thousand pushes.
 */
static void replace_row(struct write_set *v,
                        const struct blob *own,
                        const struct object *before,
                        struct blob *row)
{
    if (own != NULL) {
        keep_interim(v, bytes_from(buf_bytes(&v->row_key), 1), before, row == NULL);
    }
    v->written_bytes -= own != NULL && !object_is_plain(before) ? own->size : 0;
    v->written_bytes += row != NULL ? row->size : 0;
    v->held_bytes -= own != NULL ? own->size : 0;
    v->held_bytes += row != NULL ? row->size : 0;
    v->changes++;
    omap_put(&v->rows, buf_bytes(&v->row_key), row);
}

static enum status remove_key(struct write_set *v, struct bytes key)
{
    struct object before;
    const struct blob *own = NULL;
    enum status status = find(v, key, &before, &own);
    if (status == STATUS_OK) {
        count_change(v, &before, NULL);
        replace_row(v, own, &before, NULL);
    }
    return status;
}

static enum status put_due(struct write_set *v, struct bytes key, const struct object *object)
{
    reached("data: a transaction puts what is due");
    enum status deleted = remove_key(v, key);
    if (deleted != STATUS_OK && deleted != STATUS_NOT_FOUND) {
        return deleted;
    }
    if (deleted == STATUS_NOT_FOUND && v->says_due) {
        v->changes++;
        omap_put(&v->rows, row_key(v, key), NULL);
    }
    enum touch_kind kind = deleted == STATUS_OK ? TOUCH_CHANGED : TOUCH_CREATED;
    view_tell(&v->base, (struct touch){kind, v->database, key, object});
    view_tell(&v->base, (struct touch){TOUCH_EXPIRED, v->database, key, NULL});
    return STATUS_OK;
}

static enum status write_set_put(struct view *view, struct bytes key, const struct object *object)
{
    struct write_set *v = write_set_of(view);
    struct object before;
    if (object_is_expired(object, v->now_ms)) {
        return put_due(v, key, object);
    }
    const struct blob *own = NULL;
    enum status status = find(v, key, &before, &own);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        return status;
    }
    count_change(v, status == STATUS_OK ? &before : NULL, object);
    struct object row = *object;
    row.version = WRITE_SET_UNASSIGNED;
    row.quiet_since = 0;
    row.created_version = status == STATUS_OK ? before.created_version : WRITE_SET_UNASSIGNED;
    if (status != STATUS_OK && v->says_created && omap_has(&v->rows, row_key(v, key))) {
        omap_put(&v->recreated, row_key(v, key), NULL);
        keep_interim(v, key, NULL, true);
    }
    struct blob *blob = blob_create(object_size(&row));
    /* Encode before replacing the old row, because the value may borrow from it. */
    object_encode(&row, blob->data);
    replace_row(v, own, &before, blob);
    enum touch_kind kind = status == STATUS_OK ? TOUCH_CHANGED : TOUCH_CREATED;
    view_tell(view, (struct touch){kind, v->database, key, &row});
    return STATUS_OK;
}

static enum status write_set_delete(struct view *view, struct bytes key)
{
    struct write_set *v = write_set_of(view);
    enum status status = remove_key(v, key);
    if (status == STATUS_OK) {
        view_tell(view, (struct touch){TOUCH_DELETED, v->database, key, NULL});
    }
    return status;
}

static void write_set_select(struct view *view, uint8_t database)
{
    struct write_set *v = write_set_of(view);
    ensure(database < DATABASE_COUNT);
    v->database = database;
    view_select(v->below, database);
}

static void write_set_count(struct view *view, struct view_counts *out_counts)
{
    struct write_set *v = write_set_of(view);
    struct view_counts counts = {0};
    if (!is_flushed(v)) {
        counts = view_count(v->below);
    }
    out_counts->keys = (uint64_t)((int64_t)counts.keys + v->added[v->database].keys);
    out_counts->expiring = (uint64_t)((int64_t)counts.expiring + v->added[v->database].expiring);
}

static void write_set_flush(struct view *view)
{
    struct write_set *v = write_set_of(view);
    const struct omap_node *at = NULL;
    struct omap_item item;
    bool is_there = omap_seek_at(&v->rows, bytes_of(&v->database, 1), &at, &item);
    while (is_there && item.key.data[0] == v->database) {
        /* Record a deletion, because the key may have existed only in this write set (TXN-22). */
        omap_put(&v->rows, item.key, NULL);
        is_there = omap_next(&v->rows, &at, &item);
    }
    v->flushed |= 1u << v->database;
    v->added[v->database].keys = 0;
    v->added[v->database].expiring = 0;
    view_tell(view, (struct touch){.kind = TOUCH_FLUSHED, .database = v->database});
}

/* ---- pages ----------------------------------------------------------------------------------- */

static struct bytes page_key(struct write_set *v, const struct page_name *name)
{
    (void)row_key(v, (struct bytes){0});
    page_name_append(&v->row_key, name);
    return buf_bytes(&v->row_key);
}

static enum status write_set_get_page(struct view *view,
                                      const struct page_name *name,
                                      struct blob **out_page)
{
    struct write_set *v = write_set_of(view);
    struct omap_item item;
    if (!omap_get(&v->pages, page_key(v, name), &item)) {
        return v->below->ops->get_page(v->below, name, out_page);
    }
    *out_page = item.value;
    return STATUS_OK;
}

static void write_set_put_page(struct view *view, const struct page_name *name, struct blob *page)
{
    struct write_set *v = write_set_of(view);
    struct bytes key = page_key(v, name);
    struct omap_item item;
    const struct blob *old = omap_get(&v->pages, key, &item) ? item.value : NULL;
    v->written_bytes +=
        view_page_charge(page, LIMIT_PAGE_BYTES) - view_page_charge(old, LIMIT_PAGE_BYTES);
    v->held_bytes += budget_page_charge(page) - budget_page_charge(old);
    omap_put(&v->pages, key, page);
}

/* Which extents stay follows from the objects that are left at the end. */
static void write_set_spare(struct view *view, const struct extent *extent)
{
    (void)view;
    (void)extent;
}

static void write_set_damaged(struct view *view)
{
    struct view *below = write_set_of(view)->below;
    below->ops->damaged(below);
}

static void write_set_expect_all(struct view *view, const struct extent *extent)
{
    view_expect_all(write_set_of(view)->below, extent);
}

/* A key that only this write set has deleted still exists below. */
static void write_set_know_absent(struct view *view, struct bytes key)
{
    struct write_set *v = write_set_of(view);
    if (!is_flushed(v) && !write_set_has(v, key)) {
        view_know_absent(v->below, key);
    }
}

/* The pages that the transaction has changed so far go over to the new extent. */
static bool write_set_transfer(struct view *view, struct extent_transfer *transfer)
{
    struct write_set *v = write_set_of(view);
    struct extent old = transfer->extent;
    struct page_name first = extent_page(&old, 0);
    struct omap_item item;
    transfer->bytes += v->written_bytes;
    if (!view_transfer(v->below, transfer)) {
        return false;
    }
    while (!extent_is_same(&old, &transfer->extent) &&
           omap_seek(&v->pages, page_key(v, &first), &item)) {
        struct page_name name = page_name_decode(item.key.data + 1);
        if (!bytes_equal(extent_id_bytes(&name.extent), extent_id_bytes(&old.id))) {
            break;
        }
        struct blob *page = blob_ref(item.value);
        omap_remove(&v->pages, page_key(v, &name));
        name = extent_page(&transfer->extent, name.number);
        omap_put(&v->pages, page_key(v, &name), page);
    }
    return true;
}

typedef void (*page_fn)(void *ctx, struct effect *e, struct blob *page);

/* Visits the changed pages, except those of objects that the transaction has deleted again. */
static void each_live_page(const struct write_set *v, page_fn fn, void *ctx)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct omap live = {0};
    while (v->pages.count > 0 && omap_next(&v->rows, &at, &item)) {
        struct object object = item.value != NULL ? decode(item.value) : (struct object){0};
        if (object_has_pages(&object)) {
            omap_put(&live, extent_id_bytes(&object.extent.id), NULL);
        }
    }
    for (at = NULL; omap_next(&v->pages, &at, &item);) {
        struct page_name name = page_name_decode(item.key.data + 1);
        if (omap_has(&live, extent_id_bytes(&name.extent))) {
            struct effect e = {EFFECT_PAGE, item.key.data[0], .name = name};
            fn(ctx, &e, item.value);
        }
    }
    omap_deinit(&live);
}

/* ---- ranges ---------------------------------------------------------------------------------- */

struct walk {
    struct write_set *v;
    view_range_fn fn;
    void *ctx;
    uint64_t from; /* a place */
    bool is_stopped;
};

bool write_set_has(struct write_set *v, struct bytes key)
{
    return omap_has(&v->rows, row_key(v, key));
}

void write_set_each_key(struct write_set *v, view_range_fn fn, void *ctx)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    bool goes_on = omap_seek_at(&v->rows, bytes_of(&v->database, 1), &at, &item);
    while (goes_on && item.key.data[0] == v->database) {
        struct object object = item.value != NULL ? decode(item.value) : (struct object){0};
        struct bytes key = bytes_of(item.key.data + 1, item.key.size - 1);
        goes_on =
            fn(ctx, key, item.value != NULL ? &object : NULL) && omap_next(&v->rows, &at, &item);
    }
}

/* Passes on a key of the underlying view, unless the write set has changed it. */
static bool on_below(void *ctx, struct bytes key, const struct object *object)
{
    struct walk *w = ctx;
    if (!write_set_has(w->v, key)) {
        w->is_stopped = !w->fn(w->ctx, key, object);
    }
    return !w->is_stopped;
}

static bool on_own(void *ctx, struct bytes key, const struct object *object)
{
    const struct walk *w = ctx;
    return object == NULL || place_of_key(key) < w->from || w->fn(w->ctx, key, object);
}

/*
 * Keys put in the write set come last and not in row order. That is safe because a transaction
 * never resumes a range.
 */
static enum status write_set_range(struct view *view,
                                   uint16_t slot,
                                   uint32_t hash,
                                   view_range_fn fn,
                                   void *ctx)
{
    struct write_set *v = write_set_of(view);
    struct walk w = {.v = v, .fn = fn, .ctx = ctx, .from = (uint64_t)slot << 32 | hash};
    enum status status = STATUS_OK;
    if (!is_flushed(v)) {
        status = view_range(v->below, slot, hash, on_below, &w);
    }
    if (status == STATUS_OK && !w.is_stopped) {
        write_set_each_key(v, on_own, &w);
    }
    return status;
}

static const struct view_ops write_set_ops = {
    .get = write_set_get,
    .range = write_set_range,
    .put = write_set_put,
    .delete = write_set_delete,
    .select = write_set_select,
    .count = write_set_count,
    .flush = write_set_flush,
    .spare = write_set_spare,
    .get_page = write_set_get_page,
    .put_page = write_set_put_page,
    .damaged = write_set_damaged,
    .expect_all = write_set_expect_all,
    .transfer = write_set_transfer,
    .know_absent = write_set_know_absent,
};

void write_set_init(struct write_set *v, struct view *below)
{
    *v = (struct write_set){
        .base = {.ops = &write_set_ops,
                 .execution = below->execution,
                 .spans_groups = below->spans_groups,
                 .slot_first = below->slot_first,
                 .slot_end = below->slot_end},
        .below = below,
    };
    buf_init(&v->row_key, 1 + LIMIT_KEY_BYTES);
    buf_init(&v->interims, BUF_UNBOUNDED);
}

void write_set_clear(struct write_set *v)
{
    omap_deinit(&v->rows);
    omap_deinit(&v->pages);
    omap_deinit(&v->recreated);
    buf_clear(&v->interims, 0);
    v->has_lost_interims = false;
    v->flushed = 0;
    v->written_bytes = 0;
    v->held_bytes = 0;
    memset(v->added, 0, sizeof v->added);
}

void write_set_move(struct write_set *to, struct write_set *from)
{
    write_set_clear(to);
    to->rows = from->rows;
    to->pages = from->pages;
    to->recreated = from->recreated;
    to->interims = from->interims;
    to->has_lost_interims = from->has_lost_interims;
    to->flushed = from->flushed;
    to->written_bytes = from->written_bytes;
    to->held_bytes = from->held_bytes;
    memcpy(to->added, from->added, sizeof to->added);
    omap_init(&from->rows);
    omap_init(&from->pages);
    omap_init(&from->recreated);
    buf_init(&from->interims, BUF_UNBOUNDED);
    write_set_clear(from);
}

void write_set_empty(struct write_set *v)
{
    view_empty_map(&v->base, &v->rows);
    view_empty_map(&v->base, &v->recreated);
    view_empty_map(&v->base, &v->pages);
}

void write_set_assume_absent(struct write_set *v, uint8_t database, struct bytes key)
{
    write_set_select(&v->base, database);
    omap_put(&v->rows, row_key(v, key), NULL);
}

void write_set_deinit(struct write_set *v)
{
    write_set_clear(v);
    buf_deinit(&v->row_key);
}

/* Passes effects on until the callback refuses one. */
struct visit {
    write_set_effect_fn fn;
    void *ctx;
    bool goes_on;
};

static void visit(struct visit *to, const struct effect *e)
{
    to->goes_on = to->goes_on && to->fn(to->ctx, e);
}

static void visit_keys(const struct write_set *v, struct visit *to)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    for (uint8_t database = 0; v->flushed >> database != 0; database++) {
        if ((v->flushed & 1u << database) != 0) {
            visit(to, &(struct effect){.kind = EFFECT_FLUSH, .database = database});
        }
    }
    struct bytes rest = buf_bytes(&v->interims);
    for (struct effect e; rest.size > 0 && effect_take(&rest, &e) == STATUS_OK;) {
        if (!write_set_has_flushed(v, e.database)) { /* It may be from before the flush. */
            visit(to, &e);
        }
    }
    while (omap_next(&v->rows, &at, &item)) {
        struct effect e = {
            .kind = item.value != NULL ? EFFECT_PUT : EFFECT_DELETE,
            .database = item.key.data[0],
            .key = bytes_of(item.key.data + 1, item.key.size - 1),
        };
        if (item.value != NULL && omap_has(&v->recreated, item.key)) {
            visit(to, &(struct effect){EFFECT_DELETE, e.database, .key = e.key});
        }
        if (item.value != NULL) {
            e.object = decode(item.value);
        }
        visit(to, &e);
    }
}

static void visit_page(void *ctx, struct effect *e, struct blob *page)
{
    e->page = blob_bytes(page);
    visit(ctx, e);
}

bool write_set_each_effect(const struct write_set *v, write_set_effect_fn fn, void *ctx)
{
    struct visit to = {.fn = fn, .ctx = ctx, .goes_on = true};
    visit_keys(v, &to);
    each_live_page(v, visit_page, &to);
    return to.goes_on;
}

struct appending {
    struct view *view;
    struct buf *out;
};

static bool append_effect(void *ctx, const struct effect *e)
{
    struct appending *to = ctx;
    return effect_write(to->view, to->out, e);
}

bool write_set_effects(const struct write_set *v, struct buf *out_effects)
{
    uint64_t keys_bytes = omap_memory(&v->rows);
    if (keys_bytes > 0 && keys_bytes <= buf_room(out_effects)) {
        (void)buf_reserve(out_effects, keys_bytes); /* Growing would copy them again. */
    }
    return write_set_each_effect(v, append_effect, &(struct appending){v->below, out_effects});
}

bool write_set_equal(const struct write_set *a, const struct write_set *b)
{
    struct buf of_a = buf_empty(BUF_UNBOUNDED);
    struct buf of_b = buf_empty(BUF_UNBOUNDED);
    bool is_equal = write_set_each_effect(a, append_effect, &(struct appending){NULL, &of_a}) &&
                    write_set_each_effect(b, append_effect, &(struct appending){NULL, &of_b}) &&
                    bytes_equal(buf_bytes(&of_a), buf_bytes(&of_b));
    buf_deinit(&of_a);
    buf_deinit(&of_b);
    return is_equal;
}

static void commit_page(void *ctx, struct effect *e, struct blob *page)
{
    struct view *below = ctx;
    view_select(below, e->database);
    below->ops->put_page(below, &e->name, blob_ref(page));
}

/* Keys are committed in their order, so a renamed object may go before it is put again. */
static void spare_extents(const struct write_set *v)
{
    struct omap_item item;
    for (const struct omap_node *at = NULL; omap_next(&v->rows, &at, &item);) {
        if (item.value != NULL) {
            struct object object = decode(item.value);
            view_spare(v->below, &object.extent);
        }
    }
}

static bool commit_key(void *ctx, const struct effect *e)
{
    return effect_apply(e, ctx) == STATUS_OK;
}

enum status write_set_commit(const struct write_set *v)
{
    struct visit to = {.fn = commit_key, .ctx = v->below, .goes_on = true};
    if (!view_spend(v->below, v->rows.bytes + v->interims.size)) {
        return STATUS_BUSY;
    }
    spare_extents(v);
    visit_keys(v, &to);
    if (!to.goes_on) {
        return STATUS_NOT_CACHED;
    }
    each_live_page(v, commit_page, v->below);
    return STATUS_OK;
}

uint64_t write_set_bytes(const struct write_set *v)
{
    return omap_memory(&v->rows) + omap_memory(&v->pages) + v->interims.capacity;
}
