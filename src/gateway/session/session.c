/* This file handles a connection's lifecycle and its socket events. */
#include "base/assert.h"
#include "base/mem.h"
#include "command/admin/login.h"
#include "gateway/session/internal.h"

/* These bound the size of a socket write, which env may have to copy, and the writes per turn. */
#define OUTPUT_PIECE_BYTES (256u * KIB)
#define OUTPUT_PIECES 8u

static void on_read(struct env_conn *conn, struct bytes bytes);
static void on_ended(struct env_conn *conn);
static void on_broken(struct env_conn *conn);
static void on_drained(struct env_conn *conn);
static void on_closed(struct env_conn *conn);

static const struct env_conn_events session_events = {
    .read = on_read,
    .ended = on_ended,
    .broken = on_broken,
    .drained = on_drained,
    .closed = on_closed,
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

void session_accept(struct server *s, struct env_conn *conn, const char *peer, const char *local)
{
    struct session *session = mem_alloc_zero(sizeof *session);
    session->server = s;
    session->conn = conn;
    conn->events = &session_events;
    conn->owner = session;
    client_init(&session->client, ++s->client_id_last, peer, local);
    client_log_out(&session->client, &s->acl);
    session->client.created_us = env_now_us(s->env);
    session->client.active_us = session->client.created_us;
    resp_parser_init(&session->parser);
    input_init(&session->input);
    output_init(&session->output);
    router_stream_init(&session->stream);
    session_multi_init(&session->multi);
    list_init(&session->requests);
    list_init(&session->dirty_link);
    list_init(&session->wait.link);
    list_init(&session->monitor_link);
    list_append(&s->sessions, &session->link);
    s->session_count++;
    session_pause_or_resume(session);
    session_mark_dirty(session); /* Memory that is short now may be freed within this turn. */
}

void session_destroy(struct session *session)
{
    struct server *s = session->server;
    struct list *link = NULL;
    while ((link = list_take_first(&session->requests)) != NULL) {
        session_request_destroy(session_request_of(link));
    }
    s->memory -= session->memory;
    s->session_count--;
    list_remove(&session->link);
    list_remove(&session->dirty_link);
    list_remove(&session->wait.link);
    list_remove(&session->monitor_link);
    pubsub_leave(s->facts.pubsub, &session->client.subscriber);
    client_deinit(&session->client);
    session_multi_deinit(&session->multi);
    session_prepare_deinit(session);
    session_forget_password(session);
    session_block_deinit(session);
    session_lock_deinit(session);
    mem_free(session->wait.args);
    resp_parser_deinit(&session->parser);
    input_clear(&session->input);
    output_clear(&session->output);
    mem_free(session);
}

void session_destroy_if_unused(struct session *session)
{
    if (session->conn == NULL && session->request_count == 0) {
        session_destroy(session);
    }
}

void session_mark_dirty(struct session *session)
{
    if (list_is_empty(&session->dirty_link)) {
        list_append(&session->server->dirty, &session->dirty_link);
    }
}

void session_mark_pushed(struct session *session)
{
    session_mark_dirty(session);
    if (session->output.size >= OUTPUT_PIECE_BYTES && !session->is_sending) {
        list_remove(&session->dirty_link);
        list_insert_before(session->server->unflushed.next, &session->dirty_link);
    }
}

void session_count_memory(struct session *session)
{
    uint64_t now = session->input.memory + session->output.memory + session->reply_bytes +
                   session->sending_bytes + session->note_bytes + session->pubsub.held_bytes +
                   session->request_count * REQUEST_BYTES + resp_parser_memory(&session->parser) +
                   session_multi_memory(&session->multi) + session_block_memory(session) +
                   tracker_held_bytes(session->client.tracker);
    session->server->memory += now - session->memory;
    session->memory = now;
}

void session_trim(struct session *session)
{
    if (session->input.size == 0) {
        input_clear(&session->input);
    }
    if (session->output.size == 0) {
        output_clear(&session->output);
    }
    session_count_memory(session);
}

void session_measure(struct session *session, uint64_t now_us)
{
    struct client *c = &session->client;
    c->now_us = now_us;
    c->is_postponed = session_is_waiting(session);
    c->is_sending = session->is_sending;
    c->input_bytes = session->input.size;
    c->input_free_bytes = session->input.memory - session->input.size;
    c->argument_bytes = resp_parser_memory(&session->parser);
    c->multi_count = session->multi.queue.count;
    c->multi_bytes = c->multi_count > 0 ? multi_queue_memory(&session->multi.queue) : 0;
    c->output_bytes = session->output.size;
    c->output_room_bytes = session->output.memory;
    c->waiting_bytes = session->reply_bytes + session->sending_bytes;
    c->memory_bytes = session->memory + sizeof *session;
}

void session_close(struct session *session)
{
    if (!session->is_closing && session->conn != NULL) {
        session->is_closing = true;
        session->is_gone = true;
        input_clear(&session->input);
        output_clear(&session->output);
        session_monitor_stop(session);
        pubsub_leave(session->server->facts.pubsub, &session->client.subscriber);
        tracker_destroy(session->client.tracker);
        session->client.tracker = NULL;
        session_multi_forget(session);
        session_forget_password(session);
        session_wake(session);
        session_count_memory(session);
        session_mind_stream(session);
        env_conn_close(session->conn);
        router_stream_drop(session->server->router, &session->stream);
    }
}

void session_evict(struct session *session)
{
    struct server *s = session->server;
    if (session->client.must_close) {
        session_close(session); /* the client is not reading its final reply */
        return;
    }
    session->is_evicted = true;
    session->is_gone = true;
    session->evicted_us = env_now_us(s->env);
    input_clear(&session->input);
    bool was_all_told = !output_drop_waiting(&session->output) && session->request_count == 0 &&
                        !session_prepare_has_begun(session);
    session_monitor_stop(session);
    session_multi_forget(session);
    session_cut(session,
                was_all_told ? STATUS_BUSY : STATUS_OUTCOME_UNKNOWN,
                "this connection held most of the memory for all (--buffer-memory)");
    session_wake(session);
    session_count_memory(session);
    session_mind_stream(session);
    router_stream_drop(s->router, &session->stream);
    session_mark_dirty(session);
    env_timer_start(s->env, &s->again, 0);
}

/* ---- events ---------------------------------------------------------------------------------- */

static void on_read(struct env_conn *conn, struct bytes bytes)
{
    struct session *session = conn->owner;
    struct server *s = session->server;
    s->stats->input_bytes += bytes.size;
    if (session->client.must_close || s->is_stopping) {
        return; /* input after QUIT or a protocol error is ignored */
    }
    uint64_t started_us = env_now_us(s->env);
    session->client.active_us = started_us;
    input_append(&session->input, bytes);
    session_take_input(session);
    stat_stage_add(&s->stats->stage_parse, env_now_us(s->env) - started_us);
    session_mark_dirty(session);
}

static void on_ended(struct env_conn *conn)
{
    struct session *session = conn->owner;
    session->has_ended = true;
    session_block_mind_end(session);
    session_mark_dirty(session);
}

/* No reply can be delivered any more, so the connection is closed as by CLIENT KILL. */
static void on_broken(struct env_conn *conn)
{
    reached("server: connection broken");
    session_close(conn->owner);
}

static void on_drained(struct env_conn *conn)
{
    struct session *session = conn->owner;
    session->is_sending = false;
    session->is_stuck = false;
    session->sending_bytes = 0;
    session->client.active_us = env_now_us(session->server->env);
    session_count_memory(session);
    session_mark_dirty(session);
}

static void on_closed(struct env_conn *conn)
{
    struct session *session = conn->owner;
    session->conn = NULL;
    session->is_closing = true;
    session->is_gone = true;
    session_mind_stream(session);
    session_destroy_if_unused(session);
}

/* A stopping node does not keep a client waiting for a request that will end without a reply. */
static bool is_owed_reply(const struct session *session)
{
    bool has_silent = session->server->is_stopping && session_block_ends_silently(session);
    return session->request_count > (has_silent ? 1 : 0);
}

/* A node that stops still delivers its backlog, because the publishers are told of success. */
static bool is_owed_messages(const struct session *session)
{
    const struct pubsub *pubsub = session->server->facts.pubsub;
    return subscriber_is_active(&session->client.subscriber) &&
           !pubsub_has_reached(pubsub, pubsub_ticket(pubsub));
}

bool session_is_answered(const struct session *session)
{
    bool is_silent = session->conn == NULL || session->is_closing;
    return is_silent || (!is_owed_reply(session) && !is_owed_messages(session) &&
                         session->output.size == 0 && !session->is_sending);
}

/*
 * Returns whether all replies are sent and no more will come. As in Redis, postponed commands of a
 * client that has ended its input do not run: the client may be dead, and CLIENT PAUSE may last
 * long.
 */
static bool is_finished(const struct session *session)
{
    if (session->is_parked && session->server->is_in_grace) {
        return false; /* A worker that loses its connection drops the jobs that it has prefetched.
                       */
    }
    bool has_no_more = !session_has_unrun_input(session) || session->wait.cause == AWAIT_PAUSE;
    bool takes_no_more = session->client.must_close || (session->has_ended && has_no_more) ||
                         (session->server->is_stopping && !is_owed_messages(session));
    return takes_no_more && (!is_owed_reply(session) || session->is_cut) &&
           session->output.size == 0 && !session->is_sending;
}

/* Sends as much as the socket accepts, up to a limit per turn that is fair to other clients. */
static void send_output(struct session *session)
{
    for (unsigned i = 0; i < OUTPUT_PIECES && !session->is_sending; i++) {
        struct bytes piece = output_next(&session->output, OUTPUT_PIECE_BYTES);
        if (piece.size == 0) {
            break;
        }
        session->server->stats->output_bytes += piece.size;
        session->is_sending = !env_conn_write(session->conn, piece);
        session->sending_bytes = session->is_sending ? piece.size : 0;
        output_pass(&session->output, piece.size);
    }
    session_count_memory(session);
}

void session_flush(struct session *session)
{
    session_pubsub_flush(session);
    if (session->conn == NULL || session->is_closing) {
        return;
    }
    if (!session_is_corked(session)) {
        send_output(session);
    }
    session_mind_stream(session);
    if (is_finished(session)) {
        session_close(session);
    }
}

void session_abandon(struct session *session)
{
    if (session->conn == NULL || session->is_closing) {
        return;
    }
    if (is_owed_reply(session) && !session->is_cut) {
        reached("server: stopped with commands undecided");
        session_cut(session, STATUS_OUTCOME_UNKNOWN, "the node stops");
    }
    while (session->output.size > 0 && !session->is_sending && !session->is_closing) {
        session_flush(session); /* the loop ends when the socket is full */
    }
    session_close(session);
}
