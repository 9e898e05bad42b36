/* Handlers reach this node's connections through this. src/gateway/session implements it. */
#ifndef COMMAND_ADMIN_CLIENTS_H
#define COMMAND_ADMIN_CLIENTS_H

#include "command/client.h"

struct slowlog; /* command/admin/slowlog.h */
struct latency; /* metrics/latency.h */
struct command_stats;

struct command_clients {
    /*
     * Calls fn for each open connection, oldest first, until it returns false. fn may kill the
     * connection it is given.
     */
    void (*each)(void *owner, bool (*fn)(void *ctx, struct client *client), void *ctx);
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
    struct slowlog *slowlog;
    struct latency *latency;
    struct command_stats *stats;
    void *owner;
};

#endif
