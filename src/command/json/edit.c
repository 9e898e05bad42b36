/* The JSON commands that change numbers, booleans, strings and arrays where they are. */
#include "base/protocol/resp_writer.h"
#include "command/json/document.h"
#include "model/json/number.h"
#include "model/json/parse.h"

static enum command_result edit_run(struct command_call *call);

enum form {
    ADDS,
    MULTIPLIES,
    TOGGLES,
    APPENDS_TEXT,
    APPENDS,
    INSERTS,
    POPS,
    TRIMS,
};

const struct command command_table_json_edit[] = {
    {
        .name = "json.numincrby",
        JSON_COMMAND(NUMINCRBY, "Add to numbers in a JSON document"),
        JSON_GROWS,
        .handler = edit_run,
        .form = ADDS,
        .arity = 4,
        .syntax = "key path value:double",
    },
    {
        .name = "json.nummultby",
        JSON_COMMAND(NUMMULTBY, "Multiply numbers in a JSON document"),
        JSON_GROWS,
        .handler = edit_run,
        .form = MULTIPLIES,
        .arity = 4,
        .syntax = "key path value:double",
    },
    {
        .name = "json.toggle",
        JSON_COMMAND(TOGGLE, "Negate booleans in a JSON document"),
        JSON_GROWS,
        .handler = edit_run,
        .form = TOGGLES,
        .arity = 3,
        .syntax = "key path",
    },
    {
        .name = "json.strappend",
        JSON_COMMAND(STRAPPEND, "Append to strings in a JSON document"),
        JSON_GROWS,
        .handler = edit_run,
        .form = APPENDS_TEXT,
        .arity = -3,
        .arity_max = 4,
        .syntax = "key [path] value",
    },
    {
        .name = "json.arrappend",
        JSON_COMMAND(ARRAPPEND, "Append values to arrays in a JSON document"),
        JSON_GROWS,
        .handler = edit_run,
        .form = APPENDS,
        .arity = -4,
        .syntax = "key path value ...",
    },
    {
        .name = "json.arrinsert",
        JSON_COMMAND(ARRINSERT, "Insert values into arrays in a JSON document"),
        JSON_GROWS,
        .handler = edit_run,
        .form = INSERTS,
        .arity = -5,
        .syntax = "key path index:int value ...",
    },
    {
        .name = "json.arrpop",
        JSON_COMMAND(ARRPOP, "Remove and return an element of arrays in a JSON document"),
        JSON_SHRINKS,
        .handler = edit_run,
        .form = POPS,
        .arity = -2,
        .arity_max = 4,
        .syntax = "key [path [index:int]]",
    },
    {
        .name = "json.arrtrim",
        JSON_COMMAND(ARRTRIM, "Keep only a range of arrays in a JSON document"),
        JSON_SHRINKS,
        .handler = edit_run,
        .form = TRIMS,
        .arity = 5,
        .syntax = "key path start:int stop:int",
    },
    {.name = NULL},
};

/* A command's arguments, besides the path and `value`. */
struct editor {
    struct document d;
    struct json_number number;
    int64_t index;
    int64_t stop;
    uint64_t added; /* elements, or bytes of a string */
    unsigned depth; /* of the current match */
    bool replies_text;
};

static const uint8_t *end_of(struct bytes value)
{
    return value.data + value.size;
}

/* ---- scalars --------------------------------------------------------------------------------- */

static void read_number(struct editor *e)
{
    struct document *d = &e->d;
    if (document_parse_values(d, 3, 4) && (!json_is_number(json_kind_of(buf_bytes(&d->value))) ||
                                           !json_number_read(buf_bytes(&d->value), &e->number))) {
        (void)json_fail(d->job, "ERR bad input number");
    }
    e->replies_text = d->call->resp == 2;
}

static void combine(struct editor *e, struct bytes value)
{
    struct document *d = &e->d;
    struct json_number n;
    uint8_t room[JSON_NUMBER_BYTES];
    (void)json_number_read(value, &n);
    const char *error = json_number_combine(&n, &e->number, d->call->command->form == MULTIPLIES);
    if (error != NULL) {
        (void)json_fail(d->job, "%s", error);
    }
    (void)json_spend_freely(d->job, JSON_WORK_NUMBER);
    struct bytes text = json_number_write(&n, room);
    json_replace(&d->edit, value.data, end_of(value), text);
    if (e->replies_text) {
        (void)json_append(d->job, &d->out, text);
    } else {
        document_reply_number(d, &n);
    }
}

