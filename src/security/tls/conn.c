/*
 * The filter between a connection of the env, `inner`, and its owner, who sees `outer`. Before the
 * connection is open its events go to handshake.c.
 */
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "security/tls/tls_internal.h"

/* The scratch buffers keep enough memory for the largest usual read and write. */
#define SCRATCH_BYTES_KEPT (2u * MIB)
/* A side that provokes more alerts than this without reading them is closed. */
#define ALERT_BYTES_MAX (16u * KIB)
/* A closing connection waits this long to pass its last output to the env. */
#define LINGER_MS 1000u

static struct tls_conn *conn_of(struct env_conn *outer)
{
    return container_of(outer, struct tls_conn, outer);
}

static bool is_inner_plain(const struct tls_conn *c)
{
    return c->engine == NULL || c->is_cipher_set;
}

/* ---- output ---------------------------------------------------------------------------------- */

void tls_conn_send(struct tls_conn *c, struct bytes bytes)
{
    if (c->is_blocked) {
        buf_append_bytes(&c->output, bytes);
    } else if (bytes.size > 0) {
        c->is_blocked = !env_conn_write(c->inner, bytes);
    }
}

static void send_sealed(struct tls_conn *c)
{
    tls_conn_send(c, buf_bytes(&c->tls->sealed));
    buf_clear(&c->tls->sealed, SCRATCH_BYTES_KEPT);
}

/* Returns how many of the bytes belong to the packet. A write may end anywhere, even in a length.
 */
static size_t advance(struct tls_packet *p, struct bytes plain)
{
    size_t at = 0;
    for (; p->length_bytes < sizeof p->left; p->length_bytes++) {
        if (at == plain.size) {
            return at;
        }
        p->left = p->left << 8 | plain.data[at++];
    }
    size_t body = MIN(p->left, plain.size - at);
    p->left -= (uint32_t)body;
    if (p->left == 0) {
        p->length_bytes = 0;
    }
    return at + body;
}

static void seal(struct tls_conn *c, struct bytes plain, struct buf *output)
{
    while (plain.size > 0) {
        size_t size = c->separates_packets ? advance(&c->packet, plain) : plain.size;
        tls_engine_write(c->engine, bytes_of(plain.data, size), output);
        plain = bytes_from(plain, size);
    }
}

void tls_conn_separate_packets(struct env_conn *conn)
{
    ensure(tls_conn_is_encrypted(conn) && !conn_of(conn)->is_cipher_set);
    conn_of(conn)->separates_packets = true;
}

static void on_failure_due(struct env_timer *timer);

static bool conn_write(struct env_conn *outer, struct bytes bytes)
{
    struct tls_conn *c = conn_of(outer);
    ensure(c->state == TLS_STATE_OPEN || c->state == TLS_STATE_FAILED);
    ensure(!c->owes_drained);
    if (c->state == TLS_STATE_FAILED) {
        return true;
    }
    if (bytes.size == 0) {
        c->is_blocked = c->is_blocked || !env_conn_write(c->inner, bytes); /* See UV-15. */
    } else if (is_inner_plain(c)) {
        tls_conn_send(c, bytes);
    } else {
        seal(c, bytes, &c->tls->sealed);
        send_sealed(c);
    }
    if (!is_inner_plain(c) && tls_engine_has_failed(c->engine)) {
        c->state = TLS_STATE_FAILED;
        c->timer.cb = on_failure_due;
        env_timer_start(c->tls->env, &c->timer, 0);
    }
    c->owes_drained = c->is_blocked;
    return !c->is_blocked;
}

static size_t conn_unsent(struct env_conn *outer)
{
    struct tls_conn *c = conn_of(outer);
    return env_conn_unsent(c->inner) + c->output.size;
}

static void close_inner(struct tls_conn *c)
{
    env_timer_stop(c->tls->env, &c->timer);
    env_conn_close(c->inner);
}

static void on_drained(struct env_conn *inner)
{
    struct tls_conn *c = inner->owner;
    c->is_blocked = c->output.size > 0 && !env_conn_write(inner, buf_bytes(&c->output));
    buf_clear(&c->output, 0);
    c->alert_bytes = 0;
    if (c->state == TLS_STATE_CLOSING) {
        close_inner(c);
    } else if (c->owes_drained && !c->is_blocked) {
        c->owes_drained = false;
        c->outer.events->drained(&c->outer);
    }
}

/* ---- input ----------------------------------------------------------------------------------- */

