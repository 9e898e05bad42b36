/*
 * This file decides what a leader sends to each follower, and when (FLOW-1 to FLOW-3). The engine
 * offers all entries that a follower has not been sent. They go as far as two limits allow:
 *
 *     the queue    bytes of all groups that wait for the link; it bounds the wait of a new entry
 *     the flight   bytes of this group that are not acknowledged; it bounds the follower's memory
 *
 * The rest is offered again with the next acknowledgement, proposal or heartbeat.
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

/* One append message takes entries up to this weight, or a single heavier one. */
#define APPEND_BYTES_MAX (256u * KIB)
/* Nothing is proposed while the queue holds one window of the link, within these bounds. */
#define QUEUE_BYTES_MIN (256u * KIB)
#define QUEUE_BYTES_MAX (16u * MIB)
/*
 * Entries that exist may fill it this many times as far. Otherwise, under overload, each group
 * would commit over one link only, and each follower would fall ever further behind in the other
 * groups.
 */
#define SENT_QUEUES 2u
/* A group may exceed the queue's limit by as much again for each such wait, so none starves. */
#define OVERDRAFT_MS 500u
/* The flight covers the queue, the network and the follower's sync. */
#define FLIGHT_WINDOWS 4u
#define FLIGHT_BYTES_MIN (16u * MIB)
/* After a refusal the flight begins with this, and grows by what is acknowledged. */
#define FLIGHT_BYTES_REFUSED (32u * KIB)
/* A spool that has sent nothing for so long no longer keeps the stream back. */
#define SPOOL_SILENCE_MS 1000u
/* A fetch leaves the link idle for a round trip, so it is for payloads that take this many. */
#define CARRIED_TRIPS 5u
/* A group may have this much under way whatever other groups have queued. */
#define SMALL_BYTES (16u * KIB)
/* Proposals wait for a voter behind a full link while its lag is within these bounds. */
#define STRAGGLER_MS_MIN 300u
#define STRAGGLER_MS_MAX 5000u
/* So many entries may be unapplied, and more for each millisecond that a commit takes anyway. */
#define PENDING_ENTRIES_PER_MS 16u
#define PENDING_ENTRIES_MAX 4096u
#define PENDING_BYTES_MAX (64u * MIB)
/* Urgent entries may fill the log up to these bounds. The last other entry may have been huge. */
#define SPARE_ENTRIES_MAX 131072u
#define SPARE_BYTES_MAX (3u * PENDING_BYTES_MAX)

/* ---- followers ------------------------------------------------------------------------------- */

unsigned replica_find_follower(const struct replica *r, uint64_t id)
{
    unsigned i = 0;
    while (i < r->follower_count && r->followers[i].id != id) {
        i++;
    }
    return i;
}

/* Members get heartbeats, so the follower that was offered nothing for longest is a former one. */
static struct follower *add_follower(struct replica *r, uint64_t id)
{
    unsigned at = 0;
    for (unsigned i = 1; i < r->follower_count; i++) {
        at = r->followers[i].offered_ms < r->followers[at].offered_ms ? i : at;
    }
    at = r->follower_count < ENGINE_MEMBERS_MAX ? r->follower_count++ : at;
    r->followers[at] = (struct follower){
        .id = id,
        .since_ms = replica_now_ms(r),
        .connection = peers_link(r->peers, replica_node(id))->connection,
    };
    return &r->followers[at];
}

/* A follower asks for a larger payload at its own pace. */
static uint64_t weight_of(const struct kept_entry *e)
{
    return MIN(e->size, REPLICA_CARRIED_BYTES_MAX) + sizeof *e;
}

/* Entries that have left the memory meanwhile stay counted until the whole flight has arrived. */
static void note_acknowledged(struct replica *r, struct follower *f, const struct peer_link *link)
{
    uint64_t match = engine_match(r->engine, f->id);
    if (match <= f->acknowledged) {
        return;
    }
    uint64_t before = f->flight_bytes;
    for (uint64_t i = MAX(f->acknowledged + 1, r->entry_first); i <= match && match < f->sent;
         i++) {
        uint64_t weight = weight_of(replica_entry(r, i));
        f->flight_bytes -= MIN(f->flight_bytes, weight);
    }
    f->flight_bytes = match < f->sent ? f->flight_bytes : 0;
    f->regained += f->regained > 0 ? before - f->flight_bytes : 0;
    f->acknowledged = match;
    if (replica_has_entry(r, match)) {
        f->anchor_index = match;
        f->anchor_term = replica_entry(r, match)->term;
    }
    if (link->round_trip_us < REPLICA_FAR_MS * MS_US) {
        f->beat_ms = MAX(f->beat_ms, f->offered_ms); /* It has just heard from this leader. */
    }
}

