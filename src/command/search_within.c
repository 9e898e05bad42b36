/*
 * This file runs the reading FT commands within a transaction or a script, at its gateway. They
 * have the same routines as alone, but a search first judges what the transaction has changed.
 */
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/script/script.h"
#include "command/search.h"
#include "model/index/pending.h"

static enum command_result consult(struct command_call *call, struct bytes brief, struct buf *out)
{
    size_t before = out->size;
    if (!call->runner->consult(call->runner, call, brief, out)) {
        return COMMAND_NOT_CACHED;
    }
    return out->data[before] == '-' ? COMMAND_ERROR : COMMAND_DONE;
}

static enum command_result search_changed(struct command_call *call, struct bytes definition)
{
    struct error error = {.code = STATUS_OK};
    struct schema *schema = schema_create(definition, &error);
    if (schema == NULL) {
        return command_fail(call, error.text);
    }
    struct search_request request;
    struct buf pending = buf_empty(BUF_UNBOUNDED);
    enum command_result result = COMMAND_NOT_CACHED;
    search_request_parse(&request,
                         schema,
                         (struct search_args){call->args + 2, call->arg_count - 2, &error});
    if (error.code != STATUS_OK ||
        search_judge_pending(container_of(call->view, struct write_set, base),
                             &request,
                             search_answer_bytes_max(call->runner->scripts->env),
                             &pending)) {
        result = error.code != STATUS_OK ? command_fail(call, error.text)
                                         : consult(call, buf_bytes(&pending), call->reply);
    }
    buf_deinit(&pending);
    search_request_deinit(&request);
    schema_unref(schema);
    return result;
}

static enum command_result search(struct command_call *call)
{
    struct buf question = buf_empty(BUF_UNBOUNDED);
    struct buf answer = buf_empty(BUF_UNBOUNDED);
    struct resp_value definition;
    search_pending_append(&question, &(struct search_pending){.id = SEARCH_WANTS_DEFINITION});
    enum command_result result = consult(call, buf_bytes(&question), &answer);
    struct bytes rest = buf_bytes(&answer);
    if (result == COMMAND_DONE && resp_value_read(&rest, &definition) == STATUS_OK) {
        result = search_changed(call, definition.text);
    } else {
        buf_append_bytes(call->reply, rest);
    }
    buf_deinit(&question);
    buf_deinit(&answer);
    return result;
}

enum command_result command_run_by_index(struct command_call *call)
{
    if (call->view == NULL) {
        return command_reply_prepared(call);
    }
    struct command_call own = script_take_rights(call);
    const struct write_set *changes = container_of(call->view, struct write_set, base);
    enum command_preparation job = call->command->preparation;
    bool has_no_indexes = write_set_has_flushed(changes, 0); /* They all belong to database 0. */
    if (has_no_indexes && job == PREPARE_INDEX_LIST) {
        resp_write_set(call->reply, call->resp, 0);
        return COMMAND_DONE;
    }
    if (has_no_indexes && call->database == 0) {
        search_write_unknown(call->reply, call->command, call->args[1]);
        return COMMAND_ERROR;
    }
    return job == PREPARE_SEARCH && changes->changes > 0
               ? search(&own)
               : consult(&own, (struct bytes){0}, call->reply);
}
