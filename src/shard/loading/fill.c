/*
 * This file applies `DOUGONG FILL key head bytes`, which gives a loading group records of a backup.
 * It first checks them all, and may pause for that. Then it writes them, and its new position, at
 * once (LOAD-4).
 *
 * The group was empty and keys ascend, so no key is looked up. An object's pages are written as
 * they come, and its row with the last of them. The pieces of a large record wait in pages of
 * their own.
 */
#include "shard/loading/fill.h"

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "model/keyspace/chores.h"
#include "model/keyspace/timeseries/rules.h"
#include "model/keyspace/verify.h"
#include "shard/standby/standby.h"

#define ARG_KEY 2u
#define ARG_HEAD 3u
#define ARG_BYTES 4u

#define MISPLACED "TRYAGAIN these records are not the next ones of this group"

/* ---- checking -------------------------------------------------------------------------------- */

/* Only the place of the last key is stored, so another key there has to be looked up. */
static bool is_absent(struct fill *f, struct backup_key key)
{
    struct object object;
    enum status status = STATUS_OK;
    view_select(f->view, key.database);
    do {
        status = view_get(f->view, key.name, &object);
    } while (status == STATUS_NOT_CACHED && view_pause(f->view));
    return status == STATUS_OK ? fill_fail(f, FILL_MALFORMED) : status == STATUS_NOT_FOUND;
}

bool fill_check_key(struct fill *f, struct backup_key key, const struct backup_key *previous)
{
    const struct group_state *state = &f->shard->state;
    uint64_t place = place_of_key(key.name);
    uint64_t at = 1 + ((uint64_t)key.database << LOAD_PLACE_BITS | place);
    if (place_slot(place) < state->range.first || place_slot(place) >= state->range.end) {
        return fill_fail(f, MISPLACED);
    }
    if (at < f->next.last ||
        (at == f->next.last && previous != NULL && bytes_compare(previous->name, key.name) >= 0)) {
        return fill_fail(f, FILL_MALFORMED);
    }
    f->next.last = at;
    return true;
}

static bool check_page(struct fill *f, struct verifier *v, uint32_t number, struct bytes *records)
{
    struct backup_record r;
    if (backup_record_take(records, &r) != STATUS_OK || r.kind != BACKUP_PAGE) {
        return fill_fail(f, FILL_MALFORMED);
    }
    if (f->pages.size == LOAD_FILL_RECORDS_MAX * sizeof(struct blob *)) {
        return fill_fail(f, FILL_TOO_MANY);
    }
    struct blob *page = view_copy_blob(f->view, r.bytes);
    if (page != NULL) {
        buf_append(&f->pages, &page, sizeof(struct blob *));
        verifier_page(v, number, r.bytes);
    }
    return page != NULL;
}

enum status fill_get_page(const struct fill *f,
                          uint8_t database,
                          const struct extent *extent,
                          uint32_t number,
                          struct blob **out_page)
{
    struct page_name stored = extent_page(extent, number);
    view_select(f->view, database);
    enum status status = f->view->ops->get_page(f->view, &stored, out_page);
    if (status == STATUS_NOT_FOUND) {
        f->view->ops->damaged(f->view); /* That is this replica's fault, and not the records'. */
        return STATUS_NOT_CACHED;
    }
    return status;
}

/* The verifier reads an object through this: its staged pages, and then those of this command. */
struct arrived {
    struct view view;
    struct fill *fill;
    uint32_t staged;
    size_t first; /* in fill.pages */
};

static enum status get_arrived(struct view *view,
                               const struct page_name *name,
                               struct blob **out_page)
{
    const struct arrived *a = container_of(view, struct arrived, view);
    const struct fill *f = a->fill;
    if (name->number >= a->staged) {
        struct blob **pages = (void *)f->pages.data;
        *out_page = pages[a->first + name->number - a->staged];
        return STATUS_OK;
    }
    return fill_get_page(f,
                         loading_last_database(&f->next),
                         &f->next.pages,
                         name->number,
                         out_page);
}

/* Checks an object, and takes as many of its pages as are there. */
static bool check_object(struct fill *f,
                         const struct object *object,
                         struct bytes encoded,
                         struct bytes *records)
{
    static const struct view_ops ops = {.get_page = get_arrived};
    struct arrived arrived = {{.ops = &ops}, f, .first = f->pages.size / sizeof(struct blob *)};
    struct verifier v;
    uint32_t number = 0;
    bool is_good = true;
    verifier_open(&v, f->view->execution, object);
    if (f->next.open_hash != 0) {
        v.balance = f->next.balance;
        number = arrived.staged = f->next.pages.count;
    }
    while (is_good && number < object->extent.count && records->size > 0) {
        is_good = check_page(f, &v, number++, records);
    }
    bool is_whole = number >= object->extent.count;
    if (is_good && is_whole) {
        verifier_finish(&v, &arrived.view);
        if (verifier_measures(f->view, object)) {
            buf_append_u64(&f->sizes, tree_storable_bytes(v.item_bytes));
        }
    }
    enum status status = verifier_close(&v);
    if (status == STATUS_NOT_CACHED) {
        return fill_fail(f, NULL); /* Which error comes first must not depend on pauses. */
    }
    if (is_good && status != STATUS_OK) {
        return fill_fail(f, FILL_UNSOUND);
    }
    f->next.open_hash = is_whole ? 0 : fill_hash_of(encoded);
    f->next.balance = v.balance;
    return is_good;
}

