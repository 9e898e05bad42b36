#include "program/verbs/show.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/escape.h"

#define COLUMNS_MAX 32u
#define COLUMN_GAP 2u
#define HEADER_BYTES_MAX 64u

/* ---- table ----------------------------------------------------------------------------------- */

struct table {
    struct bytes names[COLUMNS_MAX]; /* borrowed from the reply */
    size_t widths[COLUMNS_MAX];      /* in characters */
    size_t column_count;
    struct buf text;  /* all cells, concatenated */
    struct buf sizes; /* one size_t per cell */
    size_t cell_count;
};

static void table_init(struct table *t)
{
    *t = (struct table){0};
    buf_init(&t->text, BUF_UNBOUNDED);
    buf_init(&t->sizes, BUF_UNBOUNDED);
}

static void table_deinit(struct table *t)
{
    buf_deinit(&t->text);
    buf_deinit(&t->sizes);
}

/* Counts the characters in the output of escape_for_terminal. */
static size_t width_of(struct bytes text)
{
    size_t width = 0;
    for (size_t i = 0; i < text.size; i++) {
        width += (text.data[i] & 0xc0) != 0x80 ? 1 : 0;
    }
    return width;
}

static void widen(size_t *width, size_t wanted)
{
    *width = MAX(*width, wanted);
}

static void append_cell_scalar(struct buf *out, const struct resp_value *v)
{
    if (resp_value_is_text(v) && v->text.size > 0) {
        escape_for_terminal(out, v->text);
    } else if (v->type == RESP_TYPE_INTEGER) {
        buf_printf(out, "%" PRId64, v->integer);
    } else if (v->type == RESP_TYPE_BOOL) {
        buf_append_text(out, v->integer != 0 ? "yes" : "no");
    } else if (v->type == RESP_TYPE_DOUBLE) {
        buf_printf(out, "%g", v->number);
    } else {
        buf_append_text(out, "-");
    }
}

/* Reads one value and makes it the next cell. */
static enum status add_cell(struct table *t, struct bytes *inout_rest)
{
    size_t before = t->text.size;
    struct resp_value v = {0};
    if (resp_value_read(inout_rest, &v) != STATUS_OK || resp_value_is_map(&v)) {
        return STATUS_MALFORMED;
    }
    if (!resp_value_is_list(&v) || v.count == 0) {
        append_cell_scalar(&t->text, &v);
    }
    for (int64_t i = 0; resp_value_is_list(&v) && i < v.count; i++) {
        struct resp_value part = {0};
        if (resp_value_read(inout_rest, &part) != STATUS_OK || resp_value_is_list(&part) ||
            resp_value_is_map(&part)) {
            return STATUS_MALFORMED;
        }
        buf_append_text(&t->text, i > 0 ? "," : "");
        append_cell_scalar(&t->text, &part);
    }
    size_t size = t->text.size - before;
    widen(&t->widths[t->cell_count % t->column_count],
          width_of(bytes_of(t->text.data + before, size)));
    buf_append(&t->sizes, &size, sizeof size);
    t->cell_count++;
    return STATUS_OK;
}

static void add_column(struct table *t, struct bytes name)
{
    ensure(t->column_count < COLUMNS_MAX);
    t->names[t->column_count] = name;
    t->widths[t->column_count] = MIN(name.size, HEADER_BYTES_MAX);
    t->column_count++;
}

/*
 * Adds one map of an array as a table line. All maps must have the same fields, which become the
 * columns.
 */
static enum status add_row(struct table *t, struct bytes *inout_rest)
{
    struct resp_value map = {0};
    if (resp_value_read(inout_rest, &map) != STATUS_OK || !resp_value_is_map(&map) ||
        map.count == 0 || map.count > 2 * (int64_t)COLUMNS_MAX) {
        return STATUS_MALFORMED;
    }
    size_t count = (size_t)map.count / 2;
    bool is_first = t->column_count == 0;
    if (is_first) {
        /* Read the names first, because add_cell needs the number of columns. */
        struct bytes ahead = *inout_rest;
        for (size_t i = 0; i < count; i++) {
            struct resp_value name = {0};
            struct bytes value;
            if (resp_value_read(&ahead, &name) != STATUS_OK || !resp_value_is_text(&name) ||
                !resp_reply_take(&ahead, &value)) {
                return STATUS_MALFORMED;
            }
            add_column(t, name.text);
        }
    }
    if (count != t->column_count) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < count; i++) {
        struct resp_value name = {0};
        if (resp_value_read(inout_rest, &name) != STATUS_OK || !resp_value_is_text(&name) ||
            !bytes_equal(name.text, t->names[i]) || add_cell(t, inout_rest) != STATUS_OK) {
            return STATUS_MALFORMED;
        }
    }
    return STATUS_OK;
}

