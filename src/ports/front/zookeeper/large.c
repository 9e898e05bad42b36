/*
 * This file limits the size of packets, and handles the *large* ones, which only a raised
 * --zookeeper-max-buffer lets in. Only the gateway knows that option, so nodes may differ in it
 * (ZK-29). A large packet takes long to arrive, holds much memory meanwhile, and would stall the
 * loop if it were copied into fresh memory.
 */
#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "gateway/session/foreign.h"
#include "model/format/entry.h"
#include "ports/front/zookeeper/client.h"

/* The length and the xid precede the body of an order. */
#define PACKET_HEAD_BYTES 8u
/* Nothing announces that memory is free again, so waiting packets look at this interval. */
#define RETRY_MS 50u
/* So many blocks that were read ahead join their packet in one turn. */
#define REFILLS_MAX 16u

/* ---- the limit ------------------------------------------------------------------------------- */

static bool refuse(struct zk_client *z, enum failure_cause cause, size_t size, const char *why)
{
    char text[FAILURE_TEXT_BYTES];
    (void)snprintf(text, sizeof text, "a packet of %zu bytes %s", size, why);
    z->port->server->stats->protocol_errors++;
    zk_note_drop(z, cause, bytes_of_text(text));
    z->connection->session.client.must_close = true;
    return false;
}

static bool await_level(struct zk_client *z, size_t size)
{
    enum admission admission = session_await_cluster(&z->connection->session, LEVEL_LARGE_ZNODES);
    if (admission == ADMISSION_REFUSED) {
        reached("zookeeper: a large packet comes before its level");
        return refuse(z,
                      FAILURE_ZOOKEEPER_PACKET,
                      size,
                      "is too long: --zookeeper-max-buffer counts once all nodes are upgraded");
    }
    return admission == ADMISSION_GRANTED;
}

bool zk_admit_size(struct zk_client *z, size_t size)
{
    size_t most = z->port->packet_bytes_max;
    if (size > INT32_MAX || (z->id == 0 && size > LIMIT_STRANGER_BYTES)) {
        if (z->phase == ZK_PHASE_NEW && zk_refuse_tls(z, input_front(&z->connection->input))) {
            return false;
        }
        return refuse(z, FAILURE_PROTOCOL, size, "is too long, or of another protocol");
    }
    if (size > most) {
        char why[sizeof "is beyond --zookeeper-max-buffer 18446744073709551615"];
        (void)snprintf(why, sizeof why, "is beyond --zookeeper-max-buffer %zu", most);
        return refuse(z, FAILURE_ZOOKEEPER_PACKET, size, why);
    }
    if (size > LIMIT_STRANGER_BYTES && session_is_stranger(&z->connection->session)) {
        return refuse(z, FAILURE_LOGIN, size, "is too long for a client that has not logged in");
    }
    return size <= LIMIT_ZNODE_REQUEST_BYTES || z->port->server->level >= LEVEL_LARGE_ZNODES ||
           await_level(z, size);
}

/* ---- arriving -------------------------------------------------------------------------------- */

static void on_retry(struct env_timer *timer)
{
    struct zk_client *z = container_of(timer, struct zk_client, arrival.timer);
    session_wait_resume(&z->connection->session, AWAIT_FRONT);
}

/*
 * Halves of many packets could fill the budget, and then none would ever be complete. So when
 * memory is short, only the oldest is read, and only once those before it are answered.
 */
static bool must_yield(struct zk_client *z)
{
    struct zk_port *port = z->port;
    if (list_is_empty(&z->arrival.link)) {
        list_append(&port->arriving, &z->arrival.link);
    }
    return (port->arriving.next != &z->arrival.link || port->large_routed > 0) &&
           server_memory(port->server) > front_budget(z->connection->front) / 4;
}

void zk_await_rest(struct zk_client *z, size_t size)
{
    struct connection *c = z->connection;
    /* The client's pings are behind a long packet, so each part of it counts as one (ZK-10). */
    if (size > INPUT_BLOCK_BYTES) {
        z->heard_us = c->session.taken_us;
    }
    if (size > LIMIT_ZNODE_REQUEST_BYTES && must_yield(z)) {
        reached("zookeeper: a large packet waits for memory");
        z->arrival.timer.cb = on_retry;
        env_timer_start(z->port->server->env, &z->arrival.timer, RETRY_MS);
        session_wait_begin(&c->session, AWAIT_FRONT, NULL);
        return;
    }
    for (unsigned i = 0; i < REFILLS_MAX && input_front(&c->input).size < sizeof(int32_t) + size &&
                         input_refill(&c->input);
         i++) {
    }
}

void zk_end_arrival(struct zk_client *z)
{
    list_remove(&z->arrival.link);
    z->arrival.is_given = false;
    env_timer_stop(z->port->server->env, &z->arrival.timer);
}

/* ---- sparing copies -------------------------------------------------------------------------- */

struct bytes zk_encode_in_input(struct zk_client *z, const struct zk_order *order, struct buf *out)
{
    struct input *input = &z->connection->input;
    struct zk_order head = *order;
    size_t size = order->body.size;
    ensure(order->body.data == input_front(input).data + PACKET_HEAD_BYTES);
    reached("zookeeper: a large packet becomes its order");
    input_give(input, PACKET_HEAD_BYTES + size, out);
    z->arrival.is_given = true;

    head.body.size = 0;
    size_t from = out->size - size;
    size_t to = ENTRY_JOIN_BYTES + zk_order_size(&head);
    (void)buf_reserve(out, to);
    memmove(out->data + to, out->data + from, size);
    out->size = ENTRY_JOIN_BYTES;
    zk_order_append(out, &head);
    buf_extend(out, size);
    return bytes_from(buf_bytes(out), ENTRY_JOIN_BYTES);
}

void zk_output_in_place(struct zk_request *r, struct bytes head, struct bytes body)
{
    struct connection *c = r->client->connection;
    size_t at = (size_t)(body.data - r->reply.data);
    ensure(at >= head.size && at + body.size <= r->reply.size);
    reached("zookeeper: a large reply is not copied");
    c->session.reply_bytes -= r->reply.size;
    r->reply.size = at + body.size;
    buf_skip_front(&r->reply, at - head.size);
    bytes_copy(r->reply.data, head);
    output_take(&c->output, &r->reply);
}
