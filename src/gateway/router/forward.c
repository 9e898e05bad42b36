/*
 * This file sends a request batch to another node, and decides when its answer will not come any
 * more. That is never merely because it is late (ROUTER-30). batch.c handles the answers.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

/* A message of this size is sent at once, since the leader can begin only when it has all of it. */
#define REQUESTS_BYTES (64u * KIB)
/* A replaced leader that is still heard has this long, and a round trip, to answer its writes. */
#define OLD_LEADER_MS 40u

static void send_requests(struct router *r, struct router_track *track);

static void cannot_send(struct router *r, struct router_batch *b)
{
    reached("router: peer takes no requests");
    bool is_only_full = peers_is_connected(r->peers, b->target) && !b->is_guessed;
    router_not_leader(r, b->route, b->target, is_only_full ? b->target : 0);
    router_wait_for_leader(r, b);
}

static struct list *bucket_of(struct router *r, uint64_t transmission)
{
    return &r->buckets[transmission % ROUTER_BUCKETS];
}

static void fly(struct router *r, struct router_batch *b, uint64_t now_us);

static enum peer_class large_class(const struct router *r, uint32_t node)
{
    return peers_level(r->peers, node) >= LEVEL_FRAGMENTS ? PEER_LARGE : PEER_BULK;
}

/* Sends the large command that ends a batch in its own message, without copying it. */
static void send_large(struct router *r, struct router_batch *b, const struct forward_batch *header)
{
    struct router_subrequest *t = subrequest_of(b->subrequests.prev);
    struct buf head = buf_empty(KIB);
    forward_requests_start(&head, r->options.start_number);
    forward_batch_append(&head, header);
    forward_command_head_append(&head, t->command.size);
    if (peers_send_shared(r->peers,
                          b->target,
                          large_class(r, b->target),
                          buf_bytes(&head),
                          t->command,
                          t->memory)) {
        fly(r, b, env_now_us(r->env));
    } else if (peers_is_connected(r->peers, b->target)) {
        b->is_turned_away = true; /* small commands still pass, so the group need not back off */
        router_wait_for_leader(r, b);
    } else {
        cannot_send(r, b);
    }
    buf_deinit(&head);
}

/* Numbers the subrequests of the part that begins at that link, and returns its header. */
static struct forward_batch header_for(struct router *r, struct router_batch *b, struct list *from)
{
    uint32_t first_item = b->items;
    if (first_item == 0) {
        b->transmission = ++r->transmission_last;
        b->cursor = &b->subrequests;
        b->is_guessed = router_leader_of(r, b->route->group) != b->target;
        b->is_large = from == b->subrequests.prev && subrequest_of(from)->memory != NULL;
        b->track = router_batch_track(b);
        if (b->track != TRACK_DATA && peers_level(r->peers, b->target) < LEVEL_LEASE_PRIORITY) {
            b->track = TRACK_DATA;
        }
    }
    uint64_t left = b->continued_by != NULL ? router_part_bytes(r, b->route) : UINT64_MAX;
    for (struct list *link = from; link != &b->subrequests && left > 0; link = link->next) {
        subrequest_of(link)->item = b->items++;
        left -= MIN(left, subrequest_of(link)->command.size);
    }
    bool has_baseline = b->is_spanning || subrequest_of(from)->request->has_baseline;
    bool wants_versions =
        has_baseline && !b->is_large && peers_level(r->peers, b->target) >= LEVEL_MANY_GROUPS;
    return (struct forward_batch){
        .group = b->route->group,
        .count = b->items - first_item,
        .correlation_id = b->transmission,
        .track = b->track,
        .wants_versions = wants_versions,
        .is_speculative = wants_versions && b->is_speculative,
        .is_part = b->continued_by != NULL,
        .first_item = first_item,
        .is_stale = b->stale.stage == STALE_AT_NEAREST,
        .ages = b->stale.ages,
    };
}

/* Sends or stages one part, and returns the link behind it. */
static struct list *stage(struct router *r, struct router_batch *b, struct list *from)
{
    struct forward_batch header = header_for(r, b, from);
    struct router_track *track = &r->peer_table[b->target].tracks[b->track];
    if (header.first_item > 0) {
        ensure(b->state == BATCH_STATE_REMOTE);
        list_remove(&b->link);
        list_remove(&b->bucket_link);
    }
    if (b->is_large) {
        send_large(r, b, &header);
        return &b->subrequests;
    }
    if (list_is_empty(&track->staged)) {
        ensure(track->requests.size == 0);
        forward_requests_start(&track->requests, r->options.start_number);
        list_append(&r->staged_tracks, &track->staged_link);
    }
    b->state = BATCH_STATE_STAGED;
    list_append(&track->staged, &b->link);
    forward_batch_append(&track->requests, &header);
    for (uint32_t i = 0; i < header.count; i++, from = from->next) {
        forward_command_append(&track->requests, subrequest_of(from)->command);
    }
    if (header.first_item > 0 || from != &b->subrequests ||
        track->requests.size >= REQUESTS_BYTES) {
        send_requests(r, track);
    }
    return from;
}

/* Adds the batch to in_flight, which is sorted by resend time. Most batches belong at the end. */
static void resend_at(struct router *r, struct router_batch *b, uint64_t due_us)
{
    struct list *at = &r->in_flight;
    while (at->prev != &r->in_flight && batch_of(at->prev)->due_us > due_us) {
        at = at->prev;
    }
    b->due_us = due_us;
    list_insert_before(at, &b->link);
}

