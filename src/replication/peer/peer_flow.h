/*
 * This module measures one direction of a connection, and decides how much may be under way on it.
 * It does no I/O. Pings travel in line with the messages, and each pong says when its ping has
 * arrived. A ping that took longer than the fastest has waited in a queue, and the window is sized
 * so that this wait stays near PEER_QUEUE_US (PEER-16).
 */
#ifndef PEER_PEER_FLOW_H
#define PEER_PEER_FLOW_H

#include "base/units.h"
#include "replication/peer/peer_frame.h"

/* So much queue keeps a link busy while either node has a long turn. */
#define PEER_QUEUE_US (30 * MS_US)
/* The bytes between two pings take so long to send, which must not look like a queue. */
#define PEER_QUANTUM_US (4 * MS_US)
#define PEER_FLIGHT_BYTES_MIN (64u * KIB)
#define PEER_FLIGHT_BYTES_FIRST (256u * KIB)
#define PEER_FLIGHT_BYTES_MAX (128u * MIB)
/* The distance is the fastest round trip of so many ticks. */
#define PEER_DISTANCE_TICKS 10u
/* Fewer ticks suffice to show that a route has become much longer. */
#define PEER_LONGER_TICKS 3u
#define PEER_LONGER_US (20 * MS_US)
/* A longer round trip counts as this one, so that no timer grows without bound. */
#define PEER_ROUND_TRIP_US_MAX (2 * SECOND_US)

struct peer_flow {
    struct peer_link link;
    uint64_t sent; /* bytes of messages; the owner counts them */
    /* private */
    uint64_t pinged;    /* `sent` at the last ping */
    uint64_t delivered; /* `sent` at the last ping that was answered */
    uint64_t ping_us;
    uint64_t pongs;
    bool is_pinging; /* The last ping has no answer yet. */
    /* The base is the way there without a queue. It includes the difference of the two clocks. */
    uint64_t base_us;
    uint64_t base_seen_us; /* when a ping was last about that fast */
    bool is_rebasing;      /* The next pong's ping had nothing ahead of it. */
    bool is_draining;      /* Nothing is sent until all pings are answered. */
    uint64_t queue_us;     /* of the last ping */
    unsigned late_rounds;  /* So many in a row had too long a queue. */
    struct {
        uint64_t start_us;
        uint64_t delivered; /* at its start */
        uint64_t queue_us;  /* the shortest */
        uint64_t window;    /* the largest that a pong has suggested */
    } round;
    struct {
        uint64_t trip_us; /* the fastest; 0 without a pong */
        uint64_t flight;  /* the most */
        uint64_t bytes_per_s;
        uint64_t waited_us;
    } tick;
    uint64_t waiting_us;                    /* since when messages wait, or 0 */
    uint64_t trips_us[PEER_DISTANCE_TICKS]; /* of the last ticks, newest first; 0 for none */
};

void peer_flow_init(struct peer_flow *f);

/* Returns true if messages that are not urgent may be sent. */
static inline bool peer_flow_has_room(const struct peer_flow *f)
{
    return f->sent - f->delivered < f->link.window_bytes && !f->is_draining;
}

/* Returns how many bytes go between two pings. Their pongs then open the window evenly. */
static inline uint64_t peer_flow_quantum(const struct peer_flow *f)
{
    uint64_t bytes = f->link.window_bytes * PEER_QUANTUM_US / (f->link.delay_us + PEER_QUEUE_US);
    return MIN(MAX(bytes, PEER_FLIGHT_BYTES_MIN / 8), PEER_PAYLOAD_BYTES_MAX);
}

/* Returns true if a ping should go ahead of so many bytes. A burst begins with one. */
static inline bool peer_flow_wants_ping(const struct peer_flow *f, uint64_t queued)
{
    return f->sent - f->pinged + (f->is_pinging ? 0 : queued) >= peer_flow_quantum(f) &&
           !f->is_draining;
}

/* Returns true while pings follow each other at once, to learn the distance. */
bool peer_flow_is_new(const struct peer_flow *f);
struct peer_ping peer_flow_ping(struct peer_flow *f, uint64_t now_us);
/* Returns false, and changes nothing, if this node cannot have sent the pong's ping. */
MUST_CHECK bool peer_flow_pong(struct peer_flow *f, const struct peer_ping *pong, uint64_t now_us);
/* Notes whether messages are left that the link cannot take now. */
void peer_flow_set_waiting(struct peer_flow *f, bool is_waiting, uint64_t now_us);
/* Call this every PEER_KEEPALIVE_MS. */
void peer_flow_tick(struct peer_flow *f, uint64_t now_us);

#endif
