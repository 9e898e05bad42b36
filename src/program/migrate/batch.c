#include "program/migrate/batch.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* These bound a batch to 4,096 commands and 32,768 arguments. */
#define COMMAND_WEIGHT 256u
#define ARGUMENT_WEIGHT 32u
#define WORDS_BYTES 192u

void batch_init(struct batch *b)
{
    *b = (struct batch){0};
    buf_init(&b->bytes, SIZE_MAX);
}

void batch_deinit(struct batch *b)
{
    buf_deinit(&b->bytes);
}

void batch_clear(struct batch *b)
{
    buf_clear(&b->bytes, 4 * BATCH_WEIGHT);
    *b = (struct batch){.bytes = b->bytes};
}

void batch_add(struct batch *b, struct bytes argument)
{
    ensure(b->count_at < b->bytes.size);
    uint8_t *count = b->bytes.data + b->count_at;
    put_u32_le(count, get_u32_le(count) + 1);
    buf_append_sized(&b->bytes, argument);
    b->weight += argument.size + ARGUMENT_WEIGHT;
}

void batch_add_all(struct batch *b, const struct bytes *arguments, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        batch_add(b, arguments[i]);
    }
}

static void add_words(struct batch *b, const char *words)
{
    while (*words != '\0') {
        size_t size = strcspn(words, " ");
        batch_add(b, bytes_of(words, size));
        words += size + (words[size] == ' ' ? 1 : 0);
    }
}

void batch_add_words(struct batch *b, const char *format, ...)
{
    char words[WORDS_BYTES];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(words, sizeof words, format, args);
    va_end(args);
    ensure(size >= 0 && (size_t)size < sizeof words);
    add_words(b, words);
}

static void open_command(struct batch *b)
{
    b->count_at = b->bytes.size;
    b->weight += COMMAND_WEIGHT;
    buf_append_u32(&b->bytes, 0);
}

void batch_begin(struct batch *b, uint64_t database, const char *words)
{
    ensure(database < LIMIT_DATABASES);
    if (database != b->database) {
        open_command(b);
        batch_add_words(b, "SELECT %" PRIu64, database);
        b->database = database;
    }
    open_command(b);
    add_words(b, words);
}

size_t batch_next(struct decoder *d, struct buf *args)
{
    size_t count = decode_u32(d);
    buf_clear(args, SIZE_MAX);
    for (size_t i = 0; i < count; i++) {
        struct bytes argument = decode_sized(d);
        buf_append(args, &argument, sizeof argument);
    }
    return count;
}
