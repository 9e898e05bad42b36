#include "ports/front/connection.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "ports/front/resp/requests.h"
#include "ports/front/zookeeper/client.h"
#include "security/tls/engine.h"
#include "security/tls/tls.h"

/* These bound the size of a socket write, which env may have to copy, and the writes per turn. */
#define OUTPUT_PIECE_BYTES (256u * KIB)
#define OUTPUT_PIECES 8u

static void set_bulk(struct connection *c, bool is_bulk)
{
    if (c->is_bulk != is_bulk) {
        c->is_bulk = is_bulk;
        c->front->bulk_count = is_bulk ? c->front->bulk_count + 1 : c->front->bulk_count - 1;
    }
}

static void count_memory(struct connection *c)
{
    set_bulk(c, c->session.input_bytes + c->input.size >= BULK_BYTES);
    uint64_t own = c->zk != NULL ? zk_client_memory(c->zk) : resp_parser_memory(&c->parser);
    session_count_memory(&c->session, c->input.memory + c->output.memory + c->sending_bytes + own);
    if (c->zk != NULL || c->has_charges) {
        connection_count_charges(c);
    }
}

void connection_trim(struct connection *c)
{
    if (c->input.size == 0) {
        input_clear(&c->input);
    }
    if (c->output.size == 0) {
        output_clear(&c->output);
    }
    count_memory(c);
}

/* ---- output ---------------------------------------------------------------------------------- */

static bool holds_output(const struct connection *c)
{
    return c->zk != NULL ? zk_lease_holds_output(c->zk) : connection_is_corked(c);
}

/*
 * Reads are paused because they would produce replies that the client is not reading. Writes
 * continue, because finishing them frees memory.
 */
void connection_update_pause(struct connection *c)
{
    const struct front *f = c->front;
    /* reply_bytes does not count: those replies may be waiting for a read that this would pause. */
    uint64_t held = output_waiting(&c->output);
    held += c->zk != NULL && zk_awaits_feed(c->zk) ? c->session.reply_bytes : 0;
    bool lacks_memory = (f->is_over_budget && held > 0) || f->is_above_max;
    bool must_pause =
        held >= LIMIT_OUTPUT_PAUSE_BYTES || (lacks_memory && !connection_is_within_reserve(c));
    must_pause = must_pause && !c->session.is_gone;
    if (must_pause != c->session.pipeline.is_paused) {
        reached("server: reads wait until replies are taken");
        router_pipeline_pause(f->server->router, &c->session.pipeline, must_pause);
    }
}

/*
 * Returns whether all replies are sent and no more will come. As in Redis, postponed commands of a
 * client that has ended its input do not run: the client may be dead, and CLIENT PAUSE may last
 * long.
 */
static bool is_finished(const struct connection *c)
{
    if (c->session.is_parked && c->session.server->is_in_grace) {
        /* A worker that loses its connection drops the jobs that it has prefetched. */
        return false;
    }
    bool has_no_more = !connection_has_unrun_input(c) || c->session.wait.cause == AWAIT_PAUSE;
    bool takes_no_more = c->session.client.must_close || (c->session.has_ended && has_no_more) ||
                         (c->session.server->is_stopping && !session_owes_messages(&c->session));
    return takes_no_more && (!session_owes_reply(&c->session) || c->session.is_cut) &&
           c->output.size == 0 && !c->is_sending;
}

/* Sends as much as the socket accepts, up to a limit per turn that is fair to other clients. */
static void send_output(struct connection *c)
{
    for (unsigned i = 0; i < OUTPUT_PIECES && !c->is_sending; i++) {
        struct bytes piece = output_next(&c->output, OUTPUT_PIECE_BYTES);
        if (piece.size == 0) {
            break;
        }
        c->session.server->stats->output_bytes += piece.size;
        c->session.server->stats->socket_writes++;
        c->is_sending = !env_conn_write(c->conn, piece);
        c->sending_bytes = c->is_sending ? piece.size : 0;
        output_pass(&c->output, piece.size);
    }
    count_memory(c);
}

