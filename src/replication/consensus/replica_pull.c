/*
 * This file fetches large entries. An append only names such an entry, and the follower requests
 * the payload from the sender, a window of fragments at once. So heartbeats, votes and other
 * groups' entries never queue for long, and repeating an append is cheap. Received fragments stay
 * valid under a new leader, because index and term identify the content.
 *
 * Until the payload is complete, appends from that entry on wait here in order, and the follower
 * acknowledges only the entries before it.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "replication/consensus/replica_internal.h"

/* A follower asks ahead for a multiple of what arrives in a round trip, within these bounds. */
#define ASKED_TRIPS 3u
#define ASKED_FRAGMENTS_MIN 4u
#define ASKED_BYTES_MAX (32u * MIB)
/*
 * The sender may have been unable to serve a request, so requests are repeated after this long
 * without a fragment. It ignores those whose fragments are only late.
 */
#define SILENCE_MS 1000u
#define SILENCE_TRIPS 4u
/* While its class has a queue, a fragment counts as late for this much longer. */
#define QUEUED_MS 30000u

struct waiting_append {
    struct list link;
    struct buf bytes; /* the encoded append, without entries before the missing one */
};

/* ---- finding missing payloads ---------------------------------------------------------------- */

/* Applied entries are the same on all replicas, so their terms need no check. */
static bool is_here(const struct replica *r, uint64_t index, uint64_t term)
{
    return index <= r->index_applied ||
           (replica_has_entry(r, index) && replica_entry(r, index)->term == term);
}

/* Returns the position of the first payload that is neither in `m` nor local, or the count. */
static uint32_t find_missing(const struct replica *r, const struct engine_message *m)
{
    for (uint32_t i = 0; i < m->append.count; i++) {
        const struct engine_entry *e = &m->append.entries[i];
        bool is_absent = e->payload.data == NULL && e->payload.size > 0;
        if (is_absent && !is_here(r, m->append.prev_index + 1 + i, e->term)) {
            return i;
        }
    }
    return m->append.count;
}

/* ---- sending --------------------------------------------------------------------------------- */

static bool send_fragment(struct replica *r,
                          uint64_t receiver,
                          enum peer_class class,
                          const struct message_fragment *fragment)
{
    struct message_route route = {
        .group = r->options.group,
        .sender = r->options.id,
        .receiver = receiver,
    };
    buf_clear(&r->scratch, REPLICA_SCRATCH_BYTES_KEPT);
    message_fragment_encode(&route, fragment, &r->scratch);
    struct bytes part = buf_bytes(&r->scratch);
    return peers_send(r->peers, replica_node(receiver), class, &part, 1);
}

static uint64_t silence_ms(const struct replica *r)
{
    return env_patience_ms(r->env, SILENCE_MS, SILENCE_TRIPS);
}

/* Only a sender knows its link's window, so the follower measures what arrives. */
static uint64_t window_bytes(struct replica *r)
{
    struct pull_rate *rate = &r->pull_rate;
    uint64_t trip_ms = replica_distance_ms(r, r->pull.leader);
    uint64_t elapsed_ms = replica_now_ms(r) - rate->since_ms;
    if (elapsed_ms >= trip_ms) {
        rate->bytes_before = rate->bytes * trip_ms / MAX(elapsed_ms, 1);
        rate->bytes = 0;
        rate->since_ms += elapsed_ms;
    }
    uint64_t bytes = MIN(ASKED_TRIPS * MAX(rate->bytes, rate->bytes_before), ASKED_BYTES_MAX);
    return MAX(bytes, (uint64_t)ASKED_FRAGMENTS_MIN * r->pull_fragment_bytes);
}

static void ask(struct replica *r)
{
    struct pull *p = &r->pull;
    uint64_t window = window_bytes(r);
    p->asked = MAX(p->asked, (uint32_t)p->bytes.size); /* A former leader's may have come. */
    while (p->asked < p->size && p->asked - p->bytes.size < window) {
        uint32_t left = p->size - p->asked;
        struct message_fragment wish = {
            .term = p->term,
            .index = p->index,
            .offset = p->asked,
            .bytes = bytes_of(NULL, MIN(left, r->pull_fragment_bytes)),
        };
        if (!send_fragment(r, p->leader, PEER_URGENT, &wish)) {
            return; /* The next append triggers a retry. */
        }
        p->asked += (uint32_t)wish.bytes.size;
    }
}

