/*
 * This file applies the staged changes of a decided delta. Each LOADSTEP of the stage APPLYING
 * takes one portion. A gateway sends the first, and the leader proposes the others. Nothing can
 * fail here, because no row has changed since the records were checked (STANDBY-1).
 *
 * Reads wait only for the first changes. The others of a large delta are in an overlay, which is
 * revealed before they are applied (STANDBY-9).
 */
#include "model/keyspace/pages.h"
#include "shard/standby/standby.h"

/* A portion ends at one of these. They decide the state after an entry, so they belong to a level.
 */
#define PORTION_EFFECTS 2048u
#define PORTION_EFFECTS_MIN 256u
#define PORTION_PAGES 64u
#define PORTION_BYTES (512u * KIB)
#define ENTRY_PORTIONS 16u
/* A portion takes about so long. */
#define PORTION_MS 5u

struct portion {
    struct shard *shard;
    struct blob *pages[PORTION_PAGES];
    uint32_t page_count;
    uint32_t effects;
    uint64_t bytes;
    /* With a visible overlay, these have a sized row key and a struct blob * for each effect. */
    struct buf row_keys;
    struct buf rows;
    uint32_t rows_written;
};

struct blob *standby_get_staged(struct shard *s, uint32_t number)
{
    const struct extent *changes = &s->state.load.progress.staged.changes;
    struct pages p;
    view_select(&s->apply.view.base, DATABASE_STAGED);
    pages_open(&p, &s->apply.view.base, (struct bytes){0}, changes);
    struct blob *page = pages_get_towards(&p, number, changes->count - 1);
    if (page != NULL && (page->size <= STAGED_HEADER_BYTES || !database_has_rows(page->data[0]))) {
        pages_damaged(&p);
        blob_unref(page);
        page = NULL;
    }
    pages_close(&p);
    return page;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* A read may wait for a portion of each group on its node, so the groups share that time. */
static uint32_t effects_max(const struct shard *s)
{
    uint32_t share =
        PORTION_EFFECTS * (uint32_t)(s->state.range.end - s->state.range.first) / SLOT_COUNT;
    return overlay_is_visible(&s->state.overlay) ? MAX(share, PORTION_EFFECTS_MIN)
                                                 : PORTION_EFFECTS;
}

static bool is_full(const struct portion *p)
{
    return p->effects == effects_max(p->shard) || p->bytes >= PORTION_BYTES;
}

static bool read_page(struct portion *p, const struct blob *page, uint32_t offset)
{
    struct view *view = &p->shard->apply.view.base;
    struct bytes rest = bytes_from(blob_bytes(page), STAGED_HEADER_BYTES + offset);
    while (rest.size > 0 && !is_full(p)) {
        struct staged_change c;
        size_t before = rest.size;
        if (!staged_change_take(&rest, &c)) {
            view->ops->damaged(view);
            return false;
        }
        if (overlay_is_visible(&p->shard->state.overlay)) {
            buf_append_sized(&p->row_keys, standby_row_key(p->shard, page->data[0], &c.effect));
        }
        p->effects++;
        p->bytes += before - rest.size;
    }
    return true;
}

/* Has the following rows come with the same fetch. */
static void look_ahead(struct view_local *v, struct decoder row_keys)
{
    uint64_t bytes = 0;
    while (v->is_keeping && row_keys.rest.size > 0 && bytes < PORTION_BYTES) {
        struct blob *row = NULL;
        bytes += overlay_get(v, decode_sized(&row_keys), &row) == STATUS_OK ? row->size : 0;
    }
}

/* Only the rows show how large the changes are, so the portion may end earlier. */
static bool read_overlay(struct portion *p)
{
    struct view_local *v = &p->shard->apply.view;
    struct decoder row_keys = decoder_of(buf_bytes(&p->row_keys));
    p->effects = 0;
    p->bytes = 0;
    while (row_keys.rest.size > 0 && !is_full(p)) {
        struct bytes row_key = decode_sized(&row_keys);
        struct blob *row = NULL;
        while (overlay_get(v, row_key, &row) != STATUS_OK) {
            look_ahead(v, row_keys);
            if (!view_pause(&v->base)) {
                return false;
            }
        }
        if (row_key.data[ROW_GENERATION_BYTES] == ROW_KIND_OBJECT &&
            object_of_row(row, &(struct object){0}) != STATUS_OK) {
            v->base.ops->damaged(&v->base);
            return false;
        }
        row = blob_ref(row);
        buf_append(&p->rows, &row, sizeof(struct blob *));
        p->effects++;
        p->bytes += row->size;
    }
    return true;
}

static bool read_portion(struct portion *p)
{
    const struct loading_staged *staged = &p->shard->state.load.progress.staged;
    bool is_overlaid = overlay_is_visible(&p->shard->state.overlay);
    uint32_t end = is_overlaid ? staged->changes.count : standby_overlaid_from(p->shard);
    for (uint32_t number = staged->first;
         number < end && p->page_count < PORTION_PAGES && !is_full(p);
         number++) {
        struct blob *page = standby_get_staged(p->shard, number);
        p->pages[p->page_count++] = page;
        if (page == NULL || !read_page(p, page, number == staged->first ? staged->offset : 0)) {
            return false;
        }
    }
    return !is_overlaid || read_overlay(p);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void begin(struct shard *s)
{
    struct loading_state *load = &s->state.load;
    ensure(participant_prepared_count(s->state.participant) == 0);
    ensure(!loading_is_inside_object(load));
    load->order.delta.stage = DELTA_APPLYING;
    load->has_gap &= load->order.delta.flushed != LOAD_FLUSHES_ALL;
    s->state.operations = MAX(s->state.operations, load->order.floor);
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        if ((load->order.delta.flushed & 1u << i) != 0) {
            view_select(&s->apply.view.base, i);
            view_flush(&s->apply.view.base);
        }
    }
}

/* Here `open` names the extent that lacks its row, and `taken` counts its new pages. */
static void write_change(struct shard *s, const struct staged_change *c, enum staged_kind kind)
{
    const struct effect *e = &c->effect;
    struct view_local *v = &s->apply.view;
    struct loading_staged *staged = &s->state.load.progress.staged;
    struct database *d = &s->state.databases[v->space.database];
    v->execution.work += WORK_PAGE;
    if (e->kind == EFFECT_PAGE) {
        v->base.ops->put_page(&v->base, &e->name, blob_copy(e->page));
        staged->open = (struct extent){e->name.extent, e->name.number + 1, .slot = e->name.slot};
        staged->taken += kind == STAGED_NEW_PAGE ? 1 : 0;
        d->garbage += kind == STAGED_NEW_PAGE ? 1 : 0;
        return;
    }
    ensure(d->garbage >= staged->taken);
    d->garbage -= staged->taken;
    staged->taken = 0;
    staged->open = (struct extent){0};
    if (c->has_old) {
        view_local_replace(v, e->key, &c->old, e->kind == EFFECT_PUT ? &e->object : NULL);
    } else if (e->kind == EFFECT_PUT) {
        view_local_create(v, e->key, &e->object);
    }
}

/* An object keeps the version under which clients have already seen it. */
static void write_overlaid(struct portion *p, struct staged_change *c, enum staged_kind kind)
{
    struct shard *s = p->shard;
    struct effect *e = &c->effect;
    struct blob **rows = (void *)p->rows.data;
    const struct blob *row = rows[p->rows_written++];
    uint64_t operations = s->state.operations;
    if (e->kind == EFFECT_PAGE) {
        e->page = blob_bytes(row);
    } else {
        enum status status = object_of_row(row, &e->object);
        ensure(status == STATUS_OK); /* read_overlay has checked it. */
        overlay_set_versions(&s->state.overlay, &e->object);
        e->kind = overlay_is_deletion(&e->object) ? EFFECT_DELETE : EFFECT_PUT;
        s->state.operations = e->object.version - 1;
    }
    write_change(s, c, kind);
    s->state.operations = operations;
}

static void write_page(struct portion *p, const struct blob *page)
{
    struct shard *s = p->shard;
    struct view *view = &s->apply.view.base;
    struct loading_staged *staged = &s->state.load.progress.staged;
    struct bytes rest = bytes_from(blob_bytes(page), STAGED_HEADER_BYTES + staged->offset);
    view_select(view, page->data[0]);
    for (struct staged_change c; p->effects > 0 && staged_change_take(&rest, &c); p->effects--) {
        if (p->rows.size > 0) {
            write_overlaid(p, &c, (enum staged_kind)page->data[1]);
        } else {
            write_change(s, &c, (enum staged_kind)page->data[1]);
        }
    }
    staged->offset = rest.size > 0 ? (uint32_t)(page->size - STAGED_HEADER_BYTES - rest.size) : 0;
    if (rest.size == 0) {
        struct page_name name = extent_page(&staged->changes, staged->first++);
        view_select(view, DATABASE_STAGED);
        view->ops->put_page(view, &name, NULL);
        s->state.databases[DATABASE_STAGED].garbage--;
        s->stats->bytes_deleted += page->size;
    }
}

static void end(struct shard *s)
{
    const struct view_local *v = &s->apply.view;
    ensure((v->databases[DATABASE_STAGED].garbage > 0) == overlay_is_visible(v->overlay));
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        ensure(overlay_count(v, i, UINT64_MAX) == v->databases[i].keys);
    }
    shard_fill_end(s);
    s->state.load.order.delta.stage = DELTA_IDLE;
    lock_queue_wake(s);
}

