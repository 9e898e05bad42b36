#include "base/config/listen.h"

/* clang-format off */
const struct listen_row listen_table[LISTEN_KIND_COUNT] = {
    [LISTEN_PLAIN] = {"--listen", "also", ENDPOINT_PLAIN, .partner = LISTEN_TLS},
    [LISTEN_TLS] = {"--tls-port", "with TLS",
        ENDPOINT_TLS, .partner = LISTEN_PLAIN, .is_tls = true},
    [LISTEN_CLUSTER] = {"--listen-cluster-clients", "for Cluster clients",
        ENDPOINT_CLUSTER, .partner = LISTEN_CLUSTER_TLS, .is_per_sibling = true},
    [LISTEN_CLUSTER_TLS] = {"--listen-cluster-clients-tls", "for Cluster clients with TLS",
        ENDPOINT_CLUSTER_TLS, .partner = LISTEN_CLUSTER, .is_tls = true, .is_per_sibling = true},
    [LISTEN_ZOOKEEPER] = {"--listen-zookeeper", "for ZooKeeper clients",
        ENDPOINT_COUNT, .partner = LISTEN_ZOOKEEPER_TLS},
    [LISTEN_ZOOKEEPER_TLS] = {"--listen-zookeeper-tls", "for ZooKeeper clients with TLS",
        ENDPOINT_COUNT, .partner = LISTEN_ZOOKEEPER, .is_tls = true},
    [LISTEN_SENTINEL] = {"--listen-sentinel", "as a Sentinel",
        ENDPOINT_SENTINEL, .partner = LISTEN_SENTINEL_TLS},
    [LISTEN_SENTINEL_TLS] = {"--listen-sentinel-tls", "as a Sentinel with TLS",
        ENDPOINT_SENTINEL_TLS, .partner = LISTEN_SENTINEL, .is_tls = true},
    [LISTEN_PEERS] = {"--listen-peers", NULL,
        ENDPOINT_COUNT, .partner = LISTEN_PEERS, .is_per_sibling = true},
};
/* clang-format on */
