/* Two nodes of src/messaging/notify and one group. Only node 1 has a replica, which the test plays.
 */
#ifndef UNIT_NOTIFY_WORLD_H
#define UNIT_NOTIFY_WORLD_H

#include "base/codec.h"
#include "base/limits.h"
#include "base/mem.h"
#include "fake_env.h"
#include "harness.h"
#include "messaging/notify/tracking.h"
#include "replication/peer/channel.h"

#define INVALIDATE(key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n" key "\r\n"
#define EVERYTHING ">2\r\n$10\r\ninvalidate\r\n_\r\n"

#ifndef GROUP_MAX
#define GROUP_MAX 1u
#endif

struct member {
    struct fake_env env;
    struct channels channels;
    struct pubsub *pubsub;
    struct notify *notify;
    uint64_t event_flags;
    uint64_t marks_max;
    struct notify_replica replica;
    struct changes *watch;
    struct slot_table slots;
    struct notify_replica child; /* of group 2, which a split may add */
    struct changes *child_watch;
    unsigned questions; /* for the commit index */
    bool is_full;
    struct buf sent; /* size and bytes of each message on its way */
};

struct world {
    struct member near; /* has the replica */
    struct member far;
    uint64_t client_id_last;
};

/* This RESP3 client tracks, or subscribes to all key events. */
struct user {
    struct subscriber subscriber;
    struct member *member;
    struct tracker *tracker;
    uint8_t resp;
    bool is_dropped;
    struct buf got;
};

static inline bool on_deliver(struct subscriber *s, struct buf *frame)
{
    buf_append_bytes(&container_of(s, struct user, subscriber)->got, buf_bytes(frame));
    return true;
}

static inline void on_drop(struct subscriber *s)
{
    container_of(s, struct user, subscriber)->is_dropped = true;
}

static inline struct notify_replica on_look(void *owner, uint32_t group)
{
    const struct member *m = owner;
    return group == 1 ? m->replica : m->child;
}

static inline void on_watch(void *owner, uint32_t group, struct changes *out)
{
    struct member *m = owner;
    if (group == 1) {
        m->watch = out;
    } else {
        m->child_watch = out;
    }
}

static inline void on_catch_up(void *owner, uint32_t group)
{
    (void)group;
    ((struct member *)owner)->questions++;
}

static inline uint32_t on_source(void *owner, uint32_t group, uint32_t attempt)
{
    (void)owner;
    (void)group;
    return attempt % NOTIFY_SOURCES == 0 ? 0 : 1;
}

static inline bool is_staying(void *owner, uint32_t group, uint32_t node)
{
    (void)owner;
    (void)group;
    return node == 1;
}

static inline bool on_has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)node;
    (void)is_late;
    return !((struct member *)owner)->is_full;
}

static inline void on_send(void *owner,
                           uint32_t node,
                           enum peer_class class,
                           struct bytes head,
                           struct bytes body)
{
    (void)class;
    struct member *m = owner;
    (void)node;
    buf_append_u32(&m->sent, (uint32_t)(head.size + body.size));
    buf_append_bytes(&m->sent, head);
    buf_append_bytes(&m->sent, body);
}

static inline void member_start(struct member *m)
{
    static const struct pubsub_events events = {.deliver = on_deliver, .disconnect = on_drop};
    fake_env_init(&m->env);
    m->channels = (struct channels){.has_room = on_has_room, .send = on_send, .owner = m};
    buf_init(&m->sent, SIZE_MAX / 2);
    m->slots.group_count = 1;
    m->slots.group_max = GROUP_MAX;
    m->event_flags = EVENTS_KEYEVENT | EVENTS_ALL;
    m->pubsub =
        pubsub_create(&(struct pubsub_options){.events = &events, .node = 1, .node_count = 1});
    m->notify = notify_create(&(struct notify_options){
        .env = &m->env.base,
        .pubsub = m->pubsub,
        .events = &events,
        .event_flags = &m->event_flags,
        .marks_max = &m->marks_max,
        .slots = &m->slots,
        .look = on_look,
        .watch = on_watch,
        .catch_up = on_catch_up,
        .source = on_source,
        .is_staying = is_staying,
        .channels = &m->channels,
        .owner = m,
    });
}

