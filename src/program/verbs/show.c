#include "program/verbs/show.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/escape.h"
#include "program/verbs/progress.h"

#define COLUMNS_MAX 32u
#define COLUMN_GAP 2u
#define HEADER_BYTES_MAX 64u
/* A wrapped line continues under its last gap between columns within this many characters. */
#define INDENT_MAX 32u

/* ---- table ----------------------------------------------------------------------------------- */

/* This is how a terminal shows a field of `nodes` or `groups`. Any other field keeps its form. */
static const struct style {
    const char *field;
    const char *heading; /* If this is NULL, the heading is the field's name. */
    bool is_size;        /* The value counts bytes, and gets a unit. */
    bool is_detail;      /* The column belongs to the second table. */
    bool is_optional;    /* The column is left out if it is empty or "no" in all rows. */
} styles[] = {
    {"bytes", "size", .is_size = true},
    {"bytes_per_second", "bytes/s", .is_size = true},
    {"reads_per_second", .heading = "reads/s"},
    {"writes_per_second", .heading = "writes/s"},
    {"disk_full", "full", .is_optional = true},
    {"disk_free_bytes", "free", .is_size = true},
    {"disk_total_bytes", "disk", .is_size = true, .is_detail = true},
    {"round_trip_ms", "rtt_ms", .is_detail = true},
    {"lag_seconds", "lag_s", .is_detail = true},
    {"zone", .is_detail = true, .is_optional = true},
    {"preferred", .is_detail = true, .is_optional = true},
    {"non_voting", .is_detail = true, .is_optional = true},
    {"peer", .is_detail = true},
    {"self", .is_detail = true},
    {"host", .is_detail = true},
    {"weight", .is_detail = true},
    {"term", .is_detail = true},
    {"applied", .is_detail = true},
    {"commit", .is_detail = true},
    {"voters", .is_detail = true},
    {"learners", .is_detail = true},
    {"here", .is_detail = true},
};

struct column {
    struct bytes name; /* borrowed from the reply */
    struct style style;
    struct buf cells; /* The heading and then each cell end with a NUL. */
    size_t width;     /* in characters */
    bool is_shown;
};

struct table {
    struct column columns[COLUMNS_MAX];
    size_t column_count;
    bool is_for_terminal;
};

/* Counts the characters in the output of escape_for_terminal. */
static size_t width_of(struct bytes text)
{
    size_t width = 0;
    for (size_t i = 0; i < text.size; i++) {
        width += (text.data[i] & 0xc0) != 0x80 ? 1 : 0;
    }
    return width;
}

