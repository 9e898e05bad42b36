/* This is what the ZooKeeper connections of a node share. */
#ifndef FRONT_ZOOKEEPER_PORT_H
#define FRONT_ZOOKEEPER_PORT_H

#include "gateway/call/call.h"
#include "gateway/session/server.h"

struct watches;

/* The timeout that a client asks for is brought into this range. */
struct zk_timeouts {
    uint32_t min_ms;
    uint32_t max_ms;
};

/* All fields are borrowed. */
struct zk_port_options {
    const char *const *listen; /* NULL-terminated, or NULL */
    const char *const *listen_tls;
    const char *user;    /* Connections have its rights without a login. NULL if there is none. */
    struct notify *feed; /* of the tree's changes */
    uint32_t node;
    struct zk_timeouts timeouts; /* zeroed for the default */
};

/* One call at a time renews the leases of all sessions that need it. */
struct zk_renewals {
    struct call call;
    struct env_timer timer;
    struct list wanted; /* struct zk_client, for the next call */
    struct list asked;  /* those in the current call, in its order */
    uint64_t asked_us;
};

/* This covers the requests that have gone to the tree since the start. */
struct zk_latency {
    uint64_t count;
    uint64_t sum_us;
    uint64_t min_us;
    uint64_t max_us;
};

/* These are the reasons for which a login ends its connection. */
enum zk_refusal {
    ZK_REFUSAL_SCHEME,
    ZK_REFUSAL_AUTH_IDS,
    ZK_REFUSAL_MECHANISM,
    ZK_REFUSAL_TOKEN,
    ZK_REFUSAL_USER,
    ZK_REFUSAL_PASSWORD,
    ZK_REFUSAL_SECRET,
    ZK_REFUSAL_RIGHTS,
    ZK_REFUSAL_LEVEL,
    ZK_REFUSALS,
};

struct zk_port {
    uint64_t connections;
    struct watches *watches;
    /* private */
    struct server *server;
    const char *user;
    struct zk_timeouts timeouts;
    struct omap attached; /* struct zk_client, by the id of its session */
    struct zk_renewals renewals;
    struct buf scratch;
    struct zk_latency latency;
    uint64_t outstanding; /* requests that the tree has yet to answer */
    uint32_t node;
    uint64_t strangers; /* new sessions of the current period that no login has followed */
    uint64_t period_end_us;
    uint64_t quiet_until_us; /* No further dropped connection is logged until then. */
    uint64_t refusal_quiet_until_us[ZK_REFUSALS];
};

/* Returns NULL if the options name no address. */
struct zk_port *zk_port_create(struct server *server, const struct zk_port_options *options);
/* Only frees memory, after server_deinit. Accepts NULL. */
void zk_port_destroy(struct zk_port *port);

#endif
