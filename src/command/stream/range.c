/* These commands list the entries of a stream, or the pending ones of a group. */
#include "command/stream/access.h"
#include "command/types/number.h"

static enum command_result xlen_run(struct command_call *call);
static enum command_result xrange_run(struct command_call *call);
static enum command_result xpending_run(struct command_call *call);

#define RANGE_COMMAND                                                                              \
    .handler = xrange_run, STREAM_COMMAND, .arity = -4, .flags = COMMAND_READ,                     \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"}, .since = "5.0.0"

const struct command command_table_stream_range[] = {
    {
        .name = "xlen",
        .handler = xlen_run,
        .id = COMMAND_ID_XLEN,
        STREAM_COMMAND,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "5.0.0",
        .complexity = "O(1)",
        .summary = "Return the number of entries in a stream",
    },
    {
        .name = "xrange",
        RANGE_COMMAND,
        .id = COMMAND_ID_XRANGE,
        .syntax = "key start end [COUNT count:int]",
        .complexity =
            "O(N) with N being the number of elements being returned. If N is constant (e.g. "
            "always asking for the first 10 elements with COUNT), you can consider it O(1).",
        .summary =
            "Return a range of elements in a stream, with IDs matching the specified IDs interval",
    },
    {
        .name = "xrevrange",
        RANGE_COMMAND,
        .id = COMMAND_ID_XREVRANGE,
        .syntax = "key end start [COUNT count:int]",
        .complexity =
            "O(N) with N being the number of elements returned. If N is constant (e.g. always "
            "asking for the first 10 elements with COUNT), you can consider it O(1).",
        .summary = "Return a range of elements in a stream, with IDs matching the specified IDs "
                   "interval, in reverse order (from greater to smaller IDs) compared to XRANGE",
    },
    {
        .name = "xpending",
        .handler = xpending_run,
        .id = COMMAND_ID_XPENDING,
        STREAM_COMMAND,
        .arity = -3,
        .syntax = "key group [[IDLE min-idle-time:int] start end count:int [consumer]]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "5.0.0",
        .complexity = "O(N) with N being the number of elements returned, so asking for a small "
                      "fixed number of entries per call is O(1). O(M), where M is the total number "
                      "of entries scanned when used with the IDLE filter. When the command returns "
                      "just the summary and the list of consumers is small, it runs in O(1) time; "
                      "otherwise, an additional O(N) time for iterating every consumer.",
        .summary = "Return information and entries from a stream consumer group pending entries "
                   "list, that are messages fetched but never acknowledged.",
        .tips = "nondeterministic_output",
    },
    {.name = NULL},
};

static enum command_result xlen_run(struct command_call *call)
{
    struct stream_access a;
    return stream_begin(&a, call, call->args[1]) ? stream_finish_count(&a, a.stream.summary.length)
                                                 : a.c.stop;
}

struct range {
    struct stream_id start;
    struct stream_id end;
    uint64_t most;
};

static const char *parse_borders(struct bytes start, struct bytes end, struct range *r)
{
    const char *error = stream_parse_border(start, false, &r->start);
    return error != NULL ? error : stream_parse_border(end, true, &r->end);
}

static const char *parse_most(struct bytes text, struct range *r)
{
    int64_t count = 0;
    bool is_number = bytes_to_i64(text, &count);
    r->most = count > 0 ? (uint64_t)count : 0;
    return is_number ? NULL : ERROR_NOT_AN_INTEGER;
}

