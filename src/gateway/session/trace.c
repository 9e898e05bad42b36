/* This file gives the trace of a script to the statistics, the monitors and the client's tracker.
 */
#include "base/level.h"
#include "gateway/session/internal.h"

unsigned session_trace_parts(const struct session *session)
{
    const struct server *s = session->server;
    const struct tracker *t = session->client.tracker;
    if (s->level < LEVEL_TRACES) {
        return 0;
    }
    return TRACE_COUNTS | (server_is_monitored(s) ? TRACE_LINES : 0u) |
           (tracker_has(t, TRACKING_ON) ? TRACE_READS : 0u);
}

static void audit_flush(const struct session *session, const struct trace_record *count)
{
    const struct command *c = count->command;
    if (c != NULL && c->policy == COMMAND_ALL_GROUPS && (c->flags & COMMAND_WRITE) != 0 &&
        count->calls > count->failed) {
        struct audit_line line = {
            .event = AUDIT_EVENT_ADMIN,
            .client = session->client.peer,
            .port = session->client.local,
            .user = client_user_name(&session->client),
            .is_logged_in = true,
            .context = "lua",
            .command = c->name,
        };
        audit_write(session->server->env, &line);
    }
}

struct bytes session_trace_unwrap(struct session_request *r,
                                  const struct command *command,
                                  struct bytes reply)
{
    struct session *session = r->session;
    struct tracker *t = session->client.tracker;
    if ((command->flags & COMMAND_SCRIPT) == 0 && (reply.size == 0 || reply.data[0] != '>')) {
        return reply; /* It is in no envelope. */
    }
    struct bytes records = script_trace_unwrap(&reply);
    bool awaits_reads =
        r->marks_late && (command->flags & COMMAND_SCRIPT) != 0 && tracker_has(t, TRACKING_ON);
    bool has_trace = records.size > 0 || session->server->level < LEVEL_TRACED_WRITES;
    for (struct trace_record record; script_trace_take(&records, &record);) {
        if (record.type == TRACE_COUNT) {
            command_stats_add_scripted(&session->server->command_stats, &record);
            session->server->stats->commands_processed += record.calls;
            audit_flush(session, &record);
        } else if (record.type == TRACE_FLUSH) {
            session_flush_expect(r);
        } else if (record.type == TRACE_LINE) {
            session_monitor_feed_line(session->server, record.text);
        } else if (record.type == TRACE_READ && awaits_reads) {
            tracker_mark_late(t, r->tracked_read, record.text);
        } else if (record.type == TRACE_ALL_READS) {
            awaits_reads = false;
        } else if (record.type == TRACE_WRITE || record.type == TRACE_ANY_WRITE) {
            session_tracking_write(r, record.type == TRACE_WRITE ? &record.text : NULL);
        }
    }
    reply = session_pubsub_unwrap(r, reply);
    /* The keys were too many, or the reply is from the client session table, which has no trace. */
    bool has_run = reply.size > 0 && reply.data[0] != '-';
    if (awaits_reads && has_run) {
        tracker_invalidate_all(t);
    }
    if (!has_trace && has_run && (command->flags & COMMAND_WRITE) != 0) {
        session_tracking_write(r, NULL);
    }
    return reply;
}
