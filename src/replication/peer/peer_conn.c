#include "replication/peer/peer_conn.h"

#include "base/assert.h"
#include "base/config/address.h"
#include "base/level.h"
#include "base/mem.h"
#include "security/tls/engine.h"

/* A reassembly buffer of up to this size is kept for the next message. */
#define PARTIAL_KEEP_BYTES (64u * 1024u)
/* Only greetings and control frames wait outside the queues, so this buffer stays small. */
#define OUT_BYTES_MAX (2u * PEER_GREETING_BYTES_MAX)
#define SILENT_TICKS_MAX (PEER_SILENCE_MS / PEER_KEEPALIVE_MS)

/* A write keeps room for the header of a chunk, and for the ping that may follow it. */
#define WRITE_RESERVE_BYTES (2 * PEER_FRAME_HEADER_BYTES + PEER_PING_BYTES)

static const enum peer_class sharing_classes[] =
    {PEER_RENEWALS, PEER_COORDINATION, PEER_LOG, PEER_BULK, PEER_LARGE, PEER_COPY, PEER_NEWS};

#define BIT(state) (1u << (state))

/* This table lists the legal state transitions. */
static const unsigned next_states[PEER_CONN_STATE_COUNT] = {
    [PEER_CONN_DIALLING] = BIT(PEER_CONN_GREETING) | BIT(PEER_CONN_CLOSING),
    [PEER_CONN_GREETING] = BIT(PEER_CONN_PROVING) | BIT(PEER_CONN_CLOSING),
    [PEER_CONN_PROVING] = BIT(PEER_CONN_OPEN) | BIT(PEER_CONN_CLOSING),
    [PEER_CONN_OPEN] = BIT(PEER_CONN_CLOSING),
    [PEER_CONN_CLOSING] = 0,
};

static void move(struct peer_conn *c, enum peer_conn_state state)
{
    ensure((next_states[c->state] & BIT(state)) != 0);
    c->state = state;
}

/* ---- closing --------------------------------------------------------------------------------- */

void peer_conn_close(struct peer_conn *c)
{
    if (c->state == PEER_CONN_CLOSING) {
        return;
    }
    move(c, PEER_CONN_CLOSING);
    env_timer_stop(c->env, &c->timer);
    env_conn_close(c->port);
}

static void fail(struct peer_conn *c, enum peer_failure failure, const char *why)
{
    ensure(c->state != PEER_CONN_CLOSING);
    peer_conn_close(c);
    c->events->failed(c, failure, why);
}

/* ---- output ---------------------------------------------------------------------------------- */

static void write_now(struct peer_conn *c, struct bytes bytes)
{
    ensure(!c->is_blocked);
    c->has_written = true;
    c->is_blocked = !env_conn_write(c->port, bytes);
}

/* Sends c->out, or leaves it for drained(). */
static void write_out(struct peer_conn *c)
{
    if (!c->is_blocked && c->out.size > 0) {
        write_now(c, buf_bytes(&c->out));
        buf_clear(&c->out, 0);
    }
}

static enum peer_direction direction_out(const struct peer_conn *c)
{
    return c->is_dialled ? PEER_FROM_DIALLER : PEER_FROM_ACCEPTER;
}

static enum peer_direction direction_in(const struct peer_conn *c)
{
    return c->is_dialled ? PEER_FROM_ACCEPTER : PEER_FROM_DIALLER;
}

static void put_frame(struct peer_conn *c,
                      unsigned kind,
                      bool is_last,
                      struct bytes payload,
                      struct buf *out)
{
    uint32_t seed = peer_frame_seed(c->key, direction_out(c), c->sent_count++);
    uint8_t *at = buf_reserve(out, PEER_FRAME_HEADER_BYTES + payload.size);
    peer_frame_encode(seed, kind, is_last, payload, at);
    buf_extend(out, PEER_FRAME_HEADER_BYTES);
    buf_append_bytes(out, payload);
}

static void put_ping(struct peer_conn *c, struct peer_ping ping, struct buf *out)
{
    uint8_t bytes[PEER_PING_BYTES];
    ping.is_congested = !ping.is_pong && ping.sent_us < c->congestion->own_until_us;
    peer_ping_encode(&ping, bytes);
    put_frame(c, PEER_FRAME_CONTROL, true, bytes_of(bytes, sizeof bytes), out);
}

static void put_ping_if_due(struct peer_conn *c, uint64_t queued, struct buf *out)
{
    if (c->is_measured && peer_flow_wants_ping(&c->flow, queued)) {
        put_ping(c, peer_flow_ping(&c->flow, env_now_us(c->env)), out);
    }
}

