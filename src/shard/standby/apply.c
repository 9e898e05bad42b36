/*
 * This file applies the staged changes of a decided delta. Each LOADSTEP of the stage APPLYING
 * takes one portion. A gateway sends the first, and the leader proposes the others. Nothing can
 * fail here, because no row has changed since the records were checked (STANDBY-1).
 */
#include "keyspace/pages.h"
#include "shard/standby/standby.h"

/* A portion ends at one of these. They decide the state after an entry, so they belong to a level.
 */
#define PORTION_EFFECTS 2048u
#define PORTION_PAGES 64u
#define PORTION_BYTES (512u * KIB)
#define ENTRY_PORTIONS 16u

struct portion {
    struct shard *shard;
    struct blob *pages[PORTION_PAGES];
    uint32_t page_count;
    uint32_t effects;
    uint64_t bytes;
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

static bool is_full(const struct portion *p)
{
    return p->effects == PORTION_EFFECTS || p->bytes >= PORTION_BYTES;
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
        p->effects++;
        p->bytes += before - rest.size;
    }
    return true;
}

static bool read_portion(struct portion *p)
{
    const struct loading_staged *staged = &p->shard->state.load.progress.staged;
    for (uint32_t number = staged->first;
         number < staged->changes.count && p->page_count < PORTION_PAGES && !is_full(p);
         number++) {
        struct blob *page = standby_get_staged(p->shard, number);
        p->pages[p->page_count++] = page;
        if (page == NULL || !read_page(p, page, number == staged->first ? staged->offset : 0)) {
            return false;
        }
    }
    return true;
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

static void write_page(struct portion *p, const struct blob *page)
{
    struct shard *s = p->shard;
    struct view *view = &s->apply.view.base;
    struct loading_staged *staged = &s->state.load.progress.staged;
    struct bytes rest = bytes_from(blob_bytes(page), STAGED_HEADER_BYTES + staged->offset);
    view_select(view, page->data[0]);
    for (struct staged_change c; p->effects > 0 && staged_change_take(&rest, &c); p->effects--) {
        write_change(s, &c, (enum staged_kind)page->data[1]);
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

bool standby_apply(struct shard *s)
{
    struct loading_state *load = &s->state.load;
    struct portion p = {.shard = s};
    bool is_read = read_portion(&p);
    if (is_read && load->order.delta.stage == DELTA_HOLDING) {
        begin(s);
    }
    for (uint32_t i = 0; i < p.page_count; i++) {
        if (is_read) {
            write_page(&p, p.pages[i]);
        }
        blob_unref(p.pages[i]);
    }
    if (is_read && load->progress.staged.first == load->progress.staged.changes.count) {
        ensure(s->state.databases[DATABASE_STAGED].garbage == 0);
        load->progress = (struct loading_progress){0};
        load->order.delta.stage = DELTA_IDLE;
        lock_queue_wake(s);
    }
    return is_read;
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
    for (unsigned i = 0; i < ENTRY_PORTIONS; i++) {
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
