/* An endpoint is the address of a node for one kind of clients. */
#ifndef BASE_ENDPOINT_H
#define BASE_ENDPOINT_H

#include <stdbool.h>

/* The map has them in this order. */
enum endpoint {
    ENDPOINT_PLAIN,
    ENDPOINT_TLS,
    ENDPOINT_CLUSTER, /* for clients in Cluster mode */
    ENDPOINT_CLUSTER_TLS,
    ENDPOINT_SENTINEL, /* is only a Sentinel; from LEVEL_SENTINEL_PORTS on */
    ENDPOINT_SENTINEL_TLS,
    ENDPOINT_COUNT
};

static inline enum endpoint endpoint_of(bool is_cluster, bool is_tls)
{
    if (is_cluster) {
        return is_tls ? ENDPOINT_CLUSTER_TLS : ENDPOINT_CLUSTER;
    }
    return is_tls ? ENDPOINT_TLS : ENDPOINT_PLAIN;
}

#endif
