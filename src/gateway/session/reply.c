/*
 * This file keeps each reply until all earlier commands of the connection are answered, and ends
 * the connection if too many replies go unread.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "gateway/session/internal.h"
#include "protocol/resp_writer.h"

#define FREE_REQUESTS_MAX 4096u
#define NOTE_BYTES_KEPT 256u
/* MULTI and QUEUED replies wait for the reply to EXEC only up to this total size. */
#define CORKED_BYTES_MAX (4u * KIB)

struct session_request *session_request_create(struct session *session)
{
    struct server *s = session->server;
    struct list *link = list_take_first(&s->free_requests);
    struct session_request *r = NULL;
    if (link != NULL) {
        s->free_request_count--;
        r = session_request_of(link);
    } else {
        r = mem_alloc_zero(sizeof *r);
        buf_init(&r->reply, SIZE_MAX / 2);
        buf_init(&r->note, SLOWLOG_NOTE_BYTES_MAX);
        list_init(&r->link);
    }
    r->session = session;
    r->command = NULL;
    r->is_done = false;
    r->is_silent = false;
    r->starts_monitor = false;
    r->is_of_multi = false;
    r->exec = NULL;
    r->watch = NULL;
    r->held_bytes = 0;
    r->tracked_read = 0;
    r->marks_late = false;
    r->started_us = session->taken_us;
    list_append(&session->requests, &r->link);
    session->request_count++;
    return r;
}

static void drop_transaction(struct session_request *r)
{
    session_exec_destroy(r->exec);
    session_watch_destroy(r->watch);
    r->exec = NULL;
    r->watch = NULL;
}

void session_request_destroy(struct session_request *r)
{
    drop_transaction(r);
    buf_deinit(&r->reply);
    buf_deinit(&r->note);
    mem_free(r);
}

void session_request_release(struct session_request *r)
{
    struct session *session = r->session;
    struct server *s = session->server;
    session->request_count--;
    session->note_bytes -= r->note.size;
    if (session->pubsub.confirmation == r) {
        session->pubsub.confirmation = NULL;
    }
    list_remove(&r->link);
    if (r->tracked_read != 0 && session->client.tracker != NULL) {
        tracker_end_read(session->client.tracker, r->tracked_read, r->route.read_index);
    }
    drop_transaction(r);
    if (s->free_request_count >= FREE_REQUESTS_MAX) {
        session_request_destroy(r);
        return;
    }
    buf_clear(&r->reply, REPLY_BYTES_KEPT);
    buf_clear(&r->note, NOTE_BYTES_KEPT);
    list_append(&s->free_requests, &r->link);
    s->free_request_count++;
}

/*
 * Most clients send MULTI, the commands and EXEC together and wait for the last reply. The earlier
 * replies are sent with it, because a separate socket write would cost more than the transaction.
 * They do not wait when memory is short, since unsent replies then stall commands.
 */
bool session_is_corked(const struct session *session)
{
    const struct server *s = session->server;
    size_t size = session->output.size;
    bool is_of_multi = size > 0 && size == session->multi_bytes && size <= CORKED_BYTES_MAX;
    return is_of_multi && !session->is_cut && !s->is_over_budget && !s->is_above_max &&
           !list_is_empty(&session->requests) &&
           session_request_of(session->requests.next)->exec != NULL;
}

/* Moves finished replies to the output, up to the first unfinished request. */
static void move_replies(struct session *session)
{
    while (!list_is_empty(&session->requests)) {
        struct session_request *r = session_request_of(session->requests.next);
        if (!r->is_done) {
            break;
        }
        session->reply_bytes -= r->reply.size;
        size_t multi_bytes = session->output.size > 0 ? session->multi_bytes : 0;
        session->multi_bytes = r->is_of_multi ? multi_bytes + r->reply.size : 0;
        output_take(&session->output, &r->reply);
        if (r->starts_monitor) {
            session_monitor_start(session); /* monitor lines must follow the +OK */
        }
        session_request_release(r);
    }
}

/*
 * Replies already in the output are still sent. The error takes the place of the next reply and the
 * connection ends, so the client cannot match a reply to the wrong command (DUP-7).
 */
