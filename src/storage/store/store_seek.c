/* A seek finds the first row at or after a key by merging the write buffer with the engine. */
#include "base/assert.h"
#include "base/mem.h"
#include "storage/store/store_internal.h"

/*
 * A seek that skips this many buffered deletions requests a write-back. Once the engine has the
 * deletions, a worker skips them instead of the loop.
 */
#define WRITE_BACK_PASSED_MIN 1024u
/* This limits the list of deleted keys that a worker is given to skip. */
#define HIDDEN_BYTES_MAX (512u * KIB)

void store_seen_destroy_all(struct list *seen)
{
    list_drain(link, seen) {
        struct store_seen *one = container_of(link, struct store_seen, link);
        buf_deinit(&one->from);
        omap_deinit(&one->rows);
        mem_free(one);
    }
}

void store_append_end(struct buf *out, struct bytes name)
{
    while (name.size > 0 && name.data[name.size - 1] == UINT8_MAX) {
        name.size--;
    }
    if (name.size > 0) {
        buf_append_bytes(out, name);
        out->data[out->size - 1]++;
    }
}

/* This is a cursor over the engine's rows. */
struct behind {
    enum status status; /* OK, NOT_FOUND, NOT_CACHED; before store_ready also IO or CORRUPT */
    struct omap_item item;
    const struct store_seen *seen; /* the read-ahead that holds item; NULL: item is pinned */
    const struct omap_node *at;
};

/* Returns true, with b->status OK or NOT_FOUND, if this turn's read-ahead answers the seek. */
static bool seek_seen(struct store *s, struct bytes from, struct bytes name, struct behind *b)
{
    list_each(link, &s->seen) {
        struct store_seen *one = container_of(link, struct store_seen, link);
        bool is_wide = bytes_has_prefix(name, bytes_of(one->from.data, one->same_bytes));
        if (!is_wide || bytes_compare(buf_bytes(&one->from), from) > 0) {
            continue;
        }
        bool is_found = omap_seek_at(&one->rows, from, &b->at, &b->item);
        if (is_found || one->is_end) {
            b->status = is_found ? STATUS_OK : STATUS_NOT_FOUND;
            b->seen = one;
            return true;
        }
    }
    return false;
}

/*
 * Pins the row until the end of the turn. A row that is already pinned stays: it is either
 * unchanged, or hidden by a newer row that is still in `writing_back`. Without a row cache it must
 * be replaced, because written-back rows then leave the write buffer at once.
 */
static void pin(struct store *s, struct bytes key, struct blob *value, struct omap_item *out_item)
{
    if (s->has_cache && omap_get(&s->pinned, key, out_item)) {
        blob_unref(value);
        return;
    }
    omap_put(&s->pinned, key, value);
    bool is_found = omap_get(&s->pinned, key, out_item);
    ensure(is_found);
}

/* Seeks with blocking I/O, which is allowed only before store_ready. */
static enum status seek_blocking(struct store *s,
                                 struct bytes from,
                                 struct bytes name,
                                 struct omap_item *out_item)
{
    struct omap rows = {0};
    struct omap_item item;
    struct buf to = buf_empty(BUF_UNBOUNDED);
    bool is_end = false;
    store_append_end(&to, name);
    struct store_scan scan = {.from = from, .to = buf_bytes(&to), .bytes_max = 1};
    enum status status = s->engine->ops->read_range(s->engine, &scan, &rows, &is_end);
    buf_deinit(&to);
    if (status == STATUS_OK) {
        if (omap_seek(&rows, from, &item)) {
            pin(s, item.key, blob_ref(item.value), out_item);
        } else {
            status = STATUS_NOT_FOUND;
        }
    }
    omap_deinit(&rows);
    return status;
}