static void portion_deinit(struct portion *p)
{
    struct blob **rows = (void *)p->rows.data;
    for (size_t i = 0; i < p->rows.size / sizeof(struct blob *); i++) {
        blob_unref(rows[i]);
    }
    for (uint32_t i = 0; i < p->page_count; i++) {
        blob_unref(p->pages[i]);
    }
    buf_deinit(&p->rows);
    buf_deinit(&p->row_keys);
}

bool standby_apply(struct shard *s)
{
    struct loading_state *load = &s->state.load;
    struct portion p = {s, .row_keys = buf_empty(BUF_UNBOUNDED), .rows = buf_empty(BUF_UNBOUNDED)};
    bool is_read = read_portion(&p);
    if (is_read && load->order.delta.stage == DELTA_HOLDING) {
        begin(s);
    }
    for (uint32_t i = 0; is_read && i < p.page_count && p.effects > 0; i++) {
        write_page(&p, p.pages[i]);
    }
    portion_deinit(&p);
    if (is_read && load->progress.staged.first == load->progress.staged.changes.count) {
        end(s);
    }
    return is_read;
}

/* It cannot happen within an entry, whose rows have been fetched without those of the overlay. */
void standby_end_entry(struct shard *s)
{
    if (!overlay_is_visible(&s->state.overlay) &&
        s->state.load.progress.staged.first == standby_overlaid_from(s)) {
        reached("standby: an overlay is revealed");
        overlay_reveal(&s->state.overlay, &s->apply.view);
        lock_queue_wake(s);
    }
}

