/*
 * This file has the sockets of the Sentinel port. They take nothing from the other clients: they
 * have their own files, places and memory, and a small part of each turn (SENTINEL-6).
 */
#include "ports/sentinel/port.h"

#include <inttypes.h>

#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/login.h"
#include "ports/front/resp/requests.h"
#include "security/tls/tls.h"

/* Work is counted in bytes of commands and replies, plus a fixed part for each command or visit. */
#define TURN_WORK (32u * KIB)
#define VISIT_WORK_MAX (4u * KIB)
#define FIXED_WORK 512u
/* A connection may hold this much even while the port is over its limit. */
#define SMALL_BYTES (8u * KIB)

struct sentinel_connection {
    struct list link;
    struct list dirty_link;
    struct sentinel_port *port;
    struct env_conn *conn;
    struct client client;
    struct resp_parser parser;
    struct input input;
    struct buf output;
    uint64_t sending_bytes; /* Unless this is 0, drained() is awaited. */
    uint64_t memory;
    size_t subscriptions;
    struct env_timer throttle_timer;
    bool is_delayed; /* The next command waits for that timer. */
    bool has_ended;
    bool is_closing;
    char local[];
};

static void mark_dirty(struct sentinel_connection *c)
{
    if (list_is_empty(&c->dirty_link) && !c->is_closing) {
        list_append(&c->port->dirty, &c->dirty_link);
    }
}

static void count(struct sentinel_connection *c)
{
    uint64_t memory =
        c->input.memory + resp_parser_memory(&c->parser) + c->output.capacity + c->sending_bytes;
    size_t subscriptions = sentinel_subscriptions_of(&c->client);
    c->port->memory += memory - c->memory;
    c->port->subscriptions += subscriptions - c->subscriptions;
    c->memory = memory;
    c->subscriptions = subscriptions;
}

static void drop_buffers(struct sentinel_connection *c)
{
    input_clear(&c->input);
    buf_clear(&c->output, 0);
    count(c);
}

static void dismiss(struct sentinel_connection *c, enum failure_cause cause, const char *why)
{
    sentinel_port_note_failure(c->port, &c->client, cause, bytes_of_text(why));
    c->client.must_close = true;
}

/* The connection closes on its next visit, because pub/sub may be calling. */
static void keep_within_memory(struct sentinel_connection *c)
{
    count(c);
    if (c->port->memory > LIMIT_SENTINEL_BUFFER_BYTES && c->memory > SMALL_BYTES) {
        dismiss(c, FAILURE_SENTINEL_LIMIT, "the buffers of the Sentinel port are full");
        drop_buffers(c);
    }
}

static void close_connection(struct sentinel_connection *c)
{
    if (!c->is_closing) {
        c->is_closing = true;
        c->port->connected--;
        env_timer_stop(c->port->env, &c->throttle_timer);
        client_fail_attempt(&c->client, &c->port->facts);
        list_remove(&c->dirty_link);
        pubsub_leave(c->port->facts.pubsub, &c->client.subscriber);
        drop_buffers(c);
        env_conn_close(c->conn);
    }
}

static void destroy_connection(struct sentinel_connection *c)
{
    c->port->memory -= c->memory;
    list_remove(&c->link);
    pubsub_leave(c->port->facts.pubsub, &c->client.subscriber);
    client_deinit(&c->client);
    resp_parser_deinit(&c->parser);
    input_clear(&c->input);
    buf_deinit(&c->output);
    mem_free(c);
}

/* ---- turns ----------------------------------------------------------------------------------- */

static void refuse_input(struct sentinel_connection *c, const char *why)
{
    resp_write_errorf(&c->output, "ERR %s", why);
    dismiss(c, FAILURE_PROTOCOL, why);
}

static void on_delay_over(struct env_timer *timer)
{
    struct sentinel_connection *c = container_of(timer, struct sentinel_connection, throttle_timer);
    c->is_delayed = false;
    mark_dirty(c);
}

/* Returns false if the command has to wait. */
static bool run(struct sentinel_connection *c, const struct bytes *args, size_t arg_count)
{
    uint32_t delay_ms = sentinel_port_run(c->port, &c->client, args, arg_count, &c->output);
    c->is_delayed = delay_ms > 0;
    if (c->is_delayed) {
        c->throttle_timer.cb = on_delay_over;
        env_timer_start(c->port->env, &c->throttle_timer, delay_ms);
    }
    return !c->is_delayed;
}

