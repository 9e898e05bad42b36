/*
 * This file accepts and dials connections, and takes them through their handshakes. A worker runs
 * each step, while the connection is paused.
 */
#include "base/assert.h"
#include "base/config/address.h"
#include "base/mem.h"
#include "security/tls/tls_internal.h"

struct gate_limits {
    unsigned shaking;
    unsigned waiting;
    unsigned working;
};

/*
 * Clients leave one worker free, so that a flood of them cannot keep nodes apart (TLS-3). HTTP and
 * the Sentinel port have one step at a time, and so delay a node by no more than that.
 */
static struct gate_limits limits_of(enum tls_port port)
{
    unsigned workers = env_crew_size(ENV_CREW_TLS);
    const struct gate_limits limits[TLS_PORT_COUNT] = {
        [TLS_PORT_CLIENTS] = {LIMIT_TLS_HANDSHAKES,
                              LIMIT_DEFAULT_CONNECTIONS,
                              .working = workers - 1},
        [TLS_PORT_PEERS] = {TLS_PEER_HANDSHAKES_MAX, .working = workers},
        [TLS_PORT_HTTP] = {LIMIT_TLS_HANDSHAKES, .working = 1},
        [TLS_PORT_SENTINEL] = {LIMIT_TLS_HANDSHAKES, LIMIT_DEFAULT_CONNECTIONS, .working = 1},
    };
    return limits[port];
}

static struct tls_gate *gate_of(const struct tls_conn *c)
{
    return &c->tls->gates[tls_conn_port(c)];
}

static struct tls_conn *take_first(struct list *queue)
{
    struct list *link = list_take_first(queue);
    return link != NULL ? container_of(link, struct tls_conn, queue_link) : NULL;
}

/* ---- places ---------------------------------------------------------------------------------- */

static void give_place(struct tls_conn *c)
{
    c->state = TLS_STATE_SHAKING;
    list_append(&gate_of(c)->placed, &c->place_link);
    gate_of(c)->shaking++;
}

