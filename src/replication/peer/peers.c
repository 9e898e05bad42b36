/* This file has the table of peers, and sends to them. peers_connect.c connects them. */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "replication/peer/peers_internal.h"

/* A larger cluster pings less often, so that no idle node sends more pings than this in a tick. */
#define PINGS_PER_TICK 10u

/* ---- the table ------------------------------------------------------------------------------- */

struct peer *peer_create(struct peers *p, enum peer_kind kind)
{
    struct peer *peer = mem_alloc_zero(sizeof *peer);
    peer->p = p;
    peer->kind = kind;
    peer->timer.cb = peer_timer_due;
    peer->retry_ms = PEER_RETRY_MS_MIN;
    peer_queue_init(&peer->queue);
    list_init(&peer->link);
    return peer;
}

struct peer *peers_node(struct peers *p, uint32_t number)
{
    ensure(number >= 1 && number <= PEER_NODES_MAX);
    if (p->nodes[number] == NULL) {
        p->nodes[number] = peer_create(p, PEER_NODE);
        p->nodes[number]->number = number;
        p->last = MAX(p->last, number);
    }
    return p->nodes[number];
}

/* Returns NULL unless the node is connected. The number may have come from a peer. */
static struct peer *connected(const struct peers *p, uint32_t number)
{
    struct peer *peer = number <= p->last ? p->nodes[number] : NULL;
    return peer != NULL && peer->conn != NULL && !peers_are_closing(p) ? peer : NULL;
}

static bool is_established(const struct peer_conn *c)
{
    const struct peer *peer = c->slot;
    return peer != NULL && peer->conn == c;
}

static void each_of(struct peer *const *peers, size_t count, void (*fn)(struct peer *peer))
{
    for (size_t i = 0; i < count; i++) {
        if (peers[i] != NULL) {
            fn(peers[i]);
        }
    }
}

static void each_peer(struct peers *p, void (*fn)(struct peer *peer))
{
    each_of(p->nodes, (size_t)p->last + 1, fn);
    each_of(p->seeds, PEER_SEEDS_MAX, fn);
    each_of(&p->caller, 1, fn);
    each_of(p->guests, PEER_GUESTS_MAX, fn);
}

static void peer_set_address(struct peer *peer, const char *address)
{
    size_t size = strlen(address) + 1;
    mem_free(peer->address);
    peer->address = size > 1 ? memcpy(mem_alloc(size), address, size) : NULL;
}

void peers_set_address(struct peers *p, uint32_t number, const char *address)
{
    struct peer *peer = peers_node(p, number);
    if (number != p->options.self &&
        strcmp(peer->address != NULL ? peer->address : "", address) != 0) {
        peer_set_address(peer, address);
        peer->retry_ms = PEER_RETRY_MS_MIN;
        peer_dial_soon(peer);
    }
}

void peers_set_cluster(struct peers *p, const uint8_t cluster_id[PEER_ID_BYTES])
{
    memcpy(p->cluster_id, cluster_id, PEER_ID_BYTES);
}

void peers_set_epoch(struct peers *p, uint32_t map_epoch)
{
    bool is_first = p->map_epoch == 0 && map_epoch > 0;
    p->map_epoch = map_epoch;
    if (is_first) {
        each_peer(p, peer_dial_soon);
    }
}

/* Ends what the peer has, once all connections are closed, so that no callback finds one open. */
static void end_peer(struct peer *peer)
{
    env_timer_stop(peer->p->env, &peer->timer);
    peer->dial = NULL;
    if (peer->conn != NULL) {
        peer_disconnect(peer);
    }
}

static void end_all(struct peers *p)
{
    list_each(item, &p->conns) {
        peer_conn_close(container_of(item, struct peer_conn, link));
    }
    each_peer(p, end_peer);
}

static struct peer *add_seed(struct peers *p, const char *address)
{
    size_t at = 0;
    while (p->seeds[at] != NULL) {
        at++;
        ensure(at < PEER_SEEDS_MAX);
    }
    p->seeds[at] = peer_create(p, PEER_SEED);
    peer_set_address(p->seeds[at], address);
    peer_dial_soon(p->seeds[at]);
    return p->seeds[at];
}

void peers_add_founder(struct peers *p, const char *address)
{
    add_seed(p, address)->is_founder = true;
}

