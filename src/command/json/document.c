#include "command/json/document.h"

#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "model/json/parse.h"
#include "model/keyspace/budget.h"

static bool spend(struct json_job *job, uint64_t work)
{
    return view_spend(container_of(job, struct view_job, job)->view, work);
}

static bool afford(struct json_job *job, uint64_t held_bytes)
{
    return budget_allows_held(container_of(job, struct view_job, job)->view, held_bytes);
}

void view_job_init(struct view_job *j, struct view *view, uint64_t seed)
{
    json_job_init(&j->job, seed);
    j->job.spend = spend;
    j->job.afford = afford;
    j->view = view;
}

void document_init(struct document *d, struct command_call *call)
{
    d->call = call;
    d->job = &d->own_job.job;
    view_job_init(&d->own_job, call->view, call->seed);
    string_open(&d->stored, call->view, (struct bytes){0}, NULL);
    d->text = d->path_text = (struct bytes){0};
    d->path = (struct json_path){0};
    d->matches = NULL;
    d->match_count = 0;
    json_edit_init(&d->edit, d->job, d->text);
    d->value = buf_empty(LIMIT_VALUE_BYTES);
    d->value_depth = 0;
    d->out = buf_empty(LIMIT_VALUE_BYTES);
    d->reply_start = call->reply->size;
    d->match_memory = buf_empty(BUF_UNBOUNDED);
}

enum command_result document_finish(struct document *d)
{
    /* A write has settled its work before, so this cannot pause behind it (STEP-1). */
    if ((d->call->command->flags & COMMAND_READ) != 0) {
        (void)json_settle(d->job);
    }
    string_close(&d->stored);
    json_path_deinit(&d->path);
    json_edit_deinit(&d->edit);
    buf_deinit(&d->value);
    buf_deinit(&d->out);
    buf_deinit(&d->match_memory);
    if (d->job->state == JSON_FAILED) {
        d->call->reply->size = d->reply_start;
        return command_fail(d->call, d->job->error);
    }
    return document_is_good(d) ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

/* ---- reading --------------------------------------------------------------------------------- */

bool document_open(struct document *d, struct bytes key)
{
    struct command_call *call = d->call;
    struct object object;
    if (!document_is_good(d)) {
        return false;
    }
    bool is_read = (call->command->flags & COMMAND_READ) != 0;
    enum status s =
        is_read ? command_look_up(call, key, &object) : view_get(call->view, key, &object);
    if (s == STATUS_NOT_CACHED) {
        return json_stop(d->job);
    }
    if (s == STATUS_OK && object.type != OBJECT_TYPE_JSON) {
        return json_fail(d->job, STRING_WRONG_TYPE);
    }
    string_close(&d->stored);
    string_open(&d->stored, call->view, key, s == STATUS_OK ? &object : NULL);
    if (string_is_sparse(&d->stored)) {
        return json_fail(d->job, STRING_TOO_LONG); /* Only a forged backup has such a document. */
    }
    return string_is_ok(&d->stored) || json_stop(d->job);
}

void document_use(struct document *d, struct bytes text)
{
    d->text = text;
    json_edit_deinit(&d->edit);
    json_edit_init(&d->edit, d->job, text);
}

bool document_load(struct document *d)
{
    if (!document_is_good(d)) {
        return false;
    }
    document_use(d, string_whole(&d->stored));
    return string_is_ok(&d->stored)
               ? json_spend(d->job, string_is_flat(&d->stored) ? 0 : d->text.size)
               : json_stop(d->job);
}

bool document_parse_path(struct document *d, size_t arg)
{
    d->path_text = arg < d->call->arg_count ? d->call->args[arg] : bytes_of_text(".");
    json_path_deinit(&d->path);
    json_path_parse(d->job, d->path_text, &d->path);
    return document_is_good(d);
}

bool document_parse_values(struct document *d, size_t first, size_t end)
{
    for (size_t i = first; i < end && json_append_text(d->job, &d->value, i > first ? "," : "");
         i++) {
        unsigned depth = json_parse(d->job, d->call->args[i], &d->value);
        d->value_depth = MAX(d->value_depth, depth);
    }
    return document_is_good(d);
}

bool document_parse_integer(struct document *d, size_t arg, int64_t *out_value)
{
    if (arg < d->call->arg_count && !bytes_to_i64(d->call->args[arg], out_value)) {
        (void)json_fail(d->job, ERROR_NOT_AN_INTEGER);
    }
    return document_is_good(d);
}

bool document_select(struct document *d, size_t most)
{
    json_allow(d->job, d->text.size);
    d->match_count = json_select(d->job, &d->path, d->text, most, &d->match_memory);
    d->matches = (const void *)d->match_memory.data;
    return document_is_good(d);
}

void document_refuse_path(struct document *d, const char *addition)
{
    (void)json_fail(d->job,
                    "ERR Path '%s' does not exist%s",
                    argument_shown(d->path_text).text,
                    addition);
}

/* ---- replying and writing -------------------------------------------------------------------- */

bool document_may_reply(struct document *d, size_t more_bytes)
{
    const struct buf *reply = d->call->reply;
    if (reply->size - d->reply_start + more_bytes > LIMIT_REPLY_ELEMENTS_BYTES) {
        return json_fail(d->job,
                         "ERR the reply would be larger than %u bytes; nothing was changed",
                         LIMIT_REPLY_ELEMENTS_BYTES);
    }
    return json_spend_freely(d->job, JSON_WORK_VALUE) &&
           (budget_allows_reply(d->call->view, reply, more_bytes) || json_stop(d->job));
}

void document_reply_bulk(struct document *d, struct bytes text)
{
    if (document_may_reply(d, text.size) && !command_write_bulk(d->call, text)) {
        (void)json_stop(d->job);
    }
}

void document_reply_number(struct document *d, const struct json_number *number)
{
    if (number->is_integer && number->integer <= INT64_MAX) {
        resp_write_integer(d->call->reply, (int64_t)number->integer);
    } else {
        resp_write_double(d->call->reply, d->call->resp, number->real);
    }
}

void document_store(struct document *d, struct bytes text)
{
    struct object object = {
        .type = OBJECT_TYPE_JSON,
        .expires_ms = d->stored.object.expires_ms,
        .value = text,
    };
    if (json_settle(d->job) && !string_store(d->call->view, d->stored.pages.key, &object)) {
        (void)json_stop(d->job);
    }
}

void document_store_edit(struct document *d)
{
    if (json_edit_is_empty(&d->edit)) {
        (void)json_settle(d->job);
        return;
    }
    buf_clear(&d->out, SIZE_MAX);
    (void)json_edit_apply(&d->edit, &d->out);
    if (d->edit.has_repeats) {
        (void)json_fail(d->job, "ERR the path selects a value twice; nothing was changed");
    }
    document_store(d, buf_bytes(&d->out));
}
