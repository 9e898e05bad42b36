/*
 * A client may send its commands and close without reading. The first reply then breaks the
 * connection, by which time Redis has run them all. Here they may need several rounds of consensus,
 * so the session outlives its socket, and its replies are thrown away (SERVER-17).
 */
#include "base/mem.h"
#include "gateway/router/reply_kind.h"
#include "ports/front/connection.h"

struct broken {
    struct connection *connection;
    struct env_timer timer; /* ends the commands, and later releases the closed session */
};

static void on_due(struct env_timer *timer)
{
    struct session *session = &container_of(timer, struct broken, timer)->connection->session;
    if (session->is_closing) {
        session_release(session);
    } else {
        session_break(session);
    }
}

static bool has_commands(const struct connection *c)
{
    const struct session *session = &c->session;
    return (session->request_count > 0 || connection_has_unrun_input(c)) && !session->is_gone &&
           !session->is_cut && !c->is_spare && !session->server->is_stopping;
}

void connection_break(struct connection *c)
{
    struct env *env = c->front->env;
    if (!has_commands(c)) {
        session_break(&c->session);
        return;
    }
    c->broken = mem_alloc_zero(sizeof *c->broken);
    c->broken->connection = c;
    c->broken->timer.cb = on_due;
    if (!c->session.has_ended && !c->session.client.must_close) {
        env_timer_start(
            env,
            &c->broken->timer,
            env_patience_ms(env, c->front->options.reset_grace_ms, FRONT_RESET_GRACE_TRIPS));
    }
    env_conn_close(c->conn);
    c->is_sending = c->is_stuck = false;
    c->sending_bytes = 0;
    session_end_input(&c->session);
}

/* Each further command would wait for its timeout too, and might then take effect much later. */
void connection_note_lost_reply(struct connection *c, struct bytes reply)
{
    enum reply_kind kind = reply.size > 0 ? reply_kind_of(reply) : REPLY_INVALID;
    if (!c->session.is_closing && (kind == REPLY_TRANSIENT || kind == REPLY_UNKNOWN)) {
        env_timer_start(c->front->env, &c->broken->timer, 0);
    }
}

void connection_close_broken(struct connection *c)
{
    if (c->conn == NULL) {
        env_timer_start(c->front->env, &c->broken->timer, 0);
    } else {
        env_timer_stop(c->front->env, &c->broken->timer); /* closed() is still to come. */
    }
}
