#include "model/keyspace/string/sparse.h"

#include "base/endian.h"

#define ENTRY_BYTES 4u
#define DIRECTORIES_AT (2u * ENTRY_BYTES)

/* An entry of 0 becomes SPARSE_HOLE. */
static uint32_t entry_at(struct bytes directory, uint32_t index)
{
    size_t at = (size_t)index * ENTRY_BYTES;
    return at + ENTRY_BYTES <= directory.size ? get_u32_le(directory.data + at) - 1 : SPARSE_HOLE;
}

/* Returns how many directories are said to be at this page of the extent. */
static uint32_t count_directories_at(const struct sparse *s, uint32_t number)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->directory_count; i++) {
        count += s->directories[i] == number;
    }
    return count;
}

/* ---- the stored form ------------------------------------------------------------------------- */

static uint32_t directories_for(uint32_t page_bytes)
{
    return LIMIT_BITMAP_BYTES / SPARSE_DIRECTORY_ENTRIES / page_bytes;
}

size_t sparse_value_bytes(uint32_t page_bytes)
{
    return DIRECTORIES_AT + (size_t)directories_for(page_bytes) * ENTRY_BYTES;
}

bool sparse_decode(const struct object *object, uint32_t page_bytes, struct sparse *out_sparse)
{
    struct bytes value = object->value;
    if (value.size != sparse_value_bytes(page_bytes)) {
        return false;
    }
    uint32_t dense = get_u32_le(value.data + ENTRY_BYTES);
    bool is_sound = get_u32_le(value.data) <= LIMIT_BITMAP_BYTES && dense < object->extent.count;
    out_sparse->dense_count = dense;
    out_sparse->directory_count = directories_for(page_bytes);
    for (uint32_t i = 0; i < out_sparse->directory_count; i++) {
        uint32_t at = entry_at(bytes_from(value, DIRECTORIES_AT), i);
        out_sparse->directories[i] = at;
        is_sound &= at == SPARSE_HOLE || (at >= dense && at < object->extent.count);
    }
    return is_sound;
}

struct bytes sparse_encode(const struct sparse *s,
                           size_t size,
                           uint8_t room[SPARSE_VALUE_BYTES_MAX])
{
    put_u32_le(room, (uint32_t)size);
    put_u32_le(room + ENTRY_BYTES, s->dense_count);
    for (size_t i = 0; i < s->directory_count; i++) {
        put_u32_le(room + DIRECTORIES_AT + i * ENTRY_BYTES, s->directories[i] + 1);
    }
    return bytes_of(room, DIRECTORIES_AT + (size_t)s->directory_count * ENTRY_BYTES);
}

bool sparse_verify_page(const struct sparse *s, uint32_t count, uint32_t number, struct bytes page)
{
    uint32_t directories = count_directories_at(s, number);
    if (directories == 0) {
        return page.size <= LIMIT_BITMAP_BYTES / SPARSE_DIRECTORY_ENTRIES / s->directory_count;
    }
    bool is_sound =
        directories == 1 && page.size <= SPARSE_DIRECTORY_BYTES && page.size % ENTRY_BYTES == 0;
    for (uint32_t i = 0; i < page.size / ENTRY_BYTES && is_sound; i++) {
        uint32_t at = entry_at(page, i);
        is_sound = at == SPARSE_HOLE ||
                   (at >= s->dense_count && at < count && count_directories_at(s, at) == 0);
    }
    return is_sound;
}

/* ---- finding and adding pages ---------------------------------------------------------------- */

static uint32_t add_empty_page(struct pages *p)
{
    uint32_t number = pages_add(p);
    if (p->status == STATUS_OK) {
        pages_set(p, number, blob_create(0));
    }
    return number;
}

void sparse_begin(struct sparse *s, struct pages *p, uint32_t page_bytes)
{
    s->dense_count = p->extent.count;
    s->directory_count = directories_for(page_bytes);
    for (uint32_t i = 0; i < s->directory_count; i++) {
        s->directories[i] = SPARSE_HOLE;
    }
    s->directories[0] = add_empty_page(p);
}

/* Peeking at a page that is not cached has it fetched with the next one that is waited for. */
static void read_ahead(struct pages *p, struct bytes directory, uint32_t first, uint32_t last)
{
    for (uint32_t i = first, missed = 0; i <= last && missed < PAGES_AHEAD_MAX; i++) {
        uint32_t at = entry_at(directory, i);
        struct blob *page = at != SPARSE_HOLE ? pages_peek(p, at) : NULL;
        if (page != NULL) {
            blob_unref(page);
            return;
        }
        missed += at != SPARSE_HOLE;
    }
}

uint32_t sparse_find(const struct sparse *s, struct pages *p, uint32_t n, uint32_t last)
{
    if (n < s->dense_count) {
        return n;
    }
    uint32_t number = s->directories[n / SPARSE_DIRECTORY_ENTRIES];
    struct blob *directory = number != SPARSE_HOLE ? pages_get(p, number) : NULL;
    if (directory == NULL) {
        return SPARSE_HOLE;
    }
    uint32_t index = n % SPARSE_DIRECTORY_ENTRIES;
    uint32_t at = entry_at(blob_bytes(directory), index);
    if (at != SPARSE_HOLE) {
        uint32_t last_index = MIN(index + (last - n), SPARSE_DIRECTORY_ENTRIES - 1);
        read_ahead(p, blob_bytes(directory), index, last_index);
    }
    blob_unref(directory);
    return at;
}

uint32_t sparse_next(const struct sparse *s, struct pages *p, uint32_t n, uint32_t last)
{
    bool is_found = n < s->dense_count;
    while (!is_found && n <= last) {
        uint32_t end = (n / SPARSE_DIRECTORY_ENTRIES + 1) * SPARSE_DIRECTORY_ENTRIES;
        uint32_t number = s->directories[n / SPARSE_DIRECTORY_ENTRIES];
        struct blob *directory = number != SPARSE_HOLE ? pages_get(p, number) : NULL;
        n = directory != NULL ? n : end;
        while (!is_found && n < end) {
            is_found = entry_at(blob_bytes(directory), n % SPARSE_DIRECTORY_ENTRIES) != SPARSE_HOLE;
            n += is_found ? 0 : 1;
        }
        blob_unref(directory);
    }
    return n;
}

uint32_t sparse_add(struct sparse *s, struct pages *p, uint32_t n)
{
    uint32_t *directory = &s->directories[n / SPARSE_DIRECTORY_ENTRIES];
    uint8_t entry[ENTRY_BYTES];
    if (*directory == SPARSE_HOLE) {
        *directory = add_empty_page(p);
    }
    uint32_t number = add_empty_page(p);
    put_u32_le(entry, number + 1);
    pages_overwrite(p,
                    *directory,
                    pages_get(p, *directory),
                    (size_t)(n % SPARSE_DIRECTORY_ENTRIES) * ENTRY_BYTES,
                    bytes_of(entry, sizeof entry));
    return number;
}
