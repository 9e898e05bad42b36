/*
 * The front has the sockets of a node's clients. It reads their requests, offers them to a session
 * (gateway/session/session.h) as commands, and sends the replies. Each node has one.
 *
 * Memory used on behalf of clients (input, replies, proposals) counts against buffer_memory. Over
 * that budget only what keeps leases alive is read and started. If that does not help, the
 * connections that use the most are evicted, once a second.
 */
#ifndef FRONT_FRONT_H
#define FRONT_FRONT_H

#include "gateway/session/server.h"
#include "ports/front/zookeeper/port.h"

#define SERVER_STOP_LIMIT_MS 5000u
#define SERVER_STOP_LIMIT_TRIPS 24u
/* A turn writes to, or closes, the sockets of at most this many connections. */
#define SERVER_TURN_WRITES 64u
/* It serves at least this many further ones in the background (crowd.c). */
#define SERVER_BACKGROUND_WRITES 16u
/* Beyond so many active connections, idle ones become dormant. */
#define SERVER_ACTIVE_CONNECTIONS 2048u
/* Replies wait at most so many milliseconds, or longer turns, for the rest of their round. */
#define SERVER_CORK_TICKS 5u
/* So many connections beyond maxclients may show that they are an operator's (spare.c). */
#define SERVER_SPARE_PLACES 64u

struct tls;

/* Siblings count their clients together, because maxclients is a limit of their server. */
struct front_siblings {
    void (*tell)(struct front_siblings *s, uint64_t own_clients);
    uint64_t (*count)(struct front_siblings *s); /* Returns the sum of what all have told. */
};

/* A dumper writes the dumps for SYNC, outside the loop (dump.c). */
struct front_dumper {
    /*
     * Begins one, and gives two connections whose events the caller must set at once. On the first
     * the writer is a client. On the second it sends the reply to SYNC. Closing that stops it.
     */
    enum status (*start)(struct front_dumper *d,
                         struct env_conn **out_commands,
                         struct env_conn **out_bytes,
                         struct error *error);
};

/*
 * A close is a reset too if a reply has arrived before it, so it looks like a crash. The commands
 * then have only this long, because a dead client's late write would undo the writes of others.
 */
#define FRONT_RESET_GRACE_MS 1000u
#define FRONT_RESET_GRACE_TRIPS 12u

struct front_options {
    const struct listen_addresses *listen; /* borrowed */
    const char *peer_address; /* for ADDRESS_QUESTION; borrowed, and NULL if there is none */
    struct tls *tls;          /* borrowed; needed for the ports with TLS */
    struct topology *topologies[LISTEN_KIND_COUNT]; /* borrowed; only Cluster ports have one */
    struct zk_port_options zookeeper;
    struct front_siblings *siblings; /* borrowed; NULL without a supervisor */
    struct front_dumper *dumper;     /* borrowed; may be NULL */
    uint32_t active_max;             /* 0 selects SERVER_ACTIVE_CONNECTIONS */
    uint32_t reset_grace_ms;         /* 0 selects FRONT_RESET_GRACE_MS */
};

struct front_listener {
    struct env_listener port;
    enum listen_kind kind;
    const char *address; /* This is NULL until the listener is opened. */
};

static inline bool front_is_for_zookeeper(enum listen_kind kind)
{
    return kind == LISTEN_ZOOKEEPER || kind == LISTEN_ZOOKEEPER_TLS;
}

/* Opens a copy of `model` in `listeners` for each address of its kind, unless one is open there. */
MUST_CHECK enum status front_listen_at(struct env *env,
                                       struct tls *tls,
                                       const struct listen_addresses *addresses,
                                       struct front_listener model,
                                       struct front_listener *listeners,
                                       struct error *error);

struct spare_place {
    struct connection *connection;
    bool has_spoken;
    bool is_settled; /* It was served as an operator's, or is counted as refused. */
};

/* A guest has no server yet. */
struct front_guest {
    void (*write_refusal)(void *owner, struct buf *reply);
    void *owner;
};

struct front_room {
    uint64_t server_clients; /* with those of siblings, and without those in spare places */
    uint64_t spare_clients;
    bool has_grown; /* maxclients was raised since the last refusal. */
};