/* A link that drains gets no further ping, or else one with a long round trip would never end. */
static void ping_now(struct peer_conn *c)
{
    if ((!c->is_blocked || !c->flow.is_pinging) && !c->flow.is_draining &&
        buf_room(&c->out) >= WRITE_RESERVE_BYTES) {
        put_ping(c, peer_flow_ping(&c->flow, env_now_us(c->env)), &c->out);
        write_out(c);
    }
}

/* Puts about `share` bytes of one class into a write. Returns false if the write is full. */
static bool put_class(struct peer_conn *c,
                      struct peer_queue *q,
                      enum peer_class class,
                      size_t share,
                      struct buf *out)
{
    size_t end = out->size + share;
    while (q->bytes[class] > 0 && out->size < end && buf_room(out) > WRITE_RESERVE_BYTES) {
        size_t size_max = MIN(buf_room(out) - WRITE_RESERVE_BYTES, PEER_PAYLOAD_BYTES_MAX);
        struct peer_chunk chunk = peer_queue_peek(q, class, MIN(size_max, share));
        put_frame(c, class, chunk.is_last, chunk.bytes, out);
        c->flow.sent += chunk.bytes.size;
        peer_queue_drop(q, &chunk);
        put_ping_if_due(c, 0, out);
    }
    return buf_room(out) > WRITE_RESERVE_BYTES;
}

/* The classes take turns, and a write that is cut short leaves the turn to the next (PEER-10). */
static void put_messages(struct peer_conn *c, struct peer_queue *q, struct buf *out)
{
    /* Each split of a message costs its receiver a copy, so a near link with room gets few. */
    bool is_tight = c->flow.link.round_trip_us >= PEER_QUANTUM_US || c->flow.link.full_ms > 0;
    size_t share =
        c->is_measured && is_tight ? peer_flow_quantum(&c->flow) : PEER_PAYLOAD_BYTES_MAX;
    bool has_room = put_class(c, q, PEER_URGENT, PEER_WRITE_BYTES_MAX, out);
    while (has_room && q->memory > 0 && peer_conn_has_room(c)) {
        enum peer_class class = sharing_classes[c->next_share++ % COUNT_OF(sharing_classes)];
        has_room = q->bytes[class] == 0 || put_class(c, q, class, share, out);
    }
    c->next_share = q->memory > 0 ? c->next_share : 0;
}

static void put_hello(struct peer_conn *c)
{
    if (c->has_sent_hello) {
        return;
    }
    c->has_sent_hello = true;
    c->events->greets(c);
    size_t size = PEER_HELLO_BYTES + c->ours.about.note_size;
    peer_hello_encode(&c->ours, buf_reserve(&c->out, size));
    buf_extend(&c->out, size);
}

bool peer_conn_write(struct peer_conn *c,
                     struct peer_queue *q,
                     struct buf *scratch,
                     uint64_t now_us)
{
    if (peer_conn_can_write(c, q)) {
        ensure(scratch->size == 0 && c->out.size == 0);
        if (c->pong.is_pong) {
            put_ping(c, c->pong, scratch);
            c->pong.is_pong = false;
        }
        put_ping_if_due(c, q->memory, scratch);
        put_messages(c, q, scratch);
        write_now(c, buf_bytes(scratch));
        buf_clear(scratch, PEER_WRITE_BYTES_MAX);
    }
    bool has_more = peer_conn_can_write(c, q);
    peer_flow_set_waiting(&c->flow, q->memory > 0 && !has_more, now_us);
    return has_more;
}

static void on_drained(struct env_conn *port)
{
    struct peer_conn *c = port->owner;
    c->is_blocked = false;
    write_out(c);
}

/* ---- greetings ------------------------------------------------------------------------------- */

/* Ends the connection. The reason is sent only if the socket is not blocked. */
static void refuse(struct peer_conn *c, const char *reason)
{
    peer_refused_encode(reason, &c->out);
    write_out(c);
    fail(c, PEER_FAILURE_REFUSED, reason);
}

/* Prepares to read the next frame, or a refusal in its place. */
static void want_header(struct peer_conn *c)
{
    buf_clear(&c->in, PEER_FRAME_BYTES_MAX);
    c->wanted = PEER_FRAME_HEADER_BYTES;
}

static void open_if_proven(struct peer_conn *c);

