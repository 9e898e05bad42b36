/* The state of a connection as handlers see it. It is plain data, owned by src/gateway/session. */
#ifndef COMMAND_CLIENT_H
#define COMMAND_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "messaging/notify/tracking.h"

#define CLIENT_ADDRESS_BYTES 64u

struct attempt; /* acl/throttle.h */
struct command;
struct settings; /* command/admin/settings.h */
struct topology; /* data/topology.h */
struct user;     /* acl/users.h */

enum client_login {
    CLIENT_LOGIN_UNDECIDED, /* No command has come yet while the node knew the users. */
    CLIENT_LOGIN_NONE,
    /* Only the last known users have accepted it, so `user` is still the default one (ACL-10). */
    CLIENT_LOGIN_PROVISIONAL,
    CLIENT_LOGIN_IMPLIED, /* The default user needed no password at the first command. */
    CLIENT_LOGIN_PROVED,
};

/* This says which commands of a connection keep their order. The first two are `client-order`. */
enum client_order {
    CLIENT_ORDER_STRICT,
    CLIENT_ORDER_KEY,
    CLIENT_ORDER_DEFAULT, /* The connection has not chosen. */
};

/* This says whom commands such as CLIENT KILL and CONFIG SET reach (CLIENT SCOPE). */
enum client_scope {
    CLIENT_SCOPE_DEFAULT, /* The connection has not chosen. */
    CLIENT_SCOPE_NODE,
    CLIENT_SCOPE_CLUSTER,
};

/* A transaction command's handler asks the server to take one of these actions. */
enum client_wish {
    CLIENT_WISH_NONE,
    CLIENT_WISH_MULTI,  /* start queuing commands */
    CLIENT_WISH_EXEC,   /* run the queued commands; the server writes the reply */
    CLIENT_WISH_FORGET, /* drop the queued commands and the watched keys */
    CLIENT_WISH_WATCH,  /* watch the command's keys; the server writes the reply */
    CLIENT_WISH_UNWATCH,
};

/* This is what the messages of one command or transaction have cost. */
struct published {
    uint64_t bytes; /* 0 only if there was no message */
    uint64_t steps;
};

struct client {
    uint64_t id;
    const struct user *user; /* The server replaces this when the users change. */
    enum client_login login;
    char *certified_names;   /* what its certificate offers as users, a line each; owned, or NULL */
    struct attempt *attempt; /* NULL unless the next command has a password that is under way */
    const char *local;       /* this node's address; borrowed */
    char peer[CLIENT_ADDRESS_BYTES];
    bool is_tls;
    bool is_unix;
    bool is_at_sentinel;       /* Its port is only a Sentinel, and it has no session. */
    struct topology *topology; /* borrowed; NULL unless the port is for clients in Cluster mode */
    struct buf name;
    struct buf library_name; /* These two come from CLIENT SETINFO. */
    struct buf library_version;
    const struct command *last_command; /* NULL before the first command */
    uint64_t created_us;
    uint64_t active_us;
    struct subscriber subscriber;
    struct tracker *tracker; /* NULL until CLIENT TRACKING needs one */

    /*
     * Handlers of LOCAL commands set these fields and the server acts on them afterwards, so that
     * handlers do not depend on src/gateway/session.
     */
    uint64_t sleep_us; /* delays this and later replies, by at most LIMIT_SLEEP_MS */
    uint8_t resp;      /* 2 or 3 */
    uint8_t database;
    bool must_close;   /* close after sending the pending replies */
    bool is_rdb_only;  /* REPLCONF rdb-only 1: SYNC is accepted */
    bool wants_dump;   /* SYNC: a dump is sent before the connection is closed */
    bool is_silent;    /* CLIENT REPLY OFF: no command gets a reply */
    bool is_skipping;  /* CLIENT REPLY SKIP: the current command gets no reply */
    bool will_skip;    /* CLIENT REPLY SKIP: the next command gets no reply */
    bool is_monitor;   /* MONITOR: sees what the other clients do */
    bool is_protected; /* CLIENT NO-EVICT: others are closed first when memory is short */
    bool is_no_touch;  /* After CLIENT NO-TOUCH, commands do not count as uses of their keys. */
    bool is_multi;     /* MULTI: commands are being queued */
    bool is_strict;    /* MULTI STRICT: all or nothing */
    bool is_aborted;   /* a command could not be queued, so EXEC will fail */
    bool is_executing; /* the current command is run by EXEC */
    /* After either of these two, the reply waits until the other nodes have been told. */
    bool has_subscribed; /* The command has confirmed a change of subscriptions. */
    struct published published;
    struct publisher publisher;
    /* If this is not 0, a command has confirmed so many names and must run again for the others. */
    size_t names_done;
    enum client_wish wish;
    enum client_order order;
    enum client_scope scope;
    uint32_t staleness_ms; /* CLIENT STALENESS; 0 if reads are strict */

    /*
     * The remaining fields are for CLIENT LIST. The server updates them before a handler sees them.
     */
    bool is_postponed; /* waiting for a key, or for CLIENT PAUSE or DEBUG SLEEP to end */
    bool is_sending;   /* the socket has not accepted all replies yet */
    uint64_t now_us;
    uint64_t input_bytes;
    uint64_t input_free_bytes;
    uint64_t argument_bytes;
    uint64_t output_bytes;
    uint64_t output_room_bytes;
    uint64_t multi_count; /* queued commands */
    uint64_t multi_bytes;
    uint64_t waiting_bytes; /* replies waiting for earlier replies or for the socket */
    uint64_t memory_bytes;
};

/* RESP2 cannot tell a message from a reply, so a subscriber may send only a few commands. */
static inline bool client_only_listens(const struct client *c)
{
    return subscriber_is_active(&c->subscriber) && c->resp == 2;
}

/* Returns the client that gets the invalidations, 0 for this one, or -1 if tracking is off. */
static inline int64_t client_redirect(const struct client *c)
{
    return tracker_has(c->tracker, TRACKING_ON) ? (int64_t)c->tracker->redirect_id : -1;
}

/* `local` is borrowed and must outlive c. */
void client_init(struct client *c, uint64_t id, const char *peer, const char *local);
void client_deinit(struct client *c);
/* Returns the connection's tracker, which the first call creates. */
struct tracker *client_tracker(struct client *c, struct notify *notify);
struct bytes client_user_name(const struct client *c);
/* Returns the order that the connection has chosen, or else its user's, or else the node's. */
enum client_order client_order_of(const struct client *c, const struct settings *settings);
const char *client_order_name(enum client_order order);
/* Appends the connection's line for CLIENT INFO and CLIENT LIST, including the newline. */
void client_describe(const struct client *c, struct buf *out);

#endif
