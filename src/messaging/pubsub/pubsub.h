/*
 * Pub/sub over all nodes. Each node has one struct pubsub, which sends every message straight to
 * all others. Nothing is logged, and only the latest messages are sent again. A node that may have
 * missed a message disconnects its subscribers, so that no gap is silent. The README has the proof.
 */
#ifndef PUBSUB_PUBSUB_H
#define PUBSUB_PUBSUB_H

#include "base/capacity.h"
#include "base/env/env.h"
#include "base/list.h"
#include "messaging/pubsub/record.h"

/* While anything is pending, the clock is looked at this often. */
#define PUBSUB_TICK_MS 20u
/* A node whose acknowledgement is overdue by this time is not waited for until it has caught up. */
#define PUBSUB_LATE_MS 60u
/* A node that lacks messages waits this long for a link to their publisher, which repeats them. */
#define PUBSUB_GRACE_MS 2000u
#define PUBSUB_GRACE_TRIPS 12u
/* The messages that can be repeated take between once and twice this many bytes. */
#define PUBSUB_RECENT_BYTES (1024u * 1024u)
/* One delivery takes about as long as this many steps of matching. */
#define PUBSUB_DELIVERY_STEPS 16u

struct channels;
struct pubsub;
struct slot_set;

/* The owner embeds this in a connection. It is zero until the first subscription. */
struct subscriber {
    struct subscriptions *all;    /* private; NULL while there are none */
    const struct slot_set *slots; /* The owner may confine key events to these. It is borrowed. */
};

/* These callbacks must not call this room, because it may be in the middle of a list. */
struct pubsub_events {
    /*
     * Passes on a whole RESP3 push, whose first byte the callee may change for RESP2. After false
     * the subscriber gets nothing more.
     */
    bool (*deliver)(struct subscriber *s, struct buf *frame);
    /* The subscriber may have missed a message. It gets no more, and must be disconnected. */
    void (*disconnect)(struct subscriber *s);
    /* pubsub_evict is about to end one of its subscriptions, and to deliver sunsubscribe. */
    void (*evicted)(struct subscriber *s);
    /* If this is set, deliver() may get several pushes at once, in the subscriber's protocol. */
    bool (*speaks_resp2)(struct subscriber *s);
};

struct pubsub_options {
    struct env *env;
    struct channels *channels;
    const struct pubsub_events *events;
    uint32_t node;
    uint32_t node_count; /* The nodes up to this number count and vote at first. */
    uint32_t start_number;
    uint64_t nonce;        /* random and not 0; tells this process from one with its start number */
    const uint32_t *level; /* the cluster's, read anew each time */
    const uint32_t *group_count; /* likewise; may be NULL */
    uint32_t timeout_ms;         /* for the acknowledgements of a majority */
    bool excuses_full_links; /* That time does not run while the links to a majority are full. */
    uint64_t hash_seed;
    struct capacity capacity;
    /* Takes a newer setting, and returns whether to pass it on. */
    bool (*take_setting)(void *owner, const struct pubsub_record *setting); /* may be NULL */
    void *owner;
};

struct pubsub *pubsub_create(const struct pubsub_options *options);
/* Queues what is still unsent, and then stops the timer and all sending, for a clean shutdown. */
void pubsub_stop(struct pubsub *p);
/* Frees memory and does nothing else. All subscribers must have left. Accepts NULL. */
void pubsub_destroy(struct pubsub *p);

/* ---- subscribing ----------------------------------------------------------------------------- */

/* Returns whether this node is linked to a majority. Only then may a client subscribe (PUBSUB-2).
 */
bool pubsub_has_majority(const struct pubsub *p);
/*
 * Returns false while a node that has just started may not know how many commits the groups have
 * published. A subscriber would be disconnected when it learns that. Ask again in each turn.
 */
bool pubsub_knows_commits(struct pubsub *p);
/* Returns whether this node can take that many more subscriptions, with names of that size. */
bool pubsub_has_room(const struct pubsub *p, size_t count, size_t name_bytes);
/* Returns whether they also fit into the share of the smallest node (MEM-7). */
bool pubsub_has_memory(const struct pubsub *p, size_t count, size_t name_bytes);
/* Keeps such room for an active subscriber, until the next call or until it leaves. */
void pubsub_reserve(struct pubsub *p, struct subscriber *s, size_t count, size_t name_bytes);
/* Nothing happens if the subscription exists already, or does not exist. */
void pubsub_subscribe(struct pubsub *p, struct subscriber *s, struct topic_name topic);
void pubsub_unsubscribe(struct pubsub *p, struct subscriber *s, struct topic_name topic);
/*
 * Ends all subscriptions, without calling the env. They are counted until the work queue has come
 * to them, but `s` is free at once. `p` may be NULL if there are none.
 */
void pubsub_leave(struct pubsub *p, struct subscriber *s);
/*
 * Sends sunsubscribe for the shard channels of these slots, now or from the work queue. It concerns
 * only the subscribers whose field `slots` is `whose`.
 */
void pubsub_evict(struct pubsub *p, const struct slot_set *whose, const struct slot_set *slots);

static inline bool subscriber_is_active(const struct subscriber *s)
{
    return s->all != NULL;
}
size_t subscriber_count(const struct subscriber *s, enum topic_kind kind);
/* Returns whether fn, which must change nothing, says yes to each of the subscriber's topics. */
bool subscriber_all(const struct subscriber *s,
                    bool (*fn)(void *ctx, struct topic_name topic),
                    void *ctx);
/* The subscriber must have a topic of this kind. The name is borrowed until it unsubscribes. */
struct topic_name subscriber_oldest(const struct subscriber *s, enum topic_kind kind);

/* ---- publishing ------------------------------------------------------------------------------ */

