#include "model/keyspace/bands.h"

#include "base/mem.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/tree/tree.h"
#include "model/keyspace/type.h"
#include "model/keyspace/view_local_internal.h"

/* Pages with single large elements end a collection's sampling, and the round, at this size. */
#define SAMPLED_BYTES_MAX (4u * MIB)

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
    if (expiry_is_before(row, f->first)) {
        f->first = row;
    }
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

static void add_key(struct database *d, unsigned band)
{
    d->keys++;
    d->bands[band].keys++;
}

static void remove_key(struct database *d, unsigned band)
{
    ensure(d->bands[band].keys > 0);
    d->keys--;
    d->bands[band].keys--;
    if (database_unsorted(d) == 0) {
        d->sorted_to = 0; /* An empty database must be in its initial state again. */
    }
}

uint64_t bands_bytes_of(struct bytes key, const struct object *object)
{
    uint64_t page_bytes = type_page_bytes(object->type);
    bool is_sized = object_has_pages(object) && object->item_bytes > 0;
    uint64_t index_bytes = object_due_ms(object) != 0 ? ROW_KEY_EXPIRY_PREFIX_BYTES + key.size : 0;
    return ROW_KEY_PREFIX_BYTES + key.size + object_size(object) + index_bytes +
           (is_sized ? object->item_bytes : object->extent.count * page_bytes);
}

static void resize(struct database *d,
                   unsigned band,
                   struct bytes key,
                   const struct object *old,
                   const struct object *new)
{
    struct band *b = &d->bands[band];
    uint64_t elsewhere = d->bytes - b->bytes;
    if (old != NULL) {
        ensure(b->pages >= old->extent.count && b->bytes >= bands_bytes_of(key, old));
        b->pages -= old->extent.count;
        b->bytes -= bands_bytes_of(key, old);
    }
    if (new != NULL) {
        b->pages += new->extent.count;
        b->bytes += bands_bytes_of(key, new);
    }
    d->bytes = elsewhere + b->bytes;
}

static void reduce_uncounted(struct database *d, uint64_t keys)
{
    ensure(d->uncounted >= keys);
    d->uncounted -= keys;
    if (database_is_counted(d)) {
        d->counted_to = 0;
    }
}

