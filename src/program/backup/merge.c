#include "program/backup/merge.h"

#include "base/codec.h"
#include "base/mem.h"
#include "base/omap.h"
#include "program/backup/writer.h"

/*
 * The names in both maps sort as a file's records do. That of a key has its database, its place and
 * its own name. That of a page has the database, the key's name with its size, and the number.
 */
struct backup_merge {
    struct backup_manifest manifest;
    struct buf catalog; /* the records of the last delta that has one */
    struct omap keys;   /* to an OBJECT, a PATCH or a DELETED */
    struct omap pages;  /* to their bytes */
    struct buf name;
    struct buf scratch;
    uint64_t bytes; /* of all records that were added, or of those that are left after a recount */
    uint64_t record_bytes_max;
    bool is_blocked;
};

struct backup_merge *backup_merge_create(uint64_t record_bytes_max)
{
    struct backup_merge *m = mem_alloc_zero(sizeof *m);
    m->catalog = m->name = m->scratch = buf_empty(BUF_UNBOUNDED);
    m->record_bytes_max = record_bytes_max > 0 ? record_bytes_max : UINT64_MAX;
    return m;
}

void backup_merge_destroy(struct backup_merge *m)
{
    omap_deinit(&m->keys);
    omap_deinit(&m->pages);
    buf_deinit(&m->catalog);
    buf_deinit(&m->name);
    buf_deinit(&m->scratch);
    mem_free(m);
}

static struct bytes name_key(struct buf *name, struct backup_key key)
{
    buf_clear(name, SIZE_MAX);
    buf_append_u8(name, key.database);
    put_u64_be(encoder_append(name, sizeof(uint64_t)).at, place_of_key(key.name));
    buf_append_bytes(name, key.name);
    return buf_bytes(name);
}

static struct bytes name_page(struct buf *name, struct backup_key key, uint64_t number)
{
    buf_clear(name, SIZE_MAX);
    buf_append_u8(name, key.database);
    buf_append_sized(name, key.name);
    put_u64_be(encoder_append(name, sizeof number).at, number);
    return buf_bytes(name);
}

static struct backup_record record_of(const struct blob *stored)
{
    struct bytes encoded = blob_bytes(stored);
    struct backup_record r;
    enum status s = backup_record_take(&encoded, &r);
    ensure(s == STATUS_OK);
    return r;
}

static struct bytes encode(struct backup_merge *m, const struct backup_record *r)
{
    buf_clear(&m->scratch, SIZE_MAX);
    backup_record_append(&m->scratch, r);
    return buf_bytes(&m->scratch);
}

/* ---- adding ---------------------------------------------------------------------------------- */

static void add_manifest(struct backup_merge *m, const struct backup_manifest *next)
{
    uint32_t flushed = m->manifest.flushed | next->flushed;
    bool has_catalog = m->manifest.has_catalog || next->has_catalog;
    ensure(next->is_delta);
    m->manifest = *next;
    m->manifest.flushed = flushed;
    m->manifest.has_catalog = has_catalog;
    if (next->has_catalog) {
        buf_clear(&m->catalog, SIZE_MAX);
    }
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        const uint8_t end = i + 1;
        if ((next->flushed & 1u << i) != 0) {
            omap_remove_range(&m->keys, bytes_of(&i, 1), bytes_of(&end, 1));
            omap_remove_range(&m->pages, bytes_of(&i, 1), bytes_of(&end, 1));
        }
    }
}

/* Reads the pages that follow a key, and counts those that the merge did not have. */
static enum status add_pages(struct backup_merge *m,
                             struct backup_chain *delta,
                             struct backup_record *owner,
                             struct error *error)
{
    uint64_t before = m->pages.count;
    for (uint32_t i = 0; i < backup_pages_after(owner); i++) {
        struct backup_record page;
        enum status s = backup_chain_next(delta, &page, error);
        if (s != STATUS_OK) {
            return s;
        }
        uint32_t number = page.kind == BACKUP_PATCH_PAGE ? page.number : i;
        omap_put(&m->pages, name_page(&m->name, owner->key, number), blob_copy(page.bytes));
    }
    owner->number = (uint32_t)(m->pages.count - before);
    return STATUS_OK;
}

