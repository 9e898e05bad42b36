/* peers.c and peers_connect.c share these definitions. Only this room may include them. */
#ifndef PEER_PEERS_INTERNAL_H
#define PEER_PEERS_INTERNAL_H

#include "replication/peer/peer_conn.h"

/* A complaint remembers the last logged reason, so that only a different one is logged again. */
struct complaint {
    char text[PEER_REASON_BYTES_MAX + 1];
    uint64_t logged_us;
};

enum peer_kind {
    PEER_NODE,
    PEER_SEED,  /* It is only dialled. The connection then goes to the node that has answered. */
    PEER_GUEST, /* It is never dialled. */
};

struct peer {
    struct peers *p;
    enum peer_kind kind;
    uint32_t number;        /* of a node; 0 for the other kinds */
    char *address;          /* NULL if it is not dialled */
    struct peer_conn *conn; /* the established connection, or NULL */
    struct peer_conn *dial; /* our dialled connection until it is established, or NULL */
    struct peer_queue queue;
    struct list link;       /* in peers.sending while there is anything to write */
    uint64_t queued_us;     /* when the queue was last empty */
    struct env_timer timer; /* until the next dial, or until a guest must leave */
    uint64_t retry_ms;      /* the next redial delay */
    uint64_t opened_us;
    uint64_t lost_us;           /* when the last connection ended */
    struct peer_link lost_link; /* It has only the distance of that connection. */
    bool is_to_ask;  /* A seed's address seems to be that for clients, so the next dial asks. */
    bool may_be_old; /* It is asked because it has not greeted, and not because TLS has failed. */
    bool is_shifted; /* A seed is dialled at `shifted` instead of its own address. */
    char *shifted;   /* the peer address that it has told, or a guess; NULL before the first */
    bool is_mute;    /* It has not answered TLS, so the next dial is plain if that is allowed. */
    bool is_awaited; /* The roll call has neither judged it nor failed to reach it yet. */
    bool is_probed;  /* A probe of its address is under way. */
    bool is_founder; /* see peers_add_founder */
    enum peer_founding says; /* in its refusal of the current dial */
    enum peer_founding said; /* at the last dial that has ended */
    struct complaint refused_by_us;
    struct complaint refused_us;
    struct complaint unreached;
    uint64_t unreached_us; /* the first failed dial since it was last connected, or 0 */
};

struct peers {
    struct env *env;
    struct peer_options options;
    const struct peer_events *events;
    void *owner;
    uint8_t cluster_id[PEER_ID_BYTES];
    uint32_t map_epoch;
    uint32_t last; /* see peers_last */
    struct env_listener listener;
    struct env_timer more;        /* triggers another turn while more can be written */
    uint32_t more_writes_max;     /* of the flush that has started that timer */
    struct env_timer judge_timer; /* runs during the roll call, and while a connection is held */
    uint64_t roll_call_until_us;  /* 0 unless a roll call is under way */
    struct list conns;            /* all struct peer_conn */
    struct list sending;          /* struct peer; a turn looks at no others */
    struct peer_traffic sent;
    uint64_t opened_count;
    struct peer_congestion congestion;
    uint64_t partial_bytes; /* of the messages that are only partly received */
    struct buf scratch;
    struct buf *received;          /* inside received(), the buffer that may be kept, or NULL */
    const struct peer_conn *guest; /* inside guest(), the connection of that guest */
    enum peer_founding founding;
    bool is_started;
    bool has_logged_strangers;
    uint64_t strangers_logged_us;
    uint64_t strangers_count;    /* incidents since the last log line */
    void (*closed)(void *owner); /* not NULL: closing; called when the last connection is gone */
    void *closed_owner;
    struct env_timer drain_limit;
    struct peer *nodes[PEER_NODES_MAX + 1]; /* at [number]; NULL until it is first needed */
    struct peer *seeds[PEER_SEEDS_MAX];
    struct peer *caller; /* see peers_set_caller; may be NULL */
    struct peer *guests[PEER_GUESTS_MAX];
};

static inline bool peers_are_closing(const struct peers *p)
{
    return p->closed != NULL;
}

/* peers.c */
struct peer *peer_create(struct peers *p, enum peer_kind kind);
/* Returns the peer for a valid node number, and creates it at the first call. */
struct peer *peers_node(struct peers *p, uint32_t number);
/* Has the next peers_flush write the peer's queue. Call it after adding a message. */
void peer_note_queued(struct peer *peer);
/* These implement peer_conn_events.pinged and .measured. */
void peers_conn_pinged(struct peer_conn *c);
void peers_conn_measured(struct peer_conn *c);
/* Ends peers_close once no connection is left. It may destroy p. */
void peers_end_closing(struct peers *p);

/* peers_connect.c */
/* Pass either an accepted port, or the peer to dial. */
struct peer_conn *peers_add_conn(struct peers *p,
                                 struct env_conn *port,
                                 struct peer *dialled,
                                 const struct peer_conn_events *events);
/* These implement peer_conn_events.greets and .closed. */
void peers_greets(struct peer_conn *c);
void peers_conn_closed(struct peer_conn *c);
void peer_timer_due(struct env_timer *timer);
void peers_judge_due(struct env_timer *timer);
/* Plans a dial, unless the peer is connected or is being dialled. */
void peer_dial_soon(struct peer *peer);
/* Closes the established connection, drops the queue and tells the owner. */
void peer_disconnect(struct peer *peer);
void peers_accepted(struct env_listener *listener, struct env_conn *port, const char *from);

#endif