void peers_set_caller(struct peers *p, const char *address)
{
    if (p->caller == NULL) {
        p->caller = peer_create(p, PEER_SEED);
    }
    if (p->caller->dial == NULL) {
        peer_set_address(p->caller, address);
        peer_dial_soon(p->caller);
    }
}

void peers_set_founding(struct peers *p, enum peer_founding founding)
{
    p->founding = founding;
}

enum peer_founding peers_founding_of_seeds(const struct peers *p)
{
    enum peer_founding highest = PEER_FOUNDING_NEW;
    for (size_t i = 0; i < PEER_SEEDS_MAX && p->seeds[i] != NULL; i++) {
        if (p->seeds[i]->said == PEER_FOUNDING_NONE) {
            return PEER_FOUNDING_NONE;
        }
        highest = MAX(highest, p->seeds[i]->said);
    }
    return highest;
}

const char *peers_missing_founder(const struct peers *p)
{
    for (size_t i = 0; i < PEER_SEEDS_MAX && p->seeds[i] != NULL; i++) {
        if (p->seeds[i]->said == PEER_FOUNDING_NONE) {
            return p->seeds[i]->address;
        }
    }
    return NULL;
}

void peers_set_id(struct peers *p, const uint8_t node_id[PEER_ID_BYTES])
{
    ensure(p->options.self == 0);
    end_all(p);
    memcpy(p->options.node_id, node_id, PEER_ID_BYTES);
    each_peer(p, peer_dial_soon);
}

void peers_set_count(struct peers *p, uint32_t count)
{
    ensure(p->options.self == 0);
    p->options.count = count;
}

void peers_set_self(struct peers *p, uint32_t number, uint32_t start_number)
{
    ensure(p->options.self == 0);
    end_all(p);
    p->options.self = number;
    p->options.start_number = start_number;
}

/* ---- sending and receiving ------------------------------------------------------------------- */

static void want_flush(struct peer *peer)
{
    if (list_is_empty(&peer->link)) {
        peer->queued_us = env_now_us(peer->p->env);
        list_append(&peer->p->sending, &peer->link);
    }
}

void peer_note_queued(struct peer *peer)
{
    peer->p->sent.messages++;
    want_flush(peer);
}

void peers_conn_pinged(struct peer_conn *c)
{
    want_flush(c->slot);
}

static enum peer_class class_for(const struct peer *peer, enum peer_class class)
{
    const struct peer_conn *c = peer->conn;
    if (class >= PEER_COORDINATION &&
        MIN(c->ours.about.level_newest, c->theirs.about.level_newest) < LEVEL_LEASE_PRIORITY) {
        return PEER_BULK;
    }
    return class >= PEER_COPY && !c->is_measured ? PEER_BULK : class;
}

bool peers_send(struct peers *p,
                uint32_t number,
                enum peer_class class,
                const struct bytes *parts,
                size_t part_count)
{
    struct peer *peer = connected(p, number);
    if (peer == NULL || !peer_queue_add(&peer->queue, class_for(peer, class), parts, part_count)) {
        return false;
    }
    peer_note_queued(peer);
    return true;
}

bool peers_send_shared(struct peers *p,
                       uint32_t number,
                       enum peer_class class,
                       struct bytes head,
                       struct bytes body,
                       struct shared *memory)
{
    struct peer *peer = connected(p, number);
    if (peer == NULL ||
        !peer_queue_add_shared(&peer->queue, class_for(peer, class), head, body, memory)) {
        return false;
    }
    peer_note_queued(peer);
    return true;
}

void peers_each_sending(struct peers *p, void (*fn)(void *ctx, uint32_t number), void *ctx)
{
    list_each(link, &p->sending) {
        const struct peer *peer = container_of(link, struct peer, link);
        if (peer->kind == PEER_NODE) {
            fn(ctx, peer->number);
        }
    }
}

void peers_flush_some(struct peers *p, uint32_t writes_max)
{
    uint64_t now_us = list_is_empty(&p->sending) ? 0 : env_now_us(p->env);
    uint32_t writes = 0;
    bool has_more = false;
    struct list turn;
    list_take_all(&turn, &p->sending);
    list_drain(link, &turn) {
        struct peer *peer = container_of(link, struct peer, link);
        ensure(peer->conn != NULL);
        bool may_wait = peer_conn_can_write(peer->conn, &peer->queue) &&
                        now_us - peer->queued_us < (uint64_t)PEER_GATHER_MS * 1000;
        if (may_wait && writes++ >= writes_max) {
            reached("peer: a write waits for a later turn");
            list_append(&p->sending, link);
            has_more = true;
            continue;
        }
        p->sent.bytes -= peer->conn->flow.sent;
        has_more |= peer_conn_write(peer->conn, &peer->queue, &p->scratch, now_us);
        p->sent.bytes += peer->conn->flow.sent;
        if (!peer_queue_is_empty(&peer->queue) || peer->conn->pong.is_pong) {
            list_append(&p->sending, link);
        } else if (peers_are_closing(p)) {
            peer_disconnect(peer); /* The env still sends what the socket has not taken. */
        }
    }
    if (has_more) {
        p->more_writes_max = writes_max;
        env_timer_start(p->env, &p->more, 0);
    }
}

