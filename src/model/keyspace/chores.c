#include "model/keyspace/chores.h"

#include "model/data/slot.h"
#include "model/keyspace/pages.h"
#include "model/keyspace/type.h"
#include "model/keyspace/view_local_internal.h"

/* This is the first byte of a chore's row. The numbers are stored on disk, so only append to them.
 */
enum chore_kind {
    CHORE_REMOVE = 1, /* followed by an extent */
    CHORE_MOVE = 2,   /* followed by a key */
    CHORE_SWEEP = 3,  /* followed by a key */
};

static struct bytes row_key_of(struct view_local *v, uint64_t number)
{
    buf_clear(&v->index_key, SIZE_MAX);
    row_key_append_chore(&v->index_key, &v->space, number);
    return buf_bytes(&v->index_key);
}

static void enqueue(struct view_local *v, enum chore_kind kind, struct bytes subject)
{
    struct blob *row = blob_create(1 + subject.size);
    row->data[0] = (uint8_t)kind;
    bytes_copy(row->data + 1, subject);
    store_put(v->store, row_key_of(v, local_database(v)->chore_end++), row);
}

/* ---- removing -------------------------------------------------------------------------------- */

/* Removes up to `most` pages from the end, and leaves a chore for the others. */
static void remove_pages(struct view_local *v, struct extent extent, uint32_t most)
{
    for (uint32_t i = 0; i < most && extent.count > 0; i++) {
        struct page_name name = extent_page(&extent, --extent.count);
        local_put_page(&v->base, &name, NULL);
        local_database(v)->garbage--;
        v->stats->bytes_deleted += LIMIT_PAGE_BYTES; /* The page is not read to learn its size. */
        v->execution.work += WORK_PAGE;
    }
    if (extent.count > 0) {
        uint8_t bytes[EXTENT_BYTES];
        extent.unmoved = MIN(extent.unmoved, extent.count);
        extent_encode(&extent, bytes);
        enqueue(v, CHORE_REMOVE, bytes_of(bytes, sizeof bytes));
    }
}

void chores_remove(struct view_local *v, const struct extent *extent)
{
    local_database(v)->garbage += extent->count;
    remove_pages(v, *extent, extent->count <= CHORE_PAGES_AT_ONCE ? extent->count : 0);
}

/* ---- moving ---------------------------------------------------------------------------------- */

void chores_move(struct view_local *v, struct bytes key)
{
    enqueue(v, CHORE_MOVE, key);
}

/* Reads the pages of one round, the highest unmoved one first, and returns their number. */
static uint32_t read_round(struct pages *p, struct blob *out_pages[CHORE_PAGES])
{
    uint32_t count = 0;
    for (uint64_t bytes = 0;
         count < CHORE_PAGES && count < p->extent.unmoved && bytes < CHORE_BYTES;
         count++) {
        out_pages[count] = pages_get_towards(p, p->extent.unmoved - 1 - count, 0);
        if (out_pages[count] == NULL) {
            break;
        }
        bytes += out_pages[count]->size;
    }
    return count;
}

/* An extent names only two slots, so one move is finished before that of a later RENAME begins. */
static enum status move_pages(struct view_local *v, struct bytes key, const struct object *object)
{
    struct extent extent = object->extent;
    struct blob *round[CHORE_PAGES];
    struct pages p;
    if (extent.unmoved == 0) {
        extent.old_slot = extent.slot;
        extent.slot = slot_of_key(key);
        extent.unmoved = extent.count;
    }
    pages_open(&p, &v->base, key, &extent);
    uint32_t count = read_round(&p, round);
    pages_close(&p);
    for (uint32_t i = 0; i < count; i++) {
        if (p.status != STATUS_OK) {
            blob_unref(round[i]);
            continue;
        }
        struct page_name name = extent_page(&extent, extent.unmoved - 1);
        local_put_page(&v->base, &name, NULL);
        name.slot = extent.slot;
        local_put_page(&v->base, &name, round[i]);
        extent.unmoved--;
    }
    if (p.status == STATUS_OK) {
        reached("keyspace: pages move to another slot");
        struct object moved = *object;
        moved.extent = extent;
        local_rewrite(v, key, object, &moved);
        if (!extent_is_settled(&extent, key)) {
            chores_move(v, key);
        }
    }
    return p.status;
}

