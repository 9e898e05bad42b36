/* This file keeps each reply until all earlier commands of the session are answered. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/prefetch.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "gateway/session/failures.h"
#include "gateway/session/internal.h"
#include "model/evict/recency.h"

#define FREE_REQUESTS_MAX 4096u
#define NOTE_BYTES_KEPT 256u

struct session_request *session_request_create(struct session *session)
{
    struct server *s = session->server;
    struct list *link = list_take_first(&s->free_requests);
    struct session_request *r = NULL;
    if (link != NULL) {
        s->free_request_count--;
        r = session_request_of(link);
        /* The requests of many pipelines do not fit into the cache of one core. */
        prefetch_bytes(r->note.data, CPU_LINE_BYTES);
        if (s->free_request_count > 0) {
            prefetch_bytes(session_request_of(s->free_requests.next), sizeof *r);
        }
    } else {
        r = mem_alloc_zero(sizeof *r);
        buf_init(&r->reply, BUF_UNBOUNDED);
        buf_init(&r->note, SLOWLOG_NOTE_BYTES_MAX);
        list_init(&r->link);
        list_init(&r->audited);
    }
    r->session = session;
    r->command = NULL;
    r->kept_args = NULL;
    r->is_done = false;
    r->is_silent = false;
    r->starts_monitor = false;
    r->is_of_multi = false;
    r->has_flushed = false;
    r->held_bytes = 0;
    r->published_cost = 0;
    r->pending_before = session->pubsub.pending_total;
    r->tracked_read = 0;
    r->marks_keys = r->marks_late = false;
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
    session_flush_destroy(r->flush);
    session_tracking_drop_writes(r);
    session_audit_free(&r->audited);
    buf_deinit(&r->reply);
    buf_deinit(&r->note);
    mem_free(r);
}

void session_request_release(struct session_request *r)
{
    struct session *session = r->session;
    struct server *s = session->server;
    ensure_slow(list_is_empty(&r->audited));
    session->request_count--;
    session->input_bytes -= r->input_bytes;
    session->pipeline.depth_max = MIN(session->pipeline.depth_max + 1, LIMIT_PIPELINE_COMMANDS);
    r->input_bytes = 0;
    session->note_bytes -= r->note.size;
    if (session->pubsub.confirmation == r) {
        session->pubsub.confirmation = NULL;
    }
    list_remove(&r->link);
    session_tracking_end_read(r);
    if (r->own_writes != NULL) {
        session_tracking_end_write(r);
    }
    drop_transaction(r);
    if (s->free_request_count >= FREE_REQUESTS_MAX) {
        session_request_destroy(r);
        return;
    }
    buf_clear(&r->reply, REPLY_BYTES_KEPT);
    buf_clear(&r->note, NOTE_BYTES_KEPT);
    list_insert_before(s->free_requests.next, &r->link); /* It is still in the CPU's cache. */
    s->free_request_count++;
}

/* Gives finished replies to the front, up to the first unfinished request. */
static void move_replies(struct session *session)
{
    while (!list_is_empty(&session->requests)) {
        struct session_request *r = session_request_of(session->requests.next);
        if (!r->is_done) {
            session_block_end_read(session);
            break;
        }
        if (r->link.next != &session->requests) {
            prefetch_bytes(session_request_of(r->link.next), sizeof *r);
        }
        session->reply_bytes -= r->reply.size;
        session->front->reply(session, r);
        if (r->starts_monitor) {
            session_monitor_start(session); /* monitor lines must follow the +OK */
        }
        session_request_release(r);
    }
}

void session_cut(struct session *session)
{
    session->is_cut = true;
    session->client.must_close = true;
    list_each(link, &session->requests) {
        struct session_request *r = session_request_of(link);
        session->reply_bytes -= r->is_done ? r->reply.size : 0;
        buf_clear(&r->reply, 0);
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
    if (r->note.size > 0 && settings->slowlog_max_len > 0 &&
        settings->slowlog_slower_than_us >= 0 &&
        took_us >= (uint64_t)settings->slowlog_slower_than_us) {
        struct slowlog_fact fact = {
            .wall_ms = env_time_ms(s->env),
            .took_us = took_us,
            .note = buf_bytes(&r->note),
            .client = &session->client,
        };
        slowlog_add(&s->slowlog, &fact, settings->slowlog_max_len);
    }
    if (settings->latency_threshold_ms > 0 && took_us / MS_US >= settings->latency_threshold_ms) {
        bool is_fast = (r->command->flags & COMMAND_FAST) != 0;
        latency_add(&s->latency, is_fast, env_time_ms(s->env), took_us / MS_US);
    }
}

static void count(struct session_request *r, uint64_t now_us)
{
    struct server *s = r->session->server;
    s->stats->commands_processed += r->command != NULL ? 1 : 0; /* NULL means it did not run */
    bool has_failed = r->reply.size > 0 && r->reply.data[0] == '-';
    if (has_failed) {
        s->stats->commands_failed++;
        error_counts_note(&s->errors, buf_bytes(&r->reply));
        session_note_error(r->session, buf_bytes(&r->reply));
        session_tracking_note_error(r);
        if (r->command != NULL && r->command->id == COMMAND_ID_RESTORE && r->restored_id != 0) {
            recency_retract(s->facts.recency, r->restored_id);
        }
    }
    note_time(r, now_us, has_failed);
}

void session_finish(struct session_request *r, uint64_t now_us)
{
    struct session *session = r->session;
    r->is_done = true;
    if (!list_is_empty(&r->audited)) {
        session_audit_reply(r);
    }
    /* These may take their last step outside the pipeline (STALE-2). */
    if (session->pipeline.staleness.has_floor && r->command != NULL &&
        (r->command->policy == COMMAND_LOCKER || (r->command->flags & COMMAND_BLOCKING) != 0)) {
        router_raise_floor(session->server->env, &session->pipeline);
    }
    if (!session->is_inquiry) {
        count(r, now_us);
    }
    if (session->is_closing || session->is_cut || r->is_silent) {
        buf_clear(&r->reply, 0);
    }
    session->reply_bytes += r->reply.size;
    move_replies(session);
    session->front->answered(session);
    session_mark_dirty(session);
    if (session->pubsub.pending_cost > 0) {
        session_publish_pending(session);
    }
}

void session_forget(struct session_request *r)
{
    struct session *session = r->session;
    ensure(session->is_gone);
    session_forget_pending_after(r);
    session_audit_end(session, &r->audited, AUDIT_OUTCOME_DISCARDED);
    session_request_release(r);
    move_replies(session); /* finished requests may have been waiting for this one */
    session->front->answered(session);
    session_destroy_if_unused(session);
}
