/*
 * The commands that read one series. A destination lacks what its source has still queued, so its
 * group sends the command back, and the gateway runs it on both keys (SERIES-2).
 */
#include <ctype.h>

#include "command/timeseries/links.h"
#include "command/timeseries/query.h"

#define READS .flags = COMMAND_READ | COMMAND_INEXACT, .follows_links = true, TS_KEY("RO access")

static enum command_result query_run(struct command_call *call);
static enum command_result info_run(struct command_call *call);

const struct command command_table_timeseries_read[] = {
    {
        TS_COMMAND("ts.get", "Get the newest sample of a time series"),
        TS_ON_GROUP(GET),
        READS,
        .handler = query_run,
        .form = TS_FORM_NEWEST,
        .arity = -2,
        .arity_max = 3,
        .syntax = "key [LATEST]",
        .complexity = "O(1)",
    },
    {
        TS_COMMAND("ts.range", "Get the samples between two times, or their aggregates"),
        TS_ON_GROUP(RANGE),
        READS,
        .handler = query_run,
        .form = TS_FORM_RANGE,
        .arity = -4,
        .syntax = "key " TS_RANGE_SYNTAX,
        .complexity = TS_RANGE_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.revrange", "Get the samples between two times, newest first"),
        TS_ON_GROUP(REVRANGE),
        READS,
        .handler = query_run,
        .form = TS_FORM_RANGE | TS_FORM_REVERSE,
        .arity = -4,
        .syntax = "key " TS_RANGE_SYNTAX,
        .complexity = TS_RANGE_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.info", "Describe a time series"),
        TS_ON_GROUP(INFO),
        READS,
        .handler = info_run,
        .arity = -2,
        .arity_max = 3,
        .syntax = "key [DEBUG]",
        .complexity = "O(1)",
    },
    {.name = NULL},
};

static enum command_result finish(struct ts_handle *h,
                                  struct command_call *call,
                                  const struct ts_reply *reply,
                                  const char *error)
{
    pages_fail(&h->tree.pages, reply->is_stopped ? STATUS_NOT_CACHED : STATUS_OK);
    return ts_finish(h, call, error);
}

static enum command_result query_run(struct command_call *call)
{
    struct ts_reply reply = {call->reply, call->resp, call->view, false};
    struct ts_query q;
    struct ts_handle h;
    struct ts_inflow inflow;
    const char *error =
        ts_query_parse(&q, call->command->form, (struct ts_words){call->args, call->arg_count});
    if (error != NULL) {
        return command_fail(call, error);
    }
    ts_open_caught_up(&h, call, call->args[1]);
    error = h.series.source_id != 0 && !call->view->spans_groups ? COMMAND_ASKS_FOR_GATEWAY
                                                                 : ts_require(&h);
    if (error != NULL) {
        return ts_finish(&h, call, error);
    }
    struct buf samples = buf_empty(BUF_UNBOUNDED);
    if (!ts_query_run(&q, &h.series, ts_inflow_open(&inflow, call, &h.series), &samples)) {
        error = TS_TOO_MANY_SAMPLES;
    } else if (ts_is_good(&h.series)) {
        (q.form == TS_FORM_NEWEST ? ts_write_newest : ts_write_samples)(&reply,
                                                                        buf_bytes(&samples));
    }
    ts_inflow_close(&inflow);
    buf_deinit(&samples);
    return finish(&h, call, &reply, error);
}

/* ---- TS.INFO --------------------------------------------------------------------------------- */

#define INFO_FIELDS 14u

static void write_number(struct buf *out, const char *name, uint64_t number)
{
    resp_write_simple(out, name);
    resp_write_integer(out, (int64_t)number);
}

static void write_figures(struct buf *out, struct timeseries *s)
{
    struct ts_cursor c;
    uint64_t count = ts_visible_count(s);
    ts_cursor_begin(&c, s, (struct ts_span){s->floor, TS_TIME_MAX}, TREE_FORWARD);
    write_number(out, "totalSamples", count);
    write_number(out,
                 "memoryUsage",
                 OBJECT_HEADER_BYTES + s->tree->annex.size + s->tree->item_bytes);
    write_number(out, "firstTimestamp", ts_cursor_next(&c) ? c.samples[0].time : 0);
    write_number(out, "lastTimestamp", count > 0 ? s->newest.time : 0);
    write_number(out, "retentionTime", s->settings.retention);
    write_number(out, "chunkCount", ts_chunk_count(s));
    write_number(out, "chunkSize", s->settings.chunk_size);
    resp_write_simple(out, "chunkType");
    resp_write_simple(out, s->settings.is_uncompressed ? "uncompressed" : "compressed");
    resp_write_simple(out, "duplicatePolicy");
    resp_write_simple(out, ts_policy_names[s->settings.policy]);
}

static void write_rules(struct ts_reply *r, struct timeseries *s)
{
    ts_write_pairs(r, s->rule_count);
    for (uint32_t i = 0; i < s->rule_count; i++) {
        const struct ts_bucketing *b = &s->rules[i].bucketing;
        char name[COMMAND_WORD_BYTES] = "";
        for (size_t k = 0; ts_aggregator_names[b->aggregator][k] != '\0'; k++) {
            name[k] = (char)toupper(ts_aggregator_names[b->aggregator][k]);
        }
        if (r->resp == 2) {
            resp_write_array(r->out, 4);
        }
        resp_write_bulk(r->out, ts_destination_of(s, &s->rules[i]));
        if (r->resp != 2) {
            resp_write_array(r->out, 3);
        }
        resp_write_integer(r->out, (int64_t)b->duration);
        resp_write_simple(r->out, name);
        resp_write_integer(r->out, (int64_t)b->alignment);
    }
}

static enum command_result info_run(struct command_call *call)
{
    struct ts_reply reply = {call->reply, call->resp, call->view, false};
    struct buf *out = call->reply;
    struct ts_handle h;
    struct timeseries *s = &h.series;
    if (call->arg_count > 2) {
        return command_fail(call, TS_ERROR("TS.INFO shows no chunks; leave out DEBUG"));
    }
    ts_open_caught_up(&h, call, call->args[1]);
    const char *error = (s->source_id != 0 || s->rule_count > 0) && !call->view->spans_groups
                            ? COMMAND_ASKS_FOR_GATEWAY
                            : ts_require(&h);
    if (error != NULL) {
        return ts_finish(&h, call, error);
    }
    ts_settle_links(call, s);
    resp_write_map(out, call->resp, INFO_FIELDS);
    write_figures(out, s);
    resp_write_simple(out, "labels");
    ts_write_labels(&reply, ts_labels(s));
    resp_write_simple(out, "sourceKey");
    if (s->source_id != 0) {
        resp_write_bulk(out, ts_source_of(s));
    } else {
        resp_write_null(out, call->resp);
    }
    resp_write_simple(out, "rules");
    write_rules(&reply, s);
    write_number(out, "ignoreMaxTimeDiff", s->settings.ignored_time);
    resp_write_simple(out, "ignoreMaxValDiff");
    resp_write_double(out, call->resp, s->settings.ignored_change);
    return finish(&h, call, &reply, NULL);
}