/* Nothing expires in the group's own databases. */
bool fill_fits_database(const struct fill *f, const struct backup_record *r)
{
    if (r->key.database == DATABASE_ZNODES) {
        return f->shard->state.level >= LEVEL_ZOOKEEPER &&
               loading_owns_tree(&f->shard->state.load) && slot_of_key(r->key.name) == 0 &&
               r->object.expires_ms == 0 && r->object.fields.count == 0;
    }
    struct ts_queue_name name;
    bool is_queue =
        r->object.type == OBJECT_TYPE_TIMESERIES && ts_queue_name_read(r->key.name, &name);
    return r->key.database != DATABASE_MARKS ||
           ((object_is_plain(&r->object) || is_queue) && r->object.expires_ms == 0);
}

static bool take_object(struct fill *f, struct bytes *records, struct backup_record *out)
{
    bool is_good = backup_record_take(records, out) == STATUS_OK && out->kind == BACKUP_OBJECT &&
                   fill_fits_database(f, out);
    return is_good || fill_fail(f, FILL_MALFORMED);
}

static bool check_records(struct fill *f, struct bytes records)
{
    struct bytes open = f->head.open;
    struct backup_record r = {0};
    if (open.size > 0 &&
        !(take_object(f, &open, &r) && check_object(f, &r.object, f->head.open, &records))) {
        return false;
    }
    for (uint32_t count = 0; records.size > 0; count++) {
        struct bytes encoded = records;
        struct backup_key previous = r.key;
        bool has_previous = r.kind == BACKUP_OBJECT;
        if (count == LOAD_FILL_RECORDS_MAX) {
            return fill_fail(f, FILL_TOO_MANY);
        }
        if (!take_object(f, &records, &r) ||
            !fill_check_key(f, r.key, has_previous ? &previous : NULL) ||
            (f->next.last == f->shard->state.load.progress.last && !is_absent(f, r.key))) {
            return false;
        }
        encoded.size -= records.size;
        if (!check_object(f, &r.object, encoded, &records)) {
            return false;
        }
    }
    return true;
}

static bool check_head(struct fill *f, const struct command_call *call)
{
    const struct loading_state *load = &f->shard->state.load;
    struct decoder d = decoder_of(call->args[ARG_HEAD]);
    loading_fill_decode(&d, &f->head);
    if (load->order.phase != LOAD_LOADING || f->shard->options.group == 0) {
        return fill_fail(f, "ERR records need DOUGONG LOAD BEGIN");
    }
    if (load->has_writes) {
        return fill_fail(f, "ERR a load takes either records or other writes");
    }
    if (call->args[ARG_BYTES].size > LOAD_FILL_BYTES_MAX ||
        f->head.open.size > LOAD_FILL_BYTES_MAX) {
        return fill_fail(f, FILL_TOO_MANY);
    }
    if (d.has_failed || call->args[ARG_BYTES].size == 0 ||
        (f->head.attempt != 0 && !load->order.takes_deltas)) {
        return fill_fail(f, FILL_MALFORMED);
    }
    if (f->head.attempt != load->order.delta.attempt ||
        (f->head.attempt != 0 && load->order.delta.stage != DELTA_STAGING)) {
        return fill_fail(f, LOAD_DELTA_DROPPED);
    }
    if (f->head.after != load->progress.position) {
        return fill_fail(f, MISPLACED);
    }
    uint64_t open_hash = f->head.open.size > 0 ? fill_hash_of(f->head.open) : 0;
    return open_hash == load->progress.open_hash || fill_fail(f, FILL_MALFORMED);
}

/* Puts the stored pieces, and then the last one, into f->joined. */
static bool join_pieces(struct fill *f, struct bytes last)
{
    struct pages p;
    bool is_good = true;
    view_select(f->view, 0);
    pages_open(&p, f->view, (struct bytes){0}, &f->next.pieces);
    for (uint32_t i = 0; is_good && i < f->next.pieces.count; i++) {
        struct blob *piece = pages_get(&p, i);
        is_good =
            piece != NULL && view_append(f->view, &f->joined, blob_bytes(piece)) &&
            (f->joined.size <= (size_t)BACKUP_RECORD_BYTES_MAX || fill_fail(f, FILL_MALFORMED));
        blob_unref(piece);
    }
    pages_close(&p);
    return is_good && view_append(f->view, &f->joined, last);
}