static void tell_end_if_due(struct tls_conn *c)
{
    if (c->state != TLS_STATE_CLOSING && c->has_end && !c->is_end_told && !c->is_paused) {
        c->is_end_told = true;
        c->outer.events->ended(&c->outer);
    }
}

static void break_off(struct tls_conn *c, const char *reason)
{
    tls_complain(c, reason);
    if (c->state == TLS_STATE_CLOSING) {
        return;
    }
    c->state = TLS_STATE_FAILED;
    c->answer = tls_answer_of_failure(c->tls); /* TLS 1.3 refuses a caller after the handshake. */
    c->has_end = true;
    env_conn_pause(c->inner);
    if (c->outer.events->broken != NULL) {
        c->outer.events->broken(&c->outer);
    } else {
        tell_end_if_due(c);
    }
}

static void on_failure_due(struct env_timer *timer)
{
    struct tls_conn *c = container_of(timer, struct tls_conn, timer);
    break_off(c, tls_engine_reason(c->engine));
}

void tls_conn_check_again(struct tls_conn *c)
{
    const char *why =
        c->state == TLS_STATE_OPEN && c->engine != NULL ? tls_conn_why_distrusted(c) : NULL;
    if (why != NULL) {
        break_off(c, why);
    }
}

/* All that one read of the env yields goes to the owner in one call, so no pause can split it. */
static void take_input(struct tls_conn *c, struct bytes bytes)
{
    struct tls *t = c->tls;
    if (is_inner_plain(c)) {
        c->outer.events->read(&c->outer, bytes);
        return;
    }
    enum tls_step step = tls_engine_read(c->engine, bytes, &t->plain, &t->sealed);
    c->alert_bytes += c->is_blocked ? t->sealed.size : 0;
    send_sealed(c);
    c->has_end = step == TLS_STEP_ENDED;
    c->state = step == TLS_STEP_FAILED ? TLS_STATE_FAILED : c->state;
    if (t->plain.size > 0) {
        c->outer.events->read(&c->outer, buf_bytes(&t->plain));
    }
    buf_clear(&t->plain, SCRATCH_BYTES_KEPT);
    if (step == TLS_STEP_FAILED) {
        break_off(c, tls_engine_reason(c->engine));
    } else if (c->alert_bytes > ALERT_BYTES_MAX) {
        break_off(c, "it provokes alerts and does not read them");
    } else {
        tell_end_if_due(c);
    }
}

static void on_read(struct env_conn *inner, struct bytes bytes)
{
    struct tls_conn *c = inner->owner;
    if (c->state == TLS_STATE_OPEN && !c->has_end) {
        ensure(c->input.size == 0);
        c->outer.outline = is_inner_plain(c) ? inner->outline : bytes_of(NULL, 0);
        take_input(c, bytes);
        c->outer.outline = bytes_of(NULL, 0);
    } else if (c->state == TLS_STATE_SHAKING) {
        tls_handshake_read(c, bytes);
    }
}

/* An end without TLS's own notice counts too. Many clients send none, and RESP shows a cut. */
static void on_ended(struct env_conn *inner)
{
    struct tls_conn *c = inner->owner;
    if (c->state == TLS_STATE_OPEN) {
        c->has_end = true;
        tell_end_if_due(c);
    } else if (c->state < TLS_STATE_OPEN) {
        tls_handshake_ended(c);
    }
}

static void on_broken(struct env_conn *inner)
{
    struct tls_conn *c = inner->owner;
    if (c->state < TLS_STATE_OPEN) {
        tls_handshake_ended(c);
    } else if (c->state != TLS_STATE_CLOSING) {
        c->state = TLS_STATE_FAILED;
        c->outer.events->broken(&c->outer);
    }
    ensure(c->state == TLS_STATE_CLOSING);
    close_inner(c);
}

/* ---- the cipher for I/O threads (TLS-5) ------------------------------------------------------ */

/* An answer to a record ends the cipher's work too, because take_input must limit such answers. */
static bool cipher_open(struct env_cipher *cipher,
                        struct bytes input,
                        struct buf *plain,
                        struct buf *output)
{
    struct tls_conn *c = container_of(cipher, struct tls_conn, cipher);
    size_t size_before = output->size;
    c->step = tls_engine_read(c->engine, input, plain, output);
    return c->step == TLS_STEP_WAITS && output->size == size_before;
}

