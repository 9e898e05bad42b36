/* This file sends requests to the tree's group, and keeps their replies in order (ZK-11). */
#include "base/assert.h"
#include "base/endian.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "command/znodes.h"
#include "gateway/session/foreign.h"
#include "ports/front/zookeeper/client.h"
#include "security/audit/log.h"

/* A reply starts with its length, xid, zxid and error. */
#define HEAD_BYTES 20u

static struct zk_request *request_of(struct list *link)
{
    return container_of(link, struct zk_request, link);
}

static struct zk_request *create(struct zk_client *z, int32_t xid, size_t kept_bytes)
{
    struct zk_request *r = mem_alloc(sizeof *r + kept_bytes);
    *r = (struct zk_request){.client = z, .xid = xid, .kept_bytes = kept_bytes};
    z->kept_bytes += kept_bytes;
    buf_init(&r->reply, BUF_UNBOUNDED); /* The router bounds replies. */
    list_append(&z->requests, &r->link);
    session_hold(&z->connection->session);
    return r;
}

static void destroy(struct zk_request *r)
{
    if (r->paths != NULL) {
        zk_audit_forget(r);
    }
    r->client->kept_bytes -= r->kept_bytes;
    r->client->logged.count -= r->verb == ZK_VERB_LOGGED_READ ? 1 : 0;
    list_remove(&r->link);
    buf_deinit(&r->reply);
    mem_free(r);
}

void zk_destroy_requests(struct zk_client *z)
{
    list_drain(link, &z->requests) {
        destroy(request_of(link));
    }
}

static void finish(struct zk_request *r)
{
    r->is_done = true;
    r->client->connection->session.reply_bytes += r->reply.size;
}

/* ---- replies --------------------------------------------------------------------------------- */

static void write_reply(struct zk_client *z,
                        struct zk_request *r,
                        const struct watcher_reply *reply)
{
    uint8_t head[HEAD_BYTES];
    put_u32_be(head, (uint32_t)(HEAD_BYTES - sizeof(int32_t) + reply->body.size));
    put_u32_be(head + 4, (uint32_t)r->xid);
    put_u64_be(head + 8, reply->zxid);
    put_u32_be(head + 16, (uint32_t)reply->error);
    if (reply->body.size > LIMIT_ZNODE_REQUEST_BYTES) {
        zk_output_in_place(r, bytes_of(head, sizeof head), reply->body);
    } else {
        output_append(&z->connection->output, bytes_of(head, sizeof head));
        output_append(&z->connection->output, reply->body);
    }
    z->port->server->stats->zookeeper_sent++;
    zk_count_sent(z, HEAD_BYTES + reply->body.size);
    z->has_reply = true;
}

void zk_write_ping_reply(struct zk_client *z)
{
    struct zk_request ping = {.client = z, .xid = ZK_XID_PING};
    write_reply(z, &ping, &(struct watcher_reply){.zxid = z->zxid});
}

static enum failure_cause cause_of(enum zk_verdict verdict)
{
    switch (verdict) {
    case ZK_VERDICT_EXPIRED:
        return FAILURE_EXPIRY;
    case ZK_VERDICT_MOVED:
        return FAILURE_ROUTINE;
    case ZK_VERDICT_AHEAD:
    case ZK_VERDICT_BUSY:
    case ZK_VERDICT_NO_MEMORY:
        return FAILURE_ZOOKEEPER;
    case ZK_VERDICT_DONE:
    case ZK_VERDICT_HOLE:
    case ZK_VERDICT_TOO_LARGE:
    case ZK_VERDICT_END:
        break;
    }
    return FAILURE_UNAVAILABLE;
}

/* A lost connection is the protocol's only way to say "unknown". The earlier replies still leave.
 */
static void cut(const struct zk_request *r, enum zk_verdict verdict)
{
    static const char *const reasons[ZK_VERDICT_END + 1] = {
        [ZK_VERDICT_DONE] = "the answer to its handshake is malformed",
        [ZK_VERDICT_EXPIRED] = "its session has ended",
        [ZK_VERDICT_MOVED] = "its session has moved",
        [ZK_VERDICT_HOLE] = "an earlier write is missing",
        [ZK_VERDICT_AHEAD] = "it has seen a later zxid, perhaps of another cluster",
        [ZK_VERDICT_BUSY] = "no session can begin now",
        [ZK_VERDICT_TOO_LARGE] = "a read cannot be sent again",
        [ZK_VERDICT_NO_MEMORY] = ("there is no room for more sessions " MEMORY_HINT),
        [ZK_VERDICT_END] = "a reply is lost",
    };
    struct zk_client *z = r->client;
    struct session *session = &z->connection->session;
    struct bytes reply = buf_bytes(&r->reply);
    struct resp_value error;
    bool has_text = reply_is_error(reply) && resp_value_read(&reply, &error) == STATUS_OK;
    struct bytes why = has_text ? error.text : bytes_of_text(reasons[verdict]);
    const char *closure = z->id == 0 ? zk_why_no_session(z->port, verdict) : NULL;
    zk_note_drop(z,
                 has_text ? failure_cause_of_error(error.text) : cause_of(verdict),
                 closure != NULL ? bytes_of_text(closure) : why);
    session_cut(session);
    z->phase = z->phase == ZK_PHASE_LEAVING ? ZK_PHASE_ATTACHED : z->phase;
}