static void toggle(struct editor *e, struct bytes value)
{
    bool is_true = value.data[0] == 'f';
    struct bytes text = bytes_of_text(is_true ? "true" : "false");
    json_replace(&e->d.edit, value.data, end_of(value), text);
    if (e->d.path.is_legacy) {
        resp_write_bulk(e->d.call->reply, text);
    } else {
        resp_write_integer(e->d.call->reply, is_true ? 1 : 0);
    }
}

static void read_text(struct editor *e)
{
    struct document *d = &e->d;
    size_t count = d->call->arg_count;
    if (document_parse_values(d, count - 1, count) &&
        (json_kind_of(buf_bytes(&d->value)) == JSON_STRING ||
         json_fail(d->job, "ERR the value must be a JSON string, with its quotes"))) {
        e->added = json_string_bytes(d->job, buf_bytes(&d->value));
    }
}

static void append_text(struct editor *e, struct bytes string)
{
    struct document *d = &e->d;
    const uint8_t *quote = end_of(string) - 1;
    json_replace(&d->edit, quote, quote, json_inside(buf_bytes(&d->value)));
    resp_write_integer(d->call->reply, (int64_t)(json_string_bytes(d->job, string) + e->added));
}

/* ---- arrays ---------------------------------------------------------------------------------- */

static void read_elements(struct editor *e)
{
    size_t first = e->d.call->command->form == INSERTS ? 4 : 3;
    e->added = e->d.call->arg_count - first;
    if (first == 3 || document_parse_integer(&e->d, 3, &e->index)) {
        (void)document_parse_values(&e->d, first, e->d.call->arg_count);
    }
}

static void insert(struct editor *e, struct bytes array)
{
    struct document *d = &e->d;
    struct json_item next;
    int64_t count = (int64_t)json_count(d->job, array);
    int64_t index = d->call->command->form == APPENDS ? count : e->index;
    index += index < 0 ? count : 0;
    (void)json_may_nest(d->job, d->value_depth, e->depth + 1);
    if (index == count) {
        json_extend(&d->edit, array);
        (void)json_append(d->job, &d->edit.pieces, buf_bytes(&d->value));
    } else if (index >= 0 && json_item_at(d->job, array, (uint64_t)index, &next)) {
        json_replace(&d->edit, next.value.data, next.value.data, buf_bytes(&d->value));
        (void)json_append_text(d->job, &d->edit.pieces, ",");
    } else {
        (void)json_fail(d->job, "ERR index out of bounds");
    }
    resp_write_integer(d->call->reply, count + (int64_t)e->added);
}

static void read_indexes(struct editor *e)
{
    e->index = -1;
    (void)(document_parse_integer(&e->d, 3, &e->index) &&
           document_parse_integer(&e->d, 4, &e->stop));
}

/* Returns the nearest index that an array has. A negative one counts from the end. */
static int64_t clamp(int64_t index, int64_t count)
{
    return index < 0 ? MAX(count + index, 0) : MIN(index, count - 1);
}

static void pop(struct editor *e, struct bytes array)
{
    struct document *d = &e->d;
    struct json_item item;
    int64_t count = (int64_t)json_count(d->job, array);
    if (count > 0 && json_item_at(d->job, array, (uint64_t)clamp(e->index, count), &item)) {
        json_remove(&d->edit, item.value.data, end_of(item.value));
        document_reply_bulk(d, item.value);
    } else {
        resp_write_null(d->call->reply, d->call->resp);
    }
}

/* The ends are cut off one by one, so that matches among the kept elements are trimmed too. */
static void trim(struct editor *e, struct bytes array)
{
    struct document *d = &e->d;
    struct bytes inside = json_inside(array);
    struct json_item first;
    struct json_item last;
    int64_t count = (int64_t)json_count(d->job, array);
    int64_t start = e->index < count ? clamp(e->index, count) : count;
    int64_t stop = clamp(e->stop, count);
    bool keeps_any = start <= stop && json_item_at(d->job, array, (uint64_t)start, &first) &&
                     json_item_at(d->job, array, (uint64_t)stop, &last);
    const uint8_t *kept = keeps_any ? first.value.data : end_of(inside);
    if (kept > inside.data) {
        json_replace(&d->edit, inside.data, kept, (struct bytes){0});
    }
    if (keeps_any && end_of(last.value) < end_of(inside)) {
        json_replace(&d->edit, end_of(last.value), end_of(inside), (struct bytes){0});
    }
    resp_write_integer(d->call->reply, keeps_any ? stop - start + 1 : 0);
}

