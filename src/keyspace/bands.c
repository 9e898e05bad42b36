#include "keyspace/bands.h"

#include "base/endian.h"
#include "base/mem.h"
#include "keyspace/view_local_internal.h"

/* ---- fronts ---------------------------------------------------------------------------------- */

struct fronts *bands_fronts(struct view_local *v, uint8_t database)
{
    if (v->fronts[database] == NULL) {
        v->fronts[database] = mem_alloc_zero(sizeof(struct fronts));
    }
    return v->fronts[database];
}

void bands_forget_fronts(struct view_local *v)
{
    for (unsigned i = 0; i < DATABASE_COUNT; i++) {
        mem_free(v->fronts[i]);
        v->fronts[i] = NULL;
    }
}

void front_note(struct front *f, struct expiry_point row, uint64_t passed)
{
    if (passed == 0) {
        *f = (struct front){.first = row, .next = row};
    } else if (expiry_is_before(f->next, row)) {
        f->next = row;
        f->between = passed;
    }
}

static void front_add(struct front *f, struct expiry_point row, bool is_alone)
{
    if (is_alone) {
        *f = (struct front){.first = row}; /* This also forgets the rows of a flush. */
    }
    f->first = expiry_is_before(row, f->first) ? row : f->first;
    f->between += f->between > 0 && expiry_is_before(row, f->next) ? 1 : 0;
}

static void front_remove(struct front *f, struct expiry_point row)
{
    if (f->between > 0 && expiry_is_before(row, f->next) && --f->between == 0) {
        f->first = f->next;
    }
}

/* ---- one key --------------------------------------------------------------------------------- */

static struct bytes index_key_of(struct view_local *v, unsigned band, uint64_t ms, struct bytes key)
{
    buf_clear(&v->index_key, SIZE_MAX);
    row_key_append_expiry(&v->index_key, &v->space, band, ms, key);
    return buf_bytes(&v->index_key);
}

/* This and index_remove do nothing for a key without expiry. */
static void index_add(struct view_local *v, unsigned band, struct expiry_point at, struct bytes key)
{
    struct database *d = local_database(v);
    struct fronts *fronts = v->fronts[v->space.database];
    if (at.ms == 0) {
        return;
    }
    d->expiring++;
    d->bands[band].expiring++;
    if (fronts != NULL) {
        front_add(&fronts->bands[band], at, d->bands[band].expiring == 1);
    }
    store_put(v->store, index_key_of(v, band, at.ms, key), blob_create(0));
}

static void index_remove(struct view_local *v,
                         unsigned band,
                         struct expiry_point at,
                         struct bytes key)
{
    struct database *d = local_database(v);
    struct fronts *fronts = v->fronts[v->space.database];
    if (at.ms == 0) {
        return;
    }
    ensure(d->bands[band].expiring > 0);
    d->expiring--;
    d->bands[band].expiring--;
    if (fronts != NULL) {
        front_remove(&fronts->bands[band], at);
    }
    store_delete(v->store, index_key_of(v, band, at.ms, key));
}

static void count_key(struct database *d, unsigned band)
{
    d->keys++;
    d->bands[band].keys++;
}

static void uncount_key(struct database *d, unsigned band)
{
    ensure(d->bands[band].keys > 0);
    d->keys--;
    d->bands[band].keys--;
    if (database_unsorted(d) == 0) {
        d->sorted_to = 0; /* An empty database must be in its initial state again. */
    }
}

void bands_change(struct view_local *v,
                  struct bytes key,
                  const struct object *old,
                  const struct object *new)
{
    struct database *d = local_database(v);
    uint64_t place = row_key_place(buf_bytes(&v->row_key));
    unsigned band = v->execution.has_pages ? database_band(d, place) : BAND_NONE;
    struct expiry_point was = {.ms = old != NULL ? old->expires_ms : 0, .place = place};
    struct expiry_point is = {.ms = new != NULL ? new->expires_ms : 0, .place = place};
    if (was.ms != is.ms) {
        index_remove(v, band, was, key);
        index_add(v, band, is, key);
    }
    if (old == NULL) {
        count_key(d, band);
    } else if (new == NULL) {
        uncount_key(d, band);
    }
}

/* ---- keys of earlier levels ------------------------------------------------------------------ */

/* A round collects its keys first, because it may pause only before it writes (STEP-1). */
struct round {
    struct omap keys; /* key → expiry */
    uint64_t end;     /* the place after the last key */
};

static enum status await_row(struct view_local *v, struct buf *key, uint64_t *out_ms)
{
    struct object object = {0};
    enum status status = STATUS_OK;
    do {
        uint64_t left = UINT64_MAX;
        bool is_deleted = false;
        status = local_next_row(v, &left, key, &object, &is_deleted);
    } while (status == STATUS_NOT_CACHED && view_pause(&v->base));
    if (status == STATUS_NOT_FOUND) {
        v->damage = STATUS_CORRUPT; /* The counter says that there are more keys. */
        return STATUS_NOT_CACHED;
    }
    *out_ms = object.expires_ms;
    return status;
}

/* A round cannot end between two keys that have the same place. */
static enum status collect(struct view_local *v, uint32_t count, struct round *r)
{
    const struct database *d = local_database(v);
    enum status status = STATUS_OK;
    uint64_t ms = 0;
    struct buf key;
    buf_init(&key, ROW_KEY_BYTES_MAX);
    buf_clear(&v->row_key, SIZE_MAX);
    row_key_append_prefix(&v->row_key, &v->space, place_slot(d->sorted_to), (uint32_t)d->sorted_to);
    v->base.range_keys = count;
    while (r->keys.count < database_unsorted(d) &&
           (status = await_row(v, &key, &ms)) == STATUS_OK) {
        uint64_t place = row_key_place(buf_bytes(&v->row_key));
        if (place >= r->end && (r->keys.count >= count || r->keys.bytes >= BANDS_SORT_BYTES)) {
            break;
        }
        struct blob *expiry = blob_create(sizeof ms);
        put_u64_le(expiry->data, ms);
        omap_put(&r->keys, buf_bytes(&key), expiry);
        r->end = place + 1;
    }
    buf_deinit(&key);
    return status;
}

static void sort_round(struct view_local *v, const struct round *r)
{
    struct database *d = local_database(v);
    const struct omap_node *node = NULL;
    struct omap_item item;
    d->sorted_to = r->end;
    while (omap_next(&r->keys, &node, &item)) {
        struct expiry_point at = {get_u64_le(item.value->data), place_of_key(item.key)};
        unsigned band = place_slot(at.place) / BAND_SLOTS;
        reached("keyspace: a key of an earlier level joins its band");
        index_remove(v, BAND_NONE, at, item.key);
        uncount_key(d, BAND_NONE);
        count_key(d, band);
        index_add(v, band, at, item.key);
        v->execution.work += WORK_PAGE;
    }
}

enum status bands_sort(struct view_local *v, uint32_t count)
{
    struct round r = {0};
    ensure(count > 0);
    omap_init(&r.keys);
    enum status status = collect(v, count, &r);
    if (status == STATUS_OK) {
        sort_round(v, &r);
    }
    omap_deinit(&r.keys);
    return status;
}
