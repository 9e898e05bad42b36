/*
 * This file checks the records of a delta, and turns them into effects that wait in staged pages.
 * Each page of an object gets a staged page of its own, where the verifier can find it again. The
 * object's row comes behind them, and shares a staged page with the following rows.
 *
 * A patch is checked without the pages that it leaves alone. The stored object has a balance of 0
 * (keyspace/verify.h), so the new row and pages must have the same as those that they replace.
 */
#include "base/level.h"
#include "model/keyspace/pages.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/type.h"
#include "model/keyspace/verify.h"
#include "shard/loading/fill.h"
#include "shard/standby/standby.h"

#define UNFIT "ERR the records have a patch that does not fit the standby's object"
/* A task lets go of the rows that it has looked up once they have this size. */
#define KEPT_BYTES_MAX (16u * MIB)
/*
 * All groups together apply so many bytes of records while reads wait, which spares small deltas an
 * overlay. The number decides the state after an entry, so it belongs to a level.
 */
#define HELD_BYTES_MAX (256u * KIB)

struct staging {
    struct view arrived; /* The verifier reads the pages of a whole object through this. */
    struct blob *lent;   /* the last of those */
    struct fill *fill;
    struct bytes records; /* that are left */
    uint32_t count;       /* of those that are taken */
    struct buf page;      /* the staged page that is being written */
    struct backup_record owner;
    struct object stored; /* what its key has now; all zeros if that is absent or to be flushed */
    struct object old;    /* the same for a patch, and otherwise all zeros */
    uint64_t kept_bytes;
};

/* ---- staged pages ---------------------------------------------------------------------------- */

static bool close_page(struct staging *g)
{
    if (g->page.size == 0) {
        return true;
    }
    struct blob *page = view_copy_blob(g->fill->view, buf_bytes(&g->page));
    buf_append(&g->fill->pages, &page, sizeof(struct blob *));
    buf_clear(&g->page, SIZE_MAX);
    return page != NULL;
}

static void append_old(struct buf *out, bool has_old, const struct object *old)
{
    struct object head = *old;
    head.value = (struct bytes){0};
    buf_append_u8(out, has_old ? (uint8_t)object_size(&head) : 0);
    if (has_old) {
        object_encode(&head, encoder_append(out, object_size(&head)).at);
        buf_append_u32(out, (uint32_t)old->value.size);
    }
}

static bool add_effect(struct staging *g, enum staged_kind kind, const struct effect *e)
{
    const uint8_t header[STAGED_HEADER_BYTES] = {g->owner.key.database, (uint8_t)kind};
    if (g->page.size == 0 || memcmp(g->page.data, header, sizeof header) != 0) {
        if (!close_page(g)) {
            return false;
        }
        buf_append(&g->page, header, sizeof header);
    }
    if (!effect_write(g->fill->view, &g->page, e)) {
        return false;
    }
    append_old(&g->page, kind == STAGED_ROWS && g->stored.version != 0, &g->stored);
    return kind == STAGED_ROWS || close_page(g);
}

bool staged_change_take(struct bytes *rest, struct staged_change *out)
{
    struct decoder d = decoder_of(*rest);
    decoder_require(&d, effect_take(&d.rest, &out->effect) == STATUS_OK);
    uint8_t size = decode_u8(&d);
    out->has_old = size > 0;
    if (out->has_old) {
        decoder_require(&d, object_decode(decode_bytes(&d, size), &out->old) == STATUS_OK);
        out->old.value = (struct bytes){.size = decode_u32(&d)};
    }
    *rest = d.rest;
    return !d.has_failed;
}

struct bytes standby_row_key(struct shard *s, uint8_t database, const struct effect *e)
{
    if (e->kind != EFFECT_PAGE) {
        return shard_row_key(s, database, e->key);
    }
    struct keyspace space = shard_keyspace(s, database);
    buf_clear(&s->row_key, SIZE_MAX);
    row_key_append_page(&s->row_key, &space, &e->name);
    return buf_bytes(&s->row_key);
}

/* Returns the last effect of a staged page. */
static struct effect last_effect(const struct blob *page)
{
    struct bytes rest = bytes_from(blob_bytes(page), STAGED_HEADER_BYTES);
    struct effect last = {0};
    for (struct staged_change c; staged_change_take(&rest, &c);) {
        last = c.effect;
    }
    return last;
}