static bool cipher_seal(struct env_cipher *cipher, struct bytes plain, struct buf *output)
{
    struct tls_conn *c = container_of(cipher, struct tls_conn, cipher);
    seal(c, plain, output);
    return !tls_engine_has_failed(c->engine);
}

static void on_cipher_returned(struct env_cipher *cipher)
{
    struct tls_conn *c = container_of(cipher, struct tls_conn, cipher);
    c->is_cipher_set = false;
    c->has_end = c->has_end || c->step == TLS_STEP_ENDED;
    if (tls_engine_has_failed(c->engine)) {
        break_off(c, tls_engine_reason(c->engine));
    } else {
        tell_end_if_due(c);
    }
}

/* `output` must stay empty while the env seals, so a blocked connection makes no offer. */
static void offer_cipher(struct tls_conn *c)
{
    if (!c->was_cipher_offered && c->engine != NULL && !c->is_blocked && !c->has_end) {
        c->was_cipher_offered = true;
        c->cipher = (struct env_cipher){cipher_open, cipher_seal, on_cipher_returned};
        c->is_cipher_set = env_conn_set_cipher(c->inner, &c->cipher);
    }
}

/* ---- pausing --------------------------------------------------------------------------------- */

void tls_conn_go_on(struct tls_conn *c)
{
    if (c->state == TLS_STATE_OPEN && !c->is_paused && c->input.size > 0) {
        struct buf input = c->input;
        buf_init(&c->input, TLS_BUFFER_BYTES_MAX);
        take_input(c, buf_bytes(&input));
        buf_deinit(&input);
    }
    tell_end_if_due(c);
    if (c->state == TLS_STATE_OPEN && !c->is_paused) {
        offer_cipher(c);
        env_conn_resume(c->inner);
    }
}

static void on_resume_due(struct env_timer *timer)
{
    tls_conn_go_on(container_of(timer, struct tls_conn, timer));
}

static void conn_keep_alive(struct env_conn *outer, uint32_t silence_s)
{
    env_conn_keep_alive(conn_of(outer)->inner, silence_s);
}

static void conn_pause(struct env_conn *outer)
{
    struct tls_conn *c = conn_of(outer);
    c->is_paused = true;
    if (c->state == TLS_STATE_OPEN) {
        env_conn_pause(c->inner);
    }
}

/* No callback may come from inside this call, so what has waited is left to a timer. */
static void conn_resume(struct env_conn *outer)
{
    struct tls_conn *c = conn_of(outer);
    bool was_paused = c->is_paused;
    c->is_paused = false;
    if (!was_paused || c->state < TLS_STATE_OPEN || c->state == TLS_STATE_CLOSING) {
        return;
    }
    if (c->state == TLS_STATE_FAILED && !c->has_end) {
        return; /* The failure is about to be reported. */
    }
    if (c->input.size > 0 || c->has_end) {
        c->timer.cb = on_resume_due;
        env_timer_start(c->tls->env, &c->timer, 0);
    } else {
        env_conn_resume(c->inner);
    }
}

/* ---- closing --------------------------------------------------------------------------------- */

static void on_linger_over(struct env_timer *timer)
{
    close_inner(container_of(timer, struct tls_conn, timer));
}

/* The notice of the end is left out if waiting for it were the only reason to linger. */
void tls_conn_close(struct tls_conn *c)
{
    if (c->state == TLS_STATE_CLOSING) {
        return;
    }
    if (c->is_cipher_set) {
        c->is_cipher_set = env_conn_set_cipher(c->inner, NULL);
    }
    if (c->state == TLS_STATE_OPEN && c->engine != NULL && (!c->is_blocked || c->output.size > 0)) {
        tls_engine_end(c->engine, &c->tls->sealed);
        send_sealed(c);
    }
    if (c->state == TLS_STATE_OPEN && c->engine != NULL && tls_conn_port(c) == TLS_PORT_PEERS) {
        c->tls->cut_offs = 0; /* Two nodes that dial each other at once cut one handshake off. */
    }
    tls_handshake_leave(c);
    c->state = TLS_STATE_CLOSING;
    if (c->output.size == 0) {
        close_inner(c);
        return;
    }
    reached("tls: a closing connection lingers");
    c->timer.cb = on_linger_over;
    env_timer_start(c->tls->env, &c->timer, LINGER_MS);
    env_conn_resume(c->inner); /* The other side may not read before it has written all. */
}

static void conn_close(struct env_conn *outer)
{
    tls_conn_close(conn_of(outer));
}

