/* The commands that create and delete rules, and those with which a courier moves their buckets. */
#include "command/timeseries/links.h"

#include "command/script/script.h"

/* A peek gives each further rule only one change once it has so many bytes. */
#define PEEK_BYTES (4u * MIB)

#define BOTH_KEYS .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access update"}
#define KEYS_WITH_BYTES(first_, access_) .keys = {(first_), -1, 2, .access = (access_)}

static enum command_result createrule_run(struct command_call *call);
static enum command_result deleterule_run(struct command_call *call);
static enum command_result peek_run(struct command_call *call);
static enum command_result deliver_run(struct command_call *call);
static enum command_result receive_run(struct command_call *call);

const struct command command_table_timeseries_links[] = {
    {
        TS_COMMAND("ts.createrule", "Have one time series aggregated into another"),
        TS_ON_GROUP(CREATERULE),
        BOTH_KEYS,
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_INEXACT,
        .follows_links = true,
        .handler = createrule_run,
        .arity = -6,
        .arity_max = 7,
        .syntax =
            "source:key destination:key <AGGREGATION aggregator duration:int> [alignment:int]",
        .complexity = "O(1)",
    },
    {
        TS_COMMAND("ts.deleterule", "End a rule between two time series"),
        TS_ON_GROUP(DELETERULE),
        BOTH_KEYS,
        .flags = COMMAND_WRITE | COMMAND_REWRITES,
        .handler = deleterule_run,
        .arity = 3,
        .syntax = "source:key destination:key",
        .complexity = "O(1)",
    },
    {
        /* TSPEEK most <key id> ... has each key's parcels: that of the rule, or without id all. */
        TS_COMMAND("tspeek", "Read the queues of rules"),
        TS_INTERNAL(PEEK, COMMAND_READ),
        KEYS_WITH_BYTES(2, "RO access"),
        .handler = peek_run,
        .arity = -4,
    },
    {
        /* TSDELIVER <key parcel> ... has a receipt for each. */
        TS_COMMAND("tsdeliver", "Store the buckets of rules in their destinations"),
        TS_INTERNAL(DELIVER, COMMAND_WRITE | COMMAND_REWRITES),
        KEYS_WITH_BYTES(1, "RW update"),
        .handler = deliver_run,
        .arity = -3,
    },
    {
        /* TSRECEIVE <key receipts> ... has an empty string for each. */
        TS_COMMAND("tsreceive", "Remove delivered buckets from their queues"),
        TS_INTERNAL(RECEIVE, COMMAND_WRITE | COMMAND_REWRITES | COMMAND_QUIET),
        KEYS_WITH_BYTES(1, "RW update"),
        .handler = receive_run,
        .arity = -3,
    },
    {.name = NULL},
};

/* ---- the other ends -------------------------------------------------------------------------- */

/* The name is copied, because it is borrowed from a tree that is used meanwhile. */
struct other_end {
    struct ts_handle handle;
    struct blob *key;
};

static struct timeseries *other_open(struct other_end *o,
                                     struct command_call *call,
                                     struct bytes key)
{
    struct command_call uncounted = *call;
    uncounted.lookups = NULL;
    o->key = blob_copy(key);
    ts_handle_open(&o->handle, &uncounted, blob_bytes(o->key));
    return &o->handle.series;
}

static void other_close(struct other_end *o, struct timeseries *own)
{
    pages_fail(&own->tree->pages, tree_status(&o->handle.tree));
    ts_handle_close(&o->handle);
    blob_unref(o->key);
}

/* Returns NULL unless the source has a rule that leads to the series. */
static const struct ts_parcel *peek_all(struct ts_inflow *inflow,
                                        struct timeseries *source,
                                        struct timeseries *s)
{
    const struct ts_rule *rule = ts_rule_between(source, s);
    if (rule == NULL) {
        return NULL;
    }
    ts_peek(source, rule, UINT64_MAX, &inflow->bytes);
    struct decoder d = decoder_of(buf_bytes(&inflow->bytes));
    bool is_read = ts_parcel_read(decode_sized(&d), &inflow->parcel);
    inflow->parcel.is_partial = true; /* The running transaction may queue further changes. */
    return is_read ? &inflow->parcel : NULL;
}

const struct ts_parcel *ts_inflow_open(struct ts_inflow *inflow,
                                       struct command_call *call,
                                       struct timeseries *s)
{
    struct other_end source;
    inflow->bytes = buf_empty(BUF_UNBOUNDED);
    struct bytes name = s->source_id != 0 ? ts_source_of(s) : (struct bytes){0};
    if (s->source_id == 0 || !ts_is_good(s)) {
        return NULL;
    }
    const struct ts_parcel *parcel = peek_all(inflow, other_open(&source, call, name), s);
    other_close(&source, s);
    return ts_is_good(s) ? parcel : NULL;
}

