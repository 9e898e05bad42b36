/*
 * All files are in the order of their keys, so one pass is enough, as in the compaction of an LSM
 * tree. The latest file that has a key decides. If it has a patch, each page comes from the latest
 * file that has that page (FILE-7):
 *
 *   delta 2   PATCH    . . 2 3
 *   delta 1   PATCH    0 . 2
 *   full      OBJECT   0 1 2       gives pages of: delta 1, full, delta 2, delta 2
 */
#include "program/backup/flatten.h"

#include "base/assert.h"
#include "base/mem.h"

struct layer {
    struct backup_chain *file;
    struct backup_record record; /* the next that is not used yet */
    uint64_t place;              /* of the last key */
    uint32_t page;               /* the record's number, if it is a page */
    uint32_t flushed_later;      /* Its keys in these databases are gone. */
    bool has_ended;
};

struct flattening {
    struct backup_manifest manifest;
    struct backup_writer *writer;
    struct error *error;
    struct buf scratch;
    size_t count;
    struct layer layers[FLATTEN_FILES_MAX]; /* the latest first */
    size_t holder_count;
    struct layer *holders[FLATTEN_FILES_MAX]; /* of the current key, in the same order */
};

static enum status advance(struct flattening *f, struct layer *l)
{
    uint32_t next_page = backup_is_page(l->record.kind) ? l->page + 1 : 0;
    enum status s = backup_chain_next(l->file, &l->record, f->error);
    l->has_ended = s != STATUS_OK;
    l->page = l->record.kind == BACKUP_PATCH_PAGE ? l->record.number : next_page;
    if (s == STATUS_OK && backup_has_key(l->record.kind)) {
        l->place = place_of_key(l->record.key.name);
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

static enum status skip_to_key(struct flattening *f, struct layer *l)
{
    enum status s = STATUS_OK;
    while (!l->has_ended && (!backup_has_key(l->record.kind) ||
                             (l->flushed_later & 1u << l->record.key.database) != 0)) {
        s = advance(f, l);
    }
    return s;
}

/* Writes the layer's record, as one of this kind. */
static enum status put(struct flattening *f, const struct layer *l, enum backup_kind kind)
{
    struct backup_record record = l->record;
    if (record.kind == kind) {
        return backup_writer_add(f->writer, backup_chain_encoded(l->file), f->error);
    }
    record.kind = kind;
    buf_clear(&f->scratch, MIB);
    backup_record_append(&f->scratch, &record);
    return backup_writer_add(f->writer, buf_bytes(&f->scratch), f->error);
}

/* Writes the latest catalog, and brings each layer to its first key. */
static enum status put_catalog(struct flattening *f)
{
    enum status s = STATUS_OK;
    bool is_written = false;
    for (struct layer *l = f->layers; s == STATUS_OK && l < f->layers + f->count; l++) {
        s = advance(f, l);
        while (s == STATUS_OK && !is_written && !l->has_ended && !backup_has_key(l->record.kind)) {
            s = put(f, l, l->record.kind);
            s = s == STATUS_OK ? advance(f, l) : s;
        }
        is_written |= backup_chain_manifest(l->file)->has_catalog;
        s = s == STATUS_OK ? skip_to_key(f, l) : s;
    }
    return s;
}

/* The stored places save hashing each key once for each layer. */
static int compare_keys(const struct layer *a, const struct layer *b)
{
    if (a->record.key.database == b->record.key.database && a->place != b->place) {
        return a->place < b->place ? -1 : 1;
    }
    return backup_key_compare(a->record.key, b->record.key);
}

/* Finds the layers that have the next key. Returns false after the last. */
static bool find_holders(struct flattening *f)
{
    f->holder_count = 0;
    for (struct layer *l = f->layers; l < f->layers + f->count; l++) {
        if (l->has_ended) {
            continue;
        }
        int order = f->holder_count > 0 ? compare_keys(l, f->holders[0]) : 0;
        if (order < 0) {
            f->holder_count = 0;
        }
        if (order <= 0) {
            f->holders[f->holder_count++] = l;
        }
    }
    return f->holder_count > 0;
}

static enum status put_page(struct flattening *f, size_t depth, uint32_t number)
{
    enum status s = STATUS_OK;
    bool is_written = false;
    for (size_t i = 0; s == STATUS_OK && i < depth; i++) {
        struct layer *l = f->holders[i];
        if (!l->has_ended && backup_is_page(l->record.kind) && l->page == number) {
            s = is_written ? STATUS_OK : put(f, l, BACKUP_PAGE);
            s = s == STATUS_OK ? advance(f, l) : s;
            is_written = true;
        }
    }
    return is_written ? s : error_set(f->error, STATUS_CORRUPT, "a patch does not fit its object");
}

static enum status put_key(struct flattening *f)
{
    const struct layer *top = f->holders[0];
    bool exists = top->record.kind != BACKUP_DELETED;
    uint32_t pages = exists ? top->record.object.extent.count : 0;
    /* The layers below the first one without a patch have an object that was replaced. */
    size_t depth = 1;
    while (depth < f->holder_count && f->holders[depth - 1]->record.kind == BACKUP_PATCH) {
        depth++;
    }
    enum status s = exists ? put(f, top, BACKUP_OBJECT) : STATUS_OK;
    for (size_t i = 0; s == STATUS_OK && i < f->holder_count; i++) {
        s = advance(f, f->holders[i]);
    }
    for (uint32_t number = 0; s == STATUS_OK && number < pages; number++) {
        s = put_page(f, depth, number);
    }
    for (size_t i = 0; s == STATUS_OK && i < f->holder_count; i++) {
        s = skip_to_key(f, f->holders[i]);
    }
    return s;
}

static enum status put_all(struct flattening *f)
{
    struct backup_manifest *m = &f->manifest;
    *m = *backup_chain_manifest(f->layers[0].file);
    m->is_delta = false;
    m->has_catalog = true;
    m->flushed = 0;
    m->base_time_ms = 0;
    memset(m->base, 0, sizeof m->base);
    enum status s = backup_writer_begin(f->writer, m, f->error);
    s = s == STATUS_OK ? put_catalog(f) : s;
    while (s == STATUS_OK && find_holders(f)) {
        s = put_key(f);
    }
    const uint64_t *keys = backup_writer_counts(f->writer)->keys;
    if (s == STATUS_OK && memcmp(keys, m->keys, LIMIT_DATABASES * sizeof *keys) != 0) {
        return error_set(f->error,
                         STATUS_CORRUPT,
                         "the deltas add up to other numbers of keys than their source had");
    }
    return s == STATUS_OK ? backup_writer_finish(f->writer, f->error) : s;
}

enum status backup_flatten(struct backup_chain *const *files,
                           size_t count,
                           struct backup_sink *sink,
                           struct error *error)
{
    ensure(count > 0 && count <= FLATTEN_FILES_MAX);
    struct flattening *f = mem_alloc_zero(sizeof *f);
    uint32_t flushed = 0;
    for (size_t i = count; i-- > 0;) {
        ensure(backup_chain_manifest(files[i])->is_delta == (i > 0));
        f->layers[f->count++] = (struct layer){.file = files[i], .flushed_later = flushed};
        flushed |= backup_chain_manifest(files[i])->flushed;
    }
    f->writer = backup_writer_create(&(struct backup_writer_config){.sink = sink});
    f->error = error;
    f->scratch = buf_empty(BUF_UNBOUNDED);
    enum status s = put_all(f);
    backup_writer_destroy(f->writer);
    buf_deinit(&f->scratch);
    mem_free(f);
    return s;
}