void peers_flush(struct peers *p)
{
    peers_flush_some(p, UINT32_MAX);
}

static void on_more(struct env_timer *timer)
{
    struct peers *p = container_of(timer, struct peers, more);
    peers_flush_some(p, p->more_writes_max);
}

bool peers_keep_received(struct peers *p, struct buf *out_message)
{
    if (p->received == NULL) {
        return false;
    }
    *out_message = *p->received;
    buf_init(p->received, PEER_MESSAGE_BYTES_MAX);
    p->received = NULL;
    return true;
}

/* ---- questions ------------------------------------------------------------------------------- */

uint32_t peers_last(const struct peers *p)
{
    return p->last;
}

bool peers_is_connected(const struct peers *p, uint32_t number)
{
    return connected(p, number) != NULL;
}

const struct peer_hello *peers_hello(const struct peers *p, uint32_t number)
{
    const struct peer *peer = connected(p, number);
    return peer != NULL ? &peer->conn->theirs.about : NULL;
}

uint32_t peers_level(const struct peers *p, uint32_t number)
{
    const struct peer_hello *hello = peers_hello(p, number);
    return hello != NULL ? hello->level_newest : 0;
}

uint64_t peers_heard_us(const struct peers *p, uint32_t number)
{
    const struct peer *peer = connected(p, number);
    return peer != NULL ? peer->conn->heard_us : 0;
}

uint64_t peers_queued_bytes(const struct peers *p, uint32_t number, enum peer_class class)
{
    const struct peer *peer = connected(p, number);
    return peer != NULL ? peer->queue.bytes[class_for(peer, class)] : 0;
}

const struct peer_link *peers_link(const struct peers *p, uint32_t number)
{
    static const struct peer_link unknown;
    const struct peer *peer = number <= p->last ? p->nodes[number] : NULL;
    if (peer == NULL) {
        return &unknown;
    }
    return connected(p, number) != NULL ? &peer->conn->flow.link : &peer->lost_link;
}

uint64_t peers_backlog_ms(const struct peers *p, uint32_t number)
{
    const struct peer *peer = connected(p, number);
    if (peer == NULL) {
        return 0;
    }
    const struct peer_link *link = &peer->conn->flow.link;
    return peer_queue_bytes(&peer->queue) * link->delay_us / link->window_bytes / MS_US;
}

bool peers_are_congested(const struct peers *p)
{
    return env_now_us(p->env) < p->congestion.any_until_us;
}

void peers_conn_measured(struct peer_conn *c)
{
    struct peers *p = c->owner;
    uint64_t now_us = env_now_us(p->env);
    uint64_t longest_us = 0;
    unsigned count = 0;
    for (uint32_t n = 1; n <= p->last; n++) {
        struct peer *peer = p->nodes[n];
        if (peer != NULL && now_us - peer->lost_us > PEER_DISTANCE_KEPT_MS * MS_US) {
            peer->lost_link.round_trip_us = 0;
        }
        const struct peer_link *link = peers_link(p, n);
        longest_us = MAX(longest_us, link->round_trip_us);
        count += link->connection != 0;
    }
    p->env->round_trip_ms = (uint32_t)(longest_us / MS_US);
    c->ticks_between_pings = count / PINGS_PER_TICK;
}

struct peer_traffic peers_sent(const struct peers *p)
{
    return p->sent;
}

static uint64_t queue_memory(const struct peers *p)
{
    uint64_t memory = 0;
    list_each(link, &p->sending) {
        memory += container_of(link, struct peer, link)->queue.memory;
    }
    return memory;
}

uint64_t peers_memory(const struct peers *p)
{
    uint64_t memory = p->scratch.capacity + queue_memory(p);
    list_each(item, &p->conns) {
        memory += peer_conn_memory(container_of(item, struct peer_conn, link));
    }
    return memory;
}

