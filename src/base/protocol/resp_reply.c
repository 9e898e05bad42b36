#include "base/protocol/resp_reply.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"

#define DOUBLE_TEXT_BYTES_MAX 64u

static enum status read_line(struct decoder *d, struct bytes *out_line)
{
    size_t left = d->rest.size;
    size_t searched = MIN(left, RESP_REPLY_LINE_BYTES_MAX);
    const uint8_t *line = d->rest.data;
    size_t size = 0;
    while (size < searched && line[size] != '\r' && line[size] != '\n') {
        size++; /* Nearly all lines are too short for memchr to pay. */
    }
    if (size == searched) {
        return searched == RESP_REPLY_LINE_BYTES_MAX ? STATUS_MALFORMED : STATUS_INCOMPLETE;
    }
    if (line[size] != '\r') {
        return STATUS_MALFORMED;
    }
    if (left == size + 1) {
        return STATUS_INCOMPLETE;
    }
    if (line[size + 1] != '\n') {
        return STATUS_MALFORMED;
    }
    *out_line = bytes_of(line, size);
    decode_bytes(d, size + 2);
    return STATUS_OK;
}

/* Reads the body announced by a length line, and its CRLF. A length of -1 means null. */
static enum status read_framed(struct decoder *d,
                               struct bytes line,
                               bool may_be_null,
                               struct resp_value *out)
{
    int64_t size = 0;
    if (!bytes_to_i64(line, &size) || size < -1 || size > (int64_t)RESP_REPLY_BULK_BYTES_MAX) {
        return STATUS_MALFORMED;
    }
    if (size == -1) {
        out->count = -1;
        return may_be_null ? STATUS_OK : STATUS_MALFORMED;
    }
    size_t needed = (size_t)size + 2;
    size_t left = d->rest.size;
    const uint8_t *body = d->rest.data;
    if (left > (size_t)size && body[size] != '\r') {
        return STATUS_MALFORMED;
    }
    if (left < needed) {
        return STATUS_INCOMPLETE;
    }
    if (body[size + 1] != '\n') {
        return STATUS_MALFORMED;
    }
    out->text = bytes_of(body, (size_t)size);
    decode_bytes(d, needed);
    return STATUS_OK;
}

static enum status read_count(struct bytes line,
                              int64_t factor,
                              bool may_be_null,
                              struct resp_value *out)
{
    int64_t count = 0;
    if (!bytes_to_i64(line, &count) || count < -1 || count > (int64_t)RESP_REPLY_CHILDREN_MAX) {
        return STATUS_MALFORMED;
    }
    if (count == -1 && !may_be_null) {
        return STATUS_MALFORMED;
    }
    out->count = count > 0 ? count * factor : count;
    return STATUS_OK;
}

static enum status read_double(struct bytes line, double *out_number)
{
    char text[DOUBLE_TEXT_BYTES_MAX + 1] = {0};
    if (line.size == 0 || line.size > DOUBLE_TEXT_BYTES_MAX) {
        return STATUS_MALFORMED;
    }
    memcpy(text, line.data, line.size);
    bool is_word = bytes_equal_text(line, "inf") || bytes_equal_text(line, "-inf") ||
                   bytes_equal_text(line, "nan");
    /* strtod accepts more than RESP allows: whitespace, hexadecimal and other words. */
    if (!is_word && strspn(text, "0123456789+-.eE") != line.size) {
        return STATUS_MALFORMED;
    }
    char *end = NULL;
    double number = strtod(text, &end);
    if (end != text + line.size) {
        return STATUS_MALFORMED;
    }
    *out_number = number;
    return STATUS_OK;
}

static bool is_big_number(struct bytes line)
{
    size_t first = line.size > 0 && (line.data[0] == '-' || line.data[0] == '+') ? 1 : 0;
    for (size_t i = first; i < line.size; i++) {
        if (line.data[i] < '0' || line.data[i] > '9') {
            return false;
        }
    }
    return line.size > first;
}

static enum status read_verbatim(struct decoder *d, struct bytes line, struct resp_value *out)
{
    enum status status = read_framed(d, line, false, out);
    if (status != STATUS_OK) {
        return status;
    }
    if (out->text.size < 4 || out->text.data[3] != ':') {
        return STATUS_MALFORMED;
    }
    out->text = bytes_of(out->text.data + 4, out->text.size - 4);
    return STATUS_OK;
}

static enum status read_bool(struct bytes line, int64_t *out_integer)
{
    if (line.size != 1 || (line.data[0] != 't' && line.data[0] != 'f')) {
        return STATUS_MALFORMED;
    }
    *out_integer = line.data[0] == 't' ? 1 : 0;
    return STATUS_OK;
}

