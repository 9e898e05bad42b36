/* This is the table of the kinds of ports at which a node listens, apart from the one for HTTP. */
#ifndef CONFIG_LISTEN_H
#define CONFIG_LISTEN_H

#include <stddef.h>

#include "base/endpoint.h"
#include "base/limits.h"

/* The ports for clients come first, and a node opens them in this order. */
enum listen_kind {
    LISTEN_PLAIN,
    LISTEN_TLS,
    LISTEN_CLUSTER,
    LISTEN_CLUSTER_TLS,
    LISTEN_ZOOKEEPER,
    LISTEN_ZOOKEEPER_TLS,
    LISTEN_SENTINEL,
    LISTEN_SENTINEL_TLS,
    LISTEN_PEERS, /* Without an address of this kind, the node binds its peer address. */
    LISTEN_KIND_COUNT
};

struct listen_row {
    const char *option;
    const char *log_words;    /* They follow "listening" in the log. */
    enum endpoint endpoint;   /* This is ENDPOINT_COUNT if the map does not announce the port. */
    enum listen_kind partner; /* It serves the same clients with the opposite of is_tls. */
    bool is_tls;
    bool is_per_sibling; /* Under --nodes each node has its own port, instead of a shared one. */
};

extern const struct listen_row listen_table[LISTEN_KIND_COUNT];

/* A Unix socket serves the same clients as LISTEN_PLAIN. */
struct listen_socket {
    const char *path; /* borrowed; NULL if the node has no such socket */
    uint32_t file_mode;
};

/* Each kind has a list of borrowed texts "host:port", which ends with NULL. */
struct listen_addresses {
    const char *at[LISTEN_KIND_COUNT][LIMIT_LISTEN_ADDRESSES + 1];
    struct listen_socket unix_socket;
};

/* Returns the addresses of this kind, or those of its partner if it has none. */
static inline const char *const *listen_either(const struct listen_addresses *l,
                                               enum listen_kind kind)
{
    return l->at[l->at[kind][0] != NULL ? kind : listen_table[kind].partner];
}

/* Returns the address by which logs and reports name the node. */
static inline const char *listen_first(const struct listen_addresses *l)
{
    const char *address = listen_either(l, LISTEN_PLAIN)[0];
    return address != NULL ? address : l->unix_socket.path;
}

#endif