/* Returns how much of the input it has used. */
static size_t run_next(struct sentinel_connection *c)
{
    struct bytes front = input_front(&c->input);
    const struct bytes *args = NULL;
    size_t arg_count = 0;
    size_t used = 0;
    front.size = MIN(front.size, (size_t)LIMIT_SENTINEL_COMMAND_BYTES);
    switch (resp_parser_next(&c->parser, front, &used, &args, &arg_count)) {
    case RESP_PARSE_MORE:
        if (front.size == LIMIT_SENTINEL_COMMAND_BYTES) {
            refuse_input(c, "Protocol error: the command is too long for a Sentinel");
        }
        (void)input_refill(&c->input);
        break;
    case RESP_PARSE_ERROR:
        refuse_input(c, resp_parser_error(&c->parser));
        break;
    case RESP_PARSE_COMMAND:
        if (arg_count == 0 || run(c, args, arg_count)) {
            input_take(&c->input, used);
        }
        count(c);
        break;
    }
    return used;
}

static void send_output(struct sentinel_connection *c)
{
    if (c->sending_bytes == 0 && c->output.size > 0) {
        c->sending_bytes = env_conn_write(c->conn, buf_bytes(&c->output)) ? 0 : c->output.size;
        buf_clear(&c->output, 0);
        count(c);
    }
}

static bool can_run(const struct sentinel_connection *c)
{
    return !c->input.is_short && c->sending_bytes == 0 && !c->client.must_close && !c->is_delayed;
}

/* Returns the work that it has taken. */
static size_t visit(struct sentinel_connection *c)
{
    size_t work = FIXED_WORK;
    while (can_run(c) && work + c->output.size < VISIT_WORK_MAX) {
        work += FIXED_WORK + run_next(c);
    }
    work += c->output.size;
    keep_within_memory(c);
    send_output(c);
    if (c->client.must_close || (c->has_ended && c->input.is_short)) {
        close_connection(c);
    } else if (can_run(c)) {
        mark_dirty(c);
    } else if (c->input.is_short) {
        env_conn_resume(c->conn);
    }
    return work;
}

void sentinel_port_flush(struct sentinel_port *p)
{
    if (p->is_closed) {
        return;
    }
    for (size_t work = 0; work < TURN_WORK && !list_is_empty(&p->dirty);) {
        struct list *link = list_take_first(&p->dirty);
        work += visit(container_of(link, struct sentinel_connection, dirty_link));
    }
    pubsub_flush(p->facts.pubsub);
    if (!list_is_empty(&p->dirty)) {
        env_timer_start(p->env, &p->again, 0);
    }
}

/* ---- events ---------------------------------------------------------------------------------- */

static bool on_deliver(struct subscriber *s, struct buf *frame)
{
    struct sentinel_connection *c = container_of(s, struct sentinel_connection, client.subscriber);
    const struct acl *users = &c->port->sentinel->cluster->server->acl;
    bool is_certified = c->client.login == CLIENT_LOGIN_IMPLIED;
    if (is_certified ? client_certified_user(&c->client, users) == NULL
                     : client_must_log_in(&c->client)) {
        dismiss(c, FAILURE_SENTINEL_LOGIN, "the user of its certificate is deleted or turned off");
        mark_dirty(c);
    }
    if (!c->client.must_close) {
        frame->data[0] = c->client.resp == 2 ? '*' : '>';
        buf_append_bytes(&c->output, buf_bytes(frame));
        keep_within_memory(c);
        mark_dirty(c);
    }
    return !c->client.must_close;
}

static void on_gap(struct subscriber *s)
{
    (void)s;
    unreachable("a pub/sub without links misses no message");
}

static void on_read(struct env_conn *conn, struct bytes bytes)
{
    struct sentinel_connection *c = conn->owner;
    input_append(&c->input, bytes);
    keep_within_memory(c);
    if (c->input.size > LIMIT_SENTINEL_COMMAND_BYTES || c->client.must_close) {
        env_conn_pause(conn);
    }
    mark_dirty(c);
}

static void on_ended(struct env_conn *conn)
{
    struct sentinel_connection *c = conn->owner;
    c->has_ended = true;
    mark_dirty(c);
}

static void on_broken(struct env_conn *conn)
{
    close_connection(conn->owner);
}

static void on_drained(struct env_conn *conn)
{
    struct sentinel_connection *c = conn->owner;
    c->sending_bytes = 0;
    mark_dirty(c);
}

static void on_closed(struct env_conn *conn)
{
    destroy_connection(conn->owner);
}