/* Such a write has certainly had no effect, so its client can stay, and delete something. */
static bool lacks_space(const struct zk_request *r, enum zk_verdict verdict)
{
    return r->verb == ZK_VERB_WRITE && r->route.outcome != ROUTER_UNKNOWN &&
           (reply_kind_of(buf_bytes(&r->reply)) == REPLY_NO_SPACE ||
            (verdict == ZK_VERDICT_HOLE && r->client->has_hole));
}

static bool is_listening(const struct session *session)
{
    return !session->is_closing && !session->is_cut;
}

/* Returns true if no copy of a finished request has had an effect, or ever will. */
static bool may_repeat(const struct zk_request *r)
{
    struct zk_answer answer;
    if (r->verb == ZK_VERB_READ) {
        return true;
    }
    if (zk_answer_read(buf_bytes(&r->reply), &answer)) {
        return answer.verdict == ZK_VERDICT_HOLE || answer.verdict == ZK_VERDICT_TOO_LARGE;
    }
    return r->route.outcome != ROUTER_UNKNOWN &&
           reply_kind_of(buf_bytes(&r->reply)) == REPLY_NO_SPACE;
}

/* Void replies go at once, because nothing else bounds them. */
static void discard_reply(struct zk_request *r)
{
    struct session *session = &r->client->connection->session;
    if (is_listening(session) && !may_repeat(r)) {
        cut(r, ZK_VERDICT_END);
    }
    session->reply_bytes -= r->reply.size;
    buf_clear(&r->reply, 0);
}

/* Returns false, like deliver, unless the connection is cut. */
static bool repeat_when_idle(struct zk_client *z)
{
    struct session *session = &z->connection->session;
    if (!z->logged.must_repeat) {
        z->logged.must_repeat = true;
        list_each(link, &z->requests) {
            if (request_of(link)->is_done && request_of(link)->verb != 0) {
                discard_reply(request_of(link));
            }
        }
    }
    if (is_listening(session) && session->pipeline.is_dropped) {
        cut(request_of(z->requests.next), ZK_VERDICT_TOO_LARGE);
    }
    if (is_listening(session) && z->routed == 0) {
        zk_repeat_requests(z);
    }
    return !is_listening(session);
}

/* Returns false if the reply has to wait for the events that come before it, or is void. */
static bool deliver(struct zk_client *z, struct zk_request *r)
{
    struct watcher_reply reply = {z->zxid, r->error, buf_bytes(&r->reply)};
    struct zk_answer answer;
    if (r->verb == 0) {
        if (!zk_ping_was_answered(z, r)) {
            write_reply(z, r, &reply);
        }
        return true;
    }
    if (r->verb == ZK_VERB_LOGGED_READ && (z->logged.must_repeat || may_repeat(r))) {
        return repeat_when_idle(z);
    }
    if (!zk_answer_read(buf_bytes(&r->reply), &answer)) {
        answer = (struct zk_answer){.verdict = ZK_VERDICT_END};
    }
    if (z->word != NULL) {
        zk_word_take(z, &answer);
        return true;
    }
    if (z->phase == ZK_PHASE_ATTACHING) {
        if (!zk_handshake_end(z, &answer)) {
            cut(r, answer.verdict);
        }
        return true;
    }
    if (answer.verdict == ZK_VERDICT_DONE) {
        reply = (struct watcher_reply){answer.zxid, answer.error, answer.body};
    } else if (lacks_space(r, answer.verdict)) {
        reply = (struct watcher_reply){.zxid = z->zxid, .error = ZK_SYSTEM_ERROR};
        z->has_hole = true;
    } else {
        cut(r, answer.verdict);
        return true;
    }
    if (!watcher_reply(&z->watcher, &reply)) {
        return false;
    }
    z->zxid = reply.zxid;
    bool is_numbered = r->verb == ZK_VERB_WRITE || r->verb == ZK_VERB_LOGGED_READ;
    z->writes_done += is_numbered && answer.verdict == ZK_VERDICT_DONE ? 1 : 0;
    z->phase = r->verb == ZK_VERB_CLOSE ? ZK_PHASE_DETACHED : z->phase;
    write_reply(z, r, &reply);
    return true;
}