static void ask_again(struct replica *r)
{
    struct pull *p = &r->pull;
    uint64_t connection = peers_link(r->peers, replica_node(p->leader))->connection;
    if (connection != p->connection || replica_now_ms(r) - p->heard_ms >= silence_ms(r)) {
        p->connection = connection;
        reached("consensus: pieces of an entry asked for again");
        p->heard_ms = replica_now_ms(r);
        p->asked = (uint32_t)p->bytes.size;
    }
    ask(r);
}

/* Returns true if the entry or its payload was dropped from memory after a write-back. */
static bool has_left(const struct replica *r, uint64_t index)
{
    return index < r->payload_first || index < r->entry_first;
}

/* Pins an entry that is being fetched. If it were dropped, the follower would need a snapshot. */
static void note_fetched(struct replica *r, uint64_t index)
{
    if (index - 1 <= replica_pull_first(r)) {
        r->index_fetched = index;
        r->fetched_ms = replica_now_ms(r);
    }
}

uint64_t replica_pull_first(struct replica *r)
{
    bool is_fetched = r->index_fetched > 0 && replica_now_ms(r) - r->fetched_ms < 2 * silence_ms(r);
    return is_fetched ? r->index_fetched - 1 : REPLICA_PIN_NONE;
}

/* Only what ends without further entries counts, or groups could wait for each other for good. */
uint64_t replica_arriving_bytes(struct replica *r)
{
    const struct pull *p = &r->pull;
    bool is_fetching = p->index != 0 && replica_now_ms(r) - p->heard_ms < 2 * silence_ms(r);
    return (is_fetching ? p->size + p->waiting_bytes : 0) +
           (r->is_waiting ? r->pending_bytes : r->unlogged_bytes);
}

/* Returns what that follower was sent on the current connection, or NULL if that is not known. */
static struct served *served_to(struct replica *r, uint64_t receiver)
{
    unsigned at = replica_find_follower(r, receiver);
    uint64_t connection = peers_link(r->peers, replica_node(receiver))->connection;
    bool is_known = at < r->follower_count && r->followers[at].connection == connection;
    return is_known ? &r->followers[at].served : NULL;
}

/* A follower takes fragments only in order, so neither a repeat nor one after a gap is of use. */
static void send_once(struct replica *r, uint64_t receiver, const struct message_fragment *fragment)
{
    uint32_t node = replica_node(receiver);
    uint64_t now_ms = replica_now_ms(r);
    struct served *s = served_to(r, receiver);
    if (s != NULL && s->index == fragment->index && s->offset != fragment->offset &&
        s->index > replica_match(r, receiver) &&
        now_ms < s->due_ms + (peers_queued_bytes(r->peers, node, PEER_COPY) > 0 ? QUEUED_MS : 0)) {
        return;
    }
    bool is_sent = send_fragment(r, receiver, PEER_COPY, fragment);
    if (!is_sent) {
        reached("consensus: piece of an entry dropped");
    }
    if (s != NULL) {
        s->index = fragment->index;
        s->offset = fragment->offset + (is_sent ? (uint32_t)fragment->bytes.size : 0);
        s->due_ms =
            now_ms + silence_ms(r) / 2 + PEER_CLASS_COUNT * peers_backlog_ms(r->peers, node);
    }
}

/* Returns false for a range that no correct follower requests. */
static bool serve_from(struct replica *r,
                       uint64_t receiver,
                       const struct message_fragment *wish,
                       struct bytes payload)
{
    if (wish->bytes.size > r->pull_fragment_bytes || wish->offset > payload.size ||
        wish->bytes.size > payload.size - wish->offset) {
        return false;
    }
    struct message_fragment fragment = *wish;
    fragment.bytes.data = payload.data + wish->offset;
    send_once(r, receiver, &fragment);
    return true;
}

