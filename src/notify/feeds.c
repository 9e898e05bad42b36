/*
 * This file gets the changes of each group: from the replica here, or from one on another node,
 * the source. It also is the source for other nodes, and finds the gaps of both (NOTIFY-3).
 */
#include "base/assert.h"
#include "base/endian.h"
#include "base/mem.h"
#include "consensus/message.h"
#include "notify/notify_internal.h"

/* Another source is asked after this many ticks without an answer. */
#define ANSWER_TICKS 2u

enum message_field {
    AT_KIND = 0,
    AT_TYPE = 1,
    AT_GROUP = 2,
    AT_TOKEN = 4,
    HEADER_BYTES = 12,
};

/* These numbers are on the wire, so only append to them. */
enum feed_message {
    FEED_NONE = 0,
    FEED_LISTEN = 1,
    FEED_LEAVE = 2,
    FEED_CHANGES = 3, /* The first one is the answer to LISTEN. */
    FEED_GAP = 4,
    FEED_END = 5, /* The source cannot follow the group. */
};

struct listener {
    uint64_t token;         /* 0 if the node does not listen */
    enum feed_message owed; /* must be sent even without changes */
};

static uint32_t group_of(const struct notify *n, const struct feed *f)
{
    return (uint32_t)(f - n->feeds) + 1;
}

static struct feed *feeds_end(struct notify *n)
{
    return n->feeds + n->options.group_count;
}

static bool send_to(struct notify *n,
                    const struct feed *f,
                    uint32_t node,
                    enum feed_message type,
                    uint64_t token)
{
    uint8_t head[HEADER_BYTES] = {[AT_KIND] = MESSAGE_CHANGES, [AT_TYPE] = (uint8_t)type};
    struct bytes body = type == FEED_CHANGES ? buf_bytes(&f->changes.records) : (struct bytes){0};
    put_u16_le(head + AT_GROUP, (uint16_t)group_of(n, f));
    put_u64_le(head + AT_TOKEN, token);
    return !n->is_stopped &&
           n->options.send(n->options.owner, node, bytes_of(head, sizeof head), body);
}

/* ---- groups with a replica here -------------------------------------------------------------- */

static void mind_watch(struct notify *n, struct feed *f)
{
    bool is_needed = f->listener_count > 0 || notify_has_audience(n);
    if (is_needed != f->is_watched) {
        f->is_watched = is_needed;
        f->stalled_ticks = 0;
        changes_clear(&f->changes);
        n->options.watch(n->options.owner, group_of(n, f), is_needed ? &f->changes : NULL);
    }
}

static void set_listener(struct notify *n, struct feed *f, uint32_t node, uint64_t token)
{
    if (f->listeners == NULL) {
        f->listeners = mem_alloc_zero(LIMIT_NODES * sizeof f->listeners[0]);
    }
    n->node_last = node > n->node_last ? node : n->node_last;
    struct listener *l = &f->listeners[node - 1];
    uint32_t others = f->listener_count - (l->token != 0 ? 1 : 0);
    n->listener_count -= f->listener_count;
    f->listener_count = others + (token != 0 ? 1 : 0);
    n->listener_count += f->listener_count;
    *l = (struct listener){.token = token, .owed = FEED_CHANGES};
}

static void serve(struct notify *n, struct feed *f, uint32_t node)
{
    struct listener *l = &f->listeners[node - 1];
    enum feed_message now = f->changes.records.size > 0 ? FEED_CHANGES : FEED_NONE;
    now = f->changes.has_gap ? FEED_GAP : now;
    now = l->owed > now ? l->owed : now;
    if (l->token == 0 || now == FEED_NONE) {
        return;
    }
    if (!send_to(n, f, node, now, l->token)) {
        l->owed = now > FEED_GAP ? now : FEED_GAP;
    } else if (now == FEED_END) {
        set_listener(n, f, node, 0);
    } else {
        l->owed = FEED_NONE;
    }
}

