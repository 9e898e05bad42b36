/* JSON.GET and JSON.MGET, which reply with JSON text. */
#include "base/escape.h"
#include "base/omap.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/json/document.h"
#include "model/json/layout.h"

static enum command_result get_run(struct command_call *call);
static enum command_result mget_run(struct command_call *call);

const struct command command_table_json_get[] = {
    {
        .name = "json.get",
        JSON_COMMAND(GET, "Get a JSON document, or values from it, as text"),
        JSON_READS,
        .handler = get_run,
        .arity = -2,
        .syntax = "key [INDENT indent] [NEWLINE newline] [SPACE space] [path ...]",
    },
    {
        .name = "json.mget",
        JSON_COMMAND(MGET, "Get the values at one path from several JSON documents"),
        .handler = mget_run,
        .arity = -3,
        .syntax = "key ... path",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = -2, .step = 1, .access = "RO access"},
    },
    {.name = NULL},
};

/* Appends the first match, or an array of all. Returns false if there is no first one. */
static bool append_matches(struct document *d, bool is_single)
{
    if (!document_select(d, is_single ? 1 : SIZE_MAX) || (is_single && d->match_count == 0)) {
        return false;
    }
    (void)json_append_text(d->job, &d->out, is_single ? "" : "[");
    for (size_t i = 0; i < d->match_count && json_append_text(d->job, &d->out, i > 0 ? "," : "");
         i++) {
        (void)json_append(d->job, &d->out, document_match(d, i));
    }
    return json_append_text(d->job, &d->out, is_single ? "" : "]");
}

/* ---- JSON.GET -------------------------------------------------------------------------------- */

struct request {
    struct json_layout layout;
    size_t path_count;
    size_t last_path;     /* its place among the arguments; without any, the end of those */
    bool has_modern_path; /* One such path makes all of them give arrays. */
};

/* Passes options, which may stand between paths. Returns the place of the next path, or the end. */
static size_t next_path(struct document *d, size_t at, struct json_layout *layout)
{
    const struct command_call *call = d->call;
    for (; at < call->arg_count; at++) {
        struct bytes word = call->args[at];
        struct bytes *option = bytes_equal_nocase(word, "indent")    ? &layout->indent
                               : bytes_equal_nocase(word, "newline") ? &layout->newline
                               : bytes_equal_nocase(word, "space")   ? &layout->space
                                                                     : NULL;
        bool has_value = at + 1 < call->arg_count;
        if (has_value && bytes_equal_nocase(word, "format")) {
            (void)json_fail(d->job, "ERR FORMAT is not supported; the reply is always JSON text");
        } else if (has_value && option != NULL) {
            *option = call->args[++at];
        } else if (!bytes_equal_nocase(word, "noescape")) {
            break;
        }
    }
    return at;
}

static void read_request(struct document *d, struct request *r)
{
    size_t end = d->call->arg_count;
    *r = (struct request){.last_path = end};
    for (size_t at = 2; (at = next_path(d, at, &r->layout)) < end && document_parse_path(d, at);
         at++) {
        r->path_count++;
        r->last_path = at;
        r->has_modern_path |= !d->path.is_legacy;
    }
    if (r->path_count == 0) {
        (void)document_parse_path(d, end);
    }
}

static void append_or_refuse(struct document *d, const struct request *r)
{
    if (!append_matches(d, !r->has_modern_path)) {
        document_refuse_path(d, "");
    }
}

/* Several paths give an object, in which each is the name of its result. */
static void append_all_paths(struct document *d, struct request *r)
{
    struct omap seen = {.seed = d->call->seed};
    struct buf name = buf_empty(BUF_UNBOUNDED);
    for (size_t at = 2;
         (at = next_path(d, at, &r->layout)) <= r->last_path && document_parse_path(d, at);
         at++) {
        if (!omap_has(&seen, d->path_text)) {
            buf_clear(&name, SIZE_MAX);
            buf_append_text(&name, seen.count == 0 ? "{" : ",");
            escape_json(&name, d->path_text);
            buf_append_text(&name, ":");
            omap_put_later(&seen, d->path_text, NULL);
            (void)json_append(d->job, &d->out, buf_bytes(&name));
            append_or_refuse(d, r);
        }
    }
    (void)json_append_text(d->job, &d->out, "}");
    buf_deinit(&name);
    omap_deinit(&seen);
}

static void reply_paths(struct document *d, struct request *r)
{
    if (r->path_count > 1) {
        append_all_paths(d, r);
    } else {
        append_or_refuse(d, r);
    }
    if (!json_layout_is_compact(&r->layout)) {
        json_lay_out(d->job, &r->layout, buf_bytes(&d->out), &d->value);
        buf_move(&d->out, &d->value);
    }
    document_reply_bulk(d, buf_bytes(&d->out));
}

static enum command_result get_run(struct command_call *call)
{
    struct document d;
    struct request r;
    if (call->arg_count > LIMIT_OPTION_ARGUMENTS) {
        return command_failf(call,
                             "ERR more than %u arguments for 'json.get'",
                             LIMIT_OPTION_ARGUMENTS);
    }
    document_init(&d, call);
    read_request(&d, &r);
    if (!document_open(&d, call->args[1])) {
        return document_finish(&d);
    }
    bool is_as_stored = r.path_count <= 1 && !r.has_modern_path && json_path_is_root(&d.path) &&
                        json_layout_is_compact(&r.layout);
    if (is_as_stored || !d.stored.is_there) {
        (void)(string_write(call, &d.stored) || json_stop(d.job));
    } else if (document_load(&d)) {
        reply_paths(&d, &r);
    }
    return document_finish(&d);
}

/* ---- JSON.MGET ------------------------------------------------------------------------------- */

/* A key of another type gives null, as in MGET. */
static bool has_other_type(struct command_call *call, struct bytes key)
{
    struct object object;
    return view_get(call->view, key, &object) == STATUS_OK && object.type != OBJECT_TYPE_JSON;
}

static enum command_result mget_run(struct command_call *call)
{
    struct document d;
    size_t end = call->arg_count - 1;
    document_init(&d, call);
    (void)document_parse_path(&d, end);
    resp_write_array(call->reply, end - 1);
    for (size_t i = 1; i < end && document_may_reply(&d, 0); i++) {
        buf_clear(&d.out, SIZE_MAX);
        if (!has_other_type(call, call->args[i]) && document_open(&d, call->args[i]) &&
            d.stored.is_there && document_load(&d) && append_matches(&d, d.path.is_legacy)) {
            document_reply_bulk(&d, buf_bytes(&d.out));
        } else {
            resp_write_null(call->reply, call->resp);
        }
    }
    return document_finish(&d);
}