/* The object's pages are the last that are staged, by earlier commands and then by this one. */
static enum status get_arrived(struct view *view,
                               const struct page_name *name,
                               struct blob **out_page)
{
    struct staging *g = container_of(view, struct staging, arrived);
    const struct fill *f = g->fill;
    const struct loading_staged *staged = &f->next.staged;
    struct blob **own = (void *)f->pages.data;
    struct blob *page = NULL;
    uint32_t end = staged->changes.count + (uint32_t)(f->pages.size / sizeof(struct blob *));
    uint32_t number = end - staged->taken + name->number;
    ensure(name->number < staged->taken);
    if (number >= staged->changes.count) {
        page = own[number - staged->changes.count];
    } else if (number >= standby_overlaid_from(f->shard)) {
        struct effect e = {EFFECT_PAGE, .name = extent_page(&staged->open, name->number)};
        struct bytes row_key = standby_row_key(f->shard, g->owner.key.database, &e);
        return overlay_get(&f->shard->apply.view, row_key, out_page);
    } else {
        enum status status = fill_get_page(f, DATABASE_STAGED, &staged->changes, number, &page);
        if (status != STATUS_OK) {
            return status;
        }
    }
    blob_unref(g->lent);
    *out_page = g->lent = blob_copy(last_effect(page).page);
    return STATUS_OK;
}

/* ---- objects --------------------------------------------------------------------------------- */

static bool is_patch(const struct staging *g)
{
    return g->owner.kind == BACKUP_PATCH;
}

static bool lacks_pages(const struct staging *g)
{
    return g->fill->next.staged.taken <
           (is_patch(g) ? g->owner.number : g->owner.object.extent.count);
}

static bool take_record(struct staging *g, struct backup_record *out)
{
    if (g->count++ == LOAD_FILL_RECORDS_MAX) {
        return fill_fail(g->fill, FILL_TOO_MANY);
    }
    return backup_record_take(&g->records, out) == STATUS_OK || fill_fail(g->fill, FILL_MALFORMED);
}

/* Has the rows of the following keys come with the same fetch. */
static void look_ahead(const struct staging *g, struct view_local *v)
{
    struct bytes rest = g->records;
    struct backup_record r;
    for (uint32_t i = g->count;
         i < LOAD_FILL_RECORDS_MAX && backup_record_take(&rest, &r) == STATUS_OK;
         i++) {
        if (backup_has_key(r.kind) && r.key.database == g->owner.key.database) {
            enum status status = view_local_find(v, r.key.name, &r.object);
            (void)status; /* The view has noted a miss. */
        }
    }
}

static bool find_stored(struct staging *g)
{
    struct shard *s = g->fill->shard;
    struct view_local *v = &s->apply.view;
    g->stored = (struct object){0};
    if ((s->state.load.order.delta.flushed & 1u << g->owner.key.database) != 0) {
        return true;
    }
    if (g->kept_bytes > KEPT_BYTES_MAX) {
        view_local_set_keeping(v, v->is_keeping);
        g->kept_bytes = 0;
    }
    view_select(&v->base, g->owner.key.database);
    while (view_local_find(v, g->owner.key.name, &g->stored) == STATUS_NOT_CACHED) {
        if (v->is_keeping) {
            look_ahead(g, v);
        }
        if (!view_pause(&v->base)) {
            return false;
        }
    }
    g->kept_bytes += g->stored.value.size;
    return true;
}

/* An extent never shrinks. An object that does gets a new one, and so comes whole. */
static bool fits_stored(struct staging *g)
{
    struct fill *f = g->fill;
    const struct object *new = &g->owner.object;
    g->old = g->stored;
    return (g->old.type == new->type &&object_has_pages(&g->old) &&
            g->old.extent.count <= new->extent.count &&
            (type_is_tree(new->type) || string_size_of(&g->old) <= string_size_of(new))) ||
           fill_fail(f, UNFIT);
}

/* Shows the verifier a page that the patch replaces. The next ones come with the same fetch. */
static bool weigh_old_page(struct staging *g, struct verifier *before, uint32_t number)
{
    struct bytes rest = g->records;
    struct backup_record r;
    struct pages p;
    pages_open(&p, g->fill->view, g->owner.key.name, &g->old.extent);
    struct blob *page = pages_peek(&p, number);
    for (unsigned i = 0;
         page == NULL && i < PAGES_AHEAD_MAX && backup_record_take(&rest, &r) == STATUS_OK &&
         r.kind == BACKUP_PATCH_PAGE && r.number < g->old.extent.count;
         i++) {
        blob_unref(pages_peek(&p, r.number));
    }
    page = page != NULL ? page : pages_get(&p, number);
    if (page != NULL) {
        verifier_page(before, number, blob_bytes(page));
    }
    blob_unref(page);
    pages_close(&p);
    return p.status == STATUS_OK;
}

