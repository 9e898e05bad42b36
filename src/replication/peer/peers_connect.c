/* This file dials and accepts connections, and decides which one stands for each node. */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/config/address.h"
#include "base/mem.h"
#include "replication/peer/peers_audit.h"
#include "replication/peer/peers_internal.h"
#include "security/audit/log.h"

/* These are the minimum intervals between log lines about one node, and about invalid input. */
#define LOG_INTERVAL_US (1000u * 1000u)
#define STRANGER_LOG_INTERVAL_US (10u * 1000u * 1000u)
/* The log says why a node cannot be dialled once that has lasted so long. */
#define UNREACHED_US (5u * 1000u * 1000u)
#define UNREACHED_LOG_INTERVAL_US (60u * 1000u * 1000u)

/* These refusals are part of the protocol. Nothing is wrong then, so neither side logs them. */
#define NOT_YET "not yet: "
static const char *const not_yet_texts[] = {
    [PEER_FOUNDING_NONE] = NOT_YET "the node is joining",
    [PEER_FOUNDING_NEW] = NOT_YET "the node is new and knows of no cluster",
    [PEER_FOUNDING_ORDERED] = NOT_YET "the node was told to found the cluster",
};

/* ---- complaints ------------------------------------------------------------------------------ */

static bool is_not_yet(const char *reason)
{
    return strncmp(reason, NOT_YET, strlen(NOT_YET)) == 0;
}

static enum peer_founding founding_of(const char *reason)
{
    enum peer_founding founding = PEER_FOUNDING_ORDERED;
    while (founding > PEER_FOUNDING_NONE && strcmp(reason, not_yet_texts[founding]) != 0) {
        founding--;
    }
    return founding;
}

static void complain(struct peer *peer, struct complaint *c, const char *event, const char *reason)
{
    struct env *env = peer->p->env;
    uint64_t now_us = env_now_us(env);
    bool is_first = c->text[0] == '\0';
    /* The addresses of one name may fail for different reasons in turn. */
    uint64_t interval_us = c == &peer->unreached ? UNREACHED_LOG_INTERVAL_US : LOG_INTERVAL_US;
    if (strncmp(c->text, reason, PEER_REASON_BYTES_MAX) == 0 ||
        (!is_first && now_us - c->logged_us < interval_us)) {
        return;
    }
    (void)snprintf(c->text, sizeof c->text, "%s", reason);
    c->logged_us = now_us;
    if (peer->kind == PEER_SEED) {
        env_log(env, ENV_LEVEL_WARNING, "%s join=%s reason=%s", event, peer->address, reason);
    } else {
        env_log(env,
                ENV_LEVEL_WARNING,
                "%s node=%" PRIu32 " reason=%s",
                event,
                peer->number,
                reason);
    }
}

/* Nodes seldom start at the same moment, so the first failures are no news. */
static void complain_of_address(struct peer *peer, const char *why)
{
    char reason[PEER_REASON_BYTES_MAX + 1];
    uint64_t now_us = env_now_us(peer->p->env);
    if (peer->address == NULL || peer->conn != NULL) {
        return;
    }
    /* A number that has worked is not in doubt, and the log has the loss of its node already. */
    if (peer->opened_us != 0 && !address_host_is_name(address_host(bytes_of_text(peer->address)))) {
        return;
    }
    peer->unreached_us = peer->unreached_us != 0 ? peer->unreached_us : now_us;
    if (now_us - peer->unreached_us >= UNREACHED_US) {
        (void)snprintf(reason,
                       sizeof reason,
                       "%s (%s)",
                       why,
                       peer->is_shifted ? peer->shifted : peer->address);
        complain(peer, &peer->unreached, "peer_unreachable", reason);
    }
}

static void audit_refusal(const struct peers *p, const char *address, const char *why)
{
    struct audit_line line = {
        .event = AUDIT_EVENT_PEER,
        .outcome = AUDIT_OUTCOME_REFUSED,
        .client = address,
        .reason = why,
    };
    audit_write(p->env, &line);
}

