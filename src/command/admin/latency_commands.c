/* The SLOWLOG and LATENCY commands. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/metrics/latency.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/admin.h"
#include "command/admin/clients.h"
#include "command/admin/command_stats.h"
#include "command/admin/port.h"
#include "command/admin/slowlog.h"
#include "command/argument.h"
#include "command/command.h"
#include "command/help.h"

static enum command_result slowlog_get_run(struct command_call *call);
static enum command_result slowlog_len_run(struct command_call *call);
static enum command_result slowlog_reset_run(struct command_call *call);
static enum command_result latency_doctor_run(struct command_call *call);
static enum command_result latency_graph_run(struct command_call *call);
static enum command_result latency_histogram_run(struct command_call *call);
static enum command_result latency_history_run(struct command_call *call);
static enum command_result latency_latest_run(struct command_call *call);
static enum command_result latency_reset_run(struct command_call *call);

#define SLOWLOG_COMMAND                                                                            \
    .container = "slowlog", .section = SECTION_SERVER, .flags = COMMAND_ADMIN | COMMAND_STALE_OK
#define LATENCY_COMMAND                                                                            \
    .container = "latency", .section = SECTION_SERVER,                                             \
    .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK

static const char *const slowlog_help[] = {
    "GET [<count>]",
    "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
    "    Entries are made of:",
    "    id, timestamp, time in microseconds, arguments array, client IP and port,",
    "    client name",
    "LEN",
    "    Return the length of the slowlog.",
    "RESET",
    "    Reset the slowlog.",
    NULL,
};

static const struct command slowlog_subcommands[] = {
    {
        .name = "get",
        .outage = OUTAGE_FAILS,
        .audit = AUDIT_NEVER,
        SLOWLOG_COMMAND,
        .handler = slowlog_get_run,
        .arity = -2,
        .syntax = "[count:int]",
        .since = "2.2.12",
        .complexity = "O(N) where N is the number of entries returned",
        .summary = "Get the slow log's entries",
        .tips = "request_policy:all_nodes nondeterministic_output",
    },
    {
        HELP_COMMAND(slowlog_help),
        .container = "slowlog",
        .section = SECTION_SERVER,
        .since = "6.2.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "len",
        .outage = OUTAGE_OBSERVES,
        .audit = AUDIT_NEVER,
        SLOWLOG_COMMAND,
        .handler = slowlog_len_run,
        .arity = 2,
        .since = "2.2.12",
        .complexity = "O(1)",
        .summary = "Get the slow log's length",
        .tips = "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
    },
    {
        .name = "reset",
        SLOWLOG_COMMAND,
        .handler = slowlog_reset_run,
        .role = ROLE_RELAYED,
        .arity = 2,
        .since = "2.2.12",
        .complexity = "O(N) where N is the number of entries in the slowlog",
        .summary = "Clear all entries from the slow log",
        .tips = "request_policy:all_nodes response_policy:all_succeeded",
    },
    {.name = NULL},
};

static const char *const latency_help[] = {
    "DOCTOR",
    "    Return a human readable latency analysis report.",
    "GRAPH <event>",
    "    Return an ASCII latency graph for the <event> class.",
    "HISTORY <event>",
    "    Return time-latency samples for the <event> class.",
    "LATEST",
    "    Return the latest latency samples for all events.",
    "RESET [<event> ...]",
    "    Reset latency data of one or more <event> classes.",
    "    (default: reset all data for all event classes)",
    "HISTOGRAM [COMMAND ...]",
    ("    Return a cumulative distribution of latencies in the format of a histogram for the "
     "specified command names."),
    "    If no commands are specified then all histograms are replied.",
    NULL,
};

#define LATENCY_REPORT_COMMAND                                                                     \
    .audit = AUDIT_NEVER, LATENCY_COMMAND, .outage = OUTAGE_OBSERVES, .since = "2.8.13",           \
    .complexity = "O(1)",                                                                          \
    .tips = "nondeterministic_output request_policy:all_nodes response_policy:special"

static const struct command latency_subcommands[] = {
    {
        .name = "doctor",
        LATENCY_REPORT_COMMAND,
        .handler = latency_doctor_run,
        .arity = 2,
        .summary = "Return a human readable latency analysis report.",
    },
    {
        .name = "graph",
        LATENCY_REPORT_COMMAND,
        .handler = latency_graph_run,
        .arity = 3,
        .syntax = "event",
        .summary = "Return a latency graph for the event.",
    },
    {
        HELP_COMMAND(latency_help),
        .container = "latency",
        .section = SECTION_SERVER,
        .since = "2.8.13",
        .summary = HELP_SUMMARY ".",
    },
    {
        .name = "histogram",
        .outage = OUTAGE_OBSERVES,
        .audit = AUDIT_NEVER,
        LATENCY_COMMAND,
        .handler = latency_histogram_run,
        .arity = -2,
        .syntax = "[command ...]",
        .since = "7.0.0",
        .complexity =
            "O(N) where N is the number of commands with latency information being retrieved.",
        .summary =
            "Return the cumulative distribution of latencies of a subset of commands or all.",
        .tips = "nondeterministic_output request_policy:all_nodes response_policy:special",
    },
    {
        .name = "history",
        LATENCY_REPORT_COMMAND,
        .handler = latency_history_run,
        .arity = 3,
        .syntax = "event",
        .summary = "Return timestamp-latency samples for the event.",
    },
    {
        .name = "latest",
        LATENCY_REPORT_COMMAND,
        .handler = latency_latest_run,
        .arity = 2,
        .summary = "Return the latest latency samples for all events.",
    },
    {
        .name = "reset",
        LATENCY_COMMAND,
        .handler = latency_reset_run,
        .role = ROLE_RELAYED,
        .arity = -2,
        .syntax = "[event ...]",
        .since = "2.8.13",
        .complexity = "O(1)",
        .summary = "Reset latency data for one or more events.",
        .tips = "request_policy:all_nodes response_policy:all_succeeded",
    },
    {.name = NULL},
};

const struct command command_table_diagnose[] = {
    {
        .name = "slowlog",
        CONTAINER_COMMAND(slowlog_subcommands),
        .section = SECTION_SERVER,
        .since = "2.2.12",
        .summary = "A container for slow log commands",
    },
    {
        .name = "latency",
        CONTAINER_COMMAND(latency_subcommands),
        .section = SECTION_SERVER,
        .since = "2.8.13",
        .summary = "A container for latency diagnostics commands",
    },
    {.name = NULL},
};

#define SLOWLOG_COUNT_DEFAULT 10
#define HISTOGRAM_NAMES_MAX 1024u
#define GRAPH_ROWS 4u
#define GRAPH_TEXT_BYTES (16u * KIB)

/* ---- SLOWLOG --------------------------------------------------------------------------------- */