bool zk_awaits_feed(const struct zk_client *z)
{
    return !list_is_empty(&z->requests) && request_of(z->requests.next)->is_done &&
           !z->logged.must_repeat;
}

void zk_move_replies(struct zk_client *z)
{
    struct session *session = &z->connection->session;
    uint64_t count = session->request_count;
    while (!list_is_empty(&z->requests)) {
        struct zk_request *r = request_of(z->requests.next);
        if (!r->is_done || (is_listening(session) && !deliver(z, r))) {
            break;
        }
        session->reply_bytes -= r->reply.size;
        destroy(r);
        z->pings.looks = 0;
        session_let_go(session);
    }
    if (session->request_count == count || !is_listening(session) || z->id == 0) {
        return;
    }
    watcher_flush(&z->watcher);
    if (list_is_empty(&z->requests)) {
        z->writes_sent = z->writes_done;
        z->has_hole = false;
        session_wait_resume(session, AWAIT_FRONT);
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static void on_routed(struct router_request *route)
{
    struct zk_request *r = container_of(route, struct zk_request, route);
    struct zk_client *z = r->client;
    struct session *session = &z->connection->session;
    ensure(route->outcome != ROUTER_MOVED); /* No split moves the tree (ZK-4). */
    uint64_t now_us =
        route->answered_us != 0 ? route->answered_us : env_now_us(session->server->env);
    zk_count_answer(r, now_us);
    if (r->paths != NULL) {
        zk_audit_answer(r);
    }
    z->routed--;
    z->port->large_routed -= r->is_large ? 1 : 0;
    finish(r);
    if (z->logged.must_repeat) {
        discard_reply(r);
    }
    zk_move_replies(z);
    session_settle(session);
}

void zk_route(struct zk_request *r, const struct zk_order *order)
{
    struct zk_client *z = r->client;
    struct session *session = &z->connection->session;
    struct buf *encoded = &z->port->scratch;
    const struct command *command = zk_carrier(order);
    bool keeps = r->kept_bytes > 0;
    r->is_large = order->body.size > LIMIT_ZNODE_REQUEST_BYTES;
    bool gives = r->is_large && !keeps;
    r->args[0] = bytes_of_text(command->name);
    if (gives) {
        r->args[1] = zk_encode_in_input(z, order, encoded);
    } else {
        zk_order_append(encoded, order);
        ensure(!keeps || r->kept_bytes == encoded->size);
        r->args[1] = keeps ? bytes_copy(r->kept, buf_bytes(encoded)) : buf_bytes(encoded);
    }
    r->verb = order->verb;
    r->is_done = false;
    z->logged.count += order->verb == ZK_VERB_LOGGED_READ ? 1 : 0;
    z->routed++;
    z->port->large_routed += r->is_large ? 1 : 0;
    z->port->outstanding += z->word == NULL ? 1 : 0;
    r->route = (struct router_request){
        .command = command,
        .args = r->args,
        .arg_count = COUNT_OF(r->args),
        .keeps_args = keeps && r->kept_bytes <= ZK_SHORT_READ_BYTES,
        .resp = 2,
        .pipeline = &session->pipeline,
        .reply = &r->reply,
        .memory = gives ? encoded : NULL,
        .arrived_us = session->taken_us,
        .done = on_routed,
    };
    router_submit(session->server->router, &r->route);
    buf_clear(encoded, ZK_SCRATCH_BYTES_KEPT);
}

void zk_submit(struct zk_client *z, int32_t xid, const struct zk_order *order)
{
    size_t size = zk_order_size(order);
    bool may_ride = order->verb == ZK_VERB_READ && size <= ZK_SHORT_READ_BYTES;
    bool may_be_void = order->verb == ZK_VERB_LOGGED_READ || z->logged.count > 0;
    struct zk_request *r = create(z, xid, may_ride || may_be_void ? size : 0);
    r->taken_us = z->connection->session.taken_us;
    if (audit_is_on(z->port->server->env)) {
        zk_audit_request(r, order);
    }
    zk_route(r, order);
}

void zk_answer(struct zk_client *z, int32_t xid, int32_t error, struct bytes body)
{
    struct zk_request *r = create(z, xid, 0);
    r->error = error;
    z->port->traffic.counts[ZK_COUNT_AUTH_FAILED] += error == ZK_AUTH_FAILED ? 1 : 0;
    buf_append_bytes(&r->reply, body);
    finish(r);
    zk_move_replies(z);
}