/* A read waits for the entry before it, so that should not take much longer than its commit. */
static unsigned portions_per_entry(const struct shard *s)
{
    return standby_holds(s) ? ENTRY_PORTIONS
                            : MIN(1 + s->env->round_trip_ms / PORTION_MS, ENTRY_PORTIONS);
}

void standby_propose(struct shard *s)
{
    const struct loading_order *order = &s->state.load.order;
    if (order->delta.stage != DELTA_APPLYING || s->delta_proposal > s->proposals.applied ||
        s->is_stopped || !replica_is_leader(s->replica) || shard_is_out_of_space(s)) {
        return;
    }
    struct buf encoded = buf_empty(KIB);
    loading_order_append(&encoded, order);
    struct bytes argument = buf_bytes(&encoded);
    for (unsigned i = 0; i < portions_per_entry(s); i++) {
        s->delta_proposal = shard_gather_own(s, COMMAND_ID_LOADSTEP, 0, &argument, 1);
    }
    buf_deinit(&encoded);
}

bool standby_is_patching(const struct shard *s, struct view_local *v, struct bytes key)
{
    struct object object;
    return standby_holds(s) && view_local_find(v, key, &object) == STATUS_OK &&
           extent_is_same(&object.extent, &s->state.load.progress.staged.open);
}