uint64_t peers_message_memory(const struct peers *p)
{
    return p->partial_bytes + queue_memory(p);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct peers *peers_create(struct env *env,
                           const struct peer_options *options,
                           const struct peer_events *events,
                           void *owner)
{
    ensure(options->count <= PEER_NODES_MAX && options->self <= PEER_NODES_MAX);
    struct peers *p = mem_alloc_zero(sizeof *p);
    p->env = env;
    p->options = *options;
    p->events = events;
    p->owner = owner;
    p->listener = (struct env_listener){
        .accepted = peers_accepted,
        .owner = p,
        .is_reserved = true,
        .allows_threads = true,
    };
    p->more.cb = on_more;
    p->judge_timer.cb = peers_judge_due;
    list_init(&p->conns);
    list_init(&p->sending);
    buf_init(&p->scratch, PEER_WRITE_BYTES_MAX);
    for (uint32_t n = 1; options->addresses != NULL && n <= options->count; n++) {
        peers_set_address(p, n, options->addresses[n - 1]);
    }
    for (size_t i = 0; options->seeds != NULL && options->seeds[i] != NULL; i++) {
        (void)add_seed(p, options->seeds[i]);
    }
    return p;
}

static void peer_destroy(struct peer *peer)
{
    peer_queue_clear(&peer->queue);
    mem_free(peer->address);
    mem_free(peer->shifted);
    mem_free(peer);
}

void peers_destroy(struct peers *p)
{
    if (p == NULL) {
        return;
    }
    while (!list_is_empty(&p->conns)) {
        peer_conn_destroy(container_of(p->conns.next, struct peer_conn, link));
    }
    each_peer(p, peer_destroy);
    buf_deinit(&p->scratch);
    mem_free(p);
}

static enum status listen_at(struct peers *p, const char *address, struct error *error)
{
    if (p->options.tls == NULL) {
        return env_listen(p->env, address, &p->listener, error);
    }
    struct buf refusal = buf_empty(PEER_GREETING_BYTES_MAX);
    peer_refused_encode(PEER_NEEDS_TLS, &refusal);
    enum status s = tls_listen(p->options.tls,
                               TLS_PORT_PEERS,
                               address,
                               &p->listener,
                               buf_bytes(&refusal),
                               error);
    buf_deinit(&refusal);
    return s;
}

enum status peers_start(struct peers *p, struct error *error)
{
    ensure(!p->is_started);
    p->is_started = true;
    const char *const own[] = {p->options.listen, NULL};
    const char *const *at = p->options.listen_instead != NULL ? p->options.listen_instead : own;
    enum status s = STATUS_OK;
    for (; *at != NULL && s == STATUS_OK; at++) {
        s = listen_at(p, *at, error);
    }
    if (s != STATUS_OK) {
        return error_wrap(error, s, "other nodes");
    }
    each_peer(p, peer_dial_soon);
    return STATUS_OK;
}

/* ---- closing --------------------------------------------------------------------------------- */

static void on_drain_limit(struct env_timer *timer)
{
    end_all(container_of(timer, struct peers, drain_limit));
}

void peers_end_closing(struct peers *p)
{
    env_timer_stop(p->env, &p->more);
    env_timer_stop(p->env, &p->drain_limit);
    p->closed(p->closed_owner);
}

static void end_unless_draining(struct peer *peer)
{
    if (peer_queue_is_empty(&peer->queue)) {
        end_peer(peer);
    } else {
        env_timer_stop(peer->p->env, &peer->timer);
        peer->dial = NULL;
        peer->conn->has_window = false;
    }
}

void peers_close(struct peers *p, void (*closed)(void *owner), void *owner)
{
    ensure(!peers_are_closing(p));
    ensure(closed != NULL);
    p->closed = closed;
    p->closed_owner = owner;
    env_timer_stop(p->env, &p->judge_timer);
    list_each(item, &p->conns) {
        struct peer_conn *c = container_of(item, struct peer_conn, link);
        if (!is_established(c)) {
            peer_conn_close(c);
        }
    }
    each_peer(p, end_unless_draining);
    if (list_is_empty(&p->conns)) {
        peers_end_closing(p);
        return;
    }
    p->drain_limit.cb = on_drain_limit;
    env_timer_start(p->env, &p->drain_limit, PEER_DRAIN_MS);
    peers_flush(p);
}