void connection_flush(struct connection *c)
{
    session_end_turn(&c->session);
    if (c->zk != NULL) {
        zk_client_end_turn(c->zk);
    }
    if (c->session.is_closing) {
        return;
    }
    if (c->broken != NULL) {
        output_clear(&c->output);
        count_memory(c);
    } else if (!holds_output(c)) {
        send_output(c);
    }
    if (c->zk != NULL) {
        zk_lease_renew_if_due(c->zk);
    }
    connection_update_pause(c);
    if (!is_finished(c)) {
        return;
    }
    if (c->session.client.wants_dump && c->broken == NULL && !c->session.is_cut &&
        !c->session.server->is_stopping) {
        connection_serve_dump(c);
        return;
    }
    /* Closing has a time limit, so what an I/O thread holds must reach the socket first (UV-15). */
    c->is_sending = c->broken == NULL && !env_conn_write(c->conn, bytes_of_text(""));
    if (!c->is_sending) {
        session_close(&c->session);
    }
}

/* ---- input ----------------------------------------------------------------------------------- */

static bool is_ready(const struct connection *c)
{
    return session_is_ready(&c->session) && !connection_has_its_share(c) &&
           output_waiting(&c->output) + c->session.reply_bytes < LIMIT_OUTPUT_PAUSE_BYTES;
}

static bool has_memory(const struct front *f)
{
    return !f->is_over_budget && server_memory(f->server) <= front_budget(f);
}

static bool can_take_more(const struct connection *c)
{
    return is_ready(c) && (has_memory(c->front) || connection_passes_budget(c));
}

bool connection_has_work(const struct connection *c)
{
    if (c->session.is_closing) {
        return false; /* its requests finish on their own, and its output is discarded */
    }
    bool can_send = c->output.size > 0 && !c->is_sending && !holds_output(c);
    can_send = can_send || (c->zk != NULL && zk_lease_is_due(c->zk));
    return can_send || (connection_has_unrun_input(c) && can_take_more(c));
}

/* Counts why a connection stops. A session that is not ready has reasons of its own. */
static void count_hold(struct connection *c, bool is_stopped)
{
    bool was_held = c->is_held;
    c->is_held = is_stopped && session_is_ready(&c->session) && !can_take_more(c);
    if (c->is_held && !was_held) {
        enum hold own = connection_has_its_share(c) ? HOLD_CONNECTION_SHARE : HOLD_UNREAD_REPLIES;
        c->front->server->stats->holds[is_ready(c) ? HOLD_CLIENT_MEMORY : own]++;
    }
}

void connection_pause_or_resume(struct connection *c)
{
    bool must_pause = connection_has_unrun_input(c) || !can_take_more(c);
    count_hold(c, must_pause);
    must_pause = must_pause && !connection_may_read_ahead(c);
    if ((c->is_sending && (must_pause || c->is_evicted)) ||
        (must_pause && session_is_blocked(&c->session))) {
        front_start_stuck_check(c->front);
    }
    if (c->session.is_closing || c->session.has_ended || must_pause == c->is_paused) {
        return;
    }
    c->is_paused = must_pause;
    if (must_pause) {
        reached("server: socket paused");
        env_conn_pause(c->conn);
    } else {
        env_conn_resume(c->conn);
    }
}

static void discard_input(struct connection *c)
{
    if (c->zk != NULL) {
        zk_discard_input(c->zk, bytes_of(NULL, 0));
    }
    input_clear(&c->input);
}

static bool take_next(struct connection *c)
{
    return c->zk != NULL ? zk_take_next(c->zk) : resp_take_next(c);
}

/* Works like take_next. The router's copy of a request counts towards the reserve too. */
static bool take_over_budget(struct connection *c)
{
    size_t before = c->input.size;
    if (!connection_passes_budget(c) || !take_next(c)) {
        return false;
    }
    if (c->zk != NULL) {
        c->zk->priority_bytes += before - c->input.size;
        count_memory(c);
    }
    return true;
}

