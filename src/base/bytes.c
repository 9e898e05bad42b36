#include "base/bytes.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"

#define CAPACITY_FIRST 256u

bool bytes_equal(struct bytes a, struct bytes b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

bool bytes_has_prefix(struct bytes a, struct bytes prefix)
{
    return a.size >= prefix.size && bytes_equal(bytes_of(a.data, prefix.size), prefix);
}

bool bytes_equal_text(struct bytes a, const char *text)
{
    return bytes_equal(a, bytes_of_text(text));
}

static uint8_t lower_case(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + ('a' - 'A')) : c;
}

bool bytes_equal_nocase(struct bytes a, const char *text)
{
    size_t i = 0;
    for (; i < a.size && text[i] != '\0'; i++) {
        if (lower_case(a.data[i]) != lower_case((uint8_t)text[i])) {
            return false;
        }
    }
    return i == a.size && text[i] == '\0';
}

int bytes_compare(struct bytes a, struct bytes b)
{
    size_t common = MIN(a.size, b.size);
    int order = common > 0 ? memcmp(a.data, b.data, common) : 0;
    if (order != 0) {
        return order;
    }
    return (a.size > b.size) - (a.size < b.size);
}

bool bytes_to_i64(struct bytes a, int64_t *out_value)
{
    bool negative = a.size > 0 && a.data[0] == '-';
    size_t first = negative ? 1 : 0;
    size_t digits = a.size - first;
    if (digits == 0 || digits > 19) {
        return false;
    }
    if (a.data[first] == '0' && a.size > 1) {
        return false;
    }
    uint64_t value = 0;
    for (size_t i = first; i < a.size; i++) {
        if (a.data[i] < '0' || a.data[i] > '9') {
            return false;
        }
        value = value * 10 + (uint64_t)(a.data[i] - '0');
    }
    if (value > (uint64_t)INT64_MAX + (negative ? 1 : 0)) {
        return false;
    }
    *out_value = negative ? (int64_t)(0 - value) : (int64_t)value;
    return true;
}

void buf_init(struct buf *b, size_t size_max)
{
    ensure(size_max > 0);
    *b = (struct buf){.size_max = size_max};
}

static void free_memory(struct buf *b)
{
    if (b->data != NULL) {
        mem_free(b->data - b->head);
    }
    b->data = NULL;
    b->capacity = 0;
    b->head = 0;
}

void buf_deinit(struct buf *b)
{
    free_memory(b);
    *b = (struct buf){0};
}

void buf_clear(struct buf *b, size_t keep_max)
{
    b->size = 0;
    /* An empty append leaves a pointer without any capacity. */
    if (b->capacity > keep_max || b->head > 0 || keep_max == 0) {
        free_memory(b);
    }
}

/* This is kept out of line, so that an append that fits saves no registers for it. */
__attribute__((noinline)) static uint8_t *grow(struct buf *b, size_t size)
{
    size_t needed = b->size + size;
    if (needed > b->capacity) {
        size_t grown = b->capacity > 0 ? b->capacity * 2 : CAPACITY_FIRST;
        grown = MIN(grown, b->size_max);
        grown = MAX(grown, needed);
        uint8_t *memory = b->data != NULL ? b->data - b->head : NULL;
        b->data = (uint8_t *)mem_realloc(memory, b->head + grown) + b->head;
        b->capacity = grown;
    }
    ensure(b->capacity >= needed);
    return b->data != NULL ? b->data + b->size : (b->data = mem_alloc(1));
}

uint8_t *buf_reserve(struct buf *b, size_t size)
{
    ensure(size <= buf_room(b));
    return b->size + size < b->capacity ? b->data + b->size : grow(b, size);
}

void buf_append(struct buf *b, const void *data, size_t size)
{
    uint8_t *to = buf_reserve(b, size);
    b->size += size;
    if (size > 0) {
        memcpy(to, data, size);
    }
}

void buf_append_bytes(struct buf *b, struct bytes bytes)
{
    buf_append(b, bytes.data, bytes.size);
}

void buf_append_text(struct buf *b, const char *text)
{
    buf_append(b, text, strlen(text));
}

void buf_printf(struct buf *b, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    va_list again;
    va_copy(again, args);
    size_t room = b->capacity - b->size;
    int size = vsnprintf(room > 0 ? (char *)b->data + b->size : NULL, room, format, args);
    va_end(args);
    ensure(size >= 0);
    char *to = (char *)buf_reserve(b, (size_t)size + 1);
    if ((size_t)size >= room) {
        (void)vsnprintf(to, (size_t)size + 1, format, again);
    }
    va_end(again);
    b->size += (size_t)size;
}

void buf_drop_front(struct buf *b, size_t size)
{
    ensure(size <= b->size);
    b->size -= size;
    if (b->size > 0 && size > 0) {
        memmove(b->data, b->data + size, b->size);
    }
}

void buf_skip_front(struct buf *b, size_t size)
{
    ensure(size <= b->size);
    b->data += size;
    b->head += size;
    b->size -= size;
    b->capacity -= size;
}

void buf_unskip_front(struct buf *b, size_t size)
{
    ensure(size <= b->head);
    b->data -= size;
    b->head -= size;
    b->size += size;
    b->capacity += size;
}

void buf_take(struct buf *to, struct buf *from)
{
    if (to->size == 0) {
        buf_move(to, from);
    } else {
        buf_append_bytes(to, buf_bytes(from));
    }
}

void buf_move(struct buf *to, struct buf *from)
{
    ensure(from->size <= to->size_max);
    free_memory(to);
    size_t size_max = to->size_max;
    *to = *from;
    to->size_max = size_max;
    *from = (struct buf){.size_max = from->size_max};
}