void tls_handshake_leave(struct tls_conn *c)
{
    struct tls_gate *gate = gate_of(c);
    if (c->state == TLS_STATE_WAITING && !list_is_empty(&c->queue_link)) {
        gate->waiting_count--;
    }
    list_remove(&c->queue_link);
    if (list_is_empty(&c->place_link)) {
        return;
    }
    list_remove(&c->place_link);
    gate->shaking--;
    struct tls_conn *next = take_first(&gate->waiting);
    if (next != NULL) {
        gate->waiting_count--;
        give_place(next);
        env_conn_resume(next->inner);
    }
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* Without a reason nothing is logged. */
static void fail(struct tls_conn *c, const char *reason)
{
    if (reason != NULL) {
        tls_complain(c, reason);
    }
    if (c->listener != NULL) {
        tls_conn_close(c);
        return;
    }
    tls_handshake_leave(c);
    env_timer_stop(c->tls->env, &c->timer);
    c->state = TLS_STATE_FAILED;
    c->has_end = true;
    c->is_end_told = true;
    c->outer.events->ended(&c->outer);
}

static void hand_over(struct tls_conn *c)
{
    tls_handshake_leave(c);
    env_timer_stop(c->tls->env, &c->timer);
    c->state = TLS_STATE_OPEN;
    if (tls_conn_port(c) == TLS_PORT_PEERS && c->engine != NULL) {
        c->tls->cut_offs = 0;
    }
    if (c->listener == NULL) {
        c->outer.events->connected(&c->outer);
    } else {
        c->listener->owner->accepted(c->listener->owner, &c->outer, c->address);
        c->inner->events = tls_conn_inner_events(c);
    }
    tls_conn_go_on(c);
}

/* The files may have changed since the handshake began. */
static void end_handshake(struct tls_conn *c)
{
    const char *why = tls_conn_why_distrusted(c);
    tls_engine_drop_crls(c->engine);
    if (why != NULL) {
        fail(c, why);
    } else {
        hand_over(c);
    }
}

static void on_too_late(struct env_timer *timer)
{
    reached("tls: a handshake takes too long");
    fail(container_of(timer, struct tls_conn, timer), "its handshake has taken too long");
}

/* Returns the reason, or NULL while the restart of a node would explain the cut-off. */
static const char *note_cut_off(const struct tls_conn *c, const char *reason)
{
    struct tls *t = c->tls;
    uint64_t now_us = env_now_us(t->env);
    if (tls_conn_port(c) != TLS_PORT_PEERS) {
        return reason;
    }
    if (t->cut_offs == 0 || now_us - t->last_cut_off_us >= TLS_LOG_INTERVAL_MS * 1000u) {
        t->cut_offs = 0;
        t->first_cut_off_us = now_us;
    }
    t->cut_offs++;
    t->last_cut_off_us = now_us;
    bool is_lasting = t->cut_offs >= TLS_CUT_OFFS_MIN &&
                      now_us - t->first_cut_off_us >= TLS_CUT_OFFS_MS_MIN * 1000u;
    return is_lasting ? reason : NULL;
}

/* Health checks connect and leave without a byte, which is not worth a line in the log. */
void tls_handshake_ended(struct tls_conn *c)
{
    c->has_left = true;
    if (c->has_heard) {
        fail(c, note_cut_off(c, "it has closed the connection in the handshake"));
    } else if (c->listener == NULL && c->state == TLS_STATE_SHAKING) {
        c->answer = TLS_ANSWER_MUTE;
        const char *reason = "it does not answer in TLS; has it tls-cluster?";
        fail(c, c->tls->cluster == TLS_YES ? note_cut_off(c, reason) : NULL);
    } else {
        fail(c, NULL);
    }
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void step_run(struct env_work *work)
{
    struct tls_conn *c = container_of(work, struct tls_conn, work);
    struct bytes rest = buf_bytes(&c->input);
    c->step = tls_engine_shake(c->engine, &rest, &c->flight);
    if (rest.size == 0) {
        buf_clear(&c->input, 0);
    } else {
        buf_drop_front(&c->input, c->input.size - rest.size);
    }
}

static void step_done(struct env_work *work);

static void start_steps(struct tls *t, enum tls_port port)
{
    struct tls_gate *gate = &t->gates[port];
    struct tls_conn *c = NULL;
    while (gate->working < limits_of(port).working && (c = take_first(&gate->ready)) != NULL) {
        gate->working++;
        c->is_working = true;
        c->work = (struct env_work){.run = step_run, .done = step_done, .crew = ENV_CREW_TLS};
        env_work_submit(t->env, &c->work);
    }
}

static void step_done(struct env_work *work)
{
    struct tls_conn *c = container_of(work, struct tls_conn, work);
    c->is_working = false;
    gate_of(c)->working--;
    start_steps(c->tls, tls_conn_port(c));
    if (c->state != TLS_STATE_SHAKING) {
        reached("tls: a connection ends while a worker has it");
        if (c->inner == NULL) {
            tls_conn_destroy(c);
        }
        return;
    }
    tls_conn_send(c, buf_bytes(&c->flight));
    buf_clear(&c->flight, 0);
    if (c->step == TLS_STEP_WAITS) {
        env_conn_resume(c->inner);
    } else if (c->step == TLS_STEP_SHAKEN) {
        end_handshake(c);
    } else {
        c->answer =
            c->step == TLS_STEP_FOREIGN ? TLS_ANSWER_FOREIGN : tls_answer_of_failure(c->tls);
        fail(c, tls_engine_reason(c->engine));
    }
}

static void want_step(struct tls_conn *c, enum tls_role role)
{
    struct tls *t = c->tls;
    if (c->engine == NULL) {
        c->engine = tls_engine_create(t->context, role, c->address, env_wall_ms(t->env));
    }
    env_conn_pause(c->inner);
    list_append(&gate_of(c)->ready, &c->queue_link);
    start_steps(t, tls_conn_port(c));
}

static void take_plain_text(struct tls_conn *c)
{
    if (c->listener->kind == TLS_PORT_PEERS && c->tls->cluster != TLS_YES) {
        reached("tls: a node without TLS is let in");
        hand_over(c);
    } else if (c->listener->kind == TLS_PORT_CLIENTS && c->tls->peer_address != NULL &&
               bytes_equal_text(buf_bytes(&c->input), ADDRESS_QUESTION "\r\n")) {
        buf_printf(&c->flight, ADDRESS_ANSWER "%s\r\n", c->tls->peer_address);
        tls_conn_send(c, buf_bytes(&c->flight));
        fail(c, NULL);
    } else {
        tls_conn_send(c, buf_bytes(&c->listener->plain_answer));
        fail(c, "it speaks plain text, not TLS");
    }
}

void tls_handshake_read(struct tls_conn *c, struct bytes bytes)
{
    ensure(!c->is_working && list_is_empty(&c->queue_link));
    ensure(bytes.size > 0);
    c->has_heard = true;
    buf_append_bytes(&c->input, bytes);
    if (c->engine == NULL && bytes.data[0] != TLS_FIRST_BYTE) {
        take_plain_text(c);
    } else {
        static const enum tls_role roles[TLS_PORT_COUNT] = {
            [TLS_PORT_CLIENTS] = TLS_ROLE_SERVE_CLIENT,
            [TLS_PORT_PEERS] = TLS_ROLE_SERVE_PEER,
            [TLS_PORT_HTTP] = TLS_ROLE_SERVE_HTTP,
            [TLS_PORT_SENTINEL] = TLS_ROLE_SERVE_CLIENT,
        };
        want_step(c, roles[tls_conn_port(c)]);
    }
}

static void start_clock(struct tls_conn *c)
{
    c->timer.cb = on_too_late;
    env_timer_start(c->tls->env, &c->timer, LIMIT_TLS_HANDSHAKE_MS);
}

/* ---- dialling -------------------------------------------------------------------------------- */

void tls_handshake_connected(struct env_conn *inner)
{
    struct tls_conn *c = inner->owner;
    c->state = TLS_STATE_SHAKING;
    start_clock(c);
    want_step(c, TLS_ROLE_DIAL);
}

struct env_conn *tls_connect(struct tls *t,
                             const char *address,
                             const struct env_conn_events *events,
                             void *owner)
{
    ensure(t->cluster != TLS_NO);
    ensure(events->broken == NULL);
    struct tls_conn *c = tls_conn_create(t, NULL, address);
    c->outer.events = events;
    c->outer.owner = owner;
    c->inner = env_connect(t->env, address, tls_conn_inner_events(c), c);
    return &c->outer;
}

/* ---- accepting ------------------------------------------------------------------------------- */

static void on_accepted(struct env_listener *port, struct env_conn *inner, const char *from)
{
    struct tls_listener *l = port->owner;
    if (l->kind == TLS_PORT_PEERS && l->tls->cluster == TLS_NO) {
        l->owner->accepted(l->owner, inner, from);
        return;
    }
    struct tls_conn *c = tls_conn_create(l->tls, l, from);
    struct tls_gate *gate = gate_of(c);
    struct gate_limits limits = limits_of(l->kind);
    c->inner = inner;
    c->outer.local = inner->local;
    inner->events = tls_conn_inner_events(c);
    inner->owner = c;
    start_clock(c);
    if (l->kind == TLS_PORT_HTTP && gate->shaking > 0 && gate->shaking >= port->own_files / 2) {
        /* A probe cannot wait until silent connections have timed out (HTTP-3). */
        fail(container_of(gate->placed.next, struct tls_conn, place_link),
             "too many handshakes are under way");
    }
    if (gate->shaking < limits.shaking) {
        give_place(c);
    } else if (gate->waiting_count < limits.waiting) {
        gate->waiting_count++;
        list_append(&gate->waiting, &c->queue_link);
        env_conn_pause(inner);
    } else {
        fail(c, "too many handshakes are under way");
    }
}

void tls_set_peer_address(struct tls *t, const char *address)
{
    t->peer_address = address;
}

enum status tls_listen(struct tls *t,
                       enum tls_port port,
                       const char *address,
                       struct env_listener *listener,
                       struct bytes plain_answer,
                       struct error *error)
{
    ensure(port == TLS_PORT_PEERS || t->options.has_port);
    struct tls_listener *l = mem_alloc(sizeof *l);
    *l = (struct tls_listener){
        .port = {.accepted = on_accepted,
                 .owner = l,
                 .is_reserved = listener->is_reserved,
                 .own_files = listener->own_files,
                 .allows_threads = listener->allows_threads,
                 .outline = listener->outline},
        .tls = t,
        .kind = port,
        .owner = listener,
    };
    buf_init(&l->plain_answer, TLS_BUFFER_BYTES_MAX);
    buf_append_bytes(&l->plain_answer, plain_answer);
    list_append(&t->listeners, &l->link);
    return env_listen(t->env, address, &l->port, error);
}