void ts_inflow_close(struct ts_inflow *inflow)
{
    buf_deinit(&inflow->bytes);
}

void ts_open_caught_up(struct ts_handle *h, struct command_call *call, struct bytes key)
{
    struct ts_inflow inflow;
    struct timeseries *s = &h->series;
    ts_handle_open(h, call, key);
    if (s->source_id == 0 || call->runner == NULL || !call->runner->may_catch_up) {
        return;
    }
    const struct ts_parcel *parcel = ts_inflow_open(&inflow, call, s);
    bool has_news =
        parcel != NULL && ts_parcel_last(parcel) > s->delivered && ts_deliver(s, parcel);
    ts_inflow_close(&inflow);
    if (has_news) {
        ts_seal(s);
    }
    if (has_news && ts_is_good(s)) {
        struct command_call uncounted = *call;
        uncounted.lookups = NULL;
        reached("series: a read stores the buckets that it shows");
        call->runner->has_caught_up = true;
        tree_save(&h->tree);
        ts_handle_close(h);
        ts_handle_open(h, &uncounted, key);
    }
}

/* All destinations are asked for, even if one is not cached, so that they are fetched together. */
static void drop_void_rules(struct command_call *call, struct timeseries *s)
{
    enum status status = STATUS_OK;
    for (uint32_t i = s->rule_count; i > 0; i--) {
        struct other_end destination;
        struct bytes name = ts_destination_of(s, &s->rules[i - 1]);
        if (!ts_is_good(s)) {
            return;
        }
        bool is_void = ts_rule_between(s, other_open(&destination, call, name)) != &s->rules[i - 1];
        status = status == STATUS_OK ? tree_status(&destination.handle.tree) : status;
        ts_handle_close(&destination.handle);
        blob_unref(destination.key);
        if (is_void && status == STATUS_OK) {
            ts_drop_rule(s, &s->rules[i - 1]);
        }
    }
    pages_fail(&s->tree->pages, status);
}

void ts_settle_links(struct command_call *call, struct timeseries *s)
{
    struct ts_inflow inflow;
    const struct ts_parcel *parcel = ts_inflow_open(&inflow, call, s);
    if (s->source_id != 0 && (parcel == NULL || !ts_deliver(s, parcel))) {
        ts_drop_source(s);
    }
    ts_inflow_close(&inflow);
    drop_void_rules(call, s);
}

/* ---- rules ----------------------------------------------------------------------------------- */

/* Opens both keys. Returns NULL if they are series, and also if the batch has failed. */
static const char *open_both(struct ts_batch *b, struct ts_handle *out_ends[2])
{
    out_ends[0] = ts_batch_get(b, b->call->args[1]);
    out_ends[1] = ts_batch_get(b, b->call->args[2]);
    if (out_ends[1] == NULL) {
        return NULL;
    }
    return ts_require(out_ends[0]) != NULL ? ts_require(out_ends[0]) : ts_require(out_ends[1]);
}

static const char *check_link(const struct timeseries *source, const struct timeseries *destination)
{
    _Static_assert(LIMIT_SERIES_RULES == 32, "the text has that number");
    if (source->source_id != 0) {
        return TS_ERROR("the source key already has a source rule");
    }
    if (destination->source_id != 0) {
        return TS_ERROR("the destination key already has a src rule");
    }
    if (destination->rule_count > 0) {
        return TS_ERROR("the destination key already has a dst rule");
    }
    return source->rule_count < LIMIT_SERIES_RULES ? NULL
                                                   : TS_ERROR("a series may have at most 32 rules");
}