static void complain_of_stranger(struct peers *p, uint32_t number, const char *why)
{
    uint64_t now_us = env_now_us(p->env);
    p->strangers_count++;
    if (p->has_logged_strangers && now_us - p->strangers_logged_us < STRANGER_LOG_INTERVAL_US) {
        return;
    }
    env_log(p->env,
            ENV_LEVEL_WARNING,
            "peer_input_refused node=%" PRIu32 " count=%" PRIu64 " reason=%s",
            number,
            p->strangers_count,
            why);
    p->has_logged_strangers = true;
    p->strangers_logged_us = now_us;
    p->strangers_count = 0;
}

/* ---- dialling -------------------------------------------------------------------------------- */

static const struct peer_conn_events conn_events;

struct peer_conn *peers_add_conn(struct peers *p,
                                 struct env_conn *port,
                                 struct peer *dialled,
                                 const struct peer_conn_events *events)
{
    struct peer_intro ours = {
        .about =
            {
                .number = p->options.self,
                .start_number = p->options.start_number,
                .level_newest = p->options.level_newest,
                .map_epoch = p->map_epoch,
            },
        .target = dialled != NULL ? dialled->number : 0,
        .count = p->options.count,
        .version_min = PEER_VERSION_MIN,
        .version_max = PEER_VERSION_MAX,
    };
    memcpy(ours.about.node_id, p->options.node_id, PEER_ID_BYTES);
    memcpy(ours.about.cluster_id, p->cluster_id, PEER_ID_BYTES);
    const char *address = NULL;
    enum peer_dial dial = PEER_DIAL_USUAL;
    if (dialled != NULL) {
        address = dialled->is_shifted ? dialled->shifted : dialled->address;
        dial = dialled->is_mute ? PEER_DIAL_PLAIN : PEER_DIAL_USUAL;
        dial = dialled->is_to_ask ? PEER_DIAL_QUESTION : dial;
    }
    struct peer_conn *c =
        peer_conn_create(p->env, p->options.tls, &ours, port, address, dial, events, p);
    c->partial_sum = &p->partial_bytes;
    c->congestion = &p->congestion;
    c->number = ours.target;
    c->slot = dialled;
    list_append(&p->conns, &c->link);
    return c;
}

/* Returns true if the other side does not dial first. A guest's seeds do not know of it. */
static bool dials_first(const struct peer *peer)
{
    uint32_t self = peer->p->options.self;
    return peer->kind == PEER_SEED ? self == 0 : self < peer->number;
}

static bool may_dial(const struct peer *peer)
{
    const struct peers *p = peer->p;
    return p->is_started && !peers_are_closing(p) && peer->address != NULL && peer->conn == NULL &&
           peer->dial == NULL && (dials_first(peer) || p->map_epoch > 0);
}

/* A member needs its seeds only while it misses some node, and a guest while it has none. */
static bool needs_seeds(const struct peers *p)
{
    bool misses_one = false;
    bool has_one = false;
    for (uint32_t n = 1; n <= p->last; n++) {
        const struct peer *peer = p->nodes[n];
        misses_one = misses_one || (peer != NULL && peer->address != NULL && peer->conn == NULL);
        has_one = has_one || (peer != NULL && peer->conn != NULL);
    }
    return p->options.self == 0 ? !has_one : misses_one;
}

/* Returns true if this is a member, and the seed is a founder's address that no node has. */
static bool is_vacant(const struct peer *seed)
{
    const struct peers *p = seed->p;
    for (uint32_t n = 1; n <= p->last; n++) {
        const struct peer *peer = p->nodes[n];
        if (peer != NULL && peer->address != NULL && strcmp(peer->address, seed->address) == 0) {
            return false;
        }
    }
    return seed->is_founder && p->options.self != 0;
}

void peer_dial_soon(struct peer *peer)
{
    if (may_dial(peer)) {
        env_timer_start(peer->p->env, &peer->timer, dials_first(peer) ? 0 : PEER_PATIENCE_MS);
    }
}