static void seek_engine(struct store *s, struct bytes from, struct bytes name, struct behind *b)
{
    b->seen = NULL;
    if (seek_seen(s, from, name, b)) {
        return;
    }
    struct buf key = buf_empty(BUF_UNBOUNDED);
    struct blob *value = NULL;
    b->status =
        s->is_judging ? STATUS_NOT_CACHED : s->engine->ops->seek(s->engine, from, &key, &value);
    if (b->status == STATUS_OK) {
        pin(s, buf_bytes(&key), value, &b->item);
    } else if (b->status == STATUS_NOT_CACHED && s->is_starting) {
        b->status = seek_blocking(s, from, name, &b->item);
    } else if (b->status == STATUS_NOT_CACHED) {
        buf_clear(&s->needed, SIZE_MAX);
        buf_append_bytes(&s->needed, from);
    } else if (b->status != STATUS_NOT_FOUND && !s->is_starting) {
        store_fail(s, "read");
        b->status = STATUS_NOT_CACHED;
    }
    buf_deinit(&key);
}

/* Skips rows of dropped ranges that are still in the engine. */
static void pass_dropped(struct store *s, struct bytes name, struct behind *b)
{
    struct bytes from;
    while (b->status == STATUS_OK &&
           (store_is_dropped(&s->drops, b->item.key, &from) ||
            store_is_dropped(&s->writing_back_drops, b->item.key, &from))) {
        if (bytes_has_prefix(from, name)) {
            seek_engine(s, from, name, b);
        } else {
            b->status = STATUS_NOT_FOUND;
        }
    }
}

static void next_behind(struct store *s, struct bytes name, struct behind *b)
{
    if (b->seen == NULL || !omap_next(&b->seen->rows, &b->at, &b->item)) {
        /* The next possible key is this key followed by a zero byte. */
        buf_clear(&s->key, SIZE_MAX);
        buf_append_bytes(&s->key, b->item.key);
        buf_append(&s->key, "", 1);
        seek_engine(s, buf_bytes(&s->key), name, b);
    }
    pass_dropped(s, name, b);
}

/* ---- the write buffer ------------------------------------------------------------------------ */

/* This is a cursor over one of the write buffer's two maps. */
struct before {
    const struct omap *rows;
    const struct buf *drops; /* ranges that hide rows of this map */
    struct bytes name;       /* Only the rows with this prefix are in order. */
    const struct omap_node *at;
    struct omap_item item;
    bool is_end;
};

static void seek_before(struct before *b, struct bytes from)
{
    b->is_end = !omap_seek_at(b->rows, from, &b->at, &b->item);
    while (!b->is_end && store_is_dropped(b->drops, b->item.key, &from)) {
        b->is_end =
            !bytes_has_prefix(from, b->name) || !omap_seek_at(b->rows, from, &b->at, &b->item);
    }
}

/* If the cursor is at key, advances it and returns true. */
static bool pass_before(struct before *b, struct bytes key)
{
    struct bytes from;
    if (b->is_end || !bytes_equal(b->item.key, key)) {
        return false;
    }
    b->is_end = !omap_next(b->rows, &b->at, &b->item) || !bytes_has_prefix(b->item.key, b->name);
    if (!b->is_end && store_is_dropped(b->drops, b->item.key, &from)) {
        seek_before(b, b->item.key);
    }
    return true;
}

/* This cursor covers both maps; `active` has the newer rows. */
struct write_buffer {
    struct before active;
    struct before writing_back;
};

static void seek_write_buffer(struct store *s,
                              struct bytes from,
                              struct bytes name,
                              struct write_buffer *o)
{
    static const struct buf no_drops = {0};
    *o = (struct write_buffer){
        .active = {.rows = &s->active, .drops = &no_drops, .name = name},
        .writing_back = {.rows = &s->writing_back, .drops = &s->drops, .name = name},
    };
    omap_order(&s->active, name);
    omap_order(&s->writing_back, name);
    seek_before(&o->active, from);
    seek_before(&o->writing_back, from);
}

static void take_first(const struct omap_item *item, bool is_there, struct omap_item *best)
{
    if (is_there && (best->key.data == NULL || bytes_compare(item->key, best->key) < 0)) {
        *best = *item;
    }
}