void feeds_collect(struct notify *n)
{
    bool has_audience = notify_has_audience(n);
    for (struct feed *f = n->feeds; f < feeds_end(n); f++) {
        for (uint32_t node = 1; f->listener_count > 0 && node <= n->node_last; node++) {
            serve(n, f, node);
        }
        if (has_audience && f->changes.has_gap) {
            changes_lose(&n->queue);
        } else if (has_audience) {
            changes_add_records(&n->queue, buf_bytes(&f->changes.records));
        }
        changes_clear(&f->changes);
    }
}

/* A replica that hears of no leader misses nothing, but others may be going on without it. */
static void tick_here(struct notify *n, struct feed *f)
{
    struct notify_replica r = n->options.look(n->options.owner, group_of(n, f));
    bool is_following = r.applied != f->applied || (r.has_leader && !r.has_backlog);
    if (r.applied == f->applied) {
        /* One that waits for a snapshot gets no entries, and would take the group for idle. */
        n->options.hasten(n->options.owner, group_of(n, f));
    }
    f->applied = r.applied;
    f->stalled_ticks = is_following ? 0 : f->stalled_ticks + 1;
    if (f->stalled_ticks < NOTIFY_STALL_TICKS) {
        return;
    }
    f->stalled_ticks = 0;
    changes_lose(&f->changes);
    for (uint32_t i = 0; f->listeners != NULL && i < n->node_last; i++) {
        f->listeners[i].owed = FEED_END;
    }
}

bool feeds_await_commit(struct notify *n, bool must_ask)
{
    bool is_any = false;
    for (struct feed *f = n->feeds; f < feeds_end(n); f++) {
        if (f->is_watched && n->options.look(n->options.owner, group_of(n, f)).awaits_commit) {
            is_any = true;
            if (must_ask) {
                n->options.hasten(n->options.owner, group_of(n, f));
            }
        }
    }
    return is_any;
}

/* ---- other groups ---------------------------------------------------------------------------- */

static void ask_source(struct notify *n, struct feed *f)
{
    for (unsigned i = 0; i < NOTIFY_SOURCES && f->source == 0; i++) {
        uint32_t node = n->options.source(n->options.owner, group_of(n, f), f->attempt++);
        f->token = ++n->token_last;
        f->source = node != 0 && send_to(n, f, node, FEED_LISTEN, f->token) ? node : 0;
    }
}

/* If LEAVE finds no room, it is sent again for the source's next message. */
static void leave_source(struct notify *n, struct feed *f)
{
    if (f->source != 0) {
        (void)send_to(n, f, f->source, FEED_LEAVE, f->token);
    }
    if (f->is_started) {
        changes_lose(&n->queue);
    }
    f->source = 0;
    f->is_started = false;
    n->is_ready = false;
}

static void tick_elsewhere(struct notify *n, struct feed *f)
{
    f->stalled_ticks = f->is_started ? 0 : f->stalled_ticks + 1;
    if (!f->is_started && f->stalled_ticks % ANSWER_TICKS == 0) {
        leave_source(n, f);
    }
    if (f->stalled_ticks >= NOTIFY_STALL_TICKS) {
        f->stalled_ticks = 0;
        changes_lose(&n->queue);
    }
}

/* Whoever listens before the source's first message has missed the changes up to then. */
static void take_changes(struct notify *n, struct feed *f, bool has_gap, struct bytes records)
{
    if (has_gap || !f->is_started) {
        changes_lose(&n->queue);
    }
    f->is_started = true;
    changes_add_records(&n->queue, records);
}

bool feeds_are_started(const struct notify *n)
{
    for (const struct feed *f = n->feeds; f < n->feeds + n->options.group_count; f++) {
        if (!f->is_here && !f->is_started) {
            return false;
        }
    }
    return true;
}

/* ---- all groups ------------------------------------------------------------------------------ */