static enum command_result createrule_run(struct command_call *call)
{
    struct ts_bucketing bucketing = {.alignment = 0};
    struct ts_batch b;
    struct ts_handle *ends[2];
    const char *error = bytes_equal_nocase(call->args[3], "aggregation")
                            ? ts_read_bucketing(call->args + 4, 2, &bucketing)
                            : TS_ERROR("Couldn't parse AGGREGATION");
    if (error == NULL && call->arg_count > 6 &&
        !ts_read_time(call->args[6], &bucketing.alignment)) {
        error = TS_ERROR("Couldn't parse alignTimestamp");
    }
    if (error == NULL && bytes_equal(call->args[1], call->args[2])) {
        error = TS_ERROR("the source key and destination key should be different");
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    ts_batch_init(&b, call);
    if ((error = open_both(&b, ends)) == NULL && b.status == STATUS_OK) {
        ts_settle_links(call, &ends[0]->series);
        ts_settle_links(call, &ends[1]->series);
        if ((error = check_link(&ends[0]->series, &ends[1]->series)) == NULL) {
            ts_link(&ends[0]->series, &ends[1]->series, &bucketing, call->seed);
            (void)command_ok(call);
        }
    }
    return ts_batch_finish(&b, error);
}

/* The destination gets what is still queued. */
static enum command_result deleterule_run(struct command_call *call)
{
    struct ts_batch b;
    struct ts_handle *ends[2];
    struct ts_inflow inflow = {.bytes = buf_empty(BUF_UNBOUNDED)};
    ts_batch_init(&b, call);
    const char *error = open_both(&b, ends);
    if (error == NULL && b.status == STATUS_OK) {
        struct timeseries *source = &ends[0]->series;
        struct timeseries *destination = &ends[1]->series;
        const struct ts_parcel *parcel = peek_all(&inflow, source, destination);
        if (parcel != NULL && ts_deliver(destination, parcel)) {
            ts_drop_rule(source, ts_find_rule(source, parcel->id));
            ts_drop_source(destination);
            (void)command_ok(call);
        } else {
            error = TS_ERROR("compaction rule does not exist");
        }
    }
    ts_inflow_close(&inflow);
    return ts_batch_finish(&b, error);
}

/* ---- the courier's commands ------------------------------------------------------------------ */

static enum command_result peek_run(struct command_call *call)
{
    struct decoder head = decoder_of(call->args[1]);
    struct buf parcels = buf_empty(BUF_UNBOUNDED);
    uint64_t most = decode_u64(&head);
    size_t reply_before = call->reply->size;
    enum status status = STATUS_OK;
    resp_write_array(call->reply, call->arg_count / 2 - 1);
    for (size_t at = 2; at + 1 < call->arg_count && status == STATUS_OK; at += 2) {
        struct ts_handle h;
        struct decoder wanted = decoder_of(call->args[at + 1]);
        uint64_t id = decode_u64(&wanted);
        buf_clear(&parcels, SIZE_MAX);
        ts_handle_open(&h, call, call->args[at]);
        for (uint32_t i = 0; i < h.series.rule_count; i++) {
            const struct ts_rule *rule = &h.series.rules[i];
            bool is_full = call->reply->size - reply_before + parcels.size > PEEK_BYTES;
            if (id != 0 ? rule->id == id : rule->queued > 0) {
                ts_peek(&h.series, rule, id == 0 && is_full ? 1 : most, &parcels);
            }
        }
        (void)pages_spend(&h.tree.pages, WORK_PAGE + parcels.size);
        resp_write_bulk(call->reply, buf_bytes(&parcels));
        status = tree_status(&h.tree);
        ts_handle_close(&h);
    }
    buf_deinit(&parcels);
    return status == STATUS_OK ? COMMAND_DONE : command_stop(call, status, reply_before);
}

static enum command_result deliver_run(struct command_call *call)
{
    struct ts_batch b;
    struct ts_handle *h = NULL;
    ts_batch_init(&b, call);
    resp_write_array(call->reply, call->arg_count / 2);
    for (size_t at = 1; at + 1 < call->arg_count && (h = ts_batch_get(&b, call->args[at])) != NULL;
         at += 2) {
        struct ts_parcel parcel;
        uint8_t receipt[TS_RECEIPT_BYTES];
        if (!ts_parcel_read(call->args[at + 1], &parcel)) {
            return ts_batch_finish(&b, "ERR a parcel makes no sense");
        }
        put_u64_le(receipt, parcel.id);
        put_u64_le(receipt + sizeof parcel.id,
                   ts_deliver(&h->series, &parcel) ? ts_parcel_last(&parcel) : TS_RECEIPT_VOID);
        resp_write_bulk(call->reply, bytes_of(receipt, sizeof receipt));
    }
    return ts_batch_finish(&b, NULL);
}

static enum command_result receive_run(struct command_call *call)
{
    struct ts_batch b;
    struct ts_handle *h = NULL;
    ts_batch_init(&b, call);
    resp_write_array(call->reply, call->arg_count / 2);
    for (size_t at = 1; at + 1 < call->arg_count && (h = ts_batch_get(&b, call->args[at])) != NULL;
         at += 2) {
        ts_receive(&h->series, call->args[at + 1]);
        resp_write_bulk_text(call->reply, "");
    }
    return ts_batch_finish(&b, NULL);
}
