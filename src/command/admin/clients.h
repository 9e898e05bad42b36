/* Handlers reach connections through this. src/gateway/session implements it. */
#ifndef COMMAND_ADMIN_CLIENTS_H
#define COMMAND_ADMIN_CLIENTS_H

#include "command/command.h"

struct slowlog; /* command/admin/slowlog.h */
struct latency; /* metrics/latency.h */
struct command_stats;

/* This says what the other nodes do for a command, and what becomes of the handler's reply. */
enum relay_kind {
    RELAY_RUN,      /* They run the command too. */
    RELAY_COUNT,    /* They run it, and the counts are added up. OK counts as 1. */
    RELAY_LIST,     /* They add the lines of their connections of a type. */
    RELAY_LIST_IDS, /* They add the lines of the ids in the arguments. */
    RELAY_PAUSE,
    RELAY_UNPAUSE,
    RELAY_SETTINGS, /* They take the values that the settings in the arguments have here. */
    RELAY_MONITOR,
    RELAY_TLS, /* This node and its siblings run a CONFIG SET of TLS, in place of the handler. */
    RELAY_REDIRECT, /* The client's node prepares for invalidations. This precedes the handler. */
};

struct relay_order {
    enum relay_kind kind;
    uint64_t client_id; /* Unless this is 0, only that client's node is concerned. */
    uint64_t cursor;    /* of a LIST: the id with which this node goes on, or 0 */
    uint8_t type;       /* of a LIST: an enum client_type */
    uint64_t pause_ms;
    bool pauses_all;
};

enum redirect_target {
    REDIRECT_MISSING,
    REDIRECT_FOUND,
    REDIRECT_UNKNOWN, /* Its node has not been asked, or has not answered. */
};

struct command_clients {
    /*
     * Calls fn for this node's open connections in the order of their ids, from `first_id` until it
     * returns false. fn may kill the connection it is given.
     */
    void (*each)(void *owner,
                 uint64_t first_id,
                 bool (*fn)(void *ctx, struct client *client),
                 void *ctx);
    /*
     * Closes a connection at once, discarding its unsent replies. A handler must not kill its own
     * connection, and sets must_close instead.
     */
    void (*kill)(void *owner, struct client *client);
    /* Ends a client's wait for keys with this static error, or nil. False means it had none. */
    bool (*unblock)(void *owner, struct client *client, const char *error);
    /*
     * Postpones the writes of this node's clients, or all their commands if is_all, for timeout_ms.
     * If two pauses overlap, the later end and the stricter mode apply.
     */
    void (*pause)(void *owner, uint64_t timeout_ms, bool is_all);
    void (*unpause)(void *owner);
    /* Returns whether the client's commands reach all nodes. */
    bool (*has_cluster_scope)(void *owner, const struct client *client);
    /* Returns whether they reach other nodes of this node's server. It is NULL if `relay` is. */
    bool (*reaches_siblings)(void *owner, const struct client *client);
    /* See command_relay. It is NULL for a command that another node has relayed. */
    void (*relay)(void *owner, const struct command_call *call, const struct relay_order *order);
    /* Looks for a target of REDIRECT that is no client of this node. */
    enum redirect_target (*find_target)(void *owner, struct client *client, uint64_t id);
    struct slowlog *slowlog;
    struct latency *latency;
    struct command_stats *stats;
    void *owner;
};

/*
 * Has the other nodes in the client's scope do their part of a valid command. Call this after this
 * node has done its own, and before writing the reply, which then waits for them and is amended.
 */
static inline void command_relay(const struct command_call *call, struct relay_order order)
{
    const struct command_clients *clients = call->server->clients;
    if (clients != NULL && clients->relay != NULL) {
        clients->relay(clients->owner, call, &order);
    }
}

#endif