static void tally(struct view_local *v,
                  uint64_t place,
                  const struct object *old,
                  const struct object *new)
{
    struct database *d = local_database(v);
    struct expiry_tally *sum = &d->bands[place_slot(place) / BAND_SLOTS].tally;
    if (!v->execution.has_tallies) {
        d->untallied = DATABASE_PLACES;
    }
    if (old != NULL && database_tallies(d, place)) {
        expiry_tally_add(sum, expiry_tally_of(old), -1);
    }
    if (new != NULL && database_tallies(d, place)) {
        expiry_tally_add(sum, expiry_tally_of(new), 1);
    }
    if (d->expiring == 0) {
        d->untallied = 0;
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
    struct expiry_point was = {.ms = old != NULL ? object_due_ms(old) : 0, .place = place};
    struct expiry_point is = {.ms = new != NULL ? object_due_ms(new) : 0, .place = place};
    if ((was.ms | is.ms) != 0) {
        if (was.ms != is.ms) {
            index_remove(v, band, was, key);
            index_add(v, band, is, key);
        }
        tally(v, place, old, new);
    }
    if (old == NULL) {
        add_key(d, band);
    } else if (new == NULL) {
        remove_key(d, band);
    }
    if (v->execution.has_sizes && database_counts(d, place)) {
        resize(d, band, key, old, new);
    } else if (old == NULL) {
        d->uncounted++;
    } else if (new == NULL) {
        reduce_uncounted(d, 1);
    }
}

/* ---- keys of earlier levels ------------------------------------------------------------------ */

struct old_key {
    struct blob *name;
    uint64_t place;
    uint64_t expires_ms;
    struct expiry_tally tally;
    /* Only a round that counts has the rest. */
    struct blob *row;
    struct object object; /* borrows from `row` */
    uint64_t item_bytes;  /* as sampled, or 0 if the object has no need of that */
};

/* A round collects its keys first, because it may pause only before it writes (STEP-1). */
struct round {
    struct old_key *keys; /* in row order */
    size_t count;
};

uint64_t bands_next_place(const struct database *d)
{
    if (!database_is_counted(d)) {
        return database_unsorted(d) > 0 ? d->sorted_to : d->counted_to;
    }
    /* Bands without expiries need no visit. This also skips the slots before the group's own. */
    const uint64_t band_places = DATABASE_PLACES / BAND_COUNT;
    uint64_t place = DATABASE_PLACES - d->untallied;
    while (place / band_places + 1 < BAND_COUNT && d->bands[place / band_places].expiring == 0) {
        place += band_places - place % band_places;
    }
    return place;
}

/* Only a round that tallies does not know how many keys are left, and may get NOT_FOUND. */
static enum status await_row(struct view_local *v, struct buf *key, struct object *out_head)
{
    enum status status = STATUS_OK;
    do {
        uint64_t left = UINT64_MAX;
        bool is_deleted = false;
        status = local_next_row(v, &left, key, out_head, &is_deleted);
    } while (status == STATUS_NOT_CACHED && view_pause(&v->base));
    if (status == STATUS_NOT_FOUND && !database_is_counted(local_database(v))) {
        v->damage = STATUS_CORRUPT; /* The counter says that there are more keys. */
        return STATUS_NOT_CACHED;
    }
    return status;
}

/* Returns how many of an object's pages must be read to learn its size. */
static uint32_t samples_of(const struct object *o)
{
    if (!tree_lacks_size(o)) {
        return 0;
    }
    return MIN(o->extent.count, BANDS_SAMPLES);
}

uint64_t bands_sample(struct pages *p)
{
    return tree_storable_bytes(pages_sample(p, BANDS_SAMPLES, SAMPLED_BYTES_MAX));
}

/* Appends up to `left` of struct old_key. A round cannot end between two with the same place. */
static enum status collect(struct view_local *v, uint32_t count, uint64_t left, struct buf *out)
{
    uint64_t end = bands_next_place(local_database(v));
    enum status status = STATUS_OK;
    struct object head = {0};
    uint64_t bytes = 0;
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    row_key_append_prefix(local_new_row_key(v), &v->space, place_slot(end), (uint32_t)end);
    v->base.range_keys = count;
    for (uint64_t i = 0; i < left && (status = await_row(v, &key, &head)) == STATUS_OK; i++) {
        uint64_t place = row_key_place(buf_bytes(&v->row_key));
        if (place >= end && (i >= count || bytes >= BANDS_SORT_BYTES)) {
            break;
        }
        struct old_key found = {
            .name = blob_copy(buf_bytes(&key)),
            .place = place,
            .expires_ms = object_due_ms(&head),
            .tally = expiry_tally_of(&head),
        };
        buf_append(out, &found, sizeof found);
        bytes += key.size + sizeof head.expires_ms;
        end = place + 1;
    }
    buf_deinit(&key);
    return status;
}

static void sort_round(struct view_local *v, struct round r)
{
    struct database *d = local_database(v);
    d->sorted_to = r.keys[r.count - 1].place + 1;
    for (const struct old_key *key = r.keys; key < r.keys + r.count; key++) {
        struct expiry_point at = {key->expires_ms, key->place};
        unsigned band = place_slot(at.place) / BAND_SLOTS;
        reached("keyspace: a key of an earlier level joins its band");
        index_remove(v, BAND_NONE, at, blob_bytes(key->name));
        remove_key(d, BAND_NONE);
        add_key(d, band);
        index_add(v, band, at, blob_bytes(key->name));
        v->execution.work += WORK_PAGE;
    }
}

/* A scan may have seen only the heads of the rows. A miss fetches all later ones as well. */
static enum status await_object(struct view_local *v, struct round r, size_t at)
{
    struct object *out = &r.keys[at].object;
    enum status status = STATUS_OK;
    while ((status = view_local_find(v, blob_bytes(r.keys[at].name), out)) == STATUS_NOT_CACHED) {
        for (size_t i = at + 1; i < r.count; i++) {
            enum status ahead = view_local_find(v, blob_bytes(r.keys[i].name), out);
            (void)ahead;
        }
        if (!view_pause(&v->base)) {
            break;
        }
    }
    if (status == STATUS_NOT_FOUND) {
        v->damage = STATUS_CORRUPT;
        return STATUS_NOT_CACHED;
    }
    r.keys[at].row = status == STATUS_OK ? blob_ref(v->known_row) : NULL;
    return status;
}

/* Reads what count_round needs. The group waits meanwhile, so many samples shorten the round. */
static enum status read_round(struct view_local *v, struct round *r)
{
    enum status status = STATUS_OK;
    uint64_t samples = 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < r->count && status == STATUS_OK; i++) {
        struct old_key *key = &r->keys[i];
        const struct object *object = &key->object;
        if ((samples >= BANDS_ROUND_SAMPLES || bytes >= SAMPLED_BYTES_MAX) &&
            key->place > r->keys[i - 1].place) {
            r->count = i;
            break;
        }
        status = await_object(v, *r, i);
        if (status == STATUS_OK && samples_of(object) > 0) {
            struct pages p;
            pages_open(&p, &v->base, blob_bytes(key->name), &object->extent);
            key->item_bytes = bands_sample(&p);
            status = p.status;
            pages_close(&p);
            samples += samples_of(object);
            bytes += key->item_bytes / object->extent.count * samples_of(object);
        }
    }
    return status;
}