void feeds_update(struct notify *n)
{
    for (struct feed *f = n->feeds; f < feeds_end(n); f++) {
        if (f->is_here) {
            mind_watch(n, f);
        } else if (n->is_wanted) {
            ask_source(n, f);
        } else {
            leave_source(n, f);
            f->attempt = 0;
            f->stalled_ticks = 0;
        }
    }
}

void feeds_tick(struct notify *n)
{
    for (struct feed *f = n->feeds; f < feeds_end(n); f++) {
        if (f->is_watched) {
            tick_here(n, f);
        } else if (!f->is_here && n->is_wanted) {
            tick_elsewhere(n, f);
        }
    }
}

/* Those who listen here lose their source, and whoever listens to this node meets a gap. */
void notify_group_changed(struct notify *n, uint32_t group)
{
    struct feed *f = &n->feeds[group - 1];
    if (n->options.look(n->options.owner, group).is_here == f->is_here) {
        return;
    }
    for (uint32_t node = 1; f->listener_count > 0; node++) {
        if (f->listeners[node - 1].token != 0) {
            (void)send_to(n, f, node, FEED_END, f->listeners[node - 1].token);
            set_listener(n, f, node, 0);
        }
    }
    if (f->is_watched) {
        n->options.watch(n->options.owner, group, NULL);
        changes_clear(&f->changes);
        changes_lose(&n->queue);
    }
    leave_source(n, f);
    f->is_watched = false;
    f->is_here = !f->is_here;
    f->stalled_ticks = 0;
    n->warm_rounds = NOTIFY_WARM_ROUNDS;
    feeds_update(n);
}

static void lose_source(struct notify *n, uint32_t node)
{
    for (struct feed *f = n->feeds; f < feeds_end(n); f++) {
        if (f->source == node) {
            leave_source(n, f);
        }
    }
}

void notify_disconnected(struct notify *n, uint32_t node)
{
    lose_source(n, node);
    for (struct feed *f = n->feeds; f < feeds_end(n); f++) {
        if (f->listeners != NULL) {
            set_listener(n, f, node, 0);
        }
    }
}

/* ---- messages -------------------------------------------------------------------------------- */

static bool is_valid(const struct notify *n, struct bytes message)
{
    if (message.size < HEADER_BYTES) {
        return false;
    }
    uint8_t type = message.data[AT_TYPE];
    uint32_t group = get_u16_le(message.data + AT_GROUP);
    struct bytes records = bytes_of(message.data + HEADER_BYTES, message.size - HEADER_BYTES);
    struct key_change change;
    while (type == FEED_CHANGES && change_take(&records, &change)) {
    }
    return records.size == 0 && type >= FEED_LISTEN && type <= FEED_END && group >= 1 &&
           group <= n->options.group_count && get_u64_le(message.data + AT_TOKEN) != 0;
}

enum status notify_received(struct notify *n, uint32_t node, struct bytes message)
{
    if (!is_valid(n, message)) {
        lose_source(n, node);
        return STATUS_MALFORMED;
    }
    uint8_t type = message.data[AT_TYPE];
    uint64_t token = get_u64_le(message.data + AT_TOKEN);
    struct feed *f = &n->feeds[get_u16_le(message.data + AT_GROUP) - 1];
    if (type == FEED_LISTEN && !f->is_here) {
        (void)send_to(n, f, node, FEED_END, token);
    } else if (type == FEED_LISTEN) {
        set_listener(n, f, node, token);
    } else if (type == FEED_LEAVE) {
        if (f->listeners != NULL && f->listeners[node - 1].token == token) {
            set_listener(n, f, node, 0);
        }
    } else if (f->source != node || f->token != token) {
        (void)send_to(n, f, node, FEED_LEAVE, token);
    } else if (type == FEED_END) {
        leave_source(n, f);
    } else {
        struct bytes records = bytes_of(message.data + HEADER_BYTES, message.size - HEADER_BYTES);
        take_changes(n, f, type == FEED_GAP, records);
    }
    return STATUS_OK;
}