static enum status await_object(struct view_local *v, struct bytes key, struct object *out_object)
{
    enum status status = STATUS_OK;
    do {
        status = view_local_find(v, key, out_object);
    } while (status == STATUS_NOT_CACHED && view_pause(&v->base));
    return status;
}

/* A prepared transaction has noted where the pages of its keys lie, so those must stay (PAGE-4). */
static enum status run_move(struct view_local *v, struct bytes key, bool may_move)
{
    struct object object;
    enum status status = await_object(v, key, &object);
    if (status != STATUS_OK || extent_is_settled(&object.extent, key)) {
        return status == STATUS_NOT_CACHED ? status : STATUS_OK;
    }
    if (!may_move || local_has_lock(v, key)) {
        chores_move(v, key);
        return STATUS_BUSY;
    }
    return move_pages(v, key, &object);
}

/* ---- sweeping -------------------------------------------------------------------------------- */

static bool needs_chore(const struct object *object)
{
    const struct type_ops *ops = type_ops(object->type);
    return ops->needs_chore != NULL && ops->needs_chore(object);
}

enum status chores_sweep_round(struct view *view, struct bytes key, const struct object *object)
{
    struct tree t;
    tree_open(&t, view, key, object);
    type_ops(object->type)->sweep(&t);
    enum status status = tree_status(&t);
    if (status == STATUS_OK) {
        tree_save(&t);
    }
    tree_close(&t);
    return status;
}

void chores_sweep(struct view_local *v,
                  struct bytes key,
                  const struct object *old,
                  const struct object *new)
{
    if (needs_chore(new) && !local_is_standby(v) &&
        (old == NULL || !needs_chore(old) || old->version <= *v->copied_to)) {
        local_database(v)->garbage++; /* Only chores with garbage go on when the disks are full. */
        enqueue(v, CHORE_SWEEP, key);
    }
}

/* A sweep is a write with a new version, because a gateway may have fetched the pages (STREAM-4).
 */
static enum status run_sweep(struct view_local *v, struct bytes key)
{
    struct object object;
    enum status status = await_object(v, key, &object);
    if (status == STATUS_NOT_CACHED) {
        return status;
    }
    if (status != STATUS_OK || !needs_chore(&object) || local_is_standby(v)) {
        local_database(v)->garbage--;
        return STATUS_OK;
    }
    bool must_wait = local_has_lock(v, key) || object_is_expired(&object, v->now_ms);
    status = must_wait ? STATUS_BUSY : chores_sweep_round(&v->base, key, &object);
    if (status != STATUS_NOT_CACHED) {
        enqueue(v, CHORE_SWEEP, key);
    }
    return status;
}

/* ---- the queue ------------------------------------------------------------------------------- */

static enum status run_chore(struct view_local *v, struct bytes row, bool may_move)
{
    struct extent extent;
    if (row.size > 0) {
        struct bytes subject = bytes_from(row, 1);
        if (row.data[0] == CHORE_MOVE && subject.size <= LIMIT_KEY_BYTES) {
            return run_move(v, subject, may_move);
        }
        if (row.data[0] == CHORE_SWEEP && subject.size <= LIMIT_KEY_BYTES &&
            local_database(v)->garbage > 0) {
            return run_sweep(v, subject);
        }
        if (row.data[0] == CHORE_REMOVE && extent_decode(subject, &extent) == STATUS_OK &&
            extent.count <= local_database(v)->garbage) {
            reached("keyspace: pages of a deleted object are removed");
            remove_pages(v, extent, CHORE_PAGES);
            return STATUS_OK;
        }
    }
    v->damage = STATUS_CORRUPT;
    return STATUS_NOT_CACHED;
}

enum status chores_run(struct view_local *v, bool may_move)
{
    struct database *d = local_database(v);
    struct blob *row = NULL;
    enum status status = STATUS_OK;
    if (database_chores(d) == 0) {
        return STATUS_OK;
    }
    do {
        status = local_row(v, row_key_of(v, d->chore_first), &row);
    } while (status == STATUS_NOT_CACHED && view_pause(&v->base));
    if (status != STATUS_OK) {
        if (status == STATUS_NOT_FOUND) {
            v->damage = STATUS_CORRUPT;
        }
        return STATUS_NOT_CACHED;
    }
    row = blob_ref(row);
    status = run_chore(v, blob_bytes(row), may_move);
    blob_unref(row);
    if (status != STATUS_NOT_CACHED) {
        store_delete(v->store, row_key_of(v, d->chore_first++));
    }
    return status;
}
