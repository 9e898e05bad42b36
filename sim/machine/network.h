/*
 * The simulated network: byte streams between machines, and between clients and machines. It
 * resolves addresses, delays and fragments data, and breaks connections. It models TCP, so packet
 * loss appears as delay, and a cut link holds data back until it heals.
 */
#ifndef SIM_MACHINE_NETWORK_H
#define SIM_MACHINE_NETWORK_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/prng.h"
#include "sim/machine/world.h"

#ifndef SIM_NODES_MAX /* The programs of sim/measure build the machines with higher limits. */
#define SIM_NODES_MAX 9u
#endif
#define SIM_CLIENTS_MAX 28u
/* To the network each machine and each client is a host. Machines are numbered first. */
#define SIM_HOSTS_MAX (SIM_NODES_MAX + SIM_CLIENTS_MAX)
#define SIM_ADDRESS_BYTES 32
#define SIM_MBIT ((uint64_t)125000) /* 1 Mbit/s, in bytes a second */

struct lock_notice;
struct object;
struct sim_env;
struct sim_prices;
struct sim_tls;
struct zk_answer;
struct zk_order;

enum sim_port {
    SIM_PORT_CLIENT,    /* "n1:7379" */
    SIM_PORT_PEER,      /* "n1:17379" */
    SIM_PORT_ZOOKEEPER, /* "n1:2181" */
    SIM_PORT_CLUSTER,   /* "n1:7479" */
    SIM_PORT_SENTINEL,  /* "n1:26379" */
    SIM_PORT_COUNT,
};

/* The way from one machine to another. It is no fault, so healing leaves it as it is. */
struct sim_route {
    uint64_t delay_us;      /* one way, added to the latency */
    uint64_t bytes_per_s;   /* shared by all connections; 0 means unlimited */
    uint64_t carried_bytes; /* all that have arrived */
    /* private */
    uint64_t busy_until_ns;
};

/* The faults of one direction from one host to another. */
struct sim_link {
    unsigned cuts;           /* faults that cut it now; 0 if it is open */
    unsigned loss_per_mille; /* chance that a chunk is resent after 200 ms, then 400, ... */
    uint64_t delay_us_max;   /* added to the latency */
    uint64_t stale_until_us; /* Until then, the receiver's name leads the sender to stale_target. */
    struct sim_env *stale_target; /* NULL if nothing answers there */
};

struct sim_network_options {
    uint64_t latency_us_max; /* one way */
    uint64_t connect_timeout_us_max;
    uint64_t window_bytes;          /* unread bytes beyond which writes wait for drained() */
    unsigned short_write_per_mille; /* chance that env_conn_write returns false */
    /* Until healing, this share of short writes waits up to 500 ms for drained(). */
    unsigned slow_write_per_mille;
    unsigned tiny_chunk_per_mille;
    unsigned whole_per_mille;  /* Of the other writes, these arrive in one piece. */
    bool has_tls;              /* Nodes and some clients use it. */
    uint64_t link_bytes_per_s; /* sending speed of each host; 0 means unlimited */
    /* If set, work takes time (cpu.h), and no write or read is split at random. */
    const struct sim_prices *prices;
};

struct sim_network {
    struct world *world;
    struct sim_network_options options;
    struct sim_env *machines[SIM_NODES_MAX];
    unsigned machine_count;
    struct sim_tls *tls; /* NULL if the run has no TLS */
    /* If set, this is called just before a machine crashes, while it is still up. */
    void (*crashing)(void *owner, const struct sim_env *e);
    /* If set, this is called after each turn that a node has survived. It may crash the machine. */
    void (*turned)(void *owner, struct sim_env *e);
    /* If set, this sees all that a node tries to write to a file. */
    void (*written)(void *owner, const struct sim_env *e, const char *path, struct bytes bytes);
    /* If set, this is called whenever any replica changes a named lock. */
    void (*lock_seen)(void *owner, const struct lock_notice *notice);
    void (*eviction_seen)(void *owner, uint8_t database, struct bytes key, const struct object *o);
    void (*zk_applied)(void *owner,
                       uint64_t index,
                       uint64_t time_ms,
                       const struct zk_order *order,
                       const struct zk_answer *answer);
    void *owner;                     /* passed to all of these */
    const struct sim_env *answering; /* the machine whose bytes a client has last been given */
    uint64_t answered_us;            /* when it had them ready */
    /* These count look-ups of rows of ZooKeeper's tree in the engines of all machines. */
    uint64_t znodes_missed;
    uint64_t rows_missed;
    unsigned level; /* See sim_cluster_has_level. */
    uint64_t znodes_from_snapshots;
    /* Up to this time, some data is on its way for longer than the usual latency. */
    uint64_t late_until_us;
    /* These say when the first machine last accepted, made or closed a connection to the second. */
    uint64_t relinked_us[SIM_NODES_MAX][SIM_NODES_MAX];
    struct sim_route routes[SIM_NODES_MAX][SIM_NODES_MAX];
    /* private */
    struct prng prng;
    struct list conns; /* struct sim_conn */
    uint64_t conn_count;
    uint64_t sending_until_ns[SIM_HOSTS_MAX]; /* when each host's wire is free again */
    struct sim_link links[SIM_HOSTS_MAX][SIM_HOSTS_MAX];
};