/* ---- writing --------------------------------------------------------------------------------- */

struct extent fill_new_extent(struct shard *s, uint16_t slot)
{
    struct extent extent = {.id = s->apply.view.execution.extent_next, .slot = slot};
    s->apply.view.execution.extent_next.serial++;
    return extent;
}

void fill_add_page(struct shard *s, struct extent *extent, uint16_t slot, struct blob *page)
{
    struct view_local *v = &s->apply.view;
    if (extent->count == 0) {
        *extent = fill_new_extent(s, slot);
    }
    struct page_name name = extent_page(extent, extent->count++);
    v->base.ops->put_page(&v->base, &name, page);
    v->execution.work += WORK_PAGE;
    s->state.databases[v->space.database].garbage++;
}

static void give_up(struct shard *s, uint8_t database, struct extent *staged)
{
    view_select(&s->apply.view.base, database);
    s->state.databases[database].garbage -= staged->count;
    chores_remove(&s->apply.view, staged);
    *staged = (struct extent){0};
}

static void write_records(struct fill *f, struct bytes records)
{
    struct shard *s = f->shard;
    struct blob **page = (void *)f->pages.data;
    struct extent *extent = &f->next.pages;
    struct bytes open = f->head.open;
    struct decoder sizes = decoder_of(buf_bytes(&f->sizes));
    struct backup_record owner = {0};
    for (struct backup_record r;
         backup_record_take(open.size > 0 ? &open : &records, &r) == STATUS_OK;) {
        if (r.kind == BACKUP_OBJECT) {
            owner = r;
            view_select(f->view, owner.key.database);
        } else {
            fill_add_page(s, extent, slot_of_key(owner.key.name), blob_ref(*page++));
        }
        if (extent->count == owner.object.extent.count) {
            s->state.databases[owner.key.database].garbage -= extent->count;
            owner.object.extent = *extent;
            if (verifier_measures(f->view, &owner.object)) {
                owner.object.item_bytes = decode_u64(&sizes);
            }
            view_local_create(&s->apply.view, owner.key.name, &owner.object);
            s->apply.view.execution.work += WORK_PAGE + owner.object.value.size;
            *extent = (struct extent){0};
        }
    }
}

static bool take(struct fill *f, struct bytes key, struct bytes bytes)
{
    if (f->head.is_piece) {
        view_select(f->view, 0);
        fill_add_page(f->shard, &f->next.pieces, slot_of_key(key), blob_copy(bytes));
        return true;
    }
    if (f->next.pieces.count > 0) {
        if (!join_pieces(f, bytes)) {
            return false;
        }
        bytes = buf_bytes(&f->joined);
    }
    if (!(f->head.attempt != 0 ? standby_stage(f, bytes) : check_records(f, bytes))) {
        return false;
    }
    give_up(f->shard, 0, &f->next.pieces);
    if (f->head.attempt == 0) {
        write_records(f, bytes);
    }
    return true;
}

enum status shard_fill(struct shard *s, const struct command_call *call)
{
    struct fill f = {.shard = s, .view = call->view, .next = s->state.load.progress};
    struct bytes bytes = call->args[ARG_BYTES];
    enum status status = STATUS_OK;
    buf_init(&f.joined, BUF_UNBOUNDED);
    buf_init(&f.pages, BUF_UNBOUNDED);
    buf_init(&f.sizes, BUF_UNBOUNDED);
    if (check_head(&f, call) && take(&f, call->args[ARG_KEY], bytes)) {
        f.next.position = f.head.first + bytes.size;
        f.next.bytes += bytes.size;
        s->state.load.progress = f.next;
        resp_write_simple(call->reply, "OK");
    } else if (f.error != NULL) {
        resp_write_error(call->reply, f.error);
    } else {
        status = shard_apply_stopped(s);
    }
    struct blob **pages = (void *)f.pages.data;
    for (size_t i = 0; i < f.pages.size / sizeof(struct blob *); i++) {
        blob_unref(pages[i]);
    }
    buf_deinit(&f.sizes);
    buf_deinit(&f.pages);
    buf_deinit(&f.joined);
    return status;
}

void shard_fill_end(struct shard *s)
{
    struct loading_progress *p = &s->state.load.progress;
    give_up(s, loading_last_database(p), &p->pages);
    give_up(s, 0, &p->pieces);
    view_local_drop_staged(&s->apply.view);
    s->state.overlay = overlay_none;
    *p = (struct loading_progress){0};
}