struct pubsub_audience {
    uint64_t receivers; /* on all nodes, as far as this one has been told */
    uint64_t steps;     /* that matching has taken; above LIMIT_MATCH_STEPS it was given up */
};
struct pubsub_audience pubsub_audience(struct pubsub *p, struct topic_name channel);
/* Returns the steps of matching and delivering a message, at the node that has the most. */
static inline uint64_t pubsub_steps_for(struct pubsub_audience audience)
{
    return audience.steps + audience.receivers * PUBSUB_DELIVERY_STEPS;
}
/*
 * Sends a message to the other nodes, and delivers it here, now or from the work queue. Name and
 * text must fit their limits.
 */
void pubsub_publish(struct pubsub *p, struct topic_name channel, struct bytes text);

/* The owner embeds this in a connection. It names the last commit that has published for it. */
struct publisher {
    uint32_t group;
    uint64_t number; /* 0 if there is none */
};
/* Publishes a client's message, behind its earlier ones. */
void pubsub_publish_from(struct pubsub *p,
                         struct publisher *from,
                         const struct pubsub_record *message,
                         bool is_of_commit);
/*
 * These enclose the answers to all requests of a commit that groups have numbered. Subscribers get
 * what is published meanwhile in the place of that commit (PUBSUB-13). A number that is not known
 * is 0, and becomes a gap.
 */
void pubsub_commit_begin(struct pubsub *p, const struct commit_place *places, size_t count);
void pubsub_commit_end(struct pubsub *p);

/* The caller owns the waiter, and keeps it alive until done() or the end of the node. */
struct pubsub_waiter {
    /* Set by the caller: */
    bool needs_majority; /* A message counts as published only once a majority has it. */
    void (*done)(struct pubsub_waiter *w, bool is_in_time);
    /* private */
    struct list link;
    uint64_t position;
    uint64_t started_us;
};
/*
 * Waits for the present work queue, and then until the other nodes have all that this one has sent,
 * except those that are late or far. Waiters finish in order. Returns false, and never calls
 * done(), if there is nothing to wait for.
 */
MUST_CHECK bool pubsub_wait(struct pubsub *p, struct pubsub_waiter *w);

/* ---- the work queue -----------------------------------------------------------------------------
 */

/* A ticket stands for all work that has been put off so far. Later tickets are not lower. */
uint64_t pubsub_ticket(const struct pubsub *p);
/* Returns whether that work is done. Another turn follows the one in which this becomes true. */
bool pubsub_has_reached(const struct pubsub *p, uint64_t ticket);

/* ---- keyspace notifications ------------------------------------------------------------------ */

/* Tells the other nodes that a client of this one has set `notify-keyspace-events`. */
void pubsub_share_event_flags(struct pubsub *p, uint32_t flags);
/* These two concern this node's subscribers of topics for which topic_is_of_keys holds. */
bool pubsub_has_key_subscribers(const struct pubsub *p);
void pubsub_disconnect_key_subscribers(struct pubsub *p);
/* Delivers a key event only to this node's subscribers, and returns the steps that it has taken. */
uint64_t pubsub_deliver_here(struct pubsub *p,
                             struct bytes channel,
                             struct bytes text,
                             struct bytes key);

/* ---- the events of Sentinel ------------------------------------------------------------------ */

/* An announcement goes only to this node's subscribers, and may tell each something else. */
struct pubsub_announcement {
    struct bytes channel;
    bool reaches_wildcards; /* Otherwise patterns that begin with `*` or `?` do not match. */
    /* Appends the subscriber's message with this index, or returns false if it has no more. */
    bool (*write)(void *ctx, struct subscriber *s, size_t index, struct buf *text);
    void *ctx;
};
void pubsub_announce(struct pubsub *p, const struct pubsub_announcement *a);
/* Returns whether it would reach a subscriber, if every node made it. */
bool pubsub_is_awaited(struct pubsub *p, const struct pubsub_announcement *a);

/* ---- the subscriptions of all nodes ---------------------------------------------------------- */

uint64_t pubsub_topic_count(const struct pubsub *p, enum topic_kind kind);
uint64_t pubsub_subscribers_of(struct pubsub *p, struct topic_name topic);
uint64_t pubsub_subscribers_here(struct pubsub *p, struct topic_name topic);
/*
 * Calls fn for the topics of a kind that match the pattern, or for all if that is NULL. Returns
 * false if it has given up after `steps_max` steps of matching.
 */
MUST_CHECK bool pubsub_each_topic(const struct pubsub *p,
                                  enum topic_kind kind,
                                  const struct bytes *pattern,
                                  uint64_t steps_max,
                                  void (*fn)(void *ctx, struct bytes name),
                                  void *ctx);

/* ---- calls from the node --------------------------------------------------------------------- */

struct group_commits {
    uint32_t group;
    uint64_t count; /* of the numbers that it has given out */
    uint32_t parent;
    uint64_t parent_count; /* when it was split off */
};
/* A leader calls this at short intervals, so that all nodes find a lost commit (PUBSUB-14). */
void pubsub_announce_commits(struct pubsub *p, const struct group_commits *commits);
/* Says whether a node counts for majorities. Linked nodes get all messages in any case. */
void pubsub_count_node(struct pubsub *p, uint32_t node, bool is_counted);
/* Says whether a node votes in the metadata group. Each majority needs most of those (PUBSUB-2). */
void pubsub_set_voter(struct pubsub *p, uint32_t node, bool is_voter);
/* Works on the work queue, and sends what this turn has gathered. Call before the peers are
 * flushed.
 */
void pubsub_flush(struct pubsub *p);
/* Delivers the messages that wait only for the end of the turn (PUBSUB-12). */
void pubsub_deliver_bundle(struct pubsub *p);

#endif