static enum command_result xrange_run(struct command_call *call)
{
    struct stream_access a;
    struct range r = {.most = UINT64_MAX};
    bool is_forward = call->command->id == COMMAND_ID_XRANGE;
    const char *error =
        parse_borders(call->args[is_forward ? 2 : 3], call->args[is_forward ? 3 : 2], &r);
    for (size_t i = 4; i < call->arg_count && error == NULL; i += 2) {
        bool is_count = i + 1 < call->arg_count && bytes_equal_nocase(call->args[i], "count");
        error = is_count ? parse_most(call->args[i + 1], &r) : ERROR_SYNTAX;
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (!stream_begin(&a, call, call->args[1])) {
        return a.c.stop;
    }
    if (a.stream.exists && r.most == 0) {
        resp_write_null_array(call->reply, call->resp);
        return stream_finish(&a);
    }
    uint64_t end = stream_count_through(&a.stream, r.end);
    uint64_t first = stream_count_before(&a.stream, r.start);
    uint64_t count = first < end ? end - first : 0;
    stream_range(&a.stream,
                 is_forward ? first : end - 1,
                 MIN(count, r.most),
                 is_forward ? TREE_FORWARD : TREE_BACKWARD);
    stream_write_range(&a);
    return stream_finish(&a);
}

/* ---- XPENDING -------------------------------------------------------------------------------- */

static void write_owners(struct stream_access *a)
{
    struct buf *reply = a->c.call->reply;
    struct stream_array owners = stream_array_begin(reply, 1);
    struct stream_consumer consumer;
    for (uint64_t i = 0; stream_consumer_at(&a->stream, a->group.number, i, &consumer); i++) {
        uint8_t text[DECIMAL_BYTES];
        uint64_t count = stream_pending_count(&a->stream, a->group.number, consumer.number);
        if (count > 0) {
            resp_write_array(reply, 2);
            collection_write(&a->c,
                             stream_consumer_name(&a->stream, a->group.number, consumer.number));
            resp_write_bulk(reply, decimal_of_i64((int64_t)count, text));
            owners.count++;
        }
    }
    stream_array_end(reply, &owners);
}

static void write_overview(struct stream_access *a)
{
    struct command_call *call = a->c.call;
    struct stream_cursor cursor = {.group = a->group.number};
    struct stream_pending first;
    struct stream_pending last;
    uint64_t count = stream_pending_count(&a->stream, a->group.number, STREAM_ALL_CONSUMERS);
    resp_write_array(call->reply, 4);
    resp_write_integer(call->reply, (int64_t)count);
    if (count > 0 && stream_pending_next(&a->stream, &cursor, &first) &&
        stream_pending_last(&a->stream, a->group.number, &last)) {
        stream_write_id(call->reply, first.id);
        stream_write_id(call->reply, last.id);
        write_owners(a);
    } else {
        resp_write_null(call->reply, call->resp);
        resp_write_null(call->reply, call->resp);
        resp_write_null_array(call->reply, call->resp);
    }
}

struct pending_query {
    struct range range;
    int64_t idle_min_ms;
    const struct bytes *consumer; /* NULL for all */
};

static const char *parse_query(const struct command_call *call, struct pending_query *q)
{
    const struct bytes *args = call->args + 3;
    size_t count = call->arg_count - 3;
    if (count < 3 || count > 6) {
        return ERROR_SYNTAX;
    }
    if (bytes_equal_nocase(args[0], "idle")) {
        if (!bytes_to_i64(args[1], &q->idle_min_ms)) {
            return ERROR_NOT_AN_INTEGER;
        }
        args += 2;
        count -= 2;
    }
    q->consumer = count > 3 ? &args[3] : NULL;
    const char *error = count < 3 ? ERROR_SYNTAX : parse_most(args[2], &q->range);
    return error != NULL ? error : parse_borders(args[0], args[1], &q->range);
}

static void write_pending(struct stream_access *a, const struct pending_query *q)
{
    struct buf *reply = a->c.call->reply;
    struct stream_cursor cursor = {.group = a->group.number, .from = q->range.start};
    struct stream_pending p;
    if (q->consumer != NULL) {
        struct stream_consumer consumer;
        cursor.is_at_end = !stream_consumer_find(&a->stream, cursor.group, *q->consumer, &consumer);
        cursor.consumer = consumer.number;
    }
    struct stream_array array = stream_array_begin(reply, q->range.most);
    while (array.count < q->range.most && stream_pending_next(&a->stream, &cursor, &p) &&
           !stream_id_is_before(q->range.end, p.id)) {
        int64_t idle_ms = stream_idle_ms(a->c.call, p.delivered_ms);
        if (idle_ms >= q->idle_min_ms) {
            resp_write_array(reply, 4);
            stream_write_id(reply, p.id);
            collection_write(&a->c, stream_consumer_name(&a->stream, cursor.group, p.consumer));
            resp_write_integer(reply, idle_ms);
            resp_write_integer(reply, (int64_t)p.deliveries);
            array.count++;
        }
    }
    stream_array_end(reply, &array);
}

static enum command_result xpending_run(struct command_call *call)
{
    struct stream_access a;
    struct pending_query q = {0};
    const char *error = call->arg_count > 3 ? parse_query(call, &q) : NULL;
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (!stream_begin(&a, call, call->args[1])) {
        return a.c.stop;
    }
    if (!stream_has_group(&a, call->args[2])) {
        return stream_refuse_group(&a);
    }
    if (call->arg_count > 3) {
        write_pending(&a, &q);
    } else {
        write_overview(&a);
    }
    return stream_finish(&a);
}