void session_cut(struct session *session, enum status status, const char *why)
{
    session->is_cut = true;
    session->client.must_close = true;
    list_each(link, &session->requests) {
        struct session_request *r = session_request_of(link);
        session->reply_bytes -= r->is_done ? r->reply.size : 0;
        buf_clear(&r->reply, 0);
    }
    struct buf last;
    buf_init(&last, RESP_ERROR_TEXT_BYTES_MAX + RESP_FRAME_BYTES_MAX);
    resp_write_errorf(&last,
                      "%s %s; this command and those behind it %s",
                      status_prefix(status),
                      why,
                      status == STATUS_BUSY ? "were not executed" : "may have been executed");
    output_append(&session->output, buf_bytes(&last));
    buf_deinit(&last);
}

/*
 * Reads are paused because they would produce replies that the client is not reading. Writes
 * continue, because finishing them frees memory.
 */
void session_mind_stream(struct session *session)
{
    const struct server *s = session->server;
    /* reply_bytes does not count: those replies may be waiting for a read that this would pause. */
    uint64_t held = output_waiting(&session->output);
    bool must_pause =
        held >= LIMIT_OUTPUT_PAUSE_BYTES || (s->is_over_budget && held > 0) || s->is_above_max;
    must_pause = must_pause && !session->is_gone && session->conn != NULL;
    if (must_pause != session->stream.is_paused) {
        reached("server: reads wait until replies are taken");
        router_stream_pause(s->router, &session->stream, must_pause);
    }
}

/* Records for SLOWLOG and LATENCY how long the client waited for this reply. */
static void note_time(struct session_request *r, uint64_t now_us, bool has_failed)
{
    struct session *session = r->session;
    struct server *s = session->server;
    const struct settings *settings = server_settings(s);
    uint64_t took_us = now_us - r->started_us;
    if (r->command == NULL) {
        return;
    }
    command_stats_add(&s->command_stats, r->command, took_us, has_failed);
    if (r->note.size > 0 && settings->slowlog_slower_than_us >= 0 &&
        took_us >= (uint64_t)settings->slowlog_slower_than_us) {
        struct slowlog_fact fact = {
            .wall_ms = env_wall_ms(s->env),
            .took_us = took_us,
            .note = buf_bytes(&r->note),
            .client = &session->client,
        };
        slowlog_add(&s->slowlog, &fact, settings->slowlog_max_len);
    }
    if (settings->latency_threshold_ms > 0 && took_us / MS_US >= settings->latency_threshold_ms) {
        bool is_fast = (r->command->flags & COMMAND_FAST) != 0;
        latency_add(&s->latency, is_fast, env_wall_ms(s->env), took_us / MS_US);
    }
}

void session_finish(struct session_request *r, uint64_t now_us)
{
    struct session *session = r->session;
    struct server *s = session->server;
    r->is_done = true;
    s->stats->commands_processed += r->command != NULL ? 1 : 0; /* NULL means it did not run */
    bool has_failed = r->reply.size > 0 && r->reply.data[0] == '-';
    if (has_failed) {
        s->stats->commands_failed++;
        error_counts_note(&s->errors, buf_bytes(&r->reply));
    }
    note_time(r, now_us, has_failed);
    if (session->is_closing || session->is_cut || r->is_silent) {
        buf_clear(&r->reply, 0);
    }
    session->reply_bytes += r->reply.size;
    move_replies(session);
    session_count_memory(session);
    uint64_t held = output_waiting(&session->output) + session->reply_bytes;
    bool is_too_much = held > LIMIT_OUTPUT_BYTES ||
                       (held > LIMIT_OUTPUT_PAUSE_BYTES && server_memory(s) > server_memory_max(s));
    if (is_too_much && !session->is_closing && !session->is_cut &&
        !list_is_empty(&session->requests)) {
        reached("server: output overflow");
        s->stats->output_overflows++;
        session_cut(session,
                    STATUS_OUTCOME_UNKNOWN,
                    "more replies wait than a connection may hold");
        session_count_memory(session);
    }
    session_mind_stream(session);
    session_mark_dirty(session);
}

void session_forget(struct session_request *r)
{
    struct session *session = r->session;
    ensure(session->is_gone);
    session_request_release(r);
    move_replies(session); /* finished requests may have been waiting for this one */
    session_count_memory(session);
    session_destroy_if_unused(session);
}
