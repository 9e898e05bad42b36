/* The JSON commands that tell something about values, without changing them. */
#include "base/escape.h"
#include "base/protocol/resp_writer.h"
#include "command/help.h"
#include "command/json/document.h"
#include "model/json/compare.h"
#include "model/json/parse.h"

static enum command_result inspect_run(struct command_call *call);

enum form {
    TELLS_TYPE,
    TELLS_STRLEN,
    TELLS_ARRLEN,
    TELLS_OBJLEN,
    TELLS_OBJKEYS,
    TELLS_INDEX,
    TELLS_RESP,
    TELLS_MEMORY,
};

#define INSPECT_COMMAND(id_, summary_)                                                             \
    JSON_COMMAND(id_, summary_), JSON_READS, .handler = inspect_run, .form = TELLS_##id_,          \
                                             .arity = -2, .arity_max = 3, .syntax = "key [path]"

static const char *const help_lines[] = {
    "MEMORY <key> [<path>]",
    "    Return the size of the selected values, as they are stored.",
    NULL,
};

static const struct command debug_subcommands[] = {
    {
        HELP_COMMAND(help_lines),
        .container = "json.debug",
        .section = SECTION_JSON,
        .since = "8.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "memory",
        .container = "json.debug",
        JSON_COMMAND(DEBUG_MEMORY, "Get the size of values in a JSON document"),
        .handler = inspect_run,
        .form = TELLS_MEMORY,
        .arity = -3,
        .arity_max = 4,
        .syntax = "key [path]",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO"},
    },
    {.name = NULL},
};

const struct command command_table_json_inspect[] = {
    {.name = "json.type", INSPECT_COMMAND(TYPE, "Get the types of values in a JSON document")},
    {.name = "json.strlen", INSPECT_COMMAND(STRLEN, "Get the sizes of strings in a JSON document")},
    {.name = "json.arrlen",
     INSPECT_COMMAND(ARRLEN, "Count the elements of arrays in a JSON document")},
    {.name = "json.objlen",
     INSPECT_COMMAND(OBJLEN, "Count the members of objects in a JSON document")},
    {.name = "json.objkeys",
     INSPECT_COMMAND(OBJKEYS, "Get the names in objects of a JSON document")},
    {.name = "json.resp", INSPECT_COMMAND(RESP, "Get values of a JSON document as nested replies")},
    {
        .name = "json.arrindex",
        JSON_COMMAND(ARRINDEX, "Find a value in arrays of a JSON document"),
        JSON_READS,
        .handler = inspect_run,
        .form = TELLS_INDEX,
        .arity = -4,
        .arity_max = 6,
        .syntax = "key path value [start:int [stop:int]]",
    },
    {
        .name = "json.debug",
        CONTAINER_COMMAND(debug_subcommands),
        .section = SECTION_JSON,
        .since = "8.0.0",
        .summary = "A container for diagnostics of JSON documents",
    },
    {.name = NULL},
};

struct inspector {
    struct document d;
    int64_t start;
    int64_t stop;
};

static void tell_type(struct inspector *in, struct bytes value)
{
    resp_write_bulk_text(in->d.call->reply, json_kind_name(json_kind_of(value)));
}

static void tell_string_bytes(struct inspector *in, struct bytes value)
{
    resp_write_integer(in->d.call->reply, (int64_t)json_string_bytes(in->d.job, value));
}

static void tell_count(struct inspector *in, struct bytes value)
{
    resp_write_integer(in->d.call->reply, (int64_t)json_count(in->d.job, value));
}

static void tell_memory(struct inspector *in, struct bytes value)
{
    resp_write_integer(in->d.call->reply, (int64_t)value.size);
}

static void reply_string(struct document *d, struct bytes string)
{
    uint8_t room[UTF8_BYTES_MAX];
    buf_clear(&d->out, SIZE_MAX);
    for (struct bytes rest = json_inside(string); rest.size > 0 && document_is_good(d);) {
        (void)json_append(d->job, &d->out, json_take_characters(d->job, &rest, room));
    }
    document_reply_bulk(d, buf_bytes(&d->out));
}

static void tell_names(struct inspector *in, struct bytes object)
{
    struct json_items items = json_items_of(in->d.job, object);
    resp_write_array(in->d.call->reply, json_count(in->d.job, object));
    for (struct json_item item; json_next(&items, &item);) {
        reply_string(&in->d, item.name);
    }
}