/* ---- all of them ----------------------------------------------------------------------------- */

#define NUMBERS (JSON_KIND(JSON_INTEGER) | JSON_KIND(JSON_FLOAT)), " or does not contains a number"
#define ARRAYS JSON_KIND(JSON_ARRAY), " or not an array"

static const struct operation {
    void (*read)(struct editor *e);                      /* may be NULL */
    void (*apply)(struct editor *e, struct bytes value); /* It writes one value of the reply. */
    unsigned kinds;                                      /* that it applies to */
    const char *lack;                                    /* in RedisJSON's words */
} operations[] = {
    [ADDS] = {read_number, combine, NUMBERS},
    [MULTIPLIES] = {read_number, combine, NUMBERS},
    [TOGGLES] = {NULL, toggle, JSON_KIND(JSON_BOOLEAN), " or not a bool"},
    [APPENDS_TEXT] = {read_text, append_text, JSON_KIND(JSON_STRING), " or not a string"},
    [APPENDS] = {read_elements, insert, ARRAYS},
    [INSERTS] = {read_elements, insert, ARRAYS},
    [POPS] = {read_indexes, pop, ARRAYS},
    [TRIMS] = {read_indexes, trim, ARRAYS},
};

static bool fits(struct editor *e, const struct operation *o, size_t i)
{
    e->depth = e->d.matches[i].depth;
    return (o->kinds & JSON_KIND(json_kind_of(document_match(&e->d, i)))) != 0;
}

/* The reply has an element for each match, which is null if that is of another kind. */
static void apply_for_array(struct editor *e, const struct operation *o)
{
    struct document *d = &e->d;
    if (!e->replies_text) {
        resp_write_array(d->call->reply, d->match_count);
    }
    (void)json_append_text(d->job, &d->out, e->replies_text ? "[" : "");
    for (size_t i = 0; i < d->match_count && document_may_reply(d, 0); i++) {
        (void)json_append_text(d->job, &d->out, e->replies_text && i > 0 ? "," : "");
        if (fits(e, o, i)) {
            o->apply(e, document_match(d, i));
        } else if (e->replies_text) {
            (void)json_append_text(d->job, &d->out, "null");
        } else {
            resp_write_null(d->call->reply, d->call->resp);
        }
    }
    (void)json_append_text(d->job, &d->out, e->replies_text ? "]" : "");
}

/* A legacy path changes all matches too, but gets only the last result. */
static void apply_for_last(struct editor *e, const struct operation *o)
{
    struct document *d = &e->d;
    bool has_applied = false;
    for (size_t i = 0; i < d->match_count && json_spend(d->job, JSON_WORK_VALUE); i++) {
        if (fits(e, o, i)) {
            d->call->reply->size = d->reply_start;
            buf_clear(&d->out, SIZE_MAX);
            o->apply(e, document_match(d, i));
            has_applied = true;
        }
    }
    if (!has_applied) {
        document_refuse_path(d, o->lack);
    }
}

static enum command_result edit_run(struct command_call *call)
{
    const struct operation *o = &operations[call->command->form];
    struct editor e = {0};
    struct document *d = &e.d;
    bool lacks_path = call->command->form == APPENDS_TEXT && call->arg_count == 3;
    document_init(d, call);
    if (document_open(d, call->args[1]) && document_parse_path(d, lacks_path ? SIZE_MAX : 2) &&
        o->read != NULL) {
        o->read(&e);
    }
    if ((d->stored.is_there || json_fail(d->job, JSON_NO_KEY)) && document_load(d) &&
        document_select(d, SIZE_MAX)) {
        /* In RESP3, numbers come as an array for either kind of path. */
        if (!d->path.is_legacy || (o->apply == combine && !e.replies_text)) {
            apply_for_array(&e, o);
        } else {
            apply_for_last(&e, o);
        }
        if (e.replies_text) {
            document_reply_bulk(d, buf_bytes(&d->out));
        }
        document_store_edit(d);
    }
    return document_finish(d);
}
