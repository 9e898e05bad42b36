/*
 * Each pair of nodes shares one connection for all traffic. Messages of one class arrive whole,
 * undamaged and in order, and urgent ones overtake the others. Messages are lost only when
 * the connection ends, and are not resent: a caller that needs an answer must ask again.
 *
 * Messages are sent in frames of at most PEER_FRAME_BYTES_MAX, so that urgent ones can pass between
 * the chunks of a long one (docs/internals/protocol.md). Every CRC is seeded with both nonces of
 * the connection and the frame number, so replayed, repeated and missing frames are detected. A
 * connection is established only by a first valid frame, so a replayed hello cannot displace one.
 *
 * The node with the smaller number dials. Once there is a map the other does too, but later, in
 * case it has a new address or is not known yet. A pair's newest connection replaces the older one.
 * A node may begin with a roll call, in which it dials all others at once (PEER-12).
 */
#ifndef PEER_PEERS_H
#define PEER_PEERS_H

#include "base/env/env.h"
#include "base/limits.h"
#include "base/shared.h"

#define PEER_NODES_MAX LIMIT_NODES
#define PEER_ID_BYTES 16u
#define PEER_FRAME_BYTES_MAX (256u * 1024u)

/*
 * Urgent messages are sent first, even on a full link. The other classes share the link evenly
 * (PEER-10). These numbers are on the wire, so the list is append-only.
 */
enum peer_class {
    PEER_URGENT = 0, /* small messages such as votes and read rounds */
    PEER_LOG = 1,    /* entries */
    PEER_BULK = 2,   /* forwarded commands and replies */
    /* The number 3 is taken by PEER_FRAME_CONTROL. */
    PEER_LARGE = 4, /* large commands and replies; peers below LEVEL_FRAGMENTS get PEER_BULK */
    PEER_COPY = 5,  /* snapshots and backups; peers_send makes it PEER_BULK below LEVEL_LINKS */
    PEER_NEWS = 6,  /* pub/sub and the census; likewise */
    /* These two become PEER_BULK below LEVEL_LEASE_PRIORITY. */
    PEER_COORDINATION = 7, /* named locks, znodes and waiters */
    PEER_RENEWALS = 8,     /* renewals of leases, and their replies */
    PEER_CLASS_COUNT
};

/*
 * peers_send refuses messages once this many bytes are queued for one peer in one class. The last
 * accepted message may exceed the window, so that even the largest message can be sent.
 */
#define PEER_WINDOW_BYTES (64u * 1024u * 1024u)
/* This limits the reassembly buffer per peer and class. A larger message ends the connection. */
#define PEER_MESSAGE_BYTES_MAX (256u * 1024u * 1024u)

/* This limits one write. Bytes that stay queued can still be overtaken. */
#define PEER_WRITE_BYTES_MAX (1024u * 1024u)
/* A connection must be established this soon after it was dialled or accepted. Looking up a name
 * does not count. */
#define PEER_HELLO_MS 5000u
/* An idle connection sends keepalives, and a connection without input is closed. */
#define PEER_KEEPALIVE_MS 1000u
#define PEER_SILENCE_MS 5000u
/* peers_close sends what is still queued for at most this long. */
#define PEER_DRAIN_MS 1000u
/* peers_flush_some leaves a message waiting for at most this long. */
#define PEER_GATHER_MS 5u
/* At most this many accepted connections may be in the handshake. More are closed at once. */
#define PEER_STRANGERS_MAX 64u
/* The redial delay doubles each time. Random jitter shortens it by up to half. */
#define PEER_RETRY_MS_MIN 50u
#define PEER_RETRY_MS_MAX 1000u
/* A connection that lasted this long is redialled at once when it breaks. */
#define PEER_STABLE_MS 1000u
/* The node with the larger number waits this long for the other before it dials. */
#define PEER_PATIENCE_MS (2u * PEER_RETRY_MS_MAX)
/* A roll call ends after this time even if some nodes have not answered. */
#define PEER_ROLL_CALL_MS 1000u
/* A peer that is to wait is judged again at this interval, and refused after PEER_WAIT_MS. */
#define PEER_JUDGE_MS 10u
#define PEER_WAIT_MS 3000u
/* The owner may add so many bytes to a hello. */
#define PEER_NOTE_BYTES_MAX 768u
/* A guest is a node that has no number yet. So many may be connected, each for so long. */
#define PEER_GUESTS_MAX 8u
#define PEER_GUEST_MS 10000u
#define PEER_SEEDS_MAX 16u
/* Congestion lasts so much longer than a full link, which covers a large value's next hop. */
#define PEER_CONGESTION_MS 3000u
/* The distance to a node counts for so long after its connection has ended. */
#define PEER_DISTANCE_KEPT_MS 60000u

struct tls;

struct peer_options {
    const char *listen;                /* NULL: nothing listens */
    const char *const *listen_instead; /* NULL, or what is bound in its place; NULL-terminated */
    uint32_t self;                     /* node number; 0 for a node that wants to join */
    uint32_t count;                    /* number of founders; 0 if this node is none */
    const char *const *addresses;   /* "host:port" of founder [number - 1]; copied; may be NULL */
    const char *const *seeds;       /* addresses of any nodes, NULL-terminated; may be NULL */
    uint8_t node_id[PEER_ID_BYTES]; /* this node's id */
    uint32_t start_number;          /* start number of this process */
    uint32_t level_newest;          /* highest level that this build understands */
    struct tls *tls;                /* borrowed; NULL: all is plain text */
};