static inline void member_stop(struct member *m)
{
    notify_stop(m->notify);
    notify_destroy(m->notify);
    pubsub_destroy(m->pubsub);
    buf_deinit(&m->sent);
    fake_env_deinit(&m->env);
}

static inline void reconnect(struct world *w, uint32_t level)
{
    channels_disconnected(&w->near.channels, 2);
    channels_disconnected(&w->far.channels, 1);
    channels_connected(&w->near.channels, 2, level);
    channels_connected(&w->far.channels, 1, level);
}

static inline struct world *world_start(void)
{
    struct world *w = mem_alloc_zero(sizeof *w);
    w->near.replica = (struct notify_replica){.is_here = true, .has_leader = true};
    member_start(&w->near);
    member_start(&w->far);
    reconnect(w, LEVEL_NEWEST);
    return w;
}

static inline void world_stop(struct world *w)
{
    member_stop(&w->near);
    member_stop(&w->far);
    mem_free(w);
}

static inline void carry(struct member *from, uint32_t number, struct member *to)
{
    notify_flush(from->notify);
    for (size_t at = 0; at < from->sent.size; at += 4 + get_u32_le(from->sent.data + at)) {
        struct bytes message = bytes_of(from->sent.data + at + 4, get_u32_le(from->sent.data + at));
        CHECK_EQ(channels_received(&to->channels, MESSAGE_CHANGES, number, message), STATUS_OK);
    }
    buf_clear(&from->sent, 0);
}

/* Ends turns until both nodes are quiet. */
static inline void rest(struct world *w)
{
    for (unsigned i = 0; i < 3; i++) {
        carry(&w->near, 1, &w->far);
        carry(&w->far, 2, &w->near);
    }
}

static inline void pass_ticks(struct world *w, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        fake_env_advance(&w->near.env, NOTIFY_TICK_MS);
        fake_env_advance(&w->far.env, NOTIFY_TICK_MS);
        rest(w);
    }
}

/* Applies an entry that sets the key. */
static inline void set_by(struct world *w, struct bytes key, uint64_t origin)
{
    uint64_t index = ++w->near.replica.applied;
    if (w->near.watch != NULL) {
        changes_add(w->near.watch, &(struct key_change){EVENT_SET, 0, index, origin, key});
    }
}

static inline void set(struct world *w, const char *key)
{
    set_by(w, bytes_of_text(key), 1);
    rest(w);
}

static inline void user_join(struct world *w, struct user *u, struct member *m)
{
    *u = (struct user){.member = m, .resp = 3};
    buf_init(&u->got, SIZE_MAX / 2);
    if (!notify_ask(m->notify)) {
        rest(w);
        CHECK(notify_ask(m->notify));
    }
}

static inline void track(struct world *w, struct user *u, struct member *m, unsigned mode)
{
    user_join(w, u, m);
    struct tracked_client client = {++w->client_id_last, &u->subscriber, &u->resp};
    u->tracker = tracker_create(m->notify, &client);
    tracker_start(u->tracker, mode, 0);
    if ((mode & TRACKING_BCAST) != 0) {
        tracker_add_prefix(u->tracker, bytes_of_text(""));
    }
}

static inline void subscribe(struct world *w, struct user *u, struct member *m, const char *channel)
{
    user_join(w, u, m);
    pubsub_subscribe(m->pubsub,
                     &u->subscriber,
                     (struct topic_name){TOPIC_CHANNEL, bytes_of_text(channel)});
}

static inline void leave(struct user *u)
{
    tracker_destroy(u->tracker);
    pubsub_leave(u->member->pubsub, &u->subscriber);
    buf_deinit(&u->got);
}

static inline void check_got(struct user *u, const char *text)
{
    CHECK_BYTES(buf_bytes(&u->got), bytes_of_text(text));
    buf_clear(&u->got, 0);
}

#endif
