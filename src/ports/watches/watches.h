/*
 * Each node has one struct watches, and each of its ZooKeeper connections a watcher. A watcher sees
 * the connection's requests and replies, keeps the watches that they set, and puts each event into
 * its place among the replies (ZK-14).
 */
#ifndef GATEWAY_WATCHES_WATCHES_H
#define GATEWAY_WATCHES_WATCHES_H

#include "base/list.h"
#include "messaging/notify/notify.h"

struct watches;
struct watcher;

/* None of these may call back into this room, so they only append, or mark the connection. */
struct watcher_events {
    /* Appends an event, with its length, to the connection's output. */
    void (*send)(struct watcher *w, struct bytes packet);
    /* Returns whether this ACL, which is not empty, gives the connection READ. */
    bool (*may_read)(struct watcher *w, struct bytes acl);
    /* A call that had to wait may succeed now, or `memory` has grown, or `is_lost` is set. */
    void (*wake)(struct watcher *w);
};

struct watcher {
    uint64_t memory; /* heap bytes */
    bool is_lost;    /* Events may be missing, so the connection must be closed (ZK-15). */
    /* private */
    struct watches *watches;
    const struct watcher_events *events;
    uint64_t id;
    struct list link;      /* among all watchers */
    struct list wait_link; /* among those that wait for the feed */
    struct list bindings;  /* struct watch_binding */
    struct list requests;  /* struct watch_request: those under way that concern watches */
    struct list held;      /* the events that wait for replies */
    uint64_t held_bytes;
    uint64_t binding_count;
    uint64_t begun;    /* counts requests */
    uint64_t answered; /* counts replies */
    uint64_t armed;    /* counts watches */
    uint64_t zxid;     /* of the newest reply. No event up to it is still to come. */
    uint64_t awaited;  /* the zxid of the reply that waits for the feed */
    uint64_t told;     /* the id of the last event that it has sent */
    bool awaits_feed;  /* A request waits until the feed is ready. */
};

struct watches_options {
    struct notify *feed; /* follows the tree; see notify_read */
    uint64_t hash_seed;
    uint32_t packet_bytes_max; /* The room for held events follows this. */
    /* Says that a session has got this version, or 0 if it has ended. The news may be old. */
    void (*session_changed)(void *owner, uint64_t session, uint64_t version);
    void *owner;
};

struct watches_counts {
    uint64_t watches;
    uint64_t paths;
    uint64_t watchers; /* those that have a watch */
    uint64_t events;   /* sent since the start */
    uint64_t lost;     /* watchers, since the start */
};

struct watches *watches_create(const struct watches_options *options);
/* All watchers must have left. Accepts NULL. */
void watches_destroy(struct watches *all);
struct watches_counts watches_count(const struct watches *all);
/* These visit each pair of a watcher and a path that it watches. They return false once fn has. */
typedef bool watches_visit_fn(void *ctx, struct watcher *w, struct bytes path);
bool watches_each_by_watcher(const struct watches *all, watches_visit_fn *fn, void *ctx);
bool watches_each_by_path(const struct watches *all, watches_visit_fn *fn, void *ctx);

void watcher_init(struct watcher *w, struct watches *all, const struct watcher_events *events);
/* Requests may still be under way. Accepts a watcher that is zeroed, or has left already. */
void watcher_deinit(struct watcher *w);

/*
 * Call this before any request goes to the tree. `body` follows the opcode and may be malformed.
 * If the result is false, nothing has happened: offer the request again after `wake`.
 */
MUST_CHECK bool watcher_request(struct watcher *w, int32_t opcode, struct bytes body);

struct watcher_reply {
    uint64_t zxid;
    int32_t error;
    struct bytes body;
};

/*
 * Call this with the reply to each of those requests, in their order, just before it enters the
 * output. It sends the events that come first, and may set the error and empty the body. If the
 * result is false, the reply must wait for `wake`.
 */
MUST_CHECK bool watcher_reply(struct watcher *w, struct watcher_reply *inout_reply);
/* Call this after replies have entered the output. It sends the events that have waited for them.
 */
void watcher_flush(struct watcher *w);

#endif