void connection_take_input(struct connection *c)
{
    if (connection_has_unrun_input(c)) {
        c->session.taken_us = env_now_us(c->front->env);
    }
    while (connection_has_unrun_input(c) && is_ready(c) &&
           (has_memory(c->front) ? take_next(c) : take_over_budget(c))) {
    }
    if (c->session.is_closing) {
        return; /* a command closed the connection and freed its input */
    }
    if (c->session.client.must_close) {
        discard_input(c); /* the remaining input never runs */
    }
    if (!connection_has_unrun_input(c)) {
        session_reset_deadline(&c->session);
    }
    count_memory(c);
    connection_pause_or_resume(c);
}

/* ---- ending ---------------------------------------------------------------------------------- */

/*
 * Replies already in the output are still sent. The error takes the place of the next reply and the
 * connection ends, so the client cannot match a reply to the wrong command (DUP-7).
 * Pass STATUS_BUSY if no reply is lost, so that it can promise that nothing more was executed.
 */
static void cut(struct connection *c, enum status status, const char *why)
{
    session_cut(&c->session);
    if (c->zk != NULL) {
        /* Its protocol has no such error. The caller has counted the failure. */
        zk_client_drop(c->zk, FAILURE_ROUTINE, why);
        return;
    }
    struct buf last = buf_empty(RESP_ERROR_TEXT_BYTES_MAX + RESP_FRAME_BYTES_MAX);
    resp_write_errorf(&last,
                      "%s %s; this command and those behind it %s",
                      status_prefix(status),
                      why,
                      status == STATUS_BUSY ? "were not executed" : "may have been executed");
    output_append(&c->output, buf_bytes(&last));
    buf_deinit(&last);
}

void connection_evict(struct connection *c)
{
    struct front *f = c->front;
    if (c->session.client.must_close) {
        session_close(&c->session); /* the client is not reading its final reply */
        return;
    }
    f->server->stats->evicted_clients++;
    session_note_failure(&c->session, FAILURE_BUFFERS, "this connection held the most");
    c->is_evicted = true;
    c->evicted_us = env_now_us(f->env);
    discard_input(c);
    bool was_all_told = !output_drop_waiting(&c->output) && !session_is_busy(&c->session);
    cut(c,
        was_all_told ? STATUS_BUSY : STATUS_OUTCOME_UNKNOWN,
        "this connection held most of the memory for all (--buffer-memory)");
    session_evict(&c->session);
    session_mark_dirty(&c->session);
    env_timer_start(f->env, &f->again, 0);
}

void connection_abandon(struct connection *c)
{
    if (c->session.is_closing) {
        return;
    }
    if (session_owes_reply(&c->session) && !c->session.is_cut) {
        reached("server: stopped with commands undecided");
        cut(c, STATUS_OUTCOME_UNKNOWN, "the node stops");
    }
    connection_uncork(c);
    while (c->output.size > 0 && !c->is_sending && !c->session.is_closing &&
           (c->zk == NULL || !holds_output(c))) {
        connection_flush(c); /* the loop ends when the socket is full */
    }
    session_close(&c->session);
}

/* ---- events of the session ------------------------------------------------------------------- */

static void on_reply(struct session *session, struct session_request *r)
{
    struct connection *c = connection_of(&session->link);
    if (c->broken != NULL) {
        connection_note_lost_reply(c, buf_bytes(&r->reply));
        return;
    }
    connection_cork_reply(c, r);
    output_take(&c->output, &r->reply);
}

static void on_answered(struct session *session)
{
    struct connection *c = connection_of(&session->link);
    struct server *s = session->server;
    connection_hurry(c);
    count_memory(c);
    uint64_t held = output_waiting(&c->output) + session->reply_bytes;
    bool is_too_much = held > LIMIT_OUTPUT_BYTES || (held > LIMIT_OUTPUT_PAUSE_BYTES &&
                                                     server_memory(s) > server_memory_max(s) &&
                                                     !connection_is_within_reserve(c));
    if (is_too_much && !session->is_closing && !session->is_cut && session->request_count > 0) {
        reached("server: output overflow");
        s->stats->output_overflows++;
        session_note_failure(session,
                             held > LIMIT_OUTPUT_BYTES ? FAILURE_OUTPUT : FAILURE_BUFFERS,
                             "too many replies are unread");
        cut(c, STATUS_OUTCOME_UNKNOWN, "more replies wait than a connection may hold");
        count_memory(c);
    }
    connection_update_pause(c);
}

