#include "replication/peer/peer_flow.h"

/* A ping that has waited less than this has met no queue. */
#define NO_QUEUE_US (PEER_QUEUE_US / 4)
/* Clocks drift, so a base that no ping has confirmed for so long is measured again. */
#define BASE_AGE_US (10 * SECOND_US)
/* That leaves the link idle for a round trip, so it is put off by so many. */
#define BASE_AGE_TRIPS 50u
/* If a queue outlasts so many rounds of shrinking, the route may have become longer instead. */
#define SHRINKING_ROUNDS 8u
/* The first pong may have waited for a node that was starting, so it does not count alone. */
#define FIRST_PONGS 2u
/* This bounds the times of a pong, so that their products with sizes cannot overflow. */
#define DELAY_US_MAX (600 * SECOND_US)

void peer_flow_init(struct peer_flow *f)
{
    *f = (struct peer_flow){.link.window_bytes = PEER_FLIGHT_BYTES_FIRST};
}

bool peer_flow_is_new(const struct peer_flow *f)
{
    return f->pongs <= FIRST_PONGS;
}

struct peer_ping peer_flow_ping(struct peer_flow *f, uint64_t now_us)
{
    f->is_rebasing |= !f->is_pinging;
    f->is_pinging = true;
    f->pinged = f->sent;
    f->ping_us = now_us;
    f->tick.flight = MAX(f->tick.flight, f->sent - f->delivered);
    return (struct peer_ping){
        .sent_us = now_us,
        .sent = f->sent,
        .flight = (uint32_t)MIN(f->sent - f->delivered, PEER_FLIGHT_BYTES_MAX),
    };
}

/* ---- the window ------------------------------------------------------------------------------ */

static void measure_queue(struct peer_flow *f, const struct peer_ping *pong, uint64_t now_us)
{
    uint64_t way_us = pong->arrived_us - pong->sent_us; /* It may wrap, like the base. */
    if (f->is_rebasing || (int64_t)(way_us - f->base_us) < 0) {
        f->base_us = way_us;
    }
    f->is_rebasing = false;
    f->queue_us = MIN(way_us - f->base_us, f->link.delay_us);
    if (f->queue_us < NO_QUEUE_US) {
        f->base_seen_us = now_us;
    }
}

/* Only the shortest wait of a round shrinks the window, so a burst or a long turn does not. */
static void end_round(struct peer_flow *f, uint64_t now_us)
{
    uint64_t length_us = now_us - f->round.start_us;
    uint64_t bytes_per_s = (f->delivered - f->round.delivered) * SECOND_US / length_us;
    f->tick.bytes_per_s = MAX(f->tick.bytes_per_s, bytes_per_s);
    f->link.bytes_per_s = MAX(f->link.bytes_per_s, bytes_per_s);
    if (f->round.queue_us > PEER_QUEUE_US) {
        f->link.window_bytes = MAX(f->round.window, PEER_FLIGHT_BYTES_MIN);
    }
    f->late_rounds = f->round.queue_us > PEER_QUEUE_US + NO_QUEUE_US ? f->late_rounds + 1 : 0;
    f->is_draining |=
        f->late_rounds >= SHRINKING_ROUNDS ||
        now_us - f->base_seen_us > BASE_AGE_US + BASE_AGE_TRIPS * f->link.round_trip_us;
    f->round.start_us = now_us;
    f->round.delivered = f->delivered;
    f->round.queue_us = UINT64_MAX;
    f->round.window = 0;
}

/* What was in flight has passed within the ping's round trip, which gives the link's rate. */
static void size_window(struct peer_flow *f, uint64_t flight, uint64_t now_us)
{
    uint64_t wanted_us = f->link.delay_us - f->queue_us + PEER_QUEUE_US;
    uint64_t window = MIN(flight * wanted_us / f->link.delay_us, 4 * flight);
    if (f->queue_us < NO_QUEUE_US) {
        window = MAX(window, 2 * flight);
    }
    window = MIN(window, PEER_FLIGHT_BYTES_MAX);
    f->link.window_bytes = MAX(f->link.window_bytes, window);
    f->round.window = MAX(f->round.window, window);
    f->round.queue_us = MIN(f->round.queue_us, f->queue_us);
    if (now_us - f->round.start_us >= wanted_us) {
        end_round(f, now_us);
    }
}