/* Any replica that has the entry may serve it. A leader that has dropped it offers a snapshot. */
static void serve(struct replica *r, uint64_t receiver, const struct message_fragment *wish)
{
    if (replica_has_entry(r, wish->index) && replica_entry(r, wish->index)->term != wish->term) {
        return;
    }
    struct engine_entry lent;
    if (has_left(r, wish->index) && r->events->find_committed != NULL &&
        r->events->find_committed(r->owner, wish->index, &lent) && lent.term == wish->term) {
        (void)serve_from(r, receiver, wish, lent.payload);
        return;
    }
    if (has_left(r, wish->index)) {
        reached("consensus: wished entry has left the memory");
        if (replica_is_leader(r)) {
            r->events->wants_install(r->owner, receiver);
        }
        return;
    }
    if (!replica_has_entry(r, wish->index)) {
        return;
    }
    const struct kept_entry *e = replica_entry(r, wish->index);
    if (serve_from(r, receiver, wish, bytes_of(e->payload, e->size))) {
        note_fetched(r, wish->index);
    }
}

/* ---- appends that wait ----------------------------------------------------------------------- */

static void drop_waiting(struct list *waiting)
{
    list_drain(link, waiting) {
        struct waiting_append *w = container_of(link, struct waiting_append, link);
        buf_deinit(&w->bytes);
        mem_free(w);
    }
}

void replica_pull_init(struct replica *r)
{
    r->pull = (struct pull){0};
    list_init(&r->pull.waiting);
}

void replica_pull_reset(struct replica *r)
{
    drop_waiting(&r->pull.waiting);
    buf_deinit(&r->pull.bytes);
    replica_pull_init(r);
}

/* Queues an append only if it continues the queued ones. The leader resends the others. */
static void put_waiting(struct replica *r,
                        const struct message_route *route,
                        const struct engine_message *m)
{
    struct pull *p = &r->pull;
    if (m->append.count == 0 || m->append.prev_index != p->waiting_last ||
        p->waiting_bytes > r->waiting_bytes_max) {
        return;
    }
    struct waiting_append *w = mem_alloc(sizeof *w);
    struct engine_message copy = *m;
    copy.peer = route->receiver; /* message_encode expects the receiver here. */
    buf_init(&w->bytes, PEER_MESSAGE_BYTES_MAX);
    message_encode(route, &copy, &w->bytes);
    list_append(&p->waiting, &w->link);
    p->waiting_last += m->append.count;
    p->waiting_bytes += w->bytes.size;
}

/* ---- receiving ------------------------------------------------------------------------------- */

static void deliver(struct replica *r, const struct engine_message *m)
{
    replica_settle(r, engine_receive(r->engine, replica_now_ms(r), m));
}

/*
 * Delivers `m` as a heartbeat that ends just before the missing entry, to show the leader is alive.
 */
static void deliver_as_heartbeat(struct replica *r, const struct engine_message *m)
{
    struct engine_message sign = *m;
    sign.append.prev_index = r->pull.index - 1;
    sign.append.prev_term = r->pull.prev_term;
    sign.append.count = 0;
    sign.append.entries = NULL;
    deliver(r, &sign);
}

/* Starts or continues fetching entry i of `m`. All earlier entries are present. */
static void begin(struct replica *r,
                  const struct message_route *route,
                  const struct engine_message *m,
                  uint32_t i)
{
    struct pull *p = &r->pull;
    const struct engine_entry *e = &m->append.entries[i];
    uint64_t index = m->append.prev_index + 1 + i;
    bool is_same = p->index == index && p->term == e->term && p->size == e->payload.size;
    if (is_same && p->leader_term == m->term) {
        reached("consensus: entries before the missing one repeated");
        ask_again(r); /* The fetch is already running. */
        return;
    }
    if (!is_same) {
        replica_pull_reset(r);
        buf_init(&p->bytes, e->payload.size);
    } else {
        reached("consensus: another leader goes on with an entry");
        drop_waiting(&p->waiting);
    }
    p->index = index;
    p->term = e->term;
    p->size = (uint32_t)e->payload.size;
    p->asked = (uint32_t)p->bytes.size;
    p->heard_ms = replica_now_ms(r);
    p->leader = m->peer;
    p->connection = peers_link(r->peers, replica_node(p->leader))->connection;
    p->leader_term = m->term;
    p->prev_term = i > 0 ? m->append.entries[i - 1].term : m->append.prev_term;
    p->waiting_last = index - 1;
    p->waiting_bytes = 0;
    struct engine_message rest = *m;
    rest.append.prev_index = index - 1;
    rest.append.prev_term = p->prev_term;
    rest.append.entries = e;
    rest.append.count -= i;
    put_waiting(r, route, &rest);
    ask(r);
}