static void on_accepted(struct env_listener *listener, struct env_conn *conn, const char *peer)
{
    static const struct env_conn_events events = {
        .read = on_read,
        .ended = on_ended,
        .broken = on_broken,
        .drained = on_drained,
        .closed = on_closed,
    };
    struct sentinel_port *p = listener->owner;
    const struct front_listener *l = container_of(listener, struct front_listener, port);
    const char *local = conn->local != NULL ? conn->local : l->address;
    struct sentinel_connection *c = mem_alloc_zero(sizeof *c + strlen(local) + 1);
    c->port = p;
    c->conn = conn;
    conn->events = &events;
    conn->owner = c;
    bytes_copy(c->local, bytes_of_text(local));
    client_init(&c->client, ++p->accepted, peer, c->local);
    client_log_out(&c->client, &p->acl);
    c->client.is_at_sentinel = true;
    c->client.is_tls = listen_table[l->kind].is_tls;
    c->client.certified_names = tls_conn_users(conn);
    c->client.created_us = env_now_us(p->env);
    resp_parser_init(&c->parser);
    input_init(&c->input);
    buf_init(&c->output, BUF_UNBOUNDED);
    list_init(&c->dirty_link);
    list_append(&p->connections, &c->link);
    p->connected++;
    if (p->is_closed) {
        close_connection(c);
    } else if (p->connected > p->max_clients) {
        p->rejected++;
        dismiss(c, FAILURE_SENTINEL_LIMIT, "--sentinel-maxclients is reached");
        (void)env_conn_write(conn, bytes_of_text(RESP_TOO_MANY_CLIENTS));
        close_connection(c);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static uint32_t fit_clients(struct env *env, const struct sentinel_port_options *o)
{
    uint32_t wanted = o->max_clients != 0 ? o->max_clients : LIMIT_CONNECTIONS;
    if (o->files == 0 || wanted + SENTINEL_SPARE_FILES <= o->files) {
        return wanted;
    }
    ensure(o->files > SENTINEL_SPARE_FILES);
    env_log(env,
            ENV_LEVEL_WARNING,
            "sentinel_maxclients_lowered wanted=%" PRIu32 " maxclients=%" PRIu32
            " hint=too few files may be open; raise `ulimit -Hn`, or LimitNOFILE in the unit",
            wanted,
            o->files - SENTINEL_SPARE_FILES);
    return o->files - SENTINEL_SPARE_FILES;
}

enum status sentinel_open_port(struct sentinel *s,
                               const struct sentinel_port_options *options,
                               struct error *error)
{
    static const struct pubsub_events events = {.deliver = on_deliver, .disconnect = on_gap};
    if (listen_either(options->listen, LISTEN_SENTINEL)[0] == NULL) {
        return STATUS_OK;
    }
    struct sentinel_port *p = s->port = mem_alloc_zero(sizeof *p);
    p->sentinel = s;
    p->env = s->cluster->env;
    p->again.cb = env_timer_do_nothing;
    p->max_clients = fit_clients(p->env, options);
    list_init(&p->connections);
    list_init(&p->dirty);
    struct acl_options users = {
        .requirepass = options->password,
        .guess_interval_ms = s->cluster->server->options.acl.guess_interval_ms,
    };
    acl_init(&p->acl, p->env, &users);
    s->at_port.reaches_wildcards = true;
    s->at_port.pubsub = pubsub_create(&(struct pubsub_options){
        .env = p->env,
        .events = &events,
        .node = 1,
        .node_count = 1,
        .nonce = 1,
        .level = &s->cluster->level,
        .hash_seed = env_random(p->env),
    });
    sentinel_port_init_facts(p);
    enum status status = STATUS_OK;
    for (unsigned i = 0; i < COUNT_OF(p->listeners) && status == STATUS_OK; i++) {
        struct front_listener model = {
            .port = {.accepted = on_accepted, .owner = p, .own_files = options->files},
            .kind = LISTEN_SENTINEL + i,
        };
        status =
            front_listen_at(p->env, options->tls, options->listen, model, p->listeners[i], error);
    }
    return status;
}

void sentinel_close_port(struct sentinel *s)
{
    struct sentinel_port *p = s->port;
    if (p == NULL) {
        return;
    }
    p->is_closed = true;
    /* closed() is called later, so no connection is freed during this loop. */
    list_each(link, &p->connections) {
        struct sentinel_connection *c = container_of(link, struct sentinel_connection, link);
        send_output(c);
        close_connection(c);
    }
    pubsub_stop(p->facts.pubsub);
    env_timer_stop(p->env, &p->again);
}

void sentinel_port_destroy(struct sentinel_port *p)
{
    if (p != NULL) {
        list_drain(link, &p->connections) {
            destroy_connection(container_of(link, struct sentinel_connection, link));
        }
        pubsub_destroy(p->facts.pubsub);
        acl_deinit(&p->acl);
        mem_free(p);
    }
}