static struct slowlog *slowlog_of(const struct command_call *call)
{
    ensure(call->server->clients != NULL && call->server->clients->slowlog != NULL);
    return call->server->clients->slowlog;
}

static enum command_result slowlog_get_run(struct command_call *call)
{
    int64_t count = SLOWLOG_COUNT_DEFAULT;
    if (call->arg_count > 3) {
        return command_refuse_subcommand(call);
    }
    if (call->arg_count == 3 && (!bytes_to_i64(call->args[2], &count) || count < -1)) {
        return command_fail(call, "ERR count should be greater than or equal to -1");
    }
    slowlog_write(slowlog_of(call), count < 0 ? UINT64_MAX : (uint64_t)count, call->reply);
    return COMMAND_DONE;
}

static enum command_result slowlog_len_run(struct command_call *call)
{
    return command_integer(call, (int64_t)slowlog_of(call)->count);
}

static enum command_result slowlog_reset_run(struct command_call *call)
{
    slowlog_clear(slowlog_of(call));
    command_relay(call, (struct relay_order){.kind = RELAY_RUN});
    return command_ok(call);
}

/* ---- LATENCY --------------------------------------------------------------------------------- */

static struct latency *latency_of(const struct command_call *call)
{
    ensure(call->server->clients != NULL && call->server->clients->latency != NULL);
    return call->server->clients->latency;
}

