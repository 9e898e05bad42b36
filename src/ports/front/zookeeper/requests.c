/* This file cuts the input into packets, admits them, and starts a request for each. */
#include "base/level.h"
#include "gateway/session/foreign.h"
#include "model/znode/acl.h"
#include "model/znode/znode.h"
#include "ports/front/zookeeper/client.h"

#define LENGTH_BYTES sizeof(int32_t)

struct packet {
    int32_t xid;
    int32_t opcode;
    struct bytes request; /* from the opcode on */
    struct bytes body;
};

/* The functions that take a packet return false if it has to wait, or the connection is closed. */

static bool refuse_input(struct zk_client *z, const char *why)
{
    struct session *session = &z->connection->session;
    z->port->server->stats->protocol_errors++;
    zk_note_drop(z, FAILURE_PROTOCOL, bytes_of_text(why));
    session->client.must_close = true;
    return false;
}

static void note_error(struct zk_client *z, enum zk_error error)
{
    const struct session *session = &z->connection->session;
    if (error == ZK_NO_AUTH) {
        zk_note_no_rights(z);
    } else if (error == ZK_UNIMPLEMENTED) {
        session_note_failure(session, FAILURE_PROTOCOL, "its request is of an unknown type");
    }
}

static bool answer(struct zk_client *z, const struct packet *p, enum zk_error error)
{
    note_error(z, error);
    zk_answer(z, p->xid, error, bytes_of(NULL, 0));
    return true;
}

static bool answer_last(struct zk_client *z, const struct packet *p, enum zk_error error)
{
    z->connection->session.client.must_close = true;
    return answer(z, p, error);
}

bool zk_await_cluster(struct zk_client *z)
{
    struct session *session = &z->connection->session;
    enum admission admission = session_await_cluster(session, LEVEL_ZOOKEEPER);
    if (admission == ADMISSION_REFUSED) {
        zk_client_drop(z,
                       session->server->level < LEVEL_ZOOKEEPER ? FAILURE_ZOOKEEPER
                                                                : FAILURE_UNAVAILABLE,
                       zk_why_no_cluster(session->server));
    }
    return admission == ADMISSION_GRANTED;
}

/* ---- auth ids ------------------------------------------------------------------------------ */

static bool refuse_auth(struct zk_client *z, const struct packet *p, enum zk_refusal why)
{
    zk_refuse_login(z, why, (struct bytes){0});
    return answer(z, p, ZK_AUTH_FAILED);
}

/* As in ZooKeeper, a wrong password is no error, but just another auth id. */
static bool take_auth(struct zk_client *z, const struct packet *p)
{
    struct bytes scheme;
    struct bytes secret;
    if (!zk_auth_read(p->body, &scheme, &secret)) {
        return refuse_input(z, "its login is malformed");
    }
    if (bytes_equal_text(scheme, "ip") ||
        (bytes_equal_text(scheme, "x509") && zk_identify_by_certificate(z))) {
        return answer(z, p, ZK_OK);
    }
    if (!bytes_equal_text(scheme, "digest") || secret.data == NULL) {
        return refuse_auth(z, p, ZK_REFUSAL_SCHEME);
    }
    if (!zk_log_in(z, secret)) {
        return false;
    }
    return znode_auth_id_add_digest(&z->auth_ids, secret) ? answer(z, p, ZK_OK)
                                                          : refuse_auth(z, p, ZK_REFUSAL_AUTH_IDS);
}

static bool take_who_am_i(struct zk_client *z, const struct packet *p)
{
    struct buf body = buf_empty(BUF_UNBOUNDED);
    znode_who_am_i(buf_bytes(&z->auth_ids), &body);
    zk_answer(z, p->xid, ZK_OK, buf_bytes(&body));
    buf_deinit(&body);
    return true;
}

/* ---- the tree -------------------------------------------------------------------------------- */

static bool forward(struct zk_client *z, const struct packet *p, enum zk_verb verb)
{
    if (!watcher_request(&z->watcher, p->opcode, p->body)) {
        session_wait_begin(&z->connection->session, AWAIT_FRONT, NULL);
        return false;
    }
    struct zk_order order = {.verb = verb, .session = z->id, .version = z->version};
    if (verb == ZK_VERB_READ) {
        z->port->server->stats->zookeeper_reads++;
    } else {
        z->port->server->stats->zookeeper_writes++;
    }
    if (verb == ZK_VERB_CLOSE) {
        z->phase = ZK_PHASE_LEAVING;
        z->connection->session.client.must_close = true;
    } else {
        order.auth_ids = buf_bytes(&z->auth_ids);
        order.body = p->request;
    }
    zk_number_order(z, &order);
    zk_submit(z, p->xid, &order);
    return true;
}