/* Much pushed output is written first, or it could exceed its limit before the socket sees it. */
static void on_push(struct session *session, struct bytes frame)
{
    struct connection *c = connection_of(&session->link);
    session_activate(session);
    session_mark_dirty(session);
    connection_uncork(c);
    c->front->is_outpaced |= c->output.size > 0 && c->urgency != URGENCY_HIGH && !c->is_sending;
    if (c->output.size >= OUTPUT_PIECE_BYTES && !c->is_sending) {
        connection_hurry(c);
        list_remove(&session->dirty_link);
        list_insert_before(c->front->unflushed.next, &session->dirty_link);
    }
    if (c->is_sending) {
        /* A stuck client would keep alive, uncounted, what others append to a shared block. */
        output_append(&c->output, frame);
    } else {
        output_push(&c->output, frame, &c->front->latest_push);
    }
    count_memory(c);
}

static uint64_t unsent(struct session *session)
{
    const struct connection *c = connection_of(&session->link);
    return c->output.size + c->sending_bytes;
}

static void measure(struct session *session)
{
    const struct connection *c = connection_of(&session->link);
    struct client *client = &session->client;
    client->is_sending = c->is_sending;
    client->input_bytes = c->input.size;
    client->input_free_bytes = c->input.memory - c->input.size;
    client->argument_bytes = resp_parser_memory(&c->parser);
    client->output_bytes = c->output.size;
    client->output_room_bytes = c->output.memory;
    client->waiting_bytes = session->reply_bytes + c->sending_bytes;
    client->memory_bytes = session->memory + sizeof *c;
}

static void give(struct session *session, struct buf *out_memory)
{
    input_give(&connection_of(&session->link)->input, session->command_bytes, out_memory);
}

static void on_close(struct session *session)
{
    struct connection *c = connection_of(&session->link);
    session_activate(session);
    if (c->is_spare) {
        connection_leave_spare_place(c);
    }
    if (c->zk != NULL) {
        zk_client_closed(c->zk);
    }
    connection_end_dump(c);
    input_clear(&c->input);
    output_clear(&c->output);
    count_memory(c);
    connection_update_pause(c);
    if (c->broken != NULL) {
        connection_close_broken(c);
    } else {
        env_conn_close(c->conn);
    }
}

static void destroy(struct session *session)
{
    struct connection *c = connection_of(&session->link);
    if (c->zk != NULL) {
        zk_client_destroy(c->zk);
    }
    connection_uncork(c);
    if (c->front->idle_next == &session->link) {
        c->front->idle_next = session->link.next;
    }
    c->front->beyond_count -= c->is_beyond ? 1 : 0;
    connection_clear_charges(c);
    set_bulk(c, false);
    session_deinit(session);
    resp_parser_deinit(&c->parser);
    input_clear(&c->input);
    output_clear(&c->output);
    mem_free(c->broken);
    mem_free(c);
}

const struct session_front connection_front = {
    .reply = on_reply,
    .answered = on_answered,
    .push = on_push,
    .unsent = unsent,
    .passes_turn = connection_passes_turn,
    .measure = measure,
    .give = give,
    .close = on_close,
    .destroy = destroy,
};

/* ---- events of the socket -------------------------------------------------------------------- */

