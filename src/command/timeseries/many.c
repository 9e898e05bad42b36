/* The queries by labels: their table, a group's part of them, and their run in a transaction. */
#include "command/timeseries/many.h"

#include "base/protocol/resp_reply.h"
#include "command/keys/scan.h"
#include "command/script/script.h"
#include "command/timeseries/links.h"
#include "model/index/message.h"
#include "model/keyspace/type.h"
#include "model/keyspace/write_set.h"
#include "model/query/arguments.h"

#define BY_LABELS(form_)                                                                           \
    .handler = many_run, .policy = COMMAND_BY_INDEX, .flags = COMMAND_PREPARED | COMMAND_READ,     \
    .preparation = PREPARE_SERIES_QUERY, .form = TS_FORM_BY_LABELS | (form_)
#define LABELS_SYNTAX " [WITHLABELS | SELECTED_LABELS label ...] <FILTER filter ...>"
#define MRANGE_SYNTAX TS_RANGE_SYNTAX LABELS_SYNTAX " [GROUPBY name <REDUCE reducer>]"
#define EACH_COMPLEXITY "O(N) where N is the number of series with the labels"

/* The answers of many commands are in memory together, so each reads no further key beyond this. */
#define READ_BYTES (4u * MIB)

static enum command_result many_run(struct command_call *call);
static enum command_result read_run(struct command_call *call);

const struct command command_table_timeseries_many[] = {
    {
        TS_COMMAND("ts.queryindex", "List the time series with some labels"),
        BY_LABELS(0),
        .arity = -2,
        .syntax = "filter ...",
        .complexity = EACH_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.mget", "Get the newest samples of the time series with some labels"),
        BY_LABELS(TS_FORM_NEWEST),
        .arity = -3,
        .syntax = "[LATEST]" LABELS_SYNTAX,
        .complexity = EACH_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.mrange", "Get a range of the time series with some labels"),
        BY_LABELS(TS_FORM_RANGE),
        .arity = -5,
        .syntax = MRANGE_SYNTAX,
        .complexity = "That of TS.RANGE for each series",
    },
    {
        TS_COMMAND("ts.mrevrange", "Get a range of the time series with some labels, newest first"),
        BY_LABELS(TS_FORM_RANGE | TS_FORM_REVERSE),
        .arity = -5,
        .syntax = MRANGE_SYNTAX,
        .complexity = "That of TS.RANGE for each series",
    },
    {
        /*
         * TSREAD query <key inflow> ... has a finding for each key. An inflow is empty, or the
         * numbers of an earlier finding, followed by what TSPEEK has found for it.
         */
        TS_COMMAND("tsread", "Run a query by labels on some of its candidates"),
        TS_INTERNAL(READ, COMMAND_READ),
        .keys = {.first = 2, .last = -1, .step = 2, .access = "RO access"},
        .handler = read_run,
        .arity = -4,
    },
    {.name = NULL},
};

/* ---- one candidate --------------------------------------------------------------------------- */

struct judging {
    struct command_call *call;
    struct ts_query query;
    struct buf finding;
    enum status status;
    const char *error;
};

/*
 * Returns false if the source must be peeked at. Deliveries that are newer than the parcel outdate
 * its open bucket, and may show only a part of a write. Labels or a retention that are newer than
 * the parcel may follow buckets that it lacks.
 */
static bool take_given(const struct ts_query *q,
                       const struct timeseries *s,
                       struct bytes given,
                       struct ts_parcel *room,
                       const struct ts_parcel **out_parcel)
{
    struct decoder d = decoder_of(given);
    if (decode_u64(&d) != s->source_id) {
        return false;
    }
    uint64_t before = decode_u64(&d); /* A source that was replaced by its copy may be behind it. */
    if (decode_u64(&d) != s->serial) {
        return false;
    }
    *out_parcel = ts_parcel_read(decode_sized(&d), room) ? room : NULL;
    return *out_parcel == NULL || !(q->is_latest || s->is_partial) ||
           s->delivered <= MAX(room->serial, before);
}

static void read_samples(struct judging *j, struct timeseries *s, struct bytes given)
{
    struct ts_inflow inflow = {.bytes = buf_empty(BUF_UNBOUNDED)};
    const struct ts_parcel *parcel = NULL;
    if (j->call->view->spans_groups) {
        parcel = ts_inflow_open(&inflow, j->call, s);
    } else if (s->source_id != 0 && !take_given(&j->query, s, given, &inflow.parcel, &parcel)) {
        buf_clear(&j->finding, SIZE_MAX);
        buf_append_u8(&j->finding, TS_FINDING_NEEDS_SOURCE);
        buf_append_u64(&j->finding, s->source_id);
        buf_append_u64(&j->finding, s->delivered);
        buf_append_u64(&j->finding, s->serial);
        buf_append_bytes(&j->finding, ts_source_of(s));
        return;
    }
    j->error = ts_query_run(&j->query, s, parcel, &j->finding) ? NULL : TS_TOO_MANY_SAMPLES;
    ts_inflow_close(&inflow);
}

/* Leaves the finding in j->finding (SERIES-4). Returns false if the command must end. */
static bool judge(struct judging *j, struct bytes key, struct bytes inflow)
{
    const struct ts_query *q = &j->query;
    struct ts_handle h;
    buf_clear(&j->finding, SIZE_MAX);
    (q->form != TS_FORM_BY_LABELS ? ts_open_caught_up : ts_handle_open)(&h, j->call, key);
    struct blob *labels = blob_copy(ts_labels(&h.series));
    if (pages_spend(&h.tree.pages, WORK_PAGE) &&
        ts_labels_match(q, blob_bytes(labels), &h.tree.pages)) {
        bool shows_labels = q->has_all_labels || q->selected.count > 0 || q->group_by != NULL;
        buf_append_u8(&j->finding, TS_FINDING_MATCH);
        buf_append_sized(&j->finding, shows_labels ? blob_bytes(labels) : (struct bytes){0});
        if (q->form != TS_FORM_BY_LABELS) {
            read_samples(j, &h.series, inflow);
        }
    }
    blob_unref(labels);
    j->status = tree_status(&h.tree);
    ts_handle_close(&h);
    return j->status == STATUS_OK && j->error == NULL;
}