/* ---- limits ---------------------------------------------------------------------------------- */

/* The link to an older build is not measured. */
static uint64_t queue_bytes_max(const struct peer_link *link)
{
    uint64_t bytes = link->round_trip_us != 0 ? link->window_bytes : QUEUE_BYTES_MAX;
    return MIN(MAX(bytes, QUEUE_BYTES_MIN), QUEUE_BYTES_MAX);
}

/* Returns how many bytes the follower may be sent now. The last entry may exceed that. */
static uint64_t room_of(struct replica *r,
                        struct follower *f,
                        const struct peer_link *link,
                        unsigned queues)
{
    uint64_t limit = queue_bytes_max(link);
    uint64_t flight_max = MAX(FLIGHT_WINDOWS * link->window_bytes, FLIGHT_BYTES_MIN);
    flight_max = MIN(flight_max, REPLICA_FLIGHT_BYTES_MAX);
    /* What the follower has yet to fetch is in no queue. A second entry keeps its link busy. */
    if (f->named > f->acknowledged) {
        flight_max = f->sent == f->acknowledged + 1 ? f->flight_bytes + 1 : 0;
        flight_max = MAX(flight_max, FLIGHT_WINDOWS * limit);
    }
    if (f->regained > 0) {
        flight_max = MIN(flight_max, f->regained);
    }
    if (f->flight_bytes >= flight_max) {
        return 0;
    }
    uint64_t queued = peers_queued_bytes(r->peers, replica_node(f->id), PEER_LOG);
    if (queued >= limit && f->flight_bytes < limit) {
        uint64_t now_ms = replica_now_ms(r);
        f->waits_since_ms = f->waits_since_ms != 0 ? f->waits_since_ms : now_ms;
        limit += limit * (now_ms - f->waits_since_ms) / OVERDRAFT_MS;
    }
    limit *= queues;
    return queued < limit ? MIN(limit - queued, flight_max - f->flight_bytes) : 0;
}

static bool takes_next_entry(struct replica *r, uint64_t id)
{
    unsigned at = replica_find_follower(r, id);
    const struct peer_link *link = peers_link(r->peers, replica_node(id));
    if (at == r->follower_count || link->connection == 0) {
        return false;
    }
    struct follower *f = &r->followers[at];
    note_acknowledged(r, f, link);
    return MAX(f->sent, f->acknowledged) == r->entry_last && room_of(r, f, link, 1) > 0;
}

/*
 * Forwarded writes load equal links unevenly, so a majority could leave one voter ever further
 * behind. A much slower link, a slow disk or a long absence is no reason to wait (FLOW-5).
 */
static bool awaits_straggler(struct replica *r, const struct engine_config *config)
{
    uint64_t best_rate = 0;
    uint64_t straggler_rate = 0;
    for (unsigned i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (!config->members[i].is_voter || id == r->options.id) {
            continue;
        }
        const struct peer_link *link = peers_link(r->peers, replica_node(id));
        uint64_t lag_ms = link->full_ms > 0 ? replica_lag_ms(r, id) : 0;
        best_rate = MAX(best_rate, link->bytes_per_s);
        if (lag_ms > STRAGGLER_MS_MIN + link->round_trip_us / MS_US && lag_ms < STRAGGLER_MS_MAX &&
            peers_heard_us(r->peers, replica_node(id)) + STRAGGLER_MS_MIN * MS_US >
                env_now_us(r->env) &&
            !takes_next_entry(r, id)) {
            straggler_rate = MAX(straggler_rate, link->bytes_per_s);
        }
    }
    return straggler_rate > best_rate / 4 * 3;
}

bool replica_is_congested(const struct replica *r)
{
    return peers_are_congested(r->peers);
}

bool replica_has_spare_room(const struct replica *r, uint64_t bytes)
{
    return !r->is_full && !replica_is_transferring(r) && (!r->is_held || bytes <= SMALL_BYTES) &&
           log_pending_bytes(r->log) <= r->log_bytes_max &&
           replica_pending_count(r) < SPARE_ENTRIES_MAX && r->pending_bytes < SPARE_BYTES_MAX;
}

