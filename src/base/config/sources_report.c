/* This file tells the operator what is wrong with the options, what holds, and where it is from. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/config/sources_internal.h"
#include "base/escape.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyz-"
#define COLUMN_WIDTH 29

/* ---- errors ---------------------------------------------------------------------------------- */

static void put_in_front(struct origin origin, struct error *error)
{
    if (origin.source == SOURCE_FILE) {
        (void)error_wrap(error, error->code, "%s:%" PRIu32, origin.name, origin.line);
    } else if (origin.source == SOURCE_VARIABLE) {
        (void)error_wrap(error, error->code, "%s", origin.name);
    }
}

bool sources_have_failed(const struct sources *s)
{
    return s->error_count > 0;
}

enum source sources_source_of(const struct sources *s, const char *name)
{
    const struct option *o = sources_find_option(bytes_of_text(name));
    return o != NULL ? s->origins[o - options_server_table].source : SOURCE_DEFAULT;
}

void sources_each_note(const struct sources *s, void (*fn)(bool is_error, const char *text))
{
    const struct note *notes = (const void *)s->notes.data;
    for (size_t i = 0; i < s->notes.size / sizeof *notes; i++) {
        struct error line;
        (void)error_set(&line, STATUS_INVALID, "%s", notes[i].text);
        put_in_front(notes[i].origin, &line);
        struct buf text;
        buf_init(&text, ESCAPED_BYTES_MAX(sizeof line.text));
        escape_for_terminal(&text, bytes_of_text(line.text));
        buf_append(&text, "", 1);
        fn(notes[i].is_error, (const char *)text.data);
        buf_deinit(&text);
    }
}

/* An error is about the first given option that it names, with dashes or as its first word. */
void sources_locate(const struct sources *s, struct error *error)
{
    for (const char *at = error->text; at != NULL; at = strstr(at, "--")) {
        at += strspn(at, "-");
        const struct option *o = sources_find_option(bytes_of(at, strspn(at, NAME_LETTERS)));
        if (o != NULL && s->origins[o - options_server_table].source != SOURCE_DEFAULT) {
            put_in_front(s->origins[o - options_server_table], error);
            return;
        }
    }
}

/* ---- what holds ------------------------------------------------------------------------------ */

static void append_text(struct buf *out, const char *text)
{
    escape_for_terminal(out, bytes_of_text(text != NULL ? text : ""));
}

static void append_size(struct buf *out, uint64_t bytes)
{
    static const char *const units[] = {"", "kb", "mb", "gb"};
    size_t unit = 0;
    for (; unit + 1 < COUNT_OF(units) && bytes % KIB == 0; unit++) {
        bytes /= KIB;
    }
    if (bytes > 0) {
        buf_printf(out, "%" PRIu64 "%s", bytes, units[unit]);
    }
}

static void append_addresses(struct buf *out, const struct address_list *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        buf_append_text(out, i > 0 ? "," : "");
        append_text(out, list->text[i]);
    }
}

static void append_field(struct buf *out, const struct option *o, const void *field, bool is_set)
{
    char text[PARSER_TIME_BYTES];
    switch (o->type) {
    case OPTION_TEXT:
    case OPTION_CHOICE:
        append_text(out, *(const char *const *)field);
        return;
    case OPTION_BYTES:
        append_size(out, *(const uint64_t *)field);
        return;
    case OPTION_NUMBER:
        if (is_set) {
            buf_printf(out, "%" PRIu32, *(const uint32_t *)field);
        }
        return;
    case OPTION_DURATION:
    case OPTION_MILLISECONDS:
        append_text(out, is_set ? parser_show_time(*(const uint32_t *)field, text) : "");
        return;
    case OPTION_FLAG:
        append_text(out, *(const bool *)field ? "yes" : "no");
        return;
    case OPTION_ADDRESSES:
        append_addresses(out, field);
        return;
    case OPTION_TLS:
        append_text(out, tls_settings_show(field, o->setting));
        return;
    case OPTION_SECRET:
    case OPTION_COUNTER:
    case OPTION_TEXTS:
    case OPTION_PATHS:
        break;
    }
    unreachable("the server shows no option of this type");
}

static void append_value(struct buf *out, const struct sources *s, const struct option *o)
{
    bool is_given = s->origins[o - options_server_table].source != SOURCE_DEFAULT;
    if (parser_is_secret(o) || o->offset == offsetof(struct options, data_key.command)) {
        append_text(out, is_given ? "(hidden)" : "");
    } else if (o->offset == offsetof(struct options, peer)) {
        append_text(out, s->options->peer_listen);
    } else if (o->offset == offsetof(struct options, nodes)) {
        buf_printf(out, "%" PRIu32, s->options->node_count);
    } else if (o->offset == offsetof(struct options, host)) {
        append_text(out, s->options->host_name);
    } else {
        append_field(out, o, (const char *)s->options + o->offset, is_given || o->fallback != NULL);
    }
}

static void append_origin(struct buf *out, struct origin origin)
{
    const char *nameless = origin.source == SOURCE_FLAG ? "flag" : "default";
    append_text(out, origin.name != NULL ? origin.name : nameless);
    if (origin.line > 0) {
        buf_printf(out, ":%" PRIu32, origin.line);
    }
}

/* Appends a row without its line end, and empties `value`. */
static void append_row(struct buf *out, const char *name, struct buf *value, struct origin origin)
{
    buf_append(value, "", 1);
    const char *text = value->size > 1 ? (const char *)value->data : "-";
    buf_printf(out, "%-*s  %-*s  ", COLUMN_WIDTH, name, COLUMN_WIDTH, text);
    append_origin(out, origin);
    buf_clear(value, SIZE_MAX);
}

void sources_describe(const struct sources *s, struct buf *out)
{
    struct buf value = buf_empty(BUF_UNBOUNDED);
    buf_printf(out, "%-*s  %-*s  SOURCE\n", COLUMN_WIDTH, "OPTION", COLUMN_WIDTH, "VALUE");
    for (size_t row = 0; options_server_table[row].name != NULL; row++) {
        const struct option *o = &options_server_table[row];
        if (o->offset == offsetof(struct options, only_checks)) {
            continue;
        }
        append_value(&value, s, o);
        append_row(out, o->name + 2, &value, s->origins[row]);
        if (s->beaten[row].source != SOURCE_DEFAULT) {
            buf_append_text(out, ", over ");
            append_origin(out, s->beaten[row]);
        }
        buf_append_text(out, "\n");
    }
    const struct preset *presets = (const void *)s->presets.data;
    for (size_t i = 0; i < s->presets.size / sizeof *presets; i++) {
        append_text(&value, presets[i].value);
        append_row(out, presets[i].name, &value, presets[i].origin);
        buf_append_text(out, "\n");
    }
    buf_deinit(&value);
}
