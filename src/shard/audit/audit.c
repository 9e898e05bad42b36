/* This file serves tests. It checks pages and bands against the objects, and hashes the state. */
#include "base/level.h"
#include "model/keyspace/bands.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/tree/tree.h"
#include "model/keyspace/type.h"
#include "shard/shard_internal.h"

struct audit {
    const struct shard *shard;
    struct omap owned; /* the row keys that the objects call for; objects sort before them */
    uint64_t found;    /* how many of those exist */
    struct band bands[DATABASES_STORED][BAND_END];
    uint64_t before_next[DATABASES_STORED][BAND_END]; /* index rows before front.next */
    uint64_t uncounted[DATABASES_STORED];
    uint64_t bytes[DATABASES_STORED];
    uint64_t estimates;
    uint64_t overlaid; /* rows of an overlay */
    uint64_t hash;
};

typedef bool check_fn(struct audit *a, const struct omap_item *row);

static bool each_between(struct audit *a, struct buf *from, struct bytes to, check_fn *check)
{
    struct omap_item row;
    enum status status;
    while ((status = store_seek(a->shard->store, buf_bytes(from), ROW_GENERATION_BYTES, &row)) ==
               STATUS_OK &&
           bytes_compare(row.key, to) < 0) {
        buf_clear(from, SIZE_MAX);
        buf_append_bytes(from, row.key);
        buf_append(from, "", 1); /* the next possible key */
        if (!check(a, &row)) {
            return false;
        }
    }
    return status == STATUS_OK || status == STATUS_NOT_FOUND;
}

/*
 * Returns true if `check` accepts all rows but the head rows, and no claimed row is missing. Unless
 * other groups may have rows in the generation, that includes any row of a wrong flush epoch.
 */
static bool each_row(struct audit *a, check_fn *check)
{
    const struct shard *s = a->shard;
    bool was_starting = s->store->is_starting;
    bool is_sound = true;
    struct buf from = buf_empty(BUF_UNBOUNDED);
    struct buf to = buf_empty(BUF_UNBOUNDED);
    s->store->is_starting = true; /* In this mode the store may block, and returns damage. */
    if (s->saved.home.bounds.end == 0) {
        row_key_append_head_end(&from, s->options.group, s->saved.generation);
        row_key_append_generation(&to, s->options.group + 1, 0);
        is_sound = each_between(a, &from, buf_bytes(&to), check);
    } else {
        for (unsigned i = 0; i < DATABASE_KINDS * DATABASES_STORED && is_sound; i++) {
            struct keyspace space = shard_keyspace(s, (uint8_t)(i % DATABASES_STORED));
            row_key_range(&space, database_kind(i / DATABASES_STORED), &from, &to);
            is_sound = each_between(a, &from, buf_bytes(&to), check);
        }
        if (is_sound && s->state.history.end > 0) {
            buf_clear(&from, SIZE_MAX);
            buf_clear(&to, SIZE_MAX);
            row_key_append_history(&from, &s->saved.home, 0);
            row_key_append_history(&to, &s->saved.home, UINT64_MAX);
            is_sound = each_between(a, &from, buf_bytes(&to), check);
        }
    }
    s->store->is_starting = was_starting;
    is_sound = is_sound && a->found == a->owned.count;
    buf_deinit(&from);
    buf_deinit(&to);
    omap_deinit(&a->owned);
    return is_sound;
}

uint64_t shard_stored_rows(const struct shard *s)
{
    uint64_t count = history_rows(&s->state.history);
    for (unsigned i = 0; i < DATABASE_KINDS * DATABASES_STORED; i++) {
        count += database_rows(&s->state.databases[i % DATABASES_STORED], i / DATABASES_STORED);
    }
    return count;
}

static bool is_owned(struct audit *a, struct bytes row_key)
{
    a->found++;
    return omap_has(&a->owned, row_key);
}

/* ---- pages ----------------------------------------------------------------------------------- */

/* Adds the row keys of an extent's pages from `first` on. Returns false if one has an owner. */
static bool claim_extent(struct audit *a,
                         struct keyspace space,
                         const struct extent *extent,
                         uint32_t first)
{
    uint64_t before = a->owned.count;
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    for (uint32_t i = first; i < extent->count; i++) {
        struct page_name name = extent_page(extent, i);
        buf_clear(&key, SIZE_MAX);
        row_key_append_page(&key, &space, &name);
        omap_put(&a->owned, buf_bytes(&key), NULL);
    }
    buf_deinit(&key);
    return a->owned.count == before + extent->count - first;
}

/* Does the same for an object, and also returns false if its pages are misplaced. */
static bool claim_pages(struct audit *a, const struct omap_item *row)
{
    struct keyspace space;
    struct object object;
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    bool is_sound = row_key_decode(row->key, &space, &key) == STATUS_OK &&
                    object_of_row(row->value, &object) == STATUS_OK &&
                    extent_is_settled(&object.extent, buf_bytes(&key));
    buf_deinit(&key);
    return is_sound && claim_extent(a, space, &object.extent, 0);
}

