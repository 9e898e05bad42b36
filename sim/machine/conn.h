/*
 * The internals of a simulated connection: two ends and the data in flight from each. They are
 * shared by pipe.c (data in flight), sockets.c (the nodes' ends) and network.c (everything
 * else).
 */
#ifndef SIM_MACHINE_CONN_H
#define SIM_MACHINE_CONN_H

#include "sim/machine/internal.h"

/* Without a fault, neither a chunk nor a call of drained() takes longer, distance aside. */
#define SIM_USUAL_US_MAX (10 * MS_US)

enum sim_chunk_kind {
    SIM_CHUNK_KNOCK,     /* requests the connection, like SYN */
    SIM_CHUNK_CONNECTED, /* accepts it, like SYN-ACK */
    SIM_CHUNK_BYTES,
    SIM_CHUNK_END,
    SIM_CHUNK_RESET, /* the sending end is gone, like RST */
};

struct sim_chunk {
    struct list link;
    enum sim_chunk_kind kind;
    uint64_t ready_us;
    size_t size;
    uint8_t data[];
};

/* The data in flight from one end. Chunks arrive in order, each by its own event. */
struct sim_pipe {
    struct list chunks; /* struct sim_chunk */
    uint64_t last_at_us;
    uint64_t held_until_us;
    size_t stalled; /* arrival events that fired while the pipe was blocked */
    size_t bytes;   /* sent, and not yet read or discarded by the other end */
    bool is_ended;  /* accepts no more data */
    bool is_reset;  /* a reset was sent, which reaches even an end that only writes */
};

/* A node's handle for its end. It is freed with closed(), so that any later use is detected. */
struct sim_socket {
    struct env_conn conn; /* must be first */
    struct sim_end *end;
};

struct sim_end {
    struct sim_conn *conn;
    unsigned host;
    struct sim_pipe out;
    /* These fields are for a client's end. */
    const struct sim_client_events *events; /* NULL once closed */
    void *owner;
    bool is_client_paused;     /* the client is paused; input collects in `received` */
    struct tls_engine *stream; /* NULL without TLS */
    bool is_shaken;
    /* These fields are for a node's end. */
    struct sim_env *env;       /* NULL for a client, or until accepted */
    struct sim_socket *socket; /* exists from connect or accept to closed() */
    struct sim_io_socket *io;  /* NULL unless an I/O thread may serve it */
    struct buf received;       /* arrived but not yet read */
    uint64_t read_bytes;       /* all that the loop has read */
    uint64_t over_us;          /* see sim_conn_over_us; 0 until then */
    uint64_t written_us;
    uint64_t drained_us;
    uint64_t ready_us; /* The node cannot have had the bytes of its last write before this. */
    bool is_connected; /* writing is allowed */
    bool has_end;
    bool is_end_told;
    bool is_broken;
    bool is_break_told;
    bool is_read_due;
    bool is_paused;
    bool is_closed;
    bool owes_drained;
    bool waits_for_window; /* drained() comes when the other end has read */
    /* These fields are for both kinds of end. */
    bool is_gone;   /* the process died, so arriving data causes a reset */
    bool is_silent; /* the machine is off too, and sends no reset until it is back */
};

struct sim_conn {
    struct list link;
    struct sim_network *network;
    uint64_t id;
    struct sim_env *target; /* NULL if no machine has the address */
    enum sim_port port;
    bool is_tls;           /* A client uses TLS on it. */
    bool is_established;   /* the target answered */
    struct sim_end end[2]; /* the connecting end, then the accepting end */
};

static inline struct sim_conn *sim_conn_of(struct list *link)
{
    return container_of(link, struct sim_conn, link);
}

static inline struct sim_end *sim_end_other(struct sim_end *end)
{
    return end == &end->conn->end[0] ? &end->conn->end[1] : &end->conn->end[0];
}

static inline bool sim_end_is_asking(const struct sim_end *end)
{
    return end == &end->conn->end[0];
}

/* Notes that something takes until then which usually takes a few milliseconds. */
static inline void sim_network_note_late(struct sim_network *n, uint64_t until_us)
{
    if (until_us > n->world->now_us + SIM_USUAL_US_MAX && until_us > n->late_until_us) {
        n->late_until_us = until_us;
    }
}

/* ---- pipe.c ---------------------------------------------------------------------------------- */

/* Returns how many unread bytes make a write wait for drained(). */
uint64_t sim_pipe_window(struct sim_end *from);
void sim_pipe_put(struct sim_end *from, enum sim_chunk_kind kind, struct bytes bytes);
/* Sends the bytes in random chunks: usually a few, sometimes many tiny ones. */
void sim_pipe_send(struct sim_end *from, struct bytes bytes);
/* Ends the stream after the data already sent. Repeated calls do nothing. */
void sim_pipe_end(struct sim_end *from);
/* Sends a reset to the other end. Repeated calls do nothing. */
void sim_pipe_reset(struct sim_end *from);
/* Drops all but the first `keep` chunks. */
void sim_pipe_drop(struct sim_end *from, size_t keep);
/* Drops a random suffix of the chunks, which may be empty. */
void sim_pipe_lose(struct sim_end *from);
/* Records that the other end has read or discarded `size` bytes. */
void sim_pipe_consumed(struct sim_end *from, size_t size);
/* Resumes delivery after the link has healed or the receiving machine is back. */
void sim_pipe_resume(struct sim_end *from);

/* ---- network.c ------------------------------------------------------------------------------- */

struct sim_conn *sim_conn_create(struct sim_network *n, unsigned host, const char *address);
/* Delivers a chunk from the other end. The chunk is only borrowed. */
void sim_end_arrive(struct sim_end *to, const struct sim_chunk *chunk);
/* Breaks the connection for this end, whatever the other end believes. */
void sim_end_break(struct sim_end *end);

/* ---- sockets.c ------------------------------------------------------------------------------- */

void sim_net_receive(struct sim_end *end, const struct sim_chunk *chunk);
/* Breaks the connection for an end that belongs to a node. */
void sim_net_break(struct sim_end *end);

#endif
