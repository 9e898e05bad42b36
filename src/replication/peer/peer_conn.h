/*
 * This module runs one dialled or accepted connection to a node: handshake, framing, keepalives and
 * closing. peers.c decides which nodes are admitted and which connection is used for each.
 */
#ifndef PEER_PEER_CONN_H
#define PEER_PEER_CONN_H

#include "base/config/address.h"
#include "replication/peer/peer_flow.h"
#include "replication/peer/peer_queue.h"
#include "security/tls/tls.h"

#define PEER_NEEDS_TLS "TLS is required between nodes; give --tls-cluster"

enum peer_conn_state {
    PEER_CONN_DIALLING, /* env_connect is in progress. */
    PEER_CONN_GREETING, /* The peer's hello is awaited. A dialler has sent its own. */
    PEER_CONN_PROVING,  /* A first frame must prove that the peer's hello was no replay. */
    PEER_CONN_OPEN,
    PEER_CONN_CLOSING, /* Only closed() may follow. */
    PEER_CONN_STATE_COUNT
};

enum peer_failure {
    PEER_FAILURE_ENDED,     /* The peer or the network ended the connection. */
    PEER_FAILURE_UNREACHED, /* The name did not resolve, or nothing accepted the call. */
    PEER_FAILURE_SILENT,    /* Nothing arrived for too long. */
    PEER_FAILURE_STRANGE,   /* The input violated the protocol. */
    PEER_FAILURE_MUTE,      /* It was dialled with TLS and closed without a byte. */
    PEER_FAILURE_APART,   /* TLS has failed, and a port for clients would have another authority. */
    PEER_FAILURE_REFUSED, /* This node refused the peer. */
    PEER_FAILURE_TOLD,    /* A port for clients has told the peer address, which is `why`. */
};

enum peer_dial {
    PEER_DIAL_USUAL,    /* as tls-cluster says */
    PEER_DIAL_PLAIN,    /* without TLS, unless tls-cluster demands it */
    PEER_DIAL_QUESTION, /* It only sends ADDRESS_QUESTION in plain text, and never opens. */
};

/* The connections of a node share this. */
struct peer_congestion {
    uint64_t own_until_us; /* Until then, a link from this node counts as full. */
    uint64_t any_until_us; /* This also covers the links from its peers. */
};

struct peer_conn;

/* Any callback may close the connection. Its memory stays valid until closed(). */
struct peer_conn_events {
    /* Judges the hello in c->theirs. A reason to refuse is borrowed briefly. */
    enum peer_verdict (*greeted)(struct peer_conn *c, const char **out_reason);
    /* c->ours is about to be sent, so its note may be filled in. */
    void (*greets)(struct peer_conn *c);
    void (*opened)(struct peer_conn *c);
    /*
     * The callee may take `holder`, the message's buffer. If it is NULL, the message is borrowed.
     */
    void (*received)(struct peer_conn *c,
                     enum peer_class class,
                     struct bytes message,
                     struct buf *holder);
    /* A pong waits for the next peer_conn_write. */
    void (*pinged)(struct peer_conn *c);
    /* The distance may have changed. */
    void (*measured)(struct peer_conn *c);
    /* The other side refused us; failed() follows. */
    void (*refused)(struct peer_conn *c, const char *reason);
    /* The connection failed and was closed. This is not called after peer_conn_close. */
    void (*failed)(struct peer_conn *c, enum peer_failure failure, const char *why);
    /* This is the last callback, and it must call peer_conn_destroy. */
    void (*closed)(struct peer_conn *c);
};