void peer_conn_judge(struct peer_conn *c)
{
    ensure(peer_conn_is_held(c));
    const char *reason = NULL;
    enum peer_verdict verdict = c->events->greeted(c, &reason);
    if (c->state == PEER_CONN_CLOSING || verdict == PEER_WAIT) {
        return;
    }
    if (verdict != PEER_REFUSE) {
        put_hello(c);
    }
    if (verdict == PEER_REFUSE || verdict == PEER_REFUSE_WITH_HELLO) {
        refuse(c, reason);
        return;
    }
    if (verdict == PEER_ADMIT) {
        put_frame(c, PEER_FRAME_CONTROL, true, bytes_of(NULL, 0), &c->out);
        c->has_sent_proof = true;
    }
    write_out(c);
    open_if_proven(c);
}

static void take_hello(struct peer_conn *c)
{
    struct peer_intro theirs;
    enum status status = peer_hello_decode(buf_bytes(&c->in), &theirs);
    if (status == STATUS_UNSUPPORTED) {
        refuse(c, "no protocol version in common");
        return;
    }
    if (status != STATUS_OK) {
        fail(c, PEER_FAILURE_STRANGE, "damaged hello");
        return;
    }
    if (!theirs.has_same_number_format) {
        refuse(c, "another byte order or floating point format");
        return;
    }
    c->theirs = theirs;
    c->greeted_us = env_now_us(c->env);
    c->key = c->is_dialled ? peer_session_key(c->ours.nonce, c->theirs.nonce)
                           : peer_session_key(c->theirs.nonce, c->ours.nonce);
    move(c, PEER_CONN_PROVING);
    want_header(c);
    if (!c->is_dialled) {
        c->ours.target = c->theirs.about.number;
    }
    peer_conn_judge(c);
}

static void take_refusal(struct peer_conn *c)
{
    char reason[PEER_REASON_BYTES_MAX + 1];
    if (peer_refused_decode(buf_bytes(&c->in), reason) != STATUS_OK) {
        fail(c, PEER_FAILURE_STRANGE, "damaged refusal");
        return;
    }
    c->events->refused(c, reason);
    if (c->state != PEER_CONN_CLOSING) {
        fail(c, PEER_FAILURE_ENDED, "refused");
    }
}

static void fail_stranger(struct peer_conn *c)
{
    bool is_tls = c->in.data[0] == TLS_FIRST_BYTE;
    fail(c,
         PEER_FAILURE_STRANGE,
         is_tls ? "it speaks TLS, but tls-cluster is off here" : "no greeting of a node");
}

