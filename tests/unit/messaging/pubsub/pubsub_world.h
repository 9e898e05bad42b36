/*
 * A few nodes of src/messaging/pubsub on a network that the test moves by hand. The two ends of a
 * connection learn of its start and its end at different times, as they do in src/replication/peer.
 */
#ifndef UNIT_PUBSUB_WORLD_H
#define UNIT_PUBSUB_WORLD_H

#include "base/assert.h"
#include "base/endian.h"
#include "base/level.h"
#include "base/mem.h"
#include "fake_env.h"
#include "harness.h"
#include "messaging/pubsub/pubsub_internal.h"

#define NODES_MAX 5u
#define MESSAGES_MAX 256u
#define TIMEOUT_MS 500u
#define CHANNEL ((struct topic_name){TOPIC_CHANNEL, bytes_of_text("news")})

/* This is one node's end of its connection with another. */
struct end {
    uint32_t connection; /* 0 while there is none */
    uint32_t newest;     /* No connection up to this number can open here any more. */
    bool is_full;
    struct buf sent; /* connection, size and bytes of each message on its way */
};

struct member {
    struct fake_env env;
    struct channels channels;
    struct pubsub *pubsub; /* NULL while the node is down */
    uint32_t start_number;
    uint64_t event_flags;
    bool is_busy; /* Its next turns have no steps left. */
    struct end ends[NODES_MAX + 1];
};

struct listener {
    struct subscriber subscriber;
    uint32_t node;
    uint32_t since; /* the number of the first message that was published after it subscribed */
    bool is_dropped;
    uint32_t evictions;
    uint32_t count;
    uint8_t got[MESSAGES_MAX]; /* the numbers of the messages, in order of arrival */
};

struct publication {
    struct pubsub_waiter waiter;
    uint32_t node;
    bool is_done;
    bool is_confirmed;
};

struct world {
    uint32_t count;
    uint32_t level; /* of all builds, and of the cluster */
    uint32_t starts;
    uint32_t connections;
    uint32_t published;
    struct member members[NODES_MAX + 1];
    struct publication publications[MESSAGES_MAX];
};

static inline bool on_deliver(struct subscriber *s, struct buf *frame)
{
    struct listener *l = container_of(s, struct listener, subscriber);
    ensure(!l->is_dropped && l->count < MESSAGES_MAX);
    l->got[l->count++] = frame->data[frame->size - 3]; /* The text is one byte. */
    return true;
}

static inline void on_drop(struct subscriber *s)
{
    container_of(s, struct listener, subscriber)->is_dropped = true;
}

static inline void on_evicted(struct subscriber *s)
{
    container_of(s, struct listener, subscriber)->evictions++;
}

static inline bool on_has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)is_late;
    return !((struct member *)owner)->ends[node].is_full;
}

static inline void on_send(void *owner,
                           uint32_t node,
                           enum peer_class class,
                           struct bytes head,
                           struct bytes body)
{
    (void)class;
    struct end *e = &((struct member *)owner)->ends[node];
    uint8_t label[8];
    put_u32_le(label, e->connection);
    put_u32_le(label + 4, (uint32_t)(head.size + body.size));
    buf_append(&e->sent, label, sizeof label);
    buf_append_bytes(&e->sent, head);
    buf_append_bytes(&e->sent, body);
}

static bool take_setting(void *event_flags, const struct pubsub_record *setting)
{
    *(uint64_t *)event_flags = setting->flags;
    return true;
}

static inline void start_node(struct world *w, uint32_t node)
{
    static const struct pubsub_events events = {
        .deliver = on_deliver,
        .disconnect = on_drop,
        .evicted = on_evicted,
    };
    struct member *m = &w->members[node];
    fake_env_init(&m->env);
    m->channels = (struct channels){.has_room = on_has_room, .send = on_send, .owner = m};
    m->pubsub = pubsub_create(&(struct pubsub_options){
        .env = &m->env.base,
        .events = &events,
        .node = node,
        .node_count = w->count,
        .start_number = ++m->start_number,
        .nonce = ++w->starts,
        .level = &w->level,
        .timeout_ms = TIMEOUT_MS,
        .take_setting = take_setting,
        .owner = &m->event_flags,
        .channels = &m->channels,
    });
    for (uint32_t other = 1; other <= w->count; other++) {
        m->ends[other].newest = w->connections;
    }
}

/* Its listeners must have left. What it has sent may still arrive. */
static inline void stop_node(struct world *w, uint32_t node)
{
    struct member *m = &w->members[node];
    pubsub_stop(m->pubsub);
    pubsub_destroy(m->pubsub);
    m->pubsub = NULL;
    fake_env_deinit(&m->env);
    for (uint32_t other = 1; other <= w->count; other++) {
        m->ends[other].connection = 0;
    }
}

static inline void kill_node(struct world *w, uint32_t node)
{
    struct end *ends = w->members[node].ends;
    for (uint32_t other = 1; other <= w->count; other++) {
        ends[other].is_full = true; /* It says no last word. */
    }
    stop_node(w, node);
    for (uint32_t other = 1; other <= w->count; other++) {
        ends[other].is_full = false;
    }
}