static bool take_page(struct staging *g, struct verifier *after, struct verifier *before)
{
    struct loading_staged *staged = &g->fill->next.staged;
    struct backup_record r;
    if (!take_record(g, &r)) {
        return false;
    }
    uint32_t number = is_patch(g) ? r.number : staged->taken;
    if (r.kind != (is_patch(g) ? BACKUP_PATCH_PAGE : BACKUP_PAGE) || number < staged->open.count ||
        number >= g->owner.object.extent.count) {
        return fill_fail(g->fill, FILL_MALFORMED);
    }
    if (number > MAX(staged->open.count, g->old.extent.count)) {
        return fill_fail(g->fill, UNFIT);
    }
    if (staged->taken++ == 0) {
        staged->open = is_patch(g)
                           ? g->old.extent
                           : fill_new_extent(g->fill->shard, slot_of_key(g->owner.key.name));
    }
    staged->open.count = number + 1;
    verifier_page(after, number, r.bytes);
    struct effect e = {EFFECT_PAGE, .name = extent_page(&staged->open, number), .page = r.bytes};
    if (number >= g->old.extent.count) {
        return add_effect(g, STAGED_NEW_PAGE, &e);
    }
    return weigh_old_page(g, before, number) && add_effect(g, STAGED_CHANGED_PAGE, &e);
}

/* Takes as many of the owner's pages as are there. */
static bool verify(struct staging *g)
{
    struct fill *f = g->fill;
    struct verifier after;
    struct verifier before;
    static const struct object nothing = {.type = OBJECT_TYPE_STRING};
    bool is_good = true;
    verifier_open(&after, f->view->execution, &g->owner.object);
    verifier_open(&before, f->view->execution, is_patch(g) ? &g->old : &nothing);
    if (f->next.open_hash != 0) {
        after.balance = f->next.balance;
        before.balance = 0;
    }
    while (is_good && lacks_pages(g) && g->records.size > 0) {
        is_good = take_page(g, &after, &before);
    }
    if (is_good && !lacks_pages(g) && !is_patch(g)) {
        verifier_finish(&after, &g->arrived);
    }
    enum status old_status = verifier_close(&before);
    enum status status = verifier_close(&after);
    if (status == STATUS_NOT_CACHED || old_status == STATUS_NOT_CACHED) {
        return fill_fail(f, NULL); /* Which error comes first must not depend on pauses. */
    }
    if (verifier_measures(f->view, &g->owner.object)) {
        g->owner.object.item_bytes =
            is_patch(g) ? g->old.item_bytes : tree_storable_bytes(after.item_bytes);
    }
    f->next.balance = after.balance - before.balance;
    return is_good &&
           ((status == STATUS_OK && old_status == STATUS_OK) || fill_fail(f, FILL_UNSOUND));
}

