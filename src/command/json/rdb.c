#include "command/json/rdb.h"

#include "command/json/document.h"
#include "model/json/parse.h"

/* The only field is the text, which another server may have laid out in its own way. */
static enum rdb_verdict read_document(struct rdb_input *in, struct buf *out)
{
    struct buf scratch = buf_empty(LIMIT_VALUE_BYTES);
    struct bytes text;
    enum rdb_verdict verdict = rdb_take_string_field(in, &scratch, &text);
    if (verdict == RDB_GOOD) {
        struct view_job work;
        struct buf stored = buf_empty(MIN(out->size_max, LIMIT_VALUE_BYTES));
        view_job_init(&work, in->view, in->seed);
        (void)json_parse(&work.job, text, &stored);
        verdict = json_settle(&work.job)           ? RDB_GOOD
                  : work.job.state == JSON_STOPPED ? RDB_STOPPED
                                                   : RDB_BAD_FORMAT;
        buf_take(out, &stored);
        buf_deinit(&stored);
    }
    buf_deinit(&scratch);
    return verdict;
}

static bool write_document(struct string *value, struct rdb_output *out)
{
    return rdb_append_string_field(out, value, 0, value->size);
}

static void recreate_document(struct bytes value, rdb_command_fn fn, void *ctx)
{
    fn(ctx, bytes_of_text("$"), value);
}

const struct rdb_module rdb_module_json = {
    .name = "ReJSON",
    .type = OBJECT_TYPE_JSON,
    .encoding = 3,
    .read = read_document,
    .write = write_document,
    .recreate = recreate_document,
    .recreated_by = "JSON.SET",
    .copied_by = "JSON.GET",
};