static void append_cell_scalar(struct column *c, const struct resp_value *v)
{
    struct buf *out = &c->cells;
    if (resp_value_is_text(v) && v->text.size > 0) {
        escape_for_terminal(out, v->text);
    } else if (v->type == RESP_TYPE_INTEGER && c->style.is_size && v->integer > 0) {
        buf_append_text(out, progress_size((uint64_t)v->integer).text);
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
static enum status add_cell(struct column *c, struct bytes *inout_rest)
{
    size_t before = c->cells.size;
    struct resp_value v = {0};
    if (resp_value_read(inout_rest, &v) != STATUS_OK || resp_value_is_map(&v)) {
        return STATUS_MALFORMED;
    }
    if (!resp_value_is_list(&v) || v.count == 0) {
        append_cell_scalar(c, &v);
    }
    for (int64_t i = 0; resp_value_is_list(&v) && i < v.count; i++) {
        struct resp_value part = {0};
        if (resp_value_read(inout_rest, &part) != STATUS_OK || resp_value_is_list(&part) ||
            resp_value_is_map(&part)) {
            return STATUS_MALFORMED;
        }
        buf_append_text(&c->cells, i > 0 ? "," : "");
        append_cell_scalar(c, &part);
    }
    struct bytes cell = bytes_from(buf_bytes(&c->cells), before);
    c->width = MAX(c->width, width_of(cell));
    c->is_shown |= !bytes_equal_text(cell, "-") && !bytes_equal_text(cell, "no");
    buf_append(&c->cells, "", 1);
    return STATUS_OK;
}

static void add_column(struct table *t, struct bytes name)
{
    ensure(t->column_count < COLUMNS_MAX);
    struct column *c = &t->columns[t->column_count++];
    *c = (struct column){.name = name, .cells = buf_empty(BUF_UNBOUNDED)};
    for (size_t i = 0; t->is_for_terminal && i < COUNT_OF(styles); i++) {
        if (bytes_equal_text(name, styles[i].field)) {
            c->style = styles[i];
        }
    }
    struct bytes heading = c->style.heading != NULL ? bytes_of_text(c->style.heading) : name;
    c->is_shown = !c->style.is_optional;
    c->width = MIN(heading.size, HEADER_BYTES_MAX);
    for (size_t i = 0; i < c->width; i++) {
        buf_printf(&c->cells, "%c", isgraph(heading.data[i]) ? toupper(heading.data[i]) : '?');
    }
    buf_append(&c->cells, "", 1);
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
    if (!is_first && count != t->column_count) {
        return STATUS_MALFORMED;
    }
    for (struct column *c = t->columns; c < t->columns + count; c++) {
        struct resp_value name = {0};
        if (resp_value_read(inout_rest, &name) != STATUS_OK || !resp_value_is_text(&name)) {
            return STATUS_MALFORMED;
        }
        if (is_first) {
            add_column(t, name.text);
        }
        if (!bytes_equal(name.text, c->name) || add_cell(c, inout_rest) != STATUS_OK) {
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
    bool is_map = resp_value_is_map(&top);
    if (is_map && top.count > 0) {
        add_column(t, bytes_of_text("field"));
        add_column(t, bytes_of_text("value"));
    }
    for (int64_t i = 0; i < top.count; i++) {
        if ((is_map ? add_cell(&t->columns[i % 2], &rest) : add_row(t, &rest)) != STATUS_OK) {
            return STATUS_MALFORMED;
        }
    }
    return rest.size == 0 ? STATUS_OK : STATUS_MALFORMED;
}

/* Appends the lines of these columns. The last cell of a line is not padded. */
static void append_lines(const struct column **columns, size_t count, struct buf *out)
{
    size_t offsets[COLUMNS_MAX] = {0};
    while (offsets[0] < columns[0]->cells.size) {
        for (size_t i = 0; i < count; i++) {
            const char *cell = (const char *)columns[i]->cells.data + offsets[i];
            size_t gap = columns[i]->width + COLUMN_GAP - width_of(bytes_of_text(cell));
            buf_printf(out, "%s%*s", cell, i + 1 < count ? (int)gap : 0, "");
            offsets[i] += strlen(cell) + 1;
        }
        buf_append_text(out, "\n");
    }
}

/* The details, and columns that do not fit, go to a further table with the same first column. */
static void append_tables(const struct table *t, struct buf *out)
{
    const struct column *chosen[COLUMNS_MAX] = {t->columns};
    size_t count = 1;
    size_t width = chosen[0]->width;
    for (int is_detail = 0; is_detail <= 1; is_detail++) {
        for (const struct column *c = t->columns + 1; c < t->columns + t->column_count; c++) {
            if (!c->is_shown || c->style.is_detail != is_detail) {
                continue;
            }
            bool fits = !t->is_for_terminal || width + COLUMN_GAP + c->width <= SHOW_WIDTH;
            if (count > 1 && (!fits || chosen[1]->style.is_detail != is_detail)) {
                append_lines(chosen, count, out);
                buf_append_text(out, "\n");
                count = 1;
                width = chosen[0]->width;
            }
            chosen[count++] = c;
            width += COLUMN_GAP + c->width;
        }
    }
    append_lines(chosen, count, out);
}

enum status show_table(struct bytes reply, bool is_for_terminal, struct buf *out)
{
    struct table t = {.is_for_terminal = is_for_terminal};
    enum status s = read_table(&t, reply);
    if (s == STATUS_OK && t.column_count == 0) {
        buf_append_text(out, "none\n");
    } else if (s == STATUS_OK) {
        append_tables(&t, out);
    }
    for (size_t i = 0; i < t.column_count; i++) {
        buf_deinit(&t.columns[i].cells);
    }
    return s;
}

/* ---- wrapping -------------------------------------------------------------------------------- */

/* Returns how many bytes fit into `room` characters, up to a blank or comma if there is one. */
static size_t fitting_size(struct bytes text, size_t room)
{
    size_t size = 0;
    size_t width = 0;
    for (size_t at = 0, end = 0; at < text.size; at = end) {
        const uint8_t *c = text.data + at;
        /* A command in backquotes is taken in one step, so that it stays whole. */
        const uint8_t *quote = *c == '`' ? memchr(c + 1, '`', text.size - at - 1) : NULL;
        end = (quote != NULL ? (size_t)(quote - text.data) : at) + 1;
        width += width_of(bytes_of(c, end - at));
        if (at > 0 && (*c == ' ' || c[-1] == ',')) {
            size = at;
        }
        if (at > 0 && width > room) {
            return size > 0 ? size : at;
        }
    }
    return text.size;
}

void show_wrapped(struct bytes text, struct buf *out)
{
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        ensure(end != NULL);
        struct bytes line = bytes_of(text.data, (size_t)(end - text.data));
        text = bytes_from(text, line.size + 1);
        size_t indent = 0;
        for (size_t i = COLUMN_GAP; i < MIN(line.size, INDENT_MAX); i++) {
            if (line.data[i - 1] == ' ' && line.data[i - 2] == ' ') {
                indent = i;
            }
        }
        size_t at = indent;
        buf_append(out, line.data, indent);
        do {
            size_t size = fitting_size(bytes_from(line, at), SHOW_WIDTH - indent);
            int blanks = at > indent ? (int)indent : 0;
            buf_printf(out, "%*s%.*s\n", blanks, "", (int)size, line.data + at);
            at += size + (line.data[at + size] == ' ');
        } while (at < line.size);
    }
}

/* ---- one field ------------------------------------------------------------------------------- */

static bool find_scalar(struct bytes reply, const char *name, struct resp_value *out)
{
    struct bytes rest = reply;
    struct resp_value map = {0};
    if (resp_value_read(&rest, &map) != STATUS_OK || !resp_value_is_map(&map)) {
        return false;
    }
    for (int64_t i = 0; i < map.count; i += 2) {
        struct resp_value key = {0};
        struct bytes value;
        if (resp_value_read(&rest, &key) != STATUS_OK || !resp_value_is_text(&key) ||
            !resp_reply_take(&rest, &value)) {
            return false;
        }
        if (bytes_equal_text(key.text, name)) {
            return resp_value_read(&value, out) == STATUS_OK && !resp_value_is_list(out) &&
                   !resp_value_is_map(out);
        }
    }
    return false;
}

int64_t show_number(struct bytes row, const char *name)
{
    struct resp_value v = {0};
    return find_scalar(row, name, &v) && !resp_value_is_null(&v) ? v.integer : -1;
}

struct bytes show_text(struct bytes row, const char *name)
{
    struct resp_value v = {0};
    return find_scalar(row, name, &v) ? v.text : bytes_of_text("");
}
