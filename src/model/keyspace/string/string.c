#include "model/keyspace/string/string.h"

#include "base/endian.h"
#include "base/mem.h"
#include "model/keyspace/type.h"

#define LENGTH_BYTES 4u

_Static_assert(LIMIT_VALUE_BYTES <= LIMIT_CHANGED_PAGES_BYTES &&
                   STRING_PAGE_BYTES >= LIMIT_PAGE_BYTES,
               "a command may change all pages of a string");

static const uint8_t zeros[STRING_PAGE_BYTES];

static uint32_t page_of(const struct string *s, size_t offset)
{
    return (uint32_t)offset / s->page_bytes;
}

static uint32_t page_count(size_t size, uint32_t page_bytes)
{
    return (uint32_t)((size + page_bytes - 1) / page_bytes);
}

/* Returns how many of the bytes from `at` to `end` lie in the page of the first one. */
static size_t piece_size(const struct string *s, size_t at, size_t end)
{
    size_t room = s->page_bytes - (at & (s->page_bytes - 1));
    return MIN(end - at, room);
}

size_t string_size_of(const struct object *object)
{
    if (!object_has_pages(object)) {
        return object->value.size;
    }
    bool has_length = object->value.size == LENGTH_BYTES ||
                      object->value.size == sparse_value_bytes(type_ops(object->type)->page_bytes);
    return has_length ? get_u32_le(object->value.data) : 0;
}

bool string_has_sound_row(const struct object *object, struct sparse *out_sparse)
{
    size_t size = string_size_of(object);
    if (!object_has_pages(object)) {
        return size <= LIMIT_VALUE_BYTES;
    }
    uint32_t page_bytes = type_ops(object->type)->page_bytes;
    uint32_t count = page_count(size, page_bytes);
    if (count > STRING_DENSE_PAGES) {
        return sparse_decode(object, page_bytes, out_sparse);
    }
    return object->value.size == LENGTH_BYTES && count == object->extent.count;
}

void string_set_type(struct string *s, enum object_type type)
{
    ensure(type == s->object.type || s->size == 0);
    s->object.type = type;
    s->page_bytes = type_ops(type)->page_bytes;
    s->pages.charge_min = type_page_charge_min(type);
}

void string_open(struct string *s, struct view *view, struct bytes key, const struct object *object)
{
    s->object = object != NULL ? *object : (struct object){.type = OBJECT_TYPE_STRING};
    s->size = string_size_of(&s->object);
    s->is_there = object != NULL;
    s->is_changed = false;
    s->copy = NULL;
    struct extent extent = s->object.extent;
    pages_open(&s->pages, view, key, &extent);
    string_set_type(s, s->object.type);
    if (!string_is_flat(s) && !string_has_sound_row(&s->object, &s->sparse)) {
        pages_damaged(&s->pages);
    }
}

void string_close(struct string *s)
{
    pages_close(&s->pages);
    mem_free(s->copy);
}

