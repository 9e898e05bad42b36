#include "model/keyspace/tree/block.h"

#define OFFSET_BYTES 2u
/* An item starts with the sizes of its key and field, one byte each. The value takes the rest. */
#define SIZES_BYTES 2u
/* This size of a field says that the real one follows. */
#define FIELD_LONG UINT8_MAX
#define FIELD_LONG_BYTES 4u
#define LINK_COUNT 4u /* The page number comes first. */
/* A leaf has few items, so a link to one has room for their size in the upper half of its count. */
#define LINK_BYTES_SHIFT 32u

/* Returns where the offset of an item is stored. The items start behind the last offset. */
static size_t table_at(uint32_t at)
{
    return BLOCK_HEADER_BYTES + (size_t)at * OFFSET_BYTES;
}

/* Returns where an item starts. The item behind the last one starts at the end of the block. */
static inline size_t start_of(struct bytes block, uint32_t at)
{
    uint32_t count = block_count(block);
    if (at >= count) {
        return block.size;
    }
    return MIN(table_at(count) + get_u16_le(block.data + table_at(at)), block.size);
}

struct bytes block_empty(void)
{
    static const uint8_t header[BLOCK_HEADER_BYTES];
    return bytes_of(header, sizeof header);
}

bool block_is_valid(struct bytes block)
{
    if (block.size < BLOCK_HEADER_BYTES || block_count(block) == 0) {
        return false;
    }
    uint32_t count = block_count(block);
    size_t item_min = SIZES_BYTES + (block_height(block) > 0 ? BLOCK_LINK_BYTES : 0);
    return block.size >= table_at(count) + count * item_min &&
           (block.size <= BLOCK_BYTES_MAX || (count == 1 && block_height(block) == 0));
}

/* ---- reading --------------------------------------------------------------------------------- */

static inline struct bytes take(struct bytes *rest, size_t size)
{
    struct bytes front = bytes_of(rest->data, MIN(size, rest->size));
    *rest = bytes_of(rest->data + front.size, rest->size - front.size);
    return front;
}

struct item block_item(struct bytes block, uint32_t at)
{
    size_t start = start_of(block, at);
    size_t end = start_of(block, at + 1);
    if (end < start + SIZES_BYTES) {
        return (struct item){0};
    }
    struct bytes rest = bytes_of(block.data + start, end - start);
    const uint8_t *sizes = take(&rest, SIZES_BYTES).data;
    size_t field_bytes = sizes[1];
    if (field_bytes == FIELD_LONG && rest.size >= FIELD_LONG_BYTES) {
        field_bytes = get_u32_le(take(&rest, FIELD_LONG_BYTES).data);
    }
    struct item item = {.key = take(&rest, MIN(sizes[0], BLOCK_KEY_BYTES_MAX))};
    item.field = take(&rest, field_bytes);
    item.value = rest;
    return item;
}

/* A link ends its item, so it is found without decoding the key. */
static inline size_t link_at(struct bytes block, uint32_t at)
{
    size_t end = start_of(block, at + 1);
    return end > BLOCK_HEADER_BYTES + BLOCK_LINK_BYTES ? end - BLOCK_LINK_BYTES
                                                       : BLOCK_HEADER_BYTES;
}

static inline uint64_t link_word(struct bytes block, uint32_t at)
{
    return get_u64_le(block.data + link_at(block, at) + LINK_COUNT);
}

static inline uint64_t count_mask(struct bytes block)
{
    return block_height(block) == 1 ? UINT32_MAX : UINT64_MAX;
}

static inline uint64_t link_count(struct bytes block, uint32_t at)
{
    return link_word(block, at) & count_mask(block);
}

struct link block_link(struct bytes block, uint32_t at)
{
    return (struct link){
        .page = get_u32_le(block.data + link_at(block, at)),
        .bytes = (uint32_t)((link_word(block, at) & ~count_mask(block)) >> LINK_BYTES_SHIFT),
        .count = link_count(block, at),
    };
}

uint64_t block_elements(struct bytes block, uint32_t end)
{
    if (block_height(block) == 0) {
        return end;
    }
    uint64_t sum = 0;
    for (uint32_t i = 0; i < end; i++) {
        sum += link_word(block, i);
    }
    return sum & count_mask(block);
}

uint64_t block_leaf_bytes(struct bytes block)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < block_count(block); i++) {
        uint64_t bytes = link_word(block, i) >> LINK_BYTES_SHIFT;
        if (bytes == 0) {
            return 0;
        }
        sum += bytes;
    }
    return sum;
}