static void fly(struct router *r, struct router_batch *b, uint64_t now_us)
{
    unsigned resends = subrequest_of(b->subrequests.next)->resends;
    unsigned doublings = MIN(resends, ROUTER_RESEND_DOUBLINGS_MAX);
    uint64_t travel_ms = subrequest_of(b->subrequests.next)->command.size / ROUTER_BYTES_PER_MS;
    b->state = BATCH_STATE_REMOTE;
    resend_at(r, b, now_us + (((uint64_t)ROUTER_RESEND_MS << doublings) + travel_ms) * 1000);
    list_append(bucket_of(r, b->transmission), &b->bucket_link);
    for (struct list *link = b->subrequests.prev;
         link != &b->subrequests && !subrequest_of(link)->is_sent;
         link = link->prev) {
        subrequest_of(link)->is_sent = true;
        r->stats->requests_forwarded++;
    }
}

static void send_requests(struct router *r, struct router_track *track)
{
    struct bytes message = buf_bytes(&track->requests);
    bool is_sent = peers_send(r->peers, track->peer->node, track->class, &message, 1);
    buf_clear(&track->requests, 2 * REQUESTS_BYTES);
    list_remove(&track->staged_link);
    uint64_t now_us = env_now_us(r->env);
    list_drain(link, &track->staged) {
        struct router_batch *b = batch_of(link);
        if (is_sent) {
            fly(r, b, now_us);
        } else {
            cannot_send(r, b);
        }
    }
}

void router_send_staged(struct router *r)
{
    while (!list_is_empty(&r->staged_tracks)) {
        send_requests(r, container_of(r->staged_tracks.next, struct router_track, staged_link));
    }
}

void router_forward(struct router *r, struct router_batch *b, struct list *from)
{
    if (b->items == 0 && b->continued_by != NULL &&
        peers_level(r->peers, b->target) < LEVEL_LINKS) {
        router_discontinue(b);
    }
    do {
        from = stage(r, b, from);
    } while (from != &b->subrequests && b->state == BATCH_STATE_REMOTE);
}

struct router_batch *router_find_transmission(struct router *r,
                                              uint32_t node,
                                              uint64_t transmission)
{
    list_each(link, bucket_of(r, transmission)) {
        struct router_batch *b = container_of(link, struct router_batch, bucket_link);
        if (b->transmission == transmission) {
            return b->target == node ? b : NULL;
        }
    }
    return NULL;
}

/* ---- timeouts and lost leaders --------------------------------------------------------------- */

void router_resend_overdue(struct router *r, uint64_t now_us)
{
    while (!list_is_empty(&r->in_flight)) {
        struct router_batch *b = batch_of(r->in_flight.next);
        if (b->due_us > now_us) {
            return;
        }
        /* A leader owes a verdict (ROUTER-30). A node that has not formed yet drops requests. */
        if (!b->is_guessed && router_leader_of(r, b->route->group) == b->target &&
            peers_level(r->peers, b->target) >= LEVEL_LINKS) {
            list_remove(&b->link);
            resend_at(r, b, now_us + ROUTER_RESEND_MS * MS_US);
            continue;
        }
        reached("router: no answer, sent again");
        list_each(link, &b->subrequests) {
            subrequest_of(link)->resends++;
        }
        r->stats->requests_overdue++;
        router_wait_for_leader(r, b);
    }
}

void router_connected(struct router *r, uint32_t node)
{
    (void)node;
    list_each(link, &r->waiting_routes) {
        container_of(link, struct route, waiting_link)->retry_us = 0;
    }
}

void router_disconnected(struct router *r, uint32_t node)
{
    ensure(node > 0 && node <= PEER_NODES_MAX);
    r->peer_table[node].heard = 0;
    router_forget_lost(&r->peer_table[node]);
    struct list *link = r->in_flight.next;
    while (link != &r->in_flight) {
        struct router_batch *b = batch_of(link);
        link = link->next;
        if (b->target == node) {
            reached("router: peer lost with requests under way");
            router_wait_for_leader(r, b);
        }
    }
    for (uint32_t g = 0; g <= r->options.slots->group_count; g++) {
        if (r->routes[g].hint == node) {
            r->routes[g].hint = 0;
        }
    }
}

/*
 * The old leader may be dead and never answer. But one that has handed over has its replies on the
 * way, and the new one does not remember those that are large (DUP-8).
 */
static void leave_old_leader(struct router *r, struct router_batch *b)
{
    uint64_t due_us =
        env_now_us(r->env) + OLD_LEADER_MS * MS_US + peers_link(r->peers, b->target)->round_trip_us;
    if (!subrequest_of(b->subrequests.next)->is_write || !router_hears(r, b->target)) {
        router_wait_for_leader(r, b);
    } else if (b->due_us > due_us) {
        list_remove(&b->link);
        resend_at(r, b, due_us);
    }
}

void router_turn_to_leader(struct router *r, struct route *route)
{
    route->hints_followed = 0;
    route->backoff_ms = 0;
    route->retry_us = 0;
    uint32_t leader = router_leader_of(r, route->group);
    struct list *link = r->in_flight.next;
    while (link != &r->in_flight && leader != 0) {
        struct router_batch *b = batch_of(link);
        link = link->next;
        if (b->route == route && b->target != leader) {
            leave_old_leader(r, b);
        }
    }
}