/* Parses a greeting, of which c->in holds at least the header. */
static void step_greeting(struct peer_conn *c)
{
    size_t size = 0;
    enum peer_greeting kind = PEER_GREETING_HELLO;
    if (peer_greeting_decode(buf_bytes(&c->in), &size, &kind) != STATUS_OK) {
        fail_stranger(c);
    } else if (c->in.size < size) {
        c->wanted = size;
    } else if (kind == PEER_GREETING_REFUSED) {
        take_refusal(c);
    } else if (c->state == PEER_CONN_GREETING) {
        take_hello(c);
    } else {
        fail(c, PEER_FAILURE_STRANGE, "second hello");
    }
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void on_tick(struct env_timer *timer);

static bool answers_pings(const struct peer_hello *hello)
{
    return hello->number != 0 && hello->level_newest >= LEVEL_LINKS;
}

static void open_if_proven(struct peer_conn *c)
{
    if (!c->has_proof || !c->has_sent_proof || c->state != PEER_CONN_PROVING) {
        return;
    }
    move(c, PEER_CONN_OPEN);
    c->timer.cb = on_tick;
    env_timer_start(c->env, &c->timer, PEER_KEEPALIVE_MS);
    c->is_measured = c->has_window =
        answers_pings(&c->ours.about) && answers_pings(&c->theirs.about);
    if (c->is_measured) {
        ping_now(c);
    }
    c->events->opened(c);
}

/* Much may have happened since the hello was admitted, such as another process connecting. */
static void take_proof(struct peer_conn *c)
{
    const char *reason = NULL;
    c->has_proof = true;
    if (!c->has_sent_proof || c->events->greeted(c, &reason) == PEER_ADMIT) {
        open_if_proven(c);
    } else if (c->state != PEER_CONN_CLOSING) {
        reached("peer: a hello is not welcome any more at its proof");
        fail(c, PEER_FAILURE_ENDED, "not welcome any more");
    }
}

static void take_chunk(struct peer_conn *c, enum peer_class class, struct bytes chunk)
{
    struct buf *partial = &c->partial[class];
    if (partial->size == 0 && c->frame.is_last) {
        c->events->received(c, class, chunk, NULL);
        return;
    }
    if (chunk.size > buf_room(partial)) {
        fail(c, PEER_FAILURE_STRANGE, "message over the limit");
        return;
    }
    buf_append_bytes(partial, chunk);
    *c->partial_sum += chunk.size;
    if (c->frame.is_last) {
        *c->partial_sum -= partial->size;
        c->events->received(c, class, buf_bytes(partial), partial);
        buf_clear(partial, PARTIAL_KEEP_BYTES);
    }
}

/* Of the pings that arrive before the next write, only the last is answered. */
static void take_ping(struct peer_conn *c, struct bytes payload)
{
    struct peer_ping ping;
    uint64_t was_ms = c->flow.link.round_trip_us / MS_US;
    if (!c->is_measured || peer_ping_decode(payload, &ping) != STATUS_OK ||
        (ping.is_pong && !peer_flow_pong(&c->flow, &ping, env_now_us(c->env)))) {
        fail(c, PEER_FAILURE_STRANGE, "ping not allowed");
    } else if (!ping.is_pong) {
        c->pong = ping;
        c->pong.is_pong = true;
        c->pong.arrived_us = c->heard_us;
        c->pong.queue_us = (uint32_t)c->flow.queue_us;
        if (ping.is_congested) {
            c->congestion->any_until_us = c->heard_us + PEER_CONGESTION_MS * MS_US;
        }
        c->events->pinged(c);
    } else if (!c->flow.is_pinging && (peer_flow_is_new(&c->flow) || !peer_conn_has_room(c))) {
        ping_now(c); /* Only a further pong could open a window that has shrunk. */
    }
    if (c->flow.link.round_trip_us / MS_US != was_ms) {
        c->events->measured(c);
    }
}

/* Handles a complete frame whose checksums are valid. */
static void take_frame(struct peer_conn *c)
{
    struct bytes payload = bytes_of(c->in.data + PEER_FRAME_HEADER_BYTES, c->frame.size);
    c->received_count++;
    if (c->state == PEER_CONN_PROVING) {
        ensure(c->frame.kind == PEER_FRAME_CONTROL);
        take_proof(c);
    } else if (c->frame.kind != PEER_FRAME_CONTROL) {
        take_chunk(c, (enum peer_class)c->frame.kind, payload);
    } else if (payload.size > 0) {
        take_ping(c, payload);
    }
    want_header(c);
}

static const char *why_bad(enum status status)
{
    return status == STATUS_CORRUPT ? "frame damaged or out of place" : "frame not allowed";
}

static void step_frame(struct peer_conn *c)
{
    uint32_t seed = peer_frame_seed(c->key, direction_in(c), c->received_count);
    enum status status = STATUS_OK;
    if (c->in.size == PEER_FRAME_HEADER_BYTES) {
        status = peer_frame_decode(seed, c->in.data, &c->frame);
        if (status == STATUS_OK && c->state == PEER_CONN_PROVING && c->frame.size > 0) {
            fail(c, PEER_FAILURE_STRANGE, "message before the proof");
            return;
        }
        if (status == STATUS_OK && c->frame.size > 0) {
            c->wanted = PEER_FRAME_HEADER_BYTES + c->frame.size;
            return;
        }
    }
    if (status == STATUS_OK) {
        status = peer_frame_check(seed, &c->frame, c->in.data + PEER_FRAME_HEADER_BYTES);
    }
    if (status != STATUS_OK) {
        fail(c, PEER_FAILURE_STRANGE, why_bad(status));
        return;
    }
    take_frame(c);
}

/* A refusal may arrive instead of the first frame. No bytes are valid as both. */
static void step_proof(struct peer_conn *c)
{
    size_t size = 0;
    enum peer_greeting kind = PEER_GREETING_HELLO;
    enum status status = peer_greeting_decode(buf_bytes(&c->in), &size, &kind);
    if (status == STATUS_MALFORMED && c->in.size < PEER_GREETING_HEADER_BYTES) {
        step_frame(c);
    } else if (status == STATUS_INCOMPLETE) {
        c->wanted = PEER_GREETING_HEADER_BYTES;
    } else {
        step_greeting(c);
    }
}

/* ---- input ----------------------------------------------------------------------------------- */

static void step(struct peer_conn *c)
{
    if (c->state == PEER_CONN_GREETING) {
        step_greeting(c);
    } else if (c->state == PEER_CONN_PROVING) {
        step_proof(c);
    } else {
        ensure(c->state == PEER_CONN_OPEN);
        step_frame(c);
    }
}

/* Other programs are detected at the first wrong byte, because some send little and then wait. */
static bool is_stranger(const struct peer_conn *c)
{
    size_t size = 0;
    enum peer_greeting kind = PEER_GREETING_HELLO;
    return c->state == PEER_CONN_GREETING &&
           peer_greeting_decode(buf_bytes(&c->in), &size, &kind) == STATUS_MALFORMED;
}

/* Collects the line that answers ADDRESS_QUESTION. */
static void read_answer(struct peer_conn *c, struct bytes bytes)
{
    const size_t head = strlen(ADDRESS_ANSWER);
    size_t room = head + ADDRESS_BYTES - c->in.size;
    buf_append(&c->in, bytes.data, MIN(bytes.size, room));
    uint8_t *end = memchr(c->in.data, '\r', c->in.size);
    bool fits = memcmp(c->in.data, ADDRESS_ANSWER, MIN(c->in.size, head)) == 0;
    if (fits && end == NULL && bytes.size < room) {
        return;
    }
    struct bytes host = {0};
    uint16_t port = 0;
    if (fits && end != NULL &&
        address_split(bytes_of(c->in.data + head, (size_t)(end - c->in.data) - head),
                      &host,
                      &port)) {
        *end = '\0';
        fail(c, PEER_FAILURE_TOLD, (const char *)c->in.data + head);
    } else {
        fail(c, PEER_FAILURE_STRANGE, "it does not tell its peer address");
    }
}

static void on_read(struct env_conn *port, struct bytes bytes)
{
    struct peer_conn *c = port->owner;
    c->has_heard = true;
    c->heard_us = env_now_us(c->env);
    if (c->is_question) {
        read_answer(c, bytes);
        return;
    }
    while (c->state != PEER_CONN_CLOSING) {
        ensure(c->in.size < c->wanted);
        size_t missing = c->wanted - c->in.size;
        size_t taken = MIN(missing, bytes.size);
        buf_append(&c->in, bytes.data, taken);
        bytes = bytes_from(bytes, taken);
        if (taken == missing) {
            step(c);
            continue;
        }
        if (is_stranger(c)) {
            fail_stranger(c);
        }
        return;
    }
}

static void on_ended(struct env_conn *port)
{
    switch (tls_conn_answer(port)) {
    case TLS_ANSWER_MUTE:
        fail(port->owner, PEER_FAILURE_MUTE, "no answer to TLS");
        return;
    case TLS_ANSWER_FOREIGN:
        fail(port->owner, PEER_FAILURE_STRANGE, "no greeting of a node");
        return;
    case TLS_ANSWER_APART:
        fail(port->owner, PEER_FAILURE_APART, "TLS has failed");
        return;
    case TLS_ANSWER_OTHER:
        break;
    }
    const char *why = tls_conn_socket(port)->failure;
    fail(port->owner,
         why != NULL ? PEER_FAILURE_UNREACHED : PEER_FAILURE_ENDED,
         why != NULL ? why : "ended");
}

/* ---- time ------------------------------------------------------------------------------------ */

static void on_impatient(struct env_timer *timer)
{
    struct peer_conn *c = container_of(timer, struct peer_conn, timer);
    fail(c, PEER_FAILURE_SILENT, "no greeting in time");
}

/*
 * Silence is counted in ticks, not by the clock. If this node itself was stalled, only one tick
 * fires before the pending input is read, so healthy peers are not dropped (PEER-7).
 */
static void on_tick(struct env_timer *timer)
{
    struct peer_conn *c = container_of(timer, struct peer_conn, timer);
    c->silent_ticks = c->has_heard ? 0 : c->silent_ticks + 1;
    c->has_heard = false;
    if (c->silent_ticks >= SILENT_TICKS_MAX) {
        fail(c, PEER_FAILURE_SILENT, "silence");
        return;
    }
    if (tls_cluster(c->tls) == TLS_YES && !tls_conn_is_encrypted(c->port)) {
        fail(c, PEER_FAILURE_REFUSED, PEER_NEEDS_TLS); /* CONFIG SET has changed tls-cluster. */
        return;
    }
    peer_flow_tick(&c->flow, env_now_us(c->env));
    if (c->flow.link.full_ms > 0) {
        c->congestion->own_until_us = env_now_us(c->env) + PEER_CONGESTION_MS * MS_US;
        c->congestion->any_until_us = c->congestion->own_until_us;
    }
    if (c->is_measured && c->ticks_since_ping++ >= c->ticks_between_pings) {
        c->ticks_since_ping = 0;
        c->events->measured(c);
        ping_now(c);
    }
    if (!c->has_written && !c->is_blocked) {
        put_frame(c, PEER_FRAME_CONTROL, true, bytes_of(NULL, 0), &c->out);
        write_out(c);
    }
    c->has_written = false;
    env_timer_start(c->env, &c->timer, PEER_KEEPALIVE_MS);
}

/* ---- setup ----------------------------------------------------------------------------------- */

static void on_connected(struct env_conn *port)
{
    struct peer_conn *c = port->owner;
    move(c, PEER_CONN_GREETING);
    c->connected_us = env_now_us(c->env);
    env_timer_start_if_idle(c->env, &c->timer, PEER_HELLO_MS);
    if (c->is_question) {
        buf_append_text(&c->out, ADDRESS_QUESTION "\r\n");
    } else {
        put_hello(c);
    }
    write_out(c);
}

static void on_closed(struct env_conn *port)
{
    struct peer_conn *c = port->owner;
    ensure(c->state == PEER_CONN_CLOSING);
    c->events->closed(c);
}

static const struct env_conn_events port_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
    .drained = on_drained,
    .closed = on_closed,
};