static enum command_result conclude(struct judging *j, size_t reply_before)
{
    buf_deinit(&j->finding);
    return ts_conclude(j->call, j->status, reply_before, j->error);
}

static enum command_result read_run(struct command_call *call)
{
    struct error error = {.code = STATUS_OK};
    struct judging j = {call, .finding = buf_empty(BUF_UNBOUNDED), .status = STATUS_OK};
    struct buf memory;
    struct search_args args = search_args_decode(call->args[1], &memory, &error);
    const struct command *asked = args.left > 0 ? command_find(args.list, 1) : NULL;
    size_t reply_before = call->reply->size;
    j.error = asked != NULL && asked->handler == many_run && command_arity_fits(asked, args.left)
                  ? ts_query_parse(&j.query, asked->form, (struct ts_words){args.list, args.left})
                  : "ERR the query of a gateway makes no sense";
    resp_write_array(call->reply, call->arg_count / 2 - 1);
    for (size_t at = 2; at + 1 < call->arg_count && j.error == NULL && j.status == STATUS_OK;
         at += 2) {
        if (call->reply->size - reply_before > READ_BYTES) {
            resp_write_bulk(call->reply, bytes_of(&(uint8_t){TS_FINDING_DEFERRED}, 1));
        } else if (judge(&j, call->args[at], call->args[at + 1]) &&
                   !command_write_bulk(call, buf_bytes(&j.finding))) {
            j.status = STATUS_NOT_CACHED;
        }
    }
    buf_deinit(&memory);
    return conclude(&j, reply_before);
}

/* ---- within a transaction -------------------------------------------------------------------- */

static bool note_changed(void *ctx, struct bytes key, const struct object *object)
{
    if (ts_facts_of(object).labels_hash != 0) {
        omap_put(ctx, key, NULL);
    }
    return true;
}

/* Only database 0 has the index. In any other, all series are candidates. */
static bool ask_for_candidates(struct command_call *call, struct buf *out)
{
    if (call->database == 0) {
        return call->runner->consult(call->runner, call, (struct bytes){0}, out);
    }
    struct bytes args[] = {bytes_of_text("scan"),
                           bytes_of_text("0"),
                           bytes_of_text("TYPE"),
                           bytes_of_text(type_ops(OBJECT_TYPE_TIMESERIES)->name)};
    struct command_call scan = *call;
    scan.command = scan_command();
    scan.args = args;
    scan.arg_count = COUNT_OF(args);
    scan.reply = out;
    scan.is_in_script = false;
    return call->runner->run(call->runner, &scan) == COMMAND_DONE;
}

/* Both answers are shaped like that of SCAN. Returns false if it is an error instead. */
static bool take_candidates(struct bytes answer, struct omap *out_keys)
{
    struct resp_value value;
    for (unsigned i = 0; resp_value_read(&answer, &value) == STATUS_OK; i++) {
        if (value.type == RESP_TYPE_ERROR) {
            return false;
        }
        if (i > 2) {
            omap_put(out_keys, value.text, NULL);
        }
    }
    return true;
}

static void judge_all(struct judging *j, const struct omap *keys, struct bytes rights)
{
    struct command_call *call = j->call;
    struct ts_reply reply = {call->reply, call->resp, call->view, false};
    struct ts_findings findings = {&j->query,
                                   call->command,
                                   rights,
                                   .bytes_max =
                                       search_answer_bytes_max(call->runner->scripts->env)};
    omap_each(item, keys) {
        if (j->error == NULL && j->status == STATUS_OK && judge(j, item.key, (struct bytes){0})) {
            j->error = ts_findings_add(&findings, item.key, buf_bytes(&j->finding));
        }
    }
    if (j->error == NULL && j->status == STATUS_OK) {
        j->error = ts_findings_write(&findings, &reply);
        j->status = reply.is_stopped ? STATUS_NOT_CACHED : STATUS_OK;
    }
    omap_deinit(&findings.matches);
}

static enum command_result many_run(struct command_call *call)
{
    if (call->view == NULL) {
        return command_reply_prepared(call);
    }
    struct command_call own = script_take_rights(call);
    struct judging j = {&own, .finding = buf_empty(BUF_UNBOUNDED), .status = STATUS_OK};
    struct buf answer = buf_empty(BUF_UNBOUNDED);
    struct omap keys = {0};
    size_t reply_before = call->reply->size;
    enum command_result result = COMMAND_ERROR;
    j.error =
        ts_query_parse(&j.query, own.command->form, (struct ts_words){own.args, own.arg_count});
    if (j.error == NULL && !ask_for_candidates(&own, &answer)) {
        j.status = STATUS_NOT_CACHED;
    }
    if (j.status == STATUS_OK && !take_candidates(buf_bytes(&answer), &keys)) {
        buf_append_bytes(call->reply, buf_bytes(&answer));
    } else {
        write_set_each_key(container_of(call->view, struct write_set, base), note_changed, &keys);
        judge_all(&j, &keys, call->runner->rights);
        result = conclude(&j, reply_before);
    }
    omap_deinit(&keys);
    buf_deinit(&answer);
    return result;
}