static void dial_later(struct peer *peer)
{
    if (!may_dial(peer)) {
        return;
    }
    struct env *env = peer->p->env;
    uint64_t most_ms = peer->retry_ms;
    uint64_t delay_ms = most_ms - env_random(env) % (most_ms / 2 + 1);
    peer->retry_ms = MIN(most_ms * 2, PEER_RETRY_MS_MAX);
    env_timer_start(env, &peer->timer, delay_ms + (dials_first(peer) ? 0 : PEER_PATIENCE_MS));
}

void peer_timer_due(struct env_timer *timer)
{
    struct peer *peer = container_of(timer, struct peer, timer);
    if (peer->kind == PEER_GUEST) {
        peer_disconnect(peer);
    } else if (peer->kind == PEER_SEED && !needs_seeds(peer->p) && !is_vacant(peer)) {
        dial_later(peer);
    } else if (may_dial(peer)) {
        peer->dial = peers_add_conn(peer->p, NULL, peer, &conn_events);
        peer->is_mute = false;
    }
}

static void shift_seed(struct peer *seed, const char *address)
{
    seed->is_shifted = true;
    if (seed->shifted != NULL && strcmp(seed->shifted, address) == 0) {
        return;
    }
    env_log(seed->p->env,
            ENV_LEVEL_INFO,
            "join=%s is not the port for peers, so this node tries %s",
            seed->address,
            address);
    size_t size = strlen(address) + 1;
    mem_free(seed->shifted);
    seed->shifted = memcpy(mem_alloc(size), address, size);
}

/*
 * People name a node by the address that they know, which is that for clients. So a seed that does
 * not greet is asked for its peer address. An older build does not tell, and is assumed to have the
 * default one. If no node is found there, the search begins again.
 */
static void redirect_seed(struct peer *seed, enum peer_failure failure, const char *why)
{
    char guess[ADDRESS_BYTES];
    bool has_asked = seed->is_to_ask;
    bool may_serve_clients = failure == PEER_FAILURE_STRANGE || failure == PEER_FAILURE_APART;
    seed->is_to_ask = may_serve_clients && !has_asked && !seed->is_shifted;
    if (failure == PEER_FAILURE_TOLD) {
        shift_seed(seed, why);
    } else if (failure == PEER_FAILURE_STRANGE && has_asked && seed->may_be_old &&
               address_for_peers(seed->address, guess)) {
        shift_seed(seed, guess);
    } else if (failure != PEER_FAILURE_MUTE && failure != PEER_FAILURE_REFUSED) {
        seed->is_shifted = false;
    }
    seed->may_be_old = failure == PEER_FAILURE_STRANGE;
}

/* ---- the roll call --------------------------------------------------------------------------- */

void peers_call_roll(struct peers *p)
{
    p->roll_call_until_us = env_now_us(p->env) + PEER_ROLL_CALL_MS * 1000u;
    env_timer_start(p->env, &p->judge_timer, 0);
    for (uint32_t n = 1; n <= p->last; n++) {
        struct peer *peer = p->nodes[n];
        if (peer != NULL && may_dial(peer)) {
            peer->is_awaited = true;
            env_timer_start(p->env, &peer->timer, 0);
        }
    }
}

static void note_answer(struct peer *peer)
{
    if (peer != NULL && peer->is_awaited) {
        peer->is_awaited = false;
        env_timer_start(peer->p->env, &peer->p->judge_timer, 0);
    }
}

static bool awaits_any(const struct peers *p)
{
    for (uint32_t n = 1; n <= p->last; n++) {
        if (p->nodes[n] != NULL && p->nodes[n]->is_awaited) {
            return true;
        }
    }
    return false;
}

