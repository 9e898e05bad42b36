/*
 * After SYNC, a connection gets a dump and is closed. The dump is written outside the loop, by one
 * more client of this node, which has the rights of the one that asked. This file passes its bytes
 * on, and reads the next ones only when the last have been sent (DUMP-2).
 */
#include "base/protocol/resp_writer.h"
#include "ports/front/connection.h"

static void on_read(struct env_conn *source, struct bytes bytes)
{
    struct connection *c = source->owner;
    env_conn_pause(source);
    c->session.client.active_us = env_now_us(c->front->env);
    connection_front.push(&c->session, bytes);
    connection_hurry(c);
}

static void on_ended(struct env_conn *source)
{
    struct connection *c = source->owner;
    connection_end_dump(c);
    session_activate(&c->session);
    session_mark_dirty(&c->session);
}

static void ignore_event(struct env_conn *source)
{
    (void)source;
}

static const struct env_conn_events source_events = {
    .read = on_read,
    .ended = on_ended,
    .drained = ignore_event,
    .closed = ignore_event,
};

static void refuse(struct connection *c, const char *why)
{
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    resp_write_errorf(&reply, "ERR %s", why);
    c->session.client.wants_dump = false;
    connection_front.push(&c->session, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void begin(struct connection *c)
{
    struct front *f = c->front;
    struct front_dumper *dumper = f->options.dumper;
    struct env_conn *commands = NULL;
    struct error error;
    if (dumper == NULL) {
        refuse(c, "this node writes no dumps; see rename-command in its configuration");
        return;
    }
    if (dumper->start(dumper, &commands, &c->dump, &error) != STATUS_OK) {
        refuse(c, error.text);
        return;
    }
    c->dump->events = &source_events;
    c->dump->owner = c;
    const struct client *asker = &c->session.client;
    const struct front_listener inner = {.kind = LISTEN_PLAIN, .address = c->local};
    struct client *writer = &connection_accept(f, commands, asker->peer, &inner)->session.client;
    writer->user = asker->user;
    writer->login = asker->login;
}

void connection_serve_dump(struct connection *c)
{
    if (c->dump == NULL) {
        begin(c);
    } else {
        env_conn_resume(c->dump);
    }
}

void connection_end_dump(struct connection *c)
{
    c->session.client.wants_dump = false;
    if (c->dump != NULL) {
        env_conn_close(c->dump);
        c->dump = NULL;
    }
}