void sim_network_init(struct sim_network *n,
                      struct world *world,
                      const struct sim_network_options *options);
/* Call this after the machines have been deinitialized. */
void sim_network_deinit(struct sim_network *n);
static inline unsigned sim_host_of_client(unsigned client)
{
    return SIM_NODES_MAX + client;
}

/* ---- distances and rates --------------------------------------------------------------------- */

/*
 * Sets both routes between two machines, which are given by index and need not exist yet. Bytes
 * that are already on their way keep their time of arrival. Clients are always near.
 */
void sim_network_set_link(struct sim_network *n,
                          unsigned a,
                          unsigned b,
                          uint64_t round_trip_us,
                          uint64_t bytes_per_s);
/* Does that for each pair of machines. */
void sim_network_set_links(struct sim_network *n, uint64_t round_trip_us, uint64_t bytes_per_s);

/* ---- a client's end of a connection ---------------------------------------------------------- */

struct sim_conn; /* lives as long as the network */

struct sim_client_events {
    void (*connected)(void *owner);
    void (*read)(void *owner, struct bytes bytes);
    /* This is the last callback: the connection was refused, timed out, was closed or broke. */
    void (*ended)(void *owner);
};

/* Starts connecting; connected() or ended() follows. Send only after connected(). */
struct sim_conn *sim_connect(struct sim_network *n,
                             unsigned host,
                             const char *address,
                             const struct sim_client_events *events,
                             void *owner);
void sim_conn_send(struct sim_conn *conn, struct bytes bytes);
/* A paused client reads nothing, so replies fill the window. Resuming delivers what has arrived. */
void sim_conn_pause(struct sim_conn *conn);
void sim_conn_resume(struct sim_conn *conn);
/* Returns how many bytes the client has sent that the node has not read. */
size_t sim_conn_unread(const struct sim_conn *conn);
/* Returns how many the node has been given, leaving out those of simulated I/O threads. */
uint64_t sim_conn_read_bytes(const struct sim_conn *conn);
/* Returns the connection's number in the trace. */
uint64_t sim_conn_id(const struct sim_conn *conn);
/* Closes the client's end without a callback. Sent data still arrives; a reply causes a reset. */
void sim_conn_hangup(struct sim_conn *conn);
/* Simulates a client that dies with unread replies. The node gets a reset; no callback follows. */
void sim_conn_reset(struct sim_conn *conn);
/* Returns whether the node has closed its end or died. */
bool sim_conn_is_noticed(const struct sim_conn *conn);
/* Returns when the node was told of the end of input, closed its end or died, or UINT64_MAX. */
uint64_t sim_conn_over_us(const struct sim_conn *conn);
/* Returns whether two machines have an intact connection, and no fault is on their link. */
bool sim_network_is_linked(const struct sim_network *n, unsigned a, unsigned b);

/* ---- faults ---------------------------------------------------------------------------------- */

/*
 * Blocks one direction of a link until a matching sim_network_uncut; cuts nest. Data and connection
 * attempts wait unless they time out, and some connections break in the meantime.
 */
void sim_network_cut(struct sim_network *n, unsigned from, unsigned to);
void sim_network_uncut(struct sim_network *n, unsigned from, unsigned to);
/* Heals all links. */
void sim_network_heal(struct sim_network *n);
/* Breaks a random connection of this machine amid its bytes in flight. Returns false if none. */
bool sim_network_break_one(struct sim_network *n, const struct sim_env *e);
/*
 * Breaks a connection between machines at one end only. The data that this end had sent arrives up
 * to seconds later, when a new connection may already exist. Returns false if there is no such
 * connection.
 */
bool sim_network_delay_last_bytes(struct sim_network *n);

#endif