/* These are the fields of a peer's hello. */
struct peer_hello {
    uint32_t number;
    uint32_t start_number;
    uint8_t node_id[PEER_ID_BYTES];
    uint8_t cluster_id[PEER_ID_BYTES]; /* all zeros before bootstrap */
    uint32_t level_newest;             /* highest level that the peer's build understands */
    uint32_t map_epoch;                /* of the newest map that the peer has; 0 for none */
    uint32_t note_size;
    uint8_t note[PEER_NOTE_BYTES_MAX]; /* what the peer's owner has added; see introduce() */
};

/* A node that is not part of a formed cluster tells this to the guests that call it (MOVE-13). */
enum peer_founding {
    PEER_FOUNDING_NONE,
    PEER_FOUNDING_NEW,     /* It knows of no cluster. */
    PEER_FOUNDING_ORDERED, /* Besides, an operator has told it to found one. */
};

enum peer_verdict {
    PEER_REFUSE,
    PEER_REFUSE_WITH_HELLO, /* The peer is sent this node's hello first, for the note in it. */
    PEER_WAIT,              /* The peer gets no answer yet, and is judged again (PEER-13). */
    PEER_GREET,             /* It gets the hello but no proof yet, and is judged again. */
    PEER_ADMIT,
};

/*
 * These callbacks run on the loop, and disconnected() also runs inside peers_close. They may call
 * any function below except peers_destroy.
 */
struct peer_events {
    /*
     * Decides whether to admit a peer, before anything else from it is used. A refusal closes the
     * connection, and out_reason (a short text, borrowed until the next event) is sent and logged.
     * PEER_WAIT needs a reason too. One hello may be judged many times. Even after PEER_ADMIT,
     * connected() may not follow, for instance if the peer refuses us.
     */
    enum peer_verdict (*judge)(void *owner,
                               const struct peer_hello *hello,
                               const char **out_reason);
    /* Writes the note of a hello for that node, or for any if it is 0. Returns its size. Optional.
     */
    uint32_t (*introduce)(void *owner, uint32_t number, uint8_t out_note[PEER_NOTE_BYTES_MAX]);
    /*
     * A member of another cluster has dialled this address for its node `target`, or as a seed if
     * that is 0. Returns a reason to refuse it with, or NULL for the usual one. Optional.
     */
    const char *(*mistaken)(void *owner, const struct peer_hello *hello, uint32_t target);
    /* The peer refused us for this reason. */
    void (*refused)(void *owner, uint32_t number, const char *reason);
    /* A peers_probe has ended. The failure is NULL if the node has answered at its address. */
    void (*probed)(void *owner, uint32_t number, const char *failure);
    /* These two alternate. A new connection from the same node ends the old one first. */
    void (*connected)(void *owner, const struct peer_hello *hello);
    void (*disconnected)(void *owner, uint32_t number);
    /* The message is borrowed for the call. */
    void (*received)(void *owner, uint32_t number, enum peer_class class, struct bytes message);
    /*
     * Answers a message of a guest, whose hello had the number 0. An empty answer is not sent. If
     * this is NULL, guests are refused.
     */
    void (*guest)(void *owner,
                  const struct peer_hello *hello,
                  struct bytes message,
                  struct buf *out_answer);
};

/* This is what a node has measured of its way to another. Below LEVEL_LINKS nothing is measured. */
struct peer_link {
    uint64_t connection;    /* It changes with each connection, and is 0 while there is none. */
    uint64_t round_trip_us; /* the distance: a recent minimum, without queues; 0 if unknown */
    uint64_t delay_us;      /* the latest round trip, with the queues of the network */
    uint64_t bytes_per_s;   /* the most that has lately been delivered */
    uint64_t window_bytes;  /* So much may be under way. It grows only while it is used. */
    uint64_t full_ms;       /* For so long, messages have waited for the link most of the time. */
};

struct peers;

/*
 * Allocates without calling the env. `options` is copied, and `events` borrowed until destruction.
 */
struct peers *peers_create(struct env *env,
                           const struct peer_options *options,
                           const struct peer_events *events,
                           void *owner);
/* Frees memory without calling the env, after closed() or the env's death. Accepts NULL. */
void peers_destroy(struct peers *p);

/* Listens and dials. After an error, nodes that are added later are still dialled. */
MUST_CHECK enum status peers_start(struct peers *p, struct error *error);
/*
 * Begins a roll call; call it just after peers_start. No connection opens until each node with an
 * address has been judged or could not be reached, or PEER_ROLL_CALL_MS have passed.
 */
