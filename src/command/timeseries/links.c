/* The commands that create and delete rules, and those with which a courier moves their buckets. */
#include "command/timeseries/links.h"

#include "command/keys/scan.h"
#include "command/script/script.h"
#include "model/keyspace/type.h"

/* A limited peek gives each further queue only one change once it has so many bytes. */
#define PEEK_BYTES (4u * MIB)

#define BOTH_KEYS .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access update"}
#define KEYS_WITH_BYTES .keys = {1, -1, 2, .access = "RW update"}

static enum command_result createrule_run(struct command_call *call);
static enum command_result deleterule_run(struct command_call *call);
static enum command_result peek_run(struct command_call *call);
static enum command_result deliver_run(struct command_call *call);
static enum command_result receive_run(struct command_call *call);
static enum command_result queues_run(struct command_call *call);

static uint8_t peek_database_of(const struct bytes *args,
                                size_t arg_count,
                                size_t arg,
                                uint8_t selected)
{
    (void)args;
    (void)arg_count;
    return arg % 2 == 1 ? DATABASE_MARKS : selected;
}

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
        .uses_queues = true,
        .arity = 3,
        .syntax = "source:key destination:key",
        .complexity = "O(1)",
    },
    {
        /* TSPEEK most <source queue> ... has a parcel, or no bytes, for each queue. */
        TS_COMMAND("tspeek", "Read the queues of rules"),
        TS_INTERNAL(PEEK, COMMAND_READ),
        .keys = {2, -1, 1, .access = "RO access"},
        .database_of = peek_database_of,
        .handler = peek_run,
        .arity = -4,
    },
    {
        /* TSDELIVER <key parcel> ... has a receipt for each. */
        TS_COMMAND("tsdeliver", "Store the buckets of rules in their destinations"),
        TS_INTERNAL(DELIVER, COMMAND_WRITE | COMMAND_REWRITES),
        KEYS_WITH_BYTES,
        .handler = deliver_run,
        .arity = -3,
    },
    {
        /* TSRECEIVE <key receipts> ... has an empty string for each. */
        TS_COMMAND("tsreceive", "Remove delivered buckets from their queues"),
        TS_INTERNAL(RECEIVE, COMMAND_WRITE | COMMAND_REWRITES | COMMAND_QUIET),
        KEYS_WITH_BYTES,
        .handler = receive_run,
        .uses_queues = true,
        .arity = -3,
    },
    {
        /* TSQUEUES cursor answers as a step of SCAN does. */
        TS_COMMAND("tsqueues", "List the queues of rules in one group"),
        .id = COMMAND_ID_TS_QUEUES,
        .semantics = 1,
        .policy = COMMAND_ALL_GROUPS,
        .merge = COMMAND_MERGE_SUM,
        .flags = COMMAND_READ | COMMAND_INTERNAL,
        .is_forwarded = true,
        .handler = queues_run,
        .arity = 2,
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

/* Returns NULL if the source has neither a rule that leads to the series nor has left a queue. */
static const struct ts_parcel *peek_all(struct ts_inflow *inflow,
                                        struct timeseries *source,
                                        struct timeseries *s)
{
    struct ts_queue_name name =
        ts_queue_name(source->database, source->tree->pages.key, s->source_id);
    inflow->has_rule = ts_rule_between(source, s) != NULL;
    ts_peek(source, &name, UINT64_MAX, &inflow->bytes);
    struct decoder d = decoder_of(buf_bytes(&inflow->bytes));
    bool is_read = ts_parcel_read(decode_sized(&d), &inflow->parcel);
    inflow->parcel.is_partial = true; /* The running transaction may queue further changes. */
    return is_read ? &inflow->parcel : NULL;
}

/* The source is read even if only its queue matters, because its lock guards that (SERIES-5). */
const struct ts_parcel *ts_inflow_open(struct ts_inflow *inflow,
                                       struct command_call *call,
                                       struct timeseries *s)
{
    struct other_end source;
    *inflow = (struct ts_inflow){.bytes = buf_empty(BUF_UNBOUNDED)};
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
    if (s->source_id != 0 && (parcel == NULL || !ts_deliver(s, parcel) || !inflow.has_rule)) {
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
        const struct ts_parcel *parcel =
            destination->source_id != 0 ? peek_all(&inflow, source, destination) : NULL;
        if (parcel != NULL && inflow.has_rule && ts_deliver(destination, parcel)) {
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
        struct ts_queue_name name;
        buf_clear(&parcels, SIZE_MAX);
        ts_handle_open(&h, call, call->args[at]);
        if (ts_queue_name_read(call->args[at + 1], &name)) {
            bool is_full = most < UINT64_MAX && call->reply->size - reply_before > PEEK_BYTES;
            ts_peek(&h.series, &name, is_full ? 1 : most, &parcels);
        }
        (void)pages_spend(&h.tree.pages, WORK_PAGE + parcels.size);
        resp_write_bulk(call->reply, buf_bytes(&parcels));
        status = tree_status(&h.tree);
        ts_handle_close(&h);
    }
    buf_deinit(&parcels);
    return status == STATUS_OK ? COMMAND_DONE : command_stop(call, status, reply_before);
}

/* Runs a command whose keys are each followed by bytes. `take` writes the reply for one of them. */
static enum command_result run_pairs(struct command_call *call,
                                     bool (*take)(struct timeseries *s,
                                                  struct bytes bytes,
                                                  struct buf *reply))
{
    struct ts_batch b;
    struct ts_handle *h = NULL;
    ts_batch_init(&b, call);
    resp_write_array(call->reply, call->arg_count / 2);
    for (size_t at = 1; at + 1 < call->arg_count && (h = ts_batch_get(&b, call->args[at])) != NULL;
         at += 2) {
        if (!take(&h->series, call->args[at + 1], call->reply)) {
            return ts_batch_finish(&b, "ERR a parcel makes no sense");
        }
    }
    return ts_batch_finish(&b, NULL);
}

static bool deliver_one(struct timeseries *s, struct bytes bytes, struct buf *reply)
{
    struct ts_parcel parcel;
    uint8_t receipt[TS_RECEIPT_BYTES];
    if (!ts_parcel_read(bytes, &parcel)) {
        return false;
    }
    put_u64_le(receipt, parcel.id);
    put_u64_le(receipt + sizeof parcel.id,
               ts_deliver(s, &parcel) ? ts_parcel_last(&parcel) : TS_RECEIPT_VOID);
    resp_write_bulk(reply, bytes_of(receipt, sizeof receipt));
    return true;
}

static bool receive_one(struct timeseries *s, struct bytes receipts, struct buf *reply)
{
    ts_receive(s, receipts);
    resp_write_bulk_text(reply, "");
    return true;
}

static enum command_result deliver_run(struct command_call *call)
{
    return run_pairs(call, deliver_one);
}

static enum command_result receive_run(struct command_call *call)
{
    return run_pairs(call, receive_one);
}

static enum command_result queues_run(struct command_call *call)
{
    struct bytes args[] = {bytes_of_text("scan"),
                           call->args[1],
                           bytes_of_text("COUNT"),
                           bytes_of_text("4096"),
                           bytes_of_text("TYPE"),
                           bytes_of_text(type_ops(OBJECT_TYPE_TIMESERIES)->name)};
    struct command_call scan = *call;
    scan.command = command_by_id(COMMAND_ID_SCAN);
    scan.args = args;
    scan.arg_count = COUNT_OF(args);
    view_select(call->view, DATABASE_MARKS);
    return scan.command->handler(&scan);
}