static void count_round(struct view_local *v, struct round r)
{
    struct database *d = local_database(v);
    for (const struct old_key *key = r.keys; key < r.keys + r.count; key++) {
        struct object new = key->object;
        if (key->item_bytes > 0) {
            new.item_bytes = key->item_bytes;
            local_rewrite(v, blob_bytes(key->name), &key->object, &new);
        }
        resize(d, database_band(d, key->place), blob_bytes(key->name), NULL, &new);
        v->execution.work += WORK_PAGE;
    }
    d->counted_to = r.keys[r.count - 1].place + 1;
    reduce_uncounted(d, r.count);
}

static void tally_round(struct view_local *v, struct round r, bool is_last)
{
    struct database *d = local_database(v);
    for (size_t i = 0; i < r.count; i++) {
        reached("keyspace: a key of an earlier level is tallied");
        expiry_tally_add(&d->bands[database_band(d, r.keys[i].place)].tally, r.keys[i].tally, 1);
        d->untallied = DATABASE_PLACES - (r.keys[i].place + 1);
        v->execution.work += WORK_SEEK;
    }
    if (is_last) {
        d->untallied = 0;
    }
}

enum status bands_run(struct view_local *v, uint32_t count)
{
    const struct database *d = local_database(v);
    bool is_counting = v->execution.has_sizes && database_unsorted(d) == 0;
    uint64_t left = is_counting ? d->uncounted : database_unsorted(d);
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    ensure(count > 0);
    bool is_tallying = left == 0 && v->execution.has_tallies && d->untallied > 0;
    if (left == 0 && !is_tallying) {
        return STATUS_OK;
    }
    enum status status = collect(v, count, is_tallying ? UINT64_MAX : left, &keys);
    const struct round all = {(void *)keys.data, keys.size / sizeof all.keys[0]};
    struct round part = all;
    if (is_tallying && (status == STATUS_OK || status == STATUS_NOT_FOUND)) {
        tally_round(v, all, status == STATUS_NOT_FOUND);
        status = STATUS_OK;
    } else if (status == STATUS_OK && !is_counting) {
        sort_round(v, all);
    } else if (status == STATUS_OK && (status = read_round(v, &part)) == STATUS_OK) {
        count_round(v, part);
    }
    for (size_t i = 0; i < all.count; i++) {
        blob_unref(all.keys[i].name);
        blob_unref(all.keys[i].row);
    }
    buf_deinit(&keys);
    return status;
}

struct view_counts bands_count(const struct database *d, uint64_t bands)
{
    _Static_assert(BAND_COUNT == 8 * sizeof bands, "each band has a bit");
    struct view_counts counts = {0};
    for (unsigned band = 0; band < BAND_END; band++) {
        if ((bands >> (band == BAND_NONE ? 0 : band) & 1u) != 0) {
            counts.keys += d->bands[band].keys;
            counts.expiring += d->bands[band].expiring;
        }
    }
    return counts;
}

struct expiry_tally bands_tally(const struct database *d, uint64_t bands)
{
    struct expiry_tally sum = {0};
    for (unsigned band = 0; d->expiring > 0 && band < BAND_COUNT; band++) {
        if ((bands >> band & 1u) != 0) {
            expiry_tally_add(&sum, d->bands[band].tally, 1);
        }
    }
    if (d->untallied > 0) {
        uint64_t average = sum.keys > 0 ? sum.seconds / sum.keys : 0;
        sum.keys = bands_count(d, bands).expiring;
        sum.seconds = average * sum.keys;
    }
    return sum;
}