/*
 * After a refusal the leader only names an entry that it would otherwise carry. If a majority left
 * that waiting for its backlog, the end of a lease would wait behind it (MEM-4).
 */
static bool may_fetch(const struct replica *r, const struct engine_message *m, uint32_t i)
{
    bool awaits_majority = m->append.prev_index + i >= m->append.commit;
    return r->pull.index != 0 || replica_has_memory(r) ||
           (awaits_majority && m->append.entries[i].payload.size <= r->pull_bytes);
}

static void take_append(struct replica *r,
                        const struct message_route *route,
                        const struct engine_message *m)
{
    struct pull *p = &r->pull;
    if (p->index != 0 && m->term == p->leader_term && m->append.prev_index + 1 >= p->index) {
        put_waiting(r, route, m);
        deliver_as_heartbeat(r, m);
        ask_again(r);
        return;
    }
    uint32_t missing = find_missing(r, m);
    struct engine_message part = *m;
    part.append.count = missing;
    bool is_whole = missing == m->append.count;
    deliver(r, &part);
    if (is_whole && m->term > p->leader_term && r->entry_last >= p->index) {
        replica_pull_reset(r); /* The new leader has replaced the entry being fetched. */
    }
    uint64_t prev_term = missing > 0 ? m->append.entries[missing - 1].term : m->append.prev_term;
    bool is_accepted = !r->env->is_halted && !r->is_installing && m->term == r->term &&
                       is_here(r, m->append.prev_index + missing, prev_term);
    if (!is_whole && is_accepted && may_fetch(r, m, missing)) {
        begin(r, route, m, missing);
    }
}

/*
 * Once the payload is complete and the log has room for it, delivers the waiting appends. They may
 * start the fetch of another payload.
 */
static void finish(struct replica *r)
{
    const struct pull *p = &r->pull;
    if (p->index == 0 || p->bytes.size < p->size || !replica_takes_entries(r, p->size)) {
        return;
    }
    struct list waiting;
    struct message_entries entries = {0};
    list_take_all(&waiting, &r->pull.waiting);
    struct shared *payload = shared_create(&r->pull.bytes);
    replica_pull_init(r);
    struct list *link = NULL;
    for (bool is_first = true; (link = list_take_first(&waiting)) != NULL; is_first = false) {
        struct waiting_append *w = container_of(link, struct waiting_append, link);
        struct message_route route;
        struct engine_message m;
        enum status s = message_decode(buf_bytes(&w->bytes), &route, &m, &entries);
        ensure(s == STATUS_OK);
        if (is_first) {
            entries.items[0].payload = buf_bytes(&payload->buf);
        }
        if (!r->env->is_halted) {
            r->given = payload;
            take_append(r, &route, &m);
            r->given = NULL;
        }
        buf_deinit(&w->bytes);
        mem_free(w);
    }
    message_entries_deinit(&entries);
    shared_unref(payload);
}

void replica_pull_append(struct replica *r,
                         const struct message_route *route,
                         const struct engine_message *m)
{
    take_append(r, route, m);
    finish(r); /* A complete payload may have been waiting for room. */
}

void replica_receive_fragment(struct replica *r,
                              const struct message_route *route,
                              const struct message_fragment *fragment)
{
    struct pull *p = &r->pull;
    if (r->is_stopped || r->engine == NULL || route->receiver != r->options.id) {
        return; /* A message for another replica epoch must not count for this one (MOVE-1). */
    }
    if (fragment->bytes.data == NULL) {
        serve(r, route->sender, fragment);
        return;
    }
    if (fragment->index != p->index || fragment->term != p->term ||
        fragment->offset != p->bytes.size || fragment->bytes.size > p->size - p->bytes.size) {
        reached("consensus: piece that nobody waits for");
        return;
    }
    buf_append_bytes(&p->bytes, fragment->bytes);
    r->pull_rate.bytes += fragment->bytes.size;
    p->heard_ms = replica_now_ms(r);
    ask(r);
    finish(r);
}