/* reserve.c says what these are for. */
enum reserve {
    RESERVE_TREE,
    RESERVE_HOLDERS,
    RESERVE_OTHERS,
    RESERVE_COUNT,
};

struct front_reserves {
    uint64_t used[RESERVE_COUNT]; /* Invariant: the sums of all connections' charges. */
    bool had_room[RESERVE_COUNT]; /* at the last check over the budget */
    uint32_t turn_passes;
};

struct front {
    struct zk_port *zookeeper; /* NULL unless the node listens for ZooKeeper's clients */
    /* private */
    struct env *env;
    struct server *server; /* All its sessions are part of a struct connection. */
    struct front_options options;
    struct front_listener listeners[LISTEN_SENTINEL][LIMIT_LISTEN_ADDRESSES]; /* by kind */
    struct front_listener unix_listener;
    struct front_guest guest;
    struct spare_place spares[SERVER_SPARE_PLACES]; /* the oldest first */
    uint32_t spare_count;
    uint32_t bulk_count;         /* connections with is_bulk */
    uint32_t beyond_count;       /* connections that are in a spare place, or were closed in one */
    uint64_t refused_maxclients; /* the setting at the last refusal */
    struct env_timer spare_timer;
    struct list unflushed;       /* dirty connections for which earlier turns had no write left */
    struct list holders;         /* those with leases, which do not queue behind them */
    struct list background;      /* dirty connections whose clients wait for no reply */
    struct list wave;            /* those of them that are being served now (crowd.c) */
    uint32_t wave_writes;        /* sockets that this wave has served */
    bool is_outpaced;            /* A push has found another that waits for its wave. */
    struct env_timer wave_pause; /* While it runs, no wave begins. */
    struct shared *latest_push;  /* for output_push, until the turn ends; or NULL */
    struct list *idle_next; /* The idle check goes on at this link of server.sessions; or NULL. */
    uint64_t memory_before; /* server_memory() when over_budget_timer was started */
    struct list corked;     /* connections that wait for the rest of a round, oldest first */
    struct front_reserves reserves;
    uint64_t cork_ticks;
    struct env_timer cork_timer;
    struct env_timer over_budget_timer;
    struct env_timer stop_timer; /* ends the grace period, and then the time for replies */
    struct env_timer idle_timer;
    struct env_timer stuck_timer;
    struct env_timer again; /* forces a turn when there is work that no event will announce */
    bool is_out_of_time;    /* stopping has taken SERVER_STOP_LIMIT_MS */
    bool is_over_budget;    /* over the memory budget: only the reserves are left */
    bool is_above_max;      /* over server_memory_max(): no read command starts */
};

/* Opens ports of a zeroed front before front_start. Until then, they only give the refusal. */
MUST_CHECK enum status front_open_as_guest(struct front *f,
                                           struct env *env,
                                           const struct front_options *options,
                                           struct front_guest guest,
                                           struct error *error);
/*
 * Becomes the front of the server, and listens. It must be zeroed, or a guest's. server_deinit
 * frees the connections.
 */
MUST_CHECK enum status front_start(struct front *f,
                                   struct server *server,
                                   const struct front_options *options,
                                   struct error *error);

struct front_room front_room(const struct front *f);

/* Runs input that had to wait. Call at the end of each turn, before the router is flushed. */
void front_resume(struct front *f);
/* Sends the output of this turn. */
void front_flush(struct front *f);

/*
 * Stops accepting input and connections, at once or after SERVER_GRACE_MS. Each connection then
 * closes after its pending replies.
 */
void front_stop(struct front *f);
/* After front_stop, returns true once all replies are sent or SERVER_STOP_LIMIT_MS has passed. */
bool front_is_stopped(const struct front *f);
/* Closes all connections. Call once front_is_stopped returns true. */
void front_close_all(struct front *f);
/* Returns whether all connections are closed. The router may still have requests of theirs. */
bool front_is_closed(const struct front *f);
/* Only frees memory, after server_deinit. Accepts a front that is zeroed. */
void front_deinit(struct front *f);

#endif