enum hold replica_find_flow_hold(struct replica *r, uint64_t bytes)
{
    uint64_t count_max =
        PENDING_ENTRIES_MIN + (uint64_t)PENDING_ENTRIES_PER_MS * r->round.majority_ms;
    if (r->entry_last - r->index_applied >= MIN(count_max, PENDING_ENTRIES_MAX) ||
        r->pending_bytes >= PENDING_BYTES_MAX) {
        return HOLD_PENDING_ENTRIES;
    }
    if (r->pending_bytes + bytes <= SMALL_BYTES || r->role != ENGINE_LEADER) {
        return HOLD_NONE;
    }
    struct engine_config config;
    engine_config(r->engine, &config);
    uint64_t has_room[ENGINE_MEMBERS_MAX];
    for (unsigned i = 0; i < config.count; i++) {
        uint64_t id = config.members[i].id;
        has_room[i] =
            config.members[i].is_voter && (id == r->options.id || takes_next_entry(r, id));
    }
    bool leaves = engine_config_agreed(&config, has_room) != 0 && !awaits_straggler(r, &config);
    return leaves ? HOLD_NONE : HOLD_LINK;
}

/* ---- entries --------------------------------------------------------------------------------- */

static uint64_t carried_bytes_max(const struct replica *r, const struct peer_link *link)
{
    uint64_t us = MIN(CARRIED_TRIPS * link->round_trip_us, SECOND_US);
    uint64_t bytes = MIN(link->bytes_per_s * us / SECOND_US, REPLICA_CARRIED_BYTES_MAX);
    return MAX(bytes, r->pull_bytes);
}

/* Takes out a payload that the follower is to fetch, and then returns true. */
static bool name_only(const struct replica *r,
                      uint64_t peer,
                      struct engine_entry *e,
                      uint64_t carried_max)
{
    if (e->payload.size <= carried_max || e->kind != ENGINE_ENTRY_COMMAND ||
        peers_level(r->peers, replica_node(peer)) < LEVEL_FRAGMENTS) {
        return false;
    }
    e->payload.data = NULL;
    return true;
}

/* Sends the next message of entries if the limits allow it. Returns true if another may follow. */
static bool send_entries(struct replica *r,
                         struct follower *f,
                         const struct peer_link *link,
                         const struct engine_message *offer)
{
    uint64_t last = offer->append.prev_index + offer->append.count;
    uint64_t carried_max = carried_bytes_max(r, link);
    if (f->refused > f->acknowledged) {
        last = MIN(last, f->refused);
        carried_max = MIN(carried_max, SMALL_BYTES);
    }
    if (f->sent >= last) {
        return false;
    }
    uint32_t count = 1;
    uint64_t weight = weight_of(replica_entry(r, f->sent + 1));
    bool is_small = f->flight_bytes + weight <= SMALL_BYTES;
    uint64_t room = is_small && f->sent + 1 == last ? 0 : room_of(r, f, link, SENT_QUEUES);
    if (room == 0 && !is_small) {
        reached("consensus: entries wait for a follower's link");
        return false;
    }
    for (; f->sent + count < last && weight < room; count++) {
        uint64_t more = weight_of(replica_entry(r, f->sent + count + 1));
        if (weight + more > APPEND_BYTES_MAX) {
            reached("consensus: append cut by size");
            break;
        }
        weight += more;
    }
    replica_load(r, f->sent + 1, count);
    for (uint32_t i = 0; i < count; i++) {
        f->named = name_only(r, f->id, &r->loaded[i], carried_max) ? f->sent + 1 + i : f->named;
    }
    struct engine_message m = *offer;
    if (f->sent > m.append.prev_index) {
        m.append.prev_index = f->sent;
        m.append.prev_term = replica_entry(r, f->sent)->term;
    }
    m.append.count = count;
    m.append.entries = r->loaded;
    if (!replica_send(r, &m, PEER_LOG)) {
        return false;
    }
    f->sent += count;
    f->flight_bytes += weight;
    f->waits_since_ms = 0;
    return f->sent < last;
}

/*
 * Every leader's log has all committed entries, so this is an append that the engine could have
 * sent. Its class lets the entries of other groups pass, for which clients wait.
 */
void replica_send_committed(struct replica *r,
                            uint64_t replica_id,
                            uint64_t prev_index,
                            uint64_t prev_term,
                            struct engine_entry *entries,
                            uint32_t count)
{
    ensure(replica_is_leader(r));
    ensure(prev_index + count <= r->index_applied);
    uint64_t carried_max = carried_bytes_max(r, peers_link(r->peers, replica_node(replica_id)));
    for (uint32_t i = 0; i < count; i++) {
        (void)name_only(r, replica_id, &entries[i], carried_max);
    }
    struct engine_message m = {
        .type = ENGINE_APPEND,
        .peer = replica_id,
        .term = engine_term(r->engine),
        .append =
            {
                .prev_index = prev_index,
                .prev_term = prev_term,
                .commit = prev_index + count,
                .count = count,
                .entries = entries,
            },
    };
    unsigned at = replica_find_follower(r, replica_id);
    if (at < r->follower_count) {
        r->followers[at].copied = prev_index + count;
        r->followers[at].lacks_copied = false;
        if (count > 0) {
            r->followers[at].spool_until_ms = replica_now_ms(r) + SPOOL_SILENCE_MS;
        }
    }
    (void)replica_send(r, &m, PEER_COPY);
}