static enum status read_table(struct table *t, struct bytes reply)
{
    struct bytes rest = reply;
    struct resp_value top = {0};
    if (resp_value_read(&rest, &top) != STATUS_OK ||
        (!resp_value_is_list(&top) && !resp_value_is_map(&top))) {
        return STATUS_MALFORMED;
    }
    if (resp_value_is_map(&top)) {
        add_column(t, bytes_of_text("field"));
        add_column(t, bytes_of_text("value"));
    }
    for (int64_t i = 0; i < top.count; i++) {
        if ((resp_value_is_map(&top) ? add_cell(t, &rest) : add_row(t, &rest)) != STATUS_OK) {
            return STATUS_MALFORMED;
        }
    }
    return rest.size == 0 ? STATUS_OK : STATUS_MALFORMED;
}

/* The last cell of a line is not padded. */
static void append_cell(const struct table *t, size_t column, struct bytes text, struct buf *out)
{
    buf_append_bytes(out, text);
    if (column + 1 == t->column_count) {
        buf_append_text(out, "\n");
        return;
    }
    size_t width = width_of(text);
    ensure(width <= t->widths[column]);
    for (size_t i = width; i < t->widths[column] + COLUMN_GAP; i++) {
        buf_append_text(out, " ");
    }
}

static char header_char(uint8_t c)
{
    if (c >= 'a' && c <= 'z') {
        return (char)(c - 'a' + 'A');
    }
    return (char)(c > ' ' && c < 0x7f ? c : '?');
}

static void append_header(const struct table *t, struct buf *out)
{
    for (size_t column = 0; column < t->column_count; column++) {
        char upper[HEADER_BYTES_MAX];
        struct bytes name = t->names[column];
        size_t size = MIN(name.size, sizeof upper);
        for (size_t i = 0; i < size; i++) {
            upper[i] = header_char(name.data[i]);
        }
        append_cell(t, column, bytes_of(upper, size), out);
    }
}

enum status show_table(struct bytes reply, struct buf *out)
{
    struct table t;
    table_init(&t);
    enum status s = read_table(&t, reply);
    if (s == STATUS_OK && t.cell_count == 0) {
        buf_append_text(out, "none\n");
    } else if (s == STATUS_OK) {
        append_header(&t, out);
        const uint8_t *at = t.text.data;
        for (size_t i = 0; i < t.cell_count; i++) {
            size_t size = 0;
            memcpy(&size, t.sizes.data + i * sizeof size, sizeof size);
            append_cell(&t, i % t.column_count, bytes_of(at, size), out);
            at += size;
        }
    }
    table_deinit(&t);
    return s;
}

/* ---- one field ------------------------------------------------------------------------------- */

enum status show_field(struct bytes reply, const char *name, struct resp_value *out)
{
    struct bytes rest = reply;
    struct resp_value map = {0};
    if (resp_value_read(&rest, &map) != STATUS_OK || !resp_value_is_map(&map)) {
        return STATUS_NOT_FOUND;
    }
    for (int64_t i = 0; i < map.count; i += 2) {
        struct resp_value key = {0};
        struct bytes value;
        if (resp_value_read(&rest, &key) != STATUS_OK || !resp_value_is_text(&key) ||
            !resp_reply_take(&rest, &value)) {
            return STATUS_NOT_FOUND;
        }
        if (bytes_equal_text(key.text, name)) {
            return resp_value_read(&value, out) == STATUS_OK && !resp_value_is_list(out) &&
                           !resp_value_is_map(out)
                       ? STATUS_OK
                       : STATUS_NOT_FOUND;
        }
    }
    return STATUS_NOT_FOUND;
}

int64_t show_number(struct bytes row, const char *name)
{
    struct resp_value v = {0};
    return show_field(row, name, &v) == STATUS_OK && !resp_value_is_null(&v) ? v.integer : -1;
}

struct bytes show_text(struct bytes row, const char *name)
{
    struct resp_value v = {0};
    return show_field(row, name, &v) == STATUS_OK ? v.text : bytes_of_text("");
}