/* The search starts at the nearer end, because lists are mostly used at their ends. */
uint32_t block_find_rank(struct bytes block, uint64_t total, uint64_t *inout_rank)
{
    uint32_t last = block_count(block) - 1;
    uint32_t at = *inout_rank < total / 2 ? 0 : last;
    uint64_t before = at == 0 ? 0 : total - link_count(block, last);
    while (at > 0 && before > *inout_rank) {
        before -= link_count(block, --at);
    }
    while (at < last && before + link_count(block, at) <= *inout_rank) {
        before += link_count(block, at++);
    }
    *inout_rank -= before;
    return at;
}

/* Works like block_item for the key alone, since a search needs no more. */
static inline struct bytes key_at(struct bytes block, uint32_t at)
{
    size_t start = start_of(block, at);
    struct bytes rest = bytes_from(block, start);
    if (rest.size < SIZES_BYTES) {
        return (struct bytes){0};
    }
    const uint8_t *sizes = take(&rest, SIZES_BYTES).data;
    (void)take(&rest, sizes[1] == FIELD_LONG ? FIELD_LONG_BYTES : 0);
    return take(&rest, sizes[0]);
}

/* Returns the first eight bytes of a key, padded with zeros, as a number that sorts like them. */
static uint64_t head_of(struct bytes key)
{
    if (key.size >= sizeof(uint64_t)) {
        return get_u64_be(key.data);
    }
    uint64_t head = 0;
    for (size_t i = 0; i < key.size; i++) {
        head |= (uint64_t)key.data[i] << (56 - 8 * i);
    }
    return head;
}

/* Works like start_of for an item that exists, but damage may put the result beyond the block. */
static inline size_t stored_start(struct bytes block, uint32_t at)
{
    return table_at(block_count(block)) + get_u16_le(block.data + table_at(at));
}

/* Most keys differ in their heads, for which a call of memcmp takes too long. */
static inline bool is_below(struct bytes block, uint32_t at, struct bytes key, uint64_t head)
{
    size_t start = stored_start(block, at);
    if (start + SIZES_BYTES + sizeof head <= block.size && block.data[start + 1] != FIELD_LONG) {
        size_t size = block.data[start];
        uint64_t its = get_u64_be(block.data + start + SIZES_BYTES);
        its &= size < sizeof its ? ~(UINT64_MAX >> 8 * size) : UINT64_MAX;
        if (its != head) {
            ensure_slow((its < head) == (bytes_compare(key_at(block, at), key) < 0));
            return its < head;
        }
    }
    return bytes_compare(key_at(block, at), key) < 0;
}