bool replica_lacks_committed(const struct replica *r, uint64_t replica_id)
{
    unsigned at = replica_find_follower(r, replica_id);
    return at < r->follower_count && r->followers[at].lacks_copied;
}

/* ---- the stream ------------------------------------------------------------------------------ */

static void send_empty(struct replica *r, struct engine_message m, enum peer_class class)
{
    m.append.count = 0;
    (void)replica_send(r, &m, class);
}

/*
 * A heartbeat that overtakes entries names one that the follower has acknowledged, or it would be
 * rejected. Another stays behind them: its rejection shows that the follower has refused some.
 */
static void send_heartbeats(struct replica *r,
                            struct follower *f,
                            const struct engine_message *offer,
                            uint64_t now_ms)
{
    bool is_in_flight = offer->append.prev_index > f->acknowledged;
    if (f->sent > offer->append.prev_index) {
        f->sent_ms = now_ms;
    } else if (offer->append.count == 0 || now_ms - f->sent_ms >= r->options.heartbeat_ms) {
        send_empty(r, *offer, is_in_flight ? PEER_LOG : PEER_URGENT);
        f->sent_ms = now_ms;
        f->beat_ms = is_in_flight ? f->beat_ms : now_ms;
    }
    if (is_in_flight && now_ms - f->beat_ms >= r->options.heartbeat_ms) {
        reached("consensus: a heartbeat overtakes entries");
        struct engine_message m = *offer;
        m.append.prev_index = f->anchor_index;
        m.append.prev_term = f->anchor_term;
        send_empty(r, m, PEER_URGENT);
        f->beat_ms = now_ms;
    }
}

/*
 * A stream goes back on one connection only if the follower has refused entries. It may do so
 * again, so it gets none behind the first of them until it has taken that. The stream may go back
 * further, to entries that the follower has yet to sync. Their acknowledgement shows no room.
 */
static void restart_stream(struct follower *f, uint64_t index)
{
    uint64_t refused = index < f->sent || index < f->missing ? MAX(index + 1, f->missing) : 0;
    if (index < f->sent && f->refused != refused) {
        reached("consensus: entries are sent again");
    }
    f->regained = index < f->sent ? FLIGHT_BYTES_REFUSED : f->regained;
    f->refused = refused;
    f->sent = index;
    f->acknowledged = 0;
    f->anchor_index = f->anchor_term = 0;
    f->named = 0;
    f->flight_bytes = 0;
}

/* Spooled entries may still be in memory. The stream would send them twice, and not yield. */
static bool is_fed_from_spool(struct replica *r, const struct follower *f)
{
    return r->index_pinned != REPLICA_PIN_NONE && f->sent < r->index_pinned &&
           replica_now_ms(r) < f->spool_until_ms;
}

static void stream(struct replica *r,
                   struct follower *f,
                   const struct peer_link *link,
                   const struct engine_message *offer)
{
    if (offer->append.prev_index != f->sent) {
        restart_stream(f, offer->append.prev_index);
    }
    note_acknowledged(r, f, link);
    bool has_more = offer->append.count > 0;
    if (has_more && f->sent + 1 < r->payload_first) {
        reached("consensus: entry to be sent is without its payload");
        r->events->wants_install(r->owner, f->id);
        has_more = false; /* Heartbeats go on, as the snapshot may take a long time. */
    }
    while (has_more && !is_fed_from_spool(r, f)) {
        has_more = send_entries(r, f, link, offer);
    }
    engine_sent_up_to(r->engine, f->id, f->sent);
}

void replica_send_append(struct replica *r, const struct engine_message *offer)
{
    unsigned at = replica_find_follower(r, offer->peer);
    struct follower *f = at < r->follower_count ? &r->followers[at] : add_follower(r, offer->peer);
    const struct peer_link *link = peers_link(r->peers, replica_node(f->id));
    uint64_t now_ms = replica_now_ms(r);
    if (f->connection != link->connection) {
        *f = (struct follower){f->id, .since_ms = f->since_ms, .connection = link->connection};
        engine_probe(r->engine, f->id);
    }
    if (engine_is_streaming(r->engine, f->id)) {
        stream(r, f, link, offer);
        send_heartbeats(r, f, offer, now_ms);
    } else {
        send_empty(r, *offer, PEER_URGENT);
        f->beat_ms = now_ms;
    }
    f->offered_ms = now_ms;
}