static void on_read(struct env_conn *conn, struct bytes bytes)
{
    struct connection *c = conn->owner;
    struct front *f = c->front;
    f->server->stats->input_bytes += bytes.size;
    f->server->stats->socket_reads++;
    if (c->session.client.must_close || f->server->is_stopping) {
        if (c->zk != NULL) {
            zk_discard_input(c->zk, bytes);
        }
        return; /* input after QUIT or a protocol error is ignored */
    }
    uint64_t started_us = env_now_us(f->env);
    c->session.client.active_us = started_us;
    connection_hurry(c);
    input_append(&c->input, bytes);
    if (f->is_over_budget) {
        connection_charge_input(c, bytes.size);
    }
    c->outlined = (struct resp_outlined){.outline = conn->outline, .input_left = bytes.size};
    connection_take_input(c);
    c->outlined = (struct resp_outlined){0};
    if (c->zk != NULL) {
        zk_pings_note_input(c->zk, started_us);
    }
    stat_stage_add(&f->server->stats->stage_parse, env_now_us(f->env) - started_us);
    session_mark_dirty(&c->session);
}

static void on_ended(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    if (c->is_spare) {
        connection_end_spare_input(c);
    }
    session_end_input(&c->session);
}

static void on_broken(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    reached("server: connection broken");
    connection_break(c);
}

static void on_drained(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    c->is_sending = false;
    c->is_stuck = false;
    c->stuck_bytes = 0; /* The next write may leave a rest of the same size. */
    connection_hurry(c);
    c->sending_bytes = 0;
    c->session.client.active_us = env_now_us(c->front->env);
    count_memory(c);
    session_mark_dirty(&c->session);
}

static void on_closed(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    c->conn = NULL;
    if (c->session.is_closing) {
        session_release(&c->session);
    }
}

static const struct env_conn_events socket_events = {
    .read = on_read,
    .ended = on_ended,
    .broken = on_broken,
    .drained = on_drained,
    .closed = on_closed,
};

/* A client that begins a handshake on a plain port gets no error that could be counted. */
static void on_first_read(struct env_conn *conn, struct bytes bytes)
{
    struct connection *c = conn->owner;
    if (bytes.size > 0 && bytes.data[0] == TLS_FIRST_BYTE) {
        session_note_failure(&c->session, FAILURE_TLS, "it speaks TLS, but this port does not");
    }
    conn->events = &socket_events;
    on_read(conn, bytes);
}

static const struct env_conn_events first_events = {
    .read = on_first_read,
    .ended = on_ended,
    .broken = on_broken,
    .drained = on_drained,
    .closed = on_closed,
};

/* Without broken(), all input that has come before a reset is read, and so is a close (ZK-27). */
static const struct env_conn_events zookeeper_events = {
    .read = on_read,
    .ended = on_ended,
    .drained = on_drained,
    .closed = on_closed,
};

struct connection *connection_accept(struct front *f,
                                     struct env_conn *conn,
                                     const char *peer,
                                     const struct front_listener *listener)
{
    const char *local = conn->local != NULL ? conn->local : listener->address;
    struct connection *c = mem_alloc_zero(sizeof *c + strlen(local) + 1);
    c->front = f;
    c->conn = conn;
    list_init(&c->cork_link);
    conn->events = front_is_for_zookeeper(listener->kind) ? &zookeeper_events : &first_events;
    conn->owner = c;
    bytes_copy(c->local, bytes_of_text(local));
    session_init(&c->session, f->server, peer, c->local);
    c->session.client.is_tls = listen_table[listener->kind].is_tls;
    c->session.client.is_unix = listener->port.is_unix;
    c->session.client.certified_names = tls_conn_users(conn);
    if (f->options.topologies[listener->kind] != NULL) {
        session_set_topology(&c->session, f->options.topologies[listener->kind]);
        c->is_special = true;
    }
    if (front_is_for_zookeeper(listener->kind)) {
        c->zk = zk_client_create(f->zookeeper, c);
    } else {
        session_certify(&c->session);
    }
    resp_parser_init(&c->parser);
    input_init(&c->input);
    output_init(&c->output);
    connection_pause_or_resume(c);
    session_mark_dirty(&c->session); /* Memory that is short now may be freed within this turn. */
    return c;
}