/* A node has had no chance to answer while its name was looked up, or its socket was set up. */
static void extend_roll_call(struct peers *p)
{
    for (uint32_t n = 1; p->roll_call_until_us > 0 && n <= p->last; n++) {
        const struct peer *peer = p->nodes[n];
        if (peer != NULL && peer->is_awaited && peer->dial != NULL) {
            uint64_t from_us = peer->dial->connected_us;
            if (peer_conn_is_resolving(peer->dial)) {
                from_us = env_now_us(p->env);
            }
            p->roll_call_until_us = MAX(p->roll_call_until_us, from_us + PEER_ROLL_CALL_MS * MS_US);
        }
    }
}

static void judge_later(struct peers *p)
{
    env_timer_start_if_idle(p->env, &p->judge_timer, PEER_JUDGE_MS);
}

void peers_judge_due(struct env_timer *timer)
{
    struct peers *p = container_of(timer, struct peers, judge_timer);
    extend_roll_call(p);
    if (awaits_any(p) && env_now_us(p->env) < p->roll_call_until_us) {
        judge_later(p);
        return;
    }
    p->roll_call_until_us = 0;
    list_each(item, &p->conns) {
        struct peer_conn *c = container_of(item, struct peer_conn, link);
        if (peer_conn_is_held(c)) {
            peer_conn_judge(c);
        }
    }
}

/* ---- admission ------------------------------------------------------------------------------- */

/* Returns why the hello contradicts this node's options, or NULL if it does not. */
static const char *contradiction(const struct peers *p, const struct peer_conn *c)
{
    const struct peer_options *o = &p->options;
    const struct peer_intro *theirs = &c->theirs;
    uint32_t number = theirs->about.number;
    bool is_guest = number == 0 && !c->is_dialled && p->events->guest != NULL;
    bool is_fixed = o->self > 0 && !is_guest && p->map_epoch == 0 && theirs->about.map_epoch == 0;
    if (!c->is_dialled && (o->self == 0 || (is_guest && p->founding != PEER_FOUNDING_NONE))) {
        return not_yet_texts[p->founding];
    }
    if ((number == 0 && !is_guest) || number > (is_fixed ? o->count : PEER_NODES_MAX)) {
        return "node number out of range";
    }
    if (number == o->self || memcmp(theirs->about.node_id, o->node_id, PEER_ID_BYTES) == 0) {
        return "node number or id is our own";
    }
    if (is_fixed && theirs->count != o->count) {
        return "another number of nodes";
    }
    if (theirs->target != o->self && (theirs->target != 0 || is_fixed || c->is_dialled)) {
        return "meant for another node";
    }
    if (c->is_dialled && c->number != 0 && number != c->number) {
        return "another node than the address is for";
    }
    if (is_fixed && !c->is_dialled && number > o->self) {
        return "the node with the smaller number dials";
    }
    return NULL;
}

/* The handshake has checked the host of a dialled node. A caller says only now who it is. */
static const char *objection(const struct peers *p, const struct peer_conn *c)
{
    if (tls_cluster(p->options.tls) == TLS_YES && !tls_conn_is_encrypted(c->port)) {
        return PEER_NEEDS_TLS;
    }
    const struct peer *known = p->nodes[c->number];
    return c->is_dialled ? NULL
                         : tls_conn_objection(c->port, known != NULL ? known->address : NULL);
}

static bool is_mistaken(const struct peers *p, const struct peer_conn *c)
{
    static const uint8_t none[PEER_ID_BYTES];
    const uint8_t *cluster_id = c->theirs.about.cluster_id;
    return !c->is_dialled && memcmp(cluster_id, none, PEER_ID_BYTES) != 0 &&
           memcmp(cluster_id, p->cluster_id, PEER_ID_BYTES) != 0 &&
           (tls_cluster(p->options.tls) != TLS_YES || tls_conn_is_encrypted(c->port));
}

static void give_up_dial(struct peer *peer)
{
    peer_conn_close(peer->dial);
    peer->dial = NULL;
    dial_later(peer);
}