static bool check_pages(struct audit *a, const struct omap_item *row)
{
    uint8_t kind = row->key.data[ROW_GENERATION_BYTES];
    if (overlay_owns_row(row->key)) {
        a->overlaid++;
        return a->shard->state.overlay.staged_pages > 0;
    }
    if (kind == ROW_KIND_PAGE) {
        return is_owned(a, row->key);
    }
    return kind == ROW_KIND_OBJECT ? claim_pages(a, row) : kind != ROW_KIND_CHORE;
}

/* Adds the row keys of the pages that a piece has staged, unless a flush has dropped them. */
static void claim_staged(struct audit *a, struct bytes effects)
{
    struct effect stage;
    if (effect_take(&effects, &stage) == STATUS_OK && stage.kind == EFFECT_STAGE &&
        stage.epoch == a->shard->state.databases[stage.database].epoch) {
        struct extent extent = {stage.name.extent, stage.name.number + 1, .slot = stage.name.slot};
        (void)claim_extent(a, shard_keyspace(a->shard, stage.database), &extent, 0);
    }
}

/*
 * Between two portions of a delta, the applied changes are gone, and an object's new pages may
 * still lack its row. Without chores and votes, only their database has other garbage.
 */
static void claim_delta(struct audit *a, const struct loading_state *load)
{
    const struct shard *s = a->shard;
    const struct loading_staged *staged = &load->progress.staged;
    (void)claim_extent(a, shard_keyspace(s, DATABASE_STAGED), &staged->changes, staged->first);
    for (uint8_t i = 0; load->order.delta.stage == DELTA_APPLYING && i < DATABASES_STORED; i++) {
        if (i != DATABASE_STAGED && s->state.databases[i].garbage > 0) {
            uint32_t first = staged->open.count - staged->taken;
            (void)claim_extent(a, shard_keyspace(s, i), &staged->open, first);
        }
    }
}

bool shard_audit_pages(const struct shard *s)
{
    struct shard_page_counts counts = shard_page_counts(s);
    struct audit a = {.shard = s};
    if (counts.chores > 0) {
        return false;
    }
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        claim_staged(&a, p.record.effects);
    }
    const struct loading_progress *load = &s->state.load.progress;
    (void)claim_extent(&a, shard_keyspace(s, loading_last_database(load)), &load->pages, 0);
    (void)claim_extent(&a, shard_keyspace(s, 0), &load->pieces, 0);
    claim_delta(&a, &s->state.load);
    uint64_t staged = a.owned.count;
    return each_row(&a, check_pages) && counts.garbage == staged + a.overlaid &&
           a.found == counts.pages + staged;
}

/* ---- bands ----------------------------------------------------------------------------------- */

/* Counts an object and claims its index row. Returns false if that lies before its front. */
static bool claim_band(struct audit *a, const struct keyspace *space, struct bytes key, uint64_t ms)
{
    const struct fronts *fronts = a->shard->apply.view.fronts[space->database];
    struct expiry_point at = {.ms = ms, .place = place_of_key(key)};
    unsigned band = database_band(&a->shard->state.databases[space->database], at.place);
    struct front front = fronts != NULL ? fronts->bands[band] : (struct front){0};
    struct buf row_key = buf_empty(ROW_KEY_BYTES_MAX);
    a->bands[space->database][band].keys++;
    if (ms == 0) {
        return true;
    }
    a->bands[space->database][band].expiring++;
    a->before_next[space->database][band] += expiry_is_before(at, front.next) ? 1 : 0;
    row_key_append_expiry(&row_key, space, band, ms, key);
    omap_put(&a->owned, buf_bytes(&row_key), NULL);
    buf_deinit(&row_key);
    return !expiry_is_before(at, front.first) &&
           (front.between == 0 || front.between >= a->before_next[space->database][band]);
}

static void count_size(struct audit *a, uint8_t database, struct bytes key, const struct object *o)
{
    const struct database *d = &a->shard->state.databases[database];
    struct band *band = &a->bands[database][slot_of_key(key) / BAND_SLOTS];
    if (a->shard->state.level >= LEVEL_SPLITS && database_counts(d, place_of_key(key))) {
        band->pages += o->extent.count;
        band->bytes += bands_bytes_of(key, o);
    } else {
        a->uncounted[database]++;
    }
    if (database_tallies(d, place_of_key(key))) {
        expiry_tally_add(&band->tally, expiry_tally_of(o), 1);
    }
}