static void on_closed(struct env_conn *inner)
{
    struct tls_conn *c = inner->owner;
    ensure(c->state == TLS_STATE_CLOSING);
    c->inner = NULL;
    if (c->outer.events != NULL) {
        c->outer.events->closed(&c->outer);
    }
    if (!c->is_working) {
        tls_conn_destroy(c);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

const struct env_ops tls_conn_ops = {
    .conn_write = conn_write,
    .conn_unsent = conn_unsent,
    .conn_keep_alive = conn_keep_alive,
    .conn_pause = conn_pause,
    .conn_resume = conn_resume,
    .conn_close = conn_close,
};

const struct env_conn_events *tls_conn_inner_events(const struct tls_conn *c)
{
    static const struct env_conn_events with_broken = {
        .read = on_read,
        .ended = on_ended,
        .broken = on_broken,
        .drained = on_drained,
        .closed = on_closed,
    };
    static const struct env_conn_events without_broken = {
        .connected = tls_handshake_connected,
        .read = on_read,
        .ended = on_ended,
        .drained = on_drained,
        .closed = on_closed,
    };
    bool wants_all_input = c->state == TLS_STATE_OPEN && c->outer.events->broken == NULL;
    return tls_conn_port(c) == TLS_PORT_PEERS || wants_all_input ? &without_broken : &with_broken;
}

struct tls_conn *tls_conn_create(struct tls *t, struct tls_listener *listener, const char *address)
{
    struct tls_conn *c = mem_alloc_zero(sizeof *c);
    c->outer.env = &t->filter;
    c->tls = t;
    c->listener = listener;
    list_append(&t->conns, &c->link);
    list_init(&c->queue_link);
    list_init(&c->place_link);
    buf_init(&c->input, TLS_BUFFER_BYTES_MAX);
    buf_init(&c->output, TLS_BUFFER_BYTES_MAX);
    buf_init(&c->flight, TLS_BUFFER_BYTES_MAX);
    (void)snprintf(c->address, sizeof c->address, "%s", address);
    return c;
}

void tls_conn_destroy(struct tls_conn *c)
{
    list_remove(&c->link);
    list_remove(&c->queue_link);
    list_remove(&c->place_link);
    tls_engine_destroy(c->engine);
    buf_deinit(&c->input);
    buf_deinit(&c->output);
    buf_deinit(&c->flight);
    mem_free(c);
}

/* ---- questions ------------------------------------------------------------------------------- */

static const struct tls_conn *filter_of(const struct env_conn *conn)
{
    return conn->env->ops == &tls_conn_ops ? (const struct tls_conn *)(const void *)conn : NULL;
}

const struct env_conn *tls_conn_socket(const struct env_conn *conn)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL ? c->inner : conn;
}

bool tls_conn_is_encrypted(const struct env_conn *conn)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL && c->engine != NULL;
}

bool tls_conn_lacks_certificate(const struct env_conn *conn)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL && c->engine != NULL &&
           tls_settings_auth_clients(&c->tls->settings) == TLS_YES &&
           !tls_engine_has_certificate(c->engine);
}

bool tls_conn_subject(const struct env_conn *conn, struct buf *out)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL && c->engine != NULL && tls_engine_subject(c->engine, out);
}

char *tls_conn_users(const struct env_conn *conn)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL && c->engine != NULL
               ? tls_engine_users(c->engine, tls_settings_user_field(&c->tls->settings))
               : NULL;
}

bool tls_conn_is_own_host(const struct env_conn *conn, const char *address)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL && c->engine != NULL && tls_engine_is_own_host(c->engine, address);
}

enum tls_answer tls_conn_answer(const struct env_conn *conn)
{
    const struct tls_conn *c = filter_of(conn);
    return c != NULL ? c->answer : TLS_ANSWER_OTHER;
}

bool tls_conn_fits(const struct env_conn *conn, const char *address)
{
    const struct tls_conn *c = filter_of(conn);
    return c == NULL || c->engine == NULL || tls_engine_fits(c->engine, address);
}

/* A node that has moved calls from an address that the others do not know yet. */
const char *tls_conn_objection(const struct env_conn *conn, const char *address)
{
    const struct tls_conn *c = filter_of(conn);
    if (c == NULL || c->engine == NULL) {
        return NULL;
    }
    const char *why = tls_engine_why_no_node(c->engine);
    if (why == NULL && address != NULL && !tls_engine_fits(c->engine, address) &&
        !tls_engine_fits(c->engine, c->address)) {
        return "the certificate is for another host than that node's";
    }
    return why;
}