struct peer_conn {
    struct list link; /* for the owner's list */
    void *owner;
    uint32_t number;                    /* the peer's claimed node number, or 0; set by the owner */
    void *slot;                         /* for the owner */
    uint64_t *partial_sum;              /* Set by the owner. It includes the sizes of `partial`. */
    struct peer_congestion *congestion; /* set by the owner */
    bool is_dialled;
    bool is_question;
    bool is_distant;            /* It was accepted from another machine; set by the owner. */
    char caller[ADDRESS_BYTES]; /* empty if it was dialled; set by the owner */
    enum peer_conn_state state;
    struct peer_intro ours;
    struct peer_intro theirs;
    struct env_conn *port;
    uint64_t connected_us; /* when the socket of a dial, with TLS, was ready */
    uint64_t greeted_us;   /* when the peer's hello arrived */
    bool has_sent_proof;
    bool is_measured;             /* Both ends are nodes that answer pings. */
    bool has_window;              /* The owner may clear this, to send the last messages at once. */
    unsigned ticks_between_pings; /* set by the owner */
    struct peer_flow flow;
    struct peer_ping pong; /* While is_pong is set, it is still to be sent. */
    /* private */
    unsigned next_share; /* the class whose turn it is, as an index into sharing_classes */
    unsigned ticks_since_ping;
    bool has_sent_hello;
    bool has_proof; /* The peer's proof has arrived. The connection opens once ours is sent too. */
    struct env *env;
    struct tls *tls;
    const struct peer_conn_events *events;
    struct env_timer timer; /* handshake deadline at first, then the keepalive tick */
    uint64_t key;
    uint64_t sent_count; /* frames sent */
    uint64_t received_count;
    struct peer_frame frame; /* header of the frame being received */
    struct buf in;           /* the greeting or frame received so far */
    size_t wanted;           /* size that `in` must reach for the next parsing step */
    struct buf out;          /* greetings that wait for drained() */
    struct buf partial[PEER_CLASS_COUNT];
    bool is_blocked; /* Writing waits for drained(). */
    bool has_written;
    bool has_heard;
    uint64_t heard_us; /* time of the last input */
    unsigned silent_ticks;
};

/*
 * Creates a connection. `ours` is the hello to send, except for the nonce, which is generated here.
 * Pass either an accepted `port`, whose events this function sets, or an `address` to dial.
 * `tls` may be NULL.
 */
struct peer_conn *peer_conn_create(struct env *env,
                                   struct tls *tls,
                                   const struct peer_intro *ours,
                                   struct env_conn *port,
                                   const char *address,
                                   enum peer_dial dial,
                                   const struct peer_conn_events *events,
                                   void *owner);
/* Frees memory without calling the env. */
void peer_conn_destroy(struct peer_conn *c);

/*
 * Builds up to PEER_WRITE_BYTES_MAX of frames from `q` in `scratch` and sends them in one write.
 * Returns true if more could be written at once.
 */
bool peer_conn_write(struct peer_conn *c,
                     struct peer_queue *q,
                     struct buf *scratch,
                     uint64_t now_us);
static inline bool peer_conn_has_room(const struct peer_conn *c)
{
    return !c->has_window || peer_flow_has_room(&c->flow);
}
static inline bool peer_conn_can_write(const struct peer_conn *c, const struct peer_queue *q)
{
    return c->state == PEER_CONN_OPEN && !c->is_blocked &&
           (q->bytes[PEER_URGENT] > 0 || c->pong.is_pong ||
            (q->memory > 0 && peer_conn_has_room(c)));
}
/* Returns true if the peer's hello has arrived, and it is neither admitted nor refused yet. */
static inline bool peer_conn_is_held(const struct peer_conn *c)
{
    return c->state == PEER_CONN_PROVING && !c->has_sent_proof;
}
static inline bool peer_conn_is_resolving(const struct peer_conn *c)
{
    return c->state == PEER_CONN_DIALLING && tls_conn_socket(c->port)->is_resolving;
}
/* Asks greeted() about a connection that is held, and acts on the verdict. */
void peer_conn_judge(struct peer_conn *c);
/* Closes the connection. Only closed() is called afterwards. Repeated calls do nothing. */
void peer_conn_close(struct peer_conn *c);

uint64_t peer_conn_memory(const struct peer_conn *c);

#endif