/* Returns NULL if the event is unknown or has no samples. */
static struct latency_event *event_find(struct command_call *call, struct bytes name)
{
    for (unsigned i = 0; i < LATENCY_EVENTS; i++) {
        struct latency_event *e = &latency_of(call)->events[i];
        if (e->count > 0 && bytes_equal_text(name, latency_name(i))) {
            return e;
        }
    }
    return NULL;
}

static uint64_t event_count(struct command_call *call)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < LATENCY_EVENTS; i++) {
        count += latency_of(call)->events[i].count > 0 ? 1 : 0;
    }
    return count;
}

static enum command_result latency_latest_run(struct command_call *call)
{
    resp_write_array(call->reply, event_count(call));
    for (unsigned i = 0; i < LATENCY_EVENTS; i++) {
        const struct latency_event *e = &latency_of(call)->events[i];
        if (e->count > 0) {
            const struct latency_sample *newest = latency_at(e, e->count - 1);
            resp_write_array(call->reply, 4);
            resp_write_bulk_text(call->reply, latency_name(i));
            resp_write_integer(call->reply, newest->wall_s);
            resp_write_integer(call->reply, newest->took_ms);
            resp_write_integer(call->reply, e->max_ms);
        }
    }
    return COMMAND_DONE;
}

static enum command_result latency_history_run(struct command_call *call)
{
    const struct latency_event *e = event_find(call, call->args[2]);
    uint32_t count = e != NULL ? e->count : 0;
    resp_write_array(call->reply, count);
    for (uint32_t i = 0; i < count; i++) {
        resp_write_array(call->reply, 2);
        resp_write_integer(call->reply, latency_at(e, i)->wall_s);
        resp_write_integer(call->reply, latency_at(e, i)->took_ms);
    }
    return COMMAND_DONE;
}

static enum command_result latency_reset_run(struct command_call *call)
{
    int64_t count = 0;
    if (call->arg_count == 2) {
        count = (int64_t)event_count(call);
        *latency_of(call) = (struct latency){0};
    }
    for (size_t i = 2; i < call->arg_count; i++) {
        struct latency_event *e = event_find(call, call->args[i]);
        if (e != NULL) {
            *e = (struct latency_event){0};
            count++;
        }
    }
    command_relay(call, (struct relay_order){.kind = RELAY_RUN});
    return command_integer(call, count);
}

struct range_ms {
    uint32_t low, high;
};

static struct range_ms event_range(const struct latency_event *e)
{
    struct range_ms range = {.low = UINT32_MAX, .high = 0};
    for (uint32_t i = 0; i < e->count; i++) {
        uint32_t took_ms = latency_at(e, i)->took_ms;
        range.low = MIN(range.low, took_ms);
        range.high = MAX(range.high, took_ms);
    }
    return range;
}

/* Draws a simpler graph than Redis does: one bar of '#' per sample, oldest first. */
static enum command_result latency_graph_run(struct command_call *call)
{
    const struct latency_event *e = event_find(call, call->args[2]);
    if (e == NULL) {
        return command_failf(call,
                             "ERR No samples available for event '%s'",
                             argument_shown(call->args[2]).text);
    }
    struct range_ms range = event_range(e);
    struct buf text = buf_empty(GRAPH_TEXT_BYTES);
    buf_append_bytes(&text, call->args[2]);
    buf_printf(&text, " - high %" PRIu32 " ms, low %" PRIu32 " ms", range.high, range.low);
    buf_printf(&text, " (all time high %" PRIu32 " ms)\n", e->max_ms);
    for (unsigned row = GRAPH_ROWS; row > 0; row--) {
        for (uint32_t i = 0; i < e->count; i++) {
            uint64_t above = latency_at(e, i)->took_ms - range.low;
            uint64_t height =
                range.high == range.low ? 0 : above * (GRAPH_ROWS - 1) / (range.high - range.low);
            buf_append_text(&text, height + 1 >= row ? "#" : " ");
        }
        buf_append_text(&text, "\n");
    }
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
    return COMMAND_DONE;
}