/* A patch of a patch has the pages of both, and a patch of a whole object is a whole object. */
static enum status add_key(struct backup_merge *m,
                           struct backup_chain *delta,
                           struct backup_record r,
                           struct error *error)
{
    struct omap_item item;
    struct backup_record old = {.kind = BACKUP_PATCH};
    if (omap_get(&m->keys, name_key(&m->name, r.key), &item)) {
        old = record_of(item.value);
    }
    if (r.kind != BACKUP_PATCH) {
        omap_remove_range(&m->pages,
                          name_page(&m->name, r.key, 0),
                          name_page(&m->scratch, r.key, UINT64_MAX));
    } else if (old.kind == BACKUP_DELETED || old.object.extent.count > r.object.extent.count) {
        return error_set(error, STATUS_CORRUPT, "a patch does not fit its object");
    }
    enum status s = add_pages(m, delta, &r, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (r.kind == BACKUP_PATCH) {
        r.kind = old.kind;
        r.number += old.number;
    }
    if (r.kind == BACKUP_DELETED && (m->manifest.flushed & 1u << r.key.database) != 0) {
        omap_remove(&m->keys, name_key(&m->name, r.key));
    } else {
        omap_put(&m->keys, name_key(&m->name, r.key), blob_copy(encode(m, &r)));
    }
    return STATUS_OK;
}

static void recount(struct backup_merge *m, const struct omap *records, uint64_t framing)
{
    omap_each(item, records) {
        m->bytes += item.value->size + framing;
        m->is_blocked = m->is_blocked || item.value->size + framing > m->record_bytes_max;
    }
}

static bool would_block(const struct backup_merge *m, const struct backup_chain *delta)
{
    return backup_chain_summary(delta)->largest_bytes > m->record_bytes_max;
}

bool backup_merge_is_blocked(const struct backup_merge *m)
{
    return m->is_blocked;
}

bool backup_merge_has_room(const struct backup_merge *m, const struct backup_chain *delta)
{
    uint64_t bytes = m->bytes + backup_chain_summary(delta)->counts.bytes;
    return m->is_blocked ? bytes <= MERGE_BLOCKED_BYTES_MAX
                         : bytes <= MERGE_BYTES_MAX && !would_block(m, delta);
}

enum status backup_merge_add(struct backup_merge *m,
                             struct backup_chain *delta,
                             struct error *error)
{
    struct backup_record r;
    enum status s = STATUS_OK;
    m->bytes += backup_chain_summary(delta)->counts.bytes;
    add_manifest(m, backup_chain_manifest(delta));
    backup_chain_rewind(delta);
    while (s == STATUS_OK && (s = backup_chain_next(delta, &r, error)) == STATUS_OK) {
        if (backup_has_key(r.kind)) {
            /* The chain lends a record only until its first page is read. */
            struct blob *copy = blob_copy(backup_chain_encoded(delta));
            s = add_key(m, delta, record_of(copy), error);
            blob_unref(copy);
        } else {
            buf_append_bytes(&m->catalog, backup_chain_encoded(delta));
        }
    }
    if (m->is_blocked || would_block(m, delta)) {
        m->bytes = m->catalog.size;
        m->is_blocked = false;
        recount(m, &m->keys, 0);
        recount(m, &m->pages, encode(m, &(struct backup_record){.kind = BACKUP_PATCH_PAGE}).size);
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* ---- writing --------------------------------------------------------------------------------- */

static enum status write_key(struct backup_merge *m,
                             struct backup_writer *w,
                             const struct blob *stored,
                             struct error *error)
{
    const struct backup_record owner = record_of(stored);
    struct backup_record page = {.kind =
                                     owner.kind == BACKUP_PATCH ? BACKUP_PATCH_PAGE : BACKUP_PAGE};
    struct bytes end = name_page(&m->name, owner.key, UINT64_MAX);
    const struct omap_node *at = NULL;
    struct omap_item item;
    enum status s = backup_writer_add(w, blob_bytes(stored), error);
    for (bool has = omap_seek_at(&m->pages, name_page(&m->scratch, owner.key, 0), &at, &item);
         has && s == STATUS_OK && bytes_compare(item.key, end) < 0;
         has = omap_next(&m->pages, &at, &item)) {
        page.number = (uint32_t)get_u64_be(item.key.data + item.key.size - sizeof(uint64_t));
        page.bytes = blob_bytes(item.value);
        s = backup_writer_add(w, encode(m, &page), error);
    }
    return s;
}

/* The writer refuses an object that lacks a page, and a patch in a database that is flushed. */
enum status backup_merge_write(struct backup_merge *m,
                               struct backup_sink *sink,
                               struct error *error)
{
    struct backup_writer *w = backup_writer_create(&(struct backup_writer_config){.sink = sink});
    enum status s = backup_writer_begin(w, &m->manifest, error);
    s = s == STATUS_OK ? backup_writer_add(w, buf_bytes(&m->catalog), error) : s;
    omap_each(key, &m->keys) {
        s = s == STATUS_OK ? write_key(m, w, key.value, error) : s;
    }
    s = s == STATUS_OK ? backup_writer_finish(w, error) : s;
    backup_writer_destroy(w);
    return s;
}
