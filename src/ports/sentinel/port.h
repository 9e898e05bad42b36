/*
 * This is the port that is only a Sentinel. It may be open to those who must not use the cluster,
 * so its clients get no session. The handlers of its few commands run on a server of its own, with
 * one user and a pub/sub without links. Nothing leads from there to the data (SENTINEL-5), and
 * nothing waits for a majority.
 */
#ifndef NODE_SENTINEL_PORT_H
#define NODE_SENTINEL_PORT_H

#include "command/admin/clients.h"
#include "gateway/session/failures.h"
#include "ports/front/front.h"
#include "ports/sentinel/internal.h"
#include "security/acl/acl.h"

struct sentinel_port {
    struct sentinel *sentinel;
    struct env *env;
    struct command_server facts;
    struct command_clients clients;
    struct acl acl;
    struct client *caller;                                      /* whose command runs, or NULL */
    struct front_listener listeners[2][LIMIT_LISTEN_ADDRESSES]; /* without and with TLS */
    struct list connections;
    struct list dirty; /* connections that have work, in the order of their turns */
    struct env_timer again;
    uint32_t max_clients;
    uint32_t connected;     /* without those that are closing */
    uint64_t memory;        /* Invariant: this and the next are sums over the connections. */
    uint64_t subscriptions; /* as of each one's last command */
    uint64_t accepted;
    uint64_t rejected;
    uint64_t commands;
    bool is_closed;
};

/* port.c */
void sentinel_port_flush(struct sentinel_port *p);
/* Only frees memory. Accepts NULL. */
void sentinel_port_destroy(struct sentinel_port *p);

/* port_commands.c */
void sentinel_port_init_facts(struct sentinel_port *p);
/*
 * Appends the whole reply to a command that has at least a name, and returns 0. Or it returns after
 * how many ms the command is to be run again.
 */
uint32_t sentinel_port_run(struct sentinel_port *p,
                           struct client *client,
                           const struct bytes *args,
                           size_t arg_count,
                           struct buf *out);

/* Tells the doctor. */
static inline void sentinel_port_note_failure(const struct sentinel_port *p,
                                              const struct client *c,
                                              enum failure_cause cause,
                                              struct bytes reason)
{
    server_note_failure(p->sentinel->cluster->server, cause, c->local, c->peer, reason);
}

static inline size_t sentinel_subscriptions_of(const struct client *c)
{
    return subscriber_count(&c->subscriber, TOPIC_CHANNEL) +
           subscriber_count(&c->subscriber, TOPIC_PATTERN);
}

#endif
