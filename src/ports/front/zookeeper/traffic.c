#include "ports/front/zookeeper/traffic.h"

#include "ports/front/zookeeper/client.h"

struct zk_traffic zk_traffic_of(const struct zk_port *port)
{
    struct zk_traffic t = port->traffic;
    t.counts[ZK_COUNT_CONNECTIONS] = port->connections;
    t.counts[ZK_COUNT_OUTSTANDING] = port->outstanding;
    t.counts[ZK_COUNT_WATCHES] = watches_count(port->watches).watches;
    return t;
}

void zk_traffic_reset(struct zk_port *port)
{
    port->traffic = (struct zk_traffic){0};
}

void zk_traffic_add(struct zk_traffic *t, const struct zk_traffic *other)
{
    for (size_t i = 0; i < ZK_COUNT_END; i++) {
        t->counts[i] += other->counts[i];
    }
    extremes_merge(&t->read_us, &other->read_us);
    extremes_merge(&t->write_us, &other->write_us);
    extremes_merge(&t->reply_bytes, &other->reply_bytes);
}

void zk_traffic_append(struct buf *out, const struct zk_traffic *t)
{
    for (size_t i = 0; i < ZK_COUNT_END; i++) {
        buf_append_u64(out, t->counts[i]);
    }
    extremes_append(out, &t->read_us);
    extremes_append(out, &t->write_us);
    extremes_append(out, &t->reply_bytes);
}

void zk_traffic_decode(struct decoder *d, struct zk_traffic *out)
{
    for (size_t i = 0; i < ZK_COUNT_END; i++) {
        out->counts[i] = decode_u64(d);
    }
    extremes_decode(d, &out->read_us);
    extremes_decode(d, &out->write_us);
    extremes_decode(d, &out->reply_bytes);
}

void zk_count_received(struct zk_client *z, size_t bytes, int32_t xid, int32_t opcode)
{
    z->port->traffic.counts[ZK_COUNT_HANDSHAKES] += opcode == ZK_OPCODE_OF_HANDSHAKE ? 1 : 0;
    z->port->traffic.counts[ZK_COUNT_RECEIVED]++;
    z->port->traffic.counts[ZK_COUNT_RECEIVED_BYTES] += sizeof(int32_t) + bytes;
    z->traffic.received++;
    z->traffic.opcode = opcode;
    if (xid >= 0) {
        z->traffic.xid = xid;
    }
}

void zk_count_sent(struct zk_client *z, size_t bytes)
{
    z->port->traffic.counts[ZK_COUNT_SENT]++;
    extremes_add(&z->port->traffic.reply_bytes, bytes);
    z->traffic.sent++;
}

void zk_count_answer(const struct zk_request *r, uint64_t now_us)
{
    struct zk_client *z = r->client;
    struct zk_traffic *t = &z->port->traffic;
    if (z->word != NULL) {
        return; /* A monitor is not to measure itself. */
    }
    bool reads = r->verb == ZK_VERB_READ || r->verb == ZK_VERB_LOGGED_READ;
    z->port->outstanding--;
    extremes_add(reads ? &t->read_us : &t->write_us, now_us - r->taken_us);
    extremes_add(&z->traffic.latency_us, now_us - r->taken_us);
    z->traffic.answered_us = now_us;
}