static bool take_object(struct staging *g, struct bytes encoded)
{
    struct fill *f = g->fill;
    struct loading_staged *staged = &f->next.staged;
    g->old = (struct object){0};
    if ((g->owner.kind != BACKUP_OBJECT && !is_patch(g)) || !fill_fits_database(f, &g->owner)) {
        return fill_fail(f, FILL_MALFORMED);
    }
    if (!find_stored(g) || (is_patch(g) && !fits_stored(g)) || !verify(g)) {
        return false;
    }
    if (lacks_pages(g)) {
        f->next.open_hash = fill_hash_of(encoded);
        return true;
    }
    struct effect put = {EFFECT_PUT, .key = g->owner.key.name, .object = g->owner.object};
    put.object.extent = staged->open.count > g->old.extent.count ? staged->open : g->old.extent;
    if (f->next.balance != 0 || put.object.extent.count != g->owner.object.extent.count) {
        return fill_fail(f, UNFIT);
    }
    f->next.open_hash = 0;
    staged->open = (struct extent){0};
    staged->taken = 0;
    return add_effect(g, STAGED_ROWS, &put);
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* A patch is checked against the stored object, so no earlier record may have the same key. */
static bool follows_staged(struct staging *g)
{
    struct fill *f = g->fill;
    struct blob *page = standby_get_staged(f->shard, f->next.staged.changes.count - 1);
    bool follows = page != NULL && (bytes_compare(last_effect(page).key, g->owner.key.name) < 0 ||
                                    fill_fail(f, FILL_MALFORMED));
    blob_unref(page);
    return follows;
}

static bool take_key(struct staging *g)
{
    struct fill *f = g->fill;
    struct bytes encoded = g->records;
    struct backup_key previous = g->owner.key;
    bool has_previous = backup_has_key(g->owner.kind);
    uint64_t last = f->next.last;
    if (!take_record(g, &g->owner) ||
        !(backup_has_key(g->owner.kind) || fill_fail(f, FILL_MALFORMED)) ||
        !fill_check_key(f, g->owner.key, has_previous ? &previous : NULL) ||
        (!has_previous && f->next.last == last && !follows_staged(g))) {
        return false;
    }
    if (g->owner.kind == BACKUP_DELETED) {
        return find_stored(g) &&
               add_effect(g,
                          STAGED_ROWS,
                          &(struct effect){EFFECT_DELETE, .key = g->owner.key.name});
    }
    encoded.size -= g->records.size;
    return take_object(g, encoded);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* An overlay ends as a dropped range, which is no further cost for a delta that flushes. */
static bool needs_overlay(const struct shard *s, uint64_t more_bytes)
{
    const struct loading_state *load = &s->state.load;
    uint64_t slots = (uint64_t)(s->state.range.end - s->state.range.first);
    return s->state.level >= LEVEL_STANDBY_READS && loading_is_standby(load) &&
           (s->state.overlay.staged_pages > 0 || load->order.delta.flushed != 0 ||
            load->progress.bytes + more_bytes > HELD_BYTES_MAX / SLOT_COUNT * slots);
}

/* Puts the rows of a staged page into the overlay. Returns a new page that only names them. */
static struct blob *move_to_overlay(struct staging *g, const struct blob *page)
{
    struct shard *s = g->fill->shard;
    struct view_local *v = &s->apply.view;
    struct bytes rest = bytes_from(blob_bytes(page), STAGED_HEADER_BYTES);
    s->state.overlay.slot = s->state.range.first;
    s->state.overlay.staged_pages++;
    view_select(&v->base, page->data[0]);
    buf_clear(&g->page, SIZE_MAX);
    buf_append(&g->page, page->data, STAGED_HEADER_BYTES);
    for (struct staged_change c = {0}; staged_change_take(&rest, &c);) {
        const struct effect *e = &c.effect;
        if (e->kind == EFFECT_PAGE) {
            overlay_put_page(v, &e->name, e->page);
            effect_append(&g->page, &(struct effect){EFFECT_PAGE, .name = e->name});
        } else {
            const struct object *new = e->kind == EFFECT_PUT ? &e->object : NULL;
            overlay_put_object(&s->state.overlay, v, e->key, c.has_old ? &c.old : NULL, new);
            effect_append(&g->page, &(struct effect){EFFECT_DELETE, .key = e->key});
        }
        append_old(&g->page, c.has_old, &c.old);
    }
    return blob_copy(buf_bytes(&g->page));
}

bool standby_stage(struct fill *f, struct bytes records)
{
    static const struct view_ops ops = {.get_page = get_arrived};
    struct staging g = {{.ops = &ops}, .fill = f, .records = records};
    struct shard *s = f->shard;
    struct bytes open = f->head.open;
    buf_init(&g.page, BUF_UNBOUNDED);
    bool is_good = open.size == 0 || (backup_record_take(&open, &g.owner) == STATUS_OK
                                          ? take_object(&g, f->head.open)
                                          : fill_fail(f, FILL_MALFORMED));
    while (is_good && g.records.size > 0) {
        is_good = take_key(&g);
    }
    is_good = is_good && close_page(&g);
    struct blob **pages = (void *)f->pages.data;
    bool is_overlaid = needs_overlay(s, records.size);
    for (size_t i = 0; is_good && i < f->pages.size / sizeof(struct blob *); i++) {
        struct blob *page = is_overlaid ? move_to_overlay(&g, pages[i]) : blob_ref(pages[i]);
        view_select(f->view, DATABASE_STAGED);
        fill_add_page(s, &f->next.staged.changes, s->state.range.first, page);
    }
    blob_unref(g.lent);
    buf_deinit(&g.page);
    return is_good;
}