/* The range excludes `stop`, for which 0 means the end. */
static void tell_index(struct inspector *in, struct bytes array)
{
    struct document *d = &in->d;
    int64_t count = (int64_t)json_count(d->job, array);
    int64_t start = in->start < 0 ? count + in->start : MIN(in->start, count - 1);
    int64_t stop = in->stop <= 0 ? count + in->stop : in->stop;
    int64_t found = -1;
    struct json_items items = json_items_of(d->job, array);
    struct json_item item;
    for (int64_t i = 0; found < 0 && i < stop && json_next(&items, &item); i++) {
        found =
            i >= start && json_is_equal(d->job, item.value, buf_bytes(&d->value), true) ? i : -1;
    }
    resp_write_integer(d->call->reply, found);
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most LIMIT_JSON_DEPTH */
static void reply_nested(struct document *d, struct bytes value, unsigned depth)
{
    struct buf *reply = d->call->reply;
    struct json_number number;
    enum json_kind kind = json_kind_of(value);
    if (kind == JSON_NULL) {
        resp_write_null(reply, d->call->resp);
    } else if (kind == JSON_BOOLEAN) {
        resp_write_simple(reply, value.data[0] == 't' ? "true" : "false");
    } else if (kind == JSON_STRING) {
        reply_string(d, value);
    } else if (json_is_number(kind)) {
        (void)json_number_read(value, &number);
        (void)json_spend_freely(d->job, JSON_WORK_NUMBER);
        document_reply_number(d, &number);
    } else if (json_may_nest(d->job, 1, depth)) {
        struct json_items items = json_items_of(d->job, value);
        resp_write_array(reply, 1 + json_count(d->job, value) * (items.has_names ? 2 : 1));
        resp_write_simple(reply, items.has_names ? "{" : "[");
        for (struct json_item item; json_next(&items, &item) && document_may_reply(d, 0);) {
            if (items.has_names) {
                reply_string(d, item.name);
            }
            reply_nested(d, item.value, depth + 1);
        }
    }
}

static void tell_nested(struct inspector *in, struct bytes value)
{
    reply_nested(&in->d, value, 0);
}

/* RedisJSON's commands differ in what they reply if there is nothing to tell about. */
enum nothing {
    FAILS,
    IS_NULL,
    IS_ZERO,
    IS_EMPTY,
};

#define ANY_KIND (JSON_OBJECT + 1)

static const struct question {
    void (*tell)(struct inspector *in, struct bytes value);
    unsigned kind;          /* of the values that it is about */
    enum nothing no_key[2]; /* for a JSONPath, and for a legacy path */
    enum nothing no_match;  /* for a legacy path */
} questions[] = {
    [TELLS_TYPE] = {tell_type, ANY_KIND, {IS_NULL, IS_NULL}, IS_NULL},
    [TELLS_STRLEN] = {tell_string_bytes, JSON_STRING, {FAILS, IS_NULL}, FAILS},
    [TELLS_ARRLEN] = {tell_count, JSON_ARRAY, {FAILS, IS_NULL}, FAILS},
    [TELLS_OBJLEN] = {tell_count, JSON_OBJECT, {FAILS, IS_NULL}, IS_NULL},
    [TELLS_OBJKEYS] = {tell_names, JSON_OBJECT, {FAILS, IS_NULL}, IS_NULL},
    [TELLS_INDEX] = {tell_index, JSON_ARRAY, {FAILS, FAILS}, FAILS},
    [TELLS_RESP] = {tell_nested, ANY_KIND, {IS_NULL, IS_NULL}, FAILS},
    [TELLS_MEMORY] = {tell_memory, ANY_KIND, {IS_EMPTY, IS_ZERO}, FAILS},
};

static void reply_nothing(struct document *d, enum nothing nothing)
{
    if (nothing == IS_NULL) {
        resp_write_null(d->call->reply, d->call->resp);
    } else if (nothing == IS_ZERO) {
        resp_write_integer(d->call->reply, 0);
    } else if (nothing == IS_EMPTY) {
        resp_write_array(d->call->reply, 0);
    } else if (d->stored.is_there) {
        document_refuse_path(d, "");
    } else {
        (void)json_fail(d->job, JSON_NO_KEY);
    }
}

static void tell_matches(struct inspector *in, const struct question *q)
{
    struct document *d = &in->d;
    if (!d->path.is_legacy) {
        resp_write_array(d->call->reply, d->match_count);
    } else if (d->match_count == 0) {
        reply_nothing(d, q->no_match);
    }
    for (size_t i = 0; i < d->match_count && document_may_reply(d, 0); i++) {
        enum json_kind kind = json_kind_of(document_match(d, i));
        if (q->kind == ANY_KIND || q->kind == kind) {
            q->tell(in, document_match(d, i));
        } else if (d->path.is_legacy) {
            (void)json_fail(d->job,
                            "WRONGTYPE wrong type of path value - expected %s but found %s",
                            json_kind_name(q->kind),
                            json_kind_name(kind));
        } else {
            resp_write_null(d->call->reply, d->call->resp);
        }
    }
}

static enum command_result inspect_run(struct command_call *call)
{
    enum form form = call->command->form;
    size_t key = (size_t)call->command->keys.first;
    struct inspector in = {0};
    struct document *d = &in.d;
    document_init(d, call);
    if (document_open(d, call->args[key]) && document_parse_path(d, key + 1) &&
        form == TELLS_INDEX) {
        (void)(document_parse_values(d, 3, 4) && document_parse_integer(d, 4, &in.start) &&
               document_parse_integer(d, 5, &in.stop));
    }
    if (form == TELLS_TYPE && call->resp == 3) {
        resp_write_array(call->reply, 1);
    }
    if (!d->stored.is_there) {
        reply_nothing(d, questions[form].no_key[d->path.is_legacy]);
    } else if (document_load(d) && document_select(d, d->path.is_legacy ? 1 : SIZE_MAX)) {
        tell_matches(&in, &questions[form]);
    }
    return document_finish(d);
}