uint32_t block_find_key(struct bytes block, uint32_t first, struct bytes key)
{
    uint64_t head = head_of(key);
    uint32_t end = block_count(block);
    while (first < end) {
        uint32_t middle = (first + end) / 2;
        if (is_below(block, middle, key, head)) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    return first;
}

bool block_brackets_key(struct bytes block, uint32_t at, struct bytes key)
{
    uint64_t head = head_of(key);
    return at > 0 && at < block_count(block) && is_below(block, at - 1, key, head) &&
           !is_below(block, at, key, head);
}

uint32_t block_skip_to_name(struct bytes block, uint32_t first, size_t name_at, struct bytes name)
{
    size_t size = name_at + name.size;
    if (name.size == 0 || size >= FIELD_LONG) {
        return first;
    }
    uint8_t last = name.data[name.size - 1];
    for (uint32_t count = block_count(block); first < count; first++) {
        size_t end = stored_start(block, first) + SIZES_BYTES + size;
        if (end > block.size || block.data[end - 1] != last) {
            continue;
        }
        if (memcmp(block.data + end - name.size, name.data, name.size) == 0) {
            break;
        }
    }
    return first;
}

/* ---- writing --------------------------------------------------------------------------------- */

size_t block_item_bytes(const struct item *item)
{
    size_t sizes = SIZES_BYTES + (item->field.size >= FIELD_LONG ? FIELD_LONG_BYTES : 0);
    return OFFSET_BYTES + sizes + item->key.size + item->field.size + item->value.size;
}

void block_link_encode(struct link link, uint8_t out_bytes[BLOCK_LINK_BYTES])
{
    put_u32_le(out_bytes, link.page);
    put_u64_le(out_bytes + LINK_COUNT, (uint64_t)link.bytes << LINK_BYTES_SHIFT | link.count);
}

void block_set_link(struct blob *block, uint32_t at, struct link link)
{
    block_link_encode(link, block->data + link_at(blob_bytes(block), at));
}

/* A writer fills a new block from the first item to the last. */
struct writer {
    struct blob *block;
    uint8_t *offset; /* place for the next item's offset */
    uint8_t *items;
    size_t used; /* bytes of items so far */
};

static struct writer start_block(unsigned height, uint32_t count, size_t size)
{
    struct blob *block = blob_create(size);
    put_u16_le(block->data, (uint16_t)height);
    put_u16_le(block->data + 2, (uint16_t)count);
    return (struct writer){
        .block = block,
        .offset = block->data + table_at(0),
        .items = block->data + table_at(count),
    };
}

static void write_bytes(struct writer *w, struct bytes bytes)
{
    if (bytes.size > 0) {
        memcpy(w->items + w->used, bytes.data, bytes.size);
        w->used += bytes.size;
    }
}

/* Writes all that precedes the item's field. */
static void start_item(struct writer *w, const struct item *item)
{
    ensure(item->key.size <= BLOCK_KEY_BYTES_MAX);
    put_u16_le(w->offset, (uint16_t)w->used);
    w->offset += OFFSET_BYTES;
    w->items[w->used++] = (uint8_t)item->key.size;
    w->items[w->used++] = (uint8_t)MIN(item->field.size, FIELD_LONG);
    if (item->field.size >= FIELD_LONG) {
        put_u32_le(w->items + w->used, (uint32_t)item->field.size);
        w->used += FIELD_LONG_BYTES;
    }
    write_bytes(w, item->key);
}

static struct bytes span_of(struct bytes block, uint32_t first, uint32_t end)
{
    size_t to = start_of(block, end);
    size_t from = MIN(start_of(block, first), to);
    return bytes_of(block.data + from, to - from);
}

/* Copies the items from `first` up to `end` without decoding them. */
static void write_span(struct writer *w, struct bytes block, uint32_t first, uint32_t end)
{
    if (first == end) {
        return;
    }
    /* Four offsets are shifted by one addition. No result leaves its 16 bits. */
    static const uint64_t lanes = UINT64_C(0x0001000100010001);
    uint64_t shift = w->used - (start_of(block, first) - table_at(block_count(block)));
    const uint8_t *from = block.data + table_at(first);
    uint8_t *to = w->offset;
    size_t size = (size_t)(end - first) * OFFSET_BYTES;
    size_t i = 0;
    if (shift == 0) {
        memcpy(to, from, size);
        i = size;
    }
    for (; i + sizeof lanes <= size; i += sizeof lanes) {
        put_u64_le(to + i, get_u64_le(from + i) + shift * lanes);
    }
    for (; i < size; i += OFFSET_BYTES) {
        put_u16_le(to + i, (uint16_t)(get_u16_le(from + i) + shift));
    }
    w->offset += size;
    write_bytes(w, span_of(block, first, end));
}

struct blob *block_splice(struct bytes block, const struct block_edit *edit)
{
    uint32_t count = block_count(block);
    uint32_t behind = edit->at + edit->removed;
    ensure(behind <= count);
    size_t size = table_at(count - edit->removed) + span_of(block, 0, edit->at).size +
                  span_of(block, behind, count).size;
    for (uint32_t i = 0; i < edit->count; i++) {
        size += block_item_bytes(&edit->items[i]);
    }
    if (size > BLOCK_BYTES_MAX) {
        return NULL;
    }
    struct writer w = start_block(block_height(block), count - edit->removed + edit->count, size);
    write_span(&w, block, 0, edit->at);
    for (uint32_t i = 0; i < edit->count; i++) {
        start_item(&w, &edit->items[i]);
        write_bytes(&w, edit->items[i].field);
        write_bytes(&w, edit->items[i].value);
    }
    write_span(&w, block, behind, count);
    return w.block;
}

struct blob *block_build(struct view *view,
                         unsigned height,
                         const struct item *items,
                         uint32_t count)
{
    size_t size = BLOCK_HEADER_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        size += block_item_bytes(&items[i]);
    }
    struct writer w = start_block(height, count, size);
    for (const struct item *item = items; item < items + count; item++) {
        start_item(&w, item);
        uint8_t *to = w.items + w.used;
        if (!view_copy(view, to, item->field) ||
            !view_copy(view, to + item->field.size, item->value)) {
            blob_unref(w.block);
            return NULL;
        }
        w.used += item->field.size + item->value.size;
    }
    return w.block;
}
