/* XINFO, which describes a stream, its groups and their consumers. */
#include "command/help.h"
#include "command/stream/access.h"

#define FULL_COUNT_DEFAULT 10

static enum command_result consumers_run(struct command_call *call);
static enum command_result groups_run(struct command_call *call);
static enum command_result stream_run(struct command_call *call);

static const char *const help_lines[] = {
    "CONSUMERS <key> <groupname>",
    "    Show consumers of <groupname>.",
    "GROUPS <key>",
    "    Show the stream consumer groups.",
    "STREAM <key> [FULL [COUNT <count>]",
    "    Show information about the stream.",
    NULL,
};

static const struct command subcommands[] = {
    {
        .name = "consumers",
        .container = "xinfo",
        .handler = consumers_run,
        .id = COMMAND_ID_XINFO_CONSUMERS,
        STREAM_COMMAND,
        .arity = 4,
        .syntax = "key group",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO access"},
        .since = "5.0.0",
        .complexity = "O(1)",
        .summary = "List the consumers in a consumer group",
        .tips = "nondeterministic_output",
    },
    {
        .name = "groups",
        .container = "xinfo",
        .handler = groups_run,
        .id = COMMAND_ID_XINFO_GROUPS,
        STREAM_COMMAND,
        .arity = 3,
        .syntax = "key",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO access"},
        .since = "5.0.0",
        .complexity = "O(1)",
        .summary = "List the consumer groups of a stream",
    },
    {
        HELP_COMMAND(help_lines),
        .container = "xinfo",
        .section = SECTION_STREAM,
        .since = "5.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "stream",
        .container = "xinfo",
        .handler = stream_run,
        .id = COMMAND_ID_XINFO_STREAM,
        STREAM_COMMAND,
        .arity = -3,
        .syntax = "key [FULL [COUNT count:int]]",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO access"},
        .since = "5.0.0",
        .complexity = "O(1)",
        .summary = "Get information about a stream",
    },
    {.name = NULL},
};

const struct command command_table_stream_info[] = {
    {
        .name = "xinfo",
        CONTAINER_COMMAND(subcommands),
        .section = SECTION_STREAM,
        .since = "5.0.0",
        .summary = "A container for stream introspection commands",
    },
    {.name = NULL},
};

static bool begin(struct stream_access *a, struct command_call *call)
{
    if (!stream_begin(a, call, call->args[2])) {
        return false;
    }
    if (!a->stream.exists) {
        a->c.stop = collection_refuse(&a->c, STREAM_NO_KEY);
    }
    return a->stream.exists;
}

static void begin_named(struct stream_access *a, size_t fields, struct bytes name)
{
    resp_write_map(a->c.call->reply, a->c.call->resp, fields);
    resp_write_bulk_text(a->c.call->reply, "name");
    collection_write(&a->c, name);
}

static void field_id(struct buf *reply, const char *name, struct stream_id id)
{
    resp_write_bulk_text(reply, name);
    stream_write_id(reply, id);
}

static void field_if_known(struct command_call *call,
                           const char *name,
                           bool is_known,
                           int64_t value)
{
    resp_write_bulk_text(call->reply, name);
    if (is_known) {
        resp_write_integer(call->reply, value);
    } else {
        resp_write_null(call->reply, call->resp);
    }
}

static void write_position(struct stream_access *a)
{
    int64_t lag = 0;
    bool has_lag = stream_group_lag(&a->stream, &a->group, &lag);
    field_id(a->c.call->reply, "last-delivered-id", a->group.delivered);
    field_if_known(a->c.call, "entries-read", a->group.read != STREAM_UNKNOWN, a->group.read);
    field_if_known(a->c.call, "lag", has_lag, lag);
}

static uint64_t count_pending(struct stream_access *a, uint64_t consumer)
{
    return stream_pending_count(&a->stream, a->group.number, consumer);
}

static enum command_result consumers_run(struct command_call *call)
{
    struct stream_access a;
    struct stream_consumer c;
    if (!begin(&a, call)) {
        return a.c.stop;
    }
    if (!stream_has_group(&a, call->args[3])) {
        return stream_refuse_group(&a);
    }
    resp_write_array(call->reply, stream_consumer_count(&a.stream, a.group.number));
    for (uint64_t i = 0; stream_consumer_at(&a.stream, a.group.number, i, &c); i++) {
        bool was_active = c.active_ms != STREAM_UNKNOWN;
        begin_named(&a, 4, c.name);
        resp_field_count(call->reply, "pending", count_pending(&a, c.number));
        resp_field_integer(call->reply, "idle", stream_idle_ms(call, c.seen_ms));
        resp_field_integer(call->reply,
                           "inactive",
                           was_active ? stream_idle_ms(call, c.active_ms) : -1);
    }
    return stream_finish(&a);
}

