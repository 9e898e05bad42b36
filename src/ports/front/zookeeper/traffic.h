/* These are the figures about a port's clients. Siblings share a port, so they add theirs up. */
#ifndef FRONT_ZOOKEEPER_TRAFFIC_H
#define FRONT_ZOOKEEPER_TRAFFIC_H

#include "base/metrics/extremes.h"

/* Siblings are of one build, so the order of these may change. */
enum zk_count {
    ZK_COUNT_RECEIVED,
    ZK_COUNT_SENT,
    ZK_COUNT_RECEIVED_BYTES,
    ZK_COUNT_HANDSHAKES,
    ZK_COUNT_DROPPED,
    ZK_COUNT_REJECTED, /* at maxclients */
    ZK_COUNT_UNSERVED, /* closed in an outage */
    ZK_COUNT_AUTH_FAILED,
    /* The rest are gauges, which only zk_traffic_of fills in. */
    ZK_COUNT_CONNECTIONS,
    ZK_COUNT_OUTSTANDING,
    ZK_COUNT_WATCHES,
    ZK_COUNT_END,
};

struct zk_traffic {
    uint64_t counts[ZK_COUNT_END];
    struct extremes read_us;
    struct extremes write_us;
    struct extremes reply_bytes;
};

/* This is what `cons` shows of a connection, since its start or the last `crst`. */
struct zk_client_traffic {
    struct extremes latency_us;
    uint64_t received;
    uint64_t sent;
    uint64_t answered_us; /* when the tree last answered it */
    int32_t opcode;       /* of the last packet; 0 if there was none */
    int32_t xid;          /* the last that the client has chosen */
};

struct zk_port;

struct zk_traffic zk_traffic_of(const struct zk_port *port);
void zk_traffic_reset(struct zk_port *port);
void zk_traffic_add(struct zk_traffic *t, const struct zk_traffic *other);
void zk_traffic_append(struct buf *out, const struct zk_traffic *t);
void zk_traffic_decode(struct decoder *d, struct zk_traffic *out);

#endif