/* Adds what this room knows to the verdict of its owner. */
static enum peer_verdict amend(struct peers *p, struct peer_conn *c, enum peer_verdict verdict)
{
    struct peer *peer = p->nodes[c->number];
    if (verdict == PEER_WAIT) {
        judge_later(p);
        return env_now_us(p->env) - c->greeted_us < PEER_WAIT_MS * 1000u ? PEER_WAIT : PEER_REFUSE;
    }
    note_answer(peer);
    if (verdict != PEER_ADMIT) {
        return verdict;
    }
    /* If both sides dial at once, the one with the larger number gives way while it still can. */
    if (!c->is_dialled && peer != NULL && peer->dial != NULL && !dials_first(peer) &&
        !peer->dial->has_sent_proof) {
        give_up_dial(peer);
    }
    return p->roll_call_until_us > 0 ? PEER_GREET : PEER_ADMIT;
}

static enum peer_verdict on_greeted(struct peer_conn *c, const char **out_reason)
{
    struct peers *p = c->owner;
    struct peer *dialled = c->slot;
    *out_reason = NULL;
    if (p->events->mistaken != NULL && is_mistaken(p, c)) {
        *out_reason = p->events->mistaken(p->owner, &c->theirs.about, c->theirs.target);
    }
    if (*out_reason == NULL) {
        *out_reason = contradiction(p, c);
    }
    if (*out_reason != NULL) {
        return PEER_REFUSE;
    }
    c->number = c->theirs.about.number;
    *out_reason = objection(p, c);
    if (*out_reason != NULL) {
        return PEER_REFUSE;
    }
    if (dialled != NULL && dialled->kind == PEER_SEED && peers_is_connected(p, c->number)) {
        give_up_dial(dialled);
        return PEER_REFUSE; /* The connection is closed, so nothing is sent. */
    }
    enum peer_verdict verdict = p->events->judge(p->owner, &c->theirs.about, out_reason);
    *out_reason = *out_reason != NULL ? *out_reason : "not welcome";
    return c->state == PEER_CONN_CLOSING ? verdict : amend(p, c, verdict);
}

void peers_greets(struct peer_conn *c)
{
    const struct peers *p = c->owner;
    if (p->events->introduce != NULL) {
        c->ours.about.note_size = p->events->introduce(p->owner, c->number, c->ours.about.note);
    }
}

/* Returns the peer that a connection is for, or NULL if the other side has not said who it is. */
static struct peer *peer_of(struct peer_conn *c)
{
    return c->slot != NULL || c->number == 0 ? c->slot : peers_node(c->owner, c->number);
}

static void on_refused(struct peer_conn *c, const char *reason)
{
    struct peers *p = c->owner;
    struct peer *peer = peer_of(c);
    if (peer != NULL && is_not_yet(reason)) {
        peer->says = founding_of(reason);
    } else if (peer != NULL) {
        complain(peer, &peer->refused_us, "peer_refused_us", reason);
        p->events->refused(p->owner, c->number, reason);
    }
}

/* ---- established connections ----------------------------------------------------------------- */

void peer_disconnect(struct peer *peer)
{
    struct peers *p = peer->p;
    peer->lost_us = env_now_us(p->env);
    if (peer->conn->flow.link.round_trip_us != 0) {
        peer->lost_link.round_trip_us = peer->conn->flow.link.round_trip_us;
    }
    peer_conn_close(peer->conn);
    peer->conn = NULL;
    peer_queue_clear(&peer->queue);
    list_remove(&peer->link);
    if (peer->kind == PEER_GUEST) {
        env_timer_stop(p->env, &peer->timer);
    } else {
        p->events->disconnected(p->owner, peer->number);
    }
}

static void open_guest(struct peers *p, struct peer_conn *c)
{
    for (struct peer **guest = p->guests; guest < p->guests + PEER_GUESTS_MAX; guest++) {
        *guest = *guest != NULL ? *guest : peer_create(p, PEER_GUEST);
        if ((*guest)->conn == NULL) {
            (*guest)->conn = c;
            c->slot = *guest;
            env_timer_start(p->env, &(*guest)->timer, PEER_GUEST_MS);
            return;
        }
    }
    reached("peer: too many guests");
    peer_conn_close(c);
}