static bool type_of(uint8_t type_byte, enum resp_type *out_type)
{
    static const char type_bytes[] = "+-:$*_#,(!=%~>";
    static_assert(sizeof(type_bytes) - 1 == RESP_TYPE_PUSH + 1,
                  "a mark for each type, in their order");
    const char *found = type_byte != '\0' ? strchr(type_bytes, type_byte) : NULL;
    if (found == NULL) {
        return false;
    }
    *out_type = (enum resp_type)(found - type_bytes);
    return true;
}

/*
 * Reads a value, given its first line without the type byte. *out must be zero except for its type.
 */
static enum status read_value(struct decoder *d, struct bytes line, struct resp_value *out)
{
    out->text = line;
    switch (out->type) {
    case RESP_TYPE_SIMPLE:
    case RESP_TYPE_ERROR:
        return STATUS_OK;
    case RESP_TYPE_INTEGER:
        return bytes_to_i64(line, &out->integer) ? STATUS_OK : STATUS_MALFORMED;
    case RESP_TYPE_BULK:
        return read_framed(d, line, true, out);
    case RESP_TYPE_BULK_ERROR:
        return read_framed(d, line, false, out);
    case RESP_TYPE_VERBATIM:
        return read_verbatim(d, line, out);
    case RESP_TYPE_ARRAY:
        return read_count(line, 1, true, out);
    case RESP_TYPE_SET:
    case RESP_TYPE_PUSH:
        return read_count(line, 1, false, out);
    case RESP_TYPE_MAP:
        return read_count(line, 2, false, out);
    case RESP_TYPE_NULL:
        out->count = -1;
        return line.size == 0 ? STATUS_OK : STATUS_MALFORMED;
    case RESP_TYPE_BOOL:
        return read_bool(line, &out->integer);
    case RESP_TYPE_DOUBLE:
        return read_double(line, &out->number);
    case RESP_TYPE_BIG_NUMBER:
        return is_big_number(line) ? STATUS_OK : STATUS_MALFORMED;
    }
    unreachable("a type that type_of does not know");
}

static bool is_aggregate(enum resp_type type)
{
    return type == RESP_TYPE_ARRAY || type == RESP_TYPE_MAP || type == RESP_TYPE_SET ||
           type == RESP_TYPE_PUSH;
}

enum status resp_value_read(struct bytes *inout_rest, struct resp_value *out)
{
    struct decoder d = decoder_of(*inout_rest);
    struct resp_value value = {0};
    if (d.rest.size == 0) {
        return STATUS_INCOMPLETE;
    }
    if (!type_of(decode_u8(&d), &value.type)) {
        return STATUS_MALFORMED;
    }
    struct bytes line = {0};
    enum status status = read_line(&d, &line);
    if (status == STATUS_OK) {
        status = read_value(&d, line, &value);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (is_aggregate(value.type) || resp_value_is_null(&value)) {
        value.text = (struct bytes){0};
    }
    ensure(!d.has_failed);
    *inout_rest = d.rest;
    *out = value;
    return STATUS_OK;
}

enum status resp_reply_size(struct bytes input, size_t *out_size)
{
    struct bytes rest = input;
    for (int64_t left = 1; left > 0; left--) {
        struct resp_value value = {0};
        enum status status = resp_value_read(&rest, &value);
        if (status != STATUS_OK) {
            return status;
        }
        left += MAX(value.count, 0);
    }
    *out_size = input.size - rest.size;
    return STATUS_OK;
}

bool resp_reply_take(struct bytes *inout_rest, struct bytes *out_reply)
{
    size_t size = 0;
    if (resp_reply_size(*inout_rest, &size) != STATUS_OK) {
        return false;
    }
    *out_reply = bytes_of(inout_rest->data, size);
    *inout_rest = bytes_of(inout_rest->data + size, inout_rest->size - size);
    return true;
}

bool resp_value_has_code(const struct resp_value *v, const char *code)
{
    size_t size = strlen(code);
    return v->type == RESP_TYPE_ERROR && v->text.size > size && v->text.data[size] == ' ' &&
           memcmp(v->text.data, code, size) == 0;
}

bool resp_value_is_text(const struct resp_value *v)
{
    /* A big number counts as text, because a JSON parser would lose digits. */
    bool is_literal = v->type == RESP_TYPE_NULL || v->type == RESP_TYPE_INTEGER ||
                      v->type == RESP_TYPE_BOOL || v->type == RESP_TYPE_DOUBLE;
    return !is_literal && !is_aggregate(v->type) && !resp_value_is_null(v);
}

bool resp_value_is_list(const struct resp_value *v)
{
    return !resp_value_is_null(v) &&
           (v->type == RESP_TYPE_ARRAY || v->type == RESP_TYPE_SET || v->type == RESP_TYPE_PUSH);
}

bool resp_value_is_map(const struct resp_value *v)
{
    return v->type == RESP_TYPE_MAP;
}