static bool check_bands(struct audit *a, const struct omap_item *row)
{
    uint8_t kind = row->key.data[ROW_GENERATION_BYTES];
    struct keyspace space;
    struct object object;
    struct buf key;
    if (kind != ROW_KIND_OBJECT) {
        return kind != ROW_KIND_EXPIRY || is_owned(a, row->key);
    }
    buf_init(&key, ROW_KEY_BYTES_MAX);
    bool is_sound = row_key_decode(row->key, &space, &key) == STATUS_OK &&
                    object_of_row(row->value, &object) == STATUS_OK &&
                    claim_band(a, &space, buf_bytes(&key), object_due_ms(&object));
    if (is_sound) {
        count_size(a, space.database, buf_bytes(&key), &object);
    }
    buf_deinit(&key);
    return is_sound;
}

bool shard_audit_bands(const struct shard *s)
{
    struct audit a = {.shard = s};
    bool is_sound = each_row(&a, check_bands);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &s->state.databases[i];
        is_sound = is_sound && a.uncounted[i] == d->uncounted &&
                   memcmp(a.bands[i], d->bands, sizeof a.bands[i]) == 0;
    }
    return is_sound;
}

/* ---- bytes ----------------------------------------------------------------------------------- */

/* This view reads pages straight from the store. */
struct stored_pages {
    struct view view;
    struct store *store;
    struct keyspace space;
};

static enum status get_stored(struct view *view, const struct page_name *name, struct blob **out)
{
    struct stored_pages *p = container_of(view, struct stored_pages, view);
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    row_key_append_page(&key, &p->space, name);
    enum status status = store_get(p->store, buf_bytes(&key), out);
    buf_deinit(&key);
    return status == STATUS_OK ? status : STATUS_NOT_FOUND;
}

static void on_damaged(struct view *view)
{
    (void)view; /* The status of the tree tells of it. */
}

static bool check_leaves(struct audit *a, const struct keyspace *space, const struct object *o)
{
    static const struct view_ops ops = {.get_page = get_stored, .damaged = on_damaged};
    struct stored_pages pages = {{.ops = &ops}, a->shard->store, *space};
    struct tree t;
    uint64_t bytes = 0;
    bool is_sound = true;
    tree_open(&t, &pages.view, (struct bytes){0}, o);
    tree_range(&t, 0, t.count, TREE_FORWARD);
    for (struct item item; is_sound && tree_next(&t, &item);) {
        uint32_t said = block_link(t.path[1].block, t.path[1].at).bytes;
        is_sound = said == 0 || said + BLOCK_HEADER_BYTES == t.path[0].block.size;
        bytes += block_item_bytes(&item);
    }
    is_sound = is_sound && tree_is_good(&t);
    tree_close(&t);
    a->estimates += bytes != o->item_bytes ? 1 : 0;
    return is_sound;
}

/* This goes by the stored rows, and so does without bands_bytes_of. */
static bool check_bytes(struct audit *a, const struct omap_item *row)
{
    struct blob *value = blob_ref(row->value);
    struct keyspace space = {0};
    struct object o;
    struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
    uint64_t bytes = 0;
    uint64_t due_ms = 0;
    bool is_sound = true;
    if (row_key_decode_expiry(row->key, &space, &due_ms, &key) == STATUS_OK) {
        bytes = ROW_KEY_EXPIRY_PREFIX_BYTES + key.size;
    } else if (row_key_decode(row->key, &space, &key) == STATUS_OK &&
               object_of_row(value, &o) == STATUS_OK) {
        bytes = ROW_KEY_PREFIX_BYTES + key.size + value->size + o.item_bytes;
        if (!type_is_tree(o.type)) {
            bytes += (uint64_t)o.extent.count * type_page_bytes(o.type);
        } else if (object_has_pages(&o)) {
            bytes += o.item_bytes == 0 ? (uint64_t)o.extent.count * LIMIT_PAGE_BYTES : 0;
            is_sound = check_leaves(a, &space, &o);
        }
    }
    const struct database *d = &a->shard->state.databases[space.database];
    if (bytes > 0 && database_counts(d, place_of_key(buf_bytes(&key)))) {
        a->bytes[space.database] += bytes;
    }
    buf_deinit(&key);
    blob_unref(value);
    return is_sound;
}

bool shard_audit_bytes(const struct shard *s, uint64_t *out_estimates)
{
    struct audit a = {.shard = s};
    bool is_sound = each_row(&a, check_bytes);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        is_sound = is_sound && a.bytes[i] == s->state.databases[i].bytes;
    }
    *out_estimates = a.estimates;
    return is_sound;
}

/* ---- the digest ------------------------------------------------------------------------------ */

static bool hash_row(struct audit *a, const struct omap_item *row)
{
    a->hash = scrub_mix_row(a->hash, row->key, row->value);
    return true;
}

uint64_t shard_hash(const struct shard *s)
{
    struct audit a = {.shard = s, .hash = shard_hash_head(s)};
    return each_row(&a, hash_row) ? a.hash : 0;
}