bool string_expect(struct string *s, size_t size)
{
    return size > WORK_STEP ? pages_spend(&s->pages, WORK_STEP + 1) : string_is_ok(s);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Returns where page n of the string is in the extent, or SPARSE_HOLE. */
static uint32_t find_page(struct string *s, uint32_t n, uint32_t last)
{
    return string_is_sparse(s) ? sparse_find(&s->sparse, &s->pages, n, last) : n;
}

/* Works like pages_get_towards for page n of the string, and checks the page's size. */
static struct blob *get_page(struct string *s, uint32_t n, uint32_t number, uint32_t last)
{
    size_t size_max = piece_size(s, (size_t)n * s->page_bytes, s->size);
    if (string_is_sparse(s)) {
        size_max = s->page_bytes;
        last = n < s->sparse.dense_count ? MIN(last, s->sparse.dense_count - 1) : number;
    }
    struct blob *page = pages_get_towards(&s->pages, number, last);
    if (page != NULL && page->size > size_max) {
        pages_damaged(&s->pages);
        blob_unref(page);
        return NULL;
    }
    return page;
}

struct visit {
    string_piece_fn fn;
    void *ctx;
    size_t end;
    bool skips_holes;
};

/* Visits the stored bytes of one page and then its padding. Returns false to end the visit. */
static bool visit_page(struct string *s, size_t at, const struct visit *v)
{
    size_t from = at % s->page_bytes;
    size_t size = piece_size(s, at, v->end);
    size_t stored = 0;
    uint32_t number = find_page(s, page_of(s, at), page_of(s, v->end - 1));
    if (!pages_spend(&s->pages, size)) {
        return false;
    }
    if (number != SPARSE_HOLE) {
        struct blob *page = get_page(s, page_of(s, at), number, page_of(s, v->end - 1));
        if (page == NULL) {
            return false;
        }
        stored = MIN(page->size > from ? page->size - from : 0, size);
        bool goes_on =
            stored == 0 || v->fn(v->ctx, at, bytes_of(blob_bytes(page).data + from, stored));
        blob_unref(page);
        if (!goes_on) {
            return false;
        }
    }
    return stored == size || v->skips_holes ||
           v->fn(v->ctx, at + stored, bytes_of(zeros, size - stored));
}

/* Returns the offset at which the visit goes on. */
static size_t skip_holes(struct string *s, size_t at, const struct visit *v)
{
    if (!v->skips_holes || !string_is_sparse(s) || at >= v->end) {
        return at;
    }
    uint32_t n = sparse_next(&s->sparse, &s->pages, page_of(s, at), page_of(s, v->end - 1));
    return MAX(at, (size_t)n * s->page_bytes);
}

static void visit(struct string *s, size_t offset, const struct visit *v)
{
    bool goes_on = string_is_ok(s);
    ensure(!goes_on || v->end <= s->size);
    for (size_t at = offset; goes_on && (at = skip_holes(s, at, v)) < v->end;
         at += piece_size(s, at, v->end)) {
        size_t size = piece_size(s, at, v->end);
        goes_on = string_is_flat(s)
                      ? pages_spend(&s->pages, size) &&
                            v->fn(v->ctx, at, bytes_of(s->object.value.data + at, size))
                      : visit_page(s, at, v);
    }
}

void string_visit(struct string *s, size_t offset, size_t size, string_piece_fn fn, void *ctx)
{
    visit(s, offset, &(struct visit){fn, ctx, offset + size, .skips_holes = false});
}

void string_visit_stored(struct string *s,
                         size_t offset,
                         size_t size,
                         string_piece_fn fn,
                         void *ctx)
{
    visit(s, offset, &(struct visit){fn, ctx, offset + size, .skips_holes = true});
}

static bool copy_piece(void *ctx, size_t offset, struct bytes piece)
{
    uint8_t **to = ctx;
    (void)offset;
    memcpy(*to, piece.data, piece.size);
    *to += piece.size;
    return true;
}

void string_read(struct string *s, size_t offset, size_t size, uint8_t *out_bytes)
{
    string_visit(s, offset, size, copy_piece, (void *)&out_bytes);
}

bool string_peek(struct string *s, size_t offset, uint8_t *out_byte)
{
    *out_byte = 0;
    if (string_is_flat(s) && string_is_ok(s)) {
        *out_byte = s->object.value.data[offset];
        return true;
    }
    uint32_t number = find_page(s, page_of(s, offset), page_of(s, offset));
    struct blob *page = number != SPARSE_HOLE ? pages_peek(&s->pages, number) : NULL;
    if (page != NULL && offset % s->page_bytes < page->size) {
        *out_byte = blob_bytes(page).data[offset % s->page_bytes];
    }
    bool is_known = page != NULL || number == SPARSE_HOLE;
    blob_unref(page);
    return is_known && string_is_ok(s);
}

/* Gives the handle its own copy of the bytes, padded with zeros to `size`. */
static struct bytes make_copy(struct string *s, size_t size)
{
    pages_afford(&s->pages, size);
    if (string_expect(s, size)) {
        uint8_t *copy = mem_alloc_zero(size);
        string_read(s, 0, s->size, copy);
        mem_free(s->copy);
        s->copy = copy;
    }
    return bytes_of(s->copy, string_is_ok(s) ? size : 0);
}

struct bytes string_whole(struct string *s)
{
    ensure(!string_is_sparse(s) || !string_is_ok(s));
    return string_is_flat(s) && string_is_ok(s) ? s->object.value : make_copy(s, s->size);
}

/* ---- changing -------------------------------------------------------------------------------- */

static bool has_only_zeros(struct bytes piece)
{
    return memcmp(piece.data, zeros, piece.size) == 0;
}

/* Overwrites bytes within one page. A page that is covered to its end need not be read. */
static void change_page(struct string *s, size_t at, struct bytes piece)
{
    size_t from = at % s->page_bytes;
    uint32_t n = page_of(s, at);
    uint32_t number = find_page(s, n, n);
    if (number == SPARSE_HOLE && string_is_ok(s) && !has_only_zeros(piece)) {
        number = sparse_add(&s->sparse, &s->pages, n);
    }
    if (number == SPARSE_HOLE || !string_is_ok(s)) {
        return;
    }
    if (from == 0 && piece.size == piece_size(s, at, s->size)) {
        pages_set(&s->pages, number, has_only_zeros(piece) ? blob_create(0) : blob_copy(piece));
    } else {
        pages_overwrite(&s->pages, number, get_page(s, n, number, n), from, piece);
    }
}

/* Works like string_change when s->size is the new size already. */
static void change_pages(struct string *s, size_t offset, struct bytes part)
{
    struct pages *p = &s->pages;
    size_t end = offset + part.size;
    (void)string_expect(s, part.size);
    while (string_is_ok(s) && !string_is_sparse(s) &&
           p->extent.count < page_count(s->size, s->page_bytes)) {
        pages_set(p, pages_add(p), blob_create(0));
    }
    for (size_t at = offset; at < end && pages_spend(p, piece_size(s, at, end));
         at += piece_size(s, at, end)) {
        change_page(s, at, bytes_of(part.data + (at - offset), piece_size(s, at, end)));
    }
}

void string_split(struct string *s)
{
    ensure(string_is_flat(s));
    s->is_changed = true;
    if (string_is_sparse(s)) {
        sparse_begin(&s->sparse, &s->pages, s->page_bytes);
    }
    change_pages(s, 0, s->object.value);
}

void string_change(struct string *s, size_t offset, struct bytes part)
{
    size_t size = MAX(offset + part.size, s->size);
    if (!string_is_ok(s)) {
        return;
    }
    ensure(size <= (view_has_pages(s->pages.view) ? LIMIT_BITMAP_BYTES : LIMIT_VALUE_BYTES));
    s->is_changed = true;
    if (string_is_flat(s) && (size <= STRING_EDITED_FLAT_BYTES || !view_has_pages(s->pages.view))) {
        if (s->copy == NULL || size > s->size) {
            s->object.value = make_copy(s, size);
            s->size = size;
        }
        if (string_is_ok(s) && !view_copy(s->pages.view, s->copy + offset, part)) {
            s->pages.status = STATUS_NOT_CACHED;
        }
        return;
    }
    if (string_is_flat(s)) {
        string_split(s);
    }
    bool was_sparse = string_is_sparse(s);
    s->size = size;
    if (string_is_sparse(s) && !was_sparse) {
        sparse_begin(&s->sparse, &s->pages, s->page_bytes);
    }
    change_pages(s, offset, part);
}

void string_save(struct string *s)
{
    uint8_t value[SPARSE_VALUE_BYTES_MAX];
    struct object object = s->object;
    if (string_is_sparse(s) && !string_is_flat(s)) {
        object.value = sparse_encode(&s->sparse, s->size, value);
    } else if (!string_is_flat(s)) {
        put_u32_le(value, (uint32_t)s->size);
        object.value = bytes_of(value, LENGTH_BYTES);
    }
    pages_save(&s->pages, &object);
}

/* ---- whole values ---------------------------------------------------------------------------- */

bool string_needs_pages(const struct view *view, const struct object *object)
{
    return object->value.size > STRING_FLAT_BYTES && !object_has_pages(object) &&
           !type_is_tree(object->type) && view_has_pages(view);
}

bool string_store(struct view *view, struct bytes key, const struct object *object)
{
    if (!string_needs_pages(view, object)) {
        enum status status = view_put(view, key, object);
        ensure(status == STATUS_OK); /* The command has read the key. */
        return true;
    }
    struct string s;
    string_open(&s, view, key, object);
    string_split(&s);
    if (string_is_ok(&s)) {
        string_save(&s);
    }
    string_close(&s);
    return string_is_ok(&s);
}
