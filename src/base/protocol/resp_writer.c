#include "base/protocol/resp_writer.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/decimal.h"
#include "base/decimal_double.h"

/* "%.17g" writes an integer below this without an exponent. */
#define PLAIN_DOUBLE_END 1e17

static bool is_version(int version)
{
    return version == 2 || version == 3;
}

/* Writes the type byte, the text and CRLF. */
static void write_line(struct buf *out, char type_byte, const char *text, size_t size)
{
    uint8_t *to = buf_reserve(out, size + 3);
    to[0] = (uint8_t)type_byte;
    memcpy(to + 1, text, size);
    to[size + 1] = '\r';
    to[size + 2] = '\n';
    buf_extend(out, size + 3);
}

static void write_number_line(struct buf *out, char type_byte, int64_t value)
{
    uint8_t room[DECIMAL_BYTES];
    struct bytes text = decimal_of_i64(value, room);
    write_line(out, type_byte, (const char *)text.data, text.size);
}

static void write_count_line(struct buf *out, char type_byte, size_t count)
{
    ensure(count <= INT64_MAX);
    write_number_line(out, type_byte, (int64_t)count);
}

void resp_write_simple(struct buf *out, const char *text)
{
    size_t size = strlen(text);
    ensure_slow(memchr(text, '\r', size) == NULL);
    ensure_slow(memchr(text, '\n', size) == NULL);
    write_line(out, '+', text, size);
}

/* PROTO-6: whatever a client's argument put into the text, the reply stays one line. */
void resp_write_error(struct buf *out, const char *text)
{
    size_t size = strnlen(text, RESP_ERROR_TEXT_BYTES_MAX);
    ensure(size > 0);
    write_line(out, '-', text, size);
    /* A client would take what follows a line end for its next reply (CVE-2025-67733). */
    uint8_t *written = out->data + out->size - size - 2;
    for (size_t i = 0; i < size; i++) {
        if (written[i] == '\r' || written[i] == '\n') {
            written[i] = ' ';
        }
    }
}

void resp_write_errorf(struct buf *out, const char *format, ...)
{
    char text[RESP_ERROR_TEXT_BYTES_MAX + 1];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    ensure(size >= 0);
    resp_write_error(out, text);
}

void resp_write_integer(struct buf *out, int64_t value)
{
    write_number_line(out, ':', value);
}

/* Writes "<type byte><size>CRLF<prefix><bytes>CRLF". The size includes the prefix. */
static void write_framed(struct buf *out, char type_byte, struct bytes prefix, struct bytes bytes)
{
    uint8_t room[DECIMAL_BYTES];
    ensure(bytes.size <= INT64_MAX - prefix.size);
    struct bytes digits = decimal_of_u64(prefix.size + bytes.size, room);
    size_t size = digits.size + prefix.size + bytes.size + 5;

    uint8_t *to = buf_reserve(out, size);
    *to++ = (uint8_t)type_byte;
    to += bytes_copy(to, digits).size;
    *to++ = '\r';
    *to++ = '\n';
    to += bytes_copy(to, prefix).size;
    if (bytes.data != NULL && bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    to += bytes.size;
    to[0] = '\r';
    to[1] = '\n';
    buf_extend(out, size);
}

void resp_write_bulk(struct buf *out, struct bytes bytes)
{
    write_framed(out, '$', (struct bytes){0}, bytes);
}

void resp_write_bulk_room(struct buf *out, size_t size, size_t *out_at)
{
    write_framed(out, '$', (struct bytes){0}, bytes_of(NULL, size));
    *out_at = out->size - size - 2;
}

void resp_write_bulk_text(struct buf *out, const char *text)
{
    resp_write_bulk(out, bytes_of_text(text));
}

void resp_write_null(struct buf *out, int version)
{
    ensure(is_version(version));
    buf_append_text(out, version == 2 ? "$-1\r\n" : "_\r\n");
}

void resp_write_null_array(struct buf *out, int version)
{
    ensure(is_version(version));
    buf_append_text(out, version == 2 ? "*-1\r\n" : "_\r\n");
}

void resp_write_array(struct buf *out, size_t count)
{
    write_count_line(out, '*', count);
}

void resp_write_map(struct buf *out, int version, size_t pairs)
{
    ensure(is_version(version));
    ensure(pairs <= SIZE_MAX / 2);
    if (version == 2) {
        write_count_line(out, '*', pairs * 2);
    } else {
        write_count_line(out, '%', pairs);
    }
}

void resp_write_set(struct buf *out, int version, size_t count)
{
    ensure(is_version(version));
    write_count_line(out, version == 2 ? '*' : '~', count);
}

void resp_write_push(struct buf *out, int version, size_t count)
{
    ensure(is_version(version));
    write_count_line(out, version == 2 ? '*' : '>', count);
}

void resp_write_double(struct buf *out, int version, double value)
{
    ensure(is_version(version));
    char text[DECIMAL_DOUBLE_BYTES];
    resp_write_double_text(out, version, bytes_of(text, decimal_of_double(value, text)));
}

void resp_write_double_17(struct buf *out, int version, double value)
{
    ensure(is_version(version));
    char text[40];
    int size = 0;
    if (value > -PLAIN_DOUBLE_END && value < PLAIN_DOUBLE_END && value == (double)(int64_t)value &&
        (value != 0 || !signbit(value))) {
        /* Most scores are integers, for which printf is ten times as slow. */
        resp_write_double_text(out, version, decimal_of_i64((int64_t)value, (uint8_t *)text));
        return;
    }
    if (isnan(value)) {
        size = snprintf(text, sizeof(text), "nan");
    } else if (isinf(value)) {
        size = snprintf(text, sizeof(text), "%s", value > 0 ? "inf" : "-inf");
    } else {
        size = snprintf(text, sizeof(text), "%.17g", value);
    }
    ensure(size > 0);
    ensure((size_t)size < sizeof(text));
    resp_write_double_text(out, version, bytes_of(text, (size_t)size));
}

void resp_write_double_text(struct buf *out, int version, struct bytes text)
{
    ensure(is_version(version));
    if (version == 2) {
        resp_write_bulk(out, text);
    } else {
        write_line(out, ',', (const char *)text.data, text.size);
    }
}

void resp_write_bool(struct buf *out, int version, bool value)
{
    ensure(is_version(version));
    if (version == 2) {
        resp_write_integer(out, value ? 1 : 0);
    } else {
        buf_append_text(out, value ? "#t\r\n" : "#f\r\n");
    }
}

void resp_write_verbatim(struct buf *out, int version, const char *format, struct bytes bytes)
{
    ensure(is_version(version));
    ensure(strlen(format) == 3);
    if (version == 2) {
        resp_write_bulk(out, bytes);
        return;
    }
    char prefix[4] = {format[0], format[1], format[2], ':'};
    write_framed(out, '=', bytes_of(prefix, sizeof(prefix)), bytes);
}

void resp_field_integer(struct buf *out, const char *name, int64_t value)
{
    resp_write_bulk_text(out, name);
    resp_write_integer(out, value);
}

void resp_field_bulk(struct buf *out, const char *name, struct bytes value)
{
    resp_write_bulk_text(out, name);
    resp_write_bulk(out, value);
}

void resp_field_text(struct buf *out, const char *name, const char *value)
{
    resp_write_bulk_text(out, name);
    resp_write_bulk_text(out, value);
}

void resp_field_count(struct buf *out, const char *name, uint64_t value)
{
    resp_field_integer(out, name, (int64_t)value);
}