void peers_call_roll(struct peers *p);
/* These set what future hellos say. Existing connections are not affected. */
void peers_set_cluster(struct peers *p, const uint8_t cluster_id[PEER_ID_BYTES]);
void peers_set_epoch(struct peers *p, uint32_t map_epoch);
/* Gives a node that has joined its number. The connections that it had as a guest end. */
void peers_set_self(struct peers *p, uint32_t number, uint32_t start_number);
/* Sets the number of founders, for a guest that becomes one of them. */
void peers_set_count(struct peers *p, uint32_t count);
/* Gives a guest another id. Its connections end. */
void peers_set_id(struct peers *p, const uint8_t node_id[PEER_ID_BYTES]);
/*
 * Adds a founder's address as one of at most PEER_SEEDS_MAX seeds. A member also dials it while no
 * node has that address, so that a new node there hears of the cluster. The address is copied.
 */
void peers_add_founder(struct peers *p, const char *address);
/* Sets one more seed: the address of the member that has last called this guest. */
void peers_set_caller(struct peers *p, const char *address);
void peers_set_founding(struct peers *p, enum peer_founding founding);
/* Returns the highest of the seeds' last answers, or NONE if any of them is that. */
enum peer_founding peers_founding_of_seeds(const struct peers *p);
/* Returns the address of the first seed that has not said that it is new, or NULL. */
const char *peers_missing_founder(const struct peers *p);
/* Sets where a node is dialled. With an empty address it is not dialled. */
void peers_set_address(struct peers *p, uint32_t number, const char *address);
/* Tries the address of a connected node, unless that is under way. probed() follows. */
void peers_probe(struct peers *p, uint32_t number);
/* Ends the connection to a node, if there is one. */
void peers_drop(struct peers *p, uint32_t number);
/* Returns the hello of a node, or NULL if it is not connected. */
const struct peer_hello *peers_hello(const struct peers *p, uint32_t number);
/* Returns a number that no node above has been connected or given an address. */
uint32_t peers_last(const struct peers *p);

/*
 * Queues one message for node `number`. The parts are copied and concatenated, and must
 * total 1 … PEER_MESSAGE_BYTES_MAX bytes. Returns false and queues nothing if the node is not
 * connected or the class's window is full.
 */
bool peers_send(struct peers *p,
                uint32_t number,
                enum peer_class class,
                const struct bytes *parts,
                size_t part_count);
/*
 * Works like peers_send, but copies only `head`. `memory` holds `body` and stays referenced until
 * the message is sent or the connection ends.
 */
bool peers_send_shared(struct peers *p,
                       uint32_t number,
                       enum peer_class class,
                       struct bytes head,
                       struct bytes body,
                       struct shared *memory);
/*
 * Inside received(), takes ownership of the buffer that holds the message from offset 0. Returns
 * false if the message came in a single frame and so has no buffer of its own.
 */
bool peers_keep_received(struct peers *p, struct buf *out_message);
/* Inside guest(), returns false if the guest has a certificate that does not fit the address. */
bool peers_guest_fits(const struct peers *p, const char *address);
/* Inside guest(), returns true if the guest calls from another machine. */
bool peers_guest_is_distant(const struct peers *p);
/* Calls fn for each node with queued messages. It may send to that node only. */
void peers_each_sending(struct peers *p, void (*fn)(void *ctx, uint32_t number), void *ctx);
/* Makes one write per peer. Call it at the end of each turn. Leftovers trigger another turn. */
void peers_flush(struct peers *p);
/* Does the same for so many peers, longest wait first, and for those that are overdue (PEER-15). */
void peers_flush_some(struct peers *p, uint32_t writes_max);

bool peers_is_connected(const struct peers *p, uint32_t number);
/* Returns the highest level that the node's build understands, or 0 if it is not connected. */
uint32_t peers_level(const struct peers *p, uint32_t number);
/* Returns the time of the node's last input, even a keepalive, or 0 if it is not connected. */
uint64_t peers_heard_us(const struct peers *p, uint32_t number);
/* Returns the bytes queued for the node in that class. */
uint64_t peers_queued_bytes(const struct peers *p, uint32_t number, enum peer_class class);
/* Never returns NULL. Of a node that is not connected, only the last distance is known. */
const struct peer_link *peers_link(const struct peers *p, uint32_t number);
/* Estimates how long it will take to send all that is queued for the node. */
uint64_t peers_backlog_ms(const struct peers *p, uint32_t number);
/* Returns true if a link from this node, or from one of its peers, has just been full. */
bool peers_are_congested(const struct peers *p);
struct peer_traffic {
    uint64_t messages;
    uint64_t bytes;
};
/* Returns what has been sent to all peers, without greetings and the headers of frames. */
struct peer_traffic peers_sent(const struct peers *p);
/* Returns the memory of all queues and buffers, in bytes. */
uint64_t peers_memory(const struct peers *p);
/* Returns the part of peers_memory that messages in transit take, which varies with the load. */
uint64_t peers_message_memory(const struct peers *p);

/*
 * Stops accepting, dialling and queueing. Each connection is closed once its queue is written, or
 * after PEER_DRAIN_MS, so go on calling peers_flush. No node counts as connected meanwhile, but
 * received() may still come. closed(owner) is called on the loop, possibly before this returns.
 */
void peers_close(struct peers *p, void (*closed)(void *owner), void *owner);

#endif