static inline void close_end(struct world *w, uint32_t node, uint32_t other)
{
    struct member *m = &w->members[node];
    if (m->ends[other].connection != 0) {
        m->ends[other].connection = 0;
        channels_disconnected(&m->channels, other);
    }
}

static inline void open_end(struct world *w, uint32_t node, uint32_t other, uint32_t connection)
{
    struct member *m = &w->members[node];
    if (m->pubsub != NULL && connection > m->ends[other].newest) {
        close_end(w, node, other);
        m->ends[other].connection = m->ends[other].newest = connection;
        channels_connected(&m->channels, other, w->level);
    }
}

/* The other end opens when the first message arrives. */
static inline void dial(struct world *w, uint32_t node, uint32_t other)
{
    open_end(w, node, other, ++w->connections);
}

static inline void end_turn(struct member *m)
{
    pubsub_flush(m->pubsub);
    m->pubsub->work_queue.steps += m->is_busy ? PUBSUB_TURN_STEPS : 0;
}

/* Lets the oldest message from one node reach another, or get lost. False: there is none. */
static inline bool carry(struct world *w, uint32_t from, uint32_t to)
{
    struct buf *sent = &w->members[from].ends[to].sent;
    if (sent->size == 0) {
        return false;
    }
    uint32_t connection = get_u32_le(sent->data);
    struct bytes message = bytes_of(sent->data + 8, get_u32_le(sent->data + 4));
    open_end(w, to, from, connection);
    if (w->members[to].ends[from].connection == connection) {
        enum status status =
            channels_received(&w->members[to].channels, MESSAGE_PUBSUB, from, message);
        ensure(status == STATUS_OK);
        end_turn(&w->members[to]);
    }
    buf_drop_front(sent, 8 + message.size);
    return true;
}

static inline void pass_time(struct world *w, uint64_t ms)
{
    for (struct member *m = w->members + 1; m <= w->members + w->count; m++) {
        if (m->pubsub != NULL) {
            end_turn(m);
            fake_env_advance(&m->env, ms);
            end_turn(m);
        }
    }
}

/* Carries all messages but those to the node `deaf`, which may be 0. */
static inline void carry_all(struct world *w, uint32_t deaf)
{
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        pass_time(w, 0);
        for (uint32_t i = 0; i < w->count * w->count; i++) {
            uint32_t to = 1 + i % w->count;
            has_moved = (to != deaf && carry(w, 1 + i / w->count, to)) || has_moved;
        }
    }
}

/* Returns when all that is missing has been given up. */
static inline void pass_grace(struct world *w)
{
    for (unsigned ms = 0; ms <= PUBSUB_GRACE_MS; ms += PUBSUB_TICK_MS) {
        pass_time(w, PUBSUB_TICK_MS);
    }
}

static inline void cut(struct world *w, uint32_t a, uint32_t b)
{
    close_end(w, a, b);
    close_end(w, b, a);
}

static inline void rest(struct world *w)
{
    carry_all(w, 0);
    pass_time(w, PUBSUB_TICK_MS);
    carry_all(w, 0);
}

static inline void connect_all(struct world *w)
{
    for (uint32_t node = 1; node <= w->count; node++) {
        for (uint32_t other = node + 1; other <= w->count; other++) {
            dial(w, node, other);
        }
    }
    carry_all(w, 0);
}

static inline struct world *world_start_at(uint32_t count, uint32_t level)
{
    struct world *w = mem_alloc_zero(sizeof *w);
    w->count = count;
    w->level = level;
    for (uint32_t node = 1; node <= count; node++) {
        for (uint32_t other = 1; other <= count; other++) {
            buf_init(&w->members[node].ends[other].sent, SIZE_MAX / 2);
        }
        start_node(w, node);
    }
    connect_all(w);
    return w;
}

static inline struct world *world_start(uint32_t count)
{
    return world_start_at(count, LEVEL_NEWEST);
}

static inline void world_stop(struct world *w)
{
    for (uint32_t node = 1; node <= w->count; node++) {
        if (w->members[node].pubsub != NULL) {
            kill_node(w, node);
        }
        for (uint32_t other = 1; other <= w->count; other++) {
            buf_deinit(&w->members[node].ends[other].sent);
        }
    }
    mem_free(w);
}

static inline void on_waited(struct pubsub_waiter *waiter, bool is_in_time)
{
    struct publication *p = container_of(waiter, struct publication, waiter);
    p->is_done = true;
    p->is_confirmed = is_in_time;
}

static inline const struct publication *publish(struct world *w, uint32_t node)
{
    uint8_t number = (uint8_t)w->published;
    struct publication *p = &w->publications[w->published++];
    *p = (struct publication){.waiter = {.needs_majority = true, .done = on_waited}, .node = node};
    pubsub_publish(w->members[node].pubsub, CHANNEL, bytes_of(&number, 1));
    if (!pubsub_wait(w->members[node].pubsub, &p->waiter)) {
        on_waited(&p->waiter, true);
    }
    return p;
}

static inline void subscribe(struct world *w, struct listener *l, uint32_t node)
{
    *l = (struct listener){.node = node, .since = w->published};
    pubsub_subscribe(w->members[node].pubsub, &l->subscriber, CHANNEL);
}

static inline void leave(struct world *w, struct listener *l)
{
    pubsub_leave(w->members[l->node].pubsub, &l->subscriber);
}

#endif