static void doctor_event(const struct latency_event *e, const char *name, struct buf *text)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < e->count; i++) {
        sum += latency_at(e, i)->took_ms;
    }
    buf_printf(text,
               "%s: %" PRIu32 " latency spikes (average %" PRIu64 "ms). Worst all time event "
               "%" PRIu32 "ms.\n",
               name,
               e->count,
               sum / e->count,
               e->max_ms);
}

static enum command_result latency_doctor_run(struct command_call *call)
{
    struct buf text = buf_empty(GRAPH_TEXT_BYTES);
    const struct command_admin *admin = call->server->admin;
    if (event_count(call) == 0 && (admin == NULL || admin->settings->latency_threshold_ms == 0)) {
        buf_append_text(&text,
                        "Latency monitoring is off. CONFIG SET latency-monitor-threshold "
                        "<milliseconds> turns it on.\n");
    } else if (event_count(call) == 0) {
        buf_append_text(&text, "No latency spike was observed so far.\n");
    }
    for (unsigned i = 0; i < LATENCY_EVENTS; i++) {
        if (latency_of(call)->events[i].count > 0) {
            doctor_event(&latency_of(call)->events[i], latency_name(i), &text);
        }
    }
    if (event_count(call) > 0) {
        buf_append_text(&text,
                        "Times are until the reply, with replication and sync. SLOWLOG GET shows "
                        "the commands, INFO the stages they pass.\n");
    }
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
    return COMMAND_DONE;
}

struct histograms {
    struct command_call *call;
    struct buf text;
    size_t count;
};

/*
 * Writes a histogram in Redis' format: ascending upper bounds in microseconds, each with the
 * cumulative number of calls.
 */
static void write_histogram(const struct stat_stage *time, uint8_t resp, struct buf *out)
{
    size_t steps = 0;
    for (size_t i = 0; i < STAT_BUCKETS; i++) {
        steps += time->buckets[i] > 0 ? 1 : 0;
    }
    resp_write_map(out, resp, 2);
    resp_field_integer(out, "calls", (int64_t)time->count);
    resp_write_bulk_text(out, "histogram_usec");
    resp_write_map(out, resp, steps);
    uint64_t calls = 0;
    for (size_t i = 0; i < STAT_BUCKETS; i++) {
        if (time->buckets[i] > 0) {
            calls += time->buckets[i];
            resp_write_integer(out, (int64_t)1 << i);
            resp_write_integer(out, (int64_t)calls);
        }
    }
}

static void add_histogram(void *ctx, const struct command_stat *stat)
{
    struct histograms *h = ctx;
    if (stat->time.count == 0) {
        return;
    }
    resp_write_bulk_text(&h->text, command_name(stat->command).text);
    write_histogram(&stat->time, h->call->resp, &h->text);
    h->count++;
}

static void add_if_run(struct histograms *h, const struct command *c)
{
    const struct command_stats *stats = h->call->server->clients->stats;
    struct command_stat stat = {.command = c, .time = *command_stats_of(stats, c)};
    add_histogram(h, &stat);
}

/* Adds the named command and its subcommands. Unknown names are skipped, as in Redis. */
static void add_named(struct histograms *h, struct bytes name)
{
    const struct command *c = port_command(port_mode_of(h->call), command_by_name(name));
    if (c == NULL) {
        return;
    }
    add_if_run(h, c);
    for (const struct command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++) {
        add_if_run(h, sub);
    }
}

static enum command_result latency_histogram_run(struct command_call *call)
{
    struct histograms h = {.call = call};
    if (call->arg_count - 2 > HISTOGRAM_NAMES_MAX) {
        return command_fail(call, "ERR too many names");
    }
    buf_init(&h.text, BUF_UNBOUNDED);
    if (call->arg_count == 2) {
        command_stats_each(call->server->clients->stats, add_histogram, &h);
    }
    for (size_t i = 2; i < call->arg_count; i++) {
        add_named(&h, call->args[i]);
    }
    resp_write_map(call->reply, call->resp, h.count);
    buf_append_bytes(call->reply, buf_bytes(&h.text));
    buf_deinit(&h.text);
    return COMMAND_DONE;
}
