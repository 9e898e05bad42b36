/* This is what the ZooKeeper connections of a node share. */
#ifndef FRONT_ZOOKEEPER_PORT_H
#define FRONT_ZOOKEEPER_PORT_H

#include "base/config/listen.h"
#include "gateway/call/call.h"
#include "gateway/session/server.h"
#include "planning/doctor/failures.h"
#include "planning/doctor/lockout.h"
#include "ports/front/zookeeper/ensemble.h"

struct watches;

/* The timeout that a client asks for is brought into this range. */
struct zk_timeouts {
    uint32_t min_ms;
    uint32_t max_ms;
};

/* All fields are borrowed. */
struct zk_port_options {
    const char *user;    /* Connections have its rights without a login. NULL if there is none. */
    struct notify *feed; /* of the tree's changes */
    struct zk_ensemble *ensemble;
    bool is_plain_closed;        /* --port 0 has closed an address that was given. */
    struct zk_timeouts timeouts; /* zeroed for the default */
    uint32_t packet_bytes_max;
};

/* One call at a time renews the leases of all sessions that need it. */
struct zk_renewals {
    struct call call;
    struct env_timer timer;
    struct list wanted; /* struct zk_client, for the next call */
    struct list asked;  /* those in the current call, in its order */
    uint64_t asked_us;
};

/* This is the state of lockout.c. */
struct zk_lockout {
    int64_t users_version; /* that `of_users` is about, if has_judged */
    enum lockout of_users;
    enum lockout logged;
    bool has_judged;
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
    uint32_t packet_bytes_max;
    struct list arriving;  /* struct zk_client with a part of a large packet, oldest first */
    uint32_t large_routed; /* large requests that the router has */
    struct zk_renewals renewals;
    struct list reports; /* see reports.c */
    struct buf scratch;
    const struct listen_addresses *listen;
    struct zk_ensemble *ensemble;
    struct list newcomers; /* struct zk_client, whose handshake or word waits */
    struct zk_traffic traffic;
    struct zk_lockout lockout;
    bool is_plain_closed;
    uint64_t outstanding; /* requests that the tree has yet to answer */
    uint64_t strangers;   /* new sessions of the current period that no login has followed */
    uint64_t period_end_us;
    uint64_t refusal_quiet_until_us[ZK_REFUSALS];
    /* No further failure of a cause is logged until then. */
    uint64_t quiet_until_us[FAILURE_ROUTINE + 1];
};

/* Returns NULL if the options name no address. */
struct zk_port *zk_port_create(struct server *server,
                               const struct listen_addresses *listen,
                               const struct zk_port_options *options);
/* Only frees memory, after server_deinit. Accepts NULL. */
void zk_port_destroy(struct zk_port *port);
/* Ends the waits that an outage or a backlog has made too long. Call it several times a second. */
void zk_port_tick(struct zk_port *port);

/* Logs "ZooKeeper <what>: <why>", but each cause only now and then. */
void zk_port_log(struct zk_port *port,
                 enum failure_cause cause,
                 const char *what,
                 struct bytes why,
                 const char *peer);
/* Reports a connection that has found no place. */
void zk_port_note_full(struct zk_port *port, const char *peer);
/* Judges the settings, and logs the result if it has changed. */
enum lockout zk_port_lockout(struct zk_port *port);
void zk_log_lockout(struct env *env, enum lockout lockout, struct bytes user);

/* These three accept NULL too. */
static inline bool zk_port_has_clients(const struct zk_port *port)
{
    return port != NULL && port->connections > 0;
}

bool zk_port_has_reports(const struct zk_port *port);
/* Sends no report any more. All connections must be closed. */
void zk_port_stop(struct zk_port *port);

#endif
