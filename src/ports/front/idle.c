/* This file closes the connections that are idle for longer than `timeout` (SERVER-18). */
#include "base/assert.h"
#include "base/units.h"
#include "command/admin/settings.h"
#include "ports/front/connection.h"

#define IDLE_CHECK_MS 1000u
/* The check pauses for a millisecond after so many connections. */
#define IDLE_CHECK_CONNECTIONS 512u

/* Returns whether the connection's commands are waiting for the client to read earlier replies. */
static bool keeps_us_waiting(const struct connection *c)
{
    return c->is_sending && output_waiting(&c->output) >= LIMIT_OUTPUT_PAUSE_BYTES;
}

/* As in Redis, monitors, subscribers and clients that wait for the server are not idle. */
static bool is_idle(const struct connection *c, uint64_t now_us, uint64_t timeout_us)
{
    return !c->session.is_closing && (c->session.request_count == 0 || keeps_us_waiting(c)) &&
           !session_is_waiting(&c->session) && !session_is_queued(&c->session) &&
           !c->session.client.is_monitor && c->dump == NULL &&
           !subscriber_is_active(&c->session.client.subscriber) &&
           now_us > c->session.client.active_us &&
           now_us - c->session.client.active_us > timeout_us;
}

/*
 * A client that reads a large reply slowly is not idle, although drained() comes only at the end.
 */
static void note_progress(struct connection *c, uint64_t now_us)
{
    if (!c->session.is_closing && c->is_sending) {
        size_t unsent = env_conn_unsent(c->conn);
        if (unsent != c->unsent_bytes) {
            c->unsent_bytes = unsent;
            c->session.client.active_us = now_us;
        }
    }
}

static void idle_due(struct env_timer *timer)
{
    struct front *f = container_of(timer, struct front, idle_timer);
    uint64_t timeout_us = server_settings(f->server)->client_timeout_s * SECOND_US;
    uint64_t now_us = env_now_us(f->env);
    struct list *link = f->idle_next != NULL ? f->idle_next : f->server->sessions.next;
    f->idle_next = NULL;
    for (unsigned count = 0; link != &f->server->sessions; link = link->next, count++) {
        if (count == IDLE_CHECK_CONNECTIONS) {
            f->idle_next = link;
            env_timer_start(f->env, timer, 1);
            return;
        }
        struct connection *c = connection_of(link);
        note_progress(c, now_us);
        /* A ZooKeeper client has agreed on a timeout of its own. */
        if (timeout_us > 0 && c->zk == NULL && is_idle(c, now_us, timeout_us)) {
            reached("server: idle connection closed");
            session_note_failure(&c->session, FAILURE_IDLE, "");
            session_close(&c->session);
        }
    }
    front_start_idle_check(f);
}

void front_start_idle_check(struct front *f)
{
    if (!f->server->is_stopping && server_settings(f->server)->client_timeout_s > 0) {
        f->idle_timer.cb = idle_due;
        env_timer_start_if_idle(f->env, &f->idle_timer, IDLE_CHECK_MS);
    }
}