static enum command_result groups_run(struct command_call *call)
{
    struct stream_access a;
    if (!begin(&a, call)) {
        return a.c.stop;
    }
    resp_write_array(call->reply, stream_group_count(&a.stream));
    for (uint64_t i = 0; stream_group_at(&a.stream, i, &a.group); i++) {
        begin_named(&a, 6, a.group.name);
        resp_field_count(call->reply,
                         "consumers",
                         stream_consumer_count(&a.stream, a.group.number));
        resp_field_count(call->reply, "pending", count_pending(&a, STREAM_ALL_CONSUMERS));
        write_position(&a);
    }
    return stream_finish(&a);
}

/* ---- XINFO STREAM ---------------------------------------------------------------------------- */

static void write_pending(struct stream_access *a, uint64_t consumer, uint64_t most)
{
    struct buf *reply = a->c.call->reply;
    struct stream_cursor cursor = {.group = a->group.number, .consumer = consumer};
    struct stream_pending p;
    uint64_t count = count_pending(a, consumer);
    resp_field_count(reply, "pel-count", count);
    count = MIN(count, most);
    resp_write_bulk_text(reply, "pending");
    resp_write_array(reply, count);
    for (; count > 0 && collection_reply_fits(&a->c, 0) &&
           stream_pending_next(&a->stream, &cursor, &p);
         count--) {
        resp_write_array(reply, consumer == STREAM_ALL_CONSUMERS ? 4 : 3);
        stream_write_id(reply, p.id);
        if (consumer == STREAM_ALL_CONSUMERS) {
            collection_write(&a->c, stream_consumer_name(&a->stream, cursor.group, p.consumer));
        }
        resp_write_integer(reply, p.delivered_ms);
        resp_write_integer(reply, (int64_t)p.deliveries);
    }
}

static void write_full(struct stream_access *a, uint64_t most)
{
    struct buf *reply = a->c.call->reply;
    struct stream *s = &a->stream;
    struct stream_consumer c;
    resp_write_bulk_text(reply, "entries");
    stream_range(s, 0, MIN(s->summary.length, most), TREE_FORWARD);
    stream_write_range(a);
    resp_write_bulk_text(reply, "groups");
    resp_write_array(reply, stream_group_count(s));
    for (uint64_t i = 0; stream_group_at(s, i, &a->group); i++) {
        begin_named(a, 7, a->group.name);
        write_position(a);
        write_pending(a, STREAM_ALL_CONSUMERS, most);
        resp_write_bulk_text(reply, "consumers");
        resp_write_array(reply, stream_consumer_count(s, a->group.number));
        for (uint64_t j = 0; stream_consumer_at(s, a->group.number, j, &c); j++) {
            begin_named(a, 5, c.name);
            resp_field_integer(reply, "seen-time", c.seen_ms);
            resp_field_integer(reply, "active-time", c.active_ms);
            write_pending(a, c.number, most);
        }
    }
}

static void field_entry(struct stream_access *a, const char *name, uint64_t index)
{
    struct stream_entry entry;
    resp_write_bulk_text(a->c.call->reply, name);
    if (stream_at(&a->stream, index, &entry)) {
        stream_write_entry(a, &entry);
    } else {
        resp_write_null(a->c.call->reply, a->c.call->resp);
    }
}

static enum command_result stream_run(struct command_call *call)
{
    struct stream_access a;
    struct buf *reply = call->reply;
    bool is_full = call->arg_count > 3;
    bool has_count = call->arg_count == 6 && bytes_equal_nocase(call->args[4], "count");
    int64_t most = FULL_COUNT_DEFAULT;
    if (!begin(&a, call)) {
        return a.c.stop;
    }
    if (is_full &&
        (!bytes_equal_nocase(call->args[3], "full") || (call->arg_count > 4 && !has_count))) {
        collection_close(&a.c);
        return command_refuse_subcommand(call);
    }
    if (has_count && !bytes_to_i64(call->args[5], &most)) {
        return collection_refuse(&a.c, ERROR_NOT_AN_INTEGER);
    }
    const struct stream_summary *m = &a.stream.summary;
    resp_write_map(reply, call->resp, is_full ? 9 : 10);
    resp_field_count(reply, "length", m->length);
    resp_field_count(reply, "radix-tree-keys", a.c.object.extent.count);
    resp_field_count(reply, "radix-tree-nodes", (uint64_t)a.c.object.extent.count + 1);
    field_id(reply, "last-generated-id", m->last);
    field_id(reply, "max-deleted-entry-id", m->max_deleted);
    resp_field_integer(reply, "entries-added", (int64_t)m->added);
    field_id(reply, "recorded-first-entry-id", stream_first_id(&a.stream));
    if (is_full) {
        most = most < 0 ? FULL_COUNT_DEFAULT : most;
        write_full(&a, most > 0 ? (uint64_t)most : UINT64_MAX);
    } else {
        resp_field_count(reply, "groups", stream_group_count(&a.stream));
        field_entry(&a, "first-entry", 0);
        field_entry(&a, "last-entry", m->length - 1);
    }
    return stream_finish(&a);
}