static void make_nonce(struct env *env, uint8_t out_nonce[PEER_NONCE_BYTES])
{
    uint64_t words[PEER_NONCE_BYTES / 8];
    for (size_t i = 0; i < PEER_NONCE_BYTES / 8; i++) {
        words[i] = env_random(env);
    }
    memcpy(out_nonce, words, PEER_NONCE_BYTES);
}

struct peer_conn *peer_conn_create(struct env *env,
                                   struct tls *tls,
                                   const struct peer_intro *ours,
                                   struct env_conn *port,
                                   const char *address,
                                   enum peer_dial dial,
                                   const struct peer_conn_events *events,
                                   void *owner)
{
    struct peer_conn *c = mem_alloc_zero(sizeof *c);
    c->owner = owner;
    c->is_dialled = address != NULL;
    ensure(c->is_dialled == (port == NULL));
    c->state = c->is_dialled ? PEER_CONN_DIALLING : PEER_CONN_GREETING;
    c->ours = *ours;
    make_nonce(env, c->ours.nonce);
    c->env = env;
    c->tls = tls;
    c->events = events;
    c->timer.cb = on_impatient;
    c->wanted = PEER_GREETING_HEADER_BYTES;
    list_init(&c->link);
    peer_flow_init(&c->flow);
    buf_init(&c->in, PEER_FRAME_BYTES_MAX);
    buf_init(&c->out, OUT_BYTES_MAX);
    for (unsigned class = 0; class < PEER_CLASS_COUNT; class ++) {
        buf_init(&c->partial[class], PEER_MESSAGE_BYTES_MAX);
    }
    c->is_question = dial == PEER_DIAL_QUESTION;
    bool is_plain = dial == PEER_DIAL_PLAIN;
    if (c->is_dialled && !c->is_question && tls_cluster(tls) > (is_plain ? TLS_OPTIONAL : TLS_NO)) {
        c->port = tls_connect(tls, address, &port_events, c);
    } else if (c->is_dialled) {
        c->port = env_connect(env, address, &port_events, c);
    } else {
        c->port = port; /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): ensured above */
        port->events = &port_events;
        port->owner = c;
    }
    if (!peer_conn_is_resolving(c)) { /* Otherwise the env limits the wait for the socket. */
        env_timer_start(env, &c->timer, PEER_HELLO_MS);
    }
    return c;
}

void peer_conn_destroy(struct peer_conn *c)
{
    list_remove(&c->link);
    buf_deinit(&c->in);
    buf_deinit(&c->out);
    for (unsigned class = 0; class < PEER_CLASS_COUNT; class ++) {
        *c->partial_sum -= c->partial[class].size;
        buf_deinit(&c->partial[class]);
    }
    mem_free(c);
}

uint64_t peer_conn_memory(const struct peer_conn *c)
{
    uint64_t memory = sizeof *c + c->in.capacity + c->out.capacity;
    for (unsigned class = 0; class < PEER_CLASS_COUNT; class ++) {
        memory += c->partial[class].capacity;
    }
    return memory;
}