/* Returns the smaller of the two current items. Its key is NULL if both maps are exhausted. */
static struct omap_item first_of(const struct write_buffer *o)
{
    struct omap_item first = {0};
    take_first(&o->active.item, !o->active.is_end, &first);
    take_first(&o->writing_back.item, !o->writing_back.is_end, &first);
    return first;
}

/* ---- merging --------------------------------------------------------------------------------- */

/*
 * For equal keys the newest of the three sources wins. The cursors advance together, so skipping a
 * deletion costs one step and not a search.
 */
enum status store_walk(struct store *s,
                       struct bytes from,
                       size_t same_bytes,
                       store_walk_fn *fn,
                       void *ctx)
{
    struct bytes name = bytes_of(from.data, same_bytes);
    struct write_buffer write_buffer;
    struct behind behind = {0};
    ensure(same_bytes <= from.size);
    seek_engine(s, from, name, &behind);
    pass_dropped(s, name, &behind);
    if (behind.status == STATUS_NOT_CACHED) {
        return behind.status; /* The fetch orders the write buffer, in steps. */
    }
    seek_write_buffer(s, from, name, &write_buffer);
    for (uint64_t passed = 0; behind.status == STATUS_OK || behind.status == STATUS_NOT_FOUND;) {
        struct omap_item first = first_of(&write_buffer);
        take_first(&behind.item, behind.status == STATUS_OK, &first);
        if (first.key.data == NULL || !bytes_has_prefix(first.key, name)) {
            return STATUS_NOT_FOUND;
        }
        if (!fn(ctx, &first)) {
            return STATUS_OK;
        }
        passed = first.value != NULL ? 0 : passed;
        bool is_behind = behind.status == STATUS_OK && bytes_equal(behind.item.key, first.key);
        if (pass_before(&write_buffer.active, first.key) && first.value == NULL &&
            ++passed == WRITE_BACK_PASSED_MIN) {
            store_write_back_soon(s);
        }
        (void)pass_before(&write_buffer.writing_back, first.key);
        if (is_behind) {
            next_behind(s, name, &behind);
        }
    }
    return behind.status;
}

struct step {
    uint64_t left;
    struct omap_item row;
};

static bool skip_deleted(void *ctx, const struct omap_item *row)
{
    struct step *step = ctx;
    if (row->value != NULL || step->left == 0) {
        step->row = *row;
        return false;
    }
    step->left--;
    return true;
}

enum status store_step(struct store *s,
                       struct bytes from,
                       size_t same_bytes,
                       uint64_t *inout_left,
                       struct omap_item *out_item)
{
    struct step step = {.left = *inout_left};
    enum status status = store_walk(s, from, same_bytes, skip_deleted, &step);
    *inout_left = step.left;
    if (status == STATUS_OK) {
        *out_item = step.row;
    }
    return status;
}

void store_append_hidden(struct store *s,
                         struct bytes from,
                         size_t same_bytes,
                         uint64_t keys_max,
                         struct buf *keys)
{
    uint64_t left = keys_max > 0 ? keys_max : UINT64_MAX;
    struct bytes name = bytes_of(from.data, same_bytes);
    struct write_buffer write_buffer;
    seek_write_buffer(s, from, name, &write_buffer);
    for (; left > 0 && keys->size < HIDDEN_BYTES_MAX; left--) {
        struct omap_item first = first_of(&write_buffer);
        if (first.key.data == NULL || first.value != NULL || !bytes_has_prefix(first.key, name)) {
            return;
        }
        store_keys_append(keys, first.key);
        (void)pass_before(&write_buffer.active, first.key);
        (void)pass_before(&write_buffer.writing_back, first.key);
    }
}

enum status store_seek(struct store *s,
                       struct bytes from,
                       size_t same_bytes,
                       struct omap_item *out_item)
{
    uint64_t left = UINT64_MAX;
    return store_step(s, from, same_bytes, &left, out_item);
}