/* ---- the distance ---------------------------------------------------------------------------- */

static uint64_t faster(uint64_t a_us, uint64_t b_us)
{
    return a_us == 0 || (b_us != 0 && b_us < a_us) ? b_us : a_us;
}

static uint64_t fastest_of(const struct peer_flow *f, unsigned ticks)
{
    uint64_t us = f->tick.trip_us;
    for (unsigned i = 0; i < ticks; i++) {
        us = faster(us, f->trips_us[i]);
    }
    return us;
}

/* Queues are only estimated, so they can excuse a slow round trip but cannot prove a fast one. */
static void measure_distance(struct peer_flow *f, uint64_t queues_us)
{
    uint64_t us = f->link.delay_us;
    if (f->link.round_trip_us != 0 && us > f->link.round_trip_us) {
        us -= MIN(queues_us, us - f->link.round_trip_us);
    }
    f->tick.trip_us = faster(f->tick.trip_us, MIN(us, PEER_ROUND_TRIP_US_MAX));
    if (f->pongs >= FIRST_PONGS) {
        f->link.round_trip_us = fastest_of(f, PEER_DISTANCE_TICKS);
    }
}

static void age_distance(struct peer_flow *f)
{
    memmove(f->trips_us + 1, f->trips_us, sizeof f->trips_us - sizeof f->trips_us[0]);
    f->trips_us[0] = f->tick.trip_us;
    if (fastest_of(f, PEER_LONGER_TICKS) >= f->link.round_trip_us + PEER_LONGER_US) {
        for (unsigned i = PEER_LONGER_TICKS; i < PEER_DISTANCE_TICKS; i++) {
            f->trips_us[i] = 0;
        }
    }
    f->link.round_trip_us = fastest_of(f, PEER_DISTANCE_TICKS);
}

/* ---- events ---------------------------------------------------------------------------------- */

bool peer_flow_pong(struct peer_flow *f, const struct peer_ping *pong, uint64_t now_us)
{
    if (pong->sent < f->delivered || pong->sent > f->pinged || pong->sent_us > f->ping_us) {
        return false;
    }
    f->pongs++;
    f->delivered = pong->sent;
    f->is_pinging = pong->sent < f->pinged || pong->sent_us < f->ping_us;
    f->link.delay_us = MIN(MAX(now_us - pong->sent_us, 1), DELAY_US_MAX);
    measure_queue(f, pong, now_us);
    measure_distance(f, f->queue_us + pong->queue_us);
    size_window(f, pong->flight, now_us);
    if (!f->is_pinging) {
        f->is_draining = false;
        f->late_rounds = 0;
    }
    return true;
}

void peer_flow_set_waiting(struct peer_flow *f, bool is_waiting, uint64_t now_us)
{
    f->tick.waited_us += f->waiting_us != 0 ? now_us - f->waiting_us : 0;
    f->waiting_us = is_waiting ? now_us : 0;
}

void peer_flow_tick(struct peer_flow *f, uint64_t now_us)
{
    peer_flow_set_waiting(f, f->waiting_us != 0, now_us);
    /* A link that answers no ping is dead, not full. */
    bool is_full = f->tick.waited_us >= PEER_KEEPALIVE_MS * MS_US / 2 && f->tick.trip_us != 0;
    f->link.full_ms = is_full ? f->link.full_ms + PEER_KEEPALIVE_MS : 0;
    f->link.bytes_per_s = MAX(f->tick.bytes_per_s, f->link.bytes_per_s / 2);
    /* A window that is not used says nothing about the link any more. */
    uint64_t used = MAX(4 * MAX(f->tick.flight, f->sent - f->delivered), PEER_FLIGHT_BYTES_FIRST);
    f->link.window_bytes = MIN(f->link.window_bytes, MAX(used, f->link.window_bytes / 2));
    if (f->tick.trip_us != 0 && f->pongs >= FIRST_PONGS) {
        age_distance(f);
    }
    memset(&f->tick, 0, sizeof f->tick);
}