/* A dial that the other side may have opened already stays only if its dialler goes first. */
static void end_dials(struct peer_conn *c, struct peer *peer)
{
    struct peer *dialled = c->slot;
    if (dialled != NULL) {
        dialled->dial = NULL;
    }
    if (dialled != NULL && dialled->kind == PEER_SEED) {
        dial_later(dialled);
    }
    if (peer->dial != NULL && (!dials_first(peer) || !peer->dial->has_sent_proof)) {
        peer_conn_close(peer->dial);
        peer->dial = NULL;
    }
}

static void on_opened(struct peer_conn *c)
{
    struct peers *p = c->owner;
    if (c->number == 0) {
        open_guest(p, c);
        return;
    }
    struct peer *peer = peers_node(p, c->number);
    end_dials(c, peer);
    c->slot = peer;
    if (peer->conn != NULL) {
        reached("peer: second connection of a pair");
        peer_disconnect(peer);
        if (c->state != PEER_CONN_OPEN) {
            return; /* The disconnected() callback called peers_close. */
        }
    }
    peer->conn = c;
    c->flow.link.connection = ++p->opened_count;
    c->flow.link.round_trip_us = c->is_measured ? peer->lost_link.round_trip_us : 0;
    peer->opened_us = env_now_us(p->env);
    peer->refused_by_us.text[0] = '\0';
    peer->refused_us.text[0] = '\0';
    peer->unreached.text[0] = '\0';
    peer->unreached_us = 0;
    p->events->connected(p->owner, &c->theirs.about);
}

/* A guest that does not read gets no more than one answer. */
static void serve_guest(struct peers *p, struct peer *guest, struct bytes message)
{
    struct buf answer = buf_empty(PEER_MESSAGE_BYTES_MAX);
    if (peer_queue_is_empty(&guest->queue)) {
        p->guest = guest->conn;
        p->events->guest(p->owner, &guest->conn->theirs.about, message, &answer);
        p->guest = NULL;
    }
    struct bytes part = buf_bytes(&answer);
    if (part.size > 0 && guest->conn != NULL) {
        (void)peer_queue_add(&guest->queue, PEER_URGENT, &part, 1);
        peer_note_queued(guest);
    }
    buf_deinit(&answer);
}

void peers_audit_guest(const struct peers *p, const char *reason)
{
    audit_refusal(p, p->guest != NULL ? p->guest->caller : "", reason);
}

bool peers_guest_is_distant(const struct peers *p)
{
    return p->guest != NULL && p->guest->is_distant;
}

bool peers_guest_fits(const struct peers *p, const char *address)
{
    return p->guest == NULL || tls_conn_fits(p->guest->port, address);
}

static void on_received(struct peer_conn *c,
                        enum peer_class class,
                        struct bytes message,
                        struct buf *holder)
{
    struct peers *p = c->owner;
    struct peer *peer = c->slot;
    ensure(peer->conn == c);
    if (peer->kind == PEER_GUEST) {
        serve_guest(p, peer, message);
        return;
    }
    p->received = holder;
    p->events->received(p->owner, c->number, class, message);
    p->received = NULL;
}

/*
 * A connection that was stable is redialled at once. One that failed early is redialled after a
 * delay, or else two nodes that cannot agree would keep each other busy.
 */
static void lose(struct peer *peer)
{
    bool was_stable = env_now_us(peer->p->env) - peer->opened_us >= PEER_STABLE_MS * 1000u;
    peer_disconnect(peer);
    if (was_stable) {
        peer->retry_ms = PEER_RETRY_MS_MIN;
        peer_dial_soon(peer);
    } else {
        dial_later(peer);
    }
}

void peers_drop(struct peers *p, uint32_t number)
{
    if (peers_is_connected(p, number)) {
        lose(p->nodes[number]);
    }
}