static bool take_for_tree(struct zk_client *z, const struct packet *p)
{
    enum znode_access access = p->opcode < ZK_LOAD ? znode_access_of(p->request) : ZNODE_FOREIGN;
    if (access == ZNODE_FOREIGN) {
        return answer_last(z, p, ZK_UNIMPLEMENTED);
    }
    if (!zk_await_cluster(z)) {
        return false;
    }
    bool reads = access == ZNODE_READS;
    if (session_use_right(&z->connection->session, reads ? TREE_RIGHT_READ : TREE_RIGHT_WRITE)) {
        return forward(z, p, reads ? ZK_VERB_READ : ZK_VERB_WRITE);
    }
    /* Clients ignore the reply to setWatches, and would wait for their events for ever. */
    bool restores = p->opcode == ZK_SET_WATCHES || p->opcode == ZK_SET_WATCHES2;
    return restores ? answer_last(z, p, ZK_NO_AUTH) : answer(z, p, ZK_NO_AUTH);
}

/* ---- packets --------------------------------------------------------------------------------- */

static bool take_request(struct zk_client *z, struct bytes bytes)
{
    struct decoder d = decoder_of(bytes);
    struct packet p = {.xid = jute_i32(&d)};
    p.request = d.rest;
    p.opcode = jute_i32(&d);
    p.body = d.rest;
    if (d.has_failed) {
        return refuse_input(z, "a request has no header");
    }
    switch (p.opcode) {
    case ZK_PING:
        z->port->server->stats->zookeeper_pings++;
        p.xid = ZK_XID_PING;
        return answer(z, &p, ZK_OK);
    case ZK_CLOSE:
        return zk_close_may_begin(z) && forward(z, &p, ZK_VERB_CLOSE);
    case ZK_AUTH:
        return take_auth(z, &p);
    case ZK_SASL:
        return zk_sasl_take(z, p.xid, p.body);
    case ZK_WHO_AM_I:
        return take_who_am_i(z, &p);
    case ZK_RECONFIG:
        return answer(z, &p, ZK_RECONFIG_DISABLED);
    default:
        return take_for_tree(z, &p);
    }
}

bool zk_take_next(struct zk_client *z)
{
    struct connection *c = z->connection;
    if (z->phase == ZK_PHASE_ATTACHING || z->has_hole || zk_logged_reads_hold(z)) {
        session_wait_begin(&c->session, AWAIT_FRONT, NULL);
        return false;
    }
    if (!session_take_turn(&c->session) || (z->search.is_open && !zk_seek_login(z))) {
        return false;
    }
    z->word = z->phase == ZK_PHASE_NEW ? zk_word_find(input_front(&c->input)) : NULL;
    if (z->word != NULL) {
        zk_word_begin(z);
        return false;
    }
    struct decoder d = decoder_of(input_front(&c->input));
    size_t size = (uint32_t)jute_i32(&d);
    if (!d.has_failed && !zk_admit_size(z, size)) {
        return false;
    }
    if (d.has_failed || d.rest.size < size) {
        zk_await_rest(z, size);
        return false;
    }
    struct bytes packet = bytes_of(d.rest.data, size);
    bool is_handshake = z->phase == ZK_PHASE_NEW;
    /* A large packet is gone once it is taken. */
    int32_t xid = is_handshake ? 0 : jute_i32(&d);
    int32_t opcode = is_handshake ? ZK_OPCODE_OF_HANDSHAKE : jute_i32(&d);
    if (!(is_handshake ? zk_handshake_begin(z, packet) : take_request(z, packet))) {
        return false;
    }
    z->access.has_spoken = !is_handshake;
    zk_count_received(z, size, xid, opcode);
    z->heard_us = c->session.taken_us;
    input_take(&c->input, z->arrival.is_given ? 0 : LENGTH_BYTES + size);
    if (size > LIMIT_ZNODE_REQUEST_BYTES) {
        zk_end_arrival(z);
    }
    return true;
}