static void on_failed(struct peer_conn *c, enum peer_failure failure, const char *why)
{
    struct peers *p = c->owner;
    struct peer *peer = peer_of(c);
    bool is_seed = peer != NULL && peer->kind == PEER_SEED;
    if (failure == PEER_FAILURE_UNREACHED && peer != NULL) {
        complain_of_address(peer, why);
    }
    if (is_seed) {
        redirect_seed(peer, failure, why);
    }
    bool is_refused = failure == PEER_FAILURE_REFUSED && !is_not_yet(why);
    if (is_refused || (failure == PEER_FAILURE_STRANGE && !is_seed)) {
        bool has_address = c->is_dialled && peer != NULL && peer->address != NULL;
        audit_refusal(p, has_address ? peer->address : c->caller, why);
    }
    if (is_refused && peer != NULL) {
        complain(peer, &peer->refused_by_us, "peer_refused", why);
    } else if (is_refused || (failure == PEER_FAILURE_STRANGE && !is_seed)) {
        complain_of_stranger(p, c->number, why);
    } else {
        env_log(p->env, ENV_LEVEL_DEBUG, "peer_failed node=%" PRIu32 " reason=%s", c->number, why);
    }
    if (peer != NULL && peer->dial == c) {
        peer->dial = NULL;
        peer->is_mute = failure == PEER_FAILURE_MUTE;
        /* If a plain dial follows, that one brings the answer to this call. */
        if (!peer->is_mute || tls_cluster(p->options.tls) != TLS_OPTIONAL) {
            peer->said = peer->says;
        }
        peer->says = PEER_FOUNDING_NONE;
        note_answer(peer);
        dial_later(peer);
    } else if (peer != NULL && peer->conn == c) {
        lose(peer);
    }
}

void peers_conn_closed(struct peer_conn *c)
{
    struct peers *p = c->owner;
    peer_conn_destroy(c);
    if (peers_are_closing(p) && list_is_empty(&p->conns)) {
        peers_end_closing(p); /* This comes last because it may destroy p. */
    }
}

static const struct peer_conn_events conn_events = {
    .greeted = on_greeted,
    .greets = peers_greets,
    .opened = on_opened,
    .received = on_received,
    .pinged = peers_conn_pinged,
    .measured = peers_conn_measured,
    .refused = on_refused,
    .failed = on_failed,
    .closed = peers_conn_closed,
};

/* ---- accepting ------------------------------------------------------------------------------- */

static void ignore(struct env_conn *port)
{
    (void)port;
}

static void ignore_bytes(struct env_conn *port, struct bytes bytes)
{
    (void)port;
    (void)bytes;
}

static const struct env_conn_events turned_away_events = {
    .read = ignore_bytes,
    .ended = ignore,
    .drained = ignore,
    .closed = ignore,
};

static unsigned count_strangers(const struct peers *p)
{
    unsigned count = 0;
    list_each(item, &p->conns) {
        const struct peer_conn *c = container_of(item, struct peer_conn, link);
        count +=
            !c->is_dialled && (c->state == PEER_CONN_GREETING || c->state == PEER_CONN_PROVING);
    }
    return count;
}

/* A caller on this machine comes from loopback, or from the address that it calls. */
static bool is_distant(const struct env_conn *port, const char *from)
{
    struct bytes host = address_host(bytes_of_text(from));
    return port->local != NULL && !address_host_is_loopback(host) &&
           !bytes_equal(host, address_host(bytes_of_text(port->local)));
}

void peers_accepted(struct env_listener *listener, struct env_conn *port, const char *from)
{
    struct peers *p = listener->owner;
    bool is_crowded = count_strangers(p) >= PEER_STRANGERS_MAX;
    if (peers_are_closing(p) || is_crowded) {
        port->events = &turned_away_events;
        port->owner = NULL;
        env_conn_close(port);
        if (is_crowded) {
            reached("peer: too many strangers");
            const char *why = "too many connections without a greeting";
            complain_of_stranger(p, 0, why);
            audit_refusal(p, from, why);
        }
        return;
    }
    struct peer_conn *c = peers_add_conn(p, port, NULL, &conn_events);
    c->is_distant = is_distant(port, from);
    (void)snprintf(c->caller, sizeof c->caller, "%s", from);
}
